package io.etcdagent.daemon.gates;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * The member list, split into this node's member and all others, which keep the cluster going while this one is down.
 *
 * @param list the member list that {@code seen} is based on
 * @param local this node's entry in the list; empty once it has been removed
 */
record OtherMembers(MemberList list, Optional<Member> local, ClusterView cluster) {

    /** All other members, including learners. */
    List<Member> all() {
        return list.members().stream()
                .filter(member -> local.filter(member::equals).isEmpty())
                .toList();
    }

    List<Member> voters() {
        return all().stream().filter(member -> !member.learner()).toList();
    }

    /** The other voters that are healthy. */
    List<Member> healthyVoters() {
        return voters().stream().filter(member -> cluster.isHealthy(member)).toList();
    }

    /** The other voters that are not healthy, each with the reason. */
    List<String> unhealthyVoters() {
        return voters().stream()
                .flatMap(member -> cluster.unhealthyReason(member).stream())
                .toList();
    }

    /**
     * Whether the healthy voters are a quorum without this member. Like etcd, this counts all voters on the list,
     * started or not, dead or alive. A list without any voter, which cannot exist, still needs one.
     */
    boolean hasQuorum() {
        return healthyVoters().size() >= list.quorum();
    }

    /** The numbers behind {@link #hasQuorum}, without a full stop. */
    String quorumCount() {
        List<Member> healthy = healthyVoters();
        return healthy.size() + " healthy without this member (" + (healthy.isEmpty() ? "none" : labels(healthy))
                + "), " + list.quorum() + " of " + list.voters().size() + " voters needed";
    }

    /** The status that a member returned, if any. */
    Optional<MemberStatus> status(Member member) {
        return cluster.status(member.id());
    }

    /** The leader that each answering member names; {@link MemberId#NONE} if it knows of none. */
    Map<Member, MemberId> leaders() {
        Map<Member, MemberId> leaders = new LinkedHashMap<>();
        all().forEach(member -> status(member).ifPresent(status -> leaders.put(member, status.leader())));
        return leaders;
    }

    static String labels(List<Member> members) {
        return members.stream().map(Member::label).collect(Collectors.joining(", "));
    }
}
