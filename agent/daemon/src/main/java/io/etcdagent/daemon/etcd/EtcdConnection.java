package io.etcdagent.daemon.etcd;

import com.google.protobuf.ByteString;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.UsersView;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * One member's client endpoint. Calls go to this member only, and never fail over to another one.
 *
 * <p>Every method blocks until etcd has answered or the deadline has passed. After that the call is over on the wire,
 * too. Do not call these methods on an event loop.
 */
public interface EtcdConnection {

    URI endpoint();

    /**
     * The member list as this member knows it; works without a quorum. After a {@link #linearizableRead} it includes
     * every change that was made before that read.
     */
    MemberList members(Duration timeout) throws EtcdException;

    /** What the member reports about itself; works without a quorum. */
    MemberStatus status(Duration timeout) throws EtcdException;

    /**
     * The cluster of the member at the other end of the connection, if {@link #status} has learned it since the
     * connection was made. Makes no call. Another member at the same address, for instance after a restart, needs a new
     * connection.
     */
    Optional<ClusterId> cachedClusterId();

    /**
     * Makes a linearizable read at this member, as {@code etcdctl endpoint health} does. A missing permission counts as
     * success.
     */
    void linearizableRead(Duration timeout) throws EtcdException;

    List<Alarm> alarms(Duration timeout) throws EtcdException;

    /** Disarms one alarm; no effect if it is not active. */
    void disarm(Alarm alarm, Duration timeout) throws EtcdException;

    /**
     * Adds a member. If etcd refuses, the message of the exception says why.
     *
     * @param learner whether to add it without a vote, until it is promoted. An etcd before 3.4 does not know learners,
     *     ignores this and adds a voter, so callers must check the version of the cluster first
     * @return the member, which has not started yet. Whether it is a learner is what etcd reports, not what was
     *     requested
     */
    Member addMember(List<URI> peerUrls, boolean learner, Duration timeout) throws EtcdException;

    /**
     * Removes a member forever: its id is never used again. {@link EtcdException.Kind#NOT_FOUND} if it is gone already.
     *
     * @return the members that remain
     */
    MemberList removeMember(MemberId member, Duration timeout) throws EtcdException;

    /**
     * Makes a learner a voter. etcd does that once the learner has nine tenths of the leader's log, and answers
     * {@link EtcdException.Kind#REFUSED} until then. An etcd before 3.4 does not know this call.
     */
    MemberList promoteMember(MemberId learner, Duration timeout) throws EtcdException;

    /** Asks this member, which must be the leader, to hand leadership to another voter. */
    void moveLeader(MemberId transferee, Duration timeout) throws EtcdException;

    /**
     * Makes this member rewrite its backend file without the free pages, and returns when that is done. Until then the
     * member serves nobody. It goes on even if the deadline passes.
     */
    void defragment(Duration timeout) throws EtcdException;

    /**
     * Sends the member's whole backend file as it is at one moment, and then its SHA-256 in 32 bytes; works without a
     * quorum. The member sends no faster than the receiver takes it.
     *
     * @param timeout for the whole snapshot
     * @param idleTimeout how long the member may send nothing; the time that the receiver takes does not count
     * @throws IOException if the receiver threw it, which ends the call
     */
    void snapshot(SnapshotReceiver receiver, Duration timeout, Duration idleTimeout) throws EtcdException, IOException;

    /** The store's current revision, by a linearizable read. */
    long revision(Duration timeout) throws EtcdException;

    /**
     * This member's hash over its keys; works without a quorum.
     *
     * @param revision hashes up to this revision, or up to the newest one of the member if 0.
     *     {@link EtcdException.Kind#REFUSED} if the member does not have that revision yet
     */
    KvHash hashKv(long revision, Duration timeout) throws EtcdException;

    /**
     * Compacts the history before a revision, in the whole cluster. Returns when this member has removed the old
     * revisions from its backend file. {@link EtcdException.Kind#COMPACTED} if that was done before.
     */
    void compact(long revision, Duration timeout) throws EtcdException;

    /** Reads one key, linearizably. */
    Optional<KeyValue> get(String key, Duration timeout) throws EtcdException;

    /** Reads all keys that begin with the prefix, linearizably, ordered by create revision, oldest first. */
    List<KeyValue> list(String prefix, Duration timeout) throws EtcdException;

    /**
     * Reads a page of keys.
     *
     * @param maxBytes the limit for the response
     * @param canceller receives, before the call begins, a task that ends the call from any thread, on the wire too
     * @return empty if the response is longer than the limit
     * @throws EtcdException {@link EtcdException.Kind#COMPACTED} if the revision was compacted
     */
    Optional<KeyPage> page(PageRequest request, int maxBytes, Duration timeout, Consumer<Runnable> canceller)
            throws EtcdException;

