package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import java.net.URI;
import java.time.Duration;
import java.util.List;

/**
 * Handles membership requests, including etcd's {@code --strict-reconfig-check} (mayAddMember, mayRemoveMember and
 * mayPromoteMember in etcdserver/server.go). The member runs those checks on its own view, before it needs a quorum.
 */
record MembershipServer(EtcdServer server, SimulatedNetwork network) {

    /** How long a peer must have been connected to be considered healthy. */
    private static final Duration HEALTH_INTERVAL = Duration.ofSeconds(5);

    /** The fraction of the leader's log that a learner needs to be promoted. */
    private static final double READY_FRACTION = 0.9;

    Member add(URI peerUrl, boolean learner) throws RejectedException, StalledException {
        Membership local = server.data().membership();
        int voters = local.countVoters(member -> true);
        if (!learner && voters > 1) {
            requireStartedQuorum(local.countVoters(Member::isStarted), voters + 1);
        }
        if (local.countVoters(this::isHealthy) < voters) {
            throw unhealthyCluster();
        }
        Leader leader = server.awaitQuorum();
        Membership membership = leader.state().membership();
        requireUnused(peerUrl, membership);
        if (learner && membership.members().stream().anyMatch(Member::learner)) {
            throw RejectedException.refused("too many learner members in cluster");
        }
        MemberId id =
                Membership.memberId(peerUrl, Long.toString(server.scheduler().nanos()));
        Member member = new Member(id, "", List.of(peerUrl), List.of(), learner);
        commit(leader, membership.with(member));
        return member;
    }

    MemberList remove(MemberId id) throws RejectedException, StalledException {
        Membership local = server.data().membership();
        if (local.find(id).filter(Member::learner).isEmpty()) {
            Membership remaining = local.without(id);
            requireStartedQuorum(remaining.countVoters(Member::isStarted), remaining.countVoters(member -> true));
            boolean isConnected =
                    isLocal(id) || network.findPeer(server.node(), id).isPresent();
            if (isConnected && local.countVoters(this::isHealthy) - 1 <= (local.countVoters(member -> true) - 1) / 2) {
                throw unhealthyCluster();
            }
        }
        Leader leader = server.awaitQuorum();
        Membership membership = leader.state().membership();
        return commit(leader, membership.without(require(id, membership).id()));
    }

    /** As in etcd before 3.5.31, an update turns a learner into a voter in the member list. */
    MemberList update(MemberId id, URI peerUrl) throws RejectedException, StalledException {
        Leader leader = server.awaitQuorum();
        Membership membership = leader.state().membership();
        Member member = require(id, membership);
        requireUnused(peerUrl, membership);
        return commit(
                leader, membership.with(new Member(id, member.name(), List.of(peerUrl), member.clientUrls(), false)));
    }

    /** Promotes a learner. The learner need not be running, as long as the leader still has its match index. */
    MemberList promote(MemberId id) throws RejectedException, StalledException {
        Leader leader = server.awaitLeader();
        Membership membership = leader.state().membership();
        requireStartedQuorum(membership.countVoters(Member::isStarted) + 1, membership.countVoters(member -> true) + 1);
        Member member = require(id, membership);
        if (leader.matchIndex(id) < READY_FRACTION * leader.matchIndex(leader.id())) {
            throw RejectedException.refused("can only promote a learner member which is in sync with leader");
        }
        server.awaitQuorum();
        if (!member.learner()) {
            throw RejectedException.refused("can only promote a learner member");
        }
        return commit(
                leader, membership.with(new Member(id, member.name(), member.peerUrls(), member.clientUrls(), false)));
    }

    private MemberList commit(Leader leader, Membership membership) {
        leader.commit(leader.state().withMembership(membership), false);
        server.raft().scheduleConvergence();
        return new MemberList(server.data().clusterId(), membership.members());
    }

    private boolean isLocal(MemberId id) {
        return id.equals(server.data().memberId());
    }

    private boolean isHealthy(Member member) {
        return isLocal(member.id()) || network.hasBeenConnected(server.node(), member.id(), HEALTH_INTERVAL);
    }

    private static Member require(MemberId id, Membership membership) throws RejectedException {
        return membership.find(id).orElseThrow(() -> new RejectedException(Kind.NOT_FOUND, "member not found"));
    }

    /** Rejects a URL that any member uses, including the member that is being updated. */
    private static void requireUnused(URI peerUrl, Membership membership) throws RejectedException {
        if (membership.findByPeerUrl(peerUrl).isPresent()) {
            throw RejectedException.refused("Peer URLs already exists");
        }
    }

    private static void requireStartedQuorum(int started, int voters) throws RejectedException {
        if (started <= voters / 2) {
            throw RejectedException.refused("re-configuration failed due to not enough started members");
        }
    }

    private static RejectedException unhealthyCluster() {
        return RejectedException.refused("unhealthy cluster");
    }
}
