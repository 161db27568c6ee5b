package io.etcdagent.daemon.operation.engine;

import static io.etcdagent.daemon.operation.engine.EngineFixture.checkpoint;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.state.MemberStates;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

class MemberStatesTest {

    private static final String STOPPED_INVOCATION = "1";

    /** An empty cell stands for a missing checkpoint, a missing record or an unreadable unit. */
    @ParameterizedTest
    @CsvSource({
        // kind, checkpoint's phase, checkpoint's state, record's phase, unit, member's state
        "RESTART,,,,ACTIVE,IDLE",
        "RESTART,CLEANUP,SUCCEEDED,,ACTIVE,IDLE",
        "RESTART,RECORD,RUNNING,RECORD,FAILED,PREPARING",
        "RESTART,STOP,RUNNING,,INACTIVE,RESTARTING",
        "RESTART,,,STOP,INACTIVE,RESTARTING",
        "RESTART,STOP,REFUSED,STOP,FAILED,PREPARING",
        "DEFRAGMENT,DEFRAGMENT,RUNNING,DEFRAGMENT,ACTIVE,DEFRAGMENTING",
        "DEFRAGMENT,DEFRAGMENT,RUNNING,,ACTIVE,PREPARING",
        "STOP,STOP,RUNNING,STOP,,STOPPING",
        "STOP,STOP,RUNNING,STOP,DEACTIVATING,STOPPING",
        "STOP,STOP,RUNNING,STOP,ACTIVE,STOP_FAILED",
        "STOP,STOP,RUNNING,STOP,INACTIVE,STOPPED",
        "STOP,STOPPED,RUNNING,,ACTIVE,STOPPED",
        "STOP,STOPPED,RUNNING,START,INACTIVE,STARTING",
        "STOP,,,STOP,ACTIVE,STARTING",
        "STOP,,,STOP,,STOPPED",
        "STOP,,,STOPPED,ACTIVE,STOPPED",
        "STOP_FOR_UPGRADE,STOPPED,RUNNING,,ACTIVE,STOPPED_FOR_COMMAND",
        "STOP_FOR_REBOOT,STOP,RUNNING,,INACTIVE,STOPPED_FOR_REBOOT",
        "STOP_FOR_REBUILD,STOPPED,RUNNING,,INACTIVE,STOPPED_FOR_REBUILD",
        "REBOOT_LOCK,STOPPED,RUNNING,STOPPED,ACTIVE,REBOOTING",
        "REBOOT_LOCK,,,STOPPED,INACTIVE,STARTING",
        "GUARD,STOPPED,RUNNING,,INACTIVE,GUARDED_RESTART",
        "GUARD,,,STOPPED,INACTIVE,GUARDED_RESTART",
        "RECOVER,STOP,RUNNING,STOP,INACTIVE,PREPARING_CHANGE",
        "RECOVER,REMOVE,RUNNING,REMOVE,INACTIVE,CHANGING_MEMBERS"
    })
    void derive_storedAndObservedState_namesState(
            OperationKind kind,
            @Nullable Phase phase,
            @Nullable OperationState state,
            @Nullable Phase recordPhase,
            @Nullable ActiveState unit,
            MemberState expected) {
        OperationCheckpoint latest = phase == null ? null : checkpoint(kind, phase, STOPPED_INVOCATION);
        if (latest != null && state != null && state != OperationState.RUNNING) {
            latest = latest.end(state, OperationOutcome.UNKNOWN);
        }
        Disruption record = recordPhase == null ? null : EngineFixture.disruption(kind, recordPhase);

        assertEquals(
                expected,
                MemberStates.derive(
                        latest,
                        record,
                        Optional.ofNullable(unit).map(active -> FakeUnit.state(active, STOPPED_INVOCATION)),
                        /* rebooted= */ false));
    }

    @ParameterizedTest
    @CsvSource({
        "STOP,STOPPED",
        "STOP_FOR_COMMAND,STARTING",
        "STOP_FOR_REBOOT,STARTING",
        "REBOOT_LOCK,STARTING",
        "STOP_FOR_REBUILD,STOPPED_FOR_REBUILD",
        "GUARD,GUARDED_RESTART"
    })
    void derive_afterBoot_endsOnlySomeStops(OperationKind kind, MemberState expected) {
        assertEquals(
                expected,
                MemberStates.derive(
                        checkpoint(kind, Phase.STOPPED, null), null, Optional.empty(), /* rebooted= */ true));
    }

