package io.etcdagent.daemon.api.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.Output;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.json.Messages;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests event streams and streamed bodies. */
class ResponseStreamTest {

    private static final String EVENTS = RawClient.get("/v1/operations/5f3a/events");
    private static final String LAST_CHUNK = "\r\n0\r\n\r\n";
    private static final String LINE = "{\"some\":\"line\"}\n";

    private UnixListenerFixture server;

    @BeforeEach
    void open() throws Exception {
        server = new UnixListenerFixture(UnixListenerFixture.longTimeouts());
    }

    @AfterEach
    void close() throws Exception {
        server.close();
    }

    private void reopen(HttpServer.Limits limits) throws Exception {
        server.close();
        server = new UnixListenerFixture(limits);
    }

    private FakeAgentApi.Subscription<OperationEvent> nextSubscription() throws InterruptedException {
        var subscription = server.api.operationSubscriptions.poll(60, TimeUnit.SECONDS);
        assertNotNull(subscription);
        return subscription;
    }

    private static void write(Output output, String text) throws ClientDisconnectedException {
        byte[] bytes = text.getBytes(UTF_8);
        output.write(bytes, 0, bytes.length);
    }

    @Test
    void connection_afterStream_isReusable() throws Exception {
        RawClient client = server.connect().send(EVENTS + RawClient.get("/livez"));
        var subscription = nextSubscription();
        subscription.subscriber().onNext(Samples.event(1, "queue"));
        subscription.subscriber().onComplete();
        String received = client.readUntil("ok\n");
        assertTrue(received.indexOf(LAST_CHUNK + "HTTP/1.1 200") > 0, received);
        assertTrue(subscription.closed().await(60, TimeUnit.SECONDS));
    }

    @Test
    void idleStream_sendsHeartbeats() throws Exception {
        server.connect().send(EVENTS).readUntil("1\r\n\n\r\n1\r\n\n\r\n");
    }

    @Test
    void disconnect_unsubscribesBeforeNextHeartbeat() throws Exception {
        reopen(UnixListenerFixture.noTimers());
        RawClient client = server.connect().send(EVENTS);
        client.readUntil("\r\n\r\n");
        client.close();
        assertTrue(nextSubscription().closed().await(60, TimeUnit.SECONDS));
    }

    /**
     * A heartbeat that detects the disconnect closes the channel synchronously, which must not deadlock with a
     * publisher.
     */
    @Test
    void disconnect_duringEvent_doesNotDeadlock() throws Exception {
        reopen(UnixListenerFixture.rapidHeartbeats());
        assertTimeoutPreemptively(Duration.ofSeconds(60), () -> {
            for (int i = 0; i < 300; i++) {
                disconnectDuringEvent();
            }
        });
    }

    private void disconnectDuringEvent() throws Exception {
        RawClient client = server.connect().send(EVENTS);
        client.readUntil("\r\n\r\n");
        var subscription = nextSubscription();
        client.close();
        while (subscription.closed().getCount() > 0) {
            synchronized (server.api.publisherLock) {
                subscription.subscriber().onNext(Samples.event(1, "queue"));
            }
        }
    }

    @Test
    void slowSubscriber_isDisconnected() throws Exception {
        RawClient client = server.connect().send(EVENTS);
        client.readUntil("\r\n\r\n");
        var subscription = nextSubscription();
        OperationEvent large = Samples.event(1, "x".repeat(16 * 1024));
        int maxEvents = 1000;
        int sent = 0;
        while (subscription.closed().getCount() > 0 && sent < maxEvents) {
            subscription.subscriber().onNext(large);
            sent++;
        }
        assertTrue(subscription.closed().await(60, TimeUnit.SECONDS), sent + " events were accepted");
        long received = client.readToEnd().length();
        assertTrue(received < 2 * 1024 * 1024, received + " bytes were buffered");
    }

    @Test
    void subscribe_largeBacklog_isDeliveredCompletely() throws Exception {
        server.api.pastEvents = Collections.nCopies(64, Samples.event(1, "x".repeat(16 * 1024)));
        RawClient client = server.connect().send(EVENTS);
        var subscription = nextSubscription();
        subscription.subscriber().onNext(Samples.event(2, "live event"));
        subscription.subscriber().onComplete();
        assertTrue(client.readUntil(LAST_CHUNK).contains("live event"));
    }

