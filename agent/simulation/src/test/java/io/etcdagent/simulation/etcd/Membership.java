package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The members of a cluster at one log position.
 *
 * @param members sorted by ID, as in etcd's responses
 * @param removed the IDs that can never be used again
 */
public record Membership(List<Member> members, List<MemberId> removed) {

    public Membership {
        members = members.stream().sorted(Comparator.comparing(Member::id)).toList();
    }

    /** Returns the members of a new cluster. Their IDs depend only on the arguments. */
    static Membership initial(Map<String, URI> peers, String token) {
        List<Member> members = new ArrayList<>();
        peers.forEach(
                (name, url) -> members.add(new Member(memberId(url, token), name, List.of(url), List.of(), false)));
        return new Membership(members, List.of());
    }

    /**
     * Computes a member ID as etcd does (membership/member.go).
     *
     * @param salt the cluster token, or the time for a member that is added later
     */
    static MemberId memberId(URI peerUrl, String salt) {
        return new MemberId(sha1Prefix((peerUrl + salt).getBytes(StandardCharsets.UTF_8)));
    }

    /** Computes the ID of a new cluster with these members, as etcd does (membership/cluster.go). */
    ClusterId initialClusterId() {
        ByteBuffer ids = ByteBuffer.allocate(Long.BYTES * members.size());
        members.forEach(member -> ids.putLong(member.id().value()));
        return new ClusterId(sha1Prefix(ids.array()));
    }

    private static long sha1Prefix(byte[] bytes) {
        return ByteBuffer.wrap(Digests.of("SHA-1", bytes)).getLong();
    }

    public Optional<Member> find(MemberId id) {
        for (Member member : members) {
            if (member.id().equals(id)) {
                return Optional.of(member);
            }
        }
        return Optional.empty();
    }

    public Optional<Member> findByPeerUrl(URI url) {
        return members.stream()
                .filter(member -> member.peerUrls().contains(url))
                .findFirst();
    }

    public boolean isVoter(MemberId id) {
        return find(id).filter(member -> !member.learner()).isPresent();
    }

    public int countVoters(Predicate<Member> condition) {
        int count = 0;
        for (Member member : members) {
            count += !member.learner() && condition.test(member) ? 1 : 0;
        }
        return count;
    }

    /** Returns whether a majority of the voters meets the condition. */
    boolean isQuorum(Predicate<Member> condition) {
        return countVoters(condition) > countVoters(member -> true) / 2;
    }

    /** Adds a member, or replaces the one with its ID. */
    Membership with(Member member) {
        return new Membership(
                Stream.concat(others(member.id()), Stream.of(member)).toList(), removed);
    }

    Membership without(MemberId id) {
        return new Membership(
                others(id).toList(),
                Stream.concat(removed.stream(), Stream.of(id)).toList());
    }

    private Stream<Member> others(MemberId id) {
        return members.stream().filter(member -> !member.id().equals(id));
    }
}
