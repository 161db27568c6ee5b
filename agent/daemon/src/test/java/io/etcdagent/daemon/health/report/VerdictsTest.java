package io.etcdagent.daemon.health.report;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static io.etcdagent.protocol.Verdict.DEGRADED;
import static io.etcdagent.protocol.Verdict.HEALTHY;
import static io.etcdagent.protocol.Verdict.UNAVAILABLE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.health.diagnosis.EvidenceFixture;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.FailureTolerance;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

class VerdictsTest {

    private static final String M1 = "m1";
    private static final String M2 = "m2";
    private static final String M3 = "m3";
    private static final ClusterId OTHER_CLUSTER = new ClusterId(0xbad);
    private static final Duration RECENT_AGE = Duration.ofSeconds(1);
    private static final UnitState FAILED_UNIT = new UnitState(
            ActiveState.FAILED, "failed", Optional.empty(), Optional.empty(), 0, ServiceResult.EXIT_CODE, 1, 0);

    /** A cluster state, its expected verdicts, and one expected reason. */
    record Case(ClusterFixture fixture, Verdict cluster, Verdict node, String reason) {
        @Override
        public String toString() {
            return reason;
        }
    }

    private static ClusterFixture threeMembers() {
        return ClusterFixture.of(3);
    }

    private static Case degraded(ClusterFixture fixture, String reason) {
        return new Case(fixture, DEGRADED, HEALTHY, reason);
    }

    static Stream<Case> cases() {
        ClusterFixture lostWrites = threeMembers().lostWrites("The cluster has lost writes.");
        ClusterFixture twoLeaders =
                threeMembers().reportsLeader(2, MemberId.NONE).reportsLeader(3, id(3));
        ClusterFixture onlyLearnerResponding = ClusterFixture.of(1).readFails(1).learner(2);
        return Stream.of(
                degraded(threeMembers().unreachable(2), M2 + " is unreachable: refused."),
                degraded(threeMembers().flapping(3), "m3 keeps losing contact"),
                degraded(threeMembers().flapping(3), "ETCD_PRE_VOTE=true"),
                degraded(threeMembers().absent(3), "etcd-agentctl remove 8000000000000003"),
                degraded(ClusterFixture.of(2).voter(3, "m2").absent(3), "--replace 8000000000000003"),
                degraded(ClusterFixture.of(2).voter(3, "$(reboot)").absent(3), "etcd-agentctl remove 8000000000000003"),
                degraded(threeMembers().readFails(2), M2 + " cannot serve linearizable reads: timed out."),
                degraded(threeMembers().rolledBack(2), "m2 was rolled back."),
                degraded(threeMembers().rolledBack(2).unreachable(2), "m2 was rolled back."),
                degraded(threeMembers().rolledBack(2).unreachable(2), M2 + " is unreachable: refused."),
                degraded(threeMembers().rolledBack(2), "run on m2: etcd-agentctl health"),
                new Case(threeMembers().rolledBack(1), DEGRADED, UNAVAILABLE, "m1 was rolled back"),
                // Any member may hold the last copy of the lost writes. This node is still serving.
                new Case(lostWrites, DEGRADED, DEGRADED, "The cluster has lost writes."),
                // A single voter that serves reads proves a quorum, even if others are unreachable or rolled back.
                degraded(threeMembers().unreachable(2).unreachable(3), M2 + " is unreachable: refused."),
                new Case(
                        threeMembers().rolledBack(2).unreachable(1).unreachable(3),
                        DEGRADED,
                        UNAVAILABLE,
                        M1 + " is unreachable"),
                new Case(
                        threeMembers().readFails(1).unreachable(2).unreachable(3),
                        UNAVAILABLE,
                        UNAVAILABLE,
                        "There is no quorum, because m2 and m3 do not respond."),
                new Case(onlyLearnerResponding, UNAVAILABLE, UNAVAILABLE, "has no quorum"),
                degraded(threeMembers().alarm(2, "CORRUPT"), "Alarm CORRUPT is active on " + M2 + "."),
                degraded(
                        threeMembers().alarm(3, "NOSPACE").alarm(2, "NOSPACE"),
                        "Writes are refused, because the database has reached its quota on " + M2 + " and " + M3
                                + " (alarm NOSPACE)."),
                degraded(threeMembers().alarmsUnavailable(), "Cannot read the alarms: no healthy member is available."),
                degraded(
                        threeMembers().alarmsUnavailable().reportsError(2, "alarm:NOSPACE"),
                        M2 + " reports errors: alarm:NOSPACE"),
                degraded(
                        ClusterFixture.of(2).unstarted(3, false),
                        "(unstarted) (8000000000000003) was added with the peer URL http://127.0.0.3:2380 but has not joined yet."),
                degraded(ClusterFixture.of(2).learner(3).applied(3, 1), M3 + " is a learner that has not caught up."),
                degraded(
                        threeMembers().version(3, "3.6.9"),
                        "Members run different etcd versions: 3.4.23 on " + M1 + ", " + M2 + "; 3.6.9 on " + M3 + "."),
                degraded(threeMembers().downgradeEnabled(2), "A downgrade is enabled"),
                degraded(threeMembers().inCluster(3, OTHER_CLUSTER), M3 + " belongs to another cluster (bad)."),
                degraded(
                        threeMembers().reportsMemberId(3, id(1)),
                        M3 + " is unreachable: its URL is served by member 8000000000000001."),
                degraded(twoLeaders, M2 + " has no leader."),
                degraded(
                        twoLeaders,
                        "Members disagree about the leader: " + M1 + " according to " + M1 + "; " + M3
                                + " according to " + M3 + "."),
                new Case(
                        threeMembers().listAge(Duration.ofSeconds(90)),
                        DEGRADED,
                        DEGRADED,
                        "The member list is stale (cached 90 s ago)."),
                new Case(threeMembers().unreachable(1), DEGRADED, UNAVAILABLE, M1 + " is unreachable: refused."));
    }