    /**
     * Starts a watch that returns every change under a prefix, as fast as the caller takes them.
     *
     * @param fromRevision the first revision whose changes to return, 0 for changes from now on
     * @param timeout until the watch has begun; it may last for any time
     */
    WatchStream changes(byte[] prefix, long fromRevision, Duration timeout) throws EtcdException;

    /** The leases that this member knows. Needs etcd 3.3 or newer. */
    List<LeaseId> leases(Duration timeout) throws EtcdException;

    /**
     * What the leader knows about a lease. Fails without a leader.
     *
     * @throws EtcdException {@link EtcdException.Kind#NOT_FOUND} if the lease has expired
     */
    LeaseInfo lease(LeaseId lease, Duration timeout) throws EtcdException;

    /** The users that etcd knows, by a linearizable read. Needs the root role if authentication is on. */
    UsersView users(Duration timeout) throws EtcdException;

    /** The roles that etcd knows, by a linearizable read. Needs the root role if authentication is on. */
    RolesView roles(Duration timeout) throws EtcdException;

    Transaction.Outcome commit(Transaction transaction, Duration timeout) throws EtcdException;

    /** Grants a lease, in whole seconds; etcd may choose a longer time. */
    LeaseId grantLease(Duration timeToLive, Duration timeout) throws EtcdException;

    /**
     * Renews a lease once. {@link EtcdException.Kind#NOT_FOUND} if it has expired.
     *
     * @return the time to live that etcd granted, counted from when it handled the request
     */
    Duration keepAlive(LeaseId lease, Duration timeout) throws EtcdException;

    /** Revokes a lease, which deletes its keys; no effect if the lease is gone already. */
    void revokeLease(LeaseId lease, Duration timeout) throws EtcdException;

    /**
     * Watches the keys under a prefix. Calls the listener, on a thread of the connection, after every change, and once
     * more when the watch has ended for any reason. A call says only which keys have changed: read them again to learn
     * their state.
     *
     * @return closes the watch without calling the listener again
     */
    Watch watch(String prefix, WatchListener listener);

    /** A watch whose changes the caller asks for. For one thread, except for {@link #close}. */
    interface WatchStream extends AutoCloseable {

        /** Where the watch begins: the store's revision at that moment, and the cluster and member that answer. */
        record WatchHeader(ClusterId cluster, MemberId member, long revision) {}

        WatchHeader header();

        /**
         * Waits for the next changes, at least one. Finish with the previous page first: only this call asks etcd for
         * more, so that no more than one page is in memory.
         *
         * @throws EtcdException if the watch has ended: {@link EtcdException.Kind#COMPACTED} if changes that were not
         *     returned yet are gone, or after {@link #close}
         */
        WatchBatch next() throws EtcdException;

        /**
         * Like {@link #next()}, but with a deadline.
         *
         * @throws EtcdException {@link EtcdException.Kind#TIMEOUT} if no changes came in time; the watch cannot be used
         *     after that
         */
        WatchBatch next(Deadline deadline) throws EtcdException;

        /** Ends the watch, on the wire too. May be called from any thread, and more than once. */
        @Override
        void close();
    }

    /** Receives the parts of a snapshot, one after the other, on the caller's thread. */
    interface SnapshotReceiver {

        /**
         * Takes the next bytes.
         *
         * @param remaining how many bytes of the backend file are still to come, according to the member
         */
        void accept(ByteBuffer bytes, long remaining) throws IOException;
    }

    interface Watch extends AutoCloseable {
        @Override
        void close();
    }

    interface WatchListener {
        /** The watch has begun: every change from now on is reported. */
        void onStart();

        /** Some of these keys were written or deleted. */
        void onChange(List<String> keys);

        /** The watch has ended, and not because we closed it. Watch again if needed. */
        void onError(EtcdException cause);
    }

    /**
     * Which keys to read, and how.
     *
     * @param from the first key, at least one byte
     * @param end the first key after the range; empty for the single key {@code from}, one zero byte for no end
     * @param limit the maximum number of keys, 0 for all
     * @param revision reads the store as it was at this revision, 0 for now
     * @param serializable whether the member may answer from its own state, which may be stale but needs no quorum (etcd's
     *     "serializable")
     * @param keysOnly leaves out the values
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared, and nobody else has the arrays
    record PageRequest(byte[] from, byte[] end, int limit, long revision, boolean serializable, boolean keysOnly) {}

    /**
     * What the leader knows about a lease.
     *
     * @param remaining until it expires, unless it is renewed
     * @param keys the keys that are deleted with it
     * @param keysIncluded false if there are too many keys to return
     */
    record LeaseInfo(LeaseId id, Duration granted, Duration remaining, List<ByteString> keys, boolean keysIncluded) {}
}
