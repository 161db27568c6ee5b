package io.etcdagent.daemon.coordination;

import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.time.Time;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The lock that serializes all restarts: a queue of keys in etcd, of which the oldest holds the lock.
 * {@code etcdctl lock} creates the same keys, so an operator can hold up all restarts with etcd's own tools. The lock
 * only decides which agent is next. The {@link DisruptionRecord} ensures that no other member is stopped meanwhile.
 *
 * <p>Each place in the queue has a lease of {@link #LEASE_TTL}, which the {@link Claim} keeps alive.
 * {@link Claim#remainingValidity} tells how long its holder may still rely on the lock.
 */
public final class RestartLock {

    /**
     * How long a place outlives its last keep-alive: longer than a change of leader takes, but short enough that a dead
     * holder does not block the others for long.
     */
    public static final Duration LEASE_TTL = Duration.ofSeconds(30);

    private static final Logger log = LoggerFactory.getLogger(RestartLock.class);
    private static final Duration KEEP_ALIVE_TIMEOUT = Duration.ofSeconds(4);
    private static final Duration KEEP_ALIVE_RETRY_DELAY = Duration.ofMillis(500);

    /** How often a waiting claim reads the queue. */
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    /**
     * A place in the queue.
     *
     * @param createRevision its create revision: the smallest in the queue holds the lock
     */
    public record LockKey(String key, long createRevision, LeaseId lease) {}

    /**
     * The queue as it was read.
     *
     * @param entries by create revision, the holder first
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

        /**
         * Whether that place is still in the queue. A key with the same name that was created later is another place.
         */
        public boolean contains(LockKey lockKey) {
            return entries.stream()
                    .anyMatch(
                            key -> key.key().equals(lockKey.key()) && key.createRevision() == lockKey.createRevision());
        }

        /** The place right before that one; empty if that one is the first. */
        Optional<KeyValue> predecessor(LockKey lockKey) {
            return entries.stream()
                    .filter(key -> key.createRevision() < lockKey.createRevision())
                    .reduce((earlier, later) -> later);
        }
    }

    /** Follows one claim of this agent. Its methods must return at once. */
    public interface Listener {

        /** The claim begins to wait. */
        default void onWaiting() {}

        /** The claim holds the lock. */
        default void onAcquired() {}

        /** The claim leaves the queue; may be called more than once. */
        default void onReleased() {}
    }

    /** Follows a waiting claim, and can end the wait. */
    public interface WaitHandler {
        /**
         * The claim waits until this key is gone; called once for each key.
         *
         * @param keysAhead how many keys are before it in the queue
         */
        void onWaitingFor(KeyValue predecessor, int keysAhead);

        /** Whether to give up; called before each look at the queue and after each {@link Claim#wake}. */
        boolean isCanceled();
    }

    private final EtcdFailover etcd;
    private final Keys keys;
    private final Time time;
    private final Duration leaseTtl;
    private final Duration callTimeout;
    private final Supplier<Listener> listenerFactory;

    /** Creates a lock without a listener. */
    public RestartLock(EtcdFailover etcd, Keys keys, Time time, Duration leaseTtl, Duration callTimeout) {
        this(etcd, keys, time, leaseTtl, callTimeout, () -> new Listener() {});
    }

    /**
     * Makes no call to etcd.
     *
     * @param leaseTtl {@link #LEASE_TTL}, except in tests
     * @param callTimeout how long one call to the cluster may take
     * @param listenerFactory makes a listener for each claim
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

    /** The minimum time for which a place in the queue outlives its last keep-alive. */
    public Duration leaseTtl() {
        return leaseTtl;
    }

    /** Reads the queue. */
    public LockQueue queue() throws CoordinationException {
        return CoordinationException.call(
                "the restart lock " + keys.restartLockName() + " cannot be read",
                () -> new LockQueue(etcd.list(keys.restartLockQueue(), callTimeout)));
    }

    /** Describes a key of the queue in one line, whether an agent created it or {@code etcdctl lock}. */
    public String describe(KeyValue key) {
        return claimant(key)
                .map(claimant -> claimant.memberName() + " (" + claimant.memberId() + ") on " + claimant.host()
                        + " since " + claimant.since() + ", requested by " + claimant.requestedBy()
                        + (claimant.reason().isEmpty() ? "" : ": " + claimant.reason()))
                .orElseGet(() -> key.key() + ", not created by etcd-agent (an operator's etcdctl lock?)");
    }

    /** The operation for which the key was created; empty if no agent of this version created it. */
    public Optional<Disruption> claimant(KeyValue key) {
        try {
            return Optional.of(VersionedJson.read(key.value(), Disruption.class, key.key()));
        } catch (CoordinationException e) {
            return Optional.empty();
        }
    }

    /**
     * Joins the queue. The returned claim is kept alive until it is closed. Closing it revokes the lease, which leaves
     * the queue.
     */
    public Claim join(Disruption claimant) throws CoordinationException {
        long requestedNanos = time.nanos();
        LeaseId lease = CoordinationException.call(
                "no lease could be granted for the restart lock",
                () -> etcd.call(callTimeout, (member, timeout) -> member.grantLease(leaseTtl, timeout)));
        try {
            return new Claim(createKey(claimant, lease), requestedNanos);
        } catch (CoordinationException e) {
            // The place may exist nevertheless, and would hold up all others until its lease expires.
            revoke(lease);
            throw e;
        }
    }

    private LockKey createKey(Disruption claimant, LeaseId lease) throws CoordinationException {
        String key = keys.restartLockKey(lease);
        return CoordinationException.call("the queue for the restart lock cannot be joined", () -> {
            etcd.commit(Transaction.begin().ifAbsent(key).put(key, VersionedJson.write(claimant), lease), callTimeout);
            // Read even if the condition failed, because an earlier attempt of this call may have created the key.
            return etcd.get(key, callTimeout)
                    .map(created -> new LockKey(key, created.createRevision(), lease))
                    .orElseThrow(() -> new CoordinationException(
                            "the lease for the restart lock expired before the queue was joined"));
        });
    }

    /**
     * Revokes the lease, so that its place disappears at once. If that fails, the place disappears when the lease
     * expires.
     */
    private void revoke(LeaseId lease) {
        try {
            etcd.call(callTimeout, (member, timeout) -> {
                member.revokeLease(lease, timeout);
                return lease;
            });
        } catch (EtcdException e) {
            log.warn(
                    "lease {} could not be revoked; it expires within {} s: {}",
                    lease.hex(),
                    leaseTtl.toSeconds(),
                    e.getMessage());
        }
    }

    /** This agent's place in the queue. A separate thread keeps it alive until it is closed, which leaves the queue. */
    public final class Claim implements AutoCloseable {

        private final LockKey lockKey;
        private final Listener listener = listenerFactory.get();
        private final Time.Signal wakeUp = time.signal();
        private final Time.Signal closing = time.signal();
        private volatile boolean closed;

        // Written by the keep-alive thread. Invariant: trustedUntil never exceeds the time at which a keep-alive that
        // etcd confirmed was sent, plus the time to live, minus a margin.
        private volatile long validUntilNanos;
        private volatile boolean leaseExpired;

        /** @param leaseRequestedNanos when its lease was requested, by the monotonic clock */
        private Claim(LockKey lockKey, long leaseRequestedNanos) {
            this.lockKey = lockKey;
            this.validUntilNanos = leaseRequestedNanos + validityNanos(leaseTtl);
            time.start("lease-" + lockKey.lease().hex(), this::keepAlive);
        }

        public LockKey createKey() {
            return lockKey;
        }

        /**
         * How long the lock may still be trusted; zero or negative if it may not.
         *
         * <p>Measured with this host's monotonic clock: the time to live counts from when the last keep-alive that etcd
         * confirmed was <em>sent</em>, less a margin. etcd keeps the lease at least that long, and longer after each
         * change of leader.
         */
        public Duration remainingValidity() {
            return leaseExpired ? Duration.ZERO : Duration.ofNanos(validUntilNanos - time.nanos());
        }

        /** Whether the place is gone, or may be. */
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
                if (!closed) {
                    log.warn(
                            "the restart lock's lease {} {}",
                            lockKey.lease().hex(),
                            leaseExpired
                                    ? "is gone: it expired or was revoked"
                                    : "could not be kept alive; the lock is valid for another "
                                            + remainingValidity().toMillis() + " ms: " + e.getMessage());
                }
                return false;
            }
        }

        /** Makes {@link #await} read the queue again at once. */
        public void wake() {
            wakeUp.raise();
        }

        /**
         * Waits until this claim holds the lock.
         *
         * @return whether the lock is held; false if the caller gave up
         * @throws CoordinationException when the place in the queue is lost
         */
        public boolean await(WaitHandler handler) throws CoordinationException, InterruptedException {
            listener.onWaiting();
            long lastPredecessorRevision = 0;
            while (!handler.isCanceled()) {
                Optional<LockQueue> queue = readQueue();
                if (queue.isPresent()) {
                    if (!queue.get().contains(lockKey)) {
                        throw new CoordinationException("the place in the queue for the restart lock was lost:"
                                + " the lease expired or was revoked; nothing was stopped");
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

        /** Reads the queue; empty if no member answered. The place is lost only when its lease ends. */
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
