package io.etcdagent.datadir;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;

/**
 * Adds up the sizes of keys by prefix, like du(1), and splits the total into parts that do not overlap.
 *
 * <p>Prefixes end with a {@code /}; a leading slash alone is not a prefix. The prefixes of {@code /registry/pods/a/b}
 * are {@code /registry/}, {@code /registry/pods/} and {@code /registry/pods/a/}.
 *
 * <p>To bound memory use, the smallest prefixes are dropped and count only for their parent. As in the algorithm "lossy
 * counting", a prefix that comes back is assumed to have been as large as any dropped one, so no large prefix is lost.
 * Its sizes are then too low, which {@link #isExact} reports. If the keys are added in sorted order, none comes back.
 */
public final class PrefixSizes {

    /**
     * The totals of one key or prefix.
     *
     * @param remainder whether some keys with this prefix are in other parts, and not in this one
     * @param keys the number of current keys
     * @param liveBytes the size of the current keys and values
     */
    public record Size(ByteString prefix, boolean remainder, long keys, long liveBytes, long oldRevisionBytes) {

        long bytes() {
            return liveBytes + oldRevisionBytes;
        }

        private Size without(Size part) {
            return new Size(
                    prefix,
                    true,
                    keys - part.keys,
                    liveBytes - part.liveBytes,
                    oldRevisionBytes - part.oldRevisionBytes);
        }
    }

    /** The most parts if no depth is given. They fit on one screen with a summary and the next steps. */
    static final int MAX_PARTS = 10;

    /** The most levels below the root. */
    public static final int MAX_DEPTH = 32;

    /** The longest prefix, beyond the root, that is counted by itself. */
    private static final int MAX_PREFIX_BYTES = 1024;

    private static final long MAX_MEMORY_BYTES = 2 << 20;

    /** The approximate heap size of a node, excluding its name. */
    private static final long NODE_OVERHEAD_BYTES = 250;

    private final ByteString rootPrefix;
    private final OptionalInt depth;
    private final long maxMemoryBytes;
    private final Node root = new Node(0);
    private long memoryBytes;
    private long additions;
    private boolean restarted;

    /**
     * Creates an empty aggregation, which takes up to 2 MiB.
     *
     * @param prefix the root prefix. Keys outside it are ignored
     * @param depth the number of levels below the root at which to split, or empty to descend to where the bytes are,
     *     which can be a single key
     */
    public PrefixSizes(byte[] prefix, OptionalInt depth) {
        this(prefix, depth, MAX_MEMORY_BYTES);
    }

    PrefixSizes(byte[] prefix, OptionalInt depth, long maxMemoryBytes) {
        this.rootPrefix = ByteString.copyFrom(prefix);
        this.depth = depth;
        this.maxMemoryBytes = maxMemoryBytes;
    }

    /**
     * Adds a current key.
     *
     * @param bytes the combined size of the key and its value
     */
    public void addKey(byte[] key, long bytes) {
        add(key, 1, bytes, 0);
    }

    /** Adds an overwritten or deleted revision of a key. */
    public void addOldRevision(byte[] key, long bytes) {
        add(key, 0, 0, bytes);
    }

    private void add(byte[] key, int keys, long liveBytes, long oldRevisionBytes) {
        if (!startsWithRoot(key)) {
            return;
        }
        additions++;
        Node node = root;
        int start = rootPrefix.size();
        for (int level = 0; node != null; level++) {
            node.keys += keys;
            node.liveBytes += liveBytes;
            node.oldRevisionBytes += oldRevisionBytes;
            node.lastAddition = additions;
            int end = findEndOfName(key, start);
            if (end == start || level == depth.orElse(MAX_DEPTH) || end - rootPrefix.size() > MAX_PREFIX_BYTES) {
                break;
            }
            ByteString name = ByteString.copyFrom(key, start, end - start);
            node = restarted ? node.children.get(name) : getOrAddChild(node, name);
            start = end;
        }
        if (memoryBytes > maxMemoryBytes) {
            dropSmallerHalf();
        }
    }

    private boolean startsWithRoot(byte[] key) {
        return key.length >= rootPrefix.size()
                && (rootPrefix.isEmpty() || rootPrefix.equals(ByteString.copyFrom(key, 0, rootPrefix.size())));
    }

    /** Returns where the next level ends, or {@code start} if there is none. With a depth, a key is not a level. */
    private int findEndOfName(byte[] key, int start) {
        for (int i = Math.max(1, start); i < key.length; i++) {
            if (key[i] == '/') {
                return i + 1;
            }
        }
        return depth.isPresent() ? start : key.length;
    }

    private Node getOrAddChild(Node parent, ByteString name) {
        Node child = parent.children.get(name);
        if (child == null) {
            child = new Node(parent.largestDroppedChild);
            parent.children.put(name, child);
            memoryBytes += NODE_OVERHEAD_BYTES + name.size();
        }
        return child;
    }

