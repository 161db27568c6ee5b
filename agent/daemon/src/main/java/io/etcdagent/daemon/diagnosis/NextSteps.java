package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.EtcdctlCommand;
import io.etcdagent.daemon.cluster.MemberAdvice;
import io.etcdagent.daemon.cluster.OtherClusterDetector;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.cluster.UnitHistory.LastOperation;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.NextStep.Scope;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.ShellWords;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Next steps that depend on the state of the cluster. If there are several problems, the steps are ordered so that no
 * command is refused because of another problem.
 */
final class NextSteps {

    private static final String RECOVER = "etcd-agentctl recover";
    private static final String START = "etcd-agentctl start";
    private static final String DIAGNOSE = "etcd-agentctl diagnose";

    private NextSteps() {}

    /**
     * Suggests a start, unless it could bootstrap an empty cluster or revive a cluster that was replaced by a rebuild.
     */
    static List<NextStep> start(Evidence evidence) {
        boolean replaced =
                OtherClusterDetector.findSuccessor(evidence.cluster()).isPresent();
        if (replaced || evidence.cluster().liveFork().isPresent()) {
            return List.of(
                    new NextStep(
                            replaced
                                    ? "Another cluster has replaced this one. To join it"
                                    : "A cluster with the same ID but other members is live. If it is the one to keep",
                            OtherClusterDetector.JOIN_COMMAND),
                    new NextStep(
                                    "To return to this cluster instead, stop etcd on the hosts of the other one, then run",
                                    START)
                            .optional());
        }
        if (!DiskEvidence.dataPresent(evidence).isUnmet()) {
            return List.of(
                    isAgentStartingEtcd(evidence)
                            ? new NextStep(
                                    "Wait for the agent to start etcd automatically. To check", "etcd-agentctl status")
                            : new NextStep("Start etcd", START));
        }
        return evidence.previouslyJoined().isMet()
                ? List.of(new NextStep("Check again", DIAGNOSE))
                : List.of(
                        MemberAdvice.joinStep(evidence.cluster().servingVoters()),
                        new NextStep("If this host was a member and {data} has lost its data", RECOVER).optional(),
                        new NextStep(
                                        "Only if you intend to create a new cluster",
                                        "systemctl start --no-block {quoted-unit}")
                                .optional());
    }

    /**
     * Returns the options for a member whose committed entries may be missing from the serving cluster, for example
     * after a stale member was started with {@code --force-new-cluster}.
     */
    static List<NextStep> keepOrReplace(Evidence evidence) {
        List<String> servingHosts = evidence.cluster().servingVoters().stream()
                .map(Member::hostName)
                .toList();
        List<NextStep> steps = new ArrayList<>(List.of(
                new NextStep(
                                "To keep this member's writes and lose the cluster's later writes",
                                "systemctl stop {quoted-unit}")
                        .on(servingHosts)
                        .optional(),
                new NextStep("Once those members are stopped, run on this host", "etcd-agentctl rebuild").optional(),
                NextStep.manual("To discard this member's writes instead, follow the remaining steps.")));
        steps.addAll(discard(evidence, "writes discarded", /* needsStop= */ true));
        return steps;
    }

    /**
     * Returns the steps for a data problem that etcd has logged, but that neither the disk nor the cluster confirms.
     */
    static List<NextStep> confirmManually() {
        return List.of(
                new NextStep("The log alone is not conclusive. To check again", DIAGNOSE),
                new NextStep(
                                "Only if you have confirmed the cause in the data or in the member list",
                                RECOVER + " --override data-unusable --reason 'confirmed manually'")
                        .onlyIf(Condition.LOSS_ACCEPTED));
    }

    /** Returns the steps for a rollback whose only evidence is an implausible record in etcd. */
    static List<NextStep> deleteClaim(String key) {
        return List.of(
                new NextStep("If nothing was restored, delete the key", "{etcdctl} del " + ShellWords.quote(key))
                        .optional(),
                new NextStep("Check again", DIAGNOSE));
    }

    /** Suggests a replacement only if the WAL belongs to another member, because any host can trigger the log line. */
    static List<NextStep> resolveMemberIdMismatch(Evidence evidence) {
        if (DiskEvidence.memberIdMismatch(evidence).isMet()) {
            return List.of(new NextStep(
                            "Restore this node's data, or replace the member",
                            "{stop}; " + RECOVER + " --override data-unusable --reason 'wrong data'")
                    .onlyIf(Condition.LOSS_ACCEPTED));
        }
        return canStop(evidence) && evidence.notServing().isMet()
                ? List.of(new NextStep("To see which member the data belongs to", "{stop}; " + DIAGNOSE))
                : List.of();
    }

