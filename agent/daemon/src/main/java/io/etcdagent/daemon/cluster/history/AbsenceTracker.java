package io.etcdagent.daemon.cluster.history;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * Finds the remote members that have been unreachable for so long that their host may be permanently lost. An absence
 * is measured only while this node can reach a quorum, and is reset when the agent restarts. Not thread-safe.
 */
final class AbsenceTracker {

    /** How long a member must be gone to count as absent: longer than a large server needs to reboot. */
    static final Duration MIN_ABSENCE = Duration.ofMinutes(15);

    /** How long a planned reboot may keep a host silent. It may install firmware or check file systems. */
    static final Duration MAX_PLANNED_ABSENCE = Duration.ofHours(1);

    private Map<MemberId, Long> absentSinceNanos = Map.of();

    /** Processes a health check, and returns the absent members with the duration of their absence. */
    Map<MemberId, Duration> update(ClusterView view, CachedDisruption.State record) {
        boolean hasQuorum = !view.servingVoters().isEmpty();
        Map<MemberId, Long> updated = new HashMap<>();
        Map<MemberId, Duration> absent = new HashMap<>();
        for (MemberObservation observation : view.observations()) {
            Member member = observation.member();
            if (hasQuorum && member.isStarted() && !view.isLocal(member) && observation.liveness() != Liveness.ALIVE) {
                long since = absentSinceNanos.getOrDefault(member.id(), view.observedAtNanos());
                updated.put(member.id(), since);
                Duration absence = Duration.ofNanos(view.observedAtNanos() - since);
                if (absence.compareTo(MIN_ABSENCE) >= 0 && !mayBeInMaintenance(observation, absence, record)) {
                    absent.put(member.id(), absence);
                }
            }
        }
        absentSinceNanos = updated;
        return Map.copyOf(absent);
    }

    /**
     * Returns whether the member may be down for maintenance. A maintenance stop remains in effect until an operator
     * starts the member. Any other disruption record is considered stale after {@link #MAX_PLANNED_ABSENCE}, unless the
     * host refuses connections, which means that the host is up and its agent may still start the member.
     */
    private static boolean mayBeInMaintenance(
            MemberObservation observation, Duration absence, CachedDisruption.State record) {
        if (!(record instanceof CachedDisruption.State.Present present)) {
            return !(record instanceof CachedDisruption.State.Absent);
        }
        Disruption disruption = present.stored().disruption();
        return disruption.memberId().equals(observation.id().hex())
                && (disruption.isKeepingMemberDown()
                        || observation.liveness() == Liveness.DEAD
                        || absence.compareTo(MAX_PLANNED_ABSENCE) < 0);
    }
}
