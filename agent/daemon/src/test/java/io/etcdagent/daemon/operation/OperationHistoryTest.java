package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.NODE;
import static io.etcdagent.daemon.operation.EngineFixture.checkpoint;
import static io.etcdagent.daemon.operation.EngineFixture.newCheckpoint;
import static io.etcdagent.daemon.operation.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.operation.OperationHistory.SavedOperation;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.time.Heartbeat;
import io.etcdagent.daemon.time.Time;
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

/** Tests what an agent knows about its operations after a restart. */
final class OperationHistoryTest {

    private static final IdempotencyKey KEY = new IdempotencyKey("k-1", "digest");
    private static final Duration SOON = Duration.ofSeconds(60);
    private static final String ID = "20261127-030000-1a2b3c4d";

    @TempDir
    Path state;

    private OperationHistory history;
    private final Time time = new FakeTime(System::nanoTime);

    @BeforeEach
    void open() {
        history = new OperationHistory(state.resolve("operations"), time);
        history.start();
    }

    @AfterEach
    void close() {
        history.close();
    }

    /** The operations that the agent knows after a restart. */
    private List<SavedOperation> newestFirst() {
        history.close();
        open();
        return history.read();
    }

    /**
     * The newest operation after a restart, once every event is saved: on a busy disk the last events are written after
     * the agent has ended.
     */
    private SavedOperation afterARestart(OperationEvents events) {
        history.close();
        open();
        return Await.until(
                "every event is saved",
                SOON,
                () -> history.read().get(0),
                saved -> saved.events().equals(events.retainedEvents()));
    }

    private OperationEvents events(String id) {
        return new OperationEvents(newCheckpoint(id, request(OperationKind.RESTART)), NODE.memberName(), pulse(), time);
    }

    private static Heartbeat pulse() {
        return new Heartbeat(System::nanoTime);
    }

    private OperationEvents written(String id) {
        OperationEvents events = events(id);
        history.add(events, KEY);
        return events;
    }

    private Path file(String id) {
        return state.resolve("operations").resolve(id + ".json");
    }

    @Test
    void ofAnOperationThatWasCutOffTheJournalAndCrashRecoveryTellTheOutcome() {
        PendingWork nothing = new PendingWork.None();
        OperationCheckpoint cutOff = checkpoint(OperationKind.RESTART, Phase.START, null, null);
        OperationCheckpoint stop = checkpoint(OperationKind.STOP, Phase.HOOK, null, null);

        assertOutcome(OperationState.SUCCEEDED, "", cutOff.withState(OperationState.SUCCEEDED), nothing);
        assertOutcome(
                OperationState.FAILED, "has completed the cleanup", cutOff.withState(OperationState.FAILED), nothing);
        assertOutcome(
                OperationState.FAILED,
                "Nothing was stopped.",
                cutOff.withPhase(Phase.RECORD).withState(OperationState.FAILED),
                nothing);
        assertOutcome(
                OperationState.SUCCEEDED,
                "The host was rebooted, and m1 (8000000000000001) is healthy again",
                checkpoint(OperationKind.RESTART, Phase.CLEANUP, null, "reboot").withState(OperationState.SUCCEEDED),
                nothing);
        assertOutcome(
                OperationState.RUNNING, "finishing the operation", cutOff, new PendingWork.MemberUnhealthy("down"));
        assertOutcome(OperationState.SUCCEEDED, "kept down", stop, new PendingWork.Maintenance(Notice.of("kept down")));

        // The journal has only the entry of the newest operation that wrote one.
        OperationResult unknown =
                OperationHistory.resultAfterAgentRestart(events("op-2").view(), cutOff, nothing);
        assertTrue(unknown.message().contains("its result is unknown"), unknown::toString);
    }

    private void assertOutcome(OperationState state, String words, OperationCheckpoint entry, PendingWork pending) {
        OperationEvents events = new OperationEvents(entry, NODE.memberName(), pulse(), time);
        OperationResult outcome = OperationHistory.resultAfterAgentRestart(events.view(), entry, pending);
        assertEquals(state, outcome.state(), outcome::toString);
        assertTrue(outcome.message().contains(words), outcome::toString);
    }

