package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusters;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests the operator's steps between stop and start, with real scripts, agents and members. */
@ExtendWith(SharedClusters.class)
final class AgentsRunStepsIT {

    private final TestAgents agents;
    private final TestAgent agent;

    AgentsRunStepsIT(TestAgents agents) {
        this.agents = agents;
        this.agent = agents.followers().get(0);
    }

    @Test
    void aStepThatFailsPausesTheRolloutWithItsMemberUpAndRunsAgainWhenItIsRepaired(
            @TempDir Path directory, OutageObserver observer) throws Exception {
        Path step = Commands.writeScript(agent.hookDirectory().resolve("reseed"), "echo working; exit 4");
        RolloutRequest request = RolloutRequest.defaults()
                .withReason("a test")
                .withHook("reseed")
                .withSettleSeconds(0.2)
                .withMembers(List.of(agent.name()));
        RolloutTracker rollout = RolloutTracker.start(agents, agent, request);

        RolloutView paused = rollout.await(RolloutState.PAUSED);

        assertTrue(paused.message().contains("the step reseed failed: exit status 4"), paused.message());
        assertTrue(paused.message().contains(" is healthy again"), paused.message());
        String operation = agent.client().operations().operations().get(0).id();
        assertTrue(agent.follow(operation).stream()
                .anyMatch(event -> event.operation().message().equals("reseed: working")));
        // The step itself checks whether etcd answers.
        Commands.writeScript(
                step, "curl -fsS -m 2 " + agent.endpoint() + "/health || touch '" + directory + "/was-down'");
        agents.leader().client().resumeRollout(new RolloutChangeRequest(rollout.id(), "repaired"));
        rollout.await(RolloutState.SUCCEEDED);
        assertTrue(Files.exists(directory.resolve("was-down")));
        assertEquals(List.of(agent.name(), agent.name()), observer.stoppedMembers());
    }

    @Test
    void aStepThatIsNotThereIsRefusedBeforeAnythingIsStopped() {
        OperationRequest restart =
                OperationRequest.of(OperationKind.RESTART).withReason("a test").withHook("nosuch");
        AgentProblemException unknown = assertThrows(AgentProblemException.class, () -> agent.submit(restart));
        assertEquals(400, unknown.problem().status());
        assertTrue(
                unknown.problem().detail().contains("nosuch"), unknown.problem().detail());

        AgentProblemException refused = assertThrows(
                AgentProblemException.class,
                () -> agent.startRollout(RolloutRequest.of(RolloutKind.RESTART)
                        .withReason("a test")
                        .withHook("nosuch")));
        assertEquals(409, refused.problem().status());
        assertTrue(
                refused.problem().detail().contains("hook-runnable"),
                refused.problem().detail());
    }
}
