package io.etcdagent.daemon.cluster.rollback;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.testing.DisruptibleClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.DataDirectorySnapshot;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.Workload;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

@Timeout(value = 20, unit = TimeUnit.MINUTES)
@ExtendWith(DisruptibleClusterExtension.class)
@Tag("extra")
class RollbackDetectorIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    private final TestConnections connections = TestConnections.plain();
    private final List<RollbackDetectorFixture> nodes = new ArrayList<>();

    private void createNodes(LocalCluster cluster) throws Exception {
        for (int i = 0; i < 3; i++) {
            nodes.add(createNode(cluster.member(i), cluster, "agent" + i));
        }
    }

    private RollbackDetectorFixture createNode(EtcdProcess member, LocalCluster cluster, String name) throws Exception {
        return new RollbackDetectorFixture(member, cluster.endpoints(), connections, createDirectory(name));
    }

    @AfterEach
    void disconnect() {
        nodes.forEach(RollbackDetectorFixture::close);
        connections.close();
    }

    @Test
    void evaluate_crashesUnderLoad_detectsNoRollback(LocalCluster cluster) throws Exception {
        assertNoRollbackAfterCrashes(cluster, 3);
    }

    @Test
    @Tag("long")
    void evaluate_manyCrashesUnderLoad_detectsNoRollback(LocalCluster cluster) throws Exception {
        assertNoRollbackAfterCrashes(cluster, 24);
    }

    /** Kills one member and its agent per round, and all members and agents every third round. */
    private void assertNoRollbackAfterCrashes(LocalCluster cluster, int rounds) throws Exception {
        createNodes(cluster);
        try (Workload writers = Workload.start(cluster.endpoints(), 4)) {
            for (int round = 1; round <= rounds; round++) {
                List<Integer> victims = round % 3 == 0 ? List.of(0, 1, 2) : List.of(round % 3);
                for (int victim : victims) {
                    awaitMarkCurrent(nodes.get(victim));
                }
                for (int victim : victims) {
                    EtcdProcess member = nodes.get(victim).member();
                    member.kill();
                    nodes.get(victim).close();
                    nodes.set(victim, createNode(member, cluster, "agent" + victim));
                }
                for (int victim : victims) {
                    nodes.get(victim).start();
                }
                for (int victim : victims) {
                    awaitMarkCurrent(nodes.get(victim));
                    assertTrue(nodes.get(victim).raftStart().isPresent(), "startup line not found");
                }
                for (RollbackDetectorFixture node : nodes) {
                    assertEquals(DataLoss.NONE, node.evaluate());
                }
            }
            assertTrue(writers.acknowledgedCount() >= rounds, "too few acknowledged writes");
        }
    }

    @Test
    void recheckStartup_olderData_reportsRollbackImmediately() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3)) {
            createNodes(cluster);
            RollbackDetectorFixture node = nodes.get(0);
            MemberId id = node.id();
            DataDirectorySnapshot disk = new DataDirectorySnapshot(node.member().dataDirectory());
            awaitMarkCurrent(node);
            node.member().kill();
            disk.save();
            node.start();
            Await.until("the member is healthy", TIMEOUT, () -> node.member().isHealthy());
            assertEquals(DataLoss.NONE, node.recheckStartup());
            write(node.member());
            awaitMarkCurrent(node);
            node.member().kill();
            disk.restore();
            node.start();
            Await.until(
                    "raft has logged its state", TIMEOUT, () -> node.raftStart().isPresent());

            assertEquals(Set.of(id), node.recheckStartup().members().keySet());
        }
    }

    /** The agent's files are restored along with the member's disk, so only the record in etcd is current. */
    @Test
    void evaluate_hostRestoredWithAgentState_allAgentsReportRollback() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3)) {
            createNodes(cluster);
            RollbackDetectorFixture victim = nodes.get(1);
            MemberId id = victim.id();
            DataDirectorySnapshot disk =
                    new DataDirectorySnapshot(victim.member().dataDirectory());
            awaitMarkCurrent(victim);
            victim.member().kill();
            disk.save();
            victim.start();
            write(cluster.member(1));
            awaitMarkCurrent(victim);
            // Let each agent publish its mark.
            for (RollbackDetectorFixture node : nodes) {
                node.evaluate();
            }
            victim.member().kill();
            disk.restore();
            // Restart the other members. Otherwise, the leader's stale match index would make the restored member
            // panic.
            for (RollbackDetectorFixture otherNode : List.of(nodes.get(0), nodes.get(2))) {
                otherNode.member().kill();
            }
            nodes.get(0).start();
            nodes.get(2).start();
            Await.until(
                    "the other members are healthy",
                    TIMEOUT,
                    () -> nodes.get(0).member().isHealthy());
            RollbackDetectorFixture restored = createNode(victim.member(), cluster, "restored");
            nodes.set(1, restored);
            victim.close();
            restored.start();
            awaitMarkCurrent(restored);

            for (RollbackDetectorFixture node : nodes) {
                DataLoss reported = Await.until(
                        "the loss is reported",
                        TIMEOUT,
                        node::evaluate,
                        loss -> loss.members().containsKey(id));
                assertEquals(Optional.empty(), reported.cluster(), "the cluster has lost no writes");
                assertEquals(1, reported.members().size(), reported.toString());
            }
        }
    }

    @Test
    void evaluate_committedWritesLost_allAgentsReportLoss() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3)) {
            createNodes(cluster);
            RollbackDetectorFixture victim = nodes.get(1);
            RollbackDetectorFixture observerNode = nodes.get(2);
            DataDirectorySnapshot disk =
                    new DataDirectorySnapshot(victim.member().dataDirectory());
            // Cache the member list before the local member goes down.
            observerNode.evaluate();
            observerNode.member().kill();
            victim.member().kill();
            disk.save();
            victim.start();
            write(cluster.member(1));
            long committed = connections.to(victim.member()).status(TIMEOUT).raftIndex();
            Await.until("the cluster mark has advanced", TIMEOUT, () -> {
                assertEquals(DataLoss.NONE, observerNode.evaluate());
                return observerNode.persistedState().clusterMark().index() >= committed;
            });
            nodes.get(0).member().kill();
            victim.member().kill();
            disk.restore();
            victim.start();
            observerNode.start();

            Await.until(
                    "an on-demand check detects the loss",
                    TIMEOUT,
                    observerNode::recheck,
                    loss -> loss.cluster().isPresent());
            for (RollbackDetectorFixture node : List.of(observerNode, victim)) {
                DataLoss loss = Await.until(
                        "the loss is reported",
                        TIMEOUT,
                        node::evaluate,
                        reported -> reported.cluster().isPresent());
                assertTrue(
                        loss.cluster()
                                .orElseThrow()
                                .contains("host of " + observerNode.member().name()),
                        loss.toString());
            }
        }
    }

    @Test
    void evaluate_wrongEndpoint_doesNotTrackRemoteMember(LocalCluster cluster) throws Exception {
        createNodes(cluster);
        RollbackDetectorFixture remoteNode = nodes.get(1);
        EtcdProcess localMember = nodes.get(0).member();
        awaitMarkCurrent(remoteNode);
        try (RollbackDetectorFixture misconfigured = RollbackDetectorFixture.misconfigured(
                        localMember,
                        remoteNode.member(),
                        true,
                        cluster.endpoints(),
                        connections,
                        createDirectory("misconfigured"));
                RollbackDetectorFixture withoutLog = RollbackDetectorFixture.misconfigured(
                        localMember,
                        remoteNode.member(),
                        false,
                        cluster.endpoints(),
                        connections,
                        createDirectory("without-log"))) {
            write(cluster.member(1));
            // A wrong mark would be written on the second check, or on the third if there is no log.
            for (int round = 0; round < 4; round++) {
                misconfigured.evaluate();
                withoutLog.evaluate();
                assertEquals(DataLoss.NONE, remoteNode.evaluate());
            }
            assertTrue(misconfigured.localMark().index() > 0, "tracks the member named in raft's log");
            assertNull(withoutLog.persistedState().memberId());
        }
    }

    private Path createDirectory(String name) throws Exception {
        return Files.createDirectories(directory.resolve(name));
    }

    private void write(EtcdProcess member) {
        for (int i = 0; i < 100; i++) {
            String key = "/lost/" + i;
            Await.until(
                    "a write is acknowledged",
                    TIMEOUT,
                    () -> connections
                            .to(member)
                            .commit(Transaction.begin().put(key, "x"), Duration.ofSeconds(5))
                            .succeeded());
        }
    }

    /** Waits until the agent's mark has reached the member's current index. */
    private void awaitMarkCurrent(RollbackDetectorFixture node) {
        Await.until("the member is healthy", TIMEOUT, () -> node.member().isHealthy());
        Mark currentMark = Await.until(
                "the member reports its index",
                TIMEOUT,
                () -> new Mark(0, connections.to(node.member()).status(TIMEOUT).raftIndex(), ""),
                mark -> mark.index() > 0);
        Await.until("the mark is current", TIMEOUT, () -> {
            node.evaluate();
            return !node.localMark().isMissingEntriesOf(currentMark);
        });
    }
}