    @Test
    void failureTolerance_countsOnlyReliableVoters() {
        assertEquals(
                new FailureTolerance(1, 3, 3),
                tolerance(threeMembers().learner(4).unreachable(4)));
        assertEquals(
                new FailureTolerance(0, 2, 2), tolerance(ClusterFixture.of(2).learner(3)));
        assertEquals(new FailureTolerance(0, 4, 3), tolerance(threeMembers().unstarted(4, false)));
        assertEquals(
                new FailureTolerance(0, 5, 3),
                tolerance(ClusterFixture.of(5).rolledBack(2).flapping(3)));
        assertNull(tolerance(threeMembers().readFails(1).unreachable(2).unreachable(3)));
    }

    private @Nullable FailureTolerance tolerance(ClusterFixture fixture) {
        return TestReports.of(fixture.observation(), RECENT_AGE).cluster().failureTolerance();
    }

    @ParameterizedTest
    @MethodSource("cases")
    void report_problem_returnsVerdictsAndReason(Case testCase) {
        HealthReport report = TestReports.of(testCase.fixture().observation(), RECENT_AGE);
        assertEquals(testCase.cluster(), report.cluster().verdict());
        assertEquals(testCase.node(), report.node().verdict(), report.node()::toString);
        assertEquals(
                testCase.node() == UNAVAILABLE,
                report.node().reasons().stream().anyMatch(reason -> reason.startsWith(M1 + " ")),
                report.node()::toString);
        assertTrue(
                Stream.concat(
                                report.cluster().reasons().stream(),
                                EvidenceFixture.planFor(testCase.fixture()).stream()
                                        .map(NextStep::text))
                        .anyMatch(line -> line.contains(testCase.reason())),
                report::toString);
    }

    @ParameterizedTest
    @ValueSource(strings = {"3.3.27", "3.4.30", "3.5.9"})
    void report_adjacentVersions_onlyWarns(String version) {
        HealthReport report = TestReports.of(threeMembers().version(3, version).observation(), RECENT_AGE);

        assertEquals(HEALTHY, report.verdict());
        assertTrue(
                report.reasons().stream()
                        .anyMatch(reason -> reason.is(DiagnosisId.MIXED_VERSIONS) && reason.is(Reason.Impact.WARNING)),
                report::toString);
    }

