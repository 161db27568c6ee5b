package io.etcdagent.daemon.decision.assessment;

import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import java.util.Optional;

/** The identity of this node: its cluster, its member and its host. */
public record LocalNode(ClusterId cluster, MemberId member, String memberName, String host) {

    /**
     * Identifies this node once its member has responded. If the agent's endpoint points at another member, etcd's
     * configuration takes precedence. Otherwise the agent would mistake that member's disruption record for its own and
     * remove it.
     */
    public static Optional<LocalNode> fromRespondingMember(
            Optional<ConfiguredMember> configured, ClusterView cluster, String host) {
        boolean endpointMismatch = configured.isPresent()
                && configured.get().findMismatchedEntry(cluster).isPresent();
        Optional<Member> localMember = endpointMismatch
                ? cluster.members()
                        .flatMap(list -> configured.get().findIn(list).entry())
                : cluster.localMember();
        return localMember.map(
                member -> new LocalNode(cluster.members().orElseThrow().clusterId(), member.id(), member.name(), host));
    }

    /**
     * Identifies this node from etcd's configuration and the agent's saved state, even if its member is down or has
     * been removed from the cluster.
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

    /** Returns the ID of the configured member, or its last known ID if it has been removed from the cluster. */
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

    /** Appends this host to the name of a requester, because a user ID alone is ambiguous across the cluster. */
    public String qualifyRequester(String requester) {
        return requester + " on " + host;
    }

    /**
     * Returns whether the record was written on this node for its current member or by a replacement. The agent
     * forgets an earlier member's ID when it switches to another cluster and back.
     */
    public boolean isOriginOf(Disruption disruption) {
        return owns(disruption)
                || (disruption.kind().createsNewMember()
                        && disruption.clusterId().equals(cluster.hex())
                        && disruption.host().equals(host)
                        && disruption.memberName().equals(memberName));
    }

    public boolean owns(Disruption disruption) {
        return disruption.memberId().equals(member.hex())
                && disruption.clusterId().equals(cluster.hex());
    }
}
