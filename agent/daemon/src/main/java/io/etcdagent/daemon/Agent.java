package io.etcdagent.daemon;

import io.etcdagent.daemon.api.AgentApi;
import io.etcdagent.daemon.api.AgentRoutes;
import io.etcdagent.daemon.api.DataApi;
import io.etcdagent.daemon.api.HealthApi;
import io.etcdagent.daemon.api.LockApi;
import io.etcdagent.daemon.api.OperationsApi;
import io.etcdagent.daemon.api.RolloutsApi;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.checks.DiskSpaceReports;
import io.etcdagent.daemon.checks.NodeMonitor;
import io.etcdagent.daemon.cluster.ClusterProbe;
import io.etcdagent.daemon.cluster.ClusterProbe.BootstrapPeers;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthMonitor;
import io.etcdagent.daemon.cluster.HealthReporter;
import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.cluster.NewConnectionProbe;
import io.etcdagent.daemon.cluster.NodeIdentity;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.cluster.UnitHistory;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.coordination.SharedState;
import io.etcdagent.daemon.data.DataReader;
import io.etcdagent.daemon.diagnosis.Diagnostics;
import io.etcdagent.daemon.diagnosis.DiskReader;
import io.etcdagent.daemon.diagnosis.NextStartDiagnosis;
import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.SourcedValue;
import io.etcdagent.daemon.etcd.ClientTls;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.EtcdHttp;
import io.etcdagent.daemon.etcd.EtcdLogin;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.http.HttpServer;
import io.etcdagent.daemon.http.LoopbackListener;
import io.etcdagent.daemon.http.Router.Route;
import io.etcdagent.daemon.http.TlsListener;
import io.etcdagent.daemon.http.UnixListener;
import io.etcdagent.daemon.metrics.AgentMetrics;
import io.etcdagent.daemon.metrics.EventCounters;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.DisruptionUnlocker;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.OperationHistory;
import io.etcdagent.daemon.operation.OperationStore;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.Procedures;
import io.etcdagent.daemon.operation.maintenance.DefragmentProcedure;
import io.etcdagent.daemon.operation.maintenance.NospaceProcedure;
import io.etcdagent.daemon.operation.maintenance.StorageLimits;
import io.etcdagent.daemon.operation.replace.MemberData;
import io.etcdagent.daemon.operation.replace.RebuildProcedure;
import io.etcdagent.daemon.operation.replace.RecoverProcedure;
import io.etcdagent.daemon.operation.replace.RestoredData;
import io.etcdagent.daemon.operation.replace.RollbackAcceptance;
import io.etcdagent.daemon.preflight.HostPreflight;
import io.etcdagent.daemon.preflight.Preflight;
import io.etcdagent.daemon.preflight.PreflightMonitor;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.rollout.EndedRollouts;
import io.etcdagent.daemon.rollout.RolloutStore;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.storage.DataDirectory;
import io.etcdagent.daemon.storage.StateDirectory;
import io.etcdagent.daemon.supervision.StatusLine;
import io.etcdagent.daemon.supervision.SystemdNotifier;
import io.etcdagent.daemon.supervision.Watchdog;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.BootId;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.AgentsView.AgentView;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates the parts of the daemon and connects them. The constructor shows how everything fits together: each part
 * comes after those that it uses.
 */
