package io.etcdagent.daemon.recover.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.FaultInjectingAgent;
import io.etcdagent.daemon.InProcessAgent;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.Workload;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests leave and remove with real agents. Each test has its own cluster. */
@Tag("long")
@Timeout(value = 10, unit = TimeUnit.MINUTES)
final class MembershipChangeIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final OperationRequest LEAVE = OperationRequest.of(OperationKind.LEAVE);

    @Test
    void leave_downToLastMemberUnderLoad_losesNoWriteAndBlocksStart() throws Exception {
        try (TestAgents agents = start(3)) {
            TestAgent leader = agents.leader();
            List<TestAgent> followers = agents.followers();
            TestAgent survivor = followers.get(1);
            try (Workload writers = Workload.start(List.of(survivor.endpoint()), 2)) {
                assertResult(OperationState.SUCCEEDED, leader, LEAVE);
                assertResult(OperationState.SUCCEEDED, followers.get(0), LEAVE);
                writers.awaitMoreWrites(5, TIMEOUT);
                assertEquals(List.of(), writers.stopAndFindLostWrites());
            }
            assertResult(OperationState.REFUSED, survivor, LEAVE);
            assertEquals(1, memberList(survivor).lines().count());
            assertNull(survivor.client().lock().disruption());
            assertDecommissioned(leader);

            // The test agent starts etcd without a preflight, as systemd does after a reboot.
            long logSize = Files.size(leader.etcdLog());
            leader.restart();
            Await.until(
                    "etcd has started and exited",
                    TIMEOUT,
                    () -> Files.size(leader.etcdLog()) > logSize
                            && leader.etcd().isEmpty());
            assertDecommissioned(leader);
        }
    }

    @Test
    void leave_agentKilled_isUndoneOrCompletedAndHostCanRejoin() throws Exception {
        try (TestAgents agents = start(3)) {
            TestAgent target = agents.followers().get(0);
            TestAgent other = agents.leader();
            String members = memberList(other);
            FaultInjectingAgent.restartAsProcess(target);

            assertEquals(
                    OperationState.FAILED,
                    crashAt("remove.after", agents, target, LEAVE).state());
            agents.awaitIdle();
            assertEquals(members, memberList(other));
            assertTrue(target.etcd().isPresent());

            assertEquals(
                    OperationState.SUCCEEDED,
                    crashAt("move-aside.before", agents, target, LEAVE).state());
            assertDecommissioned(target);
            assertNull(other.client().lock().disruption());

            assertResult(
                    OperationState.SUCCEEDED,
                    target,
                    OperationRequest.of(OperationKind.JOIN)
                            .withEndpoint(other.endpoint().toString())
                            .withSettleSeconds(0.2));
            agents.awaitIdle();
        }
    }

    @Test
    void remove_memberOwnsRecordAndAgentKilled_unblocksRestarts() throws Exception {
        try (TestAgents agents = start(3)) {
            TestAgent target = agents.followers().get(0);
            TestAgent other = agents.leader();
            String targetId = target.client().health().node().memberId();
            OperationRequest remove = OperationRequest.of(OperationKind.REMOVE).withMember(target.name());
            assertResult(OperationState.REFUSED, other, remove);
            target.runToSuccess(OperationKind.STOP);
            LockView lock = other.client().lock();
            FaultInjectingAgent.restartAsProcess(other);

            assertEquals(
                    OperationState.FAILED,
                    crashAt("remove.after", agents, other, remove).state());
            assertEquals(lock.disruption(), other.client().lock().disruption());
            assertTrue(memberList(other).contains(targetId));

            assertEquals(
                    OperationState.SUCCEEDED,
                    crashAt("cleanup.before", agents, other, remove).state());
            assertFalse(memberList(other).contains(targetId));
            assertNull(other.client().lock().disruption());

            assertResult(OperationState.SUCCEEDED, target, LEAVE);
            assertDecommissioned(target);
            Etcdctl etcdctl = new Etcdctl(other.endpoint());
            Await.until(
                    "the keys of the removed member are deleted",
                    TIMEOUT,
                    () -> etcdctl.keys("/etcd-agent/"),
                    keys -> keys.stream().noneMatch(key -> key.contains(targetId)));
            assertResult(
                    OperationState.SUCCEEDED,
                    other,
                    OperationRequest.of(OperationKind.RESTART)
                            .withAllowOutage(true)
                            .withDryRun(true));
        }
    }

    private static TestAgents start(int size) {
        return TestAgents.start(AgentsSetup.of(size).withEmbedded(InProcessAgent::start));
    }

    /** Kills and restarts the agent at the fault point, and returns the final state of the operation. */
    private static OperationView crashAt(String point, TestAgents agents, TestAgent agent, OperationRequest request)
            throws Exception {
        FaultPoints points = FaultPoints.of(agent);
        agent.awaitReady();
        points.arm(point);
        String id = agent.submit(request);
        points.awaitReached();
        agent.kill();
        points.disarm();
        if (agents.all().size() > 1) {
            agents.revokeLocks();
        }
        agent.start(FaultInjectingAgent.PROGRAM);
        return Await.until(
                "the agent finishes the operation",
                TIMEOUT,
                () -> agent.awaitResult(id),
                result -> result.state() != OperationState.RUNNING);
    }

    private static void assertResult(OperationState expected, TestAgent agent, OperationRequest request)
            throws Exception {
        OperationView result = agent.awaitResult(agent.submit(request));
        assertEquals(expected, result.state(), () -> result.message() + " " + result.gates());
    }

    private static void assertDecommissioned(TestAgent agent) throws IOException {
        assertTrue(agent.etcd().isEmpty());
        assertFalse(Files.exists(agent.dataDirectory().resolve("member")));
        try (Stream<Path> entries = Files.list(agent.dataDirectory())) {
            assertEquals(
                    1,
                    entries.filter(entry -> Files.exists(entry.resolve("snap/db")))
                            .count());
        }
    }

    private static String memberList(TestAgent agent) {
        return new Etcdctl(agent.endpoint()).run("member", "list");
    }
}
