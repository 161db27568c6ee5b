package io.etcdagent.daemon.cluster.view;

/**
 * The whole result of a health check, for reports and advice. Operations get only its observation.
 *
 * @param findings based on the view in {@code observation}
 * @param hostDegraded whether the check has found a problem of this host, whose member may still serve
 */
public record HealthCheck(HealthObservation observation, Findings findings, boolean hostDegraded) {

    public HealthCheck(HealthObservation observation, Findings findings) {
        this(observation, findings, /* hostDegraded= */ false);
    }

    /** Returns a check that has nothing but its measurements. */
    public static HealthCheck of(HealthObservation observation) {
        return new HealthCheck(observation, Findings.of(observation.cluster()));
    }

    public ClusterView cluster() {
        return observation.cluster();
    }
}
