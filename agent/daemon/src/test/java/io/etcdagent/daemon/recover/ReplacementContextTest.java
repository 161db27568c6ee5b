package io.etcdagent.daemon.recover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.state.ReplacementPlan;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.Observations;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** m1 is the dead local member of a three-member cluster. */
class ReplacementContextTest {

    private static final ConfiguredMember M1 =
            new ConfiguredMember("m1", List.of(peerUrl(1)), Optional.of(Observations.id(1)));

    @Test
    void plan_deadMember_isRemoved() {
        assertEquals(
                new ReplacementPlan(Observations.id(1).hex(), null, false),
                withHealthyPeers(Observations.unreachable(1)).plan());
    }

    @Test
    void plan_unstartedEntry_isReusedOrRemoved() {
        Optional<MemberId> none = Optional.empty();
        Optional<MemberId> unstartedId = Optional.of(Observations.id(7));
        assertPlan(none, none, withHealthyPeers(), "the dead member was already removed");
        assertPlan(none, unstartedId, withHealthyPeers(unstarted(7, true)), "an unstarted learner is reused");
        assertPlan(
                unstartedId,
                none,
                withHealthyPeers(unstarted(7, false)),
                "an unstarted voter is removed, because it counts toward the quorum");
        ReplacementContext withoutLearners =
                context(unstarted(7, false), memberWithVersion(2, "3.3.27"), memberWithVersion(3, "3.3.27"));
        assertPlan(none, unstartedId, withoutLearners, "an unstarted voter is reused if learners are unsupported");
    }

    @Test
    void plan_onlyStartedLearnerStaysLearner() {
        assertTrue(withHealthyPeers(Observations.learner(1, 5)).plan().staysLearner());
        assertFalse(withHealthyPeers(unstarted(7, true)).plan().staysLearner());
        assertFalse(withHealthyPeers(Observations.unreachable(1)).plan().staysLearner());
    }

    private static void assertPlan(
            Optional<MemberId> removed, Optional<MemberId> added, ReplacementContext context, String message) {
        assertEquals(removed, context.plan().removed(), message);
        assertEquals(added, context.plan().added(), message);
    }

    @Test
    void supportsLearners_requiresVersion34OnAllMembers() {
        for (String version : List.of("3.4.0", "3.4.23", "3.5.16", "3.6.0", "4.0.0")) {
            assertTrue(supportsLearners(version, version), version);
        }
        for (String version : List.of("3.3.27", "2.3.8", "", "unknown")) {
            assertFalse(supportsLearners("3.4.23", version), version);
        }
        assertFalse(
                context(Observations.unreachable(1), Observations.unreachable(2))
                        .supportsLearners(),
                "no member reports a version");
    }

    private static boolean supportsLearners(String version2, String version3) {
        return context(Observations.unreachable(1), memberWithVersion(2, version2), memberWithVersion(3, version3))
                .supportsLearners();
    }

    @Test
    void memberToRemove_isPresentOnlyWhileListed() {
        ReplacementContext context = withHealthyPeers(Observations.unreachable(1));

        assertEquals(
                Optional.of(Observations.id(1)),
                context.memberToRemove(context.plan()).map(Member::id));
        assertEquals(Optional.empty(), withHealthyPeers().memberToRemove(context.plan()));
        assertEquals(Optional.empty(), context.memberToRemove(withHealthyPeers().plan()), "the plan removes no member");
    }

    @Test
    void newMember_neverReturnsMemberToRemove() {
        for (ReplacementContext context :
                List.of(withHealthyPeers(Observations.unreachable(1)), withHealthyPeers(unstarted(7, false)))) {
            assertEquals(Optional.empty(), context.newMember(context.plan()));
        }
    }

    @Test
    void newMember_addResponseLost_isFoundByPeerUrl() {
        ReplacementPlan plan = withHealthyPeers(Observations.unreachable(1)).plan();

        for (MemberObservation added : List.of(unstarted(7, true), namedMember(7, "m1", peerUrl(1)))) {
            assertEquals(Optional.of(added.member()), withHealthyPeers(added).newMember(plan));
        }
        assertEquals(Optional.empty(), withHealthyPeers().newMember(plan));
    }

    @Test
    void wasNewMemberRemoved_requiresAddedMemberMissingFromList() {
        ReplacementContext context = withHealthyPeers();
        assertFalse(context.wasNewMemberRemoved(new ReplacementPlan(null, null, false)));
        assertTrue(context.wasNewMemberRemoved(
                new ReplacementPlan(null, Observations.id(4).hex(), false)));
        assertFalse(context.wasNewMemberRemoved(
                new ReplacementPlan(null, Observations.id(3).hex(), false)));
    }

