package io.etcdagent.daemon.cluster.assessment;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import org.jspecify.annotations.Nullable;

/**
 * Describes the source of a rebuild. Stored in the new cluster, so that a joining node can determine whether its local
 * data is newer.
 *
 * @param clusterId the hexadecimal ID of the new cluster, needed because a backup can carry the record into later
 *     clusters
 * @param revision the revision of the source before the bump
 * @param index the last Raft index of the old cluster that the source covered, or 0 if the source came from another
 *     cluster
 * @param sourceClusterId the cluster from which the source came, or null if that is unknown
 * @param backupDigest identifies the restored backup. Only the first member's own file has it
 */
@Json
public record RebuildRecord(
        String clusterId,
        long revision,
        long index,
        @Nullable String sourceClusterId,
        @Nullable String backupDigest) {

    public static final ValueFormat<RebuildRecord> FORMAT =
            ValueFormat.strict(StoredFormat.REBUILD_RECORD, RebuildRecord.class, (record, name) -> {
                require("clusterId", FieldRules.isHexId(record.clusterId()));
                require("revision", record.revision() >= 0);
                require("index", record.index() >= 0);
            });
}
