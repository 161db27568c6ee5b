package io.etcdagent.daemon;

import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.etcdagent.daemon.api.AgentApi;
import io.etcdagent.daemon.api.http.TlsListener;
import io.etcdagent.daemon.api.metrics.EventCounters;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.network.PeerStreams;
import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.config.KeySpace;
import io.etcdagent.daemon.config.SelfRestart;
import io.etcdagent.daemon.config.SettingsFollower;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SettingsSource;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.health.HealthMonitors;
import io.etcdagent.daemon.health.HealthPipeline;
import io.etcdagent.daemon.health.HealthReports;
import io.etcdagent.daemon.health.LocalChecks;
import io.etcdagent.daemon.health.diagnosis.HostAssessor;
import io.etcdagent.daemon.health.resources.NodeMonitor;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.RebootCheck;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.DamageScan;
import io.etcdagent.daemon.inspect.ReadBudget;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PreflightServices;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.daemon.operation.engine.OperationHistory;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.preflight.PendingRestartCheck;
import io.etcdagent.daemon.operation.preflight.Preflight;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.recover.ReplacementServices;
import io.etcdagent.daemon.restart.UpgradeCheck;
import io.etcdagent.daemon.restart.guard.Guard;
import io.etcdagent.daemon.restore.RestoreServices;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.daemon.space.DiskSpaceReports;
import io.etcdagent.daemon.space.OfflineDefragmenter;
import io.etcdagent.daemon.space.StorageLimits;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * The composition root: has each feature create its components, and starts and closes them in the right order. {@link Daemon} and the simulation both use this class, so the simulation tests the wiring, the
 * timeouts, and the order of startup and shutdown that are shipped.
 */
public final class Agent implements AutoCloseable {

    /**
     * What the agent needs of its process, in addition to the {@link Platform}. The simulation replaces all of it.
     *
     * @param renamed whether the host has another name than the one in {@code identity}
     * @param probeExecutor runs the parallel requests of a health check
     * @param supervised whether systemd restarts the agent after it exits
     * @param listenerError returns the TLS listener's error, if any, for the health report
     */
    public record Host(
            NodeIdentity identity,
            BooleanSupplier renamed,
            EtcdUnit unit,
            RebootCheck rebootCheck,
            BackupHooks backupHooks,
            Preflight preflight,
            BootIdSource bootIdSource,
            OperationStore operationStore,
            EtcdConnections connections,
            ClientTls tls,
            ExecutorService probeExecutor,
            boolean supervised,
            Supplier<Optional<String>> listenerError) {}

    private final HostContext context;
    private final ClusterServices cluster;
    private final PreflightServices preflight;
    private final Backups backups;
    private final RestoreServices restore;
    private final HealthMonitors monitors;
    private final DiskSpaceReports diskSpace;
    private final Operations operations;
    private final Rollouts rollouts;
    private final SelfRestart selfRestart;
    private final HealthPipeline healthPipeline;
    private final AgentApi api;

