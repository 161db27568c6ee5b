package io.etcdagent.daemon.request;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * Decides which operations the history keeps. Performs no I/O. All lists have the oldest operation first.
 *
 * <p>Invariant: what has changed nothing has a limit of its own, and so never displaces a change.
 */
public final class Retention {

    public static final int MAX_CHANGES = 100;
    public static final int MAX_WITHOUT_EFFECT = 20;

    private Retention() {}

    /** Returns the operations to keep. */
    public static List<OperationView> select(List<OperationView> operations) {
        List<OperationView> kept = new ArrayList<>();
        for (OperationView operation : operations) {
            if (operation.repetition() != null) {
                findEarlierAttempt(kept, operation).ifPresent(kept::remove);
            }
            // The guard asks again by itself if another host was faster.
            if (!operation.skipped() && !(operation.kind().isGuard() && OperatorRequest.hadNoEffect(operation))) {
                kept.add(operation);
            }
        }
        for (OperatorRequest request : OperatorRequest.group(kept)) {
            if (!request.hasChange()) {
                // Only a release that had nothing to undo can have succeeded.
                request.operations().stream()
                        .filter(operation -> operation.state() == OperationState.SUCCEEDED)
                        .forEach(kept::remove);
            }
        }
        kept.removeAll(
                findExcess(kept.stream().filter(OperatorRequest::hadNoEffect).toList(), MAX_WITHOUT_EFFECT));
        dropOldestChanges(kept);
        return kept;
    }

    private static void dropOldestChanges(List<OperationView> kept) {
        // A running operation may yet be skipped or refused.
        List<OperationView> changes = kept.stream()
                .filter(operation ->
                        !OperatorRequest.hadNoEffect(operation) && operation.state() != OperationState.RUNNING)
                .toList();
        List<OperationView> excess = findExcess(changes, MAX_CHANGES);
        for (OperatorRequest request : OperatorRequest.group(changes)) {
            // The rest of a request would tell another story. Only a request that fills the history by itself is cut.
            if (!Collections.disjoint(request.operations(), excess)
                    && !request.operations().contains(changes.get(changes.size() - 1))) {
                kept.removeAll(request.operations());
            }
        }
        kept.removeAll(excess);
    }

    private static List<OperationView> findExcess(List<OperationView> operations, int limit) {
        return operations.subList(0, Math.max(0, operations.size() - limit));
    }

    /** Returns the operation that has had no effect for the same cause, provided that nothing was changed since. */
    public static Optional<OperationView> findEarlierAttempt(List<OperationView> earlier, OperationView operation) {
        for (int i = earlier.size() - 1;
                i >= 0 && OperatorRequest.hadNoEffect(operation) && !OperatorRequest.isChange(earlier.get(i));
                i--) {
            OperationView candidate = earlier.get(i);
            if (candidate.kind() == operation.kind()
                    && candidate.state() == operation.state()
                    && Objects.equals(candidate.subject(), operation.subject())
                    && firstFailedGate(candidate).equals(firstFailedGate(operation))) {
                return Optional.of(candidate);
            }
        }
        return Optional.empty();
    }

    private static Optional<String> firstFailedGate(OperationView operation) {
        return operation.gates().stream()
                .filter(gate -> !gate.passed())
                .map(GateView::name)
                .findFirst();
    }
}
