package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.PhaseRules;
import io.etcdagent.daemon.cluster.steps.Advisor;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.ResumableOperation;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.daemon.operation.engine.OperationRegistry.TrackedOperation;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException.Reason;
import io.etcdagent.daemon.operation.member.EtcdStarter;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationField;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Problem.ConflictView;
import java.time.Duration;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the operations of this node one at a time on a worker thread. Between operations, that thread runs
 * {@link CrashRecovery}.
 *
 * <p>Invariant: while an operation is running, no other operation is accepted and no other part of the agent starts or
 * stops the unit. An operation that could interfere with pending work is not accepted either.
 */
public final class Operations implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Operations.class);

    private static final DateTimeFormatter ID_TIME_FORMAT =
            DateTimeFormatter.ofPattern("yyyyMMdd-HHmmss", Locale.ROOT).withZone(ZoneOffset.UTC);

    /** How long requests wait for the agent to become ready. Well below the client's 10 s timeout. */
    private static final Duration READY_TIMEOUT = Duration.ofSeconds(5);

    private static final Duration READY_POLL_INTERVAL = Duration.ofMillis(50);
    private static final Duration IDLE_PASS_INTERVAL = Duration.ofSeconds(15);
    private static final Duration ACTIVE_PASS_INTERVAL = Duration.ofSeconds(1);
    private static final Duration PENDING_WORK_LOG_INTERVAL = Duration.ofMinutes(1);
    private static final Duration RESUME_DELAY = Duration.ofSeconds(10);
    private static final Duration SHUTDOWN_TIMEOUT = Duration.ofSeconds(10);

    private final LocalEtcd localEtcd;
    private final Advisor advisor;
    private final Coordination coordination;
    private final EtcdStarter starter;
    private final GateCheck gateCheck;

    private final BootIdSource bootIdSource;
    private final ResultCheck resultCheck;
    private final Function<OperationKind, OperationSpec> specs;
    private final OperationHistory history;
    private final OperationRegistry registry;
    private final Function<OperationKind, Consumer<OperationEvent>> listenerFactory;
    private final Time time;
    private final Heartbeat heartbeat;
    private final CrashRecovery crashRecovery;

    private final Time.Signal wakeUp;

    // Guarded by "this".
    private @Nullable TrackedOperation current;
    private @Nullable TrackedOperation scheduled;
    private PendingWork pendingWork =
            new PendingWork.Cleanup("The agent has just started and is checking for unfinished operations.");
    private boolean pendingWorkChecked;
    private Deadline readyDeadline;
    private boolean closed;
    private Time.@Nullable Worker worker;

    // Confined to the worker thread.
    private @Nullable Deadline nextResume;
    private @Nullable Deadline nextPendingWorkLog;

    /**
     * Loads the history. No operation runs until {@link #start} is called.
     *
     * @param listenerFactory creates a listener for each operation except dry runs; listeners must not block
     */
    public Operations(
            OperationServices services,
            Function<OperationKind, OperationSpec> specs,
            BootIdSource bootIdSource,
            ResultCheck resultCheck,
            OperationHistory history,
            Function<OperationKind, Consumer<OperationEvent>> listenerFactory,
            Time time) {
        this.localEtcd = services.localEtcd();
        this.advisor = services.advisor();
        this.coordination = services.coordination();
        this.starter = services.lifecycle().starter();
        this.gateCheck = services.gates();
        this.bootIdSource = bootIdSource;
        this.resultCheck = resultCheck;
        this.specs = specs;
        this.history = history;
        this.listenerFactory = listenerFactory;
        this.time = time;
        this.heartbeat = new Heartbeat(time::nanos);
        this.crashRecovery =
                new CrashRecovery(services, checkpoint -> restore(checkpoint).cleanUp(), bootIdSource, heartbeat, time);
        this.readyDeadline = time.after(READY_TIMEOUT);
        this.wakeUp = time.signal();
        this.registry = new OperationRegistry(history, heartbeat, time);
    }

    /** Starts the worker thread. Requests are accepted after the first pass of crash recovery. */
    public void start() {
        history.start();
        Time.Worker newWorker = time.start("operation", this::runWorker);
        synchronized (this) {
            worker = newWorker;
        }
    }

    // Requests

    /**
     * Accepts a request. A retry with the same key returns the original operation.
     *
     * @param requestedBy the authenticated caller
     * @param gateTimeout how long to wait for failing gates before the operation is refused
     */
    public OperationView submit(
            OperationRequest request, String requestedBy, Duration gateTimeout, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        awaitReady();
        Optional<OperationView> existing = findByKey(key);
        if (existing.isPresent()) {
            return existing.get();
        }
        validate(request);
        OperationKind admittedAs = admittedAs(request);
        TrackedOperation tracked;
        synchronized (this) {
            // A concurrent retry may have been accepted in the meantime.
            existing = findByKey(key);
            if (existing.isPresent()) {
                return existing.get();
            }
            tracked = accept(request, admittedAs, requestedBy, gateTimeout, key.orElse(null));
        }
        try {
            // Save before responding and before the operation starts. The disk may be slow, so do not hold the lock.
            if (!request.dryRun()) {
                history.add(tracked.events(), tracked.key());
            }
        } finally {
            schedule(tracked);
        }
        return tracked.view();
    }

    /** Returns the kind of operation in whose place a request is accepted. Reads the checkpoint. */
    private OperationKind admittedAs(OperationRequest request) {
        if (request.kind().isPartOfRebuild()) {
            // A part of a rebuild is accepted wherever the rebuild is, such as on a host without a member.
            return OperationKind.REBUILD;
        }
        boolean followsCommand = request.kind() == OperationKind.STOP_FOR_REBOOT
                && readCheckpoint().filter(stop -> stop.isContinuedBy(request)).isPresent();
        return followsCommand ? OperationKind.START : request.kind();
    }

    private TrackedOperation accept(
            OperationRequest request,
            OperationKind kind,
            String requestedBy,
            Duration gateTimeout,
            @Nullable IdempotencyKey key)
            throws RequestRefusedException {
        if (closed) {
            throw new RequestRefusedException(Reason.NOT_READY, "The agent is shutting down.");
        }

        String copy = localEtcd.identity().describeCopy().orElse(null);
        if (copy != null && kind != OperationKind.JOIN && kind != OperationKind.REBUILD) {
            throw new RequestRefusedException(
                    kind.displayName() + " refused.",
                    List.of(GateView.fail(GateId.SAME_MEMBER, copy, NextStep.findCause())));
        }
        refuseIfBusy(kind);
        LocalNode node = specs.apply(kind).node().get().orElse(null);
        if (node == null) {
            throw new RequestRefusedException(
                    Reason.NOT_READY, memberUnknown().notice().withNext(NextStep.findCause()));
        }
        if (!pendingWork.intent().admits(kind)
                || (pendingWork instanceof PendingWork.MemberUnknown && !kind.changesLocalMember())) {
            throw pendingWorkRefusal(kind);
        }
        OperationCheckpoint checkpoint = OperationCheckpoint.of(
                newId(time),
                request,
                requestedBy,
                node,
                bootIdSource.find().orElse(null),
                OperationRun.nowInSeconds(time).toString());
        OperationEvents events = new OperationEvents(checkpoint, node.memberName(), heartbeat, time);

        TrackedOperation tracked =
                new TrackedOperation(events, key, createOperation(checkpoint, request, gateTimeout, node, events));
        if (request.dryRun()) {
            registry.addUnlisted(tracked);
        } else {
            events.subscribe(listenerFactory.apply(request.kind()));
            registry.add(tracked);
        }
        current = tracked;
        return tracked;
    }

    /** Returns the pending work for a local node that has not been identified. */
    private PendingWork memberUnknown() {
        Optional<String> reason = localEtcd
                .identity()
                .describeCopy()
                .or(() -> localEtcd
                        .configuredMember()
                        .flatMap(ConfiguredMember::lastKnownId)
                        .map(id -> "This host is not a member of the cluster."));
        return reason.map(Notice::of).map(PendingWork.MemberUnknown::new).orElseGet(PendingWork.MemberUnknown::new);
    }

    /** Returns a new ID, which consists of the time in UTC and eight random hexadecimal digits. */
    public static String newId(Time time) {
        return ID_TIME_FORMAT.format(time.now()) + "-"
                + time.randomUuid().toString().substring(0, 8);
    }

    /** Refuses a request that is invalid regardless of the state of the cluster. May block on systemd. */
    private void validate(OperationRequest request) throws RequestRefusedException {
        OperationKind kind = request.kind();
        List<String> overridable = GateId.overridableNames(kind);
        for (String gate : Objects.requireNonNullElse(request.overrides(), List.<String>of())) {
            if (!overridable.contains(gate)) {
                Notice notice = Notice.of("Gate '" + gate + "' cannot be overridden for '" + kind.wireName() + "'.")
                        .withDetail(
                                overridable.isEmpty()
                                        ? "This operation has no overridable gates."
                                        : "Overridable gates: " + String.join(", ", overridable));
                throw new RequestRefusedException(Reason.UNSUPPORTED, notice);
            }
        }
        Optional<GateView> noControl = gateCheck.checkControl(kind);
        if (noControl.isPresent()) {
            throw new RequestRefusedException(
                    OperationResult.abortSummary(kind, OperationState.REFUSED), List.of(noControl.get()));
        }
    }

    private static RequestRefusedException refusal(Reason reason, OperationKind kind, Notice cause) {
        return new RequestRefusedException(
                reason, cause.asCauseOf(OperationResult.abortSummary(kind, OperationState.REFUSED)));
    }

    private RequestRefusedException pendingWorkRefusal(OperationKind kind) {
        // Without a quorum, the first pass can outlast the wait. A client that awaits a restarting agent tries again.
        return refusal(pendingWorkChecked ? Reason.CONFLICT : Reason.NOT_READY, kind, pendingWork.notice());
    }

    private Operation createOperation(
            OperationCheckpoint checkpoint,
            OperationRequest request,
            Duration gateTimeout,
            LocalNode node,
            OperationEvents events) {
        OperationRun run =
                new OperationRun(checkpoint, request, gateTimeout, node, events, localEtcd.unit(), coordination, time);
        return specs.apply(checkpoint.kind()).factory().apply(run);
    }

    /** Makes the operation the current one, replacing any entry with the same ID. */
    private synchronized void setCurrent(TrackedOperation tracked) {
        registry.add(tracked);
        current = tracked;
    }

    private void schedule(TrackedOperation tracked) {
        synchronized (this) {
            scheduled = tracked;
        }
        wakeUp.raise();
    }

    /**
     * Blocks for up to a few seconds after startup or a cleanup, until the local member and the pending work have been
     * determined.
     */
    private void awaitReady() {
        try {
            Poller.of(time, READY_POLL_INTERVAL).await(time.after(READY_TIMEOUT), this::isDoneWaiting);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private synchronized boolean isDoneWaiting() {
        // The maintenance state is derived from the checkpoint, possibly before the first health check has identified
        // the member.
        boolean memberUnknown = pendingWork instanceof PendingWork.MemberUnknown
                || (pendingWork instanceof PendingWork.Maintenance
                        && localEtcd.node().isEmpty());
        boolean ready = pendingWorkChecked && !memberUnknown && !isFinishedCleanup(pendingWork);
        // However long etcd took to respond, the next pass of crash recovery will notice that it has.
        boolean outdated = pendingWork instanceof PendingWork.MemberUnknown
                && localEtcd.node().isPresent();
        return ready || closed || (readyDeadline.isExpired() && !outdated);
    }

    private static boolean isFinishedCleanup(PendingWork pending) {
        return pending instanceof PendingWork.Cleanup cleanup && cleanup.done();
    }

    private synchronized void refuseIfBusy(OperationKind kind) throws RequestRefusedException {
        OperationView running = current().orElse(null);
        if (running != null) {
            Notice notice = Notice.of("Another operation (" + running.kind().wireName() + ") is running on this node.")
                    .withNext(NextCommands.LIST_OPERATIONS);
            throw new RequestRefusedException(Reason.CONFLICT, notice, ConflictView.of(running));
        }
        // A host whose member is unhealthy may not be a member at all, which is the better reason for a refusal.
        if (!(pendingWork instanceof PendingWork.MemberUnhealthy)
                && !pendingWork.intent().admits(kind)) {
            throw pendingWorkRefusal(kind);
        }
    }

    /** Returns what the agent is doing with the unit. */
    public Intent intent() {
        return current().isPresent() ? Intent.OPERATING : pendingWork().intent();
    }

    /** Gives the plan to each failed gate that has no step of its own, so that a refusal agrees with the health report. */
    public List<GateView> withPlan(List<GateView> gates) {
        return withPlan(gates, Optional.empty());
    }

    private List<GateView> withPlan(List<GateView> gates, Optional<String> endedOperation) {
        List<NextStep> steps = Gate.failed(gates).isEmpty()
                ? List.of()
                : advisor.nextSteps(pendingWork().intent(), endedOperation);
        return gates.stream()
                .map(gate -> gate.passed() || !gate.next().isEmpty() || gate.retryWith() != null
                        ? gate
                        : gate.withNext(steps))
                .toList();
    }

    private OperationResult withPlan(OperationResult result, OperationView operation) {
        Optional<String> endedOperation = Optional.of(operation.id()).filter(ignored -> !result.unfinished());
        if (!Gate.failed(result.gates()).isEmpty()) {
            List<String> overridable = GateId.overridableNames(operation.kind());
            return result.withGates(withPlan(result.gates(), endedOperation).stream()
                    .map(gate -> gate.overridableOnlyIfIn(overridable))
                    .toList());
        }
        boolean failed = result.state() == OperationState.FAILED || result.state() == OperationState.REFUSED;
        return failed && result.notice().next().isEmpty()
                ? result.withNotice(
                        result.notice().withNext(advisor.nextSteps(pendingWork().intent(), endedOperation)))
                : result;
    }

    /** Cancels an operation that has not passed its point of no return. */
    public OperationView cancel(String id) throws RequestRefusedException {
        TrackedOperation tracked = get(id);
        OperationView view = tracked.view();
        if (view.state() == OperationState.CANCELED) {
            // The caller is retrying after a lost response.
            return view;
        }
        if (view.state() != OperationState.RUNNING) {
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    Notice.of("The operation is no longer running (state: "
                            + view.state().wireName() + ")."),
                    ConflictView.of(view));
        }
        if (tracked.operation() == null || !tracked.operation().run.cancel()) {
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    Notice.of("The operation has reached the '" + view.phase().wireName()
                            + "' phase and can no longer be canceled."),
                    ConflictView.of(view));
        }
        return tracked.view();
    }

    /**
     * Acknowledges the problem that has paused a running operation.
     *
     * @return false if the operation is not waiting for an acknowledgment
     */
    public boolean acknowledge(String id) throws RequestRefusedException {
        TrackedOperation tracked = get(id);
        return tracked.events().isRunning()
                && tracked.operation() != null
                && tracked.operation().acknowledge();
    }

    // Queries

    /**
     * Returns the operation that was accepted with the given key.
     *
     * @throws RequestRefusedException if the key was used for a different request
     */
    public synchronized Optional<OperationView> findByKey(Optional<IdempotencyKey> key) throws RequestRefusedException {
        if (key.isEmpty()) {
            return Optional.empty();
        }
        for (TrackedOperation tracked : registry.all()) {
            if (tracked.key() != null
                    && key.get().isRetryOf(tracked.key(), "operation", ConflictView.of(tracked.view()))) {
                return Optional.of(tracked.view());
            }
        }
        return Optional.empty();
    }

    /** Returns the operations that the history keeps, latest first, including those of previous agent processes. */
    public List<OperationView> list() {
        List<OperationView> listed = new ArrayList<>(registry.list());
        Collections.reverse(listed);
        return listed;
    }

    /** Returns the requests that those operations have carried out. */
    public List<HistoryEntry> requests() {
        return OperatorRequest.group(registry.list()).stream()
                .map(OperatorRequest::toEntry)
                .toList();
    }

    /**
     * Returns the running operation. An operation is considered finished as soon as its subscribers are notified, so
     * that they can submit the next one.
     */
    public synchronized Optional<OperationView> current() {
        return Optional.ofNullable(current)
                .map(TrackedOperation::view)
                .filter(view -> view.state() == OperationState.RUNNING);
    }

    /** Returns whether crash recovery has run at least once since the agent started. */
    public synchronized boolean hasCheckedPendingWork() {
        return pendingWorkChecked;
    }

    public synchronized PendingWork pendingWork() {
        return pendingWork;
    }

    /** Returns the time since the last heartbeat of the worker thread, which the watchdog uses to detect a hang. */
    public Duration timeSinceProgress() {
        return heartbeat.timeSinceProgress();
    }

    public OperationEvents events(String id) throws RequestRefusedException {
        return get(id).events();
    }

    private TrackedOperation get(String id) throws RequestRefusedException {
        return registry.find(id)
                .orElseThrow(() -> new RequestRefusedException(
                        Reason.NOT_FOUND,
                        Notice.of("Operation '" + id + "' was not found on this node.")
                                .withNext(NextCommands.LIST_OPERATIONS)));
    }

    // The worker thread

    private void runWorker() {
        // A request of the previous agent process may still be on its way to systemd. The check waits for it, so that
        // it cannot take effect after crash recovery has read the state of a unit.
        gateCheck.checkControl(OperationKind.RESTART).ifPresent(gate -> log.warn("{}", gate.evidence()));
        try {
            while (true) {
                heartbeat.recordProgress();
                Optional<TrackedOperation> next = takeScheduled();
                if (next.isPresent()) {
                    execute(next.get());
                } else if (isClosed()) {
                    return;
                } else {
                    processPendingWork();
                    forgetMeasurementIfIdle();
                }
                wakeUp.await(isIdle() ? IDLE_PASS_INTERVAL : ACTIVE_PASS_INTERVAL);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** A measurement belongs to one maintenance, and says nothing about the next. */
    private void forgetMeasurementIfIdle() {
        if (pendingWork() instanceof PendingWork.None) {
            resultCheck.forget();
        }
    }

    private boolean isIdle() {
        PendingWork pending = pendingWork();
        return pending instanceof PendingWork.None
                || (pending instanceof PendingWork.Maintenance maintenance
                        && !maintenance.guarded()
                        && localEtcd.node().isPresent());
    }

    private synchronized Optional<TrackedOperation> takeScheduled() {
        Optional<TrackedOperation> next = Optional.ofNullable(scheduled);
        scheduled = null;
        return next;
    }

    private synchronized boolean isClosed() {
        return closed;
    }

    private void execute(TrackedOperation tracked) throws InterruptedException {
        Operation operation = Objects.requireNonNull(tracked.operation());
        OperationRequest request = operation.run.request();
        boolean resumed = operation.run.checkpoint().isCommittedMembershipChange();
        try {
            boolean inSequence = isFollowedInPlan(request);
            OperationResult result = runOperation(operation);
            if (inSequence && result.state() == OperationState.SUCCEEDED) {
                result = result.withNotice(result.notice().withoutSteps());
            }
            nextResume = result.unfinished() && request.kind().changesMembership() ? time.after(RESUME_DELAY) : null;
            if (operation.run.checkpoint().holdDownReason() != null) {
                // Update the pending work before publishing the result, so that the start request that the result
                // recommends is accepted.
                processPendingWork();
            } else if (result.unfinished()) {
                Notice notice = result.notice().asCauseOf(request.kind().displayName() + " is not finished.");
                // A member that has failed its start gates can be recovered before the first pass of crash recovery.
                boolean unhealthy = !request.kind().changesMembership()
                        && operation.run.checkpoint().phase() == Phase.VERIFY
                        && !result.gates().isEmpty();
                setPendingWork(unhealthy ? new PendingWork.MemberUnhealthy(notice) : new PendingWork.Cleanup(notice));
            } else if (canChangePendingWork(request, result.state()) || resumed) {
                processPendingWork();
            }
            // The planner knows only this host, and would contradict the client that coordinates a rebuild.
            result = isCoordinated(request) ? result : withPlan(result, tracked.view());
            if (isCompared(request) && endsMaintenance(result)) {
                result = compare(
                        result,
                        result.state() == OperationState.SUCCEEDED,
                        Optional.of(operation.run.node().cluster()),
                        tracked.events());
            }
            registry.complete(tracked, result);
        } finally {
            synchronized (this) {
                // The next operation may already have been accepted.
                if (tracked.equals(current)) {
                    current = null;
                }
            }
        }
    }

    /** Returns whether the request is a step of a rebuild on several hosts. A restore on one has an ID for its file. */
    private static boolean isCoordinated(OperationRequest request) {
        boolean standsAlone = request.kind() == OperationKind.RESTORE && !OperationField.PREPARED.isSetIn(request);
        return request.kind().isPartOfRebuild()
                && request.requestId() != null
                && !standsAlone
                && (!request.dryRun() || request.kind() == OperationKind.CHECK_JOIN);
    }

    /**
     * Returns whether the plan has this operation ahead of another command, as in "stop, then recover". A next step in its
     * result would contradict that command.
     */
    private boolean isFollowedInPlan(OperationRequest request) {
        try {
            return (request.kind() == OperationKind.STOP || request.kind() == OperationKind.LEAVE)
                    && !request.dryRun()
                    && advisor.nextSteps(pendingWork().intent(), Optional.empty()).stream()
                            .anyMatch(step -> step.continuesAfter(request.kind()));
        } catch (RuntimeException e) {
            log.error("The planner failed with an internal error", e);
            return false;
        }
    }

    /**
     * Returns whether the request can change the pending work. A dry run cannot, so its caller does not have to wait
     * for a crash recovery pass.
     */
    private static boolean canChangePendingWork(OperationRequest request, OperationState result) {
        OperationKind kind = request.kind();
        // A start that fails its verification ends the maintenance too.
        boolean effective =
                result == OperationState.SUCCEEDED || (kind == OperationKind.START && result == OperationState.FAILED);
        return effective
                && !request.dryRun()
                && (kind == OperationKind.START
                        || kind.needsExplicitStart()
                        || kind.changesMembership()
                        || kind == OperationKind.RELEASE);
    }

    private OperationResult runOperation(Operation operation) throws InterruptedException {
        try {
            OperationRequest request = operation.run.request();
            // A resumed operation has touched the member already.
            if (isCompared(request) && !operation.run.checkpoint().isCommittedMembershipChange()) {
                forgetMeasurementIfIdle();
                operation.run.onFirstChange(
                        () -> resultCheck.recordBefore(request, operation.run.findUnfinishedPredecessor()));
            }
            return operation.execute();
        } catch (RuntimeException e) {
            log.error("Operation {} failed with an internal error", operation.run.id(), e);
            return OperationResult.unfinished(
                    internalError(operation.run.request().kind().displayName(), e));
        }
    }

    private static boolean isCompared(OperationRequest request) {
        return !request.dryRun() && ResultCheck.covers(request.kind());
    }

    /** Ends a procedure in the comparison of before and after. See {@link ResultCheck#verify}. */
    private OperationResult compare(
            OperationResult result, boolean done, Optional<ClusterId> cluster, OperationEvents events)
            throws InterruptedException {
        try {
            return resultCheck.verify(result, done, cluster, events);
        } catch (RuntimeException e) {
            log.error("The comparison of before and after failed with an internal error", e);
            return result.asFailure(internalError("The check of the result", e));
        }
    }

    /** Returns false if a later operation, or crash recovery, has yet to bring the member back. */
    private boolean endsMaintenance(OperationResult result) {
        PendingWork pending = pendingWork();
        if (result.state() == OperationState.REFUSED) {
            return pending instanceof PendingWork.None;
        }
        // A success has only its cleanup left, which may have failed because of the very loss that must be reported.
        boolean memberIsBack = !result.unfinished() || result.state() == OperationState.SUCCEEDED;
        return memberIsBack && !(pending instanceof PendingWork.Maintenance);
    }

    private static Notice internalError(String activity, RuntimeException e) {
        return Notice.of(activity + " failed with an internal error.")
                .withDetail(e.toString())
                .withNext(NextCommands.AGENT_LOG);
    }

    private void processPendingWork() throws InterruptedException {
        PendingWork pending;
        try {
            Optional<OperationCheckpoint> committed =
                    readCheckpoint().filter(OperationCheckpoint::isCommittedMembershipChange);
            if (committed.isPresent()) {
                if (isDue(nextResume)) {
                    resumeMembershipChange(committed.get());
                }
                return;
            }
            pending = crashRecovery.reconcile(localEtcd.node().orElse(null));
            if (pending instanceof PendingWork.MemberUnknown) {
                pending = memberUnknown();
            }
            completeInterruptedOperations(pending);
        } catch (RuntimeException e) {
            log.error("Crash recovery failed with an internal error", e);
            pending = new PendingWork.Cleanup(internalError("Crash recovery", e));
        }
        logPendingWork(pending);
        setPendingWork(pending);
    }

    private static boolean isDue(@Nullable Deadline deadline) {
        return deadline == null || deadline.isExpired();
    }

    private synchronized void setPendingWork(PendingWork pending) {
        pendingWork = pending;
        pendingWorkChecked = true;
        if (isFinishedCleanup(pending)) {
            readyDeadline = time.after(READY_TIMEOUT);
        }
    }

    private Optional<OperationCheckpoint> readCheckpoint() {
        try {
            return coordination.store().read();
        } catch (OperationStoreException ignored) {
            // Crash recovery reports the error.
            return Optional.empty();
        }
    }

    /** Resumes a membership change under its original ID, so that its subscribers receive the remaining events. */
    private void resumeMembershipChange(OperationCheckpoint checkpoint) {
        crashRecovery.startBeforeResume(checkpoint);
        Optional<PendingWork> blocker = restore(checkpoint).findResumeBlocker();
        if (blocker.isPresent()) {
            nextResume = time.after(RESUME_DELAY);
            logPendingWork(blocker.get());
            setPendingWork(blocker.get());
            return;
        }
        // Setting the pending work blocks new requests. A request that was accepted during the check above takes
        // precedence.
        setPendingWork(new PendingWork.Cleanup(checkpoint.kind().displayName() + " is being resumed."));
        if (current().isPresent()) {
            return;
        }
        TrackedOperation existing = track(checkpoint);
        if (existing.operation() == null) {
            existing.events().subscribe(listenerFactory.apply(checkpoint.kind()));
        }
        // Restored again, because the check may have switched the agent to the cluster that the node belongs to.
        TrackedOperation resumed = new TrackedOperation(existing.events(), existing.key(), restore(checkpoint));
        setCurrent(resumed);
        schedule(resumed);
    }

    /** Creates an interrupted membership change again, without starting it. */
    private ResumableOperation restore(OperationCheckpoint checkpoint) {
        OperationRequest request = OperationRequest.of(checkpoint.kind())
                .withOverrides(checkpoint.overrides())
                .withAcceptLoss(checkpoint.acceptLoss());
        return (ResumableOperation) createOperation(
                checkpoint,
                request,
                Duration.ZERO,
                localEtcd.nodeOf(checkpoint),
                track(checkpoint).events());
    }

    /** Returns the entry of an interrupted operation, which is created if the history has lost it. */
    private TrackedOperation track(OperationCheckpoint checkpoint) {
        return registry.find(checkpoint.operationId()).orElseGet(() -> {
            String memberName = localEtcd.nodeOf(checkpoint).memberName();
            TrackedOperation tracked =
                    new TrackedOperation(new OperationEvents(checkpoint, memberName, heartbeat, time), null, null);
            history.add(tracked.events(), null);
            registry.add(tracked);
            return tracked;
        });
    }

    /** Publishes the outcome of the operations that an agent restart has interrupted, or a boot or a job has ended. */
    private void completeInterruptedOperations(PendingWork pending) throws InterruptedException {
        List<TrackedOperation> interrupted =
                registry.all().stream().filter(Operations::awaitsOutcome).toList();
        if (interrupted.isEmpty()) {
            return;
        }
        OperationCheckpoint checkpoint;
        try {
            checkpoint = coordination.store().read().orElse(null);
        } catch (OperationStoreException ignored) {
            // Crash recovery reports the error. The outcome is unknown until the checkpoint is readable.
            return;
        }
        for (TrackedOperation tracked : interrupted) {
            publishOutcome(
                    tracked.events(),
                    checkpoint != null && tracked.hasId(checkpoint.operationId()) ? checkpoint : null,
                    pending);
        }
    }

    private static boolean awaitsOutcome(TrackedOperation tracked) {
        OperationView view = tracked.view();
        return (view.kind() == OperationKind.GUARD && view.awaitsStart())
                || (tracked.operation() == null && (tracked.events().isRunning() || view.awaitsBoot()));
    }

    /** Publishes what has become of an operation, whose checkpoint is null if another has replaced it. */
    private void publishOutcome(OperationEvents events, @Nullable OperationCheckpoint checkpoint, PendingWork pending)
            throws InterruptedException {
        OperationResult result = OperationHistory.resultAfterAgentRestart(events.view(), checkpoint, pending);
        if (checkpoint != null && !checkpoint.isRunning()) {
            if (resultCheck.isPending() && ResultCheck.covers(checkpoint.kind())) {
                // This can take minutes, during which a rollout must not take its step for done.
                setPendingWork(new PendingWork.Cleanup(
                        Notice.of("The agent is checking that everything still works."), /* done= */ true));
                boolean done = result.state() == OperationState.SUCCEEDED
                        || checkpoint.outcome() == OperationOutcome.RESTARTED;
                result = compare(result, done, Optional.empty(), events);
            }
            events.complete(checkpoint.phase(), result);
        } else if (checkpoint != null
                && checkpoint.kind().endsWithBoot()
                && bootIdSource.hasRebootedSince(checkpoint.bootId())) {
            events.enterPhase(Phase.VERIFY, "the host has booted, but the member is not healthy yet");
        } else if (events.isRunning()) {
            events.complete(result);
        }
    }

    /** Logs the pending work at a fixed interval, not on change, because the durations in the message always change. */
    private void logPendingWork(PendingWork pending) {
        if (pending instanceof PendingWork.None) {
            nextPendingWorkLog = null;
            return;
        }
        // The first pass usually runs before the member has responded, and the second pass follows shortly.
        boolean startingUp = !hasCheckedPendingWork() && !(pending instanceof PendingWork.Maintenance);
        if (!startingUp && isDue(nextPendingWorkLog)) {
            nextPendingWorkLog = time.after(PENDING_WORK_LOG_INTERVAL);
            log.warn("{}", pending.notice().text());
        }
    }

    // Shutdown

    /**
     * Stops accepting requests, and cancels and undoes an uncommitted operation. A committed operation is given a few
     * seconds to finish. If it does not finish in time, etcd is started unless it must stay down.
     */
    @Override
    public void close() {
        TrackedOperation tracked;
        Time.Worker workerToJoin;
        synchronized (this) {
            closed = true;
            tracked = current;
            workerToJoin = worker;
        }
        wakeUp.raise();
        Operation operation = tracked == null ? null : tracked.operation();
        if (operation == null) {
            awaitTermination(workerToJoin);
        } else {
            abandon(operation.run, workerToJoin);
        }
        history.close();
    }

    private void abandon(OperationRun run, Time.@Nullable Worker workerToJoin) {
        boolean committed = !run.cancel();
        boolean finished = awaitTermination(workerToJoin);
        if (!finished && committed && shouldStartEtcdOnShutdown(run.events().view())) {
            try {
                starter.startOrFail();
                log.warn(
                        "Shutting down during an operation. etcd is starting, and the agent will verify it after its own restart.");
            } catch (UnitException e) {
                log.error("Shutting down during an operation, and etcd cannot be started: {}", e.getMessage());
            }
        }
    }

    private static boolean awaitTermination(Time.@Nullable Worker worker) {
        try {
            return worker == null || worker.join(SHUTDOWN_TIMEOUT);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    /**
     * Returns whether to start etcd if the agent exits during the operation. A stop that must remain
     * in effect is left to the next agent process, and an online defragmentation has not stopped etcd.
     */
    private static boolean shouldStartEtcdOnShutdown(OperationView view) {
        OperationKind kind = view.kind();
        boolean staysDown = kind.isStop() || kind.createsNewMember();
        return PhaseRules.hasReachedStart(kind, view.phase()) || (view.phase() == Phase.STOP && !staysDown);
    }
}
