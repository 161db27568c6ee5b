package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.function.Executable;

/** Tests how a member is restarted, and when a restart is refused. */
@ExtendWith(SharedClusters.class)
final class AgentsRestartMembersIT {

    @Test
    void theLeaderGivesLeadershipAwayAndIsRestartedThroughAllPhases(TestAgents agents) throws Exception {
        TestAgent leader = agents.leader();
        long before = leader.etcd().orElseThrow().pid();
        FaultPoints points = FaultPoints.of(leader);
        points.arm("etcd-stop.before");
        String id = leader.submit(OperationKind.RESTART);
        points.awaitReached();
        assertFalse(leader.isLeader());
        assertNotEquals(leader, agents.leader());
        points.disarm();

        List<OperationEvent> events = leader.follow(id);

        OperationView end = events.get(events.size() - 1).operation();
        assertEquals(OperationState.SUCCEEDED, end.state(), end.message());
        assertNotEquals(before, leader.etcd().orElseThrow().pid());
        assertEquals(
                List.of(
                        Phase.QUEUE,
                        Phase.CHECK,
                        Phase.MOVE_LEADER,
                        Phase.RECORD,
                        Phase.ARM_TIMER,
                        Phase.STOP,
                        Phase.START,
                        Phase.VERIFY,
                        Phase.CLEANUP),
                events.stream()
                        .map(event -> event.operation().phase())
                        .distinct()
                        .toList());
    }

    /** The gates were open, and the agent is about to stop etcd. */
    @Test
    void aMemberThatGoesDownAfterTheGatesIsSeenByTheLastLookAndFromThenOnNothingIsBegun(
            TestAgents agents, OutageObserver observer) throws Exception {
        TestAgent agent = agents.followers().get(0);
        TestAgent down = agents.followers().get(1);
        FaultPoints points = FaultPoints.of(agent);
        points.arm("stop.after");
        String id = agent.submit(OperationKind.RESTART);
        points.awaitReached();
        down.killEtcd(observer);
        points.disarm();

        OperationView end = agent.awaitResult(id);

        assertEquals(OperationState.REFUSED, end.state(), end.message());
        assertTrue(end.message().contains("others-healthy"), end.message());
        double refusals = refusals(agent);
        for (OperationKind kind : List.of(OperationKind.RESTART, OperationKind.STOP, OperationKind.DEFRAGMENT)) {
            assertRefusedBecauseOf(down, () -> agent.submit(kind));
        }
        assertRefusedBecauseOf(
                down,
                () -> agent.startRollout(RolloutRequest.of(RolloutKind.RESTART).withReason("a test")));
        assertEquals(refusals + 4, refusals(agent));
        RolloutView plan = agent.startRollout(RolloutRequest.defaults().withDryRun(true));
        assertTrue(plan.message().contains("blocked by others-healthy"), plan.message());
        assertEquals(List.of(), observer.stoppedMembers());
        down.runToSuccess(OperationKind.START);
    }

    private static double refusals(TestAgent agent) {
        return agent.metrics().value("etcd_agent_gate_refusals_total", "gate", "others-healthy");
    }

    private static void assertRefusedBecauseOf(TestAgent down, Executable order) {
        AgentProblemException refused = assertThrows(AgentProblemException.class, order);
        assertTrue(
                refused.gates().stream().map(GateView::name).anyMatch("others-healthy"::equals),
                refused.gates().toString());
        assertTrue(
                refused.problem().detail().contains(down.name()),
                refused.problem().detail());
    }
}
