package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.DeleteRangeRequest;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import io.etcdagent.datadir.testing.EtcdFixture;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;

/** Generates reproducible random puts, overwrites and deletes in large transactions. */
final class RandomWrites {

    private static final int OPS_PER_TRANSACTION = 100;
    private static final List<String> KINDS = List.of("pods", "services", "events", "leases");

    private final EtcdFixture etcd;
    private final Random random;
    private final List<byte[]> keys = new ArrayList<>();
    private final List<Long> leases = new ArrayList<>();

    RandomWrites(EtcdFixture etcd, long seed) {
        this.etcd = etcd;
        this.random = new Random(seed);
    }

    /** Writes {@code count} new keys, modifying and deleting some existing ones, and returns the last revision. */
    long put(int count) {
        if (leases.size() < 20) {
            leases.add(etcd.grantLease(3600 + leases.size()));
        }
        long revision = 0;
        int remaining = count;
        while (remaining > 0) {
            TxnRequest.Builder writes = TxnRequest.newBuilder();
            Set<String> touchedKeys = new HashSet<>();
            for (int n = 0; n < OPS_PER_TRANSACTION; n++) {
                int choice = random.nextInt(10);
                byte[] key = choice < 7 || keys.isEmpty() ? newKey() : keys.get(random.nextInt(keys.size()));
                if (!touchedKeys.add(new String(key, StandardCharsets.ISO_8859_1))) {
                    continue;
                }
                if (choice == 9) {
                    writes.addSuccess(RequestOp.newBuilder()
                            .setRequestDeleteRange(
                                    DeleteRangeRequest.newBuilder().setKey(ByteString.copyFrom(key))));
                } else {
                    writes.addSuccess(RequestOp.newBuilder()
                            .setRequestPut(PutRequest.newBuilder()
                                    .setKey(ByteString.copyFrom(key))
                                    .setValue(ByteString.copyFrom(randomValue()))
                                    .setLease(
                                            random.nextInt(10) == 0 ? leases.get(random.nextInt(leases.size())) : 0)));
                    remaining -= choice < 7 ? 1 : 0;
                }
            }
            revision = etcd.write(writes.build());
        }
        return revision;
    }

    List<Long> leases() {
        return leases;
    }

    private byte[] newKey() {
        byte[] key;
        if (random.nextInt(20) == 0) {
            key = new byte[1 + random.nextInt(40)];
            random.nextBytes(key);
        } else {
            String name = "/registry/" + KINDS.get(random.nextInt(KINDS.size())) + "/ns-" + random.nextInt(50)
                    + "/object-" + Long.toString(random.nextLong(), 36);
            key = name.getBytes(StandardCharsets.UTF_8);
        }
        keys.add(key);
        return key;
    }

    private byte[] randomValue() {
        int kind = random.nextInt(1000);
        byte[] value = new byte[kind == 0 ? 40_000 : kind < 50 ? 0 : random.nextInt(200)];
        random.nextBytes(value);
        return value;
    }
}
