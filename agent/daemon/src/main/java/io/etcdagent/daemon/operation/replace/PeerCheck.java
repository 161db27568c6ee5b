package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.etcd.client.ClientTls;
import io.etcdagent.daemon.etcd.client.EtcdHttp;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.Network;
import io.etcdagent.daemon.etcd.client.PeerListener;
import io.etcdagent.daemon.etcd.client.TlsFailure;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationRun;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/** Tests the connections between this host and its future peers, using etcd's peer addresses and certificates. */
public final class PeerCheck {

    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(3);

    /** Members dial a new learner every 100 ms. The timeout also allows for a dial that times out after 5 s. */
    private static final Duration INBOUND_TIMEOUT = Duration.ofSeconds(12);

    private static final URI DEFAULT_LISTEN_URL = URI.create("http://localhost:2380");

    private final Optional<LocalMember> member;
    private final Network network;
    private final Time time;

    /**
     * Creates an instance without performing any I/O.
     *
     * @param member etcd's settings, or empty if they are unavailable
     */
    public PeerCheck(Optional<LocalMember> member, Network network, Time time) {
        this.member = member;
        this.network = network;
        this.time = time;
    }

    /**
     * Runs the checks that are possible before this host becomes a member: etcd can bind its peer address, and each
     * peer accepts a request that presents etcd's peer certificate. A peer also verifies that the certificate includes
     * the source address (client/pkg/transport/listener_tls.go).
     *
     * @param etcdDown whether the peer port must be free
     * @return a sentence for each problem
     */
    List<String> checkOutbound(List<Member> peers, boolean etcdDown) {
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
        EtcdHttp http = network.newHttpClient(
                member.get().peerClientFiles().map(files -> new ClientTls(files, time::nanos)), time::nanos);
        peers.forEach(peer -> connect(peer, http, member.get()).ifPresent(errors::add));
        return errors;
    }

    private static Optional<String> connect(Member peer, EtcdHttp http, LocalMember local) {
        // With peer-auto-tls or the system's CAs, the agent cannot verify a peer as etcd would.
        boolean unverifiable = local.peerClientFiles().isEmpty()
                && (local.settings().isEnabled("peer-auto-tls")
                        || local.settings().isSet("peer-cert-file"));
        Optional<String> error = Optional.empty();
        for (URI url : peer.peerUrls()) {
            if (unverifiable && isTls(url)) {
                return Optional.empty();
            }
            try {
                http.probe(url, "/version", CONNECT_TIMEOUT);
                return Optional.empty();
            } catch (IOException e) {
                error = Optional.of("Cannot connect to " + peer.label() + " at " + url + ": " + describe(e) + ".");
            }
        }
        return error;
    }

    private static String describe(IOException e) {
        return TlsFailure.of(e)
                .map(failure -> switch (failure) {
                    case SERVER_EXPIRED -> "its peer certificate has expired";
                    case SERVER_UNTRUSTED ->
                        "its peer certificate is not signed by a CA in this host's peer-trusted-ca-file";
                    case CLIENT_REJECTED, STALE_CA -> "it rejects this host's peer certificate";
                    case SERVER_INVALID, NOT_TLS -> String.valueOf(e.getMessage());
                })
                .orElse(String.valueOf(e.getMessage()));
    }

    /**
     * Waits until each peer has connected to this host and accepted its certificate. The learner must have been added,
     * and etcd must be stopped.
     *
     * @return the problem, or empty if there is none
     */
    Optional<String> checkInbound(List<Member> peers, OperationRun run) throws InterruptedException {
        LocalMember local = member.orElseThrow();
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
        try (Network.PeerPort listener = network.listen(listenUrls, identity)) {
            List<MemberId> peerIds = peers.stream().map(Member::id).toList();
            Set<MemberId> senders = run.poller(Duration.ZERO)
                    .poll(time.after(INBOUND_TIMEOUT), listener::poll, ids -> ids.containsAll(peerIds));
            if (senders.containsAll(peerIds)) {
                return Optional.empty();
            }
            return Optional.of("No request from "
                    + peers.stream()
                            .filter(peer -> !senders.contains(peer.id()))
                            .map(Member::label)
                            .collect(Collectors.joining(", "))
                    + " has reached this host at "
                    + local.peerUrls().stream().map(URI::toString).collect(Collectors.joining(","))
                    + " within " + INBOUND_TIMEOUT.toSeconds() + " s. "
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
