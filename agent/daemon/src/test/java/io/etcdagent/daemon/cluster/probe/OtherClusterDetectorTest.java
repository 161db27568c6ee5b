package io.etcdagent.daemon.cluster.probe;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.Observations;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

class OtherClusterDetectorTest {

    private static final URI M2_URL =
            ClusterFixture.member(2, "m2", false).clientUrls().get(0);

    @Test
    void annotate_forkWithSameClusterId_detectsSplit() {
        ClusterFixture fixture = ClusterFixture.of(3).listAge(Duration.ofSeconds(1));
        MemberList fullList = fixture.cluster().members().orElseThrow();
        MemberList fork = new MemberList(ClusterFixture.CLUSTER_ID, List.of(ClusterFixture.member(2, "m2", false)));

        ClusterView view = withMemberLists(fixture, url -> url.equals(M2_URL) ? fork : fullList)
                .annotate(fixture.cluster());

        assertEquals(List.of(new OtherCluster(M2_URL, fork)), view.otherClusters());
        assertTrue(view.isSplit());
    }

    @Test
    void annotate_concurrentMembershipChange_detectsNoSplit() {
        ClusterFixture fixture = ClusterFixture.of(3).listAge(Duration.ofSeconds(1));
        MemberList changed = ClusterFixture.of(3).learner(4).cluster().members().orElseThrow();

        assertFalse(withMemberLists(fixture, url -> changed)
                .annotate(fixture.cluster())
                .isSplit());
    }

    @Test
    void annotate_localFork_findsDroppedMembers() {
        ClusterFixture fixture = ClusterFixture.of(3);
        MemberList fullList = fixture.cluster().members().orElseThrow();
        MemberList fork = ClusterFixture.of(1).cluster().members().orElseThrow();
        OtherClusterDetector otherClusters =
                withMemberLists(fixture, url -> url.equals(Observations.endpoint(1)) ? fork : fullList);
        otherClusters.scan();

        fixture.removed(2).removed(3);
        otherClusters.scan();

        assertTrue(otherClusters.annotate(fixture.cluster()).isSplit());
    }

    @Test
    void scan_ownMemberWasUpdatedSinceCheck_stillFindsFork() {
        ClusterFixture fixture = ClusterFixture.of(2);
        MemberList fork = new MemberList(ClusterFixture.CLUSTER_ID, List.of(ClusterFixture.member(2, "m2", false)));
        MemberList updated = new MemberList(ClusterFixture.CLUSTER_ID, List.of(ClusterFixture.member(1, "new", false)));
        OtherClusterDetector otherClusters = withMemberLists(fixture, url -> url.equals(M2_URL) ? fork : updated);
        otherClusters.scan();
        fixture.removed(2);

        assertEquals(Map.of(M2_URL, fork), otherClusters.scan());
    }

    @Test
    void scan_unrelatedClusterOnRemovedHost_isIgnored() {
        ClusterFixture fixture = ClusterFixture.of(3);
        MemberList unrelated = new MemberList(new ClusterId(0x1f), List.of(ClusterFixture.member(9, "x", false)));
        OtherClusterDetector otherClusters = withMemberLists(fixture, url -> unrelated);
        otherClusters.scan();

        fixture.removed(2);

        assertEquals(Map.of(), otherClusters.scan());
    }

    @Test
    void findSuccessor_liveClusterOfFormerMembers_isFoundOnlyWithoutQuorum() {
        ClusterFixture fixture = ClusterFixture.of(3);
        MemberList other = new MemberList(new ClusterId(0x1f), List.of(ClusterFixture.member(2, "m2", false)));
        OtherClusterDetector otherClusters = withMemberLists(fixture, url -> other);
        otherClusters.scan();
        fixture.removed(2).removed(3);
        otherClusters.scan();
        assertEquals(Optional.empty(), otherClusters.annotate(fixture.cluster()).successor());

        fixture.unreachable(1).listAge(Duration.ofMinutes(1));

        assertEquals(
                Optional.of(other),
                otherClusters.annotate(fixture.cluster()).successor().map(OtherCluster::members));
    }

    @Test
    void findSuccessor_unrelatedCluster_isEmpty() {
        ClusterFixture fixture =
                ClusterFixture.of(3).unreachable(1).unreachable(2).unreachable(3);
        MemberList stray = new MemberList(new ClusterId(0x1f), List.of(ClusterFixture.member(9, "default", false)));
        OtherClusterDetector otherClusters = withMemberLists(fixture, url -> stray);
        otherClusters.scan();

        ClusterView view = otherClusters.annotate(fixture.cluster());

        assertFalse(view.otherClusters().isEmpty());
        assertEquals(Optional.empty(), view.successor());
    }

    @Test
    void annotate_strayClusterAtMemberUrl_detectsSplit() {
        ClusterFixture fixture = ClusterFixture.of(3).unreachable(2, Liveness.ALIVE);
        MemberList stray = new MemberList(new ClusterId(0x1f), List.of(ClusterFixture.member(9, "default", false)));

        assertTrue(withMemberLists(fixture, url -> stray)
                .annotate(fixture.cluster())
                .isSplit());
    }

    /** Simulates endpoints that all have a quorum and return the given member lists. */
    private OtherClusterDetector withMemberLists(ClusterFixture fixture, Function<URI, MemberList> lists) {
        return newDetector(
                fixture,
                endpoint -> (proxy, method, arguments) -> method.getName().equals("cachedClusterId")
                        ? Optional.of(lists.apply(endpoint).clusterId())
                        : lists.apply(endpoint));
    }

    private OtherClusterDetector newDetector(ClusterFixture fixture, Function<URI, InvocationHandler> handlers) {
        EtcdConnections connections = new EtcdConnections() {
            @Override
            public EtcdConnection get(URI endpoint) {
                return (EtcdConnection) Proxy.newProxyInstance(
                        EtcdConnection.class.getClassLoader(),
                        new Class<?>[] {EtcdConnection.class},
                        handlers.apply(endpoint));
            }

            @Override
            public void close() {}
        };
        return new OtherClusterDetector(
                connections,
                List.of(),
                fixture::cluster,
                members -> {},
                members -> fixture.cluster(),
                new FakeTime(System::nanoTime));
    }
}
