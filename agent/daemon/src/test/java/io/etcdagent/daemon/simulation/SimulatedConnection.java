package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.etcd.KeyPage;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.simulation.SimulatedEtcd.Node;
import io.etcdagent.daemon.simulation.SimulatedKeyStore.RejectedException;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.UsersView;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/** A connection from a simulated process to one member. Calls have latency, and requests or responses can be lost. */
final class SimulatedConnection implements EtcdConnection {

    private static final Duration MIN_LATENCY = Duration.ofNanos(200_000);

    /** Slower than most networks, so that polling agents send fewer requests. */
    private static final Duration MAX_LATENCY = Duration.ofMillis(50);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

    /** The atomic server-side effect of a request. */
    private interface Handler<T> {
        T handle() throws RejectedException;
    }

    private final Node member;
    private final String host;
    private final SimulatedEtcd etcd;
    private final Scheduler scheduler;
    private final SimulatedTime process;

    /** The member's epoch when it last reported its cluster ID, or -1. */
    private int statusEpoch = -1;

    SimulatedConnection(Node member, String host, SimulatedEtcd etcd, Scheduler scheduler, SimulatedTime process) {
        this.member = member;
        this.host = host;
        this.etcd = etcd;
        this.scheduler = scheduler;
        this.process = process;
    }

    /** An in-flight call. Once sent, a request is executed even if its sender is frozen or has crashed. */
    private final class Request<T> {
        private final Object description;
        private final long deadlineNanos;
        private final BooleanSupplier ready;
        private final Handler<T> handler;
        private final boolean lost = etcd.shouldLoseCall();
        private Optional<T> response = Optional.empty();
        private Optional<EtcdException> failure = Optional.empty();

        private Request(Object description, long deadlineNanos, BooleanSupplier ready, Handler<T> handler) {
            this.description = description;
            this.deadlineNanos = deadlineNanos;
            this.ready = ready;
            this.handler = handler;
        }

        private boolean isComplete() {
            return response.isPresent() || failure.isPresent();
        }

        private void send() {
            if (!lost || scheduler.random().nextBoolean()) {
                scheduler.schedule(randomLatency(), this::arrive);
            }
        }

        private void arrive() {
            if (etcd.isConnected(host, member.host())) {
                if (member.isListening()) {
                    handle(member.epoch());
                } else {
                    failure = Optional.of(unreachable("connection refused"));
                }
            }
        }

        /** Executes the request as soon as the member is able to. */
        private void handle(int epoch) {
            if (member.epoch() != epoch) {
                failure = Optional.of(unreachable("connection closed by the server"));
            } else if (ready.getAsBoolean()) {
                Optional<T> result = Optional.empty();
                Optional<EtcdException> error = Optional.empty();
                try {
                    result = Optional.of(handler.handle());
                } catch (RejectedException e) {
                    error = Optional.of(rejected(e));
                }
                scheduler.record(
                        member.host(),
                        "response:",
                        description,
                        error.<Object>map(EtcdException::getMessage).orElse(result));
                reply(epoch, result, error);
            } else if (scheduler.nanos() < deadlineNanos) {
                scheduler.schedule(POLL_INTERVAL, () -> handle(epoch));
            }
        }

        private void reply(int epoch, Optional<T> result, Optional<EtcdException> error) {
            scheduler.schedule(randomLatency(), () -> {
                if (member.epoch() != epoch) {
                    failure = Optional.of(unreachable("connection closed by the server"));
                } else if (!lost && etcd.isConnected(host, member.host())) {
                    response = result;
                    failure = error;
                }
            });
        }

        private EtcdException unreachable(String cause) {
            return new EtcdException(Kind.UNREACHABLE, endpoint() + ": \"" + description + "\" failed: " + cause);
        }

        private EtcdException rejected(RejectedException cause) {
            String message = endpoint() + ": \"" + description + "\" was rejected: " + cause.getMessage();
            return new EtcdException(cause.kind(), message, cause);
        }
    }

    private Duration randomLatency() {
        return scheduler.randomDuration(MIN_LATENCY, MAX_LATENCY);
    }

    /**
     * Sends a request and waits for the response.
     *
     * @param description describes the call in the trace; must be immutable
     * @param ready whether the member can execute the request now
     */
    private <T> T call(Object description, Duration timeout, BooleanSupplier ready, Handler<T> handler)
            throws EtcdException {
        // A crashed process must not send anything, not even from a finally block.
        scheduler.currentTask();
        Request<T> request = new Request<>(description, scheduler.deadlineAfter(timeout), ready, handler);
        request.send();
        scheduler.waitUntil(request::isComplete, timeout, "call", member.host(), description);
        if (Thread.currentThread().isInterrupted()) {
            // As in gRPC, the call is canceled and the interrupt flag stays set.
            throw request.unreachable("interrupted");
        }
        // After a freeze, both the response and the timeout can be pending, and either may be seen first.
        boolean timedOutFirst =
                scheduler.nanos() >= request.deadlineNanos && scheduler.random().nextBoolean();
        if (!request.isComplete() || timedOutFirst) {
            throw new EtcdException(
                    Kind.TIMEOUT,
                    endpoint() + ": \"" + description + "\" timed out after " + timeout.toMillis() + " ms");
        }
        if (request.failure.isPresent()) {
            throw request.failure.get();
        }
        return request.response.orElseThrow();
    }

