package io.etcdagent.daemon;

import io.etcdagent.daemon.api.watchdog.SystemdNotifier;
import io.etcdagent.daemon.api.watchdog.Watchdog;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.cluster.assessment.CachedWalReader;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.Setting;
import io.etcdagent.daemon.config.SettingValues;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.health.resources.NodeMonitor;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.files.StateDirectory;
import io.etcdagent.daemon.host.kubelet.EtcdProcesses;
import io.etcdagent.daemon.host.kubelet.StaticPod;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.DefinitionCache;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.PendingReboot;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.RebootCheck;
import io.etcdagent.daemon.host.systemd.SystemdHooks;
import io.etcdagent.daemon.host.systemd.SystemdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnprivilegedCheck;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.EtcdProcessInfo;
import io.etcdagent.daemon.operation.preflight.HostPreflight;
import io.etcdagent.daemon.operation.preflight.Preflight;
import io.etcdagent.daemon.operation.state.FileOperationStore;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.datadir.files.CurrentUser;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.systemd.Busctl;
import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Creates the components that access the host. Tests override the methods to run without systemd and to shorten
 * timeouts.
 */
public class Platform {

    private static final UnitName RESCUE_TIMER = new UnitName("etcd-agent-rescue.timer");
    private static final Path PROC = Path.of("/proc");
    private static final Path POD_LOGS = Path.of("/var/log/pods");
    private static final Path ADAPTED_DROP_IN = Path.of("/etc/systemd/system/etcd-agent.service.d/10-etcd.conf");
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(5);

    private final Busctl systemd = new Busctl();
    private final DefinitionCache definitions = new DefinitionCache(systemd, Path.of("/"));

    private final CachedWalReader walReader = new CachedWalReader(LockTable.system(), () -> time().nanos());

    /** Returns the environment file of the agent's service. */
    Path defaultsFile() {
        return Path.of("/etc/default/etcd-agent");
    }

    /** Returns what etcd-agent-adapt has set for the service. A check that is run by hand does not inherit that. */
    SettingValues adaptedSettings() throws IOException {
        String unit = Setting.UNIT.variable();
        boolean staticPod = Files.isReadable(ADAPTED_DROP_IN)
                && Files.readAllLines(ADAPTED_DROP_IN).contains("Environment=" + unit + "=none");
        return SettingValues.of(Map.of())
                .overriddenBy(staticPod ? Map.of(unit, "none") : Map.of(), ADAPTED_DROP_IN.toString());
    }

    /** Reads the configuration of the local member from its unit. */
    protected EtcdDiscovery.DiscoveryResult discover(Deployment deployment) {
        return discovery(definitions).discover(deployment);
    }

    /** Reads the command and settings of the unit's next start. Callers may execute the program in that command. */
    protected NextStart readNextStart(Deployment deployment) throws UnitException {
        // No file reveals a 'systemctl set-environment'.
        NextStart nextStart = discovery(unit -> definitions.read(
                        unit, known -> known.managerEnvironment().equals(systemd.readManagerEnvironment(unit))))
                .readNextStart(deployment);
        // The unit's user may have changed since etcd-agent-adapt ran, and that user may be able to replace the
        // program.
        if (nextStart.user().isPresent() && CurrentUser.isRoot()) {
            throw new UnitException("the agent runs as root, but " + nextStart.unit() + " runs as "
                    + nextStart.user().get()
                    + ". Run '/usr/libexec/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent'");
        }
        return nextStart;
    }

    /**
     * Reruns the current command as etcd's user if this process runs as root and etcd runs as another user. Otherwise,
     * returns empty.
     *
     * @param exportsUnitFiles whether to pass the unit's environment files to the command, even if only root can read
     *     them
     */
    Optional<Command.Result> rerunAsEtcdUser(UnitName unit, boolean exportsUnitFiles)
            throws IOException, SystemdException {
        if (!CurrentUser.isRoot()) {
            return Optional.empty();
        }
        ServiceDefinition service = definitions.read(unit);
        List<Path> files = new ArrayList<>(List.of(defaultsFile()));
        if (exportsUnitFiles) {
            service.environmentFiles().forEach(entry -> files.add(Path.of(entry.path())));
        }
        return UnprivilegedCheck.run(service, System.getenv(), files);
    }

    private static EtcdDiscovery discovery(ServiceDefinition.Reader reader) {
        return new EtcdDiscovery(reader, PROC, System.getenv());
    }

    /** Returns the directories that the agent's unit hides from it. */
    protected List<Path> sandboxedDirectories() {
        return HostPreflight.SANDBOXED_DIRECTORIES;
    }

    /**
     * Creates the preflight check for etcd's next start.
     *
     * @param tls returns the agent's own TLS files
     * @param sandboxedPaths the directories that the sandbox may hide from this process
     */
    protected Preflight createPreflight(
            AgentConfig config, Supplier<Optional<TlsFiles>> tls, List<Path> sandboxedPaths) {
        return new HostPreflight(
                () -> readNextStart(config.deployment()),
                config.stateDirectory(),
                () -> tls.get().map(TlsFiles::ca),
                sandboxedPaths,
                processLauncher(),
                walReader,
                time());
    }

    /** Returns the reader that the preflight and the diagnosis share, so that a large WAL is read only once. */
    CachedWalReader walReader() {
        return walReader;
    }

