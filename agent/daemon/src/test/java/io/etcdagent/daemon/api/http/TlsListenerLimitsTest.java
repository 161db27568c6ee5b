package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.testkit.Await;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the resource limits of the TLS listener. */
@Tag("ci")
class TlsListenerLimitsTest {
    private static final String EVENTS = TlsClient.get("/v1/operations/5f3a/events");
    private static final String MEMBERS = TlsClient.get("/v1/members");
    private static final String LIVEZ = TlsClient.get("/livez");

    /** Long enough not to expire during a test, even on a loaded machine. */
    private static final Duration LONG_TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    private Path directory;

    private final CountDownLatch release = new CountDownLatch(1);
    private final List<Socket> sockets = new ArrayList<>();
    private @Nullable TlsListenerFixture fixture;

    @AfterEach
    void close() throws Exception {
        release.countDown();
        for (Socket socket : sockets) {
            socket.close();
        }
        server().close();
    }

    private TlsListenerFixture server() {
        return Objects.requireNonNull(fixture);
    }

    /** Allows three connections in total, and two connections and one stream per certificate. */
    private void openWithLowLimits() throws IOException {
        open(TlsListenerFixture.limits(UnixListenerFixture.longTimeouts(), LONG_TIMEOUT, 2, 1));
    }

    private void open(TlsListener.Limits limits) throws IOException {
        fixture = TlsListenerFixture.start(directory, limits);
    }

    private SSLContext client(String name) throws Exception {
        return server().sslContext(server().client(name));
    }

    private TlsClient connect(SSLContext context) throws IOException {
        return server().connect(context);
    }

    private TlsClient startBlockedRequest(SSLContext context) throws Exception {
        CountDownLatch started = new CountDownLatch(1);
        server().api.onMembers = () -> {
            started.countDown();
            UnixListenerFixture.await(release);
        };
        TlsClient client = connect(context).send(MEMBERS);
        assertTrue(started.await(60, TimeUnit.SECONDS));
        return client;
    }

    private FakeAgentApi.Subscription<OperationEvent> nextSubscription() throws InterruptedException {
        var subscription = server().api.operationSubscriptions.poll(60, TimeUnit.SECONDS);
        assertNotNull(subscription);
        return subscription;
    }

    private static void assertBusy(String expectedMessage, String response) {
        assertTrue(response.startsWith("HTTP/1.1 503 "), response);
        assertTrue(response.contains(expectedMessage), response);
    }

    /** Sends an incomplete ClientHello in one-byte records, which stays within the limits of the TLS implementation. */
    @Test
    void handshake_tooMuchInput_isDisconnected() throws Exception {
        openWithLowLimits();
        ByteArrayOutputStream records = new ByteArrayOutputStream();
        records.writeBytes(new byte[] {22, 3, 3, 0, 4, 1, 0, 0x7f, 0});
        while (records.size() <= HandshakeInputLimit.MAX_BYTES) {
            records.writeBytes(new byte[] {22, 3, 3, 0, 1, 0});
        }
        Socket socket = server().connectPlain();
        sockets.add(socket);

        socket.getOutputStream().write(records.toByteArray());

        assertEquals(-1, socket.getInputStream().read());
    }

    @Test
    void handshakeInputLimit_endsWithHandshake() throws Exception {
        openWithLowLimits();
        String body = "x".repeat(HttpServer.MAX_BODY_BYTES);
        String request = "GET /livez HTTP/1.1\r\nHost: agent\r\nContent-Length: " + body.length() + "\r\n\r\n" + body;
        TlsClient client = connect(client("operator"));
        // In TLS 1.3, wait for a response to be sure that the server has also finished the handshake.
        client.send(LIVEZ).readUntil("ok\n");

        client.send(request.repeat(3) + TlsClient.get("/nowhere"));

        assertDoesNotThrow(() -> client.readUntil("HTTP/1.1 404 "));
    }

    /** Covers the per-client limit. {@link MisbehavingClientsTest} covers the total limit. */
    @Test
    void clientConnectionLimit_evictsIdleButNotBusyConnection() throws Exception {
        openWithLowLimits();
        SSLContext operator = client("operator");
        TlsClient idle = connect(operator);
        idle.send(LIVEZ).readUntil("ok\n");
        TlsClient first = startBlockedRequest(operator);
        startBlockedRequest(operator);

        assertEquals("", idle.readToEnd());
        String third = server().probe(operator);
        assertTrue(third.startsWith("refused: "), third);
        connect(client("observer")).send(LIVEZ).readUntil("ok\n");
        release.countDown();
        first.readUntil("HTTP/1.1 200 ");
    }

    @Test
    void clientStreamLimit_isFreedWhenStreamEnds() throws Exception {
        openWithLowLimits();
        SSLContext operator = client("operator");
        TlsClient streaming = connect(operator);
        streaming.send(EVENTS).readUntil("\r\n\r\n");
        var first = nextSubscription();

        TlsClient second = connect(operator);
        assertBusy(
                "open streams for certificate \\\"operator\\\" (limit: 1)",
                second.send(EVENTS).readUntil("}"));
        connect(client("observer")).send(EVENTS).readUntil("\r\n\r\n");
        nextSubscription();

        first.subscriber().onComplete();
        streaming.readUntil("0\r\n\r\n");
        second.send(EVENTS).readUntil("HTTP/1.1 200 ");
        var third = nextSubscription();
        second.close();
        assertTrue(third.closed().await(60, TimeUnit.SECONDS));
        streaming.send(EVENTS).readUntil("HTTP/1.1 200 ");
    }

