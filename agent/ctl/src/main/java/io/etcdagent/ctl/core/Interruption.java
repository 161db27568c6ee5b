package io.etcdagent.ctl.core;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Delays the exit after SIGINT, SIGTERM or SIGHUP until it is closed, so that a member is not left stopped. The exit
 * status is then 128 plus the number of the signal.
 */
public final class Interruption implements AutoCloseable {

    private final CountDownLatch requested = new CountDownLatch(1);
    private final CountDownLatch closed = new CountDownLatch(1);
    private final InterruptHook hook = new InterruptHook(this::delayExit);

    private volatile Runnable listener = () -> {};

    private void delayExit() {
        requested.countDown();
        listener.run();
        try {
            closed.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Replaces the action that a signal causes. If one has already arrived, the action runs now, and perhaps twice. */
    public void setListener(Runnable newListener) {
        listener = newListener;
        if (isRequested()) {
            newListener.run();
        }
    }

    public boolean isRequested() {
        return requested.getCount() == 0;
    }

    /** Sleeps, but not beyond a signal. */
    public void sleep(Duration duration) throws InterruptedException {
        var unused = requested.await(duration.toNanos(), TimeUnit.NANOSECONDS);
    }

    @Override
    public void close() {
        closed.countDown();
        hook.remove();
    }
}
