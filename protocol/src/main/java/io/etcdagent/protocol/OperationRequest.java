package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.time.Duration;
import java.util.List;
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

    /** A request that leaves everything else to the agent. */
    public static OperationRequest of(OperationKind kind) {
        return new OperationRequest(kind, null, null, null, false, false, null, null, null, null);
    }

    public OperationRequest withReason(@Nullable String text) {
        return new OperationRequest(
                kind, text, hook, settleSeconds, dryRun, allowOutage, overrides, keepRevisions, cluster, backup);
    }

    public OperationRequest withHook(@Nullable String step) {
        return new OperationRequest(
                kind, reason, step, settleSeconds, dryRun, allowOutage, overrides, keepRevisions, cluster, backup);
    }

    public OperationRequest withSettleSeconds(@Nullable Double seconds) {
        return new OperationRequest(
                kind, reason, hook, seconds, dryRun, allowOutage, overrides, keepRevisions, cluster, backup);
    }

    public OperationRequest withDryRun(boolean only) {
        return new OperationRequest(
                kind, reason, hook, settleSeconds, only, allowOutage, overrides, keepRevisions, cluster, backup);
    }

    public OperationRequest withAllowOutage(boolean allowed) {
        return new OperationRequest(
                kind, reason, hook, settleSeconds, dryRun, allowed, overrides, keepRevisions, cluster, backup);
    }

    public OperationRequest withOverrides(@Nullable List<String> gates) {
        return new OperationRequest(
                kind, reason, hook, settleSeconds, dryRun, allowOutage, gates, keepRevisions, cluster, backup);
    }

    public OperationRequest withKeepRevisions(@Nullable Long count) {
        return new OperationRequest(
                kind, reason, hook, settleSeconds, dryRun, allowOutage, overrides, count, cluster, backup);
    }

    public OperationRequest withCluster(@Nullable String name) {
        return new OperationRequest(
                kind, reason, hook, settleSeconds, dryRun, allowOutage, overrides, keepRevisions, name, backup);
    }

    public OperationRequest withBackup(@Nullable String file) {
        return new OperationRequest(
                kind, reason, hook, settleSeconds, dryRun, allowOutage, overrides, keepRevisions, cluster, file);
    }
}
