package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.view.ClusterView;

/** Checks etcd's next start. Each call rereads the unit and its files and modifies none of them. */
public interface Preflight {

    /**
     * Runs the check.
     *
     * @param cluster the latest view of the cluster; may be stale or empty, because a start must not require a quorum
     */
    PreflightReport check(ClusterView cluster);
}
