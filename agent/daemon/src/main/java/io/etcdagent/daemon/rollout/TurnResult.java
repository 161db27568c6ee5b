package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.operation.MaintenanceOwners.Presence;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.util.List;

/**
 * How far a member has come in a client's rollout, judging by the operations of its own agent.
 *
 * @param message the cause of a failure, or empty
 */
record TurnResult(RolloutMemberState state, String message) {

    /**
     * Judges a turn. A member counts as done only if the client's own last step has succeeded: a boot or an operator's
     * start also ends a maintenance, but says nothing about the command. Performs no I/O.
     *
     * @param operations those with the rollout's ID, latest first
     * @param owner the client's process on this host
     * @param open whether one of the operations still runs, or the member is still stopped for them
     */
    static TurnResult of(List<OperationView> operations, Presence owner, boolean open) {
        if (owner == Presence.ALIVE || operations.isEmpty()) {
            return new TurnResult(
                    owner == Presence.ALIVE ? RolloutMemberState.RUNNING : RolloutMemberState.PENDING, "");
        }
        OperationView last = operations.get(0);
        // A member that is stopped for a command whose process has gone waits for an operator, and so is left.
        if (open
                && (owner == Presence.UNKNOWN
                        || last.state() == OperationState.RUNNING
                        || last.kind() == OperationKind.STOP_FOR_REBOOT)) {
            return new TurnResult(RolloutMemberState.RUNNING, "");
        }
        boolean meantToReboot = operations.stream()
                .anyMatch(operation -> operation.kind() == OperationKind.STOP_FOR_REBOOT && !operation.skipped());
        boolean isLastStep = meantToReboot
                ? last.kind() == OperationKind.STOP_FOR_REBOOT && !last.awaitsBoot()
                : last.kind() == OperationKind.START || last.kind() == OperationKind.RESTART;
        String failure = last.failure();
        if (isLastStep && last.hasDoneItsWork() && failure == null) {
            return new TurnResult(RolloutMemberState.SUCCEEDED, "");
        }
        Notice notice = last.notice();
        String cause = last.state() == OperationState.SUCCEEDED || notice == null
                ? "Its turn was cut short."
                : notice.summary();
        return new TurnResult(RolloutMemberState.FAILED, failure == null ? cause : failure);
    }
}
