package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.network.PeerDialer;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.net.PeerListener;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.protocol.Durations;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Tests the connections between this host and its future peers, using etcd's peer addresses and certificates.
 *
 * @param settings reads the settings of the running etcd or else of its next start; empty if they are unavailable
 */
public record PeerCheck(Supplier<Optional<LocalMember>> settings, Network network, Time time) {

    /** How long to wait for the peers to connect. They dial a new learner every 100 ms, but a dial can hang for 5 s. */
    private static final Duration INBOUND_TIMEOUT = Duration.ofSeconds(12);

    private static final URI DEFAULT_LISTEN_URL = URI.create("http://localhost:2380");

    /**
     * Runs the checks that are possible before this host becomes a member: etcd can bind its peer address, and each
     * peer accepts a request that presents etcd's peer certificate. A peer also verifies that the certificate includes
     * the source address (client/pkg/transport/listener_tls.go).
     *
     * @param etcdDown whether the peer port must be free
     * @return a sentence for each problem
     */
    public List<String> checkOutbound(ClusterView cluster, boolean etcdDown) {
        Optional<LocalMember> member = settings.get();
        if (member.isEmpty()) {
            return List.of("Cannot determine etcd's settings.");
        }
        List<String> errors = new ArrayList<>();
        for (URI url : listenUrls(member.get())) {
            try {
                network.checkBind(url, etcdDown);
            } catch (IOException e) {
                errors.add(e.getMessage() + ".");
            }
        }
        PeerDialer dialer = new PeerDialer(() -> member, network, time);
        cluster.servingVoters().stream()
                .flatMap(peer -> dialer.dial(MemberId.NONE, peer).stream())
                .filter(finding -> finding.is(Symptom.Category.CONNECTION))
                .forEach(finding -> errors.add(finding.describeWithSource(cluster)));
        return errors;
    }

    /**
     * Waits until each peer has connected to this host and accepted its certificate. The member must be listed,
     * and etcd must be stopped.
     *
     * @return the problem, or empty if there is none
     */
    public Optional<String> checkInbound(List<Member> peers, OperationRun run) throws InterruptedException {
        // A wrapper may give etcd addresses that this host does not have.
        LocalMember local =
                settings.get().filter(member -> !member.settings().hasWrapper()).orElse(null);
        if (local == null || peers.isEmpty()) {
            return Optional.empty();
        }
        Optional<PeerListener.Identity> identity = local.settings()
                .path("peer-cert-file")
                .flatMap(certificate -> local.settings()
                        .path("peer-key-file")
                        .map(key -> new PeerListener.Identity(certificate.value(), key.value())));
        List<URI> listenUrls = listenUrls(local);
        if (identity.isEmpty() && listenUrls.stream().anyMatch(PeerCheck::isTls)) {
            run.reportProgress(
                    "skipping the check of inbound connections, because etcd generates its peer certificate");
            return Optional.empty();
        }
        try (Network.PeerPort listener = network.listen(listenUrls, identity, peers)) {
            List<MemberId> peerIds = peers.stream().map(Member::id).toList();
            Set<MemberId> senders = run.poller(Duration.ZERO)
                    .poll(time.after(INBOUND_TIMEOUT), listener::poll, ids -> ids.containsAll(peerIds));
            List<Member> silentPeers =
                    peers.stream().filter(peer -> !senders.contains(peer.id())).toList();
            if (silentPeers.isEmpty()) {
                return Optional.empty();
            }
            return Optional.of("No request from " + Member.labels(silentPeers)
                    + " has reached this host at "
                    + Member.joinUrls(local.peerUrls())
                    + " within " + Durations.format(INBOUND_TIMEOUT) + ". "
                    + listener.lastError()
                            .map(error -> error + ". Check this host's peer certificate.")
                            .orElse("Check the firewalls, listen-peer-urls and initial-advertise-peer-urls."));
        } catch (IOException e) {
            return Optional.of(e.getMessage() + ".");
        }
    }

    private static List<URI> listenUrls(LocalMember local) {
        List<URI> urls = local.settings().urls("listen-peer-urls").value();
        return urls.isEmpty() ? List.of(DEFAULT_LISTEN_URL) : urls;
    }

    private static boolean isTls(URI url) {
        return "https".equals(url.getScheme());
    }
}
