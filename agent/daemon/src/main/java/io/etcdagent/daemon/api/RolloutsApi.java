package io.etcdagent.daemon.api;

import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.http.ApiException;
import io.etcdagent.daemon.http.Caller;
import io.etcdagent.daemon.http.ProblemType;
import io.etcdagent.daemon.http.Response.Subscriber;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutsView;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** Starts, changes and lists rollouts, and lets clients follow the current one. */
public final class RolloutsApi implements AgentApi.Rollouts {

    private final Rollouts rollouts;
    private final Consumer<List<GateView>> refusalListener;

    /** @param refusalListener receives the gates that refuse a rollout */
    public RolloutsApi(Rollouts rollouts, Consumer<List<GateView>> refusalListener) {
        this.rollouts = rollouts;
        this.refusalListener = refusalListener;
    }

    @Override
    public RolloutView startRollout(RolloutRequest request, Optional<IdempotencyKey> key, Caller caller)
            throws ApiException {
        try {
            return rollouts.submit(request, caller.name(), key);
        } catch (RequestRefusedException e) {
            refusalListener.accept(e.failedGates());
            throw OperationsApi.toApiException(e);
        }
    }

    @Override
    public RolloutView changeRollout(RolloutState targetState, RolloutChangeRequest request, Caller caller)
            throws ApiException {
        try {
            return rollouts.change(
                    Optional.ofNullable(request.rollout()),
                    Optional.ofNullable(request.pausedSince()),
                    targetState,
                    caller.name(),
                    RequestParser.normalizeReason(request.reason()));
        } catch (RequestRefusedException e) {
            throw OperationsApi.toApiException(e);
        }
    }

    @Override
    public RolloutsView rollouts() throws ApiException {
        try {
            return new RolloutsView(rollouts.history());
        } catch (CoordinationException e) {
            throw toApiException(e);
        }
    }

    @Override
    public RolloutView rollout() throws ApiException {
        try {
            return rollouts.read()
                    .orElseThrow(() -> ProblemType.NOT_FOUND.toException("this cluster has never had a rollout"));
        } catch (CoordinationException e) {
            throw toApiException(e);
        }
    }

    /**
     * A rollout that this agent cannot understand is a conflict. Any other failure to read it means that there is no
     * quorum.
     */
    private static ApiException toApiException(CoordinationException failure) {
        return failure instanceof CoordinationException.UnsupportedFormatException
                ? ProblemType.CONFLICT.toException(failure.getMessage())
                : LockApi.quorumUnavailable(failure);
    }

    @Override
    public Runnable followRollout(Subscriber<? super RolloutView> subscriber) throws ApiException {
        RolloutView current = rollout();
        RolloutSubscription subscription = new RolloutSubscription(current.id(), subscriber);
        subscription.send(current);
        return rollouts.subscribe(subscription::send);
    }

    /** One client that follows one rollout. */
    static final class RolloutSubscription {

        private final String id;
        private final Subscriber<? super RolloutView> subscriber;
        private long lastRevision;
        private boolean ended;

        /** Sends nothing yet. */
        RolloutSubscription(String id, Subscriber<? super RolloutView> subscriber) {
            this.id = id;
            this.subscriber = subscriber;
        }

        /**
         * Sends the subscriber a new state of its rollout. The stream ends when the rollout has ended or is paused, or
         * when another rollout has taken its place. Older states than the last one are skipped: the agent may have read
         * them before the subscriber came.
         */
        void send(RolloutView rollout) {
            if (ended || rollout.revision() < lastRevision) {
                return;
            }
            lastRevision = rollout.revision();
            ended = !rollout.id().equals(id) || rollout.isIdle();
            subscriber.onNext(rollout);
            if (ended) {
                subscriber.onComplete();
            }
        }
    }
}
