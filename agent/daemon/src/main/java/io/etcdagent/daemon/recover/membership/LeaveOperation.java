package io.etcdagent.daemon.recover.membership;

import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.recover.MemberData;
import io.etcdagent.daemon.recover.MemberRemoval;
import io.etcdagent.daemon.recover.RemovalGates;
import io.etcdagent.daemon.recover.RemovalGates.RemovalContext;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Removes the local member from the cluster, stops etcd and moves its data aside. If the member has already been
 * removed, only the local steps remain, and they need neither the restart lock nor a disruption record.
 *
 * <ul>
 *   <li>etcd keeps running until the member is removed, because a two-member cluster needs its vote. No rescue timer is
 *       needed.
 *   <li>The unit and the data are changed only after a quorum has confirmed the removal.
 *   <li>The start inhibitor is created before the data is moved, so a start is harmless at any time: etcd exits either
 *       because it was removed, or because of the inhibitor.
 * </ul>
 */
public final class LeaveOperation extends MembershipOperation {

    private final MemberData memberData;
    private final MemberId member;

    public LeaveOperation(OperationRun run, OperationServices services, MemberData memberData) {
        super(run, services);
        this.memberData = memberData;
        this.member = run.node().member();
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        Optional<ClusterView> remainingCluster =
                run.checkpoint().isCommittedMembershipChange() ? resume() : checkAndRemove();
        return remainingCluster.isPresent() ? decommission(remainingCluster.get()) : unconfirmedRemoval();
    }

    private Optional<ClusterView> checkAndRemove() throws OperationAbortedException, InterruptedException {
        HealthObservation observation = observer.observe();
        run.recordInvocationId();
        if (observation.cluster().confirmsAbsenceOf(member)) {
            refuseIfAnyFails(checkLocalHost(observation, Set.of()));
            run.enterPhase(
                    Phase.REMOVE,
                    "the cluster has already removed " + run.node().label());
            run.commit();
            return Optional.of(observation.cluster());
        }
        stop.acquireLock();
        stop.awaitGates();
        stop.transferLeadership();
        ensureRecord(member);
        run.enterPhase(Phase.REMOVE, "removing " + run.node().label() + " from the cluster");
        stop.recheckAndCommit();
        return removeMember(member);
    }

    private Optional<ClusterView> resume() throws OperationAbortedException {
        Optional<ClusterView> remainingCluster = resumeRemoval(member);
        // An operator may have added this host to the cluster again while the agent was down.
        List<GateView> mismatch = Gate.failed(checkLocalHost(observer.observe(), Set.of())).stream()
                .filter(gate -> gate.is(GateId.SAME_MEMBER))
                .toList();
        if (remainingCluster.isPresent() && !mismatch.isEmpty()) {
            throw OperationAbortedException.incomplete(
                    Notice.of(run.node().label()
                            + " was removed, but etcd was not stopped because this host has a new member."),
                    mismatch);
        }
        return remainingCluster;
    }

    /** Performs the steps after the removal. All of them are idempotent. */
    private OperationResult decommission(ClusterView remainingCluster) throws InterruptedException {
        run.advance(Phase.MOVE_ASIDE, "stopping etcd and moving its data aside");
        EtcdUnit unit = localEtcd.unit();
        DataDirectory data;
        List<Path> oldData;
        try {
            data = memberData.directory();
            data.blockStart(
                    DataDirectory.LEAVE_OWNER,
                    run.node().label() + " left cluster " + run.node().cluster().hex() + " at "
                            + run.checkpoint().startedAt() + ".");
            // A previous operation may have left the timer armed.
            run.timerRenewal().disarm();
            lifecycle.stopEtcd(run);
            String suffix = run.checkpoint().oldDataSuffix();
            data.moveAside(suffix);
            oldData = data.findMovedAside(suffix);
        } catch (IOException | UnitException e) {
            return unfinished(
                    run.node().label() + " was removed, but this host cannot be cleaned up: " + e.getMessage());
        }
        Notice notice = Notice.of(run.node().label() + " has left the cluster.")
                .withDetails(MemberRemoval.describeImpact(observer, remainingCluster, member))
                .withDetail("etcd is stopped and blocked from starting, so it cannot create a new cluster.")
                .withDetail(
                        "To use this host for a new cluster, first delete the directory " + data.inhibitorPath() + ".")
                .withDetail("Unless the unit is disabled, it will fail or restart in a loop after the next boot.")
                .withDetails(oldData.stream()
                        .map(path -> "The old data was preserved: " + path)
                        .toList())
                .withNext(unit.spelling()
                        .here("To retire this host", Control.DISABLE)
                        .optional())
                .withNext(spell(
                        Steps.join(remainingCluster.servingVoters()).optional().withPurpose("To rejoin the cluster")));
        return run.finish(
                "deleting the member's agent state and the disruption record",
                () -> removal.cleanUp(member),
                OperationResult.of(OperationState.SUCCEEDED, notice));
    }

    @Override
    List<String> describePlan(ClusterView cluster) {
        List<String> plan = new ArrayList<>();
        plan.add(run.node().label()
                + (cluster.find(member).isPresent() ? " would be removed permanently." : " has already been removed."));
        plan.add("etcd would be stopped and blocked from starting, and its data would be moved aside.");
        plan.addAll(MemberRemoval.describeImpact(observer, cluster, member));
        return plan;
    }

    @Override
    List<GateView> evaluate(GateInput input, Set<GateId> overrides) {
        List<GateView> results = new ArrayList<>();
        if (!input.cluster().confirmsAbsenceOf(member)) {
            results.addAll(Gate.check(RemovalGates.LEAVE, RemovalContext.of(input, member.hex()), overrides));
        }
        results.addAll(checkLocalHost(input.observation(), overrides));
        return results;
    }

    /** Checks that the agent can stop etcd and move its data aside, and that both belong to the leaving member. */
    private List<GateView> checkLocalHost(HealthObservation observation, Set<GateId> overrides) {
        Optional<MemberId> dataOwner = Optional.empty();
        GateView dataGate;
        try {
            DataDirectory data = memberData.directory();
            data.checkReplaceable();
            dataOwner = LocalData.read(data.walPath()).member();
            dataGate = GateView.pass(GateId.DATA_DIRECTORY, "The data in " + data.path() + " can be moved aside.");
        } catch (IOException e) {
            dataGate = GateView.fail(
                    GateId.DATA_DIRECTORY,
                    "Cannot move the data aside: " + e.getMessage() + ".",
                    spell(RemovalGates.removeFromAnotherHost(member)));
        }
        return List.of(
                StopGates.unitState(observation, localEtcd.spelling()).toView(GateId.UNIT_STATE),
                RemovalGates.checkSameMember(
                        observation, member, localEtcd.configuredMember(), dataOwner, overrides, localEtcd.spelling()),
                dataGate);
    }
}
