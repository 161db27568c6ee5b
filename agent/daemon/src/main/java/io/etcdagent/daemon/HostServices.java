package io.etcdagent.daemon;

import io.etcdagent.daemon.api.http.TlsListener;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.config.KeySpace;
import io.etcdagent.daemon.decision.advice.RepairPlanner;
import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.assessment.Assessment.Intent;
import io.etcdagent.daemon.decision.assessment.DataInspector;
import io.etcdagent.daemon.decision.assessment.UniqueWrites;
import io.etcdagent.daemon.decision.diagnosis.Context;
import io.etcdagent.daemon.decision.diagnosis.Diagnostics;
import io.etcdagent.daemon.decision.diagnosis.DiskReader;
import io.etcdagent.daemon.decision.nextstart.PendingRestartCheck;
import io.etcdagent.daemon.decision.nextstart.PreflightMonitor;
import io.etcdagent.daemon.decision.nextstart.PreflightReport;
import io.etcdagent.daemon.decision.nextstart.UpgradeCheck;
import io.etcdagent.daemon.etcd.client.ClientTls;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.etcd.coordination.InvalidValueScanner;
import io.etcdagent.daemon.etcd.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.ConnectivityMonitor;
import io.etcdagent.daemon.observation.cluster.EtcdctlCommand;
import io.etcdagent.daemon.observation.cluster.HealthMonitor;
import io.etcdagent.daemon.observation.cluster.HealthMonitor.FollowUp;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.observation.cluster.MemberCache.PersistedMembers;
import io.etcdagent.daemon.observation.cluster.NewConnectionProbe;
import io.etcdagent.daemon.observation.cluster.OtherClusterDetector;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.daemon.observation.resources.DiskSpaceReports;
import io.etcdagent.daemon.observation.resources.NodeMonitor;
import io.etcdagent.daemon.observation.rollback.RollbackDetector;
import io.etcdagent.daemon.operation.maintenance.StorageLimits;
import io.etcdagent.daemon.operation.replace.MemberData;
import io.etcdagent.daemon.operation.replace.PeerCheck;
import io.etcdagent.daemon.operation.replace.RestoredData;
import io.etcdagent.daemon.operation.replace.StagingEtcd;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.net.URI;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;

/**
 * The services that inspect the host and its disks: rollback and split-brain detection, node checks, diagnosis and
 * backups. {@link AgentCore} starts and closes them.
 */
final class HostServices implements AgentCore.Extension {

    private final ConfigTracker configTracker;
    private final AgentConfig config;
    private final Platform platform;
    private final LocalHost host;
    private final LocalState state;
    private final ClusterServices cluster;
    private final RollbackDetector rollbacks;
    private final OtherClusterDetector otherClusters;
    private final NewConnectionProbe newConnections;
    private final ConnectivityMonitor connectivity;
    private final NodeMonitor nodeMonitor;
    private final PendingRestartCheck pendingRestart;
    private final PreflightMonitor preflightMonitor;
    private final RestoredData restoredData;
    private final DataInspector inspector;
    private final Diagnostics diagnostics;
    private final DiskSpaceReports diskSpace;
    private final InvalidValueScanner invalidValues;
    private final Backups backups;
    private final UpgradeCheck upgradeCheck;

    /** Each diagnosis holds a large part of etcd's log in memory, so only one runs at a time. */
    private final Time.Mutex diagnosisMutex;

