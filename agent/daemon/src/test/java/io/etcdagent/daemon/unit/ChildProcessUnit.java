package io.etcdagent.daemon.unit;

import io.etcdagent.daemon.unit.DetachedProcesses.ProcessRef;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs etcd as a child process of the agent, for machines without systemd. etcd outlives the agent, and the next agent
 * finds it again. Do not use this in an agent that is a systemd service: when the service is stopped, systemd ends all
 * processes of its control group.
 *
 * <p>If the agent dies while it starts etcd, the next agent can start a second etcd beside the first. That one waits
 * for the lock on the database and changes nothing, and a stop ends both.
 */
public final class ChildProcessUnit implements EtcdUnit {

    private static final Logger log = LoggerFactory.getLogger(ChildProcessUnit.class);

    /** How long a start waits for an etcd that is still stopping. */
    private static final Duration PENDING_STOP_TIMEOUT = Duration.ofSeconds(30);

    /** Written to the log before each run, to tell the runs apart. */
    private static final String START_MARKER = "etcd-agent: starts etcd";

    private final Path binary;
    private final Map<String, String> environment;
    private final Path stateDirectory;
    private final Path logFile;
    private final DetachedProcesses processes;
    private final JoinSettings joinSettings;

    /** The newest known run of etcd; it may have ended. */
    private volatile Optional<ProcessRef> process;

    /** Whether that run was told to stop. */
    private volatile boolean stopped;

    /**
     * @param binary the etcd program
     * @param environment etcd's settings, {@code ETCD_*}; relative paths in them start at the state directory
     * @param stateDirectory the agent's state directory, created if needed. Two units must not share it
     * @param logFile etcd's output is appended here
     */
    public ChildProcessUnit(Path binary, Map<String, String> environment, Path stateDirectory, Path logFile)
            throws UnitException {
        this.binary = binary.toAbsolutePath();
        this.environment = Map.copyOf(environment);
        this.logFile = logFile.toAbsolutePath();
        try {
            this.stateDirectory = Files.createDirectories(stateDirectory).toRealPath();
            // The name does not begin with ETCD_, because etcd warns about each such variable that it does not know.
            this.processes = new DetachedProcesses("etcd", "RUN_BY_ETCD_AGENT_IN", this.stateDirectory);
            this.process = findRunning();
            Path joinFile = joinFile(this.stateDirectory);
            if (!Files.exists(joinFile)) {
                Files.createFile(joinFile);
            }
            this.joinSettings = new JoinSettings(joinFile, this::configFileBlocker);
        } catch (IOException e) {
            throw new UnitException("the state directory " + stateDirectory + " cannot be used: " + e, e);
        }
    }

    /**
     * An etcd that an earlier agent started. If there are several, this is the oldest, because that one has the
     * database.
     */
    private Optional<ProcessRef> findRunning() throws IOException {
        return processes.findRunning().stream().findFirst();
    }

    /** The file of its {@link JoinSettings}. */
    public static Path joinFile(Path stateDirectory) {
        return stateDirectory.resolve("etcd.join");
    }

    private Optional<String> configFileBlocker() {
        String file = environment.getOrDefault("ETCD_CONFIG_FILE", "");
        return file.isEmpty()
                ? Optional.empty()
                : Optional.of("etcd takes all its settings from " + file
                        + " (ETCD_CONFIG_FILE) and ignores environment variables. Move these settings to etcd.env, as"
                        + " ETCD_… variables, remove ETCD_CONFIG_FILE, and restart the agent");
    }

    @Override
    public String name() {
        return "etcd (run by the agent)";
    }

    @Override
    public ManualCommands manualCommands() {
        return new ManualCommands(
                "etcd",
                "etcd-agentctl status",
                "tail -n 50 " + logFile,
                "etcd-agent --check-config",
                "etcd-agentctl start",
                "etcd-agentctl stop");
    }

