package io.etcdagent.datadir.backend;

import io.etcdagent.datadir.Sha256;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Optional;

/**
 * Verifies the checksum of a snapshot incrementally. A snapshot is a database file followed by its SHA-256 hash (see
 * {@code etcdutl/snapshot/v3_snapshot.go} in etcd).
 */
public final class SnapshotChecksum {

    /** The length of the trailing checksum. */
    public static final int BYTES = 32;

    private final MessageDigest digest = Sha256.newDigest();
    private final byte[] expected = new byte[BYTES];
    private int expectedLength;
    private long remainingBytes;

    /** Creates a verifier for a database of the given length, excluding the checksum. */
    public SnapshotChecksum(long databaseBytes) {
        this.remainingBytes = databaseBytes;
    }

    /** Consumes the next chunk without changing the buffer's position. */
    public void update(ByteBuffer chunk) {
        int dataLength = (int) Math.min(remainingBytes, chunk.remaining());
        digest.update(chunk.slice(chunk.position(), dataLength));
        remainingBytes -= dataLength;
        int checksumLength = Math.min(chunk.remaining() - dataLength, BYTES - expectedLength);
        chunk.get(chunk.position() + dataLength, expected, expectedLength, checksumLength);
        expectedLength += checksumLength;
    }

    /** Returns a description of the mismatch, or empty if the checksum matches. Call after the last chunk. */
    public Optional<String> mismatch() {
        byte[] actual;
        try {
            actual = ((MessageDigest) digest.clone()).digest();
        } catch (CloneNotSupportedException e) {
            throw new IllegalStateException("the SHA-256 digest is not cloneable", e);
        }
        HexFormat hex = HexFormat.of();
        return MessageDigest.isEqual(actual, expected)
                ? Optional.empty()
                : Optional.of(
                        "computed SHA-256 " + hex.formatHex(actual) + ", but etcd sent " + hex.formatHex(expected));
    }

    /**
     * Returns the SHA-256 of the entire snapshot including its trailer, as {@code sha256sum} prints it. Must be called
     * last, because it resets the digest.
     */
    public String snapshotSha256() {
        return HexFormat.of().formatHex(digest.digest(expected));
    }
}
