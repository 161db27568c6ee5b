package io.etcdagent.daemon.host.time;

import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** The {@link Time} implementation that uses the system clocks and real threads. */
public class SystemTime implements Time {

    private final Clock clock = Clock.systemUTC();

    @Override
    public Instant now() {
        return clock.instant();
    }

    @Override
    public long nanos() {
        return System.nanoTime();
    }

    @Override
    public Worker start(String name, Runnable task) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        thread.start();
        return new Worker() {
            @Override
            public void interrupt() {
                thread.interrupt();
            }

            @Override
            public boolean join(Duration timeout) throws InterruptedException {
                // A timeout of zero would wait forever.
                thread.join(Math.max(1, timeout.toMillis()));
                return !thread.isAlive();
            }
        };
    }

    @Override
    public Signal signal() {
        Semaphore raised = new Semaphore(0);
        return new Signal() {
            @Override
            public void raise() {
                raised.release();
            }

            @Override
            public boolean await(Duration timeout) throws InterruptedException {
                if (!raised.tryAcquire(Math.max(0, timeout.toNanos()), TimeUnit.NANOSECONDS)) {
                    return false;
                }
                raised.drainPermits();
                return true;
            }
        };
    }
}
