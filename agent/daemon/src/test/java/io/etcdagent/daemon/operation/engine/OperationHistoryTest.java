package io.etcdagent.daemon.operation.engine;

import static io.etcdagent.daemon.operation.engine.EngineFixture.NODE;
import static io.etcdagent.daemon.operation.engine.EngineFixture.checkpoint;
import static io.etcdagent.daemon.operation.engine.EngineFixture.newCheckpoint;
import static io.etcdagent.daemon.operation.engine.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.OperationHistory.SavedOperation;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LogCapture;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the operation history and events across agent restarts. */
final class OperationHistoryTest {

    private static final IdempotencyKey KEY = new IdempotencyKey("k-1", "digest");
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String ID = "20261127-030000-1a2b3c4d";

    @TempDir
    Path stateDirectory;

    private OperationHistory history;
    private final Time time = new FakeTime(System::nanoTime);

    @BeforeEach
    void openHistory() {
        history = new OperationHistory(stateDirectory.resolve("operations"), new NoIncidents(), time);
        history.start();
    }

    @AfterEach
    void tearDown() {
        history.close();
    }

    /** Simulates an agent restart and returns the saved operations. */
    private List<SavedOperation> readAfterRestart() {
        history.close();
        openHistory();
        return history.read();
    }

    /**
     * Simulates an agent restart and returns the latest operation. Waits for all events, because a slow disk can delay
     * the final writes until after {@code close} returns.
     */
    private SavedOperation awaitSavedAfterRestart(OperationEvents events) {
        history.close();
        openHistory();
        return Await.until(
                "all events are saved",
                TIMEOUT,
                () -> history.read().get(0),
                saved -> saved.events().equals(events.retainedEvents()));
    }

    private OperationEvents newEvents(String id) {
        return new OperationEvents(
                newCheckpoint(id, request(OperationKind.RESTART)), NODE.memberName(), newHeartbeat(), time);
    }

    private static Heartbeat newHeartbeat() {
        return new Heartbeat(System::nanoTime);
    }

    private OperationEvents addOperation(String id) {
        OperationEvents events = newEvents(id);
        history.add(events, KEY);
        return events;
    }

    private Path file(String id) {
        return stateDirectory.resolve("operations").resolve(id + ".json");
    }

    @Test
    void resultAfterAgentRestart_followsCheckpointAndPendingWork() {
        PendingWork noPendingWork = new PendingWork.None();
        OperationCheckpoint interrupted = checkpoint(OperationKind.RESTART, Phase.START, null);
        OperationCheckpoint stop = checkpoint(OperationKind.STOP, Phase.STOPPED, null);

        assertOutcome(
                OperationState.SUCCEEDED,
                "",
                interrupted.end(OperationState.SUCCEEDED, OperationOutcome.COMPLETED),
                noPendingWork);
        assertOutcome(
                OperationState.FAILED,
                "has completed the cleanup",
                interrupted.end(OperationState.FAILED, OperationOutcome.UNKNOWN),
                noPendingWork);
        assertOutcome(
                OperationState.FAILED,
                "was restarted and is healthy",
                interrupted.end(OperationState.FAILED, OperationOutcome.RESTARTED),
                noPendingWork);
        assertOutcome(
                OperationState.FAILED,
                "failed its verification",
                interrupted.end(OperationState.FAILED, OperationOutcome.FAILED_VERIFICATION),
                noPendingWork);
        assertOutcome(
                OperationState.FAILED,
                "Nothing was stopped.",
                interrupted.withPhase(Phase.STOP).end(OperationState.FAILED, OperationOutcome.NO_EFFECT),
                noPendingWork);
        assertOutcome(
                OperationState.SUCCEEDED,
                "m1 was rebooted and is healthy",
                checkpoint(OperationKind.STOP_FOR_REBOOT, Phase.CLEANUP, null)
                        .end(OperationState.SUCCEEDED, OperationOutcome.COMPLETED),
                noPendingWork);
        assertOutcome(
                OperationState.RUNNING,
                "finishing the operation",
                interrupted,
                new PendingWork.Unfinished(MemberState.RESTARTING, Notice.of("down")));
        assertOutcome(
                OperationState.SUCCEEDED,
                "is stopped",
                stop,
                new PendingWork.Unfinished(MemberState.STOPPED, Notice.of("is stopped")));

        // Only the latest operation has a checkpoint.
        OperationResult unknownResult =
                OperationHistory.resultAfterAgentRestart(newEvents("op-2").view(), interrupted, noPendingWork);
        assertTrue(unknownResult.message().contains("its result is unknown"), unknownResult::toString);
    }

    private void assertOutcome(
            OperationState expectedState, String expectedMessage, OperationCheckpoint checkpoint, PendingWork pending) {
        OperationEvents events = new OperationEvents(checkpoint, NODE.memberName(), newHeartbeat(), time);
        OperationResult outcome = OperationHistory.resultAfterAgentRestart(events.view(), checkpoint, pending);
        assertEquals(expectedState, outcome.state(), outcome::toString);
        assertTrue(outcome.message().contains(expectedMessage), outcome::toString);
    }

