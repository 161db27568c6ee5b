package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.testing.Seen;
import java.net.URI;
import java.util.List;
import org.junit.jupiter.api.Test;

class ClusterViewTest {

    private static final URI LOCAL = Seen.endpoint(1);

    /** A learner rejects what the lock and the record need. */
    @Test
    void endpointsOthersFirst_ordersByHealthAndOmitsLearners() {
        assertOrder(List.of(2, 3, 1), Seen.voter(1, 5), Seen.voter(2, 5), Seen.voter(3, 5));
        assertOrder(List.of(4, 2, 3, 1), Seen.voter(1, 5), Seen.silent(2), Seen.cutOff(3, 5), Seen.voter(4, 5));
        assertOrder(List.of(2, 1), Seen.voter(1, 5), Seen.voter(2, 5), Seen.learner(3, 5));
    }

    private static void assertOrder(List<Integer> order, MemberObservation... observations) {
        assertEquals(
                order.stream().map(Seen::endpoint).toList(),
                Seen.by(1, observations).endpointsOthersFirst(LOCAL));
    }

    @Test
    void endpointsOthersFirst_includesLocalEndpointOnce() {
        URI advertised = Seen.endpoint(2);
        assertEquals(
                List.of(advertised),
                Seen.by(1, Seen.voter(1, 5), Seen.voter(2, 5)).endpointsOthersFirst(advertised));
        assertEquals(List.of(LOCAL), Seen.by(1).endpointsOthersFirst(LOCAL));
    }

    /** A learner also answers without a quorum. */
    @Test
    void servingVoters_excludesLearners() {
        assertServing(List.of(), Seen.cutOff(1, 5), Seen.silent(2), Seen.learner(3, 5));
        assertServing(List.of(1), Seen.voter(1, 5), Seen.silent(2), Seen.learner(3, 5));
    }

    private static void assertServing(List<Integer> voters, MemberObservation... observations) {
        assertEquals(
                voters.stream().map(Seen::id).toList(),
                Seen.by(3, observations).servingVoters().stream()
                        .map(Member::id)
                        .toList());
    }
}
