package io.etcdagent.daemon.etcd.client;

import io.etcdagent.daemon.etcd.net.PortState;
import java.net.URI;
import java.time.Duration;

/** A cache of connections, one per endpoint. All share an event loop and a TLS configuration. */
public interface EtcdConnections extends AutoCloseable {

    /**
     * Returns the connection to an endpoint, which opens on first use. If the endpoint is unsupported, such as a Unix
     * socket or https without a configured CA, every call on the connection fails.
     */
    EtcdConnection get(URI endpoint);

    /** Probes the TCP port of a client or peer URL. Implementations without sockets return {@code UNKNOWN}. */
    default PortState probePort(URI url, Duration timeout) {
        return PortState.UNKNOWN;
    }

    /**
     * Verifies that the endpoint accepts a new connection. Testing an established connection is not enough, because it
     * keeps working after a certificate expires, the firewall rules change or the member runs out of file descriptors.
     * The default implementation does nothing.
     *
     * @param padding the number of bytes by which to enlarge the request
     */
    default void checkNewConnection(URI endpoint, int padding, Duration timeout) throws EtcdException {}

    /**
     * Begins a write at a client URL of the local member. The default implementation fails.
     *
     * @param timeout the time for the member to accept the call
     */
    default HeldWrite holdWrite(URI localUrl, Transaction write, Duration timeout) throws EtcdException {
        throw new EtcdException(EtcdException.Kind.REFUSED, "these connections cannot hold a write");
    }

    @Override
    void close();
}
