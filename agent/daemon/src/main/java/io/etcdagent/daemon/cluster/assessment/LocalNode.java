package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;

/** The identity of this node: its cluster, its member and its host. */
public record LocalNode(ClusterId cluster, MemberId member, String memberName, String host) {

    public String label() {
        return Member.label(memberName, member);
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
