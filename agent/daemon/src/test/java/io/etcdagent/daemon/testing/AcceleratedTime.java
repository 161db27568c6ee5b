package io.etcdagent.daemon.testing;

import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * This machine's threads, with a clock that a test may set. A thread that would check again after some seconds does so
 * after a millisecond.
 */
public final class AcceleratedTime extends FakeTime {

    private static final Duration MAX_SKIPPED_WAIT = Duration.ofSeconds(15);

    private final Consumer<Duration> waitListener;

    /** @param waitListener gets the intended length of each of these waits */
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
