package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import io.avaje.jsonb.Json;
import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionCollector;
import io.etcdagent.datadir.CorruptionException;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Checks a whole backend file for damage. In this order: both meta pages are valid, and the file is as long as they
 * say. No page is used twice, and each has the expected type and its keys in order. Every entry has the form in which
 * etcd writes it. The buckets that etcd needs are there. A snapshot also has a checksum, which must match.
 *
 * <p>The list of free pages is not checked, because etcd has not written one since 3.4.
 */
public final class BoltCheck {

    /**
     * The result, as {@code db check -o json} prints it.
     *
     * @param usedPages the pages of all trees, and the two meta pages
     * @param checksumValid whether the checksum of a snapshot matches; empty for other files, which have none
     * @param corruptionCount how many places are damaged
     * @param corruptions the first of them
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

    /** The buckets without which etcd finds no data. Every etcd since 3.0 creates them at its first start. */
    private static final Set<String> REQUIRED_BUCKETS = Set.of("key", "meta");

    /** A snapshot has a multiple of this length, plus the checksum. etcdutl recognises snapshots in the same way. */
    private static final int SECTOR_BYTES = 512;

    private static final int DIGEST_CHUNK_BYTES = 1 << 20;

    private final BoltFile file;
    private final BoltFile.Meta meta;
    private final EntryCheck entryCheck;
    private final CorruptionCollector collector = new CorruptionCollector();
    private final BoltFile.TreeWalker walk;
    private final Set<String> bucketNames = new HashSet<>();
    private long entries;

    /** Checks what etcd wrote into an entry; bbolt does not care about that. */
    @FunctionalInterface
    interface EntryCheck {

        /**
         * Checks one entry.
         *
         * @throws IOException if it is not as etcd writes it
         */
        void check(String bucket, ByteString key, ByteString value) throws IOException;
    }

    private BoltCheck(BoltFile file, EntryCheck entryCheck) {
        this.file = file;
        this.meta = file.meta();
        this.entryCheck = entryCheck;
        this.walk = file.new TreeWalker(collector);
    }

    static CheckResult of(BoltFile file, EntryCheck entryCheck) throws IOException {
        return new BoltCheck(file, entryCheck).run();
    }

    private CheckResult run() throws IOException {
        for (int page = 0; page < 2; page++) {
            int number = page;
            reportCorruption(() -> file.meta(number));
        }
        long pages = file.length() / meta.pageSize();
        if (pages < meta.highWater()) {
            report(
                    file.length(),
                    "the file ends here, with " + pages + " pages, and " + meta.highWater() + " were written");
        }
        reportCorruption(() ->
                walk.visitSubtree(file.page(meta.root()), "the list of buckets", 0, null, null, this::checkBucket));
        if (!bucketNames.containsAll(REQUIRED_BUCKETS)) {
            report(
                    0,
                    "etcd's buckets key and meta are not both here, so it would find no data: this is a copy of"
                            + " a running etcd's file that is torn, or not etcd's at all");
        }
        Optional<Boolean> checksumValid = checksumValid();
        long usedPages = walk.visitedPages.cardinality() + 2L;
        return new CheckResult(
                file.path().toString(),
                collector.count() == 0,
                usedPages,
                Math.max(0, meta.highWater() - usedPages),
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
        collector.accept(file.corrupt(offset, problem).corruption());
    }

    private void reportCorruption(Check check) throws IOException {
        try {
            check.run();
        } catch (CorruptionException e) {
            collector.accept(e.corruption());
        }
    }

    /** Checks a bucket with all its entries. etcd has no buckets within buckets. */
    private void checkBucket(Page rootPage, int bucketIndex) throws IOException, CorruptionException {
        String name = rootPage.key(bucketIndex).toStringUtf8();
        if (!rootPage.isBucket(bucketIndex)) {
            throw rootPage.corrupt(bucketIndex, "an entry lies in the list of buckets");
        }
        bucketNames.add(name);
        walk.visitSubtree(file.root(rootPage, bucketIndex), "bucket " + name, 0, null, null, (page, index) -> {
            if (page.isBucket(index)) {
                throw page.corrupt(index, "a bucket lies in bucket " + name + ", where etcd has none");
            }
            entries++;
            page.visit(index, (key, value) -> entryCheck.check(name, key, value));
        });
    }

    private Optional<Boolean> checksumValid() throws IOException {
        long end = file.length();
        if (end % SECTOR_BYTES != SnapshotChecksum.BYTES) {
            return Optional.empty();
        }
        SnapshotChecksum checksum = new SnapshotChecksum(end - SnapshotChecksum.BYTES);
        reportCorruption(() -> {
            for (long position = 0; position < end; position += DIGEST_CHUNK_BYTES) {
                checksum.update(file.read(position, (int) Math.min(DIGEST_CHUNK_BYTES, end - position))
                        .asReadOnlyByteBuffer());
            }
        });
        boolean matches = checksum.mismatch().isEmpty();
        if (!matches) {
            report(end - 1, "the checksum does not match: the snapshot was changed after it was taken");
        }
        return Optional.of(matches);
    }
}
