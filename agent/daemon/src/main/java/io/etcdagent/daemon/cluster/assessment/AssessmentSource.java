package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.view.HealthObservation;

/**
 * Assesses this host for the running operation. The result is no advice: {@code start}, {@code recover} and {@code join}
 * decide on it whether etcd may start with its data, and whether the operator must consent to giving that data up.
 */
public interface AssessmentSource {

    /** Blocks while it reads etcd's log, and possibly the whole WAL. */
    Assessment assess(HealthObservation observation);
}
