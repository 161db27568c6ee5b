package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.protocol.Durations;
import java.util.Optional;

/** Words what a {@link ClusterView} shows, in the same way for the verdicts, the gates and the diagnosis. */
public final class ClusterSentences {

    /** The ID that etcd derives from its default peer URL and token. */
    private static final ClusterId DEFAULT_ID = ClusterId.parse("cdf818194e3a8c32");

    private ClusterSentences() {}

    /** Describes the other live clusters in a sentence, if there are any. */
    public static Optional<String> describeOtherClusters(ClusterView view) {
        String prefix = view.isSplit()
                ? "Two clusters are live and accept writes: "
                        + (view.servingVoters().isEmpty() ? "" : "this cluster and ")
                : view.replacementCluster()
                        .map(ignored -> "etcd serves, but was restored or recreated, and is now ")
                        .orElse("This node's cluster has no quorum, but another cluster is live: ");
        boolean fromDefaults = view.otherClusters().stream()
                .map(OtherCluster::members)
                .anyMatch(list ->
                        list.clusterId().equals(DEFAULT_ID) && list.members().size() == 1);
        String cause = fromDefaults && view.isSplit()
                ? " etcd first ran with its defaults there, and ignores ETCD_INITIAL_CLUSTER once it has data."
                : "";
        return view.distinctOtherClusters().stream()
                .map(OtherCluster::describe)
                .reduce((first, next) -> first + ", " + next)
                .map(others -> prefix + others + "." + cause);
    }

    /** Returns a sentence about the member's absence, or empty if it is not absent. */
    public static Optional<String> describeAbsence(ClusterView view, Member member) {
        return Optional.ofNullable(view.absences().get(member.id()))
                .map(duration ->
                        view.name(member) + " has not responded for at least " + Durations.format(duration) + ".");
    }
}
