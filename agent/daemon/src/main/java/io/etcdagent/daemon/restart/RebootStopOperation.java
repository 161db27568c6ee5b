package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.host.systemd.RebootCheck;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.util.Optional;

/**
 * Stops etcd for a reboot that the caller makes with its own privileges. {@code CrashRecovery} verifies the member after
 * the boot, and removes the record. Without a boot, only a start does that.
 *
 * <p>After the caller's command, all gates are checked again: the command may have started etcd, or have broken its next
 * start, and a boot bypasses the preflight.
 */
public final class RebootStopOperation extends StopOperation {

    private final RebootCheck rebootCheck;

    public RebootStopOperation(OperationRun run, OperationServices services, RebootCheck rebootCheck) {
        super(run, services);
        this.rebootCheck = rebootCheck;
    }

    @Override
    protected OperationResult run() throws OperationAbortedException, InterruptedException {
        boolean afterCommand = run.findUnfinishedPredecessor()
                .filter(stopped -> stopped.isContinuedBy(run.request()))
                .isPresent();
        return afterCommand ? continueAfterCommand() : super.run();
    }

    @Override
    protected Optional<OperationResult> findEarlyResult() {
        if (!run.request().ifRequired()) {
            return Optional.empty();
        }
        try {
            return rebootCheck.isRequired()
                    ? Optional.empty()
                    : Optional.of(OperationResult.skipped(Notice.of(run.node().memberName() + " requires no reboot.")));
        } catch (UnitException e) {
            return Optional.of(notRebooted(OperationAbortedException.failed(e)));
        }
    }

    /** Takes over the maintenance. Until its checkpoint is written, the stop for the command remains in effect. */
    private OperationResult continueAfterCommand() throws InterruptedException {
        try {
            run.events().enterPhase(Phase.CHECK, "running the safety checks");
            run.inheritBaseline(localEtcd.latestView());
            stop.stopAgain(run.request());
            return takeOver("recording that the host is about to reboot");
        } catch (OperationAbortedException e) {
            return notRebooted(e);
        } catch (OperationStoreException e) {
            return notRebooted(OperationAbortedException.failed(e));
        }
    }

    private OperationResult notRebooted(OperationAbortedException cause) {
        return cause.toResult(OperationKind.STOP_FOR_REBOOT)
                .withEtcdDown(OperationKind.STOP_FOR_REBOOT, run.node().memberName() + " is not rebooted.");
    }
}
