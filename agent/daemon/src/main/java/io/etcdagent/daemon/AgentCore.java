package io.etcdagent.daemon;

import io.etcdagent.daemon.cluster.HealthMonitor.FollowUp;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector.HighWater;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.metrics.EventCounters;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.Procedures;
import io.etcdagent.daemon.operation.maintenance.DefragmentProcedure;
import io.etcdagent.daemon.operation.maintenance.NospaceProcedure;
import io.etcdagent.daemon.operation.maintenance.StorageLimits;
import io.etcdagent.daemon.operation.replace.MemberData;
import io.etcdagent.daemon.operation.replace.RebuildProcedure;
import io.etcdagent.daemon.operation.replace.RecoverProcedure;
import io.etcdagent.daemon.operation.replace.RestoredData;
import io.etcdagent.daemon.rollout.RolloutStore;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.protocol.DiagnosisReport;
import java.util.List;
import java.util.function.Function;

/**
 * The components that decide when a member is stopped and started: {@link ClusterServices} (health checks, restart lock,
 * disruption record, agent registry), operations and rollouts.
 *
 * <p>The daemon and the simulation both use this class, so the simulation tests the shipped wiring, timeouts, and
 * startup and shutdown order.
 */
public final class AgentCore implements AutoCloseable {

    /**
     * Gives recovery, rebuild and maintenance operations access to the local member's data.
     *
     * @param diagnosis diagnoses the local member from an observation
     * @param highWater returns the highest log position observed in a cluster
     */
    public record DataAccess(
            Function<HealthObservation, DiagnosisReport> diagnosis,
            MemberData memberData,
            RestoredData restoredData,
            OtherClusters otherClusters,
            Function<ClusterId, HighWater> highWater,
            StorageLimits storage) {}

    /** Additional services that must start and stop at specific points in the lifecycle of the core. */
    public interface Extension {

        /** An extension without any services. */
        Extension NONE = new Extension() {};

        /** Returns the steps to apply to each health check, in order. */
        default List<FollowUp> healthFollowUps() {
            return List.of();
        }

        /** Starts the services that operations depend on. */
        default void startMonitors() {}

        /** Starts the services that write to etcd under the registry's lease. */
        default void startWorkers() {}

        /** Called after the operations have been closed, and before the registry is. */
        default void closeWorkers() {}

        /** Called after the registry has been closed, and before the shared state is. */
        default void closeMonitors() {}
    }

    private final ClusterServices cluster;
    private final Extension extension;
    private final Dependencies dependencies;
    private final Operations operations;
    private final Rollouts rollouts;

    /** Creates the components. Nothing runs until {@link #start} is called. */
    public AgentCore(
            CoreConfig config,
            LocalHost host,
            LocalState state,
            ClusterServices cluster,
            DataAccess data,
            EventCounters counters,
            Extension extension) {
        this.cluster = cluster;
        this.extension = extension;
        dependencies = new Dependencies(
                host.unit(),
                () -> host.preflight().check(cluster.latestView()),
                host.hooks(),
                host.boot(),
                cluster.health()::refreshOrUnknown,
                cluster.lock(),
                cluster.disruptionRecord(),
                state.operationStore(),
                host.connections(),
                config.endpoint(),
                cluster::configuredMember,
                cluster::localNode,
                data.diagnosis(),
                config.verifyTimeout(),
                config.hookTimeout(),
                host.time());
        EtcdFailover etcd = cluster.coordinationClient();
        Procedures procedures = new Procedures(
                dependencies,
                List.of(
                        new RecoverProcedure(
                                dependencies,
                                etcd,
                                data.memberData(),
                                data.restoredData(),
                                data.otherClusters(),
                                cluster::configuredNode,
                                config.keys()),
                        new RebuildProcedure(
                                dependencies,
                                data.restoredData(),
                                data.otherClusters(),
                                cluster::configuredNode,
                                data.highWater(),
                                config.keys()),
                        new DefragmentProcedure(dependencies, data.storage()),
                        new NospaceProcedure(dependencies, etcd, data.storage(), config.keys())));
        operations = new Operations(dependencies, procedures, state.operationHistory(), counters::trackOperation);
        rollouts = new Rollouts(
                new RolloutStore(etcd, cluster.sharedState(), config.keys(), CoreConfig.CALL_TIMEOUT),
                cluster.registry(),
                operations,
                dependencies,
                state.endedRollouts(),
                config.gateTimeout());
    }

    Dependencies dependencies() {
        return dependencies;
    }

    public Operations operations() {
        return operations;
    }

    public Rollouts rollouts() {
        return rollouts;
    }

    public void start() {
        cluster.health().start(extension.healthFollowUps().toArray(FollowUp[]::new));
        cluster.sharedState().start();
        extension.startMonitors();
        operations.start();
        cluster.registry().start();
        rollouts.start();
        extension.startWorkers();
    }

    /** Stops all components, even after a partial start. Does not stop etcd. */
    @Override
    public void close() {
        rollouts.close();
        // Operations are closed before the workers: they may still have to start etcd, and the backup disk can hang.
        operations.close();
        extension.closeWorkers();
        cluster.registry().close();
        extension.closeMonitors();
        cluster.sharedState().close();
        cluster.health().close();
    }
}
