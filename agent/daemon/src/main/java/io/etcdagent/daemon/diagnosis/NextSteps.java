package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.SourcedValue;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Advice that depends on the state of the cluster. If several things are wrong, the steps are in an order in which no
 * command is refused because of another problem.
 */
final class NextSteps {

    private static final String RECOVER = "etcd-agentctl recover";

    private NextSteps() {}

    /** Starts etcd, unless that could bootstrap an empty cluster, or revive one that was rebuilt. */
    static String start(Evidence evidence) {
        if (OtherClusters.successor(evidence.cluster()).isPresent()) {
            return "Another cluster has taken the place of this one. To go back to this one, stop etcd on the hosts of the other, then run here: etcd-agentctl start. To join the other: "
                    + OtherClusters.joinCommand(evidence.node().unitName());
        }
        if (!DiskEvidence.dataPresent(evidence).unmet()) {
            // While the agent waits for the member after a start of its own, it retries, and refuses another start.
            boolean retrying = evidence.lastOperation()
                    .filter(operation -> operation.state() == OperationState.RUNNING
                            && operation.phase() == Phase.VERIFY
                            && operation.kind() != OperationKind.REBUILD)
                    .isPresent();
            return retrying
                    ? "The agent then starts it by itself; see: etcd-agentctl status"
                    : "Then start it: etcd-agentctl start";
        }
        return evidence.hasJoined().met()
                ? "Then check again: etcd-agentctl diagnose"
                : "{data} holds no data. If this host was a member, replace it: " + RECOVER
                        + ". Only to create a new cluster: systemctl start --no-block {unit}";
    }

    /** For a member that has committed entries which the serving cluster lacks, as after force-new-cluster on a stale one. */
    static List<String> keepOrReplace(Evidence evidence) {
        String serving =
                evidence.cluster().servingVoters().stream().map(Member::name).collect(Collectors.joining(", "));
        List<String> steps = new ArrayList<>(List.of(
                "This member has writes that the cluster lacks. To keep them, and lose what the cluster has accepted since, run on the hosts of "
                        + serving + ": systemctl stop {unit}",
                "Then here: etcd-agentctl rebuild",
                "Only to give up this member's writes instead, take the following steps."));
        steps.addAll(replace(evidence, RECOVER + " --override data-unusable --reason 'writes given up'"));
        return steps;
    }

    /** Replaces the local member, whose data is unusable. */
    static List<String> replace(Evidence evidence) {
        return replace(evidence, RECOVER);
    }

    /** The data is sound and may have writes that exist nowhere else, so the operator has to confirm. */
    static List<String> replaceStray(Evidence evidence) {
        return replace(evidence, RECOVER + " --override data-unusable --reason 'stray cluster'");
    }

    private static List<String> replace(Evidence evidence, String command) {
        ClusterView cluster = evidence.cluster();
        MemberList list = cluster.members().orElse(null);
        if (list == null) {
            return List.of("No member list is available. On the other members' hosts: etcd-agentctl diagnose");
        }
        List<Member> others = list.members().stream()
                .filter(member -> !evidence.isLocal(member))
                .toList();
        if (others.stream().allMatch(Member::learner)) {
            return List.of("This is the only voter. To restore a backup, which loses every later write:"
                    + " etcd-agentctl rebuild --backup FILE");
        }
        Optional<String> join = joinOtherCluster(evidence);
        if (join.isPresent()) {
            return List.of(join.get());
        }
        List<String> steps = new ArrayList<>();
        long healthy = others.stream()
                .filter(member -> !member.learner() && cluster.isHealthy(member))
                .count();
        boolean running = evidence.observation()
                .unit()
                .filter(unit -> unit.mainPid() != 0)
                .isPresent();
        if (running && !isNeededForQuorum(evidence, list)) {
            steps.add("Stop etcd: {stop}");
        }
        if (cluster.servingVoters().isEmpty()) {
            steps.add("Replacing it needs a quorum. Wait if the other members can restore one; otherwise, on the host"
                    + " with the newest data: etcd-agentctl rebuild --dry-run");
            steps.add("After either, replace this member: " + command);
            return steps;
        }
        if (healthy < list.quorum()) {
            steps.add("Replacing it needs " + list.quorum() + " other healthy voters, but there are only " + healthy
                    + ".");
            if (others.stream().anyMatch(member -> !cluster.isServing(member))) {
                steps.add("If the others can be started with their data, do that. On the hosts of "
                        + unhealthyPeerLabels(evidence) + ": etcd-agentctl diagnose");
            }
            // A quorum serves, so the shortage comes from members that were rolled back. They would wait for each
            // other.
            steps.add("To continue with the data that the serving members have, on one of their hosts: "
                    + RollbackDetector.ACCEPT_COMMAND);
            steps.add("Then check again here: etcd-agentctl diagnose");
            return steps;
        }
        others.stream()
                .filter(member -> member.learner() || !member.isStarted())
                .filter(member -> !evidence.hasLocalPeerUrl(member))
                .forEach(member -> steps.add(resolveJoining(cluster, member)));
        if (Evidence.alarm("CORRUPT").evaluate(evidence).met()) {
            steps.add("The CORRUPT alarm blocks the recovery. Compare the other members: {etcdctl} endpoint hashkv");
            steps.add("Only if all hashes are equal: {etcdctl} alarm disarm");
        }
        if (Evidence.alarm("NOSPACE").evaluate(evidence).met()) {
            // The restart lock needs a lease, which etcd refuses, and clearing the alarm needs every listed member.
            evidence.localMember()
                    .ifPresent(local -> steps.add("The NOSPACE alarm blocks the recovery, and cannot be cleared while"
                            + " this member is listed. Remove it: {etcdctl} member remove "
                            + local.id().hex()));
            steps.add("On the host of a healthy member: etcd-agentctl alarms clear");
        }
        steps.add("Replace the member; its old data is kept: " + command);
        return steps;
    }

