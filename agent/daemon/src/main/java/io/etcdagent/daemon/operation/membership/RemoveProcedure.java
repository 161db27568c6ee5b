package io.etcdagent.daemon.operation.membership;

import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.RemovalGates;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.Set;

/** The procedure that creates a {@link RemoveOperation} for each request. */
public final class RemoveProcedure extends MembershipProcedure {

    public RemoveProcedure(MembershipServices services) {
        super(services);
    }

    @Override
    public OperationKind kind() {
        return OperationKind.REMOVE;
    }

    @Override
    public Set<GateId> overridableGates() {
        return Gate.overridable(RemovalGates.REMOVE);
    }

    @Override
    public Operation create(OperationRun run) {
        return new RemoveOperation(run, services);
    }
}
