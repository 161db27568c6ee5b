package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;

/**
 * Lets another tool reboot this host. Writes a disruption record like a {@link StopOperation}, but leaves stopping etcd
 * to the reboot. {@link CrashRecovery} releases the lock after the boot, and a {@link StartOperation} releases it at
 * any time.
 *
 * <p>Never asks systemd to start or stop a unit: etcd-agent-reboot-lock.service requests the lock during shutdown, when
 * systemd rejects such jobs.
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
            stop.acquireLock();
            stop.awaitGates();
            stop.transferLeadership();
            stop.writeRecord();
            stop.recheckAndCommit();
            // Checkpointed before the caller is notified, because the agent must find the lock after the reboot.
            run.enterPhase(Phase.HOOK, "recording that this host holds the reboot lock");
            return OperationResult.of(
                    OperationState.SUCCEEDED,
                    Notice.of("The host of " + run.node().label() + " can be rebooted now.")
                            .withDetail("No other member can be stopped until this one is healthy after the reboot.")
                            .withNext(NextCommands.RELEASE_REBOOT_LOCK));
        } catch (OperationAbortedException e) {
            return run.undo(e);
        } finally {
            stop.releaseLock();
        }
    }

    @Override
    protected OperationResult dryRun() {
        return dryRun(gates);
    }
}
