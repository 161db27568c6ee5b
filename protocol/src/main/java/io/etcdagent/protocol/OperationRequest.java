package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/operations}.
 *
 * @param reason shown to everybody who checks the cluster meanwhile
 * @param hook the name of a step to run while etcd is down; {@link #REBOOT} reboots the host
 * @param settleSeconds how long the start gates must stay open, in seconds; 2 if absent
 * @param dryRun whether only to check the gates
 * @param allowOutage whether a cluster of one or two members may be down meanwhile
 * @param overrides names of soft gates that may be closed; they need a reason
 * @param keepRevisions to clear NOSPACE: how many revisions before the newest to keep; 0 if absent
 * @param cluster for a rebuild: the cluster's name, without which nothing is changed
 * @param backup for a rebuild: the backup to use, by its name or path; the member's own data if absent
 */
@Json
public record OperationRequest(
        OperationKind kind,
        @Nullable String reason,
        @Nullable String hook,
        @Nullable Double settleSeconds,
        boolean dryRun,
        boolean allowOutage,
        @Nullable List<String> overrides,
        @Nullable Long keepRevisions,
        @Nullable String cluster,
        @Nullable String backup) {

    /** The step that reboots the host. */
    public static final String REBOOT = "reboot";

    /** Like {@link #REBOOT}, but nothing is done on a host that needs no reboot. */
    public static final String REBOOT_IF_REQUIRED = "reboot-if-required";

    /** Whether a restart with that step reboots the host. */
    public static boolean isRebootHook(@Nullable String hook) {
        return REBOOT.equals(hook) || REBOOT_IF_REQUIRED.equals(hook);
    }

    /** How long the start gates must stay open if a request has these {@code settleSeconds}. */
    public static Duration settleTime(@Nullable Double seconds) {
        return seconds == null ? Duration.ofSeconds(2) : Duration.ofMillis(Math.round(seconds * 1000));
    }

    /** Returns a request with default options. */
    public static OperationRequest of(OperationKind kind) {
        return new Builder(kind).build();
    }

    public OperationRequest withReason(@Nullable String value) {
        return copy(builder -> builder.reason = value);
    }

    public OperationRequest withHook(@Nullable String value) {
        return copy(builder -> builder.hook = value);
    }

    public OperationRequest withSettleSeconds(@Nullable Double value) {
        return copy(builder -> builder.settleSeconds = value);
    }

    public OperationRequest withDryRun(boolean value) {
        return copy(builder -> builder.dryRun = value);
    }

    public OperationRequest withAllowOutage(boolean value) {
        return copy(builder -> builder.allowOutage = value);
    }

    public OperationRequest withOverrides(@Nullable List<String> value) {
        return copy(builder -> builder.overrides = value);
    }

    public OperationRequest withKeepRevisions(@Nullable Long value) {
        return copy(builder -> builder.keepRevisions = value);
    }

    public OperationRequest withCluster(@Nullable String value) {
        return copy(builder -> builder.cluster = value);
    }

    public OperationRequest withBackup(@Nullable String value) {
        return copy(builder -> builder.backup = value);
    }

    private OperationRequest copy(Consumer<Builder> change) {
        Builder builder = Builder.from(this);
        change.accept(builder);
        return builder.build();
    }

    private static final class Builder {

        private final OperationKind kind;
        private @Nullable String reason;
        private @Nullable String hook;
        private @Nullable Double settleSeconds;
        private boolean dryRun;
        private boolean allowOutage;
        private @Nullable List<String> overrides;
        private @Nullable Long keepRevisions;
        private @Nullable String cluster;
        private @Nullable String backup;

        Builder(OperationKind kind) {
            this.kind = kind;
        }

        static Builder from(OperationRequest request) {
            Builder builder = new Builder(request.kind);
            builder.reason = request.reason;
            builder.hook = request.hook;
            builder.settleSeconds = request.settleSeconds;
            builder.dryRun = request.dryRun;
            builder.allowOutage = request.allowOutage;
            builder.overrides = request.overrides;
            builder.keepRevisions = request.keepRevisions;
            builder.cluster = request.cluster;
            builder.backup = request.backup;
            return builder;
        }

        OperationRequest build() {
            return new OperationRequest(
                    kind, reason, hook, settleSeconds, dryRun, allowOutage, overrides, keepRevisions, cluster, backup);
        }
    }
}
