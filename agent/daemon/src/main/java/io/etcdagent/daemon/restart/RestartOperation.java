package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Step;
import java.util.Optional;

/** Stops etcd, starts it, and waits until the member is healthy. */
public final class RestartOperation extends Operation {

    public RestartOperation(OperationRun run, OperationServices services) {
        super(run, services);
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        stop.acquireLock();
        stop.awaitGates();
        Optional<String> failure = stop.stopForRestart();
        return lifecycle.startAndVerify(run, failure.orElse(null));
    }

    /**
     * Returns a result if a conditional restart is unnecessary or its condition cannot be checked, or empty if the
     * restart should proceed.
     */
    @Override
    protected Optional<OperationResult> findEarlyResult() {
        if (!run.request().ifRequired()) {
            return Optional.empty();
        }
        PendingRestart pending = localEtcd.checkPendingRestart();
        if (pending.need() == PendingRestart.Need.REQUIRED) {
            run.reportProgress(pending.describe());
            return Optional.empty();
        }
        return Optional.of(pending.error()
                .map(error -> OperationAbortedException.failed(
                                withWayOut(error).asCauseOf("Cannot determine whether a restart is required."))
                        .toResult(OperationKind.RESTART))
                .orElseGet(() -> skipped(pending.describe())));
    }

    private static OperationResult skipped(String reason) {
        return OperationResult.skipped(Notice.of("Restart skipped. " + OperationKind.RESTART.noChangeMessage())
                .withDetail(reason));
    }

    private Notice withWayOut(Notice error) {
        return error.next().isEmpty() ? error.withNext(spell(Step.here("To restart anyway", Operate.RESTART))) : error;
    }
}
