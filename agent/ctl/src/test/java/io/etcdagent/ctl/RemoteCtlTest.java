package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeTlsAgent;
import io.etcdagent.protocol.client.TestCa;
import io.etcdagent.protocol.client.TestCa.IssuedCertificate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests {@code --host}, the TLS options and their environment variables. */
final class RemoteCtlTest extends CtlFixture {

    @TempDir
    private static Path pki;

    private static TestCa ca;
    private static IssuedCertificate server;
    private static IssuedCertificate client;

    @BeforeAll
    static void issueCertificates() throws IOException {
        ca = TestCa.create(pki.resolve("pki"));
        server = ca.issue("server", "IP:127.0.0.1");
        client = ca.issue("me", "DNS:me");
    }

    private static String healthCommand(String host, Path cert, Path key, Path ca) {
        return "health --host " + host + " --cert " + cert + " --key " + key + " --cacert " + ca;
    }

    @Test
    void host_connectsWithMutualTls() throws Exception {
        try (FakeTlsAgent agent =
                new FakeTlsAgent(server, ca.certificateFile(), FakeAgent.json(ResponseFixtures.healthyReport()))) {
            CtlResult result =
                    ctl(healthCommand("127.0.0.1:" + agent.port(), client.cert(), client.key(), ca.certificateFile())
                            .split(" ", -1));
            assertEquals(0, result.exitCode(), result.err());
            assertEquals(List.of("TLSv1.3 CN=me"), agent.clients());
        }
    }

    @Test
    void rebuild_unreadableHealthReport_suggestsComparingVersions() throws Exception {
        FakeAgent.Script report = FakeAgent.text(200, "application/json", "{}");
        try (FakeTlsAgent first = new FakeTlsAgent(server, ca.certificateFile(), report);
                FakeTlsAgent second = new FakeTlsAgent(server, ca.certificateFile(), report)) {
            setVariables("");

            CtlResult result = ctl("rebuild", "--host", "127.0.0.1:" + first.port() + ",127.0.0.1:" + second.port());

            assertErrContains("are the same version", result);
        }
    }

    private void setVariables(String host) {
        environment.put("ETCD_AGENTCTL_HOST", host);
        environment.put("ETCD_AGENTCTL_CERT", client.cert().toString());
        environment.put("ETCD_AGENTCTL_KEY", client.key().toString());
        environment.put("ETCD_AGENTCTL_CACERT", ca.certificateFile().toString());
    }

    @Test
    void variables_selectRemoteAgentUnlessOptionOverridesThem() throws Exception {
        try (FakeTlsAgent agent =
                new FakeTlsAgent(server, ca.certificateFile(), FakeAgent.json(ResponseFixtures.healthyReport()))) {
            String address = "127.0.0.1:" + agent.port();
            setVariables(address);
            assertEquals(0, ctl("health").exitCode());

            setVariables("127.0.0.1:1");
            environment.put("ETCD_AGENTCTL_CERT", "none.pem");
            assertEquals(
                    0,
                    ctl("health", "--host", address, "--cert", client.cert().toString())
                            .exitCode());

            assertEquals(List.of("TLSv1.3 CN=me", "TLSv1.3 CN=me"), agent.clients());
        }
    }

    @Test
    void variables_socketOptionOrNoHost_selectLocalAgent() throws IOException {
        FakeAgent local = startAgent(FakeAgent.json(ResponseFixtures.healthyReport()));

        setVariables("127.0.0.1:1");
        assertEquals(0, ctl("health", "--socket", socket().toString()).exitCode());
        setVariables("");
        assertEquals(0, ctl("health").exitCode());

        assertEquals(2, local.requests().size());
    }

    @Test
    void variables_incomplete_doNotFallBackToLocalAgent() throws IOException {
        FakeAgent local = startAgent(ResponseFixtures.REFUSAL);
        setVariables("db1");
        environment.remove("ETCD_AGENTCTL_KEY");

        assertUsageError("add --key or set ETCD_AGENTCTL_KEY", "restart");
        assertEquals(List.of(), local.requests());
    }

    @Test
    void variables_commandReadsLocalFiles_areIgnored() {
        setVariables("db1");

        assertUsageError("does not exist", "db check --file " + directory.resolve("db"));
    }

