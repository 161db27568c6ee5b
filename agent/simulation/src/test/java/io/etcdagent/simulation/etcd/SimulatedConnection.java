package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.LeaseInfo;
import io.etcdagent.daemon.etcd.client.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.client.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.client.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.client.EtcdConnection.WatchListener;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import javax.net.ssl.SSLHandshakeException;

/** A connection from a simulated process to a client URL. Calls have latency, and requests or responses can be lost. */
public final class SimulatedConnection implements EtcdConnection {

    private static final Duration MIN_LATENCY = Duration.ofNanos(200_000);

    /** Slower than most networks, so that polling agents send fewer requests. */
    private static final Duration MAX_LATENCY = Duration.ofMillis(50);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(100);

    /** The keepalive time plus the keepalive timeout of {@code GrpcConnections}. */
    private static final Duration KEEPALIVE_LIMIT = Duration.ofSeconds(15);

    /** Who can make a call, and on which members. */
    private enum Scope {
        /** Any client, on any member. */
        PUBLIC(false, true),
        PUBLIC_ON_VOTERS(false, false),
        /** A client that has logged in, on any member. */
        USER(true, true),
        USER_ON_VOTERS(true, false);

        private final boolean requiresLogin;
        private final boolean servedByLearners;

        Scope(boolean requiresLogin, boolean servedByLearners) {
            this.requiresLogin = requiresLogin;
            this.servedByLearners = servedByLearners;
        }
    }

    /** The atomic server-side effect of a request. */
    private interface Handler<T> {
        T handle(EtcdServer server) throws RejectedException, StalledException;
    }

    /** The effect of a request whose response is empty. */
    private interface Action {
        void run(EtcdServer server) throws RejectedException, StalledException;
    }

    /** An established connection, which closes when the etcd process exits. */
    private record Channel(EtcdNode node, int epoch) {
        boolean isOpen() {
            return node.epoch() == epoch;
        }
    }

    private final URI endpoint;
    private final String host;
    private final SimulatedEtcd etcd;
    private final SimulatedNetwork network;
    private final Scheduler scheduler;
    private final SimulatedTime process;

    /** The channel on which the member last reported its cluster ID. */
    private Optional<Channel> statusChannel = Optional.empty();

    public SimulatedConnection(
            URI endpoint, String host, SimulatedEtcd etcd, Scheduler scheduler, SimulatedTime process) {
        this.endpoint = endpoint;
        this.host = host;
        this.etcd = etcd;
        this.network = etcd.network();
        this.scheduler = scheduler;
        this.process = process;
    }

    /** An in-flight call. Once sent, a request is executed even if its sender is frozen or has crashed. */
    private final class Request<T> {
        private final Object description;
        private final long deadlineNanos;
        private final Scope scope;
        private final Handler<T> handler;
        private final boolean lost = network.shouldLoseCall();
        private Optional<T> response = Optional.empty();
        private Optional<EtcdException> failure = Optional.empty();

        private Request(Object description, long deadlineNanos, Scope scope, Handler<T> handler) {
            this.description = description;
            this.deadlineNanos = deadlineNanos;
            this.scope = scope;
            this.handler = handler;
        }

        private boolean isComplete() {
            return response.isPresent() || failure.isPresent();
        }

        private void send() {
            if (!lost || scheduler.random().nextBoolean()) {
                scheduler.schedule(randomLatency(), this::arrive);
            } else {
                drop();
            }
        }

        private void arrive() {
            if (isConnected()) {
                network.findClientListener(endpoint)
                        .ifPresentOrElse(
                                node -> handle(new Channel(node, node.epoch())), () -> fail("connection refused"));
            } else {
                drop();
            }
        }

