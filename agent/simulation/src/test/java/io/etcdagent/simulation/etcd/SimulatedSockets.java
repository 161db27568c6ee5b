package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.net.EtcdHttp.ProbeException;
import io.etcdagent.daemon.etcd.net.EtcdHttp.Stage;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.net.PeerListener;
import io.etcdagent.daemon.etcd.net.TcpStatistics;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.simulation.kernel.Scheduler;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;

/** The HTTP requests and the peer port of an agent on a simulated host. */
public final class SimulatedSockets extends Network {

    /** The members dial a learner at this interval. */
    private static final Duration DIAL_INTERVAL = Duration.ofMillis(100);

    private static final String METRICS = """
            etcd_disk_wal_fsync_duration_seconds_count 0
            etcd_disk_wal_fsync_duration_seconds_sum 0
            etcd_disk_backend_commit_duration_seconds_count 0
            etcd_disk_backend_commit_duration_seconds_sum 0
            etcd_server_leader_changes_seen_total 1
            """;

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final String host;
    private final Set<String> addresses = new HashSet<>();

    public SimulatedSockets(Scheduler scheduler, SimulatedEtcd etcd, String host) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        this.host = host;
        addresses.add(host);
    }

    /** Takes away the address at which the other hosts reach this one, as NAT does. */
    public void hideAddress() {
        addresses.remove(host);
    }

    /** Makes a name seem to belong to this host, as an entry for a loopback address in /etc/hosts does. */
    public void addAlias(String name) {
        addresses.add(name);
    }

    @Override
    public boolean isLocal(URI url) {
        return addresses.contains(url.getHost());
    }

    @Override
    public EtcdHttp newHttpClient(ClientTls tls, LongSupplier nanoClock) {
        return new EtcdHttp(tls, nanoClock) {
            @Override
            public List<String> readMetrics(URI endpoint, Pattern sample, Duration timeout) throws IOException {
                EtcdNode node = connect(endpoint, timeout);
                String page = METRICS + "etcd_network_snapshot_send_inflights_total " + node.snapshotsInFlight()
                        + "\netcd_server_quota_backend_bytes " + node.settings().quotaBytes()
                        + etcd.network().peerMetrics(node);
                return page.lines().filter(sample.asMatchPredicate()).toList();
            }

            @Override
            public ProbeResponse request(URI endpoint, String path, String body, Duration timeout) {
                return new ProbeResponse(Duration.ZERO, path.startsWith("/v3") ? "HTTP/1.0 200" : "HTTP/1.0 404");
            }

            @Override
            public ProbeResponse probe(URI endpoint, String path, int padding, Duration timeout) throws ProbeException {
                connect(endpoint, timeout);
                return new ProbeResponse(Duration.ZERO, "HTTP/1.0 200 OK");
            }
        };
    }

    /** A simulated link loses all packets or none, and a simulated etcd can connect wherever its host can. */
    @Override
    public TcpStatistics tcp() {
        return new TcpStatistics() {
            @Override
            public Optional<Boolean> hasListener(int port) {
                return Optional.empty();
            }

            @Override
            public Segments segments() {
                return Segments.NONE;
            }

            @Override
            public int countUnanswered(URI url, int connections) {
                if (etcd.isConnected(host, url.getHost())) {
                    return 0;
                }
                scheduler.sleep(FIRST_ANSWER, "connect to", url);
                return connections;
            }

            @Override
            public long countEstablished(URI url) {
                return etcd.isConnected(host, url.getHost()) ? 4 : 0;
            }
        };
    }

    private EtcdNode connect(URI url, Duration timeout) throws ProbeException {
        scheduler.currentTask();
        if (!etcd.isConnected(host, url.getHost())) {
            scheduler.sleep(timeout, "connect to", url);
            throw new ProbeException(Stage.CONNECT, "timed out after " + timeout.toMillis() + " ms", null);
        }
        return etcd.network()
                .findClientListener(url)
                .or(() -> etcd.network().findPeerListener(url))
                .orElseThrow(() -> new ProbeException(Stage.REFUSED, "Connection refused", null));
    }

    @Override
    public boolean isSameForAllHosts(URI url) {
        return true;
    }

    @Override
    public void checkBind(URI listenUrl, boolean checkPort) throws IOException {
        if (checkPort && etcd.network().findPeerListener(listenUrl).isPresent()) {
            throw new IOException("Cannot listen on " + listenUrl + ": Address already in use");
        }
    }

    @Override
    public PeerPort listen(List<URI> listenUrls, Optional<PeerListener.Identity> identity, List<Member> peers)
            throws IOException {
        URI url = listenUrls.get(0);
        checkBind(url, true);
        Set<MemberId> senders = new TreeSet<>();
        return new PeerPort() {
            @Override
            public Set<MemberId> poll() {
                scheduler.sleep(DIAL_INTERVAL, "accept on", url);
                senders.addAll(etcd.dialers(url));
                return new TreeSet<>(senders);
            }

            @Override
            public Optional<String> lastError() {
                return Optional.empty();
            }

            @Override
            public void close() {
                // The simulated port was never bound, so there is nothing to release.
            }
        };
    }
}
