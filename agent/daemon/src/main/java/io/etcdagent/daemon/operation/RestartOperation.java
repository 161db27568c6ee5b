package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Stops etcd, runs the operator's step if one is named, starts etcd, and waits until the member is back. */
final class RestartOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(RestartOperation.class);

    /** How soon etcd must be stopped after the rescue timer was armed. */
    static final Duration MAX_STOP_DELAY = Duration.ofMinutes(1);

    /** How long a step may take to end once it is told to. */
    static final Duration HOOK_STOP_TIMEOUT = Duration.ofSeconds(30);

    private static final Duration LOOK_AGAIN = Duration.ofMillis(500);

    /** The output of a step is published as events. A flood of them must not delay the start of etcd. */
    private static final int MOST_LINES_TOLD = 1000;

    private final SafeStop stop = new SafeStop(run);
    private final Optional<String> between = Optional.ofNullable(run.request().hook());
    private int linesTold;

    RestartOperation(OperationRun run) {
        super(run);
    }

    /** The immediate result if the step has nothing to do, or if that cannot be determined; otherwise empty. */
    private Optional<OperationResult> needless() {
        try {
            Optional<String> why =
                    between.isEmpty() ? Optional.empty() : deps.steps().skipReason(between.get());
            return why.map(words -> OperationResult.skipped(Notice.of(words + "; " + run.nothingDone())));
        } catch (UnitException e) {
            return Optional.of(OperationResult.of(OperationState.FAILED, e.getMessage() + "; " + run.nothingDone()));
        }
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        Optional<OperationResult> needless = needless();
        if (needless.isPresent()) {
            return needless.get();
        }
        try {
            stop.acquireLock();
            stop.awaitGates();
            stop.transferLeadership();
            run.recordInvocationId();
            stop.writeRecord();
            stop.armRescueTimer(MAX_STOP_DELAY);
            run.enterPhase(Phase.STOP, "stopping etcd");
            stop.recheckAndCommit();
            // This was the point of no return.
            String problem = stop.stopEtcd();
            if (problem.isEmpty() && between.isPresent()) {
                problem = runStep(between.get());
            }
            return MemberStart.startAndVerify(run, problem);
        } catch (OperationAbortedException e) {
            return run.undo(e);
        } finally {
            stop.releaseLock();
        }
    }

    @Override
    protected OperationResult dryRun() {
        return needless().orElseGet(super::dryRun);
    }

    /**
     * Runs the operator's step while etcd is down. A step that takes too long is ended. Whatever happens to it, etcd is
     * started afterwards, but only when the step has ended, unless it cannot be ended even by force.
     *
     * @return what went wrong, empty when nothing did
     */
    private String runStep(String name) throws InterruptedException {
        run.advance(Phase.HOOK, "running the step " + name);
        try {
            Hooks.RunningHook step = deps.steps().start(name);
            // If this agent exits meanwhile, the step goes on: it may be what upgrades the agent.
            Hooks.HookResult ended = awaitEnd(step);
            step.stop(HOOK_STOP_TIMEOUT);
            return ended.succeeded() ? "" : "the step " + name + " failed: " + ended.message();
        } catch (UnitException e) {
            return "the step " + name + " did not finish: " + e.getMessage();
        }
    }

    private Hooks.HookResult awaitEnd(Hooks.RunningHook step) throws InterruptedException {
        Deadline deadline = deps.time().after(deps.stepTimeout());
        Duration pause = LOOK_AGAIN.dividedBy(16);
        while (true) {
            run.timerRenewal().renewIfDue();
            Optional<Hooks.HookResult> ended = endOf(step);
            tellNewLines(step);
            if (ended.isPresent()) {
                return ended.get();
            }
            if (deadline.isExpired()) {
                return new Hooks.HookResult(
                        false,
                        (OperationRequest.isRebootHook(step.name())
                                        ? "the host did not go down within "
                                        : "it is stopped because it took longer than ")
                                + deps.stepTimeout().toSeconds() + " s");
            }
            run.sleep(pause);
            // A short step should not keep etcd down longer than necessary, and a long one need not be checked all the
            // time.
            pause = pause.compareTo(LOOK_AGAIN) < 0 ? pause.multipliedBy(2) : LOOK_AGAIN;
        }
    }

    /**
     * How a step of this boot ended; empty while it is running. A step that has ordered a reboot counts as running:
     * etcd must not be started, nor its record removed, just before the host goes down.
     */
    static Optional<Hooks.HookResult> ended(Hooks.RunningHook step) throws UnitException {
        return step.result().filter(end -> !end.succeeded() || !OperationRequest.isRebootHook(step.name()));
    }

    /** A failed look says nothing about the step, so it is repeated until the time is up. */
    private static Optional<Hooks.HookResult> endOf(Hooks.RunningHook step) {
        try {
            return ended(step);
        } catch (UnitException e) {
            log.warn("it is not known whether the step {} has ended: {}", step.name(), e.getMessage());
            return Optional.empty();
        }
    }

    /** The output only informs people, so the step goes on if it cannot be read. */
    private void tellNewLines(Hooks.RunningHook step) {
        try {
            for (String line : step.readNewLines()) {
                if (linesTold < MOST_LINES_TOLD) {
                    run.reportProgress(step.name() + ": " + line);
                } else if (linesTold == MOST_LINES_TOLD) {
                    run.reportProgress(
                            step.name() + ": (more than " + MOST_LINES_TOLD + " lines; the rest is not shown)");
                }
                linesTold = Math.min(linesTold + 1, MOST_LINES_TOLD + 1);
            }
        } catch (UnitException e) {
            log.warn("the output of the step {} cannot be read: {}", step.name(), e.getMessage());
        }
    }
}
