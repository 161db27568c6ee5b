package io.etcdagent.daemon;

import static io.etcdagent.daemon.cluster.monitor.ClusterAccess.CALL_TIMEOUT;

import io.etcdagent.daemon.api.AgentApi;
import io.etcdagent.daemon.api.DataApi;
import io.etcdagent.daemon.api.HealthApi;
import io.etcdagent.daemon.api.LockApi;
import io.etcdagent.daemon.api.OperationsApi;
import io.etcdagent.daemon.api.RolloutsApi;
import io.etcdagent.daemon.api.UploadsApi;
import io.etcdagent.daemon.api.http.TlsListener;
import io.etcdagent.daemon.api.metrics.AgentMetrics;
import io.etcdagent.daemon.api.metrics.EventCounters;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.assessment.DataInspector;
import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.assessment.StoredMembers;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.history.DivergenceDetector;
import io.etcdagent.daemon.cluster.history.RecentEvents;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.monitor.HealthMonitor;
import io.etcdagent.daemon.cluster.network.ConnectionProbe;
import io.etcdagent.daemon.cluster.network.LinkProbe;
import io.etcdagent.daemon.cluster.network.OwnAddresses;
import io.etcdagent.daemon.cluster.network.PeerDialer;
import io.etcdagent.daemon.cluster.network.PeerStreams;
import io.etcdagent.daemon.cluster.probe.AddressProbe;
import io.etcdagent.daemon.cluster.probe.ClusterProbe;
import io.etcdagent.daemon.cluster.probe.MemberCache;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.rollback.RollbackDetector;
import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.config.KeySpace;
import io.etcdagent.daemon.config.SelfRestart;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.health.AgentProblems;
import io.etcdagent.daemon.health.Differences;
import io.etcdagent.daemon.health.HealthPipeline;
import io.etcdagent.daemon.health.HealthReports;
import io.etcdagent.daemon.health.LocalChecks;
import io.etcdagent.daemon.health.WarningExchange;
import io.etcdagent.daemon.health.diagnosis.ChangeTracker;
import io.etcdagent.daemon.health.diagnosis.DiagnosisMonitor;
import io.etcdagent.daemon.health.diagnosis.DiskReader;
import io.etcdagent.daemon.health.diagnosis.EvidenceCollector;
import io.etcdagent.daemon.health.diagnosis.EvidenceMonitor;
import io.etcdagent.daemon.health.diagnosis.FindingExchange;
import io.etcdagent.daemon.health.diagnosis.HostAssessor;
import io.etcdagent.daemon.health.report.IncidentHistory;
import io.etcdagent.daemon.health.report.Verdicts;
import io.etcdagent.daemon.health.resources.NodeMonitor;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.RebootCheck;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.DataReader;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.RebuildParticipant;
import io.etcdagent.daemon.operation.engine.DependentServices;
import io.etcdagent.daemon.operation.engine.DisruptionUnlocker;
import io.etcdagent.daemon.operation.engine.OperationHistory;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.daemon.operation.preflight.PendingRestartCheck;
import io.etcdagent.daemon.operation.preflight.Preflight;
import io.etcdagent.daemon.operation.preflight.PreflightMonitor;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.SetupChecks;
import io.etcdagent.daemon.operation.preflight.WalCheck;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.recover.MemberData;
import io.etcdagent.daemon.recover.PeerCheck;
import io.etcdagent.daemon.recover.ReplacementServices;
import io.etcdagent.daemon.recover.StagingEtcd;
import io.etcdagent.daemon.restart.UpgradeCheck;
import io.etcdagent.daemon.restart.guard.Guard;
import io.etcdagent.daemon.restore.RestoreServices;
import io.etcdagent.daemon.restore.RestoredData;
import io.etcdagent.daemon.restore.RollbackAcceptance;
import io.etcdagent.daemon.restore.Uploads;
import io.etcdagent.daemon.rollout.EndedRollouts;
import io.etcdagent.daemon.rollout.PreflightSurvey;
import io.etcdagent.daemon.rollout.RolloutHistory;
import io.etcdagent.daemon.rollout.RolloutStore;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.daemon.space.DiskSpaceReports;
import io.etcdagent.daemon.space.StorageLimits;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.protocol.AgentView;
import java.net.URI;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ExecutorService;
import java.util.function.Supplier;

