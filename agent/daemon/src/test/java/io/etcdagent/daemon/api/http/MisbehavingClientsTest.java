package io.etcdagent.daemon.api.http;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.codec.http.FullHttpRequest;
import io.netty.handler.codec.http.HttpDecoderConfig;
import io.netty.handler.codec.http.HttpServerCodec;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests how the server handles malformed requests and slow or greedy clients. */
class MisbehavingClientsTest {

    private static final String REQUEST_LINE = "GET /livez HTTP/1.1\r\n";
    private static final String REQUEST_WITH_HOST = REQUEST_LINE + "Host: localhost\r\n";

    private final CountDownLatch release = new CountDownLatch(1);
    private UnixListenerFixture server;

    @BeforeEach
    void open() throws Exception {
        server = new UnixListenerFixture(UnixListenerFixture.longTimeouts());
    }

    @AfterEach
    void close() throws Exception {
        release.countDown();
        server.close();
    }

    private void reopen(HttpServer.Limits limits) throws Exception {
        server.close();
        server = new UnixListenerFixture(limits);
    }

    @Test
    void malformedRequest_getsOneResponseThenDisconnect() throws Exception {
        assertRejected(
                "hello\r\n",
                "\u0016\u0003\u0001\u0002\u0000\u0001\u0000\u0001\u00fc\u0003\u0003\r\n",
                "GET\r\n",
                "GET /v1/health\r\n",
                "{\"kind\":\"restart\"}\r\n",
                "GET /v1/lock HTTP/1.1\nHost: localhost\n\n",
                "G\u0000T /v1/health HTTP/1.1\r\n",
                "GET /v1/health HTTP/one\r\n",
                REQUEST_LINE + "Host: a\r\nHost: b\r\n\r\n",
                REQUEST_LINE + "Accept: */*\r\n\r\n",
                REQUEST_WITH_HOST + "no colon\r\n\r\n",
                REQUEST_WITH_HOST + "X : y\r\n\r\n",
                REQUEST_WITH_HOST + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n",
                REQUEST_WITH_HOST + "Content-Length: -1\r\n\r\n",
                REQUEST_WITH_HOST + "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n",
                "POST /v1/operations HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n",
                "GET /" + "a".repeat(9000),
                REQUEST_WITH_HOST + "X: " + "a".repeat(9000),
                REQUEST_WITH_HOST + "X: y\r\n".repeat(3000),
                REQUEST_WITH_HOST + "X: y\r\n".repeat(BoundedHeadersFactory.MAX_FIELDS) + "\r\n",
                REQUEST_WITH_HOST + "Transfer-Encoding: chunked\r\n\r\n0\r\n"
                        + "X: y\r\n".repeat(BoundedHeadersFactory.MAX_FIELDS + 1) + "\r\n",
                "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    }

    /** Sends each input followed by a valid request, and expects a single 400 response. */
    private void assertRejected(String... inputs) throws Exception {
        for (String input : inputs) {
            String received =
                    server.connect().send(input + RawClient.get("/livez")).readToEnd();
            assertEquals(1, countResponses(received), () -> input + " got response: " + received);
            assertTrue(received.startsWith("HTTP/1.1 400 "), () -> input + " got response: " + received);
            assertTrue(received.contains("application/problem+json"), received);
        }
    }

    /** Runs all clients concurrently, so that the test waits for the timeout only once. */
    @Test
    @Tag("ci")
    void slowClients_areDisconnected() throws Exception {
        reopen(UnixListenerFixture.shortTimeouts());
        AtomicLong written = new AtomicLong();
        CompletableFuture<String> disconnectReason = new CompletableFuture<>();
        server.api.onQuery = output -> {
            byte[] chunk = new byte[32 * 1024];
            try {
                while (true) {
                    output.write(chunk, 0, chunk.length);
                    written.addAndGet(chunk.length);
                }
            } catch (ClientDisconnectedException e) {
                disconnectReason.complete(String.valueOf(e.getMessage()));
                throw e;
            }
        };
        RawClient idleClient = server.connect();
        RawClient keepAlive = server.connect().send(RawClient.get("/livez"));
        RawClient stalledReader = server.connect().send(RawClient.get("/v1/keys"));
        RawClient partialRequestClient = server.connect().send("GET /livez HTTP/1.1\r\nHost: loc");
        RawClient slowSender = server.connect().send("GET /livez HTTP/1.1\r\nX: ");

        // Check this client first: it sends a byte every few milliseconds until it is disconnected.
        assertTrue(slowSender.writeUntilDisconnected(), "slow sender was not disconnected");
        assertEquals("", idleClient.readToEnd());
        assertEquals("", partialRequestClient.readToEnd());
        String response = keepAlive.readToEnd();
        assertTrue(response.startsWith("HTTP/1.1 200 ") && response.endsWith("ok\n"), response);
        String reason = disconnectReason.get(60, TimeUnit.SECONDS);
        assertTrue(reason.contains("stopped reading"), reason);
        assertTrue(written.get() < 2 << 20, written + " bytes were buffered for a client that does not read");
        stalledReader.readToEnd();
    }

    @Test
    void pipelinedRequests_areHandledInOrder() throws Exception {
        String received = server.connect()
                .send(RawClient.get("/v1/lock") + RawClient.get("/nowhere") + RawClient.get("/livez") + "junk\r\n")
                .readToEnd();
        assertTrue(
                Pattern.compile("HTTP/1.1 200 .*HTTP/1.1 404 .*HTTP/1.1 200 .*ok\nHTTP/1.1 400 .*", Pattern.DOTALL)
                        .matcher(received)
                        .matches(),
                received);
        assertEquals(4, countResponses(received), received);
    }

    @Test
    void pipelining_beyondLimit_disconnectsClient() throws Exception {
        server.api.onMembers = () -> UnixListenerFixture.await(release);
        String received =
                server.connect().send(RawClient.get("/v1/members").repeat(100)).readToEnd();
        assertEquals(0, countResponses(received), received);
    }

    @Test
    void requestInFlight_suspendsReading() throws Exception {
        CountDownLatch started = new CountDownLatch(1);
        server.api.onMembers = () -> {
            started.countDown();
            UnixListenerFixture.await(release);
        };
        RawClient client = server.connect().send(RawClient.get("/v1/members"));
        assertTrue(started.await(60, TimeUnit.SECONDS));
        long maxBytes = 8L * 1024 * 1024;
        long sent = client.sendUntilBlocked("x".repeat(8 * 1024), maxBytes);
        assertTrue(sent < maxBytes, sent + " bytes were read");
    }

    /** Netty's decoders request more input while a message is incomplete, even if reading is suspended. */
    @Test
    void requestInFlight_incompletePipelinedRequest_suspendsReading() {
        Executor stalled = task -> {};
        Router router = new Router(List.of(), "", new AuditLog(System::nanoTime));
        AtomicLong reads = new AtomicLong();
        EmbeddedChannel channel = new EmbeddedChannel(new ChannelOutboundHandlerAdapter() {
            @Override
            public void read(ChannelHandlerContext ctx) {
                reads.incrementAndGet();
            }
        });
        new HttpServer(
                        new HttpServer.Service(router, stalled, stalled, stalled),
                        HttpServer.Limits.local(),
                        channel.eventLoop())
                .serve(channel, new Caller("observer", Role.OBSERVE));
        long readsBefore = reads.get();

        channel.writeInbound(Unpooled.copiedBuffer(
                RawClient.get("/livez") + REQUEST_WITH_HOST + "Content-Length: 2\r\n\r\nx", US_ASCII));

        assertEquals(readsBefore, reads.get());
        channel.finishAndReleaseAll();
    }

    @Test
    void headerFieldLimit_appliesToEachRequest() throws Exception {
        String request = REQUEST_WITH_HOST + "X: y\r\n".repeat(BoundedHeadersFactory.MAX_FIELDS - 1) + "\r\n";
        String received = server.connect().send(request + request + "junk\r\n").readToEnd();
        assertEquals(3, countResponses(received), received);
    }

    @Test
    void connectionLimit_allBusy_rejectsNewConnection() throws Exception {
        List<RawClient> clients = new ArrayList<>();
        for (int i = 0; i < UnixListenerFixture.MAX_CONNECTIONS; i++) {
            clients.add(server.connect());
            clients.get(i).send(RawClient.get("/v1/operations/5f3a/events")).readUntil("\r\n\r\n");
        }

        assertEquals("", server.connect().readToEnd());
        server.api.operationSubscriptions.take().subscriber().onNext(Samples.event(1, "still here"));
        clients.get(0).readUntil("still here");
    }

    @Test
    void connectionLimit_evictsLongestIdleConnection() throws Exception {
        List<RawClient> clients = new ArrayList<>();
        for (int i = 0; i < UnixListenerFixture.MAX_CONNECTIONS; i++) {
            clients.add(server.connect());
            clients.get(i).send(RawClient.get("/livez")).readUntil("ok\n");
        }
        clients.get(0).send(RawClient.get("/v1/lock")).readUntil("queue");
        // A connection with an incomplete request is considered idle.
        clients.get(1).send("GET /livez HTTP/1.1\r\nX: ");

        assertEquals(200, server.curl("http://localhost/livez").status());
        assertTrue(clients.get(1).readToEnd().endsWith("ok\n"));
        clients.get(0).send(RawClient.get("/v1/members")).readUntil("members");
    }

    @Test
    void workerQueue_full_rejectsOnlyExcessRequests() throws Exception {
        reopen(HttpServer.Limits.local());
        CountDownLatch started = new CountDownLatch(UnixListenerFixture.WORKERS);
        server.api.onHealth = () -> {
            started.countDown();
            UnixListenerFixture.await(release);
        };
        List<RawClient> clients = new ArrayList<>();
        for (int i = 0; i < UnixListenerFixture.WORKERS; i++) {
            clients.add(server.connect().send(RawClient.get("/v1/health")));
        }
        assertTrue(started.await(60, TimeUnit.SECONDS));
        for (int i = 0; i < UnixListenerFixture.QUEUE_SIZE + 1; i++) {
            server.connect().send(RawClient.get("/v1/health"));
        }
        Curl.Result response = server.curl("http://localhost/livez");
        assertEquals(503, response.status());
        assertTrue(response.body().contains(ProblemType.BUSY.uri()), response.body());
        release.countDown();
        for (RawClient client : clients) {
            assertTrue(client.readUntil("\r\n\r\n").startsWith("HTTP/1.1 200 "));
        }
    }

    private static int countResponses(String received) {
        return (int) Pattern.compile("HTTP/1.1 [0-9]{3} ")
                .matcher(received)
                .results()
                .count();
    }

    /** If each chunk retained its receive buffer, many small chunks on a few connections could exhaust the heap. */
    @Test
    void bodyAggregator_releasesReceiveBuffer() {
        EmbeddedChannel channel = new EmbeddedChannel(
                new HttpServerCodec(new HttpDecoderConfig().setMaxInitialLineLength(9000)),
                new RequestHandler.BodyAggregator());
        ByteBuf received = Unpooled.copiedBuffer(
                "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;" + "a".repeat(8000) + "\r\nx\r\n", US_ASCII);

        assertFalse(channel.writeInbound(received));
        assertEquals(0, received.refCnt());

        channel.writeInbound(Unpooled.copiedBuffer("1\r\ny\r\n0\r\n\r\n", US_ASCII));
        FullHttpRequest request = channel.readInbound();
        assertEquals("xy", request.content().toString(US_ASCII));
    }
}