    @ParameterizedTest
    @CsvSource({",HELD_DOWN", "INACTIVE,HELD_DOWN", "FAILED,HELD_DOWN", "ACTIVATING,STARTING", "ACTIVE,STARTING"})
    void derive_unsafeStart_holdsDownUntilEtcdRuns(@Nullable ActiveState unit, MemberState expected) {
        OperationCheckpoint held =
                checkpoint(OperationKind.RESTART, Phase.START, null).withHoldDownReason("unsafe");

        assertEquals(
                expected,
                MemberStates.derive(
                        held,
                        null,
                        Optional.ofNullable(unit).map(active -> FakeUnit.state(active, "2")),
                        /* rebooted= */ false));
    }

    /** Clients know only the traits of a kind. */
    @ParameterizedTest
    @EnumSource(OperationKind.class)
    void plannedBy_agreesWithTraits(OperationKind kind) {
        MemberState planned = MemberState.plannedBy(kind);

        assertEquals(
                List.of(kind.needsExplicitStart(), kind.endsWithBoot(), kind.isGuard(), kind.changesMembership()),
                List.of(planned.awaitsStart(), planned.endsWithBoot(), planned.isGuarded(), planned.isChange()));
    }

    @Test
    void derive_stopAfterFailedStart_ignoresRecordOfThatStart() {
        OperationCheckpoint stop = EngineFixture.newCheckpoint("op-2", EngineFixture.request(OperationKind.STOP))
                .withPhase(Phase.STOPPED);
        Disruption earlier = EngineFixture.disruption(OperationKind.RESTART, Phase.VERIFY);

        assertEquals(MemberState.STOPPED, MemberStates.derive(stop, earlier, Optional.empty(), /* rebooted= */ false));
    }

    @Test
    void derive_offlineDefragmentation_isStartedAgain() {
        OperationCheckpoint offline = checkpoint(OperationKind.DEFRAGMENT, Phase.STOP, STOPPED_INVOCATION)
                .withOfflineWork();

        assertEquals(
                MemberState.RESTARTING, MemberStates.derive(offline, null, Optional.empty(), /* rebooted= */ false));
        assertEquals(
                MemberState.RESTARTING,
                EngineFixture.disruption(offline.recordedKind(), offline.phase())
                        .state());
    }

    @ParameterizedTest
    @CsvSource({
        // kind, phase, verified, rebooted, current invocation, outcome
        "RESTART,RESCUE_TIMER,true,false,2,NO_EFFECT",
        "RESTART,RECORD,true,true,2,NO_EFFECT",
        "RESTART,STOP,true,false,1,NO_EFFECT",
        "RESTART,STOP,false,false,1,NO_EFFECT",
        "RESTART,STOP,true,false,2,RESTARTED",
        "RESTART,STOP,true,false,,UNKNOWN",
        "RESTART,STOPPED,true,true,2,RESTARTED",
        "STOP_FOR_REBOOT,STOPPED,true,true,2,COMPLETED",
        "STOP_FOR_REBOOT,STOPPED,false,true,2,FAILED_VERIFICATION",
        "STOP_FOR_UPGRADE,STOPPED,true,true,2,COMPLETED",
        "RESTART,VERIFY,true,false,,RESTARTED",
        "RESTART,VERIFY,false,false,2,FAILED_VERIFICATION",
        "GUARD,RECORD,true,false,1,NO_EFFECT",
        "GUARD,STOPPED,true,false,1,COMPLETED",
        "REBOOT_LOCK,START,true,true,2,COMPLETED",
        "DEFRAGMENT,DEFRAGMENT,true,false,1,UNKNOWN"
    })
    void outcome_interruptedOperation_followsCheckpointAndUnit(
            OperationKind kind,
            Phase phase,
            boolean verified,
            boolean rebooted,
            @Nullable String invocationId,
            OperationOutcome expected) {
        OperationCheckpoint running = checkpoint(kind, phase, STOPPED_INVOCATION);

        assertEquals(expected, running.outcomeAfterInterruption(verified, rebooted, Optional.ofNullable(invocationId)));
    }

    @Test
    void outcome_etcdOutlivedItsUnit_isNoRestart() {
        OperationCheckpoint running = checkpoint(OperationKind.RESTART, Phase.STOP, STOPPED_INVOCATION)
                .afterIneffectiveStop();

        assertEquals(OperationOutcome.UNKNOWN, running.outcomeAfterInterruption(true, false, Optional.of("2")));
    }
}
