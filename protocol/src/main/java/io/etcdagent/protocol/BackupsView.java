package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/backups}.
 *
 * @param intervalSeconds the backup interval, or null if no backups are scheduled
 * @param latest the newer of the backup that is recorded in etcd and this node's newest, or null if there is neither
 * @param backups the backups on this node, latest first
 * @param task the most recently requested task since the agent started
 * @param earlierTasks the few tasks before that one, latest first. One of them may still be running
 * @param error the error that prevents this node from creating or exporting backups, if any
 * @param sources the members that a copy can be taken from and compared with, best first
 * @param voters the number of voters, or 0 if it is unknown
 */
@Json
public record BackupsView(
        String directory,
        @Nullable Long intervalSeconds,
        @Nullable LatestBackup latest,
        List<BackupView> backups,
        @Nullable BackupTask task,
        @Nullable List<BackupTask> earlierTasks,
        @Nullable String error,
        @Nullable List<BackupSource> sources,
        int voters) {

    /** Returns the task with this ID, unless the agent has restarted since. */
    public Optional<BackupTask> findTask(String id) {
        return Stream.concat(
                        Stream.ofNullable(task), Stream.ofNullable(earlierTasks).flatMap(List::stream))
                .filter(known -> known.id().equals(id))
                .findFirst();
    }

    /** The latest valid backup of the cluster, which may be on another host. Its member is empty if it is unknown. */
    @Json
    public record LatestBackup(String memberId, String memberName, String host, String file, long ageSeconds) {}

    /** A voter that serves, and is not known to have bad data. */
    @Json
    public record BackupSource(String id, String name) {}

    /** Why a backup was taken. */
    public enum BackupReason implements WireEnum {
        SCHEDULE,
        REQUEST,
        UPGRADE
    }

    /**
     * A backup on this node.
     *
     * @param revision the latest revision in the backup
     * @param reason null if this agent has no note of it
     * @param beforeUpgradeTo the version, if the reason is an upgrade
     * @param verified null if this agent has no note of it, and its name does not deny it
     * @param copied whether all hooks but the rehearsal have succeeded since it was taken; false if there are none
     * @param rehearsed whether the rehearsal has restored it
     */
    @Json
    public record BackupView(
            String file,
            String startedAt,
            long revision,
            long bytes,
            boolean corrupt,
            @Nullable BackupReason reason,
            @Nullable String beforeUpgradeTo,
            @Nullable Boolean verified,
            boolean copied,
            boolean rehearsed) {}

    /**
     * A requested backup or verification.
     *
     * @param state running, succeeded or failed
     * @param file the name of the backup, once it has succeeded
     * @param verified whether that backup is verified. Without a quorum, one succeeds that is not
     * @param notice the message in its parts, once the task has ended
     */
    @Json
    public record BackupTask(
            String id,
            OperationState state,
            String message,
            @Nullable String file,
            boolean verified,
            @Nullable Notice notice) {}
}
