package io.etcdagent.daemon.etcd.model;

/**
 * What fills the local member's database. Whatever the three parts leave of the file is overhead.
 *
 * @param fileBytes the size that etcd compares with its quota
 * @param liveBytes the current keys and values of the whole database
 * @param oldRevisionBytes what a compaction at {@code revision} would discard
 * @param freeBytes what a defragmentation releases: the free pages and, if it is known, the slack in the others
 * @param revision the revision that was measured
 */
public record SpaceUsage(long fileBytes, long liveBytes, long oldRevisionBytes, long freeBytes, long revision) {

    /**
     * Combines a member's status with a reading of its keys.
     *
     * @param slackBytes the unused parts of the pages in use
     */
    public static SpaceUsage of(
            MemberStatus status, long liveBytes, long oldRevisionBytes, long slackBytes, long revision) {
        long freeBytes = Math.min(status.dbSize(), status.dbSize() - status.maxBytesInUse() + slackBytes);
        return new SpaceUsage(status.dbSize(), liveBytes, oldRevisionBytes, freeBytes, revision);
    }

    /** Estimates the file's size after a compaction and a defragmentation. */
    public long bytesAfterCompaction() {
        return fileBytes - freeBytes - compactableBytes();
    }

    /** Estimates the pages that a compaction frees: the old revisions, and their share of the overhead. */
    public long compactableBytes() {
        double share = oldRevisionBytes / (double) Math.max(1, liveBytes + oldRevisionBytes);
        return Math.round(share * (fileBytes - freeBytes));
    }
}
