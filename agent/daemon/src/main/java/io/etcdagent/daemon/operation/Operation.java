package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.util.List;

/** An operation on the local member. It runs entirely on the worker thread of {@link Operations}. */
public abstract class Operation {

    protected final OperationRun run;

    protected Operation(OperationRun run) {
        this.run = run;
    }

    /** Runs the whole procedure. The restart lock has been released when this method returns. */
    protected abstract OperationResult run() throws InterruptedException;

    /** Evaluates the gates of the operation without changing anything. */
    protected abstract OperationResult dryRun();

    protected final OperationResult dryRun(OperationGates gates) {
        enterDryRun();
        return dryRunResult(gates.dryRun(run.request()));
    }

    /**
     * Acknowledges the problem that has paused the operation. May be called from any thread.
     *
     * @return false if the operation is not waiting for an acknowledgment
     */
    protected boolean acknowledge() {
        return false;
    }

    protected final void enterDryRun() {
        run.events().enterPhase(Phase.CHECK, "checking the gates (dry run)");
    }

    /** Returns the result of a dry run, which lists all gates, including those that pass. */
    protected final OperationResult dryRunResult(List<GateView> gates) {
        String noChange = run.request().kind().noChangeMessage();
        String refusal = GateView.missingConsent(gates).isEmpty()
                ? "Dry run: the operation would be refused. "
                : "Dry run: the operation can proceed only if you accept the loss. ";
        OperationResult result = Gate.failed(gates).isEmpty()
                ? OperationResult.of(OperationState.SUCCEEDED, "Dry run: all gates pass. " + noChange)
                : OperationResult.of(OperationState.REFUSED, refusal + noChange);
        return result.withGates(gates);
    }
}
