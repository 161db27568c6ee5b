package io.etcdagent.daemon.operation.maintenance;

import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.decision.gates.DiskSpaceGate;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.SnapshotGate;
import io.etcdagent.daemon.decision.gates.StartGates;
import io.etcdagent.daemon.decision.gates.StopGates;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.Procedure;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/** The {@link Procedure} that creates a {@link DefragmentOperation} for each request. */
public final class DefragmentProcedure implements Procedure {

    private final LocalEtcd localEtcd;
    private final MemberLifecycle lifecycle;
    private final OperationGates gates;

    /** Creates the procedure, whose gates are the stop gates and checks for disk space and snapshots. */
    public DefragmentProcedure(
            LocalEtcd localEtcd, MemberLifecycle lifecycle, GateCheck stopGates, StorageLimits storage) {
        this.localEtcd = localEtcd;
        this.lifecycle = lifecycle;
        this.gates = stopGates.withExtraGates(
                (cluster, overrides) -> DiskSpaceGate.checkLocalMember(
                        cluster, storage.localFree().get(), overrides),
                (cluster, overrides) ->
                        SnapshotGate.check(storage.sendingSnapshot().apply(localEtcd.endpoint()), overrides));
    }

    @Override
    public OperationKind kind() {
        return OperationKind.DEFRAGMENT;
    }

    @Override
    public Optional<LocalNode> localNode() {
        return localEtcd.node();
    }

    @Override
    public Set<GateId> overridableGates() {
        Set<GateId> gateIds = new TreeSet<>(Gate.overridable(StopGates.GATES));
        gateIds.add(GateId.DISK_SPACE);
        gateIds.add(GateId.NO_SNAPSHOT);
        gateIds.addAll(StartGates.overridable());
        return gateIds;
    }

    @Override
    public Optional<OperationGates> admissionGates() {
        return Optional.of(gates);
    }

    @Override
    public Operation create(OperationRun run) {
        return new DefragmentOperation(run, localEtcd, lifecycle, gates);
    }
}
