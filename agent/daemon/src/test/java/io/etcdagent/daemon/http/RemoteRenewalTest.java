package io.etcdagent.daemon.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.api.Samples;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LoggedLines;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.Issued;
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

/** Tests certificates and CAs that are replaced, revoked, broken or late while the listener runs. */
class RemoteRenewalTest {

    private static final String EVENTS = TlsClient.get("/v1/operations/5f3a/events");
    private static final String LIVEZ = TlsClient.get("/livez");

    @TempDir
    private Path directory;

    private final LoggedLines log = LoggedLines.of(TlsListener.class.getName());
    private Optional<RunningRemote> opened = Optional.empty();

    @AfterEach
    void close() throws Exception {
        if (opened.isPresent()) {
            opened.get().close();
        }
        log.close();
    }

    private RunningRemote open() throws IOException {
        return keep(RunningRemote.in(directory));
    }

    private RunningRemote keep(RunningRemote running) {
        opened = Optional.of(running);
        return running;
    }

    private TestCertificates otherAuthority() {
        return TestCertificates.create(directory.resolve("other"));
    }

    private static FakeAgentApi.Subscription<OperationEvent> next(RunningRemote running) throws InterruptedException {
        var following = running.api.operationSubscriptions.poll(60, TimeUnit.SECONDS);
        assertNotNull(following);
        return following;
    }

    private long logged(String words) {
        return log.lines().stream().filter(line -> line.contains(words)).count();
    }

    /** And not because they were idle for a minute. */
    private void assertClosedForTheirCertificate(int clients) {
        assertEquals(clients, logged("is closed, because its certificate is no longer valid"));
    }

    @Test
    void clientsWhoseCaIsRemovedAreDisconnectedEvenInTheMiddleOfAStream() throws Exception {
        RunningRemote running = open();
        TlsClient waiting = running.connect(running.by(running.operator()), "TLSv1.2");
        waiting.send(LIVEZ).readUntil("ok\n");
        SSLContext operator = running.by(running.operator());
        TlsClient streaming = running.connect(operator);
        streaming.send(EVENTS).readUntil("\r\n\r\n");
        var following = next(running);

        running.trust(otherAuthority().ca());

        assertEquals("", waiting.readToEnd());
        streaming.readToEnd();
        assertTrue(following.closed().await(60, TimeUnit.SECONDS), "the stream's source still sends");
        assertClosedForTheirCertificate(2);
        // It cannot resume its session either, which would not need the certificate again.
        assertTrue(running.ask(operator).startsWith("refused: "));
    }

    @Test
    void clientThatTheNewCasTrustStaysConnected() throws Exception {
        RunningRemote running = open();
        TestCertificates other = otherAuthority();
        TlsClient old = running.connect(running.by(running.operator()));
        old.send(LIVEZ).readUntil("ok\n");

        Path both = directory.resolve("both.pem");
        Files.write(both, Files.readAllBytes(running.authority.ca()));
        Files.write(both, Files.readAllBytes(other.ca()), StandardOpenOption.APPEND);
        running.trust(both);
        SSLContext next =
                TlsClient.context(Optional.of(other.issue("operator", List.of("DNS:x"))), running.authority.ca());
        Await.until(
                "clients of the new authority are let in",
                RunningRemote.SOON,
                () -> running.ask(next).startsWith("HTTP/1.1 200 "));

        old.send(LIVEZ).readUntil("ok\n");
    }

    @Test
    void newConnectionsGetTheNewCertificateAndOldOnesStayOpen() throws Exception {
        RunningRemote running = open();
        SSLContext operator = running.by(running.operator());
        TlsClient old = running.connect(operator);
        old.send(EVENTS).readUntil("\r\n\r\n");
        var following = next(running);

        running.show(running.issueServer("renewed"));
        awaitShown("renewed", running, operator);

        following.subscriber().next(Samples.event(7, "settle"));
        old.readUntil("settle");
    }

    private static void awaitShown(String name, RunningRemote running, SSLContext context) {
        Await.until(
                "the new one is shown", RunningRemote.SOON, () -> shownBy(running, context), ("CN=" + name)::equals);
    }

