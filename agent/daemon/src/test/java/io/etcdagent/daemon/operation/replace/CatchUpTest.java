package io.etcdagent.daemon.operation.replace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.operation.replace.MemberReplacement.CatchUp;
import io.etcdagent.daemon.testing.Seen;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests when the joining member m2 has caught up with the leader m1. */
class CatchUpTest {

    private final CatchUp catchUp = new CatchUp(Seen.id(2));

    @Test
    void itIsThereWhenItHasAppliedWhatTheLeaderHadCommittedAtFirst() {
        assertFalse(look(leader(100), Seen.learner(2, 99)).done());
        // Later writes do not move the goal.
        assertFalse(look(leader(5_000), Seen.learner(2, 99)).done());
        assertTrue(look(leader(9_000), Seen.learner(2, 100)).done());
    }

    @Test
    void theGoalIsThatOfTheFirstLookAtWhichItAnswers() {
        look(leader(10), Seen.silent(2));

        assertFalse(look(leader(1_000), Seen.learner(2, 10)).done());
        assertFalse(look(leader(1_000), Seen.learner(2, 999)).done());
        assertTrue(look(leader(2_000), Seen.learner(2, 1_000)).done());
    }

    @Test
    void withoutALeaderNothingIsKnownToBeEnough() {
        CatchUp.Look look = look(Seen.silent(1), Seen.voter(3, 100), Seen.learner(2, 100));
        assertFalse(look.done());
        assertTrue(look.words().contains("100 of an unknown number of entries"), look.words());

        assertFalse(look(leader(200), Seen.learner(2, 199)).done());
        assertTrue(look(leader(200), Seen.learner(2, 200)).done());
    }

    @Test
    void whoAnswersInItsPlaceIsNotIt() {
        CatchUp.Look look = look(leader(100), answeredBy(Seen.learner(2, 100), Seen.learner(3, 100)));

        assertFalse(look.done());
        assertTrue(look.words().startsWith("it does not answer yet"), look.words());
    }

    @Test
    void beforeItAnswersMoreDataThanEverIsGettingOn() {
        assertTrue(look(1_000, leader(100), Seen.silent(2)).progressed());
        for (long size : new long[] {1_000, 10, 1_000}) {
            assertFalse(look(size, leader(100), Seen.silent(2)).progressed());
        }
        assertTrue(look(1_001, leader(100), Seen.silent(2)).progressed());
    }

    @Test
    void moreAppliedEntriesAreGettingOn() {
        assertTrue(look(1_000, leader(100), Seen.learner(2, 10)).progressed());
        assertFalse(look(1_000, leader(200), Seen.learner(2, 10)).progressed());
        assertTrue(look(1_000, leader(200), Seen.learner(2, 11)).progressed());
    }

    @Test
    void howFarItIsIsTold() {
        assertEquals(
                "it does not answer yet; it has 2.0 MiB of data",
                look(2 << 20, leader(100), Seen.silent(2)).words());
        assertEquals(
                "it has applied 40 of 100 entries; it has 2.0 MiB of data",
                look(2 << 20, leader(100), Seen.learner(2, 40)).words());
    }

    private CatchUp.Look look(MemberObservation... seen) {
        return look(0, seen);
    }

    private CatchUp.Look look(long bytes, MemberObservation... seen) {
        ClusterView cluster = Seen.by(2, seen);
        return catchUp.look(cluster, bytes);
    }

    private static MemberObservation leader(long committed) {
        return Seen.voter(1, committed);
    }

    private static MemberObservation answeredBy(MemberObservation asked, MemberObservation answers) {
        Optional<MemberStatus> status = answers.status();
        return new MemberObservation(asked.member(), asked.endpoint(), status, Optional.empty(), Optional.empty());
    }
}
