package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.simulation.Statistics.Outcome;
import io.etcdagent.protocol.OperationKind;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs random {@link BadDay} schedules, and prints how often each command and each fault occurred. */
class BadDaySimulationTest {

    static void badDayScenario(Scheduler scheduler) {
        BadDay.run(scheduler, new Statistics());
    }

    @Tag("long")
    @Test
    void badDay_preservesGuaranteesAndIsRepaired() {
        Statistics statistics = new Statistics();

        Scheduler.runMany(100, scheduler -> BadDay.run(scheduler, statistics));

        System.out.println(statistics);
        if (Long.getLong("simulation.seed") == null) {
            for (OperationKind kind : OperationKind.values()) {
                assertTrue(statistics.count(kind.wireName(), Outcome.SUCCEEDED) > 0, kind + " never succeeded");
            }
        }
    }

    /** Replays schedules that once violated a guarantee. A change to the model can change what a seed covers. */
    @Tag("long")
    @ParameterizedTest(name = "{1}")
    @CsvSource({
        "2000137, S4: recover discards the writes that force-new-cluster dropped",
        "2000235, S8: lost writes and NOSPACE block each other's repair",
        "2000284, S8: the record of a stopped and removed member blocks alarms clear",
        "2000322, S8: the record of a restarted and removed member blocks alarms clear"
    })
    void regressionSeed_preservesGuarantees(long seed, String defect) {
        Scheduler.runQuietly(() -> Scheduler.run(seed, BadDaySimulationTest::badDayScenario));
    }
}
