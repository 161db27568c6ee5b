package io.etcdagent.daemon.testing;

import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/** A {@link FakeTime} that shortens waits of up to 15 seconds to one millisecond. */
public final class AcceleratedTime extends FakeTime {

    private static final Duration MAX_SKIPPED_WAIT = Duration.ofSeconds(15);

    private final Consumer<Duration> waitListener;

    /** Creates a clock that reports the requested duration of each shortened wait to {@code waitListener}. */
    public AcceleratedTime(LongSupplier nanos, Consumer<Duration> waitListener) {
        super(nanos);
        this.waitListener = waitListener;
    }

    @Override
    public Signal signal() {
        Signal delegate = super.signal();
        return new Signal() {
            @Override
            public void raise() {
                delegate.raise();
            }

            @Override
            public boolean await(Duration timeout) throws InterruptedException {
                if (timeout.isZero() || timeout.compareTo(MAX_SKIPPED_WAIT) > 0) {
                    return delegate.await(timeout);
                }
                waitListener.accept(timeout);
                return delegate.await(Duration.ofMillis(1));
            }
        };
    }
}
