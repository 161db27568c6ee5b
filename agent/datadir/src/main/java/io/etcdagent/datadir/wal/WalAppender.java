package io.etcdagent.datadir.wal;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.files.SafeFiles;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Iterator;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import java.util.zip.CRC32C;

/**
 * Adds committed entries to the WAL of staged data with a single member. etcd applies them at its next start, before
 * it serves a client. Through etcd's API, the same requests would race with the clients, and would need a login that
 * may write every key. No etcd may have the WAL open, and a failure leaves it unusable.
 */
public final class WalAppender {

    private static final int ENTRY_RECORD_TYPE = 2;
    private static final int STATE_RECORD_TYPE = 3;
    private static final int BUFFER_BYTES = 1 << 16;

    private final OutputStream output;
    private final CRC32C checksum;

    private WalAppender(OutputStream output, CRC32C checksum) {
        this.output = output;
        this.checksum = checksum;
    }

    /** Appends an entry for each of the {@link RaftRequests}, and syncs the file. */
    public static void append(Path directory, Stream<ByteString> requests) throws IOException {
        Iterator<ByteString> remaining = requests.iterator();
        if (!remaining.hasNext()) {
            return;
        }
        try (WalReader reader = WalReader.open(directory, LockTable.system())) {
            WalRecord.HardState state = readToEnd(reader);
            Path segment = directory.resolve(reader.position().segment());
            try (FileChannel file = SafeFiles.open(segment, Set.of(StandardOpenOption.WRITE))) {
                file.position(reader.position().offset());
                OutputStream output = new BufferedOutputStream(Channels.newOutputStream(file), BUFFER_BYTES);
                new WalAppender(output, reader.checksum()).write(state, remaining);
                output.flush();
                file.force(true);
            }
        }
    }

    /** Returns the last state, with the last entry as committed. Without peers, nothing can replace that entry. */
    private static WalRecord.HardState readToEnd(WalReader reader) throws IOException {
        WalRecord.HardState state = null;
        long lastIndex = 0;
        for (Optional<WalRecord> record = reader.next(); record.isPresent(); record = reader.next()) {
            if (record.get() instanceof WalRecord.Entry entry) {
                lastIndex = entry.index();
            } else if (record.get() instanceof WalRecord.HardState next) {
                state = next;
            }
        }
        if (reader.corruption().isPresent()) {
            throw new IOException(reader.corruption().get().toString());
        }
        if (state == null || reader.isLive()) {
            throw new IOException("the staged WAL is incomplete, or in use");
        }
        return new WalRecord.HardState(state.term(), state.vote(), Math.max(lastIndex, state.commit()));
    }

    private void write(WalRecord.HardState state, Iterator<ByteString> requests) throws IOException {
        long index = state.commit();
        while (requests.hasNext()) {
            index++;
            writeRecord(
                    ENTRY_RECORD_TYPE,
                    new ProtoBuilder()
                            .varint(1, 0)
                            .varint(2, state.term())
                            .varint(3, index)
                            .bytes(4, requests.next()));
        }
        writeRecord(
                STATE_RECORD_TYPE,
                new ProtoBuilder()
                        .varint(1, state.term())
                        .varint(2, state.vote())
                        .varint(3, index));
    }

    /** Writes a walpb.Record in its frame. The highest byte of the length says how much padding follows. */
    private void writeRecord(int type, ProtoBuilder message) throws IOException {
        ByteString data = message.build();
        checksum.update(data.asReadOnlyByteBuffer());
        ByteString record = new ProtoBuilder()
                .varint(1, type)
                .varint(2, checksum.getValue())
                .bytes(3, data)
                .build();
        int padding = Math.floorMod(-record.size(), Long.BYTES);
        output.write(ByteBuffer.allocate(Long.BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(record.size() | (padding == 0 ? 0 : (0x80L | padding) << 56))
                .array());
        record.writeTo(output);
        output.write(new byte[padding]);
    }
}
