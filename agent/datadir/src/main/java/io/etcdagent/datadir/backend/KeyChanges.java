package io.etcdagent.datadir.backend;

import io.etcdagent.datadir.CorruptionException;
import java.io.IOException;
import java.util.Arrays;
import java.util.BitSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.LongStream;

/** Finds the keys that a restore would change, with at most 10 MiB of memory for any number and size of keys. */
public final class KeyChanges {

    /** How many keys of each database are compared in one pass. Each takes 32 bytes while they are sorted. */
    private static final int MAX_KEYS_PER_PASS = 125_000;

    public enum Kind {
        VANISHES,
        COMES_BACK,
        CHANGES
    }

    @SuppressWarnings("ArrayRecordComponent") // never compared or modified
    private record Entry(long revision, byte[] key, boolean deleted, long version, long lease, long valueChecksum)
            implements CurrentEntries.KeyEntry {

        long nameHash() {
            return CurrentEntries.hash(key);
        }

        long contentHash() {
            return nameHash() + valueChecksum;
        }
    }

    private final MvccStore backup;
    private final MvccStore present;
    private final ShortLeases endedLeases;
    private final ShortLeases keptLeases;
    private final Runnable beforeEntry;

    /**
     * Creates an instance. The keys of the backup's {@link ShortLeases} count as absent from it.
     *
     * @param keptLeases the present leases whose keys stay as they are
     * @param beforeEntry may throw an unchecked exception to abort the comparison
     */
    public KeyChanges(MvccStore backup, MvccStore present, ShortLeases keptLeases, Runnable beforeEntry)
            throws IOException, CorruptionException {
        this.backup = backup;
        this.present = present;
        this.endedLeases = ShortLeases.of(backup);
        this.keptLeases = keptLeases;
        this.beforeEntry = beforeEntry;
    }

    /** Visits each key that differs once, in no particular order. */
    public void forEach(BiConsumer<byte[], Kind> visitor) throws IOException, CorruptionException {
        forEach(visitor, MAX_KEYS_PER_PASS);
    }

    void forEach(BiConsumer<byte[], Kind> visitor, int maxKeysPerPass) throws IOException, CorruptionException {
        long passes = 1 + Math.max(countKeys(backup), countKeys(present)) / maxKeysPerPass;
        for (long pass = 0; pass < passes; pass++) {
            long share = pass;
            compare(entry -> Math.floorMod(entry.nameHash(), passes) == share, visitor);
        }
    }

    private long countKeys(MvccStore store) throws IOException, CorruptionException {
        AtomicLong count = new AtomicLong();
        forEachKey(store, entry -> true, entry -> count.incrementAndGet());
        return count.get();
    }

    private void compare(Predicate<Entry> share, BiConsumer<byte[], Kind> visitor)
            throws IOException, CorruptionException {
        Predicate<Entry> restored = share.and(entry -> !endedLeases.contains(entry.lease()));
        LongStream.Builder names = LongStream.builder();
        LongStream.Builder contents = LongStream.builder();
        forEachKey(backup, restored, entry -> {
            names.add(entry.nameHash());
            contents.add(entry.contentHash());
        });
        long[] restoredNames = sort(names);
        long[] restoredContents = sort(contents);

        BitSet presentToo = new BitSet();
        forEachKey(present, share, entry -> {
            int index = Arrays.binarySearch(restoredNames, entry.nameHash());
            if (index >= 0) {
                presentToo.set(index);
            }
            if (!keptLeases.contains(entry.lease()) && Arrays.binarySearch(restoredContents, entry.contentHash()) < 0) {
                visitor.accept(entry.key(), index < 0 ? Kind.VANISHES : Kind.CHANGES);
            }
        });
        if (presentToo.cardinality() < restoredNames.length) {
            forEachKey(backup, restored, entry -> {
                if (!presentToo.get(Arrays.binarySearch(restoredNames, entry.nameHash()))) {
                    visitor.accept(entry.key(), Kind.COMES_BACK);
                }
            });
        }
    }

    private static long[] sort(LongStream.Builder values) {
        long[] sorted = values.build().toArray();
        Arrays.sort(sorted);
        return sorted;
    }

    private void forEachKey(MvccStore store, Predicate<Entry> filter, Consumer<Entry> visitor)
            throws IOException, CorruptionException {
        CurrentEntries.Entries<Entry> entries =
                consumer -> store.forEachChangeBackward(Long.MAX_VALUE, (change, entryKey, entryValue) -> {
                    beforeEntry.run();
                    consumer.accept(new Entry(
                            change.revision(),
                            change.key().toByteArray(),
                            change.deleted(),
                            change.version(),
                            change.lease(),
                            KeyDigest.checksum(change.value())));
                });
        new CurrentEntries<>(entries, store.readCompaction().finishedRevision(), CurrentEntries.MAX_SLOTS)
                .forEach((entry, isCurrent) -> {
                    if (isCurrent && filter.test(entry)) {
                        visitor.accept(entry);
                    }
                });
    }
}
