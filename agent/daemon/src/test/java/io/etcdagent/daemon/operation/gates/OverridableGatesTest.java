package io.etcdagent.daemon.operation.gates;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.etcdagent.daemon.recover.JoinGates;
import io.etcdagent.daemon.recover.RecoverGates;
import io.etcdagent.daemon.recover.RemovalGates;
import io.etcdagent.daemon.restore.RebuildGates;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** Tests that the gates which {@link GateId} offers to override are those that the gate tables treat as soft. */
class OverridableGatesTest {

    static Stream<Arguments> tables() {
        return Stream.of(
                arguments(OperationKind.RESTART, StopGates.GATES),
                arguments(OperationKind.STOP, StopGates.GATES),
                arguments(OperationKind.DEFRAGMENT, StopGates.GATES),
                arguments(OperationKind.RECOVER, RecoverGates.GATES),
                arguments(OperationKind.JOIN, JoinGates.GATES),
                arguments(OperationKind.REBUILD, RebuildGates.GATES),
                arguments(OperationKind.LEAVE, RemovalGates.LEAVE),
                arguments(OperationKind.REMOVE, RemovalGates.REMOVE));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("tables")
    void overridableNames_anyTable_matchesItsSoftGates(OperationKind kind, List<Gate<?>> gates) {
        for (Gate<?> gate : gates) {
            assertEquals(
                    !gate.hard(),
                    GateId.overridableNames(kind).contains(gate.id().wireName()),
                    gate.id().wireName());
        }
    }
}
