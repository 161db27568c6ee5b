package io.etcdagent.daemon.api;

import io.etcdagent.daemon.data.ClientDisconnectedException;
import io.etcdagent.daemon.data.DataReader.Query;
import io.etcdagent.daemon.data.Output;
import io.etcdagent.daemon.http.ApiException;
import io.etcdagent.daemon.http.Caller;
import io.etcdagent.daemon.http.ProblemType;
import io.etcdagent.daemon.http.Response;
import io.etcdagent.daemon.http.Router.Route;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.AgentsView;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GatesReport;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NodeView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.RolesView.PermissionView;
import io.etcdagent.protocol.RolesView.RoleView;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutsView;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.UsersView;
import io.etcdagent.protocol.UsersView.UserView;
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
 * A fake agent, which answers as a test says. The tests that use it are about HTTP. The real agent has tests of its
 * own, and could not be made to answer late, wrongly or too much when a test needs that.
 */
public final class FakeAgentApi
        implements AgentApi.Health, AgentApi.Operations, AgentApi.Rollouts, AgentApi.Locks, AgentApi.Data {

    /** What {@link #start} was called with. */
    public record StartCall(OperationRequest request, Optional<IdempotencyKey> key, Caller caller) {}

    /** A follower, and whether it has unsubscribed. */
    public record Subscription<T>(Response.Subscriber<? super T> subscriber, CountDownLatch closed) {}

    public volatile HealthReport health = Samples.health(Verdict.HEALTHY, Verdict.HEALTHY, false);
    public final Queue<StartCall> startCalls = new ConcurrentLinkedQueue<>();
    /**
     * Locked while a follower of an operation unsubscribes, as by a source that also holds it while it sends events.
     */
    public final Object publisherLock = new Object();

    /** The events that a new follower of an operation gets at once. */
    public volatile List<OperationEvent> pastEvents = List.of();

    public final BlockingQueue<Subscription<OperationEvent>> operationSubscriptions = new LinkedBlockingQueue<>();
    public final BlockingQueue<Subscription<RolloutView>> rolloutSubscriptions = new LinkedBlockingQueue<>();

    /** How often a fresh report was requested. */
    final AtomicInteger refreshCount = new AtomicInteger();

    /** The queries about the data. */
    public final BlockingQueue<Query> queries = new LinkedBlockingQueue<>();

    /** Writes the answers to queries about the data. */
    public volatile QueryHandler onQuery = output -> {};

    /** Something that writes. */
    @FunctionalInterface
    public interface QueryHandler {
        void run(Output output) throws ApiException, ClientDisconnectedException;
    }

    /** Runs inside {@link #gates}: a test makes it block or throw. */
    public volatile GatesHandler onGates = () -> {};

    /** A step that may refuse the request. */
    @FunctionalInterface
    public interface GatesHandler {
        void run() throws ApiException;
    }

    @Override
    public HealthReport freshHealth() {
        refreshCount.incrementAndGet();
        return health();
    }

    @Override
    public HealthReport health() {
        return health;
    }

    /** The routes of the agent, which call this fake. */
    public List<Route> routes() {
        AgentApi api = new AgentApi(
                this,
                this,
                this,
                this,
                this,
                (requestedBy, reason, force) -> new AcceptedRollback("cdf818194e3a8c32", 42, List.of("etcd-3"), "r-1"),
                () -> Samples.BACKUPS,
                request -> Samples.BACKUPS,
                () -> Samples.METRICS);
        return new AgentRoutes(api).routes();
    }

    @Override
    public NodeView node() {
        return Samples.nodeView();
    }

    @Override
    public MembersView members() {
        return Samples.MEMBERS;
    }

    @Override
    public DiagnosisReport diagnosis() {
        return Samples.DIAGNOSIS;
    }

    @Override
    public GatesReport gates() throws ApiException {
        onGates.run();
        return Samples.GATES;
    }

    @Override
    public AlarmsView alarms() {
        return Samples.ALARMS;
    }

    @Override
    public LockView lock() {
        return Samples.LOCK;
    }

    @Override
    public LockView unlock(UnlockRequest request, Caller caller) throws ApiException {
        if (!request.operation().equals(Samples.OPERATION_ID)) {
            throw ProblemType.CONFLICT.toException("the disruption record is of another operation");
        }
        return Samples.LOCK;
    }

    @Override
    public AgentsView agents() {
        return Samples.AGENTS;
    }

    @Override
    public OperationView start(OperationRequest request, Optional<IdempotencyKey> key, Caller caller)
            throws ApiException {
        startCalls.add(new StartCall(request, key, caller));
        if (request.allowOutage()) {
            throw new ApiException(ProblemType.REFUSED_BY_GATE.toProblem(
                    "Member etcd-1 (7c37f7dc10558fae) is not stopped.", List.of(Samples.FAILED_GATE)));
        }
        return Samples.operation(OperationState.RUNNING, "waits for the lock");
    }

    @Override
    public List<OperationView> operations() {
        return List.of(Samples.operation(OperationState.RUNNING, "waits for the lock"));
    }

    @Override
    public OperationView operation(String id) throws ApiException {
        return findOperation(id, OperationState.RUNNING);
    }

    @Override
    public OperationView cancel(String id, Caller caller) throws ApiException {
        return findOperation(id, OperationState.CANCELED);
    }

    private static OperationView findOperation(String id, OperationState state) throws ApiException {
        if (!id.equals(Samples.OPERATION_ID)) {
            throw ProblemType.NOT_FOUND.toException("No operation has the id " + id + '.');
        }
        return Samples.operation(state, "as asked");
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
    public RolloutsView rollouts() {
        return new RolloutsView(List.of(Samples.rollout(RolloutState.RUNNING)));
    }

    @Override
    public RolloutView changeRollout(RolloutState targetState, RolloutChangeRequest request, Caller caller) {
        return Samples.rollout(targetState);
    }

    @Override
    public RolloutView rollout() {
        return Samples.rollout(RolloutState.RUNNING);
    }

    @Override
    public void execute(Query query, Output output) throws ApiException, ClientDisconnectedException {
        queries.add(query);
        onQuery.run(output);
    }

    @Override
    public UsersView users() {
        return new UsersView(List.of(new UserView("root", List.of("root"))));
    }

    @Override
    public RolesView roles() {
        return new RolesView(
                List.of(new RoleView("app", List.of(new PermissionView("readwrite", "L2FwcC8=", "L2FwcDA=")))));
    }

    @Override
    public Runnable followRollout(Response.Subscriber<? super RolloutView> subscriber) {
        CountDownLatch closed = new CountDownLatch(1);
        rolloutSubscriptions.add(new Subscription<>(subscriber, closed));
        return closed::countDown;
    }
}
