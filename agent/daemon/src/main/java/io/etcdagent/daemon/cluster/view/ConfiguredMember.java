package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The member that the local unit runs, according to etcd's settings. The member may have been removed from the cluster,
 * and the settings may have been copied from another host. {@link HostIdentity} weighs them against the other evidence.
 *
 * @param name etcd's {@code --name}
 * @param peerUrls etcd's {@code --initial-advertise-peer-urls}. Peer URLs are unique in a cluster, so they identify the
 *     entry in the member list
 * @param lastKnownId the member ID that this agent last observed; empty if the member has never responded
 */
public record ConfiguredMember(String name, List<URI> peerUrls, Optional<MemberId> lastKnownId) {

    /** The name that etcd has if none is set, or that it seems to have if a wrapper hides its settings. */
    public static final String DEFAULT_NAME = "default";

    public static ConfiguredMember of(LocalMember member, Optional<MemberId> lastKnownId) {
        return new ConfiguredMember(member.settings().name().value(), member.peerUrls(), lastKnownId);
    }

    /** The status of the local node in the member list. */
    public sealed interface Membership {

        /** The node has an entry. An unstarted entry is left over from a previous attempt to add the node. */
        record Listed(Member member) implements Membership {}

        /** The node's member has been removed from the cluster. */
        record Removed(MemberId id) implements Membership {}

        /** The settings and the member list contradict each other. */
        record Ambiguous(String reason) implements Membership {}

        /** Returns the node's entry if it is unambiguous. */
        default Optional<Member> entry() {
            return this instanceof Listed listed ? Optional.of(listed.member()) : Optional.empty();
        }
    }

    /**
     * Returns a copy with an ID derived from the peer URLs if the member has neither a known ID nor an entry in the
     * list, as on a reinstalled host. The ID identifies the recovering node to other agents until etcd assigns a real
     * one.
     */
    public ConfiguredMember withFallbackId(Optional<MemberList> memberList) {
        if (lastKnownId.isPresent()
                || memberList.isEmpty()
                || findIn(memberList.get()).entry().isPresent()) {
            return this;
        }
        return new ConfiguredMember(name, peerUrls, Optional.of(fallbackId()));
    }

    /** Returns an ID that is derived from the peer URLs and belongs to no member. */
    public MemberId fallbackId() {
        UUID hash = UUID.nameUUIDFromBytes(joinUrls().getBytes(StandardCharsets.UTF_8));
        return new MemberId(hash.getMostSignificantBits());
    }

    /** Looks up this node by peer URL. The name and the last known ID must not contradict the result. */
    public Membership findIn(MemberList memberList) {
        List<Member> matches =
                memberList.members().stream().filter(this::sharesPeerUrl).toList();
        if (matches.size() > 1) {
            return new Membership.Ambiguous("The local peer URLs " + joinUrls() + " belong to several members: "
                    + Member.labels(matches) + ".");
        }
        if (matches.isEmpty()) {
            return findByNameOrId(memberList);
        }
        Member entry = matches.get(0);
        if (entry.isStarted() && !entry.name().equals(name)) {
            return new Membership.Ambiguous("The local peer URL belongs to " + entry.label()
                    + ", but etcd is configured with the name " + name + ".");
        }
        return new Membership.Listed(entry);
    }

    private Membership findByNameOrId(MemberList memberList) {
        for (Member entry : memberList.members()) {
            if (entry.name().equals(name) || entry.id().equals(lastKnownId.orElse(null))) {
                return new Membership.Ambiguous(entry.label() + " is listed with the peer URLs " + entry.peerUrls()
                        + ", but etcd is configured to advertise " + joinUrls() + ".");
            }
        }
        if (lastKnownId.isPresent()) {
            return new Membership.Removed(lastKnownId.get());
        }
        return new Membership.Ambiguous("No member has the local peer URL " + joinUrls()
                + ", and this agent has no record of a previous member.");
    }

    /**
     * Returns this node's entry in the member list if the local endpoint is known to be served by a different member. A
     * responding member with the local peer URL is never a mismatch, regardless of its name. A member that was renamed
     * but not yet restarted is not a mismatch either, because the list still has its old name.
     */
    public Optional<Member> findMismatchedEntry(ClusterView cluster) {
        Member respondingMember = cluster.localMember().orElse(null);
        if (respondingMember == null || sharesPeerUrl(respondingMember)) {
            return Optional.empty();
        }
        return cluster.allMembers().stream()
                .filter(member -> member.name().equals(name))
                .findFirst()
                .filter(entry -> !entry.id().equals(respondingMember.id()));
    }

    /** Returns whether the settings name a member, but no entry has its peer URL. */
    public boolean hasUnlistedPeerUrl(MemberList memberList) {
        return !name.equals(DEFAULT_NAME) && memberList.members().stream().noneMatch(this::sharesPeerUrl);
    }

    /** Returns whether no entry has this member's peer URL or its name. A member that has moved keeps its name. */
    public boolean isStrangerTo(MemberList memberList) {
        return hasUnlistedPeerUrl(memberList) && memberList.findByNameOrId(name).isEmpty();
    }

    /** Returns whether the entry has one of this member's peer URLs, or its name and peer host with any port. */
    public boolean isOnThisHost(Member member) {
        List<String> addresses = peerUrls.stream().map(UrlHost::of).toList();
        return sharesPeerUrl(member)
                || (member.name().equals(name)
                        && member.peerUrls().stream().map(UrlHost::of).anyMatch(addresses::contains));
    }

    public boolean sharesPeerUrl(Member member) {
        return member.peerUrls().stream().anyMatch(peerUrls::contains);
    }

    public String joinUrls() {
        return Member.joinUrls(peerUrls);
    }
}
