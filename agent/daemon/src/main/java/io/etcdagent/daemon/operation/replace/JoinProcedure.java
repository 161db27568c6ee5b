package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.assessment.ConfiguredMember;
import io.etcdagent.daemon.decision.assessment.DataInspector;
import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.JoinGates;
import io.etcdagent.daemon.decision.nextstart.Preflight;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.observation.cluster.MemberCache.PersistedMembers;
import io.etcdagent.daemon.observation.cluster.OtherClusterDetector;
import io.etcdagent.daemon.observation.rollback.RollbackDetector;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.JoinPlan;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.MemberRemoval;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.ResumableProcedure;
import io.etcdagent.daemon.operation.UnsafeStartException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Integrates {@link JoinOperation} with the operation engine. */
public final class JoinProcedure implements ResumableProcedure {

    /** The placeholder cluster ID for a node whose agent has never connected to a cluster. */
    private static final ClusterId NO_CLUSTER = new ClusterId(0);

    /**
     * The services that a join needs in addition to those of every operation.
     *
     * @param etcd the client for the agent's current cluster, which tries the other members first
     * @param recordOf returns the disruption record of a cluster that the agent may not have switched to
     * @param host the name of this host
     */
    public record Services(
            EtcdFailover etcd,
            MemberRemoval removal,
            MemberData memberData,
            StagingEtcd stagingEtcd,
            PeerCheck peerCheck,
            Preflight preflight,
            OtherClusterDetector otherClusters,
            RollbackDetector rollbacks,
            Function<ClusterView, DisruptionRecord> recordOf,
            DataInspector inspector,
            String host) {}

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final EtcdConnections connections;
    private final Coordination coordination;
    private final MemberLifecycle lifecycle;
    private final GateCheck stopGates;
    private final Services services;

    public JoinProcedure(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            EtcdConnections connections,
            Coordination coordination,
            MemberLifecycle lifecycle,
            GateCheck stopGates,
            Services services) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.connections = connections;
        this.coordination = coordination;
        this.lifecycle = lifecycle;
        this.stopGates = stopGates;
        this.services = services;
    }

    @Override
    public OperationKind kind() {
        return OperationKind.JOIN;
    }

    /** Returns the local node. If the node has no member, the result is derived from etcd's settings. */
    @Override
    public Optional<LocalNode> localNode() {
        return localEtcd
                .configuredMember()
                .map(member -> new LocalNode(
                        localEtcd.node().map(LocalNode::cluster).orElse(NO_CLUSTER),
                        member.lastKnownId().orElseGet(member::fallbackId),
                        member.name(),
                        services.host()));
    }

    @Override
    public LocalNode resumedNode(OperationCheckpoint checkpoint) {
        return new LocalNode(
                ClusterId.parse(plan(checkpoint).target().clusterId()),
                localEtcd
                        .configuredMember()
                        .map(ConfiguredMember::fallbackId)
                        .orElseGet(() -> MemberId.parse(checkpoint.memberId())),
                localEtcd.configuredMember().map(ConfiguredMember::name).orElse("local member"),
                services.host());
    }

    static JoinPlan plan(OperationCheckpoint checkpoint) {
        return Objects.requireNonNull(checkpoint.join(), "The checkpoint has no join plan");
    }

    @Override
    public Set<GateId> overridableGates() {
        return GateCheck.overridableWithStartGates(Gate.overridable(JoinGates.GATES));
    }

    @Override
    public Optional<OperationGates> admissionGates() {
        // The gates connect to every member twice, which can take too long for a synchronous request.
        return Optional.empty();
    }

    @Override
    public Operation create(OperationRun run) {
        return new JoinOperation(
                run,
                localEtcd,
                observer,
                connections,
                lifecycle,
                this,
                new JoinGateCheck(localEtcd, observer, connections, stopGates, services),
                services);
    }

    @Override
    public Optional<PendingWork> resumeBlocker(OperationCheckpoint checkpoint) {
        JoinPlan plan = plan(checkpoint);
        switchToTarget(plan);
        ClusterView cluster = observer.observeCluster();
        // The quorum of a replaced cluster does not return, so the join is resumed in order to fail.
        if (!cluster.isListStale() || MemberReplacement.isSuperseded(checkpoint, cluster)) {
            return Optional.empty();
        }
        return Optional.of(new PendingWork.MemberUnhealthy(Notice.of("Join " + checkpoint.operationId()
                + " is waiting for a quorum in cluster " + plan.target().clusterId() + ".")));
    }

    /** Switches to the cluster to join, unless the agent has already switched and may have a newer member list. */
    private void switchToTarget(JoinPlan plan) {
        Optional<String> currentId =
                observer.observeCluster().members().map(list -> list.clusterId().hex());
        if (!currentId.equals(Optional.of(plan.target().clusterId()))) {
            switchTo(plan.target(), null, plan);
        }
    }

    /** Switches to the plan's target or origin. The high-water marks are replaced unless both are the same cluster. */
    void switchTo(@Nullable PersistedMembers members, @Nullable PersistedState marks, JoinPlan plan) {
        Runnable clusterSwitch = () -> services.otherClusters().moveTo(Optional.ofNullable(members));
        if (plan.origin() != null
                && plan.origin().toMemberList().equals(plan.target().toMemberList())) {
            clusterSwitch.run();
        } else {
            services.rollbacks().replaceDuring(marks, clusterSwitch);
        }
    }

    @Override
    public void cleanUp(OperationCheckpoint checkpoint)
            throws CoordinationException, OperationStoreException, UnitException {
        if (checkpoint.phase() != Phase.QUEUE && checkpoint.phase() != Phase.CHECK) {
            switchToTarget(plan(checkpoint));
            removeRecord(checkpoint);
        }
        switchToOrigin(checkpoint);
        restoreEtcd(checkpoint);
        complete(checkpoint, OperationState.FAILED);
    }

    /** Removes the join's start inhibitor, and starts etcd if the plan says so and that is safe. Returns whether it did. */
    boolean restoreEtcd(OperationCheckpoint checkpoint) throws UnitException {
        services.memberData().removeStartInhibitor(checkpoint.operationId());
        try {
            if (plan(checkpoint).startOnUndo()) {
                lifecycle.starter().start();
            }
            return plan(checkpoint).startOnUndo();
        } catch (UnsafeStartException e) {
            return false;
        }
    }

    /** Removes the disruption record if it belongs to the join. The agent must have switched to the target cluster. */
    void removeRecord(OperationCheckpoint checkpoint) throws CoordinationException {
        coordination.record().clearIfOwnedBy(checkpoint.operationId());
    }

    /** Switches back to the cluster that the agent monitored before the join, if any. */
    void switchToOrigin(OperationCheckpoint checkpoint) {
        JoinPlan plan = plan(checkpoint);
        switchTo(plan.origin(), plan.originMarks(), plan);
    }

    /** Marks an undone join as finished, or restores the unfinished operation that preceded it. */
    void complete(OperationCheckpoint checkpoint, OperationState state) throws OperationStoreException {
        Optional<OperationCheckpoint> stored = coordination.store().read();
        if (stored.isPresent() && stored.get().operationId().equals(checkpoint.operationId())) {
            coordination.store().write(stored.get().afterUndo(state));
        }
    }
}
