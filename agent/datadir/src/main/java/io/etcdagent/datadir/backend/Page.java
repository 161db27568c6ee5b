package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.CorruptionException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * A branch or leaf page, including its overflow pages, as defined in bbolt's {@code internal/common/page.go}. The
 * constructor verifies that the elements are in bounds and do not overlap; {@link BoltFile} verifies the child pages.
 * Only the start of a large page is in memory. The rest is read on demand, because a leaf can have several values of
 * megabytes each.
 */
final class Page {

    static final int HEADER_BYTES = 16;
    private static final int BRANCH = 0x01;
    private static final int LEAF = 0x02;
    private static final int META = 0x04;
    private static final int FREELIST = 0x10;
    static final int ELEMENT_BYTES = 16;

    /**
     * The size limit of a branch page. It fits thousands of etcd's short keys, yet all branch pages on the path to a
     * leaf fit in memory.
     */
    private static final int MAX_BRANCH_BYTES = 1 << 20;

    final long id;
    final boolean leaf;
    final int count;
    final int length;
    private final ByteString bytes;
    private final BoltFile file;
    private final long offset;
    private final ByteBuffer buffer;

    /**
     * Parses and validates a page.
     *
     * @param id the expected page ID, or 0 for an inline page
     * @param offset the file offset of the page
     * @param length the size of the page in bytes
     * @param bytes the start of the page, which includes the headers of its elements
     */
    Page(BoltFile file, long id, long offset, int length, ByteString bytes) throws CorruptionException {
        this.file = file;
        this.id = id;
        this.offset = offset;
        this.length = length;
        this.bytes = bytes;
        this.buffer = littleEndian(bytes);
        if (bytes.size() < HEADER_BYTES) {
            throw corruptionExceptionAtOffset(0, "page is too short (" + bytes.size() + " bytes)");
        }
        if (buffer.getLong(0) != id) {
            throw corruptionExceptionAtOffset(
                    0, "page " + id + " has a mismatched ID: " + Long.toUnsignedString(buffer.getLong(0)));
        }
        int flags = buffer.getShort(8) & 0xffff;
        if (flags != LEAF && flags != BRANCH) {
            throw corruptionExceptionAtOffset(
                    8, "page " + id + " has type " + describeType(flags) + ", expected leaf or branch");
        }
        this.leaf = flags == LEAF;
        this.count = buffer.getShort(10) & 0xffff;
        checkElements();
    }

    private void checkElements() throws CorruptionException {
        if (!leaf && (count == 0 || length > MAX_BRANCH_BYTES)) {
            throw corruptionExceptionAtOffset(
                    10, "branch page " + id + " has an invalid size (" + length + " bytes, " + count + " children)");
        }
        long end = HEADER_BYTES + (long) count * ELEMENT_BYTES;
        if (end > bytes.size()) {
            throw corruptionExceptionAtOffset(10, "page " + id + " is too small for its " + count + " elements");
        }
        // Invariant: the preceding elements do not overlap, and all of them end at or before offset "end".
        for (int index = 0; index < count; index++) {
            long start = dataOffset(index);
            long size = keyLength(index) + valueLength(index);
            // An empty element may be anywhere within the page.
            if ((size > 0 && start < end) || size > length - start) {
                throw corruptionException(
                        index,
                        "element " + index + " of page " + id + " (bytes " + start + " to " + (start + size)
                                + ") is out of bounds or overlaps another");
            }
            end = size > 0 ? start + size : end;
        }
    }

    private static String describeType(int flags) {
        return switch (flags) {
            case META -> "meta";
            case FREELIST -> "freelist";
            default -> "0x" + Integer.toHexString(flags);
        };
    }

    static ByteBuffer littleEndian(ByteString bytes) {
        return bytes.asReadOnlyByteBuffer().slice().order(ByteOrder.LITTLE_ENDIAN);
    }

    static long readUint32(ByteBuffer buffer, int position) {
        return Integer.toUnsignedLong(buffer.getInt(position));
    }

    private static int elementOffset(int index) {
        return HEADER_BYTES + index * ELEMENT_BYTES;
    }

    private long dataOffset(int index) {
        return elementOffset(index) + readUint32(buffer, elementOffset(index) + (leaf ? 4 : 0));
    }

    private long keyLength(int index) {
        return readUint32(buffer, elementOffset(index) + (leaf ? 8 : 4));
    }

    long valueLength(int index) {
        return leaf ? readUint32(buffer, elementOffset(index) + 12) : 0;
    }

    ByteString key(int index) throws IOException, CorruptionException {
        return slice(dataOffset(index), keyLength(index));
    }

    ByteString value(int index) throws IOException, CorruptionException {
        return valueStart(index, Long.MAX_VALUE);
    }

    /** Returns at most the first {@code maxBytes} of an element's value. */
    ByteString valueStart(int index, long maxBytes) throws IOException, CorruptionException {
        return slice(dataOffset(index) + keyLength(index), Math.min(valueLength(index), maxBytes));
    }

    private ByteString slice(long start, long size) throws IOException, CorruptionException {
        return start + size <= bytes.size()
                ? bytes.substring((int) start, (int) (start + size))
                : file.read(offset + start, (int) size);
    }

    /** Returns the file offset of an element's value. */
    long valueOffset(int index) {
        return offset + dataOffset(index) + keyLength(index);
    }

    boolean isBucket(int index) {
        return (buffer.getInt(elementOffset(index)) & 1) != 0;
    }

    /** Returns the ID of the child page of a branch element. */
    long child(int index) {
        return buffer.getLong(elementOffset(index) + 8);
    }

    /** Passes a leaf element to the visitor, and rethrows parse errors as {@link CorruptionException}. */
    void visit(int index, BoltFile.EntryVisitor visitor) throws IOException, CorruptionException {
        visit(index, value(index), visitor);
    }

    /** Like {@link #visit(int, BoltFile.EntryVisitor)}, with a part of the value that the caller has read. */
    void visit(int index, ByteString value, BoltFile.EntryVisitor visitor) throws IOException, CorruptionException {
        ByteString key = key(index);
        try {
            visitor.visit(key, value);
        } catch (IOException e) {
            throw corruptionException(index, String.valueOf(e.getMessage()));
        }
    }

    CorruptionException corruptionException(int index, String problem) {
        return corruptionExceptionAtOffset(elementOffset(index), problem);
    }

    private CorruptionException corruptionExceptionAtOffset(int position, String problem) {
        return file.corruptionException(offset + position, problem);
    }
}