    /** Returns the steps that replace a local member with unusable data. */
    static List<NextStep> replace(Evidence evidence) {
        List<NextStep> steps = new ArrayList<>();
        if (mayBootstrapOnRestart(evidence)) {
            steps.add(new NextStep("Stop the restart loop, which could bootstrap an empty cluster", "{stop}"));
        }
        steps.addAll(replace(evidence, RECOVER, /* needsStop= */ true));
        return steps;
    }

    /**
     * Returns whether systemd keeps restarting a member without data while no voter is serving. Only a running peer
     * prevents that member from bootstrapping a new cluster, and a rebuild stops that peer.
     */
    private static boolean mayBootstrapOnRestart(Evidence evidence) {
        boolean restartPending = !isRunning(evidence)
                && evidence.observation()
                        .unit()
                        .map(unit -> unit.activeState() == ActiveState.ACTIVATING)
                        .orElse(false);
        return restartPending
                && DiskEvidence.dataPresent(evidence).isUnmet()
                && evidence.cluster().servingVoters().isEmpty();
    }

    static NextStep readWal() {
        return new NextStep("To stop etcd and compare its WAL with the cluster", "{stop}; " + DIAGNOSE);
    }

    static List<NextStep> rejoinRemovedHost(Evidence evidence) {
        return discard(evidence, "host returned", /* needsStop= */ true);
    }

    static List<NextStep> replaceStrayMember(Evidence evidence) {
        return discard(evidence, "stray cluster", /* needsStop= */ true);
    }

    /**
     * Returns the steps that replace a stalled member. No stop step is needed, because the recovery stops etcd after
     * its gates pass.
     */
    static List<NextStep> replaceStalledMember(Evidence evidence) {
        List<NextStep> steps = new ArrayList<>(
                List.of(NextStep.manual("Only if the member does not catch up, follow the remaining steps.")));
        steps.addAll(discard(evidence, "member stalled", /* needsStop= */ false));
        return steps;
    }

    /**
     * Returns the steps that replace a member with intact data. They require a gate override, because the data may
     * contain writes that exist nowhere else.
     */
    private static List<NextStep> discard(Evidence evidence, String reason, boolean needsStop) {
        String command = RECOVER + " --override data-unusable --reason " + ShellWords.quote(reason);
        return replace(evidence, command, needsStop).stream()
                .map(step -> step.condition() == null ? step.onlyIf(Condition.LOSS_ACCEPTED) : step)
                .toList();
    }

    private static List<NextStep> replace(Evidence evidence, String command, boolean needsStop) {
        ClusterView cluster = evidence.cluster();
        MemberList list = cluster.members().orElse(null);
        if (list == null) {
            return List.of(
                    new NextStep("No member list is available. To check the other members", DIAGNOSE)
                            .on(Scope.OTHER_HOSTS),
                    MemberAdvice.joinStep(List.of()));
        }
        List<Member> otherMembers = list.members().stream()
                .filter(member -> !evidence.isLocal(member))
                .toList();
        if (otherMembers.stream().allMatch(Member::learner)) {
            return List.of(new NextStep(
                            "This is the only voter. To restore a backup and lose all writes made after it",
                            "etcd-agentctl rebuild --backup FILE")
                    .onlyIf(Condition.LOSS_ACCEPTED));
        }
        List<NextStep> joinSteps = joinOtherCluster(evidence);
        if (!joinSteps.isEmpty()) {
            return joinSteps;
        }
        List<NextStep> steps = new ArrayList<>();
        long healthyVoters = otherMembers.stream()
                .filter(member -> !member.learner() && cluster.isHealthy(member))
                .count();
        if (needsStop && canStop(evidence) && !isNeededForQuorum(evidence, list)) {
            steps.add(new NextStep("Stop etcd", "{stop}"));
        }
        if (cluster.servingVoters().isEmpty()) {
            steps.add(rebuild("A replacement requires a quorum. Wait if the other members can restore it. Otherwise"));
            steps.add(new NextStep("Once there is a quorum, replace this member", command));
            return steps;
        }
        if (healthyVoters < list.quorum()) {
            steps.add(NextStep.manual("A replacement requires " + list.quorum() + " other healthy voters (available: "
                    + healthyVoters + ")."));
            if (otherMembers.stream().anyMatch(member -> !cluster.isServing(member))) {
                steps.add(diagnoseUnhealthyPeers(evidence, "To start the other members with their data if possible"));
            }
            // The cluster has a quorum, so some serving voters were rolled back. None of them can be replaced, because
            // a replacement requires the other voters to be healthy.
            steps.add(RollbackDetector.acceptStep("To continue with the data of the serving members")
                    .on(cluster.servingVoters().get(0).hostName()));
            steps.add(new NextStep("Check again on this host", DIAGNOSE));
            return steps;
        }
        otherMembers.stream()
                .filter(member -> member.learner() || !member.isStarted())
                .filter(member -> !evidence.hasLocalPeerUrl(member))
                .forEach(member -> steps.addAll(resolveJoiningMember(evidence, member)));
        if (Evidence.alarmActive("CORRUPT").evaluate(evidence).isMet()) {
            steps.add(new NextStep(
                    "The CORRUPT alarm blocks the recovery. Compare the other members", "{etcdctl} endpoint hashkv"));
            steps.add(new NextStep("Only if all hashes are equal", "{etcdctl} alarm disarm").optional());
        }
        if (Evidence.alarmActive("NOSPACE").evaluate(evidence).isMet()) {
            // etcd rejects the lease for the restart lock, and clearing the alarm requires every listed member.
            evidence.localMember()
                    .ifPresent(local -> steps.add(new NextStep(
                            "The NOSPACE alarm blocks the recovery and cannot be cleared while this member is listed. Remove it",
                            "{etcdctl} member remove " + local.id().hex())));
            steps.add(NextStep.run("etcd-agentctl alarms clear").on(Scope.HEALTHY_HOST));
        }
        steps.add(new NextStep("Replace the member (no data is deleted)", command));
        return steps;
    }

