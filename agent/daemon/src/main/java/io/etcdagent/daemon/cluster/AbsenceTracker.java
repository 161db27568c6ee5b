package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Finds the remote members that have shown no sign of life for so long that their host may be permanently gone. The
 * time counts only while this node reaches a quorum, and restarts with the agent. Not thread-safe.
 */
final class AbsenceTracker {

    /** Longer than the reboot of a large server. */
    static final Duration MIN_ABSENCE = Duration.ofMinutes(15);

    private Map<MemberId, Long> absentSinceNanos = Map.of();

    /**
     * Processes a health check, and returns the absent members with the duration of their absence.
     *
     * @param isInMaintenance tests whether a member is expected to be down
     */
    Map<MemberId, Duration> update(ClusterView view, Predicate<Member> isInMaintenance) {
        boolean hasQuorum = !view.servingVoters().isEmpty();
        Map<MemberId, Long> updated = new HashMap<>();
        Map<MemberId, Duration> absent = new HashMap<>();
        for (MemberObservation observation : view.observations()) {
            Member member = observation.member();
            if (hasQuorum && member.isStarted() && !view.isLocal(member) && observation.liveness() != Liveness.ALIVE) {
                long since = absentSinceNanos.getOrDefault(member.id(), view.observedAtNanos());
                updated.put(member.id(), since);
                Duration absence = Duration.ofNanos(view.observedAtNanos() - since);
                if (absence.compareTo(MIN_ABSENCE) >= 0 && !isInMaintenance.test(member)) {
                    absent.put(member.id(), absence);
                }
            }
        }
        absentSinceNanos = updated;
        return Map.copyOf(absent);
    }
}
