package io.etcdagent.daemon.cluster.probe;

import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.net.Network;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.regex.Pattern;

/** Measures whether addresses lead to this host. Name resolution may hang, so every check has a timeout. */
public final class AddressProbe {

    private static final Duration TIMEOUT = Duration.ofSeconds(1);

    private final Network network;
    private final EtcdHttp http;
    private final ExecutorService executor;

    public AddressProbe(Network network, EtcdHttp http, ExecutorService executor) {
        this.network = network;
        this.http = http;
        this.executor = executor;
    }

    /** Returns whether this host has the address of one of the URLs, or false if that could not be checked in time. */
    boolean isLocal(List<URI> urls) throws InterruptedException {
        return isTrue(() -> urls.stream().anyMatch(network::isLocal));
    }

    /**
     * Returns whether the member runs elsewhere although its peer URL leads to this host. Debian resolves a host's own
     * name to a loopback address, and so does a clone of that host. The leader can tell them apart: it is connected to
     * the member, while the etcd at that address is down or has no leader. If the leader's connections cannot be read,
     * the address proves nothing, and the result is true.
     */
    boolean isConnectedElsewhere(MemberObservation member, List<MemberObservation> all) throws InterruptedException {
        Optional<URI> leader = all.stream()
                .filter(other -> other.isHealthy() && other.isLeader())
                .flatMap(other -> other.endpoint().stream())
                .findFirst();
        if (leader.isEmpty() || member.isReady()) {
            return false;
        }
        Member entry = member.member();
        return isTrue(() -> entry.peerUrls().stream().noneMatch(network::isSameForAllHosts))
                && !isTrue(() -> !hasActivePeer(leader.get(), entry.id()));
    }

    private boolean hasActivePeer(URI endpoint, MemberId peer) throws IOException {
        Pattern active = Pattern.compile("etcd_network_active_peers[{]\\S*Remote=\"" + peer.hex() + "\"[}] [1-9].*");
        return !http.readMetrics(endpoint, active, TIMEOUT).isEmpty();
    }

    private boolean isTrue(Callable<Boolean> check) throws InterruptedException {
        return ParallelCalls.run(executor, TIMEOUT, List.of("an address"), subject -> check)
                .containsValue(true);
    }
}
