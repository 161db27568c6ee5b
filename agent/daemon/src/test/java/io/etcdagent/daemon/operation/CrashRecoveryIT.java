package io.etcdagent.daemon.operation;

import static io.etcdagent.daemon.operation.EngineFixture.NODE;
import static io.etcdagent.daemon.operation.EngineFixture.checkpoint;
import static io.etcdagent.daemon.operation.EngineFixture.newCheckpoint;
import static io.etcdagent.daemon.operation.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.operation.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeHooks;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.Hooks.HookResult;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs passes of crash recovery, with a real etcd for the record. Time passes with each look at the member. */
@ExtendWith(SharedClusterExtension.class)
class CrashRecoveryIT {

    private static final Duration CALL = Duration.ofSeconds(30);

    /** As long as a pass waits for the member, so that each pass ends after one look. */
    private static final Duration ONE_LOOK = Duration.ofSeconds(10);

    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final AtomicLong now = new AtomicLong();
    private final Time time = new FakeTime(now::get);
    private final InMemoryOperationStore journal = new InMemoryOperationStore();
    private final TestConnections connections = TestConnections.plain();
    private final EngineFixture beside;
    private final RecordingUnit unit = new RecordingUnit(now::get);
    private final FakeHooks steps = new FakeHooks();
    private boolean home;

    CrashRecoveryIT(LocalCluster cluster) {
        beside = new EngineFixture(connections, cluster.endpoints().get(0), CALL);
    }

    @AfterEach
    void leaveNoRecord() throws Exception {
        beside.removeRecord();
        connections.close();
    }

    /** The supervisor may still have a stop in its queue, which a start cancels. */
    @Test
    void etcdIsToldToStartThoughItIsSeenToRunAndItsMemberIsNotKnownYet() throws Exception {
        restartMayHaveStopped();

        assertInstanceOf(PendingWork.MemberUnknown.class, crashRecovery().reconcile(null));

        assertEquals(1, unit.startCount());
    }

    @Test
    void theRescueTimerIsArmedAtTheFirstPassAndThenOnceAMinute() throws Exception {
        restartMayHaveStopped();

        passesFor(MINUTE.multipliedBy(3), crashRecovery());

        List<Duration> armings = unit.armTimes();
        assertEquals(Duration.ZERO, armings.get(0));
        assertTrue(armings.size() >= 3, armings.toString());
        for (int next = 1; next < armings.size(); next++) {
            Duration gap = armings.get(next).minus(armings.get(next - 1));
            assertTrue(
                    gap.compareTo(MINUTE) >= 0 && gap.compareTo(MINUTE.plus(ONE_LOOK.multipliedBy(2))) <= 0,
                    "a minute apart, but for a look: " + armings);
        }
    }

    @Test
    void theTimerIsDisarmedOnceTheMemberIsBackAndArmedAtOnceForTheNextOne() throws Exception {
        CrashRecovery crashRecovery = crashRecovery();
        restartMayHaveStopped();
        assertInstanceOf(PendingWork.MemberUnhealthy.class, pass(crashRecovery));
        home = true;
        assertEquals(new PendingWork.None(), pass(crashRecovery));
        assertEquals(1, unit.disarmCount());

        home = false;
        restartMayHaveStopped();
        assertInstanceOf(PendingWork.MemberUnhealthy.class, pass(crashRecovery));
        assertEquals(2, unit.armTimes().size());

        // Somebody else has brought it back.
        journal.checkpoint = Optional.empty();
        assertEquals(new PendingWork.None(), pass(crashRecovery));
        restartMayHaveStopped();
        pass(crashRecovery);
        assertEquals(3, unit.armTimes().size());
    }

    /** Only the record shows that the member is not back, and systemd refuses this agent's starts. */
    @Test
    void anAgentThatCannotStartEtcdLeavesItToTheRescueTimer() throws Exception {
        beside.writeRecord(OperationKind.RESTART, Phase.START);
        unit.stopAndRefuseStarts();

        passesFor(MINUTE.multipliedBy(2), crashRecovery());

        assertEquals(1, unit.armTimes().size());
    }

