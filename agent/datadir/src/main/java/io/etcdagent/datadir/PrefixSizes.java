package io.etcdagent.datadir;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;

/**
 * Adds up the sizes and the writes of keys by prefix, like du(1), and splits the total into parts that do not overlap.
 * A prefix gets a part for its share of either.
 *
 * <p>Prefixes end with a {@code /}; a leading slash alone is not a prefix. The prefixes of {@code /registry/pods/a/b}
 * are {@code /registry/}, {@code /registry/pods/} and {@code /registry/pods/a/}.
 *
 * <p>To bound memory use, small and quiet prefixes are dropped and count only for their parent. As in the algorithm
 * "lossy counting", a prefix that comes back is assumed to have been as large and as busy as any dropped one, so none
 * that matters is lost. Its sizes are then too low, which {@link #isExact} reports. If the keys are added in sorted order, none comes back.
 */
public final class PrefixSizes {

    /**
     * The totals of one key or prefix.
     *
     * @param remainder whether some keys with this prefix are in other parts, and not in this one
     * @param keys the number of current keys
     * @param liveBytes the size of the current keys and values
     * @param writes the puts and deletions since the last compaction
     */
    public record Size(
            ByteString prefix, boolean remainder, long keys, long liveBytes, long oldRevisionBytes, long writes) {

        long bytes() {
            return liveBytes + oldRevisionBytes;
        }

        private Size without(Size part) {
            return new Size(
                    prefix,
                    true,
                    keys - part.keys,
                    liveBytes - part.liveBytes,
                    oldRevisionBytes - part.oldRevisionBytes,
                    writes - part.writes);
        }
    }

    /** The most parts if no depth is given. They fit on one screen with a summary and the next steps. */
    static final int MAX_PARTS = 10;

    /** With fewer writes in all, no share of them makes a prefix busy. */
    public static final int MIN_WRITES = 100;

    /** How many examples are shown of a multitude of prefixes of which none stands out. */
    private static final int MAX_EXAMPLES = 3;

    private static final Comparator<Size> BY_PREFIX =
            Comparator.comparing(Size::prefix, ByteString.unsignedLexicographicalComparator());

    /** The most levels below the root. */
    public static final int MAX_DEPTH = 32;

    /** The longest prefix, beyond the root, that is counted by itself. */
    private static final int MAX_PREFIX_BYTES = 1024;

    private static final long MAX_MEMORY_BYTES = 2 << 20;

    /** The approximate heap size of a node, excluding its name. */
    private static final long NODE_OVERHEAD_BYTES = 270;

    private final ByteString rootPrefix;
    private final OptionalInt depth;
    private final long maxMemoryBytes;
    private final Node root = new Node(0, 0);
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
     * @param isWrite whether it was written since the last compaction
     */
    public void addKey(byte[] key, long bytes, boolean isWrite) {
        add(key, 1, bytes, 0, isWrite);
    }

    /** Adds an overwritten or deleted revision of a key. */
    public void addOldRevision(byte[] key, long bytes, boolean isWrite) {
        add(key, 0, 0, bytes, isWrite);
    }

