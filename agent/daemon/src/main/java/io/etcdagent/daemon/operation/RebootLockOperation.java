package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;

/**
 * Allows another program to reboot the host. Writes a disruption record like a {@link StopOperation}, but leaves the stop
 * to the reboot. {@link CrashRecovery} removes the record once the member is healthy again. A {@link StartOperation} can
 * remove it at any time.
 */
final class RebootLockOperation extends Operation {

    private final OperationGates gates;
    private final SafeStop stop;

    RebootLockOperation(OperationRun run, OperationGates gates, MemberLifecycle lifecycle) {
        super(run);
        this.gates = gates;
        this.stop = lifecycle.newStop(run, gates);
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        try {
            stop.prepare();
            stop.recheckAndCommit();
            // Write the checkpoint before notifying the caller, because the agent must find the lock after a crash or a
            // reboot.
            run.enterPhase(Phase.HOOK, "marking the member as ready to stop");
            return OperationResult.of(OperationState.SUCCEEDED, describeSuccess());
        } catch (OperationAbortedException e) {
            return run.undo(e);
        } finally {
            stop.releaseLock();
        }
    }

    private Notice describeSuccess() {
        return Notice.of("The host of " + run.node().label() + " can be rebooted now.")
                .withDetail("No other member can be stopped until this one is healthy after the reboot.")
                .withNext(NextCommands.RELEASE_REBOOT_LOCK);
    }

    @Override
    protected OperationResult dryRun() {
        return dryRun(gates);
    }
}
