package io.etcdagent.datadir;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;

/**
 * Counts keys and bytes by prefix, as du(1) does by directory. The keys must come in order. A prefix is then complete
 * as soon as the first key after it comes, and no keys have to be kept.
 *
 * <p>A prefix ends with a {@code /}, but one at the very beginning of a key does not count. The prefixes of
 * {@code /registry/pods/a/b} are {@code /registry/}, {@code /registry/pods/} and {@code /registry/pods/a/}.
 *
 * <p>Memory is limited. If there are too many prefixes, the smallest complete ones are folded: each prefix has one
 * entry for all small ones directly in it. The numbers of the others stay exact.
 */
public final class PrefixSizes {

    /**
     * The size of a prefix, or of several small ones that were folded into one entry.
     *
     * @param prefix with which these keys begin; for folded prefixes, the one that contains them
     * @param depth how many levels it is below the root
     * @param bytes the size of keys and values, without the overhead of etcd and its file
     * @param latestRevision the newest revision that changed one of these keys; 0 if there are none, or for folded
     *     prefixes
     * @param folded how many prefixes were folded into this entry; 0 for a single prefix
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared, and nobody writes to it
    public record Size(byte[] prefix, int depth, long keys, long bytes, long latestRevision, long folded) {}

    /** Approximately how many bytes a prefix takes in memory, in addition to its name. */
    private static final long NODE_OVERHEAD_BYTES = 150;

    private final int depth;
    private final long maxMemoryBytes;
    private final Node root;

    /**
     * The prefixes of the last key, the longest first. Complete prefixes are among the children of the one that
     * contains them.
     */
    private final Deque<Node> openNodes = new ArrayDeque<>();

    private long memoryBytes;

    /**
     * @param prefix with which every key begins; it is the root
     * @param depth how many levels to count below the root; 0 for the root alone
     * @param maxMemoryBytes approximately how many bytes the prefixes may take in memory, such as {@code 4 << 20}
     */
    public PrefixSizes(byte[] prefix, int depth, long maxMemoryBytes) {
        this.depth = depth;
        this.maxMemoryBytes = maxMemoryBytes;
        this.root = new Node(prefix);
        openNodes.push(root);
    }

    /**
     * Counts a key, which must come after the previous one.
     *
     * @param bytes the size of key and value together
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

    /** Returns the root, and then the prefixes in it, the largest first. Each is followed by those in it. */
    public List<Size> finish() {
        while (openNodes.size() > 1) {
            closeNode();
        }
        List<Size> sizes = new ArrayList<>();
        root.appendSizes(0, sizes);
        return sizes;
    }

    /** The length of the prefix that ends with the next separator; 0 if there is none. */
    private static int nextPrefixLength(byte[] key, int from) {
        for (int i = Math.max(1, from); i < key.length; i++) {
            if (key[i] == '/') {
                return i + 1;
            }
        }
        return 0;
    }

    private void closeNode() {
        Node completed = openNodes.pop();
        openNodes.element().children.add(completed);
        memoryBytes += completed.memoryBytes();
        if (memoryBytes > maxMemoryBytes) {
            foldSmallerHalf();
        }
    }

    /**
     * Folds the smaller half of the complete prefixes. No prefix is larger than the one that contains it, so all
     * prefixes within a folded one belong to the smaller half too.
     */
    private void foldSmallerHalf() {
        List<Node> completed = new ArrayList<>();
        openNodes.forEach(node -> node.collect(completed));
        long[] sizes = completed.stream().mapToLong(node -> node.bytes).sorted().toArray();
        openNodes.forEach(node -> node.fold(sizes[sizes.length / 2]));
        completed.clear();
        openNodes.forEach(node -> node.collect(completed));
        memoryBytes = completed.stream().mapToLong(Node::memoryBytes).sum();
    }

    private static final class Node {

        private final byte[] prefix;
        private final List<Node> children = new ArrayList<>();
        private long keys;
        private long bytes;
        private long latestRevision;
        private long folded;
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
                    folded++;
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
            if (folded > 0) {
                sizes.add(new Size(prefix, level + 1, foldedKeys, foldedBytes, 0, folded));
            }
        }
    }
}