    /**
     * The member may have been unhealthy before, which is why it was to be restarted, and nobody can restart it while
     * the record exists.
     */
    @Test
    void theRecordOfARestartThatHadStoppedNothingIsRemovedThoughTheMemberIsNotWell() throws Exception {
        leave(OperationKind.RESTART, Phase.ARM_TIMER);
        assertEquals(new PendingWork.None(), pass(crashRecovery()));
        assertFalse(beside.hasRecord());
        assertEquals(1, unit.disarmCount());

        // There was no quorum when the restart was given up, so its record remains.
        beside.writeRecord(OperationKind.RESTART, Phase.START);
        restartMayHaveStopped();
        journal.checkpoint = journal.checkpoint.map(restart -> restart.afterUndo(OperationState.FAILED));
        assertEquals(new PendingWork.None(), pass(crashRecovery()));
        assertFalse(beside.hasRecord());
        assertEquals(0, unit.startCount());
    }

    /** The supervisor may still have a stop in its queue, which only a start cancels. */
    @Test
    void nothingIsClearedBeforeAStartIsTaken() throws Exception {
        leave(OperationKind.RESTART, Phase.STOP);
        unit.stopAndRefuseStarts();

        assertInstanceOf(PendingWork.Cleanup.class, pass(crashRecovery()));

        assertTrue(beside.hasRecord());
    }

    /** The agent died before it told the supervisor to stop etcd. */
    @Test
    void aStopThatWasWrittenDownAndNotCarriedOutIsTakenBack() throws Exception {
        leave(OperationKind.STOP, Phase.STOP);
        home = true;

        assertEquals(new PendingWork.None(), pass(crashRecovery()));

        assertEquals(1, unit.startCount());
        assertFalse(beside.hasRecord());
    }

    /**
     * The stop was refused without a quorum, so its record remains. Then another operation was written to the journal.
     */
    @Test
    void theRecordOfAStopThatNobodyElseKnowsOfIsRemovedWhereEtcdRuns() throws Exception {
        beside.writeRecord(OperationKind.STOP, Phase.STOP);
        home = true;

        assertEquals(new PendingWork.None(), pass(crashRecovery()));

        assertFalse(beside.hasRecord());
    }

    @Test
    void aHarmfulStartIsHeldBackUntilAnOperatorStartsEtcd() throws Exception {
        leave(OperationKind.RESTART, Phase.STOP);
        unit.stopAndRefuseStarts();
        unit.setPreflight(PreflightFinding.Kind.VERSION_SKEW);

        assertInstanceOf(PendingWork.Maintenance.class, pass(crashRecovery()));
        assertEquals(1, unit.disarmCount());

        // The repair may be only half done.
        unit.setPreflight();
        assertInstanceOf(PendingWork.Maintenance.class, pass(crashRecovery()));
        assertEquals(0, unit.startCount());
        assertEquals(List.of(), unit.armTimes());
        assertTrue(beside.hasRecord());

        unit.resume();
        home = true;
        assertEquals(new PendingWork.None(), pass(crashRecovery()));
        assertFalse(beside.hasRecord());
    }

    @Test
    void aPreflightThatFailsDelaysTheStartButDoesNotHoldItBack() throws Exception {
        leave(OperationKind.RESTART, Phase.STOP);
        unit.stopAndRefuseStarts();
        unit.setPreflight(PreflightFinding.Kind.CHECK_FAILED);
        assertInstanceOf(PendingWork.Cleanup.class, pass(crashRecovery()));
        assertEquals(0, unit.startCount() + unit.disarmCount());

        unit.setPreflight(PreflightFinding.Kind.SETTINGS_REJECTED);
        pass(crashRecovery());
        assertEquals(1, unit.startCount());
    }

    @ParameterizedTest
    @CsvSource({"RECOVER, true, 0", "REBUILD, true, 0", "RECOVER, false, 1", "REBUILD, false, 1"})
    void anAbandonedReplacementLeavesTheUnitAsItFoundIt(OperationKind kind, boolean wasDown, int starts)
            throws Exception {
        journal.checkpoint = Optional.of(EngineFixture.checkpoint(kind, Phase.STOP, null, null)
                .withBaseline(new OperationCheckpoint.Baseline(wasDown, List.of(), 0)));

        pass(crashRecovery());

        assertEquals(starts, unit.startCount());
        assertFalse(journal.checkpoint.orElseThrow().isRunning());
    }

    @Test
    void aRebootAfterWhichTheMembersDifferHasFailed() throws Exception {
        journal.checkpoint =
                Optional.of(EngineFixture.checkpoint(OperationKind.REBOOT_LOCK, Phase.HOOK, null, null, "earlier boot")
                        .withBaseline(new OperationCheckpoint.Baseline(false, List.of("abc"), 0)));
        home = true;

        assertEquals(new PendingWork.None(), pass(crashRecovery()));

        assertEquals(OperationState.FAILED, journal.checkpoint.orElseThrow().state());
        assertTrue(journal.checkpoint.orElseThrow().hasFailedVerification());
    }

