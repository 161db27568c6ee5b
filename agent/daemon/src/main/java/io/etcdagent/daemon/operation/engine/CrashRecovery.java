package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.StartGates;
import io.etcdagent.daemon.operation.member.MemberStart;
import io.etcdagent.daemon.operation.member.RescueTimerRenewal;
import io.etcdagent.daemon.operation.member.UnsafeStartException;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Completes the work that a failed operation or a previous agent process left behind: an etcd that may have been
 * stopped, a stop that must remain in effect, or a disruption record of the local member. The observed state takes
 * precedence over the checkpoint. A recovery pass can run whenever no operation is running.
 *
 * <p>The cases are checked in this order:
 *
 * <ol>
 *   <li>The checkpoint is unreadable: etcd is started only if the disruption record shows that it should be running.
 *   <li>A replacement was not committed: it is cleaned up.
 *   <li>The agent may have stopped etcd: etcd is started now or, if that is unsafe, kept stopped until an operator
 *       starts it. Once etcd has been running, it is started again only if it fails, so that an operator can stop it.
 *   <li>Everything else needs the disruption record, and therefore a quorum. {@link CrashRecoveryPolicy} decides it.
 * </ol>
 *
 * <p>A committed membership change is not handled here. {@link Operations} resumes it as an operation.
 */
final class CrashRecovery {

    private static final Logger log = LoggerFactory.getLogger(CrashRecovery.class);

    /** How long one pass waits for the start gates, not counting the settle time. Ends between two start attempts. */
    private static final Duration PASS_TIMEOUT = MemberStart.START_RETRY_DELAY.plusSeconds(3);

    private static final PendingWork START_FAILED =
            new PendingWork.Cleanup(Notice.of("The agent may have stopped etcd and cannot start it again.")
                    .withNext(NextCommands.AGENT_LOG));

    /**
     * The persisted state of the local node.
     *
     * @param running the checkpoint, if its operation is unfinished
     * @param record the disruption record, if it belongs to the local member
     */
    private record StoredState(
            LocalNode node,
            @Nullable OperationCheckpoint running,
            @Nullable StoredDisruption record) {

        @Nullable
        Disruption disruption() {
            return record == null ? null : record.disruption();
        }

        boolean mayHaveStoppedEtcd() {
            return running != null && running.mayHaveStoppedEtcd();
        }
    }

    /** Cleans up after a membership change that has had no effect. */
    @FunctionalInterface
    interface MembershipCleanup {
        void run(OperationCheckpoint checkpoint) throws CoordinationException, OperationStoreException, UnitException;
    }

    private final EtcdUnit unit;
    private final DisruptionRecord disruptionRecord;
    private final OperationStore store;
    private final MemberLifecycle lifecycle;
    private final MembershipCleanup membershipCleanup;
    private final BootIdSource bootIdSource;
    private final Heartbeat heartbeat;
    private final Time time;

    /** Renews the rescue timer across passes, because a member can be down for hours while a pass takes seconds. */
    private final RescueTimerRenewal timer;

    /**
     * The operation for which this process has started etcd and has seen a new invocation running. Cleared when etcd
     * fails or is started again, because {@code reset-failed} and a failed start job also leave the unit inactive.
     */
    private @Nullable String startedOperationId;

    CrashRecovery(
            OperationServices services,
            MembershipCleanup membershipCleanup,
            BootIdSource bootIdSource,
            Heartbeat heartbeat,
            Time time) {
        this.unit = services.localEtcd().unit();
        this.disruptionRecord = services.coordination().record();
        this.store = services.coordination().store();
        this.lifecycle = services.lifecycle();
        this.membershipCleanup = membershipCleanup;
        this.bootIdSource = bootIdSource;
        this.heartbeat = heartbeat;
        this.time = time;
        this.timer = new RescueTimerRenewal(unit, time);
    }

    /**
     * Runs one pass and returns the work that remains.
     *
     * @param node the local node, or null until its member has responded once
     */
    PendingWork reconcile(@Nullable LocalNode node) throws InterruptedException {
        PendingWork pending = runPass(node);
        if (pending instanceof PendingWork.None || pending instanceof PendingWork.Maintenance) {
            timer.reset();
        }
        return pending;
    }

