package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.time.Poller;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One running operation. Its progress is kept in three places: in the journal on this disk, in the disruption record in
 * etcd if there is one, and in the events for its followers.
 *
 * <p>Used only by the operations' thread, except for {@link #cancel}.
 */
public final class OperationRun {

    private static final Logger log = LoggerFactory.getLogger(OperationRun.class);

    private static final Duration BEAT_EVERY = Duration.ofSeconds(1);

    /** An operation can be cancelled until it is committed. Neither can be taken back. */
    private enum Stage {
        CANCELLABLE,
        CANCELLED,
        COMMITTED
    }

    /** A call that may take long and has its own deadline. */
    public interface BlockingCall<X extends Exception> {
        void run() throws X;
    }

    /** Removes what an operation has set up. */
    public interface CleanupAction {
        void run() throws UnitException, CoordinationException;
    }

    private final OperationRequest request;
    private final Duration gateTimeout;
    private final Dependencies deps;
    private final OperationEvents events;
    private final RescueTimerRenewal timerRenewal;
    private final AtomicReference<Stage> stage;
    private final Time.Signal cancelled;
    private volatile Runnable cancelCallback = () -> {};

    private LocalNode node;
    private OperationCheckpoint checkpoint;

    /** The unfinished earlier operation in the journal, if there is one; read when the first phase begins. */
    private Optional<OperationCheckpoint> earlier = Optional.empty();

    private boolean earlierKnown;

    /**
     * This operation's own record, or that of an earlier one on this member, which stays as it is until
     * {@link #takeOverRecord}.
     */
    private Optional<DisruptionRecord.StoredDisruption> record = Optional.empty();

    /** Whether this operation has tried to write a record of its own. */
    private boolean recordTried;

    /**
     * Does nothing yet.
     *
     * @param checkpoint the entry of a new operation, or of one that an earlier process of this agent left past its point of
     *     no return
     * @param gateTimeout how long to wait for a closed gate before the request is refused
     */
    OperationRun(
            OperationCheckpoint checkpoint,
            OperationRequest request,
            Duration gateTimeout,
            LocalNode node,
            OperationEvents events,
            Dependencies deps) {
        this.request = request;
        this.gateTimeout = gateTimeout;
        this.deps = deps;
        this.events = events;
        this.timerRenewal = new RescueTimerRenewal(deps.unit(), deps.time());
        // If a start could be cancelled, its member would stay down.
        boolean onlyForward =
                request.dryRun() || request.kind() == OperationKind.START || checkpoint.isCommittedReplacement();
        this.stage = new AtomicReference<>(onlyForward ? Stage.COMMITTED : Stage.CANCELLABLE);
        this.cancelled = deps.time().signal();
        this.node = node;
        this.checkpoint = checkpoint;
        if (checkpoint.isCommittedReplacement()) {
            // The journal holds this very operation, which a rebuild may still undo.
            earlier = Optional.ofNullable(checkpoint.previous());
            earlierKnown = true;
        }
    }

    /** The current time in whole seconds, for messages and for file names. */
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

    /** The phrase for an operation that ends before its point of no return. */
    public String nothingDone() {
        return request.kind().nothingDone();
    }

