package io.etcdagent.daemon.host.time;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a task repeatedly on a dedicated thread.
 *
 * <p>A runtime exception is logged and does not stop the loop, because other components rely on the task running.
 */
public final class Loop implements AutoCloseable {

    /** One iteration of the loop. */
    @FunctionalInterface
    public interface Task {
        /** Runs the task and returns the delay until the next run. {@link Loop#wake} cuts the delay short. */
        Duration run() throws InterruptedException;
    }

    private static final Logger log = LoggerFactory.getLogger(Loop.class);
    private static final Duration ERROR_BACKOFF = Duration.ofSeconds(2);
    private static final Duration SHUTDOWN_TIMEOUT = Duration.ofSeconds(10);

    private final String name;
    private final Task task;
    private final Time time;
    private final Time.Signal wakeUp;
    private final Heartbeat heartbeat;
    private final DedupLogger errorLog = new DedupLogger(log);
    private final List<Time.Signal> waiters = new CopyOnWriteArrayList<>();
    private volatile boolean closed;
    private volatile Time.@Nullable Worker worker;

    public Loop(String name, Task task, Time time) {
        this.name = name;
        this.task = task;
        this.time = time;
        this.wakeUp = time.signal();
        this.heartbeat = new Heartbeat(time::nanos);
    }

    public void start() {
        worker = time.start(name, this::runLoop);
    }

    /** Runs the task immediately, or right after the current run. */
    public void wake() {
        wakeUp.raise();
    }

    /** Like {@link #wake}, but waits until that run has ended or the timeout has passed. */
    public void runAndWait(Duration timeout) throws InterruptedException {
        Time.Signal done = time.signal();
        waiters.add(done);
        try {
            wake();
            done.await(timeout);
        } finally {
            waiters.remove(done);
        }
    }

    /** Returns the time since the last run started. If this exceeds one run plus its delay, the loop is stuck. */
    public Duration timeSinceProgress() {
        return heartbeat.timeSinceProgress();
    }

    private void runLoop() {
        try {
            while (true) {
                // Discard pending wake-ups, because the task is about to run anyway.
                wakeUp.await(Duration.ZERO);
                if (closed) {
                    return;
                }
                heartbeat.recordProgress();
                List<Time.Signal> waiting = List.copyOf(waiters);
                Duration delay = runOnce();
                waiting.forEach(Time.Signal::raise);
                wakeUp.await(delay);
            }
        } catch (InterruptedException e) {
            log.debug("Loop {} stopped", name);
        }
    }

    private Duration runOnce() throws InterruptedException {
        try {
            Duration delay = task.run();
            errorLog.reset();
            return delay;
        } catch (RuntimeException e) {
            errorLog.error("Unexpected error in loop {}, will retry", name, e);
            return ERROR_BACKOFF;
        }
    }

    /** Interrupts the current run and waits a bounded time for the thread to exit. */
    @Override
    public void close() {
        closed = true;
        Time.Worker thread = worker;
        if (thread == null) {
            return;
        }
        // Signal as well as interrupt, in case the task swallows the interrupt.
        wakeUp.raise();
        thread.interrupt();
        try {
            if (!thread.join(SHUTDOWN_TIMEOUT)) {
                log.warn("Loop {} did not stop in time, abandoning its thread", name);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
