package io.etcdagent.daemon.fault;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.client.AgentException;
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

/** One execution of a {@link FaultCase}: a restart that is suspended while the fault is injected. */
final class FaultScenario {

    private static final Duration LEASE_TTL = Duration.ofSeconds(30);

    private static final int WRITER_COUNT = 2;

    /** Frequent enough to detect lost writes without overloading the machine. */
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
     * Submits the restart and waits until it reaches the injection point. Retries, because on a busy machine the agent
     * may refuse the restart before that point.
     */
    private SubmittedOperation submitAndAwaitPoint() {
        points().arm(faultCase.point().id());
        OperationRequest request = restart();
        return Await.until(
                "a restart of " + target.name() + " reaches "
                        + faultCase.point().id(),
                FaultCluster.TIMEOUT,
                () -> {
                    SubmittedOperation submitted = submit(target, request);
                    await("the restart is suspended or finished", () -> points().isReached() || submitted.isFinished());
                    return submitted;
                },
                submitted -> points().isReached());
    }

    /**
     * Runs a case on a healthy cluster. If it passes, the cluster is healthy again afterward.
     *
     * @return the safety violations that were observed
     * @throws AssertionError if an expected event times out
     */
    static List<String> findViolations(FaultCase faultCase, FaultCluster cluster) {
        TestAgent leader = cluster.agents().leaderByMetrics();
        TestAgent target = faultCase.leader()
                ? leader
                : cluster.all().stream()
                        .filter(agent -> agent != leader)
                        .findFirst()
                        .orElseThrow();
        try (OutageObserver observer = OutageObserver.forAgents(cluster.all());
                Workload writers =
                        Workload.start(cluster.endpoints(), WRITER_COUNT, Optional.empty(), WRITE_INTERVAL)) {
            FaultScenario scenario = new FaultScenario(faultCase, cluster, target, observer);
            faultCase.fault().inject(scenario);
            cluster.awaitIdle();
            writers.awaitMoreWrites(3, FaultCluster.TIMEOUT);
            return scenario.findViolations(writers);
        }
    }

    private List<String> findViolations(Workload writers) {
        writers.stopAndFindLostWrites().stream()
                .limit(1)
                .forEach(lost -> violations.add("acknowledged write lost: " + lost));
        observer.overlappingPlannedOutages()
                .forEach(overlap -> violations.add("two members were stopped at the same time: " + overlap));
        // An agent cannot detect a crash that happens after its recheck.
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
                target.name() + " was expected to be " + faultCase.fault().expectation(faultCase.point())
                        + ", outages: " + outages);
        return violations;
    }

    InjectionPoint point() {
        return faultCase.point();
    }

    FaultCluster cluster() {
        return cluster;
    }

    OutageObserver observer() {
        return observer;
    }

    /** Returns the agent whose operation is suspended. */
    TestAgent target() {
        return target;
    }

    SubmittedOperation operation() {
        return operation;
    }

    /** Returns the target's fault points. Disarming them resumes the operation. */
    FaultPoints points() {
        return FaultPoints.of(target);
    }

    List<TestAgent> peers() {
        return cluster.all().stream().filter(agent -> agent != target).toList();
    }

    TestAgent peer() {
        return peers().get(0);
    }

    /** Records a violation if the condition is false. */
    void require(boolean condition, String violation) {
        if (!condition) {
            violations.add(violation);
        }
    }

    void await(String description, Callable<Boolean> condition) {
        Await.until(description, FaultCluster.TIMEOUT, condition);
    }

    void advanceClockPastLease() {
        points().advanceClock(LEASE_TTL);
    }

    boolean isOriginalEtcdRunning() {
        return originalEtcd.isAlive();
    }

    boolean isEtcdRestarted() {
        return target.etcd().filter(process -> !process.equals(originalEtcd)).isPresent();
    }

    /**
     * Waits until the target accepts a request, which it does only after crash recovery. Its health is no proof, and
     * the last checkpoint of crash recovery would be suspended at a point that the next case has armed.
     */
    void awaitCrashRecovery() {
        submit(target, restart().withDryRun(true)).awaitFinished();
    }

    void startMember(TestAgent agent) {
        submit(
                        agent,
                        OperationRequest.of(OperationKind.START)
                                .withReason("a test")
                                .withSettleSeconds(0.0))
                .awaitFinished();
    }

    /**
     * Requests a restart of the peer's member.
     *
     * <p>If the target has a disruption record but is not in the lock queue, the restart must be refused because of the
     * record.
     */
    SubmittedOperation restartPeer() {
        boolean recordWithoutLock = Await.until(
                "the record and the lock queue are readable",
                FaultCluster.TIMEOUT,
                () -> cluster.hasDisruptionRecord() && !cluster.isInLockQueue(target),
                ignored -> true);
        SubmittedOperation submitted = submit(peer(), restart());
        if (recordWithoutLock) {
            List<GateView> failedGates = submitted.awaitFinished().gates();
            require(
                    failedGates.stream().anyMatch(gate -> gate.is(GateId.NO_OTHER_DISRUPTION)),
                    peer().name() + " ignored the record of " + target.name() + ": " + failedGates);
        }
        return submitted;
    }

    /** Submits a request, retrying while the agent is busy. */
    private static SubmittedOperation submit(TestAgent agent, OperationRequest request) {
        return Await.until(
                agent.name() + " accepts " + request.kind().wireName(),
                FaultCluster.TIMEOUT,
                () -> new SubmittedOperation(agent, agent.submit(request)),
                ignored -> true);
    }

    private static OperationRequest restart() {
        return OperationRequest.of(OperationKind.RESTART).withReason("a test").withSettleSeconds(0.0);
    }

    record SubmittedOperation(TestAgent agent, String id) {

        OperationView view() {
            try {
                return agent.client().operation(id);
            } catch (AgentException e) {
                throw new AssertionError(agent.name() + " failed to return operation " + id, e);
            }
        }

        boolean isFinished() {
            return view().state() != OperationState.RUNNING;
        }

        OperationView awaitFinished() {
            return Await.until(
                    "operation " + id + " of " + agent.name() + " finishes",
                    FaultCluster.TIMEOUT,
                    this::view,
                    view -> view.state() != OperationState.RUNNING);
        }

        /** Returns whether the operation has finished or is waiting for the restart lock. */
        boolean isFinishedOrQueued() {
            OperationView view = view();
            return view.state() != OperationState.RUNNING || view.message().startsWith("waiting for the restart lock");
        }

        void awaitFinishedOrQueued() {
            Await.until(
                    "operation " + id + " of " + agent.name() + " finishes or waits for the lock",
                    FaultCluster.TIMEOUT,
                    this::isFinishedOrQueued);
        }
    }
}
