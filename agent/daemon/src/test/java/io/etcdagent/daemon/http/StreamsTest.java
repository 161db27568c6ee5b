package io.etcdagent.daemon.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTimeout;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.FakeAgentApi;
import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.data.Output;
import io.etcdagent.daemon.data.OutputGone;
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

/** Tests answers that are sent piece by piece: events as they happen, and bodies as fast as the client reads them. */
class StreamsTest {

    private static final String EVENTS = RawClient.get("/v1/operations/5f3a/events");
    private static final String END = "\r\n0\r\n\r\n";
    private static final String LINE = "{\"some\":\"line\"}\n";

    private RunningServer running;

    @BeforeEach
    void open() throws Exception {
        running = new RunningServer(RunningServer.patient());
    }

    @AfterEach
    void close() throws Exception {
        running.close();
    }

    private void reopen(HttpServer.Limits limits) throws Exception {
        running.close();
        running = new RunningServer(limits);
    }

    private FakeAgentApi.Subscription<OperationEvent> next() throws InterruptedException {
        var following = running.api.operationSubscriptions.poll(60, TimeUnit.SECONDS);
        assertNotNull(following);
        return following;
    }

    private static void write(Output output, String text) throws OutputGone {
        byte[] bytes = text.getBytes(UTF_8);
        output.write(bytes, 0, bytes.length);
    }

    @Test
    void aConnectionGoesOnAfterAStreamHasEnded() throws Exception {
        RawClient client = running.connect().send(EVENTS + RawClient.get("/livez"));
        var following = next();
        following.subscriber().next(Samples.event(1, "queue"));
        following.subscriber().end();
        String all = client.readUntil("ok\n");
        assertTrue(all.indexOf(END + "HTTP/1.1 200") > 0, all);
        assertTrue(following.closed().await(60, TimeUnit.SECONDS));
    }

    @Test
    void aQuietStreamShowsThatItIsAlive() throws Exception {
        running.connect().send(EVENTS).readUntil("1\r\n\n\r\n1\r\n\n\r\n");
    }

    @Test
    void aClientThatLeavesIsUnsubscribedWithoutWaitingForAHeartbeat() throws Exception {
        reopen(HttpServer.Limits.ofThisMachine());
        RawClient client = running.connect().send(EVENTS);
        client.readUntil("\r\n\r\n");
        client.close();
        assertTrue(next().closed().await(10, TimeUnit.SECONDS), "the heartbeat comes after 15 s");
    }

    /** A heartbeat that finds that the client has left closes the channel at once. */
    @Test
    void newEventAndLeavingClientDoNotDeadlock() throws Exception {
        reopen(RunningServer.lively());
        assertTimeoutPreemptively(Duration.ofSeconds(60), () -> {
            for (int i = 0; i < 300; i++) {
                leaveDuringNewEvent();
            }
        });
    }

    private void leaveDuringNewEvent() throws Exception {
        RawClient client = running.connect().send(EVENTS);
        client.readUntil("\r\n\r\n");
        var following = next();
        client.close();
        while (following.closed().getCount() > 0) {
            synchronized (running.api.publisherLock) {
                following.subscriber().next(Samples.event(1, "queue"));
            }
        }
    }

    @Test
    void aFollowerThatDoesNotReadIsDropped() throws Exception {
        RawClient client = running.connect().send(EVENTS);
        client.readUntil("\r\n\r\n");
        var following = next();
        OperationEvent large = Samples.event(1, "x".repeat(16 * 1024));
        int most = 1000;
        int sent = 0;
        while (following.closed().getCount() > 0 && sent < most) {
            following.subscriber().next(large);
            sent++;
        }
        assertTrue(following.closed().await(60, TimeUnit.SECONDS), sent + " events were taken");
        long received = client.readToEnd().length();
        assertTrue(received < 2 * 1024 * 1024, received + " bytes had been kept");
    }

    @Test
    void followerGetsAllEarlierEventsHoweverManyThereAre() throws Exception {
        running.api.pastEvents = Collections.nCopies(64, Samples.event(1, "x".repeat(16 * 1024)));
        RawClient client = running.connect().send(EVENTS);
        var following = next();
        following.subscriber().next(Samples.event(2, "and then this"));
        following.subscriber().end();
        assertTrue(client.readUntil(END).contains("and then this"));
    }

