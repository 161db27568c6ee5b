package io.etcdagent.daemon.operation.replace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.daemon.testing.Seen;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Tests which member is removed and which one is added if m1 of three members is dead. */
class ReplacementPlanTest {

    private static final ConfiguredMember M1 = new ConfiguredMember("m1", List.of(peerUrl(1)), Optional.of(Seen.id(1)));

    @Test
    void theDeadMemberGoesAndANewOneIsAdded() {
        assertEquals(
                new ReplacementPlan(Seen.id(1).hex(), null, false),
                others(Seen.silent(1)).plan());
    }

    @Test
    void whatAnEarlierAttemptLeftIsUsedOrGoes() {
        Optional<MemberId> none = Optional.empty();
        Optional<MemberId> left = Optional.of(Seen.id(7));
        assertPlan(none, none, others(), "it is off the list already");
        assertPlan(none, left, others(left(7, true)), "a learner is used");
        assertPlan(left, none, others(left(7, false)), "the vote of a voter that never joined is one less to lose");
        ReplacementContext old = situation(left(7, false), versioned(2, "3.3.27"), versioned(3, "3.3.27"));
        assertPlan(none, left, old, "no member can be a learner");
    }

    @Test
    void onlyALearnerThatHadJoinedStaysALearner() {
        assertTrue(others(Seen.learner(1, 5)).plan().staysLearner());
        assertFalse(others(left(7, true)).plan().staysLearner());
        assertFalse(others(Seen.silent(1)).plan().staysLearner());
    }

    private static void assertPlan(
            Optional<MemberId> removed, Optional<MemberId> added, ReplacementContext situation, String why) {
        assertEquals(removed, situation.plan().removed(), why);
        assertEquals(added, situation.plan().added(), why);
    }

    @Test
    void learnersAreThereWhereEveryMemberIsSeenToKnowThem() {
        for (String version : List.of("3.4.0", "3.4.23", "3.5.16", "3.6.0", "4.0.0")) {
            assertTrue(learners(version, version), version);
        }
        for (String version : List.of("3.3.27", "2.3.8", "", "unknown")) {
            assertFalse(learners("3.4.23", version), version);
        }
        assertFalse(situation(Seen.silent(1), Seen.silent(2)).learners(), "nobody tells its version");
    }

    private static boolean learners(String version2, String version3) {
        return situation(Seen.silent(1), versioned(2, version2), versioned(3, version3))
                .learners();
    }

    @Test
    void theRemovedMemberIsStillListedUntilItIsNot() {
        ReplacementContext before = others(Seen.silent(1));

        assertEquals(Optional.of(Seen.id(1)), before.stillListed(before.plan()).map(Member::id));
        assertEquals(Optional.empty(), others().stillListed(before.plan()));
        assertEquals(Optional.empty(), before.stillListed(others().plan()), "nothing is to be removed");
    }

    @Test
    void whatIsToGoNeverTakesThePlaceOfTheDeadMember() {
        for (ReplacementContext before : List.of(others(Seen.silent(1)), others(left(7, false)))) {
            assertEquals(Optional.empty(), before.newMember(before.plan()));
        }
    }

    @Test
    void theNewMemberIsFoundByItsUrlAlsoWhenTheAnswerToTheAdditionWasLost() {
        ReplacementPlan replacement = others(Seen.silent(1)).plan();

        for (MemberObservation added : List.of(left(7, true), named(7, "m1", peerUrl(1)))) {
            assertEquals(Optional.of(added.member()), others(added).newMember(replacement));
        }
        assertEquals(Optional.empty(), others().newMember(replacement));
    }

    @Test
    void onlyWhoWasAddedCanHaveBeenTakenOff() {
        ReplacementContext seen = others();
        assertFalse(seen.newMemberWasRemoved(new ReplacementPlan(null, null, false)));
        assertTrue(seen.newMemberWasRemoved(new ReplacementPlan(null, Seen.id(4).hex(), false)));
        assertFalse(
                seen.newMemberWasRemoved(new ReplacementPlan(null, Seen.id(3).hex(), false)));
    }

    // ---- ETCD_INITIAL_CLUSTER ----

