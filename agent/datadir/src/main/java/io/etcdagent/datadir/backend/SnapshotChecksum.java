package io.etcdagent.datadir.backend;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Optional;

/**
 * Verifies the checksum of a snapshot while the snapshot is read. A snapshot is a member's backend file, followed by
 * the SHA-256 of that file (etcdutl/snapshot/v3_snapshot.go).
 */
public final class SnapshotChecksum {

    /** The length of the checksum. */
    public static final int BYTES = 32;

    private final MessageDigest digest;
    private final byte[] expected = new byte[BYTES];
    private int expectedLength;
    private long remainingBytes;

    /** @param databaseBytes the length of the backend file, without the checksum */
    public SnapshotChecksum(long databaseBytes) {
        this.remainingBytes = databaseBytes;
        try {
            this.digest = MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every Java has SHA-256", e);
        }
    }

    /** Adds the next part of the snapshot. The position of the buffer stays. */
    public void update(ByteBuffer chunk) {
        int dataLength = (int) Math.min(remainingBytes, chunk.remaining());
        digest.update(chunk.slice(chunk.position(), dataLength));
        remainingBytes -= dataLength;
        int checksumLength = Math.min(chunk.remaining() - dataLength, BYTES - expectedLength);
        chunk.get(chunk.position() + dataLength, expected, expectedLength, checksumLength);
        expectedLength += checksumLength;
    }

    /** Compares the checksums once the whole snapshot was read. Returns how they differ; empty if they match. */
    public Optional<String> mismatch() {
        byte[] actual;
        try {
            actual = ((MessageDigest) digest.clone()).digest();
        } catch (CloneNotSupportedException e) {
            throw new IllegalStateException("Java's own SHA-256 can be cloned", e);
        }
        HexFormat hex = HexFormat.of();
        return MessageDigest.isEqual(actual, expected)
                ? Optional.empty()
                : Optional.of("its SHA-256 is " + hex.formatHex(actual) + ", but etcd sent " + hex.formatHex(expected));
    }

    /**
     * The SHA-256 of the whole snapshot, checksum included, in lower-case hexadecimal as {@code sha256sum} prints it.
     * Call it last, because it resets the digest.
     */
    public String snapshotSha256() {
        return HexFormat.of().formatHex(digest.digest(expected));
    }
}
