package io.etcdagent.datadir.wal;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import io.etcdagent.datadir.ProtoMessage;
import java.io.IOException;
import java.util.Optional;

/**
 * A record of the log, whose checksum was right (etcd, server/storage/wal/walpb/record.proto). Ids, terms and indices
 * are unsigned.
 */
public sealed interface WalRecord {

    /** The member to which the log belongs. Every segment begins with it. */
    record Metadata(long memberId, long clusterId) implements WalRecord {}

    /**
     * What raft must save before the member answers: the term, its vote in that term, and the last index known to be
     * committed.
     */
    record HardState(long term, long vote, long commit) implements WalRecord {}

    /** A snapshot was saved. etcd can start from it and the entries after it. */
    record Snapshot(long index, long term) implements WalRecord {}

    /**
     * An entry of raft's log.
     *
     * @param confChange whether it is a change of the members, not a request
     * @param data valid until the next record is read; empty if it is too long to be decoded
     */
    record Entry(long index, long term, boolean confChange, Optional<ByteString> data) implements WalRecord {}

    /**
     * Decodes the data of a record.
     *
     * @param data if the record is very long, only the beginning
     * @throws IOException if it is not as etcd writes it
     */
    static WalRecord read(int type, ByteString data) throws IOException {
        if (type == 2) {
            return entry(data);
        }
        ProtoMessage message = new ProtoMessage(data);
        return switch (type) {
            case 1 -> new Metadata(message.number(1), message.number(2));
            case 3 -> new HardState(message.number(1), message.number(2), message.number(3));
            case 5 -> new Snapshot(message.number(1), message.number(2));
            default -> throw new InvalidProtocolBufferException("there is no type " + type + " of records");
        };
    }

    /** Reads raftpb.Entry, whose last field is the data. */
    private static Entry entry(ByteString message) throws IOException {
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
        // Raft has a third type, but etcd does not start with such an entry.
        if (type != 0 && type != 1) {
            throw new InvalidProtocolBufferException("etcd has no entries of type " + type);
        }
        return new Entry(index, term, type == 1, data);
    }
}