    private <T> T callWithQuorum(Object description, Duration timeout, Handler<T> handler) throws EtcdException {
        return call(description, timeout, member::hasQuorum, handler);
    }

    @Override
    public URI endpoint() {
        return member.endpoint();
    }

    @Override
    public MemberList members(Duration timeout) throws EtcdException {
        return call("list members", timeout, member::isReady, etcd::members);
    }

    @Override
    public MemberStatus status(Duration timeout) throws EtcdException {
        return call("status", timeout, member::isReady, () -> {
            statusEpoch = member.epoch();
            return etcd.status(member);
        });
    }

    @Override
    public Optional<ClusterId> cachedClusterId() {
        return statusEpoch == member.epoch() ? Optional.of(SimulatedEtcd.CLUSTER_ID) : Optional.empty();
    }

    @Override
    public void linearizableRead(Duration timeout) throws EtcdException {
        revision(timeout);
    }

    @Override
    public List<Alarm> alarms(Duration timeout) throws EtcdException {
        return callWithQuorum("list alarms", timeout, etcd::alarms);
    }

    @Override
    public void moveLeader(MemberId target, Duration timeout) throws EtcdException {
        callWithQuorum("move leadership to " + target, timeout, () -> {
            etcd.moveLeader(member, target);
            return "done";
        });
    }

    @Override
    public long revision(Duration timeout) throws EtcdException {
        long readRevision =
                callWithQuorum("get revision", timeout, () -> etcd.keys().revision());
        etcd.recordRead(host, member, readRevision);
        return readRevision;
    }

    @Override
    public Optional<KeyValue> get(String key, Duration timeout) throws EtcdException {
        return callWithQuorum("get " + key, timeout, () -> etcd.keys().get(key));
    }

    @Override
    public List<KeyValue> list(String prefix, Duration timeout) throws EtcdException {
        return callWithQuorum(
                "list keys under " + prefix, timeout, () -> etcd.keys().list(prefix));
    }

    @Override
    public Transaction.Outcome commit(Transaction transaction, Duration timeout) throws EtcdException {
        return callWithQuorum(transaction, timeout, () -> etcd.commit(transaction));
    }

    @Override
    public LeaseId grantLease(Duration timeToLive, Duration timeout) throws EtcdException {
        return callWithQuorum("grant a lease", timeout, () -> new LeaseId(etcd.grant(timeToLive)));
    }

    @Override
    public Duration keepAlive(LeaseId lease, Duration timeout) throws EtcdException {
        return call("renew lease " + lease, timeout, member::isConnectedToLeader, () -> etcd.keepAlive(lease.value()));
    }

    @Override
    public void revokeLease(LeaseId lease, Duration timeout) throws EtcdException {
        callWithQuorum("revoke lease " + lease, timeout, () -> {
            etcd.expire(lease.value());
            return "done";
        });
    }

    @Override
    public Watch watch(String prefix, WatchListener listener) {
        SimulatedWatch watch = new SimulatedWatch(member, host, prefix, listener, etcd, scheduler);
        process.start("watch " + prefix, watch);
        return watch;
    }

    // Restarts, rollouts and backups do not use the following calls.

    private static UnsupportedOperationException notSimulated() {
        return new UnsupportedOperationException("not implemented by SimulatedConnection");
    }

    @Override
    public void disarm(Alarm alarm, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public Member addMember(List<URI> peerUrls, boolean learner, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public MemberList removeMember(MemberId id, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public MemberList updateMember(MemberId id, List<URI> peerUrls, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public MemberList promoteMember(MemberId learner, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public void defragment(Duration timeout) {
        throw notSimulated();
    }

    @Override
    public KvHash hashKv(long revision, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public void compact(long revision, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public void snapshot(SnapshotReceiver receiver, Duration timeout, Duration idleTimeout) {
        throw notSimulated();
    }

    @Override
    public Optional<KeyPage> readPage(
            PageRequest request, int maxBytes, Duration timeout, Consumer<Runnable> canceller) {
        throw notSimulated();
    }

    @Override
    public WatchStream openWatchStream(byte[] prefix, long fromRevision, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public List<LeaseId> leases(Duration timeout) {
        throw notSimulated();
    }

    @Override
    public LeaseInfo lease(LeaseId lease, Duration timeout) {
        throw notSimulated();
    }

    @Override
    public UsersView users(Duration timeout) {
        throw notSimulated();
    }

    @Override
    public RolesView roles(Duration timeout) {
        throw notSimulated();
    }
}
