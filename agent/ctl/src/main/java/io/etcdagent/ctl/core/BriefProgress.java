package io.etcdagent.ctl.core;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Reduces the progress of a restart to what an operator would have done by hand. JSON and {@code history ID} show
 * everything.
 */
public final class BriefProgress {

    private static final Set<OperationKind> ROUTINE_KINDS =
            Set.of(OperationKind.RESTART, OperationKind.STOP, OperationKind.START, OperationKind.DEFRAGMENT);

    private BriefProgress() {}

    /** Returns whether a restart or a defragmentation changes only the agent's own state in this phase. */
    public static boolean isBookkeeping(Phase phase) {
        return phase == Phase.RECORD || phase == Phase.RESCUE_TIMER || phase == Phase.CLEANUP;
    }

    /**
     * Returns the text to show for an event, or empty to omit it. Only the event that announces a phase can be omitted,
     * because a later one reports a result, a delay or a warning.
     */
    static Optional<String> describe(OperationEvent event, @Nullable OperationEvent previous) {
        OperationView operation = event.operation();
        if (!ROUTINE_KINDS.contains(operation.kind())) {
            return Optional.of(operation.message());
        }
        Phase phase = operation.phase();
        boolean announcesPhase =
                previous == null ? event.sequence() == 1 : previous.operation().phase() != phase;
        boolean minorPhase = isBookkeeping(phase)
                || phase == Phase.QUEUE
                || phase == Phase.MOVE_LEADER
                || (operation.kind() == OperationKind.STOP && phase == Phase.STOPPED);
        return announcesPhase && minorPhase
                ? Optional.empty()
                : Optional.of(describe(phase, operation.message(), operation.gates()));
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
