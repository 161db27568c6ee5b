package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.assessment.DataInspector;
import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.RecoverGates;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/** Integrates {@link RecoverOperation} with the operation engine. */
public final class RecoverProcedure extends ReplacementProcedure {

    private final ClusterObserver observer;
    private final EtcdConnections connections;
    private final GateCheck stopGates;
    private final EtcdFailover etcd;
    private final MemberData memberData;
    private final StagingEtcd stagingEtcd;
    private final DataInspector inspector;

    /**
     * Creates the procedure.
     *
     * @param etcd the cluster client, which tries the other members first
     * @param configuredNode supplies the local node's identity from etcd's settings
     */
    public RecoverProcedure(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            EtcdConnections connections,
            Coordination coordination,
            MemberLifecycle lifecycle,
            GateCheck stopGates,
            EtcdFailover etcd,
            MemberData memberData,
            StagingEtcd stagingEtcd,
            RestoredData restoredData,
            DataInspector inspector,
            Supplier<Optional<LocalNode>> configuredNode) {
        super(localEtcd, coordination, lifecycle, restoredData, configuredNode);
        this.observer = observer;
        this.connections = connections;
        this.stopGates = stopGates;
        this.etcd = etcd;
        this.memberData = memberData;
        this.stagingEtcd = stagingEtcd;
        this.inspector = inspector;
    }

    @Override
    public OperationKind kind() {
        return OperationKind.RECOVER;
    }

    @Override
    public Set<GateId> overridableGates() {
        return GateCheck.overridableWithStartGates(Gate.overridable(RecoverGates.GATES));
    }

    @Override
    public Optional<OperationGates> admissionGates() {
        return Optional.of(newGateCheck());
    }

    @Override
    public Operation create(OperationRun run) {
        return new RecoverOperation(
                run, localEtcd, observer, connections, lifecycle, this, newGateCheck(), etcd, memberData, stagingEtcd);
    }

    private RecoverGateCheck newGateCheck() {
        return new RecoverGateCheck(
                localEtcd, observer, stopGates, memberData, stagingEtcd, inspector, this::localNode);
    }

    @Override
    Optional<DisruptionRecord.StoredDisruption> readOwnedRecord(String operationId) throws CoordinationException {
        return coordination.record().readIfOwnedBy(operationId);
    }

    @Override
    public void cleanUp(OperationCheckpoint checkpoint) throws CoordinationException, OperationStoreException {
        memberData.removeStartInhibitor(checkpoint.operationId());
        super.cleanUp(checkpoint);
    }

    @Override
    public Optional<PendingWork> resumeBlocker(OperationCheckpoint checkpoint) {
        ClusterView cluster = observer.observeCluster();
        if (cluster.isListStale() && !MemberReplacement.isSuperseded(checkpoint, cluster)) {
            memberData.completeInstallation(checkpoint);
            // The quorum may be permanently lost, so a rebuild or a join must still be accepted.
            return Optional.of(new PendingWork.MemberUnhealthy(
                    Notice.of("Recovery " + checkpoint.operationId() + " is waiting for a quorum.")
                            .withDetail("A snapshot for use with rebuild --backup was saved before the recovery: "
                                    + memberData.snapshotPath(checkpoint.operationId()))));
        }
        return checkSuspension(checkpoint, cluster);
    }

    /**
     * Returns what a suspended recovery is waiting for, or empty if it can continue. A suspended recovery must not
     * reacquire the disruption record, because the down voter's own recovery needs the record.
     */
    private Optional<PendingWork> checkSuspension(OperationCheckpoint checkpoint, ClusterView cluster) {
        ReplacementPlan plan = checkpoint.replacement();
        if (checkpoint.phase() != Phase.ADD || plan == null) {
            return Optional.empty();
        }
        List<Member> downVoters = localEtcd
                .configuredMember()
                .map(configured -> new ReplacementContext(configured, cluster).votersBlockingAdd(plan))
                .orElse(List.of());
        try {
            if (downVoters.isEmpty()
                    || readOwnedRecord(checkpoint.operationId()).isPresent()) {
                return Optional.empty();
            }
            return Optional.of(new PendingWork.MemberUnhealthy(
                    RecoverOperation.describeSuspension(checkpoint.operationId(), downVoters)));
        } catch (CoordinationException e) {
            return Optional.of(new PendingWork.MemberUnhealthy(
                    Notice.of("Recovery " + checkpoint.operationId() + " cannot be resumed yet.")
                            .withDetail(e.getMessage())));
        }
    }
}