        /** Executes the request as soon as the member is able to. */
        private void handle(Channel channel) {
            if (!channel.isOpen()) {
                fail("connection closed by the server");
            } else if (channel.node().isReady() && network.access(host) == ClientAccess.TLS_REJECTED) {
                failure = Optional.of(tlsRejection(endpoint));
            } else {
                try {
                    T result = execute(channel.node());
                    scheduler.record(endpoint.getHost(), "response:", description, result);
                    reply(channel, Optional.of(result), Optional.empty());
                } catch (RejectedException e) {
                    scheduler.record(endpoint.getHost(), "response:", description, e);
                    reply(
                            channel,
                            Optional.empty(),
                            Optional.of(exception(e.kind(), "request was refused: " + e.getMessage())));
                } catch (StalledException e) {
                    if (scheduler.nanos() < deadlineNanos) {
                        scheduler.schedule(POLL_INTERVAL, () -> handle(channel));
                    }
                }
            }
        }

        private T execute(EtcdNode node) throws RejectedException, StalledException {
            if (!node.isReady() || node.isDefragmenting()) {
                throw new StalledException();
            }
            EtcdServer server = etcd.server(node);
            if (!scope.servedByLearners && server.isLearner()) {
                throw RejectedException.refused("rpc not supported for learner");
            }
            if (scope.requiresLogin && network.access(host) == ClientAccess.WRONG_PASSWORD) {
                // A login begins with a linearizable read.
                server.awaitQuorum();
                throw loginFailure();
            }
            return handler.handle(server);
        }

        private void reply(Channel channel, Optional<T> result, Optional<EtcdException> error) {
            scheduler.schedule(randomLatency().plus(channel.node().remainingDefragmentTime()), () -> {
                if (!channel.isOpen()) {
                    fail("connection closed by the server");
                } else if (!lost && isConnected()) {
                    response = result;
                    failure = error;
                } else {
                    drop();
                }
            });
        }

        /** A call with a long timeout does not wait for all of it, because the keepalive pings go unanswered too. */
        private void drop() {
            if (deadlineNanos > scheduler.deadlineAfter(KEEPALIVE_LIMIT)) {
                scheduler.schedule(KEEPALIVE_LIMIT, () -> fail("keepalive failed"));
            }
        }

        private void fail(String cause) {
            failure = Optional.of(exception(Kind.UNREACHABLE, cause));
        }
    }

    static EtcdException tlsRejection(URI endpoint) {
        return new EtcdException(
                Kind.UNREACHABLE,
                "server rejected the client certificate or TLS version: alert bad_certificate (" + endpoint + ")",
                new SSLHandshakeException("Received fatal alert: bad_certificate"));
    }

    static RejectedException loginFailure() {
        return new RejectedException(Kind.PERMISSION_DENIED, "authentication failed, invalid user ID or password");
    }

    private EtcdException exception(Kind kind, String detail) {
        return new EtcdException(kind, detail + " (" + endpoint + ")");
    }

    private boolean isConnected() {
        return network.isConnected(host, endpoint.getHost());
    }

    private Duration randomLatency() {
        return scheduler.randomDuration(MIN_LATENCY, MAX_LATENCY);
    }

    /**
     * Sends a request and waits for the response.
     *
     * @param description describes the call in the trace; must be immutable
     */
    private <T> T call(Object description, Scope scope, Duration timeout, Handler<T> handler) throws EtcdException {
        // A crashed process must not send anything, not even from a finally block.
        scheduler.currentTask();
        Request<T> request = new Request<>(description, scheduler.deadlineAfter(timeout), scope, handler);
        request.send();
        scheduler.waitUntil(request::isComplete, timeout, "call", endpoint.getHost(), description);
        if (Thread.currentThread().isInterrupted()) {
            // As in gRPC, the call is canceled and the interrupt flag stays set.
            throw exception(Kind.UNREACHABLE, "interrupted");
        }
        // After a freeze, both the response and the timeout can be pending, and either may be seen first.
        boolean timedOutFirst =
                scheduler.nanos() >= request.deadlineNanos && scheduler.random().nextBoolean();
        if (!request.isComplete() || timedOutFirst) {
            throw exception(Kind.TIMEOUT, "request timed out after " + timeout.toMillis() + " ms");
        }
        if (request.failure.isPresent()) {
            throw request.failure.get();
        }
        return request.response.orElseThrow();
    }

