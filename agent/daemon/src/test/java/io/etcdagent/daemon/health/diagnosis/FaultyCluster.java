package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.CachedWalReader;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.network.ConnectionProbe;
import io.etcdagent.daemon.cluster.network.PeerDialer;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.net.TcpStatistics;
import io.etcdagent.daemon.etcd.settings.ChildProcessDiscovery;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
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
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * A real three-member cluster with one {@link FaultyMember} and the agent components that diagnose it. Between
 * scenarios, that member is stopped and has intact data.
 */
final class FaultyCluster implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int CLUSTER_SIZE = 3;

    enum ClusterKind {
        PLAIN,
        TLS,
        /** Members take frequent snapshots, and the leader runs the corruption check every second. */
        SNAPSHOTS
    }

    private final ClusterKind kind;
    private final LocalCluster cluster;
    private final TestConnections connections;
    private final Path directory = FileTree.createTempDirectory("etcd-faulty-");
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
        // The agent must observe its member once before the fault.
        Await.until(
                "the member is known",
                TIMEOUT,
                () -> observeCluster().localMember().isPresent());
        member.stop();
        faultyMember.start();
        faultyMember.awaitHealthy();
        this.identity = new NodeIdentity(
                "host1",
                "test",
                faultyMember.unit().name(),
                "child-process",
                faultyMember.unit().spelling());
        faultyMember.stop();
    }

    static FaultyCluster start(ClusterKind kind) {
        LocalCluster cluster = switch (kind) {
            case PLAIN -> LocalCluster.withLongElectionTimeout(CLUSTER_SIZE);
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

    FaultyMember faultyMember() {
        return faultyMember;
    }

    /** Returns the member that was the leader when the cluster started. */
    EtcdProcess healthyMember() {
        return healthyMember;
    }

    List<EtcdProcess> healthyMembers() {
        return healthyMembers(faultyMember.member());
    }

    private List<EtcdProcess> healthyMembers(EtcdProcess excluded) {
        return cluster.members().stream().filter(member -> member != excluded).toList();
    }

    /** Returns the initial-cluster setting, {@code NAME=URL,...}. */
    String initialCluster() {
        return faultyMember.setting("initial-cluster");
    }

    LocalCluster cluster() {
        return cluster;
    }

    /** Returns a plaintext client for the healthy member. */
    Etcdctl etcdctl() {
        return new Etcdctl(healthyMember.clientUrl());
    }

    /** Returns the faulty member's ID in hexadecimal. */
    String faultyMemberId() {
        try {
            return connections.to(healthyMember).members(TIMEOUT).members().stream()
                    .filter(member ->
                            member.peerUrls().contains(faultyMember.member().peerUrl()))
                    .map(member -> member.id().hex())
                    .findFirst()
                    .orElseThrow(() -> new AssertionError("the faulty member is not in the member list"));
        } catch (EtcdException e) {
            throw new AssertionError(e);
        }
    }

    void write(int keyCount) {
        EtcdConnection connection = connections.to(healthyMember);
        for (int i = 0; i < keyCount; i++) {
            put(connection, "/written/" + i, Integer.toString(i));
        }
    }

    /** Waits until the running faulty member has received all previous writes. */
    void awaitCaughtUp() {
        Await.until(
                "the member has caught up",
                TIMEOUT,
                () -> connections.to(faultyMember.member()).status(TIMEOUT).raftIndex()
                        >= connections.to(healthyMember).status(TIMEOUT).raftIndex());
    }

    /** Transfers leadership away from the running faulty member, so that stopping it does not cause an election. */
    void ensureFollower() throws EtcdException {
        if (faultyMember.member().isLeader()) {
            MemberId target = connections.to(healthyMember).status(TIMEOUT).memberId();
            connections.to(faultyMember.member()).moveLeader(target, TIMEOUT);
        }
    }

    void write(String key, String value) {
        put(connections.to(healthyMember), key, value);
    }

    private static void put(EtcdConnection connection, String key, String value) {
        // Retry writes that a leader election aborts, but fail on rejected writes.
        Await.until(key + " is written", TIMEOUT, () -> {
            try {
                return connection
                        .commit(Transaction.begin().put(key, value), TIMEOUT)
                        .succeeded();
            } catch (EtcdException e) {
                if (e.kind() == EtcdException.Kind.TIMEOUT || e.kind() == EtcdException.Kind.UNREACHABLE) {
                    throw e;
                }
                throw new AssertionError("write rejected: " + e.getMessage(), e);
            }
        });
    }

    /** Diagnoses the faulty member. */
    DiagnosisReport diagnose() {
        HealthObservation observation = observe();
        return new EvidenceCollector(
                        identity,
                        faultyMember.unit(),
                        this::discoverMember,
                        Optional::empty,
                        new DiskReader(new CachedWalReader(LockTable.system(), System::nanoTime), System::nanoTime),
                        (recheck, settings) -> Present.UNCHECKED)
                .examine(
                        observation,
                        new Context(
                                Intent.NONE,
                                Findings.of(observation.cluster()),
                                observation.cluster(),
                                UniqueWrites.NONE,
                                PreflightReport.PASSED,
                                Optional.empty(),
                                List.of(),
                                false,
                                Optional.empty()))
                .report();
    }

    private HealthObservation observe() {
        Optional<UnitState> unit = Optional.of(faultyMember.unitState());
        return new HealthObservation(
                probeConnections(observeCluster(), unit),
                unit,
                Optional.empty(),
                Clock.systemUTC().instant());
    }

    private ClusterView probeConnections(ClusterView view, Optional<UnitState> unit) {
        ExecutorService executor = Executors.newCachedThreadPool();
        try {
            Optional<LocalMember> settings = discoverMember();
            PeerDialer dialer = new PeerDialer(() -> settings, new Network(), new SystemTime());
            return new ConnectionProbe(
                            connections, ClientTls.NONE, dialer, new TcpStatistics(), executor, new SystemTime())
                    .apply(view, unit, true);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new AssertionError("interrupted", e);
        } finally {
            executor.shutdownNow();
        }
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

    /** Restarts any stopped healthy members, and resets the faulty member without starting it. */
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
