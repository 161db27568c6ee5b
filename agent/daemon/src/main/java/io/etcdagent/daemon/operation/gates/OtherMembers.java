package io.etcdagent.daemon.operation.gates;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum.Answer;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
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
public record OtherMembers(MemberList memberList, Optional<Member> subject, ClusterView cluster) {

    boolean isSubject(Member member) {
        return member.equals(subject.orElse(null));
    }

    /** Returns all other members, including learners. */
    public List<Member> all() {
        return memberList.members().stream()
                .filter(member -> !isSubject(member))
                .toList();
    }

    public List<Member> voters() {
        return all().stream().filter(member -> !member.learner()).toList();
    }

    public List<Member> unhealthyVoters() {
        return voters().stream().filter(member -> !cluster.isHealthy(member)).toList();
    }

    /** Returns one or more sentences for each unhealthy voter. */
    public String describeUnhealthyVoters() {
        return GateMessages.joinSentences(voters().stream()
                .flatMap(member -> cluster.unhealthyReason(member).stream())
                .toList());
    }

    /** Fails if the cluster has lost writes, which makes all of its members unhealthy. */
    public Optional<GateResult> checkLostWrites() {
        return cluster.dataLoss().cluster().map(loss -> GateResult.fail(loss));
    }

    public RemainingQuorum quorum() {
        return new RemainingQuorum(cluster, voters(), memberList.quorum());
    }

    /** Returns whether the other voters are known to keep a quorum without the subject. */
    public boolean hasQuorum() {
        return quorum().answer() == Answer.YES;
    }

    public String describeQuorum() {
        return quorum().describe();
    }

    Optional<MemberStatus> status(Member member) {
        return cluster.status(member.id());
    }

    /** Returns the leader reported by each responding member, or {@link MemberId#NONE} if it has no leader. */
    public Map<Member, MemberId> leaders() {
        Map<Member, MemberId> leaders = new LinkedHashMap<>();
        all().forEach(member -> status(member).ifPresent(status -> leaders.put(member, status.leader())));
        return leaders;
    }
}
