package io.etcdagent.datadir.wal;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnsafeByteOperations;
import io.avaje.jsonb.Json;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.wal.WalCorruption.EtcdAction;
import io.etcdagent.datadir.wal.WalCorruption.Kind;
import io.etcdagent.datadir.wal.WalRecord.Metadata;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Reads a WAL record by record without modifying it, following etcd's startup logic (see etcd's
 * {@code server/storage/wal} package). Like etcd, it stops at the first corruption. Memory use is bounded regardless of
 * the lengths in the file. Not thread-safe.
 *
 * <p>If etcd is running, an incomplete final record may be a write in progress. The record is reread a few times and
 * then treated as the end of the WAL rather than as corruption.
 */
public final class WalReader implements Closeable {

    /** A byte offset within a segment. */
    @Json
    public record WalPosition(String segment, long offset) {}

    /**
     * The end of a segment that etcd has completed, from which a later reader can go on.
     *
     * @param segments the names of the segments up to there
     */
    record Boundary(
            List<String> segments, int crc, @Nullable Metadata metadata) {}

    /** The type of the first record in each segment, which holds the CRC of all preceding records. */
    private static final int CRC_RECORD_TYPE = 4;

    /** The protobuf tag of a record's data: field 3, length-delimited. */
    private static final int DATA_TAG = (3 << 3) | 2;

    private static final int FRAME_BYTES = Long.BYTES;
    private static final int SECTOR_BYTES = 512;
    private static final long LENGTH_MASK = 0x00ff_ffff_ffff_ffffL;

    /** The record size from which etcd before 3.5.5 rejects a record. */
    private static final long LEGACY_MAX_RECORD_BYTES = 10 << 20;

    private static final int BUFFER_BYTES = 1 << 18;

    /** The most bytes of a record that are decoded. etcd's default request limit is 1.5 MiB. */
    private static final int MAX_DECODED_BYTES = 4 << 20;

    private static final int MAX_ATTEMPTS = 20;
    private static final Duration RETRY_DELAY = Duration.ofMillis(5);

    private final Path directory;
    private final boolean live;
    private final String firstSegment;
    private final Deque<String> remainingSegments;

    /** The running CRC of all record data, across segments. */
    private final CRC32C crc = new CRC32C();

    /** The CRC after the last valid record. The initial value, 0, means that any starting CRC is accepted. */
    private int lastValidCrc;

