package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.coordination.PhaseRules;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.member.RescueTimerRenewal;
import io.etcdagent.daemon.operation.member.UnsafeStartException;
import io.etcdagent.daemon.operation.state.JoinPlan;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The state of one running operation. Progress is recorded in three places: the checkpoint on the local disk, the
 * disruption record in etcd (if there is one), and the events for subscribers.
 *
 * <p>Confined to the worker thread of {@code Operations}, except for {@link #cancel}.
 */
public final class OperationRun {

    private static final Logger log = LoggerFactory.getLogger(OperationRun.class);

    private static final Duration HEARTBEAT_INTERVAL = Duration.ofSeconds(1);

    /** Whether the operation can still be canceled, which it can until it is committed. Both transitions are final. */
    private enum Stage {
        CANCELABLE,
        CANCELED,
        COMMITTED
    }

    /** A slow call that enforces its own timeout. */
    public interface BlockingCall<X extends Exception> {
        void run() throws X;
    }

    /** Removes the resources that an operation created. */
    public interface CleanupAction {
        void run() throws UnitException, CoordinationException;
    }

    private final OperationRequest request;
    private final Duration gateTimeout;
    private final OperationEvents events;
    private final EtcdUnit unit;
    private final DisruptionRecord disruptionRecord;
    private final OperationStore store;
    private final Time time;
    private final RescueTimerRenewal timerRenewal;
    private final AtomicReference<Stage> stage;
    private final Time.Signal cancelSignal;
    private volatile Runnable cancelCallback = () -> {};

    /** Records what works. Null once it has run. */
    private @Nullable Runnable beforeFirstChange;

    private LocalNode node;
    private OperationCheckpoint checkpoint;

    /** The unfinished previous operation, if any. Loaded when the first phase starts. */
    private @Nullable OperationCheckpoint previous;

    private boolean previousLoaded;

    /** The record of this operation or, until {@link #takeOverRecord}, of a previous operation on this member. */
    private @Nullable StoredDisruption record;

    private boolean recordWriteAttempted;
    private boolean etcdSeenRunning;

    /**
     * Creates a run without starting it.
     *
     * @param checkpoint the checkpoint of a new operation, or of a committed membership change that is being resumed
     * @param gateTimeout how long to wait for failing gates before the operation is refused
     */
    public OperationRun(
            OperationCheckpoint checkpoint,
            OperationRequest request,
            Duration gateTimeout,
            LocalNode node,
            OperationEvents events,
            EtcdUnit unit,
            Coordination coordination,
            Time time) {
        this.checkpoint = checkpoint;
        this.request = request;
        this.gateTimeout = gateTimeout;
        this.node = node;
        this.events = events;
        this.unit = unit;
        this.disruptionRecord = coordination.record();
        this.store = coordination.store();
        this.time = time;
        this.timerRenewal = new RescueTimerRenewal(unit, time);
        // Canceling a start would leave the member down.
        boolean committed = request.dryRun() || isStart() || checkpoint.isCommittedMembershipChange();
        this.stage = new AtomicReference<>(committed ? Stage.COMMITTED : Stage.CANCELABLE);
        this.cancelSignal = time.signal();
        if (checkpoint.isCommittedMembershipChange()) {
            // The store already holds this operation, and a rebuild may still be undone.
            previous = checkpoint.previous();
            previousLoaded = true;
            // An undo must remove the record of the interrupted attempt. Replacements remove their own record.
            recordWriteAttempted = !checkpoint.isCommittedReplacement();
        }
    }

    /** Returns whether the operation ends a maintenance. */
    boolean isStart() {
        return checkpoint.plannedState() == MemberState.STARTING;
    }

    /** Returns the current time truncated to seconds, for messages and file names. */
    public static Instant nowInSeconds(Time time) {
        return time.now().truncatedTo(ChronoUnit.SECONDS);
    }

    public String id() {
        return checkpoint.operationId();
    }

    public OperationRequest request() {
        return request;
    }

    Duration gateTimeout() {
        return gateTimeout;
    }

    public Time time() {
        return time;
    }

    public LocalNode node() {
        return node;
    }

    public OperationEvents events() {
        return events;
    }

    public void reportProgress(String message) {
        events.reportProgress(message);
    }

    public RescueTimerRenewal timerRenewal() {
        return timerRenewal;
    }

    public OperationCheckpoint checkpoint() {
        return checkpoint;
    }

    /** Changes the checkpoint in memory. The change is saved with the next phase. */
    public void updateCheckpoint(UnaryOperator<OperationCheckpoint> change) {
        checkpoint = change.apply(checkpoint);
    }

    // Cancellation

    /**
     * Cancels the operation. May be called from any thread.
     *
     * @return false if the operation is already committed
     */
    public boolean cancel() {
        boolean canceled = stage.compareAndSet(Stage.CANCELABLE, Stage.CANCELED) || isCanceled();
        if (canceled) {
            cancelSignal.raise();
            cancelCallback.run();
        }
        return canceled;
    }

    void onCancel(Runnable callback) {
        cancelCallback = callback;
    }

    boolean isCanceled() {
        return stage.get() == Stage.CANCELED;
    }

    /** Passes the point of no return, unless the operation was canceled. */
    public void commit() throws OperationAbortedException {
        if (!stage.compareAndSet(Stage.CANCELABLE, Stage.COMMITTED) && isCanceled()) {
            throw OperationAbortedException.canceled();
        }
    }

    // Waiting

    /** Records a heartbeat and sleeps. Returns early if the operation is canceled. */
    public void sleep(Duration duration) throws InterruptedException {
        events.recordHeartbeat();
        cancelSignal.await(duration);
    }

    /** Returns a poller that waits with {@link #sleep}. */
    public Poller poller(Duration interval) {
        return Poller.of(this::sleep, interval);
    }

    /** Runs the call on a new thread, while this thread records heartbeats and renews the rescue timer. */
    public <X extends Exception> void callWithHeartbeat(String threadName, BlockingCall<X> call)
            throws X, InterruptedException {
        callWithHeartbeat(threadName, call, () -> false);
    }

    /** Like the method above, but interrupts the call once the condition holds, and then waits for it to end. */
    public <X extends Exception> void callWithHeartbeat(String threadName, BlockingCall<X> call, BooleanSupplier abort)
            throws X, InterruptedException {
        Time.Signal completion = time.signal();
        FutureTask<Void> task =
                new FutureTask<>(() -> {
                    call.run();
                    return null;
                }) {
                    @Override
                    protected void done() {
                        completion.raise();
                    }
                };
        Time.Worker worker = time.start(threadName, task);
        while (!task.isDone()) {
            completion.await(HEARTBEAT_INTERVAL);
            events.recordHeartbeat();
            timerRenewal.renewIfDue();
            if (abort.getAsBoolean()) {
                worker.interrupt();
            }
        }
        try {
            task.get();
        } catch (ExecutionException e) {
            Throwable cause = e.getCause();
            if (cause == null || cause instanceof RuntimeException || cause instanceof Error) {
                throw new IllegalStateException("Unexpected error in thread " + threadName, cause);
            }
            @SuppressWarnings("unchecked") // X is the only checked exception of the call.
            X checkedCause = (X) cause;
            throw checkedCause;
        }
    }

    // Phases

    /** Sets the action that records what works, for the comparison at the end. */
    public void onFirstChange(Runnable action) {
        beforeFirstChange = action;
    }

    /**
     * Records what works, unless that has been done. Each phase after the gates calls this, so that a refused request
     * measures nothing, and a wait for the lock cannot outdate the result.
     */
    public void recordWhatWorks() {
        Runnable action = beforeFirstChange;
        beforeFirstChange = null;
        if (action != null) {
            action.run();
        }
    }

    /** Enters a phase before the point of no return. Aborts the operation if the phase cannot be recorded. */
    public void enterPhase(Phase phase, String message) throws OperationAbortedException {
        if (isCanceled()) {
            throw OperationAbortedException.canceled();
        }
        if (phase != Phase.QUEUE && phase != Phase.CHECK) {
            recordWhatWorks();
        }
        if (request.kind().createsNewMember() && !PhaseRules.isAfterStop(phase)) {
            // Unlike a restart, a replacement can start while etcd is down, and an undo must then leave it down.
            checkpoint = checkpoint.withBaseline(checkpoint.baselineOrNone().withUnit(readUnitState()));
        }
        checkpoint = checkpoint.withPhase(phase);
        try {
            store.write(checkpointWithPrevious());
            if (record != null && isOwned(record)) {
                record = disruptionRecord.advance(record, phase);
            }
        } catch (OperationStoreException | CoordinationException e) {
            throw OperationAbortedException.failed(e);
        }
        events.enterPhase(phase, message);
    }

    private OperationCheckpoint checkpointWithPrevious() throws OperationStoreException {
        if (!previousLoaded) {
            previous = store.read().flatMap(OperationCheckpoint::findUnfinished).orElse(null);
            previousLoaded = true;
        }
        return checkpoint.withPrevious(previous);
    }

    /** Enters a phase after the point of no return, even if the checkpoint cannot be written. */
    public void advance(Phase phase, String message) {
        checkpoint = checkpoint.withPhase(phase);
        store.tryWrite(checkpoint);
        advanceRecord(phase);
        events.enterPhase(phase, message);
    }

    /**
     * Like {@link #advance}, but fails if the checkpoint cannot be written. Use this method for phases that must be
     * persisted for the operation to resume safely after an agent restart.
     */
    public void advanceDurably(Phase phase, String message) throws OperationStoreException {
        store.write(checkpoint.withPhase(phase));
        checkpoint = checkpoint.withPhase(phase);
        advanceRecord(phase);
        events.enterPhase(phase, message);
    }

    private void advanceRecord(Phase phase) {
        if (record == null || !isOwned(record)) {
            return;
        }
        try {
            // Read the record again, because the previous write may have succeeded although its response was lost.
            record = disruptionRecord.advance(disruptionRecord.reread(record), phase);
        } catch (CoordinationException e) {
            log.warn(
                    "Cannot write phase {} to the disruption record, continuing: {}", phase.wireName(), e.getMessage());
        }
    }

    /** Records the invocation of etcd that is to be stopped. It is saved with the next phase. */
    public void recordInvocationId() throws OperationAbortedException {
        checkpoint = checkpoint.withPreviousInvocationId(
                readUnitState().invocationId().orElse(null));
    }

    /** Returns the state of the unit, and aborts the operation if that is unreadable. */
    public UnitState readUnitState() throws OperationAbortedException {
        try {
            return unit.state();
        } catch (UnitException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    /** Records the members and the commit index that the verification expects. They are saved with the next phase. */
    public void recordBaseline(ClusterView cluster) {
        checkpoint = checkpoint.withBaseline(checkpoint.baselineOrNone().withCluster(cluster));
    }

    /** Like {@link #recordBaseline}, for a start. The preceding stop may have recorded a higher commit index. */
    public void inheritBaseline(ClusterView cluster) {
        findUnfinishedPredecessor().ifPresent(stop -> checkpoint = checkpoint.withBaseline(stop.baselineOrNone()));
        recordBaseline(cluster);
    }

    /** Returns the unfinished operation in this cluster whose checkpoint this one is about to replace. */
    public Optional<OperationCheckpoint> findUnfinishedPredecessor() {
        try {
            return store.read()
                    .filter(stored -> stored.isRunning() && stored.clusterId().equals(checkpoint.clusterId()));
        } catch (OperationStoreException e) {
            log.warn("{}", e.getMessage());
            return Optional.empty();
        }
    }

    /** Ends the operation with etcd down, because starting it is unsafe. The disruption record is kept. */
    OperationResult holdDown(UnsafeStartException cause, List<String> priorFailures, Spelling spelling) {
        checkpoint = checkpoint.withPhase(Phase.START).withHoldDownReason(cause.getMessage());
        store.tryWrite(checkpoint);
        timerRenewal.disarm();
        advanceRecord(Phase.START);
        return OperationResult.unfinished(holdDownNotice(node.label(), priorFailures, spelling))
                .withGates(List.of(cause.gate()));
    }

    void setEtcdSeenRunning(boolean seen) {
        etcdSeenRunning = seen;
    }

    /** Returns whether the operation's last start has taken effect, so that an inactive unit shows a stop by somebody else. */
    public boolean hasSeenEtcdRunning() {
        return etcdSeenRunning;
    }

    /** Ends the operation with etcd down, because another program has stopped it. The disruption record is kept. */
    OperationResult yieldToExternalStop(Spelling spelling) {
        checkpoint = checkpoint.afterExternalStop();
        store.tryWrite(checkpoint);
        timerRenewal.disarm();
        return OperationResult.unfinished(externalStopNotice(node.label(), spelling));
    }

    public static Notice externalStopNotice(String memberLabel, Spelling spelling) {
        return Notice.of(memberLabel + " was stopped externally before it became healthy.")
                .withDetail("No other member can be stopped until this one is started.")
                .withNext(spelling.spell(Steps.START));
    }

    public static Notice holdDownNotice(String memberLabel, List<String> causes, Spelling spelling) {
        return Notice.of(memberLabel + " was left stopped because it is unsafe to start.")
                .withDetails(causes)
                .withDetail("No other member can be stopped until this one is started.")
                .withNext(spelling.spell(Steps.START.withPurpose("After fixing the cause")));
    }

    // The disruption record

    /** Creates the disruption record, provided that the lock is held and no record exists. */
    void writeRecord(RestartLock.LockKey lockKey) throws CoordinationException {
        recordWriteAttempted = true;
        record = disruptionRecord.create(lockKey, disruption());
    }

    /** Describes this operation for other agents, in the disruption record and in the lock queue. */
    Disruption disruption() {
        return new Disruption(
                id(),
                checkpoint.recordedKind(),
                node.cluster().hex(),
                node.member().hex(),
                node.memberName(),
                node.host(),
                checkpoint.phase(),
                checkpoint.reason(),
                checkpoint.requestedBy(),
                nowInSeconds(time).toString(),
                null);
    }

    /**
     * Loads the disruption record of the local member, or of the dead member that a join replaces. The record of
     * another operation is left unchanged until {@link #takeOverRecord}, so that it is preserved if this operation is
     * aborted before the takeover.
     */
    public Optional<Disruption> findRecord() throws CoordinationException {
        record = disruptionRecord
                .read()
                .filter(stored -> isOwned(stored) || isForReplacedMember(stored.disruption()))
                .orElse(null);
        return Optional.ofNullable(record).map(StoredDisruption::disruption);
    }

    /**
     * Returns whether an earlier operation holds the disruption record for a stop of the local member. A reboot lock
     * record that has no checkpoint is ignored, because crash recovery would remove it.
     */
    public boolean isRecordHeldForStop() throws CoordinationException, OperationStoreException {
        Disruption held =
                disruptionRecord.read().map(StoredDisruption::disruption).orElse(null);
        if (held == null || !node.owns(held) || held.phase() != Phase.STOPPED) {
            return false;
        }
        OperationCheckpoint unfinished =
                store.read().filter(OperationCheckpoint::isRunning).orElse(null);
        return unfinished == null ? held.isKeepingMemberDown() : unfinished.needsExplicitStart();
    }

    private boolean isForReplacedMember(Disruption disruption) {
        String memberId = disruption.memberId();
        JoinPlan join = checkpoint.join();
        if ((request.kind() == OperationKind.RECOVER || join != null) && node.isOriginOf(disruption)) {
            return true;
        }
        // After a switch to another cluster, the node has a different member ID than the checkpoint.
        return join == null
                ? memberId.equals(checkpoint.memberId()) || node.owns(disruption)
                : join.deadMember()
                        .filter(member -> member.id().equals(memberId))
                        .isPresent();
    }

    public void takeOverRecord() throws CoordinationException {
        if (record != null && !isOwned(record)) {
            record = disruptionRecord.takeOver(record, disruption());
        }
    }

    /**
     * Switches to the member that replaces the old one, and updates the record to show other agents which member is
     * joining. If the update fails, the record still identifies this operation.
     */
    public void switchToMember(MemberId newMember) {
        setMember(newMember);
        if (record == null) {
            return;
        }
        try {
            record = disruptionRecord.takeOver(disruptionRecord.reread(record), disruption());
        } catch (CoordinationException e) {
            log.warn("Cannot write the new member ID to the disruption record: {}", e.getMessage());
        }
    }

    public void setMember(MemberId newMember) {
        setMember(node.cluster(), newMember);
    }

    public void setMember(ClusterId newCluster, MemberId newMember) {
        node = new LocalNode(newCluster, newMember, node.memberName(), node.host());
    }

    /** Removes the record that this operation owns, even if the response to its creation was lost. */
    public void removeRecord() throws CoordinationException {
        StoredDisruption ownedRecord = record != null && isOwned(record)
                ? record
                : disruptionRecord.read().filter(this::isOwned).orElse(null);
        if (ownedRecord != null) {
            disruptionRecord.clear(ownedRecord.token());
        }
    }

    /**
     * Returns whether the member was already down or stopped for maintenance when this operation started. If so, it
     * must not be started by an undo or by the rescue timer.
     */
    public boolean mustStayStopped() {
        return checkpoint.baselineOrNone().unitDown()
                || (previous != null && previous.keepsMemberDown())
                || (record != null && record.disruption().isKeepingMemberDown());
    }

    /** Returns whether this operation owns the record: it wrote it, or is a start of the member that it names. */
    private boolean isOwned(StoredDisruption stored) {
        return stored.disruption().operation().equals(id()) || (isStart() && node.owns(stored.disruption()));
    }

    // Completion

    /**
     * Undoes an aborted operation, and defers any steps that fail to {@code CrashRecovery}. Must be called before
     * {@link SafeStop#releaseLock}, or the next lock holder would find a stale disruption record.
     */
    public OperationResult undo(OperationAbortedException abort) {
        timerRenewal.disarmIfStarted();
        OperationResult result = abort.toResult(request.kind());
        if (recordWriteAttempted) {
            try {
                removeRecord();
            } catch (CoordinationException e) {
                result = result.withPendingCleanup(
                        "The disruption record could not be removed, and the agent will retry: " + e.getMessage());
            }
        }
        try {
            // An operation that is refused before its first phase has written no checkpoint.
            if (previousLoaded) {
                store.write(checkpointWithPrevious().afterUndo(result.state()));
            }
        } catch (OperationStoreException e) {
            result = result.withPendingCleanup(e.getMessage());
        }
        return result;
    }

    /**
     * Ends an operation that has already cleaned up after a failure. If the checkpoint cannot be written, the operation
     * is resumed later.
     */
    public OperationResult fail(Notice notice) {
        checkpoint = checkpoint.end(OperationState.FAILED, OperationOutcome.UNKNOWN);
        store.tryWrite(checkpoint);
        return OperationResult.of(OperationState.FAILED, notice);
    }

    /**
     * Cleans up and completes the operation. If the cleanup fails, the checkpoint remains in the running state and
     * {@code CrashRecovery} retries.
     *
     * @param result the result if the cleanup succeeds
     */
    public OperationResult finish(String message, CleanupAction cleanup, OperationResult result) {
        checkpoint = checkpoint.withPhase(Phase.CLEANUP);
        store.tryWrite(checkpoint);
        // The record is not advanced, because it is about to be removed.
        events.enterPhase(Phase.CLEANUP, message);
        try {
            cleanup.run();
        } catch (UnitException | CoordinationException e) {
            return result.withPendingCleanup("Cleanup failed, and the agent will retry: " + e.getMessage());
        }
        checkpoint = checkpoint.end(result.state(), outcomeOf(result));
        store.tryWrite(checkpoint);
        return result;
    }

    private OperationOutcome outcomeOf(OperationResult result) {
        if (result.state() == OperationState.SUCCEEDED) {
            return OperationOutcome.COMPLETED;
        }
        if (!result.gates().isEmpty()) {
            return OperationOutcome.FAILED_VERIFICATION;
        }
        return checkpoint.hasStoppedForRestart() ? OperationOutcome.RESTARTED : OperationOutcome.UNKNOWN;
    }
}
