package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import java.util.function.Consumer;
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

    /** Returns a request with no fields set, which restarts all voters. */
    public static RolloutRequest defaults() {
        return new Builder(null).build();
    }

    /** Returns a request for all voters with default options. */
    public static RolloutRequest of(RolloutKind kind) {
        return new Builder(kind).build();
    }

    public RolloutRequest withReason(@Nullable String value) {
        return copy(builder -> builder.reason = value);
    }

    public RolloutRequest withHook(@Nullable String value) {
        return copy(builder -> builder.hook = value);
    }

    public RolloutRequest withSettleSeconds(@Nullable Double value) {
        return copy(builder -> builder.settleSeconds = value);
    }

    public RolloutRequest withMembers(@Nullable List<String> value) {
        return copy(builder -> builder.members = value);
    }

    public RolloutRequest withIfVersionOlderThan(@Nullable String value) {
        return copy(builder -> builder.ifVersionOlderThan = value);
    }

    public RolloutRequest withFailureBudget(int value) {
        return copy(builder -> builder.failureBudget = value);
    }

    public RolloutRequest withDryRun(boolean value) {
        return copy(builder -> builder.dryRun = value);
    }

    public RolloutRequest withWindow(@Nullable String value) {
        return copy(builder -> builder.window = value);
    }

    private RolloutRequest copy(Consumer<Builder> change) {
        Builder builder = Builder.from(this);
        change.accept(builder);
        return builder.build();
    }

    private static final class Builder {

        private final @Nullable RolloutKind kind;
        private @Nullable String reason;
        private @Nullable String hook;
        private @Nullable Double settleSeconds;
        private @Nullable List<String> members;
        private @Nullable String ifVersionOlderThan;
        private int failureBudget;
        private boolean dryRun;
        private @Nullable String window;

        Builder(@Nullable RolloutKind kind) {
            this.kind = kind;
        }

        static Builder from(RolloutRequest request) {
            Builder builder = new Builder(request.kind);
            builder.reason = request.reason;
            builder.hook = request.hook;
            builder.settleSeconds = request.settleSeconds;
            builder.members = request.members;
            builder.ifVersionOlderThan = request.ifVersionOlderThan;
            builder.failureBudget = request.failureBudget;
            builder.dryRun = request.dryRun;
            builder.window = request.window;
            return builder;
        }

        RolloutRequest build() {
            return new RolloutRequest(
                    kind, reason, hook, settleSeconds, members, ifVersionOlderThan, failureBudget, dryRun, window);
        }
    }
}
