package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.List;

/**
 * Allows another program to stop etcd. Writes a disruption record like a {@link StopOperation}, but leaves the stop to
 * a reboot ({@link OperationKind#REBOOT_LOCK}) or to a pending systemd job ({@link OperationKind#GUARD}).
 * {@link CrashRecovery} removes the record once the member is healthy again. A {@link StartOperation} can remove the
 * record at any time.
 *
 * <p>This operation never starts or stops a unit. Doing so would replace the pending job, and systemd rejects these
 * requests during shutdown.
 */
final class ExternalStopOperation extends Operation {

    private final OperationGates gates;
    private final SafeStop stop;

    ExternalStopOperation(OperationRun run, OperationGates gates, MemberLifecycle lifecycle) {
        super(run);
        this.gates = gates;
        this.stop = lifecycle.newStop(run, gates);
    }

    /** Filters out the restart lock and disruption record gates, for a member that already holds the record. */
    static List<GateView> withoutLockGates(List<GateView> gates) {
        return gates.stream()
                .filter(gate -> !gate.is(GateId.NO_OTHER_DISRUPTION) && !gate.is(GateId.LOCK_AVAILABLE))
                .toList();
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        OperationKind kind = run.request().kind();
        try {
            return kind == OperationKind.GUARD && run.isRecordHeldForStop() ? reuseRecord() : acquireRecord();
        } catch (CoordinationException | OperationStoreException e) {
            return OperationAbortedException.failed(e).toResult(kind);
        }
    }

    private OperationResult acquireRecord() throws InterruptedException {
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

    /**
     * Checks the other members again under the existing record. Crash recovery runs on the same thread, so it cannot
     * remove the record during this check. The next recovery pass detects the pending job.
     */
    private OperationResult reuseRecord() {
        run.events().enterPhase(Phase.CHECK, "checking the gates; this member already holds the disruption record");
        List<GateView> failedGates = Gate.failed(withoutLockGates(gates.dryRun(run.request())));
        return failedGates.isEmpty()
                ? OperationResult.skipped(describeSuccess())
                : OperationResult.refused(run.request().kind(), failedGates);
    }

    private Notice describeSuccess() {
        String label = run.node().label();
        if (run.request().kind() == OperationKind.GUARD) {
            return Notice.of(label + " can be stopped now.")
                    .withDetail("No other member can be stopped until this one is healthy again.");
        }
        return Notice.of("The host of " + label + " can be rebooted now.")
                .withDetail("No other member can be stopped until this one is healthy after the reboot.")
                .withNext(NextCommands.RELEASE_REBOOT_LOCK);
    }

    @Override
    protected OperationResult dryRun() {
        return dryRun(gates);
    }
}
