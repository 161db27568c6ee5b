package io.etcdagent.daemon.restart;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.function.Executable;

/** Tests maintenance stops and the reboot lock. */
@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
final class MaintenanceStopIT {

    private final TestAgent agent;
    private final TestAgent peer;

    MaintenanceStopIT(TestAgents agents) {
        this.agent = agents.followers().get(0);
        this.peer = agents.followers().get(1);
    }

    @Test
    void stop_keepsMemberDownAndBlocksPeersUntilStart() throws Exception {
        String stopId = agent.runToSuccess(OperationKind.STOP).id();
        assertEquals(Optional.empty(), agent.etcd());
        restartAgent();
        agent.awaitPendingWork("was stopped for maintenance");
        assertEquals(Optional.empty(), agent.etcd());

        DisruptionView record = peer.client().lock().disruption();
        assertNotNull(record);
        assertEquals(stopId, record.operation());
        assertEquals(Phase.STOPPED, record.phase());

        // The request is refused rather than queued, because the operator would not expect a delayed restart.
        OperationView refusal = peer.awaitResult(peer.submit(OperationKind.RESTART));
        assertEquals(OperationState.REFUSED, refusal.state());
        assertTrue(
                refusal.gates().stream().anyMatch(gate -> gate.evidence().contains("is under maintenance")),
                refusal.gates()::toString);
        assertRefused(() -> agent.submit(OperationKind.RESTART), "etcd-agentctl start");
        assertRefused(() -> unlock(agent, "other-id", true), "not to other-id");
        assertRefused(() -> unlock(agent, stopId, false), "To start the member: etcd-agentctl start");
        assertRefused(() -> unlock(peer, stopId, false), "the record belongs to the agent on");
        assertNull(unlock(peer, stopId, true).disruption());
        assertEquals(Optional.empty(), agent.etcd());

        agent.runToSuccess(OperationKind.START);
        assertTrue(agent.etcd().isPresent());
        assertRefused(() -> unlock(agent, stopId, false), "There is no disruption record");
    }

    /**
     * Simulates etcd being started by a reboot or a package upgrade. Without its checkpoint, the test agent starts etcd
     * at startup.
     */
    @Test
    void stop_memberStartedExternally_keepsRecordUntilStart() throws Exception {
        agent.runToSuccess(OperationKind.STOP);
        agent.terminate();
        Path checkpointFile = agent.stateDirectory().resolve("operation.json");
        Files.move(checkpointFile, checkpointFile.resolveSibling("operation.json.corrupt"), REPLACE_EXISTING);
        agent.start();

        agent.awaitPendingWork("started outside the agent");
        assertTrue(agent.etcd().isPresent());
        assertNotNull(peer.client().lock().disruption());

        agent.runToSuccess(OperationKind.START);
    }

    @Test
    void rebootLock_keepsMemberRunningAndBlocksPeersUntilStart() throws Exception {
        long pid = agent.etcd().orElseThrow().pid();
        assertEquals(
                GuardResponse.Decision.PROCEED,
                agent.client()
                        .guard(new GuardRequest(GuardRequest.Job.REBOOT, false))
                        .decision());
        String operationId = agent.client().operations().operations().get(0).id();
        // A package upgrade before the reboot restarts the agent.
        restartAgent();

        agent.awaitPendingWork("has held the reboot lock");
        assertRefused(() -> agent.submit(OperationKind.RESTART), "etcd-agentctl start");
        assertRefused(() -> unlock(agent, operationId, false), "etcd-agentctl start");
        assertNotNull(peer.client().lock().disruption());

        agent.runToSuccess(OperationKind.START);
        assertNull(peer.client().lock().disruption());
        assertEquals(pid, agent.etcd().orElseThrow().pid());
    }

    /** Restarts the agent and waits until it has observed the cluster, because it refuses lock requests until then. */
    private void restartAgent() {
        agent.restart();
        Await.until(
                agent.name() + " can read the lock",
                Duration.ofSeconds(10),
                () -> agent.client().lock() != null);
    }

    private static LockView unlock(TestAgent target, String operationId, boolean force) throws AgentException {
        return target.client().unlock(new UnlockRequest(operationId, "a test", force));
    }

    private static void assertRefused(Executable request, String expectedText) {
        AgentProblemException problem = assertThrows(AgentProblemException.class, request);
        assertEquals(409, problem.problem().status());
        assertTrue(
                problem.problem().detail().contains(expectedText),
                problem.problem().detail());
    }
}
