package io.etcdagent.daemon.api;

import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.http.ApiException;
import io.etcdagent.daemon.http.Caller;
import io.etcdagent.daemon.http.ProblemType;
import io.etcdagent.daemon.http.Response.Subscriber;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.RequestRefused;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Starts operations on this node's member, cancels them, and lets clients follow them. */
public final class OperationsApi implements AgentApi.Operations {

    /** Shorter than clients wait for an answer. If the gates take longer, the operation itself finds out. */
    private static final Duration REFUSED_WITHIN = Duration.ofSeconds(4);

    private static final Duration CANCELLED_WITHIN = Duration.ofSeconds(3);

    private final Operations operations;
    private final Consumer<List<GateView>> refusals;
    private final Executor askers;

    /** @param refusals receives the gates that refuse a request before it becomes an operation */
    public OperationsApi(Operations operations, Consumer<List<GateView>> refusals, Executor askers) {
        this.operations = operations;
        this.refusals = refusals;
        this.askers = askers;
    }

    @Override
    public OperationView start(OperationRequest request, Optional<IdempotencyKey> key, Caller caller)
            throws ApiException {
        try {
            if (operations.under(key).isEmpty()) {
                operations.refuseRegardlessOfGates(request);
                refuseIfGatesAreClosed(request);
            }
            return operations.submit(request, caller.name(), Duration.ZERO, key);
        } catch (RequestRefused rejected) {
            throw refusal(rejected);
        }
    }

    /**
     * Refuses at once, with the closed gates, what the operation would refuse in a moment. If somebody else holds the
     * restart lock, the request is let through and waits for its turn: what closes the gates now is most likely the
     * holder's work. It is also let through if there is no answer in time, because the operation checks the gates
     * itself.
     */
    private void refuseIfGatesAreClosed(OperationRequest wanted) throws ApiException {
        boolean judgesForItself = wanted.kind() == OperationKind.START
                || wanted.kind() == OperationKind.CLEAR_ALARM
                || wanted.kind() == OperationKind.REBUILD;
        if (wanted.dryRun() || judgesForItself || operations.wouldJoinRebuiltCluster(wanted)) {
            return;
        }
        List<GateView> closed;
        try {
            closed = CompletableFuture.supplyAsync(() -> operations.closedGates(wanted), askers)
                    .completeOnTimeout(List.of(), REFUSED_WITHIN.toMillis(), TimeUnit.MILLISECONDS)
                    .join();
        } catch (RejectedExecutionException busy) {
            return;
        }
        if (!closed.isEmpty()) {
            refusals.accept(closed);
            throw new ApiException(ProblemType.REFUSED_BY_GATE.because(
                    wanted.kind().nothingDone() + ": blocked by " + Gate.summary(closed) + "; see: etcd-agentctl "
                            + (wanted.kind() == OperationKind.RECOVER ? "recover --dry-run" : "gates"),
                    closed));
        }
    }

    @Override
    public List<OperationView> operations() {
        return operations.list();
    }

    @Override
    public OperationView operation(String id) throws ApiException {
        return progress(id).view();
    }

    private OperationEvents progress(String id) throws ApiException {
        try {
            return operations.events(id);
        } catch (RequestRefused rejected) {
            throw refusal(rejected);
        }
    }

    /** {@inheritDoc} Returns the operation once it has ended, or its current state after a few seconds. */
    @Override
    public OperationView cancel(String id, Caller caller) throws ApiException {
        try {
            operations.cancel(id);
        } catch (RequestRefused rejected) {
            throw refusal(rejected);
        }
        OperationEvents progress = progress(id);
        CompletableFuture<Boolean> ended = new CompletableFuture<>();
        Runnable leave = progress.listen(event -> {
            if (hasEnded(event)) {
                ended.complete(true);
            }
        });
        ended.completeOnTimeout(false, CANCELLED_WITHIN.toMillis(), TimeUnit.MILLISECONDS)
                .join();
        leave.run();
        return progress.view();
    }

    private static boolean hasEnded(OperationEvent event) {
        return event.operation().state() != OperationState.RUNNING;
    }

    @Override
    public Runnable followOperation(String id, Subscriber<? super OperationEvent> subscriber) throws ApiException {
        return progress(id).listen(event -> {
            subscriber.next(event);
            if (hasEnded(event)) {
                subscriber.end();
            }
        });
    }

    static ApiException refusal(RequestRefused rejected) {
        String words = rejected.words();
        return new ApiException(
                switch (rejected.why()) {
                    case GATE -> ProblemType.REFUSED_BY_GATE.because(words, rejected.closedGates());
                    case CONFLICT -> ProblemType.CONFLICT.because(words, rejected.inTheWay());
                    case KEY_REUSED -> ProblemType.IDEMPOTENCY_KEY_REUSED.because(words, rejected.inTheWay());
                    case UNSUPPORTED -> ProblemType.BAD_REQUEST.because(words);
                    case NOT_READY -> ProblemType.NOT_READY.because(words);
                    case NOT_FOUND -> ProblemType.NOT_FOUND.because(words);
                });
    }
}