    @Test
    void report_mixedVersions_hasNoCommandInItsReason() {
        List<String> reasons = TestReports.of(threeMembers().version(2, "3.6.1").observation(), RECENT_AGE)
                .cluster()
                .reasons();

        assertEquals(
                List.of(false),
                reasons.stream().map(reason -> reason.contains("etcd-agentctl")).toList(),
                reasons::toString);
    }

    @Test
    void report_healthyCluster_hasNoReasons() {
        HealthReport report = TestReports.of(threeMembers().observation(), RECENT_AGE);
        assertEquals(HEALTHY, report.cluster().verdict());
        assertEquals(List.of(), report.cluster().reasons());
        assertEquals(HEALTHY, report.node().verdict());
        assertEquals(List.of(), report.node().reasons());
        assertEquals("m1", report.node().memberName());
        assertEquals(ClusterFixture.CLUSTER_ID.hex(), report.cluster().id());
        assertEquals(
                List.of(true, false, false),
                report.members().stream().map(MemberHealth::leader).toList());
    }

    @Test
    void report_returnsVerdictPerMember() {
        ClusterFixture fixture = ClusterFixture.of(4)
                .readFails(2)
                .unreachable(3)
                .rolledBack(4)
                .unstarted(5, false)
                .learner(6);
        assertEquals(
                List.of(
                        MemberVerdict.HEALTHY,
                        MemberVerdict.UNHEALTHY,
                        MemberVerdict.UNREACHABLE,
                        MemberVerdict.ROLLED_BACK,
                        MemberVerdict.UNSTARTED,
                        MemberVerdict.HEALTHY),
                verdicts(fixture));
        assertEquals(
                List.of(MemberVerdict.UNHEALTHY), verdicts(ClusterFixture.of(1).lostWrites("Writes were lost.")));
    }

    private List<MemberVerdict> verdicts(ClusterFixture fixture) {
        return TestReports.of(fixture.observation(), RECENT_AGE).members().stream()
                .map(MemberHealth::verdict)
                .toList();
    }

    @Test
    void report_noMemberList_isUnknown() {
        HealthReport report =
                TestReports.of(HealthObservation.unknown(Instant.EPOCH, 0, "not checked yet"), RECENT_AGE);
        assertEquals(Verdict.UNKNOWN, report.cluster().verdict());
        assertEquals(Verdict.UNKNOWN, report.node().verdict());
        assertEquals(List.of(), report.members());
        assertEquals("unknown", report.node().unit().activeState());
    }

    @Test
    void report_oldObservation_isStale() {
        HealthObservation observation = threeMembers().observation();
        assertFalse(TestReports.of(observation, Duration.ofSeconds(30)).node().stale());
        HealthReport staleReport = TestReports.of(observation, Duration.ofSeconds(31));
        assertTrue(staleReport.node().stale());
        assertEquals(31_000, staleReport.node().ageMillis());
        assertEquals(DEGRADED, staleReport.node().verdict());

        HealthObservation withOldList =
                threeMembers().listAge(Duration.ofSeconds(90)).observation();
        assertFalse(TestReports.of(withOldList, RECENT_AGE).node().stale(), "the observation itself is recent");
        assertTrue(TestReports.VERDICTS
                .members(HealthCheck.of(withOldList), RECENT_AGE)
                .stale());
        assertEquals(
                91_000,
                TestReports.VERDICTS
                        .members(HealthCheck.of(withOldList), RECENT_AGE)
                        .ageMillis());
    }

    @Test
    void report_localProblem_affectsOnlyNodeVerdict() {
        assertNode(
                DEGRADED,
                "etcd serves, but was started outside its unit. etcd.service has failed (Result: exit-code).",
                threeMembers().unit(Optional.of(FAILED_UNIT)));
        assertNode(
                DEGRADED,
                "Cannot read the state of etcd.service: systemctl timed out after 5 s",
                threeMembers().unit(Optional.empty()));
        assertNode(UNAVAILABLE, "This host has left cluster", threeMembers().removed(1));
    }

