package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.NodeIdentity;
import io.etcdagent.daemon.cluster.TestObserver;
import io.etcdagent.daemon.discovery.ChildProcessDiscovery;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A cluster of three real members, one of which is to be broken, with all parts of an agent that diagnoses it. Between
 * two provocations, this member is down and its data is good.
 */
final class BreakableCluster implements AutoCloseable {

    private static final Duration SOON = Duration.ofSeconds(30);
    private static final int MEMBERS = 3;

    /** How the members are started. */
    enum Kind {
        PLAIN,
        TLS,
        /** Members take a snapshot after every few writes, and their leader compares their data every second. */
        SNAPSHOTS
    }

    private final Kind kind;
    private final LocalCluster cluster;
    private final TestConnections connections;
    private final Path directory = FileTree.createTempDirectory("etcd-broken-");
    private final EtcdProcess other;
    private final BrokenMember broken;
    private final NodeIdentity identity;
    private final TestObserver observer;

    private BreakableCluster(Kind kind, LocalCluster cluster) {
        this.kind = kind;
        this.cluster = cluster;
        this.connections = kind == Kind.TLS ? TestConnections.tls(cluster) : TestConnections.plain();
        this.other = cluster.leader();
        EtcdProcess member = others(other).get(0);
        this.broken = new BrokenMember(member, directory);
        this.observer = TestObserver.member(member, connections, broken.state());
        // The agent must know its member before it breaks.
        look();
        member.stop();
        broken.start();
        broken.awaitHealthy();
        this.identity = new NodeIdentity(
                "host1",
                "test",
                broken.unit().name(),
                "child-process",
                broken.unit().manualCommands());
        broken.stop();
    }

    static BreakableCluster start(Kind kind) {
        LocalCluster cluster = switch (kind) {
            case PLAIN -> LocalCluster.plain(MEMBERS);
            case TLS -> LocalCluster.tls(MEMBERS);
            case SNAPSHOTS ->
                LocalCluster.plain(MEMBERS, List.of("--snapshot-count=20", "--experimental-corrupt-check-time=1s"));
        };
        try {
            return new BreakableCluster(kind, cluster);
        } catch (RuntimeException | AssertionError e) {
            cluster.close();
            throw e;
        }
    }

    Kind kind() {
        return kind;
    }

    /** The member to be broken. */
    BrokenMember broken() {
        return broken;
    }

    /** A member that is not to be broken. It was the leader when the cluster started. */
    EtcdProcess other() {
        return other;
    }

    /** The members that are not to be broken. */
    List<EtcdProcess> others() {
        return others(broken.member());
    }

    private List<EtcdProcess> others(EtcdProcess than) {
        return cluster.members().stream().filter(member -> member != than).toList();
    }

    /** The initial cluster as in etcd's settings: {@code NAME=URL,...}. */
    String initialCluster() {
        return broken.setting("initial-cluster");
    }

    LocalCluster cluster() {
        return cluster;
    }

    /** An operator's client for the member that is not to be broken, without TLS. */
    Etcdctl etcdctl() {
        return new Etcdctl(other.clientUrl());
    }

    /** The id of the member to be broken, as etcd prints it. */
    String brokenId() {
        try {
            return connections.to(other).members(SOON).members().stream()
                    .filter(each -> each.peerUrls().contains(broken.member().peerUrl()))
                    .map(each -> each.id().hex())
                    .findFirst()
                    .orElseThrow(() -> new AssertionError("the broken member is no member"));
        } catch (EtcdException e) {
            throw new AssertionError(e);
        }
    }

    /** Writes this many keys. */
    void write(int keys) {
        EtcdConnection to = connections.to(other);
        for (int i = 0; i < keys; i++) {
            put(to, "/written/" + i, Integer.toString(i));
        }
    }

    /** Waits until the broken member, which is running, has everything in its log that was written before. */
    void awaitCaughtUp() {
        Await.until(
                "the member has what was written",
                SOON,
                () -> connections.to(broken.member()).status(SOON).raftIndex()
                        >= connections.to(other).status(SOON).raftIndex());
    }

    /** Writes one key through the member that is not to be broken. */
    void write(String key, String value) {
        put(connections.to(other), key, value);
    }

    private static void put(EtcdConnection to, String key, String value) {
        // etcd gives up a write if it has to find another leader meanwhile. A write that it rejects fails for good.
        Await.until(key + " is written", SOON, () -> {
            try {
                return to.commit(Transaction.begin().put(key, value), SOON).succeeded();
            } catch (EtcdException e) {
                if (e.kind() == EtcdException.Kind.TIMEOUT || e.kind() == EtcdException.Kind.UNREACHABLE) {
                    throw e;
                }
                throw new AssertionError("not written: " + e.getMessage(), e);
            }
        });
    }

    /** The diagnosis by an agent next to the broken member. */
    DiagnosisReport diagnosis() {
        return new Diagnostics(
                        identity,
                        broken.unit(),
                        this::check,
                        this::configured,
                        Optional::empty,
                        new DiskReader(LockTable.ofKernel(), System::nanoTime),
                        Map::of)
                .get();
    }

    private HealthObservation check() {
        return new HealthObservation(
                look(),
                Optional.of(broken.unitState()),
                Optional.empty(),
                Clock.systemUTC().instant());
    }

    private ClusterView look() {
        try {
            return observer.observe();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError("interrupted", e);
        }
    }

    private Optional<LocalMember> configured() {
        return ChildProcessDiscovery.discover(broken.program(), broken.environment(), broken.state())
                .member();
    }

    /** Starts the members that were stopped, and repairs the broken one, which stays down. */
    void heal() {
        broken.heal();
        others().stream().filter(member -> !member.isRunning()).forEach(EtcdProcess::start);
        cluster.awaitHealthy(SOON);
    }

    @Override
    public void close() {
        broken.close();
        observer.close();
        cluster.close();
        FileTree.delete(directory);
    }
}
