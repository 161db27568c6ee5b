package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.operation.state.ReplacementPlan;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The observed state that is used to plan and execute a member replacement. Makes no remote calls.
 *
 * @param configuredMember the local member according to etcd's settings
 * @param cluster the cluster as the other members report it
 */
record ReplacementContext(ConfiguredMember configuredMember, ClusterView cluster) {

    /**
     * Plans the replacement. A member list entry that was added but never started is reused if it is a learner, or if
     * this etcd version has no learners. Otherwise it is removed like a dead member, because it counts toward the
     * quorum size.
     */
    ReplacementPlan plan() {
        Member entry = entry().orElse(null);
        if (entry == null) {
            return new ReplacementPlan(null, null, false);
        }
        String id = entry.id().hex();
        return isReusable(entry)
                ? new ReplacementPlan(null, id, false)
                : new ReplacementPlan(id, null, entry.learner());
    }

    private boolean isReusable(Member member) {
        return !member.isStarted() && (member.learner() || !supportsLearners());
    }

    /**
     * Returns whether the new member is added as a learner. etcd allows only one by default, so beside another learner a
     * recovery adds a voter. It does so only if the others keep a quorum should that voter never start.
     */
    boolean addsLearner(ReplacementPlan plan) {
        MemberList others = cluster.members()
                .map(list -> entry().map(own -> list.without(own.id())).orElse(list))
                .orElseThrow();
        boolean placeTaken = others.members().stream().anyMatch(member -> member.learner() && member.isStarted());
        return supportsLearners()
                && (plan.staysLearner()
                        || !placeTaken
                        || !RemainingQuorum.of(cluster, others).toleratesUnstartedVoter());
    }

    /**
     * Returns whether all reachable members support learners. An older etcd version would add the member as a voter
     * instead.
     */
    boolean supportsLearners() {
        List<Optional<EtcdVersion>> versions = cluster.statuses()
                .map(MemberStatus::version)
                .map(EtcdVersion::parse)
                .toList();
        return !versions.isEmpty()
                && versions.stream()
                        .allMatch(
                                version -> version.isPresent() && version.get().supportsLearners());
    }

    private Optional<Member> entry() {
        return cluster.members().flatMap(list -> configuredMember.findIn(list).entry());
    }

    /** Returns the member list entry of this node's new member, if it already exists. */
    Optional<Member> newMember(ReplacementPlan plan) {
        return entry().filter(member -> !plan.removes(member.id()));
    }

    /**
     * Returns the voters that are down, unless this node has already been added. Before 3.5.30 and 3.6.11, etcd refuses
     * to add a member while a voter is down (mayAddMember in server/etcdserver/server.go).
     */
    List<Member> votersBlockingAdd(ReplacementPlan plan) {
        if (cluster.members().isEmpty() || newMember(plan).isPresent()) {
            return List.of();
        }
        return cluster.members().get().voters().stream()
                .filter(voter -> !plan.removes(voter.id()))
                .filter(voter -> !cluster.isServing(voter))
                .toList();
    }

    /** Returns why this node must not be added, for example because another host has taken over its name. */
    Optional<String> findConflict() {
        return cluster.allMembers().stream()
                .filter(member -> member.name().equals(configuredMember.name()))
                .findFirst()
                .map(member -> member.label() + " already has the name of this node.");
    }

    /** Returns the member to remove, if it is still in the member list. */
    Optional<Member> memberToRemove(ReplacementPlan plan) {
        return plan.removed().flatMap(cluster::find);
    }

    /** Returns whether the member that was added for this node has since been removed. */
    boolean wasNewMemberRemoved(ReplacementPlan plan) {
        return cluster.members().isPresent()
                && plan.added().isPresent()
                && cluster.find(plan.added().get()).isEmpty();
    }

    /**
     * Returns the value for {@code --initial-cluster}: all other members, and this node with its configured name and
     * URLs. etcd requires every member to be listed, matches members by URL, and merges entries with the same name, so
     * members without a unique name are listed by ID.
     */
    String initialCluster() {
        List<Member> peers = cluster.allMembers().stream()
                .filter(member -> !configuredMember.sharesPeerUrl(member))
                .toList();
        Stream<String> peerEntries =
                peers.stream().flatMap(member -> formatEntries(uniqueName(peers, member), member.peerUrls()));
        return Stream.concat(peerEntries, formatEntries(configuredMember.name(), configuredMember.peerUrls()))
                .collect(Collectors.joining(","));
    }

    private String uniqueName(List<Member> peers, Member member) {
        // These characters would add entries to --initial-cluster.
        boolean unique = member.isStarted()
                && member.name().chars().noneMatch(c -> ",=&;%".indexOf(c) >= 0)
                && !member.name().equals(configuredMember.name())
                && peers.stream()
                                .filter(peer -> peer.name().equals(member.name()))
                                .count()
                        == 1;
        return unique ? member.name() : member.id().hex();
    }

    private static Stream<String> formatEntries(String name, List<URI> urls) {
        return urls.stream().map(url -> name + "=" + url);
    }
}
