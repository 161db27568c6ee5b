package io.etcdagent.daemon.host.time;

import java.time.Duration;
import java.util.function.LongSupplier;

/** Tracks when a thread last made progress, so that other threads can detect a stall. */
public final class Heartbeat {

    private final LongSupplier nanoClock;
    private volatile long lastProgressNanos;

    /** Creates a heartbeat, and records the current time as the last progress. */
    public Heartbeat(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        this.lastProgressNanos = nanoClock.getAsLong();
    }

    public void recordProgress() {
        lastProgressNanos = nanoClock.getAsLong();
    }

    public Duration timeSinceProgress() {
        return Duration.ofNanos(Math.max(0, nanoClock.getAsLong() - lastProgressNanos));
    }
}
