package io.etcdagent.daemon.etcd.client;

import com.google.protobuf.ByteString;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * A client for a single etcd member. Calls never fail over to another member.
 *
 * <p>Methods block until etcd responds or the timeout expires, which also cancels the RPC. They must not be called on
 * an event loop.
 */
public interface EtcdConnection {

    URI endpoint();

    /**
     * Returns the member's local view of the member list. Does not require a quorum. After a {@link #linearizableRead},
     * the list reflects all changes made before that read.
     */
    MemberList members(Duration timeout) throws EtcdException;

    /** Returns the member's status. Does not require a quorum. */
    MemberStatus status(Duration timeout) throws EtcdException;

    /**
     * Returns the cluster ID that {@link #status} reported on the current connection, without making a call. The value
     * cannot be stale, because a different process at the same address requires a new connection.
     */
    Optional<ClusterId> cachedClusterId();

    /** Performs a linearizable read, like {@code etcdctl endpoint health}. A permission error is treated as success. */
    void linearizableRead(Duration timeout) throws EtcdException;

    /** Returns the active alarms, subject to {@link Alarm#limit}. */
    List<Alarm> alarms(Duration timeout) throws EtcdException;

    /** Disarms an alarm. Does nothing if the alarm is not active. */
    void disarm(Alarm alarm, Duration timeout) throws EtcdException;

    /**
     * Adds a member.
     *
     * @param learner whether to add a non-voting member. etcd before 3.4 ignores this flag and adds a voter, so callers
     *     must check the cluster version first
     * @return the new, unstarted member as reported by etcd, whose learner flag may differ from the request
     */
    Member addMember(List<URI> peerUrls, boolean learner, Duration timeout) throws EtcdException;

    /**
     * Removes a member permanently; its ID is never reused.
     *
     * @return the remaining members
     * @throws EtcdException of kind {@code NOT_FOUND} if the member has already been removed
     */
    MemberList removeMember(MemberId member, Duration timeout) throws EtcdException;

    /**
     * Promotes a learner to a voter. Requires etcd 3.4 or later.
     *
     * @throws EtcdException of kind {@code REFUSED} until the learner has 90% of the leader's log
     */
    MemberList promoteMember(MemberId learner, Duration timeout) throws EtcdException;

    /** Transfers leadership to another voter. This member must be the leader. */
    void moveLeader(MemberId transferee, Duration timeout) throws EtcdException;

    /**
     * Defragments the member's database file. The member serves no requests during defragmentation, which continues
     * even if the call times out.
     */
    void defragment(Duration timeout) throws EtcdException;

    /**
     * Streams a consistent copy of the member's database file, followed by its 32-byte SHA-256. Does not require a
     * quorum. A slow receiver applies backpressure.
     *
     * @param timeout the limit for the entire transfer
     * @param idleTimeout the maximum time without data, excluding time spent in the receiver
     * @throws IOException if the receiver throws it, which cancels the call
     */
    void snapshot(SnapshotReceiver receiver, Duration timeout, Duration idleTimeout) throws EtcdException, IOException;

    /** Returns the current revision, using a linearizable read. */
    long revision(Duration timeout) throws EtcdException;

    /**
     * Returns the hash of the member's keys. Does not require a quorum.
     *
     * @param revision the revision to hash up to, or 0 for the member's latest
     * @throws EtcdException of kind {@code REFUSED} if the member has not reached the revision
     */
    KvHash hashKv(long revision, Duration timeout) throws EtcdException;

    /**
     * Compacts the cluster's history up to a revision, and waits until this member has removed the old revisions from
     * its database file.
     *
     * @throws EtcdException of kind {@code COMPACTED} if the revision is already compacted
     */
    void compact(long revision, Duration timeout) throws EtcdException;

    /** Reads a key, using a linearizable read. An {@linkplain KeyValue#oversized oversized} value is omitted. */
    Optional<KeyValue> get(String key, Duration timeout) throws EtcdException;

