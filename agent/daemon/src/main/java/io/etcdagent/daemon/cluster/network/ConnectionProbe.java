package io.etcdagent.daemon.cluster.network;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.daemon.etcd.net.TcpStatistics;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Checks that the running members accept new client and peer connections. Established connections outlive certificates,
 * firewall rules and DNS records, so a cluster can appear healthy even though no client can connect and no member could
 * rejoin after a restart.
 *
 * <p>One attempt that is late or unanswered decides nothing. A series of TCP handshakes then tells a blocked link from a
 * lossy one, and a smaller request tells a link that loses only large packets from a member that does not respond.
 *
 * <p>Not thread-safe.
 */
public final class ConnectionProbe {

    /** How long routine checks reuse a success. Handshakes would otherwise dominate the cost of an idle agent. */
    private static final Duration ROUTINE_MAX_AGE = Duration.ofMinutes(3);

    /** How long routine checks reuse a success on another member's peer port. Only this agent can test that path. */
    private static final Duration OUTBOUND_MAX_AGE = Duration.ofSeconds(35);

    /** How long routine checks reuse a failure, because etcd logs each failed handshake. */
    private static final Duration FAILURE_MAX_AGE = Duration.ofSeconds(10);

    /** How long on-demand checks reuse a success, so that the checks of one operation share their handshakes. */
    private static final Duration ON_DEMAND_MAX_AGE = Duration.ofSeconds(5);

    /**
     * How long on-demand checks reuse a success on another member's peer port. A playbook may restart a member right
     * after changing a firewall.
     */
    private static final Duration OUTBOUND_ON_DEMAND_MAX_AGE = Duration.ofMillis(250);

    /** The most peer URLs per member that the timeout of a check allows for. */
    private static final int MAX_URLS = 3;

    /**
     * How many TCP handshakes make up a series that tests for packet loss. With a loss of 15 % in both directions, 96 %
     * of such series miss two handshakes or more.
     */
    private static final int SERIES = 16;

    /** How many series in a row must lose nothing before a link no longer counts as lossy. */
    private static final int CLEAN_SERIES = 3;

    /** How long the explanation of a timeout holds while the attempts keep timing out. */
    private static final Duration EXPLANATION_MAX_AGE = Duration.ofSeconds(30);

    /**
     * How long a port must refuse connections to be reported, unless it is the peer port of a member that responds. A
     * member that stops closes its client port some seconds before its peer port.
     */
    private static final Duration MIN_CLOSED = Duration.ofSeconds(10);

    /** How long no success is reused after this host has had to retransmit 1 % of its TCP segments. */
    private static final Duration ATTENTIVE_PERIOD = Duration.ofSeconds(30);

    /** A port of a member. A change of its URLs makes it another one. */
    private record Target(Member member, boolean peerPort) {}

    /**
     * What is known about a port.
     *
     * @param nanos when it was last tried
     * @param sinceNanos when the finding was made, of which later attempts have only confirmed the symptom
     * @param clientFailure why a member that responds on an established connection accepts no new one
     * @param cleanSeries for a lossy link, the number of series in a row without a loss
     */
    private record Result(
            long nanos,
            long sinceNanos,
            Optional<Finding> finding,
            Optional<EtcdException> clientFailure,
            int cleanSeries) {

        Result(long nanos, Optional<Finding> finding, Optional<EtcdException> clientFailure) {
            this(nanos, nanos, finding, clientFailure, 0);
        }

        boolean isSuccess() {
            return finding.filter(found -> !found.is(Symptom.Category.WARNING)).isEmpty() && clientFailure.isEmpty();
        }

        boolean has(Symptom symptom) {
            return finding.filter(found -> found.symptom() == symptom).isPresent();
        }

        boolean isUnanswered() {
            return has(Symptom.UNREACHABLE) || has(Symptom.NO_RESPONSE) || has(Symptom.LARGE_PACKETS_LOST);
        }

        Result confirmedAt(long now, int newCleanSeries) {
            return new Result(now, sinceNanos, finding, clientFailure, newCleanSeries);
        }
    }

    private final EtcdConnections connections;
    private final ClientTls clientTls;
    private final PeerDialer dialer;
    private final TcpStatistics tcp;
    private final ExecutorService executor;
    private final Time time;

    private final Map<Target, Result> results = new HashMap<>();
    private TcpStatistics.Segments segments = TcpStatistics.Segments.NONE;
    private volatile Deadline attentiveUntil;

    /** The client ports of members that did not respond, of which only the TCP handshake was tried. */
    private Set<Target> silent = Set.of();

    private long generation;
    private Optional<String> invocationId = Optional.empty();

