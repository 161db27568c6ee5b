package io.etcdagent.daemon.host.time;

import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.UUID;

/**
 * Abstracts clocks, threads, waiting and random IDs. Code that uses only this interface can run in a deterministic
 * simulation.
 *
 * <p>Never wait while holding a lock that another thread may need, unless it is a {@link Mutex}.
 */
public interface Time {

    /** Returns the wall-clock time, for display only. It may jump. */
    Instant now();

    /** Returns the wall-clock time in ISO 8601, with millisecond precision. */
    default String timestamp() {
        return now().truncatedTo(ChronoUnit.MILLIS).toString();
    }

    /** Returns monotonic nanoseconds from an arbitrary origin. See {@link System#nanoTime}. */
    long nanos();

    /** Returns a deadline that expires after the given duration. */
    default Deadline after(Duration duration) {
        return Deadline.after(duration, this::nanos);
    }

    /** Starts a daemon thread. */
    Worker start(String name, Runnable task);

    /** Creates a new signal. */
    Signal signal();

    /** Creates a new mutex. */
    default Mutex mutex() {
        Object monitor = new Object();
        return new Mutex() {
            @Override
            public <X extends Exception> void run(Task<X> task) throws X {
                synchronized (monitor) {
                    task.run();
                }
            }
        };
    }

    /** Returns a random UUID. */
    default UUID randomUuid() {
        return UUID.randomUUID();
    }

    /** A reentrant lock that may be held while waiting. */
    interface Mutex {

        interface Task<X extends Exception> {
            void run() throws X;
        }

        /** Runs the task while holding the lock. */
        <X extends Exception> void run(Task<X> task) throws X;
    }

    /** A running thread. */
    interface Worker {

        void interrupt();

        /**
         * Waits for the thread to exit.
         *
         * @return whether it exited before the timeout
         */
        boolean join(Duration timeout) throws InterruptedException;
    }

    /** An auto-reset event that one thread waits for and any thread may raise. */
    interface Signal {

        /**
         * Ends the current wait, or the next one if no thread is waiting. Repeated calls before a wait are coalesced.
         */
        void raise();

        /**
         * Waits until the signal is raised. A zero timeout polls without blocking.
         *
         * @return true if the signal was raised, false on timeout
         */
        boolean await(Duration timeout) throws InterruptedException;
    }
}
