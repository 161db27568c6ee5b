package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests {@code etcd-agent-hook-version}, which passes input from the etcd user to a hook that runs as root. */
final class HookVersionScriptTest {

    private final Path input;
    private final Path output;

    HookVersionScriptTest(@TempDir Path directory) {
        input = directory.resolve("target-version");
        output = directory.resolve("environment");
    }

    private static void execute(String... argv) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(argv).start();
        try {
            assertTrue(process.waitFor(30, TimeUnit.SECONDS));
            assertEquals(0, process.exitValue());
        } finally {
            process.destroyForcibly();
        }
    }

    private String run() throws IOException, InterruptedException {
        Files.writeString(output, "TARGET_VERSION=1.0.0\n");
        execute("sh", "src/main/units/etcd-agent-hook-version", input.toString(), output.toString());
        return Files.readString(output);
    }

    @ParameterizedTest
    @ValueSource(strings = {"3.6.17\n", "3.6.17\nLD_PRELOAD=/tmp/x\n"})
    void version_isTheOnlyOutput(String content) throws Exception {
        Files.writeString(input, content);

        assertEquals("TARGET_VERSION=3.6.17\n", run());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "3.6\n", "3.6.17 --force\n", "../3.6.17\n", "3.6.17\0x\n", "3.6.17\rA=b\n"})
    void otherContent_isDropped(String content) throws Exception {
        Files.writeString(input, content);

        assertEquals("", run());
    }

    @Test
    void missingFileLinkOrFifo_isIgnored() throws Exception {
        assertEquals("", run());

        Files.createSymbolicLink(input, Files.writeString(input.resolveSibling("target"), "3.6.17\n"));
        assertEquals("", run());

        Files.delete(input);
        execute("mkfifo", input.toString());
        assertEquals("", run());
    }
}
