package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.TestSupervisor;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the agent as a separate process with the environment variables that systemd sets. */
class SupervisedProcessTest {

    private static final Duration SOON = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    @Test
    void obeysItsEnvironmentAndKeepsItFromWhatItStarts() throws Exception {
        Path seen = directory.resolve("seen");
        Commands.writeScript(
                directory.resolve("systemctl"),
                "env >'" + seen + ".new'; mv '" + seen + ".new' '" + seen + "'; exit 1");
        try (TestSupervisor supervisor = new TestSupervisor("@etcd-agent-test-" + directory.getFileName())) {
            Process agent = agent(Map.of("NOTIFY_SOCKET", supervisor.address(), "WATCHDOG_USEC", "1000000"));
            try {
                supervisor.awaitLine("READY=1");
                supervisor.awaitAnother("WATCHDOG=1");
                Await.until("systemctl was run", SOON, () -> Files.exists(seen));
            } finally {
                agent.destroy();
            }
            supervisor.awaitLine("STOPPING=1");
            assertEquals(0, MainProgram.statusOf(agent));
            assertTrue(Files.notExists(directory.resolve("agent.sock")));
        }

        // Another process may still be running and writing here.
        Await.until("what it started has ended", SOON, this::nobodyIsAtWork);
        assertEquals(
                List.of(),
                Files.readAllLines(seen).stream()
                        .filter(line -> line.startsWith("NOTIFY_SOCKET=") || line.startsWith("WATCHDOG_"))
                        .toList());
    }

    /** The agent must exit although its threads have started by then. */
    @Test
    void endsWithOneAndSaysWhyWhereItsSocketCannotBeMade() throws Exception {
        Files.createDirectory(directory.resolve("agent.sock"));

        assertEquals(1, MainProgram.statusOf(agent(Map.of())));
        List<String> lines = Files.readAllLines(directory.resolve("agent.log"));
        assertTrue(lines.stream().anyMatch(line -> line.startsWith("etcd-agent: ")), lines::toString);
    }

    private boolean nobodyIsAtWork() {
        String path = "PATH=" + directory + ":";
        return ProcessHandle.allProcesses().noneMatch(process -> {
            try {
                return Files.readString(Path.of("/proc/" + process.pid() + "/environ"), StandardCharsets.ISO_8859_1)
                        .contains(path);
            } catch (IOException e) {
                return false;
            }
        });
    }

    private Process agent(Map<String, String> more) throws IOException {
        ProcessBuilder builder = MainProgram.inAProcess(Main.class);
        builder.environment().put("PATH", directory + ":" + System.getenv("PATH"));
        builder.environment()
                .putAll(Map.of(
                        "ETCD_AGENT_SOCKET", directory.resolve("agent.sock").toString(),
                        "ETCD_AGENT_STATE_DIR", directory.resolve("state").toString(),
                        "ETCD_AGENT_ENDPOINT", "http://127.0.0.1:1"));
        builder.environment().putAll(more);
        return builder.redirectErrorStream(true)
                .redirectOutput(directory.resolve("agent.log").toFile())
                .start();
    }
}
