package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.time.SystemTime;
import java.time.Instant;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** This machine's threads and waits, with clocks that a test may set. */
public class FakeTime extends SystemTime {

    private final LongSupplier nanos;
    private final Supplier<Instant> wallClock;

    /** With this machine's wall clock. */
    public FakeTime(LongSupplier nanos) {
        this(nanos, new SystemTime()::now);
    }

    public FakeTime(LongSupplier nanos, Supplier<Instant> wallClock) {
        this.nanos = nanos;
        this.wallClock = wallClock;
    }

    @Override
    public long nanos() {
        return nanos.getAsLong();
    }

    @Override
    public Instant now() {
        return wallClock.get();
    }
}
