package io.etcdagent.daemon.operation.replace;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static io.etcdagent.daemon.testing.ClusterFixture.member;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.Observations;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RollbackAcceptanceTest {

    private static final MemberList RESTORED = new MemberList(new ClusterId(0x1f), List.of(member(9, "m1", false)));
    private static final OtherCluster AT_LOCAL_ENDPOINT = new OtherCluster(Observations.endpoint(1), RESTORED);

    private static ClusterFixture restoredLocally() {
        return ClusterFixture.withLeader(3, 2).servedBy(id(9), RESTORED.clusterId());
    }

    @ParameterizedTest
    @CsvSource({
        // liveness of m2, liveness of m3, force, accepted
        "DEAD, DEAD, false, true",
        "DEAD, ALIVE, false, true",
        "ALIVE, UNKNOWN, false, false",
        "UNKNOWN, UNKNOWN, false, false",
        "UNKNOWN, UNKNOWN, true, true",
        "ALIVE, ALIVE, true, false"
    })
    void selectRestoredCluster_requiresOldClusterWithoutQuorum(
            Liveness second, Liveness third, boolean force, boolean accepted) throws RequestRefusedException {
        ClusterView view = restoredLocally()
                .unreachable(2, second)
                .unreachable(3, third)
                .listAge(Duration.ofMinutes(1))
                .cluster()
                .withOtherClusters(List.of(AT_LOCAL_ENDPOINT));

        if (accepted) {
            assertEquals(RESTORED, RollbackAcceptance.selectRestoredCluster(view, force, "etcd"));
        } else {
            assertThrows(
                    RequestRefusedException.class, () -> RollbackAcceptance.selectRestoredCluster(view, force, "etcd"));
        }
    }

    @Test
    void selectRestoredCluster_twoRunningClusters_isRefused() {
        OtherCluster atPeerEndpoint = new OtherCluster(
                Observations.endpoint(2), new MemberList(RESTORED.clusterId(), List.of(member(8, "m2", false))));
        for (ClusterView view : List.of(
                restoredLocally().cluster().withOtherClusters(List.of(AT_LOCAL_ENDPOINT)),
                ClusterFixture.of(3).unreachable(2).cluster().withOtherClusters(List.of(atPeerEndpoint)),
                restoredLocally()
                        .unreachable(2)
                        .unreachable(3)
                        .cluster()
                        .withOtherClusters(List.of(AT_LOCAL_ENDPOINT, atPeerEndpoint)))) {
            assertThrows(
                    RequestRefusedException.class, () -> RollbackAcceptance.selectRestoredCluster(view, true, "etcd"));
        }
    }
}