    @Test
    void host_incompleteOrInvalidOptions_isUsageError() {
        assertUsageError("add --cert or set ETCD_AGENTCTL_CERT", "health --host db1");
        assertUsageError("add --host or set ETCD_AGENTCTL_HOST", "health --cert " + client.cert());
        assertUsageError(
                "without --socket",
                healthCommand("db1", client.cert(), client.key(), ca.certificateFile()) + " --socket a.sock");
        assertUsageError(
                "must be between 1 and 65535",
                healthCommand("db1:99999", client.cert(), client.key(), ca.certificateFile()));
        assertUsageError(
                "none.pem: no such file",
                healthCommand("db1", Path.of("none.pem"), client.key(), ca.certificateFile()));
    }

    @Test
    void restart_commandOverTls_pointsToStopAndStart() {
        setVariables("");

        assertUsageError("etcd-agentctl --host db1 stop", "restart --host db1 -- true");
        assertUsageError("etcd-agentctl --host db1 start", "restart --host db1 -- true");
    }

    @Test
    void restart_commandAndListWithTlsHost_suggestsSshForAll() {
        setVariables("");

        assertUsageError(
                "etcd-agentctl restart --host ssh://db1,ssh://db2 -- true", "restart --host ssh://db1,db2 -- true");
    }

    @Test
    void upgrade_listOverTls_suggestsCommandThatGetsAsFarAsSsh() {
        CtlResult result = ctl(("upgrade 3.6.17 --yes --host db1.invalid:2390,db2.invalid --cert " + client.cert()
                        + " --key " + client.key() + " --cacert " + ca.certificateFile() + " -- true")
                .split(" ", -1));

        String[] suggested = CtlRun.split(result.err().replaceFirst("(?s).*\\setcd-agentctl ", ""));
        assertEquals(6, assertErrContains("ssh://db1.invalid", ctl(suggested)));
    }

    @Test
    void list_commandActsOnOneMember_isRefused() {
        assertUsageError(
                "one of ssh://e1, ssh://e2: etcd-agentctl recover --yes --host HOST",
                "recover --yes --host ssh://e1,ssh://e2");
        assertUsageError("lists a host twice", "health --host ssh://e1,ssh://e1");
    }

    @Test
    void list_firstAgentIsDown_usesNext() throws Exception {
        try (FakeTlsAgent agent =
                new FakeTlsAgent(server, ca.certificateFile(), FakeAgent.json(ResponseFixtures.healthyReport()))) {
            setVariables("127.0.0.1:1,127.0.0.1:" + agent.port());

            assertEquals(5, assertOutContains("Cannot reach the agent at 127.0.0.1:1", ctl("health")));
            assertErrContains("Trying the next host", ctl("lock"));
            assertEquals(2, agent.clients().size());
        }
    }

    @Test
    void host_worldReadableKey_isRejected() throws Exception {
        Path key = Files.copy(client.key(), directory.resolve("world-readable.pem"));
        Files.setPosixFilePermissions(key, PosixFilePermissions.fromString("rw-r--r--"));
        assertUsageError(": chmod o= " + key, healthCommand("db1", client.cert(), key, ca.certificateFile()));
    }

    @Test
    void host_commandReadsLocalFiles_isRejected() {
        assertUsageError("--host cannot be used", "keys --host db1 --file " + directory.resolve("db"));
        assertUsageError("--host cannot be used", "db check --host db1 --file " + directory.resolve("db"));
        assertUsageError("--host cannot be used", "wal summary --host db1 --dir " + directory);
    }

    private void assertUsageError(String expectedError, String line) {
        CtlResult result = ctl(line.split(" ", -1));
        assertEquals(2, result.exitCode(), result.err());
        assertTrue(result.err().contains(expectedError), result.err());
    }

    @ParameterizedTest
    @ValueSource(strings = {"--yes", "--if-required --dry-run"})
    void reboot_overTls_sendsNoRequest(String options) throws Exception {
        try (FakeTlsAgent agent = new FakeTlsAgent(server, ca.certificateFile(), ResponseFixtures.REFUSAL)) {
            assertUsageError(
                    "A reboot needs a login over SSH",
                    "restart --reboot " + options + " --host 127.0.0.1:" + agent.port() + " --cert " + client.cert()
                            + " --key " + client.key() + " --cacert " + ca.certificateFile());

            assertEquals(List.of(), agent.requests());
        }
    }
}
