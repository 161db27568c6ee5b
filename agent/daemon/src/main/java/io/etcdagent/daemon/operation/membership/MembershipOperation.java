package io.etcdagent.daemon.operation.membership;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import java.util.List;
import java.util.Optional;

/** The steps that the membership operations share. */
abstract class MembershipOperation extends Operation {

    final MembershipServices services;
    final SafeStop stop;

    private final MembershipGateCheck gates;

    MembershipOperation(OperationRun run, MembershipServices services, MembershipGateCheck gates) {
        super(run);
        this.services = services;
        this.gates = gates;
        this.stop = services.lifecycle().newStop(run, gates);
    }

    /** Describes what the operation would do. Called only if all gates pass. */
    abstract List<String> describePlan(ClusterView cluster);

    @Override
    protected OperationResult dryRun() {
        enterDryRun();
        HealthObservation observation = services.observer().observe();
        OperationResult result = dryRunResult(gates.dryRun(run.request(), observation));
        return result.state() == OperationState.SUCCEEDED
                ? result.withNotice(result.notice().withDetails(describePlan(observation.cluster())))
                : result;
    }

    /**
     * Writes the disruption record, unless the affected member already has one. An existing record also blocks the
     * other agents and must survive if this operation is undone.
     */
    final void ensureRecord(MemberId affectedMember) throws OperationAbortedException {
        try {
            Optional<StoredDisruption> stored = services.coordination().record().read();
            if (stored.isEmpty() || !stored.get().disruption().memberId().equals(affectedMember.hex())) {
                stop.writeRecord();
            }
        } catch (CoordinationException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    /**
     * Removes the member.
     *
     * @return the cluster without the member, or empty if the outcome is unknown
     * @throws OperationAbortedException if a quorum confirms that the member is still listed
     */
    final Optional<ClusterView> removeMember(MemberId member) throws OperationAbortedException, InterruptedException {
        try {
            return Optional.of(services.removal().remove(run, member));
        } catch (EtcdException e) {
            return confirmRemoval(member, "Cannot remove the member: " + e.getMessage());
        }
    }

    /**
     * Checks whether an interrupted {@link #removeMember} took effect. The removal is not retried, because the gate
     * results are stale.
     */
    final Optional<ClusterView> resumeRemoval(MemberId member) throws OperationAbortedException {
        return confirmRemoval(member, "The operation was interrupted before the member was removed.");
    }

    private Optional<ClusterView> confirmRemoval(MemberId member, String failure) throws OperationAbortedException {
        ClusterView cluster = services.observer().observeCluster();
        if (!cluster.isListStale() && cluster.find(member).isPresent()) {
            String arguments = run.request().kind() == OperationKind.REMOVE ? " " + member.hex() : "";
            throw OperationAbortedException.failed(Notice.of(failure)
                    .withNext(
                            "To retry", "etcd-agentctl " + run.request().kind().wireName() + arguments));
        }
        return Optional.of(cluster).filter(view -> view.confirmsAbsenceOf(member));
    }

    /** Returns a result that causes the engine to resume the operation later. */
    final OperationResult unfinished(String cause) {
        return OperationResult.unfinished(Notice.of(run.request().kind().displayName() + " is not finished.")
                .withDetail(cause)
                .withDetail("The agent will retry.")
                .withNext("To follow the progress", "etcd-agentctl health"));
    }

    final OperationResult unconfirmedRemoval() {
        return unfinished("Cannot determine whether the member was removed, because no quorum is reachable.");
    }
}
