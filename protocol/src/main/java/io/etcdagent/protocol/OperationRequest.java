package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/operations}. Its kind says which of the {@link OperationField}s it has.
 *
 * @param reason a one-line reason that is shown to other operators
 * @param ifRequired whether to skip the restart unless etcd's binary, settings or CA files have changed since it
 *     started, a stop for a reboot unless the host requires one, or a defragmentation unless it would free half
 * of the file and 100 MiB
 * @param settleSeconds how long the start gates must pass continuously. Defaults to 2
 * @param dryRun whether to check the gates without running the operation
 * @param allowOutage whether to accept an outage of a one- or two-member cluster
 * @param overrides the soft gates to override. Requires a reason
 * @param keepRevisions the number of past revisions to keep when clearing NOSPACE. Defaults to 0
 * @param cluster the expected ID of the cluster to join, in hexadecimal. For a release, that of the old cluster
 * @param backup the name of the backup to restore, or the caller's path of a file; see {@link #restoresFile}. For a
 *     stop, the one that another host has prepared
 * @param member the name or hexadecimal ID of the member to remove, or, for a join, to replace. For a stop, the name of
 *     the member on whose host the rebuild runs
 * @param endpoint the client URL of a voter of the cluster to join
 * @param targetVersion the etcd release that the caller is going to install, such as {@code 3.6.17}
 * @param acceptLoss the names of the members whose data the operator gives up. See {@link GateView#loss}
 * @param prepared whether to use what {@link OperationKind#PREPARE_REBUILD} has staged. Refused if the host was released
 *     or its agent has restarted since
 * @param startEtcd whether a release also starts etcd, without waiting for a quorum
 * @param contents what the source of the new cluster has reported
 * @param program for the history, the name of the caller's program. Its arguments may be secret, and are never sent
 * @param failure for the history, how the caller's work since the stop has failed
 * @param requestId the caller's ID for several operations that carry out one request of an operator. A start or a stop
 *     for a reboot continues the stop that has the same ID
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false)
public record OperationRequest(
        OperationKind kind,
        @Nullable String reason,
        boolean ifRequired,
        @Nullable Double settleSeconds,
        boolean dryRun,
        boolean allowOutage,
        @Nullable List<String> overrides,
        @Nullable Long keepRevisions,
        @Nullable String cluster,
        @Nullable String backup,
        @Nullable String member,
        @Nullable String endpoint,
        @Nullable String targetVersion,
        @Nullable List<String> acceptLoss,
        @Nullable Boolean prepared,
        @Nullable Boolean startEtcd,
        @Nullable SourceContents contents,
        @Nullable String program,
        @Nullable String failure,
        @Nullable String requestId)
        implements OperationRequestBuilder.With {

    /** Converts {@code settleSeconds} to a duration, applying the default if it is null. */
    public static Duration settleTime(@Nullable Double seconds) {
        return seconds == null ? Duration.ofSeconds(2) : Duration.ofMillis(Math.round(seconds * 1000));
    }

    /** Returns a request with default options. */
    public static OperationRequest of(OperationKind kind) {
        return OperationRequestBuilder.builder().kind(kind).build();
    }

    /** Returns the restore of a backup or, without one, the rebuild from the member's data. */
    public static OperationRequest newCluster(@Nullable String backup) {
        return of(backup == null ? OperationKind.REBUILD : OperationKind.RESTORE)
                .withBackup(backup);
    }

    /**
     * Returns whether the backup is the caller's file, which it has uploaded under the {@code requestId}. The agent only
     * shows that path, and never opens it.
     */
    public boolean restoresFile() {
        return backup != null && backup.contains("/");
    }

    /** Returns whether this is a step of a rebuild on several hosts. A restore on one has an ID for its file. */
    public boolean belongsToClusterRebuild() {
        boolean standsAlone = kind == OperationKind.RESTORE && !OperationField.PREPARED.isSetIn(this);
        return kind.isPartOfRebuild()
                && requestId != null
                && !standsAlone
                && (!dryRun || kind == OperationKind.CHECK_JOIN);
    }

    /** Returns what the request names beside the local member; see {@link OperationView#subject}. */
    public @Nullable String subject() {
        return switch (kind) {
            case STOP_FOR_COMMAND -> program;
            case STOP_FOR_UPGRADE -> targetVersion;
            case JOIN, REMOVE -> member;
            default -> backup;
        };
    }

    /**
     * Returns a request of another kind with the ID, the reason, the settle time, and the overrides that apply to it.
     */
    public OperationRequest derive(OperationKind otherKind) {
        List<String> applicable = Stream.ofNullable(overrides)
                .flatMap(List::stream)
                .filter(GateId.overridableNames(otherKind)::contains)
                .toList();
        return of(otherKind)
                .withReason(reason)
                .withRequestId(requestId)
                .withSettleSeconds(settleSeconds)
                .withOverrides(applicable.isEmpty() ? null : applicable);
    }
}
