package io.etcdagent.daemon.cluster;

/** Whether a process runs at a member's addresses. A member that is alive need not be healthy. */
public enum Liveness {
    /** It responded, if only with a TLS alert or a refused login, or its client or peer port is open. */
    ALIVE,
    /** Its host refuses connections on all its client and peer ports. */
    DEAD,
    /** There is no evidence either way: a timeout, no route, or a host name that does not resolve. */
    UNKNOWN
}
