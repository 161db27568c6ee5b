package io.etcdagent.testkit;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.function.Predicate;

/** Polls for a condition. On timeout, the error includes the last result. */
public final class Await {

    private static final long POLL_INTERVAL_MILLIS = 20;

    /** All timeouts are scaled by this factor to tolerate a busy machine. */
    private static final int TIMEOUT_MULTIPLIER = 3;

    private Await() {}

    /**
     * Polls until the result satisfies the condition. Polling continues if the supplier throws an exception.
     *
     * @param description the expected condition, for the failure message
     * @param timeout the expected maximum on an idle machine, before scaling
     * @return the first result that satisfies the condition
     * @throws AssertionError on timeout
     */
    public static <T> T until(
            String description, Duration timeout, Callable<? extends T> supplier, Predicate<? super T> condition) {
        long startNanos = System.nanoTime();
        Duration scaledTimeout = timeout.multipliedBy(TIMEOUT_MULTIPLIER);
        while (true) {
            String lastResult;
            try {
                T value = supplier.call();
                if (condition.test(value)) {
                    return value;
                }
                lastResult = String.valueOf(value);
            } catch (InterruptedException e) {
                throw interruptedError(description, e);
            } catch (Exception e) {
                lastResult = e.toString();
            }
            if (System.nanoTime() - startNanos > scaledTimeout.toNanos()) {
                throw new AssertionError("Timed out after " + scaledTimeout + " waiting until " + description
                        + ". Last result: " + lastResult);
            }
            try {
                Thread.sleep(POLL_INTERVAL_MILLIS);
            } catch (InterruptedException e) {
                throw interruptedError(description, e);
            }
        }
    }

    /** Waits until a condition is true. */
    public static void until(String description, Duration timeout, Callable<Boolean> supplier) {
        until(description, timeout, supplier, Boolean::booleanValue);
    }

    private static AssertionError interruptedError(String description, InterruptedException cause) {
        Thread.currentThread().interrupt();
        return new AssertionError("Interrupted while waiting until " + description, cause);
    }
}
