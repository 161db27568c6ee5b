package io.etcdagent.simulation.kernel;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.time.Time;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests the scheduler itself. A bug here would silently weaken every simulation. */
class SchedulerTest {

    private static final Duration SECOND = Duration.ofSeconds(1);

    /** Two unsynchronized increments lose an update in some schedules, but not in all. */
    @Test
    void run_raceCondition_isFoundAndReproducedBySeed() {
        Scheduler.Scenario race = scheduler -> {
            int[] count = {0};
            SimulatedTime process = scheduler.newProcess("a");
            Runnable increment = () -> {
                int value = count[0];
                scheduler.yieldToOthers("after read");
                count[0] = value + 1;
            };
            Time.Worker first = process.start("first", increment);
            Time.Worker second = process.start("second", increment);
            first.join(SECOND);
            second.join(SECOND);
            assertEquals(2, count[0]);
        };
        List<Long> failingSeeds = new ArrayList<>();
        for (long seed = 0; seed < 50; seed++) {
            try {
                Scheduler.run(seed, race);
            } catch (Scheduler.SimulationFailure e) {
                failingSeeds.add(seed);
            }
        }
        assertFalse(failingSeeds.isEmpty() || failingSeeds.size() == 50, failingSeeds.toString());
        Scheduler.SimulationFailure replayed =
                assertThrows(Scheduler.SimulationFailure.class, () -> Scheduler.run(failingSeeds.get(0), race));
        assertTrue(replayed.getMessage().contains("-Dsimulation.seed=" + failingSeeds.get(0)), replayed.getMessage());
        assertTrue(replayed.getMessage().contains("a/second"), replayed.getMessage());
    }

    @Test
    void crash_terminatesAllThreadsOfProcess() {
        Scheduler.run(1, scheduler -> {
            List<String> events = new ArrayList<>();
            SimulatedTime process = scheduler.newProcess("a");
            Time.Signal unusedSignal = process.signal();
            process.start("waiter", () -> {
                try {
                    unusedSignal.await(Duration.ofDays(1));
                    events.add("woken");
                } catch (InterruptedException e) {
                    events.add("interrupted");
                } finally {
                    events.add("unwound");
                    unusedSignal.raise();
                    events.add("had a side effect");
                }
            });
            process.start("worker", () -> {
                while (true) {
                    scheduler.sleep(Duration.ofMillis(1), "work");
                }
            });
            scheduler.sleep(SECOND, "wait");
            process.crash();
            assertEquals(List.of("unwound"), events);

            SimulatedTime nextProcess = scheduler.newProcess("a");
            Time.Worker restarted = nextProcess.start("restarted", () -> events.add("restarted"));
            assertTrue(restarted.join(SECOND));
            assertEquals(List.of("unwound", "restarted"), events);
        });
    }

    @Test
    void crash_fromOwnThread_doesNotReturn() {
        Scheduler.run(1, scheduler -> {
            List<String> events = new ArrayList<>();
            SimulatedTime process = scheduler.newProcess("a");
            process.start("worker", () -> {
                process.crash();
                events.add("continued");
            });
            scheduler.sleep(SECOND, "wait");
            assertEquals(List.of(), events);
        });
    }

    @Test
    void freeze_delaysExpiredDeadlines() {
        Scheduler.run(1, scheduler -> {
            List<Long> seconds = new ArrayList<>();
            SimulatedTime process = scheduler.newProcess("a");
            process.start("ticker", () -> {
                for (int i = 0; i < 3; i++) {
                    scheduler.sleep(SECOND, "tick");
                    seconds.add(Duration.ofNanos(process.nanos()).toSeconds());
                }
            });
            scheduler.sleep(Duration.ofMillis(1500), "wait");
            process.freeze(Duration.ofSeconds(60));
            scheduler.sleep(Duration.ofSeconds(70), "wait");
            assertEquals(List.of(1L, 61L, 62L), seconds);
        });
    }

    @Test
    void run_uncaughtException_fails() {
        Scheduler.Scenario scenario = scheduler -> {
            scheduler.newProcess("a").start("failing", () -> {
                throw new IllegalStateException("bug");
            });
            scheduler.sleep(SECOND, "wait");
        };
        Scheduler.SimulationFailure failure =
                assertThrows(Scheduler.SimulationFailure.class, () -> Scheduler.run(1, scenario));
        assertInstanceOf(IllegalStateException.class, failure.getCause());
        assertTrue(failure.getMessage().contains("a/failing threw"), failure.getMessage());
    }
}