    @Test
    void write_afterFailure_savesMissedEvents() throws Exception {
        OperationEvents events = addOperation(ID);
        Path blockingDirectory =
                Files.createDirectory(stateDirectory.resolve("operations").resolve(ID + ".json.new"));
        try (LogCapture log = LogCapture.of(OperationHistory.class.getName())) {
            events.enterPhase(Phase.CHECK, "checking");
            Await.until("the write failure is logged", TIMEOUT, log::lines, lines -> !lines.isEmpty());
        }
        Files.delete(blockingDirectory);
        events.complete(OperationResult.of(OperationState.SUCCEEDED, "done"));

        awaitSavedAfterRestart(events);
    }

    @Test
    void read_afterRestart_restoresKeyAndContinuesSequence() {
        OperationEvents originalEvents = addOperation(ID);
        originalEvents.enterPhase(Phase.CHECK, "checking");
        SavedOperation saved = awaitSavedAfterRestart(originalEvents);
        assertEquals(KEY, saved.key());
        OperationEvents resumedEvents = new OperationEvents(saved.events(), newHeartbeat(), time);
        history.saveFutureEvents(resumedEvents, KEY);
        resumedEvents.reportProgress("finishing");

        List<OperationEvent> events = awaitSavedAfterRestart(resumedEvents).events();
        assertEquals(
                List.of(1L, 2L, 3L),
                events.stream().map(OperationEvent::sequence).toList());
        assertEquals("finishing", events.get(2).operation().message());
    }

    @Test
    void read_returnsLatestFirstAndSkipsUnreadableFiles() throws Exception {
        Instant noon = Instant.parse("2026-11-27T12:00:00Z");
        List<String> ids = Stream.of(
                        noon.plusSeconds(1),
                        noon.plusMillis(2),
                        noon.plusMillis(1),
                        noon,
                        noon.minus(Duration.ofHours(9)))
                .map(instant -> {
                    Time then = new FakeTime(() -> 0, () -> instant);
                    String id = Operations.newId(then);
                    history.add(
                            new OperationEvents(
                                    newCheckpoint(id, request(OperationKind.RESTART)), "m1", newHeartbeat(), then),
                            KEY);
                    return id;
                })
                .toList();
        Files.writeString(file("20261127-040000-00000000"), "{\"version\":9,\"operation\":\"x\"}\n");
        Files.writeString(file("20261127-050000-00000000"), "");
        assertEquals(
                ids,
                readAfterRestart().stream()
                        .map(saved -> saved.events().get(0).operation().id())
                        .toList());
    }

    @Test
    void reportProgress_manyEvents_retainsOnlyLatest() {
        OperationEvents events = addOperation(ID);
        for (int i = 0; i < 2 * OperationEvents.MAX_EVENTS; i++) {
            events.reportProgress("waiting, " + i);
        }
        assertEquals(OperationEvents.MAX_EVENTS, events.retainedEvents().size());
        assertEquals(2L * OperationEvents.MAX_EVENTS + 1, events.latestSequence());
        assertEquals(
                events.latestSequence() - OperationEvents.MAX_EVENTS + 1,
                events.retainedEvents().get(0).sequence());
        awaitSavedAfterRestart(events);
    }

    @Test
    void add_unwritableDirectory_doesNotFailOperation() throws Exception {
        Files.writeString(stateDirectory.resolve("operations"), "not a directory");
        OperationEvents events = addOperation(ID);
        events.complete(OperationResult.of(OperationState.SUCCEEDED, "done"));
        assertEquals(OperationState.SUCCEEDED, events.view().state());
        assertEquals(List.of(), readAfterRestart());
    }

    @Test
    void subscribe_afterSequence_deliversOnlyLaterEvents() {
        OperationEvents events = newEvents(ID);
        events.enterPhase(Phase.CHECK, "checking");
        events.enterPhase(Phase.RECORD, "recording");
        List<Long> sequences = new ArrayList<>();

        events.subscribe(2, event -> sequences.add(event.sequence()));
        events.complete(OperationResult.of(OperationState.SUCCEEDED, "done"));

        assertEquals(List.of(3L, 4L), sequences);
    }

    @Test
    void complete_auditsBeforeNotifyingSubscribers() {
        try (LogCapture audit = LogCapture.of("audit")) {
            OperationEvents events = newEvents(ID);
            List<String> auditLinesAtCompletion = new ArrayList<>();
            events.subscribe(events.latestSequence(), event -> auditLinesAtCompletion.addAll(audit.lines()));

            events.enterPhase(Phase.CHECK, "checking");
            assertEquals(List.of(), audit.lines());
            events.complete(OperationResult.of(OperationState.FAILED, "no quorum"));

            String line = "tester restart " + ID + " of m1 (8000000000000001) -> failed in phase check: no quorum";
            assertEquals(List.of(line), auditLinesAtCompletion);
            assertEquals(List.of(line), audit.lines());
        }
    }
}
