package io.etcdagent.daemon.observation.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LastOperationTest {

    @ParameterizedTest
    @CsvSource({
        "RESTART, RUNNING, STOP, A, true",
        "RESTART, SUCCEEDED, CLEANUP, A, true",
        "RESTART, FAILED, VERIFY, A, true",
        "STOP, RUNNING, HOOK, A, true",
        "RESTART, SUCCEEDED, CLEANUP, B, false",
        "RESTART, RUNNING, RESCUE_TIMER, A, false",
        "RESTART, REFUSED, STOP, A, false",
        "RESTART, FAILED, STOP, A, false",
        "DEFRAGMENT, SUCCEEDED, CLEANUP, A, false"
    })
    void hasStopped_checkpointOfInvocationA_requiresThatStop(
            OperationKind kind, OperationState state, Phase phase, String invocationId, boolean expected) {
        LastOperation operation = new LastOperation("op-1", kind, state, phase, Optional.of("A"));

        assertEquals(expected, operation.hasStopped(Optional.of(invocationId)));
    }
}
