package io.etcdagent.systemd;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Runs systemctl(1), with a timeout on every call. Commands that change a unit are run by the {@link PrivilegedHelper}.
 * The output of {@code systemctl show} is covered by systemd's interface stability promise.
 */
public final class Systemctl {

    /** The command that repairs a helper that is stopped, or that was set up for another user or unit. */
    public static final String HELPER_REPAIR_COMMAND =
            "/usr/libexec/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent-helper.socket etcd-agent";

    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(10);
    private static final long MAX_JOB_POLL_MILLIS = 500;
    private static final long EXIT_POLL_MILLIS = 5;
    private static final Pattern NO_SYSTEMD = Pattern.compile("System has not been booted with systemd"
            + "|Failed to connect to .*bus|Failed to get D-Bus connection|Connection timed out");

    private final String program;
    private final PrivilegedHelper helper;
    private final Duration timeout;

    public Systemctl() {
        this("systemctl", QUERY_TIMEOUT);
    }

    /** Creates an instance that runs {@code program} for its queries, each with the timeout, for tests. */
    public Systemctl(String program, Duration timeout) {
        this(program, PrivilegedHelper.INSTALLED, timeout);
    }

    /** Creates an instance that also has another helper, for tests. */
    public Systemctl(String program, PrivilegedHelper helper, Duration timeout) {
        this.program = program;
        this.helper = helper;
        this.timeout = timeout;
    }

    /**
     * Returns properties of a unit, with timestamps in UTC. For a repeated property, the last value wins. Properties
     * that this systemd version does not support are omitted. For a missing unit, {@code LoadState} is {@code
     * not-found}.
     */
    public Map<String, String> show(UnitName unit, List<String> properties) throws SystemdException {
        Map<String, String> lastValues = new LinkedHashMap<>();
        showAll(unit, properties).forEach((name, values) -> lastValues.put(name, values.get(values.size() - 1)));
        return lastValues;
    }

    /**
     * Like {@link #show}, but returns all values of repeated properties such as {@code ExecStartPre}.
     */
    public Map<String, List<String>> showAll(UnitName unit, List<String> properties) throws SystemdException {
        Map<String, List<String>> values = new LinkedHashMap<>();
        query(unit.value(), "--property=" + String.join(",", properties), "--", unit.value())
                .lines()
                .map(line -> line.split("=", 2))
                .filter(property -> property.length == 2)
                .forEach(property -> values.computeIfAbsent(property[0], name -> new ArrayList<>())
                        .add(property[1]));
        return values;
    }

    /** Returns a property of the service manager itself, or an empty string if it has none of that name. */
    public String showManager(String property) throws SystemdException {
        return query("the service manager", "--property=" + property, "--value").strip();
    }

    /**
     * Queues a start job without waiting for it, because an etcd unit with {@code Type=notify} does not become ready
     * until there is a quorum.
     */
    public void start(UnitName unit) throws SystemdException {
        request("start", unit);
    }

    /**
     * Stops a unit and waits until it has no job. The unit is still active if the job was canceled. If the timeout
     * expires, the job keeps running in systemd.
     */
    public void stop(UnitName unit, Duration stopTimeout) throws SystemdException {
        stop(unit, stopTimeout, () -> {});
    }

