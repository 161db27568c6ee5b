package io.etcdagent.daemon.operation;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The one entry of the journal: the running operation, or the last one.
 *
 * @param phase the phase that the operation was about to begin
 * @param previousInvocationId the run of etcd that is to be stopped; null if there is none
 * @param bootId the boot of this host in which it began; null if that is not known
 * @param overrides the soft gates that the request overrides
 * @param between the operator's step that is run while etcd is down
 * @param replacement the plan of a recovery that is past its point of no return
 * @param previous an unfinished operation on this member, from before this one. It continues if this one ends without
 *     having changed anything. Only a recovery or a rebuild begins beside an unfinished operation
 * @param baseline null until it is known
 * @param holdDownReason why etcd was not started after the stop, and stays down until an operator starts it; null normally
 * @param mismatch whether crash recovery found other members or older data than in the baseline
 */
@Json
public record OperationCheckpoint(
        String operationId,
        OperationKind kind,
        OperationState state,
        Phase phase,
        String clusterId,
        String memberId,
        @Nullable String previousInvocationId,
        @Nullable String bootId,
        long settleMillis,
        List<String> overrides,
        @Nullable String between,
        String reason,
        String requestedBy,
        String startedAt,
        @Nullable ReplacementPlan replacement,
        @Nullable OperationCheckpoint previous,
        @Nullable Baseline baseline,
        @Nullable String holdDownReason,
        boolean mismatch) {

    /**
     * The state before the stop, which an undo restores and a verification compares with.
     *
     * @param unitDown whether etcd was neither running nor about to be restarted by systemd
     * @param members the IDs of all members; empty if they were not known
     * @param commitIndex the highest commit index that a member reported; 0 if none did
     */
    @Json
    public record Baseline(boolean unitDown, List<String> members, long commitIndex) {

        static final Baseline NONE = new Baseline(false, List.of(), 0);

        Baseline withUnit(UnitState unit) {
            return new Baseline(unit.isDown(), members, commitIndex);
        }

        Baseline withCluster(ClusterView cluster) {
            List<String> ids = cluster.members().stream()
                    .flatMap(list -> list.members().stream())
                    .map(member -> member.id().hex())
                    .toList();
            return new Baseline(unitDown, ids, Math.max(commitIndex, cluster.maxCommitIndex()));
        }
    }

    /** The entry of an operation that is about to begin. */
    static OperationCheckpoint of(
            String operationId,
            OperationRequest request,
            String requestedBy,
            LocalNode node,
            Optional<String> bootId,
            String startedAt) {
        return new OperationCheckpoint(
                operationId,
                request.kind(),
                OperationState.RUNNING,
                Phase.QUEUE,
                node.cluster().hex(),
                node.member().hex(),
                null,
                bootId.orElse(null),
                OperationRequest.settleTime(request.settleSeconds()).toMillis(),
                Objects.requireNonNullElse(request.overrides(), List.of()),
                request.hook(),
                Objects.requireNonNullElse(request.reason(), "").strip(),
                requestedBy,
                startedAt,
                null,
                null,
                null,
                null,
                false);
    }

    OperationCheckpoint withPhase(Phase next) {
        return with(state, next, previousInvocationId, replacement, null);
    }

    OperationCheckpoint withPreviousInvocationId(Optional<String> invocation) {
        return with(state, phase, invocation.orElse(null), replacement, null);
    }

    OperationCheckpoint withBaseline(Baseline newBaseline) {
        return with(newBaseline, holdDownReason, mismatch);
    }

    Baseline baselineOrNone() {
        return Objects.requireNonNullElse(baseline, Baseline.NONE);
    }

    /** @param cause why etcd must stay down; null once it may be started again */
    OperationCheckpoint withHoldDownReason(@Nullable String cause) {
        return with(baseline, cause, mismatch);
    }

    OperationCheckpoint withMismatch() {
        return with(baseline, holdDownReason, true);
    }

    public OperationCheckpoint withReplacement(ReplacementPlan plan) {
        return with(state, phase, previousInvocationId, plan, null);
    }

    OperationCheckpoint withState(OperationState end) {
        return with(end, phase, previousInvocationId, replacement, null);
    }

    OperationCheckpoint withPrevious(Optional<OperationCheckpoint> unfinished) {
        return with(state, phase, previousInvocationId, replacement, unfinished.orElse(null));
    }

    /** The entry to write if this operation ends without having changed anything. */
    public OperationCheckpoint afterUndo(OperationState end) {
        return previous == null ? withState(end) : previous;
    }

    /** Whether the member did not come back as the operation intended, which must stop a rollout. */
    public boolean hasFailedVerification() {
        return mismatch || holdDownReason != null;
    }

    boolean isReboot() {
        return OperationRequest.isRebootHook(between) || kind == OperationKind.REBOOT_LOCK;
    }

    boolean isRunning() {
        return state == OperationState.RUNNING;
    }

    /** Whether this operation may have stopped etcd. */
    public boolean mayHaveStoppedEtcd() {
        return isRunning() && PhaseRules.mayHaveStoppedEtcd(kind, phase);
    }

    /** The unfinished operation that the next entry must keep: this one, or the earlier one. */
    public Optional<OperationCheckpoint> findUnfinished() {
        return mayHaveStoppedEtcd() ? Optional.of(this) : Optional.ofNullable(previous);
    }

    /** Whether it is starting etcd, or has started it. */
    public boolean hasReachedStart() {
        return PhaseRules.hasReachedStart(kind, phase);
    }

    /** Whether it is an explicit stop or a reboot lock that may have been carried out, and so lasts until a start. */
    boolean needsExplicitStart() {
        return isRunning() && PhaseRules.needsExplicitStart(kind, phase);
    }

    /**
     * Whether etcd must stay down: after an explicit stop, or because its start would do harm. A recovery that has changed
     * nothing yet does not end that.
     */
    boolean keepsMemberDown() {
        return isUncommittedReplacement()
                ? previous != null && previous.keepsMemberDown()
                : (needsExplicitStart() && kind == OperationKind.STOP) || (isRunning() && holdDownReason != null);
    }

    /** Whether a recovery or a rebuild is past its point of no return. */
    public boolean isCommittedReplacement() {
        return isRunning() && PhaseRules.isCommittedReplacement(kind, phase);
    }

    /** Whether the agent died during a recovery or a rebuild that had not changed anything yet. */
    boolean isUncommittedReplacement() {
        return isRunning() && kind.createsNewMember() && !isCommittedReplacement();
    }

    private OperationCheckpoint with(
            OperationState newState,
            Phase newPhase,
            @Nullable String newInvocation,
            @Nullable ReplacementPlan newReplacement,
            @Nullable OperationCheckpoint newEarlier) {
        return new OperationCheckpoint(
                operationId,
                kind,
                newState,
                newPhase,
                clusterId,
                memberId,
                newInvocation,
                bootId,
                settleMillis,
                overrides,
                between,
                reason,
                requestedBy,
                startedAt,
                newReplacement,
                newEarlier,
                baseline,
                holdDownReason,
                mismatch);
    }

    private OperationCheckpoint with(
            @Nullable Baseline newBaseline, @Nullable String newHeldDown, boolean newMismatch) {
        return new OperationCheckpoint(
                operationId,
                kind,
                state,
                phase,
                clusterId,
                memberId,
                previousInvocationId,
                bootId,
                settleMillis,
                overrides,
                between,
                reason,
                requestedBy,
                startedAt,
                replacement,
                previous,
                newBaseline,
                newHeldDown,
                newMismatch);
    }
}
