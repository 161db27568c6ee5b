package io.etcdagent.daemon.etcd;

import io.etcd.jetcd.api.ResponseHeader;
import java.util.List;
import java.util.Optional;

/** The member list as reported by one member, including learners and unstarted members. */
public record MemberList(ClusterId clusterId, List<Member> members) {

    static MemberList of(ResponseHeader header, List<io.etcd.jetcd.api.Member> members) {
        return new MemberList(
                new ClusterId(header.getClusterId()),
                members.stream().map(Member::of).toList());
    }

    public Optional<Member> find(MemberId id) {
        return members.stream().filter(member -> member.id().equals(id)).findFirst();
    }

    public List<Member> voters() {
        return members.stream().filter(member -> !member.learner()).toList();
    }

    public int quorum() {
        return voters().size() / 2 + 1;
    }
}
