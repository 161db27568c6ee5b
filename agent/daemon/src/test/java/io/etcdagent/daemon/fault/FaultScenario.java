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
final class FaultScenario {

    /** The time to live of the restart lock's lease. */
    private static final Duration LEASE_TTL = Duration.ofSeconds(30);

    private static final int WRITER_COUNT = 2;

    /** Short enough to find a loss, and long enough to keep the machine's load low. */
    private static final Duration WRITE_INTERVAL = Duration.ofMillis(50);

    private final FaultCase faultCase;
    private final FaultCluster cluster;
    private final TestAgent target;
    private final OutageObserver observer;
    private final List<String> violations = new ArrayList<>();
    private final ProcessHandle originalEtcd;
    private final SubmittedOperation operation;

    private FaultScenario(FaultCase faultCase, FaultCluster cluster, TestAgent target, OutageObserver observer) {
        this.faultCase = faultCase;
        this.cluster = cluster;
        this.target = target;
        this.observer = observer;
        this.originalEtcd = target.etcd().orElseThrow();
        this.operation = submitAndAwaitPoint();
    }

    /**
     * On a busy machine, an agent may refuse before it gets to the point. Then it is asked again, as an operator would.
     */
    private SubmittedOperation submitAndAwaitPoint() {
        points().arm(faultCase.point().id());
        OperationRequest request = restart(faultCase.point() == InjectionPoint.HOOK_AFTER ? FaultCluster.HOOK : null);
        return Await.until(
                "a restart of " + target.name() + " comes to "
                        + faultCase.point().id(),
                FaultCluster.TIMEOUT,
                () -> {
                    SubmittedOperation submitted = submit(target, request);
                    await("it is held or has ended", () -> points().isReached() || submitted.isFinished());
                    return submitted;
                },
                submitted -> points().isReached());
    }

    /**
     * Tries a case on a healthy cluster. If nothing is wrong, the cluster is healthy again afterwards.
     *
     * @return everything that happened although it never may
     * @throws AssertionError if something did not happen in time
     */
    static List<String> run(FaultCase faultCase, FaultCluster cluster) {
        TestAgent leader = cluster.agents().leaderByMetrics();
        TestAgent target = faultCase.leader()
                ? leader
                : cluster.all().stream()
                        .filter(agent -> agent != leader)
                        .findFirst()
                        .orElseThrow();
        try (OutageObserver observer = OutageObserver.ofAgents(cluster.all());
                Workload writers =
                        Workload.start(cluster.endpoints(), WRITER_COUNT, Optional.empty(), WRITE_INTERVAL)) {
            FaultScenario trial = new FaultScenario(faultCase, cluster, target, observer);
            faultCase.fault().inject(trial);
            cluster.awaitIdle();
            writers.awaitMore(3, FaultCluster.TIMEOUT);
            return trial.run(writers);
        }
    }

    private List<String> run(Workload writers) {
        writers.stopAndFindLostWrites().stream()
                .limit(1)
                .forEach(lost -> violations.add("acknowledged writes are lost, as " + lost));
        observer.overlappingPlannedOutages()
                .forEach(overlap -> violations.add("two members down on purpose at once: " + overlap));
        // No agent can know what happens after its last check.
        if (faultCase.fault() != Fault.PEER_ETCD_KILLED
                || faultCase.point().stage() != InjectionPoint.Stage.PAST_RECHECK) {
            observer.stopsDuringOtherOutages()
                    .forEach(overlap -> violations.add("a member was stopped while another was down: " + overlap));
        }
        List<Outage> outages = observer.plannedOutages().stream()
                .filter(outage -> outage.member().equals(target.name()))
                .toList();
        boolean asExpected = switch (faultCase.fault().expectation(faultCase.point())) {
            case NOT_STOPPED -> outages.isEmpty();
            case RESTARTED -> outages.size() == 1 && isEtcdRestarted();
            case EITHER -> true;
        };
        require(
                asExpected,
                target.name() + " had to be " + faultCase.fault().expectation(faultCase.point()) + "; its outages: "
                        + outages);
        return violations;
    }

    // ---- for the faults ----