    private ByteBuffer buffer = ByteBuffer.allocate(BUFFER_BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private @Nullable Metadata metadata;
    private @Nullable OpenSegment currentSegment;
    private WalPosition position = new WalPosition("", 0);
    private boolean finished;
    private @Nullable WalCorruption corruption;
    private Boundary boundary = new Boundary(List.of(), 0, null);

    private WalReader(Path directory, boolean live, List<String> names) {
        this.directory = directory;
        this.live = live;
        this.firstSegment = names.get(0);
        this.remainingSegments = new ArrayDeque<>(names);
    }

    /**
     * Opens the WAL in a directory.
     *
     * @throws NoSuchFileException if the directory is missing or has no segments
     */
    public static WalReader open(Path directory, LockTable locks) throws IOException {
        return open(directory, locks, Integer.MAX_VALUE);
    }

    /** Opens only the last segments, as if etcd had purged the others. */
    static WalReader open(Path directory, LockTable locks, int maxSegments) throws IOException {
        List<String> names = MemberFiles.segments(directory);
        if (names.isEmpty()) {
            throw new NoSuchFileException(directory.toString(), null, "no WAL segments found");
        }
        // Check the last two segments: during rotation, the new segment may not be locked yet.
        boolean live = names.subList(Math.max(0, names.size() - 2), names.size()).stream()
                .anyMatch(name -> locks.isLocked(directory.resolve(name)));
        return new WalReader(directory, live, names.subList(Math.max(0, names.size() - maxSegments), names.size()));
    }

    /** Skips the segments of an earlier read. Returns false, without an effect, unless the WAL begins with them. */
    boolean skipTo(Boundary earlier) {
        List<String> skipped = earlier.segments();
        if (skipped.isEmpty()
                || skipped.size() >= remainingSegments.size()
                || !List.copyOf(remainingSegments).subList(0, skipped.size()).equals(skipped)) {
            return false;
        }
        skipped.forEach(name -> remainingSegments.remove());
        position = new WalPosition(skipped.get(skipped.size() - 1), 0);
        setChecksum(earlier.crc());
        metadata = earlier.metadata();
        boundary = earlier;
        return true;
    }

    /** Returns the latest boundary that the reader has passed. */
    Boundary boundary() {
        return boundary;
    }

    /** Returns whether a running etcd is using the WAL. */
    public boolean isLive() {
        return live;
    }

    public String firstSegment() {
        return firstSegment;
    }

    /** Returns the end of the last valid record. Accurate only after reading has finished or the reader is closed. */
    public WalPosition position() {
        return position;
    }

    /** Returns the running CRC, with which a writer continues once the reader is at the end. */
    CRC32C checksum() {
        return crc;
    }

    /** Returns the corruption that stopped the reader, if any. */
    public Optional<WalCorruption> corruption() {
        return Optional.ofNullable(corruption);
    }

    /**
     * Returns the next record, or empty at the end of the WAL or the first corruption.
     *
     * @throws IOException if a file cannot be read, which does not imply corruption
     */
    public Optional<WalRecord> next() throws IOException {
        while (!finished) {
            try {
                OpenSegment segment = currentSegment == null ? openNextSegment() : currentSegment;
                Optional<WalRecord> record = next(segment);
                if (record.isPresent()) {
                    return record;
                }
                if (remainingSegments.isEmpty()) {
                    segment.requireZeroTail();
                    finished = true;
                } else {
                    List<String> segments = new ArrayList<>(boundary.segments());
                    segments.add(segment.name);
                    boundary = new Boundary(segments, lastValidCrc, metadata);
                }
                closeSegment();
            } catch (BadRecordException e) {
                stop(e);
            }
        }
        return Optional.empty();
    }

    private OpenSegment openNextSegment() throws IOException, BadRecordException {
        String previous = position.segment();
        String name = remainingSegments.remove();
        position = new WalPosition(name, 0);
        if (!previous.isEmpty() && parseSequenceNumber(name) != parseSequenceNumber(previous) + 1) {
            throw new BadRecordException(
                    Kind.SEGMENT_MISSING, 0, "missing segment: " + previous + " is followed by " + name);
        }
        OpenSegment segment = new OpenSegment(name, MemberFiles.open(directory.resolve(name)));
        currentSegment = segment;
        return segment;
    }

    private static long parseSequenceNumber(String name) {
        return Long.parseUnsignedLong(name.substring(0, 16), 16);
    }

    /** Reads the next record of a segment, retrying if etcd may still be writing it. */
    private Optional<WalRecord> next(OpenSegment segment) throws IOException, BadRecordException {
        for (int attempt = 1; ; attempt++) {
            try {
                return segment.next();
            } catch (BadRecordException e) {
                if (!live || !remainingSegments.isEmpty() || attempt == MAX_ATTEMPTS) {
                    throw e;
                }
                LockSupport.parkNanos(RETRY_DELAY.toNanos());
                setChecksum(lastValidCrc);
                segment.reload();
            }
        }
    }

    /**
     * Seeds the CRC. {@link CRC32C} has no way to set its state, so this runs the CRC backwards to find the four input
     * bytes that produce the value.
     */
    private void setChecksum(int value) {
        int polynomial = 0x82f63b78;
        int register = ~value;
        for (int bit = 0; bit < Integer.SIZE; bit++) {
            register = register < 0 ? ((register ^ polynomial) << 1) | 1 : register << 1;
        }
        crc.reset();
        crc.update(ByteBuffer.allocate(Integer.BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(~register)
                .flip());
        lastValidCrc = value;
    }

    /**
     * Stops at a bad record and reports it as corruption, unless it is a write in progress (a torn record at the end of
     * a live WAL that is followed only by zeros).
     */
    private void stop(BadRecordException error) throws IOException {
        OpenSegment segment = currentSegment;
        boolean isTornTail = error.torn && remainingSegments.isEmpty();
        if (!live || !isTornTail || segment == null || !segment.isZero(error.end, segment.size)) {
            corruption = new WalCorruption(
                    error.kind,
                    directory.resolve(position.segment()).toString(),
                    error.errorOffset,
                    String.valueOf(error.getMessage()),
                    isTornTail ? EtcdAction.TRUNCATE : EtcdAction.REFUSE);
        }
        finished = true;
        closeSegment();
    }

    private void closeSegment() throws IOException {
        OpenSegment segment = currentSegment;
        if (segment != null) {
            currentSegment = null;
            position = new WalPosition(segment.name, segment.offset);
            segment.channel.close();
        }
    }

    @Override
    public void close() throws IOException {
        closeSegment();
    }

    /** Thrown when a record is corrupt or incomplete. */
    private static final class BadRecordException extends Exception {

        private static final long serialVersionUID = 1;

        private final Kind kind;
        private final long errorOffset;
        private final long end;
        private final boolean torn;

        BadRecordException(Kind kind, long errorOffset, String problem) {
            this(kind, errorOffset, problem, 0, false);
        }

        /**
         * Creates an exception without a stack trace.
         *
         * @param end the end offset of the record
         * @param torn whether etcd would treat the record as a torn write if it is the last one
         */
        BadRecordException(Kind kind, long errorOffset, String problem, long end, boolean torn) {
            super(problem, null, false, false);
            this.kind = kind;
            this.errorOffset = errorOffset;
            this.end = end;
            this.torn = torn;
        }
    }

    /** The segment that is being read. */
    private final class OpenSegment {

        private final String name;
        private final FileChannel channel;
        private long size;

        /** The end of the last record that was read. */
        private long offset;

        /** The file offset of the start of the buffer. */
        private long bufferOffset;

        OpenSegment(String name, FileChannel channel) throws IOException {
            this.name = name;
            this.channel = channel;
            reload();
        }

        /** Discards buffered data. */
        void reload() throws IOException {
            size = channel.size();
            buffer.limit(0);
        }

        /** Returns the next record, or empty at the end of the segment. */
        Optional<WalRecord> next() throws IOException, BadRecordException {
            Optional<WalRecord> record = Optional.empty();
            while (record.isEmpty()) {
                long remaining = size - offset;
                if (remaining == 0) {
                    return Optional.empty();
                }
                if (remaining < FRAME_BYTES) {
                    throw truncatedRecordException("truncated record header: only " + remaining + " bytes remain");
                }
                int frame = load(offset, FRAME_BYTES);
                long header = buffer.getLong(frame);
                // The rest of the file is preallocated.
                if (header == 0) {
                    return Optional.empty();
                }
                long length = header & LENGTH_MASK;
                long padding = header < 0 ? (header >>> 56) & 7 : 0;
                if (length > remaining - FRAME_BYTES - padding) {
                    throw truncatedRecordException("truncated record: expected " + length + " bytes, but only "
                            + (remaining - FRAME_BYTES) + " remain"
                            + (length >= LEGACY_MAX_RECORD_BYTES
                                    ? " (etcd before 3.5.5 refuses to start with a record this large)"
                                    : ""));
                }
                long end = offset + FRAME_BYTES + length;
                record = readRecord(end, end + padding);
                offset = end + padding;
                lastValidCrc = (int) crc.getValue();
            }
            return record;
        }

        private BadRecordException truncatedRecordException(String problem) {
            return new BadRecordException(Kind.TRUNCATED, offset, problem, size, true);
        }

        /**
         * Parses a walpb.Record. Its lengths are trusted only after the checksum is verified.
         *
         * @param end the end offset, excluding padding
         * @param paddedEnd the end offset, including padding
         * @return the record, or empty for the CRC record at the start of a segment
         */
        private Optional<WalRecord> readRecord(long end, long paddedEnd) throws IOException, BadRecordException {
            long start = offset + FRAME_BYTES;
            int type = 0;
            int storedCrc = 0;
            long dataStart = end;
            try {
                CodedInputStream fields = bytes(start, end).newCodedInput();
                int tag = fields.readTag();
                while (tag != 0 && tag != DATA_TAG) {
                    switch (tag) {
                        case 1 << 3 -> type = fields.readInt32();
                        case 2 << 3 -> storedCrc = fields.readUInt32();
                        default -> fields.skipField(tag);
                    }
                    tag = fields.readTag();
                }
                if (tag == DATA_TAG) {
                    int length = fields.readRawVarint32();
                    dataStart = start + fields.getTotalBytesRead();
                    if (length != end - dataStart) {
                        throw new InvalidProtocolBufferException("data length does not match the record length");
                    }
                }
            } catch (InvalidProtocolBufferException e) {
                throw new BadRecordException(
                        Kind.MALFORMED, offset, describeMalformed(e), paddedEnd, isTorn(start, paddedEnd));
            }
            if (type == CRC_RECORD_TYPE) {
                int previous = (int) crc.getValue();
                // If older segments have been purged, any value is valid.
                if (previous != 0 && previous != storedCrc) {
                    throw new BadRecordException(
                            Kind.CHAIN,
                            offset,
                            String.format(
                                    "broken checksum chain: the previous segment ends with %08x, but this one"
                                            + " starts from %08x, so records are missing",
                                    previous, storedCrc));
                }
                setChecksum(storedCrc);
                return Optional.empty();
            }
            for (long chunkStart = dataStart; chunkStart < end; chunkStart += BUFFER_BYTES) {
                int length = (int) Math.min(BUFFER_BYTES, end - chunkStart);
                int from = load(chunkStart, length);
                crc.update(buffer.array(), from, length);
            }
            if ((int) crc.getValue() != storedCrc) {
                throw new BadRecordException(
                        Kind.CHECKSUM,
                        offset,
                        String.format(
                                "record checksum mismatch (stored %08x, computed %08x)", storedCrc, crc.getValue()),
                        paddedEnd,
                        isTorn(start, paddedEnd));
            }
            try {
                WalRecord record = WalRecord.read(type, bytes(dataStart, end));
                requireSameMember(record);
                return Optional.of(record);
            } catch (InvalidProtocolBufferException e) {
                throw new BadRecordException(Kind.MALFORMED, offset, describeMalformed(e));
            }
        }

        private static String describeMalformed(InvalidProtocolBufferException error) {
            return "malformed record: " + error.getMessage();
        }

        private void requireSameMember(WalRecord record) throws BadRecordException {
            if (record instanceof Metadata actual) {
                if (metadata != null && !metadata.equals(actual)) {
                    throw new BadRecordException(
                            Kind.METADATA,
                            offset,
                            String.format(
                                    "metadata mismatch: member %x of cluster %x, but earlier records belong to member %x of cluster %x",
                                    actual.memberId(), actual.clusterId(), metadata.memberId(), metadata.clusterId()));
                }
                metadata = actual;
            }
        }

        /** Returns whether any sector of a record is all zeros, which etcd interprets as a torn write. */
        private boolean isTorn(long from, long to) throws IOException {
            boolean torn = false;
            for (long start = from; start < to && !torn; start += SECTOR_BYTES - start % SECTOR_BYTES) {
                torn = isZero(start, Math.min(start - start % SECTOR_BYTES + SECTOR_BYTES, to));
            }
            return torn;
        }

        private boolean isZero(long from, long to) throws IOException {
            return firstNonZero(from, to) == to;
        }

        /**
         * Returns the offset of the first non-zero byte, or {@code to} if there is none. It compares whole chunks,
         * because etcd preallocates 64 MB, and every diagnosis of a stopped member reads them.
         */
        private long firstNonZero(long from, long to) throws IOException {
            byte[] zeros = new byte[(int) Math.max(0, Math.min(BUFFER_BYTES, to - from))];
            for (long chunkStart = from; chunkStart < to; chunkStart += BUFFER_BYTES) {
                int length = (int) Math.min(BUFFER_BYTES, to - chunkStart);
                int start = load(chunkStart, length);
                int nonZero = Arrays.mismatch(buffer.array(), start, start + length, zeros, 0, length);
                if (nonZero >= 0) {
                    return chunkStart + nonZero;
                }
            }
            return to;
        }

        /** Verifies that the preallocated space after the last record is all zeros. */
        void requireZeroTail() throws IOException, BadRecordException {
            long nonZeroOffset = live ? size : firstNonZero(offset, size);
            if (nonZeroOffset < size) {
                throw new BadRecordException(
                        Kind.TRAILING_DATA,
                        nonZeroOffset,
                        "non-zero data after the end of the WAL at byte " + offset
                                + ", caused by a torn write or corruption",
                        size,
                        true);
            }
        }

        /** Returns a range of the file, truncated to {@link #MAX_DECODED_BYTES}. */
        private ByteString bytes(long from, long to) throws IOException {
            int length = (int) Math.min(MAX_DECODED_BYTES, to - from);
            int start = load(from, length);
            return UnsafeByteOperations.unsafeWrap(buffer.array(), start, length);
        }

        /** Loads a range of the file into the buffer, and returns its index in the buffer. */
        private int load(long from, int length) throws IOException {
            if (from < bufferOffset || from + length > bufferOffset + buffer.limit()) {
                if (buffer.capacity() < length) {
                    buffer = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN);
                }
                buffer.clear();
                bufferOffset = from;
                try {
                    while (buffer.hasRemaining() && channel.read(buffer, from + buffer.position()) >= 0) {}
                } catch (IOException e) {
                    throw new IOException(directory.resolve(name) + ": " + e.getMessage(), e);
                }
                buffer.flip();
                if (buffer.limit() < length) {
                    throw new IOException(directory.resolve(name) + " was truncated from " + size + " to "
                            + channel.size() + " bytes while being read");
                }
            }
            return (int) (from - bufferOffset);
        }
    }
}
