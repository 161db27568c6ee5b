package io.etcdagent.daemon.operation.engine;

import static io.etcdagent.daemon.operation.engine.EngineFixture.NODE;
import static io.etcdagent.daemon.operation.engine.EngineFixture.checkpoint;
import static io.etcdagent.daemon.operation.engine.EngineFixture.newCheckpoint;
import static io.etcdagent.daemon.operation.engine.EngineFixture.request;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.operation.state.ReplacementPlan;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.datadir.testing.WalWriter;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.LocalCluster;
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
import org.junit.jupiter.params.provider.ValueSource;

/** Tests crash recovery with the disruption record stored in a real etcd. Each observation advances the clock. */
@ExtendWith(SharedClusterExtension.class)
class CrashRecoveryIT {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(30);

    /** Exceeds the timeout of a reconciliation pass, so that each pass ends after one observation. */
    private static final Duration OBSERVATION_DURATION = Duration.ofSeconds(10);

    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final AtomicLong now = new AtomicLong();
    private final Time time = new FakeTime(now::get);
    private final InMemoryOperationStore store = new InMemoryOperationStore();
    private final TestConnections connections = TestConnections.plain();
    private final EngineFixture fixture;
    private final RecordingUnit unit = new RecordingUnit(now::get);
    private boolean memberHealthy;

    CrashRecoveryIT(LocalCluster cluster) {
        fixture = new EngineFixture(connections, cluster.endpoints().get(0), CALL_TIMEOUT);
    }

    @AfterEach
    void tearDown() throws Exception {
        fixture.removeRecord();
        connections.close();
    }

    /** systemd may still have a stop job queued, and only a start request cancels that job. */
    @Test
    void reconcile_memberUnknownAndUnitActive_stillRequestsStart() throws Exception {
        simulateCrashDuringVerify();

        assertInstanceOf(PendingWork.MemberUnknown.class, newCrashRecovery().reconcile(null));

        assertEquals(1, unit.startCount());
    }

    @Test
    void reconcile_unhealthyMember_rearmsTimerEveryMinute() throws Exception {
        simulateCrashDuringVerify();

        reconcileFor(MINUTE.multipliedBy(3), newCrashRecovery());

        List<Duration> armTimes = unit.armTimes();
        assertEquals(Duration.ZERO, armTimes.get(0));
        assertTrue(armTimes.size() >= 3, armTimes.toString());
        for (int i = 1; i < armTimes.size(); i++) {
            Duration gap = armTimes.get(i).minus(armTimes.get(i - 1));
            assertTrue(
                    gap.compareTo(MINUTE) >= 0 && gap.compareTo(MINUTE.plus(OBSERVATION_DURATION.multipliedBy(2))) <= 0,
                    "expected a renewal every minute: " + armTimes);
        }
    }

    @Test
    void reconcile_consecutiveOutages_disarmsAndRearmsTimer() throws Exception {
        CrashRecovery crashRecovery = newCrashRecovery();
        simulateCrashDuringVerify();
        assertEquals(Intent.KEEP_RUNNING, reconcile(crashRecovery).intent());
        memberHealthy = true;
        assertEquals(new PendingWork.None(), reconcile(crashRecovery));
        assertEquals(1, unit.disarmCount());

        memberHealthy = false;
        simulateCrashDuringVerify();
        assertEquals(Intent.KEEP_RUNNING, reconcile(crashRecovery).intent());
        assertEquals(2, unit.armTimes().size());

        // The member was recovered externally.
        store.checkpoint = Optional.empty();
        assertEquals(new PendingWork.None(), reconcile(crashRecovery));
        simulateCrashDuringVerify();
        reconcile(crashRecovery);
        assertEquals(3, unit.armTimes().size());
    }

    /** There is a disruption record but no checkpoint, and systemd rejects the agent's start requests. */
    @Test
    void reconcile_startRefused_letsTimerElapse() throws Exception {
        fixture.writeRecord(OperationKind.RESTART, Phase.START);
        unit.stopAndRefuseStarts();

        reconcileFor(MINUTE.multipliedBy(2), newCrashRecovery());

        assertEquals(1, unit.armTimes().size());
    }