    InjectionPoint point() {
        return faultCase.point();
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

    SubmittedOperation operation() {
        return operation;
    }

    /** The points at which the target is held. Disarming them lets it continue. */
    FaultPoints points() {
        return FaultPoints.of(target);
    }

    List<TestAgent> peers() {
        return cluster.all().stream().filter(agent -> agent != target).toList();
    }

    /** One of the others. */
    TestAgent peer() {
        return peers().get(0);
    }

    /** Notes a violation if the condition does not hold. */
    void require(boolean condition, String violation) {
        if (!condition) {
            violations.add(violation);
        }
    }

    void await(String description, Callable<Boolean> condition) {
        Await.until(description, FaultCluster.TIMEOUT, condition);
    }

    /** Sets the target's clock forward by the time to live of its lease. */
    void advanceClockPastLease() {
        points().advanceClock(LEASE_TTL);
    }

    boolean isOriginalEtcdRunning() {
        return originalEtcd.isAlive();
    }

    boolean isEtcdRestarted() {
        return target.etcd().filter(process -> !process.equals(originalEtcd)).isPresent();
    }

    /** Starts a member that is down. */
    void startMember(TestAgent agent) {
        submit(
                        agent,
                        OperationRequest.of(OperationKind.START)
                                .withReason("a test")
                                .withSettleSeconds(0.0))
                .awaitFinished();
    }

    /**
     * Requests the restart of the rival's own member; empty if it is refused at once.
     *
     * <p>While the target's record exists and nobody holds the lock, the restart must be refused because of that
     * record.
     */
    Optional<SubmittedOperation> restartPeer() {
        List<GateView> failedGates = new ArrayList<>();
        boolean recordWithoutLock = Await.until(
                "it is known what is held",
                FaultCluster.TIMEOUT,
                () -> cluster.hasDisruptionRecord() && !cluster.isInLockQueue(target),
                ignored -> true);
        Optional<SubmittedOperation> submitted = Await.until(
                peer().name() + " answers",
                FaultCluster.TIMEOUT,
                () -> trySubmit(peer(), restart(null), failedGates),
                ignored -> true);
        if (recordWithoutLock) {
            require(
                    failedGates.stream().anyMatch(gate -> gate.is(GateId.NO_OTHER_DISRUPTION)),
                    peer().name() + " did not heed the record of " + target.name() + ": " + failedGates);
        }
        return submitted;
    }

    /**
     * Requests an operation as soon as the agent accepts it. It may have to finish something first, or find a gate
     * closed.
     */
    private static SubmittedOperation submit(TestAgent agent, OperationRequest request) {
        List<GateView> failedGates = new ArrayList<>();
        return Await.until(
                        agent.name() + " takes the order to " + request.kind().wireName(),
                        FaultCluster.TIMEOUT,
                        () -> trySubmit(agent, request, failedGates),
                        Optional::isPresent)
                .orElseThrow();
    }

    private static Optional<SubmittedOperation> trySubmit(
            TestAgent agent, OperationRequest request, List<GateView> failedGates) throws AgentException {
        try {
            return Optional.of(new SubmittedOperation(agent, agent.submit(request)));
        } catch (AgentProblemException e) {
            if (e.gates().isEmpty()) {
                throw e;
            }
            failedGates.addAll(e.gates());
            return Optional.empty();
        }
    }

    private static OperationRequest restart(@Nullable String hook) {
        return OperationRequest.of(OperationKind.RESTART)
                .withReason("a test")
                .withHook(hook)
                .withSettleSeconds(0.0);
    }

    /** An operation that an agent has accepted. */
    record SubmittedOperation(TestAgent agent, String id) {

        OperationView view() {
            try {
                return agent.client().operation(id);
            } catch (AgentException e) {
                throw new AssertionError(agent.name() + " does not tell of operation " + id, e);
            }
        }

        boolean isFinished() {
            return view().state() != OperationState.RUNNING;
        }

        OperationView awaitFinished() {
            return Await.until(
                    "operation " + id + " of " + agent.name() + " ends",
                    FaultCluster.TIMEOUT,
                    this::view,
                    view -> view.state() != OperationState.RUNNING);
        }

        /** Whether the operation has ended, or is waiting for another one to release the lock. */
        boolean isFinishedOrQueued() {
            OperationView view = view();
            return view.state() != OperationState.RUNNING || view.message().startsWith("waiting for the restart lock");
        }

        void awaitFinishedOrQueued() {
            Await.until(
                    "operation " + id + " of " + agent.name() + " ends or waits for the lock",
                    FaultCluster.TIMEOUT,
                    this::isFinishedOrQueued);
        }
    }
}
