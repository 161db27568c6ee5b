package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;

/** An operation on the local member. It runs entirely on the worker thread of {@code Operations}. */
public abstract class Operation {

    public final OperationRun run;
    protected final OperationServices services;
    protected final LocalEtcd localEtcd;
    protected final ClusterObserver observer;
    protected final MemberLifecycle lifecycle;
    protected final SafeStop stop;

    /** Creates the operation, which has no effect until {@link #execute} is called. */
    @SuppressWarnings("this-escape") // The gates are evaluated only when the operation runs.
    protected Operation(OperationRun run, OperationServices services) {
        this.run = run;
        this.services = services;
        this.localEtcd = services.localEtcd();
        this.observer = services.observer();
        this.lifecycle = services.lifecycle();
        this.stop = new SafeStop(run, services, this::checkGates);
    }

    /** Evaluates the operation's gates on fresh input. By default, these are the stop gates. */
    protected List<GateView> checkGates(GateStage stage) {
        return services.gates().checkStop(stage);
    }

    /** Carries out the request, or its dry run. The restart lock has been released when this method returns. */
    public final OperationResult execute() throws InterruptedException {
        Optional<OperationResult> earlyResult = findEarlyResult();
        if (earlyResult.isPresent()) {
            return earlyResult.get();
        }
        if (run.request().dryRun()) {
            return dryRun();
        }
        try {
            return run();
        } catch (OperationAbortedException e) {
            return abort(e);
        } finally {
            stop.releaseLock();
        }
    }

    /** Returns the result of a request that ends before its gates are checked, usually because it has nothing to do. */
    protected Optional<OperationResult> findEarlyResult() throws InterruptedException {
        return Optional.empty();
    }

    /** Runs the whole procedure. It may leave the restart lock held, which {@link #execute} releases. */
    protected abstract OperationResult run() throws OperationAbortedException, InterruptedException;

    /** Undoes a procedure that was aborted. The restart lock, if it was acquired, is still held. */
    protected OperationResult abort(OperationAbortedException cause) {
        return run.undo(cause);
    }

    /** Evaluates the gates of the operation without changing anything. */
    protected OperationResult dryRun() throws InterruptedException {
        enterDryRun();
        return dryRunResult(checkGates(GateStage.withoutLock(run)));
    }

    /**
     * Acknowledges the problem that has paused the operation. May be called from any thread.
     *
     * @return false if the operation is not waiting for an acknowledgment
     */
    public boolean acknowledge() {
        return false;
    }

    protected final void enterDryRun() {
        run.events().enterPhase(Phase.CHECK, "running the safety checks");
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

    /** Refuses the operation if one of the gates has failed. */
    protected static void refuseIfAnyFails(List<GateView> gates) throws OperationAbortedException {
        List<GateView> failedGates = Gate.failed(gates);
        if (!failedGates.isEmpty()) {
            throw OperationAbortedException.refused(failedGates);
        }
    }

    /** Returns a step as it is spelled for this host. */
    protected final NextStep spell(Step step) {
        return localEtcd.spelling().spell(step);
    }
}
