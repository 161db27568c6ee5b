package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.host.systemd.Hooks.RunningHook;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Runs hooks as root, as instances of the template unit etcd-agent-backup@.service.
 *
 * <p>The units have {@code Type=oneshot} and {@code RemainAfterExit=yes}: they are activating while the hook runs, and
 * then either active (exited) or failed. Without {@code RemainAfterExit=yes}, systemd would unload a unit as soon as it
 * succeeds, and its result would be lost.
 */
public final class SystemdHooks implements Hooks {

    /** The directory of the executables, which must match {@code ExecStart=} in the template unit. */
    public static final Path DIRECTORY = Path.of("/etc/etcd-agent/backup.d");

    /** The {@code StateDirectory=} of the rehearsal's unit. */
    private static final Path REHEARSAL_RESULTS = Path.of("/var/lib/etcd-agent-rehearsal");

    private static final int MAX_RESULT_BYTES = 500;

    private static final String UNIT_PREFIX = "etcd-agent-backup@";

    /** How long to wait for a hook's unit to stop. Must exceed the unit's TimeoutStopSec. */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(40);

    private static final List<String> PROPERTIES =
            List.of("ActiveState", "SubState", "Result", "ExecMainStatus", "Job", "ControlGroup");

    private enum HookState {
        /** Not running and no result: never started, stopped, or reset by a reboot. */
        IDLE,
        RUNNING,
        SUCCEEDED,
        FAILED
    }

    private final HookDirectory hookDirectory;
    private final Systemctl systemctl;
    private final Path controlGroups;

    public SystemdHooks() {
        this(new HookDirectory(DIRECTORY, Set.of(0)), new Systemctl(), ServiceProperties.CONTROL_GROUPS);
    }

    SystemdHooks(HookDirectory hookDirectory, Systemctl systemctl, Path controlGroups) {
        this.hookDirectory = hookDirectory;
        this.systemctl = systemctl;
        this.controlGroups = controlGroups;
    }

    /**
     * Returns the service of a hook. Hook names contain only characters that need no escaping in an instance name
     * (systemd.unit(5), {@code %i}).
     */
    private static UnitName unit(String name) {
        return new UnitName(UNIT_PREFIX + name + ".service");
    }

    /** Returns the reason why the hook cannot run, or empty if it can. */
    Optional<String> blocker(String name) {
        Optional<String> blocker = hookDirectory.blocker(name);
        if (blocker.isPresent()) {
            return blocker;
        }
        String loadState;
        try {
            loadState = systemctl.show(unit(name), List.of("LoadState")).getOrDefault("LoadState", "unknown");
        } catch (SystemdException e) {
            return Optional.of("Cannot determine whether systemd can run the hook: " + e.getMessage());
        }
        return switch (loadState) {
            case "loaded" -> Optional.empty();
            case "not-found" ->
                Optional.of(
                        "Template unit " + UNIT_PREFIX
                                + ".service not found. Install it from the etcd-agent package, then run 'systemctl daemon-reload'");
            default ->
                Optional.of("systemd cannot load " + unit(name) + " (" + loadState + "). See 'systemctl status "
                        + unit(name) + "'");
        };
    }

    @Override
    public RunningHook start(String name) throws UnitException {
        Optional<String> blocker = blocker(name);
        if (blocker.isPresent()) {
            throw new UnitException(blocker.get());
        }
        SystemdHook hook = new SystemdHook(name);
        hook.resetPreviousInvocation();
        try {
            systemctl.start(hook.unit);
        } catch (SystemdException e) {
            throw hook.abortStart(e);
        }
        return hook;
    }

    @Override
    public boolean isRunning(String name) throws UnitException {
        SystemdHook hook = new SystemdHook(name);
        return hookDirectory.blocker(name).isEmpty() && hook.state(hook.readProperties()) == HookState.RUNNING;
    }

    @Override
    public Optional<String> readRehearsalResult(String file) {
        try (InputStream content = SafeFiles.newInputStream(REHEARSAL_RESULTS.resolve(file))) {
            return new String(content.readNBytes(MAX_RESULT_BYTES), StandardCharsets.UTF_8)
                    .lines()
                    .findFirst();
        } catch (IOException e) {
            // The file is missing until the first such result.
            return Optional.empty();
        }
    }

