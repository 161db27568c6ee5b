package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.HealthReport.ExternalChange;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * The result of one check of the cluster and of the local unit.
 *
 * @param unit the unit's state; empty if it could not be read
 * @param unitFailure why the unit's state could not be read
 * @param observedAt when the check ended, by the wall clock, for people to read
 * @param externalChange the newest change of the unit that this agent did not make, for as long as it is worth showing
 */
public record HealthObservation(
        ClusterView cluster,
        Optional<UnitState> unit,
        Optional<UnitException> unitFailure,
        Instant observedAt,
        Optional<ExternalChange> externalChange) {

    /** An observation without a foreign change. */
    public HealthObservation(
            ClusterView cluster, Optional<UnitState> unit, Optional<UnitException> unitFailure, Instant observedAt) {
        this(cluster, unit, unitFailure, observedAt, Optional.empty());
    }

    /** An observation that contains nothing, with the reason for that. */
    static HealthObservation unknown(Instant observedAt, long observedAtNanos, String reason) {
        return new HealthObservation(
                new ClusterView(
                        Optional.empty(),
                        Duration.ZERO,
                        Optional.empty(),
                        List.of(),
                        List.of(),
                        Optional.of(reason),
                        observedAtNanos),
                Optional.empty(),
                Optional.of(new UnitException(reason)),
                observedAt);
    }

    /** Returns why the unit's state could not be read. */
    public String unitFailureMessage() {
        return unitFailure.map(UnitException::getMessage).orElse("unknown error");
    }
}
