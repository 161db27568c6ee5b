package io.etcdagent.daemon.preflight;

import io.etcdagent.daemon.cluster.ClusterView;

/** Checks etcd's next start. Reads the unit and its files anew at each call, and changes nothing of etcd's. */
public interface Preflight {

    /**
     * Checks the next start now.
     *
     * @param cluster the latest view of the cluster; it may be stale or empty, because a start must not need a quorum
     */
    PreflightReport check(ClusterView cluster);
}
