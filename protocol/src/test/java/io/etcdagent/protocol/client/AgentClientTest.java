package io.etcdagent.protocol.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import io.etcdagent.protocol.client.FakeAgent.Script;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests how the client handles valid, invalid and missing responses. */
@Timeout(600)
class AgentClientTest {

    private static final String TIME = "2026-11-23T03:00:00Z";
    private static final String JSON_HEADERS = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n";
    private static final Duration LONG_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration SHORT_TIMEOUT = Duration.ofMillis(400);

    /** Long enough for a response to arrive on a loaded machine. */
    private static final Duration MEDIUM_TIMEOUT = Duration.ofSeconds(6);

    private static final AlarmsView ALARMS = new AlarmsView(List.of());

    @TempDir
    Path directory;

    private final List<FakeAgent> agents = new ArrayList<>();

    @AfterEach
    void stopAgents() throws IOException {
        for (FakeAgent agent : agents) {
            agent.close();
        }
    }

    private Path socket() {
        return directory.resolve("agent.sock");
    }

    private FakeAgent startAgent(Script... scripts) throws IOException {
        FakeAgent agent = new FakeAgent(socket(), scripts);
        agents.add(agent);
        return agent;
    }

    private AgentClient client(Duration timeout) {
        return new AgentClient(new UnixSocketTransport(socket()), timeout);
    }

    private static void assertTimesOut(Executable call) {
        AgentUnreachableException failure = assertTimeoutPreemptively(
                Duration.ofSeconds(60), () -> assertThrows(AgentUnreachableException.class, call));
        assertEquals(Reason.TIMED_OUT, failure.reason());
    }

    private static String line(Record message) {
        return Messages.toJson(message) + "\n";
    }

    private static OperationEvent event(long sequence, Phase phase) {
        return new OperationEvent(sequence, TIME, sequence * 1000, operation(phase), null, true);
    }

    private static OperationView operation(Phase phase) {
        return new OperationView(
                "op-1",
                OperationKind.RESTART,
                "1",
                "etcd-1",
                OperationState.RUNNING,
                phase,
                "",
                "uid 0",
                "kernel",
                TIME,
                null,
                List.of(),
                null,
                null,
                null,
                false,
                null,
                null,
                null,
                null,
                null,
                null,
                null);
    }

    @Test
    void startOperation_sendsIdempotencyKey() throws Exception {
        FakeAgent agent = startAgent(FakeAgent.json(202, operation(Phase.QUEUE)));

        OperationRequest request = OperationRequest.of(OperationKind.RESTART)
                .withReason("kernel")
                .withSettleSeconds(2.0)
                .withAllowOutage(true);
        assertEquals(operation(Phase.QUEUE), client(LONG_TIMEOUT).startOperation(request, "key-1"));

        FakeAgent.RecordedRequest received = agent.requests().get(0);
        assertEquals("POST /v1/operations", received.method() + ' ' + received.target());
        assertTrue(received.head().contains("\r\nIdempotency-Key: key-1\r\n"), received::head);
        assertTrue(received.head().contains("\r\nContent-Type: application/json\r\n"), received::head);
        assertEquals(
                "{\"kind\":\"restart\",\"reason\":\"kernel\",\"ifRequired\":false,\"settleSeconds\":2.0,\"dryRun\":false,\"allowOutage\":true}",
                received.body());
    }

    /** An unavailable node returns its health report with status 503. */
    @Test
    void call_status503WithJsonBody_returnsBody() throws Exception {
        startAgent(FakeAgent.json(503, ALARMS));
        assertEquals(ALARMS, client(LONG_TIMEOUT).alarms());
    }

