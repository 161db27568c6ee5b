package io.etcdagent.daemon.time;

import java.time.Duration;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repeats a piece of work on a thread of its own.
 *
 * <p>If a round fails with an internal error, the error is logged and the next round comes all the same: other parts of
 * the agent rely on the loop, and most of its work may still be possible.
 */
public final class Loop implements AutoCloseable {

    /** One round of the work. */
    @FunctionalInterface
    public interface Task {
        /** Does what is due, and returns the pause until the next round. {@link Loop#wake} ends the pause early. */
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
    private volatile boolean closed;
    private volatile Optional<Time.Worker> worker = Optional.empty();

    /** The last error that was logged: if it repeats, it must not fill the log. Only the loop's thread uses this. */
    private String lastDefect = "";

    /** Does nothing before {@link #start}. */
    public Loop(String name, Task task, Time time) {
        this.name = name;
        this.task = task;
        this.time = time;
        this.wakeUp = time.signal();
        this.heartbeat = new Heartbeat(time::nanos);
    }

    public void start() {
        worker = Optional.of(time.start(name, this::runLoop));
    }

    /** Starts the next round now, or right after the one that is running. */
    public void wake() {
        wakeUp.raise();
    }

    /**
     * The time since the last round began. If it is longer than a round and the pause after it take, the loop is stuck.
     */
    public Duration timeSinceProgress() {
        return heartbeat.timeSinceProgress();
    }

    private void runLoop() {
        try {
            while (true) {
                // This round serves all calls of wake() so far.
                wakeUp.await(Duration.ZERO);
                if (closed) {
                    return;
                }
                heartbeat.recordProgress();
                wakeUp.await(runOnce());
            }
        } catch (InterruptedException e) {
            log.debug("the loop {} ends", name);
        }
    }

    private Duration runOnce() throws InterruptedException {
        try {
            Duration delay = task.run();
            lastDefect = "";
            return delay;
        } catch (RuntimeException e) {
            if (!e.toString().equals(lastDefect)) {
                lastDefect = e.toString();
                log.error("the loop {} continues after an internal error", name, e);
            }
            return ERROR_BACKOFF;
        }
    }

    /** Interrupts the round that is running, and waits some seconds for its end. */
    @Override
    public void close() {
        closed = true;
        worker.ifPresent(thread -> {
            // Both, because something in a round may swallow the interrupt.
            wakeUp.raise();
            thread.interrupt();
            try {
                if (!thread.join(SHUTDOWN_TIMEOUT)) {
                    log.warn("the loop {} does not end, and is left behind", name);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        });
    }
}