    /** The member may have been unhealthy before the restart, and the record would block another attempt. */
    @Test
    void reconcile_unaffectedUnhealthyMember_removesRecord() throws Exception {
        simulateCrash(OperationKind.RESTART, Phase.RESCUE_TIMER);
        assertEquals(new PendingWork.None(), reconcile(newCrashRecovery()));
        assertFalse(fixture.hasRecord());
        assertEquals(1, unit.disarmCount());

        // The restart was aborted while the cluster had no quorum, so its record was not removed.
        fixture.writeRecord(OperationKind.RESTART, Phase.START);
        simulateCrashDuringVerify();
        store.checkpoint = store.checkpoint.map(restart -> restart.afterUndo(OperationState.FAILED));
        assertEquals(new PendingWork.None(), reconcile(newCrashRecovery()));
        assertFalse(fixture.hasRecord());
        assertEquals(0, unit.startCount());
    }

    /** systemd may still have a stop job queued, and only a start request cancels that job. */
    @Test
    void reconcile_startRefused_keepsRecord() throws Exception {
        simulateCrash(OperationKind.RESTART, Phase.STOP);
        unit.stopAndRefuseStarts();
        unit.queueJob();

        assertInstanceOf(PendingWork.Cleanup.class, reconcile(newCrashRecovery()));

        assertTrue(fixture.hasRecord());
    }

    /** With no stop left to cancel, an operator may stop the member, and the other hosts learn the cause. */
    @Test
    void reconcile_startRefusedWithoutJob_isFailedStart() throws Exception {
        simulateCrash(OperationKind.RESTART, Phase.STOP);
        unit.stopAndRefuseStarts();

        assertEquals(Intent.KEEP_RUNNING, reconcile(newCrashRecovery()).intent());

        assertEquals(1, unit.startCount());
        assertTrue(fixture.hasRecord());
    }

    /** The agent crashed before it asked systemd to stop etcd. */
    @Test
    void reconcile_stopNeverTookEffect_revertsStop() throws Exception {
        simulateCrash(OperationKind.STOP, Phase.STOP);
        memberHealthy = true;

        assertEquals(new PendingWork.None(), reconcile(newCrashRecovery()));

        assertEquals(1, unit.startCount());
        assertFalse(fixture.hasRecord());
    }

    /**
     * The stop was refused while the cluster had no quorum, so its record remains. Its checkpoint has since been
     * replaced.
     */
    @Test
    void reconcile_stopOnlyInRecordAndEtcdRunning_removesRecord() throws Exception {
        fixture.writeRecord(OperationKind.STOP, Phase.STOP);
        memberHealthy = true;

        assertEquals(new PendingWork.None(), reconcile(newCrashRecovery()));

        assertFalse(fixture.hasRecord());
    }

    @Test
    void reconcile_unsafeStart_holdsDownUntilOperatorStarts() throws Exception {
        simulateCrash(OperationKind.RESTART, Phase.STOP);
        unit.stopAndRefuseStarts();
        unit.setPreflight(PreflightFinding.Kind.VERSION_SKEW);

        assertEquals(Intent.KEEP_STOPPED, reconcile(newCrashRecovery()).intent());
        assertEquals(1, unit.disarmCount());

        // The operator may not have finished the repair.
        unit.setPreflight();
        assertEquals(Intent.KEEP_STOPPED, reconcile(newCrashRecovery()).intent());
        assertEquals(0, unit.startCount());
        assertEquals(List.of(), unit.armTimes());
        assertTrue(fixture.hasRecord());

        unit.resume();
        memberHealthy = true;
        assertEquals(new PendingWork.None(), reconcile(newCrashRecovery()));
        assertFalse(fixture.hasRecord());
    }

