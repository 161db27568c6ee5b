package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LockView.DisruptionView;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/node}.
 *
 * @param operation the operation running on this node, if any
 * @param disruption the disruption record as last read from etcd, if any
 * @param rollout the running or paused rollout, if any
 * @param coordinationWarning pending work from a previous operation on this node, or an error reading the rollout
 * @param next the suggested next steps, as in the health report
 */
@Json
public record NodeView(
        NodeHealth node,
        ClusterHealth cluster,
        @Nullable OperationView operation,
        @Nullable DisruptionView disruption,
        @Nullable RolloutView rollout,
        @Nullable String coordinationWarning,
        List<NextStep> next) {}
