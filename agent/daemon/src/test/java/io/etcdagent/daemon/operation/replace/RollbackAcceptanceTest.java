package io.etcdagent.daemon.operation.replace;

import static io.etcdagent.daemon.testing.SampleCluster.id;
import static io.etcdagent.daemon.testing.SampleCluster.member;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.daemon.testing.Seen;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Which cluster may be accepted. */
class RollbackAcceptanceTest {

    private static final MemberList RESTORED = new MemberList(new ClusterId(0x1f), List.of(member(9, "m1", false)));
    private static final OtherCluster AT_LOCAL_ENDPOINT = new OtherCluster(Seen.endpoint(1), RESTORED);

    private static SampleCluster restoredLocally() {
        return SampleCluster.led(3, 2).servedBy(id(9), RESTORED.clusterId());
    }

    @ParameterizedTest
    @CsvSource({
        // the other two members, force, accepted
        "DEAD, DEAD, false, true",
        "DEAD, ALIVE, false, true",
        "ALIVE, UNKNOWN, false, false",
        "UNKNOWN, UNKNOWN, false, false",
        "UNKNOWN, UNKNOWN, true, true",
        "ALIVE, ALIVE, true, false"
    })
    void aNewClusterIsAcceptedOnlyIfThePreviousOneCannotHaveAQuorum(
            Liveness second, Liveness third, boolean force, boolean accepted) throws RequestRefusedException {
        ClusterView view = restoredLocally()
                .silent(2, second)
                .silent(3, third)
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
    void twoLiveClustersAreNeverAccepted() {
        OtherCluster atPeerEndpoint = new OtherCluster(
                Seen.endpoint(2), new MemberList(RESTORED.clusterId(), List.of(member(8, "m2", false))));
        for (ClusterView view : List.of(
                restoredLocally().cluster().withOtherClusters(List.of(AT_LOCAL_ENDPOINT)),
                SampleCluster.of(3).silent(2).cluster().withOtherClusters(List.of(atPeerEndpoint)),
                restoredLocally()
                        .silent(2)
                        .silent(3)
                        .cluster()
                        .withOtherClusters(List.of(AT_LOCAL_ENDPOINT, atPeerEndpoint)))) {
            assertThrows(
                    RequestRefusedException.class, () -> RollbackAcceptance.selectRestoredCluster(view, true, "etcd"));
        }
    }
}
