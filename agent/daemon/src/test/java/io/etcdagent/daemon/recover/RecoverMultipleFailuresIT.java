package io.etcdagent.daemon.recover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests that following the diagnosis restores a healthy cluster when data loss coincides with a second failure. */
@Tag("long")
@Timeout(value = 10, unit = TimeUnit.MINUTES)
final class RecoverMultipleFailuresIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final OperationRequest RECOVER =
            OperationRequest.of(OperationKind.RECOVER).withSettleSeconds(0.2);

    @Test
    void recover_twoOfFiveDisksLost_restoresBoth() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(5))) {
            TestAgent leader = agents.leader();
            Etcdctl etcdctl = new Etcdctl(leader.endpoint());
            etcdctl.run("put", "/kept", "value");
            List<TestAgent> failedAgents = agents.followers().subList(0, 2);
            failedAgents.forEach(RecoverMultipleFailuresIT::loseDisk);

            // Before etcd 3.5.30 and 3.6.11, this recovery pauses after the removal until the other member is replaced.
            recover(failedAgents.get(0));
            assertNull(leader.client().lock().disruption());
            failedAgents.get(0).kill();
            failedAgents.get(0).start();
            OperationView result = recover(failedAgents.get(1));

            assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
            awaitVoters(etcdctl, 5);
            agents.awaitIdle();
            for (TestAgent agent : failedAgents) {
                assertTrue(new Etcdctl(agent.endpoint()).keys("/kept").contains("/kept"));
            }
        }
    }

    @Test
    void recover_withNospaceAlarmAndStaleLearner_followsDiagnosis() throws Exception {
        int quota = 1 << 20;
        try (TestAgents agents = TestAgents.start(
                AgentsSetup.of(3).withEtcdSettings(Map.of("ETCD_QUOTA_BACKEND_BYTES", String.valueOf(quota))))) {
            TestAgent leader = agents.leader();
            TestAgent failedAgent = agents.followers().get(0);
            Etcdctl etcdctl = new Etcdctl(leader.endpoint());
            Await.until(
                    "a learner is added",
                    TIMEOUT,
                    () -> etcdctl.run("member", "add", "x", "--learner", "--peer-urls=http://127.0.0.1:1")
                            .contains("added"));
            Await.until("the quota is exceeded", TIMEOUT, () -> {
                try {
                    etcdctl.run("put", "/large", "x".repeat(quota / 10));
                    return false;
                } catch (IllegalStateException e) {
                    return etcdctl.run("alarm", "list").contains("NOSPACE");
                }
            });
            loseDisk(failedAgent);

            // The plan has one step at a time: two removals, the alarm and the recovery.
            for (int i = 0; i < 4; i++) {
                List<NextStep> plan = failedAgent.client().diagnosis().next();
                String step = plan.stream()
                        .map(NextStep::text)
                        .filter(text -> !text.endsWith("health"))
                        .findFirst()
                        .orElseThrow();
                if (step.contains("ETCDCTL_")) {
                    Commands.run(List.of(
                            "sh",
                            "-c",
                            step.substring(step.indexOf("ETCDCTL_"))
                                    .replace(" etcdctl ", " " + EtcdBinaries.etcdctl() + " ")));
                } else if (step.endsWith("etcd-agentctl alarms clear")) {
                    OperationView clearResult = leader.awaitResult(leader.submit(OperationKind.CLEAR_ALARM));
                    assertEquals(OperationState.SUCCEEDED, clearResult.state(), clearResult.message());
                } else if (step.endsWith("etcd-agentctl recover")) {
                    OperationView recoverResult = recover(failedAgent);
                    assertEquals(OperationState.SUCCEEDED, recoverResult.state(), recoverResult.message());
                }
            }

            awaitVoters(etcdctl, 3);
            // The new member replays the writes that filled the quota, and may raise the alarm again.
            String alarms = etcdctl.run("alarm", "list");
            if (alarms.contains("NOSPACE")) {
                assertEquals(
                        "no-space",
                        failedAgent.client().diagnosis().reasons().get(0).id());
                OperationView clearResult = failedAgent.awaitResult(failedAgent.submit(OperationKind.CLEAR_ALARM));
                assertEquals(OperationState.SUCCEEDED, clearResult.state(), clearResult.message());
            }
            assertFalse(etcdctl.run("alarm", "list").contains("NOSPACE"));
        }
    }

    @Test
    void recover_unusedDataOfAnotherCluster_needsNoConsent() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(3))) {
            Etcdctl etcdctl = new Etcdctl(agents.leader().endpoint());
            TestAgent strayAgent = agents.followers().get(0);
            agents.recreateCluster(strayAgent);
            Await.until(
                    "the WAL exists",
                    TIMEOUT,
                    () -> Files.exists(strayAgent.dataDirectory().resolve("member/wal")));
            strayAgent.destroyEtcd();

            Await.until(
                    "the agent diagnoses a stray member",
                    TIMEOUT,
                    () -> strayAgent.client().diagnosis().reasons().get(0).id(),
                    "stray-member"::equals);
            OperationView recoverResult = recover(strayAgent);

            assertEquals(OperationState.SUCCEEDED, recoverResult.state(), recoverResult.message());
            awaitVoters(etcdctl, 3);
        }
    }

    private static void loseDisk(TestAgent agent) {
        agent.destroyEtcd();
        FileTree.delete(agent.dataDirectory().resolve("member"));
    }

    /** Retries until the request is accepted, because an agent may not have noticed a change yet. */
    private static OperationView recover(TestAgent agent) throws Exception {
        return agent.awaitResult(Await.until(
                agent.name() + " accepts the request", TIMEOUT, () -> agent.submit(RECOVER), id -> !id.isEmpty()));
    }

    private static void awaitVoters(Etcdctl etcdctl, int count) {
        Await.until(
                count + " voters have started",
                TIMEOUT,
                () -> etcdctl.run("member", "list")
                        .lines()
                        .filter(line -> line.contains("started,"))
                        .toList(),
                members -> members.size() == count
                        && members.stream().allMatch(line -> line.contains(" started,") && line.endsWith("false")));
    }
}
