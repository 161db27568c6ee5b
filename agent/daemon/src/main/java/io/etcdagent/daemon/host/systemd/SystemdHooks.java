package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.host.systemd.Hooks.RunningHook;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.systemd.Journalctl;
import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Runs hooks as root, as instances of the systemd template unit of their {@link HookType}.
 *
 * <p>The units have {@code Type=oneshot} and {@code RemainAfterExit=yes}: they are activating while the hook runs, and
 * then either active (exited) or failed. Without {@code RemainAfterExit=yes}, systemd would unload a unit as soon as it
 * succeeds, and its result would be lost.
 */
public final class SystemdHooks implements Hooks {

    /** The advice on how to install the reboot hook, which is opt-in. */
    private static final String REBOOT_HOOK_HINT =
            ". To allow the agent to reboot this host, run as root: install -m 0755"
                    + " /usr/share/doc/etcd-agent/examples/reboot /etc/etcd-agent/hooks.d/";

    /** The file from which etcd-agent-hook@.service reads the hook's argument, which systemctl cannot pass. */
    private static final Path TARGET_VERSION_FILE = Path.of("/run/etcd-agent/target-version");

    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(10);

    /** How long to wait for a hook's unit to stop. Must exceed the unit's TimeoutStopSec. */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(40);

    private static final List<String> PROPERTIES =
            List.of("ActiveState", "SubState", "Result", "ExecMainStatus", "InvocationID", "Job", "ControlGroup");

    private enum HookState {
        /** Not running and no result: never started, stopped, or reset by a reboot. */
        IDLE,
        RUNNING,
        SUCCEEDED,
        FAILED
    }

    private final HookType type;
    private final HookDirectory hookDirectory;
    private final Optional<UnitName> etcdUnit;
    private final PendingReboot pendingReboot;
    private final Systemctl systemctl;
    private final Journalctl journalctl;
    private final Path controlGroups;

    public SystemdHooks(HookType type, Optional<UnitName> etcdUnit) {
        this(
                type,
                new HookDirectory(type.directory(), Set.of(0)),
                etcdUnit,
                new PendingReboot(Path.of("/")),
                new Systemctl(COMMAND_TIMEOUT),
                new Journalctl(COMMAND_TIMEOUT),
                ServiceProperties.CONTROL_GROUPS);
    }

    SystemdHooks(
            HookType type,
            HookDirectory hookDirectory,
            Optional<UnitName> etcdUnit,
            PendingReboot pendingReboot,
            Systemctl systemctl,
            Journalctl journalctl,
            Path controlGroups) {
        this.type = type;
        this.hookDirectory = hookDirectory;
        this.etcdUnit = etcdUnit;
        this.pendingReboot = pendingReboot;
        this.systemctl = systemctl;
        this.journalctl = journalctl;
        this.controlGroups = controlGroups;
    }

    /**
     * Returns the service of a hook. Hook names contain only characters that need no escaping in an instance name
     * (systemd.unit(5), {@code %i}).
     */
    private UnitName unit(String name) {
        return new UnitName(type.unitName(executableName(name)));
    }

    /** Returns the file name of a hook. All variants of the reboot hook share one executable. */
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
            loadState = systemctl.show(unit(name), List.of("LoadState")).getOrDefault("LoadState", "unknown");
            Optional<Notice> obstacle = isReboot && etcdUnit.isPresent()
                    ? new BootCheck(systemctl).findObstacle(etcdUnit.get())
                    : Optional.empty();
            if (obstacle.isPresent()) {
                return obstacle.map(Notice::text);
            }
        } catch (SystemdException | UnitException e) {
            return Optional.of("Cannot determine whether systemd can run the hook: " + e.getMessage());
        }
        return switch (loadState) {
            case "loaded" -> Optional.empty();
            case "not-found" ->
                Optional.of("Template unit " + type.templateName()
                        + " not found. Install it from the etcd-agent package, then run 'systemctl daemon-reload'");
            default ->
                Optional.of("systemd cannot load " + unit(name) + " (" + loadState + "). See 'systemctl status "
                        + unit(name) + "'");
        };
    }

    @Override
    public void setTargetVersion(Optional<String> version) throws UnitException {
        try {
            if (version.isPresent()) {
                Files.writeString(TARGET_VERSION_FILE, version.get() + "\n");
            } else if (Files.exists(TARGET_VERSION_FILE)) {
                Files.delete(TARGET_VERSION_FILE);
            }
        } catch (IOException e) {
            throw new UnitException("cannot update " + TARGET_VERSION_FILE + ": " + e, e);
        }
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

    /**
     * {@inheritDoc}
     *
     * <p>This also finds a hook that was started manually; in that case, the agent waits for it to finish. A failed
     * hook is not returned, because systemd has already killed its processes.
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

        /** The reader of the hook's output, or null until systemd has assigned an invocation ID. */
        private Journalctl.@Nullable Follower output;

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
        public List<String> readNewLines() throws UnitException {
            if (output == null) {
                String invocationId = readProperties().get("InvocationID");
                if (invocationId.isEmpty()) {
                    return List.of();
                }
                output = journalctl.follow(invocationId);
            }
            try {
                return output.readNewLines().stream().map(Hooks::sanitize).toList();
            } catch (SystemdException e) {
                throw new UnitException("cannot read the output of hook '" + name + "': " + e.getMessage(), e);
            }
        }

        @Override
        public Optional<HookResult> result() throws UnitException {
            ServiceProperties properties = readProperties();
            HookState state = state(properties);
            if (state == HookState.IDLE && OperationRequest.isRebootHook(name)) {
                return Optional.of(new HookResult(true, "stopped by the system shutdown"));
            }
            return switch (state) {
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
