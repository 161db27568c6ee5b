package io.etcdagent.daemon.api.watchdog;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.testkit.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Polls the watchdog manually while blocking the event loop and worker threads. */
class WatchdogTest {

    private static final Duration AWAIT_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration WATCHDOG_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration STALL_TIMEOUT = Duration.ofSeconds(45);
    private static final String KEEP_ALIVE = "WATCHDOG=1";

    private final AtomicLong now = new AtomicLong(Long.MAX_VALUE);
    private final CountDownLatch released = new CountDownLatch(1);
    private final ThreadPoolExecutor eventLoop = pool(1, 100);
    private final ThreadPoolExecutor workers = pool(2, 2);
    private final List<String> notifications = new ArrayList<>();
    private Duration timeSinceProgress = Duration.ZERO;
    private String status = "healthy";
    private final Watchdog watchdog = new Watchdog(
            notifications::add,
            Optional.of(WATCHDOG_TIMEOUT),
            eventLoop,
            workers,
            STALL_TIMEOUT,
            Map.of("health", () -> timeSinceProgress),
            this::status,
            new FakeTime(now::get));

    private String status() {
        if (status.isEmpty()) {
            throw new IllegalStateException("injected failure");
        }
        return status;
    }

    @AfterEach
    void tearDown() {
        released.countDown();
        eventLoop.shutdownNow();
        workers.shutdownNow();
    }

    @Test
    void poll_sendsReadyOnceEventLoopAndWorkerRespond() {
        occupy(workers, 2);
        watchdog.poll();
        Await.until("the event loop has run the probe", AWAIT_TIMEOUT, () -> eventLoop.getCompletedTaskCount() == 1);
        watchdog.poll();
        assertFalse(notifications.contains("READY=1"), notifications.toString());

        released.countDown();
        Await.until("READY=1 is sent", AWAIT_TIMEOUT, () -> {
            watchdog.poll();
            return notifications.contains("READY=1");
        });
        watchdog.poll();
        assertEquals(1, notifications.stream().filter("READY=1"::equals).count());
    }

    @Test
    void poll_sendsKeepAliveEveryHalfTimeout() {
        assertEquals(1, pollAndCountKeepAlives());
        assertEquals(0, pollAndCountKeepAlives());

        now.addAndGet(WATCHDOG_TIMEOUT.dividedBy(2).toNanos() - 1);
        assertEquals(0, pollAndCountKeepAlives());
        now.incrementAndGet();
        assertEquals(1, pollAndCountKeepAlives());
        assertEquals(0, pollAndCountKeepAlives());
    }

    @Test
    void poll_stuckLoop_suspendsKeepAlives() {
        timeSinceProgress = STALL_TIMEOUT.plusNanos(1);
        assertEquals(0, pollAndCountKeepAlives());

        timeSinceProgress = STALL_TIMEOUT;
        assertEquals(1, pollAndCountKeepAlives());
    }

    @Test
    void poll_stuckEventLoop_suspendsKeepAlives() {
        occupy(eventLoop, 1);
        assertStuckUntilReleased(workers);
    }

    @Test
    void poll_allWorkersStuck_suspendsKeepAlives() {
        occupy(workers, 2);
        assertStuckUntilReleased(eventLoop);
    }

    @Test
    void poll_workersStuckWithFullQueue_suspendsKeepAlives() {
        occupy(workers, 4);
        assertStuckUntilReleased(eventLoop);
    }

    @Test
    void poll_oneWorkerProgresses_resumesKeepAlives() {
        CountDownLatch releaseOne = new CountDownLatch(1);
        occupy(workers, 1);
        workers.execute(() -> awaitQuietly(releaseOne));
        Await.until("both workers are busy", AWAIT_TIMEOUT, () -> workers.getActiveCount() == 2);
        // The probe task queues behind these tasks, like any request.
        occupy(workers, 2);
        exceedStallTimeout(eventLoop);
        assertEquals(0, pollAndCountKeepAlives());

        releaseOne.countDown();
        Await.until("keep-alives resume", AWAIT_TIMEOUT, () -> pollAndCountKeepAlives() == 1);
    }

    @Test
    void poll_statusSupplierFails_stillSendsKeepAlive() {
        watchdog.poll();
        watchdog.poll();
        status = "degraded";
        watchdog.poll();
        status = "";
        now.addAndGet(WATCHDOG_TIMEOUT.dividedBy(2).toNanos());
        assertThrows(IllegalStateException.class, watchdog::poll);

        assertEquals(2, notifications.stream().filter(KEEP_ALIVE::equals).count());
        assertEquals(
                List.of("STATUS=healthy", "STATUS=degraded"),
                notifications.stream()
                        .filter(line -> line.startsWith("STATUS="))
                        .toList());
    }

    private void assertStuckUntilReleased(ThreadPoolExecutor healthyExecutor) {
        exceedStallTimeout(healthyExecutor);
        assertEquals(0, pollAndCountKeepAlives());

        released.countDown();
        Await.until("keep-alives resume", AWAIT_TIMEOUT, () -> pollAndCountKeepAlives() == 1);
    }

    /** Advances the clock beyond the stall timeout, then waits for the given executor to make progress. */
    private void exceedStallTimeout(ThreadPoolExecutor healthyExecutor) {
        watchdog.poll();
        now.addAndGet(WATCHDOG_TIMEOUT.toNanos());
        // Wait for a second completed task, because the first may be the probe from the previous poll.
        Await.until("the healthy executor runs a probe", AWAIT_TIMEOUT, () -> {
            watchdog.poll();
            return healthyExecutor.getCompletedTaskCount() > 1;
        });
    }

    private long pollAndCountKeepAlives() {
        notifications.clear();
        watchdog.poll();
        return notifications.stream().filter(KEEP_ALIVE::equals).count();
    }

    private void occupy(ThreadPoolExecutor pool, int tasks) {
        for (int task = 0; task < tasks; task++) {
            pool.execute(() -> awaitQuietly(released));
        }
    }

    private static void awaitQuietly(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static ThreadPoolExecutor pool(int threads, int queueCapacity) {
        return new ThreadPoolExecutor(threads, threads, 0, TimeUnit.SECONDS, new ArrayBlockingQueue<>(queueCapacity));
    }
}
