package io.etcdagent.daemon.cluster.network;

import io.etcdagent.daemon.cluster.probe.ParallelCalls;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Detects a partial network partition: two voters cannot reach each other, although a third receives traffic from both.
 *
 * <p>The evidence is how many bytes each etcd has received from its peers. A leader and its followers talk all the time, and a member
 * without a leader keeps asking for votes. etcd's list of active peers would not do: etcd 3.6 keeps a dead host in it for minutes.
 * Not thread-safe.
 */
public final class TrafficProbe {

    private static final Pattern RECEIVED =
            Pattern.compile("etcd_network_peer_received_bytes_total[{]From=\"([0-9a-f]{1,16})\"[}] (\\S+)");

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** How long the traffic is measured. With an election timeout of up to 5 s, a member asks for votes within this time. */
    private static final Duration PERIOD = Duration.ofSeconds(10);

    private final EtcdHttp http;
    private final ExecutorService executor;
    private final Time time;

    private List<Member> serving = List.of();
    private Deadline periodEnd;

    /** The counters at the start of the period, by receiver and sender. */
    private Map<MemberId, Map<MemberId, String>> counters = Map.of();

    private List<Finding> findings = List.of();

    public TrafficProbe(EtcdHttp http, ExecutorService executor, Time time) {
        this.http = http;
        this.executor = executor;
        this.time = time;
        this.periodEnd = time.after(Duration.ZERO);
    }

    /** Returns the view with a {@link Symptom#DISCONNECTED} finding for each such link. Reads nothing unless a voter is missing. */
    public ClusterView apply(ClusterView cluster) throws InterruptedException {
        if (!cluster.servingVoters().equals(serving)) {
            // Only the traffic after a member has gone missing shows that it is alive.
            serving = cluster.servingVoters();
            counters = Map.of();
            findings = List.of();
            periodEnd = time.after(Duration.ZERO);
        }
        List<MemberObservation> voters = cluster.observations().stream()
                .filter(voter -> !voter.member().learner()
                        && (voter.status().isPresent() || voter.liveness() == Liveness.UNKNOWN))
                .sorted(Comparator.comparing(voter -> voter.member().name()))
                .toList();
        if (serving.isEmpty() || voters.size() == serving.size()) {
            findings = List.of();
        } else if (periodEnd.isExpired()) {
            findings = findLostLinks(cluster, voters, readSenders(voters));
            periodEnd = time.after(PERIOD);
        }
        return cluster.withFindings(findings);
    }

    private List<Finding> findLostLinks(
            ClusterView cluster, List<MemberObservation> voters, Map<MemberId, Set<MemberId>> senders) {
        List<Finding> lost = new ArrayList<>();
        for (int index = 0; index < voters.size(); index++) {
            for (MemberObservation second : voters.subList(index + 1, voters.size())) {
                List<MemberObservation> ends = List.of(voters.get(index), second);
                List<MemberId> link = ends.stream().map(MemberObservation::id).toList();
                long silent =
                        ends.stream().filter(end -> end.status().isEmpty()).count();
                long notReceiving = link.stream()
                        .filter(end -> senders.containsKey(end) && Collections.disjoint(senders.get(end), link))
                        .count();
                // Followers exchange nothing, so that their link shows only to a host at one of its ends.
                boolean used =
                        ends.stream().anyMatch(end -> silent == 0 ? end.isLeader() : cluster.isLocal(end.member()));
                if (used
                        && notReceiving > 0
                        && notReceiving + silent == 2
                        && senders.values().stream().anyMatch(heard -> heard.containsAll(link))) {
                    lost.add(Finding.of(
                            Symptom.DISCONNECTED, link.get(0), List.of(link.get(1)), new Detail.ReportingEnds(1)));
                }
            }
        }
        return lost;
    }

    /** Returns from whom each voter has received anything since the last call. Omits a voter unless both reads have succeeded. */
    private Map<MemberId, Set<MemberId>> readSenders(List<MemberObservation> voters) throws InterruptedException {
        List<MemberObservation> responding =
                voters.stream().filter(voter -> voter.status().isPresent()).toList();
        Map<MemberId, Map<MemberId, String>> earlier = counters;
        counters = new HashMap<>();
        ParallelCalls.run(executor, TIMEOUT, responding, voter -> () -> readCounters(voter))
                .forEach((voter, values) -> counters.put(voter.id(), values));
        Map<MemberId, Set<MemberId>> senders = new HashMap<>();
        counters.forEach((id, current) -> {
            if (earlier.containsKey(id)) {
                Map<MemberId, String> changed = new HashMap<>(current);
                changed.entrySet().removeAll(earlier.get(id).entrySet());
                senders.put(id, changed.keySet());
            }
        });
        return senders;
    }

    private Map<MemberId, String> readCounters(MemberObservation voter) throws IOException {
        Map<MemberId, String> values = new HashMap<>();
        for (String line : http.readMetrics(voter.endpoint().orElseThrow(), RECEIVED, TIMEOUT)) {
            Matcher sample = RECEIVED.matcher(line);
            if (sample.matches()) {
                values.put(MemberId.parse(sample.group(1)), sample.group(2));
            }
        }
        return values;
    }
}
