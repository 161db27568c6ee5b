package io.etcdagent.daemon.cluster.network;

import io.etcdagent.daemon.cluster.probe.EtcdMetrics;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Liveness;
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
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the lost links: those between followers, which no request uses until one of them leads, and those that keep a member from
 * serving or from being seen, although a third member is connected to both ends. A serving follower's link to the leader is proven
 * by its linearizable read.
 *
 * <p>The evidence is each voter's own metrics page, so it needs no agent there, and no client of etcd can forge it.
 * etcd notices a silent link after five seconds (ConnReadTimeout in rafthttp). Not thread-safe.
 */
public final class LinkProbe {

    private static final Logger log = LoggerFactory.getLogger(LinkProbe.class);

    /** The first etcd version that reports its active peers. */
    private static final EtcdVersion MIN_VERSION = new EtcdVersion(3, 4, 0);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** How long routine checks reuse a scrape, and all checks a failed one. */
    private static final Duration ROUTINE_MAX_AGE = Duration.ofMinutes(1);

    /** How long a successful scrape is reused while it reports a lost link, and by on-demand checks. */
    private static final Duration ATTENTIVE_MAX_AGE = Duration.ofSeconds(1);

    /** How much earlier one member may notice a dead host than another, which until then seems to reach it. */
    private static final Duration MAX_DETECTION_SKEW = Duration.ofSeconds(4);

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

    /** A reading of the metrics, with the voters that were serving then. It is outdated once those change. */
    private record Scrape(
            long nanos,
            List<Member> serving,
            boolean succeeded,
            Set<MemberId> activePeers,
            Map<MemberId, InactivePeer> inactivePeers) {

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

    /** Since when each link with an end that does not serve has looked lost, in nanoseconds. */
    private final Map<List<MemberId>, Long> lostSince = new HashMap<>();

    public LinkProbe(EtcdHttp http, ExecutorService executor, Time time) {
        this.http = http;
        this.executor = executor;
        this.time = time;
    }

    /**
     * Returns the view with a {@link Symptom#DISCONNECTED} finding for each lost link.
     *
     * @param onDemand whether a caller is waiting for this check
     */
    public ClusterView apply(ClusterView cluster, boolean onDemand) throws InterruptedException {
        // A refutation must outlast an election, or each one would make an outdated report count again.
        scrapes.keySet().removeIf(id -> cluster.find(id).isEmpty());
        List<MemberObservation> voters = cluster.observations().stream()
                .filter(voter ->
                        !voter.member().learner() && voter.member().isStarted() && voter.liveness() != Liveness.DEAD)
                .sorted(Comparator.comparing(voter -> voter.member().name()))
                .toList();
        boolean allServe = voters.stream().allMatch(voter -> cluster.isServing(voter.member()));
        Map<MemberId, URI> sources = new LinkedHashMap<>();
        voters.stream()
                .filter(voter -> reportsActivePeers(voter) && !(allServe && voter.isLeader()))
                .forEach(voter ->
                        sources.put(voter.member().id(), voter.endpoint().orElseThrow()));
        if (sources.size() < 2) {
            lostSince.clear();
            return cluster;
        }
        refresh(sources, cluster, onDemand || !allServe);

        List<Finding> findings = new ArrayList<>();
        Set<List<MemberId>> suspected = new HashSet<>();
        for (int index = 0; index < voters.size(); index++) {
            for (MemberObservation second : voters.subList(index + 1, voters.size())) {
                List<MemberObservation> ends = List.of(voters.get(index), second);
                List<MemberId> link =
                        ends.stream().map(end -> end.member().id()).toList();
                long reports = link.stream()
                        .filter(end ->
                                sources.containsKey(end) && link.stream().anyMatch(peer -> reportsLost(end, peer)))
                        .count();
                boolean serving = ends.stream().allMatch(end -> cluster.isServing(end.member()));
                // Unless both ends serve, each must report the loss, or be out of this host's reach.
                long silent = ends.stream()
                        .filter(end -> end.liveness() == Liveness.UNKNOWN)
                        .count();
                if (!serving
                        && reports > 0
                        && reports + silent == 2
                        && sources.keySet().stream().anyMatch(third -> reaches(third, link))) {
                    suspected.add(link);
                }
                if (serving
                        ? reports > 0 && ends.stream().noneMatch(MemberObservation::isLeader)
                        : suspected.contains(link) && hasLasted(link)) {
                    findings.add(Finding.of(
                            Symptom.DISCONNECTED,
                            link.get(0),
                            List.of(link.get(1)),
                            new Detail.ReportingEnds(reports)));
                }
            }
        }
        lostSince.keySet().retainAll(suspected);
        return cluster.withFindings(findings);
    }

    private boolean hasLasted(List<MemberId> link) {
        return time.nanos() - lostSince.computeIfAbsent(link, first -> time.nanos()) >= MAX_DETECTION_SKEW.toNanos();
    }

    private boolean reaches(MemberId member, List<MemberId> peers) {
        Scrape scrape = scrapes.get(member);
        return scrape != null && scrape.activePeers().containsAll(peers);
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

    private void refresh(Map<MemberId, URI> sources, ClusterView cluster, boolean onDemand)
            throws InterruptedException {
        long now = time.nanos();
        List<MemberId> due = new ArrayList<>();
        List<Callable<EtcdMetrics>> calls = new ArrayList<>();
        sources.forEach((id, endpoint) -> {
            Scrape last = scrapes.get(id);
            if (last == null
                    || !last.isCurrent(now, onDemand)
                    || !last.serving().equals(cluster.servingVoters())) {
                due.add(id);
                calls.add(() -> EtcdMetrics.parse(
                        http.readMetrics(endpoint, EtcdMetrics.SAMPLE, TIMEOUT),
                        now,
                        peer -> cluster.find(peer)
                                .filter(member -> cluster.liveness(member) != Liveness.DEAD)
                                .isPresent()));
            }
        });
        if (due.isEmpty()) {
            return;
        }
        List<Future<EtcdMetrics>> results = executor.invokeAll(calls, TIMEOUT.toNanos(), TimeUnit.NANOSECONDS);
        for (int index = 0; index < due.size(); index++) {
            MemberId id = due.get(index);
            try {
                scrapes.put(id, toScrape(id, cluster, results.get(index).get()));
            } catch (ExecutionException | CancellationException e) {
                log.debug("Cannot read the metrics of member {}: {}", id.hex(), e.getMessage());
                Scrape last = scrapes.get(id);
                scrapes.put(
                        id,
                        new Scrape(
                                now,
                                cluster.servingVoters(),
                                false,
                                Set.of(),
                                last == null ? Map.of() : last.inactivePeers()));
            }
        }
    }

    private Scrape toScrape(MemberId id, ClusterView cluster, EtcdMetrics metrics) {
        long now = metrics.timestampNanos();
        Scrape last = scrapes.get(id);
        Map<MemberId, InactivePeer> peers = new HashMap<>();
        metrics.load().inactivePeers().forEach((peer, probes) -> {
            InactivePeer known = last == null ? null : last.inactivePeers().get(peer);
            peers.put(peer, known == null ? new InactivePeer(now, probes) : known.update(now, probes));
        });
        return new Scrape(now, cluster.servingVoters(), true, metrics.load().activePeers(), peers);
    }
}
