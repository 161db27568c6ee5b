package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.decision.gates.PreflightGate;
import io.etcdagent.daemon.decision.nextstart.StartSafety.Examination;
import io.etcdagent.daemon.etcd.coordination.CoordinationException;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reverts a {@link StopOperation}: starts etcd, verifies the member, and removes the disruption record. The preflight
 * is its only gate. The operation works without a quorum, because the quorum may depend on this member. It cannot be
 * canceled, because canceling would leave the member down.
 */
public final class StartOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(StartOperation.class);

    public StartOperation(OperationRun run, OperationServices services) {
        super(run, services);
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        HealthObservation observation = observer.observe();
        run.inheritBaseline(observation.cluster());
        GateView gate = checkPreflight(observation);
        if (!gate.passed()) {
            return OperationResult.refused(run.request().kind(), List.of(gate));
        }
        try {
            // Adopts any record of this member, regardless of the operation that wrote it.
            run.findRecord();
        } catch (CoordinationException e) {
            log.warn("Starting etcd even though the disruption record is unreadable: {}", e.getMessage());
        }
        // Write the checkpoint first, so that after a crash here the agent starts etcd instead of keeping it down.
        run.advance(Phase.START, "starting etcd");
        return lifecycle.startAndVerify(run, null);
    }

    @Override
    protected List<GateView> checkGates(GateStage stage) {
        return List.of(checkPreflight(observer.observe()));
    }

    private GateView checkPreflight(HealthObservation observation) {
        // The data may have been exchanged while etcd was down, and only its whole log shows how it differs.
        Examination examination = Examination.of(services.advisor().assess(observation));
        GateView gate = PreflightGate.checkStart(lifecycle.starter().judge(Optional.of(examination)));
        // If etcd is already running, this operation only verifies it, so the preflight result does not matter.
        return !gate.passed() && isUnitActive() ? GateView.pass(GateId.PREFLIGHT, "etcd is already running.").withSkipped(true) : gate;
    }

    private boolean isUnitActive() {
        try {
            return localEtcd.unit().state().isActive();
        } catch (UnitException ignored) {
            return false;
        }
    }
}
