package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.cluster.UnitHistory.LastOperation;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.SourcedValue;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.ShellWords;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Next steps that depend on the state of the cluster. If there are several problems, the steps are ordered so that no
 * command is refused because of another problem.
 */
final class NextSteps {

    private static final String RECOVER = "etcd-agentctl recover";

    private NextSteps() {}

    /** Suggests a start, unless it could bootstrap an empty cluster or revive one that was rebuilt. */
    static String start(Evidence evidence) {
        if (OtherClusters.findSuccessor(evidence.cluster()).isPresent()) {
            return "Another cluster has replaced this one. To return to this cluster, stop etcd on the hosts of the other one, then run 'etcd-agentctl start' here. To join the other cluster: "
                    + OtherClusters.JOIN_COMMAND;
        }
        if (!DiskEvidence.dataPresent(evidence).isUnmet()) {
            // While the agent verifies a start, it retries automatically and refuses another start.
            LastOperation operation = evidence.lastOperation().orElse(null);
            boolean retrying = operation != null
                    && operation.state() == OperationState.RUNNING
                    && operation.phase() == Phase.VERIFY
                    && operation.kind() != OperationKind.REBUILD;
            return retrying
                    ? "Wait for the agent to start etcd automatically. To check: etcd-agentctl status"
                    : "Start etcd: etcd-agentctl start";
        }
        return evidence.previouslyJoined().isMet()
                ? "Check again: etcd-agentctl diagnose"
                : "{data} contains no data. If this host was a member, replace it with '" + RECOVER
                        + "'. If it is new, add it to a cluster with 'etcd-agentctl join ENDPOINT'. Only if you intend to create a new cluster: systemctl start --no-block {quoted-unit}";
    }

    /**
     * Returns the options for a member with committed entries that the serving cluster lacks, as after
     * force-new-cluster on a stale member.
     */
    static List<String> keepOrReplace(Evidence evidence) {
        String servingNames =
                evidence.cluster().servingVoters().stream().map(Member::name).collect(Collectors.joining(", "));
        List<String> steps = new ArrayList<>(List.of(
                "This member has writes that the cluster lacks. To keep them and lose the cluster's later writes, run on "
                        + servingNames + ": systemctl stop {quoted-unit}",
                "Once those members are stopped, run on this host: etcd-agentctl rebuild",
                "To discard this member's writes instead, follow the remaining steps."));
        steps.addAll(replace(evidence, RECOVER + " --override data-unusable --reason 'writes discarded'"));
        return steps;
    }

    /** Returns the steps that replace a local member with unusable data. */
    static List<String> replace(Evidence evidence) {
        return replace(evidence, RECOVER);
    }

    /** The data of a stray member is intact and may contain unique writes, so the operator must override a gate. */
    static List<String> replaceStrayMember(Evidence evidence) {
        return replace(evidence, RECOVER + " --override data-unusable --reason 'stray cluster'");
    }

