package io.etcdagent.daemon.supervision;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.testing.TestTime;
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

/** The tests trigger each check themselves, and block the threads of the event loop and the workers. */
class WatchdogTest {

    private static final Duration SOON = Duration.ofSeconds(30);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Duration LIMIT = Duration.ofSeconds(45);
    private static final String SIGN = "WATCHDOG=1";

    private final AtomicLong now = new AtomicLong(Long.MAX_VALUE);
    private final CountDownLatch released = new CountDownLatch(1);
    private final ThreadPoolExecutor eventLoop = pool(1, 100);
    private final ThreadPoolExecutor workers = pool(2, 2);
    private final List<String> told = new ArrayList<>();
    private Duration silence = Duration.ZERO;
    private String status = "healthy";
    private final Watchdog watchdog = new Watchdog(
            told::add,
            Optional.of(TIMEOUT),
            eventLoop,
            workers,
            LIMIT,
            Map.of("health", () -> silence),
            this::status,
            new TestTime(now::get));

    private String status() {
        if (status.isEmpty()) {
            throw new IllegalStateException("a defect");
        }
        return status;
    }

    @AfterEach
    void end() {
        released.countDown();
        eventLoop.shutdownNow();
        workers.shutdownNow();
    }

    @Test
    void isReadyOnceTheEventLoopAndAWorkerHaveDoneSomething() {
        occupy(workers, 2);
        watchdog.look();
        Await.until("the event loop has answered", SOON, () -> eventLoop.getCompletedTaskCount() == 1);
        watchdog.look();
        assertFalse(told.contains("READY=1"), told.toString());

        released.countDown();
        Await.until("it is ready", SOON, () -> {
            watchdog.look();
            return told.contains("READY=1");
        });
        watchdog.look();
        assertEquals(1, told.stream().filter("READY=1"::equals).count());
    }

    @Test
    void aSignIsGivenAtOnceAndThenAfterEachHalfOfTheTimeout() {
        assertEquals(1, signs());
        assertEquals(0, signs());

        now.addAndGet(TIMEOUT.dividedBy(2).toNanos() - 1);
        assertEquals(0, signs());
        now.incrementAndGet();
        assertEquals(1, signs());
        assertEquals(0, signs());
    }

    @Test
    void stuckLoopStopsTheSignsUntilItContinues() {
        silence = LIMIT.plusNanos(1);
        assertEquals(0, signs());

        silence = LIMIT;
        assertEquals(1, signs());
    }

    @Test
    void stuckEventLoopStopsThem() {
        occupy(eventLoop, 1);
        assertStuckUntilReleased(workers);
    }

    @Test
    void workersThatAreAllStuckStopThem() {
        occupy(workers, 2);
        assertStuckUntilReleased(eventLoop);
    }

    @Test
    void stuckWorkersWithAFullQueueStopThemToo() {
        occupy(workers, 4);
        assertStuckUntilReleased(eventLoop);
    }

    @Test
    void oneWorkerThatMakesProgressIsEnough() {
        CountDownLatch one = new CountDownLatch(1);
        occupy(workers, 1);
        workers.execute(() -> awaitQuietly(one));
        Await.until("both work", SOON, () -> workers.getActiveCount() == 2);
        // The probe waits behind them in the queue, as any request would.
        occupy(workers, 2);
        letTimePass(eventLoop);
        assertEquals(0, signs());

        one.countDown();
        Await.until("it gives signs again", SOON, () -> signs() == 1);
    }

    @Test
    void statusIsSentWhenItChangesAndAnErrorInItStopsNoSigns() {
        watchdog.look();
        watchdog.look();
        status = "degraded";
        watchdog.look();
        status = "";
        now.addAndGet(TIMEOUT.dividedBy(2).toNanos());
        assertThrows(IllegalStateException.class, watchdog::look);

        assertEquals(2, told.stream().filter(SIGN::equals).count());
        assertEquals(
                List.of("STATUS=healthy", "STATUS=degraded"),
                told.stream().filter(line -> line.startsWith("STATUS=")).toList());
    }

    private void assertStuckUntilReleased(ThreadPoolExecutor other) {
        letTimePass(other);
        assertEquals(0, signs());

        released.countDown();
        Await.until("it gives signs again", SOON, () -> signs() == 1);
    }

    /**
     * Lets more time pass than a thread may make no progress.
     *
     * @param working an executor that makes progress after that
     */
    private void letTimePass(ThreadPoolExecutor working) {
        watchdog.look();
        now.addAndGet(TIMEOUT.toNanos());
        // At most one of these tasks is from the check before.
        Await.until("the other answers", SOON, () -> {
            watchdog.look();
            return working.getCompletedTaskCount() > 1;
        });
    }

    private long signs() {
        told.clear();
        watchdog.look();
        return told.stream().filter(SIGN::equals).count();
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

    private static ThreadPoolExecutor pool(int threads, int queue) {
        return new ThreadPoolExecutor(threads, threads, 0, TimeUnit.SECONDS, new ArrayBlockingQueue<>(queue));
    }
}
