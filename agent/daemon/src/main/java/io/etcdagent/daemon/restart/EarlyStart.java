package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.OperationAbortedException;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.SafeStop;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;

/**
 * Ends a maintenance during which another program may have started etcd: a package's script, configuration management,
 * or a service that requires etcd. Nothing prevents such a start, but that process may lack the result of the work. It is
 * therefore restarted under the same record and gates. If they refuse, it goes on running, and the operation fails.
 */
record EarlyStart(OperationRun run, OperationServices services, SafeStop stop) {

    /**
     * Starts and verifies the member after a command. Any etcd that already runs is restarted, because no check
     * sees all that the work may have changed, such as a library.
     *
     * @param stopped the operation that has stopped etcd, whose options apply again
     */
    OperationResult startAfterWork(OperationCheckpoint stopped) throws InterruptedException {
        try {
            UnitState state = run.readUnitState();
            if (state.isDown() || state.isAutoRestarting()) {
                return services.lifecycle().startAndVerify(run, null);
            }
        } catch (OperationAbortedException ignored) {
            // etcd may be running, and a second stop does no harm if it is not.
        }
        return restart(stopped, "Another program started etcd before the work had ended");
    }

    /** Like {@link #startAfterWork}, if it is unknown when the work ended. Restarts etcd only if it lacks a change. */
    OperationResult startAfterStop(OperationCheckpoint stopped) throws InterruptedException {
        PendingRestart pending = services.localEtcd().checkPendingRestart();
        return pending.isPending()
                ? restart(
                        stopped, "Another program started etcd, and since then " + String.join("; ", pending.reasons()))
                : services.lifecycle().startAndVerify(run, null);
    }

    private OperationResult restart(OperationCheckpoint stopped, String cause) throws InterruptedException {
        // From this phase on, crash recovery starts etcd.
        run.advance(Phase.START, "restarting etcd, which another program has started too early");
        try {
            stop.stopAgain(OperationRequest.of(OperationKind.RESTART)
                    .withAllowOutage(stopped.allowOutage())
                    .withOverrides(stopped.overrides()));
        } catch (OperationAbortedException e) {
            return keepRunning(cause + ", and it cannot be restarted now.", e.toResult(OperationKind.RESTART));
        }
        return services.lifecycle().startAndVerify(run, null).withDetail(cause + ", so it was restarted.");
    }

    /** Verifies the member as it is and ends the maintenance, which would otherwise block its repair. */
    private OperationResult keepRunning(String failure, OperationResult refusal) throws InterruptedException {
        Notice notice = Notice.of(run.node().memberName() + " runs, but may lack the change.")
                .withDetail(failure)
                .withDetails(refusal.notice().details());
        try {
            // Cancels a stop job that is still queued, which must not outlast the record.
            services.lifecycle().starter().startOrFail();
        } catch (UnitException e) {
            return OperationResult.unfinished(
                    Notice.of("Cannot start etcd: " + e.getMessage()).withDetail(failure));
        }
        OperationResult result = services.lifecycle().startAndVerify(run, failure);
        if (result.unfinished() || !result.gates().isEmpty()) {
            return result;
        }
        NextStep retry = services.localEtcd().spelling().here("After fixing the cause", Operate.RESTART);
        return result.withNotice(notice.withNext(retry)).withGates(refusal.gates());
    }
}
