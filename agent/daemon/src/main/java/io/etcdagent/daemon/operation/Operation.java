package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import java.util.List;
import java.util.Optional;

/** An operation on this node's member. It runs from beginning to end on the thread of {@link Operations}. */
abstract class Operation {

    final OperationRun run;
    final Dependencies deps;

    Operation(OperationRun run) {
        this.run = run;
        this.deps = run.deps();
    }

    /** Carries out the whole procedure. When it returns, the operation no longer holds the restart lock. */
    abstract Result run() throws InterruptedException;

    /** Checks the gates that the operation would have to pass, and changes nothing. */
    Result dryRun() {
        run.events().enter(Phase.CHECK, "checking the gates for a dry run");
        return endOfDryRun(deps.gates().dryRun(run.request()));
    }

    /** The result of a dry run, with all gates, including the open ones. */
    final Result endOfDryRun(List<GateView> gates) {
        List<GateView> closed = Gate.closedAmong(gates);
        return closed.isEmpty()
                ? Result.of(OperationState.SUCCEEDED, "dry run: all gates are open; " + run.nothingDone(), gates)
                : Result.of(OperationState.REFUSED, "dry run: blocked by " + Gate.summary(closed), gates);
    }

    /**
     * How an operation ended.
     *
     * @param gates the gates that refused the operation or did not open in time; all gates after a dry run
     * @param unfinished whether something is left for {@link CrashRecovery}: a member that is not back, or a record or
     *     journal entry that could not be cleared
     * @param space the size of the backend files before and after a successful defragmentation
     */
    record Result(
            OperationState state,
            String message,
            List<GateView> gates,
            boolean unfinished,
            Optional<DbSizeChange> space) {

        static Result of(OperationState state, String message) {
            return of(state, message, List.of());
        }

        static Result of(OperationState state, String message, List<GateView> gates) {
            return new Result(state, message, gates, false, Optional.empty());
        }

        /** A failure that leaves something for {@link CrashRecovery}. */
        static Result unfinished(String message, List<GateView> gates) {
            return new Result(OperationState.FAILED, message, gates, true, Optional.empty());
        }

        /** The same result, with another sentence. It comes first, because the message may end with a command. */
        Result precededBy(String sentence) {
            return new Result(state, sentence + " " + message, gates, unfinished, space);
        }

        /** The same result, but with something left for {@link CrashRecovery}. */
        Result butLeft(String what) {
            return new Result(state, message + "; " + what, gates, true, space);
        }
    }

    /** Ends an operation before its point of no return; the code that catches it undoes what was begun. */
    static final class NotStopped extends Exception {

        private static final long serialVersionUID = 1;

        private final transient Result result;

        private NotStopped(Result result) {
            super(result.message());
            this.result = result;
        }

        static NotStopped refused(String message, List<GateView> closed) {
            return new NotStopped(Result.of(OperationState.REFUSED, message, closed));
        }

        static NotStopped failed(String message) {
            return new NotStopped(Result.of(OperationState.FAILED, message));
        }

        /** Something was done before these gates failed. */
        static NotStopped failed(String message, List<GateView> closed) {
            return new NotStopped(Result.of(OperationState.FAILED, message, List.copyOf(closed)));
        }

        static NotStopped cancelled(OperationRun run) {
            return new NotStopped(Result.of(OperationState.CANCELED, "cancelled on request; " + run.nothingDone()));
        }

        /** How the operation ends if everything can be undone. */
        Result result() {
            return result;
        }
    }
}
