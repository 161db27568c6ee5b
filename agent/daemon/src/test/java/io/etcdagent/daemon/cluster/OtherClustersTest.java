package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.daemon.testing.Seen;
import io.etcdagent.daemon.testing.TestTime;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

/** A node whose cluster has no quorum, while another cluster is served at the URL of m2. */
class OtherClustersTest {

    private static final URI AT =
            SampleCluster.member(2, "m2", false).clientUrls().get(0);

    /** The clusters to which the node was moved. */
    private final List<MemberList> joined = new ArrayList<>();

    /** @param name the name of the other cluster's member at m2 */
    private OtherClusters beside(String name) {
        MemberList other = new MemberList(new ClusterId(0x1f), List.of(SampleCluster.member(2, name, false)));
        EtcdConnections connections = new EtcdConnections() {
            @Override
            public EtcdConnection to(URI endpoint) {
                return (EtcdConnection) Proxy.newProxyInstance(
                        EtcdConnection.class.getClassLoader(),
                        new Class<?>[] {EtcdConnection.class},
                        (proxy, method, arguments) -> {
                            if (!endpoint.equals(AT)) {
                                throw new EtcdException(EtcdException.Kind.UNREACHABLE, "refused");
                            }
                            return method.getName().equals("members") ? other : null;
                        });
            }

            @Override
            public void close() {}
        };
        SampleCluster own = SampleCluster.of(3).readFails(1).silent(2).silent(3).listAge(Duration.ofMinutes(1));
        return new OtherClusters(
                connections, List.of(), own::cluster, joined::add, own::seen, new TestTime(System::nanoTime));
    }

    @Test
    void theClusterThatItsOwnWasRebuiltAsIsFoundAndFollowedOnRequest() {
        OtherClusters others = beside("m2");
        MemberList rebuilt = others.rebuilt().orElseThrow();
        assertEquals(new ClusterId(0x1f), rebuilt.clusterId());
        assertEquals(List.of(), joined);

        others.follow();

        assertEquals(List.of(rebuilt), joined);
    }

    @Test
    void aStrangerOnAHostThatWasGivenAwayIsNot() {
        beside("of-another-cluster").follow();

        assertEquals(List.of(), joined);
    }

    @Test
    void aForkWithTheSameClusterIdIsASecondCluster() {
        SampleCluster own = SampleCluster.of(3).listAge(Duration.ofSeconds(1));
        MemberList all = own.cluster().members().orElseThrow();
        MemberList fork = new MemberList(SampleCluster.CLUSTER, List.of(SampleCluster.member(2, "m2", false)));

        ClusterView view = over(own, url -> url.equals(AT) ? fork : all).annotate(own.cluster());

        assertEquals(List.of(new OtherCluster(AT, fork)), view.otherClusters());
        assertTrue(view.isSplit());
    }

    @Test
    void aMembershipChangeSinceTheCheckIsNoFork() {
        SampleCluster own = SampleCluster.of(3).listAge(Duration.ofSeconds(1));
        MemberList changed = SampleCluster.of(3).learner(4).cluster().members().orElseThrow();

        assertFalse(over(own, url -> changed).annotate(own.cluster()).isSplit());
    }

    @Test
    void theForkFindsTheMembersThatItHasDropped() {
        SampleCluster own = SampleCluster.of(3);
        MemberList all = own.cluster().members().orElseThrow();
        MemberList fork = SampleCluster.of(1).cluster().members().orElseThrow();
        OtherClusters others = over(own, url -> url.equals(Seen.endpoint(1)) ? fork : all);
        others.look();

        own.removed(2).removed(3);
        others.look();

        assertTrue(others.annotate(own.cluster()).isSplit());
    }

    @Test
    void aRemovedMembersHostMayServeAnUnrelatedCluster() {
        SampleCluster own = SampleCluster.of(3);
        MemberList unrelated = new MemberList(new ClusterId(0x1f), List.of(SampleCluster.member(9, "x", false)));
        OtherClusters others = over(own, url -> unrelated);
        others.look();

        own.removed(2);

        assertEquals(Map.of(), others.look());
    }

    @Test
    void aStrayClusterAtAMembersAddressIsFoundByTheCheckItself() {
        SampleCluster own = SampleCluster.of(3).silent(2, Liveness.ALIVE);
        MemberList stray = new MemberList(new ClusterId(0x1f), List.of(SampleCluster.member(9, "default", false)));

        assertTrue(over(own, url -> stray).annotate(own.cluster()).isSplit());
    }

    /** Every endpoint has a quorum, and returns the given list. */
    private OtherClusters over(SampleCluster own, Function<URI, MemberList> lists) {
        EtcdConnections connections = new EtcdConnections() {
            @Override
            public EtcdConnection to(URI endpoint) {
                return (EtcdConnection) Proxy.newProxyInstance(
                        EtcdConnection.class.getClassLoader(),
                        new Class<?>[] {EtcdConnection.class},
                        (proxy, method, arguments) -> method.getName().equals("knownClusterId")
                                ? Optional.of(lists.apply(endpoint).clusterId())
                                : lists.apply(endpoint));
            }

            @Override
            public void close() {}
        };
        return new OtherClusters(
                connections, List.of(), own::cluster, joined::add, own::seen, new TestTime(System::nanoTime));
    }
}
