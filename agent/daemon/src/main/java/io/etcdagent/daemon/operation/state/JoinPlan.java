package io.etcdagent.daemon.operation.state;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.probe.MemberCache.PersistedMembers;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The state that a restarted agent needs to finish or undo a join. It is checkpointed before the agent switches
 * clusters.
 *
 * @param target the cluster to join
 * @param origin the agent's previous cluster, or null if there was none
 * @param originMarks the high-water marks of that cluster, which an undo restores
 * @param replaced the member that this host replaces, if any
 * @param startOnUndo whether an undo starts etcd, because it was running as a cluster of its own
 * @param unblockOnUndo whether an undo removes the start inhibitor, because etcd had data and was allowed to start
 *     before the join
 */
@Json
public record JoinPlan(
        PersistedMembers target,
        @Nullable PersistedMembers origin,
        PersistedState originMarks,
        @Nullable ReplacedMember replaced,
        boolean startOnUndo,
        boolean unblockOnUndo) {

    /**
     * The member that a join replaces.
     *
     * @param id the member ID in hexadecimal
     * @param label the name and address, for messages
     * @param host the name of the member's host, as shown to operators
     * @param live true only in a checkpoint of 0.5.0, which accepted a serving voter. That member must not be removed
     */
    @Json
    public record ReplacedMember(String id, String label, String host, boolean live) {

        public MemberId memberId() {
            return MemberId.parse(id);
        }
    }

    /** Returns whether the target was rebuilt from a cluster in which this host had a learner. It then stays one. */
    public boolean wasLearnerBeforeRebuild() {
        if (origin == null || origin.clusterId().equals(target.clusterId())) {
            return false;
        }
        MemberList former = origin.toMemberList();
        return target.toMemberList().isRebuiltFrom(former.members())
                && former.members().stream()
                        .anyMatch(
                                member -> member.learner() && member.id().hex().equals(origin.localId()));
    }

    /** Returns the member to remove before the new one is added. */
    public Optional<ReplacedMember> deadMember() {
        return Optional.ofNullable(replaced).filter(member -> !member.live());
    }

    /** Returns the serving member that a join of 0.5.0 was to replace. The operator has to make it leave. */
    public Optional<ReplacedMember> keptMember() {
        return Optional.ofNullable(replaced).filter(ReplacedMember::live);
    }
}
