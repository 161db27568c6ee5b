package io.etcdagent.datadir.testing;

import static io.etcdagent.datadir.testing.Protobuf.bytes;
import static io.etcdagent.datadir.testing.Protobuf.message;
import static io.etcdagent.datadir.testing.Protobuf.varint;

import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalReader;
import io.etcdagent.datadir.wal.WalRecord;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.zip.CRC32C;

/** Writes small WALs with arbitrary records. The CRC chain is computed independently of the reader under test. */
public final class WalWriter {

    public static final long MEMBER = 0x8e9e05c52164694dL;
    public static final long CLUSTER = 0xcdf818194e3a8c32L;

    private static final int METADATA = 1;
    private static final int ENTRY = 2;
    private static final int STATE = 3;
    private static final int CHECKSUM = 4;
    private static final int SNAPSHOT = 5;

    private final Path directory;
    private final long member;
    private final long cluster;
    private final CRC32C digest = new CRC32C();
    private ByteArrayOutputStream segment = new ByteArrayOutputStream();
    private final List<Integer> boundaries = new ArrayList<>();
    private long sequence;
    private long index;
    private String name = "";

    /** Starts a WAL for {@link #MEMBER} in {@link #CLUSTER}. */
    public WalWriter(Path directory) {
        this(directory, MEMBER, CLUSTER);
    }

    public WalWriter(Path directory, long member, long cluster) {
        this.directory = directory;
        this.member = member;
        this.cluster = cluster;
        startSegment(0, 0);
        snapshot(0, 0);
    }

    private void startSegment(long newSequence, long newIndex) {
        sequence = newSequence;
        index = newIndex;
        name = String.format("%016x-%016x.wal", sequence, index);
        segment = new ByteArrayOutputStream();
        boundaries.clear();
        writeRecord(CHECKSUM, new byte[0], false);
        writeRecord(METADATA, message(varint(1, member), varint(2, cluster)), true);
    }

    /** Rotates to the next segment. */
    public WalWriter cut(long nextIndex) {
        save(0);
        return cutWithoutSaving(nextIndex);
    }

    /** Rotates to the next segment without writing the current one to the directory. */
    public WalWriter cutWithoutSaving(long nextIndex) {
        startSegment(sequence + 1, nextIndex);
        return this;
    }

    /** Returns the content of the current segment. */
    public byte[] toByteArray() {
        return segment.toByteArray();
    }

    /** Rotates to a new segment, leaving a gap in the sequence. */
    public WalWriter cutSkippingSegment(long nextIndex) {
        save(0);
        startSegment(sequence + 2, nextIndex);
        return this;
    }

    public WalWriter entry(long entryIndex, long term, byte[] data) {
        return raw(ENTRY, message(varint(1, 0), varint(2, term), varint(3, entryIndex), bytes(4, data)));
    }

    public WalWriter put(long entryIndex, long term, String key) {
        return put(entryIndex, term, key, 8);
    }

    public WalWriter put(long entryIndex, long term, String key, int length) {
        return entry(
                entryIndex,
                term,
                message(
                        varint(1, entryIndex),
                        bytes(
                                4,
                                message(
                                        bytes(1, key.getBytes(StandardCharsets.ISO_8859_1)),
                                        bytes(2, new byte[length])))));
    }

    /** Adds a raftpb.ConfChange. Type 0 adds a member, 1 removes it, 2 updates it, and 3 adds a learner. */
    public WalWriter confChange(long entryIndex, long term, int type, long member, String json) {
        byte[] change = message(
                varint(1, 1), varint(2, type), varint(3, member), bytes(4, json.getBytes(StandardCharsets.UTF_8)));
        return raw(ENTRY, message(varint(1, 1), varint(2, term), varint(3, entryIndex), bytes(4, change)));
    }

    /**
     * Adds the v2 request with which a member publishes its name and client URLs.
     *
     * @param wrapped true to wrap it in an InternalRaftRequest, as etcd does since 3.5
     */
    public WalWriter v2Attributes(long entryIndex, long term, long member, String json, boolean wrapped) {
        byte[] request = message(
                varint(1, entryIndex),
                bytes(2, "PUT".getBytes(StandardCharsets.UTF_8)),
                bytes(3, ("/0/members/" + Long.toHexString(member) + "/attributes").getBytes(StandardCharsets.UTF_8)),
                bytes(4, json.getBytes(StandardCharsets.UTF_8)));
        return entry(entryIndex, term, wrapped ? message(bytes(2, request)) : request);
    }

    public WalWriter state(long term, long vote, long commit) {
        return raw(STATE, message(varint(1, term), varint(2, vote), varint(3, commit)));
    }

    public WalWriter snapshot(long snapshotIndex, long term) {
        return raw(SNAPSHOT, message(varint(1, snapshotIndex), varint(2, term)));
    }

    /**
     * Returns the content of a snapshot file: a raftpb.Snapshot inside a snappb.Snapshot. The v2 store is never read,
     * so it is all zeros.
     */
    public static byte[] snapshotFile(long snapshotIndex, long term) {
        byte[] content =
                message(bytes(1, new byte[20_000]), bytes(2, message(varint(2, snapshotIndex), varint(3, term))));
        CRC32C crc = new CRC32C();
        crc.update(content);
        return message(varint(1, crc.getValue()), bytes(2, content));
    }

    /** Adds an arbitrary record with a valid checksum. */
    public WalWriter raw(int type, byte[] data) {
        writeRecord(type, data, true);
        return this;
    }

    private void writeRecord(int type, byte[] data, boolean withData) {
        boundaries.add(segment.size());
        digest.update(data);
        byte[] body = message(varint(1, type), varint(2, digest.getValue()), withData ? bytes(3, data) : new byte[0]);
        int pad = (8 - body.length % 8) % 8;
        long length = body.length | (pad == 0 ? 0 : (0x80L | pad) << 56);
        segment.writeBytes(ByteBuffer.allocate(8)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(length)
                .array());
        segment.writeBytes(body);
        segment.writeBytes(new byte[pad]);
    }

    /**
     * Writes the current segment followed by zero padding. Returns the start offset of each record, followed by the end
     * offset of the last one.
     */
    public List<Integer> save(int paddingBytes) {
        try {
            Files.createDirectories(directory);
            byte[] bytes = segment.toByteArray();
            byte[] file = Arrays.copyOf(bytes, bytes.length + paddingBytes);
            Files.write(directory.resolve(name), file);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        List<Integer> offsets = new ArrayList<>(boundaries);
        offsets.add(segment.size());
        return offsets;
    }

    /** Returns the path of the current segment. */
    public Path file() {
        return directory.resolve(name);
    }

    /** An entry record of a WAL, with the size of its data in bytes. */
    public record EntryInfo(long index, long term, boolean confChange, int size) {}

    /** Returns the entry records in file order, up to the end of the WAL or the first corruption. */
    public static List<EntryInfo> readEntries(Path directory) throws IOException {
        List<EntryInfo> entries = new ArrayList<>();
        try (WalReader reader = WalReader.open(directory, LockTable.system())) {
            for (Optional<WalRecord> record = reader.next(); record.isPresent(); record = reader.next()) {
                if (record.get() instanceof WalRecord.Entry entry) {
                    entries.add(new EntryInfo(
                            entry.index(),
                            entry.term(),
                            entry.confChange(),
                            entry.data().map(data -> data.size()).orElse(Integer.MAX_VALUE)));
                }
            }
        }
        return entries;
    }
}
