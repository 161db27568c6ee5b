package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.ClusterProbe;
import io.etcdagent.daemon.cluster.ClusterProbe.BootstrapPeers;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.HealthMonitor;
import io.etcdagent.daemon.cluster.HealthReporter;
import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.cluster.NodeIdentity;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector.HighWater;
import io.etcdagent.daemon.cluster.UnitHistory;
import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.coordination.SharedState;
import io.etcdagent.daemon.diagnosis.Diagnostics;
import io.etcdagent.daemon.diagnosis.DiskReader;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.OperationHistory;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.Procedures;
import io.etcdagent.daemon.operation.maintenance.DefragmentProcedure;
import io.etcdagent.daemon.operation.maintenance.NospaceProcedure;
import io.etcdagent.daemon.operation.maintenance.StorageLimits;
import io.etcdagent.daemon.operation.replace.MemberData;
import io.etcdagent.daemon.operation.replace.RebuildProcedure;
import io.etcdagent.daemon.operation.replace.RecoverProcedure;
import io.etcdagent.daemon.operation.replace.RestoredData;
import io.etcdagent.daemon.rollout.EndedRollouts;
import io.etcdagent.daemon.rollout.RolloutStore;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.AgentsView.AgentView;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Supplier;

/**
 * One process of the agent: its shipped parts, wired as in {@code Agent}, as far as operations and rollouts need them.
 * The parts that are left out affect neither: API, metrics, the reading of logs, and the detection of rolled-back disks.
 */
final class SimulatedAgent {

    static final Keys KEYS = new Keys("/etcd-agent");

    // As in Agent, EtcdClient and the settings' defaults, except for the interval.
    private static final Duration CALL = Duration.ofSeconds(5);
    private static final Duration PER_MEMBER = Duration.ofSeconds(2);

    /** Longer than the default, because every decision is based on a check that was requested for it. */
    private static final Duration HEALTH_INTERVAL = Duration.ofSeconds(15);

    private static final Duration VERIFY_TIME = Duration.ofMinutes(5);
    private static final Duration STEP_TIME = Duration.ofMinutes(10);

    /** Nothing exists or can be written there. Files that agents keep only for people are not simulated. */
    private static final Path NO_DIRECTORY = Path.of("/proc/etcd-agent");

    private final SimulatedTime time;
    private final String host;
    private final URI endpoint;
    private final URI peerUrl;
    private final EtcdConnections connections;
    private final Hooks steps;
    private final EtcdFailover etcd;
    private final HealthMonitor health;
    private final SharedState shared;
    private final AgentRegistry registry;
    private final Operations operations;
    private final Rollouts rollouts;

    /** The members to ask for what agents share, according to the latest check. */
    private List<EtcdConnection> others = List.of();

    private long othersAsOf = -1;

    /** What an agent on this host remembers about the members, even after a restart. */
    static MemberCache memberCache(Scheduler scheduler) {
        return new MemberCache(NO_DIRECTORY, scheduler.process("disk"));
    }

