package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusters;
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
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests what a controller can rely on, even if the agent is restarted meanwhile. */
@ExtendWith(SharedClusters.class)
final class AgentsRememberOperationsIT {

    private static final Duration SOON = Duration.ofSeconds(60);
    private static final OperationRequest RESTART =
            OperationRequest.of(OperationKind.RESTART).withReason("a test").withSettleSeconds(0.2);

    private final TestAgents agents;
    private final TestAgent agent;
    private final FaultPoints points;
    private final String key = UUID.randomUUID().toString();

    AgentsRememberOperationsIT(TestAgents agents) {
        this.agents = agents;
        this.agent = agents.followers().get(0);
        this.points = FaultPoints.of(agent);
    }

    @Test
    void anAgentThatIsRestartedLeavesEtcdAloneAndKnowsItsOperationsByTheirKeys() throws Exception {
        long etcd = agent.etcd().orElseThrow().pid();
        String first = agent.client().startOperation(rehearsal("once"), key).id();
        List<OperationEvent> events = agent.follow(first);

        agent.terminate();
        assertEquals(etcd, agent.etcd().orElseThrow().pid());
        agent.start();

        // Its member has not answered the agent yet. The request waits for that, so nobody has to try again.
        assertEquals(
                OperationState.SUCCEEDED,
                agent.awaitResult(agent.submit(rehearsal("at once"))).state());
        assertEquals(
                first, agent.client().startOperation(rehearsal("once"), key).id());
        assertEquals(events, agent.follow(first));
        AgentProblemException reused =
                assertThrows(AgentProblemException.class, () -> agent.client().startOperation(rehearsal("twice"), key));
        assertEquals(AgentProblemException.Kind.IDEMPOTENCY_KEY_REUSED, reused.kind());
        assertEquals(
                Optional.of(new ConflictView(first, "restart", "succeeded", "/v1/operations/" + first)),
                reused.conflict());
        assertEquals(etcd, agent.etcd().orElseThrow().pid());
    }

    private static OperationRequest rehearsal(String reason) {
        return OperationRequest.of(OperationKind.RESTART).withReason(reason).withDryRun(true);
    }

    /** Its agent is killed, and leaves a journal that cannot be read. */
    @Test
    void aMemberThatWasStoppedIsBroughtBackByItsRecordAloneAndThenNothingIsStoppedUntilTheJournalIsMovedAside()
            throws Exception {
        AgentWithFaultPoints.startAsProgram(agent);
        long before = agent.etcd().orElseThrow().pid();
        points.arm("etcd-stop.after");
        String id = agent.client().startOperation(RESTART, key).id();
        points.awaitReached();
        agent.kill();
        points.disarm();
        agents.revokeLocks();
        Path journal = agent.stateDirectory().resolve("operation.json");
        Files.writeString(journal, "{");

        agent.start();

        Await.until("its etcd runs again", SOON, () -> agent.etcd().isPresent());
        assertNotEquals(before, agent.etcd().orElseThrow().pid());
        Await.until("its record goes", SOON, () -> agent.client().lock().disruption() == null);
        agent.awaitPendingWork("the journal " + journal + " cannot be read");
        for (OperationKind kind : OperationKind.values()) {
            AgentProblemException refused = assertThrows(AgentProblemException.class, () -> agent.submit(kind));
            assertTrue(
                    refused.problem().detail().contains("mv " + journal),
                    refused.problem().detail());
        }
        agent.terminate();
        Files.move(journal, journal.resolveSibling("operation.json.aside"), StandardCopyOption.REPLACE_EXISTING);
        agent.start();

        assertEquals(id, agent.client().startOperation(RESTART, key).id());
        List<OperationEvent> events = agent.follow(id);
        assertEquals(
                LongStream.rangeClosed(1, events.size()).boxed().toList(),
                events.stream().map(OperationEvent::sequence).toList());
        OperationView end = events.get(events.size() - 1).operation();
        assertEquals(OperationState.FAILED, end.state(), end.message());
        assertTrue(end.message().contains("the result could not be saved"), end.message());
    }

    /** A pipe without a reader simulates the disk: it blocks every write for as long as the test wants. */
    @Test
    void aDiskThatHangsDelaysNoRestart() throws Exception {
        points.arm("check.after");
        String id = agent.client().startOperation(RESTART, key).id();
        points.awaitReached();
        Path next = agent.stateDirectory().resolve("operations").resolve(id + ".json.new");
        // While the newest event is being saved, there is a file of that name.
        Await.until("the pipe is made", SOON, () -> Commands.run(List.of("mkfifo", next.toString())), any -> true);
        points.disarm();

        try {
            assertEquals(OperationState.SUCCEEDED, agent.awaitResult(id).state());
        } finally {
            // Opening the pipe for reading and writing does not block, and releases the writer. Later writes find no
            // pipe.
            FileChannel pipe = FileChannel.open(next, StandardOpenOption.READ, StandardOpenOption.WRITE);
            Files.delete(next);
            pipe.close();
        }
    }

    @Test
    void whileAMemberIsDownTheOthersReportItAndWhatStandsInTheWayHasAName() throws Exception {
        points.arm("etcd-stop.after");
        String id = agent.client().startOperation(RESTART, key).id();
        Await.until(
                "the other agent reports it",
                SOON,
                () -> agents.leader().client().health(),
                report -> report.disruption() != null && report.cluster().verdict() != Verdict.HEALTHY);

        AgentProblemException conflict =
                assertThrows(AgentProblemException.class, () -> agent.submit(OperationKind.RESTART));
        assertEquals(AgentProblemException.Kind.CONFLICT, conflict.kind());
        assertEquals(
                Optional.of(new ConflictView(id, "restart", "running", "/v1/operations/" + id)), conflict.conflict());

        points.disarm();
        assertEquals(OperationState.SUCCEEDED, agent.awaitResult(id).state());
        Await.until(
                "the other agent reports that it is over",
                SOON,
                () -> agents.leader().client().health(),
                report -> report.disruption() == null && report.cluster().verdict() == Verdict.HEALTHY);
    }
}
