package io.etcdagent.daemon.decision.gates;

import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The members that must keep the cluster available while one member is down or removed.
 *
 * @param memberList the member list of {@code cluster}
 * @param subject that member's entry, which need not be the local one; empty if it has been removed
 */
record OtherMembers(MemberList memberList, Optional<Member> subject, ClusterView cluster) {

    boolean isSubject(Member member) {
        return member.equals(subject.orElse(null));
    }

    /** Returns all other members, including learners. */
    List<Member> all() {
        return memberList.members().stream()
                .filter(member -> !isSubject(member))
                .toList();
    }

    List<Member> voters() {
        return all().stream().filter(member -> !member.learner()).toList();
    }

    List<Member> healthyVoters() {
        return voters().stream().filter(cluster::isHealthy).toList();
    }

    List<Member> unhealthyVoters() {
        return voters().stream().filter(member -> !cluster.isHealthy(member)).toList();
    }

    /** Returns one or more sentences for each unhealthy voter. */
    String describeUnhealthyVoters() {
        return GateMessages.joinSentences(voters().stream()
                .flatMap(member -> cluster.unhealthyReason(member).stream())
                .toList());
    }

    /** Fails if the cluster has lost writes, which makes all of its members unhealthy. */
    Optional<GateResult> checkLostWrites() {
        return cluster.dataLoss().cluster().map(loss -> GateResult.fail(loss));
    }

    /**
     * Returns whether the healthy voters form a quorum without the local member. As in etcd, the quorum size depends on
     * all listed voters, including unstarted and dead ones. The quorum size is at least 1.
     */
    boolean hasQuorum() {
        return healthyVoters().size() >= memberList.quorum();
    }

    /** Returns a sentence with the numbers that {@link #hasQuorum} compares. */
    String describeQuorum() {
        int healthyCount = healthyVoters().size();
        String remaining = healthyCount == 1 ? "1 healthy voter" : healthyCount + " healthy voters";
        String required = memberList.quorum() == 1 ? "1 is" : memberList.quorum() + " are";
        return (hasQuorum() || healthyCount == 0 ? "" : "Only ") + remaining + " would remain; " + required
                + " required.";
    }

    Optional<MemberStatus> status(Member member) {
        return cluster.status(member.id());
    }

    /** Returns the leader reported by each responding member, or {@link MemberId#NONE} if it has no leader. */
    Map<Member, MemberId> leaders() {
        Map<Member, MemberId> leaders = new LinkedHashMap<>();
        all().forEach(member -> status(member).ifPresent(status -> leaders.put(member, status.leader())));
        return leaders;
    }
}
