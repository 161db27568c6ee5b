package io.etcdagent.daemon.host.time;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Repeats a probe until it succeeds or a deadline passes. The probe runs at least once. If the deadline passes during a
 * sleep, the probe runs once more. Immutable.
 */
public final class Poller {

    /** Waits between two attempts. May return early. */
    @FunctionalInterface
    public interface Sleeper {
        void sleep(Duration duration) throws InterruptedException;
    }

    /** One attempt. An exception ends the polling. */
    @FunctionalInterface
    public interface Probe<T, X extends Exception> {
        T get() throws X, InterruptedException;
    }

    private final Sleeper sleeper;
    private final Duration initialInterval;
    private final Duration maxInterval;

    private Poller(Sleeper sleeper, Duration initialInterval, Duration maxInterval) {
        this.sleeper = sleeper;
        this.initialInterval = initialInterval;
        this.maxInterval = maxInterval;
    }

    /** Returns a poller that sleeps on the given clock. It must be used by one thread at a time. */
    public static Poller of(Time time, Duration interval) {
        return of(time.signal()::await, interval);
    }

    public static Poller of(Sleeper sleeper, Duration interval) {
        return new Poller(sleeper, interval, interval);
    }

    /** Returns a poller whose interval starts at the given value and doubles up to the interval of this poller. */
    public Poller withBackoffFrom(Duration interval) {
        return new Poller(sleeper, interval, maxInterval);
    }

    /**
     * Polls until the probe returns a value that satisfies the condition.
     *
     * @return the last value, which does not satisfy the condition if the deadline has passed
     */
    public <T, X extends Exception> T poll(Deadline deadline, Probe<T, X> probe, Predicate<? super T> condition)
            throws X, InterruptedException {
        return poll(deadline, probe, condition, value -> {});
    }

    /**
     * Like {@link #poll(Deadline, Probe, Predicate)}, but also passes each rejected value to the callback before
     * sleeping.
     */
    public <T, X extends Exception> T poll(
            Deadline deadline, Probe<T, X> probe, Predicate<? super T> condition, Consumer<? super T> onRetry)
            throws X, InterruptedException {
        Duration interval = initialInterval;
        while (true) {
            T value = probe.get();
            if (condition.test(value) || deadline.isExpired()) {
                return value;
            }
            onRetry.accept(value);
            sleeper.sleep(interval);
            Duration doubled = interval.multipliedBy(2);
            interval = doubled.compareTo(maxInterval) < 0 ? doubled : maxInterval;
        }
    }

    /** Polls until the probe returns a value, and returns empty if the deadline passes first. */
    public <T, X extends Exception> Optional<T> pollUntilPresent(Deadline deadline, Probe<Optional<T>, X> probe)
            throws X, InterruptedException {
        return poll(deadline, probe, Optional::isPresent);
    }

    /** Polls until the condition holds, and returns false if the deadline passes first. */
    public <X extends Exception> boolean await(Deadline deadline, Probe<Boolean, X> condition)
            throws X, InterruptedException {
        return poll(deadline, condition, Boolean::booleanValue);
    }
}
