package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Response.Subscriber;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** Starts, changes, reads and streams rollouts. */
final class RolloutsApi implements AgentApi.Rollouts {

    private final Rollouts rollouts;
    private final Consumer<List<GateView>> refusalListener;

    /** Creates an instance that reports the failed gates of refused rollouts to {@code refusalListener}. */
    RolloutsApi(Rollouts rollouts, Consumer<List<GateView>> refusalListener) {
        this.rollouts = rollouts;
        this.refusalListener = refusalListener;
    }

    @Override
    public RolloutView startRollout(RolloutRequest request, Optional<IdempotencyKey> key, Caller caller)
            throws RequestRefusedException {
        try {
            return rollouts.submit(request, caller.requester(), key);
        } catch (RequestRefusedException e) {
            refusalListener.accept(e.failedGates());
            throw e;
        }
    }

    @Override
    public RolloutView changeRollout(RolloutState targetState, RolloutChangeRequest request, Caller caller)
            throws RequestRefusedException {
        return rollouts.change(
                Optional.ofNullable(request.rollout()),
                Optional.ofNullable(request.pausedSince()),
                targetState,
                caller.requester(),
                RequestParser.normalizeReason(request.reason()));
    }

    @Override
    public RolloutView reportRollout(RolloutReport report) throws RequestRefusedException {
        return rollouts.report(report);
    }

    @Override
    public RolloutView rollout() throws ApiException {
        try {
            return rollouts.read()
                    .orElseThrow(
                            () -> ProblemType.NOT_FOUND.toException("No rollout has been started in this cluster."));
        } catch (CoordinationException e) {
            throw toApiException(e);
        }
    }

    @Override
    public RolloutView rollout(String id) throws ApiException {
        try {
            return rollouts.read(id)
                    .orElseThrow(() -> ProblemType.NOT_FOUND.toException("Unknown rollout. The last ten are kept."));
        } catch (CoordinationException e) {
            throw toApiException(e);
        }
    }

    /** Maps a rollout in an unsupported format to a conflict, and any other failure to a missing quorum. */
    private static ApiException toApiException(CoordinationException failure) {
        return failure instanceof CoordinationException.UnsupportedFormatException
                ? ProblemType.CONFLICT.toException(
                        Notice.of("Cannot read the rollout.")
                                .withDetail(failure.getMessage())
                                .withNext(HealthApi.CHECK_HEALTH),
                        failure)
                : LockApi.quorumUnavailable(failure);
    }

    @Override
    public Runnable followRollout(Subscriber<? super RolloutView> subscriber) throws ApiException {
        RolloutView current = rollout();
        RolloutSubscription subscription = new RolloutSubscription(current.id(), subscriber);
        subscription.send(current);
        return rollouts.subscribe(subscription::send);
    }

    /** A client's subscription to one rollout. */
    static final class RolloutSubscription {

        private final String id;
        private final Subscriber<? super RolloutView> subscriber;
        private long lastRevision;
        private boolean ended;

        RolloutSubscription(String id, Subscriber<? super RolloutView> subscriber) {
            this.id = id;
            this.subscriber = subscriber;
        }

        /**
         * Sends a rollout update to the subscriber, and completes the stream if the rollout is idle or has been
         * replaced. Skips outdated updates, which the agent may have read before the subscription started.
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
