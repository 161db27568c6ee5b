package io.etcdagent.demo;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.testkit.Outage;
import io.etcdagent.testkit.Outage.Cause;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class ReportTest {

    private static final Optional<ProcessHandle> BEFORE = Optional.of(ProcessHandle.current());
    private static final Optional<ProcessHandle> AFTER = ProcessHandle.of(1);
    private static final Outage OUTAGE =
            new Outage("node1", Cause.AGENT, Duration.ofSeconds(1), Optional.of(Duration.ofSeconds(3)));

    @Test
    void lines_success_endsWithSummary() {
        Report report = report(new Report.Row("node1", "127.64.0.1", BEFORE, AFTER, List.of(OUTAGE)), 1200, 0);
        assertEquals(List.of(), report.problems());
        assertEquals(
                "rolling restart: 1/1 members restarted, 1200 acknowledged writes, 0 lost, longest write stall 57 ms",
                report.lines().get(report.lines().size() - 1));
    }

    @Test
    void problems_failedRun_listsEachProblem() {
        assertEquals(
                List.of("other problem", "node1 was not restarted", "2 acknowledged writes were lost"),
                new Report(
                                List.of(new Report.Row("node1", "127.64.0.1", BEFORE, BEFORE, List.of())),
                                10,
                                2,
                                Duration.ZERO,
                                List.of("other problem"))
                        .problems());
        assertEquals(
                List.of("node1 was down 2 times instead of once", "no write was acknowledged"),
                report(new Report.Row("node1", "127.64.0.1", BEFORE, AFTER, List.of(OUTAGE, OUTAGE)), 0, 0)
                        .problems());
    }

    private static Report report(Report.Row row, int acknowledged, int lost) {
        return new Report(List.of(row), acknowledged, lost, Duration.ofMillis(57), List.of());
    }
}
