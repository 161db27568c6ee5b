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
public final class SystemdBetweenSteps implements BetweenSteps {

    /** The step that reboots the host does not exist until root installs it. */
    private static final String ALLOW_REBOOTS = "; to let this agent reboot the host, run as root: install -m 0755"
            + " /usr/share/doc/etcd-agent/examples/reboot /etc/etcd-agent/between.d/";

    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(10);

    /** More than the unit's TimeoutStopSec. */
    private static final Duration STOP_WITHIN = Duration.ofSeconds(40);

    private static final List<String> PROPERTIES =
            List.of("ActiveState", "SubState", "Result", "ExecMainStatus", "InvocationID", "Job", "ControlGroup");

    private enum Phase {
        /** Not running, and without a result: before the first start, after a stop, or after a boot. */
        IDLE,
        RUNNING,
        SUCCEEDED,
        FAILED
    }

    private final String kind;
    private final StepFiles files;
    private final UnitName etcd;
    private final PendingReboot reboot;
    private final Systemctl systemctl;
    private final Journalctl journalctl;
    private final Path controlGroups;

    /**
     * Makes no calls yet.
     *
     * @param kind {@code between} or {@code backup}, as in the names of the unit and its directory
     * @param etcd the unit that runs etcd
     */
    public SystemdBetweenSteps(String kind, UnitName etcd) {
        this(
                kind,
                // The directory that the unit uses.
                new StepFiles(directory(kind), Set.of(0)),
                etcd,
                new PendingReboot(Path.of("/")),
                new Systemctl(ANSWER_WITHIN),
                new Journalctl(ANSWER_WITHIN),
                ServiceProperties.CONTROL_GROUPS);
    }

    SystemdBetweenSteps(
            String kind,
            StepFiles files,
            UnitName etcd,
            PendingReboot reboot,
            Systemctl systemctl,
            Journalctl journalctl,
            Path controlGroups) {
        this.kind = kind;
        this.files = files;
        this.etcd = etcd;
        this.reboot = reboot;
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
        return new UnitName("etcd-agent-" + kind + "@" + program(name) + ".service");
    }

    /** The executable for a step. All variants of the step that reboots the host use the same one. */
    private static String program(String name) {
        return OperationRequest.isRebootHook(name) ? OperationRequest.REBOOT : name;
    }

    @Override
    public Optional<String> needless(String name) throws UnitException {
        return name.equals(OperationRequest.REBOOT_IF_REQUIRED) ? reboot.needless() : Optional.empty();
    }

    @Override
    public Optional<String> obstacle(String name) {
        boolean reboots = OperationRequest.isRebootHook(name);
        Optional<String> obstacle = files.obstacle(program(name));
        if (obstacle.isPresent()) {
            return obstacle.map(why -> reboots ? why + ALLOW_REBOOTS : why);
        }
        String load;
        try {
            load = systemctl.show(unit(name), List.of("LoadState")).getOrDefault("LoadState", "nothing");
            if (reboots
                    && !"enabled"
                            .equals(systemctl
                                    .show(etcd, List.of("UnitFileState"))
                                    .get("UnitFileState"))) {
                // The rescue timer does not survive a reboot.
                return Optional.of(etcd + " is not enabled, so etcd would stay down after the reboot if this agent did"
                        + " not come back: systemctl enable " + etcd);
            }
        } catch (SystemdException e) {
            return Optional.of("it is not known whether systemd can run the step: " + e.getMessage());
        }
        return switch (load) {
            case "loaded" -> Optional.empty();
            case "not-found" ->
                Optional.of("systemd has no unit etcd-agent-" + kind + "@.service, which comes with this agent and runs"
                        + " the steps: install it and run 'systemctl daemon-reload'");
            default ->
                Optional.of("systemd cannot run " + unit(name) + " (" + load + "): 'systemctl status " + unit(name)
                        + "' says why");
        };
    }

    @Override
    public Step begin(String name) throws UnitException {
        Optional<String> obstacle = obstacle(name);
        if (obstacle.isPresent()) {
            throw new UnitException(obstacle.get());
        }
        ServiceStep step = new ServiceStep(name);
        step.clearEarlierRun();
        try {
            systemctl.start(step.unit);
        } catch (SystemdException e) {
            throw new UnitException("the step " + name + " was not started: " + e.getMessage() + step.undoStart(), e);
        }
        return step;
    }

