package io.etcdagent.daemon.operation.engine;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.state.MemberStates;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Compares {@link MemberStates} with the conditions that it replaces, on every combination of inputs. */
@Tag("long")
class FormerConditionsTest {

    private static final Set<Phase> START_REACHED = EnumSet.range(Phase.START, Phase.CLEANUP);
    private static final Set<Phase> COMMITTED = EnumSet.range(Phase.REMOVE, Phase.CLEANUP);
    private static final Set<Phase> STOP_REACHED = EnumSet.range(Phase.STOP, Phase.CLEANUP);
    private static final Set<Phase> WORK_REACHED = EnumSet.range(Phase.COMPACT, Phase.CLEANUP);
    private static final Set<OperationKind> ENDED_BY_BOOT = EnumSet.of(
            OperationKind.STOP_FOR_COMMAND,
            OperationKind.STOP_FOR_UPGRADE,
            OperationKind.STOP_FOR_REBOOT,
            OperationKind.REBOOT_LOCK);

    @Test
    void derive_allInputs_agrees() {
        List<@Nullable OperationCheckpoint> checkpoints = new ArrayList<>();
        List<@Nullable Disruption> records = new ArrayList<>();
        checkpoints.add(null);
        records.add(null);
        for (OperationKind kind : OperationKind.values()) {
            for (Phase phase : Phase.values()) {
                OperationCheckpoint own = EngineFixture.checkpoint(kind, phase, "1");
                OperationCheckpoint other = EngineFixture.newCheckpoint("op-2", EngineFixture.request(kind))
                        .withPhase(phase);
                checkpoints.addAll(List.of(
                        own,
                        own.end(OperationState.FAILED, OperationOutcome.UNKNOWN),
                        other.end(OperationState.FAILED, OperationOutcome.UNKNOWN)));
                if (phase == Phase.START && !kind.leavesEtcdRunning()) {
                    checkpoints.add(own.withHoldDownReason("unsafe"));
                }
                records.add(EngineFixture.disruption(kind, phase));
            }
        }
        List<Optional<UnitState>> units = new ArrayList<>(List.of(Optional.empty()));
        for (ActiveState state : ActiveState.values()) {
            units.addAll(List.of(Optional.of(FakeUnit.state(state, "1")), Optional.of(FakeUnit.state(state, "2"))));
        }
        Set<String> differences = new TreeSet<>();
        long count = 0;
        for (OperationCheckpoint checkpoint : checkpoints) {
            for (Disruption record : records) {
                for (Optional<UnitState> unit : units) {
                    for (boolean rebooted : List.of(false, true)) {
                        count++;
                        String former = former(checkpoint, record, unit, rebooted);
                        String present = present(checkpoint, record, unit, rebooted);
                        if (!former.equals(present)) {
                            differences.add(explain(checkpoint, record)
                                    .orElse(checkpoint + " " + record + " " + unit + " " + former + " " + present));
                        }
                    }
                }
            }
        }
        System.out.println(count + " inputs: " + differences.stream().limit(12).toList());
        assertEquals(
                Set.of("a guard never goes past STOPPED", "this kind writes no record", "this kind stores no phase"),
                differences.stream().limit(8).collect(Collectors.toSet()));
    }

    private static Optional<String> explain(@Nullable OperationCheckpoint checkpoint, @Nullable Disruption record) {
        if (checkpoint != null
                && checkpoint.isRunning()
                && checkpoint.kind() == OperationKind.GUARD
                && COMMITTED.contains(checkpoint.phase())) {
            return Optional.of("a guard never goes past STOPPED");
        }
        if (checkpoint != null && checkpoint.isRunning() && checkpoint.kind() == OperationKind.RELEASE) {
            return Optional.of("this kind stores no phase");
        }
        return record != null
                        && Set.of(OperationKind.CLEAR_ALARM, OperationKind.CHECK_JOIN, OperationKind.RELEASE)
                                .contains(record.kind())
                ? Optional.of("this kind writes no record")
                : Optional.empty();
    }