    private static String shownBy(RunningRemote running, SSLContext context) throws IOException {
        try (TlsClient client = running.connect(context)) {
            X509Certificate shown =
                    (X509Certificate) client.socket().getSession().getPeerCertificates()[0];
            return shown.getSubjectX500Principal().getName();
        }
    }

    @Test
    void clientWhoseCertificateExpiresIsDisconnected() throws Exception {
        RunningRemote running = open();
        TlsClient waiting = running.connect(running.by(running.operator()));
        waiting.send(LIVEZ).readUntil("ok\n");

        running.clockAhead.set(Duration.ofDays(11));

        assertEquals("", waiting.readToEnd());
        assertClosedForTheirCertificate(1);
    }

    @Test
    void clientWhoseCertificateCannotBeCheckedIsDisconnected() throws Exception {
        RunningRemote running = open();
        TlsClient waiting = running.connect(running.by(running.operator()));
        waiting.send(LIVEZ).readUntil("ok\n");

        // No clock can show such a late time, so reading the time fails.
        running.clockAhead.set(Duration.ofSeconds(Long.MAX_VALUE));

        assertEquals("", waiting.readToEnd());
        assertClosedForTheirCertificate(1);
    }

    @Test
    void unusableFilesChangeNothingAndAreReportedOnce() throws Exception {
        RunningRemote running = open();
        SSLContext operator = running.by(running.operator());
        TlsClient old = running.connect(operator);
        old.send(LIVEZ).readUntil("ok\n");

        byte[] good = Files.readAllBytes(running.files.cert());
        Path half = directory.resolve("half.pem");
        Files.write(half, Arrays.copyOf(good, good.length / 2));
        RunningRemote.put(half, running.files.cert());
        running.lookNow();
        String fault = Await.until("it is told", RunningRemote.SOON, running.listener::fault, Optional::isPresent)
                .orElseThrow();

        assertTrue(fault.contains("keeps using its old files"), fault);
        assertTrue(fault.contains(running.files.cert().toString()), fault);
        assertTrue(running.ask(operator).startsWith("HTTP/1.1 200 "));
        old.send(LIVEZ).readUntil("ok\n");

        running.show(running.issueServer("mended"));
        awaitShown("mended", running, operator);
        assertEquals(Optional.empty(), running.listener.fault());
        assertEquals(1, logged("not a readable PEM certificate"), log.lines()::toString);
    }

    @Test
    void listenerOpensOnceItsFilesCanBeUsedAndSaysWhyNotBefore() throws Exception {
        RunningRemote running = keep(RunningRemote.prepared(directory, prepared -> {
            Files.delete(prepared.files.key());
        }));
        String fault = running.listener.fault().orElseThrow();
        assertTrue(fault.contains("is closed, because its files cannot be used"), fault);
        assertTrue(fault.contains(running.files.key() + ": no such file"), fault);
        assertTrue(log.lines().get(0).contains(fault), log.lines()::toString);

        running.show(running.issueServer("late"));
        running.awaitOpen();

        assertTrue(running.ask(running.by(running.operator())).startsWith("HTTP/1.1 200 "));
        Await.until("nothing is wrong any more", RunningRemote.SOON, running.listener::fault, Optional::isEmpty);
    }

    @Test
    void bindingIsRetriedUntilItSucceeds() throws Exception {
        ServerSocket somebody = new ServerSocket();
        try (somebody) {
            RunningRemote running =
                    keep(RunningRemote.prepared(directory, prepared -> somebody.bind(prepared.address)));
            String fault = Await.until("it is told", RunningRemote.SOON, running.listener::fault, Optional::isPresent)
                    .orElseThrow();
            assertTrue(fault.matches("The TLS listener cannot bind to .*in use.*"), fault);
        }
        RunningRemote running = opened.orElseThrow();
        Issued operator = running.operator();

        Await.until(
                "it is open",
                RunningRemote.SOON,
                () -> running.ask(running.by(operator)).startsWith("HTTP/1.1 200 "));

        assertEquals(Optional.empty(), running.listener.fault());
        assertEquals(1, logged("cannot bind to"), log.lines()::toString);
    }
}
