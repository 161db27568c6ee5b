package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.rollout.RolloutFixture.EXCLUDED;
import static io.etcdagent.daemon.rollout.RolloutFixture.M1;
import static io.etcdagent.daemon.rollout.RolloutFixture.M2;
import static io.etcdagent.daemon.rollout.RolloutFixture.M3;
import static io.etcdagent.daemon.rollout.RolloutFixture.NOW;
import static io.etcdagent.daemon.rollout.RolloutFixture.withMemberState;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.FAILED;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.PENDING;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.RUNNING;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.SKIPPED;
import static io.etcdagent.protocol.RolloutView.RolloutMemberState.SUCCEEDED;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

final class RolloutTest {

    private static final Optional<MemberId> NO_LEADER = Optional.empty();

    private final Rollout initial = RolloutFixture.rollout("r1");

    private static Rollout withStates(
            Rollout rollout, RolloutMemberState m1, RolloutMemberState m2, RolloutMemberState m3) {
        return withMemberState(withMemberState(withMemberState(rollout, M1, m1, 1), M2, m2, 2), M3, m3, 3);
    }

    private static String nextMember(Rollout rollout, Optional<MemberId> leader) {
        return rollout.nextMember(leader).map(RolloutMemberView::name).orElse("none");
    }

    private static List<String> order(Rollout rollout, Optional<MemberId> leader) {
        return rollout.view(leader).members().stream()
                .map(RolloutMemberView::name)
                .toList();
    }

    @Test
    void nextMember_ordersByUnsignedIdWithCurrentLeaderLast() {
        assertEquals(List.of("m1", "m2", "m3"), order(initial, NO_LEADER));
        assertEquals("m1", nextMember(initial, NO_LEADER));
        assertEquals(List.of("m2", "m3", "m1"), order(initial, Optional.of(M1)));
        assertEquals("m2", nextMember(initial, Optional.of(M1)));

        Rollout later = withMemberState(initial, M2, SUCCEEDED, 1);
        assertEquals("m1", nextMember(later, Optional.of(M3)), "the current leader goes last");
    }

    @Test
    void nextMember_startedMembersComeFirst() {
        Rollout started = withMemberState(withMemberState(initial, M3, SUCCEEDED, 1), M2, RUNNING, 2);

        assertEquals(List.of("m3", "m2", "m1"), order(started, Optional.of(M2)));
        assertEquals("m2", nextMember(started, Optional.of(M2)), "a running member stays next even as leader");
        assertEquals(
                "m3",
                nextMember(withMemberState(withMemberState(initial, M1, SKIPPED, 1), M2, SUCCEEDED, 2), NO_LEADER));
        assertEquals("none", nextMember(withStates(initial, SUCCEEDED, SUCCEEDED, SUCCEEDED), NO_LEADER));
    }

    @Test
    void nextMember_memberFailed_isEmpty() {
        assertEquals(
                "none",
                nextMember(withMemberState(withMemberState(initial, M1, FAILED, 1), M2, RUNNING, 2), NO_LEADER));
    }

    @Test
    void conclude_membersRemaining_changesNothing() {
        assertEquals(initial, initial.conclude(NOW));
        Rollout almostDone = withStates(initial, SUCCEEDED, SUCCEEDED, RUNNING);
        assertEquals(almostDone, almostDone.conclude(NOW));
    }

    @Test
    void conclude_noFailures_succeedsAndCountsSkippedMembers() {
        Rollout done = withStates(initial, SUCCEEDED, SUCCEEDED, SUCCEEDED).conclude(NOW);
        assertEquals(RolloutState.SUCCEEDED, done.view().state());
        assertEquals(
                "Rolling restart succeeded: 3 of 3 members restarted and verified.",
                done.view().message());
        assertEquals(NOW, done.view().endedAt());
        assertSame(done, done.conclude("later"));

        assertEquals(
                "Rolling restart succeeded: 2 of 3 members restarted and verified, 1 skipped.",
                withStates(initial, SUCCEEDED, SKIPPED, SUCCEEDED)
                        .conclude(NOW)
                        .view()
                        .message());
        assertEquals(
                "Rolling restart succeeded: all members were skipped.",
                withStates(initial, SKIPPED, SKIPPED, SKIPPED)
                        .conclude(NOW)
                        .view()
                        .message());
    }

    @Test
    void conclude_memberFailed_pausesWithCause() {
        Rollout paused = withMemberState(withMemberState(initial, M1, SUCCEEDED, 1), M2, FAILED, 2)
                .conclude(NOW);

        assertEquals(RolloutState.PAUSED, paused.view().state());
        assertEquals(
                "Rolling restart was paused automatically: m2 failed. Status of m2.",
                paused.view().message());
        assertEquals(
                new RolloutPause(null, "m2 failed. Status of m2.", NOW),
                paused.view().pause());
        assertSame(paused, paused.conclude("later"), "must not be paused twice");
    }

    @Test
    void conclude_pausedWithAllMembersFinished_succeeds() throws Exception {
        Rollout paused = withMemberState(initial, M1, RUNNING, 1).transitionTo(RolloutState.PAUSED, "uid 0", "", NOW);
        assertFalse(paused.view().isIdle());

        Rollout ended = withStates(paused, SUCCEEDED, SUCCEEDED, SUCCEEDED).conclude(NOW);
        assertEquals(RolloutState.SUCCEEDED, ended.view().state());
        assertNull(ended.view().pause());
    }

    private static MemberList cluster(MemberId... members) {
        return new MemberList(
                new ClusterId(1),
                Stream.of(members)
                        .map(id -> new Member(id, "name-" + id.hex(), List.of(), List.of(), false))
                        .toList());
    }

