package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.coordination.PhaseRules;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.Optional;

/**
 * The agent's last operation according to its checkpoint, used to recognize the agent's own stops and starts.
 *
 * @param phase the last phase that was checkpointed
 * @param stoppedInvocation the etcd invocation that the operation was going to stop, if any
 */
public record LastOperation(
        String operationId, OperationKind kind, OperationState state, Phase phase, Optional<String> stoppedInvocation) {

    /** Returns whether this is a maintenance stop that has stopped etcd and is keeping it down. */
    public boolean isKeepingMemberDown() {
        return state == OperationState.RUNNING && kind == OperationKind.STOP && phase == Phase.STOPPED;
    }

    /**
     * Returns whether the operation stopped the given invocation. If the operation was refused, was canceled or
     * failed at the final check, the checkpoint already shows the stop phase although etcd kept running.
     */
    public boolean hasStopped(Optional<String> invocationId) {
        boolean stopSkipped =
                phase == Phase.STOP && state != OperationState.RUNNING && state != OperationState.SUCCEEDED;
        return PhaseRules.mayHaveStoppedEtcd(kind, phase)
                && !stopSkipped
                && invocationId.isPresent()
                && invocationId.equals(stoppedInvocation);
    }
}
