package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.FaultInjectingAgent;
import io.etcdagent.daemon.testing.SharedClusterExtension;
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

/** Tests pausing, resuming and aborting a rollout from any node. */
@ExtendWith(SharedClusterExtension.class)
@Tag("extra")
final class RolloutControlIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final Map<String, String> SHORT_VERIFY_TIMEOUT = Map.of("ETCD_AGENT_VERIFY_TIMEOUT", "2");

    private final TestAgents agents;

    /** The agents, in rollout order. */
    private TestAgent first;

    private TestAgent second;
    private TestAgent last;
    private OutageObserver observer;

    RolloutControlIT(TestAgents agents) {
        this.agents = agents;
    }

    @BeforeEach
    void setUp(OutageObserver outageObserver) throws Exception {
        List<TestAgent> order = RolloutTracker.plannedOrder(agents);
        first = order.get(0);
        second = order.get(1);
        last = order.get(2);
        observer = outageObserver;
    }

    @Test
    void pause_beforeStop_survivesAgentRestartsUntilResumed() throws Exception {
        FaultPoints points = FaultPoints.of(first);
        points.arm("move-leader.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, second, first);
        points.awaitReached();
        try (LogCapture log = LogCapture.of("io.etcdagent.daemon.rollout.RolloutWorker")) {
            second.client().pauseRollout(changeRequest("change freeze"));
            Await.until(
                    "the operation is canceled",
                    TIMEOUT,
                    log::lines,
                    lines -> lines.toString().contains("before the stop, because the rollout is paused"));
        }
        points.disarm();
        RolloutMemberView member =
                rollout.await("the member is pending again", first, view -> view.state() == RolloutMemberState.PENDING);
        assertTrue(member.message().contains("Not stopped, because the rollout was"), member.message());

        agents.all().forEach(TestAgent::restart);
        agents.awaitHealthy();
        Await.until(
                "another node shows the pause",
                TIMEOUT,
                () -> isPausedByOperator(last.client().health().rollout()));
        // If the agent had continued the rollout, it would refuse a dry run now.
        String dryRunId = first.submit(
                OperationRequest.of(OperationKind.RESTART).withReason("a test").withDryRun(true));
        assertEquals(OperationState.SUCCEEDED, first.awaitResult(dryRunId).state());
        assertTrue(isPausedByOperator(rollout.fetch()));
        assertEquals(List.of(), observer.outages());

        last.client().resumeRollout(changeRequest("freeze lifted"));
        rollout.await(RolloutState.SUCCEEDED);
        assertEquals(List.of(first.name()), observer.stoppedMembers());
    }

    private static boolean isPausedByOperator(@Nullable RolloutView view) {
        if (view == null || view.pause() == null) {
            return false;
        }
        RolloutPause pause = view.pause();
        return view.state() == RolloutState.PAUSED
                && pause.reason().equals("change freeze")
                && pause.pausedBy() != null
                && !pause.pausedBy().isEmpty();
    }

    @Test
    void pauseAndAbort_whileMemberIsDown_finishOnlyThatMember() throws Exception {
        FaultPoints points = FaultPoints.of(first);
        points.arm("etcd-stop.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, second, first, second);
        points.awaitReached();
        RolloutRequest secondRequest =
                RolloutRequest.of(RolloutKind.RESTART).withReason("a test").withSettleSeconds(0.2);

        assertRefused(() -> second.startRollout(secondRequest), "is running");
        last.client().pauseRollout(changeRequest(null));
        assertRefused(() -> second.startRollout(secondRequest), "etcd-agentctl rollout abort");
        points.disarm();
        rollout.await("the stopped member is restarted", first, view -> view.state() == RolloutMemberState.SUCCEEDED);
        assertEquals(RolloutState.PAUSED, rollout.fetch().state());
        RolloutView aborted = second.client().abortRollout(changeRequest("postponed"));

        assertEquals(RolloutState.ABORTED, aborted.state());
        assertTrue(aborted.message().contains("postponed"), aborted.message());
        assertRefused(() -> first.client().resumeRollout(changeRequest(null)), "has already been aborted");
        assertEquals(List.of(first.name()), observer.stoppedMembers());
    }

    @Test
    void rollout_memberFailsToStart_pausesAndRetriesOnResume(@TempDir Path directory) throws Exception {
        first.terminate();
        first.start(SHORT_VERIFY_TIMEOUT);
        agents.awaitHealthy();
        first.replaceEtcdBinary(writeFailingEtcd(directory));

        RolloutTracker rollout = RolloutTracker.restart(agents, second, first);
        RolloutView paused = rollout.await(RolloutState.PAUSED);

        RolloutMemberView failedMember = RolloutTracker.memberView(first, paused);
        assertEquals(RolloutMemberState.FAILED, failedMember.state());
        // Any etcd client can read a rollout, so the rollout must not contain etcd log lines.
        assertFalse(paused.toString().contains("--nosuch"), paused::toString);
        assertFalse(failedMember.gates().isEmpty());
        assertTrue(failedMember.gates().stream().noneMatch(GateView::passed), failedMember.toString());
        RolloutPause pause = paused.pause();
        assertNotNull(pause);
        assertTrue(pause.reason().contains(first.name()), pause.reason());
        assertTrue(pause.reason().contains(failedMember.gates().get(0).name()), pause.reason());

        repair();
        last.client().resumeRollout(changeRequest("repaired"));
        RolloutView result = rollout.await(RolloutState.SUCCEEDED);

        assertEquals(List.of(), RolloutTracker.memberView(first, result).gates());
        assertEquals(List.of(first.name(), first.name()), observer.stoppedMembers());
    }

    @Test
    @Tag("long")
    void rollout_startFailsAfterAgentCrash_pausesInTime(@TempDir Path directory) throws Exception {
        FaultInjectingAgent.restartAsProcess(first);
        agents.awaitHealthy();
        first.replaceEtcdBinary(writeFailingEtcd(directory));
        FaultPoints points = FaultPoints.of(first);
        points.arm("etcd-stop.after");
        RolloutTracker rollout = RolloutTracker.restart(agents, second, first);
        points.awaitReached();
        first.kill();
        agents.revokeLocks();
        points.disarm();
        first.start(SHORT_VERIFY_TIMEOUT);

        RolloutView paused = rollout.await(RolloutState.PAUSED);

        RolloutMemberView failedMember = RolloutTracker.memberView(first, paused);
        assertTrue(failedMember.message().contains("The agent was restarted and"), failedMember.message());
        repair();
        last.client().resumeRollout(changeRequest("repaired"));
        rollout.await(RolloutState.SUCCEEDED);
    }

    /** Repairs the member, and restarts the agent with the default timeouts. */
    private void repair() {
        first.restoreEtcdBinary();
        first.restart();
        agents.awaitHealthy();
    }

    private static Path writeFailingEtcd(Path directory) {
        return Commands.writeScript(directory.resolve("broken-etcd"), "echo 'error: no such flag: --nosuch'; exit 1");
    }

    private static RolloutChangeRequest changeRequest(@Nullable String reason) {
        return new RolloutChangeRequest(null, reason);
    }

    private static void assertRefused(Executable request, String expectedText) {
        AgentProblemException problem = assertThrows(AgentProblemException.class, request);
        assertEquals(409, problem.problem().status());
        assertTrue(
                problem.problem().detail().contains(expectedText),
                problem.problem().detail());
    }
}
