package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.engine.OperationRegistry.TrackedOperation;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * What the callers' threads and the worker share: the one operation that may run, and the work that is pending without
 * one. Thread-safe. {@link Admission} locks it to check and to occupy it in one step.
 */
final class OperationSlot {

    /** How long requests wait for the agent to become ready. Well below the client's 10 s timeout. */
    private static final Duration READY_TIMEOUT = Duration.ofSeconds(5);

    private static final Duration READY_POLL_INTERVAL = Duration.ofMillis(50);

    private final LocalEtcd localEtcd;
    private final Time time;
    private final Time.Signal wakeUp;

    // Guarded by "this".
    private @Nullable TrackedOperation current;
    private @Nullable TrackedOperation scheduled;
    private PendingWork pendingWork =
            new PendingWork.Cleanup("The agent has just started and is checking for unfinished operations.");
    private boolean pendingWorkChecked;
    private Deadline readyDeadline;
    private boolean closed;

    OperationSlot(LocalEtcd localEtcd, Time time) {
        this.localEtcd = localEtcd;
        this.time = time;
        this.readyDeadline = time.after(READY_TIMEOUT);
        this.wakeUp = time.signal();
    }

    /**
     * Returns the running operation. An operation is considered finished as soon as its subscribers are notified, so
     * that they can submit the next one.
     */
    synchronized Optional<OperationView> current() {
        return Optional.ofNullable(current)
                .map(TrackedOperation::view)
                .filter(view -> view.state() == OperationState.RUNNING);
    }

    synchronized void occupy(TrackedOperation tracked) {
        current = tracked;
    }

    /** Frees the slot, unless the next operation has already been accepted. */
    synchronized void release(TrackedOperation tracked) {
        if (tracked.equals(current)) {
            current = null;
        }
    }

    /** Hands the operation to the worker. */
    void schedule(TrackedOperation tracked) {
        synchronized (this) {
            scheduled = tracked;
        }
        wakeUp.raise();
    }

    void wakeWorker() {
        wakeUp.raise();
    }

    synchronized boolean hasScheduled() {
        return scheduled != null;
    }

    synchronized Optional<TrackedOperation> takeScheduled() {
        Optional<TrackedOperation> next = Optional.ofNullable(scheduled);
        scheduled = null;
        return next;
    }

    /** Blocks until an operation is scheduled, the slot is closed or the time is up. */
    void awaitWork(Duration timeout) throws InterruptedException {
        wakeUp.await(timeout);
    }

    synchronized PendingWork pendingWork() {
        return pendingWork;
    }

    synchronized boolean hasCheckedPendingWork() {
        return pendingWorkChecked;
    }

    synchronized void setPendingWork(PendingWork pending) {
        pendingWork = pending;
        pendingWorkChecked = true;
        if (isFinishedCleanup(pending)) {
            readyDeadline = time.after(READY_TIMEOUT);
        }
    }

    /** Blocks for up to a few seconds after startup or a cleanup, until the local member and the pending work are known. */
    void awaitReady() {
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
                || (pendingWork.intent().keepsStopped() && localEtcd.node().isEmpty());
        boolean ready = pendingWorkChecked && !memberUnknown && !isFinishedCleanup(pendingWork);
        // However long etcd took to respond, the next pass of crash recovery will notice that it has.
        boolean outdated = pendingWork instanceof PendingWork.MemberUnknown
                && localEtcd.node().isPresent();
        return ready || closed || (readyDeadline.isExpired() && !outdated);
    }

    private static boolean isFinishedCleanup(PendingWork pending) {
        return pending instanceof PendingWork.Cleanup cleanup && cleanup.done();
    }

    /** Admits nothing more, and returns the operation that occupies the slot, if any. */
    Optional<Operation> close() {
        TrackedOperation last;
        synchronized (this) {
            closed = true;
            last = current;
        }
        wakeUp.raise();
        return Optional.ofNullable(last).map(TrackedOperation::operation);
    }

    synchronized boolean isClosed() {
        return closed;
    }
}
