package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.AgentCore;
import io.etcdagent.daemon.ClusterServices;
import io.etcdagent.daemon.CoreConfig;
import io.etcdagent.daemon.LocalHost;
import io.etcdagent.daemon.LocalState;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.ClusterProbe.BootstrapPeers;
import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.HealthMonitor;
import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.cluster.NodeIdentity;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector.HighWater;
import io.etcdagent.daemon.cluster.UnitHistory;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.diagnosis.Diagnostics;
import io.etcdagent.daemon.diagnosis.DiskReader;
import io.etcdagent.daemon.etcd.Network;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.metrics.EventCounters;
import io.etcdagent.daemon.operation.OperationHistory;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.maintenance.StorageLimits;
import io.etcdagent.daemon.operation.replace.MemberData;
import io.etcdagent.daemon.operation.replace.PeerCheck;
import io.etcdagent.daemon.operation.replace.RestoredData;
import io.etcdagent.daemon.rollout.EndedRollouts;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.daemon.testing.FakeStagingEtcd;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.daemon.unit.ProcessLauncher;
import io.etcdagent.datadir.wal.LockTable;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * One agent process: the production {@link AgentCore} on a simulated host. The API, log parsing and rollback detection
 * are not simulated.
 */
final class SimulatedAgent {

    static final Keys KEYS = new Keys("/etcd-agent");

    /** Longer than the default, which is safe because every decision requests a fresh health check. */
    private static final Duration HEALTH_INTERVAL = Duration.ofSeconds(15);

    private static final Duration VERIFY_TIMEOUT = Duration.ofMinutes(5);
    private static final Duration HOOK_TIMEOUT = Duration.ofMinutes(10);

    /** A path that does not exist and cannot be created, for files that are not simulated. */
    private static final Path NO_DIRECTORY = Path.of("/proc/etcd-agent");

    private final SimulatedTime time;
    private final Hooks hooks;
    private final ClusterServices cluster;
    private final AgentCore core;

    /** Creates the member cache of a host, which survives restarts of its agent. */
    static MemberCache memberCache(Scheduler scheduler) {
        return new MemberCache(NO_DIRECTORY, scheduler.newProcess("disk"));
    }

    /**
     * Creates the agent. Nothing runs until {@link #start} is called.
     *
     * @param time the clocks and threads of this process
     * @param endpoint the configured client URL of the local member
     * @param disk the operation store, which may hold the checkpoint of a previous process
     */
    SimulatedAgent(
            SimulatedTime time,
            String hostName,
            URI endpoint,
            SimulatedEtcd etcd,
            SimulatedUnit unit,
            Hooks hooks,
            UnitHistory.BootIdSource bootIdSource,
            SimulatedDisk disk,
            MemberCache memberCache) {
        this.time = time;
        this.hooks = hooks;
        ConfiguredMember member =
                new ConfiguredMember(hostName, List.of(URI.create("http://" + hostName + ":2380")), Optional.empty());
        CoreConfig config = new CoreConfig(
                KEYS,
                () -> endpoint,
                () -> Optional.of(member),
                BootstrapPeers.NONE,
                HEALTH_INTERVAL,
                VERIFY_TIMEOUT,
                HOOK_TIMEOUT,
                Rollouts.DEFAULT_GATE_TIMEOUT);
        LocalHost host = new LocalHost(
                new NodeIdentity(hostName, "1", unit.name(), "systemd", unit.manualCommands()),
                unit,
                hooks,
                view -> unit.preflight(),
                bootIdSource,
                etcd.connections(hostName, time),
                time.executor(),
                time);
        LocalState state = new LocalState(
                NO_DIRECTORY,
                disk,
                memberCache,
                new OperationHistory(NO_DIRECTORY, new NoThreadsTime(time)),
                new EndedRollouts(Optional.empty()));
        EventCounters counters = new EventCounters(time::nanos);
        cluster = new ClusterServices(config, host, state, () -> DataLoss.NONE, counters);
        core = new AgentCore(
                config, host, state, cluster, emptyDataAccess(host, disk, cluster), counters, AgentCore.Extension.NONE);
    }

    /** Returns the data access of a host that has no data directory and unlimited disk space. */
    private static AgentCore.DataAccess emptyDataAccess(LocalHost host, SimulatedDisk disk, ClusterServices cluster) {
        Time time = host.time();
        HealthMonitor health = cluster.health();
        Diagnostics diagnostics = new Diagnostics(
                host.identity(),
                host.unit(),
                health::refreshOrUnknown,
                Optional::empty,
                disk::lastOperation,
                new DiskReader(LockTable.system(), time::nanos),
                Map::of);
        return new AgentCore.DataAccess(
                diagnostics::diagnose,
                new MemberData(Optional.empty(), NO_DIRECTORY),
                FakeStagingEtcd.UNAVAILABLE,
                new PeerCheck(Optional.empty(), new Network(), host.time()),
                new RestoredData(Optional.empty(), NO_DIRECTORY, List.of(), new ProcessLauncher()),
                new OtherClusters(
                        host.connections(),
                        List.of(),
                        cluster::latestView,
                        members -> {},
                        health::refreshOrUnknown,
                        time),
                clusterId -> HighWater.NONE,
                new StorageLimits(
                        OptionalLong::empty, () -> OptionalLong.of(Long.MAX_VALUE), memberId -> OptionalLong.empty()));
    }

    void start() {
        core.start();
    }

    void close() {
        core.close();
    }

    /** Creates a backup service for this agent without starting it. */
    Backups backups(Duration interval, BackupFiles files) {
        return new Backups(
                new Backups.BackupConfig(
                        Optional.of(interval), files.directory(), new BackupFiles.Retention(1, interval)),
                files,
                new BackupHooks(Path.of("/nonexistent/backup.d"), hooks, time),
                nameOrId -> cluster.connection(""),
                cluster::latestView,
                cluster::localNode,
                cluster.coordinationClient(),
                cluster.sharedState(),
                cluster.registry(),
                KEYS,
                time);
    }

    SimulatedTime time() {
        return time;
    }

    Operations operations() {
        return core.operations();
    }

    Rollouts rollouts() {
        return core.rollouts();
    }

    /** A {@link Time} whose threads never run, which disables the background writes of the operation history. */
    private record NoThreadsTime(Time delegate) implements Time {

        @Override
        public Instant now() {
            return delegate.now();
        }

        @Override
        public long nanos() {
            return delegate.nanos();
        }

        @Override
        public Worker start(String name, Runnable work) {
            return new Worker() {
                @Override
                public void interrupt() {
                    // There is no thread.
                }

                @Override
                public boolean join(Duration timeout) {
                    return true;
                }
            };
        }

        @Override
        public Signal signal() {
            return new Signal() {
                @Override
                public void raise() {
                    // There is no waiter.
                }

                @Override
                public boolean await(Duration timeout) {
                    return false;
                }
            };
        }
    }
}
