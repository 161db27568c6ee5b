package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.client.AgentException;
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

/** Lost or foreign data, and a second problem: following the diagnosis must end in a healthy cluster. */
@Tag("long")
@Timeout(value = 10, unit = TimeUnit.MINUTES)
final class AgentsRecoverCombinationsIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final OperationRequest RECOVER =
            OperationRequest.of(OperationKind.RECOVER).withSettleSeconds(0.2);

    @Test
    void twoOfFiveMembersLoseTheirDisks() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(5))) {
            TestAgent healthy = agents.leader();
            Etcdctl etcdctl = new Etcdctl(healthy.endpoint());
            etcdctl.run("put", "/kept", "value");
            List<TestAgent> lost = agents.followers().subList(0, 2);
            lost.forEach(AgentsRecoverCombinationsIT::loseDisk);

            // Before 3.5.30 and 3.6.11, this ends after the removal, and continues once the other one is replaced.
            recover(lost.get(0));
            assertNull(healthy.client().lock().disruption());
            lost.get(0).kill();
            lost.get(0).start();
            OperationView second = recover(lost.get(1));

            assertEquals(OperationState.SUCCEEDED, second.state(), second.message());
            awaitVoters(etcdctl, 5);
            agents.awaitIdle();
            for (TestAgent agent : lost) {
                assertTrue(new Etcdctl(agent.endpoint()).keys("/kept").contains("/kept"));
            }
        }
    }

    @Test
    void aDiskIsLostWhileSpaceIsExhaustedAndALearnerNeverJoined() throws Exception {
        int quota = 1 << 20;
        try (TestAgents agents = TestAgents.start(
                AgentsSetup.of(3).withEtcd(Map.of("ETCD_QUOTA_BACKEND_BYTES", String.valueOf(quota))))) {
            TestAgent healthy = agents.leader();
            TestAgent lost = agents.followers().get(0);
            Etcdctl etcdctl = new Etcdctl(healthy.endpoint());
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
            loseDisk(lost);

            FindingView cause = lost.client().diagnosis().findings().get(0);
            for (String step : cause.nextSteps()) {
                if (step.contains("ETCDCTL_")) {
                    Commands.run(List.of(
                            "sh",
                            "-c",
                            step.substring(step.indexOf("ETCDCTL_"))
                                    .replace(" etcdctl ", " " + EtcdBinaries.etcdctl() + " ")));
                } else if (step.endsWith("etcd-agentctl alarms clear")) {
                    OperationView cleared = healthy.awaitResult(healthy.submit(OperationKind.CLEAR_ALARM));
                    assertEquals(OperationState.SUCCEEDED, cleared.state(), cleared.message());
                } else if (step.endsWith("etcd-agentctl recover")) {
                    OperationView recovered = recover(lost);
                    assertEquals(OperationState.SUCCEEDED, recovered.state(), recovered.message());
                }
            }

            awaitVoters(etcdctl, 3);
            // The new member replays the writes that filled the quota, and may raise the alarm again.
            String alarms = etcdctl.run("alarm", "list");
            if (alarms.contains("NOSPACE")) {
                assertEquals(
                        "no-space", lost.client().diagnosis().findings().get(0).id());
                OperationView cleared = lost.awaitResult(lost.submit(OperationKind.CLEAR_ALARM));
                assertEquals(OperationState.SUCCEEDED, cleared.state(), cleared.message());
            }
            assertFalse(etcdctl.run("alarm", "list").contains("NOSPACE"));
        }
    }

    @Test
    void aLearnerThatLosesItsDiskStaysALearner() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(3))) {
            Etcdctl etcdctl = new Etcdctl(agents.leader().endpoint());
            TestAgent learner = agents.followers().get(0);
            String[] member = entryOf(learner, etcdctl).split(", ", -1);
            learner.terminate();
            loseDisk(learner);
            etcdctl.removeMember(member[0], TIMEOUT);
            Await.until(
                    "it is added",
                    TIMEOUT,
                    () -> etcdctl.run("member", "add", learner.name(), "--learner", "--peer-urls=" + member[3])
                            .contains("added"));
            Files.writeString(learner.stateDirectory().resolve("etcd.join"), "ETCD_INITIAL_CLUSTER_STATE=existing\n");
            learner.start();
            String before =
                    Await.until("it has joined", TIMEOUT, () -> entryOf(learner, etcdctl), line -> !line.isEmpty());
            Await.until(
                    "its agent knows it",
                    TIMEOUT,
                    () -> before.startsWith(learner.client().diagnosis().memberId()));
            loseDisk(learner);

            OperationView recovered = recover(learner);

            assertEquals(OperationState.SUCCEEDED, recovered.state(), recovered.message());
            String after = entryOf(learner, etcdctl);
            assertNotEquals(before, after);
            assertTrue(after.endsWith("true"), after);
        }
    }

    @Test
    void aMemberWithTheDataOfAnotherClusterIsTheStrayOneAndRejoins() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(3))) {
            Etcdctl etcdctl = new Etcdctl(agents.leader().endpoint());
            TestAgent stray = agents.followers().get(0);
            agents.recreateCluster(stray);
            Await.until(
                    "it has a WAL",
                    TIMEOUT,
                    () -> Files.exists(stray.dataDirectory().resolve("member/wal")));
            stray.destroyEtcd();

            assertEquals(
                    "stray-member", stray.client().diagnosis().findings().get(0).id());
            assertThrows(AgentException.class, () -> stray.submit(RECOVER), "its writes are lost only on request");
            OperationView recovered = stray.awaitResult(
                    stray.submit(RECOVER.withReason("stray").withOverrides(List.of("data-unusable"))));

            assertEquals(OperationState.SUCCEEDED, recovered.state(), recovered.message());
            awaitVoters(etcdctl, 3);
        }
    }

    /** The member's line in the member list; empty until it has joined. */
    private static String entryOf(TestAgent agent, Etcdctl etcdctl) {
        return etcdctl.run("member", "list")
                .lines()
                .filter(line -> line.contains(" " + agent.name() + ","))
                .findFirst()
                .orElse("");
    }

    private static void loseDisk(TestAgent agent) {
        agent.destroyEtcd();
        FileTree.delete(agent.dataDirectory().resolve("member"));
    }

    /** Retries until the request is accepted, because an agent may not have noticed a change yet. */
    private static OperationView recover(TestAgent agent) throws Exception {
        return agent.awaitResult(
                Await.until(agent.name() + " accepts", TIMEOUT, () -> agent.submit(RECOVER), id -> !id.isEmpty()));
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