    private static List<String> replace(Evidence evidence, String command) {
        ClusterView cluster = evidence.cluster();
        MemberList list = cluster.members().orElse(null);
        if (list == null) {
            return List.of(
                    "No member list is available. On the other members' hosts: etcd-agentctl diagnose",
                    "If this host is not a member yet, add it to a cluster: etcd-agentctl join ENDPOINT");
        }
        List<Member> otherMembers = list.members().stream()
                .filter(member -> !evidence.isLocal(member))
                .toList();
        if (otherMembers.stream().allMatch(Member::learner)) {
            return List.of(
                    "This is the only voter. To restore a backup and lose all later writes: etcd-agentctl rebuild --backup FILE");
        }
        Optional<String> joinStep = joinOtherCluster(evidence);
        if (joinStep.isPresent()) {
            return List.of(joinStep.get());
        }
        List<String> steps = new ArrayList<>();
        long healthyVoters = otherMembers.stream()
                .filter(member -> !member.learner() && cluster.isHealthy(member))
                .count();
        if (isRunning(evidence) && !isNeededForQuorum(evidence, list)) {
            steps.add("Stop etcd: {stop}");
        }
        if (cluster.servingVoters().isEmpty()) {
            steps.add(
                    "A replacement requires a quorum. Wait if the other members can restore it. Otherwise, on the host with the latest data: etcd-agentctl rebuild --dry-run");
            steps.add("Once there is a quorum, replace this member: " + command);
            return steps;
        }
        if (healthyVoters < list.quorum()) {
            steps.add("A replacement requires " + list.quorum() + " other healthy voters (available: " + healthyVoters
                    + ").");
            if (otherMembers.stream().anyMatch(member -> !cluster.isServing(member))) {
                steps.add("If possible, start the other members with their data. On " + unhealthyPeerLabels(evidence)
                        + ": etcd-agentctl diagnose");
            }
            // The cluster has a quorum, so some serving voters were rolled back. Replacing one requires the others
            // to be healthy, which would deadlock.
            steps.add("To continue with the data of the serving members, run on one of their hosts: "
                    + RollbackDetector.ACCEPT_COMMAND);
            steps.add("Check again on this host: etcd-agentctl diagnose");
            return steps;
        }
        otherMembers.stream()
                .filter(member -> member.learner() || !member.isStarted())
                .filter(member -> !evidence.hasLocalPeerUrl(member))
                .forEach(member -> steps.add(resolveJoiningMember(evidence, member)));
        if (Evidence.alarmActive("CORRUPT").evaluate(evidence).isMet()) {
            steps.add("The CORRUPT alarm blocks the recovery. Compare the other members: {etcdctl} endpoint hashkv");
            steps.add("Only if all hashes are equal: {etcdctl} alarm disarm");
        }
        if (Evidence.alarmActive("NOSPACE").evaluate(evidence).isMet()) {
            // etcd rejects the lease for the restart lock, and clearing the alarm requires every listed member.
            evidence.localMember()
                    .ifPresent(local -> steps.add("The NOSPACE alarm blocks the recovery and cannot be cleared while"
                            + " this member is listed. Remove it: {etcdctl} member remove "
                            + local.id().hex()));
            steps.add("On the host of a healthy member: etcd-agentctl alarms clear");
        }
        steps.add("Replace the member (its old data is kept): " + command);
        return steps;
    }

    private static boolean isRunning(Evidence evidence) {
        return evidence.observation().unit().map(unit -> unit.mainPid() != 0).orElse(false);
    }

    private static boolean isNeededForQuorum(Evidence evidence, MemberList list) {
        List<Member> servingVoters = evidence.cluster().servingVoters();
        return servingVoters.stream().anyMatch(evidence::isLocal) && servingVoters.size() <= list.quorum();
    }

    private static String resolveJoiningMember(Evidence evidence, Member member) {
        // Under NOSPACE the agent cannot take the restart lock, so it refuses to remove a member.
        String remove = Evidence.alarmActive("NOSPACE").evaluate(evidence).isMet()
                ? "{etcdctl} member remove "
                : "etcd-agentctl remove ";
        String id = member.id().hex();
        return evidence.cluster().isServing(member)
                ? "Only one member can join at a time. Wait until " + member.label()
                        + " is a voter, or promote it: {etcdctl} member promote " + id
                : "Only one member can join at a time. Unless " + member.label() + " at " + member.peerUrls()
                        + " is being recovered now, remove it: " + remove + id;
    }

    static List<String> resolveUnstartedMembers(Evidence evidence) {
        return evidence.members().stream()
                .filter(member -> !member.isStarted())
                .map(member -> evidence.hasLocalPeerUrl(member)
                        ? "To join this node as member " + member.id().hex() + ": " + RECOVER + " --dry-run"
                        : "Start etcd at " + member.peerUrls() + ", or remove the member: etcd-agentctl remove "
                                + member.id().hex())
                .toList();
    }

