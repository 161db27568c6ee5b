package io.etcdagent.simulation.host;

import static org.junit.jupiter.api.Assertions.fail;

import io.etcdagent.daemon.Agent;
import io.etcdagent.daemon.api.AgentApi;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.backup.BackupNotes;
import io.etcdagent.daemon.backup.BackupTaker;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.backup.LatestBackupTracker;
import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** An agent process that runs the production {@link Agent} on a simulated host, without the listeners. */
public final class SimulatedAgent {

    public static final Keys KEYS = new Keys("/etcd-agent");

    private final SimulatedHost host;
    private final SimulatedTime time;
    private final Agent agent;

    /**
     * Creates the agent and loads its state from the host's disk. Nothing runs until {@link #start} is called.
     *
     * @param time the clocks and threads of this process
     */
    SimulatedAgent(SimulatedHost host, EtcdConnections connections, SimulatedTime time) {
        this.host = host;
        this.time = time;
        SimulatedPlatform platform = new SimulatedPlatform(host, time);
        AgentConfig config = platform.loadConfig().config().orElseThrow();
        SimulatedUnit unit = host.unit();
        Agent.Host agentHost = new Agent.Host(
                new NodeIdentity(host.name(), "1", unit.name(), "systemd", unit.spelling()),
                () -> false,
                unit,
                /* rebootCheck= */ () -> true,
                newBackupHooks(),
                platform.createPreflight(config),
                host::bootId,
                host.checkpoints(),
                connections,
                ClientTls.NONE,
                time.executor(),
                /* supervised= */ true,
                Optional::empty);
        agent = new Agent(new ConfigTracker(config, platform::loadConfig, time), platform, agentHost, time);
    }

    private BackupHooks newBackupHooks() {
        return new BackupHooks(
                host.disk().path("/etc/etcd-agent/backup.d"), name -> fail("no host has a backup hook"), time);
    }

    void start() {
        agent.start();
    }

    void close() {
        agent.close();
    }

    /** Creates a second backup service for this agent that takes scheduled backups. The caller must start it. */
    public Backups backups(Duration interval, BackupFiles files) {
        ClusterAccess cluster = agent.cluster();
        return new Backups(
                new Backups.BackupConfig(
                        Optional.of(interval), false, files.directory(), new BackupFiles.Retention(1, interval)),
                new BackupTaker(files, cluster::connection, procedure -> List.of(), problem -> {}, time),
                newBackupHooks(),
                new BackupNotes(host.disk().path(SimulatedDisk.STATE_DIRECTORY)),
                new LatestBackupTracker(cluster.coordinationClient(), cluster.sharedState(), host.name(), KEYS, time),
                cluster::latestView,
                cluster.health()::lostFiles);
    }

    public SimulatedTime time() {
        return time;
    }

    /** Returns the services behind the API's routes. Call them through {@link SimulatedHost#call}. */
    AgentApi api() {
        return agent.api();
    }

    boolean isRestartRequested() {
        return agent.selfRestart().pendingReason().isPresent();
    }

    public Operations operations() {
        return agent.operations();
    }

    public Rollouts rollouts() {
        return agent.rollouts();
    }

    Assessment assess() {
        return agent.assessor()
                .assess(agent.cluster().health().checkOrUnknown(), operations().intent());
    }
}
