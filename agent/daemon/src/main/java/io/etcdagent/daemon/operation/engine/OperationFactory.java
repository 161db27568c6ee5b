package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Creates operations from their checkpoints, without starting them.
 *
 * @param listeners creates a listener for each operation except dry runs; listeners must not block
 */
record OperationFactory(
        OperationServices services,
        Function<OperationKind, OperationSpec> specs,
        Function<OperationKind, Consumer<OperationEvent>> listeners,
        Heartbeat heartbeat,
        Time time) {

    /** Returns the node that a new operation would run on, or empty if it has not been identified yet. */
    Optional<LocalNode> findNode(OperationKind kind) {
        return specs.apply(kind).node().get();
    }

    OperationEvents newEvents(OperationCheckpoint checkpoint, LocalNode node) {
        return new OperationEvents(checkpoint, node.memberName(), heartbeat, time);
    }

    void addListener(OperationEvents events) {
        events.subscribe(listeners.apply(events.view().kind()));
    }

    Operation create(
            OperationCheckpoint checkpoint,
            OperationRequest request,
            Duration gateTimeout,
            LocalNode node,
            OperationEvents events) {
        OperationRun run = new OperationRun(
                checkpoint,
                request,
                gateTimeout,
                node,
                events,
                services.localEtcd().unit(),
                services.coordination(),
                time);
        return specs.apply(checkpoint.kind()).factory().apply(run);
    }
}
