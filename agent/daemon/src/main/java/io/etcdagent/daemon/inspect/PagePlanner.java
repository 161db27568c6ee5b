package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.etcd.client.KeyPage;
import java.util.Arrays;

/**
 * Plans the page requests for scanning a key range.
 *
 * <p>For each request, etcd counts all keys up to the end of the requested range, regardless of the limit. Requesting
 * the entire remaining range for every page would therefore take quadratic time. Instead, each request covers only a
 * <em>subrange</em>: the keys that share their first {@link #depth} bytes with the start key. The subrange is narrowed
 * if it spans many pages, and widened if it holds less than half a page. A poor estimate affects only performance.
 *
 * <p>Invariant: all keys in the range before {@link #from} have been read, and none at or after it.
 */
final class PagePlanner {

    /**
     * The key {@code \0}. In etcd's API, it is the lowest possible start key, and as a range end it means unbounded.
     */
    static final byte[] ZERO = {0};

    private static final int MAX_PAGES_PER_SUBRANGE = 8;

    /**
     * Limits the length of a range end. A request also has the start key, and etcd takes only 512 KiB more than its
     * longest key.
     */
    private static final int MAX_DEPTH = 4096;

    private static final int GROWTH_FACTOR = 4;
    private static final int SHRINK_DIVISOR = 16;

    /**
     * The page size limits.
     *
     * @param initialKeys the number of keys in the first page, before any value sizes have been observed
     * @param maxKeys the maximum number of keys per page
     * @param targetBytes the target page size
     * @param maxBytes the maximum page size. A larger page is requested again with fewer keys
     */
    record PageSizes(int initialKeys, int maxKeys, int targetBytes, int maxBytes) {

        /**
         * The limits for a 32 MiB heap. The key limit bounds the work wasted on an oversized page, which occurs when
         * large values follow small ones. The byte limit fits the largest request that etcd accepts by default ({@code
         * --max-request-bytes}, 1.5 MiB).
         */
        static final PageSizes DEFAULT = new PageSizes(16, 2048, 256 * 1024, 2 << 20);
    }

    private final PageSizes sizes;
    private final byte[] end;
    private byte[] from;
    private int depth;

    /**
     * The amount by which {@link #depth} decreases after a small subrange. Doubles with each consecutive small
     * subrange.
     */
    private int depthStep = 1;

    private int limit;
    private boolean done;

    /** Creates a planner for the range [from, end), where an end of {@link #ZERO} means unbounded. */
    PagePlanner(byte[] from, byte[] end, PageSizes sizes) {
        this.from = from;
        this.end = end;
        this.sizes = sizes;
        this.limit = sizes.initialKeys();
    }

    boolean isDone() {
        return done;
    }

    /** Returns the start key of the next request. */
    byte[] from() {
        return from;
    }

    /** Returns the range end of the next request. */
    byte[] subrangeEnd() {
        if (depth == 0) {
            return end;
        }
        byte[] subrange = KeyPage.prefixEnd(Arrays.copyOf(from, depth));
        boolean prefixEndsFirst =
                !isUnbounded(subrange) && (isUnbounded(end) || Arrays.compareUnsigned(subrange, end) < 0);
        return prefixEndsFirst ? subrange : end;
    }

    static boolean isUnbounded(byte[] end) {
        return Arrays.equals(end, ZERO);
    }

    /** Returns the key limit of the next request. */
    int limit() {
        return limit;
    }

    /** Advances past a page and adapts the subrange and the limit. */
    void recordPage(KeyPage page) {
        int keys = page.entries().size();
        if (page.hasMore()) {
            byte[] first = page.firstKey();
            byte[] last = page.lastKey();
            // The successor of a key is the key followed by a zero byte.
            from = Arrays.copyOf(last, last.length + 1);
            depthStep = 1;
            if (page.count() > (long) MAX_PAGES_PER_SUBRANGE * limit) {
                int commonPrefixLength = Arrays.mismatch(first, last);
                depth = Math.min(
                        Math.min(last.length, MAX_DEPTH),
                        Math.max(depth + 1, commonPrefixLength < 0 ? first.length : commonPrefixLength));
            }
        } else {
            from = subrangeEnd();
            done = Arrays.equals(from, end);
            // With large entries the limit is one key, and an empty subrange must still widen the next.
            boolean small = keys < Math.max(1, limit / 2);
            depth = Math.max(0, Math.min(depth, from.length) - (small ? depthStep : 0));
            depthStep = small ? depthStep * 2 : 1;
        }
        if (keys > 0) {
            long keysPerPage = Math.max(1, (long) sizes.targetBytes() * keys / Math.max(1, page.length()));
            limit = (int) Math.min(Math.min(keysPerPage, (long) limit * GROWTH_FACTOR), sizes.maxKeys());
        }
    }

    /**
     * Reduces the limit after an oversized page.
     *
     * @return false if the limit was already one key
     */
    boolean shrink() {
        boolean canShrink = limit > 1;
        limit = Math.max(1, limit / SHRINK_DIVISOR);
        return canShrink;
    }
}
