package io.etcdagent.daemon.simulation;

/** How the members treat the clients on a host. Peer connections are not affected. */
enum ClientAccess {
    GRANTED,
    /** The members reject the client certificate with a TLS alert. */
    TLS_REJECTED,
    /** Authentication is enabled, and logins fail. Calls that do not require a login still succeed. */
    WRONG_PASSWORD
}
