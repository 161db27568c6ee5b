package io.etcdagent.datadir.testing;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Writes bbolt files that are hard to obtain from a real etcd: unusual page sizes, deep trees with little data, and
 * inline buckets.
 */
public final class BoltFileWriter {

    private static final int HEADER_BYTES = 16;
    private static final int ELEMENT_BYTES = 16;
    private static final int BRANCH = 1;
    private static final int LEAF = 2;
    private static final int META = 4;

    private final int pageSize;
    private final int elementsPerPage;
    private final ByteArrayOutputStream pages = new ByteArrayOutputStream();
    private final Map<String, byte[]> buckets = new TreeMap<>();
    private long nextPage = 2;

    /** A key-value pair, encoded as ISO 8859-1. */
    public record Entry(String key, String value) {

        public static Entry of(byte[] key, byte[] value) {
            return new Entry(
                    new String(key, StandardCharsets.ISO_8859_1), new String(value, StandardCharsets.ISO_8859_1));
        }
    }

    /** A page element. Branch elements have a child page instead of a value. */
    private record Element(Entry entry, long child, boolean bucket) {

        byte[] key() {
            return entry.key().getBytes(StandardCharsets.ISO_8859_1);
        }

        byte[] value() {
            return entry.value().getBytes(StandardCharsets.ISO_8859_1);
        }
    }

    /**
     * Creates a writer.
     *
     * @param elementsPerPage the number of elements on each page; overflow pages are added as needed
     */
    public BoltFileWriter(int pageSize, int elementsPerPage) {
        this.pageSize = pageSize;
        this.elementsPerPage = elementsPerPage;
    }

    /** Adds a bucket with its own pages. */
    public BoltFileWriter bucket(String name, List<Entry> entries) {
        long root = writeTree(leafElements(entries));
        buckets.put(
                name,
                ByteBuffer.allocate(16)
                        .order(ByteOrder.LITTLE_ENDIAN)
                        .putLong(root)
                        .putLong(0)
                        .array());
        return this;
    }

    /** Adds an inline bucket. */
    public BoltFileWriter inlineBucket(String name, List<Entry> entries) {
        byte[] page = encodePage(0, LEAF, leafElements(entries), 0);
        buckets.put(
                name,
                ByteBuffer.allocate(16 + page.length)
                        .put(new byte[16])
                        .put(page)
                        .array());
        return this;
    }

    /** Returns the content of the file. */
    public byte[] write() {
        List<Element> elements = new ArrayList<>();
        buckets.forEach((name, value) ->
                elements.add(new Element(Entry.of(name.getBytes(StandardCharsets.UTF_8), value), 0, true)));
        long root = writeTree(elements);
        return ByteBuffer.allocate(2 * pageSize + pages.size())
                .put(encodeMeta(0, root, 6))
                .put(encodeMeta(1, root, 7))
                .put(pages.toByteArray())
                .array();
    }

    private byte[] encodeMeta(int page, long root, long transaction) {
        byte[] bytes = allocate(page, META, pageSize);
        ByteBuffer meta = writeHeader(bytes, page, META, 0);
        meta.putInt(0xED0CDAED).putInt(2).putInt(pageSize).putInt(0);
        // etcd has not persisted the freelist since 3.4, and writes -1 as its page ID.
        meta.putLong(root).putLong(0).putLong(-1).putLong(nextPage).putLong(transaction);
        long hash = 0xcbf29ce484222325L;
        for (int i = HEADER_BYTES; i < meta.position(); i++) {
            hash = (hash ^ (meta.get(i) & 0xff)) * 0x100000001b3L;
        }
        meta.putLong(hash);
        return bytes;
    }

    private static List<Element> leafElements(List<Entry> entries) {
        return entries.stream()
                .sorted(Comparator.comparing(Entry::key))
                .map(entry -> new Element(entry, 0, false))
                .toList();
    }

    private long writeTree(List<Element> leafElements) {
        List<Element> level = writeLevel(LEAF, leafElements);
        while (level.size() > 1) {
            level = writeLevel(BRANCH, level);
        }
        return level.get(0).child();
    }

    private List<Element> writeLevel(int type, List<Element> elements) {
        List<Element> parents = new ArrayList<>();
        for (int i = 0; i == 0 || i < elements.size(); i += elementsPerPage) {
            List<Element> pageElements = elements.subList(i, Math.min(elements.size(), i + elementsPerPage));
            long id = append(encodePage(nextPage, type, pageElements, pageSize));
            String first =
                    pageElements.isEmpty() ? "" : pageElements.get(0).entry().key();
            parents.add(new Element(new Entry(first, ""), id, false));
        }
        return parents;
    }

    private byte[] encodePage(long id, int type, List<Element> elements, int minLength) {
        int dataOffset = HEADER_BYTES + ELEMENT_BYTES * elements.size();
        int length = dataOffset;
        for (Element element : elements) {
            length += element.key().length + element.value().length;
        }
        byte[] bytes = allocate(id, type, Math.max(length, minLength));
        ByteBuffer page = writeHeader(bytes, id, type, elements.size());
        for (Element element : elements) {
            byte[] key = element.key();
            byte[] value = element.value();
            int position = dataOffset - page.position();
            if (type == LEAF) {
                page.putInt(element.bucket() ? 1 : 0)
                        .putInt(position)
                        .putInt(key.length)
                        .putInt(value.length);
            } else {
                page.putInt(position).putInt(key.length).putLong(element.child());
            }
            page.put(dataOffset, key).put(dataOffset + key.length, value);
            dataOffset += key.length + value.length;
        }
        return bytes;
    }

    /** Allocates a buffer rounded up to whole pages, except for an inline page. */
    private byte[] allocate(long id, int type, int length) {
        boolean inline = id == 0 && type == LEAF;
        return new byte[inline ? length : (length + pageSize - 1) / pageSize * pageSize];
    }

    private ByteBuffer writeHeader(byte[] page, long id, int type, int count) {
        return ByteBuffer.wrap(page)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(id)
                .putShort((short) type)
                .putShort((short) count)
                .putInt(Math.max(0, page.length / pageSize - 1));
    }

    private long append(byte[] page) {
        long id = nextPage;
        pages.writeBytes(page);
        nextPage += page.length / pageSize;
        return id;
    }
}
