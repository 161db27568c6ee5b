package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.Optional;
import java.util.Set;

/**
 * Defines one kind of operation for the operation engine. Procedures outside this package are registered through
 * {@link Procedures}.
 */
public interface Procedure {

    OperationKind kind();

    /** Returns the node that a new operation would run on, or empty if it has not been identified yet. */
    Optional<LocalNode> localNode();

    /** Returns the soft gates that a request may override. */
    Set<GateId> overridableGates();

    /**
     * Returns the gates that can refuse a request before it becomes an operation, or empty if only the operation itself
     * can evaluate its gates.
     */
    Optional<OperationGates> admissionGates();

    /** Creates the operation without starting it. */
    Operation create(OperationRun run);
}
