package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.client.ClientTls;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdHttp;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.TlsFailure;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks that the members accept new client and peer connections. Established connections outlive their certificates,
 * so a cluster can appear healthy even though no client can connect and no member could rejoin after a restart.
 *
 * <p>Not thread-safe.
 */
public final class NewConnectionProbe {

    private static final Logger log = LoggerFactory.getLogger(NewConnectionProbe.class);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** How long routine checks cache a success. Handshakes would otherwise dominate the cost of an idle agent. */
    private static final Duration ROUTINE_MAX_AGE = Duration.ofMinutes(1);

    /** How long on-demand checks cache a success, so that the checks of one operation share their handshakes. */
    private static final Duration ON_DEMAND_MAX_AGE = Duration.ofSeconds(5);

    /** Excludes host name mismatches, because etcd verifies names in peer certificates differently from HTTPS. */
    private static final Set<TlsFailure> PEER_FAILURES =
            Set.of(TlsFailure.SERVER_EXPIRED, TlsFailure.SERVER_UNTRUSTED, TlsFailure.CLIENT_REJECTED);

    private final EtcdConnections connections;
    private final Optional<ClientTls> clientTls;
    private final Optional<ClientTls> peerTls;
    private final ExecutorService executor;
    private final Time time;

    private final Map<MemberId, Long> lastSuccessNanos = new HashMap<>();

    private long peerGeneration;

    /**
     * Creates a probe.
     *
     * @param clientTls the TLS configuration that {@code connections} uses
     * @param peerTls the local member's peer TLS configuration, or empty if it is unknown
     */
    public NewConnectionProbe(
            EtcdConnections connections,
            Optional<ClientTls> clientTls,
            Optional<ClientTls> peerTls,
            ExecutorService executor,
            Time time) {
        this.connections = connections;
        this.clientTls = clientTls;
        this.peerTls = peerTls;
        this.executor = executor;
        this.time = time;
    }

    /**
     * Returns the view with the results of new connections.
     *
     * @param onDemand whether a caller is waiting for this check
     */
    public ClusterView apply(ClusterView cluster, boolean onDemand) throws InterruptedException {
        long generation = peerTls.map(ClientTls::generation).orElse(0L);
        if (generation != peerGeneration) {
            // The TLS files changed, and a restart often follows immediately.
            peerGeneration = generation;
            lastSuccessNanos.clear();
        }
        long now = time.nanos();
        long maxAge = (onDemand ? ON_DEMAND_MAX_AGE : ROUTINE_MAX_AGE).toNanos();
        lastSuccessNanos.values().removeIf(successNanos -> now - successNanos >= maxAge);
        List<MemberObservation> due = cluster.observations().stream()
                .filter(observation -> observation.status().isPresent())
                .filter(observation ->
                        !lastSuccessNanos.containsKey(observation.member().id()))
                .toList();

        Map<Member, EtcdException> clientFailures = new ConcurrentHashMap<>();
        Map<Member, TlsFailure> peerFailures = new ConcurrentHashMap<>();
        List<Callable<Object>> probes = new ArrayList<>();
        for (MemberObservation observation : due) {
            Member member = observation.member();
            probes.add(Executors.callable(
                    () -> connectAsClient(observation).ifPresent(e -> clientFailures.put(member, e))));
            if (!cluster.isLocal(member)) {
                probes.add(Executors.callable(
                        () -> connectAsPeer(member).ifPresent(failure -> peerFailures.put(member, failure))));
            }
        }
        // Each probe has its own timeout. This overall timeout also covers name resolution.
        executor.invokeAll(probes, TIMEOUT.plusSeconds(1).toNanos(), TimeUnit.NANOSECONDS);

        due.stream()
                .map(MemberObservation::member)
                .filter(member -> !clientFailures.containsKey(member) && !peerFailures.containsKey(member))
                .forEach(member -> lastSuccessNanos.put(member.id(), now));
        return cluster.withNewConnections(
                cluster.observations().stream()
                        .map(observation -> applyFailure(
                                observation, Optional.ofNullable(clientFailures.get(observation.member()))))
                        .toList(),
                Map.copyOf(peerFailures));
    }

    private Optional<EtcdException> connectAsClient(MemberObservation observation) {
        try {
            connections.checkNewConnection(observation.endpoint().orElseThrow(), TIMEOUT);
            return Optional.empty();
        } catch (EtcdException e) {
            return Optional.of(e);
        }
    }

    /** Reports only handshake failures, because the agent may lack access to the member's key or to the peer port. */
    private Optional<TlsFailure> connectAsPeer(Member member) {
        Optional<URI> url = member.peerUrls().stream()
                .filter(peerUrl -> "https".equals(peerUrl.getScheme()))
                .findFirst();
        if (url.isEmpty() || peerTls.isEmpty()) {
            return Optional.empty();
        }
        EtcdHttp http = new EtcdHttp(peerTls, time::nanos);
        // A member that is stopping also aborts connections. Retry once, because such a member refuses the second
        // connection.
        for (int attempt = 0; attempt < 2; attempt++) {
            try {
                // With TLS 1.3, a rejected client certificate is reported only after the handshake.
                http.probe(url.get(), "/version", TIMEOUT);
                return Optional.empty();
            } catch (EtcdHttp.ConnectionAbortedException e) {
                log.debug("{} aborted the connection: {}", url.get(), e.getMessage());
            } catch (IOException e) {
                return TlsFailure.of(e).filter(PEER_FAILURES::contains).map(failure -> refine(failure, peerTls));
            }
        }
        return Optional.of(refine(TlsFailure.CLIENT_REJECTED, peerTls));
    }

    /** Marks a member that rejects new connections as unreachable, just as a newly started agent would see it. */
    private MemberObservation applyFailure(MemberObservation observation, Optional<EtcdException> failure) {
        if (failure.isEmpty() && observation.tlsFailure().isEmpty()) {
            return observation;
        }
        Optional<TlsFailure> tlsFailure =
                failure.flatMap(EtcdException::tlsFailure).or(observation::tlsFailure);
        return new MemberObservation(
                observation.member(),
                observation.endpoint(),
                Optional.empty(),
                Optional.empty(),
                failure.map(e -> "new connections fail: " + e.getMessage()).or(observation::statusFailure),
                Liveness.ALIVE,
                tlsFailure.map(cause -> refine(cause, clientTls)),
                tlsFailure.isPresent());
    }

    private static TlsFailure refine(TlsFailure failure, Optional<ClientTls> tls) {
        boolean trustedOnDisk = failure == TlsFailure.CLIENT_REJECTED
                && tls.isPresent()
                && tls.get().isClientCertificateTrusted();
        return trustedOnDisk ? TlsFailure.STALE_CA : failure;
    }
}