    @Test
    void report_etcdOutsideItsUnit_advisesStopOnlyIfQuorumRemains() {
        assertEquals(List.of(false, false), findManualSteps(threeMembers()));
        assertEquals(List.of(false, false), findManualSteps(ClusterFixture.of(5)));
        assertEquals(List.of(true), findManualSteps(ClusterFixture.of(1)));
        assertEquals(List.of(true), findManualSteps(ClusterFixture.of(2)));
        assertEquals(List.of(true), findManualSteps(threeMembers().unreachable(2)));
    }

    /** Returns for each step about the failed unit of a serving member whether it has no command. */
    private static List<Boolean> findManualSteps(ClusterFixture fixture) {
        return TestReports.of(fixture.unit(Optional.of(FAILED_UNIT)).observation(), RECENT_AGE).reasons().stream()
                .filter(reason -> reason.is(DiagnosisId.UNIT_STATE))
                .flatMap(reason -> reason.next().stream())
                .map(NextStep::isManual)
                .toList();
    }

    private void assertNode(Verdict verdict, String reason, ClusterFixture fixture) {
        HealthReport report = TestReports.of(fixture.observation(), RECENT_AGE);
        assertEquals(HEALTHY, report.cluster().verdict(), report.cluster()::toString);
        assertEquals(verdict, report.node().verdict());
        assertEquals(1, report.node().reasons().size(), report.node()::toString);
        assertTrue(report.node().reasons().get(0).startsWith(reason), report.node()::toString);
    }

    @Test
    void report_membersTimeOut_allowsForSlowCheck() {
        HealthObservation healthy = threeMembers().observation();
        HealthObservation degraded = threeMembers().unreachable(2).observation();

        assertTrue(TestReports.of(healthy, Duration.ofSeconds(40)).node().stale());
        assertFalse(TestReports.of(degraded, Duration.ofSeconds(40)).node().stale());
        assertTrue(TestReports.of(degraded, Duration.ofSeconds(61)).node().stale());
    }

    @Test
    void report_additionalReasons_degradeButNeverImproveVerdicts() {
        Concerns.Inputs additional = new Concerns.Inputs(
                Optional.of(
                        Concern.of(DiagnosisId.MAINTENANCE, Rank.Harm.IMPAIRMENT, "m2 is stopped for maintenance.")),
                List.of(Concern.of(DiagnosisId.DISK_FREE, Rank.Harm.IMPAIRMENT, "The disk is full.")),
                List.of(),
                Optional.empty(),
                false);
        HealthReport degraded = TestReports.of(HealthCheck.of(threeMembers().observation()), RECENT_AGE, additional);
        assertEquals(DEGRADED, degraded.cluster().verdict());
        assertEquals(
                List.of("m2 is stopped for maintenance."), degraded.cluster().reasons());
        assertEquals(DEGRADED, degraded.node().verdict());
        assertEquals(List.of("The disk is full."), degraded.node().reasons());

        HealthObservation unknown = HealthObservation.unknown(Instant.EPOCH, 0, "not checked yet");
        for (HealthObservation observation : List.of(
                threeMembers().readFails(1).unreachable(2).unreachable(3).observation(), unknown)) {
            Verdict expected = observation.equals(unknown) ? Verdict.UNKNOWN : UNAVAILABLE;
            HealthReport unavailable = TestReports.of(HealthCheck.of(observation), RECENT_AGE, additional);
            assertEquals(expected, unavailable.cluster().verdict());
            assertTrue(
                    unavailable.cluster().reasons().contains("m2 is stopped for maintenance."),
                    unavailable.cluster()::toString);
            assertEquals(expected, unavailable.node().verdict());
            assertTrue(unavailable.node().reasons().contains("The disk is full."), unavailable.node()::toString);
        }
    }

    @Test
    void report_clusterMismatch_makesNodeUnavailable() {
        HealthReport report =
                TestReports.of(threeMembers().servedBy(id(9), OTHER_CLUSTER).observation(), RECENT_AGE);
        String clusterId = ClusterFixture.CLUSTER_ID.hex();
        assertEquals(UNAVAILABLE, report.node().verdict());
        assertEquals(DEGRADED, report.cluster().verdict());
        assertEquals(id(1).hex(), report.node().memberId());
        assertEquals(clusterId, report.cluster().id());
    }
}