    /**
     * {@inheritDoc}
     *
     * <p>This also finds a run that somebody started by hand; the agent then only waits for its end. A failed run is
     * not found, because systemd has ended its processes.
     */
    @Override
    public Optional<Step> left(String name) throws UnitException {
        ServiceStep step = new ServiceStep(name);
        Phase phase = step.phase(step.read());
        return phase == Phase.RUNNING || phase == Phase.SUCCEEDED ? Optional.of(step) : Optional.empty();
    }

    private final class ServiceStep implements Step {

        private final String name;
        private final UnitName unit;

        /** Present once the run has an id. */
        private Optional<Journalctl.Follower> output = Optional.empty();

        ServiceStep(String name) {
            this.name = name;
            this.unit = unit(name);
        }

        @Override
        public String name() {
            return name;
        }

        private ServiceProperties read() throws UnitException {
            return ServiceProperties.read(systemctl, unit, PROPERTIES);
        }

        private Phase phase(ServiceProperties now) throws UnitException {
            return switch (now.get("ActiveState")) {
                // With a pending job the unit is about to start. The property is its number, and 0 or missing if there
                // is none.
                case "inactive" ->
                    List.of("", "0").contains(now.values().getOrDefault("Job", "")) ? Phase.IDLE : Phase.RUNNING;
                case "failed" -> Phase.FAILED;
                case "active" -> now.get("SubState").equals("exited") ? Phase.SUCCEEDED : Phase.RUNNING;
                // Activating, deactivating, reloading, or a state that this agent does not know: the step may be
                // running.
                default -> Phase.RUNNING;
            };
        }

        /**
         * Resets the unit before a new run. A start has no effect on an active unit, whose state would be that of the
         * earlier run.
         */
        void clearEarlierRun() throws UnitException {
            Phase phase = phase(read());
            try {
                switch (phase) {
                    case IDLE -> {}
                    case RUNNING ->
                        throw new UnitException(unit + " is still running: 'systemctl status " + unit
                                + "' shows it, 'systemctl stop " + unit + "' stops it");
                    // This also ends processes that the step may have left.
                    case SUCCEEDED -> systemctl.stop(unit, STOP_WITHIN);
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
                systemctl.stop(unit, STOP_WITHIN);
                return "";
            } catch (SystemdException e) {
                return "; it may still run, see 'systemctl status " + unit + "', because it could not be stopped: "
                        + e.getMessage();
            }
        }

        @Override
        public List<String> newLines() throws UnitException {
            if (output.isEmpty()) {
                output = Optional.of(read().get("InvocationID"))
                        .filter(run -> !run.isEmpty())
                        .map(journalctl::follow);
            }
            try {
                return output.isEmpty()
                        ? List.of()
                        : output.get().newLines().stream()
                                .map(BetweenSteps::printable)
                                .toList();
            } catch (SystemdException e) {
                throw new UnitException("the output of the step " + name + " cannot be read: " + e.getMessage(), e);
            }
        }

        @Override
        public Optional<Ended> ended() throws UnitException {
            ServiceProperties now = read();
            Phase phase = phase(now);
            if (phase == Phase.IDLE && OperationRequest.isRebootHook(name)) {
                return Optional.of(new Ended(true, "stopped, as all services are when the host goes down"));
            }
            return switch (phase) {
                case RUNNING -> Optional.empty();
                case SUCCEEDED -> Optional.of(new Ended(true, "exit status 0"));
                case FAILED -> Optional.of(failed(failure(now.get("Result"), now.get("ExecMainStatus"))));
                case IDLE ->
                    Optional.of(failed("its result is not known: systemd is not running it and has kept no result, as"
                            + " after a stop by somebody else, a reboot, or when RemainAfterExit=yes was removed from"
                            + " its unit"));
            };
        }

        private Ended failed(String words) {
            return new Ended(false, words + " (output: 'journalctl -u " + unit + "')");
        }

        private static String failure(String result, String status) {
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
        public void end(Duration deadline) throws UnitException {
            String said = "systemctl stop reported success";
            try {
                systemctl.stop(unit, deadline);
            } catch (SystemdException e) {
                said = String.valueOf(e.getMessage());
            }
            ServiceProperties now = read();
            Phase phase = phase(now);
            if ((phase != Phase.IDLE && phase != Phase.FAILED) || now.hasProcesses(controlGroups)) {
                throw new UnitException("the step " + name + " was not stopped, or left processes behind: " + said
                        + "; 'systemctl status " + unit + "' shows them");
            }
        }
    }
}