/**
 * The composition root: creates the agent's components in the order in which a decision flows through them, and starts
 * and closes them. {@link Daemon} and the simulation both use this class, so the simulation tests the wiring, the
 * timeouts, and the order of startup and shutdown that are shipped.
 */
public final class Agent implements AutoCloseable {

    /**
     * What the agent needs of its process, in addition to the {@link Platform}. The simulation replaces all of it.
     *
     * @param probeExecutor runs the parallel requests of a health check
     * @param supervised whether systemd restarts the agent after it exits
     * @param listenerError returns the TLS listener's error, if any, for the health report
     */
    public record Host(
            NodeIdentity identity,
            EtcdUnit unit,
            RebootCheck rebootCheck,
            BackupHooks backupHooks,

            Preflight preflight,
            BootIdSource bootIdSource,
            OperationStore operationStore,
            EtcdConnections connections,
            Optional<ClientTls> tls,
            ExecutorService probeExecutor,
            boolean supervised,
            Supplier<Optional<String>> listenerError) {}

    private final ConfigTracker configTracker;
    private final AgentConfig config;
    private final Platform platform;
    private final Host host;
    private final String hostName;
    private final EtcdConnections connections;
    private final Keys keys;
    private final Time time;
    private final EventCounters counters;

    // Observation
    private final RollbackDetector rollbacks;
    private final ClusterAccess cluster;
    private final LocalIdentity identity;
    private final AgentRegistry registry;
    private final OtherClusterDetector otherClusters;

    private final DivergenceDetector divergence;
    private final IncidentHistory incidents;
    private final NodeMonitor nodeMonitor;
    private final DiskSpaceReports diskSpace;

    // Decisions
    private final PendingRestartCheck pendingRestart;
    private final WalCheck walCheck;
    private final PreflightMonitor preflightMonitor;
    private final EvidenceMonitor evidence;
    private final ReplacementServices replacement;
    private final RestoreServices restore;
    private final HostAssessor assessor;
    private final DiagnosisMonitor diagnoses;

    // Operations
    private final Backups backups;
    private final OperationServices services;
    private final Operations operations;
    private final FindingExchange findings;
    private final Guard guard;
    private final Rollouts rollouts;

    // API
    private final LocalChecks localChecks;
    private final WarningExchange warnings;
    private final HealthPipeline healthPipeline;
    private final SelfRestart selfRestart;
    private final AgentApi api;

