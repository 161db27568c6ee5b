package io.etcdagent.daemon.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.RollbackDetector.Mark;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.BreakableMembers;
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
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** On the members of a real cluster. */
@Timeout(value = 20, unit = TimeUnit.MINUTES)
@ExtendWith(BreakableMembers.class)
class RollbackOnEtcdIT {

    private static final Duration SOON = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    private final TestConnections connections = TestConnections.plain();
    private final List<WatchingNode> nodes = new ArrayList<>();

    private void watch(LocalCluster cluster) throws Exception {
        for (int i = 0; i < 3; i++) {
            nodes.add(watching(cluster.createMember(i), cluster, "agent" + i));
        }
    }

    private WatchingNode watching(EtcdProcess member, LocalCluster cluster, String name) throws Exception {
        return new WatchingNode(member, cluster.endpoints(), connections, inDirectory(name));
    }

    @AfterEach
    void disconnect() {
        nodes.forEach(WatchingNode::close);
        connections.close();
    }

    @Test
    void membersThatCrashUnderLoadHaveNotGoneBack(LocalCluster cluster) throws Exception {
        noneHasGoneBackAfterCrashes(cluster, 3);
    }

    @Test
    @Tag("long")
    void norHaveTheyAfterManyMoreCrashes(LocalCluster cluster) throws Exception {
        noneHasGoneBackAfterCrashes(cluster, 24);
    }

    /** Kills one member after the other, with an agent next to it, and now and then all at once. */
    private void noneHasGoneBackAfterCrashes(LocalCluster cluster, int rounds) throws Exception {
        watch(cluster);
        try (Workload writers = Workload.start(cluster.endpoints(), 4)) {
            for (int round = 1; round <= rounds; round++) {
                List<Integer> victims = round % 3 == 0 ? List.of(0, 1, 2) : List.of(round % 3);
                for (int victim : victims) {
                    awaitSeen(nodes.get(victim));
                }
                for (int victim : victims) {
                    EtcdProcess member = nodes.get(victim).member();
                    member.kill();
                    nodes.get(victim).close();
                    nodes.set(victim, watching(member, cluster, "agent" + victim));
                }
                for (int victim : victims) {
                    nodes.get(victim).start();
                }
                for (int victim : victims) {
                    awaitSeen(nodes.get(victim));
                    assertFalse(nodes.get(victim).saidAtStart().isEmpty(), "nothing was compared");
                }
                for (WatchingNode each : nodes) {
                    assertEquals(DataLoss.NONE, each.look());
                }
            }
            assertFalse(writers.acknowledged() < rounds, "there was no load");
        }
    }

    /** The agent's own files were restored together with the member's disk. Only the record in etcd is up to date. */
    @Test
    void aMachineThatIsRestoredWithItsAgentIsSeenAndToldByAll() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3)) {
            watch(cluster);
            WatchingNode victim = nodes.get(1);
            MemberId id = victim.id();
            DataDirectorySnapshot disk =
                    new DataDirectorySnapshot(victim.member().dataDirectory());
            awaitSeen(victim);
            victim.member().kill();
            disk.save();
            victim.start();
            write(cluster.createMember(1));
            awaitSeen(victim);
            // At its next check, each agent writes what it has seen.
            for (WatchingNode each : nodes) {
                each.look();
            }
            victim.member().kill();
            disk.restore();
            // A leader that remembers what the member had acknowledged would make it panic.
            for (WatchingNode other : List.of(nodes.get(0), nodes.get(2))) {
                other.member().kill();
            }
            nodes.get(0).start();
            nodes.get(2).start();
            Await.until("the others serve", SOON, () -> nodes.get(0).member().isHealthy());
            WatchingNode restored = watching(victim.member(), cluster, "restored");
            nodes.set(1, restored);
            victim.close();
            restored.start();
            awaitSeen(restored);

            for (WatchingNode each : nodes) {
                DataLoss told = Await.until(
                        "it is told", SOON, each::look, loss -> loss.members().containsKey(id));
                assertEquals(Optional.empty(), told.cluster(), "the others have it all");
                assertEquals(1, told.members().size(), told.toString());
            }
        }
    }

    @Test
    void aClusterThatHasLostWhatWasCommittedIsToldByAll() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(3)) {
            watch(cluster);
            WatchingNode victim = nodes.get(1);
            WatchingNode observing = nodes.get(2);
            DataDirectorySnapshot disk =
                    new DataDirectorySnapshot(victim.member().dataDirectory());
            // The agent must know which members to ask while its own is down.
            observing.look();
            observing.member().kill();
            victim.member().kill();
            disk.save();
            victim.start();
            write(cluster.createMember(1));
            long committed = connections.to(victim.member()).status(SOON).raftIndex();
            Await.until("that was seen", SOON, () -> {
                assertEquals(DataLoss.NONE, observing.look());
                return observing.remembered().cluster().index() >= committed;
            });
            nodes.get(0).member().kill();
            victim.member().kill();
            disk.restore();
            victim.start();
            observing.start();

            Await.until(
                    "a check on demand finds it by itself",
                    SOON,
                    observing::recheck,
                    loss -> loss.cluster().isPresent());
            for (WatchingNode each : List.of(observing, victim)) {
                DataLoss loss = Await.until(
                        "it is told", SOON, each::look, told -> told.cluster().isPresent());
                assertTrue(
                        loss.cluster()
                                .orElseThrow()
                                .contains("host of " + observing.member().name()),
                        loss.toString());
            }
        }
    }

    @Test
    void anAgentThatWasToldTheEndpointOfAnotherHostSaysNothingOfThatMember(LocalCluster cluster) throws Exception {
        watch(cluster);
        WatchingNode own = nodes.get(1);
        EtcdProcess here = nodes.get(0).member();
        awaitSeen(own);
        try (WatchingNode misled = WatchingNode.misled(
                        here, own.member(), true, cluster.endpoints(), connections, inDirectory("misled"));
                WatchingNode silent = WatchingNode.misled(
                        here, own.member(), false, cluster.endpoints(), connections, inDirectory("silent"))) {
            write(cluster.createMember(1));
            // A wrong mark would be written at the second check, or at the third if the log is silent.
            for (int look = 0; look < 4; look++) {
                misled.look();
                silent.look();
                assertEquals(DataLoss.NONE, own.look());
            }
            assertTrue(misled.own().index() > 0, "it follows the member beside it, as raft names it");
            assertNull(silent.remembered().memberId());
        }
    }

    private Path inDirectory(String name) throws Exception {
        return Files.createDirectories(directory.resolve(name));
    }

    private void write(EtcdProcess through) {
        for (int i = 0; i < 100; i++) {
            String key = "/lost/" + i;
            Await.until(
                    "a write is acknowledged",
                    SOON,
                    () -> connections
                            .to(through)
                            .commit(Transaction.begin().put(key, "x"), Duration.ofSeconds(5))
                            .succeeded());
        }
    }

    /** Waits until the agent has seen the member at least at its present index. */
    private void awaitSeen(WatchingNode node) {
        Await.until("its process serves", SOON, () -> node.member().isHealthy());
        Mark now = Await.until(
                "it tells its index",
                SOON,
                () -> new Mark(0, connections.to(node.member()).status(SOON).raftIndex(), ""),
                mark -> mark.index() > 0);
        Await.until("it was seen", SOON, () -> {
            node.look();
            return !node.own().lacks(now);
        });
    }
}
