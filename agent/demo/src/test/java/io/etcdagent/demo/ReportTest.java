package io.etcdagent.demo;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertLinesMatch;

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
    void formatRestart_restartedMember_showsDowntimeAndSummary() {
        Report.Row row = new Report.Row("node1", "127.64.0.1", BEFORE, AFTER, List.of(OUTAGE));
        assertLinesMatch(
                List.of(
                        "",
                        "member .* down for",
                        "node1 .* 2000 ms",
                        "1/1 members restarted, longest write stall 57 ms"),
                Report.formatRestart(List.of(row), Duration.ofMillis(57)));
    }

    @Test
    void lines_lostWrites_endsWithFailure() {
        Report report = report(new Report.Row("node1", "127.64.0.1", BEFORE, AFTER, List.of(OUTAGE)), 1200, 2);
        assertEquals(
                List.of("1200 acknowledged writes, 2 lost", "FAILED: 2 acknowledged writes were lost"), report.lines());
    }

    @Test
    void lines_success_countsWrites() {
        Report report = report(new Report.Row("node1", "127.64.0.1", BEFORE, AFTER, List.of(OUTAGE)), 1200, 0);
        assertEquals(List.of(), report.problems());
        assertEquals(List.of("1200 acknowledged writes, 0 lost"), report.lines());
    }

    @Test
    void problems_failedRun_listsEachProblem() {
        assertEquals(
                List.of("other problem", "node1 was not restarted", "2 acknowledged writes were lost"),
                new Report(
                                List.of(new Report.Row("node1", "127.64.0.1", BEFORE, BEFORE, List.of())),
                                10,
                                2,
                                List.of("other problem"))
                        .problems());
        assertEquals(
                List.of("node1 was down 2 times instead of once", "no write was acknowledged"),
                report(new Report.Row("node1", "127.64.0.1", BEFORE, AFTER, List.of(OUTAGE, OUTAGE)), 0, 0)
                        .problems());
    }

    private static Report report(Report.Row row, int acknowledged, int lost) {
        return new Report(List.of(row), acknowledged, lost, List.of());
    }
}
