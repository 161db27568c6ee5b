package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Observations of members m1, m2, …, with m1 as the leader, for tests of pure decisions. Ids have their top bit set,
 * like half of all real ones.
 */
public final class Observations {

    private Observations() {}

    public static MemberId id(int number) {
        return new MemberId(0x8000_0000_0000_0000L + number);
    }

    /** The URL where a member serves clients. */
    public static URI endpoint(int number) {
        return URI.create("http://127.0.0." + number + ":2379");
    }

    /** A healthy voter that has applied this many entries. */
    public static MemberObservation voter(int number, long applied) {
        return observe(ClusterFixture.of(number).committed(applied), number);
    }

    /** A healthy learner that has applied this many entries. */
    public static MemberObservation learner(int number, long applied) {
        return observe(ClusterFixture.of(1).learner(number).committed(applied), number);
    }

    /** A voter that does not answer. */
    public static MemberObservation unreachable(int number) {
        return observe(ClusterFixture.of(number).unreachable(number), number);
    }

    /** A voter that answers, but serves no linearizable read. */
    public static MemberObservation partitioned(int number, long applied) {
        return observe(ClusterFixture.of(number).committed(applied).readFails(number), number);
    }

    private static MemberObservation observe(ClusterFixture cluster, int number) {
        return cluster.cluster().observation(id(number)).orElseThrow();
    }

    /** All observations together, as the agent of that member sees them. */
    public static ClusterView clusterView(int local, MemberObservation... observations) {
        return new ClusterView(
                Optional.of(new MemberList(
                        ClusterFixture.CLUSTER_ID,
                        List.of(observations).stream()
                                .map(MemberObservation::member)
                                .toList())),
                Duration.ZERO,
                Optional.of(id(local)),
                List.of(observations),
                List.of(),
                Optional.empty(),
                0);
    }
}
