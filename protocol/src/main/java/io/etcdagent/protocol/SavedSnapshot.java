package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * A complete and verified snapshot file.
 *
 * @param bytes the file size, including the 32-byte checksum
 * @param sha256 the SHA-256 of the whole file, as printed by {@code sha256sum}
 */
@Json
public record SavedSnapshot(String file, long bytes, String sha256) {}
