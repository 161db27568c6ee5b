package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationRun;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Defines one kind of operation for the engine. {@code OperationKind} says what it does to etcd and the member list,
 * and {@code GateId} which of its gates can be overridden.
 *
 * @param node returns the node that a new operation would run on, or empty if it has not been identified yet
 * @param factory creates the operation without starting it; a {@code ResumableOperation} if it changes the member list
 */
public record OperationSpec(Supplier<Optional<LocalNode>> node, Function<OperationRun, Operation> factory) {}
