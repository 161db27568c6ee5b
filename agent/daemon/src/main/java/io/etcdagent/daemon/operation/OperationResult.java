package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The outcome of an operation.
 *
 * @param gates the gates that failed, or all gates after a dry run
 * @param unfinished whether {@code CrashRecovery} has work remaining: a member that is not healthy, or a disruption
 *     record or checkpoint that could not be cleared
 * @param space the size of the database files before and after a successful defragmentation
 * @param skipped whether the operation had nothing to do
 */
public record OperationResult(
        OperationState state,
        Notice notice,
        List<GateView> gates,
        boolean unfinished,
        @Nullable DbSizeChange space,
        boolean skipped) {

    /** Returns the result of an operation that succeeded because it had nothing to do. */
    public static OperationResult skipped(Notice notice) {
        return new OperationResult(OperationState.SUCCEEDED, notice, List.of(), false, null, true);
    }

    public static OperationResult of(OperationState state, String summary) {
        return of(state, Notice.of(summary));
    }

    public static OperationResult of(OperationState state, Notice notice) {
        return new OperationResult(state, notice, List.of(), false, null, false);
    }

    /** Returns a failure that leaves work for {@code CrashRecovery}. */
    public static OperationResult unfinished(Notice notice) {
        return new OperationResult(OperationState.FAILED, notice, List.of(), true, null, false);
    }

    /** Returns the result of an operation that was refused by the given gates. */
    public static OperationResult refused(OperationKind kind, List<GateView> failedGates) {
        return of(OperationState.REFUSED, abortSummary(kind, OperationState.REFUSED))
                .withGates(failedGates);
    }

    /** Returns the summary for an operation that had no effect, such as "Restart refused. Nothing was stopped." */
    public static String abortSummary(OperationKind kind, OperationState state) {
        return kind.displayName() + " " + state.wireName() + ". " + kind.noChangeMessage();
    }

    /**
     * Returns a copy for an undone operation that leaves etcd down. A refusal becomes a failure, because a refusal
     * implies that nothing was changed.
     *
     * @param explanation the sentence that follows the outcome in the summary
     */
    public OperationResult withEtcdDown(OperationKind kind, String explanation) {
        OperationState newState = state == OperationState.REFUSED ? OperationState.FAILED : state;
        String summary = kind.displayName() + " " + newState.wireName() + ". " + explanation;
        return new OperationResult(
                newState, new Notice(summary, notice.details(), notice.next()), gates, unfinished, space, skipped);
    }

    public OperationResult withNotice(Notice newNotice) {
        return new OperationResult(state, newNotice, gates, unfinished, space, skipped);
    }

    /** Returns a copy that has failed, for an operation whose own steps may have succeeded. */
    public OperationResult asFailure(Notice newNotice) {
        return new OperationResult(OperationState.FAILED, newNotice, gates, unfinished, space, /* skipped= */ false);
    }

    public OperationResult withDetail(String detail) {
        return withNotice(notice.withDetail(detail));
    }

    public OperationResult withGates(List<GateView> newGates) {
        return new OperationResult(state, notice, List.copyOf(newGates), unfinished, space, skipped);
    }

    public OperationResult withSpace(@Nullable DbSizeChange newSpace) {
        return new OperationResult(state, notice, gates, unfinished, newSpace, skipped);
    }

    /** Returns a copy that leaves work for {@code CrashRecovery}, as described by the detail. */
    public OperationResult withPendingCleanup(String detail) {
        return new OperationResult(state, notice.withDetail(detail), gates, true, space, skipped);
    }

    /** Returns the notice as one line. */
    public String message() {
        return notice.text();
    }
}
