package io.etcdagent.daemon.cluster.view;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.testing.Observations;
import java.net.URI;
import java.util.List;
import org.junit.jupiter.api.Test;

class ClusterViewTest {

    private static final URI LOCAL = Observations.endpoint(1);

    /** Learners reject the requests that the lock and the disruption record need. */
    @Test
    void endpointsRemoteFirst_ordersByHealthAndOmitsLearners() {
        assertOrder(List.of(2, 3, 1), Observations.voter(1, 5), Observations.voter(2, 5), Observations.voter(3, 5));
        assertOrder(
                List.of(4, 2, 3, 1),
                Observations.voter(1, 5),
                Observations.unreachable(2),
                Observations.partitioned(3, 5),
                Observations.voter(4, 5));
        assertOrder(List.of(2, 1), Observations.voter(1, 5), Observations.voter(2, 5), Observations.learner(3, 5));
    }

    private static void assertOrder(List<Integer> order, MemberObservation... observations) {
        assertEquals(
                order.stream().map(Observations::endpoint).toList(),
                Observations.clusterView(1, observations).endpointsRemoteFirst(LOCAL));
    }

    @Test
    void endpointsRemoteFirst_includesLocalEndpointOnce() {
        URI advertised = Observations.endpoint(2);
        assertEquals(
                List.of(advertised),
                Observations.clusterView(1, Observations.voter(1, 5), Observations.voter(2, 5))
                        .endpointsRemoteFirst(advertised));
        assertEquals(List.of(LOCAL), Observations.clusterView(1).endpointsRemoteFirst(LOCAL));
    }

    /** A learner responds even without a quorum. */
    @Test
    void servingVoters_excludesLearners() {
        assertServing(
                List.of(), Observations.partitioned(1, 5), Observations.unreachable(2), Observations.learner(3, 5));
        assertServing(List.of(1), Observations.voter(1, 5), Observations.unreachable(2), Observations.learner(3, 5));
    }

    private static void assertServing(List<Integer> voters, MemberObservation... observations) {
        assertEquals(
                voters.stream().map(Observations::id).toList(),
                Observations.clusterView(3, observations).servingVoters().stream()
                        .map(Member::id)
                        .toList());
    }
}
