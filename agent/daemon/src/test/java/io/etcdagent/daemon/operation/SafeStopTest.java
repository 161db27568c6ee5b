package io.etcdagent.daemon.operation;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.member.LeadershipTransfer;
import io.etcdagent.daemon.testing.Observations;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests the selection of the new leader before member 1 is stopped. */
class SafeStopTest {

    @Test
    void selectNewLeader_picksHealthyVoterWithHighestAppliedIndex() {
        MemberObservation localMember = Observations.voter(1, 90);
        assertEquals(
                Optional.of(Observations.id(3)),
                selectNewLeader(localMember, Observations.voter(2, 70), Observations.voter(3, 80)));
        assertEquals(
                Optional.of(Observations.id(2)),
                selectNewLeader(localMember, Observations.voter(2, 10), Observations.learner(3, 90)));
        assertEquals(
                Optional.of(Observations.id(4)),
                selectNewLeader(
                        localMember,
                        Observations.unreachable(2),
                        Observations.partitioned(3, 90),
                        Observations.voter(4, 10)));
        assertEquals(Optional.empty(), selectNewLeader(localMember));
        assertEquals(
                Optional.empty(),
                selectNewLeader(localMember, Observations.learner(2, 90), Observations.unreachable(3)));
    }

    private static Optional<MemberId> selectNewLeader(MemberObservation... observations) {
        return LeadershipTransfer.plan(Observations.clusterView(1, observations), Observations.id(1))
                .map(transfer -> transfer.target().id());
    }
}
