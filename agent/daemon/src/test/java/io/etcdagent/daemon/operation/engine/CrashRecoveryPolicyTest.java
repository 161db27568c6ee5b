package io.etcdagent.daemon.operation.engine;

import static io.etcdagent.daemon.operation.engine.EngineFixture.checkpoint;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.engine.CrashRecoveryPolicy.Action;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class CrashRecoveryPolicyTest {

    private static final String STOPPED_INVOCATION = "1";

    /** An empty cell stands for a missing checkpoint, a missing record or an unreadable unit. */
    @ParameterizedTest
    @CsvSource({
        // kind, checkpoint's phase, checkpoint's state, record's phase, unit, action
        "RESTART,,,,ACTIVE,NONE",
        "RESTART,CLEANUP,SUCCEEDED,,ACTIVE,NONE",
        "RESTART,RECORD,RUNNING,RECORD,FAILED,FINISH",
        "RESTART,STOP,RUNNING,,INACTIVE,VERIFY",
        "RESTART,,,STOP,INACTIVE,VERIFY",
        "RESTART,STOP,REFUSED,STOP,FAILED,FINISH",
        "DEFRAGMENT,DEFRAGMENT,RUNNING,DEFRAGMENT,ACTIVE,VERIFY",
        "STOP,STOP,RUNNING,STOP,,AWAIT_STOP",
        "STOP,STOP,RUNNING,STOP,DEACTIVATING,AWAIT_STOP",
        "STOP,STOP,RUNNING,STOP,ACTIVE,REVERT_STOP",
        "STOP,STOP,RUNNING,STOP,INACTIVE,KEEP_STOPPED",
        "STOP,STOPPED,RUNNING,,ACTIVE,KEEP_STOPPED",
        "STOP,STOPPED,RUNNING,START,INACTIVE,VERIFY",
        "STOP,,,STOP,ACTIVE,VERIFY",
        "STOP,,,STOP,,KEEP_STOPPED",
        "STOP,,,STOPPED,ACTIVE,KEEP_STOPPED",
        "REBOOT_LOCK,STOPPED,RUNNING,STOPPED,ACTIVE,KEEP_STOPPED",
        "GUARD,STOPPED,RUNNING,,INACTIVE,AWAIT_GUARDED_JOB",
        "GUARD,,,STOPPED,INACTIVE,AWAIT_GUARDED_JOB"
    })
    void decide_storedAndObservedState_selectsAction(
            OperationKind kind,
            @Nullable Phase phase,
            @Nullable OperationState state,
            @Nullable Phase recordPhase,
            @Nullable ActiveState unit,
            Action expected) {
        OperationCheckpoint latest = phase == null ? null : checkpoint(kind, phase, STOPPED_INVOCATION);
        if (latest != null && state != null && state != OperationState.RUNNING) {
            latest = latest.end(state, OperationOutcome.UNKNOWN);
        }
        Disruption record = recordPhase == null ? null : EngineFixture.disruption(kind, recordPhase);

        assertEquals(
                expected,
                CrashRecoveryPolicy.decide(
                        latest,
                        record,
                        Optional.ofNullable(unit).map(active -> FakeUnit.state(active, STOPPED_INVOCATION))));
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

        assertEquals(
                expected, CrashRecoveryPolicy.outcome(running, verified, rebooted, Optional.ofNullable(invocationId)));
    }

    @Test
    void outcome_etcdOutlivedItsUnit_isNoRestart() {
        OperationCheckpoint running = checkpoint(OperationKind.RESTART, Phase.STOP, STOPPED_INVOCATION)
                .afterIneffectiveStop();

        assertEquals(OperationOutcome.UNKNOWN, CrashRecoveryPolicy.outcome(running, true, false, Optional.of("2")));
    }
}
