package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.EtcdOutput;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.settings.UnsupportedArch;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.DataDirectory.PinnedStaging;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.preflight.HostPreflight.NextStartReader;
import io.etcdagent.daemon.recover.RecoverGates.JoinSupport;
import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.LineTail;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/**
 * Runs a short-lived etcd that joins the cluster as the new local member and writes its data to the staging directory.
 * etcd ignores all {@code initial-*} settings once it has a WAL (embed/etcd.go), so the unit can then start on that
 * data with its settings unchanged, whether they come from flags, variables or a config file.
 *
 * <p>The process is a child of the agent, and systemd kills it with the agent. The process receives only the settings
 * that it needs to replicate from its peers. It serves no clients, because its only client listener is a socket in the
 * staging directory. A restore uses it too, to prove that etcd can run the staged data.
 *
 * @param member the settings that the agent has loaded, or empty if they are unavailable
 */
public record StagingEtcd(NextStartReader reader, Optional<LocalMember> member, ProcessLauncher launcher) {

    private static final Duration KILL_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration VERSION_TIMEOUT = Duration.ofSeconds(10);
    private static final int MAX_LOG_LINES = 200;

    /**
     * The settings that are copied from etcd's unit. They are passed as environment variables, because etcd ignores
     * unknown variables but rejects unknown flags.
     */
    private static final List<String> COPIED_SETTINGS = List.of(
            "name",
            "listen-peer-urls",
            "initial-advertise-peer-urls",
            "heartbeat-interval",
            "election-timeout",
            "max-learners",
            "experimental-max-learners",
            "cipher-suites",
            "tls-min-version",
            "tls-max-version",
            "peer-cert-allowed-cn",
            "peer-cert-allowed-hostname",
            "feature-gates");

    private static final List<String> COPIED_BOOLEAN_SETTINGS = List.of(
            "peer-client-cert-auth",
            "peer-auto-tls",
            "experimental-set-member-localaddr",
            "peer-skip-client-san-verification",
            "experimental-peer-skip-client-san-verification");

    private static final List<String> PEER_FILES = List.of(
            "peer-cert-file",
            "peer-key-file",
            "peer-client-cert-file",
            "peer-client-key-file",
            "peer-trusted-ca-file",
            "peer-crl-file");

    /** Checks whether the agent can run the unit's etcd with the unit's peer settings. Changes nothing. */
    public JoinSupport check() {
        try {
            return check(reader.read());
        } catch (UnitException e) {
            return new JoinSupport.Unknown(String.valueOf(e.getMessage()));
        }
    }

    private JoinSupport check(NextStart nextStart) {
        if (!nextStart.command().isEtcd()) {
            return new JoinSupport.Wrapped(nextStart.unit() + " runs etcd through "
                    + nextStart.command().program());
        }
        if (!nextStart.isComplete()) {
            List<ConfigProblem> problems =
                    nextStart.errors().isEmpty() ? nextStart.unreadableFiles() : nextStart.errors();
            ConfigProblem problem = problems.get(0);
            return new JoinSupport.Unknown(
                    problem.message() + (problem.remedy() == null ? "" : ". " + problem.remedy()));
        }
        if (!Files.isExecutable(nextStart.program())) {
            return new JoinSupport.Unsupported(nextStart.program() + " is missing or not executable");
        }
        Optional<String> blocker = launcher.blocker(nextStart.program());
        if (blocker.isPresent()) {
            return new JoinSupport.Untrusted(blocker.get());
        }
        Optional<String> foreignData =
                nextStart.usesHostCommand() ? findOtherOwner(nextStart.settings()) : Optional.empty();
        if (foreignData.isPresent()) {
            return new JoinSupport.Unsupported(foreignData.get());
        }
        for (String name : PEER_FILES) {
            Optional<Path> file = nextStart.settings().path(name).map(SourcedValue::value);
            if (file.isPresent() && !Files.isReadable(file.get())) {
                return new JoinSupport.Unsupported(file.get() + " is not readable from the agent's sandbox");
            }
        }
        return member.isPresent() && identity(member.get().settings()).equals(identity(nextStart.settings()))
                ? new JoinSupport.Supported(nextStart.program(), nextStart.usesHostCommand())
                : new JoinSupport.SettingsChanged();
    }

    /** Returns an error if another user owns etcd's data: a container of that user could not read the staged data. */
    private static Optional<String> findOtherOwner(EtcdSettings settings) {
        Path directory = settings.dataDirectory().value();
        Path path = Files.exists(directory.resolve("member")) ? directory.resolve("member") : directory;
        String user = System.getProperty("user.name");
        try {
            return Optional.of(Files.getOwner(path).getName())
                    .filter(owner -> !owner.equals(user))
                    .map(owner -> path + " belongs to " + owner
                            + ", who could not read the new data. If the container runs as " + user
                            + ", make that user its owner");
        } catch (IOException e) {
            // The gate of the data directory reports this.
            return Optional.empty();
        }
    }

    /** Returns the settings that determine which member the data belongs to and where the unit expects the data. */
    private static List<Object> identity(EtcdSettings settings) {
        return List.of(
                settings.name().value(),
                settings.urls("initial-advertise-peer-urls").value(),
                settings.dataDirectory().value(),
                settings.walDirectory().value());
    }

    /** Returns the version of the unit's etcd, or empty if the agent cannot run it. */
    public Optional<EtcdVersion> version() {
        try {
            NextStart nextStart = reader.read();
            if (!(check(nextStart) instanceof JoinSupport.Supported supported)) {
                return Optional.empty();
            }
            Command command = new Command(
                    List.of(supported.program().toString(), "--version"),
                    VERSION_TIMEOUT,
                    Optional.of(UnsupportedArch.variables(nextStart)),
                    Optional.empty());
            return EtcdOutput.findVersion(launcher.run(command).stdout());
        } catch (IOException | UnitException ignored) {
            // The preflight runs the same program, and reports the error.
            return Optional.empty();
        }
    }

