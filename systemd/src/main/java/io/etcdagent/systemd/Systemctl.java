package io.etcdagent.systemd;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Runs systemctl(1) non-interactively, with a timeout on every call. The output of {@code systemctl show} is covered by
 * systemd's interface stability promise.
 */
public final class Systemctl {

    private final String program;
    private final Duration timeout;

    /** Creates an instance whose timeout applies to every call except {@link #stop}. */
    public Systemctl(Duration timeout) {
        this("systemctl", timeout);
    }

    /** Creates an instance that runs {@code program} instead of systemctl, for tests. */
    public Systemctl(String program, Duration timeout) {
        this.program = program;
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
     * Like {@link #show}, but returns all values of repeated properties such as {@code EnvironmentFiles} and {@code
     * ExecStart}.
     */
    public Map<String, List<String>> showAll(UnitName unit, List<String> properties) throws SystemdException {
        Map<String, List<String>> values = new LinkedHashMap<>();
        run("show", unit, List.of("--property=" + String.join(",", properties)), timeout)
                .lines()
                .map(line -> line.split("=", 2))
                .filter(property -> property.length == 2)
                .forEach(property -> values.computeIfAbsent(property[0], name -> new ArrayList<>())
                        .add(property[1]));
        return values;
    }

    /**
     * Queues a start job without waiting for it, because an etcd unit with {@code Type=notify} does not become ready
     * until there is a quorum.
     */
    public void start(UnitName unit) throws SystemdException {
        run("start", unit, List.of("--no-block"), timeout);
    }

    /** Stops a unit and waits until it is inactive. If the timeout expires, the stop job keeps running in systemd. */
    public void stop(UnitName unit, Duration stopTimeout) throws SystemdException {
        run("stop", unit, List.of(), stopTimeout);
    }

    /** Restarts a unit and waits for the job. Restarting a timer resets its countdown. */
    public void restart(UnitName unit) throws SystemdException {
        run("restart", unit, List.of(), timeout);
    }

    /** Resets the unit's failed state and start rate limit, either of which can prevent a start. */
    public void resetFailed(UnitName unit) throws SystemdException {
        run("reset-failed", unit, List.of(), timeout);
    }

    private String run(String verb, UnitName unit, List<String> options, Duration commandTimeout)
            throws SystemdException {
        List<String> argv = new ArrayList<>(List.of(program, "--no-ask-password", "--no-pager", verb));
        argv.addAll(options);
        argv.addAll(List.of("--", unit.value()));
        Command.Result result;
        try {
            result = new Command(argv, commandTimeout).run();
        } catch (IOException e) {
            throw new SystemdException("systemctl failed: " + e.getMessage(), e);
        }
        if (!result.succeeded()) {
            String message = Failure.of(result)
                    .messageFormat
                    .formatted(verb, unit, System.getProperty("user.name", "this user"));
            throw new SystemdException(
                    message + " (exit " + result.exitStatus() + ": " + result.firstErrorLine() + ")");
        }
        return result.stdout();
    }

    /** Classifies a systemctl failure by its error output, and explains it to the operator. */
    private enum Failure {
        NO_SYSTEMD(
                "System has not been booted with systemd|Failed to connect to .*bus|Failed to get D-Bus connection"
                        + "|Connection timed out",
                "cannot %1$s %2$s: systemd is not running or its bus is not responding"),
        ACCESS_DENIED(
                "Interactive authentication required|Access denied|Permission denied|Not authorized",
                "user %3$s is not authorized to %1$s %2$s. Check that polkit is running (systemctl status polkit) and"
                        + " regenerate the polkit rule (/usr/lib/etcd-agent/etcd-agent-adapt)"),
        MASKED("is masked", "cannot %1$s %2$s: the unit is masked. To unmask it, run: systemctl unmask '%2$s'"),
        NOT_FOUND(
                "not found|not loaded",
                "cannot %1$s %2$s: unit not found. To list all units, run 'systemctl list-units --all'"),
        OTHER("", "systemctl %1$s %2$s failed");

        private final Pattern stderrPattern;
        private final String messageFormat;

        Failure(String stderrPattern, String messageFormat) {
            this.stderrPattern = Pattern.compile(stderrPattern);
            this.messageFormat = messageFormat;
        }

        static Failure of(Command.Result result) {
            return Stream.of(values())
                    .filter(failure ->
                            failure.stderrPattern.matcher(result.stderr()).find())
                    .findFirst()
                    .orElse(OTHER);
        }
    }
}
