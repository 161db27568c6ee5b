package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.LockView.HolderView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.Exposition;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.LogCapture;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.RolloutTracker;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests that the agents complete a rollout on their own while the cluster changes. */
@ExtendWith(SharedClusterExtension.class)
@Tag("extra")
final class RolloutExecutionIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final TestAgents agents;

    /** The agents, in rollout order. */
    private TestAgent first;

    private TestAgent second;
    private TestAgent last;

    /** The fault points of the first agent. */
    private FaultPoints points;

    private OutageObserver observer;

    RolloutExecutionIT(TestAgents agents) {
        this.agents = agents;
    }

    @BeforeEach
    void setUp(OutageObserver outageObserver) throws Exception {
        List<TestAgent> order = RolloutTracker.plannedOrder(agents);
        first = order.get(0);
        second = order.get(1);
        last = order.get(2);
        points = FaultPoints.of(first);
        observer = outageObserver;
    }

    @Test
    void rollout_leaderChanges_restartsEachMemberOnceLeaderLast() throws Exception {
        List<Exposition> initialMetrics =
                agents.all().stream().map(TestAgent::metrics).toList();
        points.arm("etcd-stop.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, last, first, second, last);
        points.awaitReached();
        assertTrue(first.metrics().value("etcd_agent_lock_held_seconds") > 0);

        Await.until("leadership has moved to " + second.name(), TIMEOUT, () -> {
            if (!second.isLeader()) {
                String newLeaderId =
                        String.valueOf(second.client().health().node().memberId());
                new Etcdctl(last.endpoint()).run("move-leader", newLeaderId);
            }
            return second.isLeader();
        });
        // Resume only after the plan has changed, so that the rollout follows the new order.
        rollout.await(
                "the new leader is last in the plan",
                view -> view.members().get(2).name().equals(second.name()));
        points.disarm();

        rollout.await(RolloutState.SUCCEEDED);
        assertEquals(List.of(first.name(), last.name(), second.name()), observer.stoppedMembers());
        for (int i = 0; i < initialMetrics.size(); i++) {
            TestAgent agent = agents.get(i);
            Exposition initial = initialMetrics.get(i);
            Await.until(
                    agent.name() + " has counted its restart",
                    TIMEOUT,
                    agent::metrics,
                    current -> restartCount(current) == restartCount(initial) + 1);
        }
    }

    private static double restartCount(Exposition metrics) {
        return metrics.value("etcd_agent_operations_total", "kind", "restart", "outcome", "succeeded");
    }

    /** Starts a rollout of the first member, and suspends its agent after all gates have passed. */
    private RolloutTracker startRolloutAndSuspendAfterGates() throws Exception {
        points.arm("check.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, last, first);
        points.awaitReached();
        return rollout;
    }

    @Test
    void rollout_peerStaysDown_pausesWithGateAndMemberName() throws Exception {
        first.terminate();
        first.start(Map.of("GATE_TIMEOUT_SECONDS", "1"));
        agents.awaitHealthy();
        RolloutTracker rollout = startRolloutAndSuspendAfterGates();
        second.killEtcd(observer);
        points.disarm();

        RolloutView paused = rollout.await(RolloutState.PAUSED);

        assertTrue(paused.message().contains("others-healthy"), paused.message());
        assertTrue(paused.message().contains(second.name()), paused.message());
        RolloutMemberView failedMember = RolloutTracker.memberView(first, paused);
        assertEquals(RolloutMemberState.FAILED, failedMember.state());
        assertTrue(
                isBlockedBy(GateId.OTHERS_HEALTHY, failedMember),
                failedMember.gates().toString());
        assertEquals(List.of(), observer.stoppedMembers());
        last.client().abortRollout(new RolloutChangeRequest(rollout.id(), "cleanup"));
        second.runToSuccess(OperationKind.START);
        first.restart();
    }

    private static boolean isBlockedBy(GateId id, RolloutMemberView member) {
        return member.gates().stream().anyMatch(gate -> gate.is(id));
    }

    @Test
    void rollout_memberRestartedExternally_stillRestartsIt() throws Exception {
        points.arm("queue.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, second, first);
        points.awaitReached();
        // Acquire the lock in the same way as "etcdctl lock".
        Etcdctl etcdctl = new Etcdctl(last.endpoint());
        String lease = etcdctl.run("lease", "grant", "300").split(" ", 3)[1];
        etcdctl.run("put", "--lease=" + lease, "/etcd-agent/lock/restart/" + lease, "");
        points.disarm();
        rollout.await(
                "the member waits for the lock",
                first,
                member -> member.message()
                        .matches("(?s).*waiting for the restart lock behind .+ \\(queue position 1\\).*"));
        assertEquals(
                List.of(first.name()),
                last.client().lock().queue().stream()
                        .map(HolderView::memberName)
                        .toList());

        first.terminate();
        first.killEtcd(observer);
        first.start();

        Await.until(
                "the restarted agent waits for the lock",
                TIMEOUT,
                () -> first.client().operations().operations().get(0),
                operation -> operation.state() == OperationState.RUNNING
                        && operation.message().contains("waiting for"));
        assertEquals(List.of(), observer.stoppedMembers());
        etcdctl.run("lease", "revoke", lease);

        rollout.await(RolloutState.SUCCEEDED);
        assertEquals(List.of(first.name()), observer.stoppedMembers());
    }

    @Test
    void rollout_learnerJoins_waitsAndExcludesIt() throws Exception {
        RolloutTracker rollout = startRolloutAndSuspendAfterGates();
        Etcdctl etcdctl = new Etcdctl(last.endpoint());
        String learnerId = etcdctl.addLearner("newcomer", "http://127.0.0.9:2380", TIMEOUT);
        rollout.await(
                "the rollout notes the new member",
                view -> view.notes().stream()
                        .anyMatch(note -> note.contains(learnerId) && note.contains("is not included")));
        points.disarm();

        rollout.await("the failed gate is reported", first, member -> isBlockedBy(GateId.NO_LEARNER_JOINING, member));
        assertEquals(List.of(), observer.stoppedMembers());
        etcdctl.removeMember(learnerId, TIMEOUT);

        rollout.await(RolloutState.SUCCEEDED);
        assertEquals(List.of(first.name()), observer.stoppedMembers());
    }

    /** A rollout that cannot be read may have been paused or aborted. */
    @Test
    @Tag("long")
    void rollout_overwrittenBeforeStop_cancelsOperation() throws Exception {
        RolloutTracker rollout = startRolloutAndSuspendAfterGates();
        String operationId = first.client().operations().operations().get(0).id();
        Etcdctl etcdctl = new Etcdctl(last.endpoint());

        try (LogCapture log = LogCapture.of("io.etcdagent.daemon.rollout.RolloutWorker")) {
            etcdctl.run("put", "/etcd-agent/rollouts/" + rollout.id(), "invalid");
            Await.until(
                    "the operation is canceled",
                    TIMEOUT,
                    log::lines,
                    lines -> lines.toString().contains(operationId));
        } finally {
            etcdctl.run("del", "--prefix", "/etcd-agent/rollouts/");
        }
        points.disarm();

        assertEquals(OperationState.CANCELED, first.awaitResult(operationId).state());
        assertEquals(List.of(), observer.stoppedMembers());
    }
}