    @Test
    void etcdIsToldAllOthersAndItself() {
        String all = "m2=http://127.0.0.2:2380,m3=http://127.0.0.3:2380,m1=http://127.0.0.1:2380";

        assertEquals(all, initialCluster(Seen.silent(1), Seen.voter(2, 9), Seen.voter(3, 9)), "before the removal");
        assertEquals(all, initialCluster(Seen.voter(2, 9), Seen.voter(3, 9)), "after it");
        assertEquals(all, initialCluster(left(7, true), Seen.voter(2, 9), Seen.voter(3, 9)), "after the addition");
        assertEquals(all, initialCluster(Seen.voter(2, 9), Seen.learner(3, 9)), "a learner is a member like others");
    }

    @Test
    void eachUrlOfAMemberIsToldUnderItsName() {
        assertEquals(
                "m2=http://127.0.0.2:2380,m2=http://127.0.0.8:2380,m1=http://127.0.0.1:2380",
                initialCluster(named(2, "m2", peerUrl(2), peerUrl(8))));
    }

    @Test
    void itsOwnUrlsAreAllTold() {
        ConfiguredMember several = new ConfiguredMember("m1", List.of(peerUrl(1), peerUrl(9)), Optional.of(Seen.id(1)));
        ReplacementContext situation = new ReplacementContext(several, Seen.by(1, Seen.silent(1), Seen.voter(2, 9)));

        assertEquals(
                "m2=http://127.0.0.2:2380,m1=http://127.0.0.1:2380,m1=http://127.0.0.9:2380",
                situation.initialCluster());
    }

    /** Somebody may add a member after the point of no return, and etcd requires it in the list. */
    @Test
    void anotherThatWasAddedAndHasNotJoinedIsToldToo() {
        assertEquals(
                "m2=http://127.0.0.2:2380,8000000000000004=http://127.0.0.4:2380,m1=http://127.0.0.1:2380",
                initialCluster(Seen.voter(2, 9), named(4, "", peerUrl(4))));
    }

    /** etcd treats all URLs with one name as one member, and then misses the other. */
    @Test
    void membersOfOneNameAreToldApart() {
        assertEquals(
                "8000000000000002=http://127.0.0.2:2380,8000000000000003=http://127.0.0.3:2380,"
                        + "m1=http://127.0.0.1:2380",
                initialCluster(named(2, "default", peerUrl(2)), named(3, "default", peerUrl(3))));
        assertEquals(
                "8000000000000002=http://127.0.0.2:2380,m3=http://127.0.0.3:2380,m1=http://127.0.0.1:2380",
                initialCluster(named(1, "m1", peerUrl(1)), named(2, "m1", peerUrl(2)), named(3, "m3", peerUrl(3))));
    }

    private static String initialCluster(MemberObservation... seen) {
        return situation(seen).initialCluster();
    }

    private static ReplacementContext situation(MemberObservation... seen) {
        return new ReplacementContext(M1, Seen.by(1, seen));
    }

    /** These members, and the healthy members m2 and m3. */
    private static ReplacementContext others(MemberObservation... first) {
        return situation(Stream.concat(Stream.of(first), Stream.of(Seen.voter(2, 9), Seen.voter(3, 9)))
                .toArray(MemberObservation[]::new));
    }

    private static URI peerUrl(int number) {
        return URI.create("http://127.0.0." + number + ":2380");
    }

    /** An entry at m1's URL that never joined. */
    private static MemberObservation left(int number, boolean learner) {
        return silent(new Member(Seen.id(number), "", List.of(peerUrl(1)), List.of(), learner));
    }

    private static MemberObservation named(int number, String name, URI... peerUrls) {
        return silent(new Member(Seen.id(number), name, List.of(peerUrls), List.of(), false));
    }

    private static MemberObservation silent(Member member) {
        return new MemberObservation(
                member, Optional.empty(), Optional.empty(), Optional.empty(), Optional.of("connection refused"));
    }

    private static MemberObservation versioned(int number, String version) {
        return SampleCluster.of(3)
                .runs(number, version)
                .cluster()
                .observation(Seen.id(number))
                .orElseThrow();
    }
}
