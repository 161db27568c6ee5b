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
import java.util.BitSet;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A bbolt file, open for reading. It consists of pages: each bucket is a B+ tree, and the newer valid one of two meta
 * pages leads to the list of buckets (bbolt, internal/common/page.go and meta.go). We take no lock, so etcd may have
 * the file open. Not thread-safe.
 *
 * <p>bbolt never writes to a page that can be reached from the newest meta page. It writes new pages, and then the
 * older meta page; only the next transaction reuses pages. So if both meta pages are still the same after reading,
 * everything that was read belongs to one commit, and all damage that was found is real: see {@link #isUnchanged}.
 */
public final class BoltFile implements Closeable {

    private static final int META_BYTES = 64;
    private static final int META_CHECKSUM_OFFSET = 56;
    private static final long META_MAGIC = 0xED0CDAEDL;

    /** Trees in etcd are three to five pages deep. */
    private static final int MAX_DEPTH = 16;

    /** If the first meta page is not valid, bbolt looks for the second behind a page of one of these sizes. */
    private static final int MIN_PROBED_PAGE_SIZE = 1 << 10;

    private static final int MAX_PROBED_PAGE_SIZE = 1 << 25;

    /**
     * A leaf has up to four large values. A value has up to 1.5 MiB, or up to 10 MB if etcd is configured to accept
     * more.
     */
    private static final int MAX_PAGE_BYTES = 1 << 28;

    /** The program that unpacks a file, by its first bytes in hexadecimal. */
    private static final Map<String, String> DECOMPRESSORS = Map.of(
            "1f8b", "gunzip",
            "504b0304", "unzip",
            "28b52ffd", "unzstd",
            "fd377a585a00", "unxz",
            "425a68", "bunzip2",
            "04224d18", "unlz4");

    private static final Comparator<ByteString> KEY_ORDER = ByteString.unsignedLexicographicalComparator();

    /**
     * The content of a meta page.
     *
     * @param root the page at which the list of buckets begins
     * @param highWater the first page number that was never used
     */
    public record Meta(int pageSize, long root, long highWater, long transaction) {}

    @FunctionalInterface
    public interface EntryVisitor {

        /**
         * Takes an entry. Key and value share the memory of their page, so keeping one of them keeps the whole page in
         * memory.
         *
         * @throws IOException if the entry is not as etcd writes it, and for no other reason
         */
        void visit(ByteString key, ByteString value) throws IOException;
    }

    private static final String SQLITE_HEADER =
            HexFormat.of().formatHex("SQLite format 3\0".getBytes(StandardCharsets.US_ASCII));

    private final Path path;
    private final FileChannel channel;
    private final int pageSize;
    private final ByteString metaPages;
    private final Meta meta;

    private BoltFile(Path path, FileChannel channel) throws IOException, CorruptionException {
        this.path = path;
        this.channel = channel;
        rejectOtherFormats();
        this.pageSize = findPageSize();
        this.metaPages = metaPages();
        this.meta = validMetas().stream()
                .max((a, b) -> Long.compareUnsigned(a.transaction(), b.transaction()))
                .orElseThrow(() -> corrupt(0, "neither meta page is valid any more: the file was changed just now"));
    }

    /**
     * Opens a file.
     *
     * @throws IOException if the file does not exist or may not be read
     * @throws CorruptionException if neither meta page is valid; bbolt would not open the file either
     */
    public static BoltFile open(Path path) throws IOException, CorruptionException {
        FileChannel channel = MemberFiles.open(path);
        try {
            return new BoltFile(path, channel);
        } catch (IOException | RuntimeException | CorruptionException e) {
            channel.close();
            throw e;
        }
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }

    public Path path() {
        return path;
    }

    public long length() throws IOException {
        return channel.size();
    }

    /** The meta page of the newest commit when the file was opened. */
    public Meta meta() {
        return meta;
    }

    /** Whether there was no commit since the file was opened. Then everything that was read belongs to one commit. */
    public boolean isUnchanged() throws IOException, CorruptionException {
        return metaPages().equals(metaPages);
    }

    /** The valid meta pages, in the order of their numbers. */
    public List<Meta> validMetas() {
        List<Meta> valid = new ArrayList<>();
        for (int page = 0; page < 2; page++) {
            try {
                valid.add(meta(page));
            } catch (CorruptionException e) {
                // BoltCheck reports what is wrong with it.
            }
        }
        return valid;
    }

    Meta meta(int page) throws CorruptionException {
        return meta(
                page,
                (long) page * pageSize + Page.HEADER_BYTES,
                metaPages.substring(page * META_BYTES, (page + 1) * META_BYTES));
    }

    CorruptionException corrupt(long offset, String problem) {
        return new CorruptionException(new Corruption(path.toString(), offset, problem));
    }

    /**
     * Visits the entries of a bucket in the order of their keys. Damaged parts are reported and skipped. A missing
     * bucket counts as empty, because each version of etcd has other buckets.
     *
     * @return the size of the bucket's pages in bytes; 0 for a bucket so small that it has none of its own
     * @throws CorruptionException if the damage makes the bucket unreachable
     */
    public long walk(String bucket, EntryVisitor visitor, Consumer<Corruption> corruptions)
            throws IOException, CorruptionException {
        Optional<Page> root = bucket(bucket, corruptions);
        TreeWalker walker = new TreeWalker(corruptions);
        if (root.isPresent()) {
            walker.visitSubtree(root.get(), "bucket " + bucket, 0, null, null, (page, index) -> {
                if (!page.isBucket(index)) {
                    page.visit(index, visitor);
                }
            });
        }
        return (long) walker.visitedPages.cardinality() * pageSize;
    }

    /** The last key of a bucket; empty if there is none, or no such bucket. */
    public Optional<ByteString> lastKey(String bucket) throws IOException, CorruptionException {
        Optional<Page> root = bucket(bucket, corruption -> {});
        if (root.isEmpty()) {
            return Optional.empty();
        }
        Page page = root.get();
        for (int depth = 0; !page.leaf; depth++) {
            if (depth == MAX_DEPTH) {
                throw page.corrupt(0, "the tree of bucket " + bucket + " is more than " + MAX_DEPTH + " pages deep");
            }
            page = page(page.child(page.count - 1));
        }
        return page.count == 0 ? Optional.empty() : Optional.of(page.key(page.count - 1));
    }

    /**
     * The root page of a bucket; empty if there is no such bucket. The whole list is read, which has only a dozen
     * buckets.
     */
    private Optional<Page> bucket(String name, Consumer<Corruption> corruptions)
            throws IOException, CorruptionException {
        ByteString bucketName = ByteString.copyFromUtf8(name);
        record Element(Page page, int index) {}
        List<Element> matches = new ArrayList<>();
        new TreeWalker(corruptions)
                .visitSubtree(page(meta.root()), "the list of buckets", 0, null, null, (page, index) -> {
                    if (page.key(index).equals(bucketName) && page.isBucket(index)) {
                        matches.add(new Element(page, index));
                    }
                });
        return matches.isEmpty()
                ? Optional.empty()
                : Optional.of(root(matches.get(0).page(), matches.get(0).index()));
    }

    /**
     * The root page of the bucket that an element describes. The only page of a small bucket is in the element itself.
     */
    Page root(Page page, int index) throws IOException, CorruptionException {
        ByteString bucket = page.value(index);
        if (bucket.size() < Page.HEADER_BYTES) {
            throw page.corrupt(index, "a bucket has " + bucket.size() + " bytes, fewer than every bucket has");
        }
        long root = Page.littleEndian(bucket).getLong(0);
        if (root != 0) {
            return page(root);
        }
        Page inline =
                new Page(path, 0, page.valueOffset(index) + Page.HEADER_BYTES, bucket.substring(Page.HEADER_BYTES));
        if (!inline.leaf) {
            throw page.corrupt(index, "a bucket within an element is a branch, which leads nowhere");
        }
        return inline;
    }

    /** Reads a page of a tree, with its overflow pages. */
    Page page(long id) throws IOException, CorruptionException {
        return new Page(path, id, id * pageSize, bytes(id));
    }

    /** The bytes of a page, with its overflow pages. */
    ByteString bytes(long id) throws IOException, CorruptionException {
        if (id < 2 || id >= meta.highWater()) {
            throw corrupt(
                    0,
                    "the file refers to page " + Long.toUnsignedString(id) + ", but only pages 2 to "
                            + (meta.highWater() - 1) + " are in use");
        }
        ByteString firstPage = read(id * pageSize, pageSize);
        long overflow = Integer.toUnsignedLong(Page.littleEndian(firstPage).getInt(12));
        if (overflow == 0) {
            return firstPage;
        }
        long length = (1 + overflow) * pageSize;
        if (overflow >= meta.highWater() - id) {
            throw corrupt(
                    id * pageSize + 12,
                    "page " + id + " is said to run over into " + overflow + " pages, beyond the last that is used");
        }
        if (length > MAX_PAGE_BYTES) {
            throw corrupt(
                    id * pageSize + 12,
                    "page " + id + " is said to have " + length + " bytes, more than etcd's values take");
        }
        // The page may be undamaged, but it does not fit into memory.
        if (length > Runtime.getRuntime().maxMemory() / 4) {
            throw new IOException("page " + id + " of " + path + " is too large to check here, with " + length
                    + " bytes: check the file on a machine with more memory");
        }
        return read(id * pageSize, (int) length);
    }

    /** Reads bytes of the file. It is damage if the file ends before them. */
    ByteString read(long offset, int length) throws IOException, CorruptionException {
        ByteBuffer bytes = ByteBuffer.allocate(length);
        try {
            while (bytes.hasRemaining() && channel.read(bytes, offset + bytes.position()) >= 0) {}
        } catch (IOException e) {
            throw new IOException(path + ": " + e.getMessage(), e);
        }
        if (bytes.hasRemaining()) {
            throw corrupt(
                    offset, "there should be " + length + " bytes here, but the whole file has only " + channel.size());
        }
        return UnsafeByteOperations.unsafeWrap(bytes.array());
    }

    private ByteString metaPages() throws IOException, CorruptionException {
        return read(Page.HEADER_BYTES, META_BYTES).concat(read((long) pageSize + Page.HEADER_BYTES, META_BYTES));
    }

    /**
     * Refuses empty, compressed and SQLite files. Operators mistake them for a backend file, and the message says what they
     * are.
     */
    private void rejectOtherFormats() throws IOException, CorruptionException {
        if (channel.size() == 0) {
            throw corrupt(0, "the file is empty");
        }
        String header = HexFormat.of()
                .formatHex(read(0, (int) Math.min(Page.HEADER_BYTES, channel.size()))
                        .toByteArray());
        if (header.equals(SQLITE_HEADER)) {
            throw new IOException(path + " is a SQLite database, not a backend file of etcd. k3s uses one instead of"
                    + " etcd, unless it runs with --cluster-init. To read it: sqlite3 " + path + " .tables");
        }
        for (Map.Entry<String, String> format : DECOMPRESSORS.entrySet()) {
            if (header.startsWith(format.getKey())) {
                throw corrupt(
                        0, "the file is compressed; unpack it first (" + format.getValue() + ") and check the result");
            }
        }
    }

    /**
     * Finds the page size. Each meta page contains it. If the first one is not valid, the second one must be searched
     * for, because its place depends on the page size.
     */
    private int findPageSize() throws IOException, CorruptionException {
        Corruption firstError;
        try {
            return meta(0, Page.HEADER_BYTES, read(Page.HEADER_BYTES, META_BYTES))
                    .pageSize();
        } catch (CorruptionException e) {
            firstError = e.corruption();
        }
        for (int candidate = MIN_PROBED_PAGE_SIZE; candidate <= MAX_PROBED_PAGE_SIZE; candidate <<= 1) {
            try {
                long offset = (long) candidate + Page.HEADER_BYTES;
                if (meta(1, offset, read(offset, META_BYTES)).pageSize() == candidate) {
                    return candidate;
                }
            } catch (CorruptionException e) {
                // Pages may be larger.
            }
        }
        throw corrupt(
                firstError.offset(),
                "no meta page is valid, so the data cannot be found (" + firstError.problem() + ")");
    }

    private Meta meta(int page, long offset, ByteString bytes) throws CorruptionException {
        ByteBuffer meta = Page.littleEndian(bytes);
        if (Page.readUint32(meta, 0) != META_MAGIC) {
            throw corrupt(
                    offset,
                    "meta page " + page + " does not begin as one of bbolt: "
                            + Long.toHexString(Page.readUint32(meta, 0)));
        }
        // 64-bit FNV-1a.
        long checksum = 0xcbf29ce484222325L;
        for (int position = 0; position < META_CHECKSUM_OFFSET; position++) {
            checksum = (checksum ^ (meta.get(position) & 0xff)) * 0x100000001b3L;
        }
        if (meta.getLong(META_CHECKSUM_OFFSET) != checksum) {
            throw corrupt(
                    offset + META_CHECKSUM_OFFSET,
                    "the checksum of meta page " + page + " is " + Long.toHexString(meta.getLong(META_CHECKSUM_OFFSET))
                            + ", and of its bytes " + Long.toHexString(checksum));
        }
        if (meta.getInt(4) != 2) {
            throw corrupt(
                    offset + 4,
                    "meta page " + page + " is of version " + Page.readUint32(meta, 4) + "; only 2 is known");
        }
        long size = Page.readUint32(meta, 8);
        if (size < 512 || size > 1 << 20 || Long.bitCount(size) != 1) {
            throw corrupt(offset + 8, "meta page " + page + " says that a page has " + size + " bytes");
        }
        long highWater = meta.getLong(40);
        // No file can have more pages.
        if (highWater < 3 || highWater > Long.MAX_VALUE / size) {
            throw corrupt(
                    offset + 40,
                    "meta page " + page + " says that " + Long.toUnsignedString(highWater) + " pages are used");
        }
        return new Meta((int) size, meta.getLong(16), highWater, meta.getLong(48));
    }

    @FunctionalInterface
    interface ElementVisitor {
        void visit(Page page, int index) throws IOException, CorruptionException;
    }

    /**
     * Walks through trees and never visits a page twice, so it terminates whatever the file contains. It reports
     * damaged pages and keys out of order, and continues after them.
     */
    final class TreeWalker {

        /** The pages that were visited, including their overflow pages. */
        final BitSet visitedPages = new BitSet();

        private final Consumer<Corruption> corruptions;

        TreeWalker(Consumer<Corruption> corruptions) {
            this.corruptions = corruptions;
        }

        /**
         * Visits all elements of the leaves below a page, in their order.
         *
         * @param depth how many pages are above this one
         * @param low the least key that is allowed; null if there is no limit
         * @param high all keys must be less than this; null if there is no limit
         */
        void visitSubtree(
                Page page,
                String tree,
                int depth,
                @Nullable ByteString low,
                @Nullable ByteString high,
                ElementVisitor visitor)
                throws IOException {
            try {
                markVisited(page, tree, depth);
            } catch (CorruptionException e) {
                corruptions.accept(e.corruption());
                return;
            }
            ByteString previousKey = null;
            for (int index = 0; index < page.count; index++) {
                ByteString key = page.key(index);
                try {
                    checkOrder(page, index, tree, previousKey, low, high);
                    previousKey = key;
                    if (page.leaf) {
                        visitor.visit(page, index);
                    } else {
                        ByteString nextKey = index + 1 < page.count ? page.key(index + 1) : high;
                        visitSubtree(page(page.child(index)), tree, depth + 1, key, nextKey, visitor);
                    }
                } catch (CorruptionException e) {
                    corruptions.accept(e.corruption());
                }
            }
        }

        private void markVisited(Page page, String tree, int depth) throws CorruptionException {
            if (depth == MAX_DEPTH) {
                throw page.corrupt(0, "the tree of " + tree + " is more than " + MAX_DEPTH + " pages deep");
            }
            if (depth > 0 && page.count == 0) {
                throw page.corrupt(0, "page " + page.id + " of " + tree + " is empty");
            }
            // The page of a small bucket is in an element, and has no number.
            if (page.id != 0) {
                int from = Math.toIntExact(page.id);
                int to = from + page.bytes.size() / pageSize;
                int overlap = visitedPages.nextSetBit(from);
                if (overlap >= 0 && overlap < to) {
                    throw page.corrupt(0, "page " + page.id + " is in use already elsewhere");
                }
                visitedPages.set(from, to);
            }
        }

        private void checkOrder(
                Page page,
                int index,
                String tree,
                @Nullable ByteString previousKey,
                @Nullable ByteString low,
                @Nullable ByteString high) {
            ByteString key = page.key(index);
            String problem = previousKey != null && KEY_ORDER.compare(key, previousKey) <= 0
                    ? "does not come after the one before it"
                    : low != null && KEY_ORDER.compare(key, low) < 0
                            ? "belongs before the page in which it is"
                            : high != null && KEY_ORDER.compare(key, high) >= 0
                                    ? "belongs behind the page in which it is"
                                    : "";
            if (!problem.isEmpty()) {
                corruptions.accept(
                        page.corrupt(index, "a key of " + tree + ' ' + problem).corruption());
            }
        }
    }
}
