package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Heartbeat;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** The events of one operation, its newest state, and its followers. Thread-safe. */
public final class OperationEvents implements MemberStart.ProgressListener {

    private static final Logger log = LoggerFactory.getLogger(OperationEvents.class);

    /** The request was audited when it was answered. How the operation ended, perhaps hours later, is audited here. */
    private static final Logger audit = LoggerFactory.getLogger("audit");

    /** How many events are kept; a new follower gets all of them at once. */
    static final int MAX_EVENTS = 200;

    private static final Duration SAME_GATES_AGAIN = Duration.ofSeconds(2);

    private final Time time;
    private final Heartbeat pulse;
    private final long begunAt;

    /** How long the operation had taken before this process of the agent continued it. */
    private final long elapsedBefore;

    private final CopyOnWriteArrayList<Consumer<OperationEvent>> listeners = new CopyOnWriteArrayList<>();

    /** Written under the lock of "this", and read without it. */
    private volatile OperationView view;

    // Guarded by "this".
    private final Deque<OperationEvent> events = new ArrayDeque<>();
    private boolean skipped;
    private String waitedFor = "";
    private Deadline sayAgain;

    /** @param pulse the pulse of the thread that carries out the operation */
    OperationEvents(OperationCheckpoint entry, String memberName, Heartbeat pulse, Time time) {
        this.time = time;
        this.pulse = pulse;
        this.begunAt = time.nanos();
        this.elapsedBefore = 0;
        this.sayAgain = time.after(Duration.ZERO);
        this.view = new OperationView(
                entry.operationId(),
                entry.kind(),
                entry.memberId(),
                memberName,
                OperationState.RUNNING,
                Phase.QUEUE,
                "accepted",
                entry.requestedBy(),
                entry.reason(),
                time.timestamp(),
                null,
                List.of(),
                null,
                null);
        publish();
    }

    /** Continues the events that an earlier process of this agent saved, with their numbering. */
    OperationEvents(List<OperationEvent> earlier, Heartbeat pulse, Time time) {
        this.time = time;
        this.pulse = pulse;
        this.begunAt = time.nanos();
        this.sayAgain = time.after(Duration.ZERO);
        this.events.addAll(earlier);
        this.elapsedBefore = events.getLast().elapsedMillis();
        this.view = events.getLast().operation();
    }

    /** Writes an audit entry for the outcome of something that ended after its request was answered. */
    public static void audit(String who, String what, String outcome) {
        audit.info("{} {} -> {}", who, what, outcome);
    }

    public OperationView view() {
        return view;
    }

    boolean isRunning() {
        return view().state() == OperationState.RUNNING;
    }

    /** The events that are kept, oldest first. */
    public synchronized List<OperationEvent> retainedEvents() {
        return List.copyOf(events);
    }

    public synchronized long latestSequence() {
        return events.getLast().sequence();
    }

    /** Gives the listener every event that is kept, then each new one. */
    public Runnable subscribe(Consumer<OperationEvent> listener) {
        return subscribe(0, listener);
    }

    /**
     * Gives the listener every event so far, then each new one. It must return soon and not throw.
     *
     * @param after the number of the last event that the listener has already
     * @return removes the listener
     */
    public synchronized Runnable subscribe(long after, Consumer<OperationEvent> listener) {
        events.stream().filter(event -> event.sequence() > after).forEach(listener);
        listeners.add(listener);
        return () -> listeners.remove(listener);
    }

    /** Gives a sign of life without an event. */
    public void recordHeartbeat() {
        pulse.recordProgress();
    }

    public void enterPhase(Phase phase, String message) {
        progress(phase, message, List.of());
    }

    @Override
    public synchronized void reportProgress(String message) {
        progress(view.phase(), message, List.of());
    }

    /** Publishes an event at once if different gates are closed than before, otherwise every few seconds. */
    @Override
    public synchronized void reportWaiting(List<GateView> closed) {
        pulse.recordProgress();
        String names = Gate.joinNames(closed);
        if (!names.equals(waitedFor) || sayAgain.isExpired()) {
            waitedFor = names;
            sayAgain = time.after(SAME_GATES_AGAIN);
            // The time left to settle changes at every look, which is not worth an event.
            String words = Gate.isOnly(GateId.SETTLED, closed)
                    ? "all other start gates are open; waiting for them to stay open"
                    : "waiting for " + Gate.summary(closed);
            progress(view.phase(), words, closed);
        }
    }

    /** Returns whether the operation succeeded because it had nothing to do. Not restored after an agent restart. */
    public synchronized boolean isSkipped() {
        return skipped;
    }

    synchronized void complete(OperationResult result) {
        skipped = result.skipped();
        change(view.phase(), result);
    }

    private void progress(Phase phase, String message, List<GateView> gates) {
        change(phase, OperationResult.of(OperationState.RUNNING, message).withGates(gates));
    }

    private synchronized void change(Phase phase, OperationResult status) {
        OperationState state = status.state();
        String message = status.message();
        if (state == view.state() && phase == view.phase() && message.equals(view.message())) {
            return;
        }
        view = new OperationView(
                view.id(),
                view.kind(),
                view.memberId(),
                view.memberName(),
                state,
                phase,
                message,
                view.requestedBy(),
                view.reason(),
                view.startedAt(),
                state == OperationState.RUNNING ? null : time.timestamp(),
                status.gates(),
                status.space(),
                state == OperationState.RUNNING ? null : status.notice());
        publish();
    }

    private void publish() {
        pulse.recordProgress();
        boolean over = view.state() != OperationState.RUNNING;
        List<GateView> failedGates = Gate.failed(view.gates());
        String message = over && !failedGates.isEmpty()
                ? view.message() + " Failed gates: " + Gate.summary(failedGates)
                : view.message();
        String member = view.memberName() + " (" + view.memberId() + ")";
        // A search for warnings in the journal must find every operation that failed.
        log.atLevel(view.state() == OperationState.FAILED ? Level.WARN : Level.INFO)
                .log(
                        "{} {} of {}, {}: {}",
                        view.kind().wireName(),
                        view.id(),
                        member,
                        over ? view.state().wireName() : view.phase().wireName(),
                        message);
        if (over) {
            // Audited before the followers are notified: if the agent dies in between, it notifies them after its
            // restart.
            audit(
                    view.requestedBy(),
                    view.kind().wireName() + " " + view.id() + " of " + member,
                    view.state().wireName() + " in phase " + view.phase().wireName() + ": " + message);
        }
        long elapsed = elapsedBefore + (time.nanos() - begunAt) / 1_000_000;
        long sequence = events.isEmpty() ? 1 : latestSequence() + 1;
        OperationEvent event = new OperationEvent(sequence, time.timestamp(), elapsed, view);
        events.add(event);
        if (events.size() > MAX_EVENTS) {
            events.removeFirst();
        }
        listeners.forEach(listener -> tell(listener, event));
    }

    /** A faulty listener must not keep etcd from being started. */
    private void tell(Consumer<OperationEvent> listener, OperationEvent event) {
        try {
            listener.accept(event);
        } catch (RuntimeException e) {
            listeners.remove(listener);
            log.warn("a listener of operation {} is dropped", event.operation().id(), e);
        }
    }
}
