package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.ClientTls;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdHttp;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.TlsFailure;
import io.etcdagent.daemon.time.Time;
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
 * Checks that the members accept new connections, from clients and from this node's member. Established connections,
 * the agent's and the peers', outlive their certificates, so a cluster can look healthy although no client can connect
 * and no member could rejoin after a restart.
 *
 * <p>Not thread-safe.
 */
public final class NewConnectionProbe implements HealthMonitor.FollowUp {

    private static final Logger log = LoggerFactory.getLogger(NewConnectionProbe.class);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** How long a success counts in routine checks. Handshakes are most of what an idle agent would cost. */
    private static final Duration ROUTINE_MAX_AGE = Duration.ofMinutes(1);

    /** How long a success counts if a caller waits, so that an operation's checks share one round of handshakes. */
    private static final Duration ON_DEMAND_MAX_AGE = Duration.ofSeconds(5);

    /** etcd's rules for the names in a peer's certificate are not those of HTTPS, so names are not judged. */
    private static final Set<TlsFailure> PEER_FAILURES =
            Set.of(TlsFailure.SERVER_EXPIRED, TlsFailure.SERVER_UNTRUSTED, TlsFailure.CLIENT_REJECTED);

    private final EtcdConnections connections;
    private final Optional<ClientTls> clientTls;
    private final Optional<ClientTls> peerTls;
    private final ExecutorService executor;
    private final Time time;

    /** When each member last passed, by the monotonic clock. */
    private final Map<MemberId, Long> lastSuccessNanos = new HashMap<>();

    private long peerGeneration;

    /**
     * Makes no connection yet.
     *
     * @param clientTls the files that {@code connections} uses
     * @param peerTls the files with which this node's member connects to its peers; empty if they are not known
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

    @Override
    public ClusterView apply(ClusterView cluster, boolean onDemand) throws InterruptedException {
        long generation = peerTls.map(ClientTls::generation).orElse(0L);
        if (generation != peerGeneration) {
            // A restart often follows new files at once.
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
            if (!cluster.localId().equals(Optional.of(member.id()))) {
                probes.add(Executors.callable(
                        () -> connectAsPeer(member).ifPresent(failure -> peerFailures.put(member, failure))));
            }
        }
        // Each probe has its own timeout; this one covers name resolution.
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

    /** Only a failed handshake counts: the agent may be unable to read the member's key, or to reach the peer port. */
    private Optional<TlsFailure> connectAsPeer(Member member) {
        Optional<URI> url = member.peerUrls().stream()
                .filter(peerUrl -> "https".equals(peerUrl.getScheme()))
                .findFirst();
        if (url.isEmpty() || peerTls.isEmpty()) {
            return Optional.empty();
        }
        EtcdHttp http = new EtcdHttp(peerTls, time::nanos);
        // A member that is stopping aborts a connection too, but refuses the next one.
        for (int attempt = 0; attempt < 2; attempt++) {
            try {
                // With TLS 1.3, a rejected client certificate only shows after the handshake.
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

    /** A member that accepts no new connection is reported just as it would be by an agent that has just started. */
    private MemberObservation applyFailure(MemberObservation observation, Optional<EtcdException> failure) {
        if (failure.isEmpty() && observation.tlsFailure().isEmpty()) {
            return observation;
        }
        return new MemberObservation(
                observation.member(),
                observation.endpoint(),
                Optional.empty(),
                Optional.empty(),
                failure.map(e -> "it accepts no new connection: " + e.getMessage())
                        .or(observation::statusFailure),
                Liveness.ALIVE,
                failure.flatMap(EtcdException::tlsFailure)
                        .or(observation::tlsFailure)
                        .map(tlsFailure -> refine(tlsFailure, clientTls)));
    }

    private static TlsFailure refine(TlsFailure failure, Optional<ClientTls> tls) {
        return failure == TlsFailure.CLIENT_REJECTED
                        && tls.filter(ClientTls::isClientCertificateTrusted).isPresent()
                ? TlsFailure.STALE_CA
                : failure;
    }
}
