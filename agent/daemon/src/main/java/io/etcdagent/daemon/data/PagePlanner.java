package io.etcdagent.daemon.data;

import io.etcdagent.daemon.etcd.KeyPage;
import java.util.Arrays;

/**
 * Decides which keys to request next, page by page, until the whole range was read.
 *
 * <p>For each response etcd counts all keys up to the end of the requested range, whatever the limit is. If each page
 * requested everything up to the end of a large range, the total time would grow with the square of the number of keys.
 * So each page requests only a <em>block</em>: the keys that share their first {@link #depth} bytes with the first
 * requested key. The block becomes smaller if it holds many pages, and larger if it holds less than half a page. A
 * wrong guess only costs time.
 *
 * <p>Invariant: all keys of the range before {@link #from} were read, and none at or after it.
 */
final class PagePlanner {

    /** As the end of a range it means no end, and as the start the first possible key, as in etcd's protocol. */
    static final byte[] ZERO = {0};

    private static final int MAX_PAGES_PER_BLOCK = 8;
    private static final int GROWTH_FACTOR = 4;
    private static final int SHRINK_DIVISOR = 16;

    /**
     * The sizes of pages.
     *
     * @param initialKeys number of keys in the first page, when the size of the values is not known yet
     * @param maxKeys maximum number of keys in a page
     * @param targetBytes the size to aim for
     * @param maxBytes the maximum size; if a page is longer, smaller ones are requested
     */
    record PageSizes(int initialKeys, int maxKeys, int targetBytes, int maxBytes) {

        /**
         * For a heap of 32 MiB. The maximum number of keys limits how much etcd reads in vain for a page that turns out
         * too long, which happens if large values follow small ones. The maximum size has room for the largest key and
         * value that etcd accepts by default ({@code --max-request-bytes}, 1.5 MiB).
         */
        static final PageSizes DEFAULT = new PageSizes(16, 2048, 256 * 1024, 2 << 20);
    }

    private final PageSizes sizes;
    private final byte[] end;
    private byte[] from;
    private int depth;

    /** By how many bytes {@link #depth} shrinks after a small block. Doubles with each small block in a row. */
    private int depthStep = 1;

    private int limit;
    private boolean done;

    /** @param end the first key after the range, {@link #ZERO} for no end */
    PagePlanner(byte[] from, byte[] end, PageSizes sizes) {
        this.from = from;
        this.end = end;
        this.sizes = sizes;
        this.limit = sizes.initialKeys();
    }

    boolean done() {
        return done;
    }

    /** The first key to request. */
    byte[] from() {
        return from;
    }

    /** The end of the range to request. */
    byte[] blockEnd() {
        if (depth == 0) {
            return end;
        }
        byte[] block = KeyPage.prefixEnd(Arrays.copyOf(from, depth));
        boolean blockEndsFirst = !isUnbounded(block) && (isUnbounded(end) || Arrays.compareUnsigned(block, end) < 0);
        return blockEndsFirst ? block : end;
    }

    static boolean isUnbounded(byte[] end) {
        return Arrays.equals(end, ZERO);
    }

    /** The number of keys to request. */
    int limit() {
        return limit;
    }

    /**
     * Takes note of a page that was read.
     *
     * @param keys the number of keys in it
     * @param first its first key, if there is one
     * @param last its last key, if there is one
     * @param bytes its size
     * @param more whether the block has more keys
     * @param count the number of keys in the block
     */
    void recordPage(int keys, byte[] first, byte[] last, int bytes, boolean more, long count) {
        if (more) {
            // The next possible key is the last one plus a zero byte.
            from = Arrays.copyOf(last, last.length + 1);
            depthStep = 1;
            if (count > (long) MAX_PAGES_PER_BLOCK * limit) {
                int commonPrefixLength = Arrays.mismatch(first, last);
                depth = Math.min(
                        last.length, Math.max(depth + 1, commonPrefixLength < 0 ? first.length : commonPrefixLength));
            }
        } else {
            from = blockEnd();
            done = Arrays.equals(from, end);
            boolean small = keys < limit / 2;
            depth = Math.max(0, Math.min(depth, from.length) - (small ? depthStep : 0));
            depthStep = small ? depthStep * 2 : 1;
        }
        if (keys > 0) {
            long keysPerPage = Math.max(1, (long) sizes.targetBytes() * keys / Math.max(1, bytes));
            limit = (int) Math.min(Math.min(keysPerPage, (long) limit * GROWTH_FACTOR), sizes.maxKeys());
        }
    }

    /**
     * Takes note of a page that was too long.
     *
     * @return whether fewer keys can be requested
     */
    boolean shrink() {
        boolean canShrink = limit > 1;
        limit = Math.max(1, limit / SHRINK_DIVISOR);
        return canShrink;
    }
}
