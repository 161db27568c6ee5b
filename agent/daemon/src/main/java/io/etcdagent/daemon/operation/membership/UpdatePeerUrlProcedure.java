package io.etcdagent.daemon.operation.membership;

import io.etcdagent.daemon.decision.gates.PeerUrlGates;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.Optional;
import java.util.Set;

/** The procedure that creates an {@link UpdatePeerUrlOperation} for each request. */
public final class UpdatePeerUrlProcedure extends MembershipProcedure {

    public UpdatePeerUrlProcedure(MembershipServices services) {
        super(services);
    }

    @Override
    public OperationKind kind() {
        return OperationKind.UPDATE_PEER_URL;
    }

    @Override
    public Set<GateId> overridableGates() {
        return GateCheck.overridableWithStartGates(PeerUrlGates.overridable());
    }

    /** Never waits, because the operation may have stopped a member that the quorum depends on. */
    @Override
    public Optional<PendingWork> resumeBlocker(OperationCheckpoint checkpoint) {
        return Optional.empty();
    }

    @Override
    public Operation create(OperationRun run) {
        return new UpdatePeerUrlOperation(run, services);
    }
}
