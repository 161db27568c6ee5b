package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The state of a rollout. {@code GET /v1/rollouts/current/events} sends one after each change. See {@link
 * RolloutRequest} for the options.
 *
 *
 * @param pause the details of the pause, or null unless the rollout is paused
 * @param notes notes on the maintenance window and on membership changes since the start
 * @param gates for a dry run, the current result of every gate
 * @param members the members in their currently planned order
 * @param revision the etcd revision of the latest change, which is monotonic across agents. 0 for a dry run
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
     * Returns whether the rollout is finished or paused and no member is in progress. The agents take no action on an
     * idle rollout and end its event streams.
     */
    public boolean isIdle() {
        return state != RolloutState.RUNNING
                && membersInState(RolloutMemberState.RUNNING).isEmpty();
    }

    public List<RolloutMemberView> membersInState(RolloutMemberState memberState) {
        return members.stream().filter(member -> member.state() == memberState).toList();
    }

    /**
     * The progress of one member in a rollout.
     *
     * @param phase the current or final phase of the member's operation
     * @param message the current activity, the result or, in a dry run, the reason for the member's position
     * @param gates the gates that are being waited for or that refused the operation
     * @param log for a failed member, the last lines of etcd's log, oldest first
     * @param dbSize the result of a successful defragmentation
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
        /** Not started yet. */
        PENDING,

        /** The member's agent is running the operation. */
        RUNNING,

        /** Completed and verified. */
        SUCCEEDED,

        /** The operation failed or was refused. */
        FAILED,

        /** Skipped for the reason given in the message, such as a recent etcd version or removal from the cluster. */
        SKIPPED
    }

    /**
     * The details of a pause.
     *
     * @param pausedBy the caller, or the agent that detected a failure
     * @param reason a one- line reason, or empty if none was given
     * @param since the time of the pause, according to the agent that recorded it
     */
    @Json
    public record RolloutPause(String pausedBy, String reason, String since) {}
}
