package io.etcdagent.daemon;

import io.etcdagent.daemon.api.AgentRoutes;
import io.etcdagent.daemon.api.http.HttpServer;
import io.etcdagent.daemon.api.http.MetricsListener;
import io.etcdagent.daemon.api.http.Router.Route;
import io.etcdagent.daemon.api.http.TlsListener;
import io.etcdagent.daemon.api.http.UnixListener;
import io.etcdagent.daemon.api.watchdog.StatusLine;
import io.etcdagent.daemon.api.watchdog.SystemdNotifier;
import io.etcdagent.daemon.api.watchdog.Watchdog;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.host.files.StateDirectory;
import io.etcdagent.daemon.host.systemd.BootId;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.RequiredUnitsCheck;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The daemon: {@link Agent} on a real host, with the API listeners and the systemd watchdog. */
final class Daemon implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(Daemon.class);

    private final AgentConfig config;
    private final Supplier<List<ConfigProblem>> configProblems;

    private final Platform platform;
    private final StateDirectory stateDirectory;
    private final ThreadPools threads;
    private final ClientTls tls;
    private final Agent.Host host;
    private final Time time;
    private final Agent agent;
    private final List<Route> routes;

    /** The reporter to systemd's watchdog, or empty unless the agent runs under systemd. */
    private final Optional<Watchdog> watchdog;

    // Set by start(), and read by request threads and the shutdown hook.
    private volatile @Nullable TlsListener tlsListener;
    private volatile @Nullable UnixListener unixListener;
    private volatile @Nullable MetricsListener metricsListener;

    /**
     * Creates all components and loads the saved state. Nothing runs until {@link #start} is called.
     *
     * @param configProblems the configuration problems to log after startup
     * @param configLoader repeats the discovery of etcd's settings
     */
    Daemon(
            AgentConfig config,
            Supplier<List<ConfigProblem>> configProblems,
            Supplier<ConfigReport> configLoader,
            String version,
            Platform platform)
            throws IOException, UnitException {
        this.config = config;
        this.configProblems = configProblems;
        this.platform = platform;
        time = platform.time();

        // Lock the directory first, so that a second agent fails to start.
        stateDirectory = StateDirectory.lock(config.stateDirectory());
        EtcdUnit unit = platform.createUnit(config, stateDirectory);
        threads = new ThreadPools();
        ConfigTracker configTracker = new ConfigTracker(config, configLoader, time);
        tls = new ClientTls(configTracker::tlsInUse, time::nanos);
        NodeIdentity identity = new NodeIdentity(
                NodeIdentity.readHostName(), version, unit.name(), platform.unitKind(config), unit.spelling());
        host = new Agent.Host(
                identity,
                identity::isHostRenamed,
                unit,
                platform.createRebootCheck(),
                platform.createBackupHooks(config, stateDirectory, time),
                new RequiredUnitsCheck(
                        platform.createPreflight(config, tls::files, platform.sandboxedDirectories()), unit),
                BootId.read(),
                platform.createOperationStore(stateDirectory),
                threads.connect(config, tls, () -> configTracker.current().endpoint()),
                tls,
                threads.probeExecutor,
                platform.notifyEnvironment().socket().isPresent(),
                () -> Optional.ofNullable(tlsListener).flatMap(TlsListener::error));
        agent = new Agent(configTracker, platform, host, time);
        routes = new AgentRoutes(agent.api()).routes();

        watchdog = createWatchdog();
    }

    /** Blocks until the agent must exit so that systemd restarts it, and returns the reason as a sentence. */
    String awaitRestartRequest() throws InterruptedException {
        return agent.selfRestart().await();
    }

    private Optional<Watchdog> createWatchdog() throws IOException {
        SystemdNotifier.Environment systemd = platform.notifyEnvironment();
        Map<String, Supplier<Duration>> timeSinceProgress = Map.of(
                "health", () -> agent.cluster().health().timeSinceProgress().minus(config.healthInterval()),
                "operation", agent.operations()::timeSinceProgress,
                "rollout", agent.rollouts()::timeSinceProgress,
                "registry", agent.registry()::timeSinceProgress);
        return systemd.socket()
                .map(socket -> new Watchdog(
                        new SystemdNotifier(socket, threads.eventLoop)::send,
                        systemd.watchdog(),
                        threads.eventLoop,
                        threads.workerExecutor,
                        platform.stallTimeout(),
                        timeSinceProgress,
                        this::statusLine,
                        time));
    }

    /** Returns the line shown by {@code systemctl status}. */
    private String statusLine() {
        if (!agent.cluster().health().hasChecked()) {
            return "starting, waiting for the first health check";
        }
        return StatusLine.of(
                agent.api().health().health(),
                agent.operations().current(),
                agent.operations().pendingWork().message());
    }

    /**
     * Starts the agent. The control socket is opened first, because the agent must not stop or start etcd unless
     * operators can control it.
     */
    void start() throws IOException, UnitException {
        tlsListener = config.tlsListener()
                .map(settings -> new TlsListener(settings, routes, threads.streamExecutor, time))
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
                .flatMap(address -> MetricsListener.open(
                        address,
                        new AgentRoutes(agent.api()).unauthenticated(),
                        threads.eventLoop,
                        threads.workerExecutor))
                .orElse(null);
        platform.initializeUnit(host.unit(), host.operationStore());
        agent.start();
        logConfigProblems();
        log.info(
                "Listening on {}, managing {} at {}",
                config.socket(),
                host.unit().name(),
                config.endpoint());
    }

    private void logConfigProblems() {
        configProblems.get().forEach(problem -> log.warn("{}", problem.describe()));
        tls.error().ifPresent(error -> log.warn("Cannot connect to etcd over TLS: {}", error));
        config.login().flatMap(EtcdLogin::error).ifPresent(error -> log.warn("{}", error));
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
        agent.close();
        host.connections().close();
        threads.close();
        try {
            stateDirectory.close();
        } catch (IOException e) {
            log.warn("{}", e.getMessage());
        }
    }
}
