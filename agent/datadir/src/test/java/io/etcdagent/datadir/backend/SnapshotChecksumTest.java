package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class SnapshotChecksumTest {

    @Test
    void snapshotSha256_afterVerification_isHashOfWholeFile() throws NoSuchAlgorithmException {
        MessageDigest sha256 = MessageDigest.getInstance("SHA-256");
        byte[] database = {1, 2, 3};
        byte[] snapshot = ByteBuffer.allocate(database.length + SnapshotChecksum.BYTES)
                .put(database)
                .put(sha256.digest(database))
                .array();
        SnapshotChecksum checksum = new SnapshotChecksum(database.length);

        checksum.update(ByteBuffer.wrap(snapshot));

        assertEquals(Optional.empty(), checksum.mismatch());
        assertEquals(HexFormat.of().formatHex(sha256.digest(snapshot)), checksum.snapshotSha256());
    }
}
