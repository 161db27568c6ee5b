package io.etcdagent.daemon.recover.membership;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.state.ReplacementPlan;
import io.etcdagent.daemon.recover.MemberRemoval;
import io.etcdagent.daemon.recover.RemovalGates;
import io.etcdagent.daemon.recover.RemovalGates.RemovalContext;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Place;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Removes a dead remote member. Never stops or starts the local etcd. */
public final class RemoveOperation extends MembershipOperation {

    private final String nameOrId;

    /** The member to remove. Resolved only once, so that all checks and the removal apply to the same member. */
    private @Nullable Member target;

    public RemoveOperation(OperationRun run, OperationServices services) {
        super(run, services);
        this.nameOrId = Objects.requireNonNullElse(run.request().member(), "");
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        ReplacementPlan plan = run.checkpoint().replacement();
        if (plan != null) {
            MemberId id = plan.removed().orElseThrow();
            return finish(id, "Member " + id.hex(), resumeRemoval(id));
        }
        stop.acquireLock();
        stop.awaitGates();
        Member member = target();
        ensureRecord(member.id());
        run.updateCheckpoint(checkpoint ->
                checkpoint.withReplacement(new ReplacementPlan(member.id().hex(), null, false)));
        run.enterPhase(Phase.REMOVE, "removing " + member.label() + " from the cluster");
        stop.recheckAndCommit();
        return finish(member.id(), member.label(), removeMember(member.id()));
    }

    private OperationResult finish(MemberId member, String label, Optional<ClusterView> remainingCluster) {
        if (remainingCluster.isEmpty()) {
            return unconfirmedRemoval();
        }
        Notice notice = Notice.of(label + " was removed from the cluster.")
                .withDetails(MemberRemoval.describeImpact(observer, remainingCluster.get(), member));
        notice = localEtcd.spelling().supervisor() == Supervisor.KUBELET
                ? notice.withNext(NextStep.manual("To add a member with kubeadm, see " + Guides.KUBEADM)
                        .optional())
                : notice.withNext(spell(Steps.join(remainingCluster.get().servingVoters())
                                .optional()
                                .withPurpose("To add a replacement")
                                .on(Place.NEW_HOST)))
                        .withNext(spell(Steps.LEAVE
                                .withPurpose("If the removed member comes back online")
                                .on(Place.OPERATOR_CHOOSES)));
        return run.finish(
                "deleting the member's agent state and the disruption record",
                () -> {
                    removal.cleanUp(member);
                    run.removeRecord();
                },
                OperationResult.of(OperationState.SUCCEEDED, notice));
    }

    @Override
    List<String> describePlan(ClusterView cluster) {
        Member member = target();
        List<String> plan = new ArrayList<>();
        plan.add(member.label() + " would be removed permanently.");
        findRecord(member.id())
                .ifPresent(stored -> plan.add("Its disruption record would be deleted: "
                        + stored.disruption().describe()));
        plan.addAll(MemberRemoval.describeImpact(observer, cluster, member.id()));
        return plan;
    }

    private Optional<StoredDisruption> findRecord(MemberId member) {
        try {
            return removal.findRecord(member);
        } catch (CoordinationException ignored) {
            // The result is only informational. The operation reads the record again.
            return Optional.empty();
        }
    }

    private Member target() {
        return Objects.requireNonNull(target, "The member has not been identified");
    }

    @Override
    Optional<MemberId> affectedMember(ClusterView cluster) {
        if (target == null) {
            target = RemovalGates.findMember(cluster, nameOrId).orElse(null);
        }
        return Optional.ofNullable(target).map(Member::id);
    }

    @Override
    List<GateView> evaluate(GateInput input, Set<GateId> overrides) {
        String member = affectedMember(input.cluster()).map(MemberId::hex).orElse(nameOrId);
        return Gate.check(RemovalGates.REMOVE, RemovalContext.of(input, member), overrides);
    }
}
