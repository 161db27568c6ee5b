package io.etcdagent.datadir;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;

/**
 * Aggregates key counts and sizes by prefix, like du(1). Keys must be added in sorted order, so a prefix is complete as
 * soon as a key outside it arrives, and no keys need to be retained.
 *
 * <p>Prefixes end with a {@code /}; a leading slash alone is not a prefix. The prefixes of {@code /registry/pods/a/b}
 * are {@code /registry/}, {@code /registry/pods/} and {@code /registry/pods/a/}.
 *
 * <p>To bound memory use, the smallest completed prefixes are folded into one summary entry per parent. The totals of
 * the remaining prefixes stay exact.
 */
public final class PrefixSizes {

    /**
     * The totals of one prefix, or of several folded prefixes.
     *
     * @param prefix the prefix, or the parent of the folded prefixes
     * @param depth the number of levels below the root
     * @param bytes the size of keys and values, excluding storage overhead
     * @param latestRevision the highest mod revision of the keys; 0 if there are none or the entry is folded
     * @param foldedCount the number of prefixes in a folded entry, otherwise 0
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared or modified
    public record Size(byte[] prefix, int depth, long keys, long bytes, long latestRevision, long foldedCount) {}

    /** The approximate heap size of a node, excluding its prefix. */
    private static final long NODE_OVERHEAD_BYTES = 150;

    private final int depth;
    private final long maxMemoryBytes;
    private final Node root;

    /** The prefixes of the last key, longest first. Completed prefixes become children of their parent. */
    private final Deque<Node> openNodes = new ArrayDeque<>();

    private long memoryBytes;

    /**
     * Creates an empty aggregation.
     *
     * @param prefix the root prefix, which all keys share
     * @param depth the number of levels to aggregate below the root
     * @param maxMemoryBytes the approximate memory budget
     */
    public PrefixSizes(byte[] prefix, int depth, long maxMemoryBytes) {
        this.depth = depth;
        this.maxMemoryBytes = maxMemoryBytes;
        this.root = new Node(prefix);
        openNodes.push(root);
    }

    /**
     * Adds a key, which must sort after the previous one.
     *
     * @param bytes the combined size of the key and its value
     */
    public void add(byte[] key, long bytes, long revision) {
        while (openNodes.size() > 1 && !openNodes.element().isPrefixOf(key)) {
            closeNode();
        }
        int end = nextPrefixLength(key, openNodes.element().prefix.length);
        while (openNodes.size() <= depth && end > 0) {
            openNodes.push(new Node(Arrays.copyOf(key, end)));
            end = nextPrefixLength(key, end);
        }
        for (Node node : openNodes) {
            node.keys++;
            node.bytes += bytes;
            node.latestRevision = Math.max(node.latestRevision, revision);
        }
    }

    /** Returns all prefixes in depth-first order, starting with the root. Siblings are sorted by descending size. */
    public List<Size> finish() {
        while (openNodes.size() > 1) {
            closeNode();
        }
        List<Size> sizes = new ArrayList<>();
        root.appendSizes(0, sizes);
        return sizes;
    }

    /** Returns the length of the prefix up to and including the next separator, or 0 if there is none. */
    private static int nextPrefixLength(byte[] key, int from) {
        for (int i = Math.max(1, from); i < key.length; i++) {
            if (key[i] == '/') {
                return i + 1;
            }
        }
        return 0;
    }

    private void closeNode() {
        Node completedNode = openNodes.pop();
        openNodes.element().children.add(completedNode);
        memoryBytes += completedNode.memoryBytes();
        if (memoryBytes > maxMemoryBytes) {
            foldSmallerHalf();
        }
    }

    /**
     * Folds the smaller half of the completed prefixes. A child is never larger than its parent, so the descendants of
     * a folded prefix are also in the smaller half.
     */
    private void foldSmallerHalf() {
        List<Node> completedNodes = new ArrayList<>();
        openNodes.forEach(node -> node.collect(completedNodes));
        long[] sizes =
                completedNodes.stream().mapToLong(node -> node.bytes).sorted().toArray();
        openNodes.forEach(node -> node.fold(sizes[sizes.length / 2]));
        completedNodes.clear();
        openNodes.forEach(node -> node.collect(completedNodes));
        memoryBytes = completedNodes.stream().mapToLong(Node::memoryBytes).sum();
    }

    private static final class Node {

        private final byte[] prefix;
        private final List<Node> children = new ArrayList<>();
        private long keys;
        private long bytes;
        private long latestRevision;
        private long foldedCount;
        private long foldedKeys;
        private long foldedBytes;

        Node(byte[] prefix) {
            this.prefix = prefix;
        }

        boolean isPrefixOf(byte[] key) {
            return key.length >= prefix.length && Arrays.equals(key, 0, prefix.length, prefix, 0, prefix.length);
        }

        long memoryBytes() {
            return NODE_OVERHEAD_BYTES + prefix.length;
        }

        void collect(List<Node> nodes) {
            for (Node node : children) {
                nodes.add(node);
                node.collect(nodes);
            }
        }

        void fold(long maxBytes) {
            for (Iterator<Node> nodes = children.iterator(); nodes.hasNext(); ) {
                Node node = nodes.next();
                if (node.bytes <= maxBytes) {
                    nodes.remove();
                    foldedCount++;
                    foldedKeys += node.keys;
                    foldedBytes += node.bytes;
                } else {
                    node.fold(maxBytes);
                }
            }
        }

        void appendSizes(int level, List<Size> sizes) {
            sizes.add(new Size(prefix, level, keys, bytes, latestRevision, 0));
            children.sort(Comparator.comparingLong((Node node) -> node.bytes)
                    .reversed()
                    .thenComparing(node -> node.prefix, Arrays::compareUnsigned));
            children.forEach(node -> node.appendSizes(level + 1, sizes));
            if (foldedCount > 0) {
                sizes.add(new Size(prefix, level + 1, foldedKeys, foldedBytes, 0, foldedCount));
            }
        }
    }
}
