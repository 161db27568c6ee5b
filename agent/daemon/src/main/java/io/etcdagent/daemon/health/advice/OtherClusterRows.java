package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Plans for a second cluster that is live beside this one, or in its place. */
final class OtherClusterRows extends Rows {

    private final Optional<Plan> peerUrlPlan;

    OtherClusterRows(Assessment state, GatePreview gates, Optional<Plan> peerUrlPlan) {
        super(state, gates);
        this.peerUrlPlan = peerUrlPlan;
    }

    Plan chooseCluster() {
        List<Member> serving = target.servingVoters();
        if (isServing() && state.peerUrlChange().isPresent() && peerUrlPlan.isPresent()) {
            // No host could join this member at its listed address.
            return peerUrlPlan.orElseThrow();
        }
        List<String> otherHosts = hostsOf(target.otherClusters().stream()).stream()
                .filter(host -> !hosts(serving).contains(host))
                .toList();
        List<Step> steps = new ArrayList<>();
        if (!serving.isEmpty()) {
            // A join needs a healthy cluster, which cannot be repaired during a split.
            Optional<Member> replaced = target.members().orElseThrow().members().stream()
                    .filter(member -> !target.isHealthy(member) && otherHosts.contains(member.hostName()))
                    .findFirst();
            boolean ready = gates.joinOfOtherHost(replaced).isEmpty();
            Step keep = (ready ? Steps.join(serving) : Step.here("", Control.STOP))
                    .withPurpose("To keep the cluster of " + Place.joinNames(hosts(serving))
                            + " and lose the other's writes");
            steps.add(target.clusterMismatch().isPresent() ? keep : keep.on(otherHosts));
        }
        for (OtherCluster other : target.distinctOtherClusters()) {
            if (!other.joinable()) {
                steps.add(correctOwnPeerUrl(other).orElseGet(() -> checkPeerUrl(other)));
                continue;
            }
            Step keep = Steps.join(other.endpoint())
                    .withPurpose("To keep " + other.describe() + (steps.isEmpty() ? "" : " instead"));
            List<String> joining = serving.isEmpty() ? findRivalsIfLocal(other) : hosts(serving);
            steps.add(joining.isEmpty() ? keep : keep.on(joining));
        }
        steps.replaceAll(step -> step.onlyIf(Condition.LOSS_ACCEPTED));
        return Plan.of(RepairAction.CHOOSE_CLUSTER, steps)
                .or(Step.manual("If the clusters are unrelated, correct ETCD_INITIAL_CLUSTER and restart etcd-agent")
                        .asSequel());
    }

    /** Returns the hosts that responded for these clusters. An old cluster's list also has hosts that have moved. */
    private List<String> hostsOf(Stream<OtherCluster> clusters) {
        return clusters.flatMap(other -> Stream.concat(
                        target.observations().stream()
                                .filter(known -> known.endpoint().equals(Optional.of(other.endpoint())))
                                .map(MemberObservation::member),
                        other.members().members().stream()
                                .filter(member -> member.clientUrls().contains(other.endpoint())))
                        .findFirst()
                        .stream())
                .map(Member::hostName)
                .distinct()
                .toList();
    }

    /** Returns the hosts of the other clusters, which must join, if this host's etcd is in the cluster to keep. */
    private List<String> findRivalsIfLocal(OtherCluster kept) {
        boolean local = target.clusterMismatch()
                .filter(mismatch -> kept.members().find(mismatch.member()).isPresent())
                .isPresent();
        return local
                ? hostsOf(target.otherClusters().stream()
                        .filter(other -> !other.members().equals(kept.members())))
                : List.of();
    }

    boolean hasPeersThatRefuseJoin() {
        return needsJoin() && !state.refusingPeers().isEmpty();
    }

    Plan repairPeers() {
        return askHosts("A join needs peer URLs that accept connections. To find the cause", state.refusingPeers());
    }

    /**
     * Returns the step that lets hosts join the cluster on this host, if its member is listed at another peer URL than the
     * configured one. A restore without --initial-cluster lists it at localhost.
     */
    private Optional<Step> correctOwnPeerUrl(OtherCluster other) {
        boolean isLocal = target.localMember()
                .filter(member -> hostsOf(Stream.of(other)).equals(List.of(member.hostName())))
                .isPresent();
        return state.host().config().stream()
                .filter(config -> isLocal && target.clusterMismatch().isPresent())
                .flatMap(config -> other.members().voters().stream()
                        .flatMap(voter -> PeerUrlChange.find(voter, config.settings()).stream()))
                .filter(change -> !change.isPossibleAlias())
                .findFirst()
                .map(change -> Step.here(
                        "To keep " + other.describe() + ", first correct its peer URL "
                                + Member.joinUrls(change.member().peerUrls()),
                        PeerUrlPlanner.update(
                                change,
                                EtcdctlCommand.of(
                                        List.of(other.endpoint()), state.host().config()))));
    }

    private static Step checkPeerUrl(OtherCluster other) {
        return Step.FIND_CAUSE
                .withPurpose("No host can join " + other.describe()
                        + ", whose peer URLs refuse connections. To find the cause")
                .on(hosts(other.members().voters()));
    }

    boolean runsRestoredCluster() {
        return state.cluster().replacementCluster().isPresent();
    }

    Plan acceptRestore() {
        if (state.cluster().replacementCluster().orElseThrow().alarms().stream().anyMatch(Alarm::isNoSpace)) {
            // A snapshot includes the alarms, and the agent clears them only in its own cluster.
            return Plan.manualFix(
                    Steps.etcdctl("Raise the quota, or compact and defragment. Then", state, "alarm", "disarm"));
        }
        return Plan.of(
                RepairAction.ACCEPT_ROLLBACK,
                Steps.ACCEPT_ROLLBACK.withPurpose("If the cluster was intentionally restored or recreated"),
                // That cluster is the only one that serves, and the old one returns only with its data.
                Step.manual("Otherwise, plan an outage and put the old data back on all hosts")
                        .optional());
    }
}
