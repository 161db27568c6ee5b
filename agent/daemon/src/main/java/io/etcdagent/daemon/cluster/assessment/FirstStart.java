package io.etcdagent.daemon.cluster.assessment;

/** Whether this host's member has yet to serve for the first time. If so, its files provably hold no write. */
public enum FirstStart {
    /** The member or its files have a history, or were not examined. */
    NO,
    /** A quorum lists the member as an initial one that has never joined. */
    CONFIRMED,
    /**
     * This host has no trace of a cluster, and no member responds. A host that was reinstalled during an outage looks
     * the same, so only the operator can decide to start etcd.
     */
    PRESUMED
}
