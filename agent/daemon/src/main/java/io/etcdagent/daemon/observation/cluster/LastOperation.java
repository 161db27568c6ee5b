package io.etcdagent.daemon.observation.cluster;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.coordination.PhaseRules;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.HealthReport.ExternalChange;
import io.etcdagent.protocol.HealthReport.ExternalChangeKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The agent's last operation according to its checkpoint, used to recognize the agent's own stops and starts.
 *
 * @param phase the last phase that was checkpointed
 * @param stoppedInvocation the etcd invocation that the operation was going to stop, if any
 */
public record LastOperation(
        String operationId,
        OperationKind kind,
        OperationState state,
        Phase phase,
        Optional<String> stoppedInvocation) {

    /** Returns whether this is a maintenance stop that has stopped etcd and is keeping it down. */
    public boolean isKeepingMemberDown() {
        return state == OperationState.RUNNING && kind == OperationKind.STOP && phase == Phase.HOOK;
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

