package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.daemon.cluster.coordination.CoordinationException.ContentionException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.GateId;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The lock that serializes restarts: a queue of keys in etcd in which the oldest key holds the lock. {@code etcdctl
 * lock} uses the same keys, so an operator can block all restarts with it. The lock only provides ordering. Mutual
 * exclusion of stops is guaranteed by the {@link DisruptionRecord}.
 *
 * <p>Each key has a lease that its {@link Claim} keeps alive. {@link Claim#remainingValidity} returns how long the
 * holder may still rely on the lock.
 */
public final class RestartLock {

    /** The TTL of a claim's lease. It outlasts an election, but does not let a dead holder block others for long. */
    public static final Duration LEASE_TTL = Duration.ofSeconds(30);

    private static final Logger log = LoggerFactory.getLogger(RestartLock.class);
    private static final Duration KEEP_ALIVE_TIMEOUT = Duration.ofSeconds(4);
    private static final Duration KEEP_ALIVE_RETRY_DELAY = Duration.ofMillis(500);

    /** How often a waiting claim reads the queue. */
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    private static final ValueFormat<Disruption> FORMAT =
            ValueFormat.lenient(StoredFormat.LOCK_CLAIM, Disruption.class, DisruptionRecord::validate);

    /** A key in the lock queue. The key with the lowest create revision holds the lock. */
    public record LockKey(String key, long createRevision, LeaseId lease) {}

    /**
     * A snapshot of the lock queue.
     *
     * @param entries the keys in order of create revision, starting with the holder
     */
    public record LockQueue(List<KeyValue> entries) {

        public LockQueue {
            entries = List.copyOf(entries);
        }

        public Optional<KeyValue> holder() {
            return entries.stream().findFirst();
        }

        public List<KeyValue> waiters() {
            return entries.stream().skip(1).toList();
        }

        /** Returns whether the key is still queued. A recreated key with the same name does not count. */
        public boolean contains(LockKey lockKey) {
            return entries.stream()
                    .anyMatch(
                            key -> key.key().equals(lockKey.key()) && key.createRevision() == lockKey.createRevision());
        }

        /** Returns the key immediately ahead of the given one, or empty if there is none. */
        Optional<KeyValue> predecessor(LockKey lockKey) {
            return entries.stream()
                    .filter(key -> key.createRevision() < lockKey.createRevision())
                    .reduce((earlier, later) -> later);
        }
    }

    /** Observes the lifecycle of one claim. Implementations must not block. */
    public interface Listener {

        default void onWaiting() {}

        default void onAcquired() {}

        /** Called when the claim leaves the queue, possibly more than once. */
        default void onReleased() {}
    }

    /** Receives progress updates from a waiting claim, and can cancel the wait. */
    public interface WaitHandler {
        /** Called once for each predecessor that the claim waits for. */
        void onWaitingFor(KeyValue predecessor, int keysAhead);

        /** Returns whether to stop waiting. Called before each read of the queue and after {@link Claim#wake}. */
        boolean isCanceled();
    }

    private final EtcdFailover etcd;
    private final Keys keys;
    private final Time time;
    private final Duration leaseTtl;
    private final Duration callTimeout;
    private final Supplier<Listener> listenerFactory;

    /**
     * Creates a lock.
     *
     * @param leaseTtl {@link #LEASE_TTL}, except in tests
     * @param listenerFactory creates a listener for each claim
     */
    public RestartLock(
            EtcdFailover etcd,
            Keys keys,
            Time time,
            Duration leaseTtl,
            Duration callTimeout,
            Supplier<Listener> listenerFactory) {
        this.etcd = etcd;
        this.keys = keys;
        this.time = time;
        this.leaseTtl = leaseTtl;
        this.callTimeout = callTimeout;
        this.listenerFactory = listenerFactory;
    }

    /** Returns the minimum time for which a key outlives its last keep-alive. */
    public Duration leaseTtl() {
        return leaseTtl;
    }

    public LockQueue queue() throws CoordinationException {
        return CoordinationException.wrap(
                "Cannot read the restart lock", () -> new LockQueue(etcd.list(keys.restartLockQueue(), callTimeout)));
    }

    /** Returns a one-line description of a queue entry, which may have been created by {@code etcdctl lock}. */
    public String describe(KeyValue key) {
        return claimant(key)
                .map(claimant -> describeMember(claimant) + " since " + claimant.since() + ", requested by "
                        + claimant.requestedBy()
                        + (claimant.reason().isEmpty() ? "" : ", reason: " + claimant.reason()))
                .orElseGet(() -> key.key() + ", not created by etcd-agent (probably by etcdctl lock)");
    }

    /** Returns the member and host that created a queue entry, or the full description if no agent created it. */
    public String describeOwner(KeyValue key) {
        return claimant(key).map(RestartLock::describeMember).orElseGet(() -> describe(key));
    }

    private static String describeMember(Disruption claimant) {
        return claimant.memberName().equals(claimant.host())
                ? claimant.host()
                : claimant.memberName() + " on " + claimant.host();
    }

    /** Returns the operation that created the key, or empty if it was not created by a compatible agent. */
    public Optional<Disruption> claimant(KeyValue key) {
        return FORMAT.tryRead(key);
    }

    /**
     * Checks that the queue entry could have been created by an agent or by {@code etcdctl lock}. An invalid entry
     * still holds its place in the queue.
     */
    public static void validate(KeyValue entry) throws CoordinationException.UnsupportedFormatException {
        if (entry.lease() == 0) {
            throw ValueFormat.invalid(entry.key(), "it has no lease, so it would block all restarts indefinitely");
        }
        if (entry.oversized() || !entry.value().isEmpty()) {
            FORMAT.read(entry);
        }
    }

    /** Joins the queue. The claim's lease is kept alive until the claim is closed. */
    public Claim join(Disruption claimant) throws CoordinationException {
        long requestedNanos = time.nanos();
        LeaseId lease = CoordinationException.wrap(
                "Cannot obtain a lease for the restart lock",
                () -> etcd.call(callTimeout, (member, timeout) -> member.grantLease(leaseTtl, timeout)));
        try {
            return new Claim(createKey(claimant, lease), requestedNanos);
        } catch (CoordinationException e) {
            // The key may have been created anyway, and would block all other claims until its lease expires.
            revoke(lease);
            throw e;
        }
    }

    private LockKey createKey(Disruption claimant, LeaseId lease) throws CoordinationException {
        String key = keys.restartLockKey(lease);
        return CoordinationException.wrap("Cannot join the restart lock queue", () -> {
            etcd.commit(
                    Transaction.begin()
                            .ifAbsent(key)
                            .put(key, VersionedJson.write(StoredFormat.LOCK_CLAIM, claimant), lease),
                    callTimeout);
            // Read even if the condition failed, because an earlier attempt of this call may have created the key.
            return etcd.get(key, callTimeout)
                    .map(created -> new LockKey(key, created.createRevision(), lease))
                    .orElseThrow(
                            () -> new CoordinationException("The lease expired while joining the restart lock queue"));
        });
    }

    /** Revokes the lease, which deletes its key. If that fails, the key is deleted when the lease expires. */
    private void revoke(LeaseId lease) {
        try {
            etcd.call(callTimeout, (member, timeout) -> {
                member.revokeLease(lease, timeout);
                return lease;
            });
        } catch (EtcdException e) {
            log.warn(
                    "Cannot revoke lease {}, which will expire within {} s: {}",
                    lease.hex(),
                    leaseTtl.toSeconds(),
                    e.getMessage());
        }
    }

    /** This agent's entry in the queue. A dedicated thread keeps its lease alive until it is closed. */
    public final class Claim implements AutoCloseable {

        private final LockKey lockKey;
        private final Listener listener = listenerFactory.get();
        private final Time.Signal wakeUp = time.signal();
        private final Time.Signal closing = time.signal();
        private volatile boolean closed;

        // Written by the keep-alive thread. Invariant: validUntilNanos <= send time of the last acknowledged keep-alive
        // + TTL - safety margin.
        private volatile long validUntilNanos;
        private volatile boolean leaseExpired;

        private Claim(LockKey lockKey, long leaseRequestedNanos) {
            this.lockKey = lockKey;
            this.validUntilNanos = leaseRequestedNanos + validityNanos(leaseTtl);
            time.start("lease-" + lockKey.lease().hex(), this::keepAlive);
        }

        public LockKey lockKey() {
            return lockKey;
        }

        /**
         * Returns how long the lock may still be relied on. The result is zero or negative if the lock may already be
         * lost.
         *
         * <p>The TTL, minus a margin, is measured on the local monotonic clock from the time when the last acknowledged
         * keep-alive was <em>sent</em>. etcd keeps the lease at least that long, and extends it after each leader
         * change.
         */
        public Duration remainingValidity() {
            return leaseExpired ? Duration.ZERO : Duration.ofNanos(validUntilNanos - time.nanos());
        }

        /** Returns whether the lease has expired or may have expired. */
        public boolean isLost() {
            return remainingValidity().compareTo(Duration.ZERO) <= 0;
        }

        private long validityNanos(Duration grantedTtl) {
            Duration effectiveTtl = grantedTtl.compareTo(leaseTtl) < 0 ? grantedTtl : leaseTtl;
            return effectiveTtl.minus(leaseTtl.dividedBy(10)).toNanos();
        }

        private void keepAlive() {
            Duration delay = leaseTtl.dividedBy(3);
            try {
                while (!closing.await(delay) && !leaseExpired) {
                    delay = renewLease() ? leaseTtl.dividedBy(3) : KEEP_ALIVE_RETRY_DELAY;
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }

        private boolean renewLease() {
            long sentNanos = time.nanos();
            try {
                Duration grantedTtl =
                        etcd.call(KEEP_ALIVE_TIMEOUT, (member, timeout) -> member.keepAlive(lockKey.lease(), timeout));
                validUntilNanos = Math.max(validUntilNanos, sentNanos + validityNanos(grantedTtl));
                return true;
            } catch (EtcdException e) {
                leaseExpired = e.kind() == EtcdException.Kind.NOT_FOUND;
                if (closed) {
                    return false;
                }
                if (leaseExpired) {
                    log.warn(
                            "Restart lock lease {} expired or was revoked",
                            lockKey.lease().hex());
                } else {
                    log.warn(
                            "Cannot renew restart lock lease {}, which is valid for another {} ms: {}",
                            lockKey.lease().hex(),
                            remainingValidity().toMillis(),
                            e.getMessage());
                }
                return false;
            }
        }

        /** Makes {@link #await} read the queue again immediately. */
        public void wake() {
            wakeUp.raise();
        }

        /**
         * Waits until this claim holds the lock.
         *
         * @return true if the lock was acquired, false if the wait was canceled
         * @throws ContentionException if the claim's key has left the queue
         * @throws CoordinationException if the queue cannot be read until the lease may have expired
         */
        public boolean await(WaitHandler handler) throws CoordinationException, InterruptedException {
            listener.onWaiting();
            long lastPredecessorRevision = 0;
            while (!handler.isCanceled()) {
                Optional<LockQueue> queue = readQueue();
                if (queue.isPresent()) {
                    if (!queue.get().contains(lockKey)) {
                        throw new ContentionException(
                                GateId.LOCK_AVAILABLE,
                                "The restart lock lease was lost while waiting: it expired or was revoked");
                    }
                    Optional<KeyValue> predecessor = queue.get().predecessor(lockKey);
                    if (predecessor.isEmpty()) {
                        listener.onAcquired();
                        return true;
                    }
                    if (predecessor.get().createRevision() != lastPredecessorRevision) {
                        lastPredecessorRevision = predecessor.get().createRevision();
                        handler.onWaitingFor(
                                predecessor.get(), queue.get().entries().indexOf(predecessor.get()) + 1);
                    }
                }
                wakeUp.await(POLL_INTERVAL);
            }
            return false;
        }

        /** Reads the queue. Returns empty on failure, as long as the lease is still valid. */
        private Optional<LockQueue> readQueue() throws CoordinationException {
            try {
                return Optional.of(queue());
            } catch (CoordinationException e) {
                if (isLost()) {
                    throw e;
                }
                return Optional.empty();
            }
        }

        @Override
        public void close() {
            closed = true;
            closing.raise();
            revoke(lockKey.lease());
            listener.onReleased();
        }
    }
}