    /** Creates all components and loads their saved state. Nothing runs until {@link #start} is called. */
    public Agent(ConfigTracker configTracker, Platform platform, Host host, Time time) {
        AgentConfig config = configTracker.current();
        SettingsSource settings = new DiscoveredSettings(configTracker, platform);
        OperationStore store = host.operationStore();
        EtcdTool tool = platform.etcdTool(config.deployment());
        EventCounters counters = new EventCounters(time::nanos);
        context = new HostContext(
                host.identity(),
                host.unit(),
                settings,
                host.bootIdSource(),
                host.connections(),
                host.tls(),
                platform.network(),
                platform.processLauncher(),
                host.probeExecutor(),
                config.stateDirectory(),
                config.keys(),
                config.healthInterval(),
                time);
        cluster = new ClusterServices(context);
        ClusterAccess access = cluster.access();
        preflight = new PreflightServices(
                context,
                cluster,
                host.preflight(),
                store,
                new PendingRestartCheck(
                        host.unit(), settings::readNextStart, platform::readProcess, config.stateDirectory(), time),
                config.credentials(host.tls()),
                new DamageScan(context, cluster));
        backups = Backups.create(context, cluster, config.backups(), host.backupHooks(), preflight.examiner());
        ReplacementServices replacement = ReplacementServices.create(
                context, cluster, host.preflight(), config.credentials(host.tls()), backups::latest);
        restore = RestoreServices.create(context, replacement, config.backups().directory(), tool);

        List<Path> certificates =
                config.tlsListener().map(TlsListener.Settings::certificates).orElse(List.of());
        NodeMonitor node =
                NodeMonitor.create(context, access, certificates, config.thresholds(), platform.nodeCheckInterval());
        monitors = HealthMonitors.create(
                context, cluster, preflight, node, config.backups(), store, platform.walReader(), restore.sources());
        diskSpace = DiskSpaceReports.create(context, access, monitors.registry());

        OperationServices services = OperationServices.create(
                context,
                cluster,
                preflight,
                monitors.assessor(),
                monitors.diagnoses(),
                new PeerStreams.Measured(platform.network().tcp(), node::readInactivePeers, time),
                urls -> EtcdctlCommand.asAgent(urls, host.tls().files(), config.login()),
                counters.lockListenerFactory(),
                config.verifyTimeout());
        StorageLimits storage = new StorageLimits(
                () -> node.currentQuota().isKnown() ? node.currentQuota() : settings.discoverQuota(),
                DiskSpaceReports.meter(settings),
                diskSpace::reportedFreeBytes,
                node::isSendingSnapshot,
                new ReadBudget());
        OfflineDefragmenter offline = new OfflineDefragmenter(services, tool);
        UpgradeCheck upgradeCheck = new UpgradeCheck(
                settings::readNextStart, () -> settings.current().map(LocalMember::settings), time);
        operations = new Operations(
                services,
                new OperationCatalog(services, upgradeCheck, host.rebootCheck(), replacement, restore, storage, offline)
                        ::specOf,
                host.bootIdSource(),
                ResultCheck.create(context, services),
                new OperationHistory(config.stateDirectory().resolve("operations"), monitors.incidents(), time),
                counters::trackOperation,
                time);
        Guard guard = new Guard(services, access.health(), operations, time);
        rollouts = new Rollouts(
                context,
                access.sharedState(),
                monitors.registry(),
                operations,
                services,
                preflight.monitor(),
                offline,
                platform.rolloutGateTimeout());

        // Exiting during an operation would force the next agent process to resume it.
        selfRestart = new SelfRestart(
                new SettingsFollower(configTracker, settings, host.unit(), cluster::latestView),
                host.renamed(),
                () -> host.supervised() && operations.current().isEmpty());
        access.health().setUnitListener(selfRestart::onUnitState);
        InvalidValueScanner invalidValues = new InvalidValueScanner(
                access.coordinationClient(),
                access.sharedState(),
                config.keys(),
                KeySpace.sections(config.keys(), time),
                CALL_TIMEOUT);
        access.sharedState().addPollTask(invalidValues::checkChanges);
        LocalChecks checks = new LocalChecks(
                node,
                preflight.monitor(),
                backups,
                guard,
                services.lifecycle(),
                host.identity().spelling());
        HealthReports reports = HealthReports.create(
                context, cluster, monitors, checks, operations, rollouts, invalidValues, host.listenerError());
        healthPipeline = HealthPipeline.create(context, cluster, monitors, reports);
        api = AgentApi.create(
                context, cluster, services, monitors, reports, restore, storage, counters, selfRestart::checkBefore);
    }

    // ---- lifecycle ----

    public void start() {
        monitors.divergence().start();
        monitors.evidence().start();
        cluster.access().health().start(healthPipeline);
        cluster.access().sharedState().start();
        cluster.otherClusters().start();

        monitors.node().start();
        preflight.start();
        monitors.diagnoses().start();
        cluster.rollbacks()
                .start(cluster.access().health()::latestFull, cluster.access().sharedState(), context.healthInterval());
        operations.start();
        monitors.registry().start();
        rollouts.start();

        // These write to etcd under the registry's lease.
        diskSpace.start();
        monitors.findings().start();
        backups.start();
    }

    /** Stops all components, even after a partial start. Does not stop etcd. */
    @Override
    public void close() {
        rollouts.close();
        // An operation may still have to start etcd, so it must not wait for a backup on a hung disk.
        operations.close();
        restore.uploads().deleteAll();
        backups.close();
        monitors.findings().close();
        monitors.diagnoses().close();
        diskSpace.close();
        monitors.registry().close();
        cluster.rollbacks().close();
        preflight.monitor().close();
        monitors.node().close();

        cluster.otherClusters().close();
        cluster.access().sharedState().close();
        cluster.access().health().close();
        monitors.evidence().close();
        monitors.divergence().close();
    }

    public AgentApi api() {
        return api;
    }

    public ClusterAccess cluster() {
        return cluster.access();
    }

    public LocalIdentity identity() {
        return cluster.identity();
    }

    public AgentRegistry registry() {
        return monitors.registry();
    }

    public HostAssessor assessor() {
        return monitors.assessor();
    }

    public Operations operations() {
        return operations;
    }

    public Rollouts rollouts() {
        return rollouts;
    }

    public SelfRestart selfRestart() {
        return selfRestart;
    }
}