    public Dependencies deps() {
        return deps;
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

    // ---- cancelled or committed ----

    /**
     * Cancels the operation; false if it is too late, or if it can never be cancelled. May be called from any thread.
     */
    boolean cancel() {
        boolean done = stage.compareAndSet(Stage.CANCELLABLE, Stage.CANCELLED) || isCanceled();
        if (done) {
            cancelled.raise();
            cancelCallback.run();
        }
        return done;
    }

    void onCancel(Runnable wake) {
        cancelCallback = wake;
    }

    boolean isCanceled() {
        return stage.get() == Stage.CANCELLED;
    }

    /** Passes the point of no return, unless the operation was cancelled before. */
    public void commit() throws OperationAbortedException {
        if (!stage.compareAndSet(Stage.CANCELLABLE, Stage.COMMITTED) && isCanceled()) {
            throw OperationAbortedException.canceled();
        }
    }

    // ---- waiting ----

    /** Waits before the next look; returns at once if the operation is cancelled. */
    public void sleep(Duration duration) throws InterruptedException {
        events.recordHeartbeat();
        cancelled.await(duration);
    }

    /** Returns a poller that reports progress between attempts, and stops sleeping if the operation is canceled. */
    public Poller poller(Duration interval) {
        return Poller.of(this::sleep, interval);
    }

    /**
     * Makes the call on a separate thread. Meanwhile this thread gives signs of life and keeps the rescue timer from
     * elapsing.
     *
     * @param what the thread's name
     */
    public <X extends Exception> void callWithHeartbeat(String what, BlockingCall<X> call)
            throws X, InterruptedException {
        Time.Signal over = deps.time().signal();
        FutureTask<Void> task =
                new FutureTask<>(() -> {
                    call.run();
                    return null;
                }) {
                    @Override
                    protected void done() {
                        over.raise();
                    }
                };
        deps.time().start(what, task);
        while (!task.isDone()) {
            over.await(BEAT_EVERY);
            events.recordHeartbeat();
            timerRenewal.renewIfDue();
        }
        try {
            task.get();
        } catch (ExecutionException e) {
            Throwable cause = e.getCause();
            if (cause == null || cause instanceof RuntimeException || cause instanceof Error) {
                throw new IllegalStateException("the call to " + what + " had an internal error", cause);
            }
            @SuppressWarnings("unchecked") // it throws nothing else
            X expected = (X) cause;
            throw expected;
        }
    }

    // ---- phases ----

    /** Begins a phase before the point of no return. If the journal cannot be written, the operation ends. */
    public void enterPhase(Phase phase, String message) throws OperationAbortedException {
        if (isCanceled()) {
            throw OperationAbortedException.canceled();
        }
        if (request.kind().createsNewMember() && !PhaseRules.isAfterStop(phase)) {
            // Unlike a restart, these begin on a member that may be down, and must leave it so if they are undone.
            checkpoint = checkpoint.withBaseline(checkpoint.baselineOrNone().withUnit(unitState()));
        }
        checkpoint = checkpoint.withPhase(phase);
        try {
            deps.journal().write(withEarlier());
            if (ownRecord().isPresent()) {
                record = Optional.of(deps.record().advance(record.get(), phase));
            }
        } catch (OperationStoreException | CoordinationException e) {
            throw OperationAbortedException.failed(e);
        }
        events.enterPhase(phase, message);
    }

    private OperationCheckpoint withEarlier() throws OperationStoreException {
        if (!earlierKnown) {
            earlier = deps.journal().read().flatMap(OperationCheckpoint::findUnfinished);
            earlierKnown = true;
        }
        return checkpoint.withPrevious(earlier);
    }

    /** Begins a phase after the point of no return, even if the journal cannot be written. */
    public void advance(Phase phase, String message) {
        checkpoint = checkpoint.withPhase(phase);
        deps.journal().tryWrite(checkpoint);
        advanceRecord(phase);
        events.enterPhase(phase, message);
    }

    /**
     * Begins a phase after the point of no return, but only once it is in the journal: without that, a restarted agent
     * would do the wrong thing.
     */
    public void advanceDurably(Phase phase, String message) throws OperationStoreException {
        deps.journal().write(checkpoint.withPhase(phase));
        checkpoint = checkpoint.withPhase(phase);
        advanceRecord(phase);
        events.enterPhase(phase, message);
    }

    private void advanceRecord(Phase phase) {
        if (ownRecord().isEmpty()) {
            return;
        }
        try {
            // Read again first, because the last write may have been made although its answer was lost.
            record = Optional.of(deps.record().advance(deps.record().reread(record.get()), phase));
        } catch (CoordinationException e) {
            log.warn("phase {} could not be recorded in etcd; continuing: {}", phase.wireName(), e.getMessage());
        }
    }

    /** Remembers which run of etcd is to be stopped; saved with the next phase. */
    public void recordInvocationId() throws OperationAbortedException {
        checkpoint = checkpoint.withPreviousInvocationId(unitState().invocationId());
    }

    private UnitState unitState() throws OperationAbortedException {
        try {
            return deps.unit().state();
        } catch (UnitException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    /** Records the members and the commit index that the verification must find again; saved with the next phase. */
    void recordBaseline(ClusterView cluster) {
        checkpoint = checkpoint.withBaseline(checkpoint.baselineOrNone().withCluster(cluster));
    }

    /** Like {@link #recordBaseline}, for a start: the stop that it ends may have seen a higher commit index. */
    void inheritBaseline(ClusterView cluster) {
        try {
            deps.journal()
                    .read()
                    .filter(stop -> stop.isRunning() && stop.clusterId().equals(checkpoint.clusterId()))
                    .ifPresent(stop -> checkpoint = checkpoint.withBaseline(stop.baselineOrNone()));
        } catch (OperationStoreException e) {
            log.warn("{}", e.getMessage());
        }
        recordBaseline(cluster);
    }

    /** Ends the operation with etcd down, because its start would do harm. The record stays. */
    OperationResult holdDown(HarmfulStartException cause, String problem) {
        checkpoint = checkpoint.withPhase(Phase.START).withHoldDownReason(cause.getMessage());
        deps.journal().tryWrite(checkpoint);
        timerRenewal.disarm();
        advanceRecord(Phase.START);
        return OperationResult.unfinished(Notice.of(
                        (problem.isEmpty() ? "" : problem + "; ") + heldDownMessage(node.label(), cause.getMessage())))
                .withGates(List.of(cause.gate()));
    }

    static String heldDownMessage(String member, String cause) {
        return member + " was not started and stays down, and no other member is stopped meanwhile. " + cause
                + ". Once it can start, run: etcd-agentctl start";
    }

    // ---- the disruption record ----

    /** Writes the disruption record, under the lock and only if there is none. */
    void writeRecord(RestartLock.LockKey place) throws CoordinationException {
        recordTried = true;
        record = Optional.of(deps.record().create(place, disruption()));
    }

    /** What other agents see of this operation, in the disruption record and in the queue for the restart lock. */
    Disruption disruption() {
        return new Disruption(
                id(),
                checkpoint.kind(),
                node.cluster().hex(),
                node.member().hex(),
                node.memberName(),
                node.host(),
                checkpoint.phase(),
                checkpoint.reason(),
                checkpoint.requestedBy(),
                nowInSeconds(deps.time()).toString());
    }

    /**
     * Finds the record of this member and continues under it. A record of another operation stays as it is until
     * {@link #takeOverRecord}, so that it is not lost if this operation ends before that.
     */
    public Optional<Disruption> findRecord() throws CoordinationException {
        record = deps.record()
                .read()
                .filter(standing ->
                        isOurs(standing) || standing.disruption().memberId().equals(checkpoint.memberId()));
        return record.map(DisruptionRecord.StoredDisruption::disruption);
    }

    public void takeOverRecord() throws CoordinationException {
        if (record.isPresent() && ownRecord().isEmpty()) {
            record = Optional.of(deps.record().takeOver(record.get(), disruption()));
        }
    }

    /**
     * Notes that this node has another member from now on. Updates the record, so that the other agents see who is
     * joining. If that fails, the record still names this operation.
     */
    public void switchToMember(MemberId newMember) {
        setMember(newMember);
        try {
            if (record.isPresent()) {
                record = Optional.of(deps.record().takeOver(deps.record().reread(record.get()), disruption()));
            }
        } catch (CoordinationException e) {
            log.warn("the disruption record still names the member that was replaced: {}", e.getMessage());
        }
    }

    public void setMember(MemberId newMember) {
        setMember(node.cluster(), newMember);
    }

    public void setMember(ClusterId newCluster, MemberId newMember) {
        node = new LocalNode(newCluster, newMember, node.memberName(), node.host());
    }

    /**
     * Removes the record of this operation, even if the answer to the write was lost. A start removes any record of
     * this member.
     */
    public void removeRecord() throws CoordinationException {
        Optional<DisruptionRecord.StoredDisruption> ours = ownRecord();
        if (ours.isEmpty()) {
            ours = deps.record().read().filter(this::isOurs);
        }
        if (ours.isPresent()) {
            deps.record().clear(ours.get().token());
        }
    }

    /**
     * Whether the member was down when this operation began, or an explicit stop kept it down according to the journal
     * or to the record. Then neither an undo nor the rescue timer may start it.
     */
    public boolean wasKeptDown() {
        return checkpoint.baselineOrNone().unitDown()
                || earlier.filter(OperationCheckpoint::keepsMemberDown).isPresent()
                || record.map(DisruptionRecord.StoredDisruption::disruption)
                        .filter(Disruption::keepsMemberDown)
                        .isPresent();
    }

    private Optional<DisruptionRecord.StoredDisruption> ownRecord() {
        return record.filter(this::isOurs);
    }

    private boolean isOurs(DisruptionRecord.StoredDisruption standing) {
        return standing.disruption().operation().equals(id())
                || (request.kind() == OperationKind.START && node.owns(standing.disruption()));
    }

    // ---- the end ----

    /**
     * Ends the operation before it has changed anything. What cannot be undone now is left to {@link CrashRecovery}.
     * Must be called before {@link SafeStop#releaseLock}, or the next operation in the queue finds the record of one
     * that has ended.
     */
    public OperationResult undo(OperationAbortedException reason) {
        timerRenewal.disarmIfStarted();
        OperationResult result = reason.toResult(request.kind());
        if (recordTried) {
            try {
                removeRecord();
            } catch (CoordinationException e) {
                result = result.withPendingCleanup(
                        "the disruption record could not be removed yet; this agent keeps trying: " + e.getMessage());
            }
        }
        try {
            deps.journal().write(withEarlier().afterUndo(result.state()));
        } catch (OperationStoreException e) {
            result = result.withPendingCleanup(e.getMessage());
        }
        return result;
    }

    /**
     * Ends the operation once its member is healthy, and removes what it has set up. The journal says that it has ended
     * only when everything is removed; else {@link CrashRecovery} does the rest.
     *
     * @param result how it ends if all can be removed
     */
    public OperationResult finish(String message, CleanupAction cleanUp, OperationResult result) {
        checkpoint = checkpoint.withPhase(Phase.CLEANUP);
        deps.journal().tryWrite(checkpoint);
        // The record is not updated, because it is removed now.
        events.enterPhase(Phase.CLEANUP, message);
        try {
            cleanUp.run();
        } catch (UnitException | CoordinationException e) {
            return result.withPendingCleanup("cleanup failed; this agent keeps trying: " + e.getMessage());
        }
        checkpoint = checkpoint.withState(result.state());
        deps.journal().tryWrite(checkpoint);
        return result;
    }
}
