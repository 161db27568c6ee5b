package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LogCapture;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests a real agent whose etcd starts with the data of another cluster. */
@Tag("long")
final class AgentClusterMismatchIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @Test
    void clusterMismatch_blocksStopsAndWritesUntilAccepted() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(1).withEmbedded(InProcessAgent::start));
                LogCapture registryLog = LogCapture.of("io.etcdagent.daemon.cluster.coordination.AgentRegistry")) {
            TestAgent agent = agents.get(0);
            agents.recreateCluster(agent);

            Await.until(
                    "a gate suggests accept-rollback",
                    TIMEOUT,
                    () -> agent.dryRunRestart().gates().stream()
                            .anyMatch(gate -> NextStep.join(gate.next()).contains("etcd-agentctl accept-rollback")));
            assertEquals(
                    OperationState.REFUSED,
                    agent.awaitResult(agent.submit(OperationKind.RESTART)).state());
            Await.until(
                    "the agent has tried to register",
                    TIMEOUT,
                    registryLog::lines,
                    lines -> lines.toString().contains("cluster ID mismatch"));
            assertEquals(List.of(), new Etcdctl(agent.endpoint()).keys("/etcd-agent/"));

            agent.client().acceptRollback(new AcceptRollbackRequest(null, List.of(agent.name())));
            agents.awaitHealthy();
        }
    }
}
