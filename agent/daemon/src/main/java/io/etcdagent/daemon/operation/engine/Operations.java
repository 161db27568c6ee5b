package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.coordination.PhaseRules;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.MaintenanceOwners;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.daemon.operation.engine.OperationRegistry.TrackedOperation;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException.Reason;
import io.etcdagent.daemon.operation.member.EtcdStarter;
import io.etcdagent.daemon.request.OperatorRequest;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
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
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The operations of this node, as the rest of the agent sees them. {@link Admission} accepts a request, {@link
 * OperationWorker} runs it, and {@link Resumption} completes what was interrupted.
 *
 * <p>Invariant: while an operation is running, no other operation is accepted and no other part of the agent starts or
 * stops the unit. An operation that could interfere with pending work is not accepted either.
 */
public final class Operations implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Operations.class);

    private static final DateTimeFormatter ID_TIME_FORMAT =
            DateTimeFormatter.ofPattern("yyyyMMdd-HHmmss", Locale.ROOT).withZone(ZoneOffset.UTC);

    private static final Duration SHUTDOWN_TIMEOUT = Duration.ofSeconds(10);

    private final EtcdStarter starter;
    private final MaintenanceOwners owners;
    private final OperationHistory history;
    private final Time time;
    private final Heartbeat heartbeat;
    private final OperationSlot slot;
    private final OperationRegistry registry;
    private final ResultReview review;
    private final Admission admission;
    private final OperationWorker worker;

    private volatile Time.@Nullable Worker thread;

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
        this.starter = services.lifecycle().starter();
        this.owners = services.owners();
        this.history = history;
        this.time = time;
        this.heartbeat = new Heartbeat(time::nanos);
        this.slot = new OperationSlot(services.localEtcd(), time);
        this.registry = new OperationRegistry(history, heartbeat, time);
        this.review = new ResultReview(services.advisor(), resultCheck, slot);
        OperationFactory factory = new OperationFactory(services, specs, listenerFactory, heartbeat, time);
        this.admission = new Admission(services, slot, registry, history, factory, bootIdSource, time);
        Resumption resumption = new Resumption(slot, registry, history, factory, review, bootIdSource);
        this.worker = new OperationWorker(services, slot, registry, review, resumption, heartbeat);
    }

    /** Starts the worker thread. Requests are accepted after the first pass of crash recovery. */
    public void start() {
        history.start();
        thread = time.start("operation", worker);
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
        return admission.submit(request, requestedBy, gateTimeout, key);
    }

    /** Returns a new ID, which consists of the time in UTC and eight random hexadecimal digits. */
    public static String newId(Time time) {
        return ID_TIME_FORMAT.format(time.now()) + "-"
                + time.randomUuid().toString().substring(0, 8);
    }

    /** Returns what the agent is doing with the unit. */
    public Intent intent() {
        return current().isPresent() ? Intent.OPERATING : pendingWork().intent();
    }

    /** Gives the plan to each failed gate that has no step of its own, so that a refusal agrees with the health report. */
    public List<GateView> withPlan(List<GateView> gates) {
        return review.withPlan(gates, Optional.empty());
    }

    /** Notes that the client of a request lives, until the returned action is run. */
    public Runnable connectOwner(String requestId) {
        Runnable disconnect = owners.connect(requestId);
        // Crash recovery tells the other hosts.
        slot.wakeWorker();
        return () -> {
            disconnect.run();
            slot.wakeWorker();
        };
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
    public Optional<OperationView> findByKey(Optional<IdempotencyKey> key) throws RequestRefusedException {
        return admission.findByKey(key);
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

    /** Returns the running operation. */
    public Optional<OperationView> current() {
        return slot.current();
    }

    /** Returns whether crash recovery has run at least once since the agent started. */
    public boolean hasCheckedPendingWork() {
        return slot.hasCheckedPendingWork();
    }

    public PendingWork pendingWork() {
        return slot.pendingWork();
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

    // Shutdown

    /**
     * Stops accepting requests, and cancels and undoes an uncommitted operation. A committed operation is given a few
     * seconds to finish. If it does not finish in time, etcd is started unless it must stay down.
     */
    @Override
    public void close() {
        slot.close().ifPresentOrElse(operation -> abandon(operation.run), this::awaitTermination);
        history.close();
    }

    private void abandon(OperationRun run) {
        boolean committed = !run.cancel();
        boolean finished = awaitTermination();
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

    private boolean awaitTermination() {
        Time.Worker started = thread;
        try {
            return started == null || started.join(SHUTDOWN_TIMEOUT);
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
        boolean staysDown = MemberState.plannedBy(kind).awaitsStart() || kind.createsNewMember();
        return PhaseRules.hasReachedStart(kind, view.phase()) || (view.phase() == Phase.STOP && !staysDown);
    }
}
