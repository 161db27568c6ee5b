package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.testing.FreePages;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.Workload;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests how three real agents defragment their members, and what happens if they die or are disturbed meanwhile. */
@ExtendWith(SharedClusters.class)
@Timeout(value = 10, unit = TimeUnit.MINUTES)
final class AgentsDefragmentMembersIT {

    private static final Duration SOON = Duration.ofSeconds(90);

    private final TestConnections connections = TestConnections.plain();

    @AfterEach
    void disconnect() {
        connections.close();
    }

    @Test
    void theLeaderHandsOverAndGivesItsFreePagesBackWhileAllAreWrittenTo(TestAgents agents) throws Exception {
        TestAgent leader = agents.leader();
        TestAgent other = agents.followers().get(0);
        EtcdConnection etcd = connections.get(leader.endpoint());
        new FreePages(etcd).make();
        long othersSize = size(other);
        try (OutageObserver observer = OutageObserver.ofAgents(agents.all());
                Workload writers = Workload.start(
                        agents.all().stream().map(TestAgent::endpoint).toList(), 2)) {
            List<OperationEvent> events = leader.follow(leader.submit(OperationKind.DEFRAGMENT));

            OperationView ended = events.get(events.size() - 1).operation();
            assertEquals(OperationState.SUCCEEDED, ended.state(), ended.message());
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
            DbSizeChange space = Objects.requireNonNull(ended.dbSize());
            assertTrue(space.bytesAfter() < space.bytesBefore() / 2, space.toString());
            writers.awaitMore(5, SOON);
            assertEquals(List.of(), writers.stopAndFindLostWrites());
            assertEquals(List.of(), observer.outages());
        }
        assertFalse(leader.isLeader());
        assertTrue(size(other) >= othersSize, "only the member that was asked is defragmented");
    }

    @Test
    void theLastLookSeesAMemberThatWentDownUnderTheRecord(TestAgents agents) throws Exception {
        TestAgent asked = agents.followers().get(0);
        TestAgent broken = agents.followers().get(1);
        FaultPoints points = FaultPoints.of(asked);
        points.arm("defragment.after");
        String operation = asked.submit(OperationKind.DEFRAGMENT);
        points.awaitReached();
        broken.destroyEtcd();
        points.release();

        OperationView ended = asked.awaitResult(operation);
        assertEquals(OperationState.REFUSED, ended.state(), ended.message());
        assertTrue(ended.message().contains("nothing was done: blocked by "), ended.message());
        assertEquals(null, asked.client().lock().disruption());
        broken.runToSuccess(OperationKind.START);
    }

    @Test
    @Tag("long")
    void anEtcdThatCrashesMeanwhileIsStartedAgain(TestAgents agents) throws Exception {
        TestAgent agent = agents.followers().get(0);
        FaultPoints points = FaultPoints.of(agent);
        points.arm("verify.before");
        String operation = agent.submit(OperationKind.DEFRAGMENT);
        points.awaitReached();
        agent.destroyEtcd();
        points.release();

        OperationView ended = agent.awaitResult(operation);
        assertEquals(OperationState.SUCCEEDED, ended.state(), ended.message());
        assertTrue(agent.etcd().isPresent());
        assertEquals(null, agent.client().lock().disruption());
    }

    private long size(TestAgent agent) throws Exception {
        return connections.get(agent.endpoint()).status(SOON).dbSize();
    }
}
