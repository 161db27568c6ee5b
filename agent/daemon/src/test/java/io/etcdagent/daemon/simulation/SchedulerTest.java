package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.time.Time;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** If any of this did not hold, all simulations would silently find less. */
class SchedulerTest {

    private static final Duration SECOND = Duration.ofSeconds(1);

    /** A check, a hand-over, and an action based on the check: in some order, both threads act. */
    @Test
    void aRaceIsFoundAndItsSeedFindsItAgain() {
        Scheduler.Story race = scheduler -> {
            int[] count = {0};
            SimulatedTime time = scheduler.process("a");
            Runnable increment = () -> {
                int before = count[0];
                scheduler.handOver("has read");
                count[0] = before + 1;
            };
            Time.Worker one = time.start("one", increment);
            Time.Worker two = time.start("two", increment);
            one.join(SECOND);
            two.join(SECOND);
            assertEquals(2, count[0]);
        };
        List<Long> found = new ArrayList<>();
        for (long seed = 0; seed < 50; seed++) {
            try {
                Scheduler.run(seed, race);
            } catch (Scheduler.Failure e) {
                found.add(seed);
            }
        }
        assertFalse(found.isEmpty() || found.size() == 50, found.toString());
        Scheduler.Failure again = assertThrows(Scheduler.Failure.class, () -> Scheduler.run(found.get(0), race));
        assertTrue(again.getMessage().contains("-Dsimulation.seed=" + found.get(0)), again.getMessage());
        assertTrue(again.getMessage().contains("a/two"), again.getMessage());
    }

    @Test
    void aCrashEndsEveryThreadWhereItWaitsAndNothingOfItGoesOn() {
        Scheduler.run(1, scheduler -> {
            List<String> done = new ArrayList<>();
            SimulatedTime time = scheduler.process("a");
            Time.Signal never = time.signal();
            time.start("waits", () -> {
                try {
                    never.await(Duration.ofDays(1));
                    done.add("woken");
                } catch (InterruptedException e) {
                    done.add("interrupted");
                } finally {
                    done.add("unwound");
                    never.raise();
                    done.add("touched the world");
                }
            });
            time.start("works", () -> {
                while (true) {
                    scheduler.sleep(Duration.ofMillis(1), "works");
                }
            });
            scheduler.sleep(SECOND, "lets it work");
            time.crash();
            assertEquals(List.of("unwound"), done);

            SimulatedTime next = scheduler.process("a");
            Time.Worker again = next.start("again", () -> done.add("again"));
            assertTrue(again.join(SECOND));
            assertEquals(List.of("unwound", "again"), done);
        });
    }

    @Test
    void whoCrashesItselfGetsNoFurther() {
        Scheduler.run(1, scheduler -> {
            List<String> done = new ArrayList<>();
            SimulatedTime time = scheduler.process("a");
            time.start("works", () -> {
                time.crash();
                done.add("goes on");
            });
            scheduler.sleep(SECOND, "waits");
            assertEquals(List.of(), done);
        });
    }

    @Test
    void aFrozenProcessSleepsThroughItsDeadlines() {
        Scheduler.run(1, scheduler -> {
            List<Long> seconds = new ArrayList<>();
            SimulatedTime time = scheduler.process("a");
            time.start("ticks", () -> {
                for (int i = 0; i < 3; i++) {
                    scheduler.sleep(SECOND, "ticks");
                    seconds.add(Duration.ofNanos(time.nanos()).toSeconds());
                }
            });
            scheduler.sleep(Duration.ofMillis(1500), "waits");
            time.freeze(Duration.ofSeconds(60));
            scheduler.sleep(Duration.ofSeconds(70), "waits");
            assertEquals(List.of(1L, 61L, 62L), seconds);
        });
    }

    @Test
    void aThreadThatEndsByAnExceptionFailsTheRun() {
        Scheduler.Story defect = scheduler -> {
            scheduler.process("a").start("breaks", () -> {
                throw new IllegalStateException("a defect");
            });
            scheduler.sleep(SECOND, "waits");
        };
        Scheduler.Failure failure = assertThrows(Scheduler.Failure.class, () -> Scheduler.run(1, defect));
        assertInstanceOf(IllegalStateException.class, failure.getCause());
        assertTrue(failure.getMessage().contains("a/breaks ended by"), failure.getMessage());
    }
}
