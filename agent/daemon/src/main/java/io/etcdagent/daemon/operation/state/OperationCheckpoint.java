package io.etcdagent.daemon.operation.state;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.coordination.PhaseRules;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The durable state of the running or latest operation: everything a restarted agent needs to complete it.
 *
 * <p>Changing the state, phase, invocation ID or replacement plan drops {@code previous}. {@code OperationRun} attaches
 * it again to each checkpoint that it writes before the point of no return.
 *
 * @param phase the phase that the operation was about to start
 * @param previousInvocationId the invocation of etcd that is to be stopped, if any
 * @param bootId the boot during which the operation started, if known
 * @param overrides the soft gates that the request overrides
 * @param acceptLoss the members whose data the request gives up
 * @param replacement the plan of a recovery that is past its point of no return
 * @param join the plan of a join
 * @param oldDataRedundant whether the cluster is known to have every write in the data that is being replaced
 * @param previous an unfinished operation that is restored if this one has no effect; only a recovery or a rebuild can
 *     start while another operation is unfinished
 * @param baseline the state before the stop, once it is recorded
 * @param holdDownReason why etcd is being kept stopped until an operator starts it
 * @param outcome null while the operation is running; use {@link #findOutcome}
 * @param requestId see {@link OperationRequest#requestId}
 * @param subject see {@link OperationRequest#subject}
 * @param failure see {@link OperationRequest#failure}
 * @param offline true if a defragmentation stops etcd for its work
 * @param stoppedExternally true if etcd is held down because another program has stopped it, and not for safety
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false, enableWither = false)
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
        @Nullable List<String> acceptLoss,

        String reason,
        String requestedBy,
        String startedAt,
        @Nullable ReplacementPlan replacement,
        @Nullable JoinPlan join,
        boolean oldDataRedundant,
        @Nullable OperationCheckpoint previous,
        @Nullable Baseline baseline,
        @Nullable String holdDownReason,
        @Nullable OperationOutcome outcome,
        boolean allowOutage,
        @Nullable String requestId,
        @Nullable String subject,
        @Nullable String failure,
        @Nullable Boolean offline,
        @Nullable Boolean stoppedExternally) {

    private static final DateTimeFormatter SUFFIX_TIME_FORMAT =
            DateTimeFormatter.ofPattern("uuuuMMdd'T'HHmmss'Z'").withZone(ZoneOffset.UTC);

    /**
     * The state before the stop. It is restored by an undo and used as the reference for the verification.
     *
     * @param unitDown whether etcd was neither running nor about to be restarted by systemd
     * @param members the IDs of all members, or empty if they were unknown
     * @param commitIndex the highest commit index that any member reported, or 0
     */
    @Json
    public record Baseline(boolean unitDown, List<String> members, long commitIndex) {
        static final Baseline NONE = new Baseline(false, List.of(), 0);

        public Baseline withUnit(UnitState unit) {
            return new Baseline(unit.isDown(), members, commitIndex);
        }

        public Baseline withCluster(ClusterView cluster) {
            List<String> memberIds = cluster.allMembers().stream()
                    .map(member -> member.id().hex())
                    .toList();
            return new Baseline(unitDown, memberIds, Math.max(commitIndex, cluster.maxCommitIndex()));
        }
    }

    /** Returns the checkpoint of a newly accepted operation. */
    public static OperationCheckpoint of(
            String operationId,
            OperationRequest request,
            String requestedBy,
            LocalNode node,
            @Nullable String bootId,
            String startedAt) {
        return OperationCheckpointBuilder.builder()
                .operationId(operationId)
                .kind(request.kind())
                .state(OperationState.RUNNING)
                .phase(Phase.QUEUE)
                .clusterId(node.cluster().hex())
                .memberId(node.member().hex())
                .bootId(bootId)
                .settleMillis(
                        OperationRequest.settleTime(request.settleSeconds()).toMillis())
                .overrides(Objects.requireNonNullElse(request.overrides(), List.of()))
                .acceptLoss(request.acceptLoss())
                .reason(Objects.requireNonNullElse(request.reason(), "").strip())
                .requestedBy(requestedBy)
                .startedAt(startedAt)
                .allowOutage(request.allowOutage())
                .requestId(request.requestId())
                .subject(request.subject())
                .failure(request.failure())
                .build();
    }

    public OperationCheckpoint withPhase(Phase newPhase) {
        return toBuilder().previous(null).phase(newPhase).build();
    }

    /** Returns the checkpoint of a defragmentation that stops etcd. The reason tells other hosts what that is for. */
    public OperationCheckpoint withOfflineWork() {
        return toBuilder()
                .offline(true)
                .reason(reason.isEmpty() ? "defragmentation" : reason)
                .build();
    }

    /** Returns the checkpoint once the host has booted, which ends some stops. */
    public OperationCheckpoint afterBoot() {
        return plannedState().endsWithBoot() && mayHaveStoppedEtcd() ? withPhase(Phase.START) : this;
    }

    /** Returns the state that the operation brings about once it is past its checks. */
    public MemberState plannedState() {
        return Boolean.TRUE.equals(offline) ? MemberState.RESTARTING : MemberState.plannedBy(kind);
    }

    /** Returns the state as far as the checkpoint tells. {@link MemberStates} has the whole answer. */
    public MemberState storedState() {
        if (!isRunning()) {
            return MemberState.IDLE;
        }
        MemberState planned = plannedState().at(phase);
        return holdDownReason != null && !planned.isChange() ? MemberState.HELD_DOWN : planned;
    }

    /**
     * Returns the kind for the disruption record. Its format tells only whether etcd is stopped, and whether a start or a
     * boot ends that.
     */
    public OperationKind recordedKind() {
        return switch (plannedState()) {
            case RESTARTING -> OperationKind.RESTART;
            case STOPPED_FOR_COMMAND -> OperationKind.STOP;
            case STOPPED_FOR_REBOOT -> OperationKind.REBOOT_LOCK;
            default -> kind;
        };
    }

    /** Ends the operation. The state and the outcome change together, so that a crash cannot separate them. */
    public OperationCheckpoint end(OperationState finalState, OperationOutcome finalOutcome) {
        return toBuilder()
                .previous(null)
                .state(finalState)
                .outcome(finalOutcome)
                .build();
    }

    public OperationCheckpoint withPreviousInvocationId(@Nullable String invocationId) {
        return toBuilder().previous(null).previousInvocationId(invocationId).build();
    }

    public OperationCheckpoint withReplacement(ReplacementPlan plan) {
        return toBuilder().previous(null).replacement(plan).build();
    }

    public OperationCheckpoint withJoin(JoinPlan plan) {
        return toBuilder().join(plan).build();
    }

    public OperationCheckpoint withOldDataRedundant(boolean redundant) {
        return toBuilder().oldDataRedundant(redundant).build();
    }

    public OperationCheckpoint withPrevious(@Nullable OperationCheckpoint unfinished) {
        return toBuilder().previous(unfinished).build();
    }

    public OperationCheckpoint withBaseline(Baseline newBaseline) {
        return toBuilder().baseline(newBaseline).build();
    }

    public OperationCheckpoint withHoldDownReason(@Nullable String newReason) {
        return toBuilder().holdDownReason(newReason).stoppedExternally(null).build();
    }

    /** Returns the checkpoint once another program has stopped the etcd that this operation had started. */
    public OperationCheckpoint afterExternalStop() {
        return toBuilder()
                .holdDownReason("Another program has stopped etcd.")
                .stoppedExternally(true)
                .build();
    }

    /** Returns the checkpoint to write if this operation ends without any effect. */
    public OperationCheckpoint afterUndo(OperationState finalState) {
        return previous == null ? end(finalState, OperationOutcome.NO_EFFECT) : previous;
    }

    /** Returns the checkpoint if etcd has outlived its unit, whose next invocation then does not count as a restart. */
    public OperationCheckpoint afterIneffectiveStop() {
        return withPreviousInvocationId(null).withPhase(Phase.START);
    }

    public Baseline baselineOrNone() {
        return Objects.requireNonNullElse(baseline, Baseline.NONE);
    }

    /** Returns what the operation has done, or empty while it is running. */
    public Optional<OperationOutcome> findOutcome() {
        if (isRunning()) {
            return Optional.empty();
        }
        return Optional.of(Objects.requireNonNullElse(outcome, OperationOutcome.UNKNOWN));
    }

    /** Returns the outcome if this is the finished restart of the given invocation of etcd. */
    public Optional<OperationOutcome> findOutcomeOfRestart(String invocationId) {
        return plannedState() == MemberState.RESTARTING && invocationId.equals(previousInvocationId)
                ? findOutcome()
                : Optional.empty();
    }

    /** Returns whether this is a restart that is past an {@linkplain #afterIneffectiveStop effective} stop. */
    public boolean hasStoppedForRestart() {
        return plannedState() == MemberState.RESTARTING
                && previousInvocationId != null
                && PhaseRules.isAfterStop(phase);
    }

    /**
     * Returns what an interrupted operation has done, once nothing remains to be done for it.
     *
     * @param verified false if the member has different peers or older data than before
     * @param rebooted whether the host has rebooted since the operation began
     * @param invocationId the current invocation of etcd, or empty if it is unknown
     */
    public OperationOutcome outcomeAfterInterruption(
            boolean verified, boolean rebooted, Optional<String> invocationId) {
        MemberState planned = plannedState();
        if (planned.at(phase) == MemberState.PREPARING) {
            return OperationOutcome.NO_EFFECT;
        }
        // A phase is written before it starts, so only the unit shows whether the stop has happened.
        boolean stopping = planned == MemberState.RESTARTING
                && phase == Phase.STOP
                && previousInvocationId != null
                && invocationId.isPresent();
        if (stopping && invocationId.equals(Optional.ofNullable(previousInvocationId))) {
            return OperationOutcome.NO_EFFECT;
        }
        if (!verified) {
            return OperationOutcome.FAILED_VERIFICATION;
        }
        // These were not cut short: a guarded stop leaves the start of etcd to systemd, and a reboot to the next boot.
        if (planned == MemberState.GUARDED_RESTART || (planned.endsWithBoot() && rebooted)) {
            return OperationOutcome.COMPLETED;
        }
        return stopping || hasStoppedForRestart() ? OperationOutcome.RESTARTED : OperationOutcome.UNKNOWN;
    }

    /** Returns whether this is a stop that is still in effect, and the request is the next step of the same caller. */
    public boolean isContinuedBy(OperationRequest request) {
        return needsExplicitStart() && requestId != null && requestId.equals(request.requestId());
    }

    public boolean isRunning() {
        return state == OperationState.RUNNING;
    }

    /** Returns whether the unit still has the invocation ID that was recorded before the stop. */
    public boolean isPreviousInvocation(UnitState unit) {
        return Objects.equals(unit.invocationId().orElse(null), previousInvocationId);
    }

    /** Returns whether the operation is unfinished and may have stopped etcd. */
    public boolean mayHaveStoppedEtcd() {
        return isRunning()
                && (plannedState() == MemberState.RESTARTING || !kind.leavesEtcdRunning())
                && PhaseRules.hasReachedStop(phase);
    }

    /** Returns the unfinished operation that the next checkpoint must preserve: this one or the previous one. */
    public Optional<OperationCheckpoint> findUnfinished() {
        return mayHaveStoppedEtcd() || isCommittedMembershipChange()
                ? Optional.of(this)
                : Optional.ofNullable(previous);
    }

    public boolean hasReachedStart() {
        return PhaseRules.hasReachedStart(kind, phase);
    }

    /** Returns whether this is a stop or a reboot lock that may be in effect and must be ended by a start. */
    public boolean needsExplicitStart() {
        MemberState stage = plannedState().at(phase);
        return isRunning() && (stage.awaitsStart() || stage == MemberState.STOPPING);
    }

    /**
     * Returns whether etcd must stay down, after an explicit stop or because starting it is unsafe. An uncommitted
     * membership change inherits this state from the previous operation.
     */
    public boolean keepsMemberDown() {
        if (isUncommittedMembershipChange()) {
            return previous != null && previous.keepsMemberDown();
        }
        return (needsExplicitStart() && plannedState() != MemberState.REBOOTING)
                || (isRunning() && holdDownReason != null);
    }

    /** Returns whether this is a running membership change that is past its point of no return. */
    public boolean isCommittedMembershipChange() {
        return storedState() == MemberState.CHANGING_MEMBERS;
    }

    /** Returns whether such a change gives this host a new member, with new data. */
    public boolean isCommittedReplacement() {
        return isCommittedMembershipChange() && kind.createsNewMember();
    }

    /** Returns whether such a change replaces the whole cluster. */
    public boolean isCommittedRebuild() {
        return isCommittedMembershipChange() && kind.isPartOfRebuild();
    }

    /** Returns whether this is a stop for a rebuild on another host that is still in effect. */
    public boolean isStopForRebuild() {
        return isRunning() && plannedState() == MemberState.STOPPED_FOR_REBUILD;
    }

    /** Returns whether this is a running membership change that can still be undone. */
    public boolean isUncommittedMembershipChange() {
        return storedState() == MemberState.PREPARING_CHANGE;
    }

    /** Returns the suffix for the data that this operation moves aside: the old member's ID and the start time. */
    public String oldDataSuffix() {
        return "removed-" + memberId + "-" + SUFFIX_TIME_FORMAT.format(Instant.parse(startedAt));
    }

    private OperationCheckpointBuilder toBuilder() {
        return OperationCheckpointBuilder.builder(this);
    }
}