    private PendingWork runPass(@Nullable LocalNode node) throws InterruptedException {
        OperationCheckpoint latest;
        try {
            latest = store.read()
                    .map(this::advanceIfRebooted)
                    .map(this::revertIfStillListening)
                    .map(checkpoint -> abandonIfReplaced(checkpoint, node))
                    .orElse(null);
        } catch (OperationStoreException e) {
            recoverWithoutCheckpoint(node);
            return new PendingWork.Cleanup(e.notice());
        }
        if (latest != null && latest.isUncommittedMembershipChange()) {
            return cleanUpReplacement(latest);
        }
        OperationCheckpoint running = latest != null && latest.isRunning() ? latest : null;
        if (running != null && running.mayHaveStoppedEtcd() && !running.needsExplicitStart()) {
            Optional<PendingWork> notStarted = startOrHoldDown(running, label(node));
            if (notStarted.isPresent()) {
                return notStarted.get();
            }
            running = running.withHoldDownReason(null);
            if (node == null && lifecycle.isMemberRemoved()) {
                abandon(running);
            }
        }
        if (node == null) {
            if (running == null) {
                // An earlier pass may have acted on the record alone, which is void now that the member is not listed.
                timer.disarmIfStarted();
            }
            return running != null && isStopInEffect(running)
                    ? new PendingWork.Maintenance(describeStop(label(null), running))
                    : new PendingWork.MemberUnknown();
        }
        StoredDisruption record;
        try {
            record = readLocalRecord(node).orElse(null);
        } catch (CoordinationException e) {
            return pendingWorkWithoutRecord(node, running, e);
        }
        try {
            PendingWork pending = resolve(new StoredState(node, running, record), running == null ? latest : running);
            if (pending instanceof PendingWork.MemberUnhealthy && hasUnitFailed()) {
                startedOperationId = null;
            }
            return pending;
        } catch (OperationStoreException e) {
            return new PendingWork.Cleanup(e.notice());
        }
    }

    /**
     * Returns whether a stop may be reported as done while the record cannot be read. Its caller would go on to work on the host or
     * to reboot it, so a stop that a later pass is going to revert must not be. A rebuild checks the other members itself.
     */
    private boolean isStopInEffect(OperationCheckpoint running) {
        boolean interrupted = running.phase() == Phase.STOP && running.kind().isStop() && !running.isStopForRebuild();
        return running.needsExplicitStart()
                && (!interrupted
                        || CrashRecoveryPolicy.decide(running, null, readUnitState())
                                == CrashRecoveryPolicy.Action.KEEP_STOPPED);
    }

    /** Checks the postcondition of a stop that was interrupted. */
    private OperationCheckpoint revertIfStillListening(OperationCheckpoint checkpoint) {
        boolean stopping = checkpoint.isRunning()
                && checkpoint.phase() == Phase.STOP
                && (checkpoint.kind() == OperationKind.RESTART
                        || checkpoint.kind().isStop());
        if (stopping && readUnitState().filter(UnitState::hasEnded).isPresent() && lifecycle.mayBeListening()) {
            store.tryWrite(checkpoint.afterIneffectiveStop());
            return checkpoint.afterIneffectiveStop();
        }
        return checkpoint;
    }

    /** Ends the operation of an earlier member of this host, so that it does not apply to the current one. */
    private OperationCheckpoint abandonIfReplaced(OperationCheckpoint checkpoint, @Nullable LocalNode node) {
        boolean replaced = checkpoint.isRunning()
                && !checkpoint.kind().changesMembership()
                && node != null
                && !node.member().hex().equals(checkpoint.memberId())
                && lifecycle.isRemoved(MemberId.parse(checkpoint.memberId()));
        return replaced ? abandon(checkpoint) : checkpoint;
    }

    /** Ends the operation of a removed member, which can never become healthy. Its record is void. */
    private OperationCheckpoint abandon(OperationCheckpoint checkpoint) {
        log.warn("Operation {} has failed, because the member was removed from the cluster", checkpoint.operationId());
        timer.disarm();
        OperationCheckpoint failed = checkpoint.end(OperationState.FAILED, OperationOutcome.UNKNOWN);
        store.tryWrite(failed);
        return failed;
    }

    private static String label(@Nullable LocalNode node) {
        return node == null ? "The local member" : node.label();
    }

    /**
     * Advances an operation that ends with a boot to the start phase once the host has booted.
     */
    private OperationCheckpoint advanceIfRebooted(OperationCheckpoint checkpoint) {
        return checkpoint.kind().endsWithBoot() && checkpoint.mayHaveStoppedEtcd() && isFromPreviousBoot(checkpoint)
                ? checkpoint.withPhase(Phase.START)
                : checkpoint;
    }

