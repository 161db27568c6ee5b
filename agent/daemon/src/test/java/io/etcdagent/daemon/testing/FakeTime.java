package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.host.time.SystemTime;
import java.time.Instant;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** A {@link SystemTime} with controllable clocks. Threads and waits are real. */
public class FakeTime extends SystemTime {

    private final LongSupplier nanos;
    private final Supplier<Instant> wallClock;

    /** Creates an instance that uses the system's wall clock. */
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