    private void run(String description, Scope scope, Duration timeout, Action action) throws EtcdException {
        call(description, scope, timeout, server -> {
            action.run(server);
            return "done";
        });
    }

    @Override
    public URI endpoint() {
        return endpoint;
    }

    @Override
    public MemberList members(Duration timeout) throws EtcdException {
        return call(
                "list members",
                Scope.PUBLIC_ON_VOTERS,
                timeout,
                server -> server.data().members());
    }

    @Override
    public MemberStatus status(Duration timeout) throws EtcdException {
        return call("status", Scope.PUBLIC, timeout, server -> {
            statusChannel = Optional.of(new Channel(server.node(), server.node().epoch()));
            return server.status();
        });
    }

    @Override
    public Optional<ClusterId> cachedClusterId() {
        return statusChannel
                .filter(Channel::isOpen)
                .map(channel -> channel.node().runningData().clusterId());
    }

    @Override
    public void linearizableRead(Duration timeout) throws EtcdException {
        try {
            revision(timeout);
        } catch (EtcdException e) {
            if (e.kind() != Kind.PERMISSION_DENIED) {
                throw e;
            }
        }
    }

    @Override
    public long revision(Duration timeout) throws EtcdException {
        long revision = call(
                "get revision",
                Scope.USER_ON_VOTERS,
                timeout,
                server -> server.read().revision());
        etcd.recordRead(host, endpoint.getHost(), revision);
        return revision;
    }

    @Override
    public Optional<KeyValue> get(String key, Duration timeout) throws EtcdException {
        return call(
                "get " + key,
                Scope.USER_ON_VOTERS,
                timeout,
                server -> server.read().get(key));
    }

    @Override
    public List<KeyValue> list(String prefix, Duration timeout) throws EtcdException {
        return call(
                "list keys under " + prefix,
                Scope.USER_ON_VOTERS,
                timeout,
                server -> server.read().list(prefix));
    }

    /** Returns only the header of the response, which is all that operations read. */
    @Override
    public Optional<KeyPage> readPage(PageRequest request, int maxBytes, Duration timeout, Consumer<Runnable> canceller)
            throws EtcdException {
        Scope scope = request.serializable() ? Scope.USER : Scope.USER_ON_VOTERS;
        return Optional.of(call("read a page", scope, timeout, server -> {
            SimulatedKeyStore keys = request.serializable() ? server.readLocally() : server.read();
            return new KeyPage(
                    server.data().clusterId(), server.data().memberId(), keys.revision(), List.of(), 0, false, 0);
        }));
    }

    @Override
    public Transaction.Outcome commit(Transaction transaction, Duration timeout) throws EtcdException {
        return call(transaction, Scope.USER_ON_VOTERS, timeout, server -> server.commit(transaction));
    }

    /** Unlike etcd, this commits each key by itself, which only adds moments at which a fault can strike. */
    @Override
    public int createAbsent(List<NewKey> keys, Duration timeout) throws EtcdException {
        int created = 0;
        for (NewKey key : keys) {
            String name = key.name().toStringUtf8();
            Transaction create =
                    Transaction.begin().ifAbsent(name).put(name, key.value().toStringUtf8());
            created += commit(create, timeout).succeeded() ? 1 : 0;
        }
        return created;
    }

    @Override
    public Watch watch(String prefix, WatchListener listener) {
        SimulatedWatch watch = new SimulatedWatch(endpoint, host, prefix, listener, etcd, scheduler);
        process.start("watch " + prefix, watch);
        return watch;
    }

    @Override
    public LeaseId grantLease(Duration timeToLive, Duration timeout) throws EtcdException {
        return call("grant a lease", Scope.PUBLIC_ON_VOTERS, timeout, server -> server.grantLease(timeToLive));
    }

    @Override
    public Duration keepAlive(LeaseId lease, Duration timeout) throws EtcdException {
        return call(
                "renew lease " + lease,
                Scope.PUBLIC_ON_VOTERS,
                timeout,
                server -> server.awaitLeader().keepAlive(lease.value()));
    }

