package io.etcdagent.daemon.unit;

import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.systemd.Journalctl;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts, stops and watches etcd as a service of systemd. */
public final class SystemdUnit implements EtcdUnit {

    private static final Logger log = LoggerFactory.getLogger(SystemdUnit.class);
    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(10);

    private static final List<String> PROPERTIES = List.of(
            "LoadState",
            "ActiveState",
            "SubState",
            "InvocationID",
            "Result",
            "ExecMainStatus",
            "NRestarts",
            "MainPID",
            "StateChangeTimestamp",
            "ControlGroup");

    /** The format that systemctl prints in English and UTC. Seconds since 1970 would need systemd 247. */
    private static final DateTimeFormatter TIMESTAMP = DateTimeFormatter.ofPattern(
                    "EEE yyyy-MM-dd HH:mm:ss 'UTC'", Locale.ENGLISH)
            .withZone(ZoneOffset.UTC);

    /**
     * The message with which systemd announces a start. Together with the next pattern it covers systemd's messages
     * about a unit that do not begin with the unit's name (src/core/job.c).
     */
    private static final Pattern STARTING = Pattern.compile("Starting .*\\.\\.\\.");

    private static final Pattern SYSTEMD_MESSAGE =
            Pattern.compile("(?:Starting|Started|Stopped|Stopping|Failed to start) .*\\.");

    private static final Pattern STARTED = Pattern.compile("Started .*\\.");

    private final UnitName unit;
    private final Systemctl systemctl;
    private final Journalctl journalctl;
    private final Path controlGroups;
    private final RescueTimer rescueTimer;
    private final JoinSettings joinSettings;

    /**
     * Makes no calls yet.
     *
     * @param unit the service that runs etcd
     * @param timer the rescue timer, which starts that service if the agent dies
     * @param joinSettings settings that override those of the service at its next start
     */
    public SystemdUnit(UnitName unit, UnitName timer, JoinSettings joinSettings) {
        this(
                unit,
                timer,
                joinSettings,
                new Systemctl(COMMAND_TIMEOUT),
                new Journalctl(COMMAND_TIMEOUT),
                ServiceProperties.CONTROL_GROUPS);
    }

    SystemdUnit(
            UnitName unit,
            UnitName timer,
            JoinSettings joinSettings,
            Systemctl systemctl,
            Journalctl journalctl,
            Path controlGroups) {
        this.unit = unit;
        this.systemctl = systemctl;
        this.journalctl = journalctl;
        this.controlGroups = controlGroups;
        this.rescueTimer = new SystemdRescueTimer(timer, unit, systemctl);
        this.joinSettings = joinSettings;
    }

    @Override
    public String name() {
        return unit.value();
    }

    @Override
    public ManualCommands manualCommands() {
        return ManualCommands.systemd(unit.value());
    }

    /**
     * {@inheritDoc}
     *
     * @throws UnitException also if systemd could not start the unit, because it does not exist or is masked
     */
    @Override
    public UnitState state() throws UnitException {
        ServiceProperties properties = ServiceProperties.read(systemctl, unit, PROPERTIES);
        requireLoaded(properties.get("LoadState"));
        String reportedState = properties.get("ActiveState");
        ActiveState activeState = Stream.of(ActiveState.values())
                .filter(candidate -> candidate.wireName().equals(reportedState))
                .findFirst()
                .orElse(ActiveState.UNKNOWN);
        boolean down = activeState == ActiveState.INACTIVE || activeState == ActiveState.FAILED;
        boolean hasLeftoverProcesses = down && properties.hasProcesses(controlGroups);
        return new UnitState(
                hasLeftoverProcesses ? ActiveState.DEACTIVATING : activeState,
                hasLeftoverProcesses ? "processes-left" : properties.get("SubState"),
                Optional.of(properties.get("InvocationID")).filter(id -> !id.isEmpty()),
                since(properties),
                intProperty(properties, "MainPID"),
                properties.get("Result"),
                intProperty(properties, "ExecMainStatus"),
                intProperty(properties, "NRestarts"));
    }

    private void requireLoaded(String loadState) throws UnitException {
        switch (loadState) {
            case "loaded" -> {}
            case "not-found" ->
                throw new UnitException(
                        UnitException.Kind.NOT_FOUND,
                        "systemd has no unit " + unit
                                + ": name the one that runs etcd here ('systemctl list-units --all' shows all)");
            case "masked" ->
                throw new UnitException(
                        UnitException.Kind.MASKED,
                        unit + " is masked, so it could not be started: 'systemctl unmask " + unit + "' unmasks it");
            default ->
                throw new UnitException(
                        UnitException.Kind.LOAD_FAILED,
                        "systemd could not load " + unit + " (" + loadState + "): 'systemctl status " + unit
                                + "' says why");
        }
    }

    /**
     * When the unit reached its state; empty if systemd has forgotten it, which can happen to a unit that does not run.
     */
    private static Optional<Instant> since(ServiceProperties properties) throws UnitException {
        String time = properties.get("StateChangeTimestamp");
        try {
            return time.isEmpty() || "n/a".equals(time)
                    ? Optional.empty()
                    : Optional.of(TIMESTAMP.parse(time, Instant::from));
        } catch (DateTimeParseException e) {
            throw parseError(properties, "StateChangeTimestamp", e);
        }
    }

    private static int intProperty(ServiceProperties properties, String name) throws UnitException {
        try {
            return Integer.parseInt(properties.get(name));
        } catch (NumberFormatException e) {
            throw parseError(properties, name, e);
        }
    }

