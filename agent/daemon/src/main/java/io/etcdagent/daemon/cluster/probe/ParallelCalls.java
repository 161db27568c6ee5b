package io.etcdagent.daemon.cluster.probe;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs the calls of a health check on other threads, so that one that hangs delays the check by at most the timeout. */
public final class ParallelCalls {

    private static final Logger log = LoggerFactory.getLogger(ParallelCalls.class);

    private ParallelCalls() {}

    /** Makes a call for each target, and returns the results in that order. Omits the calls that fail or time out. */
    public static <T, R> Map<T, R> run(
            ExecutorService executor, Duration timeout, List<T> targets, Function<T, Callable<R>> call)
            throws InterruptedException {
        List<Future<R>> futures =
                executor.invokeAll(targets.stream().map(call).toList(), timeout.toNanos(), TimeUnit.NANOSECONDS);
        Map<T, R> results = new LinkedHashMap<>();
        for (int i = 0; i < targets.size(); i++) {
            try {
                results.put(targets.get(i), futures.get(i).get());
            } catch (ExecutionException | CancellationException e) {
                log.debug("Cannot probe {}: {}", targets.get(i), e.toString());
            }
        }
        return results;
    }

    /**
     * Runs tasks in parallel, none of whose results may be missing.
     *
     * @throws IllegalStateException if one fails or is not done in time, or if the thread is interrupted
     */
    public static void runAll(ExecutorService executor, Duration timeout, Runnable... tasks) {
        try {
            List<Callable<Object>> calls =
                    Stream.of(tasks).map(Executors::callable).toList();
            for (Future<Object> result : executor.invokeAll(calls, timeout.toNanos(), TimeUnit.NANOSECONDS)) {
                result.get();
            }
        } catch (ExecutionException e) {
            throw new IllegalStateException(e.getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("The agent is shutting down", e);
        }
    }
}