    private static String present(
            @Nullable OperationCheckpoint latest,
            @Nullable Disruption record,
            Optional<UnitState> unit,
            boolean rebooted) {
        MemberState first = MemberStates.derive(latest, null, unit, rebooted);
        if (first == MemberState.HELD_DOWN || first.isChange()) {
            return first.name();
        }
        String start = first == MemberState.RESTARTING || first == MemberState.STARTING ? "start, " : "";
        return start
                + switch (MemberStates.derive(latest, record, unit, rebooted)) {
                    case IDLE -> "none";
                    case PREPARING -> "finish";
                    case DEFRAGMENTING -> "await defragmentation";
                    case RESTARTING, STARTING -> "verify";
                    case STOPPING -> "await stop";
                    case STOP_FAILED -> "revert stop";
                    case STOPPED, STOPPED_FOR_COMMAND, STOPPED_FOR_REBOOT, STOPPED_FOR_REBUILD, REBOOTING ->
                        "keep stopped";
                    case GUARDED_RESTART -> "await job";
                    case HELD_DOWN, PREPARING_CHANGE, CHANGING_MEMBERS -> "impossible";
                };
    }

    private static String former(
            @Nullable OperationCheckpoint latest,
            @Nullable Disruption record,
            Optional<UnitState> unit,
            boolean rebooted) {
        OperationCheckpoint running = latest != null && latest.isRunning() ? latest : null;
        if (running == null) {
            return decide(null, latest, record, unit);
        }
        if (running.kind().changesMembership()) {
            return COMMITTED.contains(running.phase()) ? "CHANGING_MEMBERS" : "PREPARING_CHANGE";
        }
        if (rebooted && ENDED_BY_BOOT.contains(running.kind()) && mayHaveStopped(running)) {
            running = running.withPhase(Phase.START);
        }
        boolean starts = mayHaveStopped(running) && !needsStart(running.kind(), running.phase());
        if (starts
                && running.holdDownReason() != null
                && unit.map(UnitState::isDown).orElse(true)) {
            return "HELD_DOWN";
        }
        return (starts ? "start, " : "") + decide(running, running, record, unit);
    }

    private static String decide(
            @Nullable OperationCheckpoint running,
            @Nullable OperationCheckpoint latest,
            @Nullable Disruption record,
            Optional<UnitState> unit) {
        boolean stopped = running != null && mayHaveStopped(running);
        if ((running != null && stopped)
                ? running.kind() == OperationKind.GUARD
                : (record != null && record.kind() == OperationKind.GUARD && keepsDown(record))) {
            return "await job";
        }
        boolean startRecorded = record != null
                && !record.kind().leavesEtcdRunning()
                && record.kind() != OperationKind.LEAVE
                && START_REACHED.contains(record.phase());
        if (running != null && needsStart(running.kind(), running.phase()) && !startRecorded) {
            if (running.phase() != Phase.STOP) {
                return "keep stopped";
            }
            if (unit.isEmpty() || unit.get().activeState() == ActiveState.DEACTIVATING) {
                return "await stop";
            }
            return !unit.get().isDown() && running.isPreviousInvocation(unit.get()) ? "revert stop" : "keep stopped";
        }
        if (record == null) {
            return running == null ? "none" : stopped ? "verify" : "finish";
        }
        boolean undone =
                running == null && latest != null && latest.operationId().equals(record.operation());
        if (keepsDown(record) && running == null && !undone) {
            return record.phase() == Phase.STOP
                            && unit.filter(UnitState::isActive).isPresent()
                    ? "verify"
                    : "keep stopped";
        }
        if (stopped
                || (!undone
                        && (record.kind().leavesEtcdRunning() ? WORK_REACHED : STOP_REACHED)
                                .contains(record.phase()))) {
            return !stopped && record.kind() == OperationKind.DEFRAGMENT ? "await defragmentation" : "verify";
        }
        return "finish";
    }

    private static boolean mayHaveStopped(OperationCheckpoint running) {
        return !running.kind().leavesEtcdRunning() && STOP_REACHED.contains(running.phase());
    }

    private static boolean needsStart(OperationKind kind, Phase phase) {
        return kind.needsExplicitStart() && (phase == Phase.STOP || phase == Phase.STOPPED);
    }

    private static boolean keepsDown(Disruption record) {
        return record.kind() != OperationKind.REBOOT_LOCK && needsStart(record.kind(), record.phase());
    }
}
