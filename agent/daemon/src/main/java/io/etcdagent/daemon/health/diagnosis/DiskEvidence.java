package io.etcdagent.daemon.health.diagnosis;

import static java.lang.Long.toUnsignedString;

import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Claim;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Marks;
import io.etcdagent.daemon.cluster.view.Rollback;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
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
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The state of the local member's data on disk, and the conditions that depend on it.
 *
 * @param walDirectory the WAL directory, which may be on another disk ({@code --wal-dir})
 * @param segments the number of WAL segments
 * @param snapshotIndex the index in the file name of the latest snapshot; empty if there is no snapshot
 * @param space the space on the file system of the data directory
 * @param wal a summary of the WAL; empty while etcd is running or if the WAL is unreadable
 * @param walError the reason why the WAL could not be read
 * @param databaseIndex the database's consistent index; empty unless etcd is down and has a snapshot
 * @param databaseCorruption the first corruption in the database file; empty if it is intact or was not checked
 * @param removed whether the database file records the removal of its own member; read only while etcd is down
 * @param corruptAlarm whether the database file records an active CORRUPT alarm; read only while etcd is down
 * @param blank whether the files are missing, or provably end before the first election
 * @param wrongOwner which file etcd's user cannot write because it is another user's, as a sentence without its period
 */