    @Test
    @Tag("ci")
    void totalStreamLimit_leavesConnectionsForRequests() throws Exception {
        open(TlsListenerFixture.limits(HttpServer.Limits.remote(), LONG_TIMEOUT, 128, 128));
        SSLContext operator = client("operator");
        for (int i = 0; i < 64; i++) {
            connect(operator).send(EVENTS).readUntil("\r\n\r\n");
        }

        TlsClient client = connect(operator);
        assertBusy("Too many open streams (limit: 64)", client.send(EVENTS).readUntil("}"));
        client.send(LIVEZ).readUntil("ok\n");
    }

    /** The agent allows three concurrent reads in total, and remote clients may use two of them. */
    @Test
    void readLimit_reservesOneForLocalClients() throws Exception {
        open(TlsListener.Limits.defaults());
        server().api.onQuery = output -> {
            output.write("first\n".getBytes(StandardCharsets.US_ASCII), 0, 6);
            UnixListenerFixture.await(release);
        };
        String keys = TlsClient.get("/v1/keys?prefix=a");
        connect(client("operator")).send(keys).readUntil("first");
        connect(client("inspector")).send(keys).readUntil("first");

        assertBusy(
                "Too many concurrent data reads (limit: 2)",
                connect(client("operator")).send(keys).readUntil("}"));
    }

    @Test
    void observers_doNotBlockOperators() throws Exception {
        open(TlsListener.Limits.defaults());
        SSLContext observer = client("observer");
        startBlockedRequest(observer);
        for (int i = 0; i < 5; i++) {
            connect(observer).send(MEMBERS);
        }

        connect(client("operator")).send(LIVEZ).readUntil("ok\n");
    }

    @Test
    void slowHandshake_timesOut() throws Exception {
        open(TlsListenerFixture.limits(UnixListenerFixture.longTimeouts(), Duration.ofMillis(700), 3, 3));
        try (Socket socket = server().connectPlain()) {
            socket.setSoTimeout(50);
            // Send the header of a 16 KiB TLS record, followed by one byte at a time.
            socket.getOutputStream().write(new byte[] {22, 3, 1, 64, 0});
            Await.until("the connection is closed", TlsListenerFixture.TIMEOUT, () -> isClosedAfterOneMoreByte(socket));
        }
    }

    private static boolean isClosedAfterOneMoreByte(Socket socket) {
        try {
            socket.getOutputStream().write(1);
            return socket.getInputStream().read() < 0;
        } catch (SocketTimeoutException e) {
            return false;
        } catch (IOException e) {
            return true;
        }
    }

    /** The stalled clients send either nothing or the header of a TLS record. */
    @ParameterizedTest
    @ValueSource(ints = {0, 5})
    void stalledHandshakes_doNotBlockClientAtSameAddress(int byteCount) throws Exception {
        open(new TlsListener.Limits(TlsListener.Limits.defaults().http(), 4, LONG_TIMEOUT));
        for (int i = 0; i < 20; i++) {
            connectFrom("127.0.0.1").getOutputStream().write(new byte[] {22, 3, 1, 64, 0}, 0, byteCount);
        }

        String response = server().probe(client("operator"));

        assertTrue(response.startsWith("HTTP/1.1 200 "), response);
    }

    @Test
    void handshakeLimit_closesOldestOfBusiestAddress() throws Exception {
        open(new TlsListener.Limits(TlsListener.Limits.defaults().http(), 4, LONG_TIMEOUT));
        Socket slowClient = connectFrom("127.0.0.1");
        List<Socket> flood = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            flood.add(connectFrom("127.0.0.2"));
        }

        for (Socket evicted : flood.subList(0, 17)) {
            assertDoesNotThrow(() -> evicted.getInputStream().readAllBytes());
        }
        try (SSLSocket socket =
                (SSLSocket) client("operator").getSocketFactory().createSocket(slowClient, "localhost", 0, true)) {
            socket.getOutputStream().write(LIVEZ.getBytes(StandardCharsets.US_ASCII));
            assertEquals("HTTP/1.1 200", new String(socket.getInputStream().readNBytes(12), StandardCharsets.US_ASCII));
        }
    }

    @Test
    void handshakeLimit_manyAddresses_closesOldest() throws Exception {
        open(new TlsListener.Limits(TlsListener.Limits.defaults().http(), 4, LONG_TIMEOUT));
        for (int i = 2; i < 20; i++) {
            connectFrom("127.0.0." + i);
        }

        String response = server().probe(client("operator"));

        assertTrue(response.startsWith("HTTP/1.1 200 "), response);
    }

    private Socket connectFrom(String address) throws IOException {
        Socket socket = new Socket(
                server().address.getAddress(), server().address.getPort(), InetAddress.getByName(address), 0);
        sockets.add(socket);
        socket.setSoTimeout(TlsClient.TIMEOUT_MILLIS);
        return socket;
    }

    /** An uncaught exception would terminate the agent during cleanup. */
    @Test
    void close_requestInFlight_causesNoUncaughtException() throws Exception {
        open(TlsListener.Limits.defaults());
        List<Throwable> uncaught = new CopyOnWriteArrayList<>();
        CompletableFuture<Thread> worker = new CompletableFuture<>();
        server().api.onHealth = () -> {
            Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> uncaught.add(error));
            worker.complete(Thread.currentThread());
            try {
                release.await();
            } catch (InterruptedException e) {
                UnixListenerFixture.await(release);
            }
        };
        connect(client("operator")).send(RawClient.get("/v1/health"));
        Thread workerThread = worker.get(60, TimeUnit.SECONDS);

        server().listener.close();
        release.countDown();
        workerThread.join(TimeUnit.SECONDS.toMillis(60));

        assertFalse(workerThread.isAlive());
        assertEquals(List.of(), uncaught);
    }
}
