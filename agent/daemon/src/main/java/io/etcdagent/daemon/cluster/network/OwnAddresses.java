package io.etcdagent.daemon.cluster.network;

import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Checks that the local member serves the URLs that the member list has for it. The agent's own endpoint does not show
 * that, because it may be a loopback address.
 *
 * <p>A proxy or NAT can forward a URL that etcd does not listen on. The settings therefore only select what is tried,
 * and a member whose URLs agree costs no connection. Confined to the health monitor's thread.
 */
public final class OwnAddresses {

    private static final Duration MAX_AGE = Duration.ofSeconds(30);

    private final HostContext host;
    private final PeerDialer dialer;

    private List<Object> circumstances = List.of();
    private Optional<Finding> clientUrls = Optional.empty();
    private Optional<Finding> peerUrls = Optional.empty();
    private Deadline expiry;

    public OwnAddresses(HostContext host, PeerDialer dialer) {
        this.host = host;
        this.dialer = dialer;
        this.expiry = host.time().after(Duration.ZERO);
    }

    /**
     * Returns all findings so far. The peer URLs are a measurement. The client URLs are a conclusion, because only another
     * host can try an address behind NAT.
     *
     * @param reported the findings of the other agents
     */
    public Findings apply(HealthObservation observation, List<Finding> reported) {
        ClusterView view = observation.cluster();
        Findings known = Findings.of(view).with(reported);
        Member local = view.localMember().orElse(null);
        EtcdSettings config = host.settings()
                .current()
                .map(LocalMember::settings)
                .filter(EtcdSettings::isCertain)
                .orElse(null);
        UnitState running =
                observation.unit().filter(state -> observation.isEtcdRunning()).orElse(null);
        if (local == null
                || config == null
                || running == null
                || view.clusterMismatch().isPresent()) {
            return known;
        }
        boolean refusing = isRefusingOthers(local, known);
        List<Object> current = List.of(local, running.mainPid(), view.isServing(local), view.quorum(), refusing);
        if (!current.equals(circumstances) || expiry.isExpired()) {
            circumstances = current;
            expiry = host.time().after(MAX_AGE);
            clientUrls = checkClientUrls(local, config, view, refusing);
            peerUrls = checkPeerUrls(local, config, view);
        }
        return Findings.of(view.withFindings(peerUrls.stream().toList()))
                .with(reported)
                .with(clientUrls.stream().toList());
    }

    /** Returns whether a finding says that the local client port refuses connections. */
    private static boolean isRefusingOthers(Member local, Findings findings) {
        return findings.stream()
                .anyMatch(finding -> finding.symptom() == Symptom.REFUSED
                        && finding.isAboutClientPort()
                        && finding.peers().contains(local.id()));
    }

    /**
     * Returns a finding if none of the local member's advertised client URLs is usable. A member publishes its client
     * URLs once it serves. One that works is enough, because clients try them all.
     */
    private Optional<Finding> checkClientUrls(Member local, EtcdSettings config, ClusterView view, boolean refusing) {
        if (!view.isServing(local) || local.clientUrls().isEmpty()) {
            return Optional.empty();
        }
        boolean hasRemotePeers = view.observations().size() > 1 && !EtcdSettings.isLoopbackOrWildcard(local.peerUrls());
        List<URI> urls = local.clientUrls().stream()
                .filter(url -> !hasRemotePeers || !EtcdSettings.isLoopbackOrWildcard(List.of(url)))
                .toList();
        if (urls.isEmpty()) {
            return Optional.of(finding(
                    Symptom.CLIENT_URL_LOOPBACK, local, local.clientUrls().get(0)));
        }
        return urls.stream()
                        .allMatch(url -> UrlHost.port(url) >= 0
                                && !config.listensOn("listen-client-urls", url)
                                && fails(url, local, refusing))
                ? Optional.of(finding(Symptom.CLIENT_URL_MISMATCH, local, urls.get(0)))
                : Optional.empty();
    }

    private boolean fails(URI url, Member local, boolean refusing) {
        try {
            return !host.connections()
                    .get(url)
                    .status(PeerDialer.TIMEOUT)
                    .memberId()
                    .equals(local.id());
        } catch (EtcdException e) {
            return e.kind() != EtcdException.Kind.PERMISSION_DENIED
                    && (host.network().isSameForAllHosts(url) || refusing);
        }
    }

    private Optional<Finding> checkPeerUrls(Member local, EtcdSettings config, ClusterView view) {
        // A member that is being moved needs an update of the member list, which is planned elsewhere.
        boolean moving = PeerUrlChange.find(local, config)
                .filter(change -> change.changesHost() || view.quorum() == Quorum.SERVING)
                .isPresent();
        if (moving || local.peerUrls().stream().anyMatch(url -> config.listensOn("listen-peer-urls", url))) {
            return Optional.empty();
        }
        boolean fails = dialer.dial(local.id(), local)
                .filter(finding -> finding.is(Symptom.Category.CONNECTION))
                .isPresent();
        return local.peerUrls().stream()
                .findFirst()
                .filter(url -> fails)
                .map(url -> finding(Symptom.PEER_URL_MISMATCH, local, url));
    }

    private static Finding finding(Symptom symptom, Member local, URI url) {
        return Finding.of(
                symptom,
                local.id(),
                List.of(local.id()),
                new Detail.Port(Math.max(0, UrlHost.port(url)), /* client= */ symptom != Symptom.PEER_URL_MISMATCH));
    }
}
