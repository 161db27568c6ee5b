package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.member.MemberStart;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.OperationViewBuilder;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** The events, current state and subscribers of one operation. Thread-safe. */
public final class OperationEvents implements MemberStart.ProgressListener {

    private static final Logger log = LoggerFactory.getLogger(OperationEvents.class);

    /** The audit log for outcomes, which can follow hours after the request that the HTTP layer has audited. */
    private static final Logger auditLog = LoggerFactory.getLogger("audit");

    /** How many events are retained and replayed to new subscribers. */
    public static final int MAX_EVENTS = 200;

    private static final Duration WAITING_REPORT_INTERVAL = Duration.ofSeconds(2);

    private final Time time;
    private final Heartbeat heartbeat;
    private final long startNanos;

    /** The time that the operation spent in previous agent processes. */
    private final long previousElapsedMillis;

    private final CopyOnWriteArrayList<Consumer<OperationEvent>> listeners = new CopyOnWriteArrayList<>();

    /** The current state of the operation. Written while holding the lock on "this", and read without it. */
    private volatile OperationView view;

    // Guarded by "this".
    private final Deque<OperationEvent> events = new ArrayDeque<>();
    private List<String> awaitedGates = List.of();
    private Deadline nextWaitingReport;

    private @Nullable String targetCluster;
    private @Nullable SourceView source;

    /**
     * Publishes the first event of a new operation.
     *
     * @param heartbeat the heartbeat of the thread that runs the operation
     */
    public OperationEvents(OperationCheckpoint checkpoint, String memberName, Heartbeat heartbeat, Time time) {
        this.time = time;
        this.heartbeat = heartbeat;
        this.startNanos = time.nanos();
        this.previousElapsedMillis = 0;
        this.nextWaitingReport = time.after(Duration.ZERO);
        this.view = OperationViewBuilder.builder()
                .id(checkpoint.operationId())
                .kind(checkpoint.kind())
                .memberId(checkpoint.memberId())
                .memberName(memberName)
                .state(OperationState.RUNNING)
                .phase(Phase.QUEUE)
                .message("request accepted")
                .requestedBy(checkpoint.requestedBy())
                .reason(checkpoint.reason())
                .startedAt(time.timestamp())
                .gates(List.of())
                .requestId(checkpoint.requestId())
                .subject(checkpoint.subject())
                .failure(checkpoint.failure())
                .build();
        logState();
        publish(null, /* minor= */ true);
    }

    /** Continues the event sequence that a previous agent process saved. */
    public OperationEvents(List<OperationEvent> savedEvents, Heartbeat heartbeat, Time time) {
        this.time = time;
        this.heartbeat = heartbeat;
        this.startNanos = time.nanos();
        this.nextWaitingReport = time.after(Duration.ZERO);
        this.events.addAll(savedEvents);
        this.previousElapsedMillis = events.getLast().elapsedMillis();
        this.view = events.getLast().operation();
        this.targetCluster = view.targetCluster();
    }

    /** Audits the outcome of an asynchronous request. */
    public static void audit(String requestedBy, String action, String outcome) {
        auditLog.info("{} {} -> {}", requestedBy, action, outcome);
    }

    public OperationView view() {
        return view;
    }

    public boolean isRunning() {
        return view().state() == OperationState.RUNNING;
    }

    /** Returns the retained events, oldest first. */
    public synchronized List<OperationEvent> retainedEvents() {
        return List.copyOf(events);
    }

    public synchronized long latestSequence() {
        return events.getLast().sequence();
    }

    /** Like {@link #subscribe(long, Consumer)}, replaying all retained events. */
    public Runnable subscribe(Consumer<OperationEvent> listener) {
        return subscribe(0, listener);
    }

