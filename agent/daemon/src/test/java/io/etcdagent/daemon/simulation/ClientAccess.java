package io.etcdagent.daemon.simulation;

/** Whether the members accept client requests from a host. Peer connections are not affected. */
enum ClientAccess {
    GRANTED,
    /** The members reject the client certificate with a TLS alert. */
    TLS_REJECTED,
    /** Authentication is enabled, and logins fail. Calls that do not require a login still succeed. */
    WRONG_PASSWORD
}
