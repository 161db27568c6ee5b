package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Predicate;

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

    /**
     * Returns whether etcd has failed, and systemd is about to restart it or is in an attempt that has not succeeded yet.
     *
     * <p>With Type=notify, the unit is activating until etcd is ready. With Type=simple, it is active as soon as a process
     * exists (systemd.service(5)), so a recent attempt counts until etcd answers, which it does only once it is ready.
     */
    public boolean isInRestartLoop() {
        return unitMatches(state -> state.isAutoRestarting() || (state.restarts() > 0 && isAttemptUnsuccessful(state)));
    }

    private boolean isAttemptUnsuccessful(UnitState state) {
        return switch (state.activeState()) {
            case ACTIVATING -> true;
            case ACTIVE -> state.isRecentlyAutoRestarted(observedAt) && !hasLocalEtcdAnswered();
            // systemd is ending an attempt that has failed, as by a timeout.
            case DEACTIVATING -> state.result() != ServiceResult.SUCCESS;
            default -> false;
        };
    }

    private boolean hasLocalEtcdAnswered() {
        return cluster.clusterMismatch().isPresent()
                || cluster.localId()
                        .flatMap(cluster::observation)
                        .filter(member -> member.status().isPresent() || member.rejectsAgent())
                        .isPresent();
    }

    /** Returns whether the unit has a process that is more than an attempt of a restart loop. */
    public boolean isEtcdRunning() {
        return unit.filter(state -> state.mainPid() != 0).isPresent() && !isInRestartLoop();
    }

    /** Returns whether the unit's state is known, and meets the condition. */
    public boolean unitMatches(Predicate<UnitState> condition) {
        return unit.filter(condition).isPresent();
    }

    /** Describes the state of the unit with its restarts, in a sentence without a final period. */
    public String describeUnit(String name) {
        return unit.map(state -> state.describe(name)
                        + state.describeRestarts(isInRestartLoop())
                                .map("; "::concat)
                                .orElse(""))
                .orElseGet(() -> "Cannot read the state of " + name + ": " + unitFailureMessage());
    }

    /** Returns why the unit's state could not be read. */
    public String unitFailureMessage() {
        return unitFailure.map(UnitException::getMessage).orElse("unknown error");
    }
}
