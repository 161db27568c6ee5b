package io.etcdagent.daemon.operation;

import java.util.ArrayList;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.RebuildGates;
import io.etcdagent.daemon.decision.steps.Steps;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Optional;

/**
 * Stops etcd for a rebuild on another host, and keeps it down until this host joins the new cluster or an operator
 * starts it. The data is left as it is.
 *
 * <p>This is the only stop that may cost the quorum of more than two voters. It uses neither the restart lock nor the
 * disruption record, which need that quorum, so only its checkpoint keeps the member down.
 */
public final class RebuildStopOperation extends Operation {

    public RebuildStopOperation(OperationRun run, OperationServices services) {
        super(run, services);
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        List<GateView> gates = new ArrayList<>(RebuildGates.checkStop(observer.observe(), run.node().memberName(), run.request()));
services.gates().checkBoundUnits(stage).ifPresent(gates::add);
return gates;
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        // A checkpoint before the stop would displace that of an unfinished restart, which a crash must still complete.
        run.events().enterPhase(Phase.CHECK, "checking the gates");
        List<GateView> failedGates = Gate.failed(checkGates(GateStage.withoutLock(run)));
        if (!failedGates.isEmpty()) {
            return OperationResult.refused(OperationKind.STOP, failedGates);
        }
        try {
            run.recordInvocationId();
            run.enterPhase(Phase.STOP, "stopping etcd");
            disarmRescueTimer();
            run.commit();
            Optional<String> failure = stop.stopEtcd();
            if (failure.isPresent()) {
                return lifecycle.startAndVerify(run, failure.get());
            }
            run.advance(Phase.STOPPED, "recording that the member is stopped");
            return OperationResult.of(
                    OperationState.SUCCEEDED,
                    Notice.of(run.node().memberName() + " is stopped for a rebuild.")
                            .withNext(Steps.START
                                    .withPurpose("To go on with its old data instead")
                                    .optional()));
        } catch (OperationAbortedException e) {
            return run.undo(e);
        }
    }

    /** An unfinished restart may have left it armed, and it would bring back the old member. */
    private void disarmRescueTimer() throws OperationAbortedException {
        try {
            localEtcd.unit().rescueTimer().disarm();
        } catch (UnitException e) {
            throw OperationAbortedException.failed(e);
        }
    }
}
