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
final class FaultyCluster implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int CLUSTER_SIZE = 3;

    /** How the members are started. */
    enum ClusterKind {
        PLAIN,
        TLS,
        /** Members take a snapshot after every few writes, and their leader compares their data every second. */
        SNAPSHOTS
    }

    private final ClusterKind kind;
    private final LocalCluster cluster;
    private final TestConnections connections;
    private final Path directory = FileTree.createTempDirectory("etcd-broken-");
    private final EtcdProcess healthyMember;
    private final FaultyMember faultyMember;
    private final NodeIdentity identity;
    private final TestObserver observer;

    private FaultyCluster(ClusterKind kind, LocalCluster cluster) {
        this.kind = kind;
        this.cluster = cluster;
        this.connections = kind == ClusterKind.TLS ? TestConnections.tls(cluster) : TestConnections.plain();
        this.healthyMember = cluster.leader();
        EtcdProcess member = healthyMembers(healthyMember).get(0);
        this.faultyMember = new FaultyMember(member, directory);
        this.observer = TestObserver.forMember(member, connections, faultyMember.stateDirectory());
        // The agent must know its member before it breaks.
        observeCluster();
        member.stop();
        faultyMember.start();
        faultyMember.awaitHealthy();
        this.identity = new NodeIdentity(
                "host1",
                "test",
                faultyMember.unit().name(),
                "child-process",
                faultyMember.unit().manualCommands());
        faultyMember.stop();
    }

    static FaultyCluster start(ClusterKind kind) {
        LocalCluster cluster = switch (kind) {
            case PLAIN -> LocalCluster.plain(CLUSTER_SIZE);
            case TLS -> LocalCluster.tls(CLUSTER_SIZE);
            case SNAPSHOTS ->
                LocalCluster.plain(
                        CLUSTER_SIZE, List.of("--snapshot-count=20", "--experimental-corrupt-check-time=1s"));
        };
        try {
            return new FaultyCluster(kind, cluster);
        } catch (RuntimeException | AssertionError e) {
            cluster.close();
            throw e;
        }
    }

    ClusterKind kind() {
        return kind;
    }

    /** The member to be broken. */
    FaultyMember faultyMember() {
        return faultyMember;
    }

    /** A member that is not to be broken. It was the leader when the cluster started. */
    EtcdProcess healthyMember() {
        return healthyMember;
    }

    /** The members that are not to be broken. */
    List<EtcdProcess> healthyMembers() {
        return healthyMembers(faultyMember.member());
    }

    private List<EtcdProcess> healthyMembers(EtcdProcess excluded) {
        return cluster.members().stream().filter(member -> member != excluded).toList();
    }

    /** The initial cluster as in etcd's settings: {@code NAME=URL,...}. */
    String initialCluster() {
        return faultyMember.setting("initial-cluster");
    }

    LocalCluster cluster() {
        return cluster;
    }

    /** An operator's client for the member that is not to be broken, without TLS. */
    Etcdctl etcdctl() {
        return new Etcdctl(healthyMember.clientUrl());
    }

    /** The id of the member to be broken, as etcd prints it. */
    String faultyMemberId() {
        try {
            return connections.to(healthyMember).members(TIMEOUT).members().stream()
                    .filter(member ->
                            member.peerUrls().contains(faultyMember.member().peerUrl()))
                    .map(member -> member.id().hex())
                    .findFirst()
                    .orElseThrow(() -> new AssertionError("the broken member is no member"));
        } catch (EtcdException e) {
            throw new AssertionError(e);
        }
    }

    /** Writes this many keys. */
    void write(int keys) {
        EtcdConnection connection = connections.to(healthyMember);
        for (int i = 0; i < keys; i++) {
            put(connection, "/written/" + i, Integer.toString(i));
        }
    }

    /** Waits until the broken member, which is running, has everything in its log that was written before. */
    void awaitCaughtUp() {
        Await.until(
                "the member has what was written",
                TIMEOUT,
                () -> connections.to(faultyMember.member()).status(TIMEOUT).raftIndex()
                        >= connections.to(healthyMember).status(TIMEOUT).raftIndex());
    }

    /** Writes one key through the member that is not to be broken. */
    void write(String key, String value) {
        put(connections.to(healthyMember), key, value);
    }

    private static void put(EtcdConnection connection, String key, String value) {
        // etcd gives up a write if it has to find another leader meanwhile. A write that it rejects fails for good.
        Await.until(key + " is written", TIMEOUT, () -> {
            try {
                return connection
                        .commit(Transaction.begin().put(key, value), TIMEOUT)
                        .succeeded();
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
                        faultyMember.unit(),
                        this::observe,
                        this::discoverMember,
                        Optional::empty,
                        new DiskReader(LockTable.system(), System::nanoTime),
                        Map::of)
                .get();
    }

    private HealthObservation observe() {
        return new HealthObservation(
                observeCluster(),
                Optional.of(faultyMember.unitState()),
                Optional.empty(),
                Clock.systemUTC().instant());
    }

    private ClusterView observeCluster() {
        try {
            return observer.observe();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError("interrupted", e);
        }
    }

    private Optional<LocalMember> discoverMember() {
        return ChildProcessDiscovery.discover(
                        faultyMember.program(), faultyMember.environmentFile(), faultyMember.stateDirectory())
                .member();
    }

    /** Starts the members that were stopped, and repairs the broken one, which stays down. */
    void reset() {
        faultyMember.reset();
        healthyMembers().stream().filter(member -> !member.isRunning()).forEach(EtcdProcess::start);
        cluster.awaitHealthy(TIMEOUT);
    }

    @Override
    public void close() {
        faultyMember.close();
        observer.close();
        cluster.close();
        FileTree.delete(directory);
    }
}
