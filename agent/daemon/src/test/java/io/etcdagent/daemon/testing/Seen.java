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
public final class Seen {

    private Seen() {}

    public static MemberId id(int number) {
        return new MemberId(0x8000_0000_0000_0000L + number);
    }

    /** The URL where a member serves clients. */
    public static URI endpoint(int number) {
        return URI.create("http://127.0.0." + number + ":2379");
    }

    /** A healthy voter that has applied this many entries. */
    public static MemberObservation voter(int number, long applied) {
        return in(SampleCluster.of(number).committed(applied), number);
    }

    /** A healthy learner that has applied this many entries. */
    public static MemberObservation learner(int number, long applied) {
        return in(SampleCluster.of(1).learner(number).committed(applied), number);
    }

    /** A voter that does not answer. */
    public static MemberObservation silent(int number) {
        return in(SampleCluster.of(number).silent(number), number);
    }

    /** A voter that answers, but serves no linearizable read. */
    public static MemberObservation cutOff(int number, long applied) {
        return in(SampleCluster.of(number).committed(applied).readFails(number), number);
    }

    private static MemberObservation in(SampleCluster cluster, int number) {
        return cluster.cluster().observation(id(number)).orElseThrow();
    }

    /** All observations together, as the agent of that member sees them. */
    public static ClusterView by(int local, MemberObservation... observations) {
        return new ClusterView(
                Optional.of(new MemberList(
                        SampleCluster.CLUSTER,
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
