package io.etcdagent.daemon.cluster.view;

/** Whether a process is running at a member's addresses. A live member is not necessarily healthy. */
public enum Liveness {
    /** The member responded, even if only with a TLS alert or an authentication error, or one of its ports is open. */
    ALIVE,
    /** The host refuses connections on all of the member's client and peer ports. */
    DEAD,
    /** The probe was inconclusive because of a timeout, an unreachable host, or an unresolvable host name. */
    UNKNOWN
}
