package io.etcdagent.daemon.operation.rollout;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.observation.cluster.StateFile;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationOutcome;
import io.etcdagent.protocol.RolloutState;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * This host's durable record of the latest {@link Rollout.Authorization} that it has verified. It prevents replay
 * attacks, because etcd clients can restore any previous value of a rollout but cannot change this file.
 *
 * <p>Serial numbers increase across all rollouts, so one entry supersedes all previous authorizations, and only a
 * holder of the cluster key can replace it. Thread-safe.
 */
public final class AuthorizationLedger {

    /** The status of an authorization on this host. */
    enum Status {
        VALID,
        /** The rollout has not been running continuously since the authorization. */
        SUSPENDED,
        ENDED,
        /** A later rollout was authorized. */
        SUPERSEDED,
        /** The authorization is older than the ledger, so it may have been used or suspended. */
        UNKNOWN
    }

    /** The result of {@link #claimHook}. */
    enum Claim {
        GRANTED,
        ALREADY_SUCCEEDED,
        ALREADY_USED,
        NOT_RECORDED
    }

    /**
     * The content of the file.
     *
     * @param rolloutId null until the first authorization is recorded
     * @param hookRun the latest attempt to run this rollout's hook on this host
     */
    @Json
    public record Entry(
            @Nullable String rolloutId,
            long serial,
            boolean suspended,
            boolean ended,
            @Nullable HookRun hookRun) {

        Entry withHookRun(HookRun run) {
            return new Entry(rolloutId, serial, suspended, ended, run);
        }
    }

    /**
     * An attempt to run a hook.
     *
     * @param serial the serial number of the authorization that the attempt used
     * @param invocationId the invocation of etcd that was to be stopped. If that invocation is still running, the hook
     *     has not run
     */
    @Json
    public record HookRun(String hook, long serial, String invocationId, boolean succeeded) {}

    private final StateFile<Entry> file;
    private Entry entry;
    private boolean saved = true;

    /**
     * Loads the ledger.
     *
     * @param now if the file is missing or unreadable, authorizations up to this time are rejected
     */
    public AuthorizationLedger(Path path, Instant now) {
        file = new StateFile<>(path, Entry.class);
        entry = file.read(Function.identity()).orElseGet(() -> new Entry(null, now.toEpochMilli(), true, false, null));
    }

    /**
     * Returns a serial number greater than any recorded one. It is based on the clock, so that it also exceeds serial
     * numbers that this host has not seen.
     */
    synchronized long nextSerial(Instant now) {
        return Math.max(now.toEpochMilli(), entry.serial() + 1);
    }

    /** Records the state of a rollout whose MAC has been verified. */
    synchronized void record(String rolloutId, long serial, RolloutState state) {
        boolean sameRollout = rolloutId.equals(entry.rolloutId());
        if (!sameRollout && serial <= entry.serial()) {
            suspend();
            return;
        }
        boolean running = state == RolloutState.RUNNING;
        boolean ended = (sameRollout && entry.ended()) || !(running || state == RolloutState.PAUSED);
        boolean current = serial > entry.serial() || (serial == entry.serial() && !entry.suspended());
        update(new Entry(
                rolloutId,
                Math.max(serial, entry.serial()),
                ended || !running || !current,
                ended,
                sameRollout ? entry.hookRun() : null));
    }

    /** Invalidates the recorded authorization. The rollout continues only after an operator resumes it. */
    synchronized void suspend() {
        update(new Entry(entry.rolloutId(), entry.serial(), true, entry.ended(), entry.hookRun()));
    }

    synchronized boolean isSuspended() {
        return entry.suspended();
    }

    /** Returns whether the latest authorization is for this rollout and is valid. */
    synchronized boolean isValid(String rolloutId) {
        return status(rolloutId, entry.serial()) == Status.VALID;
    }

    /** Returns the status of an authorization that has been passed to {@link #record}. */
    synchronized Status status(String rolloutId, long serial) {
        if (!rolloutId.equals(entry.rolloutId())) {
            return entry.rolloutId() == null ? Status.UNKNOWN : Status.SUPERSEDED;
        }
        if (entry.ended()) {
            return Status.ENDED;
        }
        return serial == entry.serial() && !entry.suspended() ? Status.VALID : Status.SUSPENDED;
    }

    /**
     * Durably records that the hook of the recorded rollout is about to run. A hook runs at most once per
     * authorization, and never again in the same rollout after it has succeeded.
     *
     * @param invocationId the current invocation of etcd
     */
    synchronized Claim claimHook(String hook, String invocationId) {
        HookRun previous = entry.hookRun();
        if (previous != null && previous.succeeded()) {
            return Claim.ALREADY_SUCCEEDED;
        }
        if (previous != null
                && previous.serial() == entry.serial()
                && !previous.invocationId().equals(invocationId)) {
            return Claim.ALREADY_USED;
        }
        update(entry.withHookRun(new HookRun(hook, entry.serial(), invocationId, false)));
        return saved ? Claim.GRANTED : Claim.NOT_RECORDED;
    }

    /**
     * Marks the hook run as unsuccessful because it did not have the intended effect, so that the next authorization
     * can rerun the hook.
     */
    synchronized void discardSuccess() {
        HookRun run = entry.hookRun();
        if (run != null) {
            update(entry.withHookRun(new HookRun(run.hook(), run.serial(), run.invocationId(), false)));
        }
    }

    /** Returns whether a hook was claimed but its success has not been recorded yet. */
    synchronized boolean isAwaitingResult() {
        HookRun run = entry.hookRun();
        return run != null && !run.succeeded() && !entry.ended();
    }

    /** Marks the claimed hook as successful if the checkpoint of the latest local operation shows that it succeeded. */
    synchronized void recordResult(OperationCheckpoint checkpoint) {
        HookRun run = entry.hookRun();
        if (run != null
                && run.hook().equals(checkpoint.hook())
                && checkpoint
                        .findOutcomeOfRestart(run.invocationId())
                        .equals(Optional.of(OperationOutcome.COMPLETED))) {
            update(entry.withHookRun(new HookRun(run.hook(), run.serial(), run.invocationId(), true)));
        }
    }

    /** Updates and saves the entry. A failed write is retried on the next call. */
    private void update(Entry updated) {
        if (!saved || !updated.equals(entry)) {
            entry = updated;
            saved = file.write(updated, "Rollouts cannot run a hook on this host.");
        }
    }
}
