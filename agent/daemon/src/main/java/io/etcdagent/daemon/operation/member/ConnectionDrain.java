package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.HeldWrite;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.host.systemd.StoppingEtcd;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.systemd.ClientConnection;
import io.etcdagent.systemd.ClientConnection.Socket;
import java.net.InetSocketAddress;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Shortens one stop of etcd. etcd closes its client ports one after the other, and waits up to seven seconds for the
 * connections of each. A watch never ends, so it waits that long, and then cuts them. (Older releases, such as 3.4.23 and
 * 3.5.16, cut all calls at once.) This class has them closed as soon as their requests have been answered. It cannot look
 * into a connection, and so requires three things:
 *
 * <ol>
 *   <li>A write that was sent after the port had closed has been applied. The member's earlier writes are ahead of it in
 *       the log, however slow the disks are.
 *   <li>After that, all of etcd's threads have been asleep, so that none is computing a large response.
 *   <li>Meanwhile, no connection has carried more than the events of a watch would take.
 * </ol>
 *
 * <p>If one of them cannot be had, the stop takes as long as etcd wants. Nothing here can fail it. Not thread-safe.
 */
public final class ConnectionDrain implements AutoCloseable {

    /** The time for all of the preparation, by which the last check of the gates gets older. */
    private static final Duration PREPARE_TIMEOUT = Duration.ofMillis(500);

    /** A round trip on a slow network: for a request that was on its way, and for a transfer to show that it goes on. */
    private static final Duration QUIET_PERIOD = Duration.ofMillis(100);

    /** How long etcd may go on serving, for example during an ExecStop=. It is less than the timeout of the stop. */
    private static final Duration SIGNAL_TIMEOUT = Duration.ofSeconds(60);

    /** After this time, etcd has given up on its connections by itself, unless its election timeout is unusual. */
    private static final Duration TIMEOUT = Duration.ofSeconds(7);

    /** A stop that is quicker than this has not waited for a watch, so nobody asks why. */
    private static final Duration SLOW_STOP = Duration.ofSeconds(4);

    private static final Duration INITIAL_POLL_INTERVAL = Duration.ofMillis(5);
    private static final Duration MAX_POLL_INTERVAL = Duration.ofMillis(100);

    /** More than one, because the threads are not read at once, and work can move to one that has been read. */
    private static final int IDLE_SAMPLES = 3;

    /** What a connection may carry between two lists, including its queue. A transfer fills HTTP/2's window, of 64 KiB. */
    static final long MAX_QUIET_BYTES = 60 << 10;

    /**
     * The member that is drained.
     *
     * @param clientUrls returns where it listens for clients
     * @param write changes nothing, but passes through the log
     */
    public record Target(Supplier<List<URI>> clientUrls, Transaction write) {}

    private final LocalEtcd localEtcd;
    private final EtcdConnections connections;
    private final Target target;
    private final Time time;
    private final List<HeldWrite> heldWrites = new ArrayList<>();
    private @Nullable StoppingEtcd etcd;
    private @Nullable String obstacle;
    private int closedCount;
    private final Deadline slowAfter;

    /** The connections that were listed before the latest write. */
    private Set<Socket> answered = Set.of();

    public ConnectionDrain(LocalEtcd localEtcd, EtcdConnections connections, Target target, Time time) {
        this.localEtcd = localEtcd;
        this.connections = connections;
        this.target = target;
        this.time = time;
        this.slowAfter = time.after(SLOW_STOP);
    }

    /** Begins a write at each client port, because etcd accepts none later. Call this right before the stop. */
    public void prepare() {
        if (!localEtcd.latestView().isLocalMemberServing()) {
            obstacle = "the member does not serve, so nothing shows that its requests have ended";
            return;
        }
        try {
            etcd = localEtcd.unit().watchStop().orElse(null);
        } catch (UnitException e) {
            obstacle = e.getMessage();
        }
        Deadline deadline = time.after(PREPARE_TIMEOUT);
        for (URI url : etcd == null ? List.<URI>of() : target.clientUrls().get()) {
            try {
                heldWrites.add(connections.holdWrite(url, target.write(), deadline.remainingAtMost(PREPARE_TIMEOUT)));
            } catch (EtcdException e) {
                obstacle = e.getMessage();
            }
        }
    }

    /** Closes the connections of each port in turn. Returns when etcd has no more to wait for, or nothing can be done. */
    public void run() {
        try {
            if (etcd != null) {
                drainPorts(etcd);
            }
        } catch (UnitException | EtcdException e) {
            obstacle = e.getMessage();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            close();
        }
    }

