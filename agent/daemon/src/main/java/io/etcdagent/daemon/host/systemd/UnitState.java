package io.etcdagent.daemon.host.systemd;

import io.etcdagent.protocol.WireEnum;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/**
 * A snapshot of a unit's state, in systemd's terms (systemctl(1), org.freedesktop.systemd1(5)).
 *
 * @param subState the SubState, such as {@code running} or {@code auto-restart}
 * @param invocationId the InvocationID, which changes with every start
 * @param since the wall-clock time of the last state change, for display only
 * @param mainPid the PID of the main process, or 0
 * @param exitStatus the exit status or signal number of the last main process
 * @param restarts the number of automatic restarts since the last explicit start
 */
public record UnitState(
        ActiveState activeState,
        String subState,
        Optional<String> invocationId,
        Optional<Instant> since,
        long mainPid,
        ServiceResult result,
        int exitStatus,
        int restarts) {

    static final String PROCESSES_LEFT = "processes-left";

    /**
     * How long an automatic restart is considered recent. Exceeds systemd's restart delay plus the time that etcd needs
     * to fail again.
     */
    private static final Duration MAX_RESTART_AGE = Duration.ofMinutes(1);

    /** systemd's ActiveState. */
    public enum ActiveState implements WireEnum {
        ACTIVE,
        RELOADING,
        INACTIVE,
        FAILED,
        ACTIVATING,
        DEACTIVATING,
        /** A state that this version does not recognize. */
        UNKNOWN
    }

    /** Formats the state like {@code systemctl status}, for example {@code active (running)}. */
    public String describe() {
        String state = activeState.wireName();
        // During an automatic restart, describeRestarts() reports the result.
        boolean showResult = result != ServiceResult.NONE && result != ServiceResult.SUCCESS && !isAutoRestarting();
        return state
                + (subState.equals(state) ? "" : " (" + subState + ")")
                + (showResult ? " (Result: " + result.wireName() + ")" : "");
    }

    /** Returns a sentence without a trailing period, such as {@code etcd.service has failed (Result: signal)}. */
    public String describe(String subject) {
        return subject + (activeState == ActiveState.FAILED ? " has " : " is ") + describe();
    }

    public boolean isActive() {
        return activeState == ActiveState.ACTIVE;
    }

    /**
     * Returns whether etcd has exited and systemd is about to restart it. This is treated as a failure regardless of
     * the exit status, because a removed member exits with status 0 on every start.
     */
    public boolean isAutoRestarting() {
        return activeState == ActiveState.ACTIVATING && subState.startsWith("auto-restart");
    }

    /** Returns whether systemd is starting the unit, but has no etcd running: it waits to try again, or for ExecStartPre=. */
    public boolean isBeforeMainProcess() {
        return isAutoRestarting() || (activeState == ActiveState.ACTIVATING && subState.equals("start-pre"));
    }

    /** Returns whether etcd is running but has not reported readiness yet. This excludes ExecStartPost=. */
    public boolean isAwaitingReadiness() {
        return activeState == ActiveState.ACTIVATING && subState.equals("start");
    }

    /** Returns whether systemd waits for the command to fork and exit (Type=forking), which etcd never does. */
    public boolean isAwaitingFork() {
        return isAwaitingReadiness() && mainPid == 0;
    }

    /** Returns whether systemd has recently auto-restarted etcd and the unit has not been stopped since. */
    public boolean isRecentlyAutoRestarted(Instant now) {
        boolean isRecent =
                since.isPresent() && Duration.between(since.get(), now).compareTo(MAX_RESTART_AGE) < 0;
        return restarts > 0 && isRecent && activeState != ActiveState.INACTIVE;
    }

    /**
     * Describes the automatic restarts since the last explicit start, or returns empty if there were none.
     *
     * @param inLoop the answer of {@code HealthObservation.isInRestartLoop}
     */
    public Optional<String> describeRestarts(boolean inLoop) {
        if (inLoop && (isActive() || isAwaitingReadiness())) {
            // systemd has reset the status and the result for this attempt.
            return Optional.of("etcd is in a restart loop (restarts: " + restarts + ")");
        }
        if (isAutoRestarting() || (restarts > 0 && !isActive())) {
            String lastExit = (isKilledBySignal() ? "signal " : "status ") + exitStatus;
            // The status is also 0 if etcd has not run, or has not exited yet.
            boolean exitedCleanly =
                    exitStatus == 0 && result == ServiceResult.SUCCESS && (isAutoRestarting() || isDown());
            return Optional.of("etcd is in a restart loop (restarts: " + restarts + ", last exit: " + lastExit
                    + ", result: " + result.wireName() + ")"
                    + (exitedCleanly ? ", which may mean that the member was removed" : ""));
        }
        if (restarts > 0) {
            return Optional.of("etcd was restarted automatically (restarts: " + restarts + ")");
        }
        return Optional.empty();
    }

    public boolean isKilledBySignal() {
        return result == ServiceResult.SIGNAL || result == ServiceResult.CORE_DUMP;
    }

    /** Returns true only if no etcd process can be running. */
    public boolean isDown() {
        return activeState == ActiveState.INACTIVE || activeState == ActiveState.FAILED;
    }

    /** Returns whether systemd considers the unit down, even if it has left processes behind. */
    public boolean hasEnded() {
        return isDown() || subState.equals(PROCESSES_LEFT);
    }
}
