package io.etcdagent.daemon.host.systemd;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** Runs operator-provided hooks: root-owned executables in the directory of a {@link HookType}. */
public interface Hooks {

    /** A started hook. It keeps running if the agent dies. Not thread-safe. */
    interface RunningHook {
        String name();

        /**
         * Returns the {@linkplain Hooks#sanitize sanitized} output lines since the previous call, oldest first. Lines
         * may be dropped if there are too many, and the last ones may arrive shortly after the hook exits.
         *
         * @throws UnitException if the output cannot be read; the hook itself may be unaffected
         */
        List<String> readNewLines() throws UnitException;

        /** Returns the result, or empty while the hook is running. */
        Optional<HookResult> result() throws UnitException;

        /**
         * Stops the hook, forcibly if necessary, and waits until all its processes have exited. Must also be called for
         * a hook that has finished, because it may have left processes behind. Afterwards, {@link Hooks#findRunning} no
         * longer returns it.
         *
         * @param timeout must exceed the 20 seconds that the unit allows between SIGTERM and SIGKILL
         * @throws UnitException if processes remain after the timeout, or if that cannot be determined
         */
        void stop(Duration timeout) throws UnitException;
    }

    /**
     * The result of a hook. An unknown result is treated as a failure.
     *
     * @param message for example {@code exit status 3}; for a failure, it includes the command that shows the full
     *     output
     */
    record HookResult(boolean succeeded, String message) {}

    /** Returns the reason why the hook cannot run, or empty if it can. Called before etcd is stopped. */
    Optional<String> blocker(String name);

    /** Returns the reason why the hook is unnecessary and etcd need not be stopped, or empty if it is needed. */
    default Optional<String> skipReason(String name) throws UnitException {
        return Optional.empty();
    }

    /**
     * Sets the argument passed to subsequently started hooks.
     *
     * @param version the etcd release to install, or empty for no argument
     */
    default void setTargetVersion(Optional<String> version) throws UnitException {}

    /**
     * Starts a hook without waiting for it.
     *
     * @throws UnitException if there is a {@link #blocker}, a hook is already running, or the start fails
     */
    RunningHook start(String name) throws UnitException;

    /**
     * Returns the hook that a previous agent process started but did not {@linkplain RunningHook#stop stop}. A running
     * hook is always found, because etcd must not be started while it runs.
     */
    Optional<RunningHook> findRunning(String name) throws UnitException;

    /**
     * Makes a line of hook output safe for a terminal by truncating it and replacing control characters with question
     * marks.
     */
    static String sanitize(String line) {
        int maxLength = 1000;
        StringBuilder sanitized = new StringBuilder();
        line.codePoints()
                .limit(maxLength)
                .map(c -> Character.isISOControl(c) && c != '\t' ? '?' : c)
                .forEach(sanitized::appendCodePoint);
        return line.codePointCount(0, line.length()) > maxLength ? sanitized + " (truncated)" : sanitized.toString();
    }
}
