package io.etcdagent.daemon.operation;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.MemberId;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Which member is removed, and which one takes its place. Kept in the journal, so that the agent can continue a
 * recovery after a restart.
 *
 * @param removedId the member to remove, in hexadecimal; null if it was removed already
 * @param addedId the new member, in hexadecimal; null until it was added
 * @param staysLearner whether the dead member was a learner, so that the new one is not promoted
 */
@Json
public record ReplacementPlan(
        @Nullable String removedId, @Nullable String addedId, boolean staysLearner) {

    public ReplacementPlan withAdded(@Nullable String id) {
        return new ReplacementPlan(removedId, id, staysLearner);
    }

    public Optional<MemberId> removed() {
        return Optional.ofNullable(removedId).map(MemberId::parse);
    }

    public Optional<MemberId> added() {
        return Optional.ofNullable(addedId).map(MemberId::parse);
    }
}
