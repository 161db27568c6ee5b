package io.etcdagent.ctl.restore;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * What remains to be done to rebuild a cluster on several hosts. It is derived from their state alone, so a repeated
 * command continues where the last one has ended.
 *
 * @param candidates the hosts that respond, in the order of the list
 * @param absent why each of the other listed hosts was not examined
 * @param source the first member of the new cluster; empty only if there is an obstacle
 * @param rebuilt whether that cluster exists already
 * @param others the hosts that have yet to join it
 * @param loss the names that the operator must give: the members whose data is given up, and the hosts that are lost
 * @param obstacles the reasons why the plan must not be carried out
 */
public record RebuildPlan(
        List<Candidate> candidates,
        List<Obstacle> absent,
        Optional<Candidate> source,
        boolean rebuilt,
        List<Candidate> others,
        List<String> loss,
        List<Obstacle> obstacles) {

    RebuildPlan withObstacles(List<Obstacle> more) {
        return new RebuildPlan(
                candidates,
                absent,
                source,
                rebuilt,
                others,
                loss,
                Stream.concat(obstacles.stream(), more.stream()).toList());
    }

    /** Returns whether a cluster is serving clients, which it stops doing for the rebuild. */
    public boolean isServing() {
        return candidates.stream().anyMatch(Candidate::hasQuorum);
    }

    /** Returns the highest revision that any member's data has reached, counting each write in its WAL as one. */
    public long presentRevision() {
        return candidates.stream()
                .mapToLong(candidate ->
                        candidate.details().memberRevision() + candidate.data().unappliedWrites())
                .max()
                .orElse(0);
    }

    /** Returns the host with the latest backup, if that is newer than the source. */
    public Optional<Candidate> findNewerBackup() {
        long revision = source.map(candidate -> candidate.data().revision()).orElse(0L);
        return candidates.stream()
                .filter(candidate -> candidate.details().latestBackupRevision() > revision)
                .max(Comparator.comparing(candidate -> candidate.details().latestBackupRevision()));
    }
}