    HostServices(
            ConfigTracker configTracker,
            Platform platform,
            LocalHost host,
            LocalState state,
            ClusterServices cluster,
            RollbackDetector rollbacks,
            Optional<ClientTls> tls,
            BackupHooks backupHooks) {
        this.configTracker = configTracker;
        this.config = configTracker.current();
        this.platform = platform;
        this.host = host;
        this.state = state;
        this.cluster = cluster;
        this.rollbacks = rollbacks;
        Time time = host.time();
        diagnosisMutex = time.mutex();
        LongSupplier nanoClock = time::nanos;
        HealthMonitor health = cluster.health();

        otherClusters = new OtherClusterDetector(
                host.connections(),
                CoreConfig.bootstrapPeers(config).clientUrls(),
                cluster::latestView,
                cluster::switchTo,
                this::preview,
                time);
        inspector = new DataInspector(
                () -> configTracker.current().member(), host.connections(), config.keys(), rollbacks::highWaterMark);
        newConnections = new NewConnectionProbe(
                host.connections(),
                tls,
                config.member().flatMap(LocalMember::peerClientFiles).map(files -> new ClientTls(files, nanoClock)),
                host.probeExecutor(),
                time);
        connectivity = new ConnectivityMonitor(
                host.connections(),
                platform.network().newHttpClient(tls, nanoClock),
                () -> cluster.sharedState().disruption().state(),
                host.probeExecutor(),
                time);
        nodeMonitor = new NodeMonitor(
                () -> NodeMonitor.Sources.of(
                        configTracker.current().endpoint(),
                        configTracker.current().member(),
                        config.tls(),
                        config.tlsListener()
                                .map(TlsListener.Settings::certificates)
                                .orElse(List.of())),
                platform.network().newHttpClient(tls, nanoClock),
                cluster::latestView,
                () -> health.latest().unit().map(UnitState::mainPid).orElse(0L),
                config.thresholds(),
                platform.nodeCheckInterval(),
                time);
        pendingRestart = new PendingRestartCheck(
                host.unit(),
                () -> platform.readNextStart(config.unit()),
                platform::readProcess,
                state.directory(),
                time);
        preflightMonitor = new PreflightMonitor(
                () -> configTracker.current().member().ifPresent(this::rememberVolumes),
                this::runPreflight,
                pendingRestart::check,
                cluster::latestView,
                time);
        restoredData = new RestoredData(
                config.member(), config.backups().directory(), platform.etcdSearchPath(), platform.processLauncher());
        diagnostics = new Diagnostics(
                host.identity(),
                host.unit(),
                () -> platform.discover(config.unit()).member().or(config::member),
                state.operationStore()::lastOperation,
                new DiskReader(LockTable.system(), nanoClock),
                rollbacks::marks);
        diskSpace = new DiskSpaceReports(
                cluster.sharedState(),
                config.keys(),
                this::freeDiskSpace,
                cluster::latestView,
                cluster.registry()::lease,
                config.healthInterval(),
                time);
        invalidValues = new InvalidValueScanner(
                cluster.coordinationClient(),
                cluster.sharedState(),
                config.keys(),
                KeySpace.sections(config.keys(), time),
                CoreConfig.CALL_TIMEOUT);
        cluster.sharedState().addPollTask(invalidValues::checkChanges);
        upgradeCheck = new UpgradeCheck(
                () -> platform.readNextStart(config.unit()),
                () -> configTracker.current().member().map(LocalMember::settings),
                time);
        backups = new Backups(
                config.backups(),
                new BackupFiles(
                        config.backups().directory(),
                        Volumes.ofBackups(state.directory()),
                        host.identity().host(),
                        config.backups().retention(),
                        platform.processLauncher(),
                        time),
                backupHooks,
                cluster::connection,
                cluster::latestView,
                cluster::localNode,
                cluster.coordinationClient(),
                cluster.sharedState(),
                cluster.registry(),
                config.keys(),
                time);
    }

    OtherClusterDetector otherClusters() {
        return otherClusters;
    }

    /** Observes any cluster as this agent would see it after switching to it. */
    private ClusterView preview(MemberList members) {
        ClusterView view = cluster.probe().preview(members);
        ClusterView current = cluster.latestView();
        return view.toBuilder()
                .dataLoss(
                        current.members().equals(view.members()) ? current.dataLoss() : rollbacks.publishedLosses(view))
                .build();
    }

