package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.gates.NextStartGate;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Phase;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Ends a {@link StopOperation}: starts etcd, verifies it, then removes the record. Its only gate is the preflight. It
 * works without a quorum, which may be missing just because this member is down. It cannot be cancelled, because then
 * the member would stay down.
 */
final class StartOperation extends Operation {

    private static final Logger log = LoggerFactory.getLogger(StartOperation.class);

    StartOperation(OperationRun run) {
        super(run);
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        run.inheritBaseline(deps.cluster());
        GateView gate = gate();
        if (!gate.passed()) {
            return OperationResult.refused(run.request().kind(), List.of(gate));
        }
        try {
            // This finds any record of this member, regardless of who stopped it.
            run.findRecord();
        } catch (CoordinationException e) {
            log.warn("starting etcd although the disruption record cannot be read: {}", e.getMessage());
        }
        // Written before the start: if the agent dies in between, its next process brings etcd up instead of keeping it
        // down.
        run.advance(Phase.START, "starting etcd");
        return MemberStart.startAndVerify(run, "");
    }

    @Override
    protected OperationResult dryRun() {
        run.events().enterPhase(Phase.CHECK, "checking the gates for a dry run");
        return dryRunResult(List.of(gate()));
    }

    private GateView gate() {
        GateView gate = NextStartGate.checkStart(deps.starter().runPreflight());
        // An etcd that is running already is only verified, whatever its next start would do.
        return !gate.passed() && isActive()
                ? new GateView(GateId.NEXT_START, true, true, "etcd is running already.", null, false)
                : gate;
    }

    private boolean isActive() {
        try {
            return deps.unit().state().isActive();
        } catch (UnitException e) {
            return false;
        }
    }
}