    /**
     * Creates a probe.
     *
     * @param clientTls the TLS configuration that {@code connections} uses
     */
    public ConnectionProbe(
            EtcdConnections connections,
            ClientTls clientTls,
            PeerDialer dialer,
            TcpStatistics tcp,
            ExecutorService executor,
            Time time) {
        this.connections = connections;
        this.clientTls = clientTls;
        this.dialer = dialer;
        this.tcp = tcp;
        this.attentiveUntil = time.after(Duration.ZERO);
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
        watchRetransmissions();
        long now = time.nanos();
        connect(
                targets.stream()
                        .filter(target -> isDue(target, now, cluster, onDemand))
                        .toList(),
                cluster);
        silent = targets.stream().filter(target -> isSilent(target, cluster)).collect(Collectors.toSet());
        List<MemberObservation> members =
                cluster.observations().stream().map(this::applyClientFailure).toList();
        return cluster.with(copy -> copy.observations(members))
                .withFindings(Finding.merge(targets.stream()
                        .filter(target -> target.peerPort() || !cluster.isLocal(target.member()))
                        .flatMap(target -> lastingFinding(target, now, cluster).stream())));
    }

    private static boolean isSilent(Target target, ClusterView cluster) {
        return !target.peerPort() && cluster.status(target.member().id()).isEmpty();
    }

    private void watchRetransmissions() {
        TcpStatistics.Segments previous = segments;
        segments = tcp.segments();
        long retransmitted = segments.retransmitted() - previous.retransmitted();
        if (previous.sent() > 0 && retransmitted > 0 && 100 * retransmitted >= segments.sent() - previous.sent()) {
            attentiveUntil = time.after(ATTENTIVE_PERIOD);
        }
    }

    /**
     * Returns the finding about a port, unless it is a recent refusal that a shutdown could explain. A member that does
     * not respond may just be stopping, and close its peer port in the middle of a check.
     */
    private Optional<Finding> lastingFinding(Target target, long now, ClusterView cluster) {
        return Optional.ofNullable(results.get(target))
                .filter(result -> (target.peerPort()
                                && cluster.status(target.member().id()).isPresent())
                        || !result.has(Symptom.REFUSED)
                        || now - result.sinceNanos() >= MIN_CLOSED.toNanos())
                .flatMap(Result::finding);
    }

    /**
     * Returns the ports to test: those of running members and of lossy links. A member that is down, or whose host does
     * not respond at all, is already reported as such.
     */
    private List<Target> targets(ClusterView cluster) {
        List<Target> targets = new ArrayList<>();
        for (MemberObservation observation : cluster.observations()) {
            Member member = observation.member();
            boolean running = cluster.isLocal(member)
                    ? observation.status().isPresent()
                    : observation.liveness() == Liveness.ALIVE;
            for (Target target : List.of(new Target(member, false), new Target(member, true))) {
                // Over a lossy link, a running member sometimes seems not to respond at all.
                boolean lossy =
                        results.containsKey(target) && results.get(target).has(Symptom.PACKET_LOSS);
                boolean relevant = target.peerPort()
                        ? member.isStarted()
                        : observation.endpoint().isPresent() && !observation.rejectsAgent();
                if (relevant && (running || lossy)) {
                    targets.add(target);
                }
            }
        }
        return targets;
    }

    private boolean isDue(Target target, long now, ClusterView cluster, boolean onDemand) {
        Result result = results.get(target);
        if (result == null
                || (result.isSuccess() && !attentiveUntil.isExpired() && !cluster.isLocal(target.member()))) {
            return true;
        }
        // The last result says nothing about a member that has since begun or ceased to respond.
        boolean outdated = silent.contains(target) != isSilent(target, cluster);
        return outdated
                || now - result.nanos()
                        >= maxAge(target, result, cluster, onDemand).toNanos();
    }

    private static Duration maxAge(Target target, Result result, ClusterView cluster, boolean onDemand) {
        if (result.has(Symptom.PACKET_LOSS)) {
            return ON_DEMAND_MAX_AGE;
        }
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
                .<Callable<Result>>map(target -> {
                    Optional<Result> previous = Optional.ofNullable(results.get(target));
                    return () -> examine(target, previous, cluster);
                })
                .toList();
        // Each of up to three attempts has its own timeout for each URL, so only name resolution can exceed this one.
        int maxUrls = targets.stream()
                .mapToInt(target -> target.member().peerUrls().size())
                .max()
                .orElse(0);
        Duration timeout = PeerDialer.TIMEOUT.multipliedBy(3L * Math.min(maxUrls, MAX_URLS) + 1);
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
                .map(url -> finding(Symptom.HOST_NOT_FOUND, target, url, cluster));
    }

