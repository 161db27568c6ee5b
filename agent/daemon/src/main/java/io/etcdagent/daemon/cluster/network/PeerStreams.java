package io.etcdagent.daemon.cluster.network;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.TcpStatistics;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Tells whether an etcd that has just started has reached its peers by itself. That it serves does not show this: the
 * peers' connections are enough until one of them has the same problem, such as a proxy in its environment.
 */
public interface PeerStreams {

    /** Returns the serving voters that etcd cannot connect to. Blocks for some seconds, unless it has reached all. */
    List<MemberId> findUnreached(ClusterView view) throws InterruptedException;

    /**
     * The implementation that looks at etcd's sockets, which show a success at once, and then at its metrics. Only
     * those can show a failure, because the sockets are not visible in a container's network or behind a working proxy.
     *
     * @param inactivePeers reads from etcd's metrics which peers it cannot reach
     */
    record Measured(TcpStatistics tcp, Supplier<List<MemberId>> inactivePeers, Time time) implements PeerStreams {

        /** How long to wait for the streams. etcd first reports on its probes after 5 s (probing_status.go). */
        private static final Duration TIMEOUT = Duration.ofSeconds(7);

        private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

        /** How many streams etcd opens to each peer. A single connection could be a probe of this agent. */
        private static final int STREAMS = 2;

        @Override
        public List<MemberId> findUnreached(ClusterView view) throws InterruptedException {
            List<MemberId> unseen = Poller.of(time, POLL_INTERVAL)
                    .poll(time.after(TIMEOUT), () -> findWithoutStreams(view), List::isEmpty);
            return unseen.isEmpty()
                    ? unseen
                    : inactivePeers.get().stream().filter(unseen::contains).toList();
        }

        private List<MemberId> findWithoutStreams(ClusterView view) {
            return view.servingVoters().stream()
                    .filter(peer -> !view.localId().equals(Optional.of(peer.id())))
                    .filter(peer -> peer.peerUrls().stream()
                                    .mapToLong(tcp::countEstablished)
                                    .sum()
                            < STREAMS)
                    .map(Member::id)
                    .toList();
        }
    }
}
