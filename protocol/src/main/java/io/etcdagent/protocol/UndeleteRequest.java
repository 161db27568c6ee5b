package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The first frame of the body of {@code PUT /v1/undelete}. Unless it is a dry run, two frames follow for each key: its
 * name and its value.
 *
 * @param prefix the base64-encoded prefix that all keys have
 * @param bytes the size of all names and values
 */
@Json
public record UndeleteRequest(String prefix, long keys, long bytes, boolean dryRun) {}
