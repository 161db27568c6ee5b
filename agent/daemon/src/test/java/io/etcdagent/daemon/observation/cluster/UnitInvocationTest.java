package io.etcdagent.daemon.observation.cluster;

import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.REBOOTED;
import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.RESTARTED;
import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.STOPPED;
import static io.etcdagent.protocol.OperationState.FAILED;
import static io.etcdagent.protocol.OperationState.REFUSED;
import static io.etcdagent.protocol.OperationState.RUNNING;
import static io.etcdagent.protocol.OperationState.SUCCEEDED;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.observation.cluster.UnitHistory.Invocation;
import io.etcdagent.daemon.observation.cluster.UnitHistory.LastOperation;
import io.etcdagent.protocol.HealthReport.ExternalChangeKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class UnitInvocationTest {

    private static final Invocation A_RUNNING = invocation("boot", "A", true);
    private static final Invocation A_STOPPED = invocation("boot", "A", false);
    private static final Invocation B_RUNNING = invocation("boot", "B", true);
    private static final Invocation B_STOPPED = invocation("boot", "B", false);
    private static final Invocation NEVER_RAN = invocation("boot", null, false);

    record Case(
            String description,
            Invocation before,
            Invocation after,
            Optional<LastOperation> operation,
            @Nullable ExternalChangeKind expected) {
        @Override
        public String toString() {
            return description;
        }
    }

    static Stream<Case> cases() {
        LastOperation atStop = restart(RUNNING, Phase.STOP);
        LastOperation restarted = restart(SUCCEEDED, Phase.CLEANUP);
        LastOperation stopped = operation(OperationKind.STOP, RUNNING, Phase.HOOK, "A");
        LastOperation failedStop = operation(OperationKind.STOP, FAILED, Phase.CLEANUP, "A");
        LastOperation starting = operation(OperationKind.START, RUNNING, Phase.START, null);
        LastOperation defragmenting = operation(OperationKind.DEFRAGMENT, RUNNING, Phase.DEFRAGMENT, null);
        LastOperation verifying = operation(OperationKind.DEFRAGMENT, RUNNING, Phase.VERIFY, null);
        LastOperation defragmented = operation(OperationKind.DEFRAGMENT, SUCCEEDED, Phase.CLEANUP, "A");
        return Stream.of(
                withoutOperation("no change", A_RUNNING, A_RUNNING, null),
                withoutOperation("still down", A_STOPPED, A_STOPPED, null),
                withoutOperation("never started", NEVER_RAN, NEVER_RAN, null),
                withoutOperation("manual stop", A_RUNNING, A_STOPPED, STOPPED),
                withoutOperation("manual restart", A_RUNNING, B_RUNNING, RESTARTED),
                withoutOperation("manual start", A_STOPPED, B_RUNNING, RESTARTED),
                withoutOperation("first manual start", NEVER_RAN, B_RUNNING, RESTARTED),
                withoutOperation("restart and stop between checks", A_RUNNING, B_STOPPED, STOPPED),
                withoutOperation("start and stop between checks", A_STOPPED, B_STOPPED, STOPPED),
                withoutOperation("reboot", A_RUNNING, invocation("boot 2", "B", true), REBOOTED),
                withoutOperation(
                        "reboot, etcd down afterwards", A_RUNNING, invocation("boot 2", null, false), REBOOTED),
                withoutOperation("reboot, etcd down before", A_STOPPED, invocation("boot 2", "B", true), REBOOTED),
                withoutOperation(
                        "reboot, etcd down before and afterwards", A_STOPPED, invocation("boot 2", null, false), null),
                withOperation("restart by the agent, observed after the stop", atStop, A_RUNNING, A_STOPPED, null),
                withOperation("restart by the agent, observed after the start", restarted, A_RUNNING, B_RUNNING, null),
                withOperation(
                        "restart by the agent, observed while down and after the start",
                        restarted,
                        A_STOPPED,
                        B_RUNNING,
                        null),
                withOperation("maintenance stop", stopped, A_RUNNING, A_STOPPED, null),
                withOperation("manual start during maintenance", stopped, A_STOPPED, B_RUNNING, RESTARTED),
                withOperation("manual start and stop during maintenance", stopped, B_RUNNING, B_STOPPED, STOPPED),
                withOperation("start after a failed maintenance stop", failedStop, A_STOPPED, B_RUNNING, null),
                withOperation(
                        "manual restart after a restart by the agent",
                        restarted,
                        B_RUNNING,
                        invocation("boot", "C", true),
                        RESTARTED),
                withOperation("manual stop after a restart by the agent", restarted, B_RUNNING, B_STOPPED, STOPPED),
                withOperation(
                        "reboot during the stop phase", atStop, A_RUNNING, invocation("boot 2", "B", true), REBOOTED),
                withOperation(
                        "reboot during the hook",
                        restart(RUNNING, Phase.HOOK),
                        A_RUNNING,
                        invocation("boot 2", "B", true),
                        null),
                withOperation("manual restart during defragmentation", defragmenting, A_RUNNING, B_RUNNING, RESTARTED),
                withOperation("exit while verifying a defragmentation", verifying, A_RUNNING, A_STOPPED, STOPPED),
                withOperation("manual restart after defragmentation", defragmented, A_RUNNING, B_RUNNING, RESTARTED),
                withOperation("third start attempt", atStop, B_STOPPED, invocation("boot", "C", true), null),
                withOperation("failed start attempt", atStop, B_RUNNING, B_STOPPED, null),
                withOperation("start by the agent after maintenance", starting, A_STOPPED, B_RUNNING, null),
                withOperation(
                        "manual stop before the stop phase",
                        restart(RUNNING, Phase.RESCUE_TIMER),
                        A_RUNNING,
                        A_STOPPED,
                        STOPPED),
                withOperation(
                        "manual restart after a refused restart",
                        restart(REFUSED, Phase.STOP),
                        A_RUNNING,
                        B_RUNNING,
                        RESTARTED),
                withOperation(
                        "manual restart after a restart that failed before the stop",
                        restart(FAILED, Phase.STOP),
                        A_RUNNING,
                        B_RUNNING,
                        RESTARTED),
                withOperation(
                        "restart by the agent whose verification timed out",
                        restart(FAILED, Phase.VERIFY),
                        A_RUNNING,
                        B_RUNNING,
                        null));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void detectExternalChange_ignoresChangesMadeByAgent(Case testCase) {
        assertEquals(
                Optional.ofNullable(testCase.expected()),
                testCase.before().detectExternalChange(testCase.after(), false, testCase.operation()));
    }

    @Test
    void detectExternalChange_startPending_ignoresOnlyStart() {
        assertEquals(Optional.empty(), A_STOPPED.detectExternalChange(B_RUNNING, true, Optional.empty()));
        assertEquals(Optional.of(STOPPED), A_STOPPED.detectExternalChange(B_STOPPED, true, Optional.empty()));
        assertEquals(
                Optional.of(REBOOTED),
                A_STOPPED.detectExternalChange(invocation("boot 2", "B", true), true, Optional.empty()));
    }

    private static Case withoutOperation(
            String description, Invocation before, Invocation after, @Nullable ExternalChangeKind expected) {
        return new Case(description, before, after, Optional.empty(), expected);
    }

    private static Case withOperation(
            String description,
            LastOperation operation,
            Invocation before,
            Invocation after,
            @Nullable ExternalChangeKind expected) {
        return new Case(description, before, after, Optional.of(operation), expected);
    }

    private static Invocation invocation(String bootId, @Nullable String invocationId, boolean running) {
        return new Invocation(bootId, invocationId, running);
    }

    /** Returns a restart of invocation A. */
    private static LastOperation restart(OperationState state, Phase phase) {
        return operation(OperationKind.RESTART, state, phase, "A");
    }

    private static LastOperation operation(
            OperationKind kind, OperationState state, Phase phase, @Nullable String stoppedInvocation) {
        return new LastOperation("op-1", kind, state, phase, Optional.ofNullable(stoppedInvocation));
    }
}
