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
 * Runs systemctl(1). It never asks questions on a terminal, and each call has a deadline. What {@code systemctl show}
 * prints is covered by systemd's promise of interface stability.
 */
public final class Systemctl {

    private final String program;
    private final Duration timeout;

    /** @param timeout of each call but {@link #stop} */
    public Systemctl(Duration timeout) {
        this("systemctl", timeout);
    }

    /** @param program runs instead of {@code systemctl}, for tests */
    public Systemctl(String program, Duration timeout) {
        this.program = program;
        this.timeout = timeout;
    }

    /**
     * Properties of a unit. Times are in UTC. If systemctl prints several lines for a property, the last one counts. A
     * property that this systemd does not know is left out. A unit that does not exist is no error: its
     * {@code LoadState} is {@code not-found}.
     */
    public Map<String, String> show(UnitName unit, List<String> properties) throws SystemdException {
        Map<String, String> lastValues = new LinkedHashMap<>();
        showAll(unit, properties).forEach((name, values) -> lastValues.put(name, values.get(values.size() - 1)));
        return lastValues;
    }

    /**
     * Properties of a unit, each with all its lines: systemctl prints a line for every file of {@code EnvironmentFiles}
     * and for every command of {@code ExecStart}. Otherwise as {@link #show}.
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
     * Requests a start and does not wait for it: without a quorum, an etcd with {@code Type=notify} never becomes
     * ready.
     */
    public void start(UnitName unit) throws SystemdException {
        run("start", unit, List.of("--no-block"), timeout);
    }

    /** Stops a unit and waits until it is stopped. If the deadline passes, systemd continues to stop it. */
    public void stop(UnitName unit, Duration stopTimeout) throws SystemdException {
        run("stop", unit, List.of(), stopTimeout);
    }

    /** Restarts a unit and waits for it. A timer then begins to count from zero. */
    public void restart(UnitName unit) throws SystemdException {
        run("restart", unit, List.of(), timeout);
    }

    /** Makes systemd forget that a unit failed, and how often it was started. Both can prevent a start. */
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
            throw new SystemdException("systemctl gave no result: " + e.getMessage(), e);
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

    /** Why systemctl failed, recognised by its error message, and what an operator can do about it. */
    private enum Failure {
        NO_SYSTEMD(
                "System has not been booted with systemd|Failed to connect to .*bus|Failed to get D-Bus connection"
                        + "|Connection timed out",
                "systemd cannot be reached to %1$s %2$s: it is not running on this host, or its bus does not answer"),
        ACCESS_DENIED(
                "Interactive authentication required|Access denied|Permission denied|Not authorized",
                "systemd does not let %3$s %1$s %2$s. The polkit rule of etcd-agent is missing, names another user or"
                        + " unit, or polkit is not running: see 'systemctl status polkit' and try 'sudo -u %3$s"
                        + " systemctl %1$s %2$s'"),
        MASKED("is masked", "%2$s is masked, so systemd does not %1$s it: 'systemctl unmask %2$s' unmasks it"),
        NOT_FOUND(
                "not found|not loaded",
                "systemd knows no unit %2$s, so it cannot %1$s it: 'systemctl list-units --all' shows all units"),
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
