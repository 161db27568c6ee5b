package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.etcd.coordination.RestartLock;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationRequest;
import java.util.List;

/**
 * Evaluates the gates of an operation that takes the restart lock. Every call observes the cluster again and blocks.
 */
public interface OperationGates {

    /** Evaluates all gates without taking the lock. */
    List<GateView> dryRun(OperationRequest request);

    /** Returns the gates that would refuse the request now. */
    default List<GateView> failedGates(OperationRequest request) {
        return Gate.failed(dryRun(request));
    }

    /**
     * Evaluates all gates for an operation that holds the lock.
     *
     * @param recordWritten whether the operation has written its disruption record, which must then still exist
     */
    List<GateView> evaluateUnderLock(OperationRun run, RestartLock.Claim claim, boolean recordWritten);
}
