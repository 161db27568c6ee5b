package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.client.EtcdConnection.WatchListener;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.simulation.kernel.Scheduler;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/** A watch on one member, and the thread that calls its listener. */
final class SimulatedWatch implements Watch, Runnable {

    /** gRPC sends a keepalive ping after 10 s, and waits 5 s for the response. */
    private static final Duration KEEPALIVE_TIMEOUT = Duration.ofSeconds(15);

    private static final Duration MAX_LATENCY = Duration.ofMillis(5);

    private final URI endpoint;
    private final String host;
    private final String prefix;
    private final WatchListener listener;
    private final SimulatedEtcd etcd;
    private final Scheduler scheduler;
    private final Queue<List<String>> pendingEvents = new ArrayDeque<>();
    private @Nullable String cancelReason;
    private boolean closed;

    /** Creates a watch for a client on {@code host}. */
    SimulatedWatch(
            URI endpoint, String host, String prefix, WatchListener listener, SimulatedEtcd etcd, Scheduler scheduler) {
        this.endpoint = endpoint;
        this.host = host;
        this.prefix = prefix;
        this.listener = listener;
        this.etcd = etcd;
        this.scheduler = scheduler;
    }

    @Override
    public void run() {
        scheduler.sleep(
                scheduler.randomDuration(Duration.ZERO, MAX_LATENCY), "call", endpoint.getHost(), "watch", prefix);
        EtcdException error = etcd.network()
                .findClientListener(endpoint)
                .map(this::watch)
                .orElseGet(() -> failure(Kind.UNREACHABLE, "connection refused"));
        if (!closed) {
            listener.onError(error);
        }
    }

    /** Runs the watch until it ends, and returns the reason. */
    private EtcdException watch(EtcdNode member) {
        int epoch = member.epoch();
        scheduler.waitUntil(
                () -> hasEnded(member, epoch) || (isConnected() && member.isReady()),
                KEEPALIVE_TIMEOUT,
                "await connection");
        if (hasEnded(member, epoch) || !isConnected() || !member.isReady()) {
            return failure(Kind.UNREACHABLE, "timed out");
        }
        Optional<EtcdException> rejection = findRejection(member);
        if (rejection.isPresent()) {
            return rejection.get();
        }
        member.addWatch(this);
        try {
            listener.onStart();
            return failure(Kind.UNREACHABLE, deliverEvents(member, epoch));
        } finally {
            member.removeWatch(this);
        }
    }

    private Optional<EtcdException> findRejection(EtcdNode member) {
        ClientAccess access = etcd.network().access(host);
        if (access == ClientAccess.TLS_REJECTED) {
            return Optional.of(SimulatedConnection.tlsRejection(endpoint));
        }
        if (etcd.server(member).isLearner()) {
            return Optional.of(failure(Kind.REFUSED, "etcdserver: rpc not supported for learner"));
        }
        if (member.leader().isEmpty()) {
            return Optional.of(failure(Kind.NO_LEADER, "etcdserver: no leader"));
        }
        return access == ClientAccess.WRONG_PASSWORD
                ? Optional.of(failure(Kind.PERMISSION_DENIED, "etcdserver: user name is empty"))
                : Optional.empty();
    }

    /** Delivers events until the watch ends, and returns the reason. */
    private String deliverEvents(EtcdNode member, int epoch) {
        while (true) {
            scheduler.waitUntil(
                    () -> hasEnded(member, epoch) || !isConnected() || !pendingEvents.isEmpty(),
                    Scheduler.FOREVER,
                    "await events",
                    prefix);
            if (hasEnded(member, epoch)) {
                return cancelReason == null ? "connection closed by the server" : cancelReason;
            }
            if (isConnected()) {
                listener.onChange(pendingEvents.remove());
            } else if (!scheduler.waitUntil(
                    () -> hasEnded(member, epoch) || isConnected(),
                    KEEPALIVE_TIMEOUT,
                    "partitioned from",
                    member.host())) {
                return "timed out";
            }
        }
    }

    private EtcdException failure(Kind kind, String reason) {
        return new EtcdException(kind, "watch of prefix " + prefix + " failed: " + reason + " (" + endpoint + ")");
    }

    private boolean hasEnded(EtcdNode member, int epoch) {
        return closed || cancelReason != null || member.epoch() != epoch;
    }

    private boolean isConnected() {
        return etcd.isConnected(host, endpoint.getHost());
    }

    /** Queues the changes of a revision that the member has applied. */
    void enqueue(List<String> keys) {
        List<String> watchedKeys =
                keys.stream().filter(key -> key.startsWith(prefix)).toList();
        if (!watchedKeys.isEmpty()) {
            pendingEvents.add(watchedKeys);
        }
    }

    /** Cancels the watch from the server side. */
    void cancel(String reason) {
        cancelReason = reason;
    }

    @Override
    public void close() {
        closed = true;
    }
}
