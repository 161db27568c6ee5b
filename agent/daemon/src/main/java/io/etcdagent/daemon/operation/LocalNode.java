package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.ConfiguredMember;
import java.util.Optional;

/** This node: its member, in its cluster, on its host. */
public record LocalNode(ClusterId cluster, MemberId member, String memberName, String host) {

    /**
     * This node, once its member has answered. If the agent's endpoint is wrong, another member answers there, and
     * etcd's settings show which one is this node's. Otherwise this agent would take the disruption record of that
     * other member for its own, and remove it.
     */
    public static Optional<LocalNode> fromRespondingMember(
            Optional<ConfiguredMember> configured, ClusterView cluster, String host) {
        Optional<ConfiguredMember> elsewhere =
                configured.filter(member -> member.findMismatchedEntry(cluster).isPresent());
        Optional<Member> own = elsewhere.isPresent()
                ? cluster.members().flatMap(list -> elsewhere.get().findIn(list).entry())
                : cluster.localMember();
        return own.map(
                member -> new LocalNode(cluster.members().orElseThrow().clusterId(), member.id(), member.name(), host));
    }

    /**
     * This node according to etcd's settings and to what the agent remembers: its member may be dead, or removed from
     * the member list. Empty if that is not known.
     */
    public static Optional<LocalNode> fromConfiguration(
            Optional<ConfiguredMember> configured, ClusterView cluster, String host) {
        return memberId(configured, cluster)
                .map(id -> new LocalNode(
                        cluster.members().orElseThrow().clusterId(),
                        id,
                        configured.orElseThrow().name(),
                        host));
    }

    /** The ID of the configured member, or the ID that it had before it was removed from the member list. */
    public static Optional<MemberId> memberId(Optional<ConfiguredMember> configured, ClusterView cluster) {
        return configured.flatMap(member -> cluster.members().flatMap(list -> memberId(member, list)));
    }

    private static Optional<MemberId> memberId(ConfiguredMember configured, MemberList list) {
        Optional<Member> entry = configured.findIn(list).entry();
        return entry.filter(Member::isStarted)
                .map(Member::id)
                .or(configured::lastKnownId)
                .or(() -> entry.map(Member::id));
    }

    public String label() {
        return memberName + " (" + member.hex() + ")";
    }

    /**
     * Adds this host to the name of a requester, because the whole cluster sees it, and a user ID alone means little on
     * another host.
     */
    public String qualifyRequester(String by) {
        return by + " on " + host;
    }

    public boolean owns(Disruption disruption) {
        return disruption.memberId().equals(member.hex())
                && disruption.clusterId().equals(cluster.hex());
    }
}
