package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.operation.GateStage;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stops etcd and keeps it down until a {@link StartOperation}. Neither the rescue timer nor a restarted agent starts
 * etcd in the meantime. The restart lock is released, so requests to stop other members are refused because of the
 * disruption record instead of being queued.
 */
public sealed class StopOperation extends Operation permits RebootStopOperation, UpgradeStopOperation {

    private static final Logger log = LoggerFactory.getLogger(StopOperation.class);

    public StopOperation(OperationRun run, OperationServices services) {
        super(run, services);
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        if (endsRetries()) {
            return keepDown();
        }
        stop.acquireLock();
        stop.awaitGates();
        if (!run.request().kind().beginsRestart()) {
            warnOfNextStart();
        }
        stop.transferLeadership();
        run.recordInvocationId();
        stop.writeRecord();
        run.enterPhase(Phase.RESCUE_TIMER, "disarming the rescue timer so that etcd stays stopped");
        stop.disarmRescueTimer();
        run.enterPhase(Phase.STOP, "stopping etcd");
        stop.recheckAndCommit();
        Optional<String> failure = stop.stopEtcd();
        if (failure.isPresent()) {
            // etcd is in an undefined state that is not safe for maintenance, so revert the stop.
            return lifecycle.startAndVerify(run, failure.get());
        }
        // The checkpoint remains in the running state until a start replaces it.
        run.advance(Phase.STOPPED, "recording that the member is stopped for maintenance");
        return stopped();
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        if (!endsRetries()) {
            return super.checkGates(stage);
        }
        return isDown()
                ? List.of(GateView.pass(GateId.UNIT_STATE, "etcd is down already."))
                : services.gates().checkRepeatedStop(stage, run.node());
    }

    /** Returns whether this is an operator's stop of a member that the agent is still trying to bring back. */
    private boolean endsRetries() {
        return run.checkpoint().plannedState() == MemberState.STOPPED
                && run.findUnfinishedPredecessor()
                        .filter(earlier -> !earlier.operationId().equals(run.id())
                                && earlier.storedState().yieldsToStop())
                        .isPresent();
    }

    /** An etcd that runs may vote although it is unhealthy, unless it keeps exiting. */
    private boolean isDown() {
        HealthObservation observation = observer.observe();
        ClusterView cluster = observation.cluster();
        return observation.unitMatches(unit -> unit.isDown() || unit.isBeforeMainProcess())
                || (observation.isInRestartLoop()
                        && cluster.localMember().filter(cluster::isServing).isEmpty());
    }

    /**
     * Turns the unfinished operation into a maintenance, under its record. That needs no gate and no quorum if etcd is down.
     * The checkpoint comes last, so the retries go on after any failure, and a stop that is reported has no timer left.
     */
    private OperationResult keepDown() throws OperationAbortedException, InterruptedException {
        run.events().enterPhase(Phase.CHECK, "running the safety checks");
        run.inheritBaseline(localEtcd.latestView());
        if (isDown()) {
            run.commit();
            run.events().enterPhase(Phase.STOP, "ending the attempts to start etcd");
            stop.disarmRescueTimer();
            if (!run.readUnitState().isDown()) {
                stop.stopEtcdOrAbort();
            }
        } else {
            stop.stopAgain(run.request());
            stop.disarmRescueTimer();
        }
        try {
            return takeOver("recording that the member is stopped for maintenance");
        } catch (OperationStoreException e) {
            throw OperationAbortedException.failed(e);
        }
    }

    /** Takes the place of the unfinished operation, once etcd is down. */
    final OperationResult takeOver(String message) throws OperationAbortedException, OperationStoreException {
        run.recordInvocationId();
        run.advanceDurably(Phase.STOPPED, message);
        try {
            // Without a quorum, the calls would only time out.
            if (!localEtcd.latestView().servingVoters().isEmpty()
                    && run.findRecord().isPresent()) {
                run.takeOverRecord();
            }
        } catch (CoordinationException e) {
            log.warn("The earlier record also covers this stop, because it cannot be updated: {}", e.getMessage());
        }
        return stopped();
    }

    /** Reports what the preflight finds. It refuses nothing, because the operator may be stopping etcd to fix that. */
    private void warnOfNextStart() {
        for (PreflightFinding finding : localEtcd
                .runPreflight()
                .excluding(Set.of(PreflightFinding.Kind.WAL_UNUSABLE, PreflightFinding.Kind.DATABASE_DAMAGED))
                .restartBlockers()) {
            run.reportProgress("warning: " + finding.message()
                    + (finding.remedy().isEmpty() ? "" : " Before you start etcd again: " + finding.remedy()));
        }
    }

    private OperationResult stopped() {
        return OperationResult.of(
                OperationState.SUCCEEDED,
                Notice.of(run.node().memberName() + " is stopped for maintenance.")
                        .withDetail("No other member can be stopped until this one is started.")
                        .withNext(spell(Steps.START)));
    }
}