    /** Creates all components and loads their saved state. Nothing runs until {@link #start} is called. */
    public Agent(ConfigTracker configTracker, Platform platform, Host host, Time time) {
        this.configTracker = configTracker;
        this.config = configTracker.current();
        this.platform = platform;
        this.host = host;
        this.hostName = host.identity().host();
        this.connections = host.connections();
        this.keys = config.keys();
        this.time = time;
        counters = new EventCounters(time::nanos);

        identity = new LocalIdentity(this::settings, this::latestView, hostName);
        rollbacks = new RollbackDetector(
                config.stateDirectory(),
                host.unit(),
                identity::configuredMember,
                connections,
                keys.highWaterMarks(),
                hostName,
                time);
        cluster = newClusterAccess();
        registry = newRegistry();
        otherClusters = new OtherClusterDetector(
                connections,
                settings().map(member -> member.guessPeerClientUrls(endpoint())).orElse(List.of()),
                cluster::latestView,
                cluster::switchTo,
                members -> cluster.preview(members, rollbacks::publishedLosses),
                time);
        divergence = new DivergenceDetector(connections, config.stateDirectory(), time);
        incidents = newIncidentHistory();
        nodeMonitor = newNodeMonitor();
        diskSpace = new DiskSpaceReports(
                cluster.sharedState(),
                keys,
                freeDiskSpace(),
                cluster::latestView,
                registry::lease,
                config.healthInterval(),
                time);

        pendingRestart = new PendingRestartCheck(
                host.unit(), this::readNextStart, platform::readProcess, config.stateDirectory(), time);
        walCheck = new WalCheck(this::settings, time);
        preflightMonitor = new PreflightMonitor(
                this::rememberVolumes,
                () -> runPreflight(latestView()),
                () -> pendingRestart.check(cluster.health().runningUnit()),
                walCheck,
                new SetupChecks(host.unit(), identity, platform.network().newHttpClient(host.tls(), time::nanos)),
                identity,
                host.identity().spelling(),
                cluster::latestView,
                time);
        evidence = new EvidenceMonitor(
                new ChangeTracker(this::readNextStart, pendingRestart, config.stateDirectory(), time),
                host.unit(),
                identity,
                time);
        backups = newBackups();
        replacement = newReplacementServices();
        restore = newRestoreServices();
        assessor = newAssessor();
        diagnoses = new DiagnosisMonitor(assessor, cluster, time);

        services = newOperationServices();
        operations = newOperations();
        findings = new FindingExchange(cluster.sharedState(), keys, registry, time);
        guard = new Guard(services, cluster.health(), operations, time);
        rollouts = newRollouts();

        // Exiting during an operation would force the next agent process to resume it.
        selfRestart = new SelfRestart(
                configTracker,
                host.unit(),
                cluster::latestView,
                () -> host.supervised() && operations.current().isEmpty());
        cluster.health().setUnitListener(selfRestart::onUnitState);
        localChecks = new LocalChecks(
                nodeMonitor, preflightMonitor, backups, guard, host.identity().spelling());
        warnings = new WarningExchange(time);
        HealthReports reports = newHealthReports();
        healthPipeline = newHealthPipeline(reports);
        api = newApi(reports);
    }

    // ---- lifecycle ----

    public void start() {
        divergence.start();
        evidence.start();
        cluster.health().start(healthPipeline);
        cluster.sharedState().start();
        otherClusters.start();

        nodeMonitor.start();
        preflightMonitor.start();
        diagnoses.start();
        rollbacks.start(cluster.health()::latestFull, cluster.sharedState(), config.healthInterval());
        operations.start();
        registry.start();
        rollouts.start();

        // These write to etcd under the registry's lease.
        diskSpace.start();
        findings.start();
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
        findings.close();
        diagnoses.close();
        diskSpace.close();
        registry.close();
        rollbacks.close();
        preflightMonitor.close();
        nodeMonitor.close();

        otherClusters.close();
        cluster.sharedState().close();
        cluster.health().close();
        evidence.close();
        divergence.close();
    }

    // ---- observation ----

    private ClusterAccess newClusterAccess() {
        ClusterProbe probe = new ClusterProbe(
                connections,
                this::endpoint,
                this::settings,
                new AddressProbe(
                        platform.network(),
                        platform.network().newHttpClient(host.tls(), time::nanos),
                        host.probeExecutor()),
                new MemberCache(config.stateDirectory(), time),
                host.probeExecutor(),
                time,
                rollbacks::lossesIn,
                new StoredMembers());
        HealthMonitor health = new HealthMonitor(probe, host.unit(), config.healthInterval(), time);
        return new ClusterAccess(probe, health, connections, this::endpoint, keys, config.healthInterval(), time);
    }

    /** Returns the age at which a health observation is considered stale. */
    private Duration maxObservationAge() {
        return config.healthInterval().multipliedBy(3);
    }

    private IncidentHistory newIncidentHistory() {
        IncidentHistory history = new IncidentHistory(
                config.stateDirectory().resolve("incidents.json"),
                host.identity(),
                host.unit(),
                host.bootIdSource(),
                config.healthInterval(),
                time);
        SharedState shared = cluster.sharedState();
        shared.addPollTask(() -> history.onDisruption(shared.disruption().state()));
        return history;
    }