    @Test
    void anEtcdThatCrashedInADefragmentationIsStarted() throws Exception {
        leave(OperationKind.DEFRAGMENT, Phase.VERIFY);
        unit.stopAndRefuseStarts();
        pass(crashRecovery());
        assertEquals(0, unit.startCount(), "an operator has stopped it");

        unit.crash();
        pass(crashRecovery());
        assertEquals(1, unit.startCount());
    }

    /** Its data may be damaged. With any other pending work a recovery would be refused. */
    @Test
    void aMemberThatDiedWhileItWasDefragmentedCanBeRecovered() throws Exception {
        leave(OperationKind.DEFRAGMENT, Phase.VERIFY);

        assertInstanceOf(PendingWork.MemberUnhealthy.class, pass(crashRecovery()));

        assertEquals(0, unit.startCount());
        assertTrue(beside.hasRecord());
    }

    @Test
    void aStopThatWasCarriedOutIsKeptUntilAStartIsWrittenDown() throws Exception {
        CrashRecovery crashRecovery = crashRecovery();
        leave(OperationKind.STOP, Phase.STOP);
        unit.stopAndRefuseStarts();

        assertInstanceOf(PendingWork.Maintenance.class, pass(crashRecovery));

        assertEquals(0, unit.startCount());

        leave(OperationKind.START, Phase.START);
        unit.resume();
        home = true;

        assertEquals(new PendingWork.None(), pass(crashRecovery));

        assertEquals(1, unit.startCount());
        assertFalse(beside.hasRecord());
    }

    /** Writes journal and record as an agent leaves them if it dies in this phase. */
    private void leave(OperationKind kind, Phase phase) throws Exception {
        journal.checkpoint = Optional.of(checkpoint(kind, phase, "run-2", null));
        beside.writeRecord(kind, phase);
    }

    /** The supervisor restarts an etcd that exits by itself. That does not mean that the stop was carried out. */
    @Test
    void aStopThatWasTakenBackStaysSoThoughEtcdRunsAnewBeforeItIsWell() throws Exception {
        journal.checkpoint = Optional.of(checkpoint(OperationKind.STOP, Phase.STOP, "run-2", null));
        CrashRecovery crashRecovery = crashRecovery();
        assertInstanceOf(PendingWork.MemberUnhealthy.class, pass(crashRecovery));

        unit.autoRestart();

        assertInstanceOf(PendingWork.MemberUnhealthy.class, pass(crashRecovery));
    }

    /** Otherwise no start would be accepted. */
    @Test
    void aMemberIsKeptDownThoughTheDiskTakesNoJournal() throws Exception {
        journal.checkpoint = Optional.of(checkpoint(OperationKind.STOP, Phase.STOP, "run-2", null));
        journal.full = true;
        unit.stopAndRefuseStarts();

        assertInstanceOf(PendingWork.Maintenance.class, pass(crashRecovery()));
    }

    @Test
    void etcdIsNotStartedIntoAStepThatCannotBeSeenNowAndThen() throws Exception {
        journal.checkpoint = Optional.of(checkpoint(OperationKind.RESTART, Phase.HOOK, "run-1", "reseed"));
        steps.start("reseed");
        CrashRecovery crashRecovery = crashRecovery();

        for (boolean seen : List.of(false, true, false)) {
            steps.setAvailable(seen);
            assertInstanceOf(PendingWork.Cleanup.class, pass(crashRecovery));
            now.addAndGet(Duration.ofSeconds(20).toNanos());
        }

        assertEquals(0, unit.startCount());
    }

    /** The host may go down at any moment, and then its record must exist. */
    @Test
    void etcdIsNotStartedWhileAnOrderedRebootIsYetToCome() throws Exception {
        journal.checkpoint = Optional.of(checkpoint(OperationKind.RESTART, Phase.HOOK, "run-1", "reboot"));
        steps.start("reboot");
        steps.setResult(Optional.of(new HookResult(true, "exit status 0")));

        assertInstanceOf(PendingWork.Cleanup.class, pass(crashRecovery()));

        assertEquals(0, unit.startCount());
    }

