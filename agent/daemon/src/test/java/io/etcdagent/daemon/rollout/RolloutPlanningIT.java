package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutRequestBuilder;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests dry runs of rollouts, and the conditions under which a rollout is refused. */
@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
final class RolloutPlanningIT {

    private static final String ROLLOUTS_PREFIX = "/etcd-agent/rollouts/";

    private final TestAgents agents;
    private final Etcdctl etcdctl;

    RolloutPlanningIT(TestAgents agents) {
        this.agents = agents;
        this.etcdctl = new Etcdctl(agents.get(0).endpoint());
    }

    @Test
    void dryRun_showsPlanAndGatesWithoutWriting() throws Exception {
        TestAgent leader = agents.leader();
        String initialKeys = etcdctl.run("get", "--prefix", ROLLOUTS_PREFIX);

        RolloutView plan = agents.get(1).startRollout(request(true));

        assertEquals(RolloutState.PLANNED, plan.state());
        assertEquals(leader.name(), plan.members().get(2).name());
        List<String> gates = plan.gates().stream().map(GateView::name).toList();
        assertTrue(gates.containsAll(List.of("others-healthy", "all-agents-running")), plan.toString());
        assertTrue(plan.gates().stream().allMatch(GateView::passed), plan.toString());

        assertEquals(initialKeys, etcdctl.run("get", "--prefix", ROLLOUTS_PREFIX));
    }

    @Test
    void start_storedRolloutHasNewerFormat_isRefused() {
        Optional<String> pointer = etcdctl.keys(ROLLOUTS_PREFIX + "current").isEmpty()
                ? Optional.empty()
                : Optional.of(etcdctl.values(ROLLOUTS_PREFIX + "current").strip());
        String record = "{\"version\":3,\"id\":\"newer-format\",\"state\":\"running\"}";
        etcdctl.run("put", ROLLOUTS_PREFIX + "newer-format", record);
        etcdctl.run("put", ROLLOUTS_PREFIX + "current", "{\"version\":1,\"id\":\"newer-format\"}");

        agents.get(0).awaitPendingWork("newer-format has format version 3");
        AgentProblemException refusal =
                assertThrows(AgentProblemException.class, () -> agents.get(0).startRollout(request(false)));
        assertEquals(503, refusal.problem().status());
        assertEquals(record, etcdctl.values(ROLLOUTS_PREFIX + "newer-format").strip());

        etcdctl.run("del", ROLLOUTS_PREFIX + "newer-format");
        pointer.ifPresentOrElse(
                value -> etcdctl.run("put", ROLLOUTS_PREFIX + "current", value),
                () -> etcdctl.run("del", ROLLOUTS_PREFIX + "current"));
    }

    @Test
    void start_missingAgent_isRefusedUntilItRegisters() throws Exception {
        TestAgent missingAgent = agents.get(2);
        missingAgent.terminate();

        AgentProblemException refusal =
                assertThrows(AgentProblemException.class, () -> agents.get(0).startRollout(request(false)));
        // The request must wait for an agent that has just started, as after a fresh installation.
        missingAgent.start();
        RolloutView plan = agents.get(0).startRollout(request(true));

        assertEquals(
                List.of("all-agents-running"),
                refusal.gates().stream().map(GateView::name).toList());
        assertTrue(refusal.gates().get(0).evidence().contains(missingAgent.name()), refusal.toString());
        assertTrue(plan.gates().stream().allMatch(GateView::passed), plan.toString());
    }

    private static RolloutRequest request(boolean dryRun) {
        return RolloutRequestBuilder.builder()
                .build()
                .withReason("a test")
                .withSettleSeconds(0.2)
                .withDryRun(dryRun);
    }
}
