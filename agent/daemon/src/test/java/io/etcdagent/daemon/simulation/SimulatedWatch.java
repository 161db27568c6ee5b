package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.etcd.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.EtcdConnection.WatchListener;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.simulation.KeyStore.Refused;
import io.etcdagent.daemon.simulation.SimulatedEtcd.Node;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;

/** A watch at one member, and the thread that calls its listener. */
final class SimulatedWatch implements Watch, Runnable {

    /** After this much silence, a connection counts as dead: gRPC probes it after 10 s, and waits 5 s for an answer. */
    private static final Duration DEAD_AFTER = Duration.ofSeconds(15);

    private static final Duration SLOWEST = Duration.ofMillis(5);

    private record News(List<String> keys, long index) {}

    private final Node member;
    private final String host;
    private final String prefix;
    private final WatchListener listener;
    private final SimulatedEtcd etcd;
    private final Scheduler scheduler;
    private final Queue<News> news = new ArrayDeque<>();
    private String cancelled = "";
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
            String why = follow();
            if (!closed) {
                listener.onError(new EtcdException(
                        EtcdException.Kind.UNREACHABLE,
                        member.endpoint() + ": \"watch keys under " + prefix + "\" failed: " + why));
            }
        } finally {
            etcd.remove(this);
        }
    }

    /** Reports everything that the member sends, and returns why it stops. */
    private String follow() {
        scheduler.sleep(scheduler.between(Duration.ZERO, SLOWEST), "asks", member.host(), "to watch", prefix);
        int run = member.run();
        if (!member.listens()) {
            return "connection refused; nothing listens there";
        }
        scheduler.waitUntil(
                () -> closed || member.run() != run || (linked() && member.answers()), DEAD_AFTER, "waits for it");
        if (closed || member.run() != run || !linked() || !member.answers()) {
            return "no answer";
        }
        try {
            etcd.add(this, member);
        } catch (Refused e) {
            return String.valueOf(e.getMessage());
        }
        listener.onStart();
        while (true) {
            scheduler.waitUntil(
                    () -> isOver(run) || !linked() || hasHeardNews(), Scheduler.FOR_EVER, "watches", prefix);
            if (isOver(run)) {
                return cancelled.isEmpty() ? "it closed the connection: it stopped" : cancelled;
            }
            if (linked()) {
                listener.onChange(news.remove().keys());
            } else if (!scheduler.waitUntil(
                    () -> isOver(run) || linked(), DEAD_AFTER, "hears nothing from", member.host())) {
                return "no answer";
            }
        }
    }

    private boolean isOver(int run) {
        return closed || !cancelled.isEmpty() || member.run() != run;
    }

    private boolean linked() {
        return etcd.linked(host, member.host());
    }

    private boolean hasHeardNews() {
        return !news.isEmpty() && member.hasApplied(news.element().index());
    }

    /** An entry of the log has changed some of these keys. The member may not have this entry yet. */
    void tell(List<String> keys, long index) {
        List<String> watched =
                keys.stream().filter(key -> key.startsWith(prefix)).toList();
        if (!watched.isEmpty()) {
            news.add(new News(watched, index));
        }
    }

    /** The member sends nothing more. */
    void cancel(String why) {
        cancelled = why;
    }

    @Override
    public void close() {
        closed = true;
    }
}
