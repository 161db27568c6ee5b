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
 * Asks several members one after the other, in an order that the seed decides, on the thread that waits for all of
 * them. Separate threads could do this in the same order, but switching to each costs more than its work.
 */
final class SimulatedExecutor extends AbstractExecutorService {

    private record Call<T>(Callable<T> task, CompletableFuture<T> future) {

        /** An Error is not an answer: it ends the thread of a process that has crashed. */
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

    /** The caller could not wait for this task through its {@code Time}. */
    @Override
    public void execute(Runnable task) {
        throw new UnsupportedOperationException("a simulated thread waits by Time only: use invokeAll, or a signal");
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
        // It has no threads.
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