    private static NextStep rebuild(String purpose) {
        return new NextStep(purpose, "etcd-agentctl rebuild --dry-run")
                .on(Scope.LATEST_DATA)
                .onlyIf(Condition.QUORUM_LOST);
    }

    /** Returns whether the agent is verifying a start, during which it refuses another one. */
    private static boolean isAgentStartingEtcd(Evidence evidence) {
        return evidence.lastOperation()
                .filter(operation -> evidence.activity() != AgentActivity.IDLE
                        && operation.state() == OperationState.RUNNING
                        && operation.phase() == Phase.VERIFY
                        && operation.kind() != OperationKind.REBUILD)
                .isPresent();
    }

    /**
     * Returns whether the agent would restart etcd after a manual stop. A running operation does, and so does an
     * unfinished replacement, which the agent keeps resuming.
     */
    private static boolean wouldAgentUndoStop(Evidence evidence) {
        LastOperation operation = evidence.lastOperation().orElse(null);
        if (operation == null
                || (evidence.activity() != AgentActivity.OPERATION
                        && !operation.kind().createsNewMember())) {
            return false;
        }
        return isAgentStartingEtcd(evidence)
                || (operation.kind() == OperationKind.RESTART && operation.isControllingUnit());
    }

    /** Returns whether etcd is running and would stay down after a manual stop. */
    private static boolean canStop(Evidence evidence) {
        return isRunning(evidence) && !wouldAgentUndoStop(evidence);
    }

    private static boolean isRunning(Evidence evidence) {
        return evidence.observation().unit().map(unit -> unit.mainPid() != 0).orElse(false);
    }

    private static boolean isNeededForQuorum(Evidence evidence, MemberList list) {
        List<Member> servingVoters = evidence.cluster().servingVoters();
        return servingVoters.stream().anyMatch(evidence::isLocal) && servingVoters.size() <= list.quorum();
    }

    private static List<NextStep> resolveJoiningMember(Evidence evidence, Member member) {
        if (evidence.cluster().joiningHost().isPresent() && member.learner()) {
            return MemberAdvice.joiningSteps(evidence.cluster(), member);
        }
        // Under NOSPACE the agent cannot take the restart lock, so it refuses to remove a member.
        String remove = Evidence.alarmActive("NOSPACE").evaluate(evidence).isMet()
                ? "{etcdctl} member remove "
                : "etcd-agentctl remove ";
        String id = member.id().hex();
        return List.of(
                evidence.cluster().isServing(member)
                        ? new NextStep(
                                "Only one member can join at a time. Wait until " + member.label()
                                        + " is a voter, or promote it",
                                "{etcdctl} member promote " + id)
                        : new NextStep(
                                "Only one member can join at a time. Remove " + member.label() + " at "
                                        + member.peerUrls(),
                                remove + id));
    }

