package io.etcdagent.daemon.gates;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * The member that this node's unit runs, according to its own settings. It may no longer be on the member list. If the
 * agent's endpoint is wrong, another member answers there.
 *
 * @param name etcd's {@code --name}
 * @param peerUrls etcd's {@code --initial-advertise-peer-urls}. etcd does not let two members have the same peer URL,
 *     so a URL shows which entry of the list is this node's
 * @param lastKnownId the last id of the member that this agent knew; empty if the member has never answered
 */
public record ConfiguredMember(String name, List<URI> peerUrls, Optional<MemberId> lastKnownId) {

    /** What the member list says about this node. */
    public sealed interface Membership {

        /**
         * This is the node's entry. If that member is not started, it never joined: the entry is left from an earlier
         * attempt to add it.
         */
        record Listed(Member member) implements Membership {}

        /** This node was a member, but was removed from the list. */
        record Removed(MemberId id) implements Membership {}

        /**
         * It is unclear which entry is this node's.
         *
         * @param remedy what to do about it
         */
        record Ambiguous(String reason, String remedy) implements Membership {}

        /** This node's entry, if it certainly has one. */
        default Optional<Member> entry() {
            return this instanceof Listed listed ? Optional.of(listed.member()) : Optional.empty();
        }
    }

    /**
     * The same member, with an id if it has neither a remembered one nor an entry on the list, as on a host that has
     * lost all memory of its member. No other node has this id. It shows the other agents who is recovering until etcd
     * gives the new member its own id.
     */
    public ConfiguredMember withFallbackId(Optional<MemberList> list) {
        if (lastKnownId.isPresent()
                || list.isEmpty()
                || findIn(list.get()).entry().isPresent()) {
            return this;
        }
        UUID ofUrls = UUID.nameUUIDFromBytes(urls().getBytes(StandardCharsets.UTF_8));
        return new ConfiguredMember(name, peerUrls, Optional.of(new MemberId(ofUrls.getMostSignificantBits())));
    }

    /** Finds this node on a list. The URLs decide; the name and the remembered id must not contradict them. */
    public Membership findIn(MemberList list) {
        List<Member> atOurUrls = list.members().stream()
                .filter(member -> member.peerUrls().stream().anyMatch(peerUrls::contains))
                .toList();
        if (atOurUrls.size() > 1) {
            return new Membership.Ambiguous(
                    "the peer URLs of this node, " + urls() + ", belong to several members: "
                            + OtherMembers.labels(atOurUrls),
                    "Correct the peer URLs of the one that is wrong: etcdctl member update ID --peer-urls=URL");
        }
        if (atOurUrls.isEmpty()) {
            return withoutUrl(list);
        }
        Member entry = atOurUrls.get(0);
        if (entry.isStarted() && !entry.name().equals(name)) {
            return new Membership.Ambiguous(
                    "the peer URL of this node belongs to " + entry.label()
                            + ", but this node's etcd is configured with the name "
                            + name,
                    "Correct ETCD_NAME or ETCD_INITIAL_ADVERTISE_PEER_URLS of this node's etcd, see:"
                            + " etcd-agent --check-config");
        }
        return new Membership.Listed(entry);
    }

    private Membership withoutUrl(MemberList list) {
        Optional<Member> elsewhere = list.members().stream()
                .filter(member -> member.name().equals(name)
                        || lastKnownId.filter(member.id()::equals).isPresent())
                .findFirst();
        if (elsewhere.isPresent()) {
            Member entry = elsewhere.get();
            return new Membership.Ambiguous(
                    entry.label() + " is listed with the peer URLs " + entry.peerUrls()
                            + ", but this node's etcd is configured to advertise " + urls(),
                    "Make them agree: etcdctl member update " + entry.id().hex()
                            + " --peer-urls=URL, or correct ETCD_INITIAL_ADVERTISE_PEER_URLS of this node's etcd");
        }
        return lastKnownId
                .<Membership>map(Membership.Removed::new)
                .orElseGet(() -> new Membership.Ambiguous(
                        "no member has the peer URL of this node, " + urls()
                                + ", and none ever had as far as this agent knows",
                        "If this node should be a member, add it: etcdctl member add " + name
                                + " --learner --peer-urls="
                                + urls()));
    }

    /**
     * This node's entry in the member list, if another member answers at the local endpoint; empty if that is not
     * certain. A member with this node's peer URL is never another one, whatever its name. Nor is one that was renamed
     * but not restarted since: the list still has its old name.
     */
    public Optional<Member> findMismatchedEntry(ClusterView cluster) {
        return cluster.localMember()
                .filter(local -> local.peerUrls().stream().noneMatch(peerUrls::contains))
                .flatMap(local -> cluster.members().stream()
                        .flatMap(list -> list.members().stream())
                        .filter(member -> member.name().equals(name))
                        .findFirst()
                        .filter(entry -> !entry.id().equals(local.id())));
    }

    private String urls() {
        return peerUrls.stream().map(URI::toString).collect(Collectors.joining(","));
    }
}
