package io.etcdagent.daemon.operation.replace;

import io.avaje.jsonb.Json;

/**
 * Describes the source of a rebuild. Stored in the new cluster, so that a joining node can determine whether its local
 * data is newer.
 *
 * @param clusterId the hexadecimal ID of the new cluster, needed because a backup can carry the record into later
 *     clusters
 * @param revision the revision of the source before the bump
 * @param index the last Raft index of the old cluster that the source covered, or 0 if the source came from another
 *     cluster
 */
@Json
public record RebuildRecord(String clusterId, long revision, long index) {}
