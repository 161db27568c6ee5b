package io.etcdagent.daemon.undelete;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.NewKey;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.FileSize;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Creates absent keys in batches, one transaction at a time. It stops short of the quota, because the write that
 * reaches it makes etcd refuse those of all clients.
 */
final class KeyCreator {

    /** etcd's default of {@code max-txn-ops} is 128, and the inner transactions count as one more. */
    private static final int MAX_BATCH_KEYS = 127;

    /** Other clients wait for each batch. */
    private static final int MAX_BATCH_BYTES = 256 << 10;

    /** What etcd stores for a key besides its name and value. */
    private static final int OVERHEAD_BYTES = 64;

    /** After how much the room is checked again, since others write too. */
    private static final long CHECK_INTERVAL_BYTES = 2 << 20;

    /** Outlasts an election, and ends before the client gives up. */
    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    private static final Duration RETRY_DELAY = Duration.ofMillis(200);

    private final EtcdFailover members;
    private final Quota quota;
    private final Time time;
    private final List<NewKey> batch = new ArrayList<>();
    private int maxBatchKeys = MAX_BATCH_KEYS;
    private long batchBytes;
    private long uncheckedBytes;
    private long remainingBytes;
    private long created;
    private long existing;

    /** Creates an instance for that many keys, with that many bytes in their names and values. */
    KeyCreator(EtcdFailover members, Quota quota, long keys, long bytes, Time time) {
        this.members = members;
        this.quota = quota;
        this.remainingBytes = bytes + keys * OVERHEAD_BYTES;
        this.time = time;
    }

    long created() {
        return created;
    }

    long existing() {
        return existing;
    }

    /** Throws an exception of the kind {@code NO_SPACE} unless etcd has room for all keys. */
    void checkRoom() throws EtcdException, InterruptedException {
        if (call(EtcdConnection::alarms).stream().anyMatch(Alarm::isNoSpace)) {
            throw new EtcdException(
                    EtcdException.Kind.NO_SPACE, "etcd refuses all writes, because of the alarm NOSPACE");
        }
        checkRoom(remainingBytes);
    }

    private void checkRoom(long bytes) throws EtcdException, InterruptedException {
        MemberStatus status = call(EtcdConnection::status);
        // A quarter more, because the keys do not fill their pages.
        long needed = bytes + bytes / 4;
        if (quota.isCriticalAt(status.maxBytesInUse() + needed) || quota.mayBeReachedBy(status.dbSize())) {
            throw new EtcdException(
                    EtcdException.Kind.NO_SPACE,
                    "The keys need about " + FileSize.format(remainingBytes + remainingBytes / 4)
                            + ", and the database has " + FileSize.format(status.dbSize()) + " of its quota of "
                            + quota.describe());
        }
        uncheckedBytes = 0;
    }

    void add(NewKey key) throws EtcdException, InterruptedException {
        long bytes = key.bytes() + OVERHEAD_BYTES;
        if (batchBytes + bytes > MAX_BATCH_BYTES) {
            flush();
        }
        batch.add(key);
        batchBytes += bytes;
        if (batch.size() >= maxBatchKeys || batchBytes >= MAX_BATCH_BYTES) {
            flush();
        }
    }

    /** Writes the keys that are waiting for their batch to fill. */
    void flush() throws EtcdException, InterruptedException {
        if (uncheckedBytes >= CHECK_INTERVAL_BYTES) {
            // The size that etcd reports lags behind the latest writes.
            checkRoom(Math.min(remainingBytes, batchBytes + 2 * CHECK_INTERVAL_BYTES));
        }
        while (!batch.isEmpty()) {
            List<NewKey> keys = batch.subList(0, Math.min(batch.size(), maxBatchKeys));
            if (tryCreate(List.copyOf(keys))) {
                keys.clear();
            }
        }
        uncheckedBytes += batchBytes;
        remainingBytes -= batchBytes;
        batchBytes = 0;
    }

    /** Returns false if the batch must be smaller. etcd does not tell its limits, which may be below the defaults. */
    private boolean tryCreate(List<NewKey> keys) throws EtcdException, InterruptedException {
        try {
            int count = call((member, timeout) -> member.createAbsent(keys, timeout));
            created += count;
            existing += keys.size() - count;
            return true;
        } catch (EtcdException e) {
            if (e.kind() != EtcdException.Kind.REFUSED || keys.size() == 1) {
                throw e;
            }
            maxBatchKeys = keys.size() / 2;
            return false;
        }
    }

    /** A batch with an unknown outcome can be sent again, because it only creates what is absent. */
    private <T> T call(EtcdFailover.Call<T> call) throws EtcdException, InterruptedException {
        Deadline deadline = time.after(TIMEOUT);
        while (true) {
            try {
                return members.call(deadline.remaining(), call);
            } catch (EtcdException e) {
                boolean isTransient = e.kind() == EtcdException.Kind.UNREACHABLE
                        || e.kind() == EtcdException.Kind.TIMEOUT
                        || e.kind() == EtcdException.Kind.NO_LEADER;
                if (!isTransient || deadline.remaining().compareTo(RETRY_DELAY.multipliedBy(2)) < 0) {
                    throw e;
                }
                time.signal().await(RETRY_DELAY);
            }
        }
    }
}
