package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.RolloutTracker;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests restart hooks with real scripts, agents and members. */
@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
final class RestartHookIT {

    private final TestAgents agents;
    private final TestAgent agent;

    RestartHookIT(TestAgents agents) {
        this.agents = agents;
        this.agent = agents.followers().get(0);
    }

    @Test
    void rollout_hookFails_pausesWithMemberUpAndRetriesOnResume(@TempDir Path directory, OutageObserver observer)
            throws Exception {
        Path hook = Commands.writeScript(agent.hookDirectory().resolve("reseed"), "echo working; exit 4");
        RolloutRequest request = RolloutRequest.defaults()
                .withReason("a test")
                .withHook("reseed")
                .withSettleSeconds(0.2)
                .withMembers(List.of(agent.name()));
        RolloutTracker rollout = RolloutTracker.start(agents, agent, request);

        RolloutView paused = rollout.await(RolloutState.PAUSED);

        assertTrue(paused.message().contains("Hook 'reseed' failed: exit status 4"), paused.message());
        assertTrue(paused.message().contains(" is healthy again"), paused.message());
        String operationId = agent.client().operations().operations().get(0).id();
        List<OperationEvent> events = agent.follow(operationId);
        assertTrue(events.stream().anyMatch(event -> "reseed: working".equals(event.output())));
        // The operation view must not contain hook output, because observers can read the view and the rollout copies
        // it to etcd.
        assertTrue(
                events.stream().noneMatch(event -> event.operation().toString().contains("working")));
        // The repaired hook verifies that etcd is down while it runs.
        Commands.writeScript(
                hook, "curl -fsS -m 2 " + agent.endpoint() + "/health || touch '" + directory + "/was-down'");
        agents.leader().client().resumeRollout(new RolloutChangeRequest(rollout.id(), "repaired"));
        rollout.await(RolloutState.SUCCEEDED);
        assertTrue(Files.exists(directory.resolve("was-down")));
        assertEquals(List.of(agent.name(), agent.name()), observer.stoppedMembers());
    }

    @Test
    void restart_unknownHook_isRefused() {
        OperationRequest restart =
                OperationRequest.of(OperationKind.RESTART).withReason("a test").withHook("nosuch");
        AgentProblemException restartError = assertThrows(AgentProblemException.class, () -> agent.submit(restart));
        assertEquals(400, restartError.problem().status());
        assertTrue(
                restartError.problem().detail().contains("nosuch"),
                restartError.problem().detail());

        AgentProblemException rolloutError = assertThrows(
                AgentProblemException.class,
                () -> agent.startRollout(RolloutRequest.of(RolloutKind.RESTART)
                        .withReason("a test")
                        .withHook("nosuch")));
        assertEquals(409, rolloutError.problem().status());
        assertTrue(
                rolloutError.gates().stream().anyMatch(gate -> gate.is(GateId.HOOK_RUNNABLE)),
                rolloutError.gates()::toString);
    }
}
