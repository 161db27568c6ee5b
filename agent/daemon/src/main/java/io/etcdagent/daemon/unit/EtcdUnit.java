package io.etcdagent.daemon.unit;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The unit that runs etcd on this node. Every method asks the supervisor anew and has a deadline of its own; nothing is
 * cached.
 */
public interface EtcdUnit {

    /** The unit's name as an operator knows it. */
    String name();

    /** What to do about it without the agent, for messages to operators. */
    ManualCommands manualCommands();

    /** What the unit is doing now. */
    UnitState state() throws UnitException;

    /**
     * Stops etcd and returns when no process of it is left.
     *
     * @throws UnitException also if a process is left after the deadline
     */
    void stop(Duration timeout) throws UnitException;

    /**
     * Asks for etcd to be started and returns at once: a member without a quorum may never get ready, so the caller
     * watches {@link #state}. No effect if etcd runs. Clears an earlier failure that would forbid the start.
     */
    void start() throws UnitException;

    /** The newest lines that etcd logged, oldest first; empty if there are none. */
    List<String> logTail(int maxLines) throws UnitException;

    /** The newest lines of the newest run, oldest first; the run may have ended. */
    List<String> invocationLog(int maxLines) throws UnitException;

    /**
     * The newest lines of one run, oldest first, and of no other run; empty if that run's log is not known.
     *
     * @param invocationId the id from {@link UnitState#invocationId}
     */
    List<String> invocationLog(String invocationId, int maxLines) throws UnitException;

    /** The files that determine how etcd is started, as far as they are known: unit, settings and program. */
    default List<Path> settingsFiles() throws UnitException {
        return List.of();
    }

    /** The timer that starts etcd if this agent dies and does not come back. */
    RescueTimer rescueTimer();

    /** How etcd joins a cluster at its next start. */
    JoinSettings joinSettings();
}
