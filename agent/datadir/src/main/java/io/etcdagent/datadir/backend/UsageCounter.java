package io.etcdagent.datadir.backend;

import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.PrefixSizes;
import java.io.IOException;
import java.util.function.LongConsumer;

/** Adds up the sizes of a database's current keys and of its old revisions, and counts its writes. */
final class UsageCounter {

    /**
     * An entry of the key bucket.
     *
     * @param storedBytes the size of the entry in its page
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared or modified
    record Entry(long revision, byte[] key, boolean deleted, long version, long valueBytes, long storedBytes)
            implements CurrentEntries.KeyEntry {}

    /** See {@link MvccStore.Usage}. */
    record Totals(long liveBytes, long oldRevisionBytes, long writes) {}

    private final CurrentEntries<Entry> entries;
    private final long compactedRevision;
    private long writes;
    private long readBytes;
    private long liveBytes;
    private long oldRevisionBytes;

    UsageCounter(CurrentEntries.Entries<Entry> entries, MvccStore.Compaction compaction, LongConsumer progress) {
        this(entries, compaction, progress, CurrentEntries.MAX_SLOTS);
    }

    UsageCounter(
            CurrentEntries.Entries<Entry> entries,
            MvccStore.Compaction compaction,
            LongConsumer progress,
            int maxSlots) {
        this.compactedRevision = compaction.revision();
        this.entries = new CurrentEntries<>(
                visitor -> entries.forEach(entry -> {
                    readBytes += entry.storedBytes();
                    progress.accept(readBytes);
                    visitor.accept(entry);
                }),
                compaction.finishedRevision(),
                maxSlots);
    }

    /** Adds each entry to the sizes exactly once. */
    Totals count(PrefixSizes sizes) throws IOException, CorruptionException {
        liveBytes = 0;
        oldRevisionBytes = 0;
        writes = 0;
        entries.forEach((entry, isCurrent) -> {
            boolean isWrite = entry.revision() > compactedRevision;
            writes += isWrite ? 1 : 0;
            if (isCurrent) {
                long bytes = entry.key().length + entry.valueBytes();
                liveBytes += bytes;
                sizes.addKey(entry.key(), bytes, isWrite);
            } else {
                oldRevisionBytes += entry.storedBytes();
                sizes.addOldRevision(entry.key(), entry.storedBytes(), isWrite);
            }
        });
        return new Totals(liveBytes, oldRevisionBytes, writes);
    }
}
