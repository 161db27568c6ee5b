package io.etcdagent.simulation.kernel;

import io.etcdagent.daemon.host.time.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * Runs the tasks of {@code invokeAll} on the calling thread, in a seeded random order. Separate threads could produce
 * the same order, but the context switches would cost more than the tasks. If a task is slow, the remaining ones get
 * their own threads, so that they do not miss a deadline that they would meet in a real pool.
 */
final class SimulatedExecutor extends AbstractExecutorService {

    private record Call<T>(Callable<T> task, CompletableFuture<T> future) {

        /** Errors are not caught, because they unwind the threads of a crashed process. */
        private void run() {
            try {
                future.complete(task.call());
            } catch (Exception e) {
                future.completeExceptionally(e);
            }
        }
    }

    /** Longer than the typical total latency of the calls to healthy members, but much shorter than their timeout. */
    private static final Duration MAX_QUEUE_TIME = Duration.ofMillis(700);

    private final SimulatedTime time;
    private final Scheduler scheduler;

    SimulatedExecutor(SimulatedTime time, Scheduler scheduler) {
        this.time = time;
        this.scheduler = scheduler;
    }

    /** Runs the task synchronously, because the caller cannot block on another thread in simulated time. */
    @Override
    public void execute(Runnable task) {
        task.run();
    }

    @Override
    public <T> List<Future<T>> invokeAll(Collection<? extends Callable<T>> tasks, long timeout, TimeUnit unit)
            throws InterruptedException {
        Deadline deadline = time.after(Duration.of(timeout, unit.toChronoUnit()));
        List<Call<T>> calls = new ArrayList<>();
        for (Callable<T> task : tasks) {
            calls.add(new Call<>(task, new CompletableFuture<>()));
        }
        List<Call<T>> pending = new ArrayList<>(calls);
        Collections.shuffle(pending, scheduler.random());
        List<Scheduler.Task> threads = new ArrayList<>();
        if (pending.size() > 1) {
            scheduler.schedule(MAX_QUEUE_TIME, () -> {
                pending.forEach(call -> threads.add(scheduler.startWithoutYield(time, "pool", call::run)));
                pending.clear();
            });
        }
        while (!pending.isEmpty()
                && !deadline.isExpired()
                && !Thread.currentThread().isInterrupted()) {
            pending.remove(0).run();
        }
        pending.clear();
        if (!threads.isEmpty() && !Thread.currentThread().isInterrupted()) {
            scheduler.waitUntil(
                    () -> threads.stream().allMatch(Scheduler.Task::hasEnded), deadline.remaining(), "await the pool");
        }
        calls.forEach(call -> call.future().cancel(true));
        threads.forEach(Scheduler.Task::interrupt);
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        return calls.stream().<Future<T>>map(Call::future).toList();
    }

    @Override
    public void shutdown() {
        // There are no threads to stop.
    }

    @Override
    public List<Runnable> shutdownNow() {
        return List.of();
    }

    @Override
    public boolean isShutdown() {
        return false;
    }

    @Override
    public boolean isTerminated() {
        return false;
    }

    @Override
    public boolean awaitTermination(long timeout, TimeUnit unit) {
        return true;
    }
}
