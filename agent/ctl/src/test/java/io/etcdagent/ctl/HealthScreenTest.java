package io.etcdagent.ctl;

import static io.etcdagent.ctl.ResponseFixtures.memberHealth;
import static io.etcdagent.protocol.client.FakeAgent.json;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.FailureTolerance;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests what the summary of {@code health} shows when there is more than fits a terminal. */
final class HealthScreenTest extends CtlFixture {

    private static final Reason DOWN = Reason.of(DiagnosisId.STOPPED, "e3 is down.")
            .withMemberIds(List.of("3"))
            .withLogLine("read-only file system");
    private static final NextStep IONICE =
            NextStep.forCaller("Raise its priority", "ionice -c2 -n0 -p $(pgrep -x etcd)");

    private static Script report(List<Reason> reasons, List<NextStep> steps) {
        boolean healthy = reasons.stream().noneMatch(reason -> reason.impact() == Reason.Impact.PROBLEM);
        ClusterHealth cluster = new ClusterHealth(
                "c", healthy ? Verdict.HEALTHY : Verdict.DEGRADED, List.of(), new FailureTolerance(1, 3, 3));
        List<MemberHealth> members = Stream.of("1", "2", "3")
                .map(id -> memberHealth(id, "e" + id)
                        .raftIndex(1)
                        .raftAppliedIndex(1)
                        .build())
                .toList();
        return json(new HealthReport(cluster, members, ResponseFixtures.HEALTHY_NODE, null, null)
                .withNext(steps)
                .withReasons(reasons));
    }

    private static Reason warning(String message) {
        return Reason.of(DiagnosisId.DISK_FREE, message)
                .withImpact(Reason.Impact.WARNING)
                .withNext(List.of(IONICE));
    }

    private static NextStep local(String purpose) {
        return NextStep.here(purpose, Show.MEMBERS);
    }

    @Test
    void health_incident_showsOneWayAndOneAlternative() throws IOException {
        startAgent(report(
                List.of(DOWN, warning("One."), warning("Two."), warning("Three.")),
                List.of(
                        NextStep.manual("Undo that change"),
                        local("Then").onlyIf(NextStep.Condition.PREVIOUS_STEP),
                        local("Look here").optional(),
                        local("Look there").optional(),
                        local("Prepare").onlyIf(NextStep.Condition.QUORUM_LOST),
                        local("Last resort").onlyIf(NextStep.Condition.QUORUM_LOST))));

        assertEquals("""
                Cluster is degraded: e3 is down.
                  Log: read-only file system

                NAME  VERDICT   ROLE   VERSION  DB SIZE
                e1    healthy   voter  -        -
                e2    healthy   voter  -        -
                e3    degraded  voter  -        -
                The cluster can tolerate 1 member failure.
                Warnings (1 more with --detail):
                  One.
                  Two.
                Next:
                  Undo that change
                  Then: etcd-agentctl members
                  Prepare: etcd-agentctl members
                  Last resort: etcd-agentctl members
                Other ways: etcd-agentctl diagnose
                """, ctl("health").out());
    }

    @Test
    void health_sameWarningOnTwoHosts_isOneLineWithTheOnlyStep() throws IOException {
        Reason low = warning("Low.").withSummary("Little disk space is left");
        startAgent(report(
                List.of(
                        low.withMemberIds(List.of("2")).withMeasurement("7%"),
                        low.withMemberIds(List.of("1")),
                        warning("No backup.").withNext(List.of(local("Other")))),
                List.of()));

        String out = ctl("health").out();

        assertTrue(out.endsWith("""
                Warnings (more with --detail):
                  Little disk space is left on e1 and e2 (7%).
                  No backup.
                Next: raise its priority: ionice -c2 -n0 -p $(pgrep -x etcd)
                """), out);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "'setfacl -m u:etcd:x /etc/ssl/etcd'",
                "'chgrp etcd /etc/ssl/etcd/ssl/member-1-key.pem && chmod g+r /etc/ssl/etcd/ssl/member-1-key.pem'",
                "/usr/share/doc/etcd-agent/certificates.md"
            })
    void health_textEndsWithCommandOrLink_doesNotBreakIt(String end) throws IOException {
        String text = "Cannot read a file: permission denied. Use: " + end;
        startAgent(report(List.of(Reason.of(DiagnosisId.AGENT_SETUP, text)), List.of(NextStep.manual(text))));

        assertEquals(
                2,
                ctl("health").out().lines().filter(line -> line.endsWith(end)).count());
    }

    @ParameterizedTest
    @MethodSource("sizes")
    void health_anyReport_fitsAndLosesNothing(int problems, int warnings, int steps, String filler) throws IOException {
        List<Reason> reasons = new ArrayList<>();

        List<NextStep> plan = new ArrayList<>();
        for (int i = 0; i < problems; i++) {
            // The first cause is never cut, so one of any length cannot fit.
            String cause = i == 0 ? filler.substring(0, Math.min(filler.length(), 250)) : filler;
            reasons.add(Reason.of(DiagnosisId.SLOW_DISK, "<problem> " + cause).withLogLine("<quote> " + filler));
        }
        for (int i = 0; i < warnings; i++) {
            reasons.add(warning("<warning> " + i + " " + filler));
        }
        String command = "etcdctl" + " --option".repeat(10);
        for (int i = 0; i < steps; i++) {
            plan.add(NextStep.forCaller("Step " + i, command));
        }
        startAgent(report(reasons, plan));

        String out = ctl("health").out();
        String detail = ctl("health", "--detail").out();

        assertTrue(
                out.lines()
                                .mapToInt(line -> Math.max(1, (line.length() + 79) / 80))
                                .sum()
                        < 24,
                out);
        assertTrue(
                out.lines()
                        .allMatch(line -> line.length() <= 80
                                || line.strip().equals(command)
                                || !line.strip().contains(" ")),
                out);
        assertTrue(problems == 0 || (out.contains("degraded: <problem>") && out.contains("<quote>")), out);
        assertTrue(steps == 5 || out.contains("\ne3 "), out);
        assertEquals(steps > 5 ? 0 : steps, count(out, command), out);
        assertEquals(steps > 5, out.contains("do not fit"), out);
        long hidden = warnings - count(out, "<warning>");
        assertTrue(hidden == 0 || out.contains("(" + hidden + " more with "), out);
        assertTrue(count(out, "<quote>") == problems || out.contains("--detail"), out);
        assertEquals(problems, count(detail, "<quote>"), detail);
        assertEquals(warnings, count(detail, "<warning>"), detail);
        assertEquals(steps, count(detail, command), detail);
    }

    @Test
    void health_causeLongerThanScreen_isNotCut() throws IOException {
        startAgent(report(List.of(Reason.of(DiagnosisId.SLOW_DISK, "word ".repeat(400) + "<end>")), List.of()));

        assertEquals(1, count(ctl("health").out(), "<end>"));
    }

    static List<Arguments> sizes() {
        List<Arguments> sizes = new ArrayList<>();
        for (String filler : List.of("short", "word ".repeat(400), "/path".repeat(50), "\u001b".repeat(40))) {
            for (int steps : List.of(0, 2, 5, 9)) {
                sizes.add(Arguments.of(0, 9, steps, filler));
                sizes.add(Arguments.of(1, 0, steps, filler));
                sizes.add(Arguments.of(9, 9, steps, filler));
            }
        }
        return sizes;
    }

    private static long count(String screen, String text) {
        return screen.lines().filter(line -> line.contains(text)).count();
    }
}
