package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.host.systemd.UnitException;
import java.util.Optional;

/**
 * A procedure that changes the member list. It cannot be undone after its point of no return, so the engine resumes it
 * after a failure or an agent restart by passing the stored checkpoint to {@link #create}.
 */
public interface ResumableProcedure extends Procedure {

    /** Returns the condition that blocks a committed operation, or empty if it can be resumed now. */
    Optional<PendingWork> resumeBlocker(OperationCheckpoint checkpoint);

    /** Returns the node on which an interrupted operation is resumed. Its member may no longer exist. */
    LocalNode resumedNode(OperationCheckpoint checkpoint);

    /**
     * Cleans up after an operation that ended without changing anything. Does not wait for the member to be healthy.
     *
     * @throws CoordinationException if the disruption record cannot be read or removed
     */
    void cleanUp(OperationCheckpoint checkpoint) throws CoordinationException, OperationStoreException, UnitException;
}
