package io.etcdagent.daemon;

import io.etcdagent.daemon.api.metrics.EventCounters;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.assessment.DataInspector;
import io.etcdagent.daemon.decision.nextstart.PendingRestart;
import io.etcdagent.daemon.decision.nextstart.UpgradeCheck;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.HealthMonitor.FollowUp;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.observation.cluster.OtherClusterDetector;
import io.etcdagent.daemon.observation.rollback.RollbackDetector;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.DisruptionUnlocker;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.Guard;
import io.etcdagent.daemon.operation.HookRunner;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.MemberRemoval;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.Procedures;
import io.etcdagent.daemon.operation.maintenance.DefragmentProcedure;
import io.etcdagent.daemon.operation.maintenance.NospaceProcedure;
import io.etcdagent.daemon.operation.maintenance.StorageLimits;
import io.etcdagent.daemon.operation.membership.LeaveProcedure;
import io.etcdagent.daemon.operation.membership.MembershipServices;
import io.etcdagent.daemon.operation.membership.RemoveProcedure;
import io.etcdagent.daemon.operation.membership.UpdatePeerUrlProcedure;
import io.etcdagent.daemon.operation.replace.JoinProcedure;
import io.etcdagent.daemon.operation.replace.MemberData;
import io.etcdagent.daemon.operation.replace.PeerCheck;
import io.etcdagent.daemon.operation.replace.RebuildProcedure;
import io.etcdagent.daemon.operation.replace.RecoverProcedure;
import io.etcdagent.daemon.operation.replace.RestoredData;
import io.etcdagent.daemon.operation.replace.StagingEtcd;
import io.etcdagent.daemon.operation.rollout.DefragmentScheduler;
import io.etcdagent.daemon.operation.rollout.HostChecks;
import io.etcdagent.daemon.operation.rollout.RolloutAuthorizer;
import io.etcdagent.daemon.operation.rollout.RolloutStore;
import io.etcdagent.daemon.operation.rollout.Rollouts;
import io.etcdagent.daemon.operation.rollout.UpgradeSteps;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The components that decide when a member is stopped and started: {@link ClusterServices} (health checks, restart
 * lock, disruption record, agent registry), operations and rollouts.
 *
 * <p>The daemon and the simulation both use this class, so the simulation tests the production wiring, timeouts, and
 * startup and shutdown order.
 */
public final class AgentCore implements AutoCloseable {

    /**
     * Gives recovery, rebuild, maintenance and upgrades access to the local member's data.
     *
     * @param assessor assesses this host from an observation
     * @param pendingRestart checks whether etcd has to restart to pick up a change
     */
    public record DataAccess(
            Function<HealthObservation, Assessment> assessor,
            LocalEtcd.Planner planner,
            Supplier<PendingRestart> pendingRestart,
            Supplier<List<URI>> listenUrls,
            Function<Optional<URI>, String> etcdctl,
            MemberData memberData,
            StagingEtcd stagingEtcd,
            PeerCheck peerCheck,
            RestoredData restoredData,
            DataInspector inspector,
            OtherClusterDetector otherClusters,
            RollbackDetector rollbacks,
            StorageLimits storage,
            UpgradeCheck upgradeCheck,
            Backups backups) {}

    /** Additional services that must start and stop at specific points in the lifecycle of the core. */
    public interface Extension {

        /** A no-op extension. */
        Extension NONE = new Extension() {};

        /** Returns the steps to apply to each health check, in order. */
        default List<FollowUp> healthFollowUps() {
            return List.of();
        }

        /** Starts the services that operations depend on. */
        default void startMonitors() {}

        /** Starts the services that write to etcd under the registry's lease. */
        default void startWorkers() {}

        /** Closes the workers, after the operations and before the registry. */
        default void closeWorkers() {}

        /** Closes the monitors, after the registry and before the shared state. */
        default void closeMonitors() {}
    }