    /** {@inheritDoc} Uses the states that systemd has for a service. */
    @Override
    public UnitState state() throws UnitException {
        Optional<ProcessRef> current = process;
        if (current.isEmpty()) {
            return new UnitState(ActiveState.INACTIVE, "dead", Optional.empty(), Optional.empty(), 0, "success", 0, 0);
        }
        ProcessRef latest = current.get();
        Optional<String> invocation = Optional.of(latest.id());
        try {
            if (latest.isRunning()) {
                return new UnitState(
                        stopped ? ActiveState.DEACTIVATING : ActiveState.ACTIVE,
                        stopped ? "stop-sigterm" : "running",
                        invocation,
                        ProcessHandle.of(latest.pid())
                                .flatMap(process -> process.info().startInstant()),
                        latest.pid(),
                        "success",
                        0,
                        0);
            }
        } catch (IOException e) {
            throw new UnitException("the processes of this host cannot be inspected: " + e.getMessage(), e);
        }
        int exitStatus = latest.exitStatus().orElse(-1);
        if (stopped || exitStatus == 0) {
            return new UnitState(ActiveState.INACTIVE, "dead", invocation, Optional.empty(), 0, "success", 0, 0);
        }
        String result = exitStatus < 0 ? "exit-status-unknown" : exitStatus > 128 ? "signal" : "exit-code";
        int status = exitStatus > 128 ? exitStatus - 128 : exitStatus;
        return new UnitState(ActiveState.FAILED, "failed", invocation, Optional.empty(), 0, result, status, 0);
    }

    @Override
    public synchronized void stop(Duration timeout) throws UnitException {
        try {
            if (isRunning() || !processes.findRunning().isEmpty()) {
                stopped = true;
                processes.terminate(process, timeout);
            }
        } catch (IOException e) {
            throw new UnitException("etcd was not stopped: " + e.getMessage(), e);
        }
    }

    private boolean isRunning() throws IOException {
        return process.isPresent() && process.get().isRunning();
    }

    /**
     * {@inheritDoc}
     *
     * <p>An etcd that is still stopping is ended first. Otherwise it would exit a moment later, and nobody would start
     * it again.
     */
    @Override
    public synchronized void start() throws UnitException {
        try {
            if (isRunning()) {
                if (!stopped) {
                    return;
                }
                stop(PENDING_STOP_TIMEOUT);
            }
            Optional<ProcessRef> running = findRunning();
            process = running.isPresent() ? running : Optional.of(launch());
            stopped = false;
        } catch (IOException e) {
            throw new UnitException("etcd cannot be started: " + e.getMessage(), e);
        }
    }

    private ProcessRef launch() throws IOException {
        if (!Files.isExecutable(binary)) {
            throw new IOException("there is no program " + binary);
        }
        Map<String, String> variables = new HashMap<>(environment);
        variables.putAll(joinSettings.readVariables());
        writeStartMarker();
        return processes.start(binary, stateDirectory, variables, logFile);
    }

    /** Begins with a line break, because an etcd that was killed may have left half a line. */
    private void writeStartMarker() {
        try {
            Files.writeString(
                    logFile, "\n" + START_MARKER + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            log.warn("The start of etcd could not be noted in its log {}: {}", logFile, e.toString());
        }
    }

    @Override
    public List<String> logTail(int lines) throws UnitException {
        try {
            return LogTail.read(logFile, lines);
        } catch (IOException e) {
            throw new UnitException("etcd's log " + logFile + " cannot be read: " + e.getMessage(), e);
        }
    }

    @Override
    public List<String> invocationLog(int lines) throws UnitException {
        List<String> tail = logTail(lines);
        int start = tail.size();
        while (start > 0 && !tail.get(start - 1).startsWith(START_MARKER)) {
            start--;
        }
        return tail.subList(start, tail.size());
    }

    /**
     * {@inheritDoc} All runs write to one file. So this returns only the log of the newest run, and only if this agent
     * started it.
     */
    @Override
    public List<String> invocationLog(String invocation, int lines) throws UnitException {
        boolean startedHere = process.filter(
                        latest -> latest.child().isPresent() && latest.id().equals(invocation))
                .isPresent();
        return startedHere ? invocationLog(lines) : List.of();
    }

    @Override
    public JoinSettings joinSettings() {
        return joinSettings;
    }

    @Override
    public RescueTimer rescueTimer() {
        return new NoRescueTimer();
    }

    /**
     * Does nothing: without systemd nothing outside the agent could run a timer. {@link #description} tells operators.
     */
    private static final class NoRescueTimer implements RescueTimer {

        @Override
        public void arm() {}

        @Override
        public void requireArmed() {}

        @Override
        public void disarm() {}

        @Override
        public String description() {
            return "no rescue timer without systemd: if this agent dies while etcd is down, etcd stays down until the"
                    + " agent runs again";
        }
    }
}