    EtcdUnit createUnit(AgentConfig config, StateDirectory stateDirectory) throws IOException, UnitException {
        return config.deployment()
                .unit()
                .<EtcdUnit>map(unit -> new SystemdUnit(unit, RESCUE_TIMER, definitions))
                .orElseGet(() -> new StaticPod(
                        KubeadmSpelling.MANIFEST, POD_LOGS, new EtcdProcesses(PROC), spelling(config), time()));
    }

    /** Returns how steps are spelled on this host. The unit has the same spelling. */
    static Spelling spelling(AgentConfig config) {
        return config.deployment()
                .unit()
                .<Spelling>map(unit -> new UnitSpelling(unit.value()))
                .orElseGet(() -> new KubeadmSpelling(NodeIdentity.readHostName()));
    }

    /** Tries what the agent needs to do: to control etcd's unit, and to read its own keys. */
    List<ConfigProblem> checkAccess(AgentConfig config) {
        List<ConfigProblem> problems = new ArrayList<>();
        try {
            if (config.deployment().unit().isPresent()) {
                new Systemctl().checkPermission(config.deployment().unit().get());
            }
        } catch (SystemdException e) {
            problems.add(ConfigProblem.blocking(
                    "The agent cannot stop or start etcd: " + e.getMessage(),
                    "Run '" + Systemctl.HELPER_REPAIR_COMMAND + "'"));
        }
        checkConnection(config).ifPresent(problems::add);
        return problems;
    }

    /** Returns why the agent cannot read its keys. Only a rejection is blocking, because etcd may just be down. */
    final Optional<ConfigProblem> checkConnection(AgentConfig config) {
        if (config.tls().flatMap(ConfigReport::checkTlsFiles).isPresent()) {
            // The check of the files reports that.
            return Optional.empty();
        }
        try (ThreadPools threads = new ThreadPools();
                EtcdConnections connections =
                        threads.connect(config, new ClientTls(config::tls, time()::nanos), config::endpoint)) {
            connections.get(config.endpoint()).get(config.keys().disruption(), CONNECT_TIMEOUT);
            return Optional.empty();
        } catch (EtcdException e) {
            String message = "Cannot read the agent's keys from " + config.endpoint() + ": " + e.getMessage();
            if (e.tlsFailure().isPresent()) {
                return Optional.of(ConfigProblem.blocking(
                        message, "Check ETCD_AGENT_CACERT, ETCD_AGENT_CERT and ETCD_AGENT_KEY in " + defaultsFile()));
            }
            return Optional.of(
                    e.kind() == EtcdException.Kind.PERMISSION_DENIED
                            ? ConfigProblem.blocking(message)
                            : ConfigProblem.warning(
                                    message, "If etcd is serving, check ETCD_AGENT_ENDPOINT in " + defaultsFile()));
        }
    }

    /** Returns the kind of unit that runs etcd, as reported by the API. */
    String unitKind(AgentConfig config) {
        return config.deployment().unit().isPresent() ? "systemd" : "none";
    }

    /**
     * Prepares etcd's unit, once, before the first health check. The default implementation does nothing, because
     * systemd starts etcd at boot.
     */
    void initializeUnit(EtcdUnit unit, OperationStore operationStore) throws UnitException {}

    RebootCheck createRebootCheck() {
        return new PendingReboot(Path.of("/"));
    }

    /** Creates the hooks that run after each backup. */
    BackupHooks createBackupHooks(AgentConfig config, StateDirectory stateDirectory, Time time) throws UnitException {
        return new BackupHooks(SystemdHooks.DIRECTORY, new SystemdHooks(), time);
    }

    EtcdTool etcdTool(Deployment deployment) {
        return new EtcdTool(etcdSearchPath(deployment), processLauncher());
    }

    /** Returns the directories that are searched for etcd's tools. A host command's directory comes first. */
    protected List<Path> etcdSearchPath(Deployment deployment) {
        return Stream.concat(
                        deployment.hostCommand().stream()
                                .limit(1)
                                .map(program ->
                                        Path.of(program).resolveSibling(".").normalize()),
                        Stream.of(System.getenv()
                                        .getOrDefault("PATH", "/usr/bin")
                                        .split(":", -1))
                                .map(Path::of))
                .toList();
    }

    OperationStore createOperationStore(StateDirectory stateDirectory) {
        return new FileOperationStore(new AtomicFile(stateDirectory.path().resolve(OperationStore.FILE_NAME)));
    }

    /** Returns the sd_notify(3) settings that systemd passed to this process. */
    SystemdNotifier.Environment notifyEnvironment() throws IOException {
        return SystemdNotifier.Environment.of(
                System.getenv(), ProcessHandle.current().pid());
    }

    /** Returns how long a thread may make no progress before the watchdog considers it stalled. */
    Duration stallTimeout() {
        return Watchdog.STALL_TIMEOUT;
    }

    protected EtcdProcessInfo readProcess(long pid) throws IOException {
        return EtcdProcessInfo.read(pid, time());
    }

    protected ProcessLauncher processLauncher() {
        return new ProcessLauncher();
    }

    protected Network network() {
        return new Network();
    }

    protected Time time() {
        return new SystemTime();
    }

    Duration nodeCheckInterval() {
        return NodeMonitor.INTERVAL;
    }

    /** Returns how long a rollout waits for a failed gate to pass. */
    Duration rolloutGateTimeout() {
        return Rollouts.DEFAULT_GATE_TIMEOUT;
    }
}
