package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.FakeNotifySocket;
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
class AgentProcessTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    @Test
    void notifyVariables_areUsedButNotInherited() throws Exception {
        Path environmentDump = directory.resolve("environment");
        Commands.writeScript(
                directory.resolve("systemctl"),
                "env >'" + environmentDump + ".new'; mv '" + environmentDump + ".new' '" + environmentDump
                        + "'; exit 1");
        try (FakeNotifySocket notifySocket = new FakeNotifySocket("@etcd-agent-test-" + directory.getFileName())) {
            Process agent = startAgent(Map.of("NOTIFY_SOCKET", notifySocket.address(), "WATCHDOG_USEC", "1000000"));
            try {
                notifySocket.awaitLine("READY=1");
                notifySocket.awaitNext("WATCHDOG=1");
                Await.until("systemctl was run", TIMEOUT, () -> Files.exists(environmentDump));
            } finally {
                agent.destroy();
            }
            notifySocket.awaitLine("STOPPING=1");
            assertEquals(0, AgentProcesses.awaitExitStatus(agent));
            assertTrue(Files.notExists(directory.resolve("agent.sock")));
        }

        // A subprocess may still be writing to the directory.
        Await.until("all subprocesses have exited", TIMEOUT, this::hasNoSubprocesses);
        assertEquals(
                List.of(),
                Files.readAllLines(environmentDump).stream()
                        .filter(line -> line.startsWith("NOTIFY_SOCKET=") || line.startsWith("WATCHDOG_"))
                        .toList());
    }

    /** The agent must exit even though its threads are already running. */
    @Test
    void start_socketCannotBeCreated_exitsWithOne() throws Exception {
        Files.createDirectory(directory.resolve("agent.sock"));

        assertEquals(1, AgentProcesses.awaitExitStatus(startAgent(Map.of())));
        List<String> lines = Files.readAllLines(directory.resolve("agent.log"));
        assertTrue(lines.stream().anyMatch(line -> line.startsWith("etcd-agent: ")), lines::toString);
    }

    private boolean hasNoSubprocesses() {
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

    private Process startAgent(Map<String, String> extraEnvironment) throws IOException {
        ProcessBuilder builder = AgentProcesses.builder(Main.class);
        builder.environment().put("PATH", directory + ":" + System.getenv("PATH"));
        builder.environment()
                .putAll(Map.of(
                        "ETCD_AGENT_SOCKET", directory.resolve("agent.sock").toString(),
                        "ETCD_AGENT_STATE_DIR", directory.resolve("state").toString(),
                        "ETCD_AGENT_ENDPOINT", "http://127.0.0.1:1"));
        builder.environment().putAll(extraEnvironment);
        return builder.redirectErrorStream(true)
                .redirectOutput(directory.resolve("agent.log").toFile())
                .start();
    }
}
