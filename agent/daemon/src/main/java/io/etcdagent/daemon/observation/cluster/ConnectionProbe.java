package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.client.ClientTls;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.TlsFailure;
import io.etcdagent.daemon.etcd.client.UrlHost;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Checks that the running members accept new client and peer connections. Established connections outlive certificates,
 * firewall rules and DNS records, so a cluster can appear healthy even though no client can connect and no member could
 * rejoin after a restart.
 *
 * <p>Not thread-safe.
 */
public final class ConnectionProbe {

    /** How long routine checks reuse a success. Handshakes would otherwise dominate the cost of an idle agent. */
    private static final Duration ROUTINE_MAX_AGE = Duration.ofMinutes(3);

    /** The same for the connections to other peers, which no other agent can check in this one's place. */
    private static final Duration OUTBOUND_MAX_AGE = Duration.ofSeconds(35);

    /** How long routine checks reuse a failure, because etcd logs each failed handshake. */
    private static final Duration FAILURE_MAX_AGE = Duration.ofSeconds(10);

    /** How long on-demand checks reuse a success, so that the checks of one operation share their handshakes. */
    private static final Duration ON_DEMAND_MAX_AGE = Duration.ofSeconds(5);

    /** The same for the connections to other peers. A playbook may restart a member right after changing a firewall. */
    private static final Duration OUTBOUND_ON_DEMAND_MAX_AGE = Duration.ofMillis(250);

    /** Bounds the duration of a check. */
    private static final int MAX_URLS = 3;

    /** A port of a member. A change of its URLs makes it another one. */
    private record Target(Member member, boolean peerPort) {}

    private record Result(long nanos, Optional<Finding> peerFinding, Optional<EtcdException> clientFailure) {
        boolean isSuccess() {
            return peerFinding.isEmpty() && clientFailure.isEmpty();
        }
    }

    private final EtcdConnections connections;
    private final Optional<ClientTls> clientTls;
    private final PeerDialer dialer;
    private final ExecutorService executor;
    private final Time time;

    private final Map<Target, Result> results = new HashMap<>();
    private long generation;
    private Optional<String> invocationId = Optional.empty();

    /**
     * Creates a probe.
     *
     * @param clientTls the TLS configuration that {@code connections} uses
     */
    public ConnectionProbe(
            EtcdConnections connections,
            Optional<ClientTls> clientTls,
            PeerDialer dialer,
            ExecutorService executor,
            Time time) {
        this.connections = connections;
        this.clientTls = clientTls;
        this.dialer = dialer;
        this.executor = executor;
        this.time = time;
    }

    /**
     * Returns the view with the results of new connections.
     *
     * @param onDemand whether a caller is waiting for this check
     */
    public ClusterView apply(ClusterView cluster, Optional<UnitState> unit, boolean onDemand)
            throws InterruptedException {
        long currentGeneration = dialer.generation();
        if (currentGeneration != generation
                || !unit.flatMap(UnitState::invocationId).equals(invocationId)) {
            // A restart often follows a change of the TLS files immediately, and may change what etcd listens on.
            generation = currentGeneration;
            invocationId = unit.flatMap(UnitState::invocationId);
            results.clear();
        }
        List<Target> targets = targets(cluster);
        results.keySet().retainAll(targets);
        long now = time.nanos();
        results.entrySet()
                .removeIf(entry -> now - entry.getValue().nanos()
                        >= maxAge(entry.getKey(), entry.getValue(), cluster, onDemand)
                                .toNanos());
        connect(targets.stream().filter(target -> !results.containsKey(target)).toList(), cluster);
        return cluster.toBuilder()
                .observations(cluster.observations().stream()
                        .map(this::applyClientFailure)
                        .toList())
                .build()
                .withFindings(Finding.merge(targets.stream()
                        .flatMap(target -> Stream.ofNullable(results.get(target)))
                        .flatMap(result -> result.peerFinding().stream())));
    }

    /** A member that is down, or whose host does not respond at all, is reported as that. */
    private static List<Target> targets(ClusterView cluster) {
        List<Target> targets = new ArrayList<>();
        for (MemberObservation observation : cluster.observations()) {
            Member member = observation.member();
            if (observation.status().isPresent()) {
                targets.add(new Target(member, false));
            }
            boolean running = cluster.isLocal(member)
                    ? observation.status().isPresent()
                    : observation.liveness() == Liveness.ALIVE;
            if (running && member.isStarted()) {
                targets.add(new Target(member, true));
            }
        }
        return targets;
    }

