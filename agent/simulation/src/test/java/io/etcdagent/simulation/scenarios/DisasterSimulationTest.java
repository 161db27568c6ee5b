package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Runs random {@link DisasterSchedule} schedules, and prints how often each command and each fault occurred. */
class DisasterSimulationTest {

    private static final int MAX_ATTEMPTS = 30;

    @Test
    void firstSeeds_preserveGuaranteesAndAreRepaired() {
        Scheduler.runSample(6, scheduler -> DisasterSchedule.run(scheduler, new Statistics()));
    }

    /** Two rolled-back members elect a leader with a shorter log than the third has, and then one of them is wiped. */
    @Test
    void leaderWithShorterLogAndNoOtherVoter_isRepaired() {
        Scheduler.run(142002370, scheduler -> DisasterSchedule.run(scheduler, new Statistics()));
    }

    /** One member must join and another must be recovered, and each is in the way of the other. */
    @Test
    void memberOfOtherClusterBesideRolledBackOne_isRepaired() {
        Scheduler.run(142101952, scheduler -> DisasterSchedule.run(scheduler, new Statistics()));
    }

    @Test
    @Tag("ci")
    void randomSchedule_preservesGuaranteesAndIsRepaired() {
        Statistics statistics = DisasterSchedule.newStatistics();

        Scheduler.runMany(200, scheduler -> DisasterSchedule.run(scheduler, statistics));

        System.out.println(statistics);
    }

    static Stream<String> operationNames() {
        return DisasterSchedule.operationNames();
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
            Scheduler.runQuietly(() -> Scheduler.run(
                    currentSeed, scheduler -> DisasterSchedule.runStartingWith(operation, scheduler, statistics)));
        }
    }
}
