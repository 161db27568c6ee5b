package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.advice.Steps;
import io.etcdagent.daemon.decision.assessment.ConfiguredMember;
import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord;
import io.etcdagent.daemon.etcd.coordination.PhaseRules;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.ResumableProcedure;
import io.etcdagent.daemon.operation.UnsafeStartException;
import io.etcdagent.protocol.OperationState;
import java.util.Optional;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Base class for the recovery and rebuild procedures. */
abstract class ReplacementProcedure implements ResumableProcedure {

    private static final Logger log = LoggerFactory.getLogger(ReplacementProcedure.class);

    final LocalEtcd localEtcd;
    final Coordination coordination;
    final MemberLifecycle lifecycle;
    final RestoredData restoredData;
    private final Supplier<Optional<LocalNode>> configuredNode;

    ReplacementProcedure(
            LocalEtcd localEtcd,
            Coordination coordination,
            MemberLifecycle lifecycle,
            RestoredData restoredData,
            Supplier<Optional<LocalNode>> configuredNode) {
        this.localEtcd = localEtcd;
        this.coordination = coordination;
        this.lifecycle = lifecycle;
        this.restoredData = restoredData;
        this.configuredNode = configuredNode;
    }

    /** Returns the node according to etcd's settings, even if its member is dead or has been removed. */
    @Override
    public Optional<LocalNode> localNode() {
        return configuredNode.get();
    }

    @Override
    public LocalNode resumedNode(OperationCheckpoint checkpoint) {
        Optional<LocalNode> node = configuredNode.get();
        return new LocalNode(
                node.map(LocalNode::cluster).orElseGet(() -> ClusterId.parse(checkpoint.clusterId())),
                MemberId.parse(checkpoint.memberId()),
                localEtcd.configuredMember().map(ConfiguredMember::name).orElse("local member"),
                node.map(LocalNode::host).orElse(""));
    }

    /** Returns the disruption record of the operation, if it has one. */
    abstract Optional<DisruptionRecord.StoredDisruption> readOwnedRecord(String operationId)
            throws CoordinationException;

    @Override
    public void cleanUp(OperationCheckpoint checkpoint) throws CoordinationException, OperationStoreException {
        // In the earlier phases, the agent may still be monitoring a cluster that has permanently lost its quorum.
        Optional<DisruptionRecord.StoredDisruption> stored = PhaseRules.mayHaveWrittenRecord(checkpoint.phase())
                ? readOwnedRecord(checkpoint.operationId())
                : Optional.empty();
        restoredData.deleteStaged();
        if (PhaseRules.mayHaveArmedTimer(checkpoint.phase())) {
            try {
                localEtcd.unit().rescueTimer().disarm();
            } catch (UnitException e) {
                log.warn("{}", e.getMessage());
            }
        }
        if (stored.isPresent()) {
            coordination.record().clear(stored.get().token());
        }

        coordination.store().write(checkpoint.afterUndo(OperationState.FAILED));
        log.warn(
                "Operation {} on member {} ended without changing anything. To retry, run: etcd-agentctl {}",
                checkpoint.operationId(),
                checkpoint.memberId(),
                checkpoint.kind().wireName());
    }

    /** Undoes an operation before its point of no return, and starts etcd again if it was running before. */
    OperationResult undo(OperationRun run, OperationAbortedException reason) {
        if (run.checkpoint().mayHaveStoppedEtcd() && !run.mustStayStopped()) {
            try {
                lifecycle.starter().start();
            } catch (UnsafeStartException e) {
                OperationResult result =
                        run.undo(reason).withEtcdDown(kind(), "etcd was stopped and has not been restarted.");
                return result.withNotice(result.notice()
                        .withDetail("Cannot start etcd safely: " + e.getMessage())
                        .withNext(Steps.START.withPurpose("After fixing the cause")));
            } catch (UnitException e) {
                // systemd may still stop the unit. Crash recovery retries the start and completes the undo.
                return reason.toResult(kind()).withPendingCleanup("Cannot start etcd again yet: " + e.getMessage());
            }
        }
        return run.undo(reason);
    }
}
