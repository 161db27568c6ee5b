package io.etcdagent.ctl;

import static io.etcdagent.ctl.ResponseFixtures.HEALTHY_CLUSTER;
import static io.etcdagent.ctl.ResponseFixtures.HEALTHY_NODE;
import static io.etcdagent.ctl.ResponseFixtures.STARTED_AT;
import static io.etcdagent.ctl.ResponseFixtures.healthyReport;
import static io.etcdagent.ctl.ResponseFixtures.memberHealth;
import static io.etcdagent.ctl.ResponseFixtures.node;
import static io.etcdagent.protocol.client.FakeAgent.json;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.AlarmsView.AlarmView;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.FakeAgent.Script;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the output of {@code health}, {@code diagnose} and similar commands for states that no golden file shows. */
final class InspectCommandsTest extends CtlFixture {

    private static final MemberHealth UNHEALTHY_MEMBER = memberHealth("2f", "etcd-2")
            .endpoint("https://10.0.0.2:2379")
            .verdict(MemberVerdict.UNHEALTHY)
            .raftIndex(12345)
            .raftAppliedIndex(12001)
            .dbSize(25_600_000)
            .dbSizeInUse(16_384)
            .version("3.4.23")
            .error("etcd-2 (2f) is slow")
            .build();
    private static final MemberHealth UNSTARTED_LEARNER = memberHealth("4f", "")
            .verdict(MemberVerdict.UNSTARTED)
            .learner(true)
            .build();

    @Test
    void health_noResponse_timesOut() throws IOException {
        startAgent((request, connection) -> connection.awaitClose());

        assertEquals(6, assertErrContains("request timed out", ctl("health", "--timeout", "200ms")));
    }

    @Test
    void health_colorEnabled_addsOnlyEscapeSequences() throws IOException {
        startAgent(json(healthyReport()));
        String plain = ctl("health").out();
        colorEnabled = true;

        String colored = ctl("health").out();

        assertTrue(colored.startsWith("Cluster is \u001b[32mhealthy\u001b[m\n"), colored);
        assertEquals(plain, colored.replaceAll("\u001b\\[[0-9]*m", ""));
    }

    @Test
    void health_incident_showsCausesAndStepsIn80Columns() throws IOException {
        MemberHealth local = memberHealth("1f", "etcd-1")
                .endpoint("https://a:2379")
                .leader(true)
                .raftIndex(7)
                .raftAppliedIndex(7)
                .dbSize(4096)
                .version("3.4.23")
                .build();
        String command = "etcdctl " + "--long-option ".repeat(6) + "move-leader 2f";
        startAgent(json(new HealthReport(
                        new ClusterHealth("cdf8", Verdict.DEGRADED, List.of(), null),
                        List.of(UNHEALTHY_MEMBER, local),
                        HEALTHY_NODE,
                        null,
                        null)
                .withNext(
                        List.of(NextStep.forCaller("To speed up writes", command), NextStep.manual("Repair the disk")))
                .withReasons(List.of(
                        Reason.of(
                                        DiagnosisId.SLOW_DISK,
                                        "The disk of etcd-1 is so slow that a write takes longer than anyone would wait.")
                                .withMemberIds(List.of("1f"))
                                .withLogLine("slow fdatasync"),
                        Reason.of(DiagnosisId.MEMBER_DOWN, "etcd-2 cannot serve reads.")
                                .withImpact(Reason.Impact.CONSEQUENCE),
                        Reason.of(DiagnosisId.AGENT_SETUP, "Work is pending.").withImpact(Reason.Impact.WARNING)))));

        assertEquals(new CtlResult(5, """
                Cluster is degraded: The disk of etcd-1 is so slow that a write takes longer
                    than anyone would wait.
                  Log: slow fdatasync

                NAME    VERDICT    ROLE    VERSION  DB SIZE
                etcd-1  degraded   leader  3.4.23   4.0 KiB   (this host)
                etcd-2  unhealthy  voter   3.4.23   24.4 MiB
                Warnings (more with --detail):
                  Work is pending.
                Next:
                  To speed up writes:
                      %s
                  Repair the disk
                """.formatted(command), ""), ctl("health"));
        assertOutContains("  etcd-2 cannot serve reads.\n", ctl("health", "--detail"));
    }

