package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import io.avaje.jsonb.Json;
import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionCollector;
import io.etcdagent.datadir.CorruptionException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/**
 * Checks an entire database file for corruption. It verifies that:
 *
 * <ul>
 *   <li>both meta pages are valid and the file is not truncated,
 *   <li>no page is referenced twice, and each has the expected type and sorted keys,
 *   <li>every entry is well-formed and the required buckets exist,
 *   <li>the checksum matches, if the file is a snapshot.
 * </ul>
 *
 * <p>The freelist is not checked, because etcd has not persisted it since 3.4.
 */
public final class BoltCheck {

    /**
     * The output of {@code db check -o json}.
     *
     * @param usedPages the number of pages in all trees, plus the two meta pages
     * @param checksumValid whether the snapshot checksum matches; empty if the file is not a snapshot or was not hashed
     * @param corruptionCount the number of corruptions, up to 10,000
     * @param corruptions the first few corruptions
     */
    @Json
    public record CheckResult(
            String file,
            boolean valid,
            long usedPages,
            long freePages,
            long buckets,
            long entries,
            Optional<Boolean> checksumValid,
            long corruptionCount,
            List<Corruption> corruptions) {}

    /** The buckets that hold the data. etcd 3.0 and later creates them on its first start. */
    private static final Set<String> REQUIRED_BUCKETS = Set.of("key", "meta");

    /** The sector size. Whole sectors plus a checksum mark a file as a snapshot, as they do for etcdutl. */
    private static final int SECTOR_BYTES = 512;

    /** How much is hashed at once. It fits the CPU cache. */
    private static final int DIGEST_CHUNK_BYTES = 64 << 10;

    private final BoltFile file;
    private final BoltFile.Meta meta;
    private final EntryCheck entryCheck;
    private final CorruptionCollector collector = new CorruptionCollector();
    private final BoltFile.TreeWalker walker;
    private final Set<String> bucketNames = new HashSet<>();
    private long entries;

    /** Validates etcd's encoding of an entry, which is opaque to bbolt. */
    @FunctionalInterface
    interface EntryCheck {

        /**
         * Checks one entry.
         *
         * @throws IOException if the entry is malformed
         */
        void check(String bucket, ByteString key, ByteString value) throws IOException;
    }

    private BoltCheck(BoltFile file, EntryCheck entryCheck) {
        this.file = file;
        this.meta = file.meta();
        this.entryCheck = entryCheck;
        this.walker = file.new TreeWalker(BoltFile.Order.ASCENDING, collector);
    }

    /** When a snapshot's checksum is verified, which takes longer than all the rest. */
    enum Hashing {
        NEVER,
        AFTERWARD,
        ON_SECOND_THREAD
    }

    static CheckResult of(BoltFile file, EntryCheck entryCheck, Hashing hashing) throws IOException {
        FutureTask<Optional<Boolean>> checksum =
                new FutureTask<>(() -> hashing == Hashing.NEVER ? Optional.empty() : verifyChecksum(file));
        if (hashing == Hashing.ON_SECOND_THREAD) {
            new Thread(checksum, "checksum").start();
        }
        return new BoltCheck(file, entryCheck).run(checksum);
    }

    private CheckResult run(FutureTask<Optional<Boolean>> checksum) throws IOException {
        for (int page = 0; page < 2; page++) {
            int number = page;
            runAndReport(() -> file.parseMeta(number));
        }
        long pages = file.length() / meta.pageSize();
        if (pages < meta.highWaterMark()) {
            report(file.length(), "file is truncated: expected " + meta.highWaterMark() + " pages, found " + pages);
        }
        runAndReport(() -> walker.visitSubtree(
                file.readPage(meta.root()), BoltFile.ROOT_BUCKET, 0, null, null, this::checkBucket));
        if (!bucketNames.containsAll(REQUIRED_BUCKETS)) {
            report(
                    0,
                    "the key or meta bucket is missing: the file is either a torn copy of a live database"
                            + " or not an etcd database");
        }
        Optional<Boolean> checksumValid = await(checksum);
        if (checksumValid.equals(Optional.of(false))) {
            report(file.length() - 1, "snapshot checksum mismatch");
        }
        long usedPages = walker.visitedPages.cardinality() + 2L;
        return new CheckResult(
                file.path().toString(),
                collector.count() == 0,
                usedPages,
                Math.max(0, meta.highWaterMark() - usedPages),
                bucketNames.size(),
                entries,
                checksumValid,
                collector.count(),
                collector.retained());
    }

    @FunctionalInterface
    private interface Check {
        void run() throws IOException, CorruptionException;
    }

    private void report(long offset, String problem) {
        collector.accept(file.corruptionException(offset, problem).corruption());
    }

    private void runAndReport(Check check) throws IOException {
        try {
            check.run();
        } catch (CorruptionException e) {
            collector.accept(e.corruption());
        }
    }

    /** Checks a bucket and its entries. etcd does not use nested buckets. */
    private void checkBucket(Page rootPage, int bucketIndex) throws IOException, CorruptionException {
        String name = rootPage.key(bucketIndex).toStringUtf8();
        if (!rootPage.isBucket(bucketIndex)) {
            throw rootPage.corruptionException(bucketIndex, "unexpected key-value pair in the root bucket");
        }
        bucketNames.add(name);
        walker.visitSubtree(
                file.readBucketRoot(rootPage, bucketIndex), "bucket " + name, 0, null, null, (page, index) -> {
                    if (page.isBucket(index)) {
                        throw page.corruptionException(index, "unexpected nested bucket in bucket " + name);
                    }
                    entries++;
                    page.visit(index, (key, value) -> entryCheck.check(name, key, value));
                });
    }

    private static Optional<Boolean> verifyChecksum(BoltFile file) throws IOException {
        long end = file.length();
        if (end % SECTOR_BYTES != SnapshotChecksum.BYTES) {
            return Optional.empty();
        }
        SnapshotChecksum checksum = new SnapshotChecksum(end - SnapshotChecksum.BYTES);
        byte[] chunk = new byte[DIGEST_CHUNK_BYTES];
        try {
            for (long position = 0; position < end; position += chunk.length) {
                chunk = end - position < chunk.length ? new byte[(int) (end - position)] : chunk;
                file.readRest(position, chunk, 0);
                checksum.update(ByteBuffer.wrap(chunk));
            }
        } catch (CorruptionException e) {
            // The file has become shorter meanwhile.
            return Optional.of(false);
        }
        return Optional.of(checksum.mismatch().isEmpty());
    }

    /** Computes the result on this thread if no other has begun to. */
    private static <T> T await(FutureTask<T> task) throws IOException {
        task.run();
        try {
            return task.get();
        } catch (ExecutionException e) {
            throw new IOException(Objects.requireNonNull(e.getCause()).getMessage(), e.getCause());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }
}
