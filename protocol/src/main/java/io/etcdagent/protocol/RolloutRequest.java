package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/rollouts}. See {@link OperationRequest} for the fields common to both requests.
 *
 * @param kind the operation to run on each member. Defaults to a restart
 * @param members the member names or hexadecimal IDs. Defaults to all voters and, except for a defragmentation, the
 *     learners that have a running agent
 * @param targetVersion the etcd release that an upgrade installs, such as {@code 3.6.17}
 * @param dryRun whether to plan the rollout and check the gates without starting it
 * @param window the maintenance window, such as {@code Sat 02:00-05:00}. No member is stopped outside the window
 * @param overrides the soft gates to override on every member. Only {@code preflight} is allowed
 */
@Json
public record RolloutRequest(
        @Nullable RolloutKind kind,
        @Nullable String reason,
        @Nullable String hook,
        boolean ifRequired,
        @Nullable Double settleSeconds,
        @Nullable List<String> members,
        @Nullable String targetVersion,
        boolean dryRun,
        @Nullable String window,
        @Nullable List<String> overrides) {

    /** Returns a request with no fields set, which restarts all members. */
    public static RolloutRequest defaults() {
        return new Builder(null).build();
    }

    /** Returns a request for all members with default options. */
    public static RolloutRequest of(RolloutKind kind) {
        return new Builder(kind).build();
    }

    public RolloutRequest withReason(@Nullable String value) {
        return copy(builder -> builder.reason = value);
    }

    public RolloutRequest withHook(@Nullable String value) {
        return copy(builder -> builder.hook = value);
    }

    public RolloutRequest withIfRequired(boolean value) {
        return copy(builder -> builder.ifRequired = value);
    }

    public RolloutRequest withSettleSeconds(@Nullable Double value) {
        return copy(builder -> builder.settleSeconds = value);
    }

    public RolloutRequest withMembers(@Nullable List<String> value) {
        return copy(builder -> builder.members = value);
    }

    public RolloutRequest withTargetVersion(@Nullable String value) {
        return copy(builder -> builder.targetVersion = value);
    }

    public RolloutRequest withDryRun(boolean value) {
        return copy(builder -> builder.dryRun = value);
    }

    public RolloutRequest withWindow(@Nullable String value) {
        return copy(builder -> builder.window = value);
    }

    public RolloutRequest withOverrides(@Nullable List<String> value) {
        return copy(builder -> builder.overrides = value);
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
        private boolean ifRequired;
        private @Nullable Double settleSeconds;
        private @Nullable List<String> members;
        private @Nullable String targetVersion;
        private boolean dryRun;
        private @Nullable String window;
        private @Nullable List<String> overrides;

        Builder(@Nullable RolloutKind kind) {
            this.kind = kind;
        }

        static Builder from(RolloutRequest request) {
            Builder builder = new Builder(request.kind);
            builder.reason = request.reason;
            builder.hook = request.hook;
            builder.ifRequired = request.ifRequired;
            builder.settleSeconds = request.settleSeconds;
            builder.members = request.members;
            builder.targetVersion = request.targetVersion;
            builder.dryRun = request.dryRun;
            builder.window = request.window;
            builder.overrides = request.overrides;
            return builder;
        }

        RolloutRequest build() {
            return new RolloutRequest(
                    kind, reason, hook, ifRequired, settleSeconds, members, targetVersion, dryRun, window, overrides);
        }
    }
}
