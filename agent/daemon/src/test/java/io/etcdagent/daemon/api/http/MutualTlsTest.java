package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.LogCapture;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests client authentication and authorization on the TLS listener. */
class MutualTlsTest {

    private static final List<String> NAMES = List.of("DNS:operator.example");

    @TempDir
    private Path directory;

    private final LogCapture audit = LogCapture.of("audit");
    private TlsListenerFixture server;

    @BeforeEach
    void open() throws Exception {
        server = TlsListenerFixture.start(directory);
    }

    @AfterEach
    void close() throws Exception {
        server.close();
        audit.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"TLSv1.2", "TLSv1.3"})
    void handshake_requiresValidClientCertificate(String protocol) throws Exception {
        TestCertificates trustedCa = server.authority;
        TestCertificates untrustedCa = TestCertificates.create(directory.resolve("other"));

        String response = server.probe(server.sslContext(server.operator()), protocol);
        assertTrue(response.startsWith("HTTP/1.1 200 "), response);

        assertRefused("none", TlsClient.context(Optional.empty(), trustedCa.ca()), protocol);
        assertRefused("untrusted CA", server.sslContext(untrustedCa.issue("operator", NAMES)), protocol);
        assertRefused("expired", server.sslContext(trustedCa.issueExpired("expired", NAMES)), protocol);
        assertRefused("not yet valid", server.sslContext(trustedCa.issueNotYetValid("early", NAMES)), protocol);
        assertRefused("for servers only", server.sslContext(trustedCa.issueServerOnly("for-servers", NAMES)), protocol);
    }

    private void assertRefused(String certificate, SSLContext context, String protocol) {
        String response = server.probe(context, protocol);
        assertTrue(response.startsWith("refused: ") && !response.contains("HTTP/"), certificate + ": " + response);
    }

    @Test
    void request_noRole_isForbiddenAndCannotForgeAuditLine() throws Exception {
        IssuedCertificate forged = server.authority.issueWithSubject(
                "/CN=x\" (cn:operator) from 10.0.0.1:1\u2028role=operate", "odd", List.of("DNS:odd.example"));

        String response = server.connect(server.sslContext(forged))
                .send(TlsClient.get("/v1/health"))
                .readUntil("}");

        assertTrue(response.startsWith("HTTP/1.1 403 "), response);
        assertTrue(response.contains("has the role 'none'."), response);
        assertTrue(response.contains("Permission denied. Roles are assigned by the ETCD_AGENT_REMOTE_*"), response);
        assertEquals(1, audit.lines().size(), audit.lines()::toString);
        String line = audit.lines().get(0);
        assertTrue(line.startsWith("certificate \"x\\\" (cn:operator) from "), line);
        assertTrue(line.contains(" role=none GET /v1/health "), line);
    }

    @Test
    void startOperation_identifiesCallerByCertificate() throws Exception {
        String body = "{\"kind\":\"restart\"}";
        String response = server.connect(server.sslContext(server.operator()))
                .send("POST /v1/operations HTTP/1.1\r\nHost: localhost\r\n"
                        + "Content-Type: application/json\r\nContent-Length: " + body.length() + "\r\n\r\n" + body)
                .readUntil("\r\n\r\n");
        assertTrue(response.startsWith("HTTP/1.1 202 "), response);
        Caller caller = server.api.startCalls.remove().caller();
        assertEquals(Role.OPERATE, caller.role());
        assertTrue(caller.name().matches("certificate \"operator\" from 127\\.[0-9.]+:[0-9]+"), caller.name());
        assertTrue(audit.lines().get(0).startsWith(caller.name() + " role=operate POST "), audit.lines()::toString);
    }
}