    NodeMonitor nodeMonitor() {
        return nodeMonitor;
    }

    PreflightMonitor preflightMonitor() {
        return preflightMonitor;
    }

    Backups backups() {
        return backups;
    }

    /** Describes the invalid values under the agents' prefix, with the commands that remove them. Does not block. */
    List<Notice> describeInvalidValues() {
        ClusterView view = cluster.latestView();
        return invalidValues.describe(
                EtcdctlCommand.of(view, config.member()),
                rollbacks.essentialKeys(view.members().map(MemberList::members).orElse(List.of())));
    }

    AgentCore.DataAccess newDataAccess() {
        return new AgentCore.DataAccess(
                observation -> assess(observation, Intent.OPERATING),
                this::nextSteps,
                pendingRestart::check,
                this::listenUrls,
                endpoint -> EtcdctlCommand.of(
                        endpoint.map(List::of).orElseGet(cluster.latestView()::servingEndpoints),
                        configTracker.current().member()),
                new MemberData(dataDirectory(), state.directory()),
                new StagingEtcd(
                        () -> platform.readNextStart(config.unit()), config.member(), platform.processLauncher()),
                new PeerCheck(config.member(), platform.network(), host.time()),
                restoredData,
                inspector,
                otherClusters,
                rollbacks,
                new StorageLimits(
                        this::quota, this::freeDiskSpace, diskSpace::reportedFreeBytes, nodeMonitor::isSendingSnapshot),
                upgradeCheck,
                backups);
    }

    DiagnosisReport diagnose(Intent intent) {
        AtomicReference<DiagnosisReport> report = new AtomicReference<>();
        diagnosisMutex.run(() -> {
            HealthObservation observation = cluster.health().refreshOrUnknown();
            report.set(diagnostics.diagnose(observation, readContext(observation, intent)));
        });
        return Objects.requireNonNull(report.get());
    }

    Assessment assess(HealthObservation observation, Intent intent) {
        return diagnostics.assess(observation, readContext(observation, intent));
    }

    private Context readContext(HealthObservation observation, Intent intent) {
        ClusterView view = observation.cluster();
        ClusterView target = view.successor()
                .filter(successor -> !view.isSplit())
                .map(successor -> otherClusters.preview(successor.members()))
                .orElse(view);
        return new Context(
                intent,
                target,
                inspector.compare(observation, target),
                state.operationStore().withoutExpectedFindings(host.preflight().check(target)),
                view.members().equals(target.members()) ? cachedDisruption() : readDisruption(target),
                target.servingVoters().stream()
                        .filter(otherClusters::refusesPeers)
                        .toList(),
                target.quorum() == Quorum.SERVING ? Optional.empty() : restoredData.bestSource());
    }

    private List<NextStep> nextSteps(Intent intent, Optional<String> endedOperation) {
        HealthObservation observation = cluster.health().latest();
        // That preflight has not judged this host against a successor.
        PreflightReport preflight = observation.cluster().successor().isPresent()
                ? PreflightReport.PASSED
                : preflightMonitor.latestReport();
        Context context = new Context(
                intent,
                observation.cluster(),
                UniqueWrites.NONE,
                preflight,
                cachedDisruption().filter(record -> !endedOperation.equals(Optional.of(record.operation()))),
                List.of(),
                Optional.empty());
        return RepairPlanner.plan(diagnostics.assessCached(
                        observation, configTracker.current().member(), context))
                .steps();
    }

    private Optional<Disruption> readDisruption(ClusterView otherCluster) {
        try {
            return cluster.disruptionRecordOf(otherCluster).read().map(StoredDisruption::disruption);
        } catch (CoordinationException e) {
            // The join's own gate reports a record that cannot be read.
            return Optional.empty();
        }
    }

    private Optional<Disruption> cachedDisruption() {
        return cluster.sharedState().disruption().state() instanceof CachedDisruption.State.Present present
                ? Optional.of(present.stored().disruption())
                : Optional.empty();
    }

