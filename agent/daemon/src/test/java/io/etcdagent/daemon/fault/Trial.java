package io.etcdagent.daemon.fault;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.Outage;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.Workload;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;

/** A restart that is held at a point while a fault is injected. */
final class Trial {

    /** The time to live of the restart lock's lease. */
    private static final Duration LEASE = Duration.ofSeconds(30);

    private static final int WRITERS = 2;

    /** Short enough to find a loss, and long enough to keep the machine's load low. */
    private static final Duration PAUSE = Duration.ofMillis(50);

    private final FaultCase of;
    private final FaultCluster cluster;
    private final TestAgent target;
    private final OutageObserver observer;
    private final List<String> violations = new ArrayList<>();
    private final ProcessHandle etcdBefore;
    private final Operation operation;

    private Trial(FaultCase of, FaultCluster cluster, TestAgent target, OutageObserver observer) {
        this.of = of;
        this.cluster = cluster;
        this.target = target;
        this.observer = observer;
        this.etcdBefore = target.etcd().orElseThrow();
        this.operation = orderUntilHeld();
    }

    /**
     * On a busy machine, an agent may refuse before it gets to the point. Then it is asked again, as an operator would.
     */
    private Operation orderUntilHeld() {
        points().arm(of.point().word());
        OperationRequest request = restart(of.point() == Point.HOOK_AFTER ? FaultCluster.STEP : null);
        return Await.until(
                "a restart of " + target.name() + " comes to " + of.point().word(),
                FaultCluster.WITHIN,
                () -> {
                    Operation ordered = order(target, request);
                    await("it is held or has ended", () -> points().isReached() || ordered.ended());
                    return ordered;
                },
                ordered -> points().isReached());
    }

    /**
     * Tries a case on a healthy cluster. If nothing is wrong, the cluster is healthy again afterwards.
     *
     * @return everything that happened although it never may
     * @throws AssertionError if something did not happen in time
     */
    static List<String> violations(FaultCase of, FaultCluster cluster) {
        TestAgent leader = cluster.agents().leaderByMetrics();
        TestAgent target = of.leader()
                ? leader
                : cluster.all().stream()
                        .filter(agent -> agent != leader)
                        .findFirst()
                        .orElseThrow();
        try (OutageObserver observer = OutageObserver.ofAgents(cluster.all());
                Workload writers = Workload.start(cluster.endpoints(), WRITERS, Optional.empty(), PAUSE)) {
            Trial trial = new Trial(of, cluster, target, observer);
            of.fault().strike(trial);
            cluster.awaitNothingHeld();
            writers.awaitMore(3, FaultCluster.WITHIN);
            return trial.violations(writers);
        }
    }

    private List<String> violations(Workload writers) {
        writers.stopAndFindLostWrites().stream()
                .limit(1)
                .forEach(lost -> violations.add("acknowledged writes are lost, as " + lost));
        observer.overlappingPlannedOutages()
                .forEach(both -> violations.add("two members down on purpose at once: " + both));
        // No agent can know what happens after its last check.
        if (of.fault() != Fault.ANOTHER_MEMBER_CRASHES || of.point().stage() != Point.Stage.PAST_LAST_LOOK) {
            observer.stopsDuringOtherOutages()
                    .forEach(both -> violations.add("a member was stopped while another was down: " + both));
        }
        List<Outage> ended = observer.plannedOutages().stream()
                .filter(outage -> outage.member().equals(target.name()))
                .toList();
        boolean right = switch (of.fault().fate(of.point())) {
            case SPARED -> ended.isEmpty();
            case RESTARTED -> ended.size() == 1 && runsAnotherEtcd();
            case EITHER -> true;
        };
        require(right, target.name() + " had to be " + of.fault().fate(of.point()) + "; its outages: " + ended);
        return violations;
    }

    // ---- for the faults ----

    Point point() {
        return of.point();
    }

    FaultCluster cluster() {
        return cluster;
    }

    OutageObserver observer() {
        return observer;
    }

    /** The agent whose operation is held. */
    TestAgent target() {
        return target;
    }

    Operation operation() {
        return operation;
    }

    /** The points at which the target is held. Disarming them lets it continue. */
    FaultPoints points() {
        return FaultPoints.of(target);
    }

