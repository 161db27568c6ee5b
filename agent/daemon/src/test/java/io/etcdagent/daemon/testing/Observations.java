package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import java.net.URI;
import java.util.List;
import java.util.Optional;

/**
 * Creates observations of members m1, m2, ... with m1 as the leader. Member IDs have the top bit set, to catch code
 * that treats them as signed.
 */
public final class Observations {

    private Observations() {}

    public static MemberId id(int number) {
        return new MemberId(0x8000_0000_0000_0000L + number);
    }

    /** Returns the member's client URL. */
    public static URI endpoint(int number) {
        return URI.create("http://127.0.0." + number + ":2379");
    }

    /** Returns a healthy voter with the given applied index. */
    public static MemberObservation voter(int number, long appliedIndex) {
        return observe(ClusterFixture.of(number).committed(appliedIndex), number);
    }

    /** Returns a healthy learner with the given applied index. */
    public static MemberObservation learner(int number, long appliedIndex) {
        return observe(ClusterFixture.of(1).learner(number).committed(appliedIndex), number);
    }

    public static MemberObservation unreachable(int number) {
        return observe(ClusterFixture.of(number).unreachable(number), number);
    }

    /** Returns a voter that reports its status but cannot serve linearizable reads. */
    public static MemberObservation partitioned(int number, long appliedIndex) {
        return observe(ClusterFixture.of(number).committed(appliedIndex).readFails(number), number);
    }

    private static MemberObservation observe(ClusterFixture cluster, int number) {
        return cluster.cluster().observation(id(number)).orElseThrow();
    }

    /** Combines observations into the cluster view of the agent of member {@code local}. */
    public static ClusterView clusterView(int local, MemberObservation... observations) {
        return ClusterView.builder()
                .members(Optional.of(new MemberList(
                        ClusterFixture.CLUSTER_ID,
                        List.of(observations).stream()
                                .map(MemberObservation::member)
                                .toList())))
                .localId(Optional.of(id(local)))
                .observations(List.of(observations))
                .build();
    }

    /** Creates an observation whose liveness is derived from the status alone. */
    public static MemberObservation observationOf(
            Member member,
            Optional<URI> endpoint,
            Optional<MemberStatus> status,
            Optional<String> readFailure,
            Optional<String> statusFailure) {
        Liveness liveness = status.isPresent() ? Liveness.ALIVE : Liveness.UNKNOWN;
        return new MemberObservation(
                member, endpoint, status, readFailure, statusFailure, liveness, Optional.empty(), false);
    }
}
