package io.etcdagent.datadir.wal;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import io.etcdagent.datadir.ProtoMessage;
import java.io.IOException;
import java.util.Optional;

/**
 * A WAL record with a valid checksum, as defined in etcd's {@code server/storage/wal/walpb/record.proto}. IDs, terms
 * and indexes are unsigned.
 */
public sealed interface WalRecord {

    /** Identifies the member that owns the WAL. Written at the start of every segment. */
    record Metadata(long memberId, long clusterId) implements WalRecord {}

    /** Raft's persistent state: the current term, the vote in that term, and the commit index. */
    record HardState(long term, long vote, long commit) implements WalRecord {}

    /** Marks a saved snapshot, from which etcd can start by replaying the later entries. */
    record Snapshot(long index, long term) implements WalRecord {}

    /**
     * A raft log entry.
     *
     * @param confChange whether the entry is a membership change rather than a request
     * @param data the payload, valid only until the next record is read; empty if it is too large to decode
     */
    record Entry(long index, long term, boolean confChange, Optional<ByteString> data) implements WalRecord {}

    /**
     * Decodes the data of a record.
     *
     * @param data the record data, which may be truncated for very large records
     * @throws IOException if the record is malformed
     */
    static WalRecord read(int type, ByteString data) throws IOException {
        if (type == 2) {
            return parseEntry(data);
        }
        ProtoMessage message = new ProtoMessage(data);
        return switch (type) {
            case 1 -> new Metadata(message.varint(1), message.varint(2));
            case 3 -> new HardState(message.varint(1), message.varint(2), message.varint(3));
            case 5 -> new Snapshot(message.varint(1), message.varint(2));
            default -> throw new InvalidProtocolBufferException("unknown record type " + type);
        };
    }

    /** Parses a raftpb.Entry, whose last field is the data. */
    private static Entry parseEntry(ByteString message) throws IOException {
        int type = 0;
        long term = 0;
        long index = 0;

        Optional<ByteString> data = Optional.of(ByteString.EMPTY);
        CodedInputStream fields = message.newCodedInput();
        int tag = fields.readTag();
        while (tag != 0 && tag != ((4 << 3) | 2)) {
            switch (tag) {
                case 1 << 3 -> type = fields.readEnum();
                case 2 << 3 -> term = fields.readUInt64();
                case 3 << 3 -> index = fields.readUInt64();
                default -> fields.skipField(tag);
            }
            tag = fields.readTag();
        }
        if (tag != 0) {
            int size = fields.readRawVarint32();
            int from = fields.getTotalBytesRead();
            data = size >= 0 && size <= message.size() - from
                    ? Optional.of(message.substring(from, from + size))
                    : Optional.empty();
        }
        // Raft defines a third entry type, but etcd refuses to start with it.
        if (type != 0 && type != 1) {
            throw new InvalidProtocolBufferException("unsupported entry type " + type);
        }
        return new Entry(index, term, type == 1, data);
    }
}
