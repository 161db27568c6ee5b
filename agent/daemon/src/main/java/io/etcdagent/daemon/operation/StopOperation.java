package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;

/**
 * Stops etcd and keeps it down until a {@link StartOperation}. Nothing else starts etcd meanwhile, neither the rescue
 * timer nor a restarted agent. The restart lock is released: the disruption record keeps other members from being
 * stopped, and such requests are refused at once instead of waiting.
 */
final class StopOperation extends Operation {

    private final SafeStop stop = new SafeStop(run);

    StopOperation(OperationRun run) {
        super(run);
    }

    @Override
    protected OperationResult run() throws InterruptedException {
        try {
            stop.acquireLock();
            stop.awaitGates();
            // A stop is how such problems get repaired, so they do not prevent it.
            deps.preflight()
                    .get()
                    .restartBlockers()
                    .forEach(finding -> run.reportProgress(
                            "warning: " + finding.message() + " Before you start etcd again: " + finding.remedy()));
            stop.transferLeadership();
            run.recordInvocationId();
            stop.writeRecord();
            stop.disarmRescueTimer();
            run.enterPhase(Phase.STOP, "stopping etcd");
            stop.recheckAndCommit();
            String problem = stop.stopEtcd();
            if (!problem.isEmpty()) {
                // etcd is neither down nor as it was, so nobody could work on it.
                return MemberStart.startAndVerify(run, problem);
            }
            // In the journal this operation stays running until a start.
            run.advance(Phase.HOOK, "etcd is down and stays down until it is started again");
            return OperationResult.of(
                    OperationState.SUCCEEDED,
                    run.node().label()
                            + " is stopped, and no other member is stopped until you start it: etcd-agentctl start");
        } catch (OperationAbortedException e) {
            return run.undo(e);
        } finally {
            stop.releaseLock();
        }
    }
}
