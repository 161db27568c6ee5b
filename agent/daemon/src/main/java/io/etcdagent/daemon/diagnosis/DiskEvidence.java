package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.RollbackDetector.Mark;
import io.etcdagent.daemon.diagnosis.Evidence.Outcome;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.datadir.wal.WalDamage;
import io.etcdagent.datadir.wal.WalDamage.Kind;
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
 * @param backend whether the backend file, {@code member/snap/db}, exists
 * @param snapshotIndex the index of the newest snapshot, according to its name; empty if there is none
 * @param freeBytes the bytes that are still available to etcd's user; empty if that is unknown
 * @param wal a summary of the log; empty while etcd is running, or if the log could not be read
 * @param walTrouble why the log could not be read, in a sentence; empty if it was read or did not have to be
 * @param backendDamage the first damage in the backend file; empty if it is sound or was not checked
 */
record DiskEvidence(
        Path directory,
        State state,
        Path walDirectory,
        int segments,
        boolean backend,
        OptionalLong snapshotIndex,
        OptionalLong freeBytes,
        Optional<WalSummary> wal,
        Optional<String> walTrouble,
        Optional<String> backendDamage) {

    enum State {
        MISSING,
        EMPTY,
        /** This agent may not read the directory. It runs as etcd's own user, so etcd most likely may not either. */
        UNREADABLE,
        HOLDS_FILES
    }

    /** The space that etcd reserves for a segment of its log (server/storage/wal/wal.go, SegmentSizeBytes). */
    private static final long SEGMENT_BYTES = 64_000_000;

    private static Outcome look(Evidence evidence, Function<DiskEvidence, Outcome> condition) {
        return evidence.disk().map(condition).orElseGet(() -> Outcome.unknown("etcd's data directory is not known."));
    }

    /** The contents of the directory, in a sentence. */
    private String words() {
        return directory
                + switch (state) {
                    case MISSING -> " does not exist.";
                    case EMPTY -> " is empty.";
                    case UNREADABLE -> " cannot be read by this agent, which runs as etcd's user.";
                    case HOLDS_FILES ->
                        " holds " + (backend ? "a" : "no")
                                + " backend file and "
                                + (snapshotIndex.isPresent()
                                        ? "a snapshot at index " + snapshotIndex.getAsLong()
                                        : "no snapshot")
                                + ", and " + walDirectory + " holds " + (segments == 0 ? "no" : segments)
                                + " WAL files.";
                };
    }

    private static Outcome holds(Evidence evidence, Predicate<DiskEvidence> files) {
        return look(
                evidence,
                disk -> disk.state == State.UNREADABLE
                        ? Outcome.unknown(disk.words())
                        : Outcome.of(files.test(disk), disk.words()));
    }

    /**
     * Without a WAL, etcd bootstraps, whatever else is in its data directory. A WAL on another disk does not count if it
     * is all that is left.
     */
    static Outcome dataPresent(Evidence evidence) {
        return holds(evidence, DiskEvidence::hasData);
    }

    private boolean hasData() {
        // A member that is started without its data leaves an empty log behind.
        boolean emptyLog = snapshotIndex.isEmpty()
                && wal.filter(log -> log.possible() && log.startsUpTo() == 0).isPresent();
        return segments > 0
                && !emptyLog
                && (walDirectory.startsWith(directory) || backend || snapshotIndex.isPresent());
    }

    /** Nothing on the disk contradicts a line that says that the member has no data. */
    static Outcome noHistory(Evidence evidence) {
        return holds(
                evidence,
                disk -> !disk.hasData()
                        || (disk.snapshotIndex.isEmpty()
                                && disk.wal.filter(log -> log.startsUpTo() != 0).isEmpty()));
    }

    static Outcome directoryMissing(Evidence evidence) {
        return holds(evidence, disk -> disk.state == State.MISSING);
    }

    static Outcome backendDamaged(Evidence evidence) {
        return Outcome.proof(evidence.disk().flatMap(DiskEvidence::backendDamage));
    }

    static Outcome unreadable(Evidence evidence) {
        return look(evidence, disk -> Outcome.of(disk.state == State.UNREADABLE, disk.words()));
    }

    static Outcome full(Evidence evidence) {
        return look(
                evidence,
                disk -> disk.freeBytes.isEmpty()
                        ? Outcome.unknown("The free space at " + disk.directory + " is not known.")
                        : Outcome.of(
                                disk.freeBytes.getAsLong() < SEGMENT_BYTES,
                                disk.directory + " has " + disk.freeBytes.getAsLong() / 1_000_000
                                        + " MB free; a new segment of the log alone takes 64 MB."));
    }

    // --- What the log says ---

    private static Outcome wal(Evidence evidence, Function<WalSummary, Optional<String>> proof) {
        return Outcome.proof(evidence.disk().flatMap(DiskEvidence::wal).flatMap(proof));
    }

    static Outcome walDamaged(Evidence evidence) {
        return flawed(
                evidence,
                "is damaged",
                List.of(Kind.CUT_OFF, Kind.CHECKSUM, Kind.MALFORMED, Kind.CHAIN, Kind.METADATA));
    }

    static Outcome walIncomplete(Evidence evidence) {
        return flawed(evidence, "is incomplete", List.of(Kind.SEGMENT_MISSING, Kind.NO_START));
    }

    static Outcome walContradictory(Evidence evidence) {
        return flawed(evidence, "contradicts itself", List.of(Kind.COMMIT_BEYOND_END));
    }

    /**
     * Considers only damage that keeps etcd from starting. etcd itself repairs the incomplete end that a crash leaves.
     */
    private static Outcome flawed(Evidence evidence, String words, List<Kind> kinds) {
        return wal(
                evidence,
                log -> log.damage().stream()
                        .filter(flaw -> flaw.etcd() == WalDamage.Etcd.REFUSES && kinds.contains(flaw.kind()))
                        .findFirst()
                        .map(flaw -> "Its log on the disk " + words + ": " + flaw + "."));
    }

    /** The member that the log belongs to; empty if the log is from another cluster. */
    Optional<MemberId> walOwner(ClusterView cluster) {
        return wal.flatMap(WalSummary::identity)
                .filter(owner -> cluster.members()
                        .filter(list -> list.clusterId().equals(new ClusterId(owner.clusterId())))
                        .isPresent())
                .map(owner -> new MemberId(owner.memberId()));
    }

    static Outcome walOfAnotherMember(Evidence evidence) {
        return Outcome.proof(evidence.disk()
                .flatMap(disk -> disk.walOwner(evidence.cluster()))
                .filter(owner -> !evidence.localId().equals(Optional.of(owner)))
                .map(owner -> "The log on the disk belongs to member "
                        + evidence.cluster().label(owner)
                        + ", but this node should run "
                        + evidence.local() + "."));
    }

    /** Judged by the member that answers here, or by the log. */
    static Outcome ofAnotherCluster(Evidence evidence) {
        Optional<ClusterMismatch> answering = evidence.cluster().clusterMismatch();
        return answering.isPresent()
                ? Outcome.holds(answering.get().describe())
                : wal(
                        evidence,
                        log -> log.identity()
                                .map(owner -> new ClusterId(owner.clusterId()))
                                .flatMap(own -> evidence.cluster()
                                        .members()
                                        .filter(list -> !list.clusterId().equals(own))
                                        .map(list -> "The log on the disk belongs to cluster " + own
                                                + ", but the cluster that answers is " + list.clusterId() + ".")));
    }

    /** The data here is another cluster's, and the recorded cluster goes on without this member. */
    static Outcome stray(Evidence evidence) {
        return evidence.quorumWithoutMember().holds() ? ofAnotherCluster(evidence) : evidence.quorumWithoutMember();
    }

    /** Judged by what the agents saw of the member earlier, or by its log, if that ends before its certain mark. */
    static Outcome rolledBack(Evidence evidence) {
        Optional<String> seen = evidence.localId()
                .flatMap(id ->
                        Optional.ofNullable(evidence.cluster().rolledBack().get(id)));
        return seen.isPresent()
                ? Outcome.holds(seen.get() + ".")
                : wal(
                        evidence,
                        log -> log.identity()
                                .map(owner -> new MemberId(owner.memberId()))
                                .filter(owner -> evidence.localId().equals(Optional.of(owner)))
                                .flatMap(owner ->
                                        Optional.ofNullable(evidence.highWater().get(owner)))
                                .filter(mark -> endsBefore(log, mark))
                                .map(mark -> endOf(log) + ", but had entry " + number(mark.index()) + " and term "
                                        + number(mark.term()) + " at " + mark.observedAt() + "."));
    }

    /** Only for a log that etcd would accept as it is. The end of a damaged log is not its real end. */
    private static boolean endsBefore(WalSummary log, Mark mark) {
        return log.possible() && new Mark(log.startsUpToTerm(), log.startsUpTo(), "").isMissingEntriesOf(mark);
    }

    /**
     * Where the log ends, and which member it belongs to. What the other members have shows what that end means: a
     * member that is down is usually behind.
     */
    static Optional<String> walWords(Evidence evidence) {
        return evidence.disk()
                .flatMap(DiskEvidence::wal)
                .flatMap(log -> log.identity().map(owner -> {
                    long commit =
                            log.hardState().map(WalSummary.HardState::commit).orElse(0L);
                    String others = evidence.cluster().observations().stream()
                            .filter(seen -> !evidence.isLocal(seen.member())
                                    && seen.status().isPresent())
                            .max(Comparator.comparingLong(DiskEvidence::committed))
                            .map(seen -> "; " + seen.member().label() + " has " + number(committed(seen))
                                    + (Long.compareUnsigned(committed(seen), commit) < 0
                                            ? ", which is less, so the others may have been rolled back, not this one"
                                            : ""))
                            .orElse("");
                    return endOf(log) + ", and knows that entry " + number(commit) + " is committed" + others
                            + ". It belongs to member " + new MemberId(owner.memberId()) + " of cluster "
                            + new ClusterId(owner.clusterId()) + ".";
                }));
    }

    /** Whether the local log has committed entries beyond those of all other members of its cluster, which has a quorum. */
    static boolean isAheadOfCluster(Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        WalSummary log = evidence.disk().flatMap(DiskEvidence::wal).orElse(null);
        if (log == null || cluster.servingVoters().stream().allMatch(evidence::isLocal)) {
            return false;
        }
        boolean sameCluster = log.identity()
                .map(owner -> new ClusterId(owner.clusterId()))
                .equals(cluster.members().map(MemberList::clusterId));
        long commit = log.hardState().map(WalSummary.HardState::commit).orElse(0L);
        return sameCluster && Long.compareUnsigned(cluster.maxCommitIndex(), commit) < 0;
    }

    private static String endOf(WalSummary log) {
        return "Its log on the disk ends with entry " + number(log.startsUpTo()) + " of term "
                + number(log.startsUpToTerm());
    }

    private static long committed(MemberObservation seen) {
        return seen.status().map(MemberStatus::raftIndex).orElse(0L);
    }

    private static String number(long unsigned) {
        return Long.toUnsignedString(unsigned);
    }
}
