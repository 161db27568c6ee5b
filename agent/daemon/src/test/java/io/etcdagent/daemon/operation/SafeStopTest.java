package io.etcdagent.daemon.operation;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.Observations;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests which member becomes the leader before m1 is stopped. */
class SafeStopTest {

    @Test
    void itIsTheVoterThatIsWellAndHasAppliedMostOfTheOthers() {
        MemberObservation first = Observations.voter(1, 90);
        assertEquals(
                Optional.of(Observations.id(3)),
                afterFirst(first, Observations.voter(2, 70), Observations.voter(3, 80)));
        assertEquals(
                Optional.of(Observations.id(2)),
                afterFirst(first, Observations.voter(2, 10), Observations.learner(3, 90)));
        assertEquals(
                Optional.of(Observations.id(4)),
                afterFirst(
                        first,
                        Observations.unreachable(2),
                        Observations.partitioned(3, 90),
                        Observations.voter(4, 10)));
        assertEquals(Optional.empty(), afterFirst(first));
        assertEquals(Optional.empty(), afterFirst(first, Observations.learner(2, 90), Observations.unreachable(3)));
    }

    private static Optional<MemberId> afterFirst(MemberObservation... seen) {
        return SafeStop.selectNewLeader(Observations.clusterView(1, seen), Observations.id(1))
                .map(next -> next.member().id());
    }
}
