package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.MemberCache.PersistedMembers;
import io.etcdagent.daemon.cluster.OtherClusterDetector;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.RecoverGates;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.NextStep;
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
    private final OtherClusterDetector otherClusters;
    private final RebuildDetector rebuildDetector;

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
            OtherClusterDetector otherClusters,
            Supplier<Optional<LocalNode>> configuredNode,
            Keys keys) {
        super(localEtcd, coordination, lifecycle, restoredData, configuredNode);
        this.observer = observer;
        this.connections = connections;
        this.stopGates = stopGates;
        this.etcd = etcd;
        this.memberData = memberData;
        this.stagingEtcd = stagingEtcd;
        this.otherClusters = otherClusters;
        this.rebuildDetector = new RebuildDetector(localEtcd, connections, restoredData, keys.rebuild());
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
        // Only the operation can evaluate the gates in a rebuilt cluster.
        return otherClusters.findRebuiltCluster().isPresent() ? Optional.empty() : Optional.of(newGateCheck());
    }

    @Override
    public Operation create(OperationRun run) {
        return new RecoverOperation(
                run,
                localEtcd,
                observer,
                connections,
                lifecycle,
                this,
                newGateCheck(),
                etcd,
                memberData,
                stagingEtcd,
                otherClusters,
                rebuildDetector);
    }

    private RecoverGateCheck newGateCheck() {
        return new RecoverGateCheck(
                localEtcd, observer, stopGates, memberData, stagingEtcd, rebuildDetector, this::localNode);
    }

    @Override
    Optional<DisruptionRecord.StoredDisruption> readOwnedRecord(String operationId) throws CoordinationException {
        return coordination.record().readIfOwnedBy(operationId);
    }

    @Override
    public void cleanUp(OperationCheckpoint checkpoint) throws CoordinationException, OperationStoreException {
        memberData.removeStartInhibitor(checkpoint.operationId());
        if (checkpoint.origin() != null && PhaseRules.mayHaveWrittenRecord(checkpoint.phase())) {
            // The record is stored in the rebuilt cluster, but an interrupted cleanup may already have switched back.
            otherClusters.switchToRebuiltCluster();
        }
        super.cleanUp(checkpoint);
    }

    /**
     * Switches back to the old cluster. A reboot restarts the old member, and the next recovery stops that member only
     * if the agent is monitoring the old cluster.
     */
    @Override
    void switchBack(OperationCheckpoint checkpoint) {
        PersistedMembers origin = checkpoint.origin();
        if (origin == null || checkpoint.isCommittedMembershipChange()) {
            return;
        }
        MemberList members = origin.toMemberList();
        if (!observer.observeCluster().members().map(MemberList::clusterId).equals(Optional.of(members.clusterId()))) {
            otherClusters.switchTo(members);
        }
    }

    @Override
    public Optional<PendingWork> resumeBlocker(OperationCheckpoint checkpoint) {
        otherClusters.switchToRebuiltCluster();
        ClusterView cluster = observer.observeCluster();
        if (cluster.isListStale()) {
            memberData.completeInstallation(checkpoint);
            // The quorum may be permanently lost, so a rebuild must still be accepted.
            return Optional.of(new PendingWork.MemberUnhealthy(Notice.of(
                            "Recovery " + checkpoint.operationId() + " is waiting for a quorum.")
                    .withDetail("A snapshot for use with rebuild --backup was saved before the recovery: "
                            + memberData.snapshotPath(checkpoint.operationId()))
                    .withNext(new NextStep("If the quorum is permanently lost", "etcd-agentctl rebuild --dry-run")
                            .onlyIf(NextStep.Condition.QUORUM_LOST))));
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
