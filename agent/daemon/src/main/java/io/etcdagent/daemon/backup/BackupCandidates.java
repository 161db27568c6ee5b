package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;

/** Says which members a copy may be taken from, and whose turn it is. Performs no I/O. */
final class BackupCandidates {

    /** The number of followers that alternate in creating backups. See {@link #rank}. */
    private static final int ALTERNATING_MEMBERS = 2;

    private BackupCandidates() {}

    /** Returns the sources of a copy on this host. The local member is first if it qualifies, as it needs no network. */
    static ProvenCopy.Choice choose(ClusterView cluster, LostFiles lost) {
        List<Members.Member> serving = candidates(cluster, lost, Optional.empty()).stream()
                .sorted(Comparator.comparing(
                        candidate -> !cluster.isLocal(candidate.member()) || isSuspect(cluster, lost, candidate)))
                .map(candidate -> new Members.Member(
                        candidate.id().hex(), candidate.member().name()))
                .toList();
        return new ProvenCopy.Choice(
                serving,
                cluster.members().map(list -> list.voters().size()).orElse(0),
                cluster.localMember()
                        .map(local -> new Members.Member(local.id().hex(), local.name()))
                        .orElse(Members.Member.LOCAL),
                /* onlyFallback= */ false);
    }

    /** Returns whether the members' data differs, and no majority has the same. */
    static boolean hasNoSoundMajority(ClusterView cluster) {
        return cluster.ownFindings().stream()
                .anyMatch(finding -> finding.symptom() == Symptom.DIVERGED_WITHOUT_MAJORITY);
    }

    /**
     * Returns the position of the local member among the backup candidates, or empty if the member may be missing data.
     * The member that created the last backup is ranked last among members of equal {@linkplain #priority priority}, so
     * that backups are spread across disks.
     *
     * @param lastMemberId the hexadecimal ID of the member that created the last backup
     */
    static OptionalInt rank(ClusterView cluster, LostFiles lost, Optional<String> lastMemberId) {
        return localPosition(cluster, candidates(cluster, lost, lastMemberId).stream());
    }

    /** Returns the rank of the local member among the few that normally alternate, or empty if it is not one of them. */
    static OptionalInt rotationRank(ClusterView cluster, LostFiles lost) {
        List<MemberObservation> candidates = candidates(cluster, lost, Optional.empty());
        return localPosition(
                cluster,
                candidates.stream()
                        .filter(candidate ->
                                priority(cluster, lost, candidate) == priority(cluster, lost, candidates.get(0)))
                        .limit(ALTERNATING_MEMBERS));
    }

    private static List<MemberObservation> candidates(
            ClusterView cluster, LostFiles lost, Optional<String> lastMemberId) {
        String lastId = lastMemberId.orElse(null);
        return cluster.observations().stream()
                .filter(observation -> !observation.member().learner()
                        && cluster.isServing(observation.member())
                        && !cluster.isDiverged(observation.member())
                        && (cluster.dataLoss().claims().containsKey(observation.id())
                                || !cluster.rolledBackMembers().containsKey(observation.id())))
                .sorted(Comparator.comparingInt((MemberObservation observation) -> priority(cluster, lost, observation))
                        .thenComparing(observation -> observation.id().hex().equals(lastId))
                        .thenComparing(MemberObservation::id))
                .toList();
    }

    /**
     * Returns a lower number for a better candidate. Followers precede the leader, which has the highest load. A member
     * with an unconfirmed report of a rollback or of damage is ranked last but not excluded, so that forged reports cannot
     * prevent backups.
     */
    private static int priority(ClusterView cluster, LostFiles lost, MemberObservation candidate) {
        return (isSuspect(cluster, lost, candidate) ? 2 : 0) + (candidate.isLeader() ? 1 : 0);
    }

    private static boolean isSuspect(ClusterView cluster, LostFiles lost, MemberObservation candidate) {
        return cluster.dataLoss().claims().containsKey(candidate.id())
                || lost.damagedDatabases().stream()
                        .anyMatch(finding -> finding.member().equals(candidate.id()));
    }

    private static OptionalInt localPosition(ClusterView cluster, Stream<MemberObservation> candidates) {
        List<MemberId> order = candidates.map(MemberObservation::id).toList();
        int position = cluster.localId().map(order::indexOf).orElse(-1);
        return position < 0 ? OptionalInt.empty() : OptionalInt.of(position);
    }
}
