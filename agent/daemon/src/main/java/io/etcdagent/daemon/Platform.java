package io.etcdagent.daemon;

import io.etcdagent.daemon.api.watchdog.SystemdNotifier;
import io.etcdagent.daemon.api.watchdog.Watchdog;
import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.decision.nextstart.EtcdProcessInfo;
import io.etcdagent.daemon.decision.nextstart.HostPreflight;
import io.etcdagent.daemon.decision.nextstart.Preflight;
import io.etcdagent.daemon.etcd.client.Network;
import io.etcdagent.daemon.etcd.client.TlsFiles;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.files.ReadAccess;
import io.etcdagent.daemon.host.files.StateDirectory;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.HookType;
import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.SystemdHooks;
import io.etcdagent.daemon.host.systemd.SystemdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnprivilegedCheck;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.resources.NodeMonitor;
import io.etcdagent.daemon.operation.OperationStore;
import io.etcdagent.daemon.operation.rollout.ClusterKey;
import io.etcdagent.daemon.operation.rollout.Rollouts;
import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Creates the components that access the host. Tests override the methods to run without systemd and to shorten
 * timeouts.
 */
public class Platform {

    private static final UnitName RESCUE_TIMER = new UnitName("etcd-agent-rescue.timer");
    private static final Duration SYSTEMCTL_TIMEOUT = Duration.ofSeconds(10);

    /** Returns the environment file of the agent's service. */
    Path defaultsFile() {
        return Path.of("/etc/default/etcd-agent");
    }

    /** Returns the path of the cluster key, which authenticates rollouts that run a hook. */
    protected Path clusterKeyFile() {
        return ClusterKey.FILE;
    }

    /** Reads the configuration of the local member from its unit. */
    protected EtcdDiscovery.DiscoveryResult discover(UnitName unit) {
        return discovery().discover(unit);
    }

    /** Reads the command and settings of the unit's next start. Callers may execute the program in that command. */
    protected NextStart readNextStart(UnitName unit) throws UnitException {
        NextStart nextStart = discovery().readNextStart(unit);
        // The unit's user may have changed since etcd-agent-adapt ran, and that user may be able to replace the
        // program.
        if (nextStart.user().isPresent() && isRoot()) {
            throw new UnitException("the agent runs as root, but " + unit + " runs as "
                    + nextStart.user().get()
                    + ". Run '/usr/lib/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent'");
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
        if (!isRoot()) {
            return Optional.empty();
        }
        ServiceDefinition service = ServiceDefinition.read(new Systemctl(SYSTEMCTL_TIMEOUT), unit);
        List<Path> files = new ArrayList<>(List.of(defaultsFile()));
        if (exportsUnitFiles) {
            service.environmentFiles().forEach(entry -> files.add(Path.of(entry.path())));
        }
        return UnprivilegedCheck.run(service, System.getenv(), files);
    }

    /** Returns whether this process runs as root. Returns true if the user cannot be determined. */
    private static boolean isRoot() {
        try {
            return ReadAccess.effectiveUid() == 0;
        } catch (IOException e) {
            return true;
        }
    }

    private static EtcdDiscovery discovery() {
        return new EtcdDiscovery(new Systemctl(SYSTEMCTL_TIMEOUT), Path.of("/proc"), System.getenv());
    }

    /**
     * Creates the preflight check for etcd's next start.
     *
     * @param sandboxedPaths the directories that the sandbox may hide from this process
     */
    protected Preflight createPreflight(AgentConfig config, List<Path> sandboxedPaths) {
        return new HostPreflight(
                () -> readNextStart(config.unit()),
                config.stateDirectory(),
                config.tls().map(TlsFiles::ca),
                sandboxedPaths,
                processLauncher(),
                time());
    }

    EtcdUnit createUnit(AgentConfig config, StateDirectory stateDirectory) throws IOException, UnitException {
        return new SystemdUnit(config.unit(), RESCUE_TIMER);
    }

    /** Returns the kind of unit that runs etcd, as reported by the API. */
    String unitKind() {
        return "systemd";
    }

    /**
     * Called once at startup, before the first health check. The default implementation does nothing, because systemd
     * starts etcd at boot.
     */
    void initializeUnit(EtcdUnit unit, OperationStore operationStore) throws UnitException {}

    /** Creates the hooks that run while etcd is stopped. */
    Hooks createHooks(AgentConfig config, StateDirectory stateDirectory) throws UnitException {
        return new SystemdHooks(HookType.RESTART, config.unit());
    }

    /** Creates the hooks that run after each backup. */
    BackupHooks createBackupHooks(AgentConfig config, StateDirectory stateDirectory, Time time) throws UnitException {
        return new BackupHooks(HookType.BACKUP.directory(), new SystemdHooks(HookType.BACKUP, config.unit()), time);
    }

    /** Returns the directories that are searched for etcd's binaries. */
    protected List<Path> etcdSearchPath() {
        return Stream.of(System.getenv().getOrDefault("PATH", "/usr/bin").split(":", -1))
                .map(Path::of)
                .toList();
    }

    OperationStore createOperationStore(StateDirectory stateDirectory) {
        return OperationStore.of(stateDirectory.file(OperationStore.FILE_NAME));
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
