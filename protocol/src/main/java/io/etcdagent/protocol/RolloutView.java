package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A rollout. Each line of {@code GET /v1/rollouts/current/events} is one, in its state after a change.
 *
 * @param hook the step that is run on each node while its etcd is down
 * @param settleMillis how long the start gates must hold for each member
 * @param failureBudget how many members may fail without a pause
 * @param ifVersionOlderThan members of this version of etcd or a newer one are skipped
 * @param window its maintenance window, as the request gave it
 * @param pause who paused it and why, while it is paused
 * @param notes its maintenance window, if it has one, and members that joined the cluster or were removed since it
 *     started
 * @param gates for a plan only: every gate, as it is now
 * @param members in the order in which they are planned now
 * @param revision the revision of etcd's store at its newest change. A later state never has a smaller one, whichever
 *     agent reports it. 0 for a plan, which is not in etcd
 */
@Json
public record RolloutView(
        String id,
        RolloutKind kind,
        RolloutState state,
        String message,
        String reason,
        String requestedBy,
        String createdAt,
        @Nullable String endedAt,
        @Nullable String hook,
        long settleMillis,
        int failureBudget,
        @Nullable String ifVersionOlderThan,
        @Nullable String window,
        @Nullable RolloutPause pause,
        List<String> notes,
        List<GateView> gates,
        List<RolloutMemberView> members,
        long revision) {

    /**
     * Whether it is over or paused, and no member is still being brought back. Then the agents do nothing until
     * somebody changes it, and they end the streams of its events.
     */
    public boolean isIdle() {
        return state != RolloutState.RUNNING
                && membersInState(RolloutMemberState.RUNNING).isEmpty();
    }

    /** Its members in one state. */
    public List<RolloutMemberView> membersInState(RolloutMemberState memberState) {
        return members.stream().filter(member -> member.state() == memberState).toList();
    }

    /**
     * One member in a rollout.
     *
     * @param phase the phase in which its operation is, or in which it ended
     * @param message one line: what is happening, how it ended, or, in a plan, why it has this position
     * @param gates those that it is waiting for, or that refused it
     * @param log for a member that failed: the newest lines of etcd's log, oldest first
     * @param dbSize for a member that was defragmented
     */
    @Json
    public record RolloutMemberView(
            String id,
            String name,
            RolloutMemberState state,
            @Nullable Phase phase,
            String message,
            @Nullable String startedAt,
            @Nullable String endedAt,
            List<GateView> gates,
            List<String> log,
            @Nullable DbSizeChange dbSize) {}

    /** The state of one member in a rollout. */
    public enum RolloutMemberState implements WireEnum {
        /** Its turn has not come. */
        PENDING,

        /** Its agent is working on it. */
        RUNNING,

        /** Done and verified. */
        SUCCEEDED,

        /** Its operation failed or was refused. */
        FAILED,

        /** Left out by a rule that its message names: its etcd is new enough, or it was removed from the cluster. */
        SKIPPED
    }

    /**
     * Who paused a rollout, why and when.
     *
     * @param pausedBy who requested it, as the agent saw them, or the agent that met a failure
     * @param reason one line; empty if none was given
     * @param since by the clock of the agent that wrote it
     */
    @Json
    public record RolloutPause(String pausedBy, String reason, String since) {}
}