    @Test
    void anHttp10ClientReadsItsStreamUntilTheConnectionEnds() throws Exception {
        RawClient client =
                running.connect().send("GET /v1/operations/5f3a/events HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
        var following = next();
        following.subscriber().next(Samples.event(1, "queue"));
        following.subscriber().end();
        String all = client.readToEnd();
        String line = Messages.toJson(Samples.event(1, "queue")) + '\n';
        assertEquals(line, all.substring(all.indexOf("\r\n\r\n") + 4));
    }

    @Test
    void closingServerEndsStreamsProperlyAndDoesNotWaitForIdleClients() throws Exception {
        RawClient follower = running.connect().send(EVENTS);
        var following = next();
        RawClient idle = running.connect().send(EVENTS);
        next().subscriber().end();
        idle.readUntil(END);
        // Otherwise it would wait for 20 s.
        assertTimeout(Duration.ofSeconds(10), running.server::close);
        assertTrue(follower.readToEnd().endsWith(END));
        idle.readToEnd();
        assertTrue(following.closed().await(60, TimeUnit.SECONDS));
    }

    @Test
    void aBodyComesWholeAndInOrder() throws Exception {
        List<String> lines = IntStream.range(0, 100)
                .mapToObj(number -> number + "x".repeat(32 * 1024))
                .toList();
        running.api.onQuery = output -> {
            for (String line : lines) {
                write(output, line + '\n');
            }
        };
        Curl.Answer answer = running.curl("http://l/v1/keys");
        assertEquals("application/x-ndjson", answer.header("content-type"));
        // There may be empty lines, which are heartbeats.
        assertTrue(lines.equals(
                answer.body().lines().filter(line -> !line.isEmpty()).toList()));
    }

    @Test
    void failureIsAProblemBeforeTheFirstLineAndTheLastLineAfterIt() throws Exception {
        running.api.onQuery = output -> {
            throw ProblemType.UNAVAILABLE.refusal("etcd is away");
        };
        Curl.Answer refused = running.curl("http://l/v1/tables");
        assertEquals(503, refused.status());
        assertTrue(refused.body().contains("etcd is away"), refused.body());

        running.api.onQuery = output -> {
            write(output, LINE);
            throw ProblemType.COMPACTED.refusal("it is gone");
        };
        assertUnfinished(ProblemType.COMPACTED);
        running.api.onQuery = output -> {
            write(output, LINE);
            throw new IllegalStateException("a defect");
        };
        assertUnfinished(ProblemType.INTERNAL_ERROR);
    }

    private void assertUnfinished(ProblemType type) throws Exception {
        Curl.Answer answer = running.curl("http://l/v1/keys");
        assertEquals(200, answer.status());
        assertTrue(answer.body().startsWith(LINE), answer.body());
        assertTrue(answer.body().contains("\n{\"problem\":{\"type\":\"" + type.uri() + '"'), answer.body());
        assertTrue(answer.body().endsWith("}\n"), answer.body());
    }

    /** A connection may be kept for years. */
    @Test
    void refusedRequestsLeaveNothingBehindOnTheirConnection() throws Exception {
        AtomicInteger kept = new AtomicInteger();
        AtomicInteger asked = new AtomicInteger();
        running.api.onQuery = output -> {
            output.whenGone(kept::incrementAndGet);
            throw ProblemType.COMPACTED.refusal("refused as number " + asked.incrementAndGet() + "!");
        };
        RawClient client = running.connect();
        for (int i = 1; i <= 200; i++) {
            client.send(RawClient.get("/v1/keys")).readUntil("refused as number " + i + "!");
        }
        assertEquals(200, kept.get());
        CountDownLatch told = new CountDownLatch(1);
        running.api.onQuery = output -> {
            output.whenGone(told::countDown);
            write(output, LINE);
            RunningServer.await(told);
        };
        client.send(RawClient.get("/v1/keys")).readUntil("line");
        client.close();
        assertTrue(told.await(60, TimeUnit.SECONDS));
        assertEquals(200, kept.get(), "told again");
    }

    /** Both if the writer fails, and if it just ends. */
    @Test
    void aBodyOfAKnownLengthIsCutOffWhereItEndsTooSoon() throws Exception {
        for (boolean fails : new boolean[] {true, false}) {
            running.api.onQuery = output -> {
                output.expect(LINE.length() * 2L);
                write(output, LINE);
                if (fails) {
                    throw ProblemType.UNAVAILABLE.refusal("the member ended");
                }
            };
            String answer =
                    running.connect().send(RawClient.get("/v1/snapshot")).readToEnd();
            assertTrue(answer.contains("content-length: " + LINE.length() * 2), answer);
            assertTrue(answer.endsWith("\r\n\r\n" + LINE), answer);
        }
    }
}
