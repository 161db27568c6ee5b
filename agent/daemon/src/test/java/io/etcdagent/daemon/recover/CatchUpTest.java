package io.etcdagent.daemon.recover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.testing.Observations;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** m1 is the leader, and m2 is the joining member. */
class CatchUpTest {

    private final CatchUp catchUp = new CatchUp(Observations.id(2));

    @Test
    void update_initialCommitIndexApplied_isDone() {
        assertFalse(update(leader(100), Observations.learner(2, 99)).done());
        // Later writes do not move the target index.
        assertFalse(update(leader(5_000), Observations.learner(2, 99)).done());
        assertTrue(update(leader(9_000), Observations.learner(2, 100)).done());
    }

    @Test
    void update_setsTargetWhenMemberFirstResponds() {
        update(leader(10), Observations.unreachable(2));

        assertFalse(update(leader(1_000), Observations.learner(2, 10)).done());
        assertFalse(update(leader(1_000), Observations.learner(2, 999)).done());
        assertTrue(update(leader(2_000), Observations.learner(2, 1_000)).done());
    }

    @Test
    void update_noLeader_isNotDone() {
        CatchUp.Progress progress =
                update(Observations.unreachable(1), Observations.voter(3, 100), Observations.learner(2, 100));
        assertFalse(progress.done());
        assertTrue(progress.message().contains("applied 100 entries"), progress.message());

        assertFalse(update(leader(200), Observations.learner(2, 199)).done());
        assertTrue(update(leader(200), Observations.learner(2, 200)).done());
    }

    @Test
    void update_responseFromOtherMember_isIgnored() {
        CatchUp.Progress progress =
                update(leader(100), withStatusFrom(Observations.learner(2, 100), Observations.learner(3, 100)));

        assertFalse(progress.done());
        assertTrue(progress.message().startsWith("not responding yet"), progress.message());
    }

    @Test
    void update_notResponding_onlyDataGrowthIsProgress() {
        assertTrue(update(1_000, leader(100), Observations.unreachable(2)).progressed());
        for (long size : new long[] {1_000, 10, 1_000}) {
            assertFalse(update(size, leader(100), Observations.unreachable(2)).progressed());
        }
        assertTrue(update(1_001, leader(100), Observations.unreachable(2)).progressed());
    }

    @Test
    void update_higherAppliedIndex_isProgress() {
        assertTrue(update(1_000, leader(100), Observations.learner(2, 10)).progressed());
        assertFalse(update(1_000, leader(200), Observations.learner(2, 10)).progressed());
        assertTrue(update(1_000, leader(200), Observations.learner(2, 11)).progressed());
    }

    @Test
    void update_describesProgress() {
        assertEquals(
                "not responding yet (2.0 MiB on disk)",
                update(2 << 20, leader(100), Observations.unreachable(2)).message());
        assertEquals(
                "applied 40 of 100 entries (2.0 MiB on disk)",
                update(2 << 20, leader(100), Observations.learner(2, 40)).message());
    }

    private CatchUp.Progress update(MemberObservation... observations) {
        return update(0, observations);
    }

    private CatchUp.Progress update(long bytes, MemberObservation... observations) {
        ClusterView cluster = Observations.clusterView(2, observations);
        return catchUp.update(cluster, bytes);
    }

    private static MemberObservation leader(long committed) {
        return Observations.voter(1, committed);
    }

    private static MemberObservation withStatusFrom(MemberObservation target, MemberObservation responder) {
        Optional<MemberStatus> status = responder.status();
        return Observations.observationOf(
                target.member(), target.endpoint(), status, Optional.empty(), Optional.empty());
    }
}