    /** Like {@link #stop(UnitName, Duration)}, but runs an action once the job is queued. */
    public void stop(UnitName unit, Duration stopTimeout, Runnable meanwhile) throws SystemdException {
        long startNanos = System.nanoTime();
        request("stop", unit);
        meanwhile.run();
        try {
            while (true) {
                Map<String, String> state = show(unit, List.of("Job", "MainPID"));
                if (!isJob(state.getOrDefault("Job", ""))) {
                    return;
                }
                Duration elapsed = Duration.ofNanos(System.nanoTime() - startNanos);
                if (elapsed.compareTo(stopTimeout) > 0) {
                    throw new SystemdException(
                            "the stop of " + unit + " timed out after " + stopTimeout.toMillis() + " ms");
                }
                String mainPid = state.getOrDefault("MainPID", "");
                awaitExit(mainPid.matches("\\d{1,18}") ? Long.parseLong(mainPid) : 0, elapsed);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new SystemdException("the stop of " + unit + " was interrupted", e);
        }
    }

    /** Waits until the next query of a stop job is due. The job usually ends right after the main process. */
    private static void awaitExit(long mainPid, Duration elapsed) throws InterruptedException {
        ProcessHandle process = mainPid == 0 ? null : ProcessHandle.of(mainPid).orElse(null);
        if (process == null) {
            Thread.sleep(Math.min(EXIT_POLL_MILLIS + elapsed.toMillis() / 50, MAX_JOB_POLL_MILLIS));
            return;
        }
        // ProcessHandle.onExit() checks a process that is not a child only every 300 ms.
        for (long waited = 0; waited < MAX_JOB_POLL_MILLIS && process.isAlive(); waited += EXIT_POLL_MILLIS) {
            Thread.sleep(EXIT_POLL_MILLIS);
        }
    }

    /** Returns the connections for which the unit's etcd waits in its stop, or empty if that stop has ended. */
    public Optional<List<ClientConnection>> listConnections(UnitName unit) throws SystemdException {
        List<String> lines = requestOfConnections("list-connections", unit);
        if (lines.equals(List.of("ended"))) {
            return Optional.empty();
        }
        List<ClientConnection> connections = new ArrayList<>();
        for (String line : lines) {
            connections.add(ClientConnection.parse(line));
        }
        return Optional.of(connections);
    }

    /** Closes the connections of the latest {@link #listConnections}, unless that stop has ended. */
    public void closeConnections(UnitName unit) throws SystemdException {
        requestOfConnections("close-connections", unit);
    }

    /** Returns the lines of the answer. The helper's refusal says all there is to say. */
    private List<String> requestOfConnections(String verb, UnitName unit) throws SystemdException {
        String output = send(verb, unit);
        List<String> lines = output.lines().toList();
        if (!isSuccess(output)) {
            throw new SystemdException(lines.stream().findFirst().orElse("the helper has not answered"));
        }
        return lines.subList(0, lines.size() - 1);
    }

    /** Returns whether a value of the property {@code Job} denotes a queued or running job. */
    public static boolean isJob(String property) {
        return !property.isEmpty() && !property.equals("0");
    }

    /** Verifies that this process may stop and start the unit. No earlier request can queue a job afterward. */
    public void checkPermission(UnitName unit) throws SystemdException {
        request("check", unit);
    }

    /** Restarts the rescue timer, which resets its countdown, and waits for the job. */
    public void restart(UnitName unit) throws SystemdException {
        request("restart", unit);
    }

    /** Resets the unit's failed state and start rate limit, either of which can prevent a start. */
    public void resetFailed(UnitName unit) throws SystemdException {
        request("reset-failed", unit);
    }

    private void request(String verb, UnitName unit) throws SystemdException {
        String output = send(verb, unit);
        if (!isSuccess(output)) {
            throw explainFailure(verb, unit.value(), output);
        }
    }

    private String send(String verb, UnitName unit) throws SystemdException {
        try {
            return helper.send(verb, unit);
        } catch (IOException e) {
            throw new SystemdException(
                    "cannot reach the helper that starts and stops units (" + e.getMessage() + ")", e);
        }
    }

    private static boolean isSuccess(String output) {
        return ("\n" + output).endsWith("\nok\n");
    }

    private String query(String subject, String... arguments) throws SystemdException {
        List<String> argv = new ArrayList<>(List.of(program, "--no-pager", "show"));
        argv.addAll(List.of(arguments));
        Command.Result result;
        try {
            result = new Command(argv, timeout).run();
        } catch (IOException e) {
            throw new SystemdException("systemctl failed: " + e.getMessage(), e);
        }
        if (!result.succeeded()) {
            throw explainFailure("show", subject, result.stderr());
        }
        return result.stdout();
    }

    /** Returns the continuation of a sentence if the output of one of systemd's tools says that it cannot be reached. */
    static String explainCause(String output) {
        return NO_SYSTEMD.matcher(output).find() ? ": systemd is not running or its bus is not responding" : "";
    }

    /** Explains a failure to the operator, according to systemctl's error output. */
    private static SystemdException explainFailure(String verb, String subject, String output) {
        String cause = explainCause(output);
        // The message may also be about a unit that this one requires.
        if (output.contains(subject + " is masked")) {
            cause = ": the unit is masked. To unmask it, run 'systemctl unmask " + subject + "'";
        } else if (output.contains(subject + " not found") || output.contains(subject + " not loaded")) {
            cause = ": unit not found. To list all units, run 'systemctl list-units --all'";
        }
        return new SystemdException("cannot " + verb + " " + subject + cause + " ("
                + output.lines().findFirst().orElse("no message") + ")");
    }
}
