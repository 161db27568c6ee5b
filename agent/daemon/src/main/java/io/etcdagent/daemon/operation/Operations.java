package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.operation.RequestRefusedException.Reason;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Heartbeat;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Problem.ConflictView;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the operations on this node, one at a time, on a thread of their own. Between operations that thread finishes
 * what is left over ({@link CrashRecovery}).
 *
 * <p>Invariant: while an operation runs, no other is accepted and nothing else touches the unit. An operation that
 * could harm unfinished work is not accepted either.
 */
public final class Operations implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Operations.class);

    private static final DateTimeFormatter STAMP =
            DateTimeFormatter.ofPattern("yyyyMMdd-HHmmss", Locale.ROOT).withZone(ZoneOffset.UTC);

    private static final int REMEMBERED = 50;

    /**
     * How long a request waits for an agent that has just started to learn its member. This is well below the ten
     * seconds after which etcd-agentctl gives up.
     */
    private static final Duration KNOWS_ITS_MEMBER_WITHIN = Duration.ofSeconds(5);

    private static final Duration ASK_AGAIN = Duration.ofMillis(50);

    private static final Duration LOOK_EVERY = Duration.ofSeconds(15);
    private static final Duration LOOK_AGAIN_SOON = Duration.ofSeconds(1);
    private static final Duration TELL_AGAIN = Duration.ofMinutes(1);

    /** The pause before an unfinished replacement is tried again. */
    private static final Duration REPLACE_AGAIN = Duration.ofSeconds(10);

    private static final Duration UNDO_TIMEOUT = Duration.ofSeconds(10);

    /** @param operation empty for an operation of an earlier process of the agent */
    private record Accepted(OperationEvents events, Optional<IdempotencyKey> key, Optional<Operation> operation) {

        OperationView view() {
            return events.view();
        }

        boolean is(String id) {
            return view().id().equals(id);
        }
    }

    private final Dependencies deps;
    private final Procedures procedures;
    private final OperationHistory history;
    private final Function<OperationKind, Consumer<OperationEvent>> listeners;
    private final Time time;
    private final Heartbeat pulse;
    private final CrashRecovery crashRecovery;
    private final Deadline knowsItsMember;
    private final Time.Signal news;

    // Guarded by "this".
    private final Deque<Accepted> newestFirst = new ArrayDeque<>();
    private Optional<Accepted> current = Optional.empty();
    private Optional<Accepted> toBegin = Optional.empty();
    private PendingWork pending =
            new PendingWork.Cleanup("this agent has just started and is checking for unfinished operations");
    private boolean pendingWorkChecked;
    private boolean closed;
    private Optional<Time.Worker> worker = Optional.empty();

    // Used only by the worker's thread.
    private Optional<Deadline> replaceAgain = Optional.empty();
    private Optional<Deadline> tellAgain = Optional.empty();

    /**
     * Reads the earlier operations; nothing runs before {@link #start}.
     *
     * @param listeners makes a listener for each operation that is not a dry run; it receives every event and must
     *     return at once
     */
    public Operations(
            Dependencies deps,
            Procedures procedures,
            OperationHistory history,
            Function<OperationKind, Consumer<OperationEvent>> listeners) {
        this.deps = deps;
        this.procedures = procedures;
        this.history = history;
        this.listeners = listeners;
        this.time = deps.time();
        this.pulse = new Heartbeat(time::nanos);
        this.crashRecovery = new CrashRecovery(deps, procedures, pulse);
        this.knowsItsMember = time.after(KNOWS_ITS_MEMBER_WITHIN);
        this.news = time.signal();
        for (OperationHistory.SavedOperation saved : history.read()) {
            OperationEvents events = new OperationEvents(saved.events(), pulse, time);
            Optional<IdempotencyKey> key = Optional.ofNullable(saved.key());
            history.saveFutureEvents(events, key);
            newestFirst.addLast(new Accepted(events, key, Optional.empty()));
        }
        forgetOld();
    }

    /** First finishes what an earlier process of this agent left, then accepts requests. */
    public void start() {
        history.start();
        Time.Worker started = time.start("operation", this::work);
        synchronized (this) {
            worker = Optional.of(started);
        }
    }

    // ---- requests ----

    /**
     * Accepts a request. A repeated key returns the operation that it started before, and is refused for a different
     * request.
     *
     * @param requestedBy the caller, as the agent identified it
     * @param patience how long to wait for a closed gate before the request is refused
     */
    public OperationView submit(
            OperationRequest request, String requestedBy, Duration patience, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        awaitReady();
        Optional<OperationView> known = findByKey(key);
        if (known.isPresent()) {
            return known.get();
        }
        refuseIfImpossible(request);
        Accepted accepted;
        synchronized (this) {
            // Another attempt at the same request may have been accepted in between.
            known = findByKey(key);
            if (known.isPresent()) {
                return known.get();
            }
            accepted = accept(request, requestedBy, patience, key);
        }
        try {
            // Saved before the caller gets an answer and before the operation begins, but outside the lock, so that no
            // other caller waits for the disk.
            history.add(accepted.events(), key);
        } finally {
            begin(accepted);
        }
        return accepted.view();
    }

    private Accepted accept(
            OperationRequest request, String requestedBy, Duration patience, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        if (closed) {
            throw new RequestRefusedException(Reason.NOT_READY, "this agent is shutting down");
        }
        OperationKind kind = request.kind();
        LocalNode node = procedures
                .get(kind)
                .localNode()
                .orElseThrow(
                        () -> new RequestRefusedException(
                                Reason.NOT_READY,
                                "The local etcd has not responded yet, so its member ID is unknown. Run: etcd-agentctl diagnose"));
        refuseWhileBusy(kind);
        boolean memberAway =
                pending instanceof PendingWork.MemberUnhealthy || pending instanceof PendingWork.MemberUnknown;
        if (memberAway && !kind.createsNewMember()) {
            throw new RequestRefusedException(Reason.CONFLICT, "no operation can start yet: " + pending.words());
        }
        OperationCheckpoint entry = OperationCheckpoint.of(
                newId(time.now()),
                request,
                requestedBy,
                node,
                deps.bootId(),
                OperationRun.nowInSeconds(time).toString());
        OperationEvents events = new OperationEvents(entry, node.memberName(), pulse, time);
        if (!request.dryRun()) {
            events.subscribe(listeners.apply(kind));
        }
        Operation operation = operation(new OperationRun(entry, request, patience, node, events, deps));
        Accepted accepted = new Accepted(events, key, Optional.of(operation));
        remember(accepted);
        return accepted;
    }

    /** A new ID: the time in UTC and eight random hexadecimal digits. */
    public static String newId(Instant now) {
        return STAMP.format(now) + "-" + UUID.randomUUID().toString().substring(0, 8);
    }

    private void refuseIfImpossible(OperationRequest request) throws RequestRefusedException {
        deps.gates().refuseIfImpossible(request, procedures.get(request.kind()).overridableGates());
    }

    private Operation operation(OperationRun run) {
        return procedures.get(run.request().kind()).create(run);
    }

    /** Makes this the current operation. It replaces an older one with the same ID. */
    private synchronized void remember(Accepted accepted) {
        newestFirst.removeIf(known -> known.is(accepted.view().id()));
        newestFirst.addFirst(accepted);
        forgetOld();
        current = Optional.of(accepted);
    }

    private void forgetOld() {
        while (newestFirst.size() > REMEMBERED) {
            history.remove(newestFirst.removeLast().view().id());
        }
    }

    private void begin(Accepted accepted) {
        synchronized (this) {
            toBegin = Optional.of(accepted);
        }
        news.raise();
    }

    /** Waits in the first seconds after the agent has started, while it does not know yet what it has to refuse. */
    private void awaitReady() {
        Time.Signal pause = time.signal();
        try {
            while (!isReady() && !knowsItsMember.isExpired()) {
                pause.await(ASK_AGAIN);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private synchronized boolean isReady() {
        // A member that is kept down is reported from the journal, before the first health check has named it.
        boolean memberUnknown = pending instanceof PendingWork.MemberUnknown
                || (pending instanceof PendingWork.Maintenance
                        && deps.node().get().isEmpty());
        return closed || (pendingWorkChecked && !memberUnknown);
    }

    /**
     * Refuses what cannot be accepted now, regardless of the gates: impossible requests, any request while an operation
     * runs or something is unfinished, and most requests for a member that an operator keeps down.
     */
    public void checkAdmissible(OperationRequest request) throws RequestRefusedException {
        refuseIfImpossible(request);
        awaitReady();
        refuseWhileBusy(request.kind());
    }

    private synchronized void refuseWhileBusy(OperationKind kind) throws RequestRefusedException {
        Optional<OperationView> running = current();
        if (running.isPresent()) {
            OperationView busy = running.get();
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    "operation " + busy.id() + " (" + busy.kind().wireName() + ", "
                            + busy.phase().wireName()
                            + ") is running on this node; see: etcd-agentctl operations",
                    ConflictView.of(busy));
        }
        if (pending instanceof PendingWork.Cleanup) {
            throw new RequestRefusedException(Reason.CONFLICT, "no operation can start yet: " + pending.words());
        }
        if (pending instanceof PendingWork.Maintenance && kind != OperationKind.START && !kind.createsNewMember()) {
            throw new RequestRefusedException(Reason.CONFLICT, pending.words());
        }
    }

    /** Returns whether the gates can be evaluated before the request becomes an operation. Does not block. */
    public boolean hasAdmissionGates(OperationRequest request) {
        return procedures.get(request.kind()).admissionGates().isPresent();
    }

    /**
     * The gates that would refuse the request now. Also empty if the request would have to wait for the restart lock,
     * because the gates may have changed by then. Checks the unit and the members, which takes a moment.
     */
    public List<GateView> failedGates(OperationRequest request) {
        List<GateView> closed = procedures
                .get(request.kind())
                .admissionGates()
                .map(gates -> gates.failedGates(request))
                .orElse(List.of());
        boolean waitsForItsTurn = closed.stream().anyMatch(gate -> gate.is(GateId.LOCK_HELD))
                && closed.stream().noneMatch(gate -> gate.is(GateId.CLUSTER_REACHABLE));
        return waitsForItsTurn ? List.of() : closed;
    }

    // ---- what is known ----

    /**
     * The operation that was accepted with this key.
     *
     * @throws RequestRefusedException if the key belongs to a different request
     */
    public synchronized Optional<OperationView> findByKey(Optional<IdempotencyKey> key) throws RequestRefusedException {
        for (Accepted known : newestFirst) {
            if (key.isPresent()
                    && known.key().isPresent()
                    && key.get().isRetryOf(known.key().get(), "operation", ConflictView.of(known.view()))) {
                return Optional.of(known.view());
            }
        }
        return Optional.empty();
    }

    /** The last fifty operations of this node, newest first, including those from before the agent was restarted. */
    public synchronized List<OperationView> list() {
        return newestFirst.stream().map(Accepted::view).toList();
    }

    /**
     * The running operation. It counts as ended as soon as its followers are notified, so that they can request the
     * next one.
     */
    public synchronized Optional<OperationView> current() {
        return current.map(Accepted::view).filter(view -> view.state() == OperationState.RUNNING);
    }

    /** Whether this agent has checked what its earlier process left unfinished. */
    public synchronized boolean hasCheckedPendingWork() {
        return pendingWorkChecked;
    }

    /** What is still to be finished on this node while no operation runs. */
    public synchronized PendingWork pendingWork() {
        return pending;
    }

    /** How long ago the operations' thread made progress. If that is longer than its longest step, it is stuck. */
    public Duration timeSinceProgress() {
        return pulse.timeSinceProgress();
    }

    public OperationEvents events(String id) throws RequestRefusedException {
        return find(id).events();
    }

    private Accepted find(String id) throws RequestRefusedException {
        return known(id)
                .orElseThrow(() -> new RequestRefusedException(
                        Reason.NOT_FOUND, "this agent knows no operation " + id + "; see: etcd-agentctl operations"));
    }

    private synchronized Optional<Accepted> known(String id) {
        return newestFirst.stream().filter(known -> known.is(id)).findFirst();
    }

    /** Cancels an operation that has not stopped anything yet. */
    public OperationView cancel(String id) throws RequestRefusedException {
        Accepted known = find(id);
        OperationView view = known.view();
        if (view.state() == OperationState.CANCELED) {
            // The caller repeats the request because the answer was lost.
            return view;
        }
        if (view.state() != OperationState.RUNNING) {
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    "operation " + id + " has already ended: " + view.state().wireName(),
                    ConflictView.of(view));
        }
        if (known.operation().filter(operation -> operation.run.cancel()).isEmpty()) {
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    "operation " + id + " is in phase " + view.phase().wireName() + " and can no longer be cancelled",
                    ConflictView.of(view));
        }
        return known.view();
    }

    /**
     * Acknowledges the problem that a running operation is waiting on.
     *
     * @return false if the operation is not waiting for an acknowledgement
     */
    public boolean acknowledge(String id) throws RequestRefusedException {
        Accepted accepted = find(id);
        return accepted.events().isRunning()
                && accepted.operation().map(Operation::acknowledge).orElse(false);
    }

    // ---- the worker's thread ----

    private void work() {
        try {
            while (true) {
                pulse.recordProgress();
                Optional<Accepted> next = takeNext();
                if (next.isPresent()) {
                    perform(next.get());
                } else if (isClosed()) {
                    return;
                } else {
                    finishPendingWork();
                }
                PendingWork left = pendingWork();
                news.await(
                        left instanceof PendingWork.None
                                        || (left instanceof PendingWork.Maintenance
                                                && deps.node().get().isPresent())
                                ? LOOK_EVERY
                                : LOOK_AGAIN_SOON);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private synchronized Optional<Accepted> takeNext() {
        Optional<Accepted> next = toBegin;
        toBegin = Optional.empty();
        return next;
    }

    private synchronized boolean isClosed() {
        return closed;
    }

    private void perform(Accepted accepted) throws InterruptedException {
        Operation operation = accepted.operation().orElseThrow();
        OperationRequest request = operation.run.request();
        try {
            OperationResult result = carryOut(operation);
            replaceAgain = result.unfinished() && request.kind().createsNewMember()
                    ? Optional.of(time.after(REPLACE_AGAIN))
                    : Optional.empty();
            if (operation.run.checkpoint().holdDownReason() != null) {
                // Before the caller gets the result, so that the start that it advises is accepted.
                finishPendingWork();
            } else if (result.unfinished()) {
                found(new PendingWork.Cleanup(
                        "operation " + operation.run.id() + " is not finished: " + result.message()));
            } else if (result.state() == OperationState.SUCCEEDED && changesWhatIsPending(request)) {
                finishPendingWork();
            }
            accepted.events().complete(result);
        } finally {
            synchronized (this) {
                // The next one may have been accepted already.
                current = current.filter(running -> !running.equals(accepted));
            }
        }
    }

    /**
     * Whether a successful request may change what is pending. A dry run does not, so its caller need not wait for a
     * member that is not back.
     */
    private static boolean changesWhatIsPending(OperationRequest done) {
        OperationKind kind = done.kind();
        return !done.dryRun() && (kind == OperationKind.START || kind.needsExplicitStart() || kind.createsNewMember());
    }

    private static OperationResult carryOut(Operation operation) throws InterruptedException {
        try {
            return operation.run.request().dryRun() ? operation.dryRun() : operation.run();
        } catch (RuntimeException e) {
            log.error("operation {} failed with an internal error", operation.run.id(), e);
            return OperationResult.unfinished(Notice.of("an internal error ended it; see the agent's log: " + e));
        }
    }

    private void finishPendingWork() throws InterruptedException {
        PendingWork left;
        try {
            Optional<OperationCheckpoint> replacement = unfinishedReplacement();
            if (replacement.isPresent()) {
                if (replaceAgain.filter(moment -> !moment.isExpired()).isEmpty()) {
                    resumeRecovery(replacement.get());
                }
                return;
            }
            left = crashRecovery.reconcile(deps.node().get());
            endInterrupted(left);
        } catch (RuntimeException e) {
            log.error("crash recovery failed with an internal error", e);
            left = new PendingWork.Cleanup("an internal error; see the agent's log: " + e);
        }
        tell(left);
        found(left);
    }

    private synchronized void found(PendingWork left) {
        pending = left;
        pendingWorkChecked = true;
    }

    private Optional<OperationCheckpoint> unfinishedReplacement() {
        try {
            return deps.journal().read().filter(OperationCheckpoint::isCommittedReplacement);
        } catch (OperationStoreException e) {
            // Crash recovery reports that.
            return Optional.empty();
        }
    }

    /** Continues an interrupted recovery under its old ID, so that its followers see the rest of it. */
    private void resumeRecovery(OperationCheckpoint entry) {
        Optional<PendingWork> waits = crashRecovery.prepareResume(entry);
        if (waits.isPresent()) {
            replaceAgain = Optional.of(time.after(REPLACE_AGAIN));
            tell(waits.get());
            found(waits.get());
            return;
        }
        // From here on no request is accepted. One that was accepted while this looked for a quorum comes first.
        found(new PendingWork.Cleanup("recovery " + entry.operationId() + " is being resumed"));
        if (current().isPresent()) {
            return;
        }
        Optional<Accepted> before = known(entry.operationId());
        LocalNode dead = procedures.getResumable(entry.kind()).resumedNode(entry);
        OperationEvents events = before.map(Accepted::events)
                .orElseGet(() -> new OperationEvents(entry, dead.memberName(), pulse, time));
        if (before.isEmpty()) {
            history.add(events, Optional.empty());
        }
        if (before.flatMap(Accepted::operation).isEmpty()) {
            events.subscribe(listeners.apply(entry.kind()));
        }
        OperationRequest request = OperationRequest.of(entry.kind()).withOverrides(entry.overrides());
        OperationRun run = new OperationRun(entry, request, Duration.ZERO, dead, events, deps);
        Accepted resumed = new Accepted(events, before.flatMap(Accepted::key), Optional.of(operation(run)));
        remember(resumed);
        begin(resumed);
    }

    /** Ends the operations that a restart of the agent interrupted, so that their followers learn the outcome. */
    private void endInterrupted(PendingWork left) {
        List<Accepted> interrupted;
        synchronized (this) {
            interrupted = newestFirst.stream()
                    .filter(known ->
                            known.operation().isEmpty() && known.events().isRunning())
                    .toList();
        }
        if (interrupted.isEmpty()) {
            return;
        }
        Optional<OperationCheckpoint> entry;
        try {
            entry = deps.journal().read();
        } catch (OperationStoreException e) {
            // Crash recovery reports that. Until the journal can be read, nobody knows.
            return;
        }
        for (Accepted known : interrupted) {
            known.events().complete(OperationHistory.resultAfterAgentRestart(known.view(), entry, left));
        }
    }

    /** Logs what is left, but not at every look, because the text contains times that change each time. */
    private void tell(PendingWork left) {
        if (left instanceof PendingWork.None) {
            tellAgain = Optional.empty();
        } else if (!hasCheckedPendingWork() && !(left instanceof PendingWork.Maintenance)) {
            // This agent has just started and its member has not answered yet; the next look is soon.
            return;
        } else if (tellAgain.filter(moment -> !moment.isExpired()).isEmpty()) {
            tellAgain = Optional.of(time.after(TELL_AGAIN));
            log.warn("{}", left.words());
        }
    }

    // ---- the end of the agent ----

    /**
     * Accepts no more requests. An operation that has not stopped anything yet is cancelled and undone. Any other gets
     * a few seconds to end. If it does not, etcd is started, unless it must stay down.
     */
    @Override
    public void close() {
        Optional<Accepted> running;
        Optional<Time.Worker> working;
        synchronized (this) {
            closed = true;
            running = current;
            working = worker;
        }
        news.raise();
        boolean onlyForward = running.flatMap(Accepted::operation)
                .filter(operation -> !operation.run.cancel())
                .isPresent();
        // The operation waits for the host to go down, and the host waits for this agent to exit.
        boolean hostGoesDown = running.filter(accepted -> accepted.view().phase() == Phase.HOOK)
                .flatMap(Accepted::operation)
                .filter(operation ->
                        OperationRequest.isRebootHook(operation.run.request().hook()))
                .isPresent();
        if (!hostGoesDown
                && !hasEnded(working)
                && onlyForward
                && wantsEtcdUp(running.orElseThrow().view())) {
            try {
                deps.starter().startOrFail();
                log.warn("this agent exits in the middle of an operation; etcd was told to start, and the agent"
                        + " verifies that when it starts again");
            } catch (UnitException e) {
                log.error(
                        "this agent exits in the middle of an operation, and etcd could not be started: {}",
                        e.getMessage());
            }
        }
        history.close();
    }

    private static boolean hasEnded(Optional<Time.Worker> worker) {
        try {
            return worker.isEmpty() || worker.get().join(UNDO_TIMEOUT);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    /**
     * Whether to start etcd if the agent exits during this operation. Not while an operator's step works on etcd, nor
     * if etcd must stay down: the next process of the agent takes care of that. Nor for a defragmentation, which never
     * stops etcd.
     */
    private static boolean wantsEtcdUp(OperationView view) {
        OperationKind kind = view.kind();
        boolean stopsForGood = kind == OperationKind.STOP || kind.createsNewMember();
        return PhaseRules.hasReachedStart(kind, view.phase()) || (view.phase() == Phase.STOP && !stopsForGood);
    }
}
