package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.MaintenanceOwners;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.StartGates;
import io.etcdagent.daemon.operation.member.MemberStart;
import io.etcdagent.daemon.operation.member.RescueTimerRenewal;
import io.etcdagent.daemon.operation.member.UnsafeStartException;
import io.etcdagent.daemon.operation.state.MemberStates;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Completes the work that a failed operation or a previous agent process left behind: an etcd that may have been
 * stopped, a stop that must remain in effect, or a disruption record of the local member. The observed state takes
 * precedence over the checkpoint. A recovery pass can run whenever no operation is running.
 *
 * <p>A pass has two tables of the {@link MemberState}. The first needs only the checkpoint, and starts etcd, because the
 * quorum may depend on this member. The second needs the disruption record, and therefore a quorum. With an unreadable
 * checkpoint, etcd is started only if the record shows that it should be running.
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
    private final MaintenanceOwners owners;
    private final MembershipCleanup membershipCleanup;
    private final BootIdSource bootIdSource;
    private final Heartbeat heartbeat;
    private final BooleanSupplier hasWaitingRequest;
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
            BooleanSupplier hasWaitingRequest,
            Time time) {
        this.unit = services.localEtcd().unit();
        this.disruptionRecord = services.coordination().record();
        this.store = services.coordination().store();
        this.lifecycle = services.lifecycle();
        this.owners = services.owners();
        this.membershipCleanup = membershipCleanup;
        this.bootIdSource = bootIdSource;
        this.heartbeat = heartbeat;
        this.hasWaitingRequest = hasWaitingRequest;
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
        if (pending instanceof PendingWork.None || pending.intent().keepsStopped()) {
            timer.reset();
        }
        return pending.is(MemberState.STOPPED_FOR_COMMAND) ? findOwner(node).orElse(pending) : pending;
    }

    private Optional<PendingWork> findOwner(@Nullable LocalNode node) {
        return store.find()
                .filter(stop -> owners.presenceOf(stop) == MaintenanceOwners.Presence.ALIVE)
                .map(stop -> new PendingWork.Owned(Notice.of(label(node) + " is under maintenance while "
                                + stop.requestedBy() + " runs " + MaintenanceOwners.describeTask(stop) + ".")
                        .withNext(unit.spelling().spell(Steps.AWAIT_OWNER))));
    }

    private PendingWork runPass(@Nullable LocalNode node) throws InterruptedException {
        OperationCheckpoint latest;
        try {
            latest = store.read()
                    .map(checkpoint -> isEndedByBoot(checkpoint) ? checkpoint.afterBoot() : checkpoint)
                    .map(this::revertIfStillListening)
                    .map(checkpoint -> abandonIfReplaced(checkpoint, node))
                    .orElse(null);
        } catch (OperationStoreException e) {
            recoverWithoutCheckpoint(node);
            return new PendingWork.Cleanup(e.notice());
        }
        OperationCheckpoint running = latest != null && latest.isRunning() ? latest : null;
        if (running != null) {
            Optional<PendingWork> ended = actOnCheckpoint(running, node);
            if (ended.isPresent()) {
                return ended.get();
            }
            running = running.withHoldDownReason(null);
        }

        if (node == null) {
            return awaitMember(running);
        }
        StoredDisruption record;
        try {
            record = readLocalRecord(node).orElse(null);
        } catch (CoordinationException e) {
            return awaitRecord(node, running, e);
        }
        try {
            PendingWork pending =
                    actOnRecord(new StoredState(node, running, record), running == null ? latest : running);
            if (pending.intent() == Intent.KEEP_RUNNING && hasUnitFailed()) {
                startedOperationId = null;
            }
            return pending;
        } catch (OperationStoreException e) {
            return new PendingWork.Cleanup(e.notice());
        }
    }

    /** Does what cannot wait for a quorum. Returns the pending work if that ends the pass. */
    private Optional<PendingWork> actOnCheckpoint(OperationCheckpoint running, @Nullable LocalNode node) {
        return switch (derive(running, null)) {
            case RESTARTING, STARTING -> ensureStarted(running, node);
            // This holds even if the preflight passes by now, because the operator may still be restoring data.
            case HELD_DOWN ->
                Optional.of(
                        Boolean.TRUE.equals(running.stoppedExternally())
                                ? pendingExternalStop(label(node))
                                : holdDown(label(node), Objects.requireNonNull(running.holdDownReason())));
            case PREPARING_CHANGE -> Optional.of(cleanUpReplacement(running));
            case CHANGING_MEMBERS -> Optional.of(awaitResumption(running));
            case IDLE,
                    PREPARING,
                    DEFRAGMENTING,
                    STOPPING,
                    STOP_FAILED,
                    STOPPED,
                    STOPPED_FOR_COMMAND,
                    STOPPED_FOR_REBOOT,
                    STOPPED_FOR_REBUILD,
                    GUARDED_RESTART,
                    REBOOTING -> Optional.empty();
        };
    }

    private PendingWork actOnRecord(StoredState stored, @Nullable OperationCheckpoint latest)
            throws OperationStoreException, InterruptedException {
        MemberState state = derive(latest, stored.disruption());
        return switch (state) {
            case IDLE -> new PendingWork.None();
            case PREPARING -> complete(stored, true);
            case DEFRAGMENTING -> awaitDefragmentation(stored);
            case RESTARTING, STARTING -> startAndVerify(stored, state);
            case STOPPING -> new PendingWork.Cleanup("Cannot determine yet whether etcd was stopped.");
            case STOP_FAILED -> revertStop(stored, Objects.requireNonNull(latest));
            case STOPPED, STOPPED_FOR_COMMAND, STOPPED_FOR_REBOOT, STOPPED_FOR_REBUILD, REBOOTING ->
                keepStopped(stored, state);
            case GUARDED_RESTART -> resolveGuardedStop(stored);
            case HELD_DOWN, PREPARING_CHANGE, CHANGING_MEMBERS ->
                throw new IllegalStateException("The checkpoint alone should have decided " + state);
        };
    }

    private MemberState derive(@Nullable OperationCheckpoint latest, @Nullable Disruption record) {
        boolean running = latest != null && latest.isRunning();
        // An idle agent starts no process to read the unit.
        Optional<UnitState> unitState = running || record != null ? readUnitState() : Optional.empty();
        return MemberStates.derive(latest, record, unitState, latest != null && isEndedByBoot(latest));
    }

    /** A membership change that is past its point of no return is resumed as an operation; see {@link Resumption}. */
    static PendingWork awaitResumption(OperationCheckpoint change) {
        return new PendingWork.Cleanup(change.kind().displayName() + " is being resumed.");
    }

    /** Returns the pending work while the local member is unknown, and so its record cannot be recognized. */
    private PendingWork awaitMember(@Nullable OperationCheckpoint running) {
        if (running == null) {
            // An earlier pass may have acted on the record alone, which is void now that the member is not listed.
            timer.disarmIfStarted();
            return new PendingWork.MemberUnknown();
        }
        MemberState state = deriveWithoutRecord(running);
        return state.awaitsStart()
                ? new PendingWork.Unfinished(state, describeStop(label(null), running))
                : new PendingWork.MemberUnknown();
    }

    private PendingWork awaitRecord(
            LocalNode node, @Nullable OperationCheckpoint running, CoordinationException readError) {
        if (running == null) {
            // Any request to stop a member will meet the same error, and fail its gates.
            return new PendingWork.None();
        }
        // The quorum may be lost for good, so this is no cleanup, which would refuse a rebuild.
        MemberState state = deriveWithoutRecord(running);
        return new PendingWork.Unfinished(
                state, state.awaitsStart() ? describeStop(node.label(), running) : Notice.of(readError.getMessage()));
    }

    /**
     * A stop that a later pass is going to revert is not reported as done, because its caller would go on to work on
     * the host or to reboot it. A rebuild checks the other members itself.
     */
    private MemberState deriveWithoutRecord(OperationCheckpoint running) {
        return running.isStopForRebuild() && running.needsExplicitStart()
                ? MemberState.STOPPED_FOR_REBUILD
                : derive(running, null);
    }

    /** Checks the postcondition of a stop that was interrupted. */
    private OperationCheckpoint revertIfStillListening(OperationCheckpoint checkpoint) {
        boolean stopping = checkpoint.storedState() == MemberState.STOPPING
                || (checkpoint.storedState() == MemberState.RESTARTING && checkpoint.phase() == Phase.STOP);
        if (stopping && readUnitState().filter(UnitState::hasEnded).isPresent() && lifecycle.mayBeListening()) {
            store.tryWrite(checkpoint.afterIneffectiveStop());
            return checkpoint.afterIneffectiveStop();
        }
        return checkpoint;
    }

    /** Ends the operation of an earlier member of this host, so that it does not apply to the current one. */
    private OperationCheckpoint abandonIfReplaced(OperationCheckpoint checkpoint, @Nullable LocalNode node) {
        boolean replaced = checkpoint.isRunning()
                && !checkpoint.plannedState().isChange()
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

    private Optional<StoredDisruption> readLocalRecord(LocalNode node) throws CoordinationException {
        return disruptionRecord.read().filter(record -> node.owns(record.disruption()));
    }

    private Optional<PendingWork> ensureStarted(OperationCheckpoint running, @Nullable LocalNode node) {
        Optional<PendingWork> notStarted = startOrHoldDown(running, label(node));
        if (notStarted.isEmpty() && node == null && lifecycle.isMemberRemoved()) {
            abandon(running.withHoldDownReason(null));
        }
        return notStarted;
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
        UnitState state = hasStartedEtcd(checkpoint) ? readUnitState().orElse(null) : null;
        if (state != null && (!state.isDown() || hasJob())) {
            // A start request would cancel an operator's stop job.
            return Optional.empty();
        }
        if (state != null && lifecycle.isStoppedExternally(state)) {
            return Optional.of(yieldToExternalStop(checkpoint, memberLabel));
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
            // With no stop left to cancel, this is a failed start like any other, which an operator's stop may end.
            Optional<UnitState> down = readStateWithoutJob().filter(UnitState::isDown);
            if (down.isEmpty()) {
                return Optional.of(START_FAILED);
            }
            MemberState derived = MemberStates.derive(checkpoint, null, down, isEndedByBoot(checkpoint));
            return Optional.of(
                    retryStart(derived, memberLabel, "The last error: " + e.getMessage() + ".", unit.spelling()));
        }
    }

    /** Takes over from an operation that has seen its start take effect, so that a stop right after its failure holds. */
    void noteStart(String operationId) {
        startedOperationId = operationId;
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

    /** Stores the stop, so that the next agent does not undo it either. */
    private PendingWork yieldToExternalStop(@Nullable OperationCheckpoint running, String memberLabel) {
        if (running != null && running.mayHaveStoppedEtcd()) {
            store.tryWrite(running.withPhase(Phase.START).afterExternalStop());
        }
        return pendingExternalStop(memberLabel);
    }

    private PendingWork pendingExternalStop(String memberLabel) {
        timer.disarm();
        return new PendingWork.Unfinished(
                MemberState.HELD_DOWN, OperationRun.externalStopNotice(memberLabel, unit.spelling()));
    }

    private PendingWork holdDown(String memberLabel, String reason) {
        timer.disarm();
        return new PendingWork.Unfinished(
                MemberState.HELD_DOWN, OperationRun.holdDownNotice(memberLabel, List.of(reason), unit.spelling()));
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
                    ? new PendingWork.Unfinished(
                            MemberState.STOPPED, notice.withNext(unit.spelling().spell(Steps.START)))
                    : new PendingWork.Unfinished(MemberState.PREPARING_CHANGE, notice);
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
            return new PendingWork.Unfinished(
                    MemberState.GUARDED_RESTART, notice.withNext(unit.spelling().spell(Steps.START)));
        }
        List<GateView> failedGates = lifecycle
                .newResumedStart(state.node(), state.running(), timer, new LoggingListener())
                .awaitHealthyWithoutStart(time.after(PASS_TIMEOUT));
        boolean verified = failedGates.isEmpty();
        if (!verified && !StartGates.isMismatch(failedGates)) {
            return new PendingWork.Unfinished(
                    MemberState.GUARDED_RESTART, notice.withDetail(Gate.summary(failedGates)));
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
        return startAndVerify(state, MemberState.STARTING);
    }

    private PendingWork keepStopped(StoredState state, MemberState stopped) {
        OperationCheckpoint stop = state.running();
        if (stop == null) {
            Disruption disruption = Objects.requireNonNull(state.disruption());
            return pendingMaintenance(
                    stopped,
                    disruption,
                    Notice.of(disruption.describe()).withNext(unit.spelling().spell(Steps.START)));
        }
        if (stop.phase() == Phase.STOP) {
            store.tryWrite(stop.withPhase(Phase.STOPPED));
        }
        Notice notice = describeStop(state.node().label(), stop);
        StoredDisruption record = state.record();
        if (record == null) {
            return new PendingWork.Unfinished(
                    stopped,
                    stop.isStopForRebuild()
                            ? notice
                            : notice.withDetail(
                                    "It has no disruption record, so the other hosts take it for a failed member."));
        }
        if (record.disruption().operation().equals(stop.operationId())
                && record.disruption().phase() != Phase.STOPPED) {
            completeRecord(record);
        } else {
            publishOwner(record, stop);
        }
        return pendingMaintenance(stopped, record.disruption(), notice);
    }

    /** Tells the other hosts whether the owner of the maintenance lives. A failure is repeated in the next pass. */
    private void publishOwner(StoredDisruption record, OperationCheckpoint stop) {
        Disruption disruption = record.disruption();
        String task = switch (owners.presenceOf(stop)) {
            case ALIVE -> MaintenanceOwners.describeTask(stop);
            case GONE -> null;
            case UNKNOWN -> disruption.ownerTask();
        };
        try {
            if (!Objects.equals(task, disruption.ownerTask())) {
                disruptionRecord.takeOver(record, disruption.withOwnerTask(task));
            }
        } catch (CoordinationException e) {
            log.warn("{}", e.getMessage());
        }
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

    private PendingWork pendingMaintenance(MemberState stopped, Disruption record, Notice notice) {
        boolean startedExternally = record.plannedState() == MemberState.STOPPED && isKnownToBeUp();
        return new PendingWork.Unfinished(
                stopped,
                startedExternally
                        ? notice.withDetail("etcd is running because it was started outside the agent.")
                        : notice);
    }

    private Notice describeStop(String memberLabel, OperationCheckpoint stop) {
        if (stop.isStopForRebuild()) {
            return Notice.of(
                    memberLabel + " has been stopped for a restore or rebuild since " + stop.startedAt() + ".");
        }
        Notice notice = stop.plannedState() != MemberState.REBOOTING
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

    /** An inactive unit may still have a stop job, which waits for the units that depend on it. */
    private boolean hasJob() {
        try {
            return unit.hasJob();
        } catch (UnitException e) {
            log.warn("{}", e.getMessage());
            return false;
        }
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

    private PendingWork startAndVerify(StoredState stored, MemberState state)
            throws OperationStoreException, InterruptedException {
        timer.ensureStarted();
        List<GateView> failedGates = awaitHealthy(stored, /* onlyIfCrashed= */ hasStartedEtcd(stored.running()));
        if (isFinal(failedGates)) {
            return completeVerification(stored, failedGates);
        }
        if (hasStartedEtcd(stored.running()) && lifecycle.isStoppedExternally()) {
            return yieldToExternalStop(stored.running(), stored.node().label());
        }
        return retryStart(state, stored.node().label(), Gate.summary(failedGates), unit.spelling());
    }

    /** Names no cause, which would outlast its repair. The health report has the current one. */
    static PendingWork retryStart(MemberState state, String memberLabel, String obstacle, Spelling spelling) {
        return new PendingWork.Unfinished(
                state,
                Notice.of(memberLabel + " is not healthy yet. The agent retries a failed start by itself.")
                        .withDetail(obstacle)
                        .withNext(spelling.spell(Steps.AWAIT_AGENT))
                        .withNext(spelling.spell(Steps.KEEP_DOWN)));
    }

    /** Keeps the record until the member is healthy, because etcd goes on defragmenting after a crash of the agent. */
    private PendingWork awaitDefragmentation(StoredState stored) throws OperationStoreException, InterruptedException {
        List<GateView> failedGates = awaitHealthy(stored, /* onlyIfCrashed= */ true);
        if (isFinal(failedGates)) {
            return completeVerification(stored, failedGates);
        }
        String label = stored.node().label();
        if (lifecycle.isStoppedExternally()) {
            return pendingExternalStop(label);
        }
        return new PendingWork.Unfinished(
                MemberState.DEFRAGMENTING,
                Notice.of(label + " has been unhealthy since its defragmentation began (operation "
                                + Objects.requireNonNull(stored.disruption()).operation() + ").")
                        .withDetail(Gate.summary(failedGates))
                        .withDetail("The disruption record is kept until the member is healthy."));
    }

    /** Starts etcd as needed, and returns the start gates that still fail at the end of this pass. */
    private List<GateView> awaitHealthy(StoredState stored, boolean onlyIfCrashed) throws InterruptedException {
        MemberStart start = lifecycle.newResumedStart(stored.node(), stored.running(), timer, new LoggingListener());
        OperationCheckpoint running = stored.running();
        if (running != null) {
            start.yieldToStop(lifecycle::isStoppedExternally, running::isPreviousInvocation);
        }
        Deadline deadline = time.after(PASS_TIMEOUT);
        // The request may be an operator's stop, which further attempts would defy.
        start.endWaitIf(hasWaitingRequest);
        List<GateView> failedGates =
                onlyIfCrashed ? start.awaitHealthy(deadline) : start.startAndAwaitHealthy(deadline);
        if (start.hasAttemptedStart() || start.wasStoppedExternally()) {
            startedOperationId = running != null && start.hasSeenRunning() ? running.operationId() : null;
        }
        return failedGates;
    }

    /** Returns whether more waiting would change nothing. */
    private static boolean isFinal(List<GateView> failedGates) {
        return failedGates.isEmpty() || StartGates.isMismatch(failedGates);
    }

    private PendingWork completeVerification(StoredState stored, List<GateView> failedGates)
            throws OperationStoreException {
        if (!failedGates.isEmpty()) {
            log.error("{} is up but failed its verification: {}", stored.node().label(), Gate.summary(failedGates));
        }
        return complete(stored, failedGates.isEmpty());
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
            OperationOutcome outcome = running.outcomeAfterInterruption(
                    verified, isEndedByBoot(running), readUnitState().flatMap(UnitState::invocationId));
            store.write(
                    outcome == OperationOutcome.COMPLETED
                            ? running.withPhase(Phase.CLEANUP).end(OperationState.SUCCEEDED, outcome)
                            : running.end(OperationState.FAILED, outcome));
        }
        return new PendingWork.None();
    }

    /** Asks for the boot only where it matters, because that takes a call to systemd. */
    private boolean isEndedByBoot(OperationCheckpoint checkpoint) {
        return checkpoint.isRunning()
                && checkpoint.plannedState().endsWithBoot()
                && bootIdSource.hasRebootedSince(checkpoint.bootId());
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
            StoredState stored = new StoredState(node, null, record);
            if (record.disruption().plannedState() == MemberState.DEFRAGMENTING) {
                awaitDefragmentation(stored);
            } else if (startIfSafe(record.disruption().operation())) {
                startAndVerify(stored, MemberState.STARTING);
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