    @Test
    void health_jsonOutput_printsReportUnchanged() throws IOException {
        startAgent(json(healthyReport()));

        assertEquals(
                Messages.toPrettyJson(healthyReport()).strip(),
                ctl("health", "-o", "JSON").out().strip());
    }

    @Test
    void health_unhealthyAndUnstartedMembers_areListed() throws IOException {
        ClusterHealth cluster = new ClusterHealth("cdf8", Verdict.DEGRADED, List.of("etcd-2 (2f) is slow"), null);
        startAgent(
                json(new HealthReport(cluster, List.of(UNHEALTHY_MEMBER, UNSTARTED_LEARNER), HEALTHY_NODE, null, null)
                        .withReasons(List.of(Reason.of(DiagnosisId.MEMBER_DOWN, "etcd-2 (2f) is slow")))));

        assertEquals(5, assertOutContains("""
                ID  NAME    VERDICT    ROLE     VERSION  DB SIZE   IN USE
                4f  -       unstarted  learner  -        -         -
                2f  etcd-2  unhealthy  voter    3.4.23   24.4 MiB  16.0 KiB

                NAME    RAFT INDEX  APPLIED  ENDPOINT
                4f      -           -        -
                etcd-2  12345       12001    https://10.0.0.2:2379
                """, ctl("health", "--detail")));
        assertEquals(
                1,
                ctl("health")
                        .out()
                        .lines()
                        .filter(line -> line.contains("is slow"))
                        .count());
        assertEquals(new CtlResult(5, """
                member 2f is unhealthy: got unhealthy result from https://10.0.0.2:2379
                member 4f is unreachable: no available published client urls
                cluster is degraded
                """, ""), ctl("health", "-o", "classic"));
    }

    @Test
    void health_nodeWorseThanCluster_reportsNodeFirstAndExitsDegraded() throws IOException {
        UnitView unit = new UnitView("etcd.service", "systemd", "failed", "failed", null, null, 0, "exit-code");
        NodeHealth node = node(Verdict.UNAVAILABLE, List.of("etcd.service has failed (Result: exit-code)"), unit, true);
        startAgent(json(new HealthReport(HEALTHY_CLUSTER, List.of(), node, null, null)
                .withReasons(
                        List.of(Reason.of(DiagnosisId.UNIT_STATE, node.reasons().get(0))))));

        assertEquals(new CtlResult(5, """
                Host host1 is unavailable: etcd.service has failed (Result: exit-code)
                """, ""), ctl("health"));
        assertEquals(
                new CtlResult(5, "cluster may be unhealthy: failed to list members\n", ""),
                ctl("health", "-o", "classic"));
    }

    @Test
    void health_listsChecksOnlyIfDetailIsSet() throws IOException {
        startAgent(json(new HealthReport(HEALTHY_CLUSTER, List.of(), HEALTHY_NODE, null, null)
                .withChecks(List.of(
                        check("quota-usage", CheckState.CRITICAL, 80.0, "percent", "Defragment."),
                        check("compaction", CheckState.WARNING, 0.01, "seconds", null),
                        check("certificate-expiry", CheckState.OK, 604_800.0, "seconds", null),
                        check("peer-round-trip", CheckState.UNKNOWN, 0.1, "seconds", null)))));

        String summary = ctl("health").out();
        CtlResult detail = ctl("health", "--detail");

        assertFalse(summary.contains("Message."), summary);
        for (String text : List.of(
                "critical  quota-usage",
                "ok        certificate-expiry",
                "unknown   peer-round-trip",
                "Threshold: 80%. Rationale.",
                "Threshold: 10 ms.",
                "Threshold: 7 d.")) {
            assertOutContains(text, detail);
        }
    }

    private static CheckView check(
            String id, CheckState state, double threshold, String unit, @Nullable String remedy) {
        List<NextStep> next = remedy == null ? List.of() : List.of(NextStep.manual(remedy));
        return new CheckView(id, state, "Message.", null, threshold, unit, "Rationale.", next);
    }

