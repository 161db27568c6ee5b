package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.protocol.Notice;
import io.etcdagent.systemd.Journalctl;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** Controls the local etcd service. Unless noted, each method queries the service manager, with its own timeout. */
public interface EtcdUnit {

    /** Returns the unit name, such as {@code etcd.service}. */
    String name();

    /** Returns the commands that an operator can use to manage the unit without the agent. */
    Spelling spelling();

    /** Returns the current state of the unit. */
    UnitState state() throws UnitException;

    /** Returns the current state, or empty if it is unreadable. For callers that need not report the error. */
    default Optional<UnitState> findState() {
        try {
            return Optional.of(state());
        } catch (UnitException ignored) {
            return Optional.empty();
        }
    }

    /**
     * Verifies that the agent can stop and start etcd. Afterward, no earlier request is still on its way to the service
     * manager, including one of a dead agent.
     */
    default void checkControl() throws UnitException {}

    /**
     * Stops etcd and waits until all its processes have exited. Other units keep running, except the {@link
     * #boundUnits}.
     *
     * @throws UnitException if the stop fails or a process remains after the timeout
     */
    void stop(Duration timeout) throws UnitException;

    /** Like {@link #stop(Duration)}, but runs an action once the stop is under way, if there is a {@link #watchStop}. */
    default void stop(Duration timeout, Runnable meanwhile) throws UnitException {
        stop(timeout);
    }

    /** Returns the view of the stop that is about to begin, or empty if the service manager offers none. */
    default Optional<StoppingEtcd> watchStop() throws UnitException {
        return Optional.empty();
    }

    /**
     * Starts etcd without waiting, after resetting a failed unit. A member without a quorum may never become ready, so
     * callers poll {@link #state}. Does nothing if etcd is running.
     */
    void start() throws UnitException;

    /** Returns the last lines of etcd's log, oldest first. */
    List<String> logTail(int maxLines) throws UnitException;

    /** Returns the last log lines of the latest invocation, oldest first, even if it has exited. */
    List<String> invocationLog(int maxLines) throws UnitException;

    /**
     * Returns the last log lines of one invocation, oldest first, or an empty list if its log is unavailable.
     *
     * @param invocationId the ID from {@link UnitState#invocationId}
     */
    List<String> invocationLog(String invocationId, int maxLines) throws UnitException;

    /** Returns the latest entries that an invocation has logged within a period, newest first. */
    default List<Journalctl.Entry> recentLog(String invocationId, Duration period, int maxEntries)
            throws UnitException {
        return List.of();
    }

    /** Returns where etcd's output goes, unless that is the journal, which the other methods read. */
    default Optional<UnitOutput> output() throws UnitException {
        return Optional.empty();
    }

    /** Returns why the service manager has not run etcd, for a state in which it has no process. */
    default StartFailure startFailure(UnitState state) throws UnitException {
        return StartFailure.NONE;
    }

    /** Returns a unit without which the service manager refuses to start etcd, and what is wrong with that unit. */
    default Optional<UnmetRequirement> findUnmetRequirement() throws UnitException {
        return Optional.empty();
    }

    /** Returns the known files that affect how etcd starts: unit files, configuration and the binary. */
    default List<Path> settingsFiles() throws UnitException {
        return List.of();
    }

    /** Returns the sorted names of the running units that stop whenever etcd does (BindsTo= in systemd.unit(5)). */
    default List<String> boundUnits() throws UnitException {
        return List.of();
    }

    /**
     * A service that depends on etcd, and runs or is on its way to.
     *
     * @param active false while it starts, or waits for its turn or for an automatic restart
     * @param invocationId changes with every start
     */
    record Dependent(String name, boolean active, String invocationId) {}

    /** Returns the services that depend on etcd, directly or through other services, unless they are stopped. */
    default List<Dependent> dependents() throws UnitException {
        return List.of();
    }

    /** Returns whether the unit must be enabled before it starts at boot. */
    default boolean isDisabled() throws UnitException {
        return false;
    }

    /** Returns false if nothing starts the unit at boot. The answer is reused until the units have changed. */
    default boolean mayStartAtBoot() throws UnitException {
        return true;
    }

    /** Returns false if nothing has tried to start the unit since the host booted. */
    default boolean wasStartedSinceBoot() throws UnitException {
        return true;
    }

    /** Returns why etcd or the agent would not start at boot, with the step that changes it. */
    default Optional<Notice> findBootObstacle() throws UnitException {
        throw new UnitException("etcd is not a systemd unit");
    }

    /** Returns false if the volume at this mount point would be missing after a boot. */
    default boolean isMountedAtBoot(String mountPoint) throws UnitException {
        return true;
    }

    /** Returns whether a job for the unit is queued or running, such as a stop that waits for another unit. */
    default boolean hasJob() throws UnitException {
        return false;
    }

    /** Returns the memory that etcd may use, in bytes: the limit of its unit, or else the host's memory. 0 if unknown. */
    default long memoryLimit() {
        return 0;
    }

    /** Returns whether etcd-agent-guard.service is enabled for the unit. Does not query the service manager. */
    default boolean isGuarded() {
        return false;
    }

    /** Returns the timer that starts etcd if the agent dies. */
    RescueTimer rescueTimer();
}
