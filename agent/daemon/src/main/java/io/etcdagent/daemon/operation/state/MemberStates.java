package io.etcdagent.daemon.operation.state;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.coordination.PhaseRules;
import io.etcdagent.daemon.host.systemd.UnitState;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Derives the state of the local member from all that its host knows. Performs no I/O. */
public final class MemberStates {

    private MemberStates() {}

    /**
     * Returns the state. What is observed takes precedence over what was stored.
     *
     * @param latest the checkpoint, whether or not its operation is finished
     * @param record the disruption record, if it was read and belongs to the local member
     * @param unit empty if it is unreadable
     * @param rebooted whether the host has booted since the checkpoint's operation began
     */
    public static MemberState derive(
            @Nullable OperationCheckpoint latest,
            @Nullable Disruption record,
            Optional<UnitState> unit,
            boolean rebooted) {
        if (latest == null || !latest.isRunning()) {
            return record == null ? MemberState.IDLE : ofRecordAlone(record, latest, unit);
        }
        OperationCheckpoint running = rebooted ? latest.afterBoot() : latest;
        MemberState stored = running.storedState();
        // The record shows a start even if the checkpoint could not be written. That of an earlier operation may show
        // the very start that this stop has ended.
        boolean startRecorded = record != null
                && record.operation().equals(running.operationId())
                && PhaseRules.hasReachedStart(record.kind(), record.phase());
        return switch (stored) {
            case IDLE, PREPARING, DEFRAGMENTING -> record == null ? MemberState.PREPARING : ofEffect(record);
            case HELD_DOWN -> unit.filter(state -> !state.isDown()).isPresent() ? MemberState.STARTING : stored;
            case STOPPING, STOP_FAILED -> startRecorded ? MemberState.STARTING : ofInterruptedStop(running, unit);
            case STOPPED, STOPPED_FOR_COMMAND, STOPPED_FOR_REBOOT, STOPPED_FOR_REBUILD, REBOOTING ->
                startRecorded ? MemberState.STARTING : stored;
            case RESTARTING, STARTING, GUARDED_RESTART, PREPARING_CHANGE, CHANGING_MEMBERS -> stored;
        };
    }

    /** Judges a record whose checkpoint was lost, replaced or completed. */
    private static MemberState ofRecordAlone(
            Disruption record, @Nullable OperationCheckpoint ended, Optional<UnitState> unit) {
        if (record.state() == MemberState.GUARDED_RESTART) {
            return MemberState.GUARDED_RESTART;
        }
        if (ended != null && ended.operationId().equals(record.operation())) {
            // The operation was undone, but could not remove its record.
            return MemberState.PREPARING;
        }
        // An active unit suggests a stop that never happened: the last gate check refused it, the record could not be
        // removed without a quorum, and a later operation overwrote the checkpoint.
        boolean neverStopped = record.state() == MemberState.STOPPING
                && unit.filter(UnitState::isActive).isPresent();
        return record.isKeepingMemberDown() && !neverStopped ? record.plannedState() : ofEffect(record);
    }

    /**
     * Judges by what the record's operation may have done to etcd. Nobody waits for a member that it has not touched,
     * because that one may have been unhealthy before, and the record would block its restart.
     */
    private static MemberState ofEffect(Disruption record) {
        return switch (record.state()) {
            case IDLE, PREPARING -> MemberState.PREPARING;
            case DEFRAGMENTING, RESTARTING, GUARDED_RESTART -> record.state();
            case PREPARING_CHANGE ->
                PhaseRules.mayHaveAffectedEtcd(record.kind(), record.phase())
                        ? MemberState.STARTING
                        : MemberState.PREPARING;
            case STARTING,
                    HELD_DOWN,
                    STOPPING,
                    STOP_FAILED,
                    STOPPED,
                    STOPPED_FOR_COMMAND,
                    STOPPED_FOR_REBOOT,
                    STOPPED_FOR_REBUILD,
                    REBOOTING,
                    CHANGING_MEMBERS -> MemberState.STARTING;
        };
    }

    private static MemberState ofInterruptedStop(OperationCheckpoint stop, Optional<UnitState> unit) {
        if (unit.isEmpty() || unit.get().activeState() == UnitState.ActiveState.DEACTIVATING) {
            return MemberState.STOPPING;
        }
        return !unit.get().isDown() && stop.isPreviousInvocation(unit.get())
                ? MemberState.STOP_FAILED
                : stop.plannedState();
    }
}
