package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/backups}.
 *
 * @param intervalSeconds the backup interval, or null if no backups are scheduled
 * @param latest the newer of the backup that is recorded in etcd and this node's newest, or null if there is neither
 * @param backups the backups on this node, latest first
 * @param task the most recently requested task since the agent started
 * @param error the error that prevents this node from creating or exporting backups, if any
 */
@Json
public record BackupsView(
        String directory,
        @Nullable Long intervalSeconds,
        @Nullable LatestBackup latest,
        List<BackupView> backups,
        @Nullable BackupTask task,
        @Nullable String error) {

    /** The latest valid backup of the cluster, which may be on another host. Its member is empty if it is unknown. */
    @Json
    public record LatestBackup(String memberId, String memberName, String host, String file, long ageSeconds) {}

    /**
     * A backup on this node.
     *
     * @param revision the latest revision in the backup
     */
    @Json
    public record BackupView(String file, String startedAt, long revision, long bytes, boolean corrupt) {}

    /**
     * A requested backup or verification.
     *
     * @param state running, succeeded or failed
     * @param file the name of the backup, once it has been created and verified
     */
    @Json
    public record BackupTask(
            String id,
            OperationState state,
            String message,
            @Nullable String file) {}
}