    @Test
    void reconcile_noProofOfHarm_startsEtcd() throws Exception {
        simulateCrash(OperationKind.RESTART, Phase.STOP);
        unit.stopAndRefuseStarts();
        unit.setPreflight(
                PreflightFinding.Kind.NOT_CHECKED,
                PreflightFinding.Kind.INVALID_CERTIFICATE,
                PreflightFinding.Kind.SETTINGS_REJECTED);

        reconcile(newCrashRecovery());
        assertEquals(1, unit.startCount());
    }

    @ParameterizedTest
    @CsvSource({"RECOVER, true, 0", "REBUILD, true, 0", "RECOVER, false, 1", "REBUILD, false, 1"})
    void reconcile_uncommittedMembershipChange_restoresUnitState(
            OperationKind kind, boolean wasDown, int expectedStarts) throws Exception {
        store.checkpoint = Optional.of(EngineFixture.checkpoint(kind, Phase.STOP, null)
                .withBaseline(new OperationCheckpoint.Baseline(wasDown, List.of(), 0)));

        reconcile(newCrashRecovery());

        assertEquals(expectedStarts, unit.startCount());
        assertFalse(store.checkpoint.orElseThrow().isRunning());
    }

    @Test
    void reconcile_membersDifferAfterReboot_failsVerification() throws Exception {
        store.checkpoint =
                Optional.of(EngineFixture.checkpoint(OperationKind.REBOOT_LOCK, Phase.STOPPED, null, "previous-boot")
                        .withBaseline(new OperationCheckpoint.Baseline(false, List.of("abc"), 0)));
        memberHealthy = true;

        assertEquals(new PendingWork.None(), reconcile(newCrashRecovery()));

        assertEquals(OperationState.FAILED, store.checkpoint.orElseThrow().state());
        assertEquals(
                OperationOutcome.FAILED_VERIFICATION,
                store.checkpoint.orElseThrow().outcome());
    }

    @Test
    void reconcile_etcdCrashedDuringDefragmentation_startsEtcd() throws Exception {
        simulateCrash(OperationKind.DEFRAGMENT, Phase.VERIFY);
        unit.stopAndRefuseStarts();
        reconcile(newCrashRecovery());
        assertEquals(0, unit.startCount(), "an inactive unit must not be started");

        unit.crash();
        reconcile(newCrashRecovery());
        assertEquals(1, unit.startCount());
    }

    /** The data may be corrupt, so the pending work must not block a recovery. */
    @Test
    void reconcile_unhealthyAfterDefragmentation_allowsRecovery() throws Exception {
        simulateCrash(OperationKind.DEFRAGMENT, Phase.VERIFY);

        assertEquals(Intent.KEEP_RUNNING, reconcile(newCrashRecovery()).intent());

        assertEquals(0, unit.startCount());
        assertTrue(fixture.hasRecord());
    }

    @Test
    void reconcile_completedStop_keepsMemberDownUntilStart() throws Exception {
        CrashRecovery crashRecovery = newCrashRecovery();
        simulateCrash(OperationKind.STOP, Phase.STOP);
        unit.stopAndRefuseStarts();

        assertEquals(Intent.KEEP_STOPPED, reconcile(crashRecovery).intent());

        assertEquals(0, unit.startCount());

        simulateCrash(OperationKind.START, Phase.START);
        unit.resume();
        memberHealthy = true;

        assertEquals(new PendingWork.None(), reconcile(crashRecovery));

        assertEquals(1, unit.startCount());
        assertFalse(fixture.hasRecord());
    }

    /** Writes the checkpoint and the record of an agent that crashed in the given phase. */
    private void simulateCrash(OperationKind kind, Phase phase) throws Exception {
        store.checkpoint = Optional.of(checkpoint(kind, phase, "run-2"));
        fixture.writeRecord(kind, phase);
    }

    /** systemd restarts etcd after a crash, so a new invocation does not prove that the stop took effect. */
    @Test
    void reconcile_autoRestartAfterRevertedStop_staysReverted() throws Exception {
        store.checkpoint = Optional.of(checkpoint(OperationKind.STOP, Phase.STOP, "run-2"));
        CrashRecovery crashRecovery = newCrashRecovery();
        assertEquals(Intent.KEEP_RUNNING, reconcile(crashRecovery).intent());

        unit.autoRestart();

        assertEquals(Intent.KEEP_RUNNING, reconcile(crashRecovery).intent());
    }

