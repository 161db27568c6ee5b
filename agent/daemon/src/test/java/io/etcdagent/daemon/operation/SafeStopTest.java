package io.etcdagent.daemon.operation;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.Seen;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Tests which member becomes the leader before m1 is stopped. */
class SafeStopTest {

    @Test
    void itIsTheVoterThatIsWellAndHasAppliedMostOfTheOthers() {
        MemberObservation first = Seen.voter(1, 90);
        assertEquals(Optional.of(Seen.id(3)), afterFirst(first, Seen.voter(2, 70), Seen.voter(3, 80)));
        assertEquals(Optional.of(Seen.id(2)), afterFirst(first, Seen.voter(2, 10), Seen.learner(3, 90)));
        assertEquals(Optional.of(Seen.id(4)), afterFirst(first, Seen.silent(2), Seen.cutOff(3, 90), Seen.voter(4, 10)));
        assertEquals(Optional.empty(), afterFirst(first));
        assertEquals(Optional.empty(), afterFirst(first, Seen.learner(2, 90), Seen.silent(3)));
    }

    private static Optional<MemberId> afterFirst(MemberObservation... seen) {
        return SafeStop.selectNewLeader(Seen.by(1, seen), Seen.id(1))
                .map(next -> next.member().id());
    }
}
