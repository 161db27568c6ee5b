package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.EtcdUnit.Dependent;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.WireEnum;
import io.etcdagent.systemd.Journalctl;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Controls etcd as a systemd service. */
public final class SystemdUnit implements EtcdUnit {

    private static final Logger log = LoggerFactory.getLogger(SystemdUnit.class);
    private static final Duration JOURNAL_TIMEOUT = Duration.ofSeconds(10);

    /** How much of the journal covers systemd's messages about one failed start, and etcd's shutdown. */
    private static final int START_FAILURE_LINES = 150;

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

    /** systemctl's timestamp format in the C locale and UTC. Unix timestamps would require systemd 247. */
    private static final DateTimeFormatter TIMESTAMP_FORMAT = DateTimeFormatter.ofPattern(
                    "EEE yyyy-MM-dd HH:mm:ss 'UTC'", Locale.ENGLISH)
            .withZone(ZoneOffset.UTC);

    private static final Pattern STARTING_PATTERN = Pattern.compile("Starting .*\\.\\.\\.");
    private static final Pattern STARTED_PATTERN = Pattern.compile("Started .*\\.");

    /** Matches the systemd job status messages, which are not prefixed with the unit name. */
    private static final Pattern SYSTEMD_MESSAGE_PATTERN =
            Pattern.compile("(?:Starting|Started|Stopped|Stopping|Failed to start) .*\\.");

    /** The values of UnitFileState that {@code systemctl enable} changes to "enabled" (systemctl(1), is-enabled). */
    private static final Set<String> DISABLED_STATES =
            Set.of("disabled", "enabled-runtime", "linked", "linked-runtime");

    /** The properties that list the units which depend on a unit (systemd.unit(5)). */
    private static final List<String> DEPENDENTS =
            List.of("RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf", "WantedBy");

    /** Limits the search for dependent services, each of which takes a query. */
    private static final int MAX_DEPENDENTS = 32;

    private static final Set<String> STOPPED_STATES = Set.of("inactive", "failed", "deactivating");

    /** The directories that change with a daemon-reload, and when a service is enabled without one. */
    private static final List<String> ENABLEMENT_DIRECTORIES =
            List.of("/run/systemd", "/etc/systemd/system/multi-user.target.wants");

    private record Enablement(List<Fingerprint> inputs, boolean mayStartAtBoot) {}

    private final UnitName unit;
    private final ServiceDefinition.Reader definitions;
    private final Systemctl systemctl;
    private final Journalctl journalctl;
    private final Path controlGroups;
    private final RescueTimer rescueTimer;
    private volatile UnitSpelling.LogPlace logPlace = UnitSpelling.LogPlace.JOURNAL;
    private volatile Enablement enablement = new Enablement(List.of(), true);

    /**
     * Creates an instance without contacting systemd.
     *
     * @param unit the service that runs etcd
     * @param timer the rescue timer for that service
     */
    public SystemdUnit(UnitName unit, UnitName timer, ServiceDefinition.Reader definitions) {
        this(
                unit,
                timer,
                definitions,
                new Systemctl(),
                new Journalctl(JOURNAL_TIMEOUT),
                ServiceProperties.CONTROL_GROUPS);
    }

    SystemdUnit(
            UnitName unit,
            UnitName timer,
            ServiceDefinition.Reader definitions,
            Systemctl systemctl,
            Journalctl journalctl,
            Path controlGroups) {
        this.unit = unit;
        this.definitions = definitions;
        this.systemctl = systemctl;
        this.journalctl = journalctl;
        this.controlGroups = controlGroups;
        this.rescueTimer = new SystemdRescueTimer(timer, unit, systemctl);
    }

    @Override
    public String name() {
        return unit.value();
    }

    @Override
    public Spelling spelling() {
        return new UnitSpelling(unit.value(), () -> logPlace);
    }

    @Override
    public void checkControl() throws UnitException {
        try {
            systemctl.checkPermission(unit);
        } catch (SystemdException e) {
            throw new UnitException(e);
        }
    }

    /**
     * {@inheritDoc}
     *
     * @throws UnitException also if the unit is missing, masked or cannot be loaded; see {@link UnitException#kind}
     */
    @Override
    public UnitState state() throws UnitException {
        ServiceProperties properties = ServiceProperties.read(systemctl, unit, PROPERTIES);
        requireLoaded(properties.get("LoadState"));
        String reportedState = properties.get("ActiveState");
        ActiveState activeState =
                WireEnum.find(ActiveState.values(), reportedState).orElse(ActiveState.UNKNOWN);
        boolean down = activeState == ActiveState.INACTIVE || activeState == ActiveState.FAILED;
        boolean hasLeftoverProcesses = down && properties.hasProcesses(controlGroups);
        return new UnitState(
                hasLeftoverProcesses ? ActiveState.DEACTIVATING : activeState,
                hasLeftoverProcesses ? UnitState.PROCESSES_LEFT : properties.get("SubState"),
                Optional.of(properties.get("InvocationID")).filter(id -> !id.isEmpty()),
                stateChangeTime(properties),
                intProperty(properties, "MainPID"),
                ServiceResult.parse(properties.get("Result")),
                intProperty(properties, "ExecMainStatus"),
                intProperty(properties, "NRestarts"));
    }