    private void drainPorts(StoppingEtcd stopping) throws UnitException, EtcdException, InterruptedException {
        Deadline signalDeadline = time.after(SIGNAL_TIMEOUT);
        while (!heldWrites.isEmpty() && !hasCutCalls()) {
            List<ClientConnection> waiting = poller().poll(
                            signalDeadline,
                            stopping::listConnections,
                            listed -> hasCutCalls() || !listed.equals(Optional.of(List.of())))
                    .orElse(List.of());
            if (waiting.isEmpty()) {
                return;
            }
            if (!drainPort(stopping, waiting, time.after(TIMEOUT))) {
                obstacle = "etcd was still at work on their requests";
                return;
            }
        }
    }

    /** Returns whether etcd has ended a held write, and so waits for no other call either. */
    private boolean hasCutCalls() {
        return !heldWrites.stream().allMatch(HeldWrite::isOpen);
    }

    /** Returns false if the deadline has come first. */
    private boolean drainPort(StoppingEtcd stopping, List<ClientConnection> first, Deadline deadline)
            throws UnitException, EtcdException, InterruptedException {
        List<ClientConnection> before = first;
        while (!before.isEmpty() && !hasCutCalls()) {
            List<HeldWrite> own = findOwn(before);
            if (own.size() == before.size()) {
                release(own);
                return true;
            }
            time.signal().await(QUIET_PERIOD);
            if (!answered.containsAll(socketsOf(before))) {
                awaitWrite(own, deadline.remainingAtMost(TIMEOUT));
                answered = socketsOf(before);
            }
            if (!awaitIdle(stopping, deadline)) {
                return false;
            }
            List<ClientConnection> after = stopping.listConnections().orElse(List.of());
            if (!after.isEmpty() && isQuiet(before, after)) {
                stopping.closeConnections();
                closedCount += after.size();
                return true;
            }
            before = after;
        }
        return true;
    }

    private List<HeldWrite> findOwn(List<ClientConnection> listed) {
        Set<InetSocketAddress> clients =
                listed.stream().map(connection -> connection.socket().client()).collect(Collectors.toSet());
        return heldWrites.stream()
                .filter(write -> clients.contains(write.clientAddress()))
                .toList();
    }

    private void awaitWrite(List<HeldWrite> own, Duration timeout) throws EtcdException {
        if (own.isEmpty()) {
            // This port has no gRPC, or does not accept the agent. Another may still be open.
            localEtcd.connection().commit(target.write(), timeout);
        } else {
            own.get(0).complete(timeout);
            release(own);
        }
    }

    private void release(List<HeldWrite> writes) {
        writes.forEach(HeldWrite::close);
        heldWrites.removeAll(writes);
    }

    private boolean awaitIdle(StoppingEtcd stopping, Deadline deadline) throws InterruptedException {
        int samples = 0;
        while (samples < IDLE_SAMPLES && !deadline.isExpired()) {
            time.signal().await(INITIAL_POLL_INTERVAL);
            samples += stopping.isIdle() ? 1 : 0;
        }
        return samples == IDLE_SAMPLES;
    }

    /** Returns whether each connection was there before, and has carried little since. Performs no I/O. */
    static boolean isQuiet(List<ClientConnection> before, List<ClientConnection> after) {
        Map<Socket, Long> earlierBytes =
                before.stream().collect(Collectors.toMap(ClientConnection::socket, ClientConnection::bytes, Math::min));
        return after.stream().allMatch(connection -> {
            Long earlier = earlierBytes.get(connection.socket());
            return earlier != null && connection.bytes() - earlier + connection.queuedBytes() <= MAX_QUIET_BYTES;
        });
    }

    private static Set<Socket> socketsOf(List<ClientConnection> listed) {
        return listed.stream().map(ClientConnection::socket).collect(Collectors.toSet());
    }

    private Poller poller() {
        return Poller.of(time, MAX_POLL_INTERVAL).withBackoffFrom(INITIAL_POLL_INTERVAL);
    }

    /** Returns how many connections were closed. */
    public int closedCount() {
        return closedCount;
    }

    /** Returns why a stop that has just ended, and was slow, could not be shortened. */
    public Optional<String> explainDelay() {
        return Optional.ofNullable(obstacle).filter(cause -> slowAfter.isExpired());
    }

    /** Gives up the writes, which etcd would wait for. */
    @Override
    public void close() {
        release(List.copyOf(heldWrites));
    }
}
