package io.etcdagent.daemon.time;

import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;

/**
 * The agent's clocks, threads and waits. Code that uses only these also runs in a simulation, where a test controls the
 * time and the order of events.
 *
 * <p>Never wait while holding a lock that another thread may need.
 */
public interface Time {

    /** The wall clock's time, for people to read. It may jump. */
    Instant now();

    /** The wall clock's time in ISO 8601, to the millisecond. */
    default String timestamp() {
        return now().truncatedTo(ChronoUnit.MILLIS).toString();
    }

    /** Nanoseconds since an arbitrary origin; they never go back. See {@link System#nanoTime}. */
    long nanos();

    /** The deadline that ends after this duration. */
    default Deadline after(Duration duration) {
        return Deadline.after(duration, this::nanos);
    }

    /** Starts a thread that does not keep the process alive. */
    Worker start(String name, Runnable task);

    /** Creates a signal to wait for. */
    Signal signal();

    /** A running thread. */
    interface Worker {

        /** Interrupts the thread, also while it waits. */
        void interrupt();

        /**
         * Waits until the thread has ended.
         *
         * @return whether it has ended in time
         */
        boolean join(Duration timeout) throws InterruptedException;
    }

    /** One thread waits for it, and any thread may raise it. */
    interface Signal {

        /**
         * Ends the current wait or, if nobody waits, the next one. Raising it several times before a wait ends only
         * that wait.
         */
        void raise();

        /**
         * Waits until the signal is raised.
         *
         * @return whether it was raised; false if the time is up. With a duration of zero this only checks, without
         *     waiting
         */
        boolean await(Duration timeout) throws InterruptedException;
    }
}
