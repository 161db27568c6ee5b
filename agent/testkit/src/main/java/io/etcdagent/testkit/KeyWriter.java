package io.etcdagent.testkit;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.CompactionRequest;
import io.etcd.jetcd.api.DeleteRangeRequest;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.LeaseGrantRequest;
import io.etcd.jetcd.api.LeaseGrpc;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;

/** Writes binary keys and values in batched transactions. */
public final class KeyWriter implements AutoCloseable {

    /** etcd's default for {@code --max-txn-ops}. */
    private static final int MAX_BATCH_SIZE = 128;

    private final ManagedChannel channel;
    private TxnRequest.Builder batch = TxnRequest.newBuilder();

    public KeyWriter(URI endpoint) {
        channel = NettyChannelBuilder.forAddress(endpoint.getHost(), endpoint.getPort())
                .usePlaintext()
                .build();
    }

    private KVGrpc.KVBlockingStub kvStub() {
        return KVGrpc.newBlockingStub(channel).withDeadlineAfter(30, TimeUnit.SECONDS);
    }

    public KeyWriter put(String key, String value) {
        return put(key.getBytes(StandardCharsets.UTF_8), value.getBytes(StandardCharsets.UTF_8), 0);
    }

    /** Adds a put to the batch, which is sent when it is full or on {@link #flush}. */
    public KeyWriter put(byte[] key, byte[] value, long lease) {
        batch.addSuccess(RequestOp.newBuilder()
                .setRequestPut(PutRequest.newBuilder()
                        .setKey(ByteString.copyFrom(key))
                        .setValue(ByteString.copyFrom(value))
                        .setLease(lease)));
        if (batch.getSuccessCount() == MAX_BATCH_SIZE) {
            flush();
        }
        return this;
    }

    /** Writes {@code count} keys named {@code PREFIX000000}, {@code PREFIX000001} and so on. */
    public void fill(String prefix, int count, int valueBytes) {
        String value = "v".repeat(valueBytes);
        for (int i = 0; i < count; i++) {
            put("%s%06d".formatted(prefix, i), value);
        }
        flush();
    }

    /** Sends the batch and returns the resulting revision. */
    public long flush() {
        long revision = kvStub().txn(batch.build()).getHeader().getRevision();
        batch = TxnRequest.newBuilder();
        return revision;
    }

    public long delete(byte[] key) {
        return kvStub().deleteRange(DeleteRangeRequest.newBuilder()
                        .setKey(ByteString.copyFrom(key))
                        .build())
                .getHeader()
                .getRevision();
    }

    public void compact(long revision) {
        kvStub().compact(CompactionRequest.newBuilder().setRevision(revision).build());
    }

    /** Grants a lease and returns its ID. */
    public long grantLease(long seconds) {
        return LeaseGrpc.newBlockingStub(channel)
                .withDeadlineAfter(30, TimeUnit.SECONDS)
                .leaseGrant(LeaseGrantRequest.newBuilder().setTTL(seconds).build())
                .getID();
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }
}
