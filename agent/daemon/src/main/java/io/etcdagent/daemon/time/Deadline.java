package io.etcdagent.daemon.time;

import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * A moment on a monotonic clock. Steps of the wall clock do not move it.
 *
 * @param atNanos the moment, in the clock's nanoseconds
 * @param clock nanoseconds from an arbitrary origin, as {@link System#nanoTime} gives them
 */
public record Deadline(long atNanos, LongSupplier clock) {

    public static Deadline after(Duration duration, LongSupplier clock) {
        return new Deadline(clock.getAsLong() + duration.toNanos(), clock);
    }

    /** The time that is left; negative after the deadline. */
    public Duration remaining() {
        return Duration.ofNanos(atNanos - clock.getAsLong());
    }

    public boolean isExpired() {
        return atNanos - clock.getAsLong() <= 0;
    }

    /** The time that is left, but not more than the limit, and never negative. */
    public Duration remainingAtMost(Duration limit) {
        Duration remaining = remaining();
        if (remaining.isNegative()) {
            return Duration.ZERO;
        }
        return remaining.compareTo(limit) < 0 ? remaining : limit;
    }
}
