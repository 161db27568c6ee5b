package io.etcdagent.daemon.http;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.data.OutputGone;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.codec.http.FullHttpRequest;
import io.netty.handler.codec.http.HttpDecoderConfig;
import io.netty.handler.codec.http.HttpServerCodec;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests misbehaving clients. */
class NastyClientsTest {

    private static final String LINE = "GET /livez HTTP/1.1\r\n";
    private static final String HOST = LINE + "Host: localhost\r\n";

    private final CountDownLatch hold = new CountDownLatch(1);
    private RunningServer running;

    @BeforeEach
    void open() throws Exception {
        running = new RunningServer(RunningServer.patient());
    }

    @AfterEach
    void close() throws Exception {
        hold.countDown();
        running.close();
    }

    private void reopen(HttpServer.Limits limits) throws Exception {
        running.close();
        running = new RunningServer(limits);
    }

    @Test
    void whatCannotBeReadGetsOneAnswerAndTheConnectionIsClosed() throws Exception {
        assertRefused(
                "hello\r\n",
                "\u0016\u0003\u0001\u0002\u0000\u0001\u0000\u0001\u00fc\u0003\u0003\r\n",
                "GET\r\n",
                "GET /v1/health\r\n",
                "{\"kind\":\"restart\"}\r\n",
                "GET /v1/lock HTTP/1.1\nHost: localhost\n\n",
                "G\u0000T /v1/health HTTP/1.1\r\n",
                "GET /v1/health HTTP/one\r\n",
                LINE + "Host: a\r\nHost: b\r\n\r\n",
                LINE + "Accept: */*\r\n\r\n",
                HOST + "no colon\r\n\r\n",
                HOST + "X : y\r\n\r\n",
                HOST + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n",
                HOST + "Content-Length: -1\r\n\r\n",
                HOST + "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n",
                "POST /v1/operations HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n",
                "GET /" + "a".repeat(9000),
                HOST + "X: " + "a".repeat(9000),
                HOST + "X: y\r\n".repeat(3000),
                "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    }

    /** Sends each text, followed by a valid request, which must not be answered. */
    private void assertRefused(String... sent) throws Exception {
        for (String bytes : sent) {
            String all = running.connect().send(bytes + RawClient.get("/livez")).readToEnd();
            assertEquals(1, answers(all), () -> bytes + " was answered: " + all);
            assertTrue(all.startsWith("HTTP/1.1 400 "), () -> bytes + " was answered: " + all);
            assertTrue(all.contains("application/problem+json"), all);
        }
    }

    /** All clients wait at the same time, because each of them takes as long. */
    @Test
    void whoeverTakesTooLongIsCutOff() throws Exception {
        reopen(RunningServer.impatient());
        AtomicLong written = new AtomicLong();
        CompletableFuture<String> end = new CompletableFuture<>();
        running.api.onQuery = output -> {
            byte[] much = new byte[32 * 1024];
            try {
                while (true) {
                    output.write(much, 0, much.length);
                    written.addAndGet(much.length);
                }
            } catch (OutputGone e) {
                end.complete(String.valueOf(e.getMessage()));
                throw e;
            }
        };
        RawClient silent = running.connect();
        RawClient served = running.connect().send(RawClient.get("/livez"));
        RawClient notReading = running.connect().send(RawClient.get("/v1/keys"));
        RawClient half = running.connect().send("GET /livez HTTP/1.1\r\nHost: loc");
        RawClient dripping = running.connect().send("GET /livez HTTP/1.1\r\nX: ");

        // Check this one first, while the others wait. It sends a byte every few milliseconds until it is disconnected.
        assertTrue(dripping.isDisconnectedWhileNotReading(), "a request that is dripped is still waited for");
        assertEquals("", silent.readToEnd());
        assertEquals("", half.readToEnd());
        String answer = served.readToEnd();
        assertTrue(answer.startsWith("HTTP/1.1 200 ") && answer.endsWith("ok\n"), answer);
        String why = end.get(60, TimeUnit.SECONDS);
        assertTrue(why.contains("has read nothing for too long"), why);
        assertTrue(written.get() < 2 << 20, written + " bytes were taken for nobody");
        notReading.readToEnd();
    }

    @Test
    void pipelinedRequestsAreAnsweredInTheirOrder() throws Exception {
        String all = running.connect()
                .send(RawClient.get("/v1/lock") + RawClient.get("/nowhere") + RawClient.get("/livez") + "junk\r\n")
                .readToEnd();
        assertTrue(
                Pattern.compile("HTTP/1.1 200 .*HTTP/1.1 404 .*HTTP/1.1 200 .*ok\nHTTP/1.1 400 .*", Pattern.DOTALL)
                        .matcher(all)
                        .matches(),
                all);
        assertEquals(4, answers(all), all);
    }

    @Test
    void aClientThatPipelinesWithoutEndIsDisconnected() throws Exception {
        running.api.onGates = () -> RunningServer.await(hold);
        String all =
                running.connect().send(RawClient.get("/v1/gates").repeat(100)).readToEnd();
        assertEquals(0, answers(all), all);
    }

    @Test
    void nothingMoreIsReadWhileARequestIsAnswered() throws Exception {
        CountDownLatch working = new CountDownLatch(1);
        running.api.onGates = () -> {
            working.countDown();
            RunningServer.await(hold);
        };
        RawClient client = running.connect().send(RawClient.get("/v1/gates"));
        assertTrue(working.await(60, TimeUnit.SECONDS));
        long most = 8L * 1024 * 1024;
        long sent = client.sendUntilNobodyReads("x".repeat(8 * 1024), most);
        assertTrue(sent < most, sent + " bytes were read");
    }

    @Test
    void whileAllConnectionsAreAtWorkOneMoreIsClosedAndTheyGoOn() throws Exception {
        List<RawClient> clients = new ArrayList<>();
        for (int i = 0; i < RunningServer.CONNECTIONS; i++) {
            clients.add(running.connect());
            clients.get(i).send(RawClient.get("/v1/operations/5f3a/events")).readUntil("\r\n\r\n");
        }

        assertEquals("", running.connect().readToEnd());
        running.api.operationSubscriptions.take().subscriber().next(Samples.event(1, "still here"));
        clients.get(0).readUntil("still here");
    }

    @Test
    void theConnectionThatWaitedLongestForARequestMakesRoomForAnother() throws Exception {
        List<RawClient> clients = new ArrayList<>();
        for (int i = 0; i < RunningServer.CONNECTIONS; i++) {
            clients.add(running.connect());
            clients.get(i).send(RawClient.get("/livez")).readUntil("ok\n");
        }
        clients.get(0).send(RawClient.get("/v1/lock")).readUntil("queue");
        // An incomplete request does not keep its connection either, however slowly the rest of it comes.
        clients.get(1).send("GET /livez HTTP/1.1\r\nX: ");

        assertEquals(200, running.curl("http://localhost/livez").status());
        assertTrue(clients.get(1).readToEnd().endsWith("ok\n"));
        clients.get(0).send(RawClient.get("/v1/members")).readUntil("members");
    }

    @Test
    void requestsBeyondTheQueueAreRefusedAtOnceAndTheOthersAreAnswered() throws Exception {
        reopen(HttpServer.Limits.ofThisMachine());
        CountDownLatch working = new CountDownLatch(RunningServer.WORKERS);
        running.api.onGates = () -> {
            working.countDown();
            RunningServer.await(hold);
        };
        List<RawClient> clients = new ArrayList<>();
        for (int i = 0; i < RunningServer.WORKERS; i++) {
            clients.add(running.connect().send(RawClient.get("/v1/gates")));
        }
        assertTrue(working.await(60, TimeUnit.SECONDS));
        for (int i = 0; i < RunningServer.QUEUE + 1; i++) {
            running.connect().send(RawClient.get("/v1/gates"));
        }
        Curl.Answer answer = running.curl("http://localhost/livez");
        assertEquals(503, answer.status());
        assertTrue(answer.body().contains(ProblemType.BUSY.uri()), answer.body());
        hold.countDown();
        for (RawClient client : clients) {
            assertTrue(client.readUntil("\r\n\r\n").startsWith("HTTP/1.1 200 "));
        }
    }

    private static int answers(String received) {
        return (int) Pattern.compile("HTTP/1.1 [0-9]{3} ")
                .matcher(received)
                .results()
                .count();
    }

    /** With many such parts on a few connections, a client could otherwise use up the heap. */
    @Test
    void aPartOfABodyDoesNotKeepWhatWasReceivedWithIt() {
        EmbeddedChannel channel = new EmbeddedChannel(
                new HttpServerCodec(new HttpDecoderConfig().setMaxInitialLineLength(9000)),
                new RequestHandler.BodyCollector());
        ByteBuf received = Unpooled.copiedBuffer(
                "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;" + "a".repeat(8000) + "\r\nx\r\n", US_ASCII);

        assertFalse(channel.writeInbound(received));
        assertEquals(0, received.refCnt());

        channel.writeInbound(Unpooled.copiedBuffer("1\r\ny\r\n0\r\n\r\n", US_ASCII));
        FullHttpRequest request = channel.readInbound();
        assertEquals("xy", request.content().toString(US_ASCII));
    }
}
