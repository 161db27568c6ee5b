package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The backups on this node, newest first, and the newest of the cluster.
 *
 * @param directory where the backups of this node are
 * @param intervalSeconds how often the cluster makes one; absent if it does so only on request
 * @param latest absent while none is known
 * @param task the last task that was requested since this agent started
 * @param error what keeps this node from making backups, or from copying them to another place
 */
@Json
public record BackupsView(
        String directory,
        @Nullable Long intervalSeconds,
        @Nullable LatestBackup latest,
        List<BackupView> backups,
        @Nullable BackupTask task,
        @Nullable String error) {

    /** The newest good backup of the cluster, which may be on another host. */
    @Json
    public record LatestBackup(String memberId, String memberName, String host, String file, long ageSeconds) {}

    /**
     * A backup on this node.
     *
     * @param startedAt ISO 8601
     * @param revision the newest revision in it
     */
    @Json
    public record BackupView(String file, String startedAt, long revision, long bytes, boolean corrupt) {}

    /**
     * A request to make a backup, or to verify the existing ones.
     *
     * @param state running, succeeded or failed
     */
    @Json
    public record BackupTask(String id, OperationState state, String message) {}
}
