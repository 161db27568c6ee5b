package io.etcdagent.daemon.decision.assessment;

import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import java.util.Optional;
import java.util.function.Supplier;

/** Determines which member this host runs, from etcd's settings and the latest health check. Never blocks. */
public final class LocalIdentity {

    private final Supplier<Optional<LocalMember>> settings;
    private final Supplier<ClusterView> latestView;
    private final String host;

    public LocalIdentity(Supplier<Optional<LocalMember>> settings, Supplier<ClusterView> latestView, String host) {
        this.settings = settings;
        this.latestView = latestView;
        this.host = host;
    }

    /** Returns the identity of this node, or empty if the local member has never responded. */
    public Optional<LocalNode> node() {
        return LocalNode.fromRespondingMember(configuredMember(), latestView.get(), host);
    }

    /** Like {@link #node}, but also empty while the local endpoint leads to another member than the configured one. */
    public Optional<LocalNode> confirmedNode() {
        return configuredMember()
                        .flatMap(member -> member.findMismatchedEntry(latestView.get()))
                        .isPresent()
                ? Optional.empty()
                : node();
    }

    /** Returns the member in etcd's settings with its last known ID, or empty if the settings are unavailable. */
    public Optional<ConfiguredMember> configuredMember() {
        ClusterView view = latestView.get();
        return settings.get()
                .map(member -> new ConfiguredMember(member.settings().name().value(), member.peerUrls(), view.localId())
                        .withFallbackId(view.members()));
    }

    /** Returns a message if the member at the local endpoint is not the one in etcd's configuration. */
    public Optional<String> describeMismatch(Member respondingMember) {
        return settings.get().flatMap(member -> member.describeNameMismatch(respondingMember));
    }

    /**
     * Returns the peer URL change if etcd is running with peer URLs that are not in the member list. The member appears
     * healthy because it still dials its peers, but it cannot receive a snapshot or reach another member whose peer URL
     * is also outdated.
     */
    public Optional<PeerUrlChange> findOutdatedPeerUrl() {
        ClusterView view = latestView.get();
        Member member = view.localMember().orElse(null);
        LocalMember configured = settings.get().orElse(null);
        if (member == null
                || configured == null
                || view.status(member.id()).isEmpty()
                || view.isListUnconfirmed()
                || describeMismatch(member).isPresent()) {
            return Optional.empty();
        }
        return PeerUrlChange.find(member, configured.settings()).filter(change -> !change.isPossibleAlias());
    }
}
