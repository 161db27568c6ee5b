package io.etcdagent.daemon.restart.guard;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Writes the disruption record for a pending systemd job. Its only gate is the quorum. {@code CrashRecovery} removes
 * the record.
 *
 * <p>This operation never starts or stops a unit. Doing so would replace the pending job, and systemd rejects these
 * requests during shutdown.
 */
public final class GuardOperation extends Operation {

    public GuardOperation(OperationRun run, OperationServices services) {
        super(run, services);
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        Notice success = Notice.of(run.node().label() + " can be stopped now.");
        try {
            // Crash recovery runs on this thread, so it sees the pending job before it could remove the record.
            if (run.isRecordHeldForStop()) {
                refuseIfAnyFails(checkGates(GateStage.withoutLock(run)));
                return OperationResult.skipped(success);
            }
        } catch (CoordinationException | OperationStoreException e) {
            throw OperationAbortedException.failed(e);
        }

        stop.acquireLock();
        stop.writeRecord();
        stop.recheckAndCommit();
        // Before the job is released, because the agent must find the record after a crash or a reboot.
        run.enterPhase(Phase.STOPPED, "marking the member as ready to stop");
        return OperationResult.of(OperationState.SUCCEEDED, success);
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        ClusterView cluster = observer.observeCluster();
        run.recordBaseline(cluster);
        Optional<String> loss = cluster.members().isEmpty()
                ? Optional.of("Cannot read the member list.")
                : new GuardPolicy(cluster, run.node().member(), Map.of()).findQuorumLoss(Optional.empty());
        return List.of(loss.map(reason -> GateView.fail(GateId.QUORUM_AFTER_STOP, reason))
                .orElseGet(() -> GateView.pass(GateId.QUORUM_AFTER_STOP, "The other voters form a quorum.")));
    }
}
