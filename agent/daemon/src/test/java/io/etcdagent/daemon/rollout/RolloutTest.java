package io.etcdagent.daemon.rollout;

import static io.etcdagent.daemon.rollout.Example.M1;
import static io.etcdagent.daemon.rollout.Example.M2;
import static io.etcdagent.daemon.rollout.Example.M3;
import static io.etcdagent.daemon.rollout.Example.NOW;
import static io.etcdagent.daemon.rollout.Example.OTHER;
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

import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.operation.RequestRefusedException;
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

/** Tests the rules of a rollout. */
final class RolloutTest {

    private static final Optional<MemberId> NOBODY_KNOWN = Optional.empty();

    private final Rollout fresh = Example.rollout("r1", 0);

    private static Rollout all(Rollout rollout, RolloutMemberState m1, RolloutMemberState m2, RolloutMemberState m3) {
        return Example.at(Example.at(Example.at(rollout, M1, m1, 1), M2, m2, 2), M3, m3, 3);
    }

    private static String turn(Rollout rollout, Optional<MemberId> leader) {
        return rollout.next(leader).map(RolloutMemberView::name).orElse("nobody");
    }

    private static List<String> order(Rollout rollout, Optional<MemberId> leader) {
        return rollout.view(leader).members().stream()
                .map(RolloutMemberView::name)
                .toList();
    }

    @Test
    void followersComeByIdAsUnsignedNumberAndWhoeverLeadsNowLast() {
        assertEquals(List.of("m1", "m2", "m3"), order(fresh, NOBODY_KNOWN));
        assertEquals("m1", turn(fresh, NOBODY_KNOWN));
        assertEquals(List.of("m2", "m3", "m1"), order(fresh, Optional.of(M1)));
        assertEquals("m2", turn(fresh, Optional.of(M1)));

        Rollout later = Example.at(fresh, M2, SUCCEEDED, 1);
        assertEquals("m1", turn(later, Optional.of(M3)), "not the leader of the beginning");
    }

    @Test
    void thoseThatHaveBegunStandFirstAsTheyBeganAndTheOneAtWorkHasTheTurn() {
        Rollout begun = Example.at(Example.at(fresh, M3, SUCCEEDED, 1), M2, RUNNING, 2);

        assertEquals(List.of("m3", "m2", "m1"), order(begun, Optional.of(M2)));
        assertEquals("m2", turn(begun, Optional.of(M2)), "even when it leads");
        assertEquals("m3", turn(Example.at(Example.at(fresh, M1, SKIPPED, 1), M2, SUCCEEDED, 2), NOBODY_KNOWN));
        assertEquals("nobody", turn(all(fresh, SUCCEEDED, SUCCEEDED, SUCCEEDED), NOBODY_KNOWN));
    }

    @Test
    void afterMoreFailuresThanItsBudgetItIsNobodysTurnNotEvenTheOneAtWorks() {
        assertEquals("nobody", turn(Example.at(Example.at(fresh, M1, FAILED, 1), M2, RUNNING, 2), NOBODY_KNOWN));

        Rollout lenient = Example.at(Example.rollout("r1", 1), M1, FAILED, 1);
        assertEquals("m2", turn(lenient, NOBODY_KNOWN));
        assertEquals("nobody", turn(Example.at(lenient, M2, FAILED, 2), NOBODY_KNOWN));
    }

    @Test
    void nothingIsConcludedWhileThereIsWorkLeft() {
        assertEquals(fresh, fresh.concluded(NOW));
        Rollout nearly = all(fresh, SUCCEEDED, SUCCEEDED, RUNNING);
        assertEquals(nearly, nearly.concluded(NOW));
    }

    @Test
    void itHasSucceededWhenAllHaveAndWhatWasSkippedIsToldApart() {
        Rollout done = all(fresh, SUCCEEDED, SUCCEEDED, SUCCEEDED).concluded(NOW);
        assertEquals(RolloutState.SUCCEEDED, done.view().state());
        assertEquals("3 of 3 members restarted and verified", done.view().message());
        assertEquals(NOW, done.view().endedAt());
        assertSame(done, done.concluded("later"));

        assertEquals(
                "2 of 3 members restarted and verified; the others were skipped",
                all(fresh, SUCCEEDED, SKIPPED, SUCCEEDED).concluded(NOW).view().message());
        assertEquals(
                "there was nothing to do: all members were skipped",
                all(fresh, SKIPPED, SKIPPED, SKIPPED).concluded(NOW).view().message());
    }

    @Test
    void aFailureBeyondTheBudgetPausesItAndSaysWhoAndWhy() {
        Rollout paused =
                Example.at(Example.at(fresh, M1, SUCCEEDED, 1), M2, FAILED, 2).concluded(NOW);

        assertEquals(RolloutState.PAUSED, paused.view().state());
        assertEquals(
                "paused, no further member is stopped: m2 (22) failed: words of m2",
                paused.view().message());
        assertEquals(
                new RolloutPause("the agents, because of a failure", "m2 (22) failed: words of m2", NOW),
                paused.view().pause());
        assertSame(paused, paused.concluded("later"), "not paused again");
    }

