package io.etcdagent.testkit;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.function.Predicate;

/** Waits for a condition until a deadline. If it fails, the message contains what was last seen. */
public final class Await {

    private static final long POLL_INTERVAL_MILLIS = 20;

    /** The factor by which a busy machine may be slower than the one for which the times were chosen. */
    private static final int TIMEOUT_MULTIPLIER = 3;

    private Await() {}

    /**
     * Looks again and again until the result is good. An exception counts as a result that is not good.
     *
     * @param description the condition, for the message of a failure
     * @param timeout how long it takes at most on an idle machine; a busy one gets more time
     * @return the good result
     * @throws AssertionError if the time is over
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
                throw interrupted(description, e);
            } catch (Exception e) {
                lastResult = e.toString();
            }
            if (System.nanoTime() - startNanos > scaledTimeout.toNanos()) {
                throw new AssertionError(description + ": not within " + scaledTimeout + "; last seen: " + lastResult);
            }
            try {
                Thread.sleep(POLL_INTERVAL_MILLIS);
            } catch (InterruptedException e) {
                throw interrupted(description, e);
            }
        }
    }

    /** Waits until a condition is true. */
    public static void until(String description, Duration timeout, Callable<Boolean> supplier) {
        until(description, timeout, supplier, Boolean::booleanValue);
    }

    private static AssertionError interrupted(String description, InterruptedException cause) {
        Thread.currentThread().interrupt();
        return new AssertionError(description + ": interrupted while waiting", cause);
    }
}
