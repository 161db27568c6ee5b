package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.LogCapture;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.RolloutTracker;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Tests how operators pause, resume and abort a running rollout from any node. */
@ExtendWith(SharedClusters.class)
final class AgentsSteerRolloutsIT {

    private static final Duration SOON = Duration.ofSeconds(60);

    /** By default a member has five minutes to come back. */
    private static final Map<String, String> IMPATIENT = Map.of("ETCD_AGENT_VERIFY_TIMEOUT", "2");

    private final TestAgents agents;

    /** The agents, in the order of their members' turns. */
    private TestAgent first;

    private TestAgent second;
    private TestAgent last;
    private OutageObserver observer;

    AgentsSteerRolloutsIT(TestAgents agents) {
        this.agents = agents;
    }

    @BeforeEach
    void lookOn(OutageObserver watching) throws Exception {
        List<TestAgent> order = RolloutTracker.plannedOrder(agents);
        first = order.get(0);
        second = order.get(1);
        last = order.get(2);
        observer = watching;
    }

    @Test
    void aPauseBeforeTheStopStopsNothingThoughAllAgentsAreRestartedUntilAnotherNodeResumes() throws Exception {
        FaultPoints points = FaultPoints.of(first);
        points.arm("move-leader.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, second, first);
        points.awaitReached();
        try (LogCapture log = LogCapture.of("io.etcdagent.daemon.rollout.RolloutWorker")) {
            second.client().pauseRollout(change("lunch"));
            Await.until(
                    "the operation is given up",
                    SOON,
                    log::lines,
                    lines -> lines.toString().contains("rollout " + rollout.id() + " is paused: operation"));
        }
        points.disarm();
        RolloutMemberView member =
                rollout.await("its member waits again", first, seen -> seen.state() == RolloutMemberState.PENDING);
        assertTrue(member.message().contains("had not been stopped yet"), member.message());

        agents.all().forEach(TestAgent::restart);
        agents.awaitHealthy();
        Await.until(
                "another node shows the pause",
                SOON,
                () -> isForLunch(last.client().health().rollout()));
        // If the agent had continued the rollout, it would refuse a dry run now.
        String rehearsal = first.submit(
                OperationRequest.of(OperationKind.RESTART).withReason("a test").withDryRun(true));
        assertEquals(OperationState.SUCCEEDED, first.awaitResult(rehearsal).state());
        assertTrue(isForLunch(rollout.fetch()));
        assertEquals(List.of(), observer.outages());

        last.client().resumeRollout(change("done with lunch"));
        rollout.await(RolloutState.SUCCEEDED);
        assertEquals(List.of(first.name()), observer.stoppedMembers());
    }

    private static boolean isForLunch(@Nullable RolloutView seen) {
        if (seen == null || seen.pause() == null) {
            return false;
        }
        RolloutPause pause = seen.pause();
        return seen.state() == RolloutState.PAUSED
                && pause.reason().equals("lunch")
                && !pause.pausedBy().isEmpty();
    }

    @Test
    void onePausedOrGivenUpWhileAMemberIsDownLetsItComeBackAndLeavesTheRestAlone() throws Exception {
        FaultPoints points = FaultPoints.of(first);
        points.arm("etcd-stop.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, second, first, second);
        points.awaitReached();
        RolloutRequest another =
                RolloutRequest.of(RolloutKind.RESTART).withReason("a test").withSettleSeconds(0.2);

        assertRefused(() -> second.startRollout(another), "is running");
        last.client().pauseRollout(change(null));
        assertRefused(() -> second.startRollout(another), "etcd-agentctl rollout abort");
        points.disarm();
        rollout.await("the one that was down is back", first, seen -> seen.state() == RolloutMemberState.SUCCEEDED);
        assertEquals(RolloutState.PAUSED, rollout.fetch().state());
        RolloutView aborted = second.client().abortRollout(change("not today"));

        assertEquals(RolloutState.ABORTED, aborted.state());
        assertTrue(aborted.message().contains("not today"), aborted.message());
        assertRefused(() -> first.client().resumeRollout(change(null)), "was aborted");
        assertEquals(List.of(first.name()), observer.stoppedMembers());
    }

    @Test
    void aMemberThatDoesNotComeBackPausesWithAllThatIsKnownAndIsTriedAgainOnceRepaired(@TempDir Path directory)
            throws Exception {
        first.terminate();
        first.start(IMPATIENT);
        agents.awaitHealthy();
        first.replaceEtcdBinary(broken(directory));

        RolloutTracker rollout = RolloutTracker.restart(agents, second, first);
        RolloutView paused = rollout.await(RolloutState.PAUSED);

        RolloutMemberView failed = RolloutTracker.memberView(first, paused);
        assertEquals(RolloutMemberState.FAILED, failed.state());
        assertTrue(failed.log().contains("error: no such flag: --nosuch"), failed.toString());
        assertFalse(failed.gates().isEmpty());
        assertTrue(failed.gates().stream().noneMatch(GateView::passed), failed.toString());
        RolloutPause pause = paused.pause();
        assertNotNull(pause);
        assertTrue(pause.reason().contains(first.name()), pause.reason());
        assertTrue(pause.reason().contains(failed.gates().get(0).name()), pause.reason());

        repair();
        last.client().resumeRollout(change("repaired"));
        RolloutView end = rollout.await(RolloutState.SUCCEEDED);

        assertEquals(List.of(), RolloutTracker.memberView(first, end).log());
        assertEquals(List.of(first.name(), first.name()), observer.stoppedMembers());
    }

    @Test
    @Tag("long")
    void aMemberThatDoesNotComeBackFailsInTimeThoughItsAgentDiedHalfWay(@TempDir Path directory) throws Exception {
        AgentWithFaultPoints.startAsProgram(first);
        agents.awaitHealthy();
        first.replaceEtcdBinary(broken(directory));
        FaultPoints points = FaultPoints.of(first);
        points.arm("etcd-stop.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, second, first);
        points.awaitReached();
        first.kill();
        agents.revokeLocks();
        points.disarm();
        first.start(IMPATIENT);

        RolloutView paused = rollout.await(RolloutState.PAUSED);

        RolloutMemberView failed = RolloutTracker.memberView(first, paused);
        assertTrue(failed.message().contains("its agent was restarted meanwhile"), failed.message());
        assertTrue(failed.log().contains("error: no such flag: --nosuch"), failed.toString());
        repair();
        last.client().resumeRollout(change("repaired"));
        rollout.await(RolloutState.SUCCEEDED);
    }

    /** Repairs the member, and restarts the agent with the default timeouts. */
    private void repair() {
        first.restoreEtcdBinary();
        first.restart();
        agents.awaitHealthy();
    }

    private static Path broken(Path directory) {
        return Commands.writeScript(directory.resolve("broken-etcd"), "echo 'error: no such flag: --nosuch'; exit 1");
    }

    private static RolloutChangeRequest change(@Nullable String reason) {
        return new RolloutChangeRequest(null, reason);
    }

    private static void assertRefused(Executable change, String words) {
        AgentProblemException problem = assertThrows(AgentProblemException.class, change);
        assertEquals(409, problem.problem().status());
        assertTrue(problem.problem().detail().contains(words), problem.problem().detail());
    }
}
