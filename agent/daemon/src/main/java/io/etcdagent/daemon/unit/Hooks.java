package io.etcdagent.daemon.unit;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * The operator's own steps, which run while etcd is down between stop and start. They are executables in
 * {@code /etc/etcd-agent/between.d} that belong to root.
 */
public interface Hooks {

    /** A step that was started. It continues if the agent dies. For one thread. */
    interface RunningHook {
        String name();

        /**
         * The lines that the step printed since the last call, oldest first, as {@link #sanitize} shows them. If there
         * are very many, some are left out. The last ones can arrive shortly after the step has ended.
         *
         * @throws UnitException if they cannot be read now; that says nothing about the step itself
         */
        List<String> readNewLines() throws UnitException;

        /** The result, if the step has ended by itself; empty while it is running. */
        Optional<HookResult> result() throws UnitException;

        /**
         * Ends the step, by force if needed, and returns when none of its processes is left. Call this also for a step
         * that has ended by itself: it may have left processes. Afterwards {@link Hooks#findRunning} does not find the
         * step.
         *
         * @param timeout more than the 20 seconds that systemd's unit gives a step between SIGTERM and SIGKILL
         * @throws UnitException if a process of the step is left after the deadline, or if that is not known
         */
        void stop(Duration timeout) throws UnitException;
    }

    /**
     * The result of a step. A step whose result is not known counts as failed.
     *
     * @param message for instance {@code exit status 3}; for a failure, also where to read all of its output
     */
    record HookResult(boolean succeeded, String message) {}

    /** Why this step cannot run, for operators; empty if it can. Asked before anything is stopped. */
    Optional<String> blocker(String name);

    /** Why the step is not needed now, so that etcd is not stopped for it; empty if it is needed. */
    default Optional<String> skipReason(String name) throws UnitException {
        return Optional.empty();
    }

    /**
     * Starts a step and returns at once.
     *
     * @throws UnitException if it was not started: there is an {@link #blocker}, or a step is still running
     */
    RunningHook start(String name) throws UnitException;

    /**
     * The step of that name that an earlier process of this agent started and did not {@linkplain RunningHook#stop end}. A step
     * that is still running is always found, because etcd must not be started meanwhile.
     */
    Optional<RunningHook> findRunning(String name) throws UnitException;

    /**
     * A line that a step printed, safe to show on a terminal: a long one is cut, and control characters become question
     * marks.
     */
    static String sanitize(String line) {
        int maxLength = 1000;
        StringBuilder sanitized = new StringBuilder();
        line.codePoints()
                .limit(maxLength)
                .map(c -> Character.isISOControl(c) && c != '\t' ? '?' : c)
                .forEach(sanitized::appendCodePoint);
        return line.codePointCount(0, line.length()) > maxLength ? sanitized + " (cut)" : sanitized.toString();
    }
}
