package io.etcdagent.daemon.etcd;

import io.etcd.jetcd.api.StatusResponse;
import java.time.Duration;
import java.util.List;

/**
 * What a member reports about itself; etcd answers this locally, without a quorum.
 *
 * @param leader the leader that this member knows; {@link MemberId#NONE} if it knows none
 * @param raftIndex the index of the last entry that this member knows to be committed
 * @param dbSize the size of the backend file, including free pages
 * @param dbSizeInUse the part of it that is in use; a defragmentation frees the rest
 * @param errors problems that etcd reports, such as an alarm or a missing leader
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
        long dbSize,
        long dbSizeInUse,
        List<String> errors) {

    private static final long WAL_SEGMENT_BYTES = 64L << 20;

    /**
     * Converts the member's response. Up to 3.3 etcd reports no applied index. Its "raft index" is then that of the
     * last applied entry (EtcdServer.apply in server/etcdserver), not of the last committed one.
     */
    static MemberStatus of(StatusResponse response) {
        return new MemberStatus(
                new ClusterId(response.getHeader().getClusterId()),
                new MemberId(response.getHeader().getMemberId()),
                response.getVersion(),
                new MemberId(response.getLeader()),
                response.getIsLearner(),
                response.getRaftTerm(),
                response.getRaftIndex(),
                isBefore34(response.getVersion()) ? response.getRaftIndex() : response.getRaftAppliedIndex(),
                response.getDbSize(),
                response.getDbSizeInUse(),
                List.copyOf(response.getErrorsList()));
    }

    private static boolean isBefore34(String version) {
        return version.matches("3\\.[0-3]\\..*");
    }

    /** Whether certainly no alarm is active: since 3.4, members report active alarms among their errors. */
    public boolean isKnownAlarmFree() {
        return errors.isEmpty() && !isBefore34(version);
    }

    public boolean isLeader() {
        return leader.equals(memberId) && !leader.isNone();
    }

    /**
     * How long to wait while the member reads its whole backend file, to defragment it or to hash its keys. It goes on
     * even if nobody waits. A disk that reads less than 4 MiB a second is too slow for etcd. For 8 GiB, the largest
     * file that etcd is made for, this is 36 minutes.
     */
    public Duration fullScanTimeout() {
        return Duration.ofMinutes(2).plusSeconds(dbSize / (4L << 20));
    }

    /**
     * The free disk space that a defragmentation needs: a second file with the pages in use, a tenth more because bbolt
     * grows files in steps, and the next segment of the WAL. etcd 3.3 does not report the size in use.
     */
    public long defragmentSpaceBytes() {
        long inUse = dbSizeInUse > 0 ? dbSizeInUse : dbSize;
        return inUse + inUse / 10 + WAL_SEGMENT_BYTES;
    }

    /**
     * Whether nothing has changed since an earlier status, and nothing is wrong: the same member, version, leader and
     * term.
     */
    public boolean isUnchangedSince(MemberStatus previous) {
        return clusterId.equals(previous.clusterId)
                && memberId.equals(previous.memberId)
                && version.equals(previous.version)
                && !leader.isNone()
                && leader.equals(previous.leader)
                && raftTerm == previous.raftTerm
                && learner == previous.learner
                && errors.isEmpty();
    }
}
