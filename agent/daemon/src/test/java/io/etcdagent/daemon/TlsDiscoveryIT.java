package io.etcdagent.daemon;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.UnixSocketTransport;
import io.etcdagent.testkit.AgentProgram;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Exposition;
import io.etcdagent.testkit.LoopbackAddresses;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that the agent discovers its TLS settings from etcd's configuration, using the file layout of a cluster
 * installed by Kubespray.
 */
@Tag("ci")
class TlsDiscoveryIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    private Path directory;

    private final LoopbackAddresses addresses = LoopbackAddresses.reserve();
    private TestCertificates authority;
    private Path key;
    private Path environmentFile;
    private Path stateDirectory;
    private final List<Process> processes = new ArrayList<>();

    @BeforeEach
    void setUp() throws IOException {
        Path pki = Files.createDirectories(directory.resolve("ssl"));
        stateDirectory = directory.resolve("state");
        authority = TestCertificates.create(directory.resolve("authority"));
        IssuedCertificate certificate =
                authority.issue("etcd1", List.of("IP:" + addresses.address(1), "DNS:localhost"));
        Files.copy(authority.ca(), pki.resolve("ca.pem"));
        Files.copy(certificate.certificate(), pki.resolve("member-node1.pem"));
        key = Files.copy(certificate.key(), pki.resolve("member-node1-key.pem"));
        Files.createSymbolicLink(directory.resolve("etcd"), EtcdBinaries.etcd());
        environmentFile =
                Files.writeString(directory.resolve("etcd.env"), """
                ETCD_NAME=etcd1
                ETCD_DATA_DIR=%1$s/data
                ETCD_ADVERTISE_CLIENT_URLS=https://%2$s:2379
                ETCD_LISTEN_CLIENT_URLS=https://%2$s:2379
                ETCD_LISTEN_PEER_URLS=https://%2$s:2380
                ETCD_INITIAL_ADVERTISE_PEER_URLS=https://%2$s:2380
                ETCD_INITIAL_CLUSTER=etcd1=https://%2$s:2380
                ETCD_TRUSTED_CA_FILE=%3$s/ca.pem
                ETCD_CERT_FILE=%3$s/member-node1.pem
                ETCD_KEY_FILE=%3$s/member-node1-key.pem
                ETCD_CLIENT_CERT_AUTH=true
                ETCD_PEER_TRUSTED_CA_FILE=%3$s/ca.pem
                ETCD_PEER_CERT_FILE=%3$s/member-node1.pem
                ETCD_PEER_KEY_FILE=%3$s/member-node1-key.pem
                ETCD_PEER_CLIENT_CERT_AUTH=true
                ETCD_LOGGER=zap
                """.formatted(directory, addresses.address(1), pki));
    }

    @AfterEach
    void tearDown() {
        processes.forEach(Process::destroyForcibly);
        etcd().ifPresent(ProcessHandle::destroyForcibly);
        Await.until("etcd has exited", TIMEOUT, () -> etcd().isEmpty());
        addresses.close();
    }

    /** Finds the agent's etcd process by the AGENT_UNIT_STATE_DIR variable in its environment. */
    private Optional<ProcessHandle> etcd() {
        String marker = "AGENT_UNIT_STATE_DIR=" + stateDirectory;
        return ProcessHandle.allProcesses()
                .filter(process -> {
                    try {
                        return Files.readString(Path.of("/proc/" + process.pid() + "/environ"))
                                .contains(marker);
                    } catch (IOException e) {
                        return false;
                    }
                })
                .findFirst();
    }

    private String metricsAddress() {
        return addresses.address(1) + ":2391";
    }

    /** Starts an agent that is subject to file permissions even if the tests run as root. */
    private Process startUnprivileged(String... arguments) throws IOException {
        ProcessBuilder agent = AgentProcesses.builder(ChildProcessMain.class);
        agent.command().addAll(List.of(arguments));
        agent.environment().put("COLUMNS", "2000");
        if ("root".equals(System.getProperty("user.name"))) {
            agent.command().addAll(0, List.of("setpriv", "--bounding-set=-dac_override,-dac_read_search"));
        }
        return start(agent);
    }

    private Process start(ProcessBuilder agent) throws IOException {
        agent.environment()
                .putAll(Map.of(
                        "ETCD_AGENT_SOCKET",
                        directory.resolve("agent.sock").toString(),
                        "ETCD_AGENT_STATE_DIR",
                        stateDirectory.toString(),
                        AgentProgram.ETCD_DIRECTORY_VARIABLE,
                        directory.toString(),
                        "ETCD_AGENT_METRICS_LISTEN",
                        metricsAddress(),
                        "ETCD_AGENT_HEALTH_INTERVAL",
                        "1"));
        Process process = agent.redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(logFile().toFile()))
                .start();
        processes.add(process);
        return process;
    }

    private Path logFile() {
        return directory.resolve("agent.log");
    }

    private HealthReport health() throws AgentException {
        return new AgentClient(new UnixSocketTransport(directory.resolve("agent.sock")), TIMEOUT).health();
    }

    @Test
    void start_noTlsSettings_connectsWithEtcdCertificates() throws Exception {
        start(AgentProcesses.builder(ChildProcessMain.class));
        Await.until(
                "the node is healthy",
                TIMEOUT,
                this::health,
                report -> report.node().verdict() == Verdict.HEALTHY);
        assertFalse(Files.readString(logFile()).contains("TLS"), Files.readString(logFile()));
        try (InputStream page =
                URI.create("http://" + metricsAddress() + "/metrics").toURL().openStream()) {
            assertEquals(
                    1,
                    Exposition.parse(new String(page.readAllBytes(), UTF_8))
                            .value("etcd_agent_node_verdict", "verdict", "healthy"));
        }
    }

    @Test
    void checkConfig_unreadableKey_namesFile() throws Exception {
        Files.setPosixFilePermissions(key, Set.of());

        assertEquals(2, AgentProcesses.awaitExitStatus(startUnprivileged("--check-config")));

        assertLogLine("PROBLEM +" + key + ": permission denied for user .*");
        assertEquals(-1, Files.readString(logFile()).indexOf("Cannot read the agent's keys"));
    }

    @Test
    void start_unreadableEtcdConfig_exitsWithError() throws Exception {
        Files.setPosixFilePermissions(environmentFile, Set.of());

        assertEquals(1, AgentProcesses.awaitExitStatus(startUnprivileged()));

        assertLogLine("etcd-agent: Cannot read the settings of .* from " + environmentFile
                + ": permission denied for user .*");
        assertEquals(1, Files.readAllLines(logFile()).size());
    }

    @Test
    void start_mismatchedKey_keepsRunningAndReportsIt() throws Exception {
        Files.copy(authority.ca().resolveSibling("ca-key.pem"), key, StandardCopyOption.REPLACE_EXISTING);
        start(AgentProcesses.builder(ChildProcessMain.class));

        HealthReport report = Await.until(
                "the agent reports the mismatch",
                TIMEOUT,
                this::health,
                health -> health.node().reasons().toString().contains("private key does not match the certificate"));

        assertEquals(Verdict.UNKNOWN, report.node().verdict());
        // The API starts responding shortly before the configuration problems are logged.
        Await.until(
                "the mismatch is logged",
                TIMEOUT,
                () -> Files.readString(logFile()),
                text -> text.contains("Cannot connect to etcd over TLS"));
    }

    private void assertLogLine(String pattern) throws IOException {
        List<String> lines = Files.readAllLines(logFile());
        assertTrue(lines.stream().anyMatch(line -> line.matches(pattern)), pattern + " in " + String.join("\n", lines));
    }
}
