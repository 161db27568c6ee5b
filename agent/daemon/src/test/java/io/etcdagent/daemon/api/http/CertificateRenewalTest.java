package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.api.Samples;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LogCapture;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests certificates and CAs that change, expire or become invalid while the listener is running. */
class CertificateRenewalTest {

    private static final String EVENTS = TlsClient.get("/v1/operations/5f3a/events");
    private static final String LIVEZ = TlsClient.get("/livez");

    @TempDir
    private Path directory;

    private final LogCapture log = LogCapture.of(TlsListener.class.getName());
    private Optional<TlsListenerFixture> fixture = Optional.empty();

    @AfterEach
    void close() throws Exception {
        if (fixture.isPresent()) {
            fixture.get().close();
        }
        log.close();
    }

    private TlsListenerFixture open() throws IOException {
        return register(TlsListenerFixture.start(directory));
    }

    private TlsListenerFixture register(TlsListenerFixture server) {
        fixture = Optional.of(server);
        return server;
    }

    private TestCertificates otherAuthority() {
        return TestCertificates.create(directory.resolve("other"));
    }

    private static FakeAgentApi.Subscription<OperationEvent> nextSubscription(TlsListenerFixture server)
            throws InterruptedException {
        var subscription = server.api.operationSubscriptions.poll(60, TimeUnit.SECONDS);
        assertNotNull(subscription);
        return subscription;
    }

    private long countLogLines(String text) {
        return log.lines().stream().filter(line -> line.contains(text)).count();
    }

    /** Asserts that the clients were disconnected because of their certificates, and not by the idle timeout. */
    private void assertClosedForInvalidCertificate(int clients) {
        assertEquals(clients, countLogLines(": certificate is no longer valid"));
    }

    @Test
    void caRemoved_disconnectsIdleAndStreamingClients() throws Exception {
        TlsListenerFixture server = open();
        TlsClient idle = server.connect(server.sslContext(server.operator()), "TLSv1.2");
        idle.send(LIVEZ).readUntil("ok\n");
        SSLContext operator = server.sslContext(server.operator());
        TlsClient streaming = server.connect(operator);
        streaming.send(EVENTS).readUntil("\r\n\r\n");
        var subscription = nextSubscription(server);

        server.trust(otherAuthority().ca());

        assertEquals("", idle.readToEnd());
        streaming.readToEnd();
        assertTrue(subscription.closed().await(60, TimeUnit.SECONDS), "the stream was not unsubscribed");
        assertClosedForInvalidCertificate(2);
        // Session resumption, which skips the certificate check, must fail too.
        assertTrue(server.probe(operator).startsWith("refused: "));
    }

    @Test
    void caAdded_keepsTrustedClientConnected() throws Exception {
        TlsListenerFixture server = open();
        TestCertificates newCa = otherAuthority();
        TlsClient existing = server.connect(server.sslContext(server.operator()));
        existing.send(LIVEZ).readUntil("ok\n");

        Path bundle = directory.resolve("both.pem");
        Files.write(bundle, Files.readAllBytes(server.authority.ca()));
        Files.write(bundle, Files.readAllBytes(newCa.ca()), StandardOpenOption.APPEND);
        server.trust(bundle);
        SSLContext newCaClient =
                TlsClient.context(Optional.of(newCa.issue("operator", List.of("DNS:x"))), server.authority.ca());
        Await.until(
                "clients of the new CA are accepted",
                TlsListenerFixture.TIMEOUT,
                () -> server.probe(newCaClient).startsWith("HTTP/1.1 200 "));

        existing.send(LIVEZ).readUntil("ok\n");
    }

    @Test
    void certificateRenewed_appliesOnlyToNewConnections() throws Exception {
        TlsListenerFixture server = open();
        SSLContext operator = server.sslContext(server.operator());
        TlsClient existing = server.connect(operator);
        existing.send(EVENTS).readUntil("\r\n\r\n");
        var subscription = nextSubscription(server);

        server.installCertificate(server.issueServer("renewed"));
        awaitServerCertificate("renewed", server, operator);

        subscription.subscriber().onNext(Samples.event(7, "settle"));
        existing.readUntil("settle");
    }

    private static void awaitServerCertificate(String name, TlsListenerFixture server, SSLContext context) {
        Await.until(
                "the new certificate is served",
                TlsListenerFixture.TIMEOUT,
                () -> serverSubject(server, context),
                ("CN=" + name)::equals);
    }

