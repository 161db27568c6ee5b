package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutRequestBuilder;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class RolloutPlannerTest {

    /** m1 is the leader. */
    private final ClusterFixture cluster = ClusterFixture.of(3).learner(4);

    private List<RolloutMemberView> plan(@Nullable List<String> members) throws RequestRefusedException {
        RolloutRequest request =
                RolloutRequestBuilder.builder().build().withMembers(members).withDryRun(true);

        return RolloutPlanner.planMembers(
                request, cluster.cluster(), List.of(ClusterFixture.member(4, "m4", true)), RolloutFixture.NOW);
    }

    private static List<String> names(List<RolloutMemberView> members) {
        return members.stream().map(RolloutMemberView::name).toList();
    }

    private List<String> refusalDetails(List<String> members) {
        RequestRefusedException exception = assertThrows(RequestRefusedException.class, () -> plan(members));
        assertEquals(RequestRefusedException.Reason.UNSUPPORTED, exception.reason());
        assertEquals("Rollout refused. Nothing was started.", exception.notice().summary());
        return exception.notice().details();
    }

    @Test
    void planMembers_default_ordersVotersByIdWithLeaderLast() throws RequestRefusedException {
        List<RolloutMemberView> plan = plan(null);

        assertEquals(List.of("m2", "m3", "m1"), names(plan));
        assertEquals(
                List.of("Follower.", "Follower.", "Leader (transfers leadership first)."),
                plan.stream().map(RolloutMemberView::message).toList());
    }

    @Test
    void planMembers_namesAndIds_removesDuplicates() throws RequestRefusedException {
        assertEquals(List.of("m3", "m1"), names(plan(List.of("m1", "8000000000000003", "m3"))));
    }

    @Test
    void planMembers_unknownMember_isRefused() {
        assertEquals(List.of("No member is named 'm9'. Members: m1, m2, m3, m4."), refusalDetails(List.of("m9")));
    }

    @Test
    void planMembers_namedLearner_isRestartedButNotDefragmented() throws RequestRefusedException {
        assertEquals(List.of("m4"), names(plan(List.of("m4"))));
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

    private List<String> planStates(RolloutKind kind, boolean ifRequired) throws RequestRefusedException {
        RolloutRequest request =
                RolloutRequest.of(kind).withIfRequired(ifRequired).withMembers(List.of("m1", "m2", "m3"));
        return RolloutPlanner.planMembers(request, cluster.cluster(), List.of(), RolloutFixture.NOW).stream()
                .map(member -> member.name() + " " + member.state().wireName())
                .toList();
    }

    @ParameterizedTest
    @CsvSource({
        // size and size in use in MiB, state
        "200, 100, pending",
        "199, 100, skipped",
        "101, 1, pending",
        "100, 1, skipped",
        "2000, 1000, pending",
        "2000, 1001, skipped",
        "2000, 0, skipped"
    })
    void planMembers_conditionalDefragmentation_needsHalfAnd100MiB(long size, long inUse, String state)
            throws RequestRefusedException {
        cluster.dbSize(2, size << 20, inUse << 20);

        assertEquals(List.of("m2 " + state, "m3 skipped", "m1 skipped"), planStates(RolloutKind.DEFRAGMENT, true));
    }

    /** The gates then refuse the rollout, instead of its reporting that there is nothing to do. */
    @Test
    void planMembers_conditionalDefragmentationOfUnreachableMember_isPending() throws RequestRefusedException {
        cluster.unreachable(3);

        assertEquals(List.of("m2 skipped", "m3 pending", "m1 skipped"), planStates(RolloutKind.DEFRAGMENT, true));
    }

    @Test
    void planMembers_otherRollouts_ignoreDatabaseSize() throws RequestRefusedException {
        List<String> allPending = List.of("m2 pending", "m3 pending", "m1 pending");

        assertEquals(allPending, planStates(RolloutKind.DEFRAGMENT, false));
        assertEquals(allPending, planStates(RolloutKind.RESTART, true));
    }
}
