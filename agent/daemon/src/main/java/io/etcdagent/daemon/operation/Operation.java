package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.List;

/** An operation on this node's member. It runs from beginning to end on the thread of {@link Operations}. */
public abstract class Operation {

    protected final OperationRun run;
    protected final Dependencies deps;

    protected Operation(OperationRun run) {
        this.run = run;
        this.deps = run.deps();
    }

    /** Carries out the whole procedure. When it returns, the operation no longer holds the restart lock. */
    protected abstract OperationResult run() throws InterruptedException;

    /** Checks the gates that the operation would have to pass, and changes nothing. */
    protected OperationResult dryRun() {
        run.events().enterPhase(Phase.CHECK, "checking the gates for a dry run");
        return dryRunResult(deps.gates().dryRun(run.request()));
    }

    /**
     * Acknowledges the problem that the operation is waiting on, so that it can continue. May be called from any thread.
     *
     * @return false if the operation is not waiting for an acknowledgement
     */
    protected boolean acknowledge() {
        return false;
    }

    /** The result of a dry run, with all gates, including the open ones. */
    protected final OperationResult dryRunResult(List<GateView> gates) {
        List<GateView> closed = Gate.failed(gates);
        return closed.isEmpty()
                ? OperationResult.of(OperationState.SUCCEEDED, "dry run: all gates are open; " + run.nothingDone())
                        .withGates(gates)
                : OperationResult.of(OperationState.REFUSED, "dry run: blocked by " + Gate.summary(closed))
                        .withGates(gates);
    }
}