    /**
     * Wires the agent; nothing runs before {@link #start}.
     *
     * @param time the clocks and threads of this process
     * @param endpoint where the member of this host serves clients, according to the agent's settings
     * @param steps the operator's steps on this host
     * @param boot the present boot of this host
     * @param disk the journal, perhaps with an entry of an earlier process
     * @param memberCache what an earlier process may have remembered
     */
    SimulatedAgent(
            SimulatedTime time,
            String host,
            URI endpoint,
            SimulatedEtcd etcd,
            SimulatedUnit unit,
            Hooks steps,
            UnitHistory.BootIdSource boot,
            SimulatedDisk disk,
            MemberCache memberCache) {
        this.time = time;
        this.host = host;
        this.peerUrl = URI.create("http://" + host + ":2380");
        this.steps = steps;
        this.connections = etcd.connections(host, time);
        this.endpoint = endpoint;
        NodeIdentity identity = new NodeIdentity(host, "1", unit.name(), "systemd", unit.manualCommands());
        health = new HealthMonitor(
                new ClusterProbe(
                        connections,
                        endpoint,
                        memberCache,
                        time.executor(),
                        time,
                        () -> DataLoss.NONE,
                        BootstrapPeers.NONE),
                unit,
                new UnitHistory(NO_DIRECTORY, identity, memberCache, boot, disk::lastOperation, time),
                new HealthReporter(identity, HEALTH_INTERVAL.multipliedBy(3)),
                HEALTH_INTERVAL,
                time);

        EtcdFailover cluster = new EtcdFailover(
                this::othersFirst,
                PER_MEMBER,
                time::nanos,
                () -> cluster().members().map(MemberList::clusterId));
        this.etcd = cluster;
        RestartLock lock = new RestartLock(cluster, KEYS, time, RestartLock.LEASE_TTL, CALL);
        DisruptionRecord record = new DisruptionRecord(cluster, KEYS, CALL);
        shared = new SharedState(cluster, KEYS, CALL, HEALTH_INTERVAL, time);
        registry = new AgentRegistry(shared, KEYS, CALL, this::registration, time);

        OtherClusters otherClusters = new OtherClusters(
                connections, List.of(), this::cluster, anotherCluster -> {}, health::refreshOrUnknown, time);
        Dependencies dependencies = new Dependencies(
                unit,
                unit::preflight,
                steps,
                boot,
                health::refreshOrUnknown,
                lock,
                record,
                disk,
                connections,
                endpoint,
                this::configured,
                this::localNode,
                new Diagnostics(
                        identity,
                        unit,
                        health::refreshOrUnknown,
                        Optional::empty,
                        disk::lastOperation,
                        new DiskReader(LockTable.system(), time::nanos),
                        Map::of)::diagnose,
                VERIFY_TIME,
                STEP_TIME,
                time);
        Supplier<Optional<LocalNode>> configuredNode = () -> LocalNode.fromConfiguration(configured(), cluster(), host);
        MemberData memberData = new MemberData(Optional.empty(), NO_DIRECTORY, time);
        RestoredData restoredData = new RestoredData(Optional.empty(), NO_DIRECTORY, List.of());
        StorageLimits storage = new StorageLimits(
                OptionalLong::empty, () -> OptionalLong.of(Long.MAX_VALUE), member -> OptionalLong.empty());
        Procedures procedures = new Procedures(
                dependencies,
                List.of(
                        new RecoverProcedure(
                                dependencies, cluster, memberData, restoredData, otherClusters, configuredNode, KEYS),
                        new RebuildProcedure(
                                dependencies,
                                restoredData,
                                otherClusters,
                                configuredNode,
                                clusterId -> HighWater.NONE,
                                KEYS),
                        new DefragmentProcedure(dependencies, storage),
                        new NospaceProcedure(dependencies, cluster, storage, KEYS)));
        operations = new Operations(
                dependencies,
                procedures,
                new OperationHistory(NO_DIRECTORY, new ClocksOnly(time)),
                kind -> event -> {});
        rollouts = new Rollouts(
                new RolloutStore(cluster, shared, KEYS, CALL),
                registry,
                operations,
                dependencies,
                new EndedRollouts(Optional.empty()),
                Rollouts.DEFAULT_GATE_TIMEOUT);
    }

    /** As {@code Agent.start} does. */
    void start() {
        health.start();
        shared.start();
        operations.start();
        registry.start();
        rollouts.start();
    }

    /** As {@code Agent.close} does. */
    void close() {
        rollouts.close();
        operations.close();
        registry.close();
        shared.close();
        health.close();
    }

    /** Makes backups next to this agent; not started yet. */
    Backups backups(Duration interval, BackupFiles files) {
        return new Backups(
                new Backups.BackupConfig(
                        Optional.of(interval), files.directory(), new BackupFiles.Retention(1, interval)),
                files,
                new BackupHooks(Path.of("/nowhere/backup.d"), steps, time),
                name -> connections.get(endpoint),
                this::cluster,
                this::localNode,
                etcd,
                shared,
                registry,
                KEYS,
                time);
    }

    SimulatedTime time() {
        return time;
    }

    Operations operations() {
        return operations;
    }

    Rollouts rollouts() {
        return rollouts;
    }

    private ClusterView cluster() {
        return health.latest().cluster();
    }

    /** Called for each request to etcd. The result stays the same until the next check. */
    private List<EtcdConnection> othersFirst() {
        ClusterView seen = cluster();
        if (seen.observedAtNanos() != othersAsOf) {
            othersAsOf = seen.observedAtNanos();
            others = seen.endpointsOthersFirst(endpoint).stream()
                    .map(connections::get)
                    .toList();
        }
        return others;
    }

    private Optional<LocalNode> localNode() {
        return LocalNode.fromRespondingMember(configured(), cluster(), host);
    }

    private Optional<ConfiguredMember> configured() {
        return Optional.of(
                new ConfiguredMember(host, List.of(peerUrl), cluster().localId()));
    }

    private Optional<AgentView> registration() {
        return localNode().map(local -> new AgentView(local.member().hex(), local.memberName(), host, "1", ""));
    }

    /** For code that only writes files, which nobody reads here: its threads do nothing. */
    private record ClocksOnly(Time clocks) implements Time {

        @Override
        public Instant now() {
            return clocks.now();
        }

        @Override
        public long nanos() {
            return clocks.nanos();
        }

        @Override
        public Worker start(String name, Runnable work) {
            return new Worker() {
                @Override
                public void interrupt() {
                    // It does nothing.
                }

                @Override
                public boolean join(Duration atMost) {
                    return true;
                }
            };
        }

        @Override
        public Signal signal() {
            return new Signal() {
                @Override
                public void raise() {
                    // Nobody waits for it.
                }

                @Override
                public boolean await(Duration atMost) {
                    return false;
                }
            };
        }
    }
}
