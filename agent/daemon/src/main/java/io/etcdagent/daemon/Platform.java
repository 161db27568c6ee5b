package io.etcdagent.daemon;

import io.etcdagent.daemon.backup.BackupSteps;
import io.etcdagent.daemon.checks.NodeMonitor;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.discovery.EtcdDiscovery;
import io.etcdagent.daemon.etcd.TlsFiles;
import io.etcdagent.daemon.operation.Journal;
import io.etcdagent.daemon.preflight.HostPreflight;
import io.etcdagent.daemon.preflight.Preflight;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.daemon.storage.StateDirectory;
import io.etcdagent.daemon.supervision.SystemdNotifier;
import io.etcdagent.daemon.supervision.Watchdog;
import io.etcdagent.daemon.time.SystemTime;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.BetweenSteps;
import io.etcdagent.daemon.unit.ChildProcessUnit;
import io.etcdagent.daemon.unit.DirectBetweenSteps;
import io.etcdagent.daemon.unit.EnvironmentFile;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.JoinSettings;
import io.etcdagent.daemon.unit.SystemdBetweenSteps;
import io.etcdagent.daemon.unit.SystemdUnit;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** The parts of the agent that access this machine, and the durations that tests shorten. */
class Platform {

    private static final UnitName RESCUE_TIMER = new UnitName("etcd-agent-rescue.timer");
    private static final Duration SYSTEMD_ANSWERS_WITHIN = Duration.ofSeconds(10);

    /** Where the agent's service takes its settings from. */
    Path defaultsFile() {
        return Path.of("/etc/default/etcd-agent");
    }

    /** Finds out how the local member is configured. */
    EtcdDiscovery.Result discover(AgentConfig.UnitChoice unit, Path stateDirectory) {
        return unit.child()
                .map(child -> discovery().ofChild(child.resolve("etcd"), child.resolve("etcd.env"), stateDirectory))
                .orElseGet(() -> discovery().ofUnit(unit.systemd()));
    }

    private static EtcdDiscovery discovery() {
        return new EtcdDiscovery(new Systemctl(SYSTEMD_ANSWERS_WITHIN), Path.of("/proc"));
    }

    /**
     * The check of etcd's next start.
     *
     * @param sandboxed the directories that this process may be unable to see
     */
    Preflight preflight(AgentConfig config, List<Path> sandboxed) {
        Path state = config.stateDirectory();
        Optional<Path> ca = config.tls().map(TlsFiles::ca);
        Optional<Path> child = config.unit().child();
        return child.isPresent()
                ? new HostPreflight(
                        () -> discovery()
                                .nextStartOfChild(
                                        child.get().resolve("etcd").toAbsolutePath(),
                                        child.get().resolve("etcd.env"),
                                        state),
                        ChildProcessUnit.joinFile(state),
                        state,
                        ca,
                        List.of(),
                        time())
                : new HostPreflight(
                        () -> discovery().nextStartOfUnit(config.unit().systemd()),
                        JoinSettings.FILE,
                        state,
                        ca,
                        sandboxed,
                        time());
    }

    /** What runs etcd here. */
    EtcdUnit unit(AgentConfig config, StateDirectory state) throws IOException, UnitException {
        UnitName systemd = config.unit().systemd();
        Optional<Path> child = config.unit().child();
        return child.isPresent()
                ? new ChildProcessUnit(
                        child.get().resolve("etcd"),
                        EnvironmentFile.read(child.get().resolve("etcd.env")),
                        state.path(),
                        child.get().resolve("etcd.log"))
                : new SystemdUnit(
                        systemd,
                        RESCUE_TIMER,
                        new JoinSettings(
                                JoinSettings.FILE, () -> discovery().joinObstacle(systemd, JoinSettings.FILE)));
    }

    /** The operator's own steps between stop and start. */
    BetweenSteps between(AgentConfig config, StateDirectory state) throws UnitException {
        Optional<Path> child = config.unit().child();
        return child.isPresent()
                ? new DirectBetweenSteps(child.get().resolve("between.d"), state.path())
                : new SystemdBetweenSteps("between", config.unit().systemd());
    }

    /** The operator's executables that copy backups to another place. */
    BackupSteps backupSteps(AgentConfig config, StateDirectory state, Time time) throws UnitException {
        Optional<Path> child = config.unit().child();
        if (child.isEmpty()) {
            return new BackupSteps(
                    SystemdBetweenSteps.directory("backup"),
                    new SystemdBetweenSteps("backup", config.unit().systemd()),
                    time);
        }
        Path directory = child.get().resolve("backup.d");
        // In a separate directory, so that the two kinds of steps do not interfere.
        return new BackupSteps(
                directory, new DirectBetweenSteps(directory, state.path().resolve("backup-steps")), time);
    }

    /**
     * The directories that may contain etcd's programs: that of the etcd that the agent runs itself, and those in PATH.
     */
    List<Path> etcdPrograms(AgentConfig config) {
        List<Path> places = new ArrayList<>();
        config.unit().child().ifPresent(child -> {
            try {
                places.add(child.resolve("etcd").toRealPath().resolveSibling("."));
            } catch (IOException missing) {
                // Reported when the agent starts etcd.
            }
        });
        for (String place : System.getenv().getOrDefault("PATH", "/usr/bin").split(":", -1)) {
            places.add(Path.of(place));
        }
        return places;
    }

    /** The journal of this node's operations. */
    Journal journal(StateDirectory state) {
        return Journal.in(state.file(Journal.FILE_NAME));
    }

    /** How systemd expects this process to report to it. */
    SystemdNotifier.Environment supervisor() throws IOException {
        return SystemdNotifier.Environment.of(
                System.getenv(), ProcessHandle.current().pid());
    }

    /** How long a thread of this agent may make no progress before it counts as stuck. */
    Duration stallLimit() {
        return Watchdog.STALL_LIMIT;
    }

    /** Clocks, threads and waits. */
    Time time() {
        return new SystemTime();
    }

    /** The interval between two measurements of this node. */
    Duration measuringPace() {
        return NodeMonitor.INTERVAL;
    }

    /** How long a member waits for a closed gate when its turn in a rollout has come. */
    Duration rolloutPatience() {
        return Rollouts.PATIENCE;
    }
}
