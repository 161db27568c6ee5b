package io.etcdagent.daemon.restore;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static io.etcdagent.daemon.testing.ClusterFixture.member;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.Observations;
import io.etcdagent.protocol.GateView;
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

    private static ClusterView replaced(Liveness second, Liveness third) {
        return restoredLocally()
                .unreachable(2, second)
                .unreachable(3, third)
                .listAge(Duration.ofMinutes(1))
                .cluster()
                .withOtherClusters(List.of(AT_LOCAL_ENDPOINT));
    }

    private static void assertLoss(String names, ClusterView cluster, ClusterView restored, boolean compared) {
        List<String> members = List.of(names.split(" "));
        GateView gate = RollbackAcceptance.checkLoss(cluster, restored, compared, "m1", null);
        assertEquals(members, GateView.missingConsent(List.of(gate)));
    }

    @ParameterizedTest
    @CsvSource({"DEAD, DEAD, m1", "DEAD, ALIVE, m1", "ALIVE, UNKNOWN, m2 m3", "UNKNOWN, UNKNOWN, m2 m3"})
    void checkLoss_oldClusterMayHaveQuorum_requiresItsVoters(Liveness second, Liveness third, String names)
            throws RequestRefusedException {
        ClusterView view = replaced(second, third);

        assertEquals(RESTORED, RollbackAcceptance.selectRestoredCluster(view));
        assertLoss(names, view, ClusterFixture.of(1).cluster(), true);
    }

    @Test
    void checkLoss_sameCluster_requiresAbsentOrUncomparedVoters() {
        ClusterView complete = ClusterFixture.of(3).cluster();
        assertLoss("m1", complete, complete, true);
        assertLoss("m1 m2 m3", complete, complete, false);

        ClusterView partial = ClusterFixture.of(5).unreachable(4).readFails(5).cluster();
        assertLoss("m4 m5", partial, partial, true);
    }

    @Test
    void selectRestoredCluster_twoRunningClusters_isRefused() {
        OtherCluster atPeerEndpoint = new OtherCluster(
                Observations.endpoint(2), new MemberList(RESTORED.clusterId(), List.of(member(8, "m2", false))));
        for (ClusterView view : List.of(
                replaced(Liveness.ALIVE, Liveness.ALIVE),
                restoredLocally().cluster().withOtherClusters(List.of(AT_LOCAL_ENDPOINT)),
                ClusterFixture.of(3).unreachable(2).cluster().withOtherClusters(List.of(atPeerEndpoint)),
                restoredLocally()
                        .unreachable(2)
                        .unreachable(3)
                        .cluster()
                        .withOtherClusters(List.of(AT_LOCAL_ENDPOINT, atPeerEndpoint)))) {
            assertThrows(RequestRefusedException.class, () -> RollbackAcceptance.selectRestoredCluster(view));
        }
    }
}
