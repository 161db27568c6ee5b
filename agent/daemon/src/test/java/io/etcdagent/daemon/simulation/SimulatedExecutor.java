package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * Runs the tasks of {@code invokeAll} on the calling thread, in a seeded random order. Separate threads could produce
 * the same order, but the context switches would cost more than the tasks.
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

    private final Time time;
    private final Random random;

    SimulatedExecutor(Time time, Random random) {
        this.time = time;
        this.random = random;
    }

    /** Runs the task at once, because the caller could not wait for another thread through its {@code Time}. */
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
        List<Call<T>> shuffled = new ArrayList<>(calls);
        Collections.shuffle(shuffled, random);
        for (Call<T> call : shuffled) {
            if (deadline.isExpired() || Thread.currentThread().isInterrupted()) {
                call.future().cancel(true);
            } else {
                call.run();
            }
        }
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
