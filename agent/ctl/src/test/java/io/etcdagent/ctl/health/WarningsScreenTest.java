package io.etcdagent.ctl.health;

import static io.etcdagent.ctl.ResponseFixtures.memberHealth;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.FailureTolerance;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.text.Paragraph;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WarningsScreenTest {
    @ParameterizedTest
    @CsvSource({"3, false", "3, true", "5, false", "5, true"})
    void summary_everyWarningOnEveryHost_fitsWithTheTableAndAStep(int size, boolean list) {
        List<MemberHealth> members = IntStream.rangeClosed(1, size)
                .mapToObj(n -> memberHealth("" + n, "etcd-" + n)
                        .leader(n == 1)
                        .raftIndex(1)
                        .raftAppliedIndex(1)
                        .dbSize(9)
                        .dbSizeInUse(9)
                        .version("3.6.1")
                        .build())
                .toList();
        List<Reason> warnings = new ArrayList<>();
        for (DiagnosisId id : DiagnosisId.values()) {
            members.forEach(member -> warnings.add(Reason.of(id, "")
                    .withImpact(Reason.Impact.WARNING)
                    .withMemberIds(List.of(member.id()))
                    .withSummary("There is " + id)
                    .withMeasurement("275 ms")
                    .withNext(List.of(NextStep.findCause()))));
        }
        UnitView unit = new UnitView("etcd", "systemd", "active", "running", null, null, 1, "success");
        NodeHealth node = new NodeHealth("1", "etcd-1", "etcd-1", Verdict.HEALTHY, List.of(), unit, "", 0, false, "1");
        ClusterHealth cluster =
                new ClusterHealth("c", Verdict.HEALTHY, List.of(), new FailureTolerance(size / 2, size, size));
        String ctl = "etcd-agentctl " + (list ? "--host " + "ssh://ops@etcd-1.example.com,".repeat(size) : "");

        List<String> lines = new HealthScreen(
                        new HealthReport(cluster, members, node, null, null).withReasons(warnings), "", 80)
                .formatSummary(ctl + " health --detail", List.of(), list);

        assertTrue(Paragraph.countRows(lines, 80) < 24, lines::toString);
        assertEquals(
                size, lines.stream().filter(line -> line.startsWith("etcd-")).count());
        assertTrue(lines.stream().filter(line -> line.startsWith("  There is")).count() >= 4, lines::toString);
        assertTrue(lines.get(lines.size() - 1).startsWith("Next: "), lines::toString);
    }
}
