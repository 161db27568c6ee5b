package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Response.Subscriber;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Starts, cancels and streams operations on the local member. */
final class OperationsApi implements AgentApi.Operations {

    private static final Duration CANCEL_TIMEOUT = Duration.ofSeconds(3);

    private final Operations operations;
    private final RestartCheck restartCheck;

    OperationsApi(Operations operations, RestartCheck restartCheck) {
        this.operations = operations;
        this.restartCheck = restartCheck;
    }

    @Override
    public OperationView start(OperationRequest request, Optional<IdempotencyKey> key, Caller caller)
            throws ApiException, RequestRefusedException {
        if (operations.findByKey(key).isEmpty()) {
            restartCheck.refuseIfRestarting(request.kind());
        }
        return operations.submit(request, caller.requester(), Duration.ZERO, key);
    }

    @Override
    public List<OperationView> operations() {
        return operations.list();
    }

    @Override
    public OperationView operation(String id) throws RequestRefusedException {
        return operations.events(id).view();
    }

    @Override
    public Runnable connectOwner(String requestId) {
        return operations.connectOwner(requestId);
    }

    /** {@inheritDoc} Waits a few seconds for the operation to finish before returning its state. */
    @Override
    public OperationView cancel(String id) throws RequestRefusedException {
        // Canceling also acknowledges a data mismatch. A mismatch is reported only after the operation can no
        // longer be canceled, so the two cases never overlap.
        if (!operations.acknowledge(id)) {
            operations.cancel(id);
        }
        OperationEvents events = operations.events(id);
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
    public Runnable followOperation(String id, Subscriber<? super OperationEvent> subscriber)
            throws RequestRefusedException {
        return operations.events(id).subscribe(event -> {
            subscriber.onNext(event);
            if (isFinished(event)) {
                subscriber.onComplete();
            }
        });
    }
}
