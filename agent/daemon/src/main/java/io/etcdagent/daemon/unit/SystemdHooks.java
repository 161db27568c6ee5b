package io.etcdagent.daemon.unit;

import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.systemd.Journalctl;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Runs steps as systemd services, and so as root: {@code etcd-agent-between@NAME.service}, or
 * {@code etcd-agent-backup@NAME.service} for steps that copy backups.
 *
 * <p>These units have {@code Type=oneshot} and {@code RemainAfterExit=yes}: they are activating while the step runs,
 * and then active (exited) or failed. Without {@code RemainAfterExit=yes} systemd would forget a unit as soon as it has
 * succeeded, as if it had never run.
 */
public final class SystemdHooks implements Hooks {

    /** The step that reboots the host does not exist until root installs it. */
    private static final String REBOOT_HOOK_HINT = "; to let this agent reboot the host, run as root: install -m 0755"
            + " /usr/share/doc/etcd-agent/examples/reboot /etc/etcd-agent/between.d/";

    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(10);

    /** More than the unit's TimeoutStopSec. */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(40);

    private static final List<String> PROPERTIES =
            List.of("ActiveState", "SubState", "Result", "ExecMainStatus", "InvocationID", "Job", "ControlGroup");

    private enum HookState {
        /** Not running, and without a result: before the first start, after a stop, or after a boot. */
        IDLE,
        RUNNING,
        SUCCEEDED,
        FAILED
    }

    private final String kind;
    private final HookDirectory hookDirectory;
    private final UnitName etcdUnit;
    private final PendingReboot pendingReboot;
    private final Systemctl systemctl;
    private final Journalctl journalctl;
    private final Path controlGroups;

    /**
     * Makes no calls yet.
     *
     * @param kind {@code between} or {@code backup}, as in the names of the unit and its directory
     * @param etcdUnit the unit that runs etcd
     */
    public SystemdHooks(String kind, UnitName etcdUnit) {
        this(
                kind,
                // The directory that the unit uses.
                new HookDirectory(directory(kind), Set.of(0)),
                etcdUnit,
                new PendingReboot(Path.of("/")),
                new Systemctl(COMMAND_TIMEOUT),
                new Journalctl(COMMAND_TIMEOUT),
                ServiceProperties.CONTROL_GROUPS);
    }

    SystemdHooks(
            String kind,
            HookDirectory hookDirectory,
            UnitName etcdUnit,
            PendingReboot pendingReboot,
            Systemctl systemctl,
            Journalctl journalctl,
            Path controlGroups) {
        this.kind = kind;
        this.hookDirectory = hookDirectory;
        this.etcdUnit = etcdUnit;
        this.pendingReboot = pendingReboot;
        this.systemctl = systemctl;
        this.journalctl = journalctl;
        this.controlGroups = controlGroups;
    }

    /** The directory with the executables of one kind. */
    public static Path directory(String kind) {
        return Path.of("/etc/etcd-agent", kind + ".d");
    }

    /**
     * The service for a step. All characters of a step's name may be used in an instance name without escaping
     * (systemd.unit(5), {@code %i}).
     */
    private UnitName unit(String name) {
        return new UnitName("etcd-agent-" + kind + "@" + executableName(name) + ".service");
    }

    /** The executable for a step. All variants of the step that reboots the host use the same one. */
    private static String executableName(String name) {
        return OperationRequest.isRebootHook(name) ? OperationRequest.REBOOT : name;
    }

    @Override
    public Optional<String> skipReason(String name) throws UnitException {
        return name.equals(OperationRequest.REBOOT_IF_REQUIRED) ? pendingReboot.skipReason() : Optional.empty();
    }

    @Override
    public Optional<String> blocker(String name) {
        boolean isReboot = OperationRequest.isRebootHook(name);
        Optional<String> blocker = hookDirectory.blocker(executableName(name));
        if (blocker.isPresent()) {
            return blocker.map(reason -> isReboot ? reason + REBOOT_HOOK_HINT : reason);
        }
        String loadState;
        try {
            loadState = systemctl.show(unit(name), List.of("LoadState")).getOrDefault("LoadState", "nothing");
            if (isReboot
                    && !"enabled"
                            .equals(systemctl
                                    .show(etcdUnit, List.of("UnitFileState"))
                                    .get("UnitFileState"))) {
                // The rescue timer does not survive a reboot.
                return Optional.of(
                        etcdUnit + " is not enabled, so etcd would stay down after the reboot if this agent did"
                                + " not come back: systemctl enable " + etcdUnit);
            }
        } catch (SystemdException e) {
            return Optional.of("it is not known whether systemd can run the step: " + e.getMessage());
        }
        return switch (loadState) {
            case "loaded" -> Optional.empty();
            case "not-found" ->
                Optional.of("systemd has no unit etcd-agent-" + kind + "@.service, which comes with this agent and runs"
                        + " the steps: install it and run 'systemctl daemon-reload'");
            default ->
                Optional.of("systemd cannot run " + unit(name) + " (" + loadState + "): 'systemctl status " + unit(name)
                        + "' says why");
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
            throw new UnitException("the step " + name + " was not started: " + e.getMessage() + hook.undoStart(), e);
        }
        return hook;
    }

