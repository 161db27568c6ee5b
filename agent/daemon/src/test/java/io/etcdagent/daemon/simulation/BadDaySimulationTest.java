package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.simulation.Statistics.Outcome;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Runs random {@link BadDay} schedules, and prints how often each command and each fault occurred. */
class BadDaySimulationTest {

    private static final int MAX_ATTEMPTS = 30;

    @Tag("long")
    @Test
    void badDay_preservesGuaranteesAndIsRepaired() {
        Statistics statistics = BadDay.newStatistics();

        Scheduler.runMany(100, scheduler -> BadDay.run(scheduler, statistics));

        System.out.println(statistics);
    }

    static Stream<String> operationNames() {
        return BadDay.operationNames();
    }

    /** Some operations succeed in only 1% of random schedules, so these schedules begin with the operation. */
    @Tag("long")
    @ParameterizedTest
    @MethodSource("operationNames")
    void everyOperation_succeedsInSomeSchedule(String operation) {
        Statistics statistics = new Statistics();

        for (long seed = 0; statistics.count(operation, Outcome.SUCCEEDED) == 0; seed++) {
            assertTrue(seed < MAX_ATTEMPTS, operation + " never succeeded");
            long currentSeed = seed;
            Scheduler.runQuietly(() ->
                    Scheduler.run(currentSeed, scheduler -> BadDay.runStartingWith(operation, scheduler, statistics)));
        }
    }
}
