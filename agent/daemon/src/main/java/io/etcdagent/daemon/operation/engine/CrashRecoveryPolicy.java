package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.PhaseRules;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The decisions of {@link CrashRecovery}. Performs no I/O. */
final class CrashRecoveryPolicy {

    /** The next step of a crash recovery pass, which has already started etcd if the checkpoint called for that. */
    enum Action {
        NONE,
        /** Another program stops etcd, so never start it. Finish once the unit has no job, and the member is healthy or down. */
        AWAIT_GUARDED_JOB,
        /** Wait until the unit shows whether an interrupted stop has taken effect. */
        AWAIT_STOP,
        /** A stop for maintenance never took effect: cancel its systemd job, and go on as for {@link #VERIFY}. */
        REVERT_STOP,
        /** Leave the member down until an operator starts it. A reboot's record is kept until the host has rebooted. */
        KEEP_STOPPED,
        /** Finish once the member passes the start gates. */
        VERIFY,
        /** Remove the record and complete the checkpoint now, because the member was never affected. */
        FINISH
    }

    private CrashRecoveryPolicy() {}

    /**
     * Selects the action. The observed state takes precedence over the checkpoint.
     *
     * @param latest the checkpoint, whether or not its operation is finished
     * @param record the disruption record, if it belongs to the local member
     * @param unit the state of the unit, or empty if it is unreadable
     */
    static Action decide(@Nullable OperationCheckpoint latest, @Nullable Disruption record, Optional<UnitState> unit) {
        OperationCheckpoint running = latest != null && latest.isRunning() ? latest : null;
        boolean mayHaveStopped = running != null && running.mayHaveStoppedEtcd();
        if (isGuardedStop(running, record)) {
            return Action.AWAIT_GUARDED_JOB;
        }
        // The record shows the start phase even if the checkpoint could not be written.
        boolean startRecorded = record != null && PhaseRules.hasReachedStart(record.kind(), record.phase());
        if (running != null && running.needsExplicitStart() && !startRecorded) {
            return running.phase() == Phase.STOP ? decideInterruptedStop(running, unit) : Action.KEEP_STOPPED;
        }
        if (record == null) {
            if (running == null) {
                return Action.NONE;
            }
            return mayHaveStopped ? Action.VERIFY : Action.FINISH;
        }
        // If the operation has finished but its record remains, the undo failed to remove the record.
        boolean undone =
                running == null && latest != null && latest.operationId().equals(record.operation());
        if (record.isKeepingMemberDown() && running == null && !undone) {
            // An active unit suggests that the record is left over from a stop that never happened: the final gate
            // check refused it, the record could not be removed without a quorum, and a later operation overwrote the
            // checkpoint of that stop.
            boolean neverStopped = record.phase() == Phase.STOP
                    && unit.filter(UnitState::isActive).isPresent();
            return neverStopped ? Action.VERIFY : Action.KEEP_STOPPED;
        }
        // Do not wait for an unaffected member. It may have been unhealthy before, and the record would block its
        // restart.
        boolean affected = mayHaveStopped || (!undone && PhaseRules.mayHaveAffectedEtcd(record.kind(), record.phase()));
        return affected ? Action.VERIFY : Action.FINISH;
    }

    /**
     * Decides what an interrupted operation has done, once nothing remains to be done for it.
     *
     * @param verified false if the member has different peers or older data than before
     * @param rebooted whether the host has rebooted since the operation began
     * @param invocationId the current invocation of etcd, or empty if it is unknown
     */
    static OperationOutcome outcome(
            OperationCheckpoint running, boolean verified, boolean rebooted, Optional<String> invocationId) {
        if (!PhaseRules.mayHaveAffectedEtcd(running.kind(), running.phase())) {
            return OperationOutcome.NO_EFFECT;
        }
        // A phase is written before it starts, so only the unit shows whether the stop has happened.
        boolean stopping = running.kind() == OperationKind.RESTART
                && running.phase() == Phase.STOP
                && running.previousInvocationId() != null
                && invocationId.isPresent();
        if (stopping && invocationId.equals(Optional.ofNullable(running.previousInvocationId()))) {
            return OperationOutcome.NO_EFFECT;
        }
        if (!verified) {
            return OperationOutcome.FAILED_VERIFICATION;
        }
        // These were not cut short: a guarded stop leaves the start of etcd to systemd, and a reboot to the next boot.
        if (running.kind() == OperationKind.GUARD || (running.kind().endsWithBoot() && rebooted)) {
            return OperationOutcome.COMPLETED;
        }
        return stopping || running.hasStoppedForRestart() ? OperationOutcome.RESTARTED : OperationOutcome.UNKNOWN;
    }

    /**
     * Returns whether the checkpoint or the record shows a guarded stop, in which the agent lets another program's systemd job
     * stop etcd. Either is sufficient, because the checkpoint can be lost and the record can be removed by force.
     */
    private static boolean isGuardedStop(@Nullable OperationCheckpoint running, @Nullable Disruption disruption) {
        if (running != null && running.mayHaveStoppedEtcd()) {
            return running.kind() == OperationKind.GUARD;
        }
        return disruption != null && disruption.kind() == OperationKind.GUARD && disruption.isKeepingMemberDown();
    }

    private static Action decideInterruptedStop(OperationCheckpoint stop, Optional<UnitState> unit) {
        if (unit.isEmpty() || unit.get().activeState() == UnitState.ActiveState.DEACTIVATING) {
            return Action.AWAIT_STOP;
        }
        return !unit.get().isDown() && stop.isPreviousInvocation(unit.get()) ? Action.REVERT_STOP : Action.KEEP_STOPPED;
    }
}