    @Override
    public boolean isDisabled() throws UnitException {
        ServiceProperties properties = ServiceProperties.read(systemctl, unit, List.of("UnitFileState"));
        return DISABLED_STATES.contains(properties.get("UnitFileState"));
    }

    @Override
    public boolean mayStartAtBoot() throws UnitException {
        List<Fingerprint> inputs = ENABLEMENT_DIRECTORIES.stream()
                .map(Path::of)
                .map(Fingerprint::of)
                .toList();
        if (!enablement.inputs().equals(inputs)) {
            enablement = new Enablement(inputs, new BootCheck(systemctl).mayStart(unit));
        }
        return enablement.mayStartAtBoot();
    }

    /** {@inheritDoc} Asks the journal, because systemd forgets a stopped unit that nothing refers to. */
    @Override
    public boolean wasStartedSinceBoot() throws UnitException {
        // In a container, the agent's sandbox has another boot ID than the journal, so --boot would find nothing.
        return ask(() -> journalctl.hasEntrySince(unit, systemctl.showManager("UserspaceTimestamp")));
    }

    @Override
    public Optional<Notice> findBootObstacle() throws UnitException {
        return new BootCheck(systemctl).findObstacle(unit);
    }

    @Override
    public boolean isMountedAtBoot(String mountPoint) throws UnitException {
        return new BootCheck(systemctl).isMounted(mountPoint);
    }

    @Override
    public List<String> boundUnits() throws UnitException {
        String boundBy =
                ServiceProperties.read(systemctl, unit, List.of("BoundBy")).get("BoundBy");
        List<String> running = new ArrayList<>();
        for (String name : splitNames(boundBy)) {
            if (mayBeRunning(name)) {
                running.add(name);
            }
        }
        return running.stream().sorted().toList();
    }

    /** {@inheritDoc} Omits the agent's own units, and those that a timer or a socket starts on demand. */
    @Override
    public List<Dependent> dependents() throws UnitException {
        List<String> query = Stream.concat(
                        Stream.of("ActiveState", "InvocationID", "Job", "TriggeredBy"), DEPENDENTS.stream())
                .toList();
        List<UnitName> services = new ArrayList<>(List.of(unit));
        List<Dependent> found = new ArrayList<>();
        for (int index = 0; index < services.size() && index <= MAX_DEPENDENTS; index++) {
            UnitName service = services.get(index);
            ServiceProperties properties = ServiceProperties.read(systemctl, service, query);
            String state = properties.get("ActiveState");
            boolean down = STOPPED_STATES.contains(state);
            boolean onDemand =
                    !properties.values().getOrDefault("TriggeredBy", "").isEmpty();
            // Right after a boot, a service may still be waiting for its turn. One that is stopping may be restarted.
            if (!service.equals(unit) && !onDemand && (!down || properties.hasJob() || state.equals("deactivating"))) {
                found.add(new Dependent(
                        service.value(), !down && !state.equals("activating"), properties.get("InvocationID")));
            }
            services.addAll(dependentServices(properties)
                    .filter(next -> !services.contains(next))
                    .toList());
        }
        return found;
    }

    private static Stream<UnitName> dependentServices(ServiceProperties properties) {
        return DEPENDENTS.stream()
                .flatMap(property -> properties.listUnits(property).stream())
                .filter(name -> name.endsWith(".service") && !name.startsWith("etcd-agent"))
                .distinct()
                .flatMap(name -> parseName(name).stream());
    }