    private AgentRegistry newRegistry() {
        String startedAt = time.now().truncatedTo(ChronoUnit.SECONDS).toString();
        Supplier<Optional<AgentView>> registration = () -> identity.confirmedNode()
                .map(node -> new AgentView(
                        node.member().hex(),
                        node.memberName(),
                        hostName,
                        host.identity().agentVersion(),
                        startedAt,
                        Differences.localSettings(settings(), host.unit().isGuarded(), config.backups()),
                        warnings.published()));
        return new AgentRegistry(cluster.sharedState(), keys, CALL_TIMEOUT, registration, time);
    }

    private NodeMonitor newNodeMonitor() {
        return new NodeMonitor(
                () -> NodeMonitor.Sources.of(
                        endpoint(),
                        settings(),
                        config.tls(),
                        config.tlsListener()
                                .map(TlsListener.Settings::certificates)
                                .orElse(List.of())),
                platform.network().newHttpClient(host.tls(), time::nanos),
                cluster::latestView,
                () -> cluster.health().latest().unit().map(UnitState::mainPid).orElse(0L),
                host.unit(),
                config.thresholds(),
                platform.nodeCheckInterval(),
                time);
    }

    // ---- decisions ----

    private PreflightReport runPreflight(ClusterView view) {
        return host.operationStore()
                .withoutExpectedFindings(host.preflight().check(view))
                .with(walCheck.findKnown(view));
    }

    /**
     * Records the volumes that hold etcd's data. A missing volume is forgotten only if the member is healthy without
     * it, which shows that its data was moved. An etcd that has started on the bare mount point may serve too, but a
     * fresh health check detects that as a rollback. So may one whose volume was detached under it, but the WAL that has
     * reappeared there is not its own.
     */
    private void rememberVolumes() {
        settings()
                .ifPresent(member -> Volumes.ofData(config.stateDirectory())
                        .remember(
                                member.settings().storageDirectories(),
                                () -> cluster.isLocalMemberHealthy()
                                        && preflightMonitor.checkWal().isEmpty()));
    }

    private HostAssessor newAssessor() {
        EvidenceCollector collector = new EvidenceCollector(
                host.identity(),
                host.unit(),
                this::discoverSettings,
                host.operationStore()::lastOperation,
                new DiskReader(platform.walReader(), time::nanos));
        return new HostAssessor(
                collector,
                cluster,
                otherClusters,
                replacement.inspector(),
                this::runPreflight,
                preflightMonitor::latestReport,
                restore.restoredData()::bestSource,
                this::settings);
    }

    // ---- operations ----

    private Backups newBackups() {
        return new Backups(
                config.backups(),
                new BackupFiles(
                        config.backups().directory(),
                        Volumes.ofBackups(config.stateDirectory()),
                        hostName,
                        config.backups().retention(),
                        platform.processLauncher(),
                        time),
                host.backupHooks(),
                cluster::connection,
                cluster::latestView,
                identity::node,
                cluster.coordinationClient(),
                cluster.sharedState(),
                hostName,
                keys,
                time);
    }

    private ReplacementServices newReplacementServices() {
        // An uncertain location could make the agent move the wrong directory.
        Optional<DataDirectory> data = config.member()
                .filter(member -> member.settings().dataDirectory().certain())
                .map(member ->
                        new DataDirectory(member.settings().dataDirectory().value(), member.walDirectory()));
        return new ReplacementServices(
                new MemberData(data),
                new StagingEtcd(this::readNextStart, config.member(), platform.processLauncher()),
                new RebuildParticipant(data),
                config.credentials(),
                new DataInspector(this::settings, connections, keys, rollbacks::highWaterMark),
                new PeerCheck(this::discoverSettings, platform.network(), time),
                host.preflight(),
                otherClusters,
                rollbacks,
                backups::latest,
                cluster::disruptionRecordOf);
    }

    private RestoreServices newRestoreServices() {
        // The listeners open before the start, so this is the last moment at which every copy is a leftover.
        Uploads uploads = new Uploads(config.stateDirectory(), time);
        uploads.deleteAll();
        return new RestoreServices(
                replacement,
                new RestoredData(
                        config.member(),
                        config.stateDirectory(),
                        config.backups().directory(),
                        platform.etcdSearchPath(config.deployment()),
                        platform.processLauncher()),
                uploads);
    }