    @Test
    void call_problem_exposesKindGatesAndConflict() throws Exception {
        GateView gate = new GateView(GateId.OTHERS_HEALTHY, true, false, "etcd-2 is down", "start it", false);
        ConflictView conflict = new ConflictView("op-0", "restart", "running", "/v1/operations/op-0");
        startAgent(
                FakeAgent.problem(
                        409,
                        new Problem("/problems/conflict", "Refused", 409, "because", List.of(gate), conflict, null)),
                FakeAgent.problem(418, Problem.of("/problems/future-type", "t", 418, "d", null)));
        AgentProblemException failure = assertThrows(
                AgentProblemException.class, () -> client(LONG_TIMEOUT).members());
        assertEquals("Refused: because", failure.getMessage());
        assertEquals(409, failure.problem().status());
        assertEquals(AgentProblemException.Kind.CONFLICT, failure.kind());
        assertEquals(List.of(gate), failure.gates());
        assertEquals(conflict, failure.problem().conflict());
        AgentProblemException unknown = assertThrows(
                AgentProblemException.class, () -> client(LONG_TIMEOUT).members());
        assertEquals(AgentProblemException.Kind.OTHER, unknown.kind());
        assertEquals(List.of(), unknown.gates());
        assertNull(unknown.problem().conflict());
    }