    private PendingWork resolve(StoredState state, @Nullable OperationCheckpoint latest)
            throws OperationStoreException, InterruptedException {
        // An idle agent starts no process to read the unit.
        boolean idle = state.running() == null && state.record() == null;
        return switch (CrashRecoveryPolicy.decide(
                latest, state.disruption(), idle ? Optional.empty() : readUnitState())) {
            case NONE -> new PendingWork.None();
            case AWAIT_GUARDED_JOB -> resolveGuardedStop(state);
            case AWAIT_STOP -> new PendingWork.Cleanup("Cannot determine yet whether etcd was stopped.");
            case REVERT_STOP -> revertStop(state, Objects.requireNonNull(latest));
            case KEEP_STOPPED -> keepStopped(state);
            case VERIFY -> startAndVerify(state);
            case FINISH -> complete(state, true);
        };
    }

    private Optional<StoredDisruption> readLocalRecord(LocalNode node) throws CoordinationException {
        return disruptionRecord.read().filter(record -> node.owns(record.disruption()));
    }

    private PendingWork pendingWorkWithoutRecord(
            LocalNode node, @Nullable OperationCheckpoint running, CoordinationException readError) {
        if (running == null) {
            // There is no known pending work. Any request to stop a member will encounter the same read error and fail
            // its gates.
            return new PendingWork.None();
        }
        if (isStopInEffect(running)) {
            return new PendingWork.Maintenance(
                    describeStop(node.label(), running), running.kind() == OperationKind.GUARD);
        }
        // The quorum may be permanently lost, so a rebuild must still be accepted.
        return new PendingWork.MemberUnhealthy(readError.getMessage());
    }

    /**
     * Starts etcd. Does not need the record, the member ID, or a quorum, because the quorum may depend on this member.
     * The start is requested even if etcd appears to be running, to cancel a stop job that may still be queued in
     * systemd. For the same reason, nothing is cleaned up until a start request succeeds.
     *
     * @return the pending work if etcd was not started
     */
    private Optional<PendingWork> startOrHoldDown(OperationCheckpoint checkpoint, String memberLabel) {
        String holdDownReason = checkpoint.holdDownReason();
        // Keep etcd stopped even if the preflight now passes, because the operator may still be restoring data.
        if (holdDownReason != null && !isKnownToBeUp()) {
            return Optional.of(holdDown(memberLabel, holdDownReason));
        }
        UnitState state = hasStartedEtcd(checkpoint) ? readUnitState().orElse(null) : null;
        if (state != null && !state.isDown()) {
            // A start request would cancel an operator's stop job.
            return Optional.empty();
        }
        if (state != null && isStoppedExternally(state)) {
            timer.disarm();
            return Optional.of(pendingExternalStop(memberLabel));
        }
        startedOperationId = null;
        try {
            lifecycle.starter().start();
            if (holdDownReason != null) {
                store.tryWrite(checkpoint.withHoldDownReason(null));
            }
            if (isNewInvocationRunning(checkpoint)) {
                startedOperationId = checkpoint.operationId();
            }
            return Optional.empty();
        } catch (UnsafeStartException e) {
            store.tryWrite(checkpoint.withHoldDownReason(e.getMessage()));
            return Optional.of(holdDown(memberLabel, e.getMessage()));
        } catch (UnitException e) {
            logStartFailure(checkpoint.operationId(), e);
            return Optional.of(START_FAILED);
        }
    }

    private boolean hasStartedEtcd(@Nullable OperationCheckpoint checkpoint) {
        return checkpoint != null && checkpoint.operationId().equals(startedOperationId);
    }

    private boolean isNewInvocationRunning(OperationCheckpoint checkpoint) {
        return readUnitState()
                .filter(state -> state.isActive() || state.activeState() == UnitState.ActiveState.ACTIVATING)
                .filter(state -> !checkpoint.isPreviousInvocation(state))
                .isPresent();
    }

    /** Returns whether a unit that was running has been stopped. A removed member also exits without an error. */
    private boolean isStoppedExternally(UnitState state) {
        try {
            return state.activeState() == UnitState.ActiveState.INACTIVE
                    && !unit.hasJob()
                    && !lifecycle.isMemberRemoved();
        } catch (UnitException e) {
            log.warn("{}", e.getMessage());
            return false;
        }
    }