    /**
     * {@inheritDoc}
     *
     * <p>This also finds a run that somebody started by hand; the agent then only waits for its end. A failed run is
     * not found, because systemd has ended its processes.
     */
    @Override
    public Optional<RunningHook> findRunning(String name) throws UnitException {
        SystemdHook hook = new SystemdHook(name);
        HookState state = hook.state(hook.readProperties());
        return state == HookState.RUNNING || state == HookState.SUCCEEDED ? Optional.of(hook) : Optional.empty();
    }

    private final class SystemdHook implements RunningHook {

        private final String name;
        private final UnitName unit;

        /** Present once the run has an id. */
        private Optional<Journalctl.Follower> output = Optional.empty();

        SystemdHook(String name) {
            this.name = name;
            this.unit = unit(name);
        }

        @Override
        public String name() {
            return name;
        }

        private ServiceProperties readProperties() throws UnitException {
            return ServiceProperties.read(systemctl, unit, PROPERTIES);
        }

        private HookState state(ServiceProperties properties) throws UnitException {
            return switch (properties.get("ActiveState")) {
                // With a pending job the unit is about to start. The property is its number, and 0 or missing if there
                // is none.
                case "inactive" ->
                    List.of("", "0").contains(properties.values().getOrDefault("Job", ""))
                            ? HookState.IDLE
                            : HookState.RUNNING;
                case "failed" -> HookState.FAILED;
                case "active" -> properties.get("SubState").equals("exited") ? HookState.SUCCEEDED : HookState.RUNNING;
                // Activating, deactivating, reloading, or a state that this agent does not know: the step may be
                // running.
                default -> HookState.RUNNING;
            };
        }

        /**
         * Resets the unit before a new run. A start has no effect on an active unit, whose state would be that of the
         * earlier run.
         */
        void resetPreviousInvocation() throws UnitException {
            HookState state = state(readProperties());
            try {
                switch (state) {
                    case IDLE -> {}
                    case RUNNING ->
                        throw new UnitException(unit + " is still running: 'systemctl status " + unit
                                + "' shows it, 'systemctl stop " + unit + "' stops it");
                    // This also ends processes that the step may have left.
                    case SUCCEEDED -> systemctl.stop(unit, STOP_TIMEOUT);
                    case FAILED -> systemctl.resetFailed(unit);
                }
            } catch (SystemdException e) {
                throw new UnitException("the result of an earlier run cannot be cleared: " + e.getMessage(), e);
            }
        }

        /**
         * Stops the step after a start that seemed to fail, because systemd may have accepted it.
         *
         * @return a warning if the step could not be stopped, otherwise empty
         */
        String undoStart() {
            try {
                systemctl.stop(unit, STOP_TIMEOUT);
                return "";
            } catch (SystemdException e) {
                return "; it may still run, see 'systemctl status " + unit + "', because it could not be stopped: "
                        + e.getMessage();
            }
        }

        @Override
        public List<String> readNewLines() throws UnitException {
            if (output.isEmpty()) {
                output = Optional.of(readProperties().get("InvocationID"))
                        .filter(invocationId -> !invocationId.isEmpty())
                        .map(journalctl::follow);
            }
            try {
                return output.isEmpty()
                        ? List.of()
                        : output.get().newLines().stream().map(Hooks::sanitize).toList();
            } catch (SystemdException e) {
                throw new UnitException("the output of the step " + name + " cannot be read: " + e.getMessage(), e);
            }
        }

        @Override
        public Optional<HookResult> result() throws UnitException {
            ServiceProperties properties = readProperties();
            HookState state = state(properties);
            if (state == HookState.IDLE && OperationRequest.isRebootHook(name)) {
                return Optional.of(new HookResult(true, "stopped, as all services are when the host goes down"));
            }
            return switch (state) {
                case RUNNING -> Optional.empty();
                case SUCCEEDED -> Optional.of(new HookResult(true, "exit status 0"));
                case FAILED ->
                    Optional.of(failed(describeFailure(properties.get("Result"), properties.get("ExecMainStatus"))));
                case IDLE ->
                    Optional.of(failed("its result is not known: systemd is not running it and has kept no result, as"
                            + " after a stop by somebody else, a reboot, or when RemainAfterExit=yes was removed from"
                            + " its unit"));
            };
        }

        private HookResult failed(String message) {
            return new HookResult(false, message + " (output: 'journalctl -u " + unit + "')");
        }

        private static String describeFailure(String result, String status) {
            return switch (result) {
                case "exit-code" ->
                    "203".equals(status)
                            ? "exit status 203: systemd could not execute it; a script needs a first line such as"
                                    + " #!/bin/sh"
                            : "exit status " + status;
                case "signal", "core-dump" -> "ended by signal " + status;
                case "timeout" -> "stopped by systemd, because it took longer than TimeoutStartSec of its unit";
                default -> "failed with systemd's result '" + result + "'";
            };
        }

        /**
         * {@inheritDoc}
         *
         * <p>The state afterwards counts, and not the result of the command. A failed step stays failed in systemd, so
         * that operators can see it.
         */
        @Override
        public void stop(Duration timeout) throws UnitException {
            String stopOutcome = "systemctl stop reported success";
            try {
                systemctl.stop(unit, timeout);
            } catch (SystemdException e) {
                stopOutcome = String.valueOf(e.getMessage());
            }
            ServiceProperties properties = readProperties();
            HookState state = state(properties);
            if ((state != HookState.IDLE && state != HookState.FAILED) || properties.hasProcesses(controlGroups)) {
                throw new UnitException("the step " + name + " was not stopped, or left processes behind: "
                        + stopOutcome + "; 'systemctl status " + unit + "' shows them");
            }
        }
    }
}