    @Test
    void aRestartThatRebootedItsHostHasSucceededOnceTheMemberIsBack() throws Exception {
        leave(OperationKind.RESTART, Phase.HOOK);
        journal.checkpoint =
                Optional.of(checkpoint(OperationKind.RESTART, Phase.HOOK, "run-1", "reboot", "the boot before"));
        assertInstanceOf(PendingWork.MemberUnhealthy.class, pass(crashRecovery()));
        home = true;

        assertEquals(new PendingWork.None(), pass(crashRecovery()));

        assertEquals(OperationState.SUCCEEDED, journal.checkpoint.orElseThrow().state());
        assertFalse(beside.hasRecord());
    }

    @Test
    void aRebootLockStandsUntilTheHostWasRebootedAndItsMemberIsBack() throws Exception {
        CrashRecovery crashRecovery = crashRecovery();
        leave(OperationKind.REBOOT_LOCK, Phase.HOOK);
        home = true;
        assertInstanceOf(PendingWork.Maintenance.class, pass(crashRecovery));
        assertEquals(0, unit.startCount());

        home = false;
        journal.checkpoint =
                Optional.of(checkpoint(OperationKind.REBOOT_LOCK, Phase.HOOK, "run-1", null, "the boot before"));
        assertInstanceOf(PendingWork.MemberUnhealthy.class, pass(crashRecovery));
        home = true;

        assertEquals(new PendingWork.None(), pass(crashRecovery));

        assertEquals(OperationState.SUCCEEDED, journal.checkpoint.orElseThrow().state());
        assertFalse(beside.hasRecord());
    }

    /** Otherwise a script that requests the lock again would be refused until somebody releases it. */
    @Test
    void aRebootLockCanBeRecognizedThoughItsAgentDiedBeforeItsRecordWasComplete() throws Exception {
        leave(OperationKind.REBOOT_LOCK, Phase.HOOK);
        beside.writeRecord(OperationKind.REBOOT_LOCK, Phase.RECORD);

        assertInstanceOf(PendingWork.Maintenance.class, pass(crashRecovery()));

        DisruptionRecord record =
                beside.newEngine(unit, this::look, journal, time).disruptionRecord();
        assertEquals(Phase.HOOK, record.read().orElseThrow().disruption().phase());
    }

    /** The quorum may be missing just because this member is down. */
    @Test
    void whatARecoveryMayHaveStoppedIsStartedWithoutAQuorum() throws Exception {
        journal.checkpoint = Optional.of(checkpoint(OperationKind.RECOVER, Phase.STOP, "run-1", null));

        assertInstanceOf(PendingWork.MemberUnhealthy.class, passWithoutQuorum());

        assertEquals(1, unit.startCount());
    }

    /** For the same reason. With any other pending work a start would be refused. */
    @Test
    void aMemberThatWasStoppedBeforeItsRecoveryCanBeStartedWithoutAQuorum() throws Exception {
        journal.checkpoint = Optional.of(checkpoint(OperationKind.RECOVER, Phase.STOP, "run-1", null)
                .withPrevious(checkpoint(OperationKind.STOP, Phase.HOOK, "run-1", null)));

        assertInstanceOf(PendingWork.Maintenance.class, passWithoutQuorum());

        assertEquals(0, unit.startCount());
    }

    private PendingWork passWithoutQuorum() throws InterruptedException {
        TestEngine alone = EngineFixture.unreachable(connections, Duration.ofSeconds(1))
                .newEngine(unit, this::look, journal, time);
        return pass(alone.newCrashRecovery());
    }

    /**
     * The recovery was refused, or its agent died, before it changed anything, so the member still has to be started.
     */
    @Test
    void aRecoveryThatChangedNothingForgetsNoRestart() throws Exception {
        restartMayHaveStopped();
        Optional<OperationCheckpoint> restart = journal.checkpoint;

        OperationRun refused = recovery();
        refused.enterPhase(Phase.CHECK, "checking the gates");
        refused.undo(OperationAbortedException.refused("closed", List.of()));
        assertEquals(restart, journal.checkpoint);

        recovery().enterPhase(Phase.CHECK, "checking the gates");
        OperationRun anotherAfterItsAgentDied = recovery();
        anotherAfterItsAgentDied.enterPhase(Phase.CHECK, "checking the gates");
        anotherAfterItsAgentDied.undo(OperationAbortedException.refused("closed", List.of()));
        assertEquals(restart, journal.checkpoint);

        recovery().enterPhase(Phase.CHECK, "checking the gates");
        crashRecovery().reconcile(null);
        assertEquals(1, unit.startCount());
        assertEquals(restart, journal.checkpoint);
    }