    private PendingWork pendingExternalStop(String memberLabel) {
        return new PendingWork.Maintenance(Notice.of(memberLabel + " was stopped externally before it became healthy.")
                .withDetail("No other member can be stopped until this one is started.")
                .withNext(unit.spelling().spell(Steps.START)));
    }

    private PendingWork holdDown(String memberLabel, String reason) {
        timer.disarm();
        return new PendingWork.Maintenance(OperationRun.holdDownNotice(memberLabel, List.of(reason), unit.spelling()));
    }

    /**
     * Starts etcd unless that is unsafe. Unlike {@link #startOrHoldDown}, this leaves the checkpoint and the rescue
     * timer unchanged.
     *
     * @return false if the start failed and must be retried
     */
    private boolean startIfSafe(String operationId) {
        try {
            lifecycle.starter().start();
            return true;
        } catch (UnsafeStartException e) {
            log.error("Operation {} may have stopped etcd, but starting it is unsafe: {}", operationId, e.getMessage());
            return true;
        } catch (UnitException e) {
            logStartFailure(operationId, e);
            return false;
        }
    }

    private static void logStartFailure(String operationId, UnitException e) {
        log.error("Cannot start etcd, which operation {} may have stopped: {}", operationId, e.getMessage());
    }

    /**
     * Cleans up an uncommitted replacement. If the replacement or the previous operation may have stopped a running
     * etcd, etcd is started first, because the quorum may depend on this member.
     */
    private PendingWork cleanUpReplacement(OperationCheckpoint replacement) {
        OperationCheckpoint stoppingOperation = replacement.baselineOrNone().unitDown()
                ? replacement.previous()
                : replacement.findUnfinished().orElse(null);
        // If a previous replacement found etcd down, the cleanup of that replacement determines whether etcd is
        // started.
        if (stoppingOperation != null
                && stoppingOperation.mayHaveStoppedEtcd()
                && !replacement.keepsMemberDown()
                && !stoppingOperation.baselineOrNone().unitDown()
                && !startIfSafe(stoppingOperation.operationId())) {
            return START_FAILED;
        }
        String name = replacement.kind().displayName();
        try {
            membershipCleanup.run(replacement);
            return new PendingWork.Cleanup(Notice.of(name + " had no effect and was cleaned up."), /* done= */ true);
        } catch (CoordinationException | OperationStoreException | UnitException e) {
            Notice notice = Notice.of(name + " had no effect but cannot be cleaned up yet: " + e.getMessage());
            // If a previous stop keeps the member down, a start request must be accepted, because the quorum may depend
            // on this member.
            return replacement.keepsMemberDown()
                    ? new PendingWork.Maintenance(
                            notice.withNext(unit.spelling().spell(Steps.START)))
                    : new PendingWork.MemberUnhealthy(notice);
        }
    }

    /** Starts etcd for a membership change that had reached its start, because the quorum may depend on this member. */
    void startBeforeResume(OperationCheckpoint replacement) {
        if (replacement.hasReachedStart() && startIfSafe(replacement.operationId())) {
            timer.ensureStarted();
            timer.renewIfDue();
        }
    }

    // Guarded stops

    /**
     * Ends a guarded stop once etcd is running and healthy, regardless of whether the systemd job completed or was
     * canceled. If etcd has failed or was stopped instead, it is an ordinary dead member, for which nobody should wait.
     */
    private PendingWork resolveGuardedStop(StoredState state) throws OperationStoreException, InterruptedException {
        StoredDisruption record = state.record();
        if (record != null && record.disruption().phase() == Phase.RECORD) {
            completeRecord(record);
        }
        Notice notice = Notice.of(state.node().label() + " is under maintenance until etcd is running and healthy.");
        UnitState idle = readStateWithoutJob().orElse(null);
        if (idle != null && (idle.isDown() || idle.isAutoRestarting())) {
            return complete(state, true);
        }
        if (idle == null || !idle.isActive()) {
            return new PendingWork.Maintenance(
                    notice.withNext(unit.spelling().spell(Steps.START)), /* guarded= */ true);
        }
        List<GateView> failedGates = lifecycle
                .newResumedStart(state.node(), state.running(), timer, new LoggingListener())
                .awaitHealthyWithoutStart(time.after(PASS_TIMEOUT));
        boolean verified = failedGates.isEmpty();
        if (!verified && !StartGates.isMismatch(failedGates)) {
            return new PendingWork.Maintenance(notice.withDetail(Gate.summary(failedGates)), /* guarded= */ true);
        }
        // A job that was queued during the verification is still blocked, because its guard operation runs on this
        // thread.
        return complete(state, verified);
    }

