package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;

/**
 * The agent's last operation according to its checkpoint, used to recognize the agent's own stops and starts.
 *
 * @param phase the last phase that was checkpointed
 */
public record LastOperation(String operationId, OperationKind kind, OperationState state, Phase phase) {

    /** Returns whether this is a maintenance stop that has stopped etcd and is keeping it down. */
    public boolean isKeepingMemberDown() {
        return state == OperationState.RUNNING && kind == OperationKind.STOP && phase == Phase.STOPPED;
    }
}
