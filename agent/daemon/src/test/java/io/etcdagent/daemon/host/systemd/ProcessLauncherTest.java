package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class ProcessLauncherTest {

    private final ProcessLauncher launcher = new ProcessLauncher();

    @TempDir
    private Path directory;

    @Test
    void blocker_linksOfRoot_isEmpty() {
        assertEquals(Optional.empty(), launcher.blocker(Path.of("/bin/sh")));
    }

    @Test
    void blocker_loopOfLinks_isPresent() throws IOException {
        Path loop = directory.resolve("loop");

        assertTrue(launcher.blocker(Files.createSymbolicLink(loop, loop)).isPresent());
    }

    @Test
    void runAndStart_replaceableLinkToTrustedProgram_throw() throws IOException {
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwx---"));
        List<String> argv = List.of(Files.createSymbolicLink(directory.resolve("true"), Path.of("/bin/true"))
                .toString());

        assertThrows(IOException.class, () -> launcher.run(new Command(argv, Duration.ofSeconds(30))));
        assertThrows(IOException.class, () -> launcher.start(argv, Map.of(), directory, directory.resolve("log")));
    }
}
