package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/rollouts}; reason, between and settleSeconds are those of {@link OperationRequest}.
 *
 * @param kind what is done to each member; a restart if absent
 * @param members names or hexadecimal ids of the members; all voters if absent
 * @param ifVersionOlderThan skip members that report this version of etcd or a newer one
 * @param failureBudget how many members may fail without a pause
 * @param dryRun whether only to plan it and check every gate; nothing is written then
 * @param window no member is stopped outside of this time, such as {@code Sat 02:00-05:00}; at any time if absent
 */
@Json
public record RolloutRequest(
        @Nullable RolloutKind kind,
        @Nullable String reason,
        @Nullable String hook,
        @Nullable Double settleSeconds,
        @Nullable List<String> members,
        @Nullable String ifVersionOlderThan,
        int failureBudget,
        boolean dryRun,
        @Nullable String window) {

    /** Without a maintenance window. */
    public RolloutRequest(
            @Nullable RolloutKind kind,
            @Nullable String reason,
            @Nullable String hook,
            @Nullable Double settleSeconds,
            @Nullable List<String> members,
            @Nullable String ifVersionOlderThan,
            int failureBudget,
            boolean dryRun) {
        this(kind, reason, hook, settleSeconds, members, ifVersionOlderThan, failureBudget, dryRun, null);
    }

    /** The same as a dry run. */
    public RolloutRequest asDryRun() {
        return new RolloutRequest(
                kind, reason, hook, settleSeconds, members, ifVersionOlderThan, failureBudget, true, window);
    }

    /** A restart of every voter. */
    public static RolloutRequest restart(
            @Nullable String reason, @Nullable String hook, @Nullable Double settleSeconds) {
        return new RolloutRequest(RolloutKind.RESTART, reason, hook, settleSeconds, null, null, 0, false);
    }
}
