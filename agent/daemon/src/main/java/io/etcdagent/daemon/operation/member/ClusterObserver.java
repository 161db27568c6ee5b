package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;

/** Observes the local unit and every member on demand. Each call blocks until all members respond or time out. */
@FunctionalInterface
public interface ClusterObserver {

    /** Returns an observation that started after this call. */
    HealthObservation observe();

    default ClusterView observeCluster() {
        return observe().cluster();
    }
}