    /** Returns the state of the unit, provided that no job could change it. */
    private Optional<UnitState> readStateWithoutJob() {
        try {
            // Read the job first, so that a stop job that completes between the two reads is reflected in the state.
            return unit.hasJob() ? Optional.empty() : Optional.of(unit.state());
        } catch (UnitException e) {
            log.warn("{}", e.getMessage());
            return Optional.empty();
        }
    }

    // Explicit stops

    private PendingWork revertStop(StoredState state, OperationCheckpoint stop)
            throws OperationStoreException, InterruptedException {
        if (!startIfSafe(stop.operationId())) {
            return START_FAILED;
        }
        // Checkpoint the start phase. Otherwise, if etcd restarts before it is healthy, the stop would appear to have
        // taken effect.
        store.tryWrite(stop.withPhase(Phase.START));
        return startAndVerify(state);
    }

    private PendingWork keepStopped(StoredState state) {
        OperationCheckpoint stop = state.running();
        if (stop == null) {
            Disruption disruption = Objects.requireNonNull(state.disruption());
            return pendingMaintenance(
                    disruption,
                    Notice.of(disruption.describe()).withNext(unit.spelling().spell(Steps.START)));
        }
        if (stop.phase() == Phase.STOP) {
            store.tryWrite(stop.withPhase(Phase.STOPPED));
        }
        Notice notice = describeStop(state.node().label(), stop);
        StoredDisruption record = state.record();
        if (record == null) {
            return new PendingWork.Maintenance(
                    stop.isStopForRebuild()
                            ? notice
                            : notice.withDetail("The disruption record was removed, so other members can be stopped."));
        }
        if (record.disruption().operation().equals(stop.operationId())
                && record.disruption().phase() != Phase.STOPPED) {
            completeRecord(record);
        }
        return pendingMaintenance(record.disruption(), notice);
    }

    /**
     * Writes the final phase of a stop or a reboot lock to its record, in case the operation failed to do so.
     * That phase shows that the lock is held and that the member must not be started.
     */
    private void completeRecord(StoredDisruption record) {
        try {
            disruptionRecord.advance(record, Phase.STOPPED);
        } catch (CoordinationException e) {
            log.warn("{}", e.getMessage());
        }
    }

    private PendingWork pendingMaintenance(Disruption stop, Notice notice) {
        boolean startedExternally = stop.kind() == OperationKind.STOP && isKnownToBeUp();
        return new PendingWork.Maintenance(
                startedExternally
                        ? notice.withDetail("etcd is running because it was started outside the agent.")
                        : notice);
    }

    private Notice describeStop(String memberLabel, OperationCheckpoint stop) {
        if (stop.isStopForRebuild()) {
            return Notice.of(
                    memberLabel + " has been stopped for a restore or rebuild since " + stop.startedAt() + ".");
        }
        Notice notice = stop.kind().isMaintenanceStop()
                ? Notice.of(memberLabel + " was stopped for maintenance at " + stop.startedAt() + ".")
                        .withNext(unit.spelling().spell(Steps.START))
                : Notice.of(memberLabel + " has held the reboot lock since " + stop.startedAt() + ".")
                        .withNext(unit.spelling().spell(Steps.RELEASE_REBOOT_LOCK));
        return notice.withDetail("That was requested by " + stop.requestedBy()
                + (stop.reason().isEmpty() ? "" : " (reason: " + stop.reason() + ")") + ".");
    }

    private boolean isKnownToBeUp() {
        return readUnitState().map(state -> !state.isDown()).orElse(false);
    }

    private boolean hasUnitFailed() {
        return readUnitState().map(UnitState::activeState).equals(Optional.of(UnitState.ActiveState.FAILED));
    }

    private Optional<UnitState> readUnitState() {
        try {
            return Optional.of(unit.state());
        } catch (UnitException e) {
            log.warn("{}", e.getMessage());
            return Optional.empty();
        }
    }

    // Verification and cleanup

