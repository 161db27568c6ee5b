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

/** A watch at one member, and the thread that calls its listener. */
final class SimulatedWatch implements Watch, Runnable {

    /** After this much silence, a connection counts as dead: gRPC probes it after 10 s, and waits 5 s for an answer. */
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
    private String cancelReason = "";
    private boolean closed;

    /** @param host the host of the process that watches */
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

    /** Reports everything that the member sends, and returns why it stops. */
    private String deliverEvents() {
        scheduler.sleep(
                scheduler.randomDuration(Duration.ZERO, MAX_LATENCY), "asks", member.host(), "to watch", prefix);
        int epoch = member.epoch();
        if (!member.isListening()) {
            return "connection refused; nothing listens there";
        }
        scheduler.waitUntil(
                () -> closed || member.epoch() != epoch || (isConnected() && member.isReady()),
                KEEPALIVE_TIMEOUT,
                "waits for it");
        if (closed || member.epoch() != epoch || !isConnected() || !member.isReady()) {
            return "no answer";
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
                    "watches",
                    prefix);
            if (hasEnded(epoch)) {
                return cancelReason.isEmpty() ? "it closed the connection: it stopped" : cancelReason;
            }
            if (isConnected()) {
                listener.onChange(pendingEvents.remove().keys());
            } else if (!scheduler.waitUntil(
                    () -> hasEnded(epoch) || isConnected(), KEEPALIVE_TIMEOUT, "hears nothing from", member.host())) {
                return "no answer";
            }
        }
    }

    private boolean hasEnded(int epoch) {
        return closed || !cancelReason.isEmpty() || member.epoch() != epoch;
    }

    private boolean isConnected() {
        return etcd.isConnected(host, member.host());
    }

    private boolean hasDeliverableEvent() {
        return !pendingEvents.isEmpty()
                && member.hasApplied(pendingEvents.element().index());
    }

    /** An entry of the log has changed some of these keys. The member may not have this entry yet. */
    void enqueue(List<String> keys, long index) {
        List<String> watched =
                keys.stream().filter(key -> key.startsWith(prefix)).toList();
        if (!watched.isEmpty()) {
            pendingEvents.add(new WatchEvent(watched, index));
        }
    }

    /** The member sends nothing more. */
    void cancel(String reason) {
        cancelReason = reason;
    }

    @Override
    public void close() {
        closed = true;
    }
}
