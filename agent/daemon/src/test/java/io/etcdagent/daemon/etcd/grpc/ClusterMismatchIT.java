package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.testing.DisruptibleClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.testing.UnrelatedCluster;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests failover when a member's address is taken over by another cluster. */
@ExtendWith(DisruptibleClusterExtension.class)
@Tag("ci")
class ClusterMismatchIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    @Test
    void commit_addressReusedByAnotherCluster_skipsThatMember(LocalCluster cluster) throws Exception {
        EtcdProcess replacedMember = cluster.followers().get(0);
        EtcdProcess leader = cluster.leader();
        Transaction write = Transaction.begin().put("/mismatch/a", "1");
        try (TestConnections connections = TestConnections.plain()) {
            ClusterId clusterId = connections.to(replacedMember).status(TIMEOUT).clusterId();
            EtcdFailover singleMember = failover(connections, clusterId, List.of(replacedMember));
            singleMember.commit(Transaction.begin().put("/mismatch/before", "1"), TIMEOUT);
            replacedMember.stop();
            try (UnrelatedCluster otherCluster = UnrelatedCluster.startAtAddressOf(replacedMember, directory)) {
                EtcdException e = assertThrows(EtcdException.class, () -> singleMember.commit(write, TIMEOUT));
                assertEquals(EtcdException.Kind.REFUSED, e.kind());
                assertEquals(
                        "cluster ID mismatch: expected " + clusterId.hex() + ", found "
                                + otherCluster.clusterId().hex() + " (" + replacedMember.clientUrl() + ")",
                        e.getMessage());
                failover(connections, clusterId, List.of(replacedMember, leader))
                        .commit(write, TIMEOUT);
                assertTrue(connections.to(leader).get("/mismatch/a", TIMEOUT).isPresent());
                assertEquals(List.of(), connections.to(replacedMember).list("/mismatch/", TIMEOUT));
            }
        }
    }

    private static EtcdFailover failover(TestConnections connections, ClusterId clusterId, List<EtcdProcess> order) {
        return new EtcdFailover(
                () -> order.stream().<EtcdConnection>map(connections::to).toList(),
                Duration.ofSeconds(10),
                System::nanoTime,
                () -> Optional.of(clusterId));
    }
}
