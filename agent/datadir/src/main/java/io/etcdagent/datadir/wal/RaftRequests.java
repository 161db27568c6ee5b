package io.etcdagent.datadir.wal;

import com.google.protobuf.ByteString;

/** Encodes the data of Raft entries: InternalRaftRequest in etcd's {@code api/etcdserverpb/raft_internal.proto}. */
public final class RaftRequests {

    private static final int PUT = 4;
    private static final int LEASE_GRANT = 8;
    private static final int LEASE_REVOKE = 9;
    private static final int ALARM = 10;
    private static final int HEADER = 100;

    private static final int ALARM_DEACTIVATE = 2;

    /**
     * With authentication, etcd checks the permissions of an entry's user when it applies it, and rejects one from
     * before the last change of the users. The user root exists whenever authentication is on.
     */
    private static final ByteString AS_ROOT = new ProtoBuilder()
            .bytes(2, ByteString.copyFromUtf8("root"))
            .varint(3, Long.MAX_VALUE)
            .build();

    private RaftRequests() {}

    public static ByteString put(ByteString key, ByteString value, long lease) {
        return request(PUT, new ProtoBuilder().bytes(1, key).bytes(2, value).varint(3, lease));
    }

    public static ByteString grantLease(long id, long seconds) {
        return request(LEASE_GRANT, new ProtoBuilder().varint(1, seconds).varint(2, id));
    }

    public static ByteString revokeLease(long id) {
        return request(LEASE_REVOKE, new ProtoBuilder().varint(1, id));
    }

    public static ByteString disarm(long member, long alarmType) {
        return request(
                ALARM,
                new ProtoBuilder().varint(1, ALARM_DEACTIVATE).varint(2, member).varint(3, alarmType));
    }

    private static ByteString request(int field, ProtoBuilder request) {
        return new ProtoBuilder()
                .bytes(field, request.build())
                .bytes(HEADER, AS_ROOT)
                .build();
    }
}
