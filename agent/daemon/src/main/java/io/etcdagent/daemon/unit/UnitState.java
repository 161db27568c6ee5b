package io.etcdagent.daemon.unit;

import io.etcdagent.protocol.WireEnum;
import java.time.Instant;
import java.util.Optional;

/**
 * The state of a unit at one moment, in systemd's terms (systemctl(1), org.freedesktop.systemd1(5)).
 *
 * @param activeState systemd's ActiveState
 * @param subState systemd's more detailed state, for instance {@code running} or {@code auto-restart}
 * @param invocationId the id of this run; each start gets a new one
 * @param since when the unit reached its state, by the wall clock, for people to read
 * @param mainPid the main process, 0 if there is none
 * @param result systemd's Result: {@code success}, {@code exit-code}, {@code signal}, {@code timeout}, ...
 * @param exitStatus exit status, or signal number, of the last main process that ended
 * @param restarts how often the supervisor has restarted the unit by itself since somebody started it
 */
public record UnitState(
        ActiveState activeState,
        String subState,
        Optional<String> invocationId,
        Optional<Instant> since,
        long mainPid,
        String result,
        int exitStatus,
        int restarts) {

    /** systemd's ActiveState. */
    public enum ActiveState implements WireEnum {
        ACTIVE,
        RELOADING,
        INACTIVE,
        FAILED,
        ACTIVATING,
        DEACTIVATING,
        /** A state that this agent does not know. */
        UNKNOWN
    }

    /** The state as {@code systemctl status} shows it, for instance {@code active (running)}. */
    public String describe() {
        return activeState.wireName() + " (" + subState + ")";
    }

    public boolean isActive() {
        return activeState == ActiveState.ACTIVE;
    }

    /**
     * Whether etcd exited, and the supervisor is about to restart it. That counts as failed, whatever the exit status
     * is: an etcd that was removed from its cluster exits with 0, is restarted, and exits again, forever.
     */
    public boolean isAutoRestarting() {
        return activeState == ActiveState.ACTIVATING && subState.startsWith("auto-restart");
    }

    /**
     * Describes the restarts since somebody started the unit, for people; empty if there were none.
     *
     * <p>systemd does not count how often a unit ended, but how often it restarted it.
     */
    public String restartSummary() {
        String lastExit = result.equals("signal")
                ? "the last time by signal " + exitStatus
                : "the last time with exit status " + exitStatus;
        if (isAutoRestarting() || (restarts > 0 && !isActive())) {
            return "it keeps exiting, " + lastExit + " (result " + result + "), and was restarted " + restarts
                    + " times" + (exitStatus == 0 ? "; an etcd that was removed from its cluster does that, too" : "");
        }
        return restarts > 0 ? "it has exited and been restarted " + restarts + " times since somebody started it" : "";
    }

    /** Whether certainly no process of etcd is running. */
    public boolean isDown() {
        return activeState == ActiveState.INACTIVE || activeState == ActiveState.FAILED;
    }
}
