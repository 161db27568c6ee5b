package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.gates.NospaceGates;
import io.etcdagent.daemon.gates.PreflightGate;
import io.etcdagent.daemon.gates.RecoverGates;
import io.etcdagent.daemon.gates.RecoverGates.FailureCause;
import io.etcdagent.daemon.gates.StopGates.LockState;
import io.etcdagent.daemon.gates.StopGates.RecordState;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Evaluates the gates of one recovery. Not thread-safe. */
final class RecoverGateCheck implements OperationGates {

    /** The maximum time to wait for a gap between two invocations while etcd is in a restart loop. */
    private static final Duration RESTART_LOOP_TIMEOUT = Duration.ofSeconds(10);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(200);
    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final GateCheck stopGates;
    private final MemberData memberData;
    private final StagingEtcd stagingEtcd;
    private final RebuildDetector rebuildDetector;
    private final Supplier<Optional<LocalNode>> localNode;

    /** Cached after the first diagnosis under the lock, because stopping etcd would change the result. */
    private @Nullable FailureCause failureCause;

    RecoverGateCheck(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            GateCheck stopGates,
            MemberData memberData,
            StagingEtcd stagingEtcd,
            RebuildDetector rebuildDetector,
            Supplier<Optional<LocalNode>> localNode) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.stopGates = stopGates;
        this.memberData = memberData;
        this.stagingEtcd = stagingEtcd;
        this.rebuildDetector = rebuildDetector;
        this.localNode = localNode;
    }

    /** Sets the cause that {@link #evaluateUnderLock} uses instead of a diagnosis. */
    void setFailureCause(FailureCause failureCause) {
        this.failureCause = failureCause;
    }

    /** Returns a warning if the member was diagnosed as stalled, because its log may have diverged. */
    Optional<String> stalledDataWarning() {
        return failureCause instanceof FailureCause.Stalled
                ? Optional.of("The old data of the stalled member may have writes that the cluster lacks. Keep it.")
                : Optional.empty();
    }

    @Override
    public List<GateView> dryRun(OperationRequest request) {
        HealthObservation observation = observer.observe();
        ClusterView cluster = observation.cluster();
        Optional<LocalNode> node = localNode.get();
        LockState lockState = stopGates.lockState(cluster);
        // A recovery takes over an existing record of the local member, so that record does not block it.
        RecordState recordState = stopGates.recordState(
                cluster, disruption -> node.isPresent() && node.get().isOriginOf(disruption));
        return evaluate(request, observation, lockState, recordState, diagnose(observation));
    }

    /** Returns the failed gates. If they are inconclusive, {@link #evaluateUnderLock} decides, which can wait. */
    @Override
    public List<GateView> failedGates(OperationRequest request) {
        Optional<UnitState> before = readUnit();
        List<GateView> gates = dryRun(request);
        return isInconclusive(gates, before) ? List.of() : Gate.failed(gates);
    }

    @Override
    public List<GateView> evaluateUnderLock(OperationRun run, RestartLock.Claim claim, boolean recordWritten) {
        FailureCause cachedCause = failureCause;
        Deadline deadline = run.time().after(RESTART_LOOP_TIMEOUT);
        while (true) {
            Optional<UnitState> before = readUnit();
            List<GateView> gates = evaluateOnce(run, claim, recordWritten);
            if (deadline.isExpired() || !isInconclusive(gates, before)) {
                return gates;
            }
            try {
                run.sleep(POLL_INTERVAL);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return gates;
            }
            failureCause = cachedCause;
        }
    }

    /**
     * In a restart loop, etcd briefly listens and writes to its data before it fails again. An evaluation that overlaps
     * such an invocation sees a live member or changed files.
     *
     * @param before the state of the unit before the evaluation
     */
    private boolean isInconclusive(List<GateView> gates, Optional<UnitState> before) {
        return hasLocalFailure(gates)
                && readUnit()
                        .filter(after -> !before.equals(Optional.of(after))
                                || (after.isInRestartLoop() && !after.isAutoRestarting()))
                        .isPresent();
    }

    private Optional<UnitState> readUnit() {
        try {
            return Optional.of(localEtcd.unit().state());
        } catch (UnitException ignored) {
            // The gates report this error.
            return Optional.empty();
        }
    }

    private static boolean hasLocalFailure(List<GateView> gates) {
        return Gate.failed(gates).stream()
                .anyMatch(gate -> gate.is(GateId.MEMBER_DEAD) || gate.is(GateId.DATA_UNUSABLE));
    }

    private List<GateView> evaluateOnce(OperationRun run, RestartLock.Claim claim, boolean recordWritten) {
        HealthObservation observation = observer.observe();
        LockState lockState = stopGates.heldLockState(claim);
        RecordState recordState = stopGates.recordStateUnderLock(run, recordWritten, run.node()::isOriginOf);
        if (failureCause == null) {
            failureCause = diagnose(observation);
        }
        return evaluate(run.request(), observation, lockState, recordState, failureCause);
    }

    /**
     * Evaluates the gates in a rebuilt cluster that the agent has not switched to yet. That cluster's lock and
     * disruption record are checked after the switch. The local etcd may still be running: it belongs to the old
     * cluster, which has no quorum, and is stopped before the switch.
     */
    List<GateView> evaluateBeforeJoining(OperationRequest request, ClusterView rebuiltView, FailureCause cause) {
        HealthObservation localObservation = observer.observe();

        HealthObservation observation = new HealthObservation(
                rebuiltView, localObservation.unit(), localObservation.unitFailure(), localObservation.observedAt());
        List<GateView> gates = evaluate(request, observation, new LockState.Free(), new RecordState.None(), cause);
        // The member-dead gate is not waived for a fork, which keeps the cluster ID. In that case the local member may
        // belong to the cluster that should be kept.
        if (rebuildDetector.hasDataOfOtherCluster(rebuiltView)) {
            gates.replaceAll(gate -> gate.is(GateId.MEMBER_DEAD)
                    ? GateView.pass(
                            GateId.MEMBER_DEAD, "The local member belongs to the old cluster, which has no quorum.")
                    : gate);
            if (Gate.containsOnly(GateId.NO_ALARM, Gate.failed(gates)) && hasOnlyNoSpaceAlarms(rebuiltView)) {
                gates.replaceAll(gate -> gate.is(GateId.NO_ALARM) ? gate.withNext(clearAlarmSteps(rebuiltView)) : gate);
            }
        }
        return gates;
    }

    private static boolean hasOnlyNoSpaceAlarms(ClusterView cluster) {
        return !cluster.alarms().isEmpty() && cluster.alarms().stream().allMatch(NospaceGates::isNoSpace);
    }

    /**
     * Returns the steps that clear the alarm in the target cluster, which a diagnosis on this host does not cover.
     * Clearing the alarm requires every listed member to be serving, but this host no longer has its former member's
     * data.
     */
    private List<NextStep> clearAlarmSteps(ClusterView cluster) {
        String servingHost = cluster.servingVoters().get(0).hostName();
        List<NextStep> steps = new ArrayList<>();
        localEtcd
                .configuredMember()
                .flatMap(configured ->
                        configured.findIn(cluster.members().orElseThrow()).entry())
                .filter(member -> !cluster.isServing(member))
                .ifPresent(member -> steps.add(new NextStep(
                                "To remove the former member of this host, which prevents the alarm from being cleared",
                                "etcdctl member remove " + member.id().hex())
                        .on(servingHost)));
        steps.add(new NextStep("To clear the alarm", "etcd-agentctl alarms clear").on(servingHost));
        return steps;
    }

    private List<GateView> evaluate(
            OperationRequest request,
            HealthObservation observation,
            LockState lockState,
            RecordState recordState,
            FailureCause cause) {

        long maxDbSize = observation
                .cluster()
                .statuses()
                .mapToLong(MemberStatus::dbSize)
                .max()
                .orElse(0);
        List<GateView> gates = new ArrayList<>(Gate.check(
                RecoverGates.GATES,
                new RecoverGates.RecoverContext(
                        observation,
                        lockState,
                        recordState,
                        localEtcd.configuredMember(),
                        stagingEtcd.check(),
                        memberData.check(maxDbSize),
                        cause,
                        localEtcd.unit().manualCommands()),
                GateCheck.overrides(request)));
        gates.add(PreflightGate.checkReplacement(
                localEtcd.runPreflight(), OperationKind.RECOVER, GateCheck.overrides(request)));
        return gates;
    }

    private FailureCause diagnose(HealthObservation observation) {
        if (rebuildDetector.isLocalNodeExcluded(observation.cluster())) {
            return rebuildDetector.failureCause(observation.cluster());
        }
        Optional<String> blockReason = memberData.startBlockReason();
        if (blockReason.isPresent()) {
            return new FailureCause.Recoverable(DiagnosisId.START_BLOCKED.wireName(), blockReason.get());
        }
        DiagnosisReport report = localEtcd.diagnose(observation);
        if (!report.findings().isEmpty()) {
            return toFailureCause(report.findings().get(0));
        }
        return new FailureCause.Unknown(
                report.healthy()
                        ? "The member is healthy, and there is no sign that its data is unusable."
                        : "Cannot determine why this member is down. " + report.summary()
                                + " etcd's log shows no known error.");
    }

    private static FailureCause toFailureCause(FindingView finding) {
        if (finding.id().equals(DiagnosisId.MEMBER_STALLED.wireName())) {
            return new FailureCause.Stalled(finding.diagnosis());
        }
        return switch (finding.recovery()) {
            case RECOMMENDED -> new FailureCause.Recoverable(finding.id(), finding.diagnosis());
            case OPERATOR_DECISION ->
                new FailureCause.OperatorDecision(
                        finding.id(), finding.diagnosis(), List.of(RecoverGates.RUN_DIAGNOSE));
            case NOT_RECOMMENDED -> new FailureCause.NotRecoverable(finding.id(), finding.diagnosis());
        };
    }
}
