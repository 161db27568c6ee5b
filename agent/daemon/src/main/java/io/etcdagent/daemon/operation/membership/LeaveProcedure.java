package io.etcdagent.daemon.operation.membership;

import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.RemovalGates;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/** The procedure that creates a {@link LeaveOperation} for each request. */
public final class LeaveProcedure extends MembershipProcedure {

    /** Locates etcd's data directory. */
    @FunctionalInterface
    public interface DataLocator {

        /** Returns the data directory, or throws if its location is unknown. */
        DataDirectory locate() throws IOException;
    }

    private final DataLocator dataLocator;
    private final Supplier<ClusterView> latestView;

    /**
     * Creates the procedure.
     *
     * @param latestView supplies the result of the latest health check without blocking
     */
    public LeaveProcedure(MembershipServices services, DataLocator dataLocator, Supplier<ClusterView> latestView) {
        super(services);
        this.dataLocator = dataLocator;
        this.latestView = latestView;
    }

    @Override
    public OperationKind kind() {
        return OperationKind.LEAVE;
    }

    /** Returns the node of the last known local member, even if that member has been removed. */
    @Override
    public Optional<LocalNode> localNode() {
        ClusterView cluster = latestView.get();
        return cluster.members().flatMap(list -> cluster.localId().map(member -> newNode(list.clusterId(), member)));
    }

    @Override
    public Set<GateId> overridableGates() {
        return Gate.overridable(RemovalGates.LEAVE);
    }

    @Override
    public Operation create(OperationRun run) {
        return new LeaveOperation(run, services, dataLocator);
    }
}