    /**
     * Reads all keys with a prefix in ascending order of create revision, using a linearizable read. {@linkplain
     * KeyValue#oversized Oversized} values are omitted.
     *
     * @throws EtcdException of kind {@code TOO_LARGE} if the prefix has far more keys or data than the agents write
     */
    List<KeyValue> list(String prefix, Duration timeout) throws EtcdException;

    /**
     * Reads a page of keys.
     *
     * @param maxBytes the maximum response size
     * @param canceller called before the RPC starts, with a task that cancels it from any thread
     * @return the page, or empty if the response exceeds {@code maxBytes}
     * @throws EtcdException of kind {@code COMPACTED} if the revision has been compacted
     */
    Optional<KeyPage> readPage(PageRequest request, int maxBytes, Duration timeout, Consumer<Runnable> canceller)
            throws EtcdException;

    /** Lists the leases on this member. Requires etcd 3.3 or later. */
    List<LeaseId> leases(Duration timeout) throws EtcdException;

    /**
     * Returns the state of a lease. Requires a leader.
     *
     * @throws EtcdException of kind {@code NOT_FOUND} if the lease has expired
     */
    LeaseInfo lease(LeaseId lease, Duration timeout) throws EtcdException;

    Transaction.Outcome commit(Transaction transaction, Duration timeout) throws EtcdException;

    /**
     * Creates each of the keys that does not exist, without a lease, in one transaction. Requires etcd 3.3 or later.
     *
     * @return how many were created
     */
    int createAbsent(List<NewKey> keys, Duration timeout) throws EtcdException;

    /** Grants a lease. The TTL is rounded up to whole seconds, and etcd may increase it. */
    LeaseId grantLease(Duration timeToLive, Duration timeout) throws EtcdException;

    /**
     * Renews a lease once.
     *
     * @return the granted TTL, counted from when etcd handled the request
     * @throws EtcdException of kind {@code NOT_FOUND} if the lease has expired
     */
    Duration keepAlive(LeaseId lease, Duration timeout) throws EtcdException;

    /** Revokes a lease and deletes its keys. Does nothing if the lease does not exist. */
    void revokeLease(LeaseId lease, Duration timeout) throws EtcdException;

    /**
     * Watches a prefix asynchronously. The listener runs on the connection's executor after each change, and once more
     * if the watch fails. It receives only key names, so callers must read the current values.
     *
     * @return a handle that closes the watch without notifying the listener
     */
    Watch watch(String prefix, WatchListener listener);

    /** Receives the chunks of a snapshot in order, on the calling thread. */
    interface SnapshotReceiver {

        /**
         * Consumes the next chunk.
         *
         * @param remaining the number of database bytes still to be sent, as reported by the member
         */
        void accept(ByteBuffer bytes, long remaining) throws IOException;
    }

    interface Watch extends AutoCloseable {
        @Override
        void close();
    }

    interface WatchListener {
        /** Called when the watch is established. All later changes are reported. */
        void onStart();

        /** Called with the keys that were written or deleted. */
        void onChange(List<String> keys);

        /** Called when the watch terminates for any reason other than {@link Watch#close}. It is not retried. */
        void onError(EtcdException cause);
    }

    /**
     * The parameters of a range request.
     *
     * @param from the first key; must not be empty
     * @param end the exclusive end of the range; empty for the single key {@code from}, or one zero byte for no upper
     *     bound
     * @param limit the maximum number of keys, or 0 for no limit
     * @param revision the revision to read at, or 0 for the latest
     * @param serializable whether to allow a local read, which needs no quorum but may be stale
     * @param keysOnly whether to omit values
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared, and the arrays are not shared
    record PageRequest(byte[] from, byte[] end, int limit, long revision, boolean serializable, boolean keysOnly) {}

    record NewKey(ByteString name, ByteString value) {

        public long bytes() {
            return (long) name.size() + value.size();
        }
    }

    /**
     * The state of a lease on the leader.
     *
     * @param remaining the remaining TTL
     * @param keys the keys attached to the lease
     * @param keysIncluded false if the keys were omitted because there are too many
     */
    record LeaseInfo(LeaseId id, Duration granted, Duration remaining, List<ByteString> keys, boolean keysIncluded) {}
}
