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
 * <p>Each place in the queue has a lease of {@link #TIME_TO_LIVE}, which the {@link Claim} keeps alive.
 * {@link Claim#trustedFor} tells how long its holder may still rely on the lock.
 */
public final class RestartLock {

    /**
     * How long a place outlives its last keep-alive: longer than a change of leader takes, but short enough that a dead
     * holder does not block the others for long.
     */
    public static final Duration TIME_TO_LIVE = Duration.ofSeconds(30);

    private static final Logger log = LoggerFactory.getLogger(RestartLock.class);
    private static final Duration KEEP_ALIVE_TIME = Duration.ofSeconds(4);
    private static final Duration KEEP_ALIVE_RETRY = Duration.ofMillis(500);

    /** How often a waiting claim reads the queue. */
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(1);

    /**
     * A place in the queue.
     *
     * @param createRevision its create revision: the smallest in the queue holds the lock
     */
    public record Place(String key, long createRevision, LeaseId lease) {}

    /**
     * The queue as it was read.
     *
     * @param places by create revision, the holder first
     */
    public record Queue(List<KeyValue> places) {

        public Queue {
            places = List.copyOf(places);
        }

        public Optional<KeyValue> holder() {
            return places.stream().findFirst();
        }

        public List<KeyValue> waiting() {
            return places.stream().skip(1).toList();
        }

        /**
         * Whether that place is still in the queue. A key with the same name that was created later is another place.
         */
        public boolean contains(Place place) {
            return places.stream()
                    .anyMatch(key -> key.key().equals(place.key()) && key.createRevision() == place.createRevision());
        }

        /** The place right before that one; empty if that one is the first. */
        Optional<KeyValue> predecessor(Place place) {
            return places.stream()
                    .filter(key -> key.createRevision() < place.createRevision())
                    .reduce((earlier, later) -> later);
        }
    }

    /** Follows one claim of this agent. Its methods must return at once. */
    public interface Listener {

        /** The claim begins to wait. */
        default void waits() {}

        /** The claim holds the lock. */
        default void holds() {}

        /** The claim leaves the queue; may be called more than once. */
        default void left() {}
    }

    /** Follows a waiting claim, and can end the wait. */
    public interface Waiting {
        /**
         * The claim waits until this key is gone; called once for each key.
         *
         * @param ahead how many keys are before it in the queue
         */
        void waitingFor(KeyValue predecessor, int ahead);

        /** Whether to give up; called before each look at the queue and after each {@link Claim#wake}. */
        boolean givenUp();
    }

    private final EtcdFailover etcd;
    private final Keys keys;
    private final Time time;
    private final Duration timeToLive;
    private final Duration callTime;
    private final Supplier<Listener> listeners;

    /** Creates a lock without a listener. */
    public RestartLock(EtcdFailover etcd, Keys keys, Time time, Duration timeToLive, Duration callTime) {
        this(etcd, keys, time, timeToLive, callTime, () -> new Listener() {});
    }

    /**
     * Makes no call to etcd.
     *
     * @param timeToLive {@link #TIME_TO_LIVE}, except in tests
     * @param callTime how long one call to the cluster may take
     * @param listeners makes a listener for each claim
     */
    public RestartLock(
            EtcdFailover etcd,
            Keys keys,
            Time time,
            Duration timeToLive,
            Duration callTime,
            Supplier<Listener> listeners) {
        this.etcd = etcd;
        this.keys = keys;
        this.time = time;
        this.timeToLive = timeToLive;
        this.callTime = callTime;
        this.listeners = listeners;
    }

    /** The minimum time for which a place in the queue outlives its last keep-alive. */
    public Duration timeToLive() {
        return timeToLive;
    }

    /** Reads the queue. */
    public Queue queue() throws CoordinationException {
        return CoordinationException.ask(
                "the restart lock " + keys.restartLockName() + " cannot be read",
                () -> new Queue(etcd.list(keys.restartLockQueue(), callTime)));
    }

    /** Describes a key of the queue in one line, whether an agent created it or {@code etcdctl lock}. */
    public String describe(KeyValue key) {
        return claimant(key)
                .map(who -> who.memberName() + " (" + who.memberId() + ") on " + who.host() + " since " + who.since()
                        + ", requested by " + who.requestedBy() + (who.reason().isEmpty() ? "" : ": " + who.reason()))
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
        long asked = time.nanos();
        LeaseId lease = CoordinationException.ask(
                "no lease could be granted for the restart lock",
                () -> etcd.ask(callTime, (member, deadline) -> member.grantLease(timeToLive, deadline)));
        try {
            return new Claim(place(claimant, lease), asked);
        } catch (CoordinationException e) {
            // The place may exist nevertheless, and would hold up all others until its lease expires.
            leave(lease);
            throw e;
        }
    }

    private Place place(Disruption claimant, LeaseId lease) throws CoordinationException {
        String key = keys.restartLockPlace(lease);
        return CoordinationException.ask("the queue for the restart lock cannot be joined", () -> {
            etcd.commit(Transaction.begin().ifAbsent(key).put(key, VersionedJson.write(claimant), lease), callTime);
            // Read even if the condition failed, because an earlier attempt of this call may have created the key.
            return etcd.get(key, callTime)
                    .map(made -> new Place(key, made.createRevision(), lease))
                    .orElseThrow(() -> new CoordinationException(
                            "the lease for the restart lock expired before the queue was joined"));
        });
    }

    /**
     * Revokes the lease, so that its place disappears at once. If that fails, the place disappears when the lease
     * expires.
     */
    private void leave(LeaseId lease) {
        try {
            etcd.ask(callTime, (member, deadline) -> {
                member.revokeLease(lease, deadline);
                return lease;
            });
        } catch (EtcdException e) {
            log.warn(
                    "lease {} could not be revoked; it expires within {} s: {}",
                    lease.hex(),
                    timeToLive.toSeconds(),
                    e.getMessage());
        }
    }

    /** This agent's place in the queue. A separate thread keeps it alive until it is closed, which leaves the queue. */
    public final class Claim implements AutoCloseable {

        private final Place place;
        private final Listener listener = listeners.get();
        private final Time.Signal news = time.signal();
        private final Time.Signal closing = time.signal();
        private volatile boolean closed;

        // Written by the keep-alive thread. Invariant: trustedUntil never exceeds the time at which a keep-alive that
        // etcd confirmed was sent, plus the time to live, minus a margin.
        private volatile long trustedUntil;
        private volatile boolean gone;

        /** @param leaseAskedAt when its lease was requested, by the monotonic clock */
        private Claim(Place place, long leaseAskedAt) {
            this.place = place;
            this.trustedUntil = leaseAskedAt + trust(timeToLive);
            time.start("lease-" + place.lease().hex(), this::keepAlive);
        }

        public Place place() {
            return place;
        }

        /**
         * How long the lock may still be trusted; zero or negative if it may not.
         *
         * <p>Measured with this host's monotonic clock: the time to live counts from when the last keep-alive that etcd
         * confirmed was <em>sent</em>, less a margin. etcd keeps the lease at least that long, and longer after each
         * change of leader.
         */
        public Duration trustedFor() {
            return gone ? Duration.ZERO : Duration.ofNanos(trustedUntil - time.nanos());
        }

        /** Whether the place is gone, or may be. */
        public boolean lost() {
            return trustedFor().compareTo(Duration.ZERO) <= 0;
        }

        private long trust(Duration given) {
            Duration counted = given.compareTo(timeToLive) < 0 ? given : timeToLive;
            return counted.minus(timeToLive.dividedBy(10)).toNanos();
        }

        private void keepAlive() {
            Duration pause = timeToLive.dividedBy(3);
            try {
                while (!closing.await(pause) && !gone) {
                    pause = prolonged() ? timeToLive.dividedBy(3) : KEEP_ALIVE_RETRY;
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }

        private boolean prolonged() {
            long sent = time.nanos();
            try {
                Duration given =
                        etcd.ask(KEEP_ALIVE_TIME, (member, deadline) -> member.keepAlive(place.lease(), deadline));
                trustedUntil = Math.max(trustedUntil, sent + trust(given));
                return true;
            } catch (EtcdException e) {
                gone = e.kind() == EtcdException.Kind.NOT_FOUND;
                if (!closed) {
                    log.warn(
                            "the restart lock's lease {} {}",
                            place.lease().hex(),
                            gone
                                    ? "is gone: it expired or was revoked"
                                    : "could not be kept alive; the lock is valid for another "
                                            + trustedFor().toMillis() + " ms: " + e.getMessage());
                }
                return false;
            }
        }

        /** Makes {@link #await} read the queue again at once. */
        public void wake() {
            news.raise();
        }

        /**
         * Waits until this claim holds the lock.
         *
         * @return whether the lock is held; false if the caller gave up
         * @throws CoordinationException when the place in the queue is lost
         */
        public boolean await(Waiting waiting) throws CoordinationException, InterruptedException {
            listener.waits();
            long waitedFor = 0;
            while (!waiting.givenUp()) {
                Optional<Queue> queue = readQueue();
                if (queue.isPresent()) {
                    if (!queue.get().contains(place)) {
                        throw new CoordinationException("the place in the queue for the restart lock was lost:"
                                + " the lease expired or was revoked; nothing was stopped");
                    }
                    Optional<KeyValue> predecessor = queue.get().predecessor(place);
                    if (predecessor.isEmpty()) {
                        listener.holds();
                        return true;
                    }
                    if (predecessor.get().createRevision() != waitedFor) {
                        waitedFor = predecessor.get().createRevision();
                        waiting.waitingFor(
                                predecessor.get(), queue.get().places().indexOf(predecessor.get()) + 1);
                    }
                }
                news.await(LOOK_AGAIN);
            }
            return false;
        }

        /** Reads the queue; empty if no member answered. The place is lost only when its lease ends. */
        private Optional<Queue> readQueue() throws CoordinationException {
            try {
                return Optional.of(queue());
            } catch (CoordinationException e) {
                if (lost()) {
                    throw e;
                }
                return Optional.empty();
            }
        }

        @Override
        public void close() {
            closed = true;
            closing.raise();
            leave(place.lease());
            listener.left();
        }
    }
}
