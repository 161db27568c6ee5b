package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.util.Optional;

/**
 * Which member this host is, and by what evidence. Performs no I/O.
 *
 * <p>A clone of a host has the same saved state, settings and data, so none of them justifies removing a member. That
 * takes a measurement; see {@link ClusterView#hasForeignAddress}.
 *
 * @param id this host's member, which may have been removed since. Empty if it is unknown, or if this host is a copy
 * @param original the member on another host whose files or settings this host has
 * @param settings the member that etcd's settings describe, if they are available
 */
public record HostIdentity(
        Basis basis, Optional<MemberId> id, Optional<Member> original, Optional<ConfiguredMember> settings) {

    /** The evidence for the ID, strongest first. */
    public enum Basis {
        /** The member is the last one that has responded at the local endpoint. */
        RESPONSE,
        /** The member is listed with a peer URL from etcd's settings. */
        SETTINGS,
        /** The local data belongs to the member. */
        DATA,
        NONE
    }

    /** Identifies this host without looking at its data. */
    public static HostIdentity find(ClusterView cluster, Optional<ConfiguredMember> settings) {
        return find(cluster, settings, Optional.empty());
    }

    /**
     * Identifies this host.
     *
     * @param dataOwner the member that the local data names, provided that the data belongs to this cluster
     */
    public static HostIdentity find(
            ClusterView cluster, Optional<ConfiguredMember> settings, Optional<MemberId> dataOwner) {
        HostIdentity claimed = findClaimed(cluster, settings, dataOwner);
        Optional<Member> original = claimed.entryIn(cluster).filter(entry -> claimed.isOnOtherHost(entry, cluster));
        return original.isPresent() ? new HostIdentity(Basis.NONE, Optional.empty(), original, settings) : claimed;
    }

    private static HostIdentity findClaimed(
            ClusterView cluster, Optional<ConfiguredMember> settings, Optional<MemberId> dataOwner) {
        // An agent whose endpoint leads to another member would take that member's disruption record for its own.
        boolean wrongEndpoint =
                settings.flatMap(local -> local.findMismatchedEntry(cluster)).isPresent();
        if (cluster.localId().isPresent() && !wrongEndpoint) {
            return new HostIdentity(Basis.RESPONSE, cluster.localId(), Optional.empty(), settings);
        }
        Optional<MemberId> atPeerUrl = settings.flatMap(local -> cluster.allMembers().stream()
                        .filter(local::sharesPeerUrl)
                        .findFirst())
                .map(Member::id);
        if (atPeerUrl.isPresent()) {
            return new HostIdentity(Basis.SETTINGS, atPeerUrl, Optional.empty(), settings);
        }
        Optional<MemberId> owner = cluster.originalId().or(() -> dataOwner);
        return new HostIdentity(owner.isPresent() ? Basis.DATA : Basis.NONE, owner, Optional.empty(), settings);
    }

    /**
     * Returns whether the member belongs to another host. A foreign address alone proves nothing, because this host may
     * have moved, or may be behind NAT.
     */
    private boolean isOnOtherHost(Member entry, ClusterView cluster) {
        if (cluster.originalId().equals(Optional.of(entry.id()))) {
            return true;
        }
        if (!cluster.hasForeignAddress(entry) || cluster.localStatus().isPresent()) {
            return false;
        }
        return cluster.status(entry.id()).isPresent()
                || settings.filter(local -> local.isStrangerTo(cluster.members().orElseThrow()))
                        .isPresent();
    }

    /**
     * Returns this host's entry in the member list of its own cluster or of a successor. If the ID is not listed, that
     * is the entry of a later member at the same address.
     */
    public Optional<Member> entryIn(ClusterView cluster) {
        if (original.isPresent() || cluster.members().isEmpty()) {
            return Optional.empty();
        }
        Optional<Member> byId = id.flatMap(cluster::find);
        if (byId.isPresent() || settings.isEmpty()) {
            return byId;
        }
        ConfiguredMember local = settings.get();
        // A reinstalled host may have another peer port.
        return local.findIn(cluster.members().get())
                .entry()
                .or(() -> cluster.allMembers().stream()
                        .filter(member -> member.name().equals(local.name()) && local.isOnThisHost(member))
                        .filter(member -> !cluster.isServing(member))
                        .findFirst());
    }

    /** Returns a sentence that says what this host is, if it is a copy. */
    public Optional<String> describeCopy() {
        return original.map(HostIdentity::describeCopyOf);
    }

    public static String describeCopyOf(Member original) {
        return "This host is not a member: it is a copy of " + original.label() + ", which belongs to another host.";
    }
}
