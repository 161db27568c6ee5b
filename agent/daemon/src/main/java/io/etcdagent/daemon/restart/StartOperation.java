package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.MaintenanceOwners;
import io.etcdagent.daemon.operation.MaintenanceOwners.Presence;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.RebuildParticipant;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.PreflightGate;
import io.etcdagent.daemon.operation.gates.StartGates;
import io.etcdagent.daemon.operation.preflight.StartSafety.Examination;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reverts a {@link StopOperation}: starts etcd, verifies the member, and removes the disruption record. The preflight
 * is its only gate, unless the member was stopped for a rebuild or for another's command. The operation works without a
 * quorum, because the quorum may depend on this member. It cannot be canceled, because that would leave the member down.
 */
public final class StartOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(StartOperation.class);

    private static final Duration OWNER_POLL_INTERVAL = Duration.ofMillis(100);

    private final RebuildParticipant participant;

    public StartOperation(OperationRun run, OperationServices services, RebuildParticipant participant) {
        super(run, services);
        this.participant = participant;
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        OperationCheckpoint stopped = run.findUnfinishedPredecessor()
                .filter(checkpoint -> checkpoint.plannedState().isStoppedForWork() && checkpoint.needsExplicitStart())
                .orElse(null);
        if (run.request().requestId() != null
                && (stopped == null ? isUnitActive() : !stopped.isContinuedBy(run.request()))) {
            // A maintenance that is in effect now is somebody else's.
            return OperationResult.of(
                    OperationState.FAILED,
                    Notice.of(run.node().memberName() + " may lack the change.")
                            .withDetail("Its maintenance was ended before the command was.")
                            .withNext(spell(Step.here("To apply the change", Operate.RESTART))));
        }
        HealthObservation observation = observer.observe();
        run.inheritBaseline(observation.cluster());
        List<GateView> failedGates = Gate.failed(checkGates(observation));
        if (failedGates.isEmpty() && stopped != null && isUnitActive()) {
            failedGates = lifecycle.checkDataInPlace();
        }
        if (!failedGates.isEmpty()) {
            OperationResult refusal = OperationResult.refused(run.request().kind(), failedGates);
            return isUnitActive() && !observation.isInRestartLoop()
                    ? refusal
                    : refusal.withNotice(Notice.of(run.node().memberName() + " is still down."));
        }
        try {
            participant.release();
        } catch (IOException e) {
            return OperationAbortedException.failed("Cannot release this host from the rebuild", e)
                    .toResult(OperationKind.START);
        }
        boolean onlyVerifies = false;
        try {
            // Adopts any record of this member, regardless of the operation that wrote it.
            onlyVerifies = run.findRecord().isEmpty()
                    && run.findUnfinishedPredecessor().isEmpty()
                    && observation.unit().filter(UnitState::isActive).isPresent();
        } catch (CoordinationException e) {
            log.warn("Starting etcd even though the disruption record is unreadable: {}", e.getMessage());
        }
        run.recordWhatWorks();
        // Write the checkpoint first, so that after a crash here the agent starts etcd instead of keeping it down.
        run.advance(Phase.START, "starting etcd");
        if (stopped == null) {
            OperationResult result = lifecycle.startAndVerify(run, null);
            return onlyVerifies && result.state() == OperationState.SUCCEEDED && !result.unfinished()
                    ? OperationResult.skipped(result.notice())
                    : result;
        }
        EarlyStart earlyStart = new EarlyStart(run, services, stop);
        return stopped.isContinuedBy(run.request())
                ? earlyStart.startAfterWork(stopped)
                : earlyStart.startAfterStop(stopped);
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        return checkGates(observer.observe());
    }

    private List<GateView> checkGates(HealthObservation observation) {
        List<GateView> gates = new ArrayList<>(List.of(checkPreflight(observation)));
        checkOwner(observation).ifPresent(gates::add);
        try {
            // The preflight can take a minute, so the cluster is observed again.
            participant
                    .awaitedRebuild()
                    .ifPresent(source -> gates.add(StartGates.notRebuilt(
                            source,
                            observer.observeCluster(),
                            GateStage.withoutLock(run).overrides(),
                            localEtcd.spelling())));
        } catch (IOException e) {
            gates.add(GateView.fail(
                    GateId.NOT_REBUILT, "Cannot read the start inhibitor: " + FileErrors.describe(e) + "."));
        }
        return gates;
    }

    private Optional<GateView> checkOwner(HealthObservation observation) {
        return findForeignStop()
                .filter(stopped -> services.owners().presenceOf(stopped) == Presence.ALIVE)
                .map(stopped -> StartGates.noLiveOwner(
                        stopped.requestedBy(),
                        MaintenanceOwners.describeTask(stopped),
                        observation.cluster(),
                        GateStage.withoutLock(run).overrides(),
                        localEtcd.spelling()));
    }

    private Optional<OperationCheckpoint> findForeignStop() {
        return run.findUnfinishedPredecessor().filter(stopped -> !stopped.isContinuedBy(run.request()));
    }

    /** Gives the owner of the maintenance the time to find an agent that has just started. */
    @Override
    protected Optional<OperationResult> findEarlyResult() throws InterruptedException {
        Optional<OperationCheckpoint> stopped = findForeignStop();
        if (stopped.isPresent()) {
            run.poller(OWNER_POLL_INTERVAL)
                    .await(
                            run.time().after(MaintenanceOwners.RECONNECT_TIMEOUT),
                            () -> services.owners().presenceOf(stopped.get()) != Presence.UNKNOWN);
        }
        return Optional.empty();
    }

    private GateView checkPreflight(HealthObservation observation) {
        // The data may have been exchanged while etcd was down, and only its whole log shows how it differs.
        Examination examination = Examination.of(services.assessor().assess(observation));
        GateView gate = PreflightGate.checkStart(lifecycle.starter().judgeRequest(examination), localEtcd.spelling());
        // If etcd is already running, this operation only verifies it, so the preflight result does not matter.
        return !gate.passed() && isUnitActive() && !observation.isInRestartLoop()
                ? GateView.pass(GateId.PREFLIGHT, "etcd is already running.").withSkipped(true)
                : gate;
    }

    private boolean isUnitActive() {
        return localEtcd.unit().findState().filter(UnitState::isActive).isPresent();
    }
}
