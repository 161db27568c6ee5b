package io.etcdagent.daemon.host.systemd;

import java.time.Duration;
import java.util.Optional;

/** Runs the hooks that follow a backup: executables that the operator has provided, and that only root may modify. */
public interface Hooks {

    /** A started hook. It keeps running if the agent dies. Not thread-safe. */
    interface RunningHook {

        /** Returns the result, or empty while the hook is running. */
        Optional<HookResult> result() throws UnitException;

        /**
         * Stops the hook, forcibly if necessary, and waits until all its processes have exited. Must also be called for
         * a hook that has finished, because it may have left processes behind.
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

    /**
     * Starts a hook without waiting for it.
     *
     * @throws UnitException if the hook is unsafe to run or is already running, or the start fails
     */
    RunningHook start(String name) throws UnitException;

    /** Returns whether the hook runs, as it may since before this agent's start. */
    default boolean isRunning(String name) throws UnitException {
        return false;
    }

    /** Returns the first line of a file in which the rehearsal has left its result, or empty if there is none. */
    default Optional<String> readRehearsalResult(String file) {
        return Optional.empty();
    }
}