    @Test
    void withinTheBudgetItGoesOnAndSaysAtTheEndWhatFailed() {
        Rollout one = Example.at(Example.at(Example.rollout("r1", 1), M1, FAILED, 1), M2, SUCCEEDED, 2);
        assertEquals(one, one.concluded(NOW));

        Rollout over = Example.at(one, M3, SUCCEEDED, 3).concluded(NOW);
        assertEquals(RolloutState.FAILED, over.view().state());
        assertEquals("ended, but m1 (11) failed: words of m1", over.view().message());
    }

    @Test
    void aPausedOneEndsWhenNothingIsLeftToDo() throws Exception {
        Rollout paused = Example.at(fresh, M1, RUNNING, 1).changed(RolloutState.PAUSED, "uid 0", "", NOW);
        assertFalse(paused.view().isIdle());

        Rollout over = all(paused, SUCCEEDED, SUCCEEDED, SUCCEEDED).concluded(NOW);
        assertEquals(RolloutState.SUCCEEDED, over.view().state());
        assertNull(over.view().pause());
    }

    private static MemberList cluster(MemberId... members) {
        return new MemberList(
                new ClusterId(1),
                Stream.of(members)
                        .map(id -> new Member(id, "name-" + id.hex(), List.of(), List.of(), false))
                        .toList());
    }

    @Test
    void aMemberThatJoinedIsNotedOnceAndLeftAlone() {
        MemberList grown = cluster(M1, M2, M3, OTHER, new MemberId(0x77));
        assertEquals(fresh, fresh.following(cluster(M1, M2, M3, OTHER), NOW));

        Rollout noted = fresh.following(grown, NOW);

        assertEquals(
                List.of("name-77 (77) joined the cluster after the rollout had begun (noted " + NOW
                        + "): it is left alone"),
                noted.view().notes());
        assertEquals(fresh.view().members(), noted.view().members());
        assertEquals(noted, noted.following(grown, "later"));
    }

    @Test
    void aMemberThatWasRemovedIsSkippedAndNotedUnlessItWasDone() {
        Rollout begun = Example.at(Example.at(fresh, M1, SUCCEEDED, 1), M2, RUNNING, 2);

        Rollout noted = begun.following(cluster(M3, OTHER), NOW);

        assertEquals(SUCCEEDED, noted.member(M1).orElseThrow().state());
        assertEquals(SKIPPED, noted.member(M2).orElseThrow().state());
        assertEquals(
                List.of("m2 (22) was removed from the cluster (noted " + NOW + "): it is skipped"),
                noted.view().notes());
    }

    @Test
    void aPauseHasAnOwnerAReasonAndATimeAndIsThereOnce() throws Exception {
        Rollout paused = fresh.changed(RolloutState.PAUSED, "uid 0", "the pager", NOW);

        assertEquals(
                "paused by uid 0: the pager; no further member is stopped",
                paused.view().message());
        assertEquals(new RolloutPause("uid 0", "the pager", NOW), paused.view().pause());
        assertTrue(paused.view().isIdle());
        assertSame(paused, paused.changed(RolloutState.PAUSED, "uid 1", "another", "later"));
    }

    @Test
    void resumeGivesWhatFailedAnotherTryAndForgetsThePause() throws Exception {
        Rollout paused =
                Example.at(Example.at(fresh, M1, SUCCEEDED, 1), M2, FAILED, 2).concluded(NOW);

        Rollout resumed = paused.changed(RolloutState.RUNNING, "uid 1", "repaired", NOW);

        assertEquals("resumed by uid 1: repaired", resumed.view().message());
        assertNull(resumed.view().pause());
        RolloutMemberView again = resumed.member(M2).orElseThrow();
        assertEquals(PENDING, again.state());
        assertEquals("to be tried again", again.message());
        assertNull(again.startedAt());
        assertEquals(SUCCEEDED, resumed.member(M1).orElseThrow().state());
        assertSame(resumed, resumed.changed(RolloutState.RUNNING, "uid 1", "", "later"));
    }

    /** For instance by a client that did not receive the answer to its first resume. */
    @Test
    void aPauseThatNobodyHasSeenIsNotEnded() throws Exception {
        Rollout paused = Example.at(fresh, M2, FAILED, 2).concluded("first");
        paused.requirePause("first");
        Rollout resumed = paused.changed(RolloutState.RUNNING, "uid 1", "", NOW);
        resumed.requirePause("first");

        Rollout pausedAgain = Example.at(resumed, M2, FAILED, 3).concluded("second");

        RequestRefusedException refused =
                assertThrows(RequestRefusedException.class, () -> pausedAgain.requirePause("first"));
        assertTrue(refused.words().startsWith("rollout r1 was paused again at second ("), refused.words());
    }

    @ParameterizedTest
    @EnumSource(names = {"PAUSED", "RUNNING"})
    void whatIsOverIsNotChangedAnyMore(RolloutState wanted) throws Exception {
        Rollout aborted = fresh.changed(RolloutState.ABORTED, "uid 0", "enough", NOW);
        assertEquals("aborted by uid 0: enough", aborted.view().message());
        assertEquals(NOW, aborted.view().endedAt());

        RequestRefusedException refused =
                assertThrows(RequestRefusedException.class, () -> aborted.changed(wanted, "uid 0", "", "later"));

        assertEquals(RequestRefusedException.Reason.CONFLICT, refused.reason());
        assertTrue(refused.words().startsWith("rollout r1 was aborted (aborted by uid 0: enough)"), refused.words());
        assertSame(aborted, aborted.changed(RolloutState.ABORTED, "uid 0", "", "later"));
    }
}
