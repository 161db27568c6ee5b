package io.etcdagent.daemon.operation.state;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The members that a recovery removes and adds. Stored in the checkpoint, so that a restarted agent can resume the
 * recovery.
 *
 * @param removedId the hexadecimal ID of the member to remove, or null if it had already been removed
 * @param addedId the hexadecimal ID of the new member, or null until it is added
 * @param staysLearner whether the dead member was a learner, in which case the new member is not promoted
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

    public boolean removes(MemberId id) {
        return id.hex().equals(removedId);
    }

    public Optional<MemberId> added() {
        return Optional.ofNullable(addedId).map(MemberId::parse);
    }
}
