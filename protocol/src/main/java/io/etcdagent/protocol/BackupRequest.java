package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The body of {@code POST /v1/backups}.
 *
 * @param verify true to verify the existing backups, false to create a new one
 */
@Json
public record BackupRequest(boolean verify) {}