    @Test
    void whatCouldNotBeWrittenIsWrittenWithWhatComesNext() throws Exception {
        OperationEvents events = written(ID);
        Path inTheWay = Files.createDirectory(state.resolve("operations").resolve(ID + ".json.new"));
        try (LogCapture log = LogCapture.of(OperationHistory.class.getName())) {
            events.enterPhase(Phase.CHECK, "asking");
            Await.until("that event could not be written", SOON, log::lines, lines -> !lines.isEmpty());
        }
        Files.delete(inTheWay);
        events.complete(OperationResult.of(OperationState.SUCCEEDED, "done"));

        afterARestart(events);
    }

    @Test
    void afterARestartEveryEventAndTheKeyAreKnownAndTheNumbersGoOn() {
        OperationEvents before = written(ID);
        before.enterPhase(Phase.CHECK, "asking");
        SavedOperation saved = afterARestart(before);
        assertEquals(KEY, saved.key());
        OperationEvents next = new OperationEvents(saved.events(), pulse(), time);
        history.saveFutureEvents(next, KEY);
        next.reportProgress("finishing");

        List<OperationEvent> events = afterARestart(next).events();
        assertEquals(
                List.of(1L, 2L, 3L),
                events.stream().map(OperationEvent::sequence).toList());
        assertEquals("finishing", events.get(2).operation().message());
    }

    /** An ID begins with the time of the request. */
    @Test
    void theNewestComesFirstAndWhatCannotBeReadIsLeftOut() throws Exception {
        Instant noon = Instant.parse("2026-11-27T12:00:00Z");
        List<String> ids = Stream.of(noon.plusSeconds(1), noon, noon.minus(Duration.ofHours(9)))
                .map(Operations::newId)
                .toList();
        ids.forEach(this::written);
        Files.writeString(file("20261127-040000-00000000"), "{\"version\":9,\"operation\":\"x\"}\n");
        Files.writeString(file("20261127-050000-00000000"), "");
        assertEquals(
                ids,
                newestFirst().stream()
                        .map(saved -> saved.events().get(0).operation().id())
                        .toList());
    }

    @Test
    void anOperationThatTellsForDaysKeepsItsNewestEvents() {
        OperationEvents events = written(ID);
        for (int i = 0; i < 2 * OperationEvents.MAX_EVENTS; i++) {
            events.reportProgress("waiting, " + i);
        }
        assertEquals(OperationEvents.MAX_EVENTS, events.retainedEvents().size());
        assertEquals(2L * OperationEvents.MAX_EVENTS + 1, events.latestSequence());
        assertEquals(
                events.latestSequence() - OperationEvents.MAX_EVENTS + 1,
                events.retainedEvents().get(0).sequence());
        afterARestart(events);
    }

    @Test
    void aDiskThatTakesNothingKeepsNothingFromGoingOn() throws Exception {
        Files.writeString(state.resolve("operations"), "in the way");
        OperationEvents events = written(ID);
        events.complete(OperationResult.of(OperationState.SUCCEEDED, "done"));
        assertEquals(OperationState.SUCCEEDED, events.view().state());
        assertEquals(List.of(), newestFirst());
    }

    @Test
    void whoFollowsAfterAnEventIsGivenTheNextOnesOnly() {
        OperationEvents events = events(ID);
        events.enterPhase(Phase.CHECK, "asking");
        events.enterPhase(Phase.RECORD, "marking");
        List<Long> told = new ArrayList<>();

        events.subscribe(2, event -> told.add(event.sequence()));
        events.complete(OperationResult.of(OperationState.SUCCEEDED, "done"));

        assertEquals(List.of(3L, 4L), told);
    }

    @Test
    void whoeverIsToldTheEndFindsItInTheAudit() {
        try (LogCapture audit = LogCapture.of("audit")) {
            OperationEvents events = events(ID);
            List<String> atTheEnd = new ArrayList<>();
            events.subscribe(events.latestSequence(), event -> atTheEnd.addAll(audit.lines()));

            events.enterPhase(Phase.CHECK, "asking");
            assertEquals(List.of(), audit.lines());
            events.complete(OperationResult.of(OperationState.FAILED, "no quorum"));

            String line = "tester restart " + ID + " of m1 (8000000000000001) -> failed in phase check: no quorum";
            assertEquals(List.of(line), atTheEnd);
            assertEquals(List.of(line), audit.lines());
        }
    }
}
