package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.etcd.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.EtcdConnection.WatchListener;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.simulation.SimulatedEtcd.Node;
import io.etcdagent.daemon.simulation.SimulatedKeyStore.RejectedException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/** A watch on one member, and the thread that calls its listener. */
final class SimulatedWatch implements Watch, Runnable {

    /** gRPC sends a keepalive ping after 10 s, and waits 5 s for the response. */
    private static final Duration KEEPALIVE_TIMEOUT = Duration.ofSeconds(15);

    private static final Duration MAX_LATENCY = Duration.ofMillis(5);

    private record WatchEvent(List<String> keys, long index) {}

    private final Node member;
    private final String host;
    private final String prefix;
    private final WatchListener listener;
    private final SimulatedEtcd etcd;
    private final Scheduler scheduler;
    private final Queue<WatchEvent> pendingEvents = new ArrayDeque<>();
    private @Nullable String cancelReason;
    private boolean closed;

    /** Creates a watch for a client on {@code host}. */
    SimulatedWatch(
            Node member, String host, String prefix, WatchListener listener, SimulatedEtcd etcd, Scheduler scheduler) {
        this.member = member;
        this.host = host;
        this.prefix = prefix;
        this.listener = listener;
        this.etcd = etcd;
        this.scheduler = scheduler;
    }

    @Override
    public void run() {
        try {
            String reason = deliverEvents();
            if (!closed) {
                listener.onError(new EtcdException(
                        EtcdException.Kind.UNREACHABLE,
                        member.endpoint() + ": \"watch keys under " + prefix + "\" failed: " + reason));
            }
        } finally {
            etcd.removeWatch(this);
        }
    }

    /** Delivers events until the watch ends, and returns the reason. */
    private String deliverEvents() {
        scheduler.sleep(scheduler.randomDuration(Duration.ZERO, MAX_LATENCY), "call", member.host(), "watch", prefix);
        int epoch = member.epoch();
        if (!member.isListening()) {
            return "connection refused";
        }
        scheduler.waitUntil(
                () -> closed || member.epoch() != epoch || (isConnected() && member.isReady()),
                KEEPALIVE_TIMEOUT,
                "await connection");
        if (closed || member.epoch() != epoch || !isConnected() || !member.isReady()) {
            return "timed out";
        }
        try {
            etcd.addWatch(this, member);
        } catch (RejectedException e) {
            return String.valueOf(e.getMessage());
        }
        listener.onStart();
        while (true) {
            scheduler.waitUntil(
                    () -> hasEnded(epoch) || !isConnected() || hasDeliverableEvent(),
                    Scheduler.FOREVER,
                    "await events",
                    prefix);
            if (hasEnded(epoch)) {
                return cancelReason == null ? "connection closed by the server" : cancelReason;
            }
            if (isConnected()) {
                listener.onChange(pendingEvents.remove().keys());
            } else if (!scheduler.waitUntil(
                    () -> hasEnded(epoch) || isConnected(), KEEPALIVE_TIMEOUT, "partitioned from", member.host())) {
                return "timed out";
            }
        }
    }

    private boolean hasEnded(int epoch) {
        return closed || cancelReason != null || member.epoch() != epoch;
    }

    private boolean isConnected() {
        return etcd.isConnected(host, member.host());
    }

    private boolean hasDeliverableEvent() {
        return !pendingEvents.isEmpty()
                && member.hasApplied(pendingEvents.element().index());
    }

    /** Queues the changes of a log entry. They are delivered once the member has applied it. */
    void enqueue(List<String> keys, long index) {
        List<String> watchedKeys =
                keys.stream().filter(key -> key.startsWith(prefix)).toList();
        if (!watchedKeys.isEmpty()) {
            pendingEvents.add(new WatchEvent(watchedKeys, index));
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
