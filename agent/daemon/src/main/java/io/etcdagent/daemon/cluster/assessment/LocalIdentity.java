package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HostIdentity;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import java.util.Optional;
import java.util.function.Supplier;

/** Provides the {@link HostIdentity} for etcd's settings and the latest health check. Never blocks. */
public final class LocalIdentity {

    private final Supplier<Optional<LocalMember>> settings;
    private final Supplier<ClusterView> latestView;
    private final String host;

    public LocalIdentity(Supplier<Optional<LocalMember>> settings, Supplier<ClusterView> latestView, String host) {
        this.settings = settings;
        this.latestView = latestView;
        this.host = host;
    }

    /** Returns the identity of this node, or empty if no member has responded here, or this host's is not listed. */
    public Optional<LocalNode> node() {
        ClusterView view = latestView.get();
        return view.localId().isEmpty() ? Optional.empty() : toNode(HostIdentity.find(view, configuredMember()), view);
    }

    /** Like {@link #node}, but also empty while the local endpoint leads to another member than the configured one. */
    public Optional<LocalNode> confirmedNode() {
        ClusterView view = latestView.get();
        HostIdentity identity = HostIdentity.find(view, configuredMember());
        return identity.basis() == HostIdentity.Basis.RESPONSE ? toNode(identity, view) : Optional.empty();
    }

    private Optional<LocalNode> toNode(HostIdentity identity, ClusterView view) {
        return identity.id()
                .flatMap(view::find)
                .map(member -> new LocalNode(view.clusterId().orElseThrow(), member.id(), member.name(), host));
    }

    /** Returns etcd's current settings, or empty if they are unavailable. */
    public Optional<LocalMember> settings() {
        return settings.get();
    }

    /** Returns the member in etcd's settings with its last known ID, or empty if the settings are unavailable. */
    public Optional<ConfiguredMember> configuredMember() {
        ClusterView view = latestView.get();
        return settings.get()
                .map(member -> ConfiguredMember.of(member, view.localId()).withFallbackId(view.members()));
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
    public Optional<PeerUrlChange> findOutdatedPeerUrl(ClusterView view) {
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