    private final ClusterServices cluster;
    private final Extension extension;
    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final GateCheck gates;
    private final DisruptionUnlocker unlocker;
    private final Operations operations;
    private final Guard guard;
    private final Rollouts rollouts;
    private final Optional<DefragmentScheduler> defragmentScheduler;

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
        Time time = host.time();
        EtcdConnections connections = host.connections();
        localEtcd = new LocalEtcd(
                host.unit(),
                connections,
                config::endpoint,
                data.listenUrls(),
                data.etcdctl(),
                () -> host.preflight().check(cluster.checkedView()),
                data.pendingRestart(),
                data.assessor(),
                data.planner(),
                cluster::configuredMember,
                cluster::localNode);
        observer = cluster.health()::refreshOrUnknown;
        Coordination coordination =
                new Coordination(cluster.lock(), cluster.disruptionRecord(), state.operationStore());
        MemberLifecycle lifecycle =
                new MemberLifecycle(localEtcd, observer, connections, coordination, config.verifyTimeout(), time);
        HookRunner hookRunner = new HookRunner(host.hooks(), config.hookTimeout());
        gates = new GateCheck(localEtcd, observer, coordination);
        EtcdFailover etcd = cluster.coordinationClient();
        MemberRemoval removal =
                new MemberRemoval(observer, connections, etcd, cluster.disruptionRecord(), config.keys());
        MembershipServices membership = new MembershipServices(
                localEtcd,
                observer,
                connections,
                coordination,
                lifecycle,
                gates,
                removal,
                etcd,
                host.identity().host());
        Procedures procedures = new Procedures(
                localEtcd,
                observer,
                lifecycle,
                gates,
                hookRunner,
                List.of(
                        new RecoverProcedure(
                                localEtcd,
                                observer,
                                connections,
                                coordination,
                                lifecycle,
                                gates,
                                etcd,
                                data.memberData(),
                                data.stagingEtcd(),
                                data.restoredData(),
                                data.inspector(),
                                cluster::configuredNode),
                        new RebuildProcedure(
                                localEtcd,
                                observer,
                                connections,
                                coordination,
                                lifecycle,
                                data.restoredData(),
                                data.otherClusters(),
                                cluster::configuredNode,
                                data.rollbacks()::highWaterMark,
                                config.keys()),
                        new LeaveProcedure(membership, data.memberData()::directory, cluster::latestView),
                        new RemoveProcedure(membership),
                        new UpdatePeerUrlProcedure(membership),
                        new JoinProcedure(
                                localEtcd,
                                observer,
                                connections,
                                coordination,
                                lifecycle,
                                gates,
                                new JoinProcedure.Services(
                                        etcd,
                                        removal,
                                        data.memberData(),
                                        data.stagingEtcd(),
                                        data.peerCheck(),
                                        host.preflight(),
                                        data.otherClusters(),
                                        data.rollbacks(),
                                        cluster::disruptionRecordOf,
                                        data.inspector(),
                                        host.identity().host())),
                        new DefragmentProcedure(localEtcd, lifecycle, gates, data.storage()),
                        new NospaceProcedure(
                                localEtcd,
                                observer,
                                connections,
                                cluster.lock(),
                                gates,
                                config.verifyTimeout(),
                                etcd,
                                data.storage(),
                                config.keys())));
        operations = new Operations(
                localEtcd,
                coordination,
                lifecycle,
                hookRunner,
                host.bootIdSource(),
                procedures,
                state.operationHistory(),
                counters::trackOperation,
                time);
        unlocker = new DisruptionUnlocker(
                localEtcd, observer, cluster.disruptionRecord(), lifecycle.starter(), operations);
        guard = new Guard(localEtcd, cluster.health(), coordination, operations, time);
        rollouts = new Rollouts(
                new RolloutStore(etcd, cluster.sharedState(), config.keys(), CoreConfig.CALL_TIMEOUT),
                cluster.registry(),
                operations,
                localEtcd,
                observer,
                coordination,
                gates,
                hookRunner,
                config.verifyTimeout(),
                time,
                state.endedRollouts(),
                new RolloutAuthorizer(host.clusterKey(), state.authorizationLedger(), time),
                new HostChecks(
                        cluster.sharedState(),
                        config.keys(),
                        CoreConfig.CALL_TIMEOUT,
                        cluster.registry(),
                        host.clusterKey(),
                        localEtcd,
                        observer,
                        host.hooks(),
                        data.upgradeCheck(),
                        time),
                new UpgradeSteps(localEtcd, observer, data.upgradeCheck(), data.backups(), time),
                config.gateTimeout());
        defragmentScheduler = config.defragmentWindow()
                .map(window -> new DefragmentScheduler(window, rollouts, cluster::latestView, time));
    }

    LocalEtcd localEtcd() {
        return localEtcd;
    }

    ClusterObserver observer() {
        return observer;
    }

    GateCheck gates() {
        return gates;
    }

    DisruptionUnlocker unlocker() {
        return unlocker;
    }

    Guard guard() {
        return guard;
    }

    public Operations operations() {
        return operations;
    }

    public Rollouts rollouts() {
        return rollouts;
    }

    public void start() {
        FollowUp tracking = (view, unit, onDemand) ->
                guard.track(view, cluster.sharedState().disruption().state());
        cluster.health()
                .start(Stream.concat(extension.healthFollowUps().stream(), Stream.of(tracking))
                        .toArray(FollowUp[]::new));
        cluster.sharedState().start();
        extension.startMonitors();
        operations.start();
        cluster.registry().start();
        rollouts.start();
        defragmentScheduler.ifPresent(DefragmentScheduler::start);
        extension.startWorkers();
    }

    /** Stops all components, even after a partial start. Does not stop etcd. */
    @Override
    public void close() {
        defragmentScheduler.ifPresent(DefragmentScheduler::close);
        rollouts.close();
        // Close the operations before the workers. An operation may still have to start etcd, and closing a worker can
        // block on a hung backup disk.
        operations.close();
        extension.closeWorkers();
        cluster.registry().close();
        extension.closeMonitors();
        cluster.sharedState().close();
        cluster.health().close();
    }
}
