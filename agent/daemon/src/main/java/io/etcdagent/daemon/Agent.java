package io.etcdagent.daemon;

import io.etcdagent.daemon.api.AgentApi;
import io.etcdagent.daemon.api.AgentRoutes;
import io.etcdagent.daemon.api.DataApi;
import io.etcdagent.daemon.api.HealthApi;
import io.etcdagent.daemon.api.LockApi;
import io.etcdagent.daemon.api.OperationsApi;
import io.etcdagent.daemon.api.RolloutsApi;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.NodeIdentity;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.data.DataReader;
import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.PeerUrlChange;
import io.etcdagent.daemon.etcd.ClientTls;
import io.etcdagent.daemon.etcd.Credentials;
import io.etcdagent.daemon.etcd.EtcdLogin;
import io.etcdagent.daemon.etcd.GrpcConnections;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.TlsFiles;
import io.etcdagent.daemon.http.HttpServer;
import io.etcdagent.daemon.http.LoopbackListener;
import io.etcdagent.daemon.http.Router.Route;
import io.etcdagent.daemon.http.TlsListener;
import io.etcdagent.daemon.http.UnixListener;
import io.etcdagent.daemon.metrics.AgentMetrics;
import io.etcdagent.daemon.metrics.EventCounters;
import io.etcdagent.daemon.operation.replace.RollbackAcceptance;
import io.etcdagent.daemon.preflight.HostPreflight;
import io.etcdagent.daemon.storage.SandboxMounts;
import io.etcdagent.daemon.storage.StateDirectory;
import io.etcdagent.daemon.supervision.StatusLine;
import io.etcdagent.daemon.supervision.SystemdNotifier;
import io.etcdagent.daemon.supervision.Watchdog;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.BootId;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.OperationKind;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The daemon: an {@link AgentCore} on a real host, with {@link HostServices}, the API listeners and the systemd watchdog. */
final class Agent implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Agent.class);

    private final AgentConfig config;
    private final Supplier<List<ConfigProblem>> configProblems;
    private final ConfigTracker configTracker;
    private final Platform platform;
    private final StateDirectory stateDirectory;
    private final LocalState state;
    private final ThreadPools threads;
    private final Optional<ClientTls> tls;
    private final LocalHost host;
    private final ClusterServices cluster;
    private final AgentCore core;
    private final SelfRestart selfRestart;
    private final HealthApi healthApi;
    private final AgentMetrics metrics;
    private final List<Route> routes;

    /** Empty unless the agent runs under systemd. */
    private final Optional<Watchdog> watchdog;

    // Set by start(), and read by request threads and the shutdown hook.
    private volatile @Nullable TlsListener tlsListener;
    private volatile @Nullable UnixListener unixListener;
    private volatile @Nullable LoopbackListener metricsListener;

    /**
     * Creates all components and loads the saved state. Nothing runs until {@link #start} is called.
     *
     * @param configProblems the configuration problems to log after startup
     * @param configLoader repeats the discovery of etcd's settings
     */
    Agent(
            AgentConfig config,
            Supplier<List<ConfigProblem>> configProblems,
            Supplier<ConfigReport> configLoader,
            String version,
            Platform platform)
            throws IOException, UnitException {
        this.config = config;
        this.configProblems = configProblems;
        this.platform = platform;
        Time time = platform.time();
        configTracker = new ConfigTracker(config, configLoader, time);

        // Locks the directory, so that a second agent fails here.
        stateDirectory = StateDirectory.lock(config.stateDirectory());
        EtcdUnit unit = platform.createUnit(config, stateDirectory);
        state = LocalState.load(stateDirectory.path(), platform.createOperationStore(stateDirectory), time);
        threads = new ThreadPools();
        tls = config.tls().map(files -> new ClientTls(files, time::nanos));
        Credentials credentials = new Credentials(
                config.login(),
                config.tls().flatMap(TlsFiles::cert),
                config.keys().prefix());
        host = new LocalHost(
                new NodeIdentity(readHostName(), version, unit.name(), platform.unitKind(), unit.manualCommands()),
                unit,
                platform.createHooks(config, stateDirectory),
                platform.createPreflight(config, HostPreflight.SANDBOXED_DIRECTORIES),
                BootId::read,
                new GrpcConnections(threads.eventLoop, threads.socketType, threads.probeExecutor, tls, credentials),
                threads.probeExecutor,
                time);

        CoreConfig coreConfig = CoreConfig.from(configTracker, platform.rolloutGateTimeout());
        EventCounters counters = new EventCounters(time::nanos);
        RollbackDetector rollbacks = new RollbackDetector(
                state.directory(),
                unit,
                member -> describeMismatch(member).isPresent(),
                host.connections(),
                config.keys().highWaterMarks(),
                host.identity().host(),
                time);
        cluster = new ClusterServices(coreConfig, host, state, rollbacks::losses, counters);
        HostServices services = new HostServices(
                configTracker,
                platform,
                host,
                state,
                cluster,
                rollbacks,
                tls,
                platform.createBackupHooks(config, stateDirectory, time));
        core = new AgentCore(coreConfig, host, state, cluster, services.newDataAccess(), counters, services);

        selfRestart = createSelfRestart();
        cluster.health().setUnitListener(this::followSettings);

        healthApi = new HealthApi(
                cluster.health(),
                services.nodeMonitor(),
                services.preflightMonitor(),
                cluster.sharedState(),
                coreConfig.maxObservationAge().plus(CoreConfig.CALL_TIMEOUT),
                core.operations(),
                core.rollouts(),
                services.backups(),
                services.otherClusters(),
                core.gates(),
                cluster::localNode,
                services::diagnose,
                this::localProblems);
        metrics = new AgentMetrics(
                version,
                counters,
                cluster.health(),
                healthApi::health,
                services.nodeMonitor(),
                rollbacks,
                cluster.sharedState(),
                core.operations(),
                core.rollouts(),
                services.backups());
        routes = new AgentRoutes(createApi(services, rollbacks, counters)).routes();

        watchdog = createWatchdog();
    }

    /** Reads the host name from the kernel, because a DNS lookup can hang. */
    private static String readHostName() {
        try {
            return Files.readString(Path.of("/proc/sys/kernel/hostname"), StandardCharsets.UTF_8)
                    .strip();
        } catch (IOException e) {
            return "localhost";
        }
    }

    private AgentApi createApi(HostServices services, RollbackDetector rollbacks, EventCounters counters) {
        return new AgentApi(
                healthApi,
                new OperationsApi(
                        core.operations(), this::restartIfOutdated, counters::recordRefusals, threads.probeExecutor),
                new RolloutsApi(core.rollouts(), counters::recordRefusals),
                new LockApi(
                        cluster.lock(),
                        cluster.disruptionRecord(),
                        core.unlocker(),
                        cluster.registry(),
                        cluster.coordinationClient(),
                        () -> cluster.latestView().members()),
                new DataApi(new DataReader(cluster.newDataClient(), cluster::connection)),
                new RollbackAcceptance(
                        core.localEtcd(),
                        core.observer(),
                        host.connections(),
                        host.time(),
                        services.otherClusters(),
                        rollbacks,
                        core.rollouts()::abortActive)::accept,
                services.backups()::view,
                services.backups()::submit,
                metrics::render);
    }

    private SelfRestart createSelfRestart() throws IOException {
        boolean supervised = platform.notifyEnvironment().socket().isPresent();
        Optional<SandboxMounts> dataMounts = config.member()
                .map(member ->
                        SandboxMounts.capture(member.settings().dataDirectory().value()));
        return new SelfRestart(
                configTracker,
                () -> dataMounts.isPresent() && dataMounts.get().wasReplaced(),
                () -> supervised && !isOperationRunning());
    }

    private void followSettings(UnitState unit, boolean onDemand) {
        updateConfig(unit, onDemand);
        if (unit.mainPid() != 0) {
            selfRestart.checkConnectionSettings();
        }
    }

    private void updateConfig(UnitState unit, boolean onDemand) {
        ClusterView view = cluster.latestView();
        configTracker.update(
                unit.mainPid(), view.localId().flatMap(view::status).isPresent(), onDemand);
    }

    /** Returns the reason if the agent has to restart before it can run the operation, and initiates that restart. */
    private Optional<String> restartIfOutdated(OperationKind kind) {
        try {
            updateConfig(host.unit().state(), true);
        } catch (UnitException e) {
            // The gates of the operation report this.
            log.debug("Cannot read the state of {}: {}", host.unit().name(), e.getMessage());
        }
        return selfRestart.checkBefore(kind);
    }

    /** Blocks until the agent must exit so that systemd restarts it, and returns the reason as a sentence. */
    String awaitRestartRequest() throws InterruptedException {
        return selfRestart.await();
    }

    private Optional<Watchdog> createWatchdog() throws IOException {
        SystemdNotifier.Environment systemd = platform.notifyEnvironment();
        Map<String, Supplier<Duration>> timeSinceProgress = Map.of(
                "health", () -> cluster.health().timeSinceProgress().minus(config.healthInterval()),
                "operation", core.operations()::timeSinceProgress,
                "rollout", core.rollouts()::timeSinceProgress,
                "registry", cluster.registry()::timeSinceProgress);
        return systemd.socket()
                .map(socket -> new Watchdog(
                        new SystemdNotifier(socket, threads.eventLoop)::send,
                        systemd.watchdog(),
                        threads.eventLoop,
                        threads.workerExecutor,
                        platform.stallTimeout(),
                        timeSinceProgress,
                        this::statusLine,
                        host.time()));
    }

    /** Returns the line shown by {@code systemctl status}. */
    private String statusLine() {
        if (!cluster.health().hasChecked()) {
            return "starting, waiting for the first health check";
        }
        return StatusLine.of(
                healthApi.health(),
                core.operations().current(),
                core.operations().pendingWork().message());
    }

    /** Returns a message if the member at the local endpoint is not the one in etcd's configuration. */
    private Optional<String> describeMismatch(Member respondingMember) {
        return configTracker.current().member().flatMap(member -> member.describeNameMismatch(respondingMember));
    }

    /** Returns the problems of this agent that a health check of the members does not reveal. */
    private List<String> localProblems() {
        Stream<String> problems = Stream.of(
                        cluster.latestView().localMember().flatMap(member -> describeMismatch(member)),
                        tls.flatMap(ClientTls::error).map(error -> "Cannot load the TLS files: " + error + "."),
                        Optional.ofNullable(tlsListener).flatMap(TlsListener::error),
                        core.rollouts()
                                .formatError()
                                .map(error -> "This agent cannot take part in the rollout: " + error + "."))
                .flatMap(Optional::stream);
        Stream<String> peerUrlProblem =
                findOutdatedPeerUrl().stream().flatMap(change -> Stream.of(change.describe(), PeerUrlChange.REMEDY));
        return Stream.concat(problems, peerUrlProblem).toList();
    }

    /**
     * Returns the change if etcd already runs with peer URLs that the member list lacks. Such a member looks healthy
     * because it still dials its peers. However, it cannot receive a snapshot or reach a second member in the same state.
     */
    private Optional<PeerUrlChange> findOutdatedPeerUrl() {
        ClusterView view = cluster.latestView();
        Member member = view.localMember().orElse(null);
        LocalMember configured = configTracker.current().member().orElse(null);
        if (member == null
                || configured == null
                || view.status(member.id()).isEmpty()
                || view.isListStale()
                || describeMismatch(member).isPresent()) {
            return Optional.empty();
        }
        return PeerUrlChange.find(member, configured.settings()).filter(change -> !change.isPossibleAlias());
    }

    /**
     * Starts the agent. The control socket is opened first, because an agent that cannot be controlled must not stop or
     * start etcd.
     */
    void start() throws IOException, UnitException {
        tlsListener = config.tlsListener()
                .map(settings -> new TlsListener(settings, routes, threads.streamExecutor, host.time()))
                .orElse(null);
        unixListener = UnixListener.open(
                config.socket(),
                routes,
                HttpServer.Limits.local(),
                threads.eventLoop,
                threads.workerExecutor,
                threads.observerExecutor,
                threads.streamExecutor);
        if (tlsListener != null) {
            tlsListener.start();
        }
        // The control socket already serves requests, so readiness can be reported before the remaining steps.
        watchdog.ifPresent(Watchdog::start);
        metricsListener = config.metricsAddress()
                .flatMap(address -> LoopbackListener.open(
                        address, AgentRoutes.metrics(metrics::render), threads.eventLoop, threads.workerExecutor))
                .orElse(null);
        platform.initializeUnit(host.unit(), state.operationStore(), cluster.unitHistory());
        core.start();
        logConfigProblems();
        log.info(
                "Listening on {}, managing {} at {}",
                config.socket(),
                host.unit().name(),
                config.endpoint());
    }

    private void logConfigProblems() {
        configProblems.get().forEach(problem -> log.warn("{}", problem.describe()));
        tls.flatMap(ClientTls::error).ifPresent(error -> log.warn("Cannot connect to etcd over TLS: {}", error));
        config.login().flatMap(EtcdLogin::error).ifPresent(error -> log.warn("{}", error));
    }

    /** Returns whether an operation is running, which the next agent process would have to resume after an exit. */
    private boolean isOperationRunning() {
        return core.operations().current().isPresent();
    }

    /** Stops the agent, even after a partial start. The listeners are closed first. Does not stop etcd. */
    @Override
    public void close() {
        log.info("Shutting down without stopping etcd");
        watchdog.ifPresent(Watchdog::close);
        if (tlsListener != null) {
            tlsListener.close();
        }
        if (metricsListener != null) {
            metricsListener.close();
        }
        if (unixListener != null) {
            unixListener.close();
        }
        core.close();
        host.connections().close();
        threads.close();
        try {
            stateDirectory.close();
        } catch (IOException e) {
            log.warn("{}", e.getMessage());
        }
    }
}
