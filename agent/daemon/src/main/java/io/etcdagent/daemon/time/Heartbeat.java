package io.etcdagent.daemon.time;

import java.time.Duration;
import java.util.function.LongSupplier;

/** Remembers when a thread last made progress, so that another thread can see whether it is stuck. */
public final class Heartbeat {

    private final LongSupplier nanoClock;
    private volatile long lastProgressNanos;

    /**
     * Counts as the first beat.
     *
     * @param nanoClock {@link System#nanoTime}
     */
    public Heartbeat(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        this.lastProgressNanos = nanoClock.getAsLong();
    }

    public void recordProgress() {
        lastProgressNanos = nanoClock.getAsLong();
    }

    /** The time since the last beat. */
    public Duration timeSinceProgress() {
        return Duration.ofNanos(Math.max(0, nanoClock.getAsLong() - lastProgressNanos));
    }
}
