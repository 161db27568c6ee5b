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
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Reads a write-ahead log record by record, as etcd does when it starts (etcd, server/storage/wal: decoder.go, wal.go,
 * repair.go), and changes nothing. It stops at the first damage, as etcd does. It needs little memory, whatever lengths
 * the files claim. Not thread-safe.
 *
 * <p>A running etcd may be writing to the log. So an incomplete record at the end is read several times. If it stays
 * incomplete, the log ends before it, and that is no damage.
 */
public final class WalReader implements Closeable {

    /** The place of a record. */
    @Json
    public record WalPosition(String segment, long offset) {}

    /** The type of the record that begins every segment, with the checksum of all records before it. */
    private static final int CRC_RECORD_TYPE = 4;

    /** The protobuf tag of a record's data: field 3, bytes. */
    private static final int DATA_TAG = (3 << 3) | 2;

    private static final int FRAME_BYTES = Long.BYTES;
    private static final int SECTOR_BYTES = 512;
    private static final long LENGTH_MASK = 0x00ff_ffff_ffff_ffffL;

    /** etcd before 3.5.5 refuses every record of this length or more. */
    private static final long LEGACY_MAX_RECORD_BYTES = 10 << 20;

    private static final int BUFFER_BYTES = 1 << 18;

    /** Only the beginning of a longer record is decoded. By default etcd accepts requests of up to 1.5 MiB. */
    private static final int MAX_DECODED_BYTES = 4 << 20;

    private static final int MAX_ATTEMPTS = 20;
    private static final Duration RETRY_DELAY = Duration.ofMillis(5);

    private final Path directory;
    private final boolean live;
    private final String firstSegment;
    private final Deque<String> remainingSegments;

    /** The checksum of the data of all records so far, across segments. */
    private final CRC32C crc = new CRC32C();

    /** Its value after the last valid record; 0 at the beginning, where any record may follow. */
    private int lastValidCrc;

