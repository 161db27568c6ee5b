package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The response to {@code GET /v1/rollouts}: the last ten rollouts, latest first. */
@Json
public record RolloutsView(List<RolloutView> rollouts) {}
