package io.etcdagent.daemon.etcd.model;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.StatusResponse;
import io.etcdagent.datadir.ProtoMessage;
import java.io.IOException;
import java.time.Duration;
import java.util.List;

/**
 * The status that a member reports locally, without a quorum.
 *
 * @param leader the current leader according to this member, or {@link MemberId#NONE}
 * @param raftIndex the member's commit index
 * @param revision the revision of its keys. etcd reads it before the applied index, so under writes the two can be
 *     from different moments
 * @param dbSize the size of the database file, including free pages
 * @param dbSizeInUse the size excluding free pages
 * @param errors the first few problems that etcd reports, such as an alarm or a missing leader
 * @param downgradeEnabled whether {@code etcdctl downgrade enable} is in effect; reported since etcd 3.6
 */
public record MemberStatus(
        ClusterId clusterId,
        MemberId memberId,
        String version,
        MemberId leader,
        boolean learner,
        long raftTerm,
        long raftIndex,
        long raftAppliedIndex,
        long revision,
        long dbSize,
        long dbSizeInUse,
        List<String> errors,
        boolean downgradeEnabled) {

    /** The smallest gain that justifies taking a member out of service. */
    private static final long MIN_RECLAIMABLE_BYTES = 100L << 20;

    private static final long WAL_SEGMENT_BYTES = 64L << 20;

    /** {@code downgradeInfo}, which is missing from jetcd's rpc.proto. Its field 1 is {@code enabled}. */
    private static final int DOWNGRADE_INFO_FIELD = 13;

    /**
     * Converts a response. etcd 3.3 and earlier have no field for the applied index, but report it as the raft index.
     */
    public static MemberStatus of(StatusResponse response) {
        return new MemberStatus(
                new ClusterId(response.getHeader().getClusterId()),
                new MemberId(response.getHeader().getMemberId()),
                response.getVersion(),
                new MemberId(response.getLeader()),
                response.getIsLearner(),
                response.getRaftTerm(),
                response.getRaftIndex(),
                isBefore34(response.getVersion()) ? response.getRaftIndex() : response.getRaftAppliedIndex(),
                response.getHeader().getRevision(),
                response.getDbSize(),
                response.getDbSizeInUse(),
                response.getErrorsList().stream().limit(Alarm.MAX_PER_TYPE).toList(),
                isDowngradeEnabled(response));
    }

    private static boolean isDowngradeEnabled(StatusResponse response) {
        List<ByteString> info =
                response.getUnknownFields().getField(DOWNGRADE_INFO_FIELD).getLengthDelimitedList();
        try {
            return !info.isEmpty() && new ProtoMessage(info.get(0)).varint(1) != 0;
        } catch (IOException e) {
            return false;
        }
    }

    private static boolean isBefore34(String version) {
        return version.matches("3\\.[0-3]\\..*");
    }

    /** Returns true if the status proves that no alarm is active. Since 3.4, alarms appear in {@link #errors}. */
    public boolean confirmsNoAlarms() {
        return errors.isEmpty() && !isBefore34(version);
    }

    /**
     * Returns whether this member follows the given leader, but has committed an entry that the leader's status does
     * not include. Different terms at the same applied index indicate that the logs have diverged.
     */
    public boolean hasEntriesMissingFrom(MemberStatus leaderStatus) {
        return clusterId.equals(leaderStatus.clusterId)
                && leader.equals(leaderStatus.memberId)
                && !isLeader()
                && (Long.compareUnsigned(raftIndex, leaderStatus.raftIndex) > 0
                        || (raftAppliedIndex == leaderStatus.raftAppliedIndex && raftTerm != leaderStatus.raftTerm));
    }

    public boolean isLeader() {
        return leader.equals(memberId) && !leader.isNone();
    }

    /**
     * Returns the timeout for calls that scan the entire database file, such as defragmentation and hashing. The member
     * keeps working on such a call after it has timed out. The timeout assumes 4 MiB/s, the lowest disk throughput at
     * which etcd is usable, and is 36 minutes at the recommended maximum size of 8 GiB.
     */
    public Duration fullScanTimeout() {
        return Duration.ofMinutes(2).plusSeconds(dbSize / (4L << 20));
    }

    /** Returns the size in use, or the whole size for etcd 3.3, which does not report the former. */
    public long maxBytesInUse() {
        return dbSizeInUse > 0 ? dbSizeInUse : dbSize;
    }

    /**
     * Returns the free disk space needed for defragmentation: a copy of the pages in use, 10% for bbolt's incremental
     * file growth, and one WAL segment.
     */
    public long defragmentSpaceBytes() {
        long inUse = maxBytesInUse();
        return inUse + inUse / 10 + WAL_SEGMENT_BYTES;
    }

    /**
     * Returns whether a defragmentation would shrink the file by at least half and by at least 100 MiB. False for etcd 3.3,
     * which does not report the size in use.
     */
    public boolean isWorthDefragmenting() {
        return dbSizeInUse > 0 && dbSize - dbSizeInUse >= Math.max(dbSizeInUse, MIN_RECLAIMABLE_BYTES);
    }

    /**
     * Returns whether the member has a leader and no errors, and its identity, version, role, leader, term and
     * downgrade flag are unchanged.
     */
    public boolean isUnchangedSince(MemberStatus previous) {
        return clusterId.equals(previous.clusterId)
                && memberId.equals(previous.memberId)
                && version.equals(previous.version)
                && !leader.isNone()
                && leader.equals(previous.leader)
                && raftTerm == previous.raftTerm
                && learner == previous.learner
                && downgradeEnabled == previous.downgradeEnabled
                && errors.isEmpty();
    }
}
