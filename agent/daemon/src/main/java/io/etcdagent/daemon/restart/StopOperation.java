package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.Optional;
import java.util.Set;

/**
 * Stops etcd and keeps it down until a {@link StartOperation}. Neither the rescue timer nor a restarted agent starts
 * etcd in the meantime. The restart lock is released, so requests to stop other members are refused because of the
 * disruption record instead of being queued.
 */
public sealed class StopOperation extends Operation permits RebootStopOperation, UpgradeStopOperation {

    public StopOperation(OperationRun run, OperationServices services) {
        super(run, services);
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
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

    final OperationResult stopped() {
        return OperationResult.of(
                OperationState.SUCCEEDED,
                Notice.of(run.node().memberName() + " is stopped for maintenance.")
                        .withDetail("No other member can be stopped until this one is started.")
                        .withNext(spell(Steps.START)));
    }
}
