package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Response;
import io.etcdagent.daemon.api.http.Router.Route;
import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.DataReader;
import io.etcdagent.daemon.inspect.DataReader.Query;
import io.etcdagent.daemon.inspect.Output;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RequestKind;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.UndeleteResult;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.Verdict;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A programmable {@link AgentApi} for tests of the HTTP layer. Unlike the real agent, it can be made to block, fail or
 * flood the client on demand.
 */
public final class FakeAgentApi
        implements AgentApi.Health, AgentApi.Operations, AgentApi.Rollouts, AgentApi.Locks, AgentApi.Data {

    /** The arguments of a call to {@link #start}. */
    public record StartCall(OperationRequest request, Optional<IdempotencyKey> key, Caller caller) {}

    /** A subscriber, and a latch that is released when it unsubscribes. */
    public record Subscription<T>(Response.Subscriber<? super T> subscriber, CountDownLatch closed) {}

    public volatile HealthReport health = Samples.health(Verdict.HEALTHY, Verdict.HEALTHY, false);
    public volatile AgentApi.Uploader uploader = (requestId, bytes, content) -> () -> {};
    public final Queue<StartCall> startCalls = new ConcurrentLinkedQueue<>();
    /** Held while an operation subscriber unsubscribes, to mimic a source that also holds its lock while publishing. */
    public final Object publisherLock = new Object();

    /** The events that are replayed to each new operation subscriber. */
    public volatile List<OperationEvent> pastEvents = List.of();

    public final BlockingQueue<Subscription<OperationEvent>> operationSubscriptions = new LinkedBlockingQueue<>();
    public final BlockingQueue<Subscription<RolloutView>> rolloutSubscriptions = new LinkedBlockingQueue<>();

    final BlockingQueue<String> ownerEvents = new LinkedBlockingQueue<>();
    final AtomicInteger refreshCount = new AtomicInteger();

    public final BlockingQueue<Query> queries = new LinkedBlockingQueue<>();

    /** Writes the response to a data query. */
    public volatile QueryHandler onQuery = output -> {};

    @FunctionalInterface
    public interface QueryHandler {
        void run(Output output) throws ApiException, ClientDisconnectedException;
    }

    /** Runs inside {@link #members}, so that a test can make that call block or throw. */
    public volatile Runnable onMembers = () -> {};

    /** Runs inside the other reads that wait for etcd or the disk. */
    public volatile Runnable onSlowRead = () -> {};

    /** Runs inside {@link #health}. */
    public volatile Runnable onHealth = () -> {};

    /** Runs at the beginning of {@link #start}. */
    public volatile Runnable onStart = () -> {};

    @Override
    public HealthReport freshHealth() {
        onSlowRead.run();
        refreshCount.incrementAndGet();
        return health();
    }

    @Override
    public HealthReport health() {
        onHealth.run();
        return health;
    }

    /** Returns the production routes, backed by this fake. */
    public List<Route> routes() {
        AgentApi api = new AgentApi(
                this,
                this,
                this,
                this,
                this,
                (requestedBy, reason, acceptLoss) ->
                        AcceptedRollback.of("cdf818194e3a8c32", 42, List.of("etcd-3"), "r-1"),
                (request, requestedBy) ->
                        new GuardResponse(GuardResponse.Decision.WAIT, Notice.of("The job is waiting.")),
                () -> Samples.BACKUPS,
                request -> Samples.BACKUPS,
                (requestId, bytes, content) -> uploader.receive(requestId, bytes, content),
                (request, heartbeat) -> Samples.RESTORE_PREVIEW,
                (request, keys, requestedBy) ->
                        new UndeleteResult(RequestOutcome.FAILED, 2, 1, "A cause.", false, "/etcd-agent/"),
                () -> Samples.METRICS);
        return new AgentRoutes(api).routes();
    }

    @Override
    public MembersView members() {
        onMembers.run();
        return Samples.MEMBERS;
    }

    @Override
    public HistoryView history() {
        HistoryEntry undelete = new HistoryEntry(
                "u1",
                RequestKind.UNDELETE,
                "/users/ann",
                RequestOutcome.ONGOING,
                "",
                "op",
                Samples.TIME,
                null,
                1,
                List.of());
        return new HistoryView("host1", "2026-11-23T03:00:00Z", List.of(undelete), List.of());
    }

    @Override
    public DiagnosisReport diagnosis() {
        onSlowRead.run();
        return Samples.DIAGNOSIS;
    }

    @Override
    public AlarmsView alarms() {
        onSlowRead.run();
        return Samples.ALARMS;
    }

    @Override
    public LockView lock() {
        onSlowRead.run();
        return Samples.LOCK;
    }

    @Override
    public LockView unlock(UnlockRequest request, Caller caller) throws ApiException {
        if (!request.operation().equals(Samples.OPERATION_ID)) {
            throw ProblemType.CONFLICT.toException("The disruption record belongs to another operation.");
        }
        return Samples.LOCK;
    }

    @Override
    public OperationView start(OperationRequest request, Optional<IdempotencyKey> key, Caller caller)
            throws ApiException {
        onStart.run();
        startCalls.add(new StartCall(request, key, caller));
        if (request.allowOutage()) {
            throw new ApiException(ProblemType.REFUSED_BY_GATE.toProblem(
                    Notice.of("Member etcd-1 (7c37f7dc10558fae) was not stopped."),
                    List.of(Samples.FAILED_GATE),
                    Optional.empty()));
        }
        return Samples.operation(OperationState.RUNNING, "waiting for the lock");
    }

    @Override
    public List<OperationView> operations() {
        return List.of(Samples.operation(OperationState.RUNNING, "waiting for the lock"));
    }

    @Override
    public OperationView operation(String id) throws RequestRefusedException {
        return findOperation(id, OperationState.RUNNING);
    }

    @Override
    public Runnable connectOwner(String requestId) {
        ownerEvents.add("connected " + requestId);
        return () -> ownerEvents.add("gone " + requestId);
    }

    @Override
    public OperationView cancel(String id) throws RequestRefusedException {
        return findOperation(id, OperationState.CANCELED);
    }

    private static OperationView findOperation(String id, OperationState state) throws RequestRefusedException {
        if (!id.equals(Samples.OPERATION_ID)) {
            throw new RequestRefusedException(
                    RequestRefusedException.Reason.NOT_FOUND, "Unknown operation " + id + '.');
        }
        return Samples.operation(state, "test message");
    }

    @Override
    public Runnable followOperation(String id, Response.Subscriber<? super OperationEvent> subscriber) {
        pastEvents.forEach(subscriber::onNext);
        CountDownLatch closed = new CountDownLatch(1);
        operationSubscriptions.add(new Subscription<>(subscriber, closed));
        return () -> {
            synchronized (publisherLock) {
                closed.countDown();
            }
        };
    }

    @Override
    public RolloutView startRollout(RolloutRequest request, Optional<IdempotencyKey> key, Caller caller) {
        return Samples.rollout(RolloutState.RUNNING);
    }

    @Override
    public RolloutView changeRollout(RolloutState targetState, RolloutChangeRequest request, Caller caller) {
        return Samples.rollout(targetState);
    }

    @Override
    public RolloutView reportRollout(RolloutReport report) {
        return Samples.rollout(RolloutState.RUNNING);
    }

    @Override
    public RolloutView rollout() {
        return Samples.rollout(RolloutState.RUNNING);
    }

    @Override
    public RolloutView rollout(String id) {
        return Samples.rollout(id, RolloutState.SUCCEEDED, 0);
    }

    @Override
    public void execute(Query query, Output output) throws ApiException, ClientDisconnectedException {
        if (query instanceof DataReader.SnapshotQuery) {
            output.setHeader(Routes.CONFIRMED_REVISION, "41");
        }
        queries.add(query);
        onQuery.run(output);
    }

    @Override
    public Runnable followRollout(Response.Subscriber<? super RolloutView> subscriber) {
        CountDownLatch closed = new CountDownLatch(1);
        rolloutSubscriptions.add(new Subscription<>(subscriber, closed));
        return closed::countDown;
    }
}
