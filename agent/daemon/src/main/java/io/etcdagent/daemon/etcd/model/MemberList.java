package io.etcdagent.daemon.etcd.model;

import io.etcd.jetcd.api.ResponseHeader;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/** The member list as reported by one member, including learners and unstarted members. */
public record MemberList(ClusterId clusterId, List<Member> members) {

    public static MemberList of(ResponseHeader header, List<io.etcd.jetcd.api.Member> members) {
        return new MemberList(
                new ClusterId(header.getClusterId()),
                members.stream().map(Member::of).toList());
    }

    public Optional<Member> find(MemberId id) {
        for (Member member : members) {
            if (member.id().equals(id)) {
                return Optional.of(member);
            }
        }
        return Optional.empty();
    }

    /** Returns the members with the given name or hexadecimal ID. etcd does not require names to be unique. */
    public List<Member> findByNameOrId(String nameOrId) {
        return members.stream()
                .filter(member -> (member.isStarted() && member.name().equals(nameOrId))
                        || member.id().hex().equals(nameOrId))
                .toList();
    }

    /** Returns a copy of this list without the given member. */
    public MemberList without(MemberId id) {
        return new MemberList(
                clusterId,
                members.stream().filter(member -> !member.id().equals(id)).toList());
    }

    public List<Member> voters() {
        return members.stream().filter(member -> !member.learner()).toList();
    }

    /** Returns whether the other voters are enough for a quorum if one stops, which takes three voters. */
    public boolean canSpareVoter() {
        return canSpareOneOf(voters().size());
    }

    /** Returns whether that many voters keep a quorum without one of them. */
    public static boolean canSpareOneOf(int voters) {
        return voters > quorumOf(voters);
    }

    public int quorum() {
        return quorumOf(voters().size());
    }

    private static int quorumOf(int voters) {
        return voters / 2 + 1;
    }

    /**
     * Returns whether this cluster was rebuilt from one of these members. A rebuild preserves the name and URLs of
     * the source member, although the peer URLs may have been updated since. A repurposed host may serve an unrelated
     * cluster, which this node must not join.
     */
    public boolean isRebuiltFrom(Collection<Member> originalMembers) {
        return members.stream()
                .anyMatch(member -> originalMembers.stream()
                        .anyMatch(originalMember -> originalMember.name().equals(member.name())
                                && (originalMember.peerUrls().equals(member.peerUrls())
                                        || originalMember.clientUrls().stream()
                                                .anyMatch(member.clientUrls()::contains))));
    }
}