    private PendingWork startAndVerify(StoredState state) throws OperationStoreException, InterruptedException {
        MemberStart start = lifecycle.newResumedStart(state.node(), state.running(), timer, new LoggingListener());
        Deadline deadline = time.after(PASS_TIMEOUT);
        // A defragmentation never stops etcd, so etcd is started only if it has crashed. The record is kept until the
        // member is healthy, because etcd continues to defragment after an agent crash.
        Disruption disruption = state.disruption();
        boolean onlyDefragmented = !state.mayHaveStoppedEtcd() && disruption != null && disruption.isDefragmentation();
        if (!onlyDefragmented) {
            timer.ensureStarted();
        }
        List<GateView> failedGates = onlyDefragmented || hasStartedEtcd(state.running())
                ? start.awaitHealthy(deadline)
                : start.startAndAwaitHealthy(deadline);
        if (start.hasAttemptedStart()) {
            startedOperationId = null;
        }
        if (failedGates.isEmpty()) {
            return complete(state, true);
        }
        String label = state.node().label();
        if (StartGates.isMismatch(failedGates)) {
            log.error("{} is up but failed its verification: {}", label, Gate.summary(failedGates));
            return complete(state, false);
        }
        if (!onlyDefragmented) {
            return new PendingWork.MemberUnhealthy(
                    Notice.of(label + " is not healthy yet. The agent retries a failed start by itself.")
                            .withDetail(Gate.summary(failedGates))
                            .withNext(unit.spelling().spell(Steps.AWAIT_AGENT)));
        }
        if (readUnitState().filter(this::isStoppedExternally).isPresent()) {
            return pendingExternalStop(label);
        }
        return new PendingWork.MemberUnhealthy(
                Notice.of(label + " has been unhealthy since its defragmentation began (operation "
                                + Objects.requireNonNull(disruption).operation() + ").")
                        .withDetail(Gate.summary(failedGates))
                        .withDetail("The disruption record is kept until the member is healthy."));
    }

    /**
     * Removes the record and writes the outcome to the checkpoint. Proceeds even if the rescue timer cannot be disarmed, because
     * the record blocks operations on all other members.
     *
     * @param verified false if the member restarted with different peers or older data
     */
    private PendingWork complete(StoredState state, boolean verified) throws OperationStoreException {
        timer.disarm();
        StoredDisruption record = state.record();
        if (record != null) {
            try {
                disruptionRecord.clear(record.token());
            } catch (CoordinationException e) {
                return new PendingWork.Cleanup(e.getMessage());
            }
            log.info(
                    "Removed the disruption record of operation {} on {}",
                    record.disruption().operation(),
                    state.node().label());
        }
        OperationCheckpoint running = state.running();
        if (running != null) {
            OperationOutcome outcome = CrashRecoveryPolicy.outcome(
                    running,
                    verified,
                    isFromPreviousBoot(running),
                    readUnitState().flatMap(UnitState::invocationId));
            store.write(
                    outcome == OperationOutcome.COMPLETED
                            ? running.withPhase(Phase.CLEANUP).end(OperationState.SUCCEEDED, outcome)
                            : running.end(OperationState.FAILED, outcome));
        }
        return new PendingWork.None();
    }

    private boolean isFromPreviousBoot(OperationCheckpoint checkpoint) {
        return bootIdSource.hasRebootedSince(checkpoint.bootId());
    }

    /** Starts etcd if the disruption record shows that it should be running, and otherwise leaves it unchanged. */
    private void recoverWithoutCheckpoint(@Nullable LocalNode node) throws InterruptedException {
        if (node == null) {
            return;
        }
        try {
            StoredDisruption record = readLocalRecord(node).orElse(null);
            if (record == null || record.disruption().isKeepingMemberDown()) {
                return;
            }
            if (record.disruption().isDefragmentation()
                    || startIfSafe(record.disruption().operation())) {
                startAndVerify(new StoredState(node, null, record));
            }
        } catch (CoordinationException | OperationStoreException e) {
            log.warn("{}", e.getMessage());
        }
    }

    private final class LoggingListener implements MemberStart.ProgressListener {

        @Override
        public void reportProgress(String message) {
            log.warn("{}", message);
        }

        @Override
        public void reportWaiting(List<GateView> failedGates) {
            heartbeat.recordProgress();
            log.debug("Waiting for {}", Gate.summary(failedGates));
        }
    }
}
