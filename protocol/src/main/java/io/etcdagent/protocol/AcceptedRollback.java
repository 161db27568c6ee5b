package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code POST /v1/rollback/accept}.
 *
 * @param revision the revision at which the members' data was compared
 * @param excluded the names of the voters that were not serving and were removed from the cluster
 * @param abortedRollout the ID of the rollout that was running or paused, if any
 * @param next the steps that replace the excluded members
 */
@Json
public record AcceptedRollback(
        String clusterId,
        long revision,
        List<String> excluded,
        @Nullable String abortedRollout,
        List<NextStep> next) {

    /** Returns a result with the next steps for its excluded members. */
    public static AcceptedRollback of(
            String clusterId, long revision, List<String> excluded, @Nullable String abortedRollout) {
        NextStep step = NextStep.findCause().withPurpose("To see how to add it again");
        return new AcceptedRollback(
                clusterId,
                revision,
                excluded,
                abortedRollout,
                excluded.stream().map(step::on).toList());
    }
}