    private final class SystemdHook implements RunningHook {

        private final String name;
        private final UnitName unit;

        SystemdHook(String name) {
            this.name = name;
            this.unit = unit(name);
        }

        private ServiceProperties readProperties() throws UnitException {
            return ServiceProperties.read(systemctl, unit, PROPERTIES);
        }

        private HookState state(ServiceProperties properties) throws UnitException {
            return switch (properties.get("ActiveState")) {
                // A queued job means that the unit is about to start.
                case "inactive" -> properties.hasJob() ? HookState.RUNNING : HookState.IDLE;
                case "failed" -> HookState.FAILED;
                case "active" -> properties.get("SubState").equals("exited") ? HookState.SUCCEEDED : HookState.RUNNING;
                // Activating, deactivating, reloading or unknown: the hook may be running.
                default -> HookState.RUNNING;
            };
        }

        /**
         * Clears the result of the previous run. Otherwise, starting a unit that is still active would be a no-op and
         * report that result again.
         */
        void resetPreviousInvocation() throws UnitException {
            HookState state = state(readProperties());
            try {
                switch (state) {
                    case IDLE -> {}
                    case RUNNING -> throw new UnitException(unit + " is still running. Wait for that unit, or stop it");
                    // This also kills any leftover processes.
                    case SUCCEEDED -> systemctl.stop(unit, STOP_TIMEOUT);
                    case FAILED -> systemctl.resetFailed(unit);
                }
            } catch (SystemdException e) {
                throw new UnitException("cannot reset " + unit + ": " + e.getMessage(), e);
            }
        }

        /**
         * Stops the unit after a failed start request, which systemd may have accepted anyway.
         *
         * @return the exception that reports the failed start
         */
        UnitException abortStart(SystemdException startError) {
            String message = "cannot start hook '" + name + "': " + startError.getMessage();
            try {
                systemctl.stop(unit, STOP_TIMEOUT);
                return new UnitException(message, startError);
            } catch (SystemdException e) {
                startError.addSuppressed(e);
                return new UnitException(
                        message + ". The hook may still be running, because stopping it failed too: " + e.getMessage()
                                + ". See 'systemctl status " + unit + "'",
                        startError);
            }
        }

        @Override
        public Optional<HookResult> result() throws UnitException {
            ServiceProperties properties = readProperties();
            return switch (state(properties)) {
                case RUNNING -> Optional.empty();
                case SUCCEEDED -> Optional.of(new HookResult(true, "exit status 0"));
                case FAILED ->
                    Optional.of(
                            failureResult(describeFailure(properties.get("Result"), properties.get("ExecMainStatus"))));
                case IDLE ->
                    Optional.of(
                            failureResult("result unknown: systemd has no record of it. The hook was stopped, the host"
                                    + " rebooted, or the unit lacks RemainAfterExit=yes"));
            };
        }

        private HookResult failureResult(String message) {
            return new HookResult(false, message + " (output: 'journalctl -u " + unit + "')");
        }

        private static String describeFailure(String result, String status) {
            return switch (result) {
                case "exit-code" -> "exit status " + status;
                case "signal", "core-dump" -> "killed by signal " + status;
                case "timeout" -> "timed out: exceeded the unit's TimeoutStartSec";
                default -> "failed with result '" + result + "'";
            };
        }

        /**
         * {@inheritDoc}
         *
         * <p>Success is determined by the resulting state, not by the exit status of {@code systemctl}. A failed unit
         * is not reset, so that operators can still inspect it.
         */
        @Override
        public void stop(Duration timeout) throws UnitException {
            String stopOutcome = "systemctl stop succeeded";
            try {
                systemctl.stop(unit, timeout);
            } catch (SystemdException e) {
                stopOutcome = String.valueOf(e.getMessage());
            }
            ServiceProperties properties = readProperties();
            HookState state = state(properties);
            if ((state != HookState.IDLE && state != HookState.FAILED) || properties.hasProcesses(controlGroups)) {
                throw new UnitException("hook '" + name + "' still has running processes (" + stopOutcome
                        + "). See 'systemctl status " + unit + "'");
            }
        }
    }
}
