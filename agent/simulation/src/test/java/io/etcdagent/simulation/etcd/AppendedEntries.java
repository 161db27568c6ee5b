package io.etcdagent.simulation.etcd;

import com.google.protobuf.ByteString;
import io.etcdagent.daemon.etcd.client.Transaction.Write;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.datadir.ProtoMessage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** Applies the entries that a restore has appended to a staged WAL. {@code WalAppenderIT} shows that etcd does the same. */
final class AppendedEntries {

    private static final int ENTRY_RECORD_TYPE = 2;

    private AppendedEntries() {}

    /** Returns the data with the records from an offset of the segment in its WAL, but not yet in its database. */
    static EtcdData apply(EtcdData data, byte[] segment, int offset) {
        ByteBuffer frames =
                ByteBuffer.wrap(segment).order(ByteOrder.LITTLE_ENDIAN).position(offset);
        LogEntry log = data.log();
        try {
            while (frames.hasRemaining()) {
                long header = frames.getLong();
                ProtoMessage record = new ProtoMessage(ByteString.copyFrom(frames, (int) header));
                frames.position(frames.position() + (int) ((header >>> 56) & 7));
                if (record.varint(1) == ENTRY_RECORD_TYPE) {
                    ProtoMessage entry = record.message(3);
                    log = log.append(entry.varint(2), apply(log.state(), entry.message(4)), true);
                    // simulate.sh runs this without JUnit.
                    if (log.index() != entry.varint(3)) {
                        throw new AssertionError("entry " + entry.varint(3) + " was appended at " + log.index());
                    }
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return new EtcdData(data.clusterId(), data.memberId(), data.term(), log, data.applied(), data.dbSize());
    }

    private static ClusterState apply(ClusterState state, ProtoMessage entry) throws IOException {
        int type = entry.fields().iterator().next();
        ProtoMessage request = entry.message(type);
        return switch (type) {
            case 4 ->
                state.withKeys(state.keys()
                        .write(List.of(new Write(request.text(1), Optional.of(request.text(2)), request.varint(3)))));
            case 8 -> state.withLease(request.varint(2), Duration.ofSeconds(request.varint(1)));
            case 9 -> state.withoutLease(request.varint(1));
            case 10 ->
                state.withoutAlarm(new Alarm(
                        new MemberId(request.varint(2)),
                        request.varint(3) == 1 ? ClusterState.NOSPACE : ClusterState.CORRUPT));
            default -> throw new AssertionError("unexpected request " + type);
        };
    }
}
