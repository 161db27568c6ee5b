package io.etcdagent.daemon.operation.membership;

import io.etcdagent.daemon.decision.gates.StopGates.LockState;
import io.etcdagent.daemon.decision.gates.StopGates.RecordState;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.coordination.RestartLock;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationRequest;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/**
 * Collects the inputs that all membership gates share. A disruption record of the affected member does not block the
 * operation.
 */
abstract class MembershipGateCheck implements OperationGates {

    private final ClusterObserver observer;
    private final GateCheck gateCheck;

    MembershipGateCheck(MembershipServices services) {
        this.observer = services.observer();
        this.gateCheck = services.gateCheck();
    }

    /** Returns the member that the operation removes or updates, or empty if it cannot be identified. */
    abstract Optional<MemberId> affectedMember(ClusterView cluster);

    abstract List<GateView> evaluate(
            HealthObservation observation, LockState lock, RecordState record, Set<GateId> overrides);

    @Override
    public final List<GateView> dryRun(OperationRequest request) {
        return dryRun(request, observer.observe());
    }

    final List<GateView> dryRun(OperationRequest request, HealthObservation observation) {
        ClusterView cluster = observation.cluster();
        return evaluate(
                observation,
                gateCheck.lockState(cluster),
                gateCheck.recordState(cluster, isReusable(cluster)),
                GateCheck.overrides(request));
    }

    @Override
    public final List<GateView> evaluateUnderLock(OperationRun run, RestartLock.Claim claim, boolean recordWritten) {
        HealthObservation observation = observer.observe();
        return evaluate(
                observation,
                gateCheck.heldLockState(claim),
                gateCheck.recordStateUnderLock(run, recordWritten, isReusable(observation.cluster())),
                GateCheck.overrides(run.request()));
    }

    private Predicate<Disruption> isReusable(ClusterView cluster) {
        Optional<String> memberId = affectedMember(cluster).map(MemberId::hex);
        return disruption -> memberId.isPresent() && memberId.get().equals(disruption.memberId());
    }
}