    /**
     * Forgets a missing volume only if the member is healthy without it, which shows that its data was moved. An etcd
     * that has started on the bare mount point may serve too, but a fresh health check detects that as a rollback.
     */
    private void rememberVolumes(LocalMember member) {
        Volumes volumes = Volumes.ofData(state.directory());
        volumes.remember(
                member.settings().storageDirectories(),
                () -> isLocalMemberHealthy(cluster.latestView())
                        && isLocalMemberHealthy(
                                cluster.health().refreshOrUnknown().cluster()));
    }

    private static boolean isLocalMemberHealthy(ClusterView view) {
        return view.localMember().filter(view::isHealthy).isPresent();
    }

    private PreflightReport runPreflight() {
        return state.operationStore().withoutExpectedFindings(host.preflight().check(cluster.latestView()));
    }

    /** Returns the data directory. Returns empty if its location is uncertain, to avoid moving the wrong directory. */
    private Optional<DataDirectory> dataDirectory() {
        return config.member()
                .filter(member -> member.settings().dataDirectory().certain())
                .map(member ->
                        new DataDirectory(member.settings().dataDirectory().value(), member.walDirectory()));
    }

    /** Omits an address that this host no longer has, because another host may be using it. */
    private List<URI> listenUrls() {
        AgentConfig current = configTracker.current();
        List<URI> urls = current.member()
                .map(member -> member.listenUrls(current.endpoint()))
                .orElse(List.of(current.endpoint()));
        return urls.stream().filter(platform.network()::isLocal).toList();
    }

    private OptionalLong freeDiskSpace() {
        return DiskSpaceReports.measure(
                config.member().map(member -> member.settings().dataDirectory().value()));
    }

    /** Returns the quota of the running etcd, falling back to the configured quota. */
    private OptionalLong quota() {
        OptionalLong runningQuota = nodeMonitor.currentQuota();
        if (runningQuota.isPresent()) {
            return runningQuota;
        }
        return platform.discover(config.unit())
                .member()
                .map(LocalMember::quotaBytes)
                .orElse(OptionalLong.empty());
    }

    private ClusterView recheckRollbacks(ClusterView view, Optional<UnitState> unit) {
        return rollbacks.recheck(
                unit.map(state -> rollbacks.recheckStartup(view, state)).orElse(view));
    }

    /** Switches to a restored cluster with a new ID once an operator has accepted the restore on any host. */
    private ClusterView switchToRestoredCluster(ClusterView view) {
        rollbacks
                .acceptedSuccessor(view)
                .map(list ->
                        PersistedMembers.of(list, view.localId(), host.time().now()))
                .ifPresent(members -> cluster.requestSwitch(Optional.of(members)));
        return view;
    }

    @Override
    public List<FollowUp> healthFollowUps() {
        return List.of(
                (view, unit, onDemand) -> onDemand ? recheckRollbacks(view, unit) : view,
                (view, unit, onDemand) -> switchToRestoredCluster(otherClusters.annotate(view)),
                (view, unit, onDemand) -> newConnections.apply(view, onDemand),
                (view, unit, onDemand) -> connectivity.annotate(view),
                (view, unit, onDemand) -> {
                    preflightMonitor.onHealthCheck(view, unit);
                    return view;
                });
    }

    @Override
    public void startMonitors() {
        otherClusters.start();
        connectivity.start();
        nodeMonitor.start();
        preflightMonitor.start();
        rollbacks.start(cluster.health()::latestFull, cluster.sharedState(), config.healthInterval());
    }

    @Override
    public void startWorkers() {
        diskSpace.start();
        backups.start();
    }

    @Override
    public void closeWorkers() {
        backups.close();
        diskSpace.close();
    }

    @Override
    public void closeMonitors() {
        rollbacks.close();
        preflightMonitor.close();
        nodeMonitor.close();
        connectivity.close();
        otherClusters.close();
    }
}
