package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.RebuildGates;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord;
import io.etcdagent.daemon.etcd.coordination.Keys;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.HighWaterMark;
import io.etcdagent.daemon.observation.cluster.OtherClusterDetector;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.MemberLifecycle;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Supplier;

/** Integrates {@link RebuildOperation} with the operation engine. */
public final class RebuildProcedure extends ReplacementProcedure {

    private static final Duration READ_TIMEOUT = Duration.ofSeconds(5);

    private final OtherClusterDetector otherClusters;
    private final RebuildCheck check;
    private final String rebuildKey;

    /**
     * Creates the procedure.
     *
     * @param configuredNode supplies the local node's identity from etcd's settings
     * @param highWaterMark returns the highest log position that this agent has recorded for a cluster
     */
    public RebuildProcedure(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            EtcdConnections connections,
            Coordination coordination,
            MemberLifecycle lifecycle,
            RestoredData restoredData,
            OtherClusterDetector otherClusters,
            Supplier<Optional<LocalNode>> configuredNode,
            Function<ClusterId, HighWaterMark> highWaterMark,
            Keys keys) {
        super(localEtcd, coordination, lifecycle, restoredData, configuredNode);
        this.otherClusters = otherClusters;
        this.check = new RebuildCheck(
                localEtcd, observer, connections, restoredData, otherClusters, highWaterMark, keys.spaceCheck());
        this.rebuildKey = keys.rebuild();
    }

    @Override
    public OperationKind kind() {
        return OperationKind.REBUILD;
    }

    @Override
    public Optional<LocalNode> localNode() {
        return super.localNode().or(this::nodeWithoutCluster);
    }

    /** Returns a placeholder node for a host that has lost all of its cluster state. */
    private Optional<LocalNode> nodeWithoutCluster() {
        return localEtcd
                .configuredMember()
                .map(member ->
                        new LocalNode(new ClusterId(0), member.lastKnownId().orElse(MemberId.NONE), member.name(), ""));
    }

    @Override
    public Set<GateId> overridableGates() {
        return GateCheck.overridableWithStartGates(Gate.overridable(RebuildGates.GATES));
    }

    @Override
    public Optional<OperationGates> admissionGates() {
        return Optional.empty();
    }

    @Override
    public Operation create(OperationRun run) {
        return new RebuildOperation(run, localEtcd, lifecycle, this, check, restoredData, otherClusters, rebuildKey);
    }

    @Override
    Optional<DisruptionRecord.StoredDisruption> readOwnedRecord(String operationId) {
        // A rebuild writes no disruption record, and reading the record would require a quorum.
        return Optional.empty();
    }

    @Override
    public Optional<PendingWork> resumeBlocker(OperationCheckpoint checkpoint) {
        // A rebuild that has lost its data is resumed in order to fail.
        if (!checkpoint.hasReachedStart() || restoredData.isInstalledDataLost(checkpoint.clusterId())) {
            return Optional.empty();
        }
        try {
            localEtcd.connection().linearizableRead(READ_TIMEOUT);
            return Optional.empty();
        } catch (EtcdException e) {
            // If the restored data is corrupt, etcd never serves it, so another rebuild must still be accepted.
            return Optional.of(new PendingWork.MemberUnhealthy(
                    Notice.of("Rebuild " + checkpoint.operationId() + " is waiting for etcd to serve the new data.")
                            .withDetail(e.getMessage())
                            .withNext(NextStep.diagnose())));
        }
    }
}