    private void add(byte[] key, int keys, long liveBytes, long oldRevisionBytes, boolean isWrite) {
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
            node.writes += isWrite ? 1 : 0;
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
            child = new Node(parent.largestDroppedChild, parent.busiestDroppedChild);
            parent.children.put(name, child);
            memoryBytes += NODE_OVERHEAD_BYTES + name.size();
        }
        return child;
    }

    private void dropSmallerHalf() {
        List<Node> nodes = new ArrayList<>();
        root.collectDescendants(nodes);
        // This runs for every few thousand keys, and the native binary does not inline streams.
        long[] sizes = new long[nodes.size()];
        long[] writes = new long[nodes.size()];
        for (int index = 0; index < sizes.length; index++) {
            sizes[index] = nodes.get(index).maxBytes();
            writes[index] = nodes.get(index).maxWrites();
        }
        Arrays.sort(sizes);
        Arrays.sort(writes);
        memoryBytes = dropDescendants(root, sizes[sizes.length / 2], writes[writes.length * 7 / 8]);
    }

    /** Drops the descendants within both limits, except for those of the latest key. Returns the memory of the others. */
    private long dropDescendants(Node parent, long maxBytes, long maxWrites) {
        if (parent.children.isEmpty()) {
            return 0;
        }
        long remaining = 0;
        for (var children = parent.children.entrySet().iterator(); children.hasNext(); ) {
            Map.Entry<ByteString, Node> entry = children.next();
            Node child = entry.getValue();
            if (child.maxBytes() <= maxBytes && child.maxWrites() <= maxWrites && child.lastAddition != additions) {
                parent.largestDroppedChild = Math.max(parent.largestDroppedChild, child.maxBytes());
                parent.busiestDroppedChild = Math.max(parent.busiestDroppedChild, child.maxWrites());
                children.remove();
            } else {
                remaining += NODE_OVERHEAD_BYTES + entry.getKey().size() + dropDescendants(child, maxBytes, maxWrites);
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
            node.writes = 0;
            node.maxMissedBytes = 0;
        }
        restarted = true;
    }

    /** Returns the parts, largest first. Each key is in exactly one of them. */
    public List<Size> split() {
        return findParts().stream()
                .map(Part::size)
                .sorted(Comparator.comparingLong(Size::bytes).reversed().thenComparing(BY_PREFIX))
                .toList();
    }

    private record Part(Node node, Size size) {

        boolean exact() {
            return node.maxMissedBytes == 0;
        }
    }

    /** Returns the share of all bytes or of all writes, whichever is greater. */
    private double shareOf(long bytes, long writes) {
        return Math.max((double) bytes / root.bytes(), root.writes < MIN_WRITES ? 0 : (double) writes / root.writes);
    }

    private double shareOf(Size size) {
        return shareOf(size.bytes(), size.writes());
    }

    private Comparator<Part> greatestFirst() {
        return Comparator.comparing(
                Part::size,
                Comparator.<Size>comparingDouble(this::shareOf).reversed().thenComparing(BY_PREFIX));
    }

    /** Without a depth, the least part is left to its parent until there are few enough. */
    private List<Part> findParts() {
        Set<Node> merged = new HashSet<>();
        List<Part> parts = findParts(root, rootPrefix, merged);
        while (depth.isEmpty() && parts.size() > MAX_PARTS) {
            merged.add(parts.stream()
                    .filter(part -> !part.size().remainder())
                    .max(greatestFirst())
                    .orElseThrow()
                    .node());
            parts = findParts(root, rootPrefix, merged);
        }
        return parts;
    }

    /** Returns the parts within a prefix. Without a depth, what has less than 1% is left to the parent. */
    private List<Part> findParts(Node node, ByteString prefix, Set<Node> merged) {
        double share = shareOf(node.bytes(), node.writes);
        double minShare = depth.isPresent() ? 0 : 0.01;
        // Only a prefix with half of the total is split fully, so that details do not displace the larger picture. In
        // any other, a child stands out only if it has a quarter of the total or nearly all of that prefix.
        double minChildShare =
                depth.isPresent() || share >= 0.5 ? minShare : Math.max(minShare, Math.min(0.25, 0.9 * share));
        List<Part> parts = new ArrayList<>();
        node.children.forEach((name, child) -> {
            if (shareOf(child.bytes(), child.writes) >= minChildShare && !merged.contains(child)) {
                parts.addAll(findParts(child, prefix.concat(name), merged));
            }
        });
        if (depth.isEmpty() && restOf(node, prefix, parts).bytes() > root.bytes() / 2) {
            parts.addAll(findExamples(node, prefix, minShare, merged));
        }
        Size rest = restOf(node, prefix, parts);
        if (rest.bytes() > 0 && (node == root || shareOf(rest) >= minShare)) {
            parts.add(new Part(node, rest));
        }
        return parts;
    }

    /** Returns the largest prefixes that are too small for a part. Below 0.1%, their sizes would take a second pass. */
    private List<Part> findExamples(Node node, ByteString prefix, double minShare, Set<Node> merged) {
        return node.children.entrySet().stream()
                .filter(child -> child.getKey().byteAt(child.getKey().size() - 1) == '/'
                        && child.getValue().bytes() > root.bytes() / 1000)
                .map(child -> child.getValue().toPart(prefix.concat(child.getKey())))
                .filter(part -> shareOf(part.size()) < minShare)
                .sorted(greatestFirst())
                .limit(MAX_EXAMPLES)
                .filter(part -> !merged.contains(part.node()))
                .toList();
    }

    private static Size restOf(Node node, ByteString prefix, List<Part> parts) {
        Size rest = node.toPart(prefix).size();
        for (Part part : parts) {
            rest = rest.without(part.size());
        }
        return rest;
    }

    private static final class Node {

        private Map<ByteString, Node> children = new HashMap<>();
        private long keys;
        private long liveBytes;
        private long oldRevisionBytes;
        private long writes;

        /** The most that this prefix can have had when it was dropped. 0 if it never was. */
        private long maxMissedBytes;

        /** The most that a child can have had when it was dropped, by itself or with this prefix. */
        private long largestDroppedChild;

        // The same two, of the writes.
        private final long maxMissedWrites;
        private long busiestDroppedChild;

        private long lastAddition;

        Node(long maxMissedBytes, long maxMissedWrites) {
            this.maxMissedWrites = maxMissedWrites;
            this.busiestDroppedChild = maxMissedWrites;
            this.maxMissedBytes = maxMissedBytes;
            this.largestDroppedChild = maxMissedBytes;
        }

        long bytes() {
            return liveBytes + oldRevisionBytes;
        }

        long maxBytes() {
            return bytes() + maxMissedBytes;
        }

        long maxWrites() {
            return writes + maxMissedWrites;
        }

        Part toPart(ByteString prefix) {
            return new Part(this, new Size(prefix, false, keys, liveBytes, oldRevisionBytes, writes));
        }

        void collectDescendants(List<Node> nodes) {
            if (children.isEmpty()) {
                return;
            }
            for (Node child : children.values()) {
                nodes.add(child);
                child.collectDescendants(nodes);
            }
        }
    }
}
