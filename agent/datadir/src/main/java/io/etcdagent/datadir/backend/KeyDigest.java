package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.CorruptionException;
import java.io.IOException;
import java.util.zip.CRC32C;

/**
 * Hashes the keys of a database with their history, so that the snapshots of two members can be compared. Unlike {@link
 * MvccStore#hash}, it needs little memory, and its result does not depend on how far each member has got with a compaction.
 */
public final class KeyDigest {

    @SuppressWarnings("ArrayRecordComponent") // never compared or modified
    private record Entry(long revision, byte[] key, boolean deleted, long version, long checksum)
            implements CurrentEntries.KeyEntry {}

    private long keySum;
    private long historySum;

    private KeyDigest() {}

    /**
     * Returns the hash of the keys as they were at {@code from}, and of all changes after that up to {@code to}.
     *
     * @param from at least the revision of the store's latest compaction
     */
    public static long of(MvccStore store, long from, long to) throws IOException, CorruptionException {
        KeyDigest digest = new KeyDigest();
        CurrentEntries.Entries<Entry> older = visitor -> {
            digest.historySum = 0;
            store.forEachChangeBackward(to, (change, entryKey, entryValue) -> {
                long checksum = checksum(entryKey, entryValue);
                if (change.revision() > from) {
                    digest.historySum += checksum;
                } else {
                    visitor.accept(new Entry(
                            change.revision(),
                            change.key().toByteArray(),
                            change.deleted(),
                            change.version(),
                            checksum));
                }
            });
        };
        new CurrentEntries<>(older, store.readCompaction().finishedRevision(), CurrentEntries.MAX_SLOTS)
                .forEach((entry, isCurrent) -> digest.keySum += isCurrent ? entry.checksum() : 0);
        return digest.keySum + digest.historySum;
    }

    /** Returns a CRC-32C, which etcd's own hash uses too. */
    static long checksum(ByteString... parts) {
        CRC32C crc = new CRC32C();
        for (ByteString part : parts) {
            crc.update(part.asReadOnlyByteBuffer());
        }
        return crc.getValue();
    }
}
