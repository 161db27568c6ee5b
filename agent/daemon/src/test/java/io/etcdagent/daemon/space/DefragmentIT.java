package io.etcdagent.daemon.space;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.testing.DatabaseFragmenter;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.Workload;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests defragmentation with three real agents, including member failures. */
@ExtendWith(SharedClusterExtension.class)
@Timeout(value = 10, unit = TimeUnit.MINUTES)
@Tag("ci")
final class DefragmentIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    private final TestConnections connections = TestConnections.plain();

    @AfterEach
    void disconnect() {
        connections.close();
    }

    @Test
    void defragment_leaderUnderLoad_movesLeaderAndFreesSpace(TestAgents agents) throws Exception {
        TestAgent leader = agents.leader();
        TestAgent follower = agents.followers().get(0);
        EtcdConnection etcd = connections.get(leader.endpoint());
        new DatabaseFragmenter(etcd).fragment();
        long followerSize = dbSize(follower);
        try (OutageObserver observer = OutageObserver.forAgents(agents.all());
                Workload writers = Workload.start(
                        agents.all().stream().map(TestAgent::endpoint).toList(), 2)) {
            List<OperationEvent> events = leader.follow(leader.submit(OperationKind.DEFRAGMENT));

            OperationView result = events.get(events.size() - 1).operation();
            assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
            assertEquals(
                    List.of(
                            Phase.QUEUE,
                            Phase.CHECK,
                            Phase.MOVE_LEADER,
                            Phase.RECORD,
                            Phase.DEFRAGMENT,
                            Phase.VERIFY,
                            Phase.CLEANUP),
                    events.stream()
                            .map(event -> event.operation().phase())
                            .distinct()
                            .toList());
            DbSizeChange sizeChange = Objects.requireNonNull(result.dbSize());
            assertTrue(sizeChange.bytesAfter() < sizeChange.bytesBefore() / 2, sizeChange.toString());
            writers.awaitMoreWrites(5, TIMEOUT);
            assertEquals(List.of(), writers.stopAndFindLostWrites());
            assertEquals(List.of(), observer.outages());
        }
        assertFalse(leader.isLeader());
        assertTrue(dbSize(follower) >= followerSize, "only the requested member must be defragmented");
    }

    @Test
    void defragment_peerFailsBeforeRecheck_isRefused(TestAgents agents) throws Exception {
        TestAgent agent = agents.followers().get(0);
        TestAgent peer = agents.followers().get(1);
        FaultPoints points = FaultPoints.of(agent);
        points.arm("defragment.after");
        String operationId = agent.submit(OperationKind.DEFRAGMENT);
        points.awaitReached();
        peer.destroyEtcd();
        points.release();

        OperationView result = agent.awaitResult(operationId);
        assertEquals(OperationState.REFUSED, result.state(), result.message());
        assertEquals("Defragmentation refused. Nothing was changed.", result.message());
        assertTrue(result.gates().stream().anyMatch(gate -> !gate.passed()), result::toString);
        assertNull(agent.client().lock().disruption());
        peer.runToSuccess(OperationKind.START);
    }

    @Test
    @Tag("long")
    void defragment_etcdCrashes_startsItAgain(TestAgents agents) throws Exception {
        TestAgent agent = agents.followers().get(0);
        FaultPoints points = FaultPoints.of(agent);
        points.arm("verify.before");
        String operationId = agent.submit(OperationKind.DEFRAGMENT);
        points.awaitReached();
        agent.destroyEtcd();
        points.release();

        OperationView result = agent.awaitResult(operationId);
        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        assertTrue(agent.etcd().isPresent());
        assertNull(agent.client().lock().disruption());
    }

    @Test
    @Tag("long")
    void defragment_snapshotInProgress_isRefusedUntilStreamIsAborted(TestAgents agents) throws Exception {
        TestAgent agent = agents.followers().get(0);
        EtcdConnection etcd = connections.get(agent.endpoint());
        // The file must exceed the flow control window, or etcd finishes without waiting for the receiver.
        new DatabaseFragmenter(etcd).fragment();

        EtcdConnection.SnapshotReceiver stalled = (bytes, remaining) -> {
            assertEquals(List.of("no-snapshot"), assertDoesNotThrow(() -> failedGates(agent)));
            throw new IOException("aborted");
        };
        assertThrows(IOException.class, () -> etcd.snapshot(stalled, TIMEOUT, TIMEOUT));

        Await.until("etcd has ended the stream", TIMEOUT, () -> failedGates(agent), List::isEmpty);
        etcd.snapshot((bytes, remaining) -> {}, TIMEOUT, TIMEOUT);
        agent.runToSuccess(OperationKind.DEFRAGMENT);
    }

    private static List<String> failedGates(TestAgent agent) throws Exception {
        String id = agent.submit(OperationRequest.of(OperationKind.DEFRAGMENT).withDryRun(true));
        return agent.awaitResult(id).gates().stream()
                .filter(gate -> !gate.passed())
                .map(GateView::name)
                .toList();
    }

    private long dbSize(TestAgent agent) throws Exception {
        return connections.get(agent.endpoint()).status(TIMEOUT).dbSize();
    }
}
