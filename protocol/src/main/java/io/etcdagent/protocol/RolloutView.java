package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The state of a rollout. {@code GET /v1/rollouts/current/events} sends the new state after each change. See {@link
 * RolloutRequest} for the options.
 *
 * @param pause the details of the pause, or null unless the rollout is paused
 * @param notes notes on the members that are left out, and on membership changes since the start
 * @param gates for a dry run, the current result of every gate
 * @param members the members in their currently planned order
 * @param revision the etcd revision of the latest change, which is monotonic across agents. 0 for a dry run
 * @param notice the structured form of the message
 * @param pendingAfterHooks the IDs of the members whose turn has begun, and for which the caller's {@code --after} has not completed. Null
 *     if the caller has no such line
 * @param earlier what earlier rollouts had left when this one began, if anything. See {@link UnfinishedRun#findAll}
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false, enableWither = false)
public record RolloutView(
        String id,
        RolloutKind kind,
        RolloutState state,
        String message,
        String reason,
        String requestedBy,
        String createdAt,
        @Nullable String endedAt,

        boolean ifRequired,
        long settleMillis,

        @Nullable List<String> overrides,
        @Nullable RolloutPause pause,
        List<String> notes,
        List<GateView> gates,
        List<RolloutMemberView> members,
        long revision,
        @Nullable Notice notice,
        @Nullable String subject,
        @Nullable List<String> pendingAfterHooks,
        @Nullable List<UnfinishedRun> earlier) {

    /** Uses the text of the notice as the message, so that the two never differ. */
    public RolloutView {
        message = notice == null ? message : notice.text();
    }

    /**
     * Returns whether the rollout is finished or paused and no member is in progress. The agents take no action on an
     * idle rollout and end its event streams.
     */
    public boolean isIdle() {
        return state != RolloutState.RUNNING
                && membersInState(RolloutMemberState.RUNNING).isEmpty();
    }

    /** Returns whether the rollout is running or paused, which prevents starting another one. */
    public boolean isActive() {
        return state == RolloutState.RUNNING || state == RolloutState.PAUSED;
    }

    public boolean awaitsAfter(RolloutMemberView member) {
        return pendingAfterHooks != null && pendingAfterHooks.contains(member.id());
    }

    /** Returns what selects the member in {@code --members}: its name, unless that is ambiguous or needs quoting. */
    public String selectorOf(RolloutMemberView member) {
        return selectorOf(
                member.name(),
                member.id(),
                members.stream().map(RolloutMemberView::name).toList());
    }

    /** Like {@link #selectorOf(RolloutMemberView)}, for one of the members that have these names. */
    public static String selectorOf(String name, String id, List<String> names) {
        boolean usable =
                !name.isEmpty() && NextStep.sanitizeName(name).equals(name) && Collections.frequency(names, name) == 1;
        return usable ? name : id;
    }

    /**
     * Returns its kind and its progress, such as {@code rolling restart, 1 of 3 members done}. If it depends on a client,
     * also says whose that is, and why it runs.
     */
    public String describeProgress() {
        long done = members.stream().filter(member -> member.state().isDone()).count();
        String name = kind.displayName().toLowerCase(Locale.ROOT);
        String progress = name + ", " + done + " of " + members.size() + " members done";
        return kind.needsClient()
                ? progress + ", by " + requestedBy + (reason.isEmpty() ? "" : ": " + reason)
                : progress;
    }

    public List<RolloutMemberView> membersInState(RolloutMemberState memberState) {
        return members.stream().filter(member -> member.state() == memberState).toList();
    }

    /**
     * The progress of one member in a rollout.
     *
     * @param phase the current or final phase of the member's operation
     * @param message the current activity, the result or, in a dry run, the reason for the member's position
     * @param gates the failed gates that are delaying the operation or caused it to be refused
     * @param dbSize the result of a successful defragmentation
     * @param notice the structured form of the message, once an agent has reported on the member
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
            @Nullable DbSizeChange dbSize,
            @Nullable Notice notice) {

        public static RolloutMemberView pending(String id, String name, String message) {
            return new RolloutMemberView(
                    id, name, RolloutMemberState.PENDING, null, message, null, null, List.of(), null, null);
        }

        /** Returns a copy in a new state, with the times of its turn, and without the details of an earlier step. */
        public RolloutMemberView withState(RolloutMemberState newState, String newMessage, String now) {
            boolean started = newState != RolloutMemberState.PENDING && newState != RolloutMemberState.SKIPPED;
            boolean finished = newState != RolloutMemberState.PENDING && newState != RolloutMemberState.RUNNING;
            return new RolloutMemberView(
                    id,
                    name,
                    newState,
                    /* phase= */ null,
                    newMessage,
                    started ? Objects.requireNonNullElse(startedAt, now) : null,
                    finished ? now : null,
                    List.of(),
                    /* dbSize= */ null,
                    /* notice= */ null);
        }
    }

    /** The state of one member in a rollout. */
    public enum RolloutMemberState implements WireEnum {
        /** Not started yet. */
        PENDING,

        /** It is the member's turn. */
        RUNNING,

        /** Completed and verified. */
        SUCCEEDED,

        /** The operation failed or was refused. */
        FAILED,

        /** Skipped for the reason given in the message, such as removal from the cluster. */
        SKIPPED;

        /** Returns whether the member's operation succeeded or was skipped. */
        public boolean isDone() {
            return this == SUCCEEDED || this == SKIPPED;
        }
    }

    /**
     * The details of a pause.
     *
     * @param pausedBy the caller, or null if the rollout was paused automatically
     * @param reason a one-line reason, or empty if none was given
     * @param since the time of the pause, according to the agent that recorded it
     */
    @Json
    public record RolloutPause(@Nullable String pausedBy, String reason, String since) {}

    /** Returns a builder for a running rollout without members. */
    public static RolloutViewBuilder builder(String id, RolloutKind kind, String requestedBy, String createdAt) {
        return RolloutViewBuilder.builder()
                .id(id)
                .kind(kind)
                .requestedBy(requestedBy)
                .createdAt(createdAt)
                .state(RolloutState.RUNNING)
                .message("")
                .reason("")
                .notes(List.of())
                .gates(List.of())
                .members(List.of());
    }

    public RolloutViewBuilder toBuilder() {
        return RolloutViewBuilder.builder(this);
    }
}
