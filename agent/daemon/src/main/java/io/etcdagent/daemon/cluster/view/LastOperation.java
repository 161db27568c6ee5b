package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.Optional;

/**
 * The agent's last operation according to its checkpoint, used to recognize the agent's own stops and starts.
 *
 * @param planned the state that the operation brings about
 * @param phase the last phase that was checkpointed
 * @param stoppedInvocationId the invocation of etcd that it has stopped
 */
public record LastOperation(
        MemberState planned, OperationState state, Phase phase, Optional<String> stoppedInvocationId) {

    /** Returns whether this is a restart that has yet to start etcd again. */
    public boolean isBetweenStopAndStart() {
        return state == OperationState.RUNNING && planned == MemberState.RESTARTING && phase == Phase.STOP;
    }

    /** Returns whether this is a stop for maintenance, and the unit shows no start or failure since. */
    public boolean explains(Optional<UnitState> unit) {
        return state == OperationState.RUNNING
                && planned.awaitsStart()
                && !planned.isGuarded()
                && phase == Phase.STOPPED
                && unit.map(now -> now.activeState() == UnitState.ActiveState.INACTIVE
                                || (now.isDown() && now.invocationId().equals(stoppedInvocationId)))
                        .orElse(true);
    }
}