    /**
     * Replays the retained events to the listener, and then delivers each new one. The listener must not block or
     * throw.
     *
     * @param afterSequence the sequence number of the last event that the listener already has
     * @return an action that unsubscribes the listener
     */
    public synchronized Runnable subscribe(long afterSequence, Consumer<OperationEvent> listener) {
        events.stream().filter(event -> event.sequence() > afterSequence).forEach(listener);
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    /** Records a heartbeat without publishing an event. */
    public void recordHeartbeat() {
        heartbeat.recordProgress();
    }

    /** Sets the target cluster of a join. The value is published with the next event. */
    public synchronized void setTargetCluster(ClusterId cluster) {
        targetCluster = cluster.hex();
    }

    /** Sets the source of a rebuild. The value is published with the next event. */
    public synchronized void setSource(SourceView newSource) {
        source = newSource;
    }

    /** Sets {@link OperationView#losses} and {@link OperationView#stoppedServices}. They are published with the next event. */
    public synchronized void setLosses(List<String> losses, @Nullable List<String> stoppedServices) {
        view = view.toBuilder().losses(losses).stoppedServices(stoppedServices).build();
    }

    /** Announces a phase. A client decides which phases are worth a line. */
    public synchronized void enterPhase(Phase phase, String message) {
        updateProgress(phase, message, List.of(), /* minor= */ true);
    }

    /** Reports what the operator should not miss, such as a warning or the cause of a delay. */
    @Override
    public synchronized void reportProgress(String message) {
        updateProgress(view.phase(), message, List.of(), /* minor= */ false);
    }

    /** Reports what is of interest only until the next event. */
    public synchronized void reportMinor(String message) {
        enterPhase(view.phase(), message);
    }

    /** Makes this operation stand for an earlier attempt too. The value is published with the next event. */
    public synchronized void repeat(OperationView earlier) {
        OperationView.Repetition attempts = earlier.attempts();
        view = view.toBuilder()
                .repetition(new OperationView.Repetition(attempts.count() + 1, attempts.since()))
                .build();
    }

    /**
     * Publishes a line that etcd has written. Reading this output requires the {@code inspect} role, so it must not be
     * included in a message. The line is not added to the view, which observers and etcd's clients can read.
     */
    public synchronized void reportOutput(String program, String line) {
        String output = program + ": " + line;
        log.info("{} {}, {}", view.kind().wireName(), view.id(), output);
        publish(output, /* minor= */ false);
    }

    /** Publishes an event immediately if the set of failing gates has changed, and otherwise every few seconds. */
    @Override
    public synchronized void reportWaiting(List<GateView> failedGates) {
        heartbeat.recordProgress();
        List<String> gateNames = failedGates.stream().map(GateView::name).toList();
        if (!gateNames.equals(awaitedGates) || nextWaitingReport.isExpired()) {
            awaitedGates = gateNames;
            nextWaitingReport = time.after(WAITING_REPORT_INTERVAL);
            // The message omits the remaining settle time, which would cause a new event each time.
            String message = Gate.containsOnly(GateId.SETTLED, failedGates)
                    ? "the member is healthy; waiting for it to settle"
                    : "waiting for " + Gate.summary(failedGates);
            updateProgress(view.phase(), message, failedGates, /* minor= */ true);
        }
    }

    public synchronized void complete(OperationResult result) {
        complete(view.phase(), result);
    }

    /** Publishes the result of crash recovery, which may have reached a later phase. */
    public void complete(Phase phase, OperationResult result) {
        update(phase, result, /* minor= */ false);
    }

    private void updateProgress(Phase phase, String message, List<GateView> gates, boolean minor) {
        update(phase, OperationResult.of(OperationState.RUNNING, message).withGates(gates), minor);
    }

    private synchronized void update(Phase phase, OperationResult status, boolean minor) {
        String message = status.message();
        if (status.state() == view.state() && phase == view.phase() && message.equals(view.message())) {
            return;
        }
        boolean running = status.state() == OperationState.RUNNING;
        view = view.toBuilder()
                .state(status.state())
                .phase(phase)
                .message(message)
                .endedAt(running ? null : time.timestamp())
                .gates(status.gates())
                .dbSize(status.space())
                .notice(running ? null : status.notice())
                .targetCluster(targetCluster)
                .skipped(status.skipped())
                .source(source)
                .build();
        // Log and audit first. If the agent crashes before notifying the subscribers, they are notified after it
        // restarts.
        logState();
        publish(null, minor);
    }

    private void publish(@Nullable String output, boolean minor) {
        heartbeat.recordProgress();
        long elapsedMillis = previousElapsedMillis + (time.nanos() - startNanos) / 1_000_000;
        long sequence = events.isEmpty() ? 1 : latestSequence() + 1;
        OperationEvent event = new OperationEvent(sequence, time.timestamp(), elapsedMillis, view, output, minor);
        events.add(event);
        if (events.size() > MAX_EVENTS) {
            events.removeFirst();
        }
        listeners.forEach(listener -> deliver(listener, event));
    }

    private void logState() {
        String subject =
                view.kind().wireName() + " " + view.id() + " of " + view.memberName() + " (" + view.memberId() + ")";
        if (isRunning()) {
            log.info("{}, {}: {}", subject, view.phase().wireName(), view.message());
            return;
        }
        List<GateView> failedGates = Gate.failed(view.gates());
        String message = failedGates.isEmpty()
                ? view.message()
                : view.message() + " [failed gates: " + Gate.summary(failedGates) + "]";
        // Failures are logged as warnings, so that journalctl -p warning finds every failed operation.
        log.atLevel(view.state() == OperationState.FAILED ? Level.WARN : Level.INFO)
                .log("{}, {}: {}", subject, view.state().wireName(), message);
        audit(
                view.requestedBy(),
                subject,
                view.state().wireName() + " in phase " + view.phase().wireName() + ": " + message);
    }

    /** Delivers an event. A listener that throws is dropped, so that it cannot prevent the start of etcd. */
    private void deliver(Consumer<OperationEvent> listener, OperationEvent event) {
        try {
            listener.accept(event);
        } catch (RuntimeException e) {
            listeners.remove(listener);
            log.warn(
                    "Removed a failing listener of operation {}",
                    event.operation().id(),
                    e);
        }
    }
}