    // ---- ETCD_INITIAL_CLUSTER ----

    @Test
    void initialCluster_listsPeersAndLocalMember() {
        String expected = "m2=http://127.0.0.2:2380,m3=http://127.0.0.3:2380,m1=http://127.0.0.1:2380";

        assertEquals(
                expected,
                initialCluster(Observations.unreachable(1), Observations.voter(2, 9), Observations.voter(3, 9)),
                "before the removal");
        assertEquals(expected, initialCluster(Observations.voter(2, 9), Observations.voter(3, 9)), "after the removal");
        assertEquals(
                expected,
                initialCluster(unstarted(7, true), Observations.voter(2, 9), Observations.voter(3, 9)),
                "after the addition");
        assertEquals(
                expected,
                initialCluster(Observations.voter(2, 9), Observations.learner(3, 9)),
                "learners are included");
    }

    @Test
    void initialCluster_listsAllUrlsOfPeer() {
        assertEquals(
                "m2=http://127.0.0.2:2380,m2=http://127.0.0.8:2380,m1=http://127.0.0.1:2380",
                initialCluster(namedMember(2, "m2", peerUrl(2), peerUrl(8))));
    }

    @Test
    void initialCluster_listsAllLocalUrls() {
        ConfiguredMember multipleUrls =
                new ConfiguredMember("m1", List.of(peerUrl(1), peerUrl(9)), Optional.of(Observations.id(1)));
        ReplacementContext context = new ReplacementContext(
                multipleUrls, Observations.clusterView(1, Observations.unreachable(1), Observations.voter(2, 9)));

        assertEquals(
                "m2=http://127.0.0.2:2380,m1=http://127.0.0.1:2380,m1=http://127.0.0.9:2380", context.initialCluster());
    }

    /** A member may be added externally after the point of no return, and etcd requires every member to be listed. */
    @Test
    void initialCluster_unstartedPeer_isListedById() {
        assertEquals(
                "m2=http://127.0.0.2:2380,8000000000000004=http://127.0.0.4:2380,m1=http://127.0.0.1:2380",
                initialCluster(Observations.voter(2, 9), namedMember(4, "", peerUrl(4))));
    }

    /** etcd would merge entries with the same name into one member and then reject the list. */
    @Test
    void initialCluster_duplicateNames_areListedById() {
        assertEquals(
                "8000000000000002=http://127.0.0.2:2380,8000000000000003=http://127.0.0.3:2380,"
                        + "m1=http://127.0.0.1:2380",
                initialCluster(namedMember(2, "default", peerUrl(2)), namedMember(3, "default", peerUrl(3))));
        assertEquals(
                "8000000000000002=http://127.0.0.2:2380,m3=http://127.0.0.3:2380,m1=http://127.0.0.1:2380",
                initialCluster(
                        namedMember(1, "m1", peerUrl(1)),
                        namedMember(2, "m1", peerUrl(2)),
                        namedMember(3, "m3", peerUrl(3))));
    }

    private static String initialCluster(MemberObservation... observations) {
        return context(observations).initialCluster();
    }

    private static ReplacementContext context(MemberObservation... observations) {
        return new ReplacementContext(M1, Observations.clusterView(1, observations));
    }

    /** Returns a context with the given members and the healthy members m2 and m3. */
    private static ReplacementContext withHealthyPeers(MemberObservation... members) {
        return context(Stream.concat(Stream.of(members), Stream.of(Observations.voter(2, 9), Observations.voter(3, 9)))
                .toArray(MemberObservation[]::new));
    }

    private static URI peerUrl(int number) {
        return URI.create("http://127.0.0." + number + ":2380");
    }

    /** Returns an entry with m1's peer URL that was added but never started. */
    private static MemberObservation unstarted(int number, boolean learner) {
        return unreachable(new Member(Observations.id(number), "", List.of(peerUrl(1)), List.of(), learner));
    }

    private static MemberObservation namedMember(int number, String name, URI... peerUrls) {
        return unreachable(new Member(Observations.id(number), name, List.of(peerUrls), List.of(), false));
    }

    private static MemberObservation unreachable(Member member) {
        return Observations.observationOf(
                member, Optional.empty(), Optional.empty(), Optional.empty(), Optional.of("connection refused"));
    }

    private static MemberObservation memberWithVersion(int number, String version) {
        return ClusterFixture.of(3)
                .version(number, version)
                .cluster()
                .observation(Observations.id(number))
                .orElseThrow();
    }
}
