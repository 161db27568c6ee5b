package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.etcd.EtcdVersion;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.operation.ReplacementPlan;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The state from which a plan is made and carried out. Makes no calls.
 *
 * @param configured this node's member according to etcd's settings
 * @param cluster the cluster as its other members see it now
 */
record ReplacementContext(ConfiguredMember configured, ClusterView cluster) {

    private static final EtcdVersion LEARNERS_SINCE = new EtcdVersion(3, 4, 0);

    /**
     * The plan, which is saved before anything is removed. If an earlier attempt left an entry that never joined,
     * the new member uses it if it is a learner, or if this version of etcd has no learners. A voter that never
     * joined is removed like a dead member, because it counts for the quorum.
     */
    ReplacementPlan plan() {
        Optional<Member> entry = entry();
        String id = entry.map(Member::id).map(MemberId::hex).orElse(null);
        return entry.filter(this::isReusable).isPresent()
                ? new ReplacementPlan(null, id, false)
                : new ReplacementPlan(id, null, entry.filter(Member::learner).isPresent());
    }

    private boolean isReusable(Member member) {
        return !member.isStarted() && (member.learner() || !supportsLearners());
    }

    /** Whether every member that answers knows learners; an older one would add a voter. */
    boolean supportsLearners() {
        List<Optional<EtcdVersion>> versions = cluster.statuses()
                .map(MemberStatus::version)
                .map(EtcdVersion::parse)
                .toList();
        return !versions.isEmpty()
                && versions.stream()
                        .allMatch(version -> version.filter(parsed -> parsed.compareTo(LEARNERS_SINCE) >= 0)
                                .isPresent());
    }

    private Optional<Member> entry() {
        return cluster.members().flatMap(list -> configured.findIn(list).entry());
    }

    /** The entry with which this node joins, if it exists already. */
    Optional<Member> newMember(ReplacementPlan plan) {
        return entry().filter(member -> !plan.removed().equals(Optional.of(member.id())));
    }

    /**
     * The voters that are down while this node has yet to be added. Before 3.5.30 and 3.6.11, etcd adds no member
     * then (mayAddMember in server/etcdserver/server.go).
     */
    List<Member> votersBlockingAdd(ReplacementPlan plan) {
        if (cluster.members().isEmpty() || newMember(plan).isPresent()) {
            return List.of();
        }
        return cluster.members().get().voters().stream()
                .filter(voter -> !plan.removed().equals(Optional.of(voter.id())))
                .filter(voter -> !cluster.isServing(voter))
                .toList();
    }

    /** The member to remove, while it is still on the member list. */
    Optional<Member> memberToRemove(ReplacementPlan plan) {
        return plan.removed().flatMap(cluster::find);
    }

    /** Whether somebody removed the member that was added for this node. */
    boolean wasNewMemberRemoved(ReplacementPlan plan) {
        return cluster.members().isPresent()
                && plan.added().isPresent()
                && cluster.find(plan.added().get()).isEmpty();
    }

    /**
     * The members in the form that etcd expects, {@code name=url,...}: all others, and this node with its own name
     * and URLs. etcd requires every other member in the list, finds them by their URLs, and treats all URLs with
     * the same name as one member. So members without a unique name are listed by ID.
     */
    String initialCluster() {
        List<Member> peers = cluster.members().map(MemberList::members).orElse(List.of()).stream()
                .filter(member -> member.peerUrls().stream().noneMatch(configured.peerUrls()::contains))
                .toList();
        Stream<String> peerEntries =
                peers.stream().flatMap(member -> formatEntries(uniqueName(peers, member), member.peerUrls()));
        return Stream.concat(peerEntries, formatEntries(configured.name(), configured.peerUrls()))
                .collect(Collectors.joining(","));
    }

    private String uniqueName(List<Member> peers, Member member) {
        boolean unique = member.isStarted()
                && !member.name().equals(configured.name())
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
