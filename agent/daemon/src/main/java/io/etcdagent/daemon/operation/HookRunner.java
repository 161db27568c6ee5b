package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the operator's hook while etcd is down.
 *
 * @param timeout the maximum duration of a hook or a host reboot
 */
public record HookRunner(Hooks hooks, Duration timeout) {

    private static final Logger log = LoggerFactory.getLogger(HookRunner.class);

    /** How long a hook may take to exit after a stop request. */
    public static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private static final Duration MAX_POLL_INTERVAL = Duration.ofMillis(500);

    /** The first poll interval. It is short, so that a short hook does not prolong the downtime. */
    private static final Duration INITIAL_POLL_INTERVAL = MAX_POLL_INTERVAL.dividedBy(16);

    /** Limits the hook output that is published as events, so that a flood of events cannot delay etcd's start. */
    private static final int MAX_OUTPUT_LINES = 1000;

    /**
     * Runs a hook, and stops it if it times out. Returns only after the hook has exited, unless it cannot be killed.
     *
     * @return the failure, or empty if the hook succeeded
     */
    public Optional<String> run(OperationRun run, String name) throws InterruptedException {
        run.advance(Phase.HOOK, "running hook '" + name + "'");
        try {
            hooks.setTargetVersion(Optional.ofNullable(run.request().targetVersion()));
            // The hook keeps running if the agent exits, because it may be upgrading the agent.
            Hooks.RunningHook hook = hooks.start(name);
            OutputForwarder output = new OutputForwarder(run, hook);
            Optional<Hooks.HookResult> result = awaitResult(run, hook, output);
            hook.stop(STOP_TIMEOUT);
            if (result.filter(Hooks.HookResult::succeeded).isEmpty()) {
                // The last lines, which have the error, can reach the journal after the exit.
                output.forwardNewLines();
            }
            if (result.isEmpty()) {
                return Optional.of(timeoutMessage(name));
            }
            return result.get().succeeded()
                    ? Optional.empty()
                    : Optional.of("Hook '" + name + "' failed: " + result.get().message());
        } catch (UnitException e) {
            return Optional.of("Hook '" + name + "' did not complete: " + e.getMessage());
        }
    }

    private Optional<Hooks.HookResult> awaitResult(OperationRun run, Hooks.RunningHook hook, OutputForwarder output)
            throws InterruptedException {
        return run.poller(MAX_POLL_INTERVAL)
                .withBackoffFrom(INITIAL_POLL_INTERVAL)
                .pollUntilPresent(run.time().after(timeout), () -> {
                    run.timerRenewal().renewIfDue();
                    Optional<Hooks.HookResult> result = tryReadResult(hook);
                    output.forwardNewLines();
                    return result;
                });
    }

    public String timeoutMessage(String name) {
        return OperationRequest.isRebootHook(name)
                ? "Hook '" + name + "' failed: the host did not shut down within " + Durations.format(timeout) + "."
                : "Hook '" + name + "' timed out after " + Durations.format(timeout) + " and was stopped.";
    }

    /**
     * Returns the result of a hook that was started during this boot, or empty while it is running. A hook that has
     * requested a reboot is treated as running, because the agent must not start etcd or remove the disruption record
     * just before the host shuts down.
     */
    public static Optional<Hooks.HookResult> readResult(Hooks.RunningHook hook) throws UnitException {
        return hook.result().filter(result -> !result.succeeded() || !OperationRequest.isRebootHook(hook.name()));
    }

    /** Returns the hook's result, or empty if it is running or the query fails, which is retried until the timeout. */
    private static Optional<Hooks.HookResult> tryReadResult(Hooks.RunningHook hook) {
        try {
            return readResult(hook);
        } catch (UnitException e) {
            log.warn("Cannot read the state of hook {}: {}", hook.name(), e.getMessage());
            return Optional.empty();
        }
    }

    /** Publishes the output of a hook as events. The output is informational, so errors are only logged. */
    private static final class OutputForwarder {

        private final OperationRun run;
        private final Hooks.RunningHook hook;
        private long lineCount;

        OutputForwarder(OperationRun run, Hooks.RunningHook hook) {
            this.run = run;
            this.hook = hook;
        }

        void forwardNewLines() {
            try {
                for (String line : hook.readNewLines()) {
                    if (lineCount < MAX_OUTPUT_LINES) {
                        run.reportOutput(hook.name(), line);
                    } else if (lineCount == MAX_OUTPUT_LINES) {
                        run.reportOutput(hook.name(), "(output truncated after " + MAX_OUTPUT_LINES + " lines)");
                    }
                    lineCount++;
                }
            } catch (UnitException e) {
                log.warn("Cannot read the output of hook {}: {}", hook.name(), e.getMessage());
            }
        }
    }
}