    @Test
    void http10Client_readsStreamUntilClose() throws Exception {
        RawClient client =
                server.connect().send("GET /v1/operations/5f3a/events HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
        var subscription = nextSubscription();
        subscription.subscriber().onNext(Samples.event(1, "queue"));
        subscription.subscriber().onComplete();
        String received = client.readToEnd();
        String line = Messages.toJson(Samples.event(1, "queue")) + '\n';
        assertEquals(line, received.substring(received.indexOf("\r\n\r\n") + 4));
    }

    @Test
    void close_endsStreamsWithoutWaitingForIdleClients() throws Exception {
        reopen(UnixListenerFixture.noTimers());
        RawClient streaming = server.connect().send(EVENTS);
        var subscription = nextSubscription();
        RawClient idle = server.connect().send(EVENTS);
        nextSubscription().subscriber().onComplete();
        idle.readUntil(LAST_CHUNK);
        assertTimeoutPreemptively(Duration.ofSeconds(60), server.listener::close);
        assertTrue(streaming.readToEnd().endsWith(LAST_CHUNK));
        idle.readToEnd();
        assertTrue(subscription.closed().await(60, TimeUnit.SECONDS));
    }

    @Test
    void body_arrivesCompleteAndInOrder() throws Exception {
        List<String> lines = IntStream.range(0, 100)
                .mapToObj(number -> number + "x".repeat(32 * 1024))
                .toList();
        server.api.onQuery = output -> {
            for (String line : lines) {
                write(output, line + '\n');
            }
        };
        Curl.Result response = server.curl("http://l/v1/keys");
        assertEquals("application/x-ndjson", response.header("content-type"));
        // Skip heartbeats.
        assertTrue(lines.equals(
                response.body().lines().filter(line -> !line.isEmpty()).toList()));
    }

    @Test
    void failure_isReportedAsStatusOrAsLastLine() throws Exception {
        server.api.onQuery = output -> {
            throw ProblemType.UNAVAILABLE.toException("etcd is down");
        };
        Curl.Result refused = server.curl("http://l/v1/prefixes");
        assertEquals(503, refused.status());
        assertTrue(refused.body().contains("etcd is down"), refused.body());

        server.api.onQuery = output -> {
            write(output, LINE);
            throw ProblemType.COMPACTED.toException("revision compacted");
        };
        assertEndsWithProblem(ProblemType.COMPACTED);
        server.api.onQuery = output -> {
            write(output, LINE);
            throw new IllegalStateException("injected bug");
        };
        assertEndsWithProblem(ProblemType.INTERNAL_ERROR);
    }

    private void assertEndsWithProblem(ProblemType type) throws Exception {
        Curl.Result response = server.curl("http://l/v1/keys");
        assertEquals(200, response.status());
        assertTrue(response.body().startsWith(LINE), response.body());
        assertTrue(response.body().contains("\n{\"problem\":{\"type\":\"" + type.uri() + '"'), response.body());
        assertTrue(response.body().endsWith("}\n"), response.body());
    }

    /** Leaked disconnect callbacks would accumulate, because a connection may stay open for years. */
    @Test
    void rejectedRequests_doNotLeakCallbacks() throws Exception {
        AtomicInteger callbacks = new AtomicInteger();
        AtomicInteger requests = new AtomicInteger();
        server.api.onQuery = output -> {
            output.onDisconnect(callbacks::incrementAndGet);
            throw ProblemType.COMPACTED.toException("rejected request " + requests.incrementAndGet() + "!");
        };
        RawClient client = server.connect();
        for (int i = 1; i <= 200; i++) {
            client.send(RawClient.get("/v1/keys")).readUntil("rejected request " + i + "!");
        }
        assertEquals(200, callbacks.get());
        CountDownLatch disconnected = new CountDownLatch(1);
        server.api.onQuery = output -> {
            output.onDisconnect(disconnected::countDown);
            write(output, LINE);
            UnixListenerFixture.await(disconnected);
        };
        client.send(RawClient.get("/v1/keys")).readUntil("line");
        client.close();
        assertTrue(disconnected.await(60, TimeUnit.SECONDS));
        assertEquals(200, callbacks.get(), "callbacks of previous requests ran again");
    }

    /** Covers a writer that fails and one that returns early. */
    @Test
    void body_shorterThanContentLength_closesConnection() throws Exception {
        for (boolean fails : new boolean[] {true, false}) {
            server.api.onQuery = output -> {
                output.setContentLength(LINE.length() * 2L);
                write(output, LINE);
                if (fails) {
                    throw ProblemType.UNAVAILABLE.toException("the member exited");
                }
            };
            String response =
                    server.connect().send(RawClient.get("/v1/snapshot")).readToEnd();
            assertTrue(response.contains("content-length: " + LINE.length() * 2), response);
            assertTrue(response.endsWith("\r\n\r\n" + LINE), response);
        }
    }
}
