package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutRequestBuilder;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests restarts of a single member with real agents. */
@ExtendWith(SharedClusterExtension.class)
@Tag("extra")
final class AgentRestartIT {

    @Test
    void restart_leader_movesLeaderAndRunsAllPhases(TestAgents agents) throws Exception {
        TestAgent leader = agents.leader();
        long oldPid = leader.etcd().orElseThrow().pid();
        FaultPoints points = FaultPoints.of(leader);
        points.arm("etcd-stop.before");
        String id = leader.submit(OperationKind.RESTART);
        points.awaitReached();
        assertFalse(leader.isLeader());
        assertNotEquals(leader, agents.leader());
        points.disarm();

        List<OperationEvent> events = leader.follow(id);

        OperationView result = events.get(events.size() - 1).operation();
        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        assertNotEquals(oldPid, leader.etcd().orElseThrow().pid());
        assertEquals(
                List.of(
                        Phase.QUEUE,
                        Phase.CHECK,
                        Phase.MOVE_LEADER,
                        Phase.RECORD,
                        Phase.RESCUE_TIMER,
                        Phase.STOP,
                        Phase.START,
                        Phase.VERIFY,
                        Phase.CLEANUP),
                events.stream()
                        .map(event -> event.operation().phase())
                        .distinct()
                        .toList());
    }

    /** The peer fails after the gates have passed, just before the agent would stop etcd. */
    @Test
    void restart_peerFailsBeforeRecheck_refusesAllOperations(TestAgents agents, OutageObserver observer)
            throws Exception {
        TestAgent agent = agents.followers().get(0);
        TestAgent peer = agents.followers().get(1);
        FaultPoints points = FaultPoints.of(agent);
        points.arm("stop.after");
        String id = agent.submit(OperationKind.RESTART);
        points.awaitReached();
        peer.killEtcd(observer);
        points.disarm();

        OperationView result = agent.awaitResult(id);

        assertEquals(OperationState.REFUSED, result.state(), result.message());
        assertTrue(
                result.gates().stream().anyMatch(gate -> gate.is(GateId.OTHERS_HEALTHY) && !gate.passed()),
                result::toString);
        double initialRefusals = refusalCount(agent);
        for (OperationKind kind : List.of(OperationKind.RESTART, OperationKind.STOP, OperationKind.DEFRAGMENT)) {
            OperationView refused = agent.awaitResult(agent.submit(kind));
            assertEquals(OperationState.REFUSED, refused.state());
            assertRefusedBecauseOfPeer(peer, refused.gates());
        }
        AgentProblemException refusal = assertThrows(
                AgentProblemException.class,
                () -> agent.startRollout(RolloutRequest.of(RolloutKind.RESTART).withReason("a test")));
        assertRefusedBecauseOfPeer(peer, refusal.gates());
        assertEquals(initialRefusals + 4, refusalCount(agent));
        RolloutView plan =
                agent.startRollout(RolloutRequestBuilder.builder().build().withDryRun(true));
        assertTrue(
                plan.gates().stream().anyMatch(gate -> gate.is(GateId.OTHERS_HEALTHY) && !gate.passed()),
                plan::toString);
        assertEquals(List.of(), observer.stoppedMembers());
        peer.runToSuccess(OperationKind.START);
    }

    private static double refusalCount(TestAgent agent) {
        return agent.metrics().value("etcd_agent_gate_refusals_total", "gate", "others-healthy");
    }

    private static void assertRefusedBecauseOfPeer(TestAgent peer, List<GateView> gates) {
        assertTrue(gates.stream().anyMatch(gate -> gate.is(GateId.OTHERS_HEALTHY)), gates.toString());
        assertTrue(gates.stream().anyMatch(gate -> gate.evidence().contains(peer.name())), gates.toString());
    }
}
