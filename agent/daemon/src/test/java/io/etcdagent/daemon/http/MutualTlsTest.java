package io.etcdagent.daemon.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.LoggedLines;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.Issued;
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

/** Tests which clients are admitted, and what they may do. */
class MutualTlsTest {

    private static final List<String> NAMES = List.of("DNS:operator.example");

    @TempDir
    private Path directory;

    private final LoggedLines audit = LoggedLines.of("audit");
    private RunningRemote running;

    @BeforeEach
    void open() throws Exception {
        running = RunningRemote.in(directory);
    }

    @AfterEach
    void close() throws Exception {
        running.close();
        audit.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"TLSv1.2", "TLSv1.3"})
    void onlyAValidClientCertificateIsAccepted(String protocol) throws Exception {
        TestCertificates ours = running.authority;
        TestCertificates others = TestCertificates.create(directory.resolve("other"));

        String served = running.ask(running.by(running.operator()), protocol);
        assertTrue(served.startsWith("HTTP/1.1 200 "), served);

        assertRefused("none", TlsClient.context(Optional.empty(), ours.ca()), protocol);
        assertRefused("of another authority", running.by(others.issue("operator", NAMES)), protocol);
        assertRefused("expired", running.by(ours.issueExpired("expired", NAMES)), protocol);
        assertRefused("not yet valid", running.by(ours.issueNotYetValid("early", NAMES)), protocol);
        assertRefused("for servers only", running.by(ours.issueForServers("for-servers", NAMES)), protocol);
    }

    private void assertRefused(String certificate, SSLContext context, String protocol) {
        String answer = running.ask(context, protocol);
        assertTrue(answer.startsWith("refused: ") && !answer.contains("HTTP/"), certificate + ": " + answer);
    }

    @Test
    void clientWithoutARoleIsRefusedWithTheRemedyAndCannotForgeAnAuditLine() throws Exception {
        Issued odd = running.authority.issueTo(
                "/CN=x\" (cn:operator) from 10.0.0.1:1\u2028role=operate", "odd", List.of("DNS:odd.example"));

        String answer = running.connect(running.by(odd))
                .send(TlsClient.get("/v1/health"))
                .readUntil("}");

        assertTrue(answer.startsWith("HTTP/1.1 403 "), answer);
        assertTrue(answer.contains("have none. ETCD_AGENT_REMOTE_OBSERVE"), answer);
        assertEquals(1, audit.lines().size(), audit.lines()::toString);
        String line = audit.lines().get(0);
        assertTrue(line.startsWith("certificate \"x\\\" (cn:operator) from "), line);
        assertTrue(line.contains(" role=none GET /v1/health "), line);
    }

    @Test
    void whoStartsAnOperationIsKnownByItsCertificate() throws Exception {
        String body = "{\"kind\":\"restart\"}";
        String answer = running.connect(running.by(running.operator()))
                .send("POST /v1/operations HTTP/1.1\r\nHost: localhost\r\n"
                        + "Content-Type: application/json\r\nContent-Length: " + body.length() + "\r\n\r\n" + body)
                .readUntil("\r\n\r\n");
        assertTrue(answer.startsWith("HTTP/1.1 202 "), answer);
        Caller caller = running.api.startCalls.remove().caller();
        assertEquals(Role.OPERATE, caller.role());
        assertTrue(
                caller.name().matches("certificate \"operator\" \\(cn:operator\\) from 127\\.[0-9.]+:[0-9]+"),
                caller.name());
        assertTrue(audit.lines().get(0).startsWith(caller.name() + " role=operate POST "), audit.lines()::toString);
    }
}
