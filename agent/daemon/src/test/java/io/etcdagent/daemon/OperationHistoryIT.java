package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests operation history and idempotency keys, including across agent restarts. */
@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
final class OperationHistoryIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final OperationRequest RESTART =
            OperationRequest.of(OperationKind.RESTART).withReason("a test").withSettleSeconds(0.2);

    private final TestAgents agents;
    private final TestAgent agent;
    private final FaultPoints points;
    private final String idempotencyKey = UUID.randomUUID().toString();

    OperationHistoryIT(TestAgents agents) {
        this.agents = agents;
        this.agent = agents.followers().get(0);
        this.points = FaultPoints.of(agent);
    }

    @Test
    void agentRestart_leavesEtcdRunningAndKeepsIdempotencyKeys() throws Exception {
        long etcdPid = agent.etcd().orElseThrow().pid();
        String firstId = agent.client()
                .startOperation(defragment("once"), idempotencyKey)
                .id();
        List<OperationEvent> events = agent.follow(firstId);

        agent.terminate();
        assertEquals(etcdPid, agent.etcd().orElseThrow().pid());
        agent.start();

        // The request blocks until etcd has responded to the new agent, so clients do not need to retry.
        assertEquals(
                OperationState.SUCCEEDED,
                agent.awaitResult(agent.submit(dryRun("after restart"))).state());
        assertEquals(
                firstId,
                agent.client()
                        .startOperation(defragment("once"), idempotencyKey)
                        .id());
        assertEquals(events, agent.follow(firstId));
        AgentProblemException reuseError = assertThrows(
                AgentProblemException.class, () -> agent.client().startOperation(defragment("twice"), idempotencyKey));
        assertEquals(AgentProblemException.Kind.IDEMPOTENCY_KEY_REUSED, reuseError.kind());
        assertEquals(
                new ConflictView(firstId, "defragment", "succeeded", "/v1/operations/" + firstId),
                reuseError.problem().conflict());
        assertEquals(etcdPid, agent.etcd().orElseThrow().pid());
    }

    /** Returns a request that leaves etcd running and, unlike a dry run, uses its idempotency key. */
    private static OperationRequest defragment(String reason) {
        return OperationRequest.of(OperationKind.DEFRAGMENT).withReason(reason).withSettleSeconds(0.2);
    }

    private static OperationRequest dryRun(String reason) {
        return OperationRequest.of(OperationKind.RESTART).withReason(reason).withDryRun(true);
    }

    /** The agent is killed while etcd is stopped, so only the disruption record shows that etcd must be started. */
    @Test
    void corruptCheckpoint_startsEtcdAndRefusesOperations() throws Exception {
        FaultInjectingAgent.restartAsProcess(agent);
        long oldPid = agent.etcd().orElseThrow().pid();
        points.arm("etcd-stop.after");
        String id = agent.client().startOperation(RESTART, idempotencyKey).id();
        points.awaitReached();
        agent.kill();
        points.disarm();
        agents.revokeLocks();
        Path checkpointFile = agent.stateDirectory().resolve("operation.json");
        Files.writeString(checkpointFile, "{");

        agent.start();

        Await.until("etcd is running", TIMEOUT, () -> agent.etcd().isPresent());
        assertNotEquals(oldPid, agent.etcd().orElseThrow().pid());
        Await.until(
                "the record is removed", TIMEOUT, () -> agent.client().lock().disruption() == null);
        agent.awaitPendingWork("Cannot read the checkpoint " + checkpointFile);
        Set<OperationKind> kinds = EnumSet.range(OperationKind.RESTART, OperationKind.CLEAR_ALARM);
        kinds.remove(OperationKind.REBOOT_LOCK);
        // A request without the fields that these require is invalid.
        kinds.removeAll(Set.of(
                OperationKind.STOP_FOR_UPGRADE,
                OperationKind.RESTORE,
                OperationKind.CHECK_JOIN,
                OperationKind.STOP_FOR_REBUILD));
        for (OperationKind kind : kinds) {
            AgentProblemException refusal = assertThrows(AgentProblemException.class, () -> agent.submit(kind));
            assertTrue(
                    refusal.problem().detail().contains("mv " + checkpointFile),
                    refusal.problem().detail());
        }
        agent.terminate();
        Files.move(
                checkpointFile,
                checkpointFile.resolveSibling("operation.json.corrupt"),
                StandardCopyOption.REPLACE_EXISTING);
        agent.start();

        assertEquals(id, agent.client().startOperation(RESTART, idempotencyKey).id());
        List<OperationEvent> events = agent.follow(id);
        assertEquals(
                LongStream.rangeClosed(1, events.size()).boxed().toList(),
                events.stream().map(OperationEvent::sequence).toList());
        OperationView result = events.get(events.size() - 1).operation();
        assertEquals(OperationState.FAILED, result.state(), result.message());
        assertTrue(result.message().contains("its result is unknown"), result.message());
    }

    /** Simulates a hung disk with a FIFO that has no reader, so every write blocks. */
    @Test
    void restart_historyWriteHangs_isNotDelayed() throws Exception {
        points.arm("check.after");
        String id = agent.client().startOperation(RESTART, idempotencyKey).id();
        points.awaitReached();
        Path tempFile = agent.stateDirectory().resolve("operations").resolve(id + ".json.new");
        // The temporary file exists while the latest event is being saved, so mkfifo may have to be retried.
        Await.until(
                "the FIFO is created",
                TIMEOUT,
                () -> Commands.run(List.of("mkfifo", tempFile.toString())),
                ignored -> true);
        points.disarm();

        try {
            assertEquals(OperationState.SUCCEEDED, agent.awaitResult(id).state());
        } finally {
            // Opening the FIFO read-write does not block, and unblocks the writer.
            FileChannel pipe = FileChannel.open(tempFile, StandardOpenOption.READ, StandardOpenOption.WRITE);
            Files.delete(tempFile);
            pipe.close();
        }
    }

    @Test
    void restart_inProgress_isReportedByPeersAndAsConflict() throws Exception {
        points.arm("etcd-stop.after");
        String id = agent.client().startOperation(RESTART, idempotencyKey).id();
        Await.until(
                "a peer reports the disruption",
                TIMEOUT,
                () -> agents.leader().client().health(),
                report -> report.disruption() != null && report.cluster().verdict() != Verdict.HEALTHY);

        AgentProblemException conflict =
                assertThrows(AgentProblemException.class, () -> agent.submit(OperationKind.RESTART));
        assertEquals(AgentProblemException.Kind.CONFLICT, conflict.kind());
        assertEquals(
                new ConflictView(id, "restart", "running", "/v1/operations/" + id),
                conflict.problem().conflict());

        points.disarm();
        assertEquals(OperationState.SUCCEEDED, agent.awaitResult(id).state());
        Await.until(
                "a peer reports a healthy cluster",
                TIMEOUT,
                () -> agents.leader().client().health(),
                report -> report.disruption() == null && report.cluster().verdict() == Verdict.HEALTHY);
    }
}
