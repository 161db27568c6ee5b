package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.BreakableMembers;
import io.etcdagent.daemon.testing.Stranger;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Uses real members of two clusters. */
@ExtendWith(BreakableMembers.class)
class ForeignMemberIT {

    private static final Duration CALL = Duration.ofSeconds(30);

    @TempDir
    Path elsewhere;

    @Test
    void nothingIsWrittenIntoAClusterThatTookAnAddressOver(LocalCluster cluster) throws Exception {
        EtcdProcess lost = cluster.followers().get(0);
        EtcdProcess other = cluster.leader();
        Transaction write = Transaction.begin().put("/foreign/a", "1");
        try (TestConnections connections = TestConnections.plain()) {
            ClusterId own = connections.to(lost).status(CALL).clusterId();
            EtcdFailover alone = failover(connections, own, List.of(lost));
            alone.commit(Transaction.begin().put("/foreign/before", "1"), CALL);
            lost.stop();
            try (Stranger stranger = Stranger.inPlaceOf(lost, elsewhere)) {
                EtcdException refused = assertThrows(EtcdException.class, () -> alone.commit(write, CALL));
                assertEquals(EtcdException.Kind.REFUSED, refused.kind());
                assertEquals(
                        lost.clientUrl() + " is not asked: it belongs to cluster "
                                + stranger.cluster().hex() + ", and this agent to cluster " + own.hex(),
                        refused.getMessage());
                failover(connections, own, List.of(lost, other)).commit(write, CALL);
                assertTrue(connections.to(other).get("/foreign/a", CALL).isPresent());
                assertEquals(List.of(), connections.to(lost).list("/foreign/", CALL));
            }
        }
    }

    private static EtcdFailover failover(TestConnections connections, ClusterId own, List<EtcdProcess> order) {
        return new EtcdFailover(
                () -> order.stream().<EtcdConnection>map(connections::to).toList(),
                Duration.ofSeconds(10),
                System::nanoTime,
                () -> Optional.of(own));
    }
}
