package io.etcdagent.daemon.operation.membership;

import io.etcdagent.daemon.decision.assessment.ConfiguredMember;
import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.PhaseRules;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.operation.Coordination;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationStoreException;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.ResumableProcedure;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Base class for the membership procedures. */
abstract class MembershipProcedure implements ResumableProcedure {

    private static final Logger log = LoggerFactory.getLogger(MembershipProcedure.class);

    final MembershipServices services;

    MembershipProcedure(MembershipServices services) {
        this.services = services;
    }

    @Override
    public Optional<LocalNode> localNode() {
        return services.localEtcd().node();
    }

    @Override
    public Optional<OperationGates> admissionGates() {
        return Optional.empty();
    }

    /** Waits for a quorum, because only the member list shows whether the change took effect. */
    @Override
    public Optional<PendingWork> resumeBlocker(OperationCheckpoint checkpoint) {
        ClusterView cluster = services.observer().observeCluster();
        if (cluster.members().isPresent() && !cluster.isListStale()) {
            return Optional.empty();
        }
        // The quorum may be permanently lost, so a rebuild must still be accepted.
        return Optional.of(new PendingWork.MemberUnhealthy(Notice.of("Operation " + checkpoint.operationId() + " ("
                        + kind().wireName() + ") is waiting for a quorum.")
                .withNext("To check the cluster", "etcd-agentctl health")));
    }

    @Override
    public LocalNode resumedNode(OperationCheckpoint checkpoint) {
        return newNode(ClusterId.parse(checkpoint.clusterId()), MemberId.parse(checkpoint.memberId()));
    }

    /** Returns the node for a member that may no longer be listed. */
    final LocalNode newNode(ClusterId cluster, MemberId member) {
        String name = services.localEtcd()
                .node()
                .map(LocalNode::memberName)
                .or(() -> services.localEtcd().configuredMember().map(ConfiguredMember::name))
                .orElse("local member");
        return new LocalNode(cluster, member, name, services.host());
    }

    @Override
    public void cleanUp(OperationCheckpoint checkpoint) throws CoordinationException, OperationStoreException {
        if (PhaseRules.mayHaveArmedTimer(checkpoint.phase())) {
            try {
                services.localEtcd().unit().rescueTimer().disarm();
            } catch (UnitException e) {
                log.warn("{}", e.getMessage());
            }
        }
        Coordination coordination = services.coordination();
        coordination.record().clearIfOwnedBy(checkpoint.operationId());
        coordination.store().write(checkpoint.afterUndo(OperationState.FAILED));
    }
}