    private ByteBuffer buffer = ByteBuffer.allocate(BUFFER_BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private Optional<Metadata> metadata = Optional.empty();
    private @Nullable OpenSegment current;
    private WalPosition position = new WalPosition("", 0);
    private boolean finished;
    private Optional<WalCorruption> corruption = Optional.empty();

    private WalReader(Path directory, boolean live, List<String> names) {
        this.directory = directory;
        this.live = live;
        this.firstSegment = names.get(0);
        this.remainingSegments = new ArrayDeque<>(names);
    }

    /**
     * Opens the log in a directory.
     *
     * @throws NoSuchFileException if there is no such directory, or no segment in it
     */
    public static WalReader open(Path directory, LockTable locks) throws IOException {
        List<String> names = MemberFiles.segments(directory);
        if (names.isEmpty()) {
            throw new NoSuchFileException(directory.toString(), null, "there is no segment of a write-ahead log in it");
        }
        // While etcd begins a new segment, for a moment only the previous one is locked.
        boolean live = names.subList(Math.max(0, names.size() - 2), names.size()).stream()
                .anyMatch(name -> locks.isLocked(directory.resolve(name)));
        return new WalReader(directory, live, names);
    }

    /** Whether a running etcd is using the log. */
    public boolean isLive() {
        return live;
    }

    /** The name of the first segment. */
    public String firstSegment() {
        return firstSegment;
    }

    /** The end of the last record that belongs to the log. Known once the log has ended or the reader is closed. */
    public WalPosition position() {
        return position;
    }

    /** The damage at which the log ends; empty if it ends without any. */
    public Optional<WalCorruption> corruption() {
        return corruption;
    }

    /**
     * The next record; empty at the end of the log, or at the first damage.
     *
     * @throws IOException if a file cannot be read. That does not mean that the log is damaged: etcd may be able to
     *     read it.
     */
    public Optional<WalRecord> next() throws IOException {
        while (!finished) {
            try {
                OpenSegment segment = current == null ? openNextSegment() : current;
                Optional<WalRecord> record = next(segment);
                if (record.isPresent()) {
                    return record;
                }
                if (remainingSegments.isEmpty()) {
                    segment.requireZeroTail();
                    finished = true;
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
        if (!previous.isEmpty() && sequence(name) != sequence(previous) + 1) {
            throw new BadRecordException(
                    Kind.SEGMENT_MISSING,
                    0,
                    "the segment before it is missing: " + previous + " is followed by " + name);
        }
        OpenSegment segment = new OpenSegment(name, MemberFiles.open(directory.resolve(name)));
        current = segment;
        return segment;
    }

    private static long sequence(String name) {
        return Long.parseUnsignedLong(name.substring(0, 16), 16);
    }

    /** Tries again if etcd may still be writing the record. */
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
     * Sets the checksum to a value. {@link CRC32C} cannot start from a value, but for each value there are four bytes
     * that result in it. They are found by shifting the register back, bit by bit.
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
     * Ends the reading at a record that is damaged, or that a running etcd is still writing. In the second case there
     * are only zeros after it.
     */
    private void stop(BadRecordException error) throws IOException {
        OpenSegment segment = current;
        boolean isTornTail = error.torn && remainingSegments.isEmpty();
        if (!live || !isTornTail || segment == null || !segment.isZero(error.end, segment.size)) {
            corruption = Optional.of(new WalCorruption(
                    error.kind,
                    directory.resolve(position.segment()).toString(),
                    error.errorOffset,
                    String.valueOf(error.getMessage()),
                    isTornTail ? EtcdAction.TRUNCATE : EtcdAction.REFUSE));
        }
        finished = true;
        closeSegment();
    }

    private void closeSegment() throws IOException {
        OpenSegment segment = current;
        if (segment != null) {
            current = null;
            position = new WalPosition(segment.name, segment.offset);
            segment.channel.close();
        }
    }

    @Override
    public void close() throws IOException {
        closeSegment();
    }

    /** Something is wrong with a record. */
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
         * @param errorOffset the offset of the damage
         * @param end where the record ends
         * @param torn whether etcd treats it as a write cut off by a crash, if it is at the end of the log
         */
        BadRecordException(Kind kind, long errorOffset, String problem, long end, boolean torn) {
            super(problem, null, false, false);
            this.kind = kind;
            this.errorOffset = errorOffset;
            this.end = end;
            this.torn = torn;
        }
    }

    /** A segment while it is read. */
    private final class OpenSegment {

        private final String name;
        private final FileChannel channel;
        private long size;

        /** The end of the last record that was read. */
        private long offset;

        /** The offset in the file at which the buffer begins. */
        private long bufferOffset;

        OpenSegment(String name, FileChannel channel) throws IOException {
            this.name = name;
            this.channel = channel;
            reload();
        }

        /** Discards the buffer, so that the file is read again. */
        void reload() throws IOException {
            size = channel.size();
            buffer.limit(0);
        }

        /** The next record; empty at the end of the segment. */
        Optional<WalRecord> next() throws IOException, BadRecordException {
            Optional<WalRecord> record = Optional.empty();
            while (record.isEmpty()) {
                long remaining = size - offset;
                if (remaining == 0) {
                    return Optional.empty();
                }
                if (remaining < FRAME_BYTES) {
                    throw truncated("a record begins here, but the file ends " + remaining + " bytes later");
                }
                int frame = load(offset, FRAME_BYTES);
                long header = buffer.getLong(frame);
                // The rest of the file is allocated, but not written yet.
                if (header == 0) {
                    return Optional.empty();
                }
                long length = header & LENGTH_MASK;
                long padding = header < 0 ? (header >>> 56) & 7 : 0;
                if (length > remaining - FRAME_BYTES - padding) {
                    throw truncated("a record of " + length + " bytes begins here, but the file ends "
                            + (remaining - FRAME_BYTES) + " bytes later"
                            + (length >= LEGACY_MAX_RECORD_BYTES
                                    ? "; before 3.5.5 etcd does not start with that"
                                    : ""));
                }
                long end = offset + FRAME_BYTES + length;
                record = readRecord(end, end + padding);
                offset = end + padding;
                lastValidCrc = (int) crc.getValue();
            }
            return record;
        }

        private BadRecordException truncated(String problem) {
            return new BadRecordException(Kind.TRUNCATED, offset, problem, size, true);
        }

        /**
         * Reads walpb.Record. The lengths in it are trusted only if the checksum is right.
         *
         * @param end where the record ends, without padding
         * @param paddedEnd where it ends, with padding
         * @return empty for the record at the beginning of a segment, which has only a checksum
         */
        private Optional<WalRecord> readRecord(long end, long paddedEnd) throws IOException, BadRecordException {
            long start2 = offset + FRAME_BYTES;
            int type = 0;
            int storedCrc = 0;
            long dataStart = end;
            try {
                CodedInputStream fields = bytes(start2, end).newCodedInput();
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
                    dataStart = start2 + fields.getTotalBytesRead();
                    if (length != end - dataStart) {
                        throw new InvalidProtocolBufferException("its data does not end where it does");
                    }
                }
            } catch (InvalidProtocolBufferException e) {
                throw new BadRecordException(
                        Kind.MALFORMED, offset, describeMalformed(e), paddedEnd, isTorn(start2, paddedEnd));
            }
            if (type == CRC_RECORD_TYPE) {
                int previous = (int) crc.getValue();
                // If older segments were purged, any value is right.
                if (previous != 0 && previous != storedCrc) {
                    throw new BadRecordException(
                            Kind.CHAIN,
                            offset,
                            String.format(
                                    "the log before this segment ends with the checksum %08x, but this one"
                                            + " continues from %08x: something between them is missing",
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
                                "the checksum of the record is %08x, but should be %08x", crc.getValue(), storedCrc),
                        paddedEnd,
                        isTorn(start2, paddedEnd));
            }
            try {
                WalRecord record = WalRecord.read(type, bytes(dataStart, end));
                requireSameMember(record);
                return Optional.of(record);
            } catch (InvalidProtocolBufferException e) {
                throw new BadRecordException(Kind.MALFORMED, offset, describeMalformed(e));
            }
        }

        private static String describeMalformed(InvalidProtocolBufferException e) {
            return "this is no record that etcd writes: " + e.getMessage();
        }

        private void requireSameMember(WalRecord record) throws BadRecordException {
            if (record instanceof Metadata current2) {
                Metadata previous = metadata.orElse(current2);
                if (!previous.equals(current2)) {
                    throw new BadRecordException(
                            Kind.METADATA,
                            offset,
                            "from here on this is the log of member " + Long.toHexString(current2.memberId())
                                    + " of cluster " + Long.toHexString(current2.clusterId())
                                    + ", but before that it is the log of "
                                    + Long.toHexString(previous.memberId()) + " of "
                                    + Long.toHexString(previous.clusterId()));
                }
                metadata = Optional.of(current2);
            }
        }

        /**
         * Whether at least one sector of a record is zero. etcd then assumes that a crash cut off the write: some
         * sectors reached the disk, and this one did not.
         */
        private boolean isTorn(long from, long to) throws IOException {
            boolean torn = false;
            for (long start2 = from; start2 < to && !torn; start2 += SECTOR_BYTES - start2 % SECTOR_BYTES) {
                torn = isZero(start2, Math.min(start2 - start2 % SECTOR_BYTES + SECTOR_BYTES, to));
            }
            return torn;
        }

        private boolean isZero(long from, long to) throws IOException {
            return firstNonZero(from, to) == to;
        }

        private long firstNonZero(long from, long to) throws IOException {
            for (long chunkStart = from; chunkStart < to; chunkStart += BUFFER_BYTES) {
                int length = (int) Math.min(BUFFER_BYTES, to - chunkStart);
                int start2 = load(chunkStart, length);
                for (int i = start2; i < start2 + length; i++) {
                    if (buffer.get(i) != 0) {
                        return chunkStart + i - start2;
                    }
                }
            }
            return to;
        }

        /** After the last record the file must be zero: it is allocated, but not written yet. */
        void requireZeroTail() throws IOException, BadRecordException {
            long nonZeroOffset = live ? size : firstNonZero(offset, size);
            if (nonZeroOffset < size) {
                throw new BadRecordException(
                        Kind.TRAILING_DATA,
                        nonZeroOffset,
                        "the log ends at byte " + offset
                                + ", but there are more bytes here that are not zero: a crash cut off a write,"
                                + " or the log is damaged between these places",
                        size,
                        true);
            }
        }

        /** The bytes from one offset to another; if there are very many, only the first. */
        private ByteString bytes(long from, long to) throws IOException {
            int length = (int) Math.min(MAX_DECODED_BYTES, to - from);
            int start2 = load(from, length);
            return UnsafeByteOperations.unsafeWrap(buffer.array(), start2, length);
        }

        /** Makes sure that these bytes of the file are in the buffer, and returns their index there. */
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
                    throw new IOException(directory.resolve(name) + " was cut from " + size + " to " + channel.size()
                            + " bytes while it was read");
                }
            }
            return (int) (from - bufferOffset);
        }
    }
}
