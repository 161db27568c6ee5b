package io.etcdagent.daemon.operation.gates;

import static io.etcdagent.daemon.testing.ClusterFixture.COMMIT_INDEX;
import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.GateNames;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class StartGatesTest extends AbstractGatesTest {

    private static final String UNREACHABLE_GATES = "same-member local-linearizable-read applied-caught-up";
    private static final String INACTIVE_GATES = "unit-active restarted applied-caught-up";
    private static final ClusterId OTHER_CLUSTER = new ClusterId(0xbad);

    StartGatesTest() {
        super("unit-active restarted same-member local-linearizable-read applied-caught-up no-alarm settled");
    }

    /** Returns a cluster led by m2 in which m1 has been restarted. */
    private static ClusterFixture restartedCluster() {
        return ClusterFixture.withLeader(3, 2);
    }

    private static Optional<UnitState> unit(ActiveState state, String... invocationId) {
        return Optional.of(ClusterFixture.unit(state, Stream.of(invocationId).findFirst()));
    }

    static Stream<GateCase> missingEvidenceCases() {
        return Stream.of(
                failing(restartedCluster().unit(Optional.empty()), "unit state unavailable", INACTIVE_GATES),
                failing(restartedCluster().unit(unit(ActiveState.ACTIVE)), "no invocation ID", "restarted"),
                failing(restartedCluster().noMemberList(), "no member list", UNREACHABLE_GATES),
                failing(restartedCluster().local(Optional.empty()), "local member ID unknown", "same-member"),
                failing(restartedCluster().notProbed(1), "local member not probed", UNREACHABLE_GATES),
                failing(restartedCluster().unreachable(1), "local member unreachable", UNREACHABLE_GATES),
                failing(restartedCluster().readFails(1), "linearizable read fails", "local-linearizable-read"),
                failing(restartedCluster().reportsLeader(2, MemberId.NONE), "no leader", "applied-caught-up"),
                failing(restartedCluster().committed(0), "leader reports commit index 0", "applied-caught-up"),
                failing(restartedCluster().alarmsUnavailable(), "alarms unavailable", "no-alarm"));
    }

    static Stream<GateCase> table() {
        return Stream.concat(
                missingEvidenceCases(),
                Stream.of(
                        passing(restartedCluster(), "healthy"),
                        passing(restartedCluster().unreachable(3), "peer down"),
                        failing(restartedCluster().unit(unit(ActiveState.FAILED)), "unit failed", INACTIVE_GATES),
                        failing(
                                restartedCluster().unit(unit(ActiveState.ACTIVE, "run-1")),
                                "invocation ID unchanged",
                                "restarted"),
                        failing(
                                restartedCluster().local(Optional.of(id(9))),
                                "different member started",
                                "same-member"),
                        failing(
                                restartedCluster().reportsMemberId(1, id(3)),
                                "endpoint reports a different member ID",
                                "same-member"),
                        failing(
                                restartedCluster().inCluster(1, OTHER_CLUSTER),
                                "started in another cluster",
                                "same-member"),
                        failing(
                                restartedCluster().servedBy(id(9), OTHER_CLUSTER),
                                "endpoint served by another cluster",
                                UNREACHABLE_GATES),
                        failing(restartedCluster().learner(1), "listed as a learner", "local-linearizable-read"),
                        failing(
                                restartedCluster().reportsLearner(1),
                                "reports being a learner",
                                "local-linearizable-read"),
                        failing(restartedCluster().unstarted(1, false), "not joined yet", UNREACHABLE_GATES),
                        failing(
                                restartedCluster().applied(1, COMMIT_INDEX - 1),
                                "one entry behind",
                                "applied-caught-up"),
                        passing(restartedCluster().applied(1, COMMIT_INDEX + 1), "ahead of the leader's commit index"),
                        failing(restartedCluster().alarm(1, "CORRUPT"), "CORRUPT alarm", "no-alarm"),
                        failing(restartedCluster().alarm(1, "7"), "unrecognized alarm", "no-alarm"),
                        passing(restartedCluster().alarm(2, "NOSPACE"), "NOSPACE alarm"),
                        failing(
                                restartedCluster().alarm(2, "NOSPACE").alarm(1, "CORRUPT"),
                                "NOSPACE and CORRUPT alarms",
                                "no-alarm"),
                        failing(
                                restartedCluster().settle(Duration.ofMillis(1)),
                                "settle time not elapsed",
                                "settled")));
    }

    private long nanos;

    private StartGates.StartExpectation expectation = StartGates.StartExpectation.NEW_VOTER;

    private List<GateView> failedGates(ClusterFixture cluster) {
        return Gate.failed(
                gates(Optional.empty(), Duration.ZERO, Set.of(GateId.SETTLED)).check(cluster.observation()));
    }

    private void assertMismatch(GateId gate, ClusterFixture cluster) {
        assertEquals(gate.wireName(), GateNames.join(failedGates(cluster)));
        assertTrue(StartGates.isMismatch(failedGates(cluster)));
    }

    @Test
    void sameMembers_membershipChanged_isMismatch() {
        expectation = new StartGates.StartExpectation(Set.of(id(1), id(2), id(3)), 0, true);

        assertEquals(List.of(), failedGates(ClusterFixture.of(3)));
        assertMismatch(GateId.SAME_MEMBERS, ClusterFixture.of(1));
        assertMismatch(GateId.SAME_MEMBERS, ClusterFixture.of(4));
        assertMismatch(GateId.SAME_MEMBERS, ClusterFixture.of(4).removed(3));
        assertFalse(StartGates.isMismatch(failedGates(ClusterFixture.of(4).unreachable(1))));
    }

    @Test
    void dataNotBehind_leaderWithOlderData_isMismatch() {
        expectation = new StartGates.StartExpectation(Set.of(), ClusterFixture.COMMIT_INDEX + 1, true);

        assertMismatch(GateId.DATA_NOT_BEHIND, ClusterFixture.of(1));
        assertMismatch(GateId.DATA_NOT_BEHIND, ClusterFixture.of(3));
    }

    @Test
    void dataNotBehind_rolledBackMember_isMismatch() {
        expectation = new StartGates.StartExpectation(Set.of(), ClusterFixture.COMMIT_INDEX, true);

        assertEquals(List.of(), failedGates(ClusterFixture.of(3)));
        assertMismatch(GateId.DATA_NOT_BEHIND, ClusterFixture.of(3).rolledBack(1));
    }

    @Test
    void check_restartedLearner_usesAppliedIndex() {
        expectation = new StartGates.StartExpectation(Set.of(), 0, true);

        assertEquals(List.of(), failedGates(ClusterFixture.withLeader(3, 2).reportsLearner(1)));
        assertEquals(
                "applied-caught-up",
                GateNames.join(failedGates(
                        ClusterFixture.withLeader(3, 2).reportsLearner(1).applied(1, 5))));
    }

    private StartGates gates(Optional<String> stoppedInvocationId, Duration settle, Set<GateId> overrides) {
        return new StartGates(
                ClusterFixture.CLUSTER_ID,
                id(1),
                stoppedInvocationId,
                expectation,
                settle,
                overrides,
                ClusterFixture.SPELLING,
                () -> nanos);
    }

    private StartGates gates(Duration settle, GateId... overrides) {
        return gates(Optional.of("run-1"), settle, Set.of(overrides));
    }

    @Override
    protected List<GateView> check(ClusterFixture cluster, Set<GateId> overrides) {
        return gates(Optional.of("run-1"), cluster.settle(), overrides).check(cluster.observation());
    }

    @Override
    protected Stream<GateCase> cases() {
        return table();
    }

    /** A defragmentation does not restart etcd, but all other start gates still apply. */
    @ParameterizedTest
    @MethodSource("table")
    void check_noStoppedInvocation_omitsRestartedGate(GateCase testCase) {
        assertEquals(
                check(testCase.cluster(), Set.of()).stream()
                        .filter(result -> !result.is(GateId.RESTARTED))
                        .toList(),
                gates(Optional.empty(), testCase.cluster().settle(), Set.of())
                        .check(testCase.cluster().observation()));
    }

    @Test
    void check_allOverridden_onlySoftGatesPass() {
        Set<GateId> soft = Set.of(GateId.NO_ALARM, GateId.SETTLED);
        ClusterFixture allFailing = ClusterFixture.of(1)
                .unit(Optional.empty())
                .servedBy(id(9), OTHER_CLUSTER)
                .alarm(1, "CORRUPT")
                .settle(Duration.ofSeconds(2));
        // The operation checks the connectivity once these have passed, and the rebuild and the owner before the start.
        assertEquals(
                Set.of(
                        GateId.NO_ALARM,
                        GateId.SETTLED,
                        GateId.PEER_CONNECTIVITY,
                        GateId.NOT_REBUILT,
                        GateId.NO_LIVE_OWNER),
                GateId.findAll(GateId.overridableNames(OperationKind.START)));
        assertOverridden(soft, allFailing, Set.of());
    }

    @Test
    void rootCauses_unitFailed_omitDependentGates() {
        ClusterFixture cluster =
                restartedCluster().unit(unit(ActiveState.FAILED)).unreachable(1).settle(Duration.ofSeconds(2));

        assertRootCauses(cluster, GateId.UNIT_ACTIVE);
    }

    @Test
    void settled_otherGateFails_restartsTimer() {
        StartGates gates = gates(Duration.ofSeconds(2));
        assertEquals(List.of(GateId.SETTLED), failedGatesAt(0, gates, restartedCluster()));
        assertEquals(List.of(GateId.SETTLED), failedGatesAt(1999, gates, restartedCluster()));
        assertEquals(
                List.of(GateId.LOCAL_LINEARIZABLE_READ, GateId.SETTLED),
                failedGatesAt(2000, gates, restartedCluster().readFails(1)));
        assertEquals(List.of(GateId.SETTLED), failedGatesAt(2100, gates, restartedCluster()));
        assertEquals(List.of(GateId.SETTLED), failedGatesAt(4099, gates, restartedCluster()));
        assertEquals(List.of(), failedGatesAt(4100, gates, restartedCluster()));
    }

    @Test
    void settled_overriddenAlarm_keepsTimer() {
        StartGates gates = gates(Duration.ofSeconds(2), GateId.NO_ALARM);
        assertEquals(List.of(GateId.SETTLED), failedGatesAt(0, gates, restartedCluster()));
        assertEquals(
                List.of(GateId.SETTLED),
                failedGatesAt(1000, gates, restartedCluster().alarm(1, "CORRUPT")));
        assertEquals(List.of(), failedGatesAt(2000, gates, restartedCluster()));
    }

    /** In a busy cluster, waiting for the current commit index would never end. */
    @Test
    void appliedCaughtUp_usesFirstCommitIndexAfterStart() {
        StartGates gates = gates(Duration.ZERO);
        assertEquals(
                List.of(GateId.APPLIED_CAUGHT_UP),
                failedGatesAt(0, gates, restartedCluster().applied(1, COMMIT_INDEX - 1)));
        assertEquals(
                List.of(),
                failedGatesAt(
                        100,
                        gates,
                        restartedCluster().committed(COMMIT_INDEX + 500).applied(1, COMMIT_INDEX)));
    }

    @Test
    void appliedCaughtUp_ignoresCommitIndexBeforeStart() {
        StartGates gates = gates(Duration.ZERO);
        ClusterFixture starting =
                restartedCluster().committed(COMMIT_INDEX - 500).unit(unit(ActiveState.ACTIVATING, "run-2"));
        assertEquals(List.of(GateId.UNIT_ACTIVE, GateId.APPLIED_CAUGHT_UP), failedGatesAt(0, gates, starting));
        assertEquals(
                List.of(GateId.APPLIED_CAUGHT_UP),
                failedGatesAt(100, gates, restartedCluster().applied(1, COMMIT_INDEX - 500)));
    }

    private List<GateId> failedGatesAt(long millis, StartGates gates, ClusterFixture cluster) {
        nanos = Duration.ofMillis(millis).toNanos();
        return Gate.failed(gates.check(cluster.observation())).stream()
                .map(AbstractGatesTest::gateId)
                .toList();
    }

    @Test
    void nextSteps_nameLocalUnit() {
        ClusterFixture cluster = restartedCluster().unit(Optional.empty()).servedBy(id(9), OTHER_CLUSTER);
        String status = "systemctl status etcd-main.service";
        String log = "journalctl -u etcd-main.service -n 50";
        assertMessages(cluster, GateId.UNIT_ACTIVE, "", status, log);
        assertMessages(cluster, GateId.RESTARTED, "", status);
        assertMessages(cluster, GateId.SAME_MEMBER, "", "systemctl cat etcd-main.service", "etcd-agentctl members");
        for (GateId gate : List.of(GateId.LOCAL_LINEARIZABLE_READ, GateId.APPLIED_CAUGHT_UP)) {
            assertMessages(cluster, gate, "", log);
        }
    }
}