    private static Duration maxAge(Target target, Result result, ClusterView cluster, boolean onDemand) {
        if (!result.isSuccess()) {
            return onDemand ? Duration.ZERO : FAILURE_MAX_AGE;
        }
        if (target.peerPort() && !cluster.isLocal(target.member())) {
            return onDemand ? OUTBOUND_ON_DEMAND_MAX_AGE : OUTBOUND_MAX_AGE;
        }
        return onDemand ? ON_DEMAND_MAX_AGE : ROUTINE_MAX_AGE;
    }

    private void connect(List<Target> targets, ClusterView cluster) throws InterruptedException {
        long now = time.nanos();
        List<Callable<Result>> probes = targets.stream()
                .<Callable<Result>>map(target -> () -> target.peerPort()
                        ? new Result(now, connectAsPeer(target.member(), cluster), Optional.empty())
                        : new Result(now, Optional.empty(), connectAsClient(target.member(), cluster)))
                .toList();
        // Each URL has its own timeout, so only name resolution can exceed this one.
        int maxUrls = targets.stream()
                .mapToInt(target -> target.member().peerUrls().size())
                .max()
                .orElse(0);
        Duration timeout = PeerDialer.TIMEOUT.multipliedBy(Math.min(maxUrls, MAX_URLS) + 1L);
        List<Future<Result>> futures = executor.invokeAll(probes, timeout.toNanos(), TimeUnit.NANOSECONDS);
        for (int i = 0; i < targets.size(); i++) {
            Target target = targets.get(i);
            try {
                results.put(target, futures.get(i).get());
            } catch (CancellationException e) {
                results.put(target, new Result(now, timeOut(target, cluster), Optional.empty()));
            } catch (ExecutionException e) {
                throw new IllegalStateException(e.getCause());
            }
        }
    }

    private static Optional<Finding> timeOut(Target target, ClusterView cluster) {
        return target.member().peerUrls().stream()
                .filter(url -> target.peerPort() && !cluster.isLocal(target.member()))
                .filter(url -> !UrlHost.of(url).matches("[0-9.]+|\\[.*]"))
                .findFirst()
                .map(url -> Finding.of(
                        Symptom.HOST_NOT_FOUND,
                        cluster.localId().orElse(MemberId.NONE),
                        List.of(target.member().id()),
                        UrlHost.port(url)));
    }

    private Optional<EtcdException> connectAsClient(Member member, ClusterView cluster) {
        try {
            URI endpoint = cluster.observation(member.id())
                    .flatMap(MemberObservation::endpoint)
                    .orElseThrow();
            connections.checkNewConnection(endpoint, PeerDialer.TIMEOUT);
            return Optional.empty();
        } catch (EtcdException e) {
            return Optional.of(e);
        }
    }

    private Optional<Finding> connectAsPeer(Member member, ClusterView cluster) {
        boolean responds = cluster.status(member.id()).isPresent();
        return dialer.dial(cluster.localId().orElse(MemberId.NONE), member)
                .filter(finding -> switch (finding.symptom()) {
                    // A connection to the host itself can have another source address, and other firewall rules.
                    case UNREACHABLE -> !cluster.isLocal(member);
                    case CERTIFICATE_REJECTED -> !cluster.isLocal(member) && responds;
                    // etcd opens the port before it has loaded its data, and a proxy even while etcd is down.
                    case NO_RESPONSE, CA_NOT_RELOADED -> responds;
                    default -> true;
                });
    }

    /** Marks a member that rejects new connections as unreachable, just as a newly started agent would see it. */
    private MemberObservation applyClientFailure(MemberObservation observation) {
        Optional<EtcdException> failure = Optional.ofNullable(results.get(new Target(observation.member(), false)))
                .flatMap(Result::clientFailure);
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
                tlsFailure.map(cause -> clientTls.map(tls -> tls.refine(cause)).orElse(cause)),
                tlsFailure.isPresent());
    }
}