    private static String serverSubject(TlsListenerFixture server, SSLContext context) throws IOException {
        try (TlsClient client = server.connect(context)) {
            X509Certificate certificate =
                    (X509Certificate) client.socket().getSession().getPeerCertificates()[0];
            return certificate.getSubjectX500Principal().getName();
        }
    }

    @Test
    void clientCertificateExpired_disconnectsClient() throws Exception {
        TlsListenerFixture server = open();
        TlsClient idle = server.connect(server.sslContext(server.operator()));
        idle.send(LIVEZ).readUntil("ok\n");

        server.clockOffset.set(Duration.ofDays(11));

        assertEquals("", idle.readToEnd());
        assertClosedForInvalidCertificate(1);
    }

    @Test
    void certificateCheckFails_disconnectsClient() throws Exception {
        TlsListenerFixture server = open();
        TlsClient idle = server.connect(server.sslContext(server.operator()));
        idle.send(LIVEZ).readUntil("ok\n");

        // Overflow the clock, so that reading the time throws.
        server.clockOffset.set(Duration.ofSeconds(Long.MAX_VALUE));

        assertEquals("", idle.readToEnd());
        assertClosedForInvalidCertificate(1);
    }

    @Test
    void invalidFiles_keepOldCertificateAndLogOnce() throws Exception {
        TlsListenerFixture server = open();
        SSLContext operator = server.sslContext(server.operator());
        TlsClient existing = server.connect(operator);
        existing.send(LIVEZ).readUntil("ok\n");

        byte[] valid = Files.readAllBytes(server.files.cert());
        Path truncated = directory.resolve("half.pem");
        Files.write(truncated, Arrays.copyOf(valid, valid.length / 2));
        TlsListenerFixture.replaceFile(truncated, server.files.cert());
        server.triggerReload();
        String error = Await.until(
                        "the error is reported",
                        TlsListenerFixture.TIMEOUT,
                        server.listener::error,
                        Optional::isPresent)
                .orElseThrow();

        assertTrue(error.contains("still using its previous files"), error);
        assertTrue(error.contains(server.files.cert().toString()), error);
        assertTrue(server.probe(operator).startsWith("HTTP/1.1 200 "));
        existing.send(LIVEZ).readUntil("ok\n");

        server.installCertificate(server.issueServer("fixed"));
        awaitServerCertificate("fixed", server, operator);
        assertEquals(Optional.empty(), server.listener.error());
        assertEquals(1, countLogLines("invalid PEM certificate"), log.lines()::toString);
    }

    @Test
    void missingKey_reportsErrorAndOpensOnceFixed() throws Exception {
        TlsListenerFixture server = register(TlsListenerFixture.startWithSetup(directory, unstarted -> {
            Files.delete(unstarted.files.key());
        }));
        String error = server.listener.error().orElseThrow();
        assertTrue(error.contains("is not open because its files are invalid"), error);
        assertTrue(error.contains(server.files.key() + ": no such file"), error);
        assertTrue(log.lines().get(0).contains(error), log.lines()::toString);

        server.installCertificate(server.issueServer("late"));
        server.awaitOpen();

        assertTrue(server.probe(server.sslContext(server.operator())).startsWith("HTTP/1.1 200 "));
        Await.until("the error is cleared", TlsListenerFixture.TIMEOUT, server.listener::error, Optional::isEmpty);
    }

    @Test
    void portInUse_retriesBind() throws Exception {
        ServerSocket portHolder = new ServerSocket();
        try (portHolder) {
            TlsListenerFixture server = register(
                    TlsListenerFixture.startWithSetup(directory, unstarted -> portHolder.bind(unstarted.address)));
            String error = Await.until(
                            "the error is reported",
                            TlsListenerFixture.TIMEOUT,
                            server.listener::error,
                            Optional::isPresent)
                    .orElseThrow();
            assertTrue(error.matches("The TLS listener cannot bind to .*in use.*"), error);
        }
        TlsListenerFixture server = fixture.orElseThrow();
        IssuedCertificate operator = server.operator();

        Await.until(
                "the listener is open",
                TlsListenerFixture.TIMEOUT,
                () -> server.probe(server.sslContext(operator)).startsWith("HTTP/1.1 200 "));

        assertEquals(Optional.empty(), server.listener.error());
        assertEquals(1, countLogLines("cannot bind to"), log.lines()::toString);
    }
}