    @Override
    public void revokeLease(LeaseId lease, Duration timeout) throws EtcdException {
        run("revoke lease " + lease, Scope.PUBLIC_ON_VOTERS, timeout, server -> server.revokeLease(lease));
    }

    @Override
    public Member addMember(List<URI> peerUrls, boolean learner, Duration timeout) throws EtcdException {
        return call(
                "add a member at " + peerUrls,
                Scope.USER_ON_VOTERS,
                timeout,
                server -> membership(server).add(peerUrls.get(0), learner));
    }

    @Override
    public MemberList removeMember(MemberId id, Duration timeout) throws EtcdException {
        return call(
                "remove member " + id,
                Scope.USER_ON_VOTERS,
                timeout,
                server -> membership(server).remove(id));
    }

    /** Only etcdctl makes this call. */
    public MemberList updateMember(MemberId id, URI peerUrl, Duration timeout) throws EtcdException {
        return call(
                "update member " + id,
                Scope.USER_ON_VOTERS,
                timeout,
                server -> membership(server).update(id, peerUrl));
    }

    @Override
    public MemberList promoteMember(MemberId learner, Duration timeout) throws EtcdException {
        return call(
                "promote learner " + learner,
                Scope.USER_ON_VOTERS,
                timeout,
                server -> membership(server).promote(learner));
    }

    private MembershipServer membership(EtcdServer server) {
        return new MembershipServer(server, network);
    }

    @Override
    public List<Alarm> alarms(Duration timeout) throws EtcdException {
        return call("list alarms", Scope.PUBLIC_ON_VOTERS, timeout, server -> Alarm.limit(server.alarms()));
    }

    @Override
    public void disarm(Alarm alarm, Duration timeout) throws EtcdException {
        run("disarm " + alarm, Scope.PUBLIC_ON_VOTERS, timeout, server -> server.disarm(alarm));
    }

    @Override
    public void moveLeader(MemberId target, Duration timeout) throws EtcdException {
        run("move leadership to " + target, Scope.PUBLIC_ON_VOTERS, timeout, server -> server.moveLeader(target));
    }

    @Override
    public void defragment(Duration timeout) throws EtcdException {
        run("defragment", Scope.USER_ON_VOTERS, timeout, server -> server.node().defragment());
    }

    @Override
    public KvHash hashKv(long revision, Duration timeout) throws EtcdException {
        return call("hash revision " + revision, Scope.USER_ON_VOTERS, timeout, server -> server.hashKv(revision));
    }

    @Override
    public void compact(long revision, Duration timeout) throws EtcdException {
        // A simulated compaction takes no time, and etcd gives up on a lost proposal after 7 s (ReqTimeout).
        Duration limit = Collections.min(List.of(timeout, Duration.ofSeconds(7)));
        run("compact to revision " + revision, Scope.PUBLIC_ON_VOTERS, limit, server -> server.compact(revision));
    }

    @Override
    public void snapshot(SnapshotReceiver receiver, Duration timeout, Duration idleTimeout)
            throws EtcdException, IOException {
        byte[] database = etcd.encodeSnapshot(call("take a snapshot", Scope.USER, idleTimeout, EtcdServer::data));
        receiver.accept(ByteBuffer.wrap(database), 0);
        receiver.accept(ByteBuffer.wrap(Digests.of("SHA-256", database)), 0);
    }

    // Only the commands that inspect data use the following calls.

    private static UnsupportedOperationException notSimulated() {
        return new UnsupportedOperationException("not implemented by SimulatedConnection");
    }

    @Override
    public List<LeaseId> leases(Duration timeout) {
        throw notSimulated();
    }

    @Override
    public LeaseInfo lease(LeaseId lease, Duration timeout) throws EtcdException {
        return call(
                "read lease " + lease,
                Scope.PUBLIC_ON_VOTERS,
                timeout,
                server -> server.awaitLeader().describeLease(lease));
    }
}
