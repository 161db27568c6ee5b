package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.coordination.CoordinationException.ContentionException;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Thrown to end an operation before its point of no return. {@link Operation#abort} then undoes it.
 *
 * <p>The factory methods take only the cause. The outcome, such as "Restart failed. Nothing was stopped.", is added by
 * this class.
 */
public final class OperationAbortedException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient Function<OperationKind, OperationResult> result;

    private OperationAbortedException(
            String message, @Nullable Throwable cause, Function<OperationKind, OperationResult> result) {
        super(message, cause);
        this.result = result;
    }

    public static OperationAbortedException refused(List<GateView> failedGates) {
        return new OperationAbortedException("Refused.", null, kind -> OperationResult.refused(kind, failedGates));
    }

    public static OperationAbortedException refused(String reason, List<GateView> failedGates) {
        return new OperationAbortedException(
                reason, null, kind -> OperationResult.refused(kind, failedGates).withDetail(reason));
    }

    /** Converts contention into a refusal, because an operation that has to wait its turn has not failed. */
    static OperationAbortedException refused(ContentionException cause) {
        return refused(List.of(GateView.fail(cause.gate(), cause.getMessage() + ".")));
    }

    public static OperationAbortedException failed(String reason) {
        return failed(Notice.of(reason));
    }

    /** Returns a failure with the reason "{@code action}: message of the cause". */
    public static OperationAbortedException failed(String action, Exception cause) {
        return failed(Notice.of(action + ": " + cause.getMessage()), cause);
    }

    /** Returns a failure whose reason is the message of the cause. */
    public static OperationAbortedException failed(Exception cause) {
        return failed(Notice.of(String.valueOf(cause.getMessage())), cause);
    }

    public static OperationAbortedException failed(Notice reason) {
        return failed(reason, null);
    }

    public static OperationAbortedException failed(Notice reason, @Nullable Exception cause) {
        OperationState state = OperationState.FAILED;
        return new OperationAbortedException(
                reason.text(),
                cause,
                kind -> OperationResult.of(state, reason.asCauseOf(OperationResult.abortSummary(kind, state))));
    }

    /** Returns a failure of an operation that has already had an effect. The notice is reported unchanged. */
    public static OperationAbortedException incomplete(Notice notice, List<GateView> failedGates) {
        return new OperationAbortedException(
                notice.text(),
                null,
                kind -> OperationResult.of(OperationState.FAILED, notice).withGates(failedGates));
    }

    public static OperationAbortedException canceled() {
        OperationState state = OperationState.CANCELED;
        return new OperationAbortedException(
                "Canceled.", null, kind -> OperationResult.of(state, OperationResult.abortSummary(kind, state)));
    }

    /** Returns the result of the operation, assuming that the undo succeeds. */
    public OperationResult toResult(OperationKind kind) {
        return result.apply(kind);
    }
}
