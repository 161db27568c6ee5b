package io.etcdagent.daemon.restart;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.operation.gates.StartGates;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests the verification after a start, with real agents and members. */
@Tag("long")
final class StartVerificationIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static OperationRequest request(OperationKind kind) {
        return OperationRequest.of(kind).withReason("a test").withSettleSeconds(0.0);
    }

    /** Runs a command between a stop and a start, as etcd-agentctl does, and returns the result of the start. */
    private static OperationView restartWith(TestAgent agent, String requestId, String command) throws Exception {
        OperationView stop = agent.awaitResult(agent.submit(request(OperationKind.STOP_FOR_COMMAND)
                .withProgram("sh")
                .withRequestId(requestId)
                .withAllowOutage(true)));
        assertEquals(OperationState.SUCCEEDED, stop.state(), stop::toString);
        Commands.run(List.of("sh", "-c", command));
        return agent.awaitResult(agent.submit(request(OperationKind.START).withRequestId(requestId)));
    }

    /** A single member has no peers, so verification compares it with its own state before the stop. */
    @Test
    void start_commandRestoresOlderData_failsVerification() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(1))) {
            TestAgent agent = agents.get(0);
            Path data = agent.dataDirectory().resolve("member");
            assertEquals(
                    OperationState.SUCCEEDED,
                    restartWith(agent, "copy", "cp -a " + data + " " + data + ".old")
                            .state());
            for (int i = 0; i < 40; i++) {
                new Etcdctl(agent.endpoint()).run("put", "/lost/" + i, "x");
            }

            OperationView result =
                    restartWith(agent, "revert", "mv " + data + " " + data + ".new && mv " + data + ".old " + data);

            assertEquals(OperationState.FAILED, result.state(), result::toString);
            assertTrue(StartGates.isMismatch(result.gates()), result::toString);
        }
    }

    @Test
    void start_etcdKeepsExiting_failsEarlyAndRetries() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(3))) {
            TestAgent agent = agents.followers().get(0);
            agent.runToSuccess(OperationKind.STOP);
            agent.replaceEtcdBinary(Path.of("/bin/false"));

            String operationId = agent.submit(request(OperationKind.START));
            OperationView result = Await.until(
                    "the start has failed",
                    TIMEOUT,
                    () -> agent.client().operation(operationId),
                    view -> view.state() == OperationState.FAILED);

            assertTrue(result.gates().stream().anyMatch(gate -> gate.is(GateId.UNIT_ACTIVE)), result::toString);
            agent.restoreEtcdBinary();
            agents.awaitIdle();
            agents.awaitHealthy();
        }
    }
}
