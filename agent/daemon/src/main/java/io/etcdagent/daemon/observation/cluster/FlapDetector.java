package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.observation.cluster.Connectivity.Flapping;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Finds the members that repeatedly lose contact with the cluster while their process keeps running.
 *
 * <p>A member is connected if it responds and reports a leader. An outage is counted only if another member is
 * connected and no member was restarted. This excludes elections, restarts and reboots.
 *
 * <p>{@link #flapping} is thread-safe. Only one thread may call {@link #update}.
 */
final class FlapDetector {

    /** The period in which outages are counted. */
    static final Duration WINDOW = Duration.ofMinutes(15);

    /** A member is no longer reported after this long without an outage. */
    static final Duration STABLE_PERIOD = Duration.ofMinutes(5);

    private static final int MIN_OUTAGES = 3;

    /** One missed sample is not an outage, because the member may not have discovered a new leader yet. */
    private static final int MIN_MISSED_SAMPLES = 2;

    private record Outage(MemberId member, long endNanos, long term) {}

    private final Map<MemberId, Integer> missedSamples = new HashMap<>();

    /** The members that have not yet reconnected since this node was isolated. */
    private final Set<MemberId> reconnecting = new HashSet<>();

    private final Map<MemberId, String> processStartTimes = new HashMap<>();
    private boolean isolated;
    private boolean localLinkDown;
    private volatile List<Outage> outages = List.of();

    /**
     * Processes one sample.
     *
     * @param statuses the statuses of the members that responded
     * @param startTimeReader returns the start time of each reachable member's process; called after an outage
     * @return whether an outage has ended
     */
    boolean update(
            Set<MemberId> members,
            MemberId local,
            Map<MemberId, MemberStatus> statuses,
            Supplier<Map<MemberId, String>> startTimeReader,
            long nanos) {
        missedSamples.keySet().retainAll(members);
        reconnecting.retainAll(members);
        processStartTimes.keySet().retainAll(members);
        List<MemberId> peers = members.stream().filter(id -> !id.equals(local)).toList();
        if (peers.stream().noneMatch(statuses::containsKey)) {
            updateWhileIsolated(local, peers, statuses);
            return false;
        }
        isolated = false;
        if (members.stream().noneMatch(id -> isConnected(id, statuses))) {
            return false;
        }
        List<Outage> ended = new ArrayList<>();
        for (MemberId id : members) {
            if (isConnected(id, statuses)) {
                if (isInOutage(id)) {
                    ended.add(new Outage(
                            id, nanos, Objects.requireNonNull(statuses.get(id)).raftTerm()));
                }
                missedSamples.remove(id);
                reconnecting.remove(id);
            } else if (!reconnecting.contains(id)) {
                missedSamples.merge(id, 1, Integer::sum);
            }
        }
        if (!ended.isEmpty()) {
            addOutages(ended, startTimeReader.get(), nanos);
        }
        return !ended.isEmpty();
    }

    /**
     * Processes a sample in which no peer responded. The outage is attributed to the local link only if several peers
     * became unreachable at once, because with a single peer either link could be at fault.
     */
    private void updateWhileIsolated(MemberId local, List<MemberId> peers, Map<MemberId, MemberStatus> statuses) {
        if (!isolated) {
            isolated = true;
            localLinkDown = peers.stream()
                            .filter(id -> !reconnecting.contains(id) && !isInOutage(id))
                            .count()
                    > 1;
            peers.forEach(missedSamples::remove);
            reconnecting.addAll(peers);
        }
        if (localLinkDown && !isConnected(local, statuses)) {
            missedSamples.merge(local, 1, Integer::sum);
        }
    }

    private static boolean isConnected(MemberId id, Map<MemberId, MemberStatus> statuses) {
        MemberStatus status = statuses.get(id);
        return status != null && !status.leader().isNone();
    }

    private boolean isInOutage(MemberId id) {
        return missedSamples.getOrDefault(id, 0) >= MIN_MISSED_SAMPLES;
    }

    private void addOutages(List<Outage> ended, Map<MemberId, String> startTimes, long nanos) {
        boolean restarted = startTimes.entrySet().stream()
                .anyMatch(entry ->
                        !entry.getValue().equals(processStartTimes.getOrDefault(entry.getKey(), entry.getValue())));
        processStartTimes.putAll(startTimes);
        // Ignore the outage if the member's start time is unknown, because the member may have been restarted.
        outages = restarted
                ? List.of()
                : Stream.concat(
                                recentOutages(nanos),
                                ended.stream().filter(outage -> startTimes.containsKey(outage.member())))
                        .toList();
    }

    private Stream<Outage> recentOutages(long nanos) {
        return outages.stream().filter(outage -> nanos - outage.endNanos() <= WINDOW.toNanos());
    }

    /** Returns the members that are flapping at the given monotonic time. */
    Map<MemberId, Flapping> flapping(long nanos) {
        Map<MemberId, List<Outage>> outagesByMember = new HashMap<>();
        recentOutages(nanos)
                .forEach(outage -> outagesByMember
                        .computeIfAbsent(outage.member(), id -> new ArrayList<>())
                        .add(outage));
        Map<MemberId, Flapping> flapping = new HashMap<>();
        outagesByMember.forEach((id, history) -> {
            Outage last = history.get(history.size() - 1);
            if (history.size() >= MIN_OUTAGES && nanos - last.endNanos() <= STABLE_PERIOD.toNanos()) {
                flapping.put(
                        id,
                        new Flapping(
                                history.size(), last.term() - history.get(0).term() >= history.size() - 1));
            }
        });
        return Map.copyOf(flapping);
    }
}
