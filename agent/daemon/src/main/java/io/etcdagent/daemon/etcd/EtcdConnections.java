package io.etcdagent.daemon.etcd;

import java.net.URI;
import java.time.Duration;

/** The connections to members, one for each endpoint. They share one event loop and the same certificates. */
public interface EtcdConnections extends AutoCloseable {

    /**
     * The connection to an endpoint; its first call opens it. If this agent cannot connect there, every call fails: a
     * member may advertise a Unix socket, or https where no certificate authority is configured.
     */
    EtcdConnection get(URI endpoint);

    /** Whether something accepts TCP connections at a client or peer URL. Implementations without sockets cannot say. */
    default PortState probePort(URI url, Duration timeout) {
        return PortState.UNKNOWN;
    }

    /**
     * Checks that the endpoint accepts a new connection. An established one outlives its certificates, a firewall rule
     * and the member's file descriptors. Implementations without sockets have nothing to check.
     */
    default void checkNewConnection(URI endpoint, Duration timeout) throws EtcdException {}

    @Override
    void close();
}
