package io.etcdagent.daemon.host.time;

import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * A point in time on a monotonic clock, unaffected by wall-clock adjustments.
 *
 * @param clock a source of nanoseconds, such as {@link System#nanoTime}
 */
public record Deadline(long deadlineNanos, LongSupplier clock) {

    public static Deadline after(Duration duration, LongSupplier clock) {
        return new Deadline(clock.getAsLong() + duration.toNanos(), clock);
    }

    /** Returns the remaining time, which is negative after the deadline. */
    public Duration remaining() {
        return Duration.ofNanos(deadlineNanos - clock.getAsLong());
    }

    public boolean isExpired() {
        return deadlineNanos - clock.getAsLong() <= 0;
    }

    /** Returns the remaining time, clamped between zero and the limit. */
    public Duration remainingAtMost(Duration limit) {
        Duration remaining = remaining();
        if (remaining.isNegative()) {
            return Duration.ZERO;
        }
        return remaining.compareTo(limit) < 0 ? remaining : limit;
    }
}
