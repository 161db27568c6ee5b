package io.etcdagent.datadir.wal;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.UnsafeByteOperations;
import io.avaje.jsonb.Json;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.wal.WalDamage.Etcd;
import io.etcdagent.datadir.wal.WalDamage.Kind;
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
    public record Place(String segment, long offset) {}

    /** The type of the record that begins every segment, with the checksum of all records before it. */
    private static final int CHECKSUM = 4;

    /** The protobuf tag of a record's data: field 3, bytes. */
    private static final int DATA = (3 << 3) | 2;

    private static final int FRAME = Long.BYTES;
    private static final int SECTOR = 512;
    private static final long LENGTH = 0x00ff_ffff_ffff_ffffL;

    /** etcd before 3.5.5 refuses every record of this length or more. */
    private static final long OLD_LIMIT = 10 << 20;

    private static final int BUFFER = 1 << 18;

    /** Only the beginning of a longer record is decoded. By default etcd accepts requests of up to 1.5 MiB. */
    private static final int LONGEST = 4 << 20;

    private static final int TRIES = 20;
    private static final Duration RETRY_PAUSE = Duration.ofMillis(5);

    private final Path directory;
    private final boolean live;
    private final String first;
    private final Deque<String> ahead;

    /** The checksum of the data of all records so far, across segments. */
    private final CRC32C chain = new CRC32C();

    /** Its value after the last valid record; 0 at the beginning, where any record may follow. */
    private int sum;

    private ByteBuffer buffer = ByteBuffer.allocate(BUFFER).order(ByteOrder.LITTLE_ENDIAN);
    private Optional<Metadata> metadata = Optional.empty();
    private @Nullable OpenSegment current;
    private Place place = new Place("", 0);
    private boolean ended;
    private Optional<WalDamage> damage = Optional.empty();

    private WalReader(Path directory, boolean live, List<String> names) {
        this.directory = directory;
        this.live = live;
        this.first = names.get(0);
        this.ahead = new ArrayDeque<>(names);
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
                .anyMatch(name -> locks.holds(directory.resolve(name)));
        return new WalReader(directory, live, names);
    }

    /** Whether a running etcd is using the log. */
    public boolean live() {
        return live;
    }

    /** The name of the first segment. */
    public String first() {
        return first;
    }

    /** The end of the last record that belongs to the log. Known once the log has ended or the reader is closed. */
    public Place place() {
        return place;
    }

    /** The damage at which the log ends; empty if it ends without any. */
    public Optional<WalDamage> damage() {
        return damage;
    }

    /**
     * The next record; empty at the end of the log, or at the first damage.
     *
     * @throws IOException if a file cannot be read. That does not mean that the log is damaged: etcd may be able to
     *     read it.
     */
    public Optional<WalRecord> next() throws IOException {
        while (!ended) {
            try {
                OpenSegment segment = current == null ? begin() : current;
                Optional<WalRecord> record = next(segment);
                if (record.isPresent()) {
                    return record;
                }
                if (ahead.isEmpty()) {
                    segment.requireNothingAfter();
                    ended = true;
                }
                leave();
            } catch (Broken e) {
                stop(e);
            }
        }
        return Optional.empty();
    }

    private OpenSegment begin() throws IOException, Broken {
        String before = place.segment();
        String name = ahead.remove();
        place = new Place(name, 0);
        if (!before.isEmpty() && sequence(name) != sequence(before) + 1) {
            throw new Broken(
                    Kind.SEGMENT_MISSING, 0, "the segment before it is missing: " + before + " is followed by " + name);
        }
        OpenSegment segment = new OpenSegment(name, MemberFiles.open(directory.resolve(name)));
        current = segment;
        return segment;
    }

    private static long sequence(String name) {
        return Long.parseUnsignedLong(name.substring(0, 16), 16);
    }

    /** Tries again if etcd may still be writing the record. */
    private Optional<WalRecord> next(OpenSegment segment) throws IOException, Broken {
        for (int attempt = 1; ; attempt++) {
            try {
                return segment.next();
            } catch (Broken e) {
                if (!live || !ahead.isEmpty() || attempt == TRIES) {
                    throw e;
                }
                LockSupport.parkNanos(RETRY_PAUSE.toNanos());
                setChecksum(sum);
                segment.reload();
            }
        }
    }

    /**
     * Sets the checksum to a value. {@link CRC32C} cannot start from a value, but for each value there are four bytes
     * that result in it. They are found by shifting the register back, bit by bit.
     */
    private void setChecksum(int from) {
        int polynomial = 0x82f63b78;
        int register = ~from;
        for (int bit = 0; bit < Integer.SIZE; bit++) {
            register = register < 0 ? ((register ^ polynomial) << 1) | 1 : register << 1;
        }
        chain.reset();
        chain.update(ByteBuffer.allocate(Integer.BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(~register)
                .flip());
        sum = from;
    }

    /**
     * Ends the reading at a record that is damaged, or that a running etcd is still writing. In the second case there
     * are only zeros after it.
     */
    private void stop(Broken broken) throws IOException {
        OpenSegment segment = current;
        boolean cutOff = broken.torn && ahead.isEmpty();
        if (!live || !cutOff || segment == null || !segment.isZero(broken.end, segment.size)) {
            damage = Optional.of(new WalDamage(
                    broken.kind,
                    directory.resolve(place.segment()).toString(),
                    broken.at,
                    String.valueOf(broken.getMessage()),
                    cutOff ? Etcd.CUTS_OFF : Etcd.REFUSES));
        }
        ended = true;
        leave();
    }

    private void leave() throws IOException {
        OpenSegment segment = current;
        if (segment != null) {
            current = null;
            place = new Place(segment.name, segment.offset);
            segment.channel.close();
        }
    }

    @Override
    public void close() throws IOException {
        leave();
    }

    /** Something is wrong with a record. */
    private static final class Broken extends Exception {

        private static final long serialVersionUID = 1;

        private final Kind kind;
        private final long at;
        private final long end;
        private final boolean torn;

        Broken(Kind kind, long at, String problem) {
            this(kind, at, problem, 0, false);
        }

        /**
         * @param at the offset of the damage
         * @param end where the record ends
         * @param torn whether etcd treats it as a write cut off by a crash, if it is at the end of the log
         */
        Broken(Kind kind, long at, String problem, long end, boolean torn) {
            super(problem, null, false, false);
            this.kind = kind;
            this.at = at;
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
        private long start;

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
        Optional<WalRecord> next() throws IOException, Broken {
            Optional<WalRecord> record = Optional.empty();
            while (record.isEmpty()) {
                long left = size - offset;
                if (left == 0) {
                    return Optional.empty();
                }
                if (left < FRAME) {
                    throw cutOff("a record begins here, but the file ends " + left + " bytes later");
                }
                int frame = load(offset, FRAME);
                long word = buffer.getLong(frame);
                // The rest of the file is allocated, but not written yet.
                if (word == 0) {
                    return Optional.empty();
                }
                long length = word & LENGTH;
                long padding = word < 0 ? (word >>> 56) & 7 : 0;
                if (length > left - FRAME - padding) {
                    throw cutOff("a record of " + length + " bytes begins here, but the file ends "
                            + (left - FRAME) + " bytes later"
                            + (length >= OLD_LIMIT ? "; before 3.5.5 etcd does not start with that" : ""));
                }
                long end = offset + FRAME + length;
                record = record(end, end + padding);
                offset = end + padding;
                sum = (int) chain.getValue();
            }
            return record;
        }

        private Broken cutOff(String problem) {
            return new Broken(Kind.CUT_OFF, offset, problem, size, true);
        }

        /**
         * Reads walpb.Record. The lengths in it are trusted only if the checksum is right.
         *
         * @param end where the record ends, without padding
         * @param padded where it ends, with padding
         * @return empty for the record at the beginning of a segment, which has only a checksum
         */
        private Optional<WalRecord> record(long end, long padded) throws IOException, Broken {
            long begin = offset + FRAME;
            int type = 0;
            int stored = 0;
            long data = end;
            try {
                CodedInputStream fields = bytes(begin, end).newCodedInput();
                int tag = fields.readTag();
                while (tag != 0 && tag != DATA) {
                    switch (tag) {
                        case 1 << 3 -> type = fields.readInt32();
                        case 2 << 3 -> stored = fields.readUInt32();
                        default -> fields.skipField(tag);
                    }
                    tag = fields.readTag();
                }
                if (tag == DATA) {
                    int length = fields.readRawVarint32();
                    data = begin + fields.getTotalBytesRead();
                    if (length != end - data) {
                        throw new InvalidProtocolBufferException("its data does not end where it does");
                    }
                }
            } catch (InvalidProtocolBufferException e) {
                throw new Broken(Kind.MALFORMED, offset, noRecord(e), padded, isTorn(begin, padded));
            }
            if (type == CHECKSUM) {
                int before = (int) chain.getValue();
                // If older segments were purged, any value is right.
                if (before != 0 && before != stored) {
                    throw new Broken(
                            Kind.CHAIN,
                            offset,
                            String.format(
                                    "the log before this segment ends with the checksum %08x, but this one"
                                            + " continues from %08x: something between them is missing",
                                    before, stored));
                }
                setChecksum(stored);
                return Optional.empty();
            }
            for (long at = data; at < end; at += BUFFER) {
                int length = (int) Math.min(BUFFER, end - at);
                int from = load(at, length);
                chain.update(buffer.array(), from, length);
            }
            if ((int) chain.getValue() != stored) {
                throw new Broken(
                        Kind.CHECKSUM,
                        offset,
                        String.format(
                                "the checksum of the record is %08x, but should be %08x", chain.getValue(), stored),
                        padded,
                        isTorn(begin, padded));
            }
            try {
                WalRecord record = WalRecord.read(type, bytes(data, end));
                requireSameMember(record);
                return Optional.of(record);
            } catch (InvalidProtocolBufferException e) {
                throw new Broken(Kind.MALFORMED, offset, noRecord(e));
            }
        }

        private static String noRecord(InvalidProtocolBufferException e) {
            return "this is no record that etcd writes: " + e.getMessage();
        }

        private void requireSameMember(WalRecord record) throws Broken {
            if (record instanceof Metadata now) {
                Metadata before = metadata.orElse(now);
                if (!before.equals(now)) {
                    throw new Broken(
                            Kind.METADATA,
                            offset,
                            "from here on this is the log of member " + Long.toHexString(now.memberId())
                                    + " of cluster " + Long.toHexString(now.clusterId())
                                    + ", but before that it is the log of "
                                    + Long.toHexString(before.memberId()) + " of "
                                    + Long.toHexString(before.clusterId()));
                }
                metadata = Optional.of(now);
            }
        }

        /**
         * Whether at least one sector of a record is zero. etcd then assumes that a crash cut off the write: some
         * sectors reached the disk, and this one did not.
         */
        private boolean isTorn(long from, long to) throws IOException {
            boolean torn = false;
            for (long begin = from; begin < to && !torn; begin += SECTOR - begin % SECTOR) {
                torn = isZero(begin, Math.min(begin - begin % SECTOR + SECTOR, to));
            }
            return torn;
        }

        private boolean isZero(long from, long to) throws IOException {
            return firstNonZero(from, to) == to;
        }

        private long firstNonZero(long from, long to) throws IOException {
            for (long at = from; at < to; at += BUFFER) {
                int length = (int) Math.min(BUFFER, to - at);
                int begin = load(at, length);
                for (int place = begin; place < begin + length; place++) {
                    if (buffer.get(place) != 0) {
                        return at + place - begin;
                    }
                }
            }
            return to;
        }

        /** After the last record the file must be zero: it is allocated, but not written yet. */
        void requireNothingAfter() throws IOException, Broken {
            long stray = live ? size : firstNonZero(offset, size);
            if (stray < size) {
                throw new Broken(
                        Kind.AFTER_END,
                        stray,
                        "the log ends at byte " + offset
                                + ", but there are more bytes here that are not zero: a crash cut off a write,"
                                + " or the log is damaged between these places",
                        size,
                        true);
            }
        }

        /** The bytes from one offset to another; if there are very many, only the first. */
        private ByteString bytes(long from, long to) throws IOException {
            int length = (int) Math.min(LONGEST, to - from);
            int begin = load(from, length);
            return UnsafeByteOperations.unsafeWrap(buffer.array(), begin, length);
        }

        /** Makes sure that these bytes of the file are in the buffer, and returns their index there. */
        private int load(long from, int length) throws IOException {
            if (from < start || from + length > start + buffer.limit()) {
                if (buffer.capacity() < length) {
                    buffer = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN);
                }
                buffer.clear();
                start = from;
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
            return (int) (from - start);
        }
    }
}
