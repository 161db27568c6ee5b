package io.etcdagent.simulation.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import io.etcdagent.simulation.scenarios.SimulatedClients;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Tests how the simulated faults appear to a client. They cannot be compared with a real etcd, because they depend on
 * exact timing.
 */
class SimulatedEtcdTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final List<String> HOSTS = List.of("host1", "host2", "host3");

    /** Three hosts, and a client process on the first. */
    private static final class Cluster {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final EtcdConnections connections;

        private Cluster(Scheduler scheduler) {
            this.scheduler = scheduler;
            this.etcd = new SimulatedEtcd(scheduler, HOSTS);
            this.connections = etcd.connections("host1", scheduler.newProcess("agent"));
        }

        private EtcdConnection connect(String host) {
            return connections.get(etcd.endpoint(host));
        }

        private void advance(Duration duration) {
            scheduler.sleep(duration, "advance time");
        }

        private EtcdNode restartWith(String host, EtcdVersion version) {
            EtcdNode node = etcd.node(host);
            node.stop();
            node.configure(node.settings().withVersion(version));
            node.start();
            advance(MINUTE);
            return node;
        }

        private String leader() {
            return etcd.leader().orElseThrow();
        }
    }

    private interface Scenario {
        void run(Cluster cluster) throws Exception;
    }

    private static void simulate(Scenario scenario) {
        for (long seed = 0; seed < 20; seed++) {
            Scheduler.run(seed, scheduler -> scenario.run(new Cluster(scheduler)));
        }
    }

    private static Kind errorKind(Executable call) {
        return assertThrows(EtcdException.class, call).kind();
    }

    /** {@code SimulatedEtcdIT} runs the same scripts against a real etcd. */
    @ParameterizedTest
    @EnumSource
    void script_passes(EtcdScript script) {
        for (long seed = 0; seed < 20; seed++) {
            Scheduler.run(seed, scheduler -> script.run(new ScriptRunner(new SimulatedTestbed(scheduler))));
        }
    }

    /** Not compared with a real etcd, because that would need two versions in one test run. */
    @Test
    void oldVersion_startsOnlyUntilAllMembersAreUpgraded() {
        simulate(cluster -> {
            EtcdVersion newVersion = new EtcdVersion(3, 6, 5);
            cluster.restartWith("host1", newVersion);
            cluster.restartWith("host2", newVersion);
            assertTrue(
                    cluster.restartWith("host2", NodeSettings.DEFAULT_VERSION).isReady());
            cluster.restartWith("host2", newVersion);
            cluster.restartWith("host3", newVersion);

            EtcdNode downgraded = cluster.restartWith("host2", NodeSettings.DEFAULT_VERSION);

            assertEquals(
                    Optional.of(EtcdExit.Cause.VERSION_TOO_OLD),
                    downgraded.exit().map(EtcdExit::cause));
        });
    }

    @Test
    void clients_findWritesThatCopiesAndForksLack() {
        simulate(cluster -> {
            SimulatedClients clients = new SimulatedClients(cluster.scheduler, cluster.etcd);
            assertTrue(clients.write("host1").isPresent());
            EtcdNode forked = cluster.etcd.node("host3");
            EtcdData copy = forked.data().orElseThrow();
            cluster.etcd.isolate("host3");
            forked.stop();
            forked.configure(forked.settings().withForceNewCluster(true));
            forked.start();
            cluster.advance(MINUTE);

            AcknowledgedWrite majorityWrite = clients.write("host1").orElseThrow();
            AcknowledgedWrite forkWrite = clients.write("host3").orElseThrow();

            assertEquals(List.of(majorityWrite, forkWrite), clients.missingFrom(copy));
            assertEquals(
                    List.of(List.of(forkWrite), List.of(majorityWrite)),
                    cluster.etcd.servingClusters().stream()
                            .map(serving -> clients.missingFrom(serving.data()))
                            .toList());
        });
    }

    @Test
    void kill_leavesLastBatchOnlyInWal() {
        simulate(cluster -> {
            SimulatedClients clients = new SimulatedClients(cluster.scheduler, cluster.etcd);
            assertTrue(clients.write("host1").isPresent());
            cluster.advance(MINUTE);
            AcknowledgedWrite last = clients.write("host1").orElseThrow();

            cluster.etcd.kill("host1");

            EtcdData data = cluster.etcd.node("host1").data().orElseThrow();
            assertEquals(List.of(), clients.missingFrom(data));
            assertEquals(List.of(last), clients.missingFrom(data.database()));
        });
    }

    @Test
    void leaderKilled_newLeaderIsElected() {
        simulate(cluster -> {
            String oldLeader = cluster.leader();
            String follower = HOSTS.stream()
                    .filter(host -> !host.equals(oldLeader))
                    .findFirst()
                    .orElseThrow();
            MemberStatus before = cluster.connect(follower).status(TIMEOUT);
            cluster.etcd.kill(oldLeader);
            assertEquals(
                    Kind.TIMEOUT, errorKind(() -> cluster.connect(follower).linearizableRead(Duration.ofMillis(500))));
            cluster.connect(follower).linearizableRead(TIMEOUT);
            MemberStatus after = cluster.connect(follower).status(TIMEOUT);
            assertNotEquals(before.leader(), after.leader());
            assertTrue(after.raftTerm() > before.raftTerm());
            assertEquals(
                    Kind.UNREACHABLE, errorKind(() -> cluster.connect(oldLeader).status(TIMEOUT)));
        });
    }

    @Test
    void noQuorum_statusStillResponds() {
        simulate(cluster -> {
            cluster.etcd.stop("host2");
            cluster.etcd.stop("host3");
            cluster.advance(MINUTE);
            assertEquals(Kind.TIMEOUT, errorKind(() -> cluster.connect("host1").revision(TIMEOUT)));
            MemberStatus status = cluster.connect("host1").status(TIMEOUT);
            assertEquals(MemberId.NONE, status.leader());
            assertEquals(3, cluster.connect("host1").members(TIMEOUT).members().size());

            cluster.etcd.stop("host1");
            cluster.etcd.start("host1");
            cluster.advance(MINUTE);
            assertEquals(Kind.TIMEOUT, errorKind(() -> cluster.connect("host1").status(TIMEOUT)));
            cluster.etcd.start("host2");
            cluster.advance(MINUTE);
            cluster.connect("host1").linearizableRead(TIMEOUT);
        });
    }

    @Test
    void isolatedMember_isUnreachableAndHasNoLeader() {
        simulate(cluster -> {
            cluster.etcd.isolate("host3");
            cluster.advance(MINUTE);
            assertEquals(Kind.TIMEOUT, errorKind(() -> cluster.connect("host3").status(TIMEOUT)));
            cluster.connect("host1").linearizableRead(TIMEOUT);
            EtcdConnection isolatedClient = cluster.etcd
                    .connections("host3", cluster.scheduler.newProcess("other"))
                    .get(cluster.etcd.endpoint("host3"));
            assertTrue(isolatedClient.status(TIMEOUT).leader().isNone());
            assertEquals(Kind.TIMEOUT, errorKind(() -> isolatedClient.linearizableRead(TIMEOUT)));
            cluster.etcd.healPartitions();
            cluster.advance(MINUTE);
            isolatedClient.linearizableRead(TIMEOUT);
        });
    }

    @Test
    void lease_expiresUnlessRenewedOrLeaderChanges() {
        simulate(cluster -> {
            LeaseId renewed = cluster.connect("host2").grantLease(Duration.ofSeconds(30), TIMEOUT);
            LeaseId abandoned = cluster.connect("host2").grantLease(Duration.ofSeconds(30), TIMEOUT);
            cluster.connect("host1")
                    .commit(Transaction.begin().put("/abandoned", "", abandoned).put("/renewed", "", renewed), TIMEOUT);
            cluster.advance(Duration.ofSeconds(25));
            assertEquals(Duration.ofSeconds(30), cluster.connect("host3").keepAlive(renewed, TIMEOUT));
            cluster.advance(Duration.ofSeconds(10));
            assertEquals(
                    Kind.NOT_FOUND, errorKind(() -> cluster.connect("host3").keepAlive(abandoned, TIMEOUT)));
            assertEquals(1, cluster.connect("host1").list("/", TIMEOUT).size());
            cluster.etcd.changeLeader();
            cluster.advance(Duration.ofSeconds(25));
            assertTrue(cluster.connect("host1").get("/renewed", TIMEOUT).isPresent());
            cluster.advance(Duration.ofSeconds(10));
            assertEquals(List.of(), cluster.etcd.committedKeys("/"));
        });
    }

    @Test
    void lostCall_mayOrMayNotBeApplied() {
        int[] applied = {0};
        simulate(cluster -> {
            cluster.etcd.setLossRate(1);
            assertEquals(
                    Kind.TIMEOUT,
                    errorKind(() ->
                            cluster.connect("host1").commit(Transaction.begin().put("/a", ""), TIMEOUT)));
            applied[0] += cluster.etcd.committedKeys("/a").size();
        });
        assertTrue(applied[0] > 0 && applied[0] < 20, "applied " + applied[0]);
    }

    @Test
    void crash_deliversSentRequestsButNoNewOnes() {
        simulate(cluster -> {
            SimulatedTime sender = cluster.scheduler.newProcess("sender");
            EtcdConnection etcd = cluster.etcd.connections("host2", sender).get(cluster.etcd.endpoint("host2"));
            sender.start("writer", () -> {
                try {
                    write("/a", etcd);
                } finally {
                    write("/b", etcd);
                }
            });
            // Shorter than the minimum latency.
            cluster.advance(Duration.ofNanos(100_000));
            sender.crash();
            assertEquals(List.of(), cluster.etcd.committedKeys("/"));
            cluster.advance(Duration.ofSeconds(1));
            assertEquals(
                    List.of("/a"),
                    cluster.etcd.committedKeys("/").stream().map(KeyValue::key).toList());
        });
    }

    private static void write(String key, EtcdConnection etcd) {
        try {
            etcd.commit(Transaction.begin().put(key, ""), TIMEOUT);
        } catch (EtcdException e) {
            throw new IllegalStateException(e);
        }
    }
}
