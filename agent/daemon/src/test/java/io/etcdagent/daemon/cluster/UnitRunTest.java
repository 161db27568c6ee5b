package io.etcdagent.daemon.cluster;

import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.REBOOTED;
import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.RESTARTED;
import static io.etcdagent.protocol.HealthReport.ExternalChangeKind.STOPPED;
import static io.etcdagent.protocol.OperationState.FAILED;
import static io.etcdagent.protocol.OperationState.REFUSED;
import static io.etcdagent.protocol.OperationState.RUNNING;
import static io.etcdagent.protocol.OperationState.SUCCEEDED;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.UnitHistory.Invocation;
import io.etcdagent.daemon.cluster.UnitHistory.LastOperation;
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

class UnitRunTest {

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
                withoutOperation("nothing happened", A_RUNNING, A_RUNNING, null),
                withoutOperation("it is still down", A_STOPPED, A_STOPPED, null),
                withoutOperation("it never ran", NEVER_RAN, NEVER_RAN, null),
                withoutOperation("stopped by hand", A_RUNNING, A_STOPPED, STOPPED),
                withoutOperation("restarted by hand", A_RUNNING, B_RUNNING, RESTARTED),
                withoutOperation("started by hand", A_STOPPED, B_RUNNING, RESTARTED),
                withoutOperation("started by hand for the first time", NEVER_RAN, B_RUNNING, RESTARTED),
                withoutOperation("restarted and stopped between two looks", A_RUNNING, B_STOPPED, STOPPED),
                withoutOperation("started and stopped between two looks", A_STOPPED, B_STOPPED, STOPPED),
                withoutOperation("the machine was booted", A_RUNNING, invocation("boot 2", "B", true), REBOOTED),
                withoutOperation("booted, and etcd is down", A_RUNNING, invocation("boot 2", null, false), REBOOTED),
                withoutOperation("booted with etcd down before", A_STOPPED, invocation("boot 2", "B", true), REBOOTED),
                withoutOperation(
                        "booted with etcd down before and after", A_STOPPED, invocation("boot 2", null, false), null),
                withOperation("our stop, seen before the start", atStop, A_RUNNING, A_STOPPED, null),
                withOperation("our restart, seen after the start", restarted, A_RUNNING, B_RUNNING, null),
                withOperation("the start of our restart", restarted, A_STOPPED, B_RUNNING, null),
                withOperation("our stop for good", stopped, A_RUNNING, A_STOPPED, null),
                withOperation("started by hand after our stop for good", stopped, A_STOPPED, B_RUNNING, RESTARTED),
                withOperation(
                        "stopped by hand after it was started by hand meanwhile",
                        stopped,
                        B_RUNNING,
                        B_STOPPED,
                        STOPPED),
                withOperation("started again after our stop for good", failedStop, A_STOPPED, B_RUNNING, null),
                withOperation(
                        "restarted after our restart", restarted, B_RUNNING, invocation("boot", "C", true), RESTARTED),
                withOperation("stopped after our restart", restarted, B_RUNNING, B_STOPPED, STOPPED),
                withOperation(
                        "booted while we were at work", atStop, A_RUNNING, invocation("boot 2", "B", true), REBOOTED),
                withOperation(
                        "booted by the step of our restart",
                        restart(RUNNING, Phase.HOOK),
                        A_RUNNING,
                        invocation("boot 2", "B", true),
                        null),
                withOperation(
                        "restarted by hand while it is defragmented", defragmenting, A_RUNNING, B_RUNNING, RESTARTED),
                withOperation("ended while our defragmentation waits for it", verifying, A_RUNNING, A_STOPPED, STOPPED),
                withOperation(
                        "restarted by hand after our defragmentation, unseen",
                        defragmented,
                        A_RUNNING,
                        B_RUNNING,
                        RESTARTED),
                withOperation("the third attempt to start it", atStop, B_STOPPED, invocation("boot", "C", true), null),
                withOperation("an attempt to start it that failed", atStop, B_RUNNING, B_STOPPED, null),
                withOperation("our start after our stop", starting, A_STOPPED, B_RUNNING, null),
                withOperation(
                        "stopped by hand while our restart waits",
                        restart(RUNNING, Phase.ARM_TIMER),
                        A_RUNNING,
                        A_STOPPED,
                        STOPPED),
                withOperation(
                        "restarted by hand after ours was refused",
                        restart(REFUSED, Phase.STOP),
                        A_RUNNING,
                        B_RUNNING,
                        RESTARTED),
                withOperation(
                        "restarted by hand after ours was taken back",
                        restart(FAILED, Phase.STOP),
                        A_RUNNING,
                        B_RUNNING,
                        RESTARTED),
                withOperation(
                        "our restart that came back late", restart(FAILED, Phase.VERIFY), A_RUNNING, B_RUNNING, null));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void externalChange_reportsOnlyChangesNotMadeByAgent(Case testCase) {
        assertEquals(
                Optional.ofNullable(testCase.expected()),
                testCase.before().externalChange(testCase.after(), false, testCase.operation()));
    }

    @Test
    void externalChange_startPending_excusesOnlyTheStart() {
        assertEquals(Optional.empty(), A_STOPPED.externalChange(B_RUNNING, true, Optional.empty()));
        assertEquals(Optional.of(STOPPED), A_STOPPED.externalChange(B_STOPPED, true, Optional.empty()));
        assertEquals(
                Optional.of(REBOOTED),
                A_STOPPED.externalChange(invocation("boot 2", "B", true), true, Optional.empty()));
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

    /** A restart of the run A. */
    private static LastOperation restart(OperationState stateDirectory, Phase phase) {
        return operation(OperationKind.RESTART, stateDirectory, phase, "A");
    }

    private static LastOperation operation(
            OperationKind kind, OperationState stateDirectory, Phase phase, @Nullable String stoppedInvocation) {
        return new LastOperation("op-1", kind, stateDirectory, phase, Optional.ofNullable(stoppedInvocation));
    }
}