    /** The member may have been brought back by hand, and the others may need it. */
    @Test
    void aRemovalIsNotResumedByACheckThatShowsNothing() throws Exception {
        beside.writeRecord(OperationKind.RECOVER, Phase.REMOVE);
        OperationCheckpoint removal = checkpoint(OperationKind.RECOVER, Phase.REMOVE, "run-1", null)
                .withReplacement(new ReplacementPlan(NODE.member().hex(), null, false));
        TestEngine blind =
                beside.newEngine(unit, () -> ClusterFixture.of(3).noMemberList().observation(), journal, time);

        OperationResult result = resumeRecovery(removal, blind);

        assertTrue(result.unfinished());
        assertTrue(result.message().contains("Cannot read the member list through a quorum"), result.message());
    }

    /** An operator has replaced the dead one by hand while the agent was down. Any attempt to stop etcd would fail. */
    @Test
    void aMemberThatHasAlreadyReplacedTheDeadOneIsNotStopped(@TempDir Path directory) throws Exception {
        unit.setJoinFile(Files.createFile(directory.resolve("etcd.env")));
        home = true;
        Time quick = new AcceleratedTime(now::get, pause -> now.addAndGet(pause.toNanos()));
        for (Phase phase : List.of(Phase.REMOVE, Phase.MOVE_ASIDE)) {
            beside.writeRecord(OperationKind.RECOVER, phase);
            OperationCheckpoint begun = checkpoint(OperationKind.RECOVER, phase, "run-1", null)
                    .withReplacement(new ReplacementPlan(ClusterFixture.id(7).hex(), null, false));
            TestEngine engine = beside.newEngine(unit, this::look, journal, quick)
                    .withHooks(steps)
                    .withConfiguredMember(ClusterFixture.configured("m1", Optional.empty(), ClusterFixture.peerUrl(1)));

            OperationResult result = resumeRecovery(begun, engine);

            assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        }
    }

    /** An agent that cannot start etcd must let the timer elapse. */
    @Test
    void anotherAttemptToStartANewMemberDoesNotPutOffTheRescueTimer() throws Exception {
        beside.writeRecord(OperationKind.RECOVER, Phase.CATCH_UP);
        OperationCheckpoint joining = checkpoint(OperationKind.RECOVER, Phase.CATCH_UP, "run-1", null)
                .withReplacement(new ReplacementPlan(null, NODE.member().hex(), false));
        unit.stopAndRefuseStarts();

        OperationResult result = resumeRecovery(joining, beside.newEngine(unit, this::look, journal, time));

        assertTrue(result.unfinished());
        assertEquals(List.of(), unit.armTimes());
    }

    private OperationResult resumeRecovery(OperationCheckpoint checkpoint, TestEngine engine)
            throws InterruptedException {
        return engine.newProcedures()
                .get(OperationKind.RECOVER)
                .create(engine.newRun(checkpoint))
                .run();
    }

    private OperationRun recovery() {
        return beside.newEngine(unit, this::look, journal, time)
                .newRun(newCheckpoint("op-2", request(OperationKind.RECOVER)));
    }

    private void passesFor(Duration time, CrashRecovery crashRecovery) throws InterruptedException {
        long end = now.get() + time.toNanos();
        while (now.get() < end) {
            assertInstanceOf(PendingWork.MemberUnhealthy.class, pass(crashRecovery));
            now.addAndGet(Duration.ofSeconds(1).toNanos());
        }
    }

    private static PendingWork pass(CrashRecovery crashRecovery) throws InterruptedException {
        return crashRecovery.reconcile(NODE);
    }

    private void restartMayHaveStopped() {
        journal.checkpoint = Optional.of(checkpoint(OperationKind.RESTART, Phase.VERIFY, "run-1", null));
    }

    private CrashRecovery crashRecovery() {
        return beside.newEngine(unit, this::look, journal, time)
                .withHooks(steps)
                .newCrashRecovery();
    }

    /** While {@code home} is true, the only member leads and serves reads; otherwise no member answers. */
    private HealthObservation look() {
        now.addAndGet(ONE_LOOK.toNanos());
        ClusterFixture seen = ClusterFixture.of(1).observedAt(now.get()).unit(Optional.of(unit.state()));
        return (home ? seen : seen.unreachable(1)).observation();
    }
}