    private static boolean isNeededForQuorum(Evidence evidence, MemberList list) {
        List<Member> serving = evidence.cluster().servingVoters();
        return serving.stream().anyMatch(evidence::isLocal) && serving.size() <= list.quorum();
    }

    private static String resolveJoining(ClusterView cluster, Member member) {
        String id = member.id().hex();
        return cluster.isServing(member)
                ? "Only one member can join at a time. Wait until " + member.label()
                        + " is a voter, or promote it: {etcdctl} member promote " + id
                : "Only one member can join at a time. Unless " + member.label() + " at " + member.peerUrls()
                        + " is being recovered now, remove it: {etcdctl} member remove " + id;
    }

    static List<String> resolveUnstarted(Evidence evidence) {
        return evidence.members().stream()
                .filter(member -> !member.isStarted())
                .map(member -> evidence.hasLocalPeerUrl(member)
                        ? "Let this node join as member " + member.id().hex() + ": " + RECOVER + " --dry-run"
                        : "Start etcd at " + member.peerUrls() + ", or remove the member: {etcdctl} member remove "
                                + member.id().hex())
                .toList();
    }

    /** When to wait and when to rebuild. Only the agent of each member knows the state of its data. */
    static List<String> restoreQuorum(Evidence evidence) {
        Optional<String> join = joinOtherCluster(evidence);
        if (join.isPresent()) {
            return List.of(join.get());
        }
        List<String> steps = new ArrayList<>();
        boolean peerUnreachable = evidence.members().stream()
                .anyMatch(member -> !evidence.isLocal(member)
                        && evidence.cluster().status(member.id()).isEmpty());
        if (peerUnreachable) {
            steps.add("See whether the other members still have their data. On their hosts: etcd-agentctl diagnose");
        }
        if (evidence.members().size() != 1) {
            steps.add("If they are running, check the network between the hosts, and the peer port in the firewall.");
        }
        String majority = evidence.cluster()
                .members()
                .map(list -> list.quorum() + " of " + list.voters().size() + " voters")
                .orElse("most voters");
        steps.add("Wait if " + majority + " can come back with their data: the quorum then returns without any loss.");
        steps.add("Only if they cannot, on the host with the newest data: etcd-agentctl rebuild --dry-run");
        steps.add("If no member has usable data: etcd-agentctl rebuild --backup FILE --dry-run");
        return steps;
    }

    /** If this cluster has no quorum and another one is live, it has been rebuilt already. */
    private static Optional<String> joinOtherCluster(Evidence evidence) {
        return evidence.cluster().servingVoters().isEmpty()
                ? OtherClusters.conflict(evidence.cluster(), evidence.node().unitName())
                        .map(OtherClusters.Conflict::remedy)
                : Optional.empty();
    }

    /** For commands that need every member. */
    static List<String> repairOthersFirst(Evidence evidence) {
        return evidence.otherMemberNotServing().met()
                ? List.of("First, on the hosts of " + unhealthyPeerLabels(evidence) + ": etcd-agentctl diagnose")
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
            return List.of("This member is not the stray one. On the hosts of " + unhealthyPeerLabels(evidence)
                    + ": etcd-agentctl diagnose");
        }
        return evidence.observation().unit().filter(unit -> unit.mainPid() != 0).isPresent()
                ? List.of("To see which cluster its data belongs to: {stop}; etcd-agentctl diagnose")
                : List.of("See which cluster has a quorum. On the other members' hosts: etcd-agentctl health");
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
     * etcdctl for the voters that serve, so that it works on this host while its own member is down. Variables are used
     * because etcdctl rejects a flag if the operator's shell already has the variable.
     */
    static String etcdctl(Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        String endpoints = cluster.servingVoters().stream()
                .flatMap(voter -> cluster.observation(voter.id()).flatMap(MemberObservation::endpoint).stream())
                .map(URI::toString)
                .collect(Collectors.joining(","));
        return (endpoints.isEmpty() ? "" : "ETCDCTL_ENDPOINTS=" + endpoints + " ")
                + assignment("ETCDCTL_CACERT", evidence, LocalMember::ca)
                + assignment("ETCDCTL_CERT", evidence, LocalMember::certificate)
                + assignment("ETCDCTL_KEY", evidence, LocalMember::key)
                + "etcdctl";
    }

    private static String assignment(
            String name, Evidence evidence, Function<LocalMember, Optional<SourcedValue<Path>>> file) {
        return evidence.localConfig()
                .flatMap(file)
                .map(path -> name + "=" + path.value() + " ")
                .orElse("");
    }
}
