package io.etcdagent.ctl.core;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.util.List;

/**
 * Reduces the progress of an operation to what an operator would have done by hand. JSON and {@code history ID} show
 * everything.
 */
public final class BriefProgress {

    private BriefProgress() {}

    /** Returns whether a restart or a defragmentation changes only the agent's own state in this phase. */
    public static boolean isBookkeeping(Phase phase) {
        return phase == Phase.RECORD || phase == Phase.RESCUE_TIMER || phase == Phase.CLEANUP;
    }

    /** Returns whether the phase that the operation has entered is worth a line that stays on the screen. */
    static boolean isMainStep(OperationView operation) {
        boolean addsMember = operation.kind() == OperationKind.RECOVER || operation.kind() == OperationKind.JOIN;
        return switch (operation.phase()) {
            case QUEUE, CHECK, MOVE_LEADER, RECORD, RESCUE_TIMER, STOPPED, ADD, CATCH_UP, PROMOTE, COMPARE, CLEANUP ->
                false;
            case STOP, MOVE_ASIDE, VERIFY -> !addsMember;
            case COMPACT, DEFRAGMENT, REMOVE, BOOTSTRAP, START -> true;
        };
    }

    /** Returns the message or, while a member is starting, the first thing that it lacks in place of all its gates. */
    public static String describe(Phase phase, String message, List<GateView> gates) {
        return gates.stream()
                .filter(gate -> phase == Phase.VERIFY && !gate.passed() && !gate.is(GateId.SETTLED))
                .findFirst()
                .map(gate -> "not ready yet: " + gate.evidence())
                .orElse(message);
    }
}
