package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.host.time.Heartbeat;
import io.etcdagent.daemon.operation.Operation;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationRun;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.daemon.operation.engine.OperationRegistry.TrackedOperation;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The one thread that stops and starts etcd. It runs each accepted operation, and {@link Resumption} in between. */
record OperationWorker(
        OperationServices services,
        OperationSlot slot,
        OperationRegistry registry,
        ResultReview review,
        Resumption resumption,
        Heartbeat heartbeat)
        implements Runnable {

    private static final Logger log = LoggerFactory.getLogger(OperationWorker.class);

    private static final Duration IDLE_PASS_INTERVAL = Duration.ofSeconds(15);
    private static final Duration ACTIVE_PASS_INTERVAL = Duration.ofSeconds(1);

    @Override
    public void run() {
        // A request of the previous agent process may still be on its way to systemd. The check waits for it, so that
        // it cannot take effect after crash recovery has read the state of a unit.
        services.gates().checkControl(OperationKind.RESTART).ifPresent(gate -> log.warn("{}", gate.evidence()));
        try {
            while (true) {
                heartbeat.recordProgress();
                Optional<TrackedOperation> next = slot.takeScheduled();
                if (next.isPresent()) {
                    execute(next.get());
                } else if (slot.isClosed()) {
                    return;
                } else {
                    resumption.runPass();
                    forgetMeasurementIfIdle();
                }
                slot.awaitWork(isIdle() ? IDLE_PASS_INTERVAL : ACTIVE_PASS_INTERVAL);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** A measurement belongs to one maintenance, and says nothing about the next. */
    private void forgetMeasurementIfIdle() {
        if (slot.pendingWork() instanceof PendingWork.None) {
            review.resultCheck().forget();
        }
    }

    private boolean isIdle() {
        PendingWork pending = slot.pendingWork();
        return pending instanceof PendingWork.None
                || (pending.intent().keepsStopped()
                        && !pending.is(MemberState.GUARDED_RESTART)
                        && services.localEtcd().node().isPresent());
    }

    private void execute(TrackedOperation tracked) throws InterruptedException {
        Operation operation = Objects.requireNonNull(tracked.operation());
        OperationRequest request = operation.run.request();
        boolean resumed = operation.run.checkpoint().isCommittedMembershipChange();
        try {
            boolean inSequence = review.isFollowedInPlan(request);
            OperationResult result = runOperation(operation);
            if (inSequence && result.state() == OperationState.SUCCEEDED) {
                result = result.withNotice(result.notice().withoutSteps());
            }
            updatePendingWork(operation.run, result, resumed);
            // The planner knows only this host, and would contradict the client that coordinates a rebuild.
            result = request.belongsToClusterRebuild() ? result : review.withPlan(result, tracked.view());
            if (isCompared(request) && endsMaintenance(result)) {
                result = review.compare(
                        result,
                        result.state() == OperationState.SUCCEEDED,
                        Optional.of(operation.run.node().cluster()),
                        tracked.events());
            }
            registry.complete(tracked, result);
        } finally {
            slot.release(tracked);
        }
    }

    /** Runs before the result is published, so that a request that the result recommends is accepted. */
    private void updatePendingWork(OperationRun run, OperationResult result, boolean resumed)
            throws InterruptedException {
        OperationCheckpoint checkpoint = run.checkpoint();
        resumption.onEnded(run, result);
        if (checkpoint.holdDownReason() != null) {
            resumption.runPass();
        } else if (result.unfinished()) {
            slot.setPendingWork(describeUnfinished(run, result));
        } else if (resumed
                || (!run.request().dryRun() && canChangePendingWork(checkpoint.plannedState(), result.state()))) {
            resumption.runPass();
        }
    }

    private PendingWork describeUnfinished(OperationRun run, OperationResult result) {
        OperationCheckpoint checkpoint = run.checkpoint();
        // A member that has failed its start gates can be recovered before the first pass of crash recovery.
        MemberState state = checkpoint.plannedState().at(checkpoint.phase());
        boolean unhealthy = !state.isChange()
                && checkpoint.phase() == Phase.VERIFY
                && !result.gates().isEmpty();
        if (unhealthy && (state == MemberState.STARTING || state == MemberState.RESTARTING)) {
            return CrashRecovery.retryStart(
                    state,
                    run.node().label(),
                    Gate.summary(result.gates()),
                    services.localEtcd().spelling());
        }
        Notice notice = result.notice().asCauseOf(checkpoint.kind().displayName() + " is not finished.");
        return unhealthy ? new PendingWork.Unfinished(state, notice) : new PendingWork.Cleanup(notice);
    }

    /** Returns false if the caller need not wait for a pass of crash recovery. */
    private static boolean canChangePendingWork(MemberState planned, OperationState result) {
        return switch (planned) {
            // These begin and end with an idle member.
            case RESTARTING, DEFRAGMENTING -> false;
            // A start that fails its verification ends the maintenance too.
            case STARTING -> result == OperationState.SUCCEEDED || result == OperationState.FAILED;
            default -> result == OperationState.SUCCEEDED;
        };
    }

    private OperationResult runOperation(Operation operation) throws InterruptedException {
        try {
            OperationRequest request = operation.run.request();
            // A resumed operation has touched the member already.
            if (isCompared(request) && !operation.run.checkpoint().isCommittedMembershipChange()) {
                forgetMeasurementIfIdle();
                operation.run.onFirstChange(
                        () -> review.resultCheck().recordBefore(request, operation.run.findUnfinishedPredecessor()));
            }
            return operation.execute();
        } catch (RuntimeException e) {
            log.error("Operation {} failed with an internal error", operation.run.id(), e);
            return OperationResult.unfinished(
                    ResultReview.internalError(operation.run.request().kind().displayName(), e));
        }
    }

    private static boolean isCompared(OperationRequest request) {
        return !request.dryRun() && ResultCheck.covers(request.kind());
    }

    /** Returns false if a later operation, or crash recovery, has yet to bring the member back. */
    private boolean endsMaintenance(OperationResult result) {
        PendingWork pending = slot.pendingWork();
        if (result.state() == OperationState.REFUSED) {
            return pending instanceof PendingWork.None;
        }
        // A success has only its cleanup left, which may have failed because of the very loss that must be reported.
        boolean memberIsBack = !result.unfinished() || result.state() == OperationState.SUCCEEDED;
        return memberIsBack && !pending.intent().keepsStopped();
    }
}
