package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code POST /v1/rollback/accept}.
 *
 * @param revision the revision at which the members' data was compared
 * @param excluded the names of the members that did not respond, whose data is not accepted
 * @param abortedRollout the ID of the rollout that was running or paused, if any
 */
@Json
public record AcceptedRollback(
        String clusterId,
        long revision,
        List<String> excluded,
        @Nullable String abortedRollout) {}