    @Test
    void members_staleList_printsItsAge() throws IOException {
        startAgent(json(new MembersView("cdf8", List.of(UNHEALTHY_MEMBER), true, 65_000, null)));

        assertEquals(0, assertOutContains("etcd-2 (2f) is slow\nWarning: This list is 1m05s old", ctl("members")));
    }

    @Test
    void members_agents_showsVersionOfThoseThatRun() throws IOException {
        AgentView agent = new AgentView(UNHEALTHY_MEMBER.id(), "etcd-2", "host2", "0.1.0", "", Map.of(), null);
        startAgent(
                json(new MembersView("cdf8", List.of(UNHEALTHY_MEMBER, UNSTARTED_LEARNER), false, 0, List.of(agent))));

        String out = ctl("members").out();

        assertTrue(out.contains("NAME    AGENT  GUARD  BACKUP INTERVAL\netcd-2  0.1.0  -      -\n"), out);
        assertEquals(1, out.lines().filter(line -> line.contains("0.1.0")).count(), out);
    }

    @Test
    void diagnose_finding_printsEscapedLogLine() throws IOException {
        Reason finding = Reason.of(DiagnosisId.ROLLED_BACK, "Diagnosis.")
                .withLogLine("panic: \u001b[2J")
                .withCaution("Caution.");
        startAgent(diagnosis(List.of(finding)));

        CtlResult result = ctl("diagnose");

        assertEquals(1, assertOutContains("  Log:      panic: \\u001b[2J\n", result));
        assertFalse(result.out().contains("last log line"), result.out());
    }

    @Test
    void diagnose_unknownCause_printsLogTail() throws IOException {
        startAgent(diagnosis(List.of()));

        assertEquals(1, assertOutContains("Last lines of the etcd log:\n  last log line\n", ctl("diagnose")));
        assertEquals(1, assertOutContains("\"logTail\"", ctl("diagnose", "-o", "json")));
    }

    private static Script diagnosis(List<Reason> findings) {
        return json(new DiagnosisReport(
                "1f",
                "etcd-1",
                "host1",
                false,
                "Summary.",
                findings,
                List.of("last log line"),
                List.of(),
                STARTED_AT,
                RepairAction.NONE,
                List.of()));
    }

    @Test
    void alarms_removedMember_isLabeledNotAMember() throws IOException {
        startAgent(json(new AlarmsView(List.of(new AlarmView("9f", "", "NOSPACE", "Description.", "Remedy.")))));

        assertOutContains("NOSPACE on 9f (not a member)\n", ctl("alarms"));
    }

    @Test
    void acceptRollback_excludedMemberAndAbortedRollout_areReported() throws IOException {
        startAgent(json(AcceptedRollback.of("cdf8", 42, List.of("etcd-3"), "r-1")));

        CtlResult result = ctl("accept-rollback", "--accept-loss", "etcd-3");

        assertOutContains("The rollout was aborted.", result);
        assertEquals(0, assertOutContains("run on etcd-3: etcd-agentctl health", result));
    }

    /** etcd-agent-guard relies on the exit status. */
    @ParameterizedTest
    @CsvSource({"PROCEED, 0", "WAIT, 1", "REFUSE, 3"})
    void guard_decision_determinesExitStatus(GuardResponse.Decision decision, int exitCode) throws IOException {
        startAgent(json(new GuardResponse(decision, Notice.of("The reason."))));

        assertEquals(exitCode, assertOutContains("The reason.", ctl("reboot-lock", "guard", "--job", "restart")));
    }

    @Test
    void backupList_scheduled_printsLatestBackupAndLastError() throws IOException {
        startAgent(
                json(new BackupsView(
                        "/b",
                        21_600L,
                        new LatestBackup("1f", "etcd-1", "host1", "a.db", 7_500),
                        List.of(),
                        null,
                        null,
                        "The disk is full.",
                        null,
                        0)),
                json(new BackupsView("/b", 21_600L, null, List.of(), null, null, null, null, 0)));

        assertEquals("""
                Latest backup of the cluster: a.db on host1, 2h05m old
                Backup interval: 6h00m
                No backups in /b on this node.
                Warning: The disk is full.
                """, ctl("backup").out());
        assertOutContains("No backup of the cluster has been recorded.", ctl("backup"));
    }
}