    /**
     * Returns the steps that help the operator decide between waiting and rebuilding. Only a member's own agent can
     * inspect its data.
     */
    static List<String> restoreQuorum(Evidence evidence) {
        Optional<String> joinStep = joinOtherCluster(evidence);
        if (joinStep.isPresent()) {
            return List.of(joinStep.get());
        }
        List<String> steps = new ArrayList<>();
        boolean peerUnreachable = evidence.members().stream()
                .anyMatch(member -> !evidence.isLocal(member)
                        && evidence.cluster().status(member.id()).isEmpty());
        if (peerUnreachable) {
            steps.add("Check whether the other members still have their data. On their hosts: etcd-agentctl diagnose");
        }
        if (evidence.members().size() != 1) {
            steps.add(
                    "If they are running, check the network between the hosts and the firewall rules for the peer port.");
        }
        String majority = evidence.cluster()
                .members()
                .map(list -> list.quorum() + " of " + list.voters().size() + " voters")
                .orElse("a majority of the voters");
        steps.add("Wait if " + majority
                + " can be restarted with their data. The quorum then returns without data loss.");
        steps.add("Only if they cannot, on the host with the latest data: etcd-agentctl rebuild --dry-run");
        steps.add("If no member has usable data: etcd-agentctl rebuild --backup FILE --dry-run");
        return steps;
    }

    /** Returns the join step if this cluster has no quorum and another one is serving, which indicates a rebuild. */
    private static Optional<String> joinOtherCluster(Evidence evidence) {
        return evidence.cluster().servingVoters().isEmpty()
                ? OtherClusters.findConflict(evidence.cluster(), evidence.node().unitName())
                        .map(OtherClusters.Conflict::remedy)
                : Optional.empty();
    }

    /** Returns the step that must precede a command that requires all members. */
    static List<String> repairOthersFirst(Evidence evidence) {
        return evidence.otherMemberNotServing().isMet()
                ? List.of("Repair the unhealthy members first. On " + unhealthyPeerLabels(evidence)
                        + ": etcd-agentctl diagnose")
                : List.of();
    }

    static List<String> findOtherCluster(Evidence evidence) {
        if (evidence.cluster().clusterMismatch().isPresent()) {
            return List.of(evidence.cluster()
                    .clusterMismatch()
                    .get()
                    .remedy(evidence.node().unitName()));
        }
        if (evidence.localId().flatMap(evidence.cluster()::status).isPresent()) {
            return List.of("This member belongs to the expected cluster. On " + unhealthyPeerLabels(evidence)
                    + ": etcd-agentctl diagnose");
        }
        return isRunning(evidence)
                ? List.of("To see which cluster its data belongs to: {stop}; etcd-agentctl diagnose")
                : List.of("Check which cluster has a quorum. On the other members' hosts: etcd-agentctl health");
    }

    private static String unhealthyPeerLabels(Evidence evidence) {
        String labels = evidence.members().stream()
                .filter(member ->
                        !evidence.isLocal(member) && !evidence.cluster().isHealthy(member))
                .map(Member::label)
                .collect(Collectors.joining(", "));
        return labels.isEmpty() ? "the other members" : labels;
    }

    /**
     * Returns an etcdctl command that targets the serving voters, so that it works while the local member is down. It
     * uses variables because etcdctl rejects a flag whose variable is already set in the operator's shell.
     */
    static String etcdctl(Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        String endpoints = cluster.servingVoters().stream()
                .flatMap(voter -> cluster.observation(voter.id()).flatMap(MemberObservation::endpoint).stream())
                .map(URI::toString)
                .collect(Collectors.joining(","));
        return (endpoints.isEmpty() ? "" : "ETCDCTL_ENDPOINTS=" + ShellWords.quote(endpoints) + " ")
                + assignment("ETCDCTL_CACERT", evidence, LocalMember::ca)
                + assignment("ETCDCTL_CERT", evidence, LocalMember::certificate)
                + assignment("ETCDCTL_KEY", evidence, LocalMember::key)
                + "etcdctl";
    }

    private static String assignment(
            String name, Evidence evidence, Function<LocalMember, Optional<SourcedValue<Path>>> file) {
        return evidence.localConfig()
                .flatMap(file)
                .map(path -> name + "=" + ShellWords.quote(path.value()) + " ")
                .orElse("");
    }
}
