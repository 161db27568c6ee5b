package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.simulation.invariants.Checker;
import io.etcdagent.simulation.invariants.Exemption;
import io.etcdagent.simulation.invariants.Invariant;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DisasterRunnerTest {

    @Test
    void run_afterViolationAndInterruption_runsEachSeedOnce(@TempDir Path directory) throws IOException {
        AtomicInteger runs = new AtomicInteger();
        BiConsumer<Scheduler, Statistics> scenario = (scheduler, statistics) -> {
            statistics.record("restart", Outcome.SUCCEEDED);
            statistics.record("event", 2);
            Checker checker = new Checker(scheduler, statistics, () -> "");
            int run = runs.incrementAndGet();
            for (int i = 0; i < 2 && run < 5; i++) {
                checker.require(
                        Invariant.REPAIRED,
                        run > 2 || checker.exempt(Exemption.NOTHING_TO_RESTORE, run == 1),
                        () -> "violation");
            }
        };
        DisasterRunner runner = new DisasterRunner(directory);

        assertTrue(runner.run(LongStream.range(0, 3), scenario));
        Files.writeString(directory.resolve("results/interrupted.tsv"), "3\trestart=SUCC");
        assertTrue(runner.run(LongStream.range(0, 5), scenario));

        ByteArrayOutputStream output = new ByteArrayOutputStream();
        assertFalse(runner.report(new PrintStream(output, true, StandardCharsets.UTF_8)));
        List<String> lines = output.toString(StandardCharsets.UTF_8)
                .lines()
                .map(line -> line.replaceAll(" +", " "))
                .toList();
        assertEquals(5, runs.get());
        assertTrue(Files.exists(directory.resolve("violations/1.txt")));
        assertTrue(
                lines.containsAll(List.of(
                        "restart 5 0 0 0 0",
                        "event 10",
                        "REPAIRED 80.00 80.00 20.00",
                        " NOTHING_TO_RESTORE 20.00",
                        "REPAIRED: 1",
                        "5 schedules, 1 violations")),
                lines.toString());
    }

    @Test
    void findCoverageGaps_operationAlwaysRefused_isGap() {
        Statistics statistics = DisasterSchedule.newStatistics();
        int gaps = DisasterSchedule.findCoverageGaps(statistics).size();

        for (OperationKind kind : DisasterSchedule.OPERATION_KINDS) {
            statistics.record(kind.wireName(), Outcome.REFUSED);
            assertEquals(gaps--, DisasterSchedule.findCoverageGaps(statistics).size());
            statistics.record(kind.wireName(), Outcome.SUCCEEDED);
        }
    }
}