    /** Runs on a thread of the executor. */
    private Result examine(Target target, Optional<Result> previous, ClusterView cluster) {
        long start = time.nanos();
        Result lossy =
                previous.filter(result -> result.has(Symptom.PACKET_LOSS)).orElse(null);
        if (lossy != null) {
            int lost = countUnanswered(target, cluster);
            int cleanSeries = lost == 0 ? lossy.cleanSeries() + 1 : 0;
            if (lost < SERIES && cleanSeries < CLEAN_SERIES) {
                return lossy.confirmedAt(start, cleanSeries);
            }
        }
        Result attempt = attempt(target, PeerDialer.PADDING, cluster);
        Result known = previous.orElse(null);
        if (known != null && attempt.has(Symptom.REFUSED) && known.has(Symptom.REFUSED)) {
            return known.confirmedAt(start, 0);
        }
        if (known != null
                && attempt.isUnanswered()
                && known.isUnanswered()
                && start - known.sinceNanos() < EXPLANATION_MAX_AGE.toNanos()) {
            return known.confirmedAt(start, 0);
        }
        // A member that is starting is slow for a reason.
        boolean late = time.nanos() - attempt.nanos() >= TcpStatistics.FIRST_ANSWER.toNanos()
                && (cluster.status(target.member().id()).isPresent() || !attentiveUntil.isExpired());
        return attempt.isUnanswered() || (late && (attempt.isSuccess() || attempt.has(Symptom.SLOW_NETWORK)))
                ? explain(target, attempt, cluster)
                : attempt;
    }

    private Result explain(Target target, Result attempt, ClusterView cluster) {
        int lost = cluster.isLocal(target.member()) ? 0 : countUnanswered(target, cluster);
        if (lost == SERIES) {
            return attempt.isUnanswered()
                    ? new Result(
                            attempt.nanos(), finding(Symptom.UNREACHABLE, target, cluster), attempt.clientFailure())
                    : attempt;
        }
        if (lost > 1) {
            return new Result(attempt.nanos(), finding(Symptom.PACKET_LOSS, target, cluster), Optional.empty());
        }
        if (!attempt.isUnanswered()) {
            return attempt;
        }
        Result small = attempt(target, 0, cluster);
        if (!small.isSuccess()) {
            return small;
        }
        Result large = attempt(target, PeerDialer.PADDING, cluster);
        return large.has(Symptom.NO_RESPONSE)
                ? new Result(large.nanos(), finding(Symptom.LARGE_PACKETS_LOST, target, cluster), Optional.empty())
                : large;
    }

    private static URI url(Target target, ClusterView cluster) {
        return target.peerPort()
                ? target.member().peerUrls().get(0)
                : cluster.endpoint(target.member().id()).orElseThrow();
    }

    private int countUnanswered(Target target, ClusterView cluster) {
        return tcp.countUnanswered(url(target, cluster), SERIES);
    }

    private static Optional<Finding> finding(Symptom symptom, Target target, ClusterView cluster) {
        return Optional.of(finding(symptom, target, url(target, cluster), cluster));
    }

    private static Finding finding(Symptom symptom, Target target, URI url, ClusterView cluster) {
        MemberId local = cluster.localId().orElse(MemberId.NONE);
        return Finding.ofConnection(symptom, local, target.member().id(), url, /* client= */ !target.peerPort());
    }

    private Result attempt(Target target, int padding, ClusterView cluster) {
        long now = time.nanos();
        if (target.peerPort()) {
            return new Result(now, connectAsPeer(target.member(), padding, cluster), Optional.empty());
        }
        URI endpoint = url(target, cluster);
        if (cluster.status(target.member().id()).isEmpty()) {
            // etcd opens the port long before it serves, so only a port that is not open is news.
            Optional<Finding> finding = UrlHost.port(endpoint) < 0
                    ? Optional.empty()
                    : switch (connections.probePort(endpoint, TcpStatistics.FIRST_ANSWER)) {
                        case OPEN -> Optional.empty();
                        case REFUSED ->
                            finding(Symptom.REFUSED, target, cluster)
                                    .filter(refusal -> !isPeerPortMute(target.member(), cluster));
                        case UNKNOWN -> finding(Symptom.UNREACHABLE, target, cluster);
                    };
            return new Result(now, finding, Optional.empty());
        }
        try {
            connections.checkNewConnection(endpoint, padding, PeerDialer.TIMEOUT);
            return new Result(now, Optional.empty(), Optional.empty());
        } catch (EtcdException e) {
            Optional<Finding> finding = Optional.empty();
            if (e.kind() == EtcdException.Kind.TIMEOUT) {
                finding = finding(Symptom.NO_RESPONSE, target, cluster);
            } else if (e.tlsFailure().isEmpty()
                    && connections.probePort(endpoint, TcpStatistics.FIRST_ANSWER) == PortState.REFUSED) {
                finding = finding(Symptom.REFUSED, target, cluster);
            }
            return new Result(now, finding, Optional.of(e));
        }
    }

    /**
     * Returns whether the peer port accepts connections and answers none. A starting etcd opens both ports at once, so
     * beside a closed client port, that is another process or a proxy: the member is down, and no firewall is to blame.
     */
    private boolean isPeerPortMute(Member member, ClusterView cluster) {
        return dialer.dial(cluster.localId().orElse(MemberId.NONE), member, 0)
                .filter(finding -> finding.symptom() == Symptom.NO_RESPONSE)
                .isPresent();
    }

    private Optional<Finding> connectAsPeer(Member member, int padding, ClusterView cluster) {
        boolean responds = cluster.status(member.id()).isPresent();
        return dialer.dial(cluster.localId().orElse(MemberId.NONE), member, padding)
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
                tlsFailure.map(clientTls::refine),
                tlsFailure.isPresent());
    }
}
