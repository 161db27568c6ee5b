package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * A complete snapshot file.
 *
 * @param bytes the file size, including the 32-byte checksum
 * @param sha256 the SHA-256 of the whole file, as printed by {@code sha256sum}
 * @param verified false if the cluster had no quorum
 */
@Json
public record SavedSnapshot(String file, long bytes, String sha256, boolean verified) {}
