package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import java.time.Instant;
import java.util.Optional;

/**
 * The result of one check of the cluster and the local unit.
 *
 * @param unit the unit's state, or empty if it could not be read
 * @param unitFailure the error from reading the unit's state
 * @param observedAt the wall-clock time at which the check finished, for display only
 */
public record HealthObservation(
        ClusterView cluster, Optional<UnitState> unit, Optional<UnitException> unitFailure, Instant observedAt) {

    /** Returns an empty observation that reports the given reason. */
    public static HealthObservation unknown(Instant observedAt, long observedAtNanos, String reason) {
        return new HealthObservation(
                ClusterView.builder()
                        .alarmsFailure(Optional.of(reason))
                        .observedAtNanos(observedAtNanos)
                        .build(),
                Optional.empty(),
                Optional.of(new UnitException(reason)),
                observedAt);
    }

    public HealthObservation withCluster(ClusterView view) {
        return new HealthObservation(view, unit, unitFailure, observedAt);
    }

    /** Returns why the unit's state could not be read. */
    public String unitFailureMessage() {
        return unitFailure.map(UnitException::getMessage).orElse("unknown error");
    }
}
