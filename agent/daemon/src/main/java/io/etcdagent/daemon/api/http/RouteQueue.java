package io.etcdagent.daemon.api.http;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import org.jspecify.annotations.Nullable;

/**
 * Runs the requests of one slow route, a few at a time. The others wait here without a thread, so a route that hangs
 * delays nothing but itself. Thread-safe.
 */
final class RouteQueue implements Executor {

    private final Executor threads;
    private final int maxRunning;
    private final Queue<Runnable> waiting = new ArrayDeque<>();
    private int running;

    /** Creates a queue on an executor that starts each task at once, or rejects it. */
    RouteQueue(Executor threads, int maxRunning) {
        this.threads = threads;
        this.maxRunning = maxRunning;
    }

    /**
     * Runs or queues a request.
     *
     * @throws RejectedExecutionException if there is no thread
     */
    @Override
    public synchronized void execute(Runnable request) {
        if (running < maxRunning) {
            threads.execute(() -> runFrom(request));
            running++;
        } else {
            waiting.add(request);
        }
    }

    /** Withdraws a request, and returns whether it was still waiting. */
    synchronized boolean remove(Runnable request) {
        return waiting.remove(request);
    }

    private void runFrom(Runnable first) {
        for (Runnable request = first; request != null; request = takeNextOrRetire()) {
            request.run();
        }
    }

    private synchronized @Nullable Runnable takeNextOrRetire() {
        Runnable next = waiting.poll();
        if (next == null) {
            running--;
        }
        return next;
    }
}
