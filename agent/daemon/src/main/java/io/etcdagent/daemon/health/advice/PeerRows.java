package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Plans for the other members: those that are joining, unhealthy or lost. */
final class PeerRows extends Rows {

    PeerRows(Assessment state, GatePreview gates) {
        super(state, gates);
    }

    /**
     * Returns a member whose unfinished join is in the way. etcd allows one learner at a time, and an unstarted voter
     * raises the quorum without being able to vote.
     */
    Optional<Member> joiningMember() {
        return Stream.concat(
                        state.otherMembers().stream(),
                        state
                                .member()
                                .filter(local ->
                                        isServing() && state.disruption().isEmpty() && !needsReplacement())
                                .stream())
                .filter(member -> member.learner() || !member.isStarted())
                .filter(member -> !target.isStandby(member) || isLearnerInTheWay())
                .findFirst();
    }

    private boolean isLearnerInTheWay() {
        return needsReplacement()
                && (needsJoin() ? gates.join() : gates.recover())
                        .stream().anyMatch(gate -> gate.is(GateId.NO_LEARNER_JOINING));
    }

    Plan resolveJoiningMember() {
        Member member = joiningMember().orElseThrow();
        if (target.isServing(member)) {
            return Plan.manualFix(
                    Steps.etcdctl(
                            "To promote " + member.label(),
                            state,
                            "member",
                            "promote",
                            member.id().hex()),
                    Steps.LEAVE.withPurpose("To remove it instead").on(member.hostName()));
        }
        if (hasUnusablePeerUrl(member)) {
            return Plan.of(
                            RepairAction.REMOVE,
                            onServingHost(Steps.remove(
                                    "No host can join with the peer URL "
                                            + member.peerUrls().get(0) + ". To remove that entry",
                                    member.id())))
                    .unlessRefusedBy(gates.remove(member));
        }
        return findCause(List.of(member))
                .map(this::fix)
                .orElseGet(() -> askHosts("To finish its join", List.of(member)))
                .or(remove("If its host is lost or was never set up", member, Condition.HOST_LOST));
    }

    List<Member> unhealthyOthers() {
        return state.otherMembers().stream()
                .filter(member -> !target.isHealthy(member))
                .toList();
    }

    /** Plans the repair of the other members. A removal is offered only after a long absence, or during NOSPACE. */
    Plan repairOthers() {
        List<Member> unexplained = unhealthyOthers().stream()
                .filter(member -> findCause(List.of(member)).isEmpty())
                .toList();
        Plan plan = findCause(unhealthyOthers())
                .map(this::fix)
                .map(fix -> unexplained.isEmpty()
                        ? fix
                        : fix.or(Step.FIND_CAUSE.on(hosts(unexplained)).optional()))
                .orElseGet(() -> isOnlyHidden(unexplained) ? checkAccess(unexplained) : investigate(unexplained));
        if (needsJoin() && state.member().isPresent() && !isServing()) {
            // A join replaces only its own host's member, and needs all others.
            plan = state.process() == ProcessState.DOWN
                    ? plan.or(remove(
                            "If that host must join too, first remove {this host}'s member",
                            state.member().get(),
                            Condition.LOSS_ACCEPTED))
                    : plan.or(Step.here("If that host must join too, first stop etcd here", Control.STOP)
                            .onlyIf(Condition.LOSS_ACCEPTED));
        }
        List<Member> lost = unhealthyOthers().stream()
                .filter(member ->
                        isAbsent(member) || (hasAlarm(Alarm.Type.NOSPACE) && target.liveness(member) != Liveness.ALIVE))
                .filter(member ->
                        findings.about(member).noneMatch(finding -> finding.symptom() == Symptom.DISCONNECTED))
                .toList();
        if (lost.size() == 1
                && isServing()
                && gates.joinOfOtherHost(Optional.of(lost.get(0))).isEmpty()) {
            // If the host is up, it may have been reinstalled, so that its own agent does not know this cluster.
            Member member = lost.get(0);
            Step replace = Steps.replace(target, member);
            plan = plan.or(
                    target.liveness(member) == Liveness.DEAD
                            ? replace.withPurpose("If that host was reinstalled")
                                    .on(member.hostName())
                            : replace.on(Place.NEW_HOST));
        }
        return plan.or(lost.stream()
                .flatMap(member -> remove(
                        "To remove " + member.label() + " if its host is permanently lost", member, Condition.HOST_LOST)
                        .stream())
                .toList());
    }

    /**
     * Returns whether these members work, and only this host cannot reach them. A read needs a quorum, so if too few
     * members are seen to serve, the silent ones work. Their hosts would say the same of this one.
     */
    private boolean isOnlyHidden(List<Member> members) {
        return target.servingVoters().size() < quorumSize()
                && members.stream()
                        .allMatch(member -> target.status(member.id()).isEmpty());
    }

    /** Refers to the members' hosts. That of a silent member that has never joined may not even exist. */
    private Plan investigate(List<Member> members) {
        if (!members.stream()
                .allMatch(member -> member.hasNeverJoined() && target.liveness(member) == Liveness.UNKNOWN)) {
            return askHosts("To find the cause", members);
        }
        return Plan.of(
                RepairAction.DIAGNOSE,
                Step.manual(
                        "Check that address in ETCD_INITIAL_CLUSTER, and that the firewalls allow " + describePorts()),
                Step.FIND_CAUSE.on(hosts(members)).optional());
    }

    private Plan checkAccess(List<Member> members) {
        return Plan.manualFix(
                members.stream().allMatch(member -> target.liveness(member) == Liveness.UNKNOWN)
                        ? Step.manual(
                                "Other members work, but {this host} cannot reach them. Check the network, and the firewalls for "
                                        + describePorts())
                        : Step.here(
                                "Other members work, but this agent cannot query them. Check their client URLs, their client ports and their certificates. To see what it uses",
                                ControlAgent.CHECK_CONFIG));
    }

    /**
     * Returns no step if the removal would be refused. During NOSPACE, the agent cannot take the lock that it needs.
     */
    private List<Step> remove(String purpose, Member member, Condition condition) {
        if (hasAlarm(Alarm.Type.NOSPACE)) {
            return List.of(removeWithEtcdctl(purpose, member).onlyIf(condition));
        }
        return gates.remove(member).isEmpty()
                ? List.of(onServingHost(Steps.remove(purpose, member.id())).onlyIf(condition))
                : List.of();
    }
}
