package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** Tests which members a rollout includes, in which order, and why. */
final class RolloutPlannerTest {

    /** One of the three voters has been upgraded; m1 leads. */
    private final ClusterFixture cluster = ClusterFixture.of(3).learner(4).version(2, "3.5.16");

    private List<RolloutMemberView> plan(@Nullable List<String> members, @Nullable String olderThan)
            throws RequestRefusedException {
        RolloutRequest request = RolloutRequest.defaults()
                .withMembers(members)
                .withIfVersionOlderThan(olderThan)
                .withDryRun(true);
        return RolloutPlanner.planMembers(request, cluster.cluster(), RolloutFixture.NOW);
    }

    private static List<String> names(List<RolloutMemberView> members) {
        return members.stream().map(RolloutMemberView::name).toList();
    }

    private String refusalMessage(List<String> members) {
        RequestRefusedException exception = assertThrows(RequestRefusedException.class, () -> plan(members, null));
        assertEquals(RequestRefusedException.Reason.UNSUPPORTED, exception.reason());
        return exception.words();
    }

    @Test
    void everyVoterIsMeantFollowersByIdTheLeaderLast() throws RequestRefusedException {
        List<RolloutMemberView> plan = plan(null, null);

        assertEquals(List.of("m2", "m3", "m1"), names(plan));
        assertEquals(
                List.of(
                        "follower, by id",
                        "follower, by id",
                        "last: it is the leader now, and transfers leadership before it is stopped"),
                plan.stream().map(RolloutMemberView::message).toList());
    }

    @Test
    void thoseNamedByNameOrIdAreMeantOnceEach() throws RequestRefusedException {
        assertEquals(List.of("m3", "m1"), names(plan(List.of("m1", "8000000000000003", "m3"), null)));
    }

    @Test
    void whoIsNoMemberOrNoVoterIsNamed() {
        assertEquals(
                "no member is called m9; the members are m1 (8000000000000001), m2 (8000000000000002), m3"
                        + " (8000000000000003), m4 (8000000000000004); nothing was started",
                refusalMessage(List.of("m9")));
        assertEquals(
                "m4 (8000000000000004) is a learner, and a rollout is for voters only; nothing was started",
                refusalMessage(List.of("m4")));
    }

    @Test
    void membersOfTheSameNameAreTakenByIdOnly() {
        cluster.voter(5, "m3");

        assertEquals(
                "several members are called m3", refusalMessage(List.of("m3")).split(";", 2)[0]);
    }

    @Test
    void whatRunsThatVersionIsSkippedAndSaysSo() throws RequestRefusedException {
        List<RolloutMemberView> plan = plan(null, "3.5");

        assertEquals(
                List.of(RolloutMemberState.SKIPPED, RolloutMemberState.PENDING, RolloutMemberState.PENDING),
                plan.stream().map(RolloutMemberView::state).toList());
        assertEquals(
                "it runs etcd 3.5.16, which is not older than 3.5.0",
                plan.get(0).message());
    }

    @Test
    void aVersionThatNobodyKnowsIsNotGuessed() {
        cluster.unreachable(3);

        RequestRefusedException exception = assertThrows(RequestRefusedException.class, () -> plan(null, "3.5.0"));

        assertEquals(RequestRefusedException.Reason.NOT_READY, exception.reason());
    }
}
