package io.etcdagent.simulation.invariants;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.ServingCluster;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.etcd.WriteSet;
import io.etcdagent.simulation.host.SimulatedHost;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The true state of a host at one moment, for comparison with its agent's {@link Assessment}.
 *
 * @param stored the data in the data directory
 * @param informed whether the agent reaches all hosts and has had time to notice the last change. Otherwise it may
 *     overlook something, but must still claim nothing false
 */
record TrueState(
        String host,
        Optional<EtcdData> stored,
        boolean rolledBack,
        boolean startBlocked,
        EtcdNode.Phase phase,
        List<ServingCluster> clusters,
        boolean informed) {

    static TrueState of(SimulatedHost host, SimulatedEtcd etcd, boolean informed) {
        return new TrueState(
                host.name(),
                host.storedData(),
                host.wasRolledBack(),
                host.unit().isStartBlocked(),
                etcd.node(host.name()).phase(),
                etcd.servingClusters(),
                informed);
    }

    /**
     * Returns the values of the assessment that are wrong.
     *
     * @param givenUp the writes of this host whose loss an operator has already accepted
     */
    List<String> findErrors(Assessment assessment, WriteSet givenUp, Checker checker) {
        List<EtcdData> targets = find(assessment.target());
        Map<String, Boolean> values = new LinkedHashMap<>();
        values.put("quorum " + assessment.cluster().quorum(), isQuorumRight(assessment.cluster()));
        values.put("split", !assessment.cluster().isSplit() || clusters.size() > 1);
        values.put(
                "successor",
                assessment.cluster().successor().stream()
                        .allMatch(other -> isServing(other.endpoint().getHost())));
        values.put("process " + assessment.process(), isProcessRight(assessment));
        values.put("data " + assessment.data(), isDataRight(assessment));
        if (assessment.target().quorum() == Quorum.SERVING && !targets.isEmpty()) {
            values.put(
                    "membership " + assessment.membership(),
                    targets.stream().anyMatch(target -> isMembershipRight(assessment, target)));
            values.put(
                    "unique writes " + assessment.uniqueWrites().level(),
                    targets.stream().anyMatch(target -> areUniqueWritesRight(assessment, target, givenUp, checker)));
        }
        values.values().removeIf(right -> right);
        return new ArrayList<>(values.keySet());
    }

    private boolean isServing(String name) {
        return clusters.stream().anyMatch(cluster -> cluster.hosts().contains(name));
    }

    /** Returns the serving clusters in which a voter of the view serves. Forks can have the same ID. */
    private List<EtcdData> find(ClusterView view) {
        return view.members().stream()
                .flatMap(list -> clusters.stream()
                        .filter(cluster -> cluster.data().clusterId().equals(list.clusterId())
                                && list.voters().stream()
                                        .anyMatch(voter -> cluster.hosts().contains(voter.name())
                                                && cluster.data().membership().isVoter(voter.id()))))
                .map(ServingCluster::data)
                .toList();
    }

    private boolean isQuorumRight(ClusterView view) {
        return switch (view.quorum()) {
            case SERVING -> !find(view).isEmpty();
            case LOST ->
                find(view).stream().noneMatch(data -> informed || view.members().equals(Optional.of(data.members())));
            case UNREACHABLE -> !informed || find(view).isEmpty();
            case UNKNOWN -> true;
        };
    }

    private boolean isProcessRight(Assessment assessment) {
        return switch (assessment.process()) {
            case SERVING -> phase == EtcdNode.Phase.READY;
            case RUNNING -> phase != EtcdNode.Phase.DOWN;
            case CRASH_LOOP -> phase != EtcdNode.Phase.READY;
            case DOWN -> phase == EtcdNode.Phase.DOWN;
            case UNKNOWN -> true;
        };
    }

    private boolean isDataRight(Assessment assessment) {
        boolean foreign = stored.flatMap(data -> assessment
                        .target()
                        .members()
                        .filter(list -> !list.clusterId().equals(data.clusterId())))
                .isPresent();
        return switch (assessment.data()) {
            // An unfinished operation removes its own start inhibitor.
            case USABLE -> stored.isPresent() && !foreign && (!startBlocked || assessment.intent() != Intent.NONE);
            // A member that has started without data has a WAL again, but none of its old entries.
            case ABSENT -> stored.isEmpty() || rolledBack;
            case ROLLED_BACK -> rolledBack;
            // No fault damages a file.
            case DAMAGED -> stored.isEmpty();
            case OTHER_MEMBER ->
                stored.isPresent()
                        && !stored.map(EtcdData::memberId)
                                .equals(assessment.member().map(Member::id));
            case OTHER_CLUSTER -> foreign || assessment.cluster().successor().isPresent();
            case START_BLOCKED -> startBlocked;
            case SUSPECT, UNKNOWN -> true;
        };
    }

    private boolean isMembershipRight(Assessment assessment, EtcdData target) {
        return switch (assessment.membership()) {
            case LISTED, UNSTARTED -> target.hosts().contains(host);
            case REMOVED ->
                stored.flatMap(data -> target.membership().find(data.memberId()))
                        .isEmpty();
            case NONE -> !target.hosts().contains(host);
            case AMBIGUOUS, UNKNOWN -> true;
        };
    }

    private boolean areUniqueWritesRight(Assessment assessment, EtcdData target, WriteSet givenUp, Checker checker) {
        return switch (assessment.uniqueWrites().level()) {
            case NONE ->
                target.writes().plus(givenUp).containsAll(WriteSet.of(stored))
                        || checker.exempt(
                                Exemption.FORK_LOOKS_LIKE_LAG,
                                assessment.target().dataLoss().cluster().isEmpty()
                                        && WriteLedger.looksLikeOlderCopy(stored.orElseThrow(), target));
            // The agents' own writes count too.
            case CERTAIN ->
                stored.filter(data -> !data.clusterId().equals(target.clusterId())
                                || !data.log().isPrefixOf(target.log()))
                        .isPresent();
            case POSSIBLE -> true;
        };
    }
}
