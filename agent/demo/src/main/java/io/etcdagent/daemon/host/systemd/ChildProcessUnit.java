package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.DetachedProcesses.ProcessRef;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Step;
import io.etcdagent.systemd.LineTail;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs etcd as a child process, for tests and the quickstart. etcd outlives the agent, and a restarted agent adopts it.
 * This class is unsuitable under systemd, which kills the whole control group when the agent's service stops.
 *
 * <p>If the agent dies while starting etcd, the restarted agent may start a second etcd process. The second process
 * blocks on the database file lock without changing anything, and {@link #stop} terminates both.
 */
public final class ChildProcessUnit implements EtcdUnit {

    private static final Logger log = LoggerFactory.getLogger(ChildProcessUnit.class);

    /** How long {@link #start} waits for a stopping etcd process to exit. */
    private static final Duration PENDING_STOP_TIMEOUT = Duration.ofSeconds(30);

    /** Written to the log before each start, to separate the invocations. */
    private static final String START_MARKER = "etcd-agent: starting etcd";

    private final Path binary;
    private final Environment environment;
    private final Path stateDirectory;
    private final Path logFile;
    private final DetachedProcesses processes;

    /** The latest known etcd process, which may have exited. */
    private volatile Optional<ProcessRef> process;

    /** Whether a stop of {@link #process} was requested. */
    private volatile boolean stopRequested;

    /**
     * Creates the unit, adopting an etcd process that is already running.
     *
     * @param environment etcd's {@code ETCD_*} variables; relative paths are resolved against the state directory
     * @param stateDirectory created if necessary; must not be shared with another unit
     * @param logFile the file to which etcd's output is appended
     */
    public ChildProcessUnit(Path binary, Map<String, String> environment, Path stateDirectory, Path logFile)
            throws UnitException {
        this(binary, constant(Map.copyOf(environment)), stateDirectory, logFile);
    }

    private static Environment constant(Map<String, String> variables) {
        return () -> variables;
    }

    /** Supplies etcd's variables for each start, as systemd reads its environment files again. */
    public interface Environment {
        Map<String, String> read() throws IOException;
    }

    public ChildProcessUnit(Path binary, Environment environment, Path stateDirectory, Path logFile)
            throws UnitException {
        this.binary = binary.toAbsolutePath();
        this.environment = environment;
        this.logFile = logFile.toAbsolutePath();
        try {
            this.stateDirectory = Files.createDirectories(stateDirectory).toRealPath();
            // Not prefixed with ETCD_, because etcd warns about unknown variables with that prefix.
            this.processes = new DetachedProcesses("etcd", "AGENT_UNIT_STATE_DIR", this.stateDirectory);
            this.process = findRunning();

        } catch (IOException e) {
            throw new UnitException("Cannot use the state directory " + stateDirectory + ": " + e, e);
        }
    }

    /**
     * Finds an etcd process started by a previous agent. If there are several, returns the oldest, which holds the
     * database file lock.
     */
    private Optional<ProcessRef> findRunning() throws IOException {
        return processes.findRunning().stream().findFirst();
    }

    @Override
    public String name() {
        return "etcd (run by the agent)";
    }

    @Override
    public Spelling spelling() {
        UnitSpelling unit = new UnitSpelling("etcd");
        Map<Action, Action> withoutSystemd = Map.of(
                Control.STATUS, Show.PROGRESS,
                Control.LOG, new Action.Shell("tail -n 50 " + logFile),
                Control.SETTINGS, ControlAgent.CHECK_CONFIG,
                Control.STOP, Operate.STOP);
        return new Spelling() {
            @Override
            public Supervisor supervisor() {
                return unit.supervisor();
            }

            @Override
            public NextStep spell(Step step) {
                return unit.spell(
                        step.place().isHere()
                                ? step.withActions(step.actions().stream()
                                        .map(action -> withoutSystemd.getOrDefault(action, action))
                                        .toList())
                                : step);
            }
        };
    }

    /** {@inheritDoc} Emulates the states of a systemd service. */
    @Override
    public UnitState state() throws UnitException {
        Optional<ProcessRef> current = process;
        if (current.isEmpty()) {
            return new UnitState(
                    ActiveState.INACTIVE, "dead", Optional.empty(), Optional.empty(), 0, ServiceResult.SUCCESS, 0, 0);
        }
        ProcessRef latest = current.get();
        Optional<String> invocation = Optional.of(latest.id());
        try {
            if (latest.isRunning()) {
                return new UnitState(
                        stopRequested ? ActiveState.DEACTIVATING : ActiveState.ACTIVE,
                        stopRequested ? "stop-sigterm" : "running",
                        invocation,
                        ProcessHandle.of(latest.pid())
                                .flatMap(process -> process.info().startInstant()),
                        latest.pid(),
                        ServiceResult.SUCCESS,
                        0,
                        0);
            }
        } catch (IOException e) {
            throw new UnitException("Cannot list processes: " + e.getMessage(), e);
        }
        int exitStatus = latest.exitStatus().orElse(-1);
        if (stopRequested || exitStatus == 0) {
            return new UnitState(
                    ActiveState.INACTIVE, "dead", invocation, Optional.empty(), 0, ServiceResult.SUCCESS, 0, 0);
        }
        String result = exitStatus < 0 ? "unknown" : exitStatus > 128 ? "signal" : "exit-code";
        int status = exitStatus > 128 ? exitStatus - 128 : exitStatus;
        return new UnitState(
                ActiveState.FAILED, "failed", invocation, Optional.empty(), 0, ServiceResult.parse(result), status, 0);
    }

    @Override
    public synchronized void stop(Duration timeout) throws UnitException {
        try {
            if (isRunning() || !processes.findRunning().isEmpty()) {
                stopRequested = true;
                processes.terminate(process, timeout);
            }
        } catch (IOException e) {
            throw new UnitException("Cannot stop etcd: " + e.getMessage(), e);
        }
    }

    private boolean isRunning() throws IOException {
        return process.isPresent() && process.get().isRunning();
    }

    /**
     * {@inheritDoc}
     *
     * <p>A pending stop is completed first. Otherwise etcd would exit a moment later and stay down.
     */
    @Override
    public synchronized void start() throws UnitException {
        try {
            if (isRunning()) {
                if (!stopRequested) {
                    return;
                }
                stop(PENDING_STOP_TIMEOUT);
            }
            Optional<ProcessRef> running = findRunning();
            process = running.isPresent() ? running : Optional.of(launch());
            stopRequested = false;
        } catch (IOException e) {
            throw new UnitException("Cannot start etcd: " + e.getMessage(), e);
        }
    }

    private ProcessRef launch() throws IOException {
        if (!Files.isExecutable(binary)) {
            throw new IOException(binary + " is not an executable file");
        }

        writeStartMarker();
        return processes.start(binary, stateDirectory, environment.read(), logFile);
    }

    /** Writes the start marker on a new line, because a killed etcd may have left an incomplete line. */
    private void writeStartMarker() {
        try {
            Files.writeString(
                    logFile, "\n" + START_MARKER + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            log.warn("Cannot write the start marker to {}: {}", logFile, e.toString());
        }
    }

    @Override
    public List<String> logTail(int maxLines) throws UnitException {
        try {
            return LineTail.readFile(logFile, maxLines);
        } catch (IOException e) {
            throw new UnitException("Cannot read " + logFile + ": " + e.getMessage(), e);
        }
    }

    @Override
    public List<String> invocationLog(int maxLines) throws UnitException {
        List<String> tail = logTail(maxLines);
        int start = tail.size();
        while (start > 0 && !tail.get(start - 1).startsWith(START_MARKER)) {
            start--;
        }
        return tail.subList(start, tail.size());
    }

    /**
     * {@inheritDoc} All invocations share one log file, so only the log of the latest invocation is available, and only
     * if this agent process started it.
     */
    @Override
    public List<String> invocationLog(String invocation, int maxLines) throws UnitException {
        ProcessRef latest = process.orElse(null);
        boolean startedHere =
                latest != null && latest.child().isPresent() && latest.id().equals(invocation);
        return startedHere ? invocationLog(maxLines) : List.of();
    }

    @Override
    public RescueTimer rescueTimer() {
        return new NoRescueTimer();
    }

    /** A no-op implementation, because the rescue timer requires systemd. */
    private static final class NoRescueTimer implements RescueTimer {

        @Override
        public void arm() {}

        @Override
        public void requireArmed() {}

        @Override
        public void disarm() {}

        @Override
        public String description() {
            return "no rescue timer is available without systemd";
        }
    }
}
