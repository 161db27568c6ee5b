package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.assessment.DataInspector;
import io.etcdagent.daemon.decision.assessment.LocalNode;
import io.etcdagent.daemon.decision.gates.DataVerdict;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.PreflightGate;
import io.etcdagent.daemon.decision.gates.RecoverGates;
import io.etcdagent.daemon.decision.gates.StopGates.LockState;
import io.etcdagent.daemon.decision.gates.StopGates.RecordState;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.coordination.RestartLock;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.operation.ClusterObserver;
import io.etcdagent.daemon.operation.GateCheck;
import io.etcdagent.daemon.operation.LocalEtcd;
import io.etcdagent.daemon.operation.OperationGates;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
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
    private final DataInspector inspector;
    private final Supplier<Optional<LocalNode>> localNode;

    /** Kept once the record is written, because stopping etcd would change the diagnosis. */
    private @Nullable DataVerdict verdict;

    RecoverGateCheck(
            LocalEtcd localEtcd,
            ClusterObserver observer,
            GateCheck stopGates,
            MemberData memberData,
            StagingEtcd stagingEtcd,
            DataInspector inspector,
            Supplier<Optional<LocalNode>> localNode) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.stopGates = stopGates;
        this.memberData = memberData;
        this.stagingEtcd = stagingEtcd;
        this.inspector = inspector;
        this.localNode = localNode;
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
        return evaluate(request, observation, lockState, recordState, assess(observation));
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
        return awaitConclusive(run, () -> evaluateOnce(run, claim, recordWritten));
    }

    /** Repeats an evaluation until it falls between two invocations of a restart loop. */
    List<GateView> awaitConclusive(OperationRun run, Supplier<List<GateView>> evaluation) {
        Deadline deadline = run.time().after(RESTART_LOOP_TIMEOUT);
        while (true) {
            Optional<UnitState> before = readUnit();
            List<GateView> gates = evaluation.get();
            if (deadline.isExpired() || !isInconclusive(gates, before)) {
                return gates;
            }
            try {
                run.sleep(POLL_INTERVAL);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return gates;
            }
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
                .anyMatch(gate -> gate.is(GateId.MEMBER_DEAD) || gate.is(GateId.LOSS_ACCEPTED));
    }

    private List<GateView> evaluateOnce(OperationRun run, RestartLock.Claim claim, boolean recordWritten) {
        HealthObservation observation = observer.observe();
        LockState lockState = stopGates.heldLockState(claim);
        RecordState recordState = stopGates.recordStateUnderLock(run, recordWritten, run.node()::isOriginOf);
        if (verdict == null || !recordWritten) {
            verdict = assess(observation);
        }
        return evaluate(run.request(), observation, lockState, recordState, verdict);
    }

    private List<GateView> evaluate(
            OperationRequest request,
            HealthObservation observation,
            LockState lockState,
            RecordState recordState,
            DataVerdict data) {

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
                        memberData.check(maxDbSize, maxDbSize),
                        localEtcd.unit().manualCommands()),
                GateCheck.overrides(request)));
        gates.add(PreflightGate.checkReplacement(
                localEtcd.runPreflight(), OperationKind.RECOVER, GateCheck.overrides(request)));
        localEtcd.configuredMember().ifPresent(member -> gates.add(data.check(member, gates, request)));
        return gates;
    }

    private DataVerdict assess(HealthObservation observation) {
        Assessment assessment = localEtcd.assess(observation);
        return new DataVerdict(assessment.uniqueWrites(), DataVerdict.findDoubt(assessment));
    }

    /** Compares the data again, now that etcd can no longer change it. The next evaluation uses the result. */
    void compareStoppedData(OperationRun run) {
        HealthObservation observation = observer.observe();
        DataVerdict stopped =
                Objects.requireNonNull(verdict).and(inspector.compare(observation, observation.cluster()));
        verdict = stopped;
        run.updateCheckpoint(checkpoint -> checkpoint.withOldDataRedundant(stopped.isRedundant()));
    }
}
