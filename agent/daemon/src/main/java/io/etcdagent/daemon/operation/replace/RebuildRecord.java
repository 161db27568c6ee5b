package io.etcdagent.daemon.operation.replace;

import io.avaje.jsonb.Json;

/**
 * What a rebuild took. It is kept in the new cluster, so that a joining node can tell whether its own data is newer.
 *
 * @param clusterId the new cluster, in hexadecimal. A backup carries the record into later clusters
 * @param revision of the source, before the bump
 * @param index the last raft entry of the old cluster that the source covered; 0 if it was from another cluster
 */
@Json
public record RebuildRecord(String clusterId, long revision, long index) {}
