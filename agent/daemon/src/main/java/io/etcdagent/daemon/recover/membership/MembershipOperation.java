package io.etcdagent.daemon.recover.membership;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.ResumableOperation;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.recover.MemberRemoval;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Step;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The steps that the membership operations share. */
abstract class MembershipOperation extends ResumableOperation {

    final MemberRemoval removal;

    MembershipOperation(OperationRun run, OperationServices services) {
        super(run, services);
        this.removal = new MemberRemoval(services);
    }

    /** Returns the member that the operation removes, or empty if it cannot be identified. */
    Optional<MemberId> affectedMember(ClusterView cluster) {
        return Optional.of(run.node().member());
    }

    abstract List<GateView> evaluate(GateInput input, Set<GateId> overrides);

    @Override
    protected final List<GateView> checkGates(GateStage stage) {
        return checkGates(stage, collect(stage));
    }

    private List<GateView> checkGates(GateStage stage, GateInput input) {
        List<GateView> gates = new ArrayList<>(evaluate(input, stage.overrides()));
        gates.addAll(services.gates().checkHost(stage));
        return gates;
    }

    /** Collects the input of the gates. A disruption record of the affected member does not block the operation. */
    private GateInput collect(GateStage stage) {
        return services.gates()
                .collect(
                        stage,
                        (cluster, disruption) -> affectedMember(cluster)
                                .filter(member -> member.hex().equals(disruption.memberId()))
                                .isPresent());
    }

    /** Describes what the operation would do. Called only if all gates pass. */
    abstract List<String> describePlan(ClusterView cluster);

    @Override
    protected OperationResult dryRun() {
        enterDryRun();
        GateStage stage = GateStage.withoutLock(run);
        GateInput input = collect(stage);
        OperationResult result = dryRunResult(checkGates(stage, input));
        return result.state() == OperationState.SUCCEEDED
                ? result.withNotice(result.notice().withDetails(describePlan(input.cluster())))
                : result;
    }

    /**
     * Writes the disruption record, unless the affected member already has one. An existing record also blocks the
     * other agents and must survive if this operation is undone.
     */
    final void ensureRecord(MemberId affectedMember) throws OperationAbortedException {
        try {
            if (removal.findRecord(affectedMember).isEmpty()) {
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
            return Optional.of(removal.remove(run, member));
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
        ClusterView cluster = observer.observeCluster();
        if (!cluster.isListUnconfirmed() && cluster.find(member).isPresent()) {
            Step retry = run.request().kind() == OperationKind.REMOVE
                    ? Steps.remove("To retry", member)
                    : Step.here("To retry", Operate.LEAVE);
            throw OperationAbortedException.failed(Notice.of(failure).withNext(spell(retry)));
        }
        return Optional.of(cluster).filter(view -> view.confirmsAbsenceOf(member));
    }

    /** Waits for a quorum, because only the member list shows whether the change took effect. */
    @Override
    public Optional<PendingWork> findResumeBlocker() {
        ClusterView cluster = observer.observeCluster();
        if (cluster.members().isPresent() && !cluster.isListUnconfirmed()) {
            return Optional.empty();
        }
        // The quorum may be permanently lost, so a rebuild must still be accepted.
        return Optional.of(new PendingWork.Unfinished(
                MemberState.CHANGING_MEMBERS,
                Notice.of(run.request().kind().displayName() + " is waiting for a quorum.")
                        .withNext(NextStep.here("To check the cluster", Show.CAUSE))));
    }

    final OperationResult unconfirmedRemoval() {
        return unfinished("Cannot determine whether the member was removed, because no quorum is reachable.");
    }
}