    private OperationServices newOperationServices() {
        LocalEtcd localEtcd = new LocalEtcd(
                host.unit(),
                connections,
                this::endpoint,
                this::listenUrls,
                urls -> EtcdctlCommand.asAgent(urls, config.tls(), config.login()),
                () -> host.preflight().check(cluster.checkedView()).with(walCheck.findKnown(latestView())),
                preflightMonitor::checkWal,
                pendingRestart::check,
                identity::configuredMember,
                identity::node,
                cluster::latestView,
                hostName);
        ClusterObserver observer = cluster.health()::refreshOrUnknown;
        EtcdFailover etcd = cluster.coordinationClient();
        Coordination coordination = new Coordination(
                new RestartLock(etcd, keys, time, RestartLock.LEASE_TTL, CALL_TIMEOUT, counters.lockListenerFactory()),
                new DisruptionRecord(etcd, keys, CALL_TIMEOUT),
                host.operationStore());
        return new OperationServices(
                localEtcd,
                observer,
                assessor,
                diagnoses,
                connections,
                etcd,
                keys,
                coordination,
                new MemberLifecycle(
                        localEtcd,
                        observer,
                        assessor,
                        connections,
                        new PeerStreams.Measured(platform.network().tcp(), nodeMonitor::readInactivePeers, time),
                        coordination,
                        config.verifyTimeout(),
                        time),
                new GateCheck(localEtcd, observer, assessor, coordination));
    }

    private Operations newOperations() {
        StorageLimits storage = new StorageLimits(
                this::quota, freeDiskSpace(), diskSpace::reportedFreeBytes, nodeMonitor::isSendingSnapshot);
        return new Operations(
                services,
                new OperationCatalog(
                        services,
                        new UpgradeCheck(this::readNextStart, () -> settings().map(LocalMember::settings), time),
                        host.rebootCheck(),
                        replacement,
                        restore,
                        storage)::specOf,
                host.bootIdSource(),
                new DependentServices(
                        host.unit(), config.stateDirectory().resolve("dependents.json"), config.verifyTimeout(), time),
                new OperationHistory(config.stateDirectory().resolve("operations"), Optional.of(incidents), time),
                counters::trackOperation,
                time);
    }

    private Rollouts newRollouts() {
        return new Rollouts(
                new RolloutStore(services.etcd(), cluster.sharedState(), keys, CALL_TIMEOUT, time),
                registry,
                operations,
                services,
                time,
                new EndedRollouts(
                        Optional.of(new AtomicFile(config.stateDirectory().resolve("ended-rollouts")))),
                new RolloutHistory(config.stateDirectory().resolve("rollouts.json")),
                new PreflightSurvey(cluster.sharedState(), keys, CALL_TIMEOUT, registry, preflightMonitor, time),
                platform.rolloutGateTimeout());
    }

    // ---- API ----

    private AgentApi newApi(HealthReports reports) {
        AgentMetrics metrics = new AgentMetrics(
                host.identity().agentVersion(),
                counters,
                cluster.health(),
                reports::of,
                nodeMonitor,
                cluster.sharedState(),
                operations,
                rollouts,
                backups);
        Coordination coordination = services.coordination();
        DisruptionUnlocker unlocker = new DisruptionUnlocker(
                services.localEtcd(),
                services.observer(),
                coordination.record(),
                services.lifecycle().starter(),
                operations);
        HealthApi health = new HealthApi(reports, registry, services, time);
        DataReader.LocalDatabase database = new DataReader.LocalDatabase(
                () -> settings()
                        .map(member -> MemberFiles.databaseFile(
                                member.settings().dataDirectory().value())),
                health);
        return new AgentApi(
                health,
                new OperationsApi(operations, selfRestart::checkBefore),
                new RolloutsApi(rollouts, counters::recordRefusals),
                new LockApi(
                        coordination.lock(),
                        coordination.record(),
                        unlocker,
                        cluster.coordinationClient(),
                        () -> cluster.latestView().members()),
                new DataApi(new DataReader(cluster.newDataClient(), cluster::connection, database, time::nanos)),
                new RollbackAcceptance(
                        services.localEtcd(),
                        services.observer(),
                        connections,
                        time,
                        otherClusters,
                        rollbacks,
                        rollouts::abortActive)::accept,
                guard::decide,
                backups::view,
                backups::submit,
                new UploadsApi(restore.uploads(), selfRestart::checkBefore),
                metrics::render);
    }

