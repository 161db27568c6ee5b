package io.etcdagent.datadir.testing;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.AlarmRequest;
import io.etcd.jetcd.api.CompactionRequest;
import io.etcd.jetcd.api.DefragmentRequest;
import io.etcd.jetcd.api.HashKVRequest;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.KeyValue;
import io.etcd.jetcd.api.LeaseGrantRequest;
import io.etcd.jetcd.api.LeaseGrpc;
import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.StatusRequest;
import io.etcd.jetcd.api.StatusResponse;
import io.etcd.jetcd.api.TxnRequest;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LocalCluster;
import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A single-member cluster with a gRPC client. */
public final class EtcdFixture implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final ByteString NUL_KEY = ByteString.copyFrom(new byte[1]);
    private static final int PAGE_SIZE = 5000;

    private final LocalCluster cluster;
    private final ManagedChannel channel;

    /**
     * Starts the member and waits until it is ready.
     *
     * @param flags additional etcd flags, as {@code --name=value}
     */
    public EtcdFixture(String... flags) {
        cluster = LocalCluster.plain(1, List.of(flags));
        URI url = member().clientUrl();
        channel = NettyChannelBuilder.forAddress(url.getHost(), url.getPort())
                .usePlaintext()
                .maxInboundMessageSize(Integer.MAX_VALUE)
                .build();
        // The cluster version is a WAL entry, which may be written seconds after etcd starts serving.
        Await.until("the cluster has a version", TIMEOUT, () -> {
            try (InputStream response = url.resolve("/version").toURL().openStream()) {
                return !new String(response.readAllBytes(), StandardCharsets.UTF_8).contains("not_decided");
            }
        });
    }

    public EtcdProcess member() {
        return cluster.member(0);
    }

    public Etcdctl ctl() {
        return new Etcdctl(member().clientUrl());
    }

    public Path databaseFile() {
        return member().dataDirectory().resolve("member/snap/db");
    }

    public KVGrpc.KVBlockingStub kv() {
        return KVGrpc.newBlockingStub(channel).withWaitForReady().withDeadlineAfter(1, TimeUnit.MINUTES);
    }

    /** Writes a key and returns the new revision. */
    public long put(String key, String value) {
        return kv().put(PutRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8(key))
                        .setValue(ByteString.copyFromUtf8(value))
                        .build())
                .getHeader()
                .getRevision();
    }

    /** Commits a transaction and returns the new revision. */
    public long write(TxnRequest transaction) {
        return kv().txn(transaction).getHeader().getRevision();
    }

    public long revision() {
        return kv().range(RangeRequest.newBuilder().setKey(NUL_KEY).build())
                .getHeader()
                .getRevision();
    }

    /** Reads all keys at the given revision, or at the latest revision if {@code revision} is 0. */
    public List<KeyValue> keys(long revision) {
        List<KeyValue> keys = new ArrayList<>();
        ByteString from = NUL_KEY;
        while (true) {
            List<KeyValue> page = kv().range(RangeRequest.newBuilder()
                            .setKey(from)
                            .setRangeEnd(NUL_KEY)
                            .setLimit(PAGE_SIZE)
                            .setRevision(revision)
                            .build())
                    .getKvsList();
            keys.addAll(page);
            if (page.size() < PAGE_SIZE) {
                return keys;
            }
            from = page.get(PAGE_SIZE - 1).getKey().concat(NUL_KEY);
        }
    }

    /** Reads a key at a revision. */
    public KeyValue key(ByteString name, long revision) {
        return kv().range(RangeRequest.newBuilder()
                        .setKey(name)
                        .setRevision(revision)
                        .build())
                .getKvs(0);
    }

    /** Grants a lease and returns its ID. */
    public long grantLease(long seconds) {
        return LeaseGrpc.newBlockingStub(channel)
                .withDeadlineAfter(1, TimeUnit.MINUTES)
                .leaseGrant(LeaseGrantRequest.newBuilder().setTTL(seconds).build())
                .getID();
    }

    /** Raises an alarm by its number, since the client's enum lacks CORRUPT, which is 2. */
    public void raiseAlarm(int type) {
        var unused = maintenance()
                .alarm(AlarmRequest.newBuilder()
                        .setAction(AlarmRequest.AlarmAction.ACTIVATE)
                        .setMemberID(member().id())
                        .setAlarmValue(type)
                        .build());
    }

    public StatusResponse status() {
        return maintenance().status(StatusRequest.getDefaultInstance());
    }

    /** Returns etcd's unsigned hash of the keys up to a revision. */
    public long hash(long revision) {
        return Integer.toUnsignedLong(maintenance()
                .hashKV(HashKVRequest.newBuilder().setRevision(revision).build())
                .getHash());
    }

    private MaintenanceGrpc.MaintenanceBlockingStub maintenance() {
        return MaintenanceGrpc.newBlockingStub(channel).withDeadlineAfter(1, TimeUnit.MINUTES);
    }

    public void compact(long revision) {
        var unused = kv().compact(CompactionRequest.newBuilder()
                .setRevision(revision)
                .setPhysical(true)
                .build());
    }

    public void defragment() {
        var unused = maintenance().defragment(DefragmentRequest.getDefaultInstance());
    }

    @Override
    public void close() {
        channel.shutdownNow();
        cluster.close();
    }
}