final class Agent implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Agent.class);

    /** The timeout of one call to the cluster, including attempts at other members. */
    private static final Duration CALL = Duration.ofSeconds(5);

    private final AgentConfig config;
    private final Supplier<List<ConfigProblem>> problems;
    private final Platform platform;
    private final Time time;
    private final StateDirectory state;
    private final EtcdUnit unit;
    private final OperationStore journal;
    private final NodeIdentity identity;
    private final Threads threads;
    private final Optional<ClientTls> tls;
    private final EtcdClient etcd;
    private final RollbackDetector rollbacks;
    private final UnitHistory unitHistory;
    private final ClusterProbe probe;
    private final HealthMonitor health;
    private final OtherClusters otherClusters;
    private final NewConnectionProbe newConnections;
    private final NodeMonitor nodeMonitor;
    private final PreflightMonitor preflightMonitor;
    private final SharedState shared;
    private final AgentRegistry registry;
    private final DiskSpaceReports diskSpace;
    private final Operations operations;
    private final Rollouts rollouts;
    private final Backups backups;
    private final HealthApi healthApi;
    private final AgentMetrics metrics;
    private final List<Route> routes;
    private final Optional<TlsListener> tlsListener;
    private Optional<UnixListener> unixListener = Optional.empty();
    private Optional<LoopbackListener> metricsListener = Optional.empty();

    /** Empty without systemd. */
    private final Optional<Watchdog> watchdog;

    /**
     * Creates everything, and reads what earlier processes of the agent saved. Nothing runs before {@link #start}.
     *
     * @param problems problems with the configuration, which are logged once everything runs
     */
    Agent(AgentConfig config, Supplier<List<ConfigProblem>> problems, String version, Platform platform)
            throws IOException, UnitException {
        this.config = config;
        this.problems = problems;
        this.platform = platform;
        this.time = platform.time();
        LongSupplier nanoClock = time::nanos;

        // Only one agent at a time can have the state directory.
        state = StateDirectory.lock(config.stateDirectory());
        Path directory = state.path();
        unit = platform.unit(config, state);
        journal = platform.journal(state);
        identity = new NodeIdentity(hostName(), version, unit.name(), platform.unitKind(), unit.manualCommands());
        threads = new Threads();
        tls = config.tls().map(files -> new ClientTls(files, nanoClock));
        EventCounters counters = new EventCounters(nanoClock);
        etcd = new EtcdClient(config, threads, tls, this::cluster, nanoClock);

        // What monitors the unit, the members and this machine.
        MemberCache memberCache = new MemberCache(directory, time);
        rollbacks = new RollbackDetector(
                directory,
                unit,
                answering -> mismatch(Optional.of(answering)).isPresent(),
                etcd.connections(),
                config.keys().highWaterMarks(),
                identity.host(),
                time);
        unitHistory = new UnitHistory(directory, identity, memberCache, BootId::read, journal::lastOperation, time);
        Duration staleAfter = config.healthInterval().multipliedBy(3);
        probe = new ClusterProbe(
                etcd.connections(),
                config.endpoint(),
                memberCache,
                threads.askers,
                time,
                rollbacks::losses,
                bootstrapPeers());
        health = new HealthMonitor(
                probe, unit, unitHistory, new HealthReporter(identity, staleAfter), config.healthInterval(), time);
        otherClusters = new OtherClusters(
                etcd.connections(),
                bootstrapPeers().clientUrls(),
                this::cluster,
                members -> {
                    probe.moveTo(members);
                    health.refreshOrUnknown();
                },
                health::refreshOrUnknown,
                time);
        newConnections = new NewConnectionProbe(
                etcd.connections(),
                tls,
                config.member().flatMap(LocalMember::peerClientFiles).map(files -> new ClientTls(files, nanoClock)),
                threads.askers,
                time);
        nodeMonitor = new NodeMonitor(
                NodeMonitor.Sources.of(
                        config.endpoint(),
                        config.member(),
                        config.tls(),
                        config.remote().map(found -> found.certificates()).orElse(List.of())),
                new EtcdHttp(tls, nanoClock),
                this::cluster,
                () -> health.latest().unit().map(UnitState::mainPid).orElse(0L),
                config.thresholds(),
                platform.measuringPace(),
                time);

        // What the agents share in etcd, so that only one of them acts at a time.
        EtcdFailover cluster = etcd.throughOthers();
        RestartLock lock = new RestartLock(
                cluster, config.keys(), time, RestartLock.LEASE_TTL, CALL, counters.lockListenerFactory());
        DisruptionRecord record = new DisruptionRecord(cluster, config.keys(), CALL);
        shared = new SharedState(cluster, config.keys(), CALL, config.healthInterval(), time);
        String since = time.now().truncatedTo(ChronoUnit.SECONDS).toString();
        registry = new AgentRegistry(shared, config.keys(), CALL, () -> registration(version, since), time);
        diskSpace = new DiskSpaceReports(
                shared,
                config.keys(),
                this::freeDiskSpace,
                this::cluster,
                registry::lease,
                config.healthInterval(),
                time);

        // What stops and starts this node's member.
        Preflight hostPreflight = platform.preflight(config, HostPreflight.SANDBOXED);
        Supplier<PreflightReport> preflight = () -> hostPreflight.check(cluster());
        preflightMonitor =
                new PreflightMonitor(() -> journal.withoutExpectedFindings(preflight.get()), this::cluster, time);
        Diagnostics diagnostics = new Diagnostics(
                identity,
                unit,
                health::refreshOrUnknown,
                () -> platform.discover(config.unit()).member().or(config::member),
                journal::lastOperation,
                new DiskReader(LockTable.system(), nanoClock),
                rollbacks::marks);
        Dependencies dependencies = new Dependencies(
                unit,
                preflight,
                platform.between(config, state),
                BootId::read,
                health::refreshOrUnknown,
                lock,
                record,
                journal,
                etcd.connections(),
                config.endpoint(),
                this::configured,
                this::localNode,
                diagnostics::diagnose,
                config.verifyTime(),
                config.stepTime(),
                time);
        Supplier<Optional<LocalNode>> configuredNode =
                () -> LocalNode.fromConfiguration(configured(), cluster(), identity.host());
        MemberData memberData = new MemberData(dataDirectory(), directory, time);
        RestoredData restoredData =
                new RestoredData(config.member(), config.backups().directory(), platform.etcdPrograms());
        StorageLimits storage = new StorageLimits(this::quota, this::freeDiskSpace, diskSpace::reportedFreeBytes);
        Procedures procedures = new Procedures(
                dependencies,
                List.of(
                        new RecoverProcedure(
                                dependencies,
                                cluster,
                                memberData,
                                restoredData,
                                otherClusters,
                                configuredNode,
                                config.keys()),
                        new RebuildProcedure(
                                dependencies,
                                restoredData,
                                otherClusters,
                                configuredNode,
                                rollbacks::highWater,
                                config.keys()),
                        new DefragmentProcedure(dependencies, storage),
                        new NospaceProcedure(dependencies, cluster, storage, config.keys())));
        operations = new Operations(
                dependencies,
                procedures,
                new OperationHistory(directory.resolve("operations"), time),
                counters::trackOperation);
        rollouts = new Rollouts(
                new RolloutStore(cluster, shared, config.keys(), CALL),
                registry,
                operations,
                dependencies,
                new EndedRollouts(Optional.of(new AtomicFile(directory.resolve("ended-rollouts")))),
                platform.rolloutPatience());

        backups = new Backups(
                config.backups(),
                new BackupFiles(
                        config.backups().directory(),
                        identity.host(),
                        config.backups().retention(),
                        time),
                platform.backupSteps(config, state, time),
                etcd::named,
                this::cluster,
                this::localNode,
                cluster,
                shared,
                registry,
                config.keys(),
                time);

        // The agent's APIs, and what they serve.
        healthApi = new HealthApi(
                health,
                nodeMonitor,
                preflightMonitor,
                shared,
                staleAfter.plus(CALL),
                operations,
                rollouts,
                backups,
                otherClusters,
                dependencies.gates(),
                this::localNode,
                () -> NextStartDiagnosis.merge(diagnostics.get(), journal.withoutExpectedFindings(preflight.get())),
                this::remarks);
        metrics = new AgentMetrics(
                version,
                counters,
                health,
                healthApi::health,
                nodeMonitor,
                rollbacks,
                shared,
                operations,
                rollouts,
                backups);
        AgentApi api = new AgentApi(
                healthApi,
                new OperationsApi(operations, counters::recordRefusals, threads.askers),
                new RolloutsApi(rollouts, counters::recordRefusals),
                new LockApi(
                        lock,
                        record,
                        new DisruptionUnlocker(dependencies, operations),
                        registry,
                        cluster,
                        () -> cluster().members()),
                new DataApi(new DataReader(etcd.throughLocal(), etcd::named)),
                new RollbackAcceptance(dependencies, otherClusters, rollbacks, rollouts::abortActive)::accept,
                backups::view,
                backups::submit,
                metrics::render);
        routes = new AgentRoutes(api).routes();
        tlsListener = config.remote().map(found -> new TlsListener(found, routes, threads.inspectors, time));

        watchdog = watchdog();
    }

    /** This machine's name, for messages. Read from the kernel, because a DNS lookup can hang. */
    private static String hostName() {
        try {
            return Files.readString(Path.of("/proc/sys/kernel/hostname"), StandardCharsets.UTF_8)
                    .strip();
        } catch (IOException e) {
            return "localhost";
        }
    }

    private Optional<Watchdog> watchdog() throws IOException {
        SystemdNotifier.Environment systemd = platform.supervisor();
        Map<String, Supplier<Duration>> silences = Map.of(
                "health", () -> health.timeSinceProgress().minus(config.healthInterval()),
                "operation", operations::timeSinceProgress,
                "rollout", rollouts::timeSinceProgress,
                "registry", registry::timeSinceProgress);
        return systemd.socket()
                .map(socket -> new Watchdog(
                        new SystemdNotifier(socket, threads.eventLoop)::send,
                        systemd.watchdog(),
                        threads.eventLoop,
                        threads.workers,
                        platform.stallLimit(),
                        silences,
                        this::status,
                        time));
    }

    /** The line that systemctl status shows. */
    private String status() {
        if (!health.hasChecked()) {
            return "has just started and not checked etcd yet";
        }
        return StatusLine.of(
                healthApi.health(),
                operations.current(),
                operations.pendingWork().words());
    }

    // --- This node's member, according to etcd's settings and to the last answers ---

    private ClusterView cluster() {
        return health.latest().cluster();
    }

    /** Moves this agent to a restored cluster with a new ID, once an operator has accepted that on any host. */
    private ClusterView followRestore(ClusterView view) {
        rollbacks.acceptedSuccessor(view).ifPresent(probe::moveTo);
        return view;
    }

    /** This node's identity; empty until its member has answered once. */
    private Optional<LocalNode> localNode() {
        return LocalNode.fromRespondingMember(configured(), cluster(), identity.host());
    }

    /**
     * This node's member according to etcd's settings, with the ID that this agent remembers; empty if the settings are
     * not known.
     */
    private Optional<ConfiguredMember> configured() {
        return config.member()
                .map(known -> new ConfiguredMember(
                                known.settings().name().value(),
                                known.peerUrls(),
                                cluster().localId())
                        .withFallbackId(cluster().members()));
    }

    private BootstrapPeers bootstrapPeers() {
        return config.member()
                .map(known -> new BootstrapPeers(
                        known.settings().name().value(),
                        known.peerUrls(),
                        known.initialPeerUrls(),
                        known.guessPeerClientUrls(config.endpoint())))
                .orElse(BootstrapPeers.NONE);
    }

    /** The data directory; empty if it is not certain, because data is never moved on a guess. */
    private Optional<DataDirectory> dataDirectory() {
        return config.member()
                .flatMap(known -> Optional.of(known.settings().dataDirectory())
                        .filter(SourcedValue::certain)
                        .map(found -> new DataDirectory(found.value(), known.walDirectory())));
    }

    private OptionalLong freeDiskSpace() {
        return DiskSpaceReports.measure(
                config.member().map(member -> member.settings().dataDirectory().value()));
    }

    /** The quota of the running etcd, or else that in its settings as they are now. */
    private OptionalLong quota() {
        OptionalLong running = nodeMonitor.currentQuota();
        return running.isPresent()
                ? running
                : platform.discover(config.unit())
                        .member()
                        .map(LocalMember::quotaBytes)
                        .orElse(OptionalLong.empty());
    }

    /** Says in a sentence that the member at the local endpoint is not the one in etcd's settings; empty if it is. */
    private Optional<String> mismatch(Optional<Member> answering) {
        return config.member().flatMap(known -> answering.flatMap(known::describeNameMismatch));
    }

    /** The entry of this agent in the registry; empty while it does not know its member for certain. */
    private Optional<AgentView> registration(String version, String since) {
        return localNode()
                .filter(local -> configured()
                        .flatMap(member -> member.findMismatchedEntry(cluster()))
                        .isEmpty())
                .map(local -> new AgentView(local.member().hex(), local.memberName(), identity.host(), version, since));
    }

    /** The current problems on this node that no member's answer shows, each in a sentence that says what to do. */
    private List<String> remarks() {
        return Stream.of(
                        mismatch(cluster().localMember()),
                        tls.flatMap(ClientTls::error).map(fault -> "The TLS files cannot be used: " + fault + "."),
                        tlsListener.flatMap(TlsListener::error),
                        // An agent that cannot read the rollout takes no part in it, and operators must know that.
                        rollouts.formatError().map(why -> "This agent ignores the rollout: " + why + "."))
                .flatMap(Optional::stream)
                .toList();
    }

    // --- Start and end ---

    /** Starts everything; the control socket first, because an agent without it must not touch etcd. */
    void start() throws IOException, UnitException {
        unixListener = Optional.of(UnixListener.open(
                config.socket(),
                routes,
                HttpServer.Limits.local(),
                threads.eventLoop,
                threads.workers,
                threads.observers,
                threads.inspectors));
        // The socket answers already, so no client has to wait for the rest of this method.
        tlsListener.ifPresent(TlsListener::start);
        watchdog.ifPresent(Watchdog::start);
        metricsListener = config.metricsPort()
                .flatMap(address -> LoopbackListener.open(
                        address, AgentRoutes.metrics(metrics::render), threads.eventLoop, threads.workers));
        platform.initializeUnit(unit, journal, unitHistory);
        health.start(
                (view, onDemand) -> onDemand ? rollbacks.recheck(view) : view,
                (view, onDemand) -> followRestore(otherClusters.annotate(view)),
                newConnections);
        otherClusters.start();
        nodeMonitor.start();
        preflightMonitor.start();
        shared.start();
        rollbacks.startup(health::latestFull, shared, config.healthInterval());
        operations.start();
        registry.start();
        diskSpace.start();
        rollouts.start();
        backups.start();
        logProblems();
        log.info("ready on {}; manages {} at {}", config.socket(), unit.name(), config.endpoint());
    }

    private void logProblems() {
        problems.get().forEach(problem -> log.warn("{}", problem.describe()));
        tls.flatMap(ClientTls::error)
                .ifPresent(fault -> log.warn("{}. There is no TLS connection to etcd until that is fixed.", fault));
        config.login().flatMap(EtcdLogin::error).ifPresent(fault -> log.warn("{}", fault));
    }

    /** Whether an operation is running. If the agent exited now, its next process would have to finish it. */
    boolean isAtWork() {
        return operations.current().isPresent();
    }

    /**
     * Stops the agent, even if it was started only partly: first what answers requests, then the rest in the reverse
     * order of its start. Leaves etcd as it is.
     */
    @Override
    public void close() {
        log.info("shutting down; etcd is left as it is");
        watchdog.ifPresent(Watchdog::close);
        tlsListener.ifPresent(TlsListener::close);
        metricsListener.ifPresent(LoopbackListener::close);
        unixListener.ifPresent(UnixListener::close);
        rollouts.close();
        operations.close();
        // Closed after the operations, which may have to start etcd, because the disk of the backups can hang.
        backups.close();
        diskSpace.close();
        registry.close();
        rollbacks.close();
        shared.close();
        preflightMonitor.close();
        nodeMonitor.close();
        otherClusters.close();
        health.close();
        etcd.close();
        threads.close();
        try {
            state.close();
        } catch (IOException e) {
            log.warn("{}", e.getMessage());
        }
    }
}