    /** Returns the quota of the unit's next start. */
    public Quota unitQuota() {
        try {
            NextStart nextStart = reader.read();
            return nextStart.isComplete() ? LocalMember.quota(nextStart.settings()) : Quota.UNKNOWN;
        } catch (UnitException ignored) {
            // The gate of the unit's state reports the error.
            return Quota.UNKNOWN;
        }
    }

    /** Starts etcd on the staged data of a single member. It opens no port, so the unit's etcd may be running. */
    public Instance startIsolated(DataDirectory data, String initialCluster) throws IOException {
        // Without peers, a short election timeout only shortens the start.
        return start(
                data,
                initialCluster,
                Map.of("listen-peer-urls", "unix://peer:0", "heartbeat-interval", "10", "election-timeout", "100"));
    }

    /**
     * Starts etcd on the staging directory of the data, which must exist. The caller must close the result.
     *
     * @param initialCluster all members as {@code name=url,…}, including the local one
     * @throws IOException if {@link #check} would fail or the process cannot be started
     */
    Instance start(DataDirectory data, String initialCluster) throws IOException {
        return start(data, initialCluster, Map.of());
    }

    private Instance start(DataDirectory data, String initialCluster, Map<String, String> otherSettings)
            throws IOException {
        NextStart nextStart;
        try {
            nextStart = reader.read();
        } catch (UnitException e) {
            throw new IOException(e.getMessage(), e);
        }
        if (!(check(nextStart) instanceof JoinSupport.Supported supported)) {
            throw new IOException(
                    "the unit or its settings have changed since the operation began (see etcd-agent --check-config)");
        }
        PinnedStaging pinned = data.pinStaging();
        try {
            Map<String, String> settings = settings(nextStart.settings(), pinned.directory(), initialCluster);
            settings.putAll(otherSettings);
            Map<String, String> environment = new HashMap<>(UnsupportedArch.variables(nextStart));
            settings.forEach((flag, value) -> environment.put(EtcdSettings.variable(flag), value));
            return start(supported.program(), environment, pinned);
        } catch (IOException e) {
            pinned.close();
            throw e;
        }
    }

    private Instance start(Path program, Map<String, String> environment, PinnedStaging pinned) throws IOException {
        DataDirectory staging = pinned.directory();
        Path logFile = staging.path().resolve("etcd.log");
        List<String> argv = List.of(program.toString(), "--data-dir=" + staging.path());
        Files.write(logFile, new byte[0]);
        InputStream output = Files.newInputStream(logFile);
        try {
            return new Instance(launcher.start(argv, environment, staging.path(), logFile), output, pinned);
        } catch (IOException e) {
            output.close();
            throw e;
        }
    }

    /** Returns the settings of the staging etcd by flag name, except for its data directory. */
    static Map<String, String> settings(EtcdSettings unit, DataDirectory staging, String initialCluster) {
        Map<String, String> settings = new TreeMap<>();
        COPIED_SETTINGS.stream()
                .filter(unit::isSet)
                .forEach(name -> settings.put(name, unit.get(name).orElseThrow().value()));
        COPIED_BOOLEAN_SETTINGS.stream().filter(unit::isEnabled).forEach(name -> settings.put(name, "true"));
        PEER_FILES.forEach(name -> unit.path(name)
                .ifPresent(file -> settings.put(name, file.value().toString())));
        settings.put("wal-dir", staging.walPath().toString());
        settings.put("initial-cluster", initialCluster);
        settings.put("initial-cluster-state", "existing");
        // etcd requires a client listener. This URL names a socket in its working directory.
        settings.put("listen-client-urls", "unix://client:0");
        settings.put(
                "advertise-client-urls",
                unit.get("advertise-client-urls").orElseThrow().value());
        // Disables the quota. A member that exceeds its own quota raises an alarm for the whole cluster.
        settings.put("quota-backend-bytes", "-1");
        return settings;
    }

    /** A started staging etcd. Not thread-safe. */
    public static final class Instance implements AutoCloseable {

        private final Process process;
        private final InputStream output;
        private final PinnedStaging staging;
        private final LineTail tail;
        private boolean ready;

        private Instance(Process process, InputStream output, PinnedStaging staging) {
            this.process = process;
            this.output = output;
            this.staging = staging;
            this.tail = new LineTail(MAX_LOG_LINES, line -> {
                ready |= EtcdOutput.isReadyMessage(line);
                return true;
            });
        }

        public boolean isRunning() {
            return process.isAlive();
        }

        /** Returns whether etcd has received the cluster's data up to its own first log entry. */
        public boolean isReady() throws IOException {
            tail.readAvailable(output);
            return ready;
        }

        /** Returns the reason why etcd exited if it logged one, and otherwise its last log message. */
        public String lastMessage() throws IOException {
            tail.readAvailable(output);
            return EtcdOutput.findExitReason(tail.lines()).orElse("no output");
        }

        /** Sends SIGTERM to etcd without waiting for it to exit. */
        public void requestStop() {
            process.destroy();
        }

        /**
         * Kills etcd if it is still running. This is safe, because etcd's data survives a crash.
         *
         * @throws IOException if the process does not exit, in which case its data must not be moved
         */
        @Override
        public void close() throws IOException {
            try (staging;
                    output) {
                if (!process.destroyForcibly().waitFor(KILL_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
                    throw new IOException("the staging etcd (PID " + process.pid() + ") did not exit");
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IOException("interrupted while stopping the staging etcd", e);
            }
        }
    }
}
