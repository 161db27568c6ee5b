package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.wal.RaftRequests;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * The leases of a database that last for five minutes or less. Their keys are locks and heartbeats, which describe the
 * clients as they were when the file was written. So a restore ends those of the backup, and keeps the present ones.
 */
public final class ShortLeases {

    public static final Duration MAX_TTL = Duration.ofMinutes(5);

    public static final ShortLeases NONE = new ShortLeases(new long[0]);

    /** How much memory the keys that are kept may take. That is enough for some 30,000 locks. */
    private static final long MAX_KEPT_BYTES = 8 << 20;

    private static final int OVERHEAD_BYTES_PER_KEY = 200;

    /** An entry of the key bucket, with its value only if it has one of these leases. */
    @SuppressWarnings("ArrayRecordComponent") // never compared or modified
    private record Entry(
            long revision, byte[] key, boolean deleted, long version, long createRevision, long lease, ByteString value)
            implements CurrentEntries.KeyEntry {}

    /** Sorted. */
    private final long[] ids;

    private ShortLeases(long[] ids) {
        this.ids = ids;
    }

    public static ShortLeases of(MvccStore store) throws IOException, CorruptionException {
        LongStream.Builder ids = LongStream.builder();
        store.forEachLease(lease -> {
            if (lease.ttl() <= MAX_TTL.toSeconds()) {
                ids.add(lease.id());
            }
        });
        return new ShortLeases(ids.build().sorted().toArray());
    }

    public int count() {
        return ids.length;
    }

    boolean contains(long id) {
        return Arrays.binarySearch(ids, id) >= 0;
    }

    /** Returns the {@link RaftRequests} that end these leases and delete their keys. */
    public Stream<ByteString> toRevocations() {
        return Arrays.stream(ids).mapToObj(RaftRequests::revokeLease);
    }

    /**
     * Returns the {@link RaftRequests} that give other data the short leases of a store, with their keys. These are
     * created in their present order, which is the order of the queue for a lock.
     *
     * @param ignoredPrefix of the keys to leave out
     * @throws IOException also if there are too many keys to hold in memory
     */
    public static List<ByteString> toCreations(MvccStore store, ByteString ignoredPrefix)
            throws IOException, CorruptionException {
        List<Entry> keys = of(store).readKeys(store, ignoredPrefix);
        keys.sort(Comparator.comparingLong(Entry::createRevision));
        Set<Long> usedLeases = keys.stream().map(Entry::lease).collect(Collectors.toSet());
        List<ByteString> requests = new ArrayList<>();
        store.forEachLease(lease -> {
            if (usedLeases.contains(lease.id())) {
                requests.add(RaftRequests.grantLease(lease.id(), lease.ttl()));
            }
        });
        keys.forEach(key -> requests.add(RaftRequests.put(ByteString.copyFrom(key.key()), key.value(), key.lease())));
        return requests;
    }

    private List<Entry> readKeys(MvccStore store, ByteString ignoredPrefix) throws IOException, CorruptionException {
        List<Entry> keys = new ArrayList<>();
        if (ids.length == 0) {
            return keys;
        }
        CurrentEntries.Entries<Entry> entries = consumer -> store.forEachChangeBackward(
                Long.MAX_VALUE, (change, entryKey, entryValue) -> consumer.accept(toEntry(change)));
        AtomicLong bytes = new AtomicLong();
        new CurrentEntries<>(entries, store.readCompaction().finishedRevision(), CurrentEntries.MAX_SLOTS)
                .forEach((entry, isCurrent) -> {
                    if (isCurrent
                            && contains(entry.lease())
                            && !ByteString.copyFrom(entry.key()).startsWith(ignoredPrefix)
                            && bytes.addAndGet((long) entry.key().length
                                            + entry.value().size()
                                            + OVERHEAD_BYTES_PER_KEY)
                                    <= MAX_KEPT_BYTES) {
                        keys.add(entry);
                    }
                });
        if (bytes.get() > MAX_KEPT_BYTES) {
            throw new IOException("the keys with a short lease take more than " + (MAX_KEPT_BYTES >> 20) + " MiB");
        }
        return keys;
    }

    private Entry toEntry(MvccStore.Change change) {
        return new Entry(
                change.revision(),
                change.key().toByteArray(),
                change.deleted(),
                change.version(),
                change.createRevision(),
                change.lease(),
                // A copy, because the change is a view of a page.
                contains(change.lease()) ? ByteString.copyFrom(change.value().toByteArray()) : ByteString.EMPTY);
    }
}