    @Test
    void reconcile_newMember_isExcludedAndNotedOnce() {
        MemberList expandedCluster = cluster(M1, M2, M3, EXCLUDED, new MemberId(0x77));
        assertEquals(initial, initial.reconcile(cluster(M1, M2, M3, EXCLUDED), NOW));

        Rollout reconciled = initial.reconcile(expandedCluster, NOW);

        assertEquals(
                List.of("name-77 joined the cluster during the rollout and is not included (detected at " + NOW + ")."),
                reconciled.view().notes());
        assertEquals(initial.view().members(), reconciled.view().members());
        assertEquals(reconciled, reconciled.reconcile(expandedCluster, "later"));
    }

    @Test
    void reconcile_removedMember_isSkippedUnlessFinished() {
        Rollout started = withMemberState(withMemberState(initial, M1, SUCCEEDED, 1), M2, RUNNING, 2);

        Rollout reconciled = started.reconcile(cluster(M3, EXCLUDED), NOW);

        assertEquals(SUCCEEDED, reconciled.member(M1).orElseThrow().state());
        assertEquals(SKIPPED, reconciled.member(M2).orElseThrow().state());
        assertEquals(
                List.of("m2 was removed from the cluster and is skipped (detected at " + NOW + ")."),
                reconciled.view().notes());
    }

    @Test
    void pause_recordsRequesterAndIsIdempotent() throws Exception {
        Rollout paused = initial.transitionTo(RolloutState.PAUSED, "uid 0", "incident", NOW);

        assertEquals(
                "Rolling restart was paused by uid 0. Reason: incident.",
                paused.view().message());
        assertEquals(new RolloutPause("uid 0", "incident", NOW), paused.view().pause());
        assertTrue(paused.view().isIdle());
        assertSame(paused, paused.transitionTo(RolloutState.PAUSED, "uid 1", "other reason", "later"));
    }

    @Test
    void resume_retriesFailedMembersAndClearsPause() throws Exception {
        Rollout paused = withMemberState(withMemberState(initial, M1, SUCCEEDED, 1), M2, FAILED, 2)
                .conclude(NOW);

        Rollout resumed = paused.transitionTo(RolloutState.RUNNING, "uid 1", "repaired", NOW);

        assertEquals(
                "Rolling restart was resumed by uid 1. Reason: repaired.",
                resumed.view().message());
        assertNull(resumed.view().pause());
        RolloutMemberView retried = resumed.member(M2).orElseThrow();
        assertEquals(PENDING, retried.state());
        assertEquals("Will be retried.", retried.message());
        assertNull(retried.startedAt());
        assertEquals(SUCCEEDED, resumed.member(M1).orElseThrow().state());
        assertSame(resumed, resumed.transitionTo(RolloutState.RUNNING, "uid 1", "", "later"));
    }

    /** This occurs when a client retries a resume request after the response was lost. */
    @Test
    void requirePausedSince_pausedAgain_isRefused() throws Exception {
        Rollout paused = withMemberState(initial, M2, FAILED, 2).conclude("first");
        paused.requireSamePause("first");
        Rollout resumed = paused.transitionTo(RolloutState.RUNNING, "uid 1", "", NOW);
        resumed.requireSamePause("first");

        Rollout pausedAgain = withMemberState(resumed, M2, FAILED, 3).conclude("second");

        RequestRefusedException exception =
                assertThrows(RequestRefusedException.class, () -> pausedAgain.requireSamePause("first"));
        assertEquals(
                "Rolling restart was paused again at second.",
                exception.notice().summary());
    }

    @ParameterizedTest
    @EnumSource(names = {"PAUSED", "RUNNING"})
    void transitionTo_rolloutEnded_isRefused(RolloutState target) throws Exception {
        Rollout aborted = initial.transitionTo(RolloutState.ABORTED, "uid 0", "wrong version", NOW);
        assertEquals(
                "Rolling restart was aborted by uid 0. Reason: wrong version.",
                aborted.view().message());
        assertEquals(NOW, aborted.view().endedAt());

        RequestRefusedException exception =
                assertThrows(RequestRefusedException.class, () -> aborted.transitionTo(target, "uid 0", "", "later"));

        assertEquals(RequestRefusedException.Reason.CONFLICT, exception.reason());
        assertEquals(
                "Rolling restart has already been aborted.", exception.notice().summary());
        assertSame(aborted, aborted.transitionTo(RolloutState.ABORTED, "uid 0", "", "later"));
    }

    @Test
    void pauseAutomatically_causeWithSteps_storesNone() {
        Notice cause = Notice.of("Stalled.").withNext(NextStep.findCause());

        assertEquals(
                Notice.of("Rolling restart was paused automatically: Stalled."),
                initial.pauseAutomatically(cause, NOW).view().notice());
    }

    @Test
    void conclude_memberSkippedAfterRefusal_failsOnceOthersHaveFinished() {
        GateView gate = GateView.fail(GateId.OTHERS_HEALTHY, "m3 is down.");
        Rollout refused = initial.withMember(
                new RolloutMemberView(M1.hex(), "m1", SKIPPED, null, "Refused.", null, NOW, List.of(gate), null, null));
        assertSame(refused, refused.conclude(NOW), "must not be paused");
        assertEquals("m2", nextMember(refused, NO_LEADER));

        Rollout ended = withMemberState(withMemberState(refused, M2, SUCCEEDED, 2), M3, SKIPPED, 3)
                .conclude(NOW);

        assertEquals(RolloutState.FAILED, ended.view().state());
        assertEquals(
                "Rolling restart was refused on m1. Refused. others-healthy: m3 is down.",
                ended.view().message());
    }

    @Test
    void claimedRequester_marksStoredNameAsClaim() {
        assertEquals("rollout r1 (unverified requester: uid 0)", initial.unverifiedRequester());
    }
}