    @Test
    void call_slowResponse_timesOut() throws Exception {
        startAgent((request, connection) -> {
            connection.send(JSON_HEADERS + "Content-Length: 100000\r\n\r\n{");
            while (true) {
                connection.send(" ");
                TimeUnit.MILLISECONDS.sleep(50);
            }
        });
        assertTimesOut(() -> client(SHORT_TIMEOUT).alarms());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "SSH-2.0-OpenSSH_9.2\r\n",
                "hello\r\nworld\r\n\r\n",
                JSON_HEADERS + "Content-Length: 9\r\n\r\n<garbage>",
                JSON_HEADERS + "Content-Length: 2\r\n\r\n{}",
                "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 2\r\n\r\n{}",
                "HTTP/1.1 502 Bad\r\nContent-Length: 0\r\n\r\n",
                "HTTP/1.1 200 OK\r\nContent-Type: application/problem+json\r\nContent-Length: 1\r\n\r\n{",
                "HTTP/2 200 OK\r\n\r\n"
            })
    void call_nonAgentResponse_throwsProtocolException(String garbage) throws Exception {
        startAgent(FakeAgent.raw(garbage));
        AgentProtocolException error = assertThrows(
                AgentProtocolException.class, () -> client(LONG_TIMEOUT).alarms());
        assertTrue(String.valueOf(error.getMessage()).contains(socket().toString()), error::getMessage);
    }

    @Test
    void call_oversizedHeaderBodyOrLine_throwsProtocolException() throws Exception {
        startAgent(
                infiniteResponse("HTTP/1.1 200 OK\r\nX: "),
                infiniteResponse(JSON_HEADERS + "\r\n"),
                infiniteResponse("HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\n\r\n"));
        assertThrows(AgentProtocolException.class, () -> client(LONG_TIMEOUT).alarms());
        AgentProtocolException body = assertThrows(
                AgentProtocolException.class, () -> client(LONG_TIMEOUT).alarms());
        assertTrue(String.valueOf(body.getMessage()).contains("exceeds 8388608 bytes"), body::getMessage);
        try (EventStream<OperationEvent> events = client(LONG_TIMEOUT).followOperation("op-1", LONG_TIMEOUT)) {
            assertThrows(AgentProtocolException.class, events::next);
        }
    }

    private static Script infiniteResponse(String prefix) {
        return (request, connection) -> {
            connection.send(prefix);
            while (true) {
                connection.send("x".repeat(65536));
            }
        };
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                JSON_HEADERS + "Content-Length: 100\r\n\r\n{\"alarms\"",
                JSON_HEADERS + "Transfer-Encoding: chunked\r\n\r\n5\r\n{\"ala",
                JSON_HEADERS + "Transfer-Encoding: chunked\r\n\r\n2\r\n{\"\r\n"
            })
    void call_truncatedResponse_reportsConnectionLost(String prefix) throws Exception {
        startAgent(FakeAgent.raw(prefix));
        assertEquals(
                Reason.CONNECTION_LOST,
                assertThrows(
                                AgentUnreachableException.class,
                                () -> client(LONG_TIMEOUT).alarms())
                        .reason());
    }

    @Test
    void follow_deliversEventsIncrementally() throws Exception {
        CountDownLatch firstReceived = new CountDownLatch(1);
        FakeAgent agent = startAgent((request, connection) -> {
            FakeAgent.sendStreamHeaders(connection);
            connection.sendChunk(line(event(8, Phase.QUEUE)));
            firstReceived.await();
            connection.sendChunk("\n");
            String second = line(event(9, Phase.CHECK));
            connection.sendChunk(second.substring(0, 10));
            connection.sendChunk(second.substring(10) + line(event(10, Phase.RECORD)));
            connection.send("0\r\n\r\n");
        });
        try (EventStream<OperationEvent> events = client(LONG_TIMEOUT).followOperation("op-1", LONG_TIMEOUT)) {
            assertEquals(Optional.of(event(8, Phase.QUEUE)), events.next());
            firstReceived.countDown();
            assertEquals(Optional.of(event(9, Phase.CHECK)), events.next());
            assertEquals(Optional.of(event(10, Phase.RECORD)), events.next());
            assertEquals(Optional.empty(), events.next());
        }
        assertEquals("/v1/operations/op-1/events", agent.requests().get(0).target());
    }

    @Test
    void follow_slowReader_losesNoEvents() throws Exception {
        CompletableFuture<Boolean> clientDisconnected = new CompletableFuture<>();
        startAgent((request, connection) -> {
            FakeAgent.sendStreamHeaders(connection);
            connection.sendChunk(line(event(1, Phase.QUEUE)));
            connection.sendChunk(line(event(2, Phase.CHECK)));
            connection.awaitClose();
            clientDisconnected.complete(true);
        });
        try (EventStream<OperationEvent> events = client(SHORT_TIMEOUT).followOperation("op-1", SHORT_TIMEOUT)) {
            assertThrows(
                    TimeoutException.class,
                    () -> clientDisconnected.get(SHORT_TIMEOUT.toMillis() * 2, TimeUnit.MILLISECONDS));
            assertEquals(Optional.of(event(1, Phase.QUEUE)), events.next());
            assertThrows(
                    TimeoutException.class,
                    () -> clientDisconnected.get(SHORT_TIMEOUT.toMillis() * 2, TimeUnit.MILLISECONDS));
            assertEquals(Optional.of(event(2, Phase.CHECK)), events.next());
            assertTimesOut(events::next);
        }
    }

    /** The stream outlasts both the call timeout and the idle timeout. */
    @Test
    @Tag("long")
    void follow_heartbeats_preventIdleTimeout() throws Exception {
        startAgent((request, connection) -> {
            FakeAgent.sendStreamHeaders(connection);
            long durationNanos = MEDIUM_TIMEOUT.plusSeconds(1).toNanos();
            for (long startNanos = System.nanoTime(); System.nanoTime() - startNanos < durationNanos; ) {
                connection.sendChunk("\n");
                TimeUnit.MILLISECONDS.sleep(20);
            }
            connection.sendChunk(line(event(1, Phase.QUEUE)));
            connection.awaitClose();
        });
        try (EventStream<OperationEvent> events = client(MEDIUM_TIMEOUT).followOperation("op-1", MEDIUM_TIMEOUT)) {
            assertEquals(Optional.of(event(1, Phase.QUEUE)), events.next());
        }
    }

    @Test
    void follow_malformedEvent_throwsProtocolException() throws Exception {
        startAgent(FakeAgent.lines(new LockView(null, List.of(), null)));
        try (EventStream<OperationEvent> events = client(LONG_TIMEOUT).followOperation("op-1", LONG_TIMEOUT)) {
            AgentProtocolException error = assertThrows(AgentProtocolException.class, events::next);
            assertTrue(String.valueOf(error.getMessage()).contains("\"time\" is missing"), error::getMessage);
        }
    }

    /** Buffered events are discarded, and no read error is reported. */
    @Test
    void follow_afterClose_returnsEmpty() throws Exception {
        startAgent((request, connection) -> {
            FakeAgent.sendStreamHeaders(connection);
            connection.sendChunk(line(event(1, Phase.QUEUE)) + line(event(2, Phase.CHECK)));
            connection.awaitClose();
        });
        EventStream<OperationEvent> events = client(LONG_TIMEOUT).followOperation("op-1", LONG_TIMEOUT);
        assertEquals(Optional.of(event(1, Phase.QUEUE)), events.next());
        events.close();
        assertEquals(Optional.empty(), events.next());
        assertEquals(Optional.empty(), events.next());
    }
}
