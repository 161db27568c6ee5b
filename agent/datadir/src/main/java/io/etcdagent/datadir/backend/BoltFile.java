package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.etcdagent.datadir.Corruption;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A read-only view of a bbolt file. Each bucket is a B+ tree, and the latest valid meta page points to the
 * root bucket. The format is defined in bbolt's {@code internal/common} package. The file is not locked, so etcd may
 * have it open. Not thread-safe, except for reading a range of bytes.
 *
 * <p>bbolt is copy-on-write: a commit writes new pages and then overwrites the older meta page, and freed pages are
 * reused only by a later transaction. If both meta pages are unchanged after reading, everything read therefore belongs
 * to one commit, and any corruption found is real. See {@link #isUnchanged}. The pages of a commit are not
 * reused either while etcd has a read transaction on it. See {@link #openAt}.
 */
public final class BoltFile implements Closeable {

    /** The name of the root bucket in messages. */
    static final String ROOT_BUCKET = "the root bucket";

    private static final int META_BYTES = 64;
    private static final int META_CHECKSUM_OFFSET = 56;
    private static final long META_MAGIC = 0xED0CDAEDL;

    /** The depth at which a tree counts as corrupt. etcd's trees are typically three to five levels deep. */
    private static final int MAX_DEPTH = 16;

    /** The smallest page size at which bbolt probes for the second meta page if the first is invalid. */
    private static final int MIN_PROBED_PAGE_SIZE = 1 << 10;

    private static final int MAX_PROBED_PAGE_SIZE = 1 << 25;

    /** The largest plausible page. It fits four maximum-size values (1.5 MiB each by default, up to 10 MB). */
    private static final int MAX_PAGE_BYTES = 1 << 28;

    /** How much of a page is read at once, besides its elements' headers. It also bounds the JDK's native buffer. */
    private static final int CHUNK_BYTES = 64 << 10;

    /** Maps the hexadecimal magic number of a compression format to its decompression command. */
    private static final Map<String, String> DECOMPRESSORS = Map.of(
            "1f8b", "gunzip",
            "504b0304", "unzip",
            "28b52ffd", "unzstd",
            "fd377a585a00", "unxz",
            "425a68", "bunzip2",
            "04224d18", "unlz4");

    /** ByteString's own comparator takes a virtual call for each byte. */
    private static final Comparator<ByteString> KEY_ORDER =
            (a, b) -> Arrays.compareUnsigned(a.toByteArray(), b.toByteArray());

    /**
     * The contents of a meta page.
     *
     * @param root the root page of the root bucket
     * @param highWaterMark the first page ID that has never been allocated
     */
    public record Meta(int pageSize, long root, long highWaterMark, long transactionId) {}

    @FunctionalInterface
    public interface EntryVisitor {

        /**
         * Visits an entry. The key and value alias their page, so retaining either retains the entire page.
         *
         * @throws IOException only if the entry is malformed
         */
        void visit(ByteString key, ByteString value) throws IOException;
    }

    private static final String SQLITE_HEADER =
            HexFormat.of().formatHex("SQLite format 3\0".getBytes(StandardCharsets.US_ASCII));

    /** The bytes of a database, on a disk or in memory. */
    private interface Content extends Closeable {

        /** Reads like {@link FileChannel#read(ByteBuffer, long)}. */
        int read(ByteBuffer target, long position) throws IOException;

        long size() throws IOException;
    }

    private record FileContent(FileChannel channel) implements Content {

        @Override
        public int read(ByteBuffer target, long position) throws IOException {
            return channel.read(target, position);
        }

        @Override
        public long size() throws IOException {
            return channel.size();
        }

        @Override
        public void close() throws IOException {
            channel.close();
        }
    }

    private record MemoryContent(ByteString bytes) implements Content {

        @Override
        public int read(ByteBuffer target, long position) {
            if (position >= bytes.size()) {
                return -1;
            }
            int count = (int) Math.min(target.remaining(), bytes.size() - position);
            bytes.substring((int) position, (int) position + count).copyTo(target);
            return count;
        }

        @Override
        public long size() {
            return bytes.size();
        }

        @Override
        public void close() {}
    }

    private final Path path;
    private final Content content;
    private final int pageSize;
    private final ByteString metaPages;

    /** The IDs of the pages that have been read, including overflow pages. */
    private final BitSet readPages = new BitSet();

    /** The largest entry that fits in the heap. A larger one may still be valid. */
    private final long maxReadBytes = Runtime.getRuntime().maxMemory() / 4;

    private Meta meta;

    private BoltFile(Path path, Content content) throws IOException, CorruptionException {
        this.path = path;
        this.content = content;
        rejectOtherFormats();
        this.pageSize = findPageSize();
        this.metaPages = readMetaPages();
        this.meta = validMetas().stream()
                .max((a, b) -> Long.compareUnsigned(a.transactionId(), b.transactionId()))
                .orElseThrow(
                        () -> corruptionException(0, "no valid meta page: the file changed while it was being opened"));
    }

    /**
     * Opens a file.
     *
     * @throws IOException if the file is missing or unreadable
     * @throws CorruptionException if neither meta page is valid, in which case bbolt cannot open it either
     */
    public static BoltFile open(Path path) throws IOException, CorruptionException {
        return open(path, Optional.empty());
    }

    /**
     * Opens a file at the commit that a snapshot of it shows. What is read is valid only if etcd has kept the snapshot's
     * transaction open until afterward, and if this is the file that etcd uses. The caller has to verify both.
     *
     * @param snapshotStart the first bytes of the snapshot, which begins with the meta page of its transaction
     * @throws IOException if the file is missing or unreadable, or is too old to have that commit
     * @throws CorruptionException if the file or the snapshot has no valid meta page
     */
    public static BoltFile openAt(Path path, ByteString snapshotStart) throws IOException, CorruptionException {
        return open(path, Optional.of(snapshotStart));
    }

    private static BoltFile open(Path path, Optional<ByteString> snapshotStart)
            throws IOException, CorruptionException {
        FileChannel channel = MemberFiles.open(path);
        try {
            BoltFile file = new BoltFile(path, new FileContent(channel));
            if (snapshotStart.isPresent()) {
                file.selectCommit(snapshotStart.get());
            }
            return file;
        } catch (IOException | RuntimeException | CorruptionException e) {
            channel.close();
            throw e;
        }
    }

    /**
     * Opens a database that is in memory.
     *
     * @param name what messages call it
     */
    public static BoltFile of(String name, ByteString bytes) throws IOException, CorruptionException {
        return new BoltFile(Path.of(name), new MemoryContent(bytes));
    }

    private void selectCommit(ByteString snapshotStart) throws IOException, CorruptionException {
        if (snapshotStart.size() < Page.HEADER_BYTES + META_BYTES) {
            throw new IOException("the snapshot does not begin with a meta page");
        }
        Meta held = parseMeta(
                0, Page.HEADER_BYTES, snapshotStart.substring(Page.HEADER_BYTES, Page.HEADER_BYTES + META_BYTES));
        if (held.pageSize() != pageSize || Long.compareUnsigned(held.transactionId(), meta.transactionId()) > 0) {
            throw new IOException(path + " lacks etcd's latest commit");
        }
        meta = held;
    }

    /**
     * Returns whether a part of a snapshot equals this file in all pages that have been read. Other pages can differ,
     * because etcd goes on writing to those that the snapshot does not use.
     *
     * @param offset the position of the part in the snapshot
     */
    public boolean matchesReadPages(long offset, ByteString part) throws IOException, CorruptionException {
        int start = 0;
        while (start < part.size()) {
            long position = offset + start;
            int size = (int) Math.min(part.size() - start, pageSize - position % pageSize);
            if (readPages.get(Math.toIntExact(position / pageSize))
                    && !read(position, size).equals(part.substring(start, start + size))) {
                return false;
            }
            start += size;
        }
        return true;
    }

    @Override
    public void close() throws IOException {
        content.close();
    }

    public Path path() {
        return path;
    }

    public long length() throws IOException {
        return content.size();
    }

    /** Returns the meta page of the commit that is read: by default, the latest when the file was opened. */
    public Meta meta() {
        return meta;
    }

    /** Returns whether there has been no commit since the file was opened, so that all reads were consistent. */
    public boolean isUnchanged() throws IOException, CorruptionException {
        return readMetaPages().equals(metaPages);
    }

    /** Returns the valid meta pages in page order. */
    public List<Meta> validMetas() {
        List<Meta> metas = new ArrayList<>();
        for (int page = 0; page < 2; page++) {
            try {
                metas.add(parseMeta(page));
            } catch (CorruptionException ignored) {
                // BoltCheck reports invalid meta pages.
            }
        }
        return metas;
    }

    Meta parseMeta(int page) throws CorruptionException {
        return parseMeta(
                page,
                (long) page * pageSize + Page.HEADER_BYTES,
                metaPages.substring(page * META_BYTES, (page + 1) * META_BYTES));
    }

    CorruptionException corruptionException(long offset, String problem) {
        return new CorruptionException(new Corruption(path.toString(), offset, problem));
    }

    /**
     * Visits the entries of a bucket in key order, reporting and skipping corrupt parts. A missing bucket is treated as
     * empty, because the set of buckets varies between etcd versions.
     *
     * @return the size of the bucket's pages in bytes, or 0 for an inline bucket
     * @throws CorruptionException if corruption makes the bucket unreachable
     */
    public long walk(String bucket, EntryVisitor visitor, Consumer<Corruption> corruptions)
            throws IOException, CorruptionException {
        return walk(bucket, Order.ASCENDING, (page, index) -> page.visit(index, visitor), corruptions);
    }

    /** Like {@link #walk(String, EntryVisitor, Consumer)}, but leaves it to the visitor what is read of an entry. */
    long walk(String bucket, Order order, ElementVisitor visitor, Consumer<Corruption> corruptions)
            throws IOException, CorruptionException {
        Optional<Page> root = findBucketRoot(bucket, corruptions);
        TreeWalker walker = new TreeWalker(order, corruptions);
        if (root.isPresent()) {
            walker.visitSubtree(root.get(), "bucket " + bucket, 0, null, null, (page, index) -> {
                if (!page.isBucket(index)) {
                    visitor.visit(page, index);
                }
            });
        }
        return (long) walker.visitedPages.cardinality() * pageSize;
    }

    /** Returns the last key of a bucket, or empty if the bucket is empty or missing. */
    public Optional<ByteString> lastKey(String bucket) throws IOException, CorruptionException {
        Optional<Page> root = findBucketRoot(bucket, corruption -> {});
        if (root.isEmpty()) {
            return Optional.empty();
        }
        Page page = root.get();
        for (int depth = 0; !page.leaf; depth++) {
            if (depth == MAX_DEPTH) {
                throw page.corruptionException(0, "bucket " + bucket + " exceeds the maximum depth of " + MAX_DEPTH);
            }
            page = readPage(page.child(page.count - 1));
        }
        return page.count == 0 ? Optional.empty() : Optional.of(page.key(page.count - 1));
    }

    /** Returns the root page of a bucket, if it exists. A linear scan suffices for etcd's dozen buckets. */
    private Optional<Page> findBucketRoot(String name, Consumer<Corruption> corruptions)
            throws IOException, CorruptionException {
        ByteString bucketName = ByteString.copyFromUtf8(name);
        record Element(Page page, int index) {}
        List<Element> matches = new ArrayList<>();
        new TreeWalker(Order.ASCENDING, corruptions)
                .visitSubtree(readPage(meta.root()), ROOT_BUCKET, 0, null, null, (page, index) -> {
                    if (page.key(index).equals(bucketName) && page.isBucket(index)) {
                        matches.add(new Element(page, index));
                    }
                });
        return matches.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        readBucketRoot(matches.get(0).page(), matches.get(0).index()));
    }

    /** Returns the root page of the bucket in an element. An inline bucket's page is embedded in the element. */
    Page readBucketRoot(Page page, int index) throws IOException, CorruptionException {
        ByteString bucket = page.value(index);
        if (bucket.size() < Page.HEADER_BYTES) {
            throw page.corruptionException(index, "bucket header is too short (" + bucket.size() + " bytes)");
        }
        long root = Page.littleEndian(bucket).getLong(0);
        if (root != 0) {
            return readPage(root);
        }
        ByteString bytes = bucket.substring(Page.HEADER_BYTES);
        Page inline = new Page(this, 0, page.valueOffset(index) + Page.HEADER_BYTES, bytes.size(), bytes);
        if (!inline.leaf) {
            throw page.corruptionException(index, "inline bucket has a branch page");
        }
        return inline;
    }

    /** Reads and parses a page, including its overflow pages. */
    Page readPage(long id) throws IOException, CorruptionException {
        if (id < 2 || id >= meta.highWaterMark()) {
            throw corruptionException(
                    0,
                    "page ID " + Long.toUnsignedString(id) + " is out of range (2 to " + (meta.highWaterMark() - 1)
                            + ")");
        }
        ByteString firstPage = read(id * pageSize, pageSize);
        long overflow = Integer.toUnsignedLong(Page.littleEndian(firstPage).getInt(12));
        long length = (1 + overflow) * pageSize;
        if (overflow >= meta.highWaterMark() - id) {
            throw corruptionException(
                    id * pageSize + 12,
                    "page " + id + " has " + overflow + " overflow pages, which extend past the high-water mark");
        }
        if (length > MAX_PAGE_BYTES) {
            throw corruptionException(
                    id * pageSize + 12, "page " + id + " is implausibly large (" + length + " bytes)");
        }
        readPages.set(Math.toIntExact(id), Math.toIntExact(id + overflow + 1));
        int elements = Short.toUnsignedInt(Page.littleEndian(firstPage).getShort(10));
        int startBytes = (int) Math.min(length, CHUNK_BYTES + (long) elements * Page.ELEMENT_BYTES);
        ByteString start = firstPage;
        if (startBytes > pageSize) {
            byte[] bytes = new byte[startBytes];
            firstPage.copyTo(bytes, 0);
            start = readRest(id * pageSize, bytes, pageSize);
        }
        return new Page(this, id, id * pageSize, (int) length, start);
    }

    /** Reads a range of the file. A premature end of file is reported as corruption. */
    ByteString read(long offset, int length) throws IOException, CorruptionException {
        if (length > maxReadBytes) {
            throw new IOException("an entry of " + path + " is too large to read (" + length
                    + " bytes). Read the file on a machine with more memory");
        }
        return readRest(offset, new byte[length], 0);
    }

    /** Fills the array with the range of the file that begins at the offset, of which it has the first bytes already. */
    ByteString readRest(long offset, byte[] target, int knownBytes) throws IOException, CorruptionException {
        int length = target.length;
        ByteBuffer bytes = ByteBuffer.wrap(target).position(knownBytes);
        try {
            while (bytes.position() < length) {
                bytes.limit(Math.min(length, bytes.position() + CHUNK_BYTES));
                if (content.read(bytes, offset + bytes.position()) < 0) {
                    break;
                }
            }
        } catch (IOException e) {
            throw new IOException(path + ": " + e.getMessage(), e);
        }
        if (bytes.position() < length) {
            throw corruptionException(
                    offset, "unexpected end of file: cannot read " + length + " bytes, file size is " + content.size());
        }
        return UnsafeByteOperations.unsafeWrap(bytes.array());
    }

    private ByteString readMetaPages() throws IOException, CorruptionException {
        return read(Page.HEADER_BYTES, META_BYTES).concat(read((long) pageSize + Page.HEADER_BYTES, META_BYTES));
    }

    /** Rejects empty, compressed and SQLite files with a specific message, because these are common mistakes. */
    private void rejectOtherFormats() throws IOException, CorruptionException {
        if (content.size() == 0) {
            throw corruptionException(0, "the file is empty");
        }
        String header = HexFormat.of()
                .formatHex(read(0, (int) Math.min(Page.HEADER_BYTES, content.size()))
                        .toByteArray());
        if (header.equals(SQLITE_HEADER)) {
            throw new IOException(path + " is a SQLite database, not an etcd database. k3s uses SQLite"
                    + " unless it runs with --cluster-init. Read it with sqlite3.");
        }
        for (Map.Entry<String, String> format : DECOMPRESSORS.entrySet()) {
            if (header.startsWith(format.getKey())) {
                throw corruptionException(
                        0, "the file is compressed; decompress it with " + format.getValue() + " first");
            }
        }
    }

    /**
     * Reads the page size from a meta page. If the first meta page is invalid, probes for the second one, whose offset
     * depends on the page size.
     */
    private int findPageSize() throws IOException, CorruptionException {
        Corruption firstError;
        try {
            return parseMeta(0, Page.HEADER_BYTES, read(Page.HEADER_BYTES, META_BYTES))
                    .pageSize();
        } catch (CorruptionException e) {
            firstError = e.corruption();
        }
        for (int candidate = MIN_PROBED_PAGE_SIZE; candidate <= MAX_PROBED_PAGE_SIZE; candidate <<= 1) {
            try {
                long offset = (long) candidate + Page.HEADER_BYTES;
                if (parseMeta(1, offset, read(offset, META_BYTES)).pageSize() == candidate) {
                    return candidate;
                }
            } catch (CorruptionException ignored) {
                // Try the next page size.
            }
        }
        throw corruptionException(firstError.offset(), "no valid meta page (" + firstError.problem() + ")");
    }

    private Meta parseMeta(int page, long offset, ByteString bytes) throws CorruptionException {
        ByteBuffer meta = Page.littleEndian(bytes);
        if (Page.readUint32(meta, 0) != META_MAGIC) {
            throw corruptionException(
                    offset,
                    "meta page " + page + " has an invalid magic number: "
                            + Long.toHexString(Page.readUint32(meta, 0)));
        }
        // 64-bit FNV-1a.
        long checksum = 0xcbf29ce484222325L;
        for (int position = 0; position < META_CHECKSUM_OFFSET; position++) {
            checksum = (checksum ^ (meta.get(position) & 0xff)) * 0x100000001b3L;
        }
        if (meta.getLong(META_CHECKSUM_OFFSET) != checksum) {
            throw corruptionException(
                    offset + META_CHECKSUM_OFFSET,
                    "meta page " + page + " has a checksum mismatch: stored "
                            + Long.toHexString(meta.getLong(META_CHECKSUM_OFFSET)) + ", computed "
                            + Long.toHexString(checksum));
        }
        if (meta.getInt(4) != 2) {
            throw corruptionException(
                    offset + 4,
                    "meta page " + page + " has unsupported version " + Page.readUint32(meta, 4) + " (expected 2)");
        }
        long size = Page.readUint32(meta, 8);
        if (size < 512 || size > 1 << 20 || Long.bitCount(size) != 1) {
            throw corruptionException(offset + 8, "meta page " + page + " has an invalid page size: " + size);
        }
        long highWaterMark = meta.getLong(40);
        // A larger value would overflow the file size.
        if (highWaterMark < 3 || highWaterMark > Long.MAX_VALUE / size) {
            throw corruptionException(
                    offset + 40,
                    "meta page " + page + " has an invalid high-water mark: " + Long.toUnsignedString(highWaterMark));
        }
        return new Meta((int) size, meta.getLong(16), highWaterMark, meta.getLong(48));
    }

    @FunctionalInterface
    interface ElementVisitor {
        void visit(Page page, int index) throws IOException, CorruptionException;
    }

    /** The order in which keys are visited. */
    enum Order {
        ASCENDING,
        DESCENDING
    }

    /**
     * Traverses trees, visiting each page at most once so that it terminates on any input. Reports corrupt pages and
     * misordered keys, and continues past them.
     */
    final class TreeWalker {

        /** The IDs of the visited pages, including overflow pages. */
        final BitSet visitedPages = new BitSet();

        private final Order order;
        private final Consumer<Corruption> corruptions;

        TreeWalker(Order order, Consumer<Corruption> corruptions) {
            this.order = order;
            this.corruptions = corruptions;
        }

        /**
         * Visits the leaf elements of a subtree in order.
         *
         * @param treeName the name of the tree in messages
         * @param depth the depth of {@code page}, 0 for a root
         * @param lowerBound the inclusive lower bound for keys, or null
         * @param upperBound the exclusive upper bound for keys, or null
         */
        void visitSubtree(
                Page page,
                String treeName,
                int depth,
                @Nullable ByteString lowerBound,
                @Nullable ByteString upperBound,
                ElementVisitor visitor)
                throws IOException {
            try {
                markVisited(page, treeName, depth);
            } catch (CorruptionException e) {
                corruptions.accept(e.corruption());
                return;
            }
            for (int position = 0; position < page.count; position++) {
                int index = order == Order.ASCENDING ? position : page.count - 1 - position;
                try {
                    checkOrder(page, index, treeName, lowerBound, upperBound);
                    if (page.leaf) {
                        visitor.visit(page, index);
                    } else {
                        ByteString nextKey = index + 1 < page.count ? page.key(index + 1) : upperBound;
                        visitSubtree(
                                readPage(page.child(index)), treeName, depth + 1, page.key(index), nextKey, visitor);
                    }
                } catch (CorruptionException e) {
                    corruptions.accept(e.corruption());
                }
            }
        }

        private void markVisited(Page page, String treeName, int depth) throws CorruptionException {
            if (depth == MAX_DEPTH) {
                throw page.corruptionException(0, treeName + " exceeds the maximum depth of " + MAX_DEPTH);
            }
            if (depth > 0 && page.count == 0) {
                throw page.corruptionException(0, "page " + page.id + " of " + treeName + " is empty");
            }
            // An inline page has no ID.
            if (page.id != 0) {
                int from = Math.toIntExact(page.id);
                int to = from + page.length / pageSize;
                if (!visitedPages.get(from, to).isEmpty()) {
                    throw page.corruptionException(0, "page " + page.id + " is referenced more than once");
                }
                visitedPages.set(from, to);
            }
        }

        private void checkOrder(
                Page page, int index, String treeName, @Nullable ByteString lowerBound, @Nullable ByteString upperBound)
                throws IOException, CorruptionException {
            ByteString key = page.key(index);
            String problem;
            if (index > 0 && KEY_ORDER.compare(key, page.key(index - 1)) <= 0) {
                problem = "is out of order";
            } else if (lowerBound != null && KEY_ORDER.compare(key, lowerBound) < 0) {
                problem = "is below its page's range";
            } else if (upperBound != null && KEY_ORDER.compare(key, upperBound) >= 0) {
                problem = "is above its page's range";
            } else {
                return;
            }
            corruptions.accept(page.corruptionException(index, "a key in " + treeName + ' ' + problem)
                    .corruption());
        }
    }
}