    List<TestAgent> others() {
        return cluster.all().stream().filter(agent -> agent != target).toList();
    }

    /** One of the others. */
    TestAgent rival() {
        return others().get(0);
    }

    /** Notes a violation if the condition does not hold. */
    void require(boolean so, String otherwise) {
        if (!so) {
            violations.add(otherwise);
        }
    }

    void await(String what, Callable<Boolean> condition) {
        Await.until(what, FaultCluster.WITHIN, condition);
    }

    /** Sets the target's clock forward by the time to live of its lease. */
    void passLease() {
        points().advanceClock(LEASE);
    }

    boolean etcdBeforeRuns() {
        return etcdBefore.isAlive();
    }

    boolean runsAnotherEtcd() {
        return target.etcd().filter(now -> !now.equals(etcdBefore)).isPresent();
    }

    /** Starts a member that is down. */
    void startMember(TestAgent agent) {
        order(
                        agent,
                        OperationRequest.of(OperationKind.START)
                                .withReason("a test")
                                .withSettleSeconds(0.0))
                .awaitEnd();
    }

    /**
     * Requests the restart of the rival's own member; empty if it is refused at once.
     *
     * <p>While the target's record exists and nobody holds the lock, the restart must be refused because of that
     * record.
     */
    Optional<Operation> restartOfRival() {
        List<GateView> closed = new ArrayList<>();
        boolean recordAlone = Await.until(
                "it is known what is held",
                FaultCluster.WITHIN,
                () -> cluster.disrupted() && !cluster.queues(target),
                any -> true);
        Optional<Operation> ordered = Await.until(
                rival().name() + " answers",
                FaultCluster.WITHIN,
                () -> ask(rival(), restart(null), closed),
                any -> true);
        if (recordAlone) {
            require(
                    closed.stream().anyMatch(gate -> gate.is(GateId.NO_OTHER_DISRUPTION)),
                    rival().name() + " did not heed the record of " + target.name() + ": " + closed);
        }
        return ordered;
    }

    /**
     * Requests an operation as soon as the agent accepts it. It may have to finish something first, or find a gate
     * closed.
     */
    private static Operation order(TestAgent agent, OperationRequest request) {
        List<GateView> closed = new ArrayList<>();
        return Await.until(
                        agent.name() + " takes the order to " + request.kind().wireName(),
                        FaultCluster.WITHIN,
                        () -> ask(agent, request, closed),
                        Optional::isPresent)
                .orElseThrow();
    }

    private static Optional<Operation> ask(TestAgent agent, OperationRequest request, List<GateView> closed)
            throws AgentException {
        try {
            return Optional.of(new Operation(agent, agent.submit(request)));
        } catch (AgentProblemException e) {
            if (e.gates().isEmpty()) {
                throw e;
            }
            closed.addAll(e.gates());
            return Optional.empty();
        }
    }

    private static OperationRequest restart(@Nullable String step) {
        return OperationRequest.of(OperationKind.RESTART)
                .withReason("a test")
                .withHook(step)
                .withSettleSeconds(0.0);
    }

    /** An operation that an agent has accepted. */
    record Operation(TestAgent agent, String id) {

        OperationView view() {
            try {
                return agent.client().operation(id);
            } catch (AgentException e) {
                throw new AssertionError(agent.name() + " does not tell of operation " + id, e);
            }
        }

        boolean ended() {
            return view().state() != OperationState.RUNNING;
        }

        OperationView awaitEnd() {
            return Await.until(
                    "operation " + id + " of " + agent.name() + " ends",
                    FaultCluster.WITHIN,
                    this::view,
                    view -> view.state() != OperationState.RUNNING);
        }

        /** Whether the operation has ended, or is waiting for another one to release the lock. */
        boolean endedOrWaitsForLock() {
            OperationView view = view();
            return view.state() != OperationState.RUNNING || view.message().startsWith("waiting for the restart lock");
        }

        void awaitEndOrWaitForLock() {
            Await.until(
                    "operation " + id + " of " + agent.name() + " ends or waits for the lock",
                    FaultCluster.WITHIN,
                    this::endedOrWaitsForLock);
        }
    }
}
