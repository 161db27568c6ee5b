package io.etcdagent.simulation.etcd;

/** Whether the members accept client requests from a host. Peer connections are not affected. */
public enum ClientAccess {
    GRANTED,
    /** The members reject the client certificate with a TLS alert. */
    TLS_REJECTED,
    /** Authentication is enabled, and logins fail. Calls that do not require a login still succeed. */
    WRONG_PASSWORD
}
