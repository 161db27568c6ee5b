package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.RollbackDetector.Mark;
import io.etcdagent.daemon.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.datadir.wal.WalCorruption;
import io.etcdagent.datadir.wal.WalCorruption.Kind;
import io.etcdagent.datadir.wal.WalSummary;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * The local member's data on the disk, and the conditions of failures that depend on it.
 *
 * @param walDirectory where etcd looks for its write-ahead log; that may be another disk ({@code --wal-dir})
 * @param segments how many files that log has
 * @param databaseExists whether the backend file, {@code member/snap/db}, exists
 * @param snapshotIndex the index of the newest snapshot, according to its name; empty if there is none
 * @param freeBytes the bytes that are still available to etcd's user; empty if that is unknown
 * @param wal a summary of the log; empty while etcd is running, or if the log could not be read
 * @param walError why the log could not be read, in a sentence; empty if it was read or did not have to be
 * @param databaseCorruption the first damage in the backend file; empty if it is sound or was not checked
 */
record DiskEvidence(
        Path directory,
        DirectoryState state,
        Path walDirectory,
        int segments,
        boolean databaseExists,
        OptionalLong snapshotIndex,
        OptionalLong freeBytes,
        Optional<WalSummary> wal,
        Optional<String> walError,
        Optional<String> databaseCorruption) {

    enum DirectoryState {
        MISSING,
        EMPTY,
        /** This agent may not read the directory. It runs as etcd's own user, so etcd most likely may not either. */
        UNREADABLE,
        NOT_EMPTY
    }

    /** The space that etcd reserves for a segment of its log (server/storage/wal/wal.go, SegmentSizeBytes). */
    private static final long SEGMENT_BYTES = 64_000_000;

    private static ConditionResult evaluate(Evidence evidence, Function<DiskEvidence, ConditionResult> condition) {
        return evidence.disk()
                .map(condition)
                .orElseGet(() -> ConditionResult.unknown("etcd's data directory is not known."));
    }

    /** The contents of the directory, in a sentence. */
    private String describe() {
        return directory
                + switch (state) {
                    case MISSING -> " does not exist.";
                    case EMPTY -> " is empty.";
                    case UNREADABLE -> " cannot be read by this agent, which runs as etcd's user.";
                    case NOT_EMPTY ->
                        " holds " + (databaseExists ? "a" : "no")
                                + " backend file and "
                                + (snapshotIndex.isPresent()
                                        ? "a snapshot at index " + snapshotIndex.getAsLong()
                                        : "no snapshot")
                                + ", and " + walDirectory + " holds " + (segments == 0 ? "no" : segments)
                                + " WAL files.";
                };
    }

    private static ConditionResult testContents(Evidence evidence, Predicate<DiskEvidence> predicate) {
        return evaluate(
                evidence,
                disk -> disk.state == DirectoryState.UNREADABLE
                        ? ConditionResult.unknown(disk.describe())
                        : ConditionResult.of(predicate.test(disk), disk.describe()));
    }

    /**
     * Without a WAL, etcd bootstraps, whatever else is in its data directory. A WAL on another disk does not count if it
     * is all that is left.
     */
    static ConditionResult dataPresent(Evidence evidence) {
        return testContents(evidence, DiskEvidence::hasData);
    }

    private boolean hasData() {
        // A member that is started without its data leaves an empty log behind.
        boolean emptyWal = snapshotIndex.isEmpty()
                && wal.filter(summary -> summary.startable() && summary.lastIndexAtStart() == 0)
                        .isPresent();
        return segments > 0
                && !emptyWal
                && (walDirectory.startsWith(directory) || databaseExists || snapshotIndex.isPresent());
    }

    /** Nothing on the disk contradicts a line that says that the member has no data. */
    static ConditionResult noHistory(Evidence evidence) {
        return testContents(
                evidence,
                disk -> !disk.hasData()
                        || (disk.snapshotIndex.isEmpty()
                                && disk.wal
                                        .filter(summary -> summary.lastIndexAtStart() != 0)
                                        .isEmpty()));
    }

    static ConditionResult directoryMissing(Evidence evidence) {
        return testContents(evidence, disk -> disk.state == DirectoryState.MISSING);
    }

    static ConditionResult databaseCorrupt(Evidence evidence) {
        return ConditionResult.proven(evidence.disk().flatMap(DiskEvidence::databaseCorruption));
    }

    static ConditionResult unreadable(Evidence evidence) {
        return evaluate(evidence, disk -> ConditionResult.of(disk.state == DirectoryState.UNREADABLE, disk.describe()));
    }

    static ConditionResult full(Evidence evidence) {
        return evaluate(
                evidence,
                disk -> disk.freeBytes.isEmpty()
                        ? ConditionResult.unknown("The free space at " + disk.directory + " is not known.")
                        : ConditionResult.of(
                                disk.freeBytes.getAsLong() < SEGMENT_BYTES,
                                disk.directory + " has " + disk.freeBytes.getAsLong() / 1_000_000
                                        + " MB free; a new segment of the log alone takes 64 MB."));
    }

    // --- What the log says ---

    private static ConditionResult proveFromWal(Evidence evidence, Function<WalSummary, Optional<String>> proof) {
        return ConditionResult.proven(evidence.disk().flatMap(DiskEvidence::wal).flatMap(proof));
    }

    static ConditionResult walCorrupt(Evidence evidence) {
        return findWalCorruption(
                evidence,
                "is damaged",
                List.of(Kind.TRUNCATED, Kind.CHECKSUM, Kind.MALFORMED, Kind.CHAIN, Kind.METADATA));
    }

    static ConditionResult walIncomplete(Evidence evidence) {
        return findWalCorruption(evidence, "is incomplete", List.of(Kind.SEGMENT_MISSING, Kind.MISSING_START));
    }

    static ConditionResult walInconsistent(Evidence evidence) {
        return findWalCorruption(evidence, "contradicts itself", List.of(Kind.COMMIT_BEYOND_END));
    }

    /**
     * Considers only damage that keeps etcd from starting. etcd itself repairs the incomplete end that a crash leaves.
     */
    private static ConditionResult findWalCorruption(Evidence evidence, String description, List<Kind> kinds) {
        return proveFromWal(
                evidence,
                summary -> summary.corruptions().stream()
                        .filter(corruption -> corruption.etcdAction() == WalCorruption.EtcdAction.REFUSE
                                && kinds.contains(corruption.kind()))
                        .findFirst()
                        .map(corruption -> "Its log on the disk " + description + ": " + corruption + "."));
    }

    /** The member that the log belongs to; empty if the log is from another cluster. */
    Optional<MemberId> walOwner(ClusterView cluster) {
        return wal.flatMap(WalSummary::identity)
                .filter(owner -> cluster.members()
                        .filter(list -> list.clusterId().equals(new ClusterId(owner.clusterId())))
                        .isPresent())
                .map(owner -> new MemberId(owner.memberId()));
    }

    static ConditionResult memberIdMismatch(Evidence evidence) {
        return ConditionResult.proven(evidence.disk()
                .flatMap(disk -> disk.walOwner(evidence.cluster()))
                .filter(owner -> !evidence.localId().equals(Optional.of(owner)))
                .map(owner -> "The log on the disk belongs to member "
                        + evidence.cluster().label(owner)
                        + ", but this node should run "
                        + evidence.localLabel() + "."));
    }

    /** Judged by the member that answers here, or by the log. */
    static ConditionResult clusterIdMismatch(Evidence evidence) {
        Optional<ClusterMismatch> mismatch = evidence.cluster().clusterMismatch();
        return mismatch.isPresent()
                ? ConditionResult.met(mismatch.get().describe())
                : proveFromWal(
                        evidence,
                        summary -> summary.identity()
                                .map(owner -> new ClusterId(owner.clusterId()))
                                .flatMap(clusterId -> evidence.cluster()
                                        .members()
                                        .filter(list -> !list.clusterId().equals(clusterId))
                                        .map(list -> "The log on the disk belongs to cluster " + clusterId
                                                + ", but the cluster that answers is " + list.clusterId() + ".")));
    }

    /** The data here is another cluster's, and the recorded cluster goes on without this member. */
    static ConditionResult stray(Evidence evidence) {
        return evidence.quorumWithoutMember().met() ? clusterIdMismatch(evidence) : evidence.quorumWithoutMember();
    }

    /** Judged by what the agents saw of the member earlier, or by its log, if that ends before its certain mark. */
    static ConditionResult rolledBack(Evidence evidence) {
        Optional<String> rollback = evidence.localId()
                .flatMap(id ->
                        Optional.ofNullable(evidence.cluster().rolledBack().get(id)));
        return rollback.isPresent()
                ? ConditionResult.met(rollback.get() + ".")
                : proveFromWal(
                        evidence,
                        summary -> summary.identity()
                                .map(owner -> new MemberId(owner.memberId()))
                                .filter(owner -> evidence.localId().equals(Optional.of(owner)))
                                .flatMap(owner -> Optional.ofNullable(
                                        evidence.highWaterMarks().get(owner)))
                                .filter(mark -> endsBefore(summary, mark))
                                .map(mark -> describeEnd(summary) + ", but had entry " + formatUnsigned(mark.index())
                                        + " and term " + formatUnsigned(mark.term()) + " at " + mark.observedAt()
                                        + "."));
    }

    /** Only for a log that etcd would accept as it is. The end of a damaged log is not its real end. */
    private static boolean endsBefore(WalSummary summary, Mark mark) {
        return summary.startable()
                && new Mark(summary.lastTermAtStart(), summary.lastIndexAtStart(), "").isMissingEntriesOf(mark);
    }

    /**
     * Where the log ends, and which member it belongs to. What the other members have shows what that end means: a
     * member that is down is usually behind.
     */
    static Optional<String> describeWal(Evidence evidence) {
        return evidence.disk()
                .flatMap(DiskEvidence::wal)
                .flatMap(summary -> summary.identity().map(owner -> {
                    long commit = summary.hardState()
                            .map(WalSummary.HardState::commit)
                            .orElse(0L);
                    String peerCommit = evidence.cluster().observations().stream()
                            .filter(observation -> !evidence.isLocal(observation.member())
                                    && observation.status().isPresent())
                            .max(Comparator.comparingLong(DiskEvidence::commitIndex))
                            .map(observation -> "; " + observation.member().label() + " has "
                                    + formatUnsigned(commitIndex(observation))
                                    + (Long.compareUnsigned(commitIndex(observation), commit) < 0
                                            ? ", which is less, so the others may have been rolled back, not this one"
                                            : ""))
                            .orElse("");
                    return describeEnd(summary) + ", and knows that entry " + formatUnsigned(commit) + " is committed"
                            + peerCommit
                            + ". It belongs to member " + new MemberId(owner.memberId()) + " of cluster "
                            + new ClusterId(owner.clusterId()) + ".";
                }));
    }

    /** Whether the local log has committed entries beyond those of all other members of its cluster, which has a quorum. */
    static boolean isAheadOfCluster(Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        WalSummary summary = evidence.disk().flatMap(DiskEvidence::wal).orElse(null);
        if (summary == null || cluster.servingVoters().stream().allMatch(evidence::isLocal)) {
            return false;
        }
        boolean sameCluster = summary.identity()
                .map(owner -> new ClusterId(owner.clusterId()))
                .equals(cluster.members().map(MemberList::clusterId));
        long commit = summary.hardState().map(WalSummary.HardState::commit).orElse(0L);
        return sameCluster && Long.compareUnsigned(cluster.maxCommitIndex(), commit) < 0;
    }

    private static String describeEnd(WalSummary summary) {
        return "Its log on the disk ends with entry " + formatUnsigned(summary.lastIndexAtStart()) + " of term "
                + formatUnsigned(summary.lastTermAtStart());
    }

    private static long commitIndex(MemberObservation observation) {
        return observation.status().map(MemberStatus::raftIndex).orElse(0L);
    }

    private static String formatUnsigned(long value) {
        return Long.toUnsignedString(value);
    }
}
