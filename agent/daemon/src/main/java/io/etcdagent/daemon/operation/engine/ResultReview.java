package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.steps.Advisor;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.comparison.ResultCheck;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Completes a result before it is published: with the comparison of before and after, and with the planner's steps. */
record ResultReview(Advisor advisor, ResultCheck resultCheck, OperationSlot slot) {

    private static final Logger log = LoggerFactory.getLogger(ResultReview.class);

    List<GateView> withPlan(List<GateView> gates, Optional<String> endedOperation) {
        return Gate.failed(gates).isEmpty()
                ? gates
                : withSteps(gates, advisor.nextSteps(slot.pendingWork().intent(), endedOperation));
    }

    private static List<GateView> withSteps(List<GateView> gates, List<NextStep> steps) {
        return gates.stream()
                .map(gate -> gate.passed() || !gate.next().isEmpty() || gate.retryWith() != null
                        ? gate
                        : gate.withNext(steps))
                .toList();
    }

    OperationResult withPlan(OperationResult result, OperationView operation) {
        Optional<String> endedOperation = Optional.of(operation.id()).filter(ignored -> !result.unfinished());
        Intent pending = slot.pendingWork().intent();
        // The owner of a maintenance must not be told to wait for itself.
        Intent intent = pending == Intent.AWAIT_OWNER && operation.requestId() != null ? Intent.KEEP_STOPPED : pending;
        if (!Gate.failed(result.gates()).isEmpty()) {
            List<String> overridable = GateId.overridableNames(operation.kind());
            // Whoever restores a backup wants the lost writes back, and would give them up by following that step.
            List<NextStep> steps = advisor.nextSteps(intent, endedOperation).stream()
                    .filter(step ->
                            operation.kind() != OperationKind.RESTORE || !step.is(Call.of(Call.Kind.ACCEPT_ROLLBACK)))
                    .toList();
            return result.withGates(withSteps(result.gates(), steps).stream()
                    .map(gate -> gate.overridableOnlyIfIn(overridable))
                    .toList());
        }
        boolean failed = result.state() == OperationState.FAILED || result.state() == OperationState.REFUSED;
        return failed && result.notice().next().isEmpty()
                ? result.withNotice(result.notice().withNext(advisor.nextSteps(intent, endedOperation)))
                : result;
    }

    /**
     * Returns whether the plan has this operation ahead of another command, as in "stop, then recover". A next step in its
     * result would contradict that command.
     */
    boolean isFollowedInPlan(OperationRequest request) {
        try {
            return (request.kind() == OperationKind.STOP || request.kind() == OperationKind.LEAVE)
                    && !request.dryRun()
                    && advisor.nextSteps(slot.pendingWork().intent(), Optional.empty()).stream()
                            .anyMatch(step -> step.continuesAfter(request.kind()));
        } catch (RuntimeException e) {
            log.error("The planner failed with an internal error", e);
            return false;
        }
    }

    /** Ends a procedure in the comparison of before and after. See {@link ResultCheck#verify}. */
    OperationResult compare(OperationResult result, boolean done, Optional<ClusterId> cluster, OperationEvents events)
            throws InterruptedException {
        try {
            return resultCheck.verify(result, done, cluster, events);
        } catch (RuntimeException e) {
            log.error("The comparison of before and after failed with an internal error", e);
            return result.asFailure(internalError("The check of the result", e));
        }
    }

    static Notice internalError(String activity, RuntimeException e) {
        return Notice.of(activity + " failed with an internal error.")
                .withDetail(e.toString())
                .withNext(NextCommands.AGENT_LOG);
    }
}
