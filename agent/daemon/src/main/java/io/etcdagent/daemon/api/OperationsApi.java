package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Response.Subscriber;
import io.etcdagent.daemon.decision.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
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
import java.util.function.Function;

/** Starts, cancels and streams operations on the local member. */
public final class OperationsApi implements AgentApi.Operations {

    /** Must be shorter than the client's request timeout. */
    private static final Duration GATE_CHECK_TIMEOUT = Duration.ofSeconds(4);

    private static final Duration CANCEL_TIMEOUT = Duration.ofSeconds(3);

    private final Operations operations;
    private final Function<OperationKind, Optional<String>> restartCheck;
    private final Consumer<List<GateView>> refusalListener;
    private final Executor gateExecutor;

    /**
     * Creates an instance.
     *
     * @param restartCheck returns the reason if the agent is restarting and cannot run an operation of that kind yet
     * @param refusalListener receives the failed gates of each request that is refused before it starts
     */
    public OperationsApi(
            Operations operations,
            Function<OperationKind, Optional<String>> restartCheck,
            Consumer<List<GateView>> refusalListener,
            Executor gateExecutor) {
        this.operations = operations;
        this.restartCheck = restartCheck;
        this.refusalListener = refusalListener;
        this.gateExecutor = gateExecutor;
    }

    @Override
    public OperationView start(OperationRequest request, Optional<IdempotencyKey> key, Caller caller)
            throws ApiException {
        try {
            if (operations.findByKey(key).isEmpty()) {
                refuseIfRestarting(request.kind());
                operations.checkAdmissible(request);
                checkGates(request);
            }
            return operations.submit(request, caller.name(), Duration.ZERO, key);
        } catch (RequestRefusedException e) {
            throw toApiException(e);
        }
    }

    private void refuseIfRestarting(OperationKind kind) throws ApiException {
        Optional<String> reason = restartCheck.apply(kind);
        if (reason.isPresent()) {
            throw ProblemType.RESTARTING.toException(reason.get() + " The agent is restarting. Nothing was changed.");
        }
    }

    /**
     * Fails fast if the operation would be refused by its gates. The request is admitted if another agent holds the
     * restart lock, because that agent's operation is the likely cause of any gate failure. The request is also
     * admitted if the check times out, because the operation evaluates the gates itself.
     */
    private void checkGates(OperationRequest request) throws ApiException {
        if (request.dryRun() || !operations.hasAdmissionGates(request)) {
            return;
        }
        List<GateView> failedGates;
        try {
            failedGates = CompletableFuture.supplyAsync(() -> operations.failedGates(request), gateExecutor)
                    .completeOnTimeout(List.of(), GATE_CHECK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                    .join();
        } catch (RejectedExecutionException e) {
            return;
        }
        if (!failedGates.isEmpty()) {
            refusalListener.accept(failedGates);
            Notice notice = OperationResult.refused(request.kind(), failedGates).notice();

            throw toApiException(new RequestRefusedException(notice, operations.withPlan(failedGates)));
        }
    }

    @Override
    public List<OperationView> operations() {
        return operations.list();
    }

    @Override
    public OperationView operation(String id) throws ApiException {
        return events(id).view();
    }

    private OperationEvents events(String id) throws ApiException {
        try {
            return operations.events(id);
        } catch (RequestRefusedException e) {
            throw toApiException(e);
        }
    }

    /** {@inheritDoc} Waits a few seconds for the operation to finish before returning its state. */
    @Override
    public OperationView cancel(String id, Caller caller) throws ApiException {
        try {
            // Canceling also acknowledges a data mismatch. A mismatch is reported only after the operation can no
            // longer be canceled, so the two cases never overlap.
            if (!operations.acknowledge(id)) {
                operations.cancel(id);
            }
        } catch (RequestRefusedException e) {
            throw toApiException(e);
        }
        OperationEvents events = events(id);
        CompletableFuture<Boolean> finished = new CompletableFuture<>();
        Runnable unsubscribe = events.subscribe(event -> {
            if (isFinished(event)) {
                finished.complete(true);
            }
        });
        finished.completeOnTimeout(false, CANCEL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .join();
        unsubscribe.run();
        return events.view();
    }

    private static boolean isFinished(OperationEvent event) {
        return event.operation().state() != OperationState.RUNNING;
    }

    @Override
    public Runnable followOperation(String id, Subscriber<? super OperationEvent> subscriber) throws ApiException {
        return events(id).subscribe(event -> {
            subscriber.onNext(event);
            if (isFinished(event)) {
                subscriber.onComplete();
            }
        });
    }

    static ApiException toApiException(RequestRefusedException e) {
        ProblemType type = switch (e.reason()) {
            case GATE -> ProblemType.REFUSED_BY_GATE;
            case CONFLICT -> ProblemType.CONFLICT;
            case KEY_REUSED -> ProblemType.IDEMPOTENCY_KEY_REUSED;
            case UNSUPPORTED -> ProblemType.BAD_REQUEST;
            case NOT_READY -> ProblemType.NOT_READY;
            case NOT_FOUND -> ProblemType.NOT_FOUND;
        };
        return new ApiException(type.toProblem(e.notice(), e.failedGates(), e.conflict()));
    }
}
