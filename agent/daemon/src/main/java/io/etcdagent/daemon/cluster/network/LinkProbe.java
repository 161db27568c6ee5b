package io.etcdagent.daemon.cluster.network;

import io.etcdagent.daemon.cluster.probe.EtcdMetrics;
import io.etcdagent.daemon.cluster.probe.ParallelCalls;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.host.time.Time;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;

/**
 * Finds the lost links between followers, which no request uses until one of them leads. A follower's link to the
 * leader is proven by its linearizable read.
 *
 * <p>The evidence is each follower's own metrics page, so it needs no agent there, and no client of etcd can forge it.
 * etcd notices a silent link after five seconds (ConnReadTimeout in rafthttp). Not thread-safe.
 */
public final class LinkProbe {

    /** The first etcd version that reports its active peers. */
    private static final EtcdVersion MIN_VERSION = new EtcdVersion(3, 4, 0);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** How long routine checks reuse a scrape, and all checks a failed one. */
    private static final Duration ROUTINE_MAX_AGE = Duration.ofMinutes(1);

    /** How long a successful scrape is reused while it reports a lost link, and by on-demand checks. */
    private static final Duration ATTENTIVE_MAX_AGE = Duration.ofSeconds(1);

    /** How often each of etcd's two probers records a round trip while it succeeds. A failing one does every 5 s. */
    private static final Duration HEALTHY_PROBE_INTERVAL = Duration.ofSeconds(30);

    /**
     * A peer that etcd considers inactive.
     *
     * @param sinceNanos since when etcd's probes of it have shown no failure
     * @param probes the number of probes at that time
     */
    private record InactivePeer(long sinceNanos, double probes) {

        private InactivePeer update(long nanos, double newProbes) {
            boolean healthy = newProbes >= probes && newProbes - probes <= 2 * (intervalsUntil(nanos) + 1);
            return healthy ? this : new InactivePeer(nanos, newProbes);
        }

        /**
         * Returns whether etcd's probes have succeeded for long enough to show that the peer is connected. A request
         * that fails late marks a peer as inactive although it has reconnected, and nothing resets that.
         */
        private boolean isRefutedAt(long nanos) {
            return intervalsUntil(nanos) >= 2;
        }

        private long intervalsUntil(long nanos) {
            return (nanos - sinceNanos) / HEALTHY_PROBE_INTERVAL.toNanos();
        }
    }

    private record Scrape(long nanos, boolean succeeded, Map<MemberId, InactivePeer> inactivePeers) {

        private boolean reportsLost(MemberId id) {
            InactivePeer peer = inactivePeers.get(id);
            return succeeded && peer != null && !peer.isRefutedAt(nanos);
        }

        private boolean isCurrent(long now, boolean onDemand) {
            return now - nanos < maxAge(onDemand).toNanos();
        }

        private Duration maxAge(boolean onDemand) {
            if (succeeded && (onDemand || inactivePeers.keySet().stream().anyMatch(this::reportsLost))) {
                return ATTENTIVE_MAX_AGE;
            }
            // A failed probe makes an inactive peer count as lost again, for a minute from the scrape that shows it.
            return succeeded && !inactivePeers.isEmpty() ? HEALTHY_PROBE_INTERVAL : ROUTINE_MAX_AGE;
        }
    }

    private final EtcdHttp http;
    private final ExecutorService executor;
    private final Time time;

    private final Map<MemberId, Scrape> scrapes = new HashMap<>();

    public LinkProbe(EtcdHttp http, ExecutorService executor, Time time) {
        this.http = http;
        this.executor = executor;
        this.time = time;
    }

    /**
     * Returns the view with a {@link Symptom#DISCONNECTED} finding for each lost link between two serving followers.
     *
     * @param onDemand whether a caller is waiting for this check
     */
    public ClusterView apply(ClusterView cluster, boolean onDemand) throws InterruptedException {
        List<MemberId> followers = cluster.servingVoters().stream()
                .sorted(Comparator.comparing(Member::name))
                .flatMap(voter -> cluster.observation(voter.id()).stream())
                .filter(voter -> !voter.isLeader() && reportsActivePeers(voter))
                .map(MemberObservation::id)
                .toList();
        // A refutation must outlast an election, or each one would make an outdated report count again.
        scrapes.keySet().removeIf(id -> cluster.find(id).isEmpty());
        if (followers.size() < 2) {
            return cluster;
        }
        refresh(followers, cluster, onDemand);

        List<Finding> findings = new ArrayList<>();
        for (int index = 0; index < followers.size(); index++) {
            MemberId first = followers.get(index);
            for (MemberId second : followers.subList(index + 1, followers.size())) {
                int ends = (reportsLost(first, second) ? 1 : 0) + (reportsLost(second, first) ? 1 : 0);
                if (ends > 0) {
                    findings.add(
                            Finding.of(Symptom.DISCONNECTED, first, List.of(second), new Detail.ReportingEnds(ends)));
                }
            }
        }
        return cluster.withFindings(findings);
    }

    private static boolean reportsActivePeers(MemberObservation member) {
        return member.status()
                .flatMap(status -> EtcdVersion.parse(status.version()))
                .filter(version -> !version.isOlderThan(MIN_VERSION))
                .isPresent();
    }

    private boolean reportsLost(MemberId member, MemberId peer) {
        Scrape scrape = scrapes.get(member);
        return scrape != null && scrape.reportsLost(peer);
    }

    private void refresh(List<MemberId> followers, ClusterView cluster, boolean onDemand) throws InterruptedException {
        long now = time.nanos();
        List<MemberId> due = followers.stream()
                .filter(id -> !scrapes.containsKey(id) || !scrapes.get(id).isCurrent(now, onDemand))
                .toList();
        Map<MemberId, EtcdMetrics> results = ParallelCalls.run(executor, TIMEOUT, due, id -> {
            URI endpoint = cluster.endpoint(id).orElseThrow();
            return () -> EtcdMetrics.parse(
                    http.readMetrics(endpoint, EtcdMetrics.SAMPLE, TIMEOUT), now, followers::contains);
        });
        for (MemberId id : due) {
            Map<MemberId, InactivePeer> known =
                    scrapes.containsKey(id) ? scrapes.get(id).inactivePeers() : Map.of();
            EtcdMetrics metrics = results.get(id);
            scrapes.put(id, metrics == null ? new Scrape(now, false, known) : toScrape(metrics, known));
        }
    }

    private static Scrape toScrape(EtcdMetrics metrics, Map<MemberId, InactivePeer> earlier) {
        long now = metrics.timestampNanos();
        Map<MemberId, InactivePeer> peers = new HashMap<>();
        metrics.load().inactivePeers().forEach((peer, probes) -> {
            InactivePeer known = earlier.get(peer);
            peers.put(peer, known == null ? new InactivePeer(now, probes) : known.update(now, probes));
        });
        return new Scrape(now, true, peers);
    }
}