    private static UnitException parseError(ServiceProperties properties, String name, Exception cause)
            throws UnitException {
        return new UnitException(
                "'systemctl show " + properties.unit() + "' shows " + name + "=" + properties.get(name)
                        + ", which this agent cannot read",
                cause);
    }

    /**
     * {@inheritDoc}
     *
     * <p>The state afterwards counts, and not the result of the command: it can fail although the unit is down, and
     * succeed although a process is left.
     */
    @Override
    public void stop(Duration timeout) throws UnitException {
        String stopOutcome = "systemctl stop reported success";
        try {
            systemctl.stop(unit, timeout);
        } catch (SystemdException e) {
            stopOutcome = String.valueOf(e.getMessage());
        }
        UnitState state = state();
        if (!state.isDown()) {
            throw new UnitException(unit + " is not stopped but "
                    + state.activeState().wireName() + " (" + state.subState() + ", main PID "
                    + state.mainPid() + "): " + stopOutcome);
        }
    }

    @Override
    public void start() throws UnitException {
        resetIfFailed();
        try {
            systemctl.start(unit);
        } catch (SystemdException e) {
            throw new UnitException(e);
        }
    }

    /** Resets a failed unit. An error here is only logged, because the start may still succeed. */
    private void resetIfFailed() {
        try {
            if (state().activeState() == ActiveState.FAILED) {
                systemctl.resetFailed(unit);
            }
        } catch (UnitException | SystemdException e) {
            log.warn("an earlier failure of {} could not be cleared: {}", unit, e.getMessage());
        }
    }

    @Override
    public List<String> logTail(int maxLines) throws UnitException {
        try {
            return journalctl.tail(unit, maxLines);
        } catch (SystemdException e) {
            throw new UnitException(e);
        }
    }

    @Override
    public List<String> invocationLog(String invocationId, int maxLines) throws UnitException {
        try {
            return journalctl.tailInvocation(invocationId, maxLines);
        } catch (SystemdException e) {
            throw new UnitException(e);
        }
    }

    /** {@inheritDoc} Found by the run's id, so systemd's own messages about the unit are not included. */
    @Override
    public List<String> invocationLog(int maxLines) throws UnitException {
        UnitState state = state();
        if (state.invocationId().isEmpty()) {
            // systemd forgets the ID of a unit that was stopped. With Type=simple it only logs that it has started one.
            List<String> tail = logTail(maxLines);
            List<String> latest = linesSinceLastStart(tail, STARTING);
            latest = latest.isEmpty() ? linesSinceLastStart(tail, STARTED) : latest;
            return latest.isEmpty() ? tail : latest;
        }
        List<String> taggedLines = invocationLog(state.invocationId().get(), maxLines);
        if (!state.isDown()) {
            return taggedLines;
        }
        // If a process ended at once, the journal may not know which run its lines belong to.
        List<String> linesSinceStart = linesSinceLastStart(logTail(maxLines), STARTING);
        return linesSinceStart.size() > taggedLines.size() ? linesSinceStart : taggedLines;
    }

    /**
     * The lines that the unit's programs wrote since systemd last started it; empty if systemd logs no start
     * (Type=simple).
     */
    private List<String> linesSinceLastStart(List<String> tail, Pattern startPattern) {
        int from = tail.size();
        for (int i = 0; i < tail.size(); i++) {
            if (startPattern.matcher(tail.get(i)).matches()) {
                from = i;
            }
        }
        // If the journal is busy, the first lines of a program can come before systemd's message about its start.
        while (from > 0 && from < tail.size() && !isFromSystemd(tail.get(from - 1))) {
            from--;
        }
        return tail.subList(from, tail.size()).stream()
                .filter(line -> !isFromSystemd(line))
                .toList();
    }

    private boolean isFromSystemd(String line) {
        return line.startsWith(unit + ": ") || SYSTEMD_MESSAGE.matcher(line).matches();
    }

    /** {@inheritDoc} Includes every file that the command line names, such as a config file. */
    @Override
    public List<Path> settingsFiles() throws UnitException {
        ServiceDefinition service = readDefinition(systemctl, unit);
        ServiceProperties paths = ServiceProperties.read(systemctl, unit, List.of("FragmentPath", "DropInPaths"));
        return Stream.of(
                        Stream.of(paths.get("FragmentPath")),
                        Stream.of(paths.get("DropInPaths").split(" ", -1)),
                        service.environmentFiles().stream().map(ServiceDefinition.EnvironmentFileEntry::path),
                        Stream.concat(service.command().stream(), service.environment().stream())
                                .map(argument -> argument.substring(argument.indexOf('=') + 1)))
                .flatMap(names -> names)
                .filter(name -> name.startsWith("/"))
                .map(Path::of)
                .filter(Files::isRegularFile)
                .filter(file -> !isAgentScaffolding(file))
                .toList();
    }

    /**
     * Reads how systemd starts a service.
     *
     * @throws UnitException if systemd cannot be queried
     */
    public static ServiceDefinition readDefinition(Systemctl systemctl, UnitName unit) throws UnitException {
        try {
            return ServiceDefinition.read(systemctl, unit);
        } catch (SystemdException e) {
            throw new UnitException("cannot read the definition of " + unit + ": " + e.getMessage(), e);
        }
    }

    /** The agent may be installed after etcd has failed. That changes nothing for etcd, and must not hide the cause. */
    private static boolean isAgentScaffolding(Path file) {
        return file.endsWith("etcd-agent.conf")
                || (file.equals(JoinSettings.FILE) && file.toFile().length() == 0);
    }

    @Override
    public RescueTimer rescueTimer() {
        return rescueTimer;
    }

    @Override
    public JoinSettings joinSettings() {
        return joinSettings;
    }
}
