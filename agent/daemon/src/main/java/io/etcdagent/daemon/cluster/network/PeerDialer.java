package io.etcdagent.daemon.cluster.network;

import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.host.time.Time;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Connects to a peer port as the local etcd would: name resolution, TCP, a full TLS handshake with etcd's peer
 * certificate, and one request. etcd logs nothing about a connection that succeeds. Thread-safe.
 */
public final class PeerDialer {

    static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** etcd's default heartbeat interval, which its documentation wants to be about one round trip. */
    private static final long DEFAULT_HEARTBEAT_MILLIS = 100;

    /** How many bytes are added to a request: more than a packet of 1500 bytes holds, so that a wrong MTU shows. */
    static final int PADDING = 4000;

    /** The largest tolerated difference between two clocks. etcd itself warns above it (probing_status.go). */
    private static final Duration MAX_CLOCK_SKEW = Duration.ofSeconds(1);

    private static final Pattern PEER_TIME = Pattern.compile("\"Now\":\"([^\"]{20,40})\"");

    private final Supplier<Optional<LocalMember>> settings;
    private final Network network;
    private final Time time;
    private final ClientTls tls;
    private final EtcdHttp http;

    /**
     * Creates a dialer without performing any I/O.
     *
     * @param settings returns etcd's current settings without blocking, or empty if they are unavailable
     */
    public PeerDialer(Supplier<Optional<LocalMember>> settings, Network network, Time time) {
        this.settings = settings;
        this.network = network;
        this.time = time;
        this.tls = new ClientTls(() -> settings.get().flatMap(LocalMember::peerClientFiles), time::nanos);
        this.http = network.newHttpClient(tls, time::nanos);
    }

    /** Returns a counter that changes with the contents of the peer TLS files. */
    long generation() {
        return tls.generation();
    }

    /**
     * Returns what is wrong with the connection to a member, if anything. One URL that works is enough, because etcd
     * tries them in turn. Blocks for up to {@link #TIMEOUT} for each URL that does not respond.
     */
    public Optional<Finding> dial(MemberId local, Member peer) {
        return dial(local, peer, PADDING);
    }

    Optional<Finding> dial(MemberId local, Member peer, int padding) {
        Optional<Finding> failure = Optional.empty();
        for (URI url : peer.peerUrls()) {
            if (UrlHost.port(url) < 0
                    || !url.getScheme().startsWith("http")
                    || (peer.id().equals(local) && !network.isSameForAllHosts(url))) {
                return Optional.empty();
            }
            Optional<Finding> result = dial(local, peer.id(), url, padding);
            if (result.isPresent()
                    && !result.get().is(Symptom.Category.WARNING)
                    && result.get().symptom() != Symptom.NO_RESPONSE
                    && result.get().symptom() != Symptom.UNREACHABLE) {
                // A member that is stopping also aborts connections, and one lost packet looks like a slow network.
                result = dial(local, peer.id(), url, padding);
            }
            if (result.filter(finding -> finding.is(Symptom.Category.CONNECTION))
                    .isEmpty()) {
                return result;
            }
            failure = failure.isPresent() ? failure : result;
        }
        return failure;
    }

    private Optional<Finding> dial(MemberId local, MemberId peer, URI url, int padding) {
        try {
            Instant before = time.now();
            // Only a peer port serves this path. With TLS 1.3, a rejected client certificate is reported only after the
            // handshake.
            EtcdHttp.ProbeResponse response = http.probe(url, "/raft/probing", padding, TIMEOUT);
            if (response.status() == 400 || response.status() == 404) {
                return Optional.of(
                        Finding.ofConnection(Symptom.NOT_A_PEER_PORT, local, peer, url, /* client= */ false));
            }
            long roundTripMillis = response.roundTrip().toMillis();
            if (roundTripMillis > maxRoundTripMillis() && !peer.equals(local)) {
                return Optional.of(
                        Finding.of(Symptom.SLOW_NETWORK, local, List.of(peer), new Detail.Millis(roundTripMillis)));
            }
            return Optional.of(clockSkew(response, before, time.now()))
                    .filter(skew -> skew.compareTo(MAX_CLOCK_SKEW) > 0)
                    .map(skew -> Finding.of(
                            Symptom.CLOCK_SKEW,
                            local,
                            List.of(peer),
                            new Detail.Seconds(skew.plusMillis(500).toSeconds())));
        } catch (EtcdHttp.ProbeException e) {
            return classify(e, url)
                    .map(symptom -> Finding.ofConnection(symptom, local, peer, url, /* client= */ false));
        }
    }

    /** Returns by how much the peer's time lies outside the request, so that a slow response is no difference. */
    private static Duration clockSkew(EtcdHttp.ProbeResponse response, Instant before, Instant after) {
        Matcher match = PEER_TIME.matcher(response.text());
        try {
            Instant peerTime =
                    match.find() ? OffsetDateTime.parse(match.group(1)).toInstant() : before;
            return peerTime.isBefore(before) ? Duration.between(peerTime, before) : Duration.between(after, peerTime);
        } catch (DateTimeParseException e) {
            return Duration.ZERO;
        }
    }

    /**
     * Returns the longest tolerated round trip: 1.5 heartbeat intervals, and at least 150 ms, the threshold of the
     * upstream alert etcdMemberCommunicationSlow.
     */
    private long maxRoundTripMillis() {
        long heartbeat = settings.get()
                .map(member -> member.settings().number("heartbeat-interval").orElse(0))
                .orElse(0L);
        return Math.max(heartbeat, DEFAULT_HEARTBEAT_MILLIS) * 3 / 2;
    }

    private Optional<Symptom> classify(EtcdHttp.ProbeException error, URI url) {
        boolean secure = url.getScheme().equals("https");
        return switch (error.stage()) {
            case RESOLVE -> Optional.of(Symptom.HOST_NOT_FOUND);
            case CONNECT -> Optional.of(Symptom.UNREACHABLE);
            case REFUSED -> Optional.of(Symptom.REFUSED);
            case TIMEOUT -> Optional.of(Symptom.NO_RESPONSE);
            case HANDSHAKE, RESPONSE -> secure ? classifyTls(error) : Optional.of(Symptom.NOT_A_PEER_PORT);
        };
    }

    private Optional<Symptom> classifyTls(EtcdHttp.ProbeException error) {
        // Without etcd's own files, as with peer-auto-tls, a handshake says nothing about etcd's.
        if (tls.files().isEmpty() || tls.error().isPresent()) {
            return TlsFailure.of(error).filter(TlsFailure.NOT_TLS::equals).map(Symptom::of);
        }
        Optional<TlsFailure> failure = TlsFailure.of(error);
        if (failure.isEmpty() && error.stage() == EtcdHttp.Stage.RESPONSE) {
            // etcd closes the connection if the certificate lacks the source address (listener_tls.go).
            return Optional.of(Symptom.CERTIFICATE_REJECTED);
        }
        TlsFailure cause = failure.orElse(TlsFailure.CLIENT_REJECTED);
        if (cause == TlsFailure.SERVER_WRONG_NAME && setting("discovery-srv").isPresent()) {
            // etcd then verifies the domain instead of the host.
            return Optional.empty();
        }
        boolean restrictsNames = setting("peer-cert-allowed-cn")
                .or(() -> setting("peer-cert-allowed-hostname"))
                .isPresent();
        return Optional.of(Symptom.of(restrictsNames ? cause : tls.refine(cause)));
    }

    private Optional<SourcedValue<String>> setting(String name) {
        return settings.get().flatMap(member -> member.settings().get(name));
    }
}
