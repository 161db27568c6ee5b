package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;

/**
 * Lets other tools reboot this host: writes its record like a {@link StopOperation}, and leaves it to the reboot to
 * stop etcd. {@link CrashRecovery} ends it after the boot, and a {@link StartOperation} at any time.
 *
 * <p>It never asks systemd to start or stop anything, because systemd refuses that once the host is going down, and
 * that is when etcd-agent-reboot-lock.service requests the lock.
 */
final class RebootLockOperation extends Operation {

    private final SafeStop stop = new SafeStop(run);

    RebootLockOperation(OperationRun run) {
        super(run);
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        try {
            stop.acquireLock();
            stop.awaitGates();
            stop.transferLeadership();
            stop.writeRecord();
            stop.recheckAndCommit();
            // Written to the journal before the caller gets an answer, because the agent must find it there after the
            // reboot.
            run.enterPhase(Phase.HOOK, "the host may be rebooted");
            return OperationResult.of(
                    OperationState.SUCCEEDED,
                    "you can reboot the host of " + run.node().label()
                            + " now; no other member is stopped until it is back; if you do not reboot it:"
                            + " etcd-agentctl reboot-lock release");
        } catch (OperationAbortedException e) {
            return run.undo(e);
        } finally {
            stop.releaseLock();
        }
    }
}
