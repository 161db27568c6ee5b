package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LockView.DisruptionView;
import org.jspecify.annotations.Nullable;

/**
 * The answer to {@code GET /v1/node}: an overview for operators.
 *
 * @param operation the operation that is running on this node
 * @param disruption the member that is down on purpose, anywhere in the cluster, as it was read last
 * @param rollout the rollout that is running or paused
 * @param coordinationWarning what an earlier operation left over on this node, or why the rollout could not be read; absent if
 *     all is well
 */
@Json
public record NodeView(
        NodeHealth node,
        ClusterHealth cluster,
        @Nullable OperationView operation,
        @Nullable DisruptionView disruption,
        @Nullable RolloutView rollout,
        @Nullable String coordinationWarning) {}
