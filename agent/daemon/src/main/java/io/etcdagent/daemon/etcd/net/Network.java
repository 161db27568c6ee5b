package io.etcdagent.daemon.etcd.net;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;

/** Creates the non-gRPC sockets used to communicate with etcd. Simulation tests override all methods. */
public class Network {

    private static final int SELF_CONNECT_TIMEOUT_MILLIS = 500;

    /** A bound peer port that records which members connect to it. Not thread-safe. */
    public interface PeerPort extends AutoCloseable {

        /** Handles at most one connection per address, and returns the members that have sent a request so far. */
        Set<MemberId> poll();

        /** Returns the most recent connection error, such as a rejected certificate. */
        Optional<String> lastError();

        @Override
        void close();
    }

    /**
     * Creates an HTTP client.
     *
     * @param tls the TLS configuration for {@code https} endpoints
     */
    public EtcdHttp newHttpClient(ClientTls tls, LongSupplier nanoClock) {
        return new EtcdHttp(tls, nanoClock);
    }

    public TcpStatistics tcp() {
        return new TcpStatistics();
    }

    /**
     * Verifies that a listen URL can be bound.
     *
     * @param checkPort false to check only the address, because the running etcd may hold the port
     */
    public void checkBind(URI listenUrl, boolean checkPort) throws IOException {
        PeerListener.bind(listenUrl, checkPort ? UrlHost.port(listenUrl) : 0).close();
    }

    /**
     * Returns whether the address of a URL belongs to this host, by connecting a socket at that address to itself. A
     * bind alone succeeds for any address if {@code ip_nonlocal_bind} is set, as is usual with keepalived.
     */
    public boolean isLocal(URI url) {
        try (Socket socket = new Socket(Proxy.NO_PROXY)) {
            InetAddress address = InetAddress.getByName(UrlHost.of(url));
            if (address.isAnyLocalAddress()) {
                return true;
            }
            socket.bind(new InetSocketAddress(address, 0));
            socket.connect(socket.getLocalSocketAddress(), SELF_CONNECT_TIMEOUT_MILLIS);
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns whether the host name of a URL resolves. */
    public boolean resolves(URI url) {
        try {
            return InetAddress.getAllByName(UrlHost.of(url)).length > 0;
        } catch (UnknownHostException e) {
            return false;
        }
    }

    /**
     * Returns whether a connection to the URL from this host ends where one from another host would. It does not behind
     * NAT, or if the host's name resolves to a loopback address here, as it does on Debian.
     */
    public boolean isSameForAllHosts(URI url) {
        try {
            InetAddress address = InetAddress.getByName(UrlHost.of(url));
            return isLocal(url)
                    && (!address.isLoopbackAddress() || address.getHostAddress().equals(UrlHost.of(url)));
        } catch (UnknownHostException e) {
            return false;
        }
    }

    /**
     * Binds the addresses of the given listen URLs.
     *
     * @param identity required if a URL uses TLS
     * @param peers the members that are expected to connect
     */
    public PeerPort listen(List<URI> listenUrls, Optional<PeerListener.Identity> identity, List<Member> peers)
            throws IOException {
        return PeerListener.open(listenUrls, identity, peers);
    }
}
