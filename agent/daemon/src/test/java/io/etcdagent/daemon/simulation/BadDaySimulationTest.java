package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.simulation.Statistics.Outcome;
import io.etcdagent.protocol.OperationKind;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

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
}
