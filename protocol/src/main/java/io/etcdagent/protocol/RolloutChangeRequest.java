package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/rollouts/current/pause}, {@code resume} and {@code abort}.
 *
 * @param rollout the expected rollout ID. If set, the request is refused unless it matches the current rollout
 * @param reason a one-line reason that is shown to other operators
 * @param pausedSince the pause time that the client last read. If set, the request is refused if the rollout has been
 *     paused again since then
 */
@Json
public record RolloutChangeRequest(
        @Nullable String rollout,
        @Nullable String reason,
        @Nullable String pausedSince) {

    /** Creates a request that does not check the pause time. */
    public RolloutChangeRequest(@Nullable String rollout, @Nullable String reason) {
        this(rollout, reason, null);
    }
}