record DiskEvidence(
        Path directory,
        DirectoryState state,
        Path walDirectory,
        int segments,
        boolean databaseExists,
        OptionalLong snapshotIndex,
        DiskSpace space,
        Optional<WalSummary> wal,
        Optional<String> walError,
        OptionalLong databaseIndex,
        Optional<String> databaseCorruption,
        LocalData data,
        boolean removed,
        boolean corruptAlarm,
        boolean blank,
        Optional<String> wrongOwner) {

    enum DirectoryState {
        MISSING,
        EMPTY,
        /** The agent cannot read the directory. It runs as etcd's user, so etcd most likely cannot either. */
        UNREADABLE,
        NOT_EMPTY
    }

    /** The space that etcd preallocates for a WAL segment (SegmentSizeBytes in server/storage/wal/wal.go). */
    private static final long SEGMENT_BYTES = 64_000_000;

    /** Matches the two indexes in Raft's panic about lost entries (commitTo in etcd-io/raft). */
    private static final Pattern LOST_ENTRIES =
            Pattern.compile("tocommit\\((\\d{1,18})\\).{1,20}lastIndex\\((\\d{1,18})\\)");

    private static ConditionResult evaluate(Evidence evidence, Function<DiskEvidence, ConditionResult> condition) {
        return evidence.disk()
                .map(condition)
                .orElseGet(() -> ConditionResult.unknown("Cannot determine etcd's data directory."));
    }

    private String describe() {
        return directory
                + switch (state) {
                    case MISSING -> " does not exist.";
                    case EMPTY -> " is empty.";
                    case UNREADABLE -> " is not readable by etcd's user.";
                    case NOT_EMPTY ->
                        " contains " + (databaseExists ? "a" : "no") + " database file and "
                                + (snapshotIndex.isPresent()
                                        ? "a snapshot at index " + snapshotIndex.getAsLong()
                                        : "no snapshot")
                                + ". " + walDirectory + " contains " + (segments == 0 ? "no" : segments)
                                + " WAL files.";
                };
    }

    private static ConditionResult evaluateContents(Evidence evidence, Predicate<DiskEvidence> predicate) {
        return evaluate(
                evidence,
                disk -> disk.state == DirectoryState.UNREADABLE
                        ? ConditionResult.unknown(disk.describe())
                        : ConditionResult.of(predicate.test(disk), disk.describe()));
    }

    /** Met if the member has data. A WAL on a separate disk does not count if the data directory is empty. */
    static ConditionResult dataPresent(Evidence evidence) {
        return evaluateContents(evidence, DiskEvidence::hasData);
    }

    private boolean hasData() {
        return !data.isAbsent() && (walDirectory.startsWith(directory) || databaseExists || snapshotIndex.isPresent());
    }

    private boolean hasWalEntries() {
        return wal.isPresent() && wal.get().lastReplayedIndex() != 0;
    }

    /** Met if the disk confirms a log line that reports missing data. */
    static ConditionResult noRaftHistory(Evidence evidence) {
        ConditionResult result = evaluateContents(
                evidence, disk -> !disk.hasData() || (disk.snapshotIndex.isEmpty() && !disk.hasWalEntries()));
        return result.isMet() && dataPresent(evidence).isMet() ? checkWal(evidence, summary -> result) : result;
    }

    private static ConditionResult checkWal(Evidence evidence, Function<WalSummary, ConditionResult> condition) {
        return evidence.disk()
                .flatMap(DiskEvidence::wal)
                .map(condition)
                .orElseGet(
                        () -> ConditionResult.unknown("The WAL was not read. It can be read only while etcd is down."));
    }

    /** Met if the WAL ends at exactly the index reported in etcd's panic. */
    static ConditionResult walEndsAtLoggedIndex(Evidence evidence) {
        // A client can predict the WAL's last index and forge this line, so the line must be consistent with the unit's
        // exit status.
        Matcher panic = LOST_ENTRIES.matcher(
                ExitEvidence.lastExitLine(evidence).map(LogLine::message).orElse(""));
        if (!panic.find()) {
            return ConditionResult.unknown("etcd did not exit with that error.");
        }
        long commitIndex = Long.parseLong(panic.group(1));
        long lastIndex = Long.parseLong(panic.group(2));
        return checkWal(evidence, summary -> {
            String message = describeEnd(summary) + ", and the leader expected index " + commitIndex + ".";
            // A leader sends a member only a commit index that the member has acknowledged.
            MemberId member = evidence.localId().orElse(MemberId.NONE);
            Mark end = new Mark(summary.lastReplayedTerm(), summary.lastReplayedIndex(), "");
            if (!Rollback.judge(member, Optional.of(end), Marks.of(member, new Mark(0, commitIndex, "")))
                    .isBehind()) {
                return ConditionResult.unmet(message);
            }
            return summary.lastReplayedIndex() == lastIndex
                    ? ConditionResult.met(message)
                    : ConditionResult.unknown(message);
        });
    }

    /** Met if etcd cannot start from the WAL. Never unmet, because etcd may reject a WAL that the agent accepts. */
    static ConditionResult walUnusable(Evidence evidence) {
        return checkWal(
                evidence,
                summary -> summary.startable()
                        ? ConditionResult.unknown("The agent found no corruption in the WAL.")
                        : ConditionResult.met("etcd cannot start from this WAL."));
    }

    static ConditionResult databaseBehindSnapshot(Evidence evidence) {
        return ConditionResult.metIfPresent(evidence.disk()
                .filter(disk ->
                        disk.databaseIndex.isPresent() && disk.databaseIndex.getAsLong() < disk.snapshotIndex.orElse(0))
                .map(disk -> "The database file has applied index " + disk.databaseIndex.getAsLong() + "."));
    }

    static ConditionResult directoryMissing(Evidence evidence) {
        return evaluateContents(evidence, disk -> disk.state == DirectoryState.MISSING);
    }

    static ConditionResult databaseCorrupt(Evidence evidence) {
        return ConditionResult.metIfPresent(evidence.disk().flatMap(DiskEvidence::databaseCorruption));
    }

    /** Met if the cluster's CORRUPT alarm was disarmed while this member was down. */
    static ConditionResult stoppedDuringCorruptAlarm(Evidence evidence) {
        return ConditionResult.of(
                evidence.disk().filter(DiskEvidence::corruptAlarm).isPresent()
                        && evidence.quorumWithoutMember().isMet()
                        && !Evidence.alarmActive(Alarm.Type.CORRUPT)
                                .evaluate(evidence)
                                .isMet(),
                "Its database file records a CORRUPT alarm, which the other members do not report.");
    }

    static ConditionResult directoryUnreadable(Evidence evidence) {
        return evaluate(evidence, disk -> ConditionResult.of(disk.state == DirectoryState.UNREADABLE, disk.describe()));
    }

    static ConditionResult diskFull(Evidence evidence) {
        return evaluate(
                evidence,
                disk -> disk.space.failure().isPresent()
                        ? ConditionResult.unknown("Cannot determine the free space at " + disk.directory + ".")
                        : ConditionResult.of(
                                disk.space.free() < SEGMENT_BYTES,
                                disk.directory + " has " + disk.space.free() / 1_000_000
                                        + " MB free; a new WAL segment needs 64 MB."));
    }

    static ConditionResult walCorrupt(Evidence evidence) {
        return findWalCorruption(
                evidence, "corrupt", List.of(Kind.TRUNCATED, Kind.CHECKSUM, Kind.MALFORMED, Kind.CHAIN, Kind.METADATA));
    }

    static ConditionResult walIncomplete(Evidence evidence) {
        return findWalCorruption(evidence, "incomplete", List.of(Kind.SEGMENT_MISSING, Kind.MISSING_START));
    }

    static ConditionResult walInconsistent(Evidence evidence) {
        return findWalCorruption(evidence, "inconsistent", List.of(Kind.COMMIT_BEYOND_END));
    }

    /** Met if the WAL has corruption of these kinds that prevents a start. etcd itself repairs a torn last write. */
    private static ConditionResult findWalCorruption(Evidence evidence, String description, List<Kind> kinds) {
        return ConditionResult.metIfPresent(evidence.disk().flatMap(DiskEvidence::wal).stream()
                .flatMap(summary -> summary.corruptions().stream())
                .filter(corruption ->
                        corruption.etcdAction() == WalCorruption.EtcdAction.REFUSE && kinds.contains(corruption.kind()))
                .findFirst()
                .map(corruption -> "The WAL is " + description + ": " + corruption + "."));
    }

    /** Returns the member that owns the WAL, or empty if the WAL belongs to another cluster. */
    Optional<MemberId> walOwner(ClusterView cluster) {
        return cluster.members().isEmpty() || data.isForeignTo(cluster) ? Optional.empty() : data.member();
    }

    static ConditionResult memberIdMismatch(Evidence evidence) {
        return ConditionResult.metIfPresent(evidence.disk()
                .flatMap(disk -> disk.walOwner(evidence.cluster()))
                .filter(owner -> !evidence.isLocal(owner))
                // A new member that has not responded yet is known only by its peer URL.
                .filter(owner -> evidence.cluster()
                        .find(owner)
                        .filter(evidence::hasLocalPeerUrl)
                        .isEmpty())
                .map(owner -> "The WAL belongs to member "
                        + evidence.cluster().label(owner)
                        + ", but this node should run "
                        + evidence.localLabel() + "."));
    }

    /** Checks the cluster ID of the member at the local endpoint, falling back to the cluster ID in the WAL. */
    static ConditionResult clusterIdMismatch(Evidence evidence) {
        Optional<ClusterMismatch> mismatch = evidence.cluster().clusterMismatch();
        return mismatch.isPresent()
                ? ConditionResult.met(mismatch.get().describe())
                : ConditionResult.metIfPresent(evidence.disk()
                        .map(DiskEvidence::data)
                        .filter(data -> data.isForeignTo(evidence.cluster()))
                        .map(data -> "The WAL belongs to cluster "
                                + data.cluster().orElseThrow() + ", but the responding members belong to cluster "
                                + evidence.cluster().clusterId().orElseThrow() + "."));
    }

    /** Met if the local data belongs to another cluster while the recorded cluster has a quorum without this member. */
    static ConditionResult dataFromOtherCluster(Evidence evidence) {
        return evidence.quorumWithoutMember().isMet() ? clusterIdMismatch(evidence) : evidence.quorumWithoutMember();
    }

    /** Met if the agents have detected a rollback, or if the WAL ends before one of the member's marks. */
    static ConditionResult rolledBack(Evidence evidence) {
        String caveat = rollbackClaim(evidence)
                .map(claim ->
                        " This is unverified: any client that can write " + claim.key() + " could have forged it.")
                .orElse("");
        return ConditionResult.metIfPresent(describeRollback(evidence).map(message -> message + caveat));
    }

    private static Optional<String> describeRollback(Evidence evidence) {
        Optional<String> reported = evidence.localId().map(evidence.cluster().rolledBackMembers()::get);
        if (reported.isPresent()) {
            return Optional.of(reported.get() + ".");
        }
        Rollback rollback = judgeWal(evidence);
        if (rollback.isBehind()) {
            Mark mark = rollback.expected();
            return evidence.disk()
                    .flatMap(DiskEvidence::wal)
                    .map(summary -> describeEnd(summary) + ", but had reached index " + toUnsignedString(mark.index())
                            + " (term " + toUnsignedString(mark.term()) + ") at " + mark.observedAt() + ".");
        }
        // A health check does not read the WAL, and only the preflight remembers where a wrapper keeps it.
        return evidence.context().preflight().findings().stream()
                .filter(finding -> finding.kind() == PreflightFinding.Kind.MEMBER_ROLLED_BACK
                        && !evidence.notServing().isUnmet())
                .map(PreflightFinding::message)
                .findFirst();
    }

    private static Rollback judgeWal(Evidence evidence) {
        Optional<WalSummary> wal = evidence.disk().flatMap(DiskEvidence::wal);
        return wal.flatMap(WalSummary::identity)
                .map(owner -> new MemberId(owner.memberId()))
                .filter(evidence::isLocal)
                .map(member -> Rollback.judge(
                        member, wal.flatMap(Mark::endOf), evidence.cluster().marks()))
                .orElse(Rollback.UNKNOWN);
    }

    /** Returns the claim that the local member was rolled back, unless the agent has evidence of its own. */
    private static Optional<Claim> rollbackClaim(Evidence evidence) {
        Rollback rollback = judgeWal(evidence);
        DataLoss loss = evidence.cluster().dataLoss();
        Optional<MemberId> reportedId = evidence.localId().filter(loss.members()::containsKey);
        return reportedId.isPresent() && rollback.verdict() != Rollback.Verdict.PROVEN
                ? reportedId.map(loss.claims()::get)
                : rollback.claim();
    }

    /**
     * Returns the rollback claim if its term or index is ahead of the serving cluster. An agent publishes only
     * committed positions, so such a record was forged, or was restored from a backup.
     */
    static Optional<Claim> implausibleRollbackClaim(Evidence evidence) {
        ClusterView cluster = evidence.cluster();
        if (cluster.servingVoters().isEmpty() || walEndsAtLoggedIndex(evidence).isMet()) {
            return Optional.empty();
        }
        long maxTerm =
                cluster.statuses().mapToLong(MemberStatus::raftTerm).max().orElse(0);
        Mark position = new Mark(maxTerm, cluster.maxCommitIndex(), "");
        return rollbackClaim(evidence).filter(claim -> position.isMissingEntriesOf(claim.mark()));
    }

    /** Describes the WAL's last index and owner, and compares its commit index with the highest among the peers. */
    static Optional<String> describeWal(Evidence evidence) {
        WalSummary summary = evidence.disk().flatMap(DiskEvidence::wal).orElse(null);
        if (summary == null) {
            return Optional.empty();
        }
        long commit = commitIndex(summary);
        return summary.identity()
                .map(owner -> describeEnd(summary) + " with commit index " + toUnsignedString(commit)
                        + ". It belongs to member " + new MemberId(owner.memberId()) + " of cluster "
                        + new ClusterId(owner.clusterId()) + "."
                        + compareWithPeers(evidence, commit)
                                .map(sentence -> " " + sentence)
                                .orElse(""));
    }

    private static Optional<String> compareWithPeers(Evidence evidence, long localCommit) {
        return evidence.cluster().observations().stream()
                .filter(peer -> !evidence.isLocal(peer.id()) && peer.status().isPresent())
                .max(Comparator.comparingLong(DiskEvidence::commitIndex))
                .map(peer -> peer.member().label() + " has commit index " + toUnsignedString(commitIndex(peer))
                        + (Long.compareUnsigned(commitIndex(peer), localCommit) < 0
                                ? ", which is lower, so the other members may have been rolled back instead."
                                : "."));
    }

    private static String describeEnd(WalSummary summary) {
        return "The WAL ends at index " + toUnsignedString(summary.lastReplayedIndex()) + " (term "
                + toUnsignedString(summary.lastReplayedTerm()) + ")";
    }

    private static long commitIndex(WalSummary summary) {
        return summary.hardState().map(WalSummary.HardState::commit).orElse(0L);
    }

    private static long commitIndex(MemberObservation observation) {
        return observation.status().map(MemberStatus::raftIndex).orElse(0L);
    }

    /**
     * Returns the member that owns the data, if that has peers and etcd has none of its peer URLs. An agent that has
     * never seen the cluster then finds it neither in the data nor in the settings.
     */
    static Optional<Member> findOwnerAtOtherUrl(Evidence evidence) {
        List<Member> stored = evidence.context()
                .rebuildSource()
                .map(RebuildSource::storedMembers)
                .orElse(List.of());
        Optional<LocalMember> config =
                evidence.localConfig().filter(local -> local.settings().isCertain());
        boolean knowsNoPeer = evidence.cluster().members().isEmpty()
                && evidence.cluster().missingInitialPeers().isEmpty();
        if (!knowsNoPeer || stored.size() <= 1 || config.isEmpty()) {
            return Optional.empty();
        }
        // A stopped etcd with a usable address may be waiting for a rebuild from a disk that was moved to this host.
        boolean wasTried = evidence.observation().isEtcdRunning()
                || evidence.observation().unitMatches(unit -> unit.result() == ServiceResult.TIMEOUT);
        if (!wasTried && !EtcdSettings.isLoopbackOrWildcard(config.get().peerUrls())) {
            return Optional.empty();
        }
        ConfiguredMember configured = ConfiguredMember.of(config.get(), Optional.empty());
        Optional<MemberId> owner = evidence.disk().flatMap(disk -> disk.data().member());
        return stored.stream()
                .filter(member -> owner.equals(Optional.of(member.id())))
                .filter(member -> !configured.sharesPeerUrl(member))
                .findFirst();
    }

    static ConditionResult settingsUnlikeData(Evidence evidence) {
        return ConditionResult.metIfPresent(findOwnerAtOtherUrl(evidence).map(owner -> evidence.describeUnit()));
    }

    /** Met if a process holds the lock on the data while etcd is down, as etcdutl does. */
    static ConditionResult dataLocked(Evidence evidence) {
        return ConditionResult.of(
                evidence.observation().unitMatches(UnitState::isDown)
                        && evidence.present().stillHolds(Recheck.LOCKS).isMet(),
                "etcd is down, so the lock is not its own.");
    }
}
