package io.etcdagent.simulation.kernel;

import io.etcdagent.daemon.host.time.Time;
import java.time.Duration;
import java.time.Instant;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** The clocks and threads of one simulated process. A restarted process gets a new instance. */
public final class SimulatedTime implements Time {

    private static final Instant START_TIME = Instant.parse("2030-01-01T00:00:00Z");

    private final Scheduler scheduler;
    private final String name;
    private final long startNanos;
    private Duration clockOffset = Duration.ZERO;
    private long frozenUntil;
    private boolean crashed;

    SimulatedTime(Scheduler scheduler, String name) {
        this.scheduler = scheduler;
        this.name = name;
        this.startNanos = scheduler.nanos();
    }

    String name() {
        return name;
    }

    // Fault injection

    /** Terminates all threads. Their {@code finally} blocks run, but can no longer affect the simulation. */
    public void crash() {
        kill();
        scheduler.yieldToOthers("yield");
    }

    /** Like {@link #crash}, but does not yield, so that it can be part of a larger fault. */
    public void kill() {
        crashed = true;
        scheduler.record(name + " crashed");
    }

    /** Suspends all threads, as heavy swapping or a VM pause would. */
    public void freeze(Duration duration) {
        frozenUntil = scheduler.deadlineAfter(duration);
        scheduler.record(name + " is frozen for " + duration);
        scheduler.yieldToOthers("yield");
    }

    /** Sets the wall clock forward or back. */
    public void stepClock(Duration offset) {
        clockOffset = clockOffset.plus(offset);
    }

    public boolean hasCrashed() {
        return crashed;
    }

    public long frozenUntil() {
        return frozenUntil;
    }

    // Time implementation

    @Override
    public Instant now() {
        return START_TIME.plusNanos(scheduler.nanos()).plus(clockOffset);
    }

    /** Returns the time since this process started. Values from different processes are not comparable. */
    @Override
    public long nanos() {
        return scheduler.nanos() - startNanos;
    }

    @Override
    public Worker start(String threadName, Runnable work) {
        Scheduler.Task task = scheduler.start(this, threadName, work);
        return new Worker() {
            @Override
            public void interrupt() {
                scheduler.record("interrupt", task.name());
                task.interrupt();
                scheduler.maybeYield();
            }

            @Override
            public boolean join(Duration timeout) throws InterruptedException {
                return await(task::hasEnded, timeout, "join", task.name());
            }
        };
    }

    /** Returns an executor that runs its tasks on the calling thread unless they are slow. */
    public ExecutorService executor() {
        return new SimulatedExecutor(this, scheduler);
    }

    @Override
    public Signal signal() {
        return new SimulatedSignal();
    }

    @Override
    public Mutex mutex() {
        return new SimulatedMutex();
    }

    @Override
    public UUID randomUuid() {
        return new UUID(scheduler.random().nextLong(), scheduler.random().nextLong());
    }

    private boolean await(BooleanSupplier condition, Duration timeout, Object... description)
            throws InterruptedException {
        scheduler.currentTask();
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        if (timeout.isZero()) {
            // A poll does not yield. Other threads run at the next real wait.
            return condition.getAsBoolean();
        }
        boolean satisfied = scheduler.waitUntil(condition, timeout, description);
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        return satisfied;
    }

    private final class SimulatedMutex implements Mutex {
        private Scheduler.@Nullable Task owner;

        @Override
        public <X extends Exception> void run(Mutex.Task<X> task) throws X {
            Scheduler.Task caller = scheduler.currentTask();
            if (owner == caller) {
                task.run();
                return;
            }
            // Like a monitor, the mutex ignores an interrupt.
            boolean interrupted = false;
            while (owner != null) {
                scheduler.waitUntil(() -> owner == null, Scheduler.FOREVER, "await mutex");
                interrupted |= Thread.interrupted();
            }
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
            owner = caller;
            try {
                task.run();
            } finally {
                owner = null;
            }
        }
    }

    private final class SimulatedSignal implements Signal {
        private final Scheduler.Flag raised = new Scheduler.Flag();
        private @Nullable Thread waiter;

        @Override
        public void raise() {
            scheduler.currentTask();
            raised.set(true);
            scheduler.record("raise signal");
            scheduler.maybeYield();
        }

        @Override
        public boolean await(Duration timeout) throws InterruptedException {
            if (waiter != null) {
                throw new IllegalStateException("a signal supports only one waiting thread");
            }
            waiter = Thread.currentThread();
            try {
                boolean wasRaised = SimulatedTime.this.await(raised, timeout, "await signal");
                raised.set(false);
                return wasRaised;
            } finally {
                waiter = null;
            }
        }
    }
}