    /** The result must be {@code Maintenance} even if the checkpoint cannot be written, or a start would be refused. */
    @Test
    void reconcile_completedStopAndDiskFull_keepsMemberDown() throws Exception {
        store.checkpoint = Optional.of(checkpoint(OperationKind.STOP, Phase.STOP, "run-2"));
        store.full = true;
        unit.stopAndRefuseStarts();

        assertEquals(Intent.KEEP_STOPPED, reconcile(newCrashRecovery()).intent());
    }

    /** Leaves the checkpoint and the record of version 0.5.0 in its phase "hook". */
    private void simulateCrashOfPreviousRelease(String kind, String hookField, String bootId) throws Exception {
        String checkpoint =
                """
    {"version":1,"operationId":"op-1","kind":"%s","state":"running","phase":"hook","clusterId":"%s",\
    "memberId":"%s","previousInvocationId":"run-1","bootId":"%s","settleMillis":0,"overrides":[],%s\
    "reason":"test","requestedBy":"tester","startedAt":"2026-11-23T03:00:00Z","oldDataRedundant":false,\
    "allowOutage":false}""".formatted(kind, NODE.cluster().hex(), NODE.member().hex(), bootId, hookField);
        store.checkpoint = Optional.of(
                VersionedJson.read(checkpoint, StoredFormat.CHECKPOINT, OperationCheckpoint.class, "the checkpoint"));
        fixture.writeRecord(
                """
    {"version":1,"operation":"op-1","kind":"%s","clusterId":"%s","memberId":"%s","memberName":"m1",\
    "host":"host1","phase":"hook","reason":"test","requestedBy":"tester","since":"2026-11-23T03:00:00Z"}""".formatted(kind, NODE.cluster().hex(), NODE.member().hex()));
    }