    private HealthPipeline newHealthPipeline(HealthReports reports) {
        PeerDialer dialer = new PeerDialer(this::settings, platform.network(), time);
        return new HealthPipeline(
                cluster,
                rollbacks,
                otherClusters,
                divergence,
                new ConnectionProbe(
                        connections, host.tls(), dialer, platform.network().tcp(), host.probeExecutor(), time),
                new OwnAddresses(this::settings, connections, dialer, platform.network(), time),
                new LinkProbe(platform.network().newHttpClient(host.tls(), time::nanos), host.probeExecutor(), time),
                new RecentEvents(host.unit()),
                reports,
                nodeMonitor,
                preflightMonitor,
                evidence,
                diagnoses,
                findings,
                operations,
                guard);
    }

    private HealthReports newHealthReports() {
        InvalidValueScanner invalidValues = new InvalidValueScanner(
                cluster.coordinationClient(), cluster.sharedState(), keys, KeySpace.sections(keys, time), CALL_TIMEOUT);
        cluster.sharedState().addPollTask(invalidValues::checkChanges);
        return new HealthReports(
                cluster,
                diagnoses,
                localChecks,
                new Differences(registry, cluster.sharedState(), keys),
                warnings,
                new AgentProblems(identity, host.tls(), host.listenerError(), invalidValues, rollbacks),
                otherClusters,
                operations,
                rollouts,
                incidents,
                new Verdicts(host.identity(), maxObservationAge()),
                host.identity().spelling(),
                maxObservationAge().plus(CALL_TIMEOUT));
    }

    // ---- etcd's settings, which can change while the agent runs ----

    private Optional<LocalMember> settings() {
        return configTracker.current().member();
    }

    /** Reads etcd's settings anew from systemd, because those of the next start apply as soon as etcd is down. */
    private Optional<LocalMember> discoverSettings() {
        return platform.discover(config.deployment()).member().or(config::member);
    }

    private URI endpoint() {
        return configTracker.current().endpoint();
    }

    private NextStart readNextStart() throws UnitException {
        return platform.readNextStart(config.deployment());
    }

    /** Returns etcd's listen URLs, except at addresses that this host no longer has, which another may be using. */
    private List<URI> listenUrls() {
        AgentConfig current = configTracker.current();
        List<URI> urls = current.member()
                .map(member -> member.listenUrls(current.endpoint()))
                .orElse(List.of(current.endpoint()));
        return urls.stream().filter(platform.network()::isLocal).toList();
    }

    private Supplier<OptionalLong> freeDiskSpace() {
        return DiskSpaceReports.meter(
                () -> settings().map(member -> member.settings().dataDirectory().value()));
    }

    /** Returns the quota of the running etcd, falling back to the configured quota. */
    private Quota quota() {
        Quota runningQuota = nodeMonitor.currentQuota();
        if (runningQuota.isKnown()) {
            return runningQuota;
        }
        return platform.discover(config.deployment())
                .member()
                .map(LocalMember::quota)
                .orElse(Quota.UNKNOWN);
    }

    // ---- for the daemon and the simulation ----

    private ClusterView latestView() {
        return cluster.latestView();
    }

    public AgentApi api() {
        return api;
    }

    public ClusterAccess cluster() {
        return cluster;
    }

    public LocalIdentity identity() {
        return identity;
    }

    public AgentRegistry registry() {
        return registry;
    }

    public HostAssessor assessor() {
        return assessor;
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
