package io.etcdagent.daemon.operation.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.RequestRefusedException;
import io.etcdagent.daemon.decision.gates.StopGates;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

final class RolloutPlannerTest {

    /** m1 is the leader, and m2 has already been upgraded. */
    private final ClusterFixture cluster = ClusterFixture.of(3).learner(4).version(2, "3.5.16");

    private List<RolloutMemberView> plan(@Nullable List<String> members, @Nullable String target)
            throws RequestRefusedException {
        RolloutRequest request = RolloutRequest.defaults()
                .withMembers(members)
                .withTargetVersion(target)
                .withDryRun(true);
        return RolloutPlanner.planMembers(
                request, cluster.cluster(), List.of(ClusterFixture.member(4, "m4", true)), RolloutFixture.NOW);
    }

    private static List<String> names(List<RolloutMemberView> members) {
        return members.stream().map(RolloutMemberView::name).toList();
    }

    private List<String> refusalDetails(List<String> members) {
        RequestRefusedException exception = assertThrows(RequestRefusedException.class, () -> plan(members, null));
        assertEquals(RequestRefusedException.Reason.UNSUPPORTED, exception.reason());
        assertEquals("Rollout refused. Nothing was started.", exception.notice().summary());
        return exception.notice().details();
    }

    @Test
    void planMembers_default_ordersVotersByIdWithLeaderLast() throws RequestRefusedException {
        List<RolloutMemberView> plan = plan(null, null);

        assertEquals(List.of("m2", "m3", "m1"), names(plan));
        assertEquals(
                List.of("Follower.", "Follower.", "Leader (transfers leadership first)."),
                plan.stream().map(RolloutMemberView::message).toList());
    }

    @Test
    void planMembers_namesAndIds_removesDuplicates() throws RequestRefusedException {
        assertEquals(List.of("m3", "m1"), names(plan(List.of("m1", "8000000000000003", "m3"), null)));
    }

    @Test
    void planMembers_unknownMember_isRefused() {
        assertEquals(List.of("No member is named 'm9'. Members: m1, m2, m3, m4."), refusalDetails(List.of("m9")));
    }

    @Test
    void planMembers_namedLearner_isRestartedButNotDefragmented() throws RequestRefusedException {
        assertEquals(List.of("m4"), names(plan(List.of("m4"), null)));
        RolloutRequest defragment = RolloutRequest.of(RolloutKind.DEFRAGMENT).withMembers(List.of("m4"));
        assertThrows(
                RequestRefusedException.class,
                () -> RolloutPlanner.planMembers(defragment, cluster.cluster(), List.of(), RolloutFixture.NOW));
    }

    private static List<GateView> failedDefragmentGates(ClusterFixture fixture) {
        return Gate.failed(RolloutPlanner.adaptStopGates(
                Gate.check(StopGates.GATES, fixture.stopContext(), Set.of()),
                RolloutKind.DEFRAGMENT,
                fixture.cluster(),
                ClusterFixture.SPELLING));
    }

    @Test
    void adaptStopGates_twoVoters_defragmentsEachInsteadOfRetrying() {
        GateView gate = failedDefragmentGates(ClusterFixture.withLeader(2, 1)).get(0);

        assertNull(gate.retryWith());
        assertEquals(
                List.of(
                        "To shrink the file of m2, which pauses the cluster, run on m2: etcd-agentctl defragment --allow-outage",
                        "To shrink the file of m1, which pauses the cluster: etcd-agentctl defragment --allow-outage"),
                gate.next().stream().map(NextStep::text).toList());
    }

    @Test
    void adaptStopGates_alarmOnSingleVoter_offersNeitherOptionNorDefragmentation() {
        List<GateView> gates =
                failedDefragmentGates(ClusterFixture.withLeader(1, 1).alarm(1, "NOSPACE"));

        assertEquals(2, gates.size());
        for (GateView gate : gates) {
            assertNull(gate.retryWith());
            assertEquals(List.of(), gate.next());
        }
    }

    @Test
    void planMembers_ambiguousName_isRefused() {
        cluster.voter(5, "m3");

        String detail = refusalDetails(List.of("m3")).get(0);

        assertTrue(detail.startsWith("Several members are named 'm3'."), detail);
    }

    @Test
    void planMembers_runsTargetVersion_skipsMember() throws RequestRefusedException {
        List<RolloutMemberView> plan = plan(null, "3.5.16");

        assertEquals(
                List.of(RolloutMemberState.SKIPPED, RolloutMemberState.PENDING, RolloutMemberState.PENDING),
                plan.stream().map(RolloutMemberView::state).toList());
        assertEquals(RolloutMemberState.PENDING, plan(null, "3.5.15").get(0).state(), "a newer release");
    }

    @Test
    void planMembers_unknownVersion_isRefused() {
        cluster.unreachable(3);

        RequestRefusedException exception = assertThrows(RequestRefusedException.class, () -> plan(null, "3.5.0"));

        assertEquals(RequestRefusedException.Reason.NOT_READY, exception.reason());
    }
}