    @ParameterizedTest
    @CsvSource({"patch, current-boot, true", "patch, current-boot, false", "reboot, previous-boot, true"})
    void reconcile_restartWithHookOfPreviousRelease_startsEtcd(String hook, String bootId, boolean hasCheckpoint)
            throws Exception {
        simulateCrashOfPreviousRelease("restart", "\"hook\":\"" + hook + "\",", bootId);
        store.checkpoint = store.checkpoint.filter(checkpoint -> hasCheckpoint);
        unit.stopAndRefuseStarts();

        reconcile(newCrashRecovery());
        assertEquals(1, unit.startCount());
        assertTrue(fixture.hasRecord());

        unit.resume();
        memberHealthy = true;
        assertEquals(new PendingWork.None(), reconcile(newCrashRecovery()));
        assertFalse(store.checkpoint.filter(OperationCheckpoint::isRunning).isPresent());
        assertFalse(fixture.hasRecord());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void reconcile_stopOfPreviousRelease_keepsMemberDown(boolean hasCheckpoint) throws Exception {
        simulateCrashOfPreviousRelease("stop", "", EngineFixture.BOOT_ID);
        store.checkpoint = store.checkpoint.filter(checkpoint -> hasCheckpoint);
        unit.stopAndRefuseStarts();

        assertEquals(Intent.KEEP_STOPPED, reconcile(newCrashRecovery()).intent());

        assertEquals(0, unit.startCount());
        assertTrue(fixture.hasRecord());
    }

    @Test
    void reconcile_rebootLock_isHeldUntilHealthyAfterReboot() throws Exception {
        CrashRecovery crashRecovery = newCrashRecovery();
        simulateCrash(OperationKind.REBOOT_LOCK, Phase.STOPPED);
        memberHealthy = true;
        assertEquals(Intent.KEEP_STOPPED, reconcile(crashRecovery).intent());
        assertEquals(0, unit.startCount());

        memberHealthy = false;
        store.checkpoint = Optional.of(checkpoint(OperationKind.REBOOT_LOCK, Phase.STOPPED, "run-1", "previous-boot"));
        assertEquals(Intent.KEEP_RUNNING, reconcile(crashRecovery).intent());
        memberHealthy = true;

        assertEquals(new PendingWork.None(), reconcile(crashRecovery));

        assertEquals(OperationState.SUCCEEDED, store.checkpoint.orElseThrow().state());
        assertFalse(fixture.hasRecord());
    }

    /** If the record stayed incomplete, repeated requests for the lock would be refused until it was released. */
    @Test
    void reconcile_rebootLockWithIncompleteRecord_completesRecord() throws Exception {
        simulateCrash(OperationKind.REBOOT_LOCK, Phase.STOPPED);
        fixture.writeRecord(OperationKind.REBOOT_LOCK, Phase.RECORD);

        assertEquals(Intent.KEEP_STOPPED, reconcile(newCrashRecovery()).intent());

        DisruptionRecord record =
                fixture.newEngine(unit, this::observe, store, time).disruptionRecord();
        assertEquals(Phase.STOPPED, record.read().orElseThrow().disruption().phase());
    }

    /** The quorum may depend on this member. */
    @Test
    void reconcile_interruptedRecoveryWithoutQuorum_startsEtcd() throws Exception {
        store.checkpoint = Optional.of(checkpoint(OperationKind.RECOVER, Phase.STOP, "run-1"));

        assertEquals(Intent.KEEP_RUNNING, reconcileWithoutQuorum().intent());

        assertEquals(1, unit.startCount());
    }

    /** The quorum may depend on this member, and a start is allowed only if the pending work is {@code Maintenance}. */
    @Test
    void reconcile_recoveryOfStoppedMemberWithoutQuorum_allowsStart() throws Exception {
        store.checkpoint = Optional.of(checkpoint(OperationKind.RECOVER, Phase.STOP, "run-1")
                .withPrevious(checkpoint(OperationKind.STOP, Phase.STOPPED, "run-1")));

        assertEquals(Intent.KEEP_STOPPED, reconcileWithoutQuorum().intent());

        assertEquals(0, unit.startCount());
    }

    private PendingWork reconcileWithoutQuorum() throws InterruptedException {
        TestEngine engine = EngineFixture.unreachable(connections, Duration.ofSeconds(1))
                .newEngine(unit, this::observe, store, time);
        return reconcile(engine.newCrashRecovery());
    }

    /** A recovery that is refused or interrupted before it has any effect must not discard the pending restart. */
    @Test
    void undo_uncommittedRecovery_restoresPendingRestart() throws Exception {
        simulateCrashDuringVerify();
        Optional<OperationCheckpoint> restart = store.checkpoint;

        OperationRun refusedRun = newRecoveryRun();
        refusedRun.enterPhase(Phase.CHECK, "checking the gates");
        refusedRun.undo(OperationAbortedException.refused(List.of()));
        assertEquals(restart, store.checkpoint);

        newRecoveryRun().enterPhase(Phase.CHECK, "checking the gates");
        OperationRun runAfterCrash = newRecoveryRun();
        runAfterCrash.enterPhase(Phase.CHECK, "checking the gates");
        runAfterCrash.undo(OperationAbortedException.refused(List.of()));
        assertEquals(restart, store.checkpoint);

        newRecoveryRun().enterPhase(Phase.CHECK, "checking the gates");
        newCrashRecovery().reconcile(null);
        assertEquals(1, unit.startCount());
        assertEquals(restart, store.checkpoint);
    }

    /** The member may have been repaired manually, and the quorum may depend on it. */
    @Test
    void resumeRecovery_noMemberList_doesNotRemoveMember() throws Exception {
        fixture.writeRecord(OperationKind.RECOVER, Phase.REMOVE);
        OperationCheckpoint removal = checkpoint(OperationKind.RECOVER, Phase.REMOVE, "run-1")
                .withReplacement(new ReplacementPlan(NODE.member().hex(), null, false));
        TestEngine engine = fixture.newEngine(
                unit, () -> ClusterFixture.of(3).noMemberList().observation(), store, time);

        OperationResult result = resumeRecovery(removal, engine);

        assertTrue(result.unfinished());
        assertTrue(result.message().contains("Cannot read the member list without a quorum"), result.message());
    }

    /**
     * An operator replaced the member manually while the agent was down. The fake unit rejects any attempt to stop
     * etcd.
     */
    @Test
    void resumeRecovery_memberAlreadyReplaced_doesNotStopEtcd(@TempDir Path directory) throws Exception {
        memberHealthy = true;
        Time acceleratedTime = new AcceleratedTime(now::get, duration -> now.addAndGet(duration.toNanos()));
        new WalWriter(
                        directory.resolve("member/wal"),
                        NODE.member().value(),
                        NODE.cluster().value())
                .save(0);
        for (Phase phase : List.of(Phase.REMOVE, Phase.MOVE_ASIDE)) {
            fixture.writeRecord(OperationKind.RECOVER, phase);
            OperationCheckpoint interrupted = checkpoint(OperationKind.RECOVER, phase, "run-1")
                    .withReplacement(new ReplacementPlan(ClusterFixture.id(7).hex(), null, false));
            TestEngine engine = fixture.newEngine(unit, this::observe, store, acceleratedTime)
                    .withDataDirectory(directory)
                    .withConfiguredMember(ClusterFixture.configured("m1", Optional.empty(), ClusterFixture.peerUrl(1)));

            OperationResult result = resumeRecovery(interrupted, engine);

            assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        }
    }

    /** If the agent cannot start etcd, the timer must be allowed to elapse. */
    @Test
    void resumeRecovery_startRefused_doesNotRearmTimer() throws Exception {
        fixture.writeRecord(OperationKind.RECOVER, Phase.CATCH_UP);
        OperationCheckpoint interrupted = checkpoint(OperationKind.RECOVER, Phase.CATCH_UP, "run-1")
                .withReplacement(new ReplacementPlan(null, NODE.member().hex(), false));
        unit.stopAndRefuseStarts();

        OperationResult result = resumeRecovery(interrupted, fixture.newEngine(unit, this::observe, store, time));

        assertTrue(result.unfinished());
        assertEquals(List.of(), unit.armTimes());
    }

    private OperationResult resumeRecovery(OperationCheckpoint checkpoint, TestEngine engine)
            throws InterruptedException {
        return engine.newOperation(checkpoint).execute();
    }

    private OperationRun newRecoveryRun() {
        return fixture.newEngine(unit, this::observe, store, time)
                .newRun(newCheckpoint("op-2", request(OperationKind.RECOVER)));
    }

    private void reconcileFor(Duration duration, CrashRecovery crashRecovery) throws InterruptedException {
        long endNanos = now.get() + duration.toNanos();
        while (now.get() < endNanos) {
            assertEquals(Intent.KEEP_RUNNING, reconcile(crashRecovery).intent());
            now.addAndGet(Duration.ofSeconds(1).toNanos());
        }
    }

    private static PendingWork reconcile(CrashRecovery crashRecovery) throws InterruptedException {
        return crashRecovery.reconcile(NODE);
    }

    private void simulateCrashDuringVerify() {
        store.checkpoint = Optional.of(checkpoint(OperationKind.RESTART, Phase.VERIFY, "run-1"));
    }

    private CrashRecovery newCrashRecovery() {
        return fixture.newEngine(unit, this::observe, store, time).newCrashRecovery();
    }

    /** Observes a single-member cluster whose member is either healthy or unreachable. */
    private HealthObservation observe() {
        now.addAndGet(OBSERVATION_DURATION.toNanos());
        ClusterFixture cluster = ClusterFixture.of(1).observedAt(now.get()).unit(Optional.of(unit.state()));
        return (memberHealthy ? cluster : cluster.unreachable(1)).observation();
    }
}
