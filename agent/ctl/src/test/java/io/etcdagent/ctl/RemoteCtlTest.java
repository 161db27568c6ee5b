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

/** Tests {@code --host} and the TLS options. */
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
    void host_incompleteOrInvalidOptions_isUsageError() {
        assertUsageError("use --host, --cert, --key and --cacert together", "health --host db1");
        assertUsageError("use --host, --cert, --key and --cacert together", "health --cert " + client.cert());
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
    void host_worldReadableKey_isRejected() throws Exception {
        Path key = Files.copy(client.key(), directory.resolve("world-readable.pem"));
        Files.setPosixFilePermissions(key, PosixFilePermissions.fromString("rw-r--r--"));
        assertUsageError(": chmod o= " + key, healthCommand("db1", client.cert(), key, ca.certificateFile()));
    }

    @Test
    void host_commandReadsLocalFiles_isRejected() {
        assertUsageError("does not support --host", "db check --host db1 --file " + directory.resolve("db"));
        assertUsageError("does not support --host", "wal summary --host db1 --dir " + directory);
    }

    private void assertUsageError(String expectedError, String line) {
        CtlResult result = ctl(line.split(" ", -1));
        assertEquals(2, result.exitCode(), result.err());
        assertTrue(result.err().contains(expectedError), result.err());
    }
}
