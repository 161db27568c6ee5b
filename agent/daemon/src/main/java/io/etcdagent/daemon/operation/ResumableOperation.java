package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.PhaseRules;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.member.UnsafeStartException;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An operation that changes the member list. It cannot be undone after its point of no return, so after a failure or an
 * agent restart the engine creates it again from its checkpoint, and either resumes it or cleans up after it.
 */
public abstract class ResumableOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(ResumableOperation.class);

    protected ResumableOperation(OperationRun run, OperationServices services) {
        super(run, services);
    }

    /** Returns the condition that blocks a committed operation, or empty if it can be resumed now. */
    public abstract Optional<PendingWork> findResumeBlocker();

    /**
     * Cleans up after an operation that ended without changing anything. Does not wait for the member to be healthy.
     *
     * @throws CoordinationException if the disruption record cannot be read or removed
     */
    public void cleanUp() throws CoordinationException, OperationStoreException, UnitException {
        OperationCheckpoint checkpoint = run.checkpoint();
        if (PhaseRules.mayHaveArmedTimer(checkpoint.phase())) {
            run.timerRenewal().disarm();
        }
        // Reading the record requires a quorum, which the cluster may have lost permanently. A rebuild writes none.
        if (PhaseRules.mayHaveWrittenRecord(checkpoint.phase())
                && !checkpoint.kind().isPartOfRebuild()) {
            services.coordination().record().clearIfOwnedBy(run.id());
        }
        services.coordination().store().write(checkpoint.afterUndo(OperationState.FAILED));
        log.warn(
                "Operation {} on member {} ended without changing anything. The {} can be repeated",
                run.id(),
                checkpoint.memberId(),
                checkpoint.kind().wireName());
    }

    /** Undoes an operation before its point of no return, and starts etcd again if it was running before. */
    protected final OperationResult undoAndRestart(OperationAbortedException reason) {
        if (run.checkpoint().mayHaveStoppedEtcd() && !run.mustStayStopped()) {
            try {
                lifecycle.starter().start();
                return run.undo(reason).withDetail("etcd was stopped for the last check, and has been started again.");
            } catch (UnsafeStartException e) {
                OperationResult result = run.undo(reason)
                        .withEtcdDown(run.request().kind(), "etcd was stopped and has not been restarted.");
                return result.withNotice(result.notice()
                        .withDetail("Cannot start etcd safely: " + e.getMessage())
                        .withNext(e.gate().next())
                        .withNext(spell(Steps.START.withPurpose("After fixing the cause"))));
            } catch (UnitException e) {
                // systemd may still stop the unit. Crash recovery retries the start and completes the undo.
                return reason.toResult(run.request().kind())
                        .withPendingCleanup("Cannot start etcd again yet: " + e.getMessage());
            }
        }
        return run.undo(reason);
    }

    /** Returns a result that causes the engine to resume the operation later. */
    protected OperationResult unfinished(String cause) {
        return OperationResult.unfinished(
                Notice.of(run.request().kind().displayName() + " is not finished. The agent keeps retrying.")
                        .withDetail(cause));
    }
}
