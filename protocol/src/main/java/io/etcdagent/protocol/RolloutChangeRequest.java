package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/rollouts/current/pause}, {@code resume} and {@code abort}.
 *
 * @param rollout the expected rollout ID. If set, the request is refused if another rollout is current
 * @param reason a one-line reason that is shown to other operators
 * @param pausedSince when the rollout was paused, as last seen by the client. If set, the request is refused if the rollout has been paused
 *     again
 */
@Json
public record RolloutChangeRequest(
        @Nullable String rollout,
        @Nullable String reason,
        @Nullable String pausedSince) {

    /** Creates a request that applies to any pause. */
    public RolloutChangeRequest(@Nullable String rollout, @Nullable String reason) {
        this(rollout, reason, null);
    }
}