    static List<NextStep> resolveUnstartedMembers(Evidence evidence) {
        return evidence.members().stream()
                .filter(member -> !member.isStarted())
                .flatMap(member -> evidence.hasLocalPeerUrl(member)
                                && evidence.cluster().joiningHost().isEmpty()
                        ? Stream.of(new NextStep(
                                "To join this node as member " + member.id().hex(), RECOVER))
                        : MemberAdvice.joiningSteps(evidence.cluster(), member).stream())
                .toList();
    }

    /**
     * Returns the steps that help the operator decide between waiting and rebuilding. Only a member's own agent can
     * inspect its data.
     */
    static List<NextStep> restoreQuorum(Evidence evidence) {
        List<NextStep> steps = new ArrayList<>(joinOtherCluster(evidence));
        if (!steps.isEmpty()) {
            return steps;
        }
        List<String> unreachableHosts = evidence.members().stream()
                .filter(member -> !evidence.isLocal(member)
                        && evidence.cluster().status(member.id()).isEmpty())
                .map(Member::hostName)
                .toList();
        if (!unreachableHosts.isEmpty()) {
            steps.add(new NextStep("To check whether the other members still have their data", DIAGNOSE)
                    .on(unreachableHosts));
        }
        if (evidence.members().size() != 1) {
            steps.add(
                    NextStep.manual(
                            "If they are running, check the network between the hosts and the firewall rules for the peer port."));
        }
        String majority = evidence.cluster()
                .members()
                .map(list -> list.quorum() + " of " + list.voters().size() + " voters")
                .orElse("a majority of the voters");
        steps.add(NextStep.manual("Wait if " + majority
                + " can be restarted with their data. This restores the quorum without data loss."));
        steps.add(rebuild("Only if they cannot be restarted"));
        steps.add(new NextStep("If no member has usable data", "etcd-agentctl rebuild --backup FILE --dry-run")
                .onlyIf(Condition.LOSS_ACCEPTED));
        return steps;
    }

    /** Returns the join steps if this cluster has no quorum and another one is serving, which indicates a rebuild. */
    private static List<NextStep> joinOtherCluster(Evidence evidence) {
        return OtherClusterDetector.findConflict(
                        evidence.cluster(), evidence.node().unitName())
                .filter(conflict -> evidence.cluster().servingVoters().isEmpty())
                .map(OtherClusterDetector.Conflict::nextSteps)
                .orElse(List.of());
    }

    /** Returns the step that must precede a command that requires all members. */
    static List<NextStep> repairOthersFirst(Evidence evidence) {
        return diagnoseOthers(evidence).stream()
                .map(step -> step.withPurpose("To repair the unhealthy members first"))
                .toList();
    }

    /** Returns the step that diagnoses the other members, if any of them is unhealthy. */
    static List<NextStep> diagnoseOthers(Evidence evidence) {
        return evidence.otherMemberNotServing().isMet() ? List.of(diagnoseUnhealthyPeers(evidence, "")) : List.of();
    }

    static List<NextStep> findOtherCluster(Evidence evidence) {
        if (evidence.cluster().clusterMismatch().isPresent()) {
            return evidence.cluster()
                    .clusterMismatch()
                    .get()
                    .nextSteps(evidence.node().unitName());
        }
        if (evidence.localId().flatMap(evidence.cluster()::status).isPresent()) {
            return List.of(diagnoseUnhealthyPeers(
                    evidence, "This member belongs to the expected cluster. To check the others"));
        }
        return List.of(
                canStop(evidence)
                        ? new NextStep("To see which cluster its data belongs to", "{stop}; " + DIAGNOSE)
                        : new NextStep("To check which cluster has a quorum", "etcd-agentctl health")
                                .on(Scope.OTHER_HOSTS));
    }

    private static NextStep diagnoseUnhealthyPeers(Evidence evidence, String purpose) {
        return new NextStep(purpose, DIAGNOSE)
                .on(evidence.members().stream()
                        .filter(member ->
                                !evidence.isLocal(member) && !evidence.cluster().isHealthy(member))
                        .map(Member::hostName)
                        .toList());
    }

    /**
     * Returns an etcdctl command that targets the serving voters, so that it works while the local member is down. It
     * uses environment variables because etcdctl rejects a flag whose variable is already set in the operator's shell.
     */
    static String etcdctl(Evidence evidence) {
        return EtcdctlCommand.of(evidence.cluster(), evidence.localConfig());
    }
}