    private void dropSmallerHalf() {
        List<Node> nodes = new ArrayList<>();
        root.collectDescendants(nodes);
        long[] sizes = nodes.stream().mapToLong(Node::maxBytes).sorted().toArray();
        memoryBytes = dropDescendants(root, sizes[sizes.length / 2]);
    }

    /** Drops the small descendants, except for the prefixes of the latest key. Returns the memory of the others. */
    private long dropDescendants(Node parent, long maxBytes) {
        long remaining = 0;
        for (var children = parent.children.entrySet().iterator(); children.hasNext(); ) {
            Map.Entry<ByteString, Node> entry = children.next();
            Node child = entry.getValue();
            if (child.maxBytes() <= maxBytes && child.lastAddition != additions) {
                parent.largestDroppedChild = Math.max(parent.largestDroppedChild, child.maxBytes());
                children.remove();
            } else {
                remaining += NODE_OVERHEAD_BYTES + entry.getKey().size() + dropDescendants(child, maxBytes);
            }
        }
        // A map keeps the table of its largest size.
        parent.children = new HashMap<>(parent.children);
        return remaining;
    }

    /** Returns whether the parts of {@link #split} are exact in whatever order the keys were added. */
    public boolean isExact() {
        return findParts().stream().allMatch(Part::exact);
    }

    /** Forgets the sizes, but keeps the prefixes and adds no others. Adding the same keys again gives exact sizes. */
    public void restart() {
        List<Node> nodes = new ArrayList<>(List.of(root));
        root.collectDescendants(nodes);
        for (Node node : nodes) {
            node.keys = 0;
            node.liveBytes = 0;
            node.oldRevisionBytes = 0;
            node.maxMissedBytes = 0;
        }
        restarted = true;
    }

    /** Returns the parts, largest first. Each key is in exactly one of them. */
    public List<Size> split() {
        return findParts().stream()
                .map(Part::size)
                .sorted(Comparator.comparingLong(Size::bytes)
                        .reversed()
                        .thenComparing(Size::prefix, ByteString.unsignedLexicographicalComparator()))
                .toList();
    }

    private record Part(Size size, boolean exact) {}

    /** Without a depth, a part has at least 1% of the total, or as much more as it takes to have few enough. */
    private List<Part> findParts() {
        long minBytes = depth.isPresent() ? 1 : 1 + root.bytes() / 100;
        List<Part> parts = findParts(root, rootPrefix, minBytes);
        while (depth.isEmpty() && parts.size() > MAX_PARTS) {
            minBytes += 1 + minBytes / 16;
            parts = findParts(root, rootPrefix, minBytes);
        }
        return parts;
    }

    /** Returns the parts within a prefix. What is too small for a part is left to the parent. */
    private List<Part> findParts(Node node, ByteString prefix, long minBytes) {
        List<Part> parts = new ArrayList<>();
        // Only a prefix with half of the total is split fully, so that details do not displace the larger picture. In
        // any other, a child stands out only if it has a quarter of the total or nearly all of that prefix.
        long minChildBytes = depth.isPresent() || node.bytes() >= root.bytes() / 2
                ? minBytes
                : Math.max(minBytes, Math.min(root.bytes() / 4, node.bytes() - node.bytes() / 10));
        node.children.forEach((name, child) -> {
            if (child.bytes() >= minChildBytes) {
                parts.addAll(findParts(child, prefix.concat(name), minBytes));
            }
        });
        Size rest = new Size(prefix, false, node.keys, node.liveBytes, node.oldRevisionBytes);
        for (Part part : parts) {
            rest = rest.without(part.size());
        }
        if (rest.bytes() >= (node == root ? 1 : minBytes)) {
            parts.add(new Part(rest, node.maxMissedBytes == 0));
        }
        return parts;
    }

    private static final class Node {

        private Map<ByteString, Node> children = new HashMap<>();
        private long keys;
        private long liveBytes;
        private long oldRevisionBytes;

        /** The most that this prefix can have had when it was dropped. 0 if it never was. */
        private long maxMissedBytes;

        /** The most that a child can have had when it was dropped, by itself or with this prefix. */
        private long largestDroppedChild;

        private long lastAddition;

        Node(long maxMissedBytes) {
            this.maxMissedBytes = maxMissedBytes;
            this.largestDroppedChild = maxMissedBytes;
        }

        long bytes() {
            return liveBytes + oldRevisionBytes;
        }

        long maxBytes() {
            return bytes() + maxMissedBytes;
        }

        void collectDescendants(List<Node> nodes) {
            for (Node child : children.values()) {
                nodes.add(child);
                child.collectDescendants(nodes);
            }
        }
    }
}