    /** Returns empty for a unit that the agent does not query. */
    static Optional<UnitName> parseName(String name) {
        try {
            return Optional.of(new UnitName(name));
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    /** Splits a list of units. systemctl quotes a name that has a backslash, and doubles the backslash. */
    static List<String> splitNames(String list) {
        return Stream.of(list.replace("\"", "").replace("\\\\", "\\").split(" ", -1))
                .filter(name -> !name.isEmpty())
                .toList();
    }

    private boolean mayBeRunning(String name) throws UnitException {
        Optional<UnitName> other = parseName(name);
        return other.isEmpty()
                || !STOPPED_STATES.contains(ServiceProperties.read(systemctl, other.get(), List.of("ActiveState"))
                        .get("ActiveState"));
    }

    @Override
    public boolean hasJob() throws UnitException {
        return ServiceProperties.read(systemctl, unit, List.of("Job")).hasJob();
    }

    @Override
    public long memoryLimit() {
        try {
            // An unset limit is "infinity" (systemd.resource-control(5)).
            Stream<String> limits =
                    ServiceProperties.read(systemctl, unit, List.of("MemoryMax", "MemoryHigh", "MemoryLimit"))
                            .values()
                            .values()
                            .stream();
            long totalKib = Long.parseLong(
                    Files.readAllLines(Path.of("/proc/meminfo")).get(0).replaceAll("\\D", ""));
            return limits.filter(limit -> limit.matches("\\d{1,18}"))
                    .mapToLong(Long::parseLong)
                    .reduce(totalKib * 1024, Math::min);
        } catch (UnitException | IOException e) {
            log.debug("Cannot read the memory limit of {}: {}", unit, e.getMessage());
            return 0;
        }
    }

    /** {@inheritDoc} Checks for the symbolic link that {@code systemctl enable} creates. */
    @Override
    public boolean isGuarded() {
        return Files.isSymbolicLink(
                Path.of("/etc/systemd/system", unit.value() + ".wants", "etcd-agent-guard.service"));
    }

    private void requireLoaded(String loadState) throws UnitException {
        switch (loadState) {
            case "loaded" -> {}
            case "not-found" ->
                throw new UnitException(
                        UnitException.Kind.NOT_FOUND,
                        "systemd has no unit " + unit
                                + ". Find the unit that runs etcd with 'systemctl list-units --all'");
            case "masked" ->
                throw new UnitException(
                        UnitException.Kind.MASKED,
                        unit + " is masked. To unmask it, run 'systemctl unmask " + ShellWords.quote(unit.value())
                                + "'");
            default ->
                throw new UnitException(
                        UnitException.Kind.LOAD_FAILED,
                        "systemd could not load " + unit + " (" + loadState + "). See 'systemctl status "
                                + ShellWords.quote(unit.value()) + "'");
        }
    }

    /** Returns the time of the last state change, or empty if systemd has unloaded the inactive unit. */
    private static Optional<Instant> stateChangeTime(ServiceProperties properties) throws UnitException {
        String time = properties.get("StateChangeTimestamp");
        try {
            return time.isEmpty() || "n/a".equals(time)
                    ? Optional.empty()
                    : Optional.of(TIMESTAMP_FORMAT.parse(time, Instant::from));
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
                "cannot parse " + name + "=" + properties.get(name) + " of " + properties.unit(), cause);
    }

    /**
     * {@inheritDoc}
     *
     * <p>Success is determined by the resulting state. {@code systemctl stop} can fail even though the unit has
     * stopped, or succeed even though a process remains.
     */
    @Override
    public void stop(Duration timeout) throws UnitException {
        stop(timeout, () -> {});
    }

    @Override
    public void stop(Duration timeout, Runnable meanwhile) throws UnitException {
        String stopOutcome = "systemctl stop succeeded";
        try {
            systemctl.stop(unit, timeout, meanwhile);
        } catch (SystemdException e) {
            stopOutcome = String.valueOf(e.getMessage());
        }
        UnitState state = state();
        if (!state.isDown()) {
            throw new UnitException(
                    state.hasEnded() ? UnitException.Kind.PROCESSES_LEFT : UnitException.Kind.OTHER,
                    unit + " is still " + state.describe() + " with main PID " + state.mainPid() + ": " + stopOutcome);
        }
    }

    @Override
    public Optional<StoppingEtcd> watchStop() throws UnitException {
        return Optional.of(StoppingService.find(unit, systemctl, controlGroups));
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

    /** Resets the unit if it has failed. Errors are logged and ignored, because the start may succeed anyway. */
    private void resetIfFailed() {
        try {
            if (state().activeState() == ActiveState.FAILED) {
                systemctl.resetFailed(unit);
            }
        } catch (UnitException | SystemdException e) {
            log.warn("Cannot reset the failed state of {}: {}", unit, e.getMessage());
        }
    }

    @Override
    public List<String> logTail(int maxLines) throws UnitException {
        return ask(() -> journalctl.tail(unit, maxLines));
    }

    @Override
    public List<String> invocationLog(String invocationId, int maxLines) throws UnitException {
        return ask(() -> journalctl.tailInvocation(invocationId, maxLines));
    }

    @Override
    public List<Journalctl.Entry> recentLog(String invocationId, Duration period, int maxEntries) throws UnitException {
        return ask(() -> journalctl.recentEntries(invocationId, period, maxEntries));
    }

    @Override
    public Optional<UnitOutput> output() throws UnitException {
        ServiceDefinition service = readDefinition(definitions, unit);
        Optional<UnitOutput> output = UnitOutput.of(service);
        logPlace = new UnitSpelling.LogPlace(
                output.flatMap(UnitOutput::file), service.output().namespace());
        return output;
    }

    @Override
    public Optional<UnmetRequirement> findUnmetRequirement() throws UnitException {
        return RequiredUnits.read(systemctl, unit).findUnmet();
    }

    @Override
    public StartFailure startFailure(UnitState state) throws UnitException {
        RequiredUnits required = RequiredUnits.read(systemctl, unit);
        Optional<UnmetRequirement> unmet = required.findUnmet();
        if (unmet.isPresent()) {
            return StartFailure.of(unmet.get());
        }
        Map<String, List<String>> commands =
                ask(() -> systemctl.showAll(unit, List.of("ExecStartPre", "ExecStartPost")));
        StartFailure failure = StartFailure.of(
                state,
                commands.getOrDefault("ExecStartPre", List.of()),
                commands.getOrDefault("ExecStartPost", List.of()),
                logTail(START_FAILURE_LINES));
        return failure.error().equals(Optional.of(OsError.DEPENDENCY))
                ? required.findFailed().map(StartFailure::of).orElse(failure)
                : failure;
    }

    private interface Query<T> {
        T run() throws SystemdException;
    }

    private static <T> T ask(Query<T> query) throws UnitException {
        try {
            return query.run();
        } catch (SystemdException e) {
            throw new UnitException(e);
        }
    }

    /** {@inheritDoc} Excludes systemd's own messages about the unit. */
    @Override
    public List<String> invocationLog(int maxLines) throws UnitException {
        UnitState state = state();
        if (state.invocationId().isEmpty()) {
            // systemd discards the invocation ID of a stopped unit. Type=simple units log only "Started".
            List<String> tail = logTail(maxLines);
            List<String> latestLines = linesSinceLastStart(tail, STARTING_PATTERN);
            latestLines = latestLines.isEmpty() ? linesSinceLastStart(tail, STARTED_PATTERN) : latestLines;
            return latestLines.isEmpty() ? tail : latestLines;
        }
        List<String> taggedLines = invocationLog(state.invocationId().get(), maxLines);
        if (!state.isDown() && !state.isAutoRestarting()) {
            return taggedLines;
        }
        // journald may fail to attribute the lines of a short-lived process to its invocation.
        List<String> linesSinceStart = linesSinceLastStart(logTail(maxLines), STARTING_PATTERN);
        return linesSinceStart.size() > taggedLines.size() ? linesSinceStart : taggedLines;
    }

    /**
     * Returns the service's output since the last line that matches the pattern, or an empty list if there is no such
     * line.
     */
    private List<String> linesSinceLastStart(List<String> tail, Pattern startPattern) {
        int from = tail.size();
        for (int i = 0; i < tail.size(); i++) {
            if (startPattern.matcher(tail.get(i)).matches()) {
                from = i;
            }
        }
        // Under load, journald may store the first output lines before systemd's start message.
        while (from > 0 && from < tail.size() && !isFromSystemd(tail.get(from - 1))) {
            from--;
        }
        return tail.subList(from, tail.size()).stream()
                .filter(line -> !isFromSystemd(line))
                .toList();
    }

    private boolean isFromSystemd(String line) {
        return line.startsWith(unit + ": ")
                || SYSTEMD_MESSAGE_PATTERN.matcher(line).matches();
    }

    /** {@inheritDoc} Includes every file named on the command line, such as a config file. */
    @Override
    public List<Path> settingsFiles() throws UnitException {
        ServiceDefinition service = readDefinition(definitions, unit);
        return Stream.of(
                        service.unitFiles().stream(),
                        service.environmentFiles().stream().map(ServiceDefinition.EnvironmentFileEntry::path),
                        Stream.concat(
                                        service.command().argv().stream()
                                                .flatMap(argument -> Stream.concat(
                                                        Stream.of(argument), Stream.of(argument.split(" ", -1)))),
                                        service.environment().stream())
                                .map(argument -> argument.substring(argument.indexOf('=') + 1)))
                .flatMap(names -> names)
                .filter(name -> name.startsWith("/"))
                .map(Path::of)
                .filter(Files::isRegularFile)
                .toList();
    }

    /**
     * Reads the definition of a service.
     *
     * @throws UnitException if systemd cannot be queried
     */
    public static ServiceDefinition readDefinition(ServiceDefinition.Reader reader, UnitName unit)
            throws UnitException {
        try {
            return reader.read(unit);
        } catch (SystemdException e) {
            throw new UnitException("cannot read the definition of " + unit + ": " + e.getMessage(), e);
        }
    }

    @Override
    public RescueTimer rescueTimer() {
        return rescueTimer;
    }
}
