package io.etcdagent.daemon.restore;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.InProcessAgent;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests accepting a rollback after the cluster was restored manually, following etcd's disaster recovery guide. */
@Tag("long")
final class AcceptRollbackIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    @Test
    void acceptRollback_repeatedRestores_acceptsEachSeparately() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(3).withEmbedded(InProcessAgent::start))) {
            TestAgent first = agents.get(0);
            // The snapshot contains a previous acceptance and a running rollout.
            accept(first);
            first.startRollout(RolloutRequest.of(RolloutKind.RESTART).withReason("a test"));
            Path snapshot = saveSnapshot(first, "during-rollout.db");
            awaitRollout(first, RolloutState.SUCCEEDED);
            agents.awaitIdle();
            Path laterSnapshot = saveSnapshot(first, "later.db");

            restore(agents, List.of(snapshot, snapshot, laterSnapshot), "");
            awaitRolledBack(agents);
            assertEquals(
                    409,
                    assertThrows(AgentProblemException.class, () -> accept(first))
                            .problem()
                            .status());

            restore(agents, List.of(snapshot, snapshot, snapshot), "");
            awaitRolledBack(agents);
            awaitRollout(first, RolloutState.ABORTED);
            acceptAndRestart(agents);

            restore(agents, List.of(laterSnapshot, laterSnapshot, laterSnapshot), "-new");
            acceptAndRestart(agents);
        }
    }

    /** Gives no consent to the removal of another member. */
    private static AcceptedRollback accept(TestAgent agent) throws AgentException {
        return agent.client().acceptRollback(new AcceptRollbackRequest(null, List.of(agent.name())));
    }

    private static void awaitRollout(TestAgent agent, RolloutState state) {
        Await.until(
                "the rollout is " + state,
                TIMEOUT,
                () -> agent.client().rollout().state(),
                state::equals);
    }

    private static void awaitRolledBack(TestAgents agents) {
        for (TestAgent agent : agents.all()) {
            Await.until(
                    "the restore is reported",
                    TIMEOUT,
                    () -> agent.client().freshHealth(),
                    report -> report.cluster().verdict() == Verdict.DEGRADED
                            && report.members().stream().allMatch(member -> member.raftIndex() > 0)
                            && report.next().stream()
                                    .anyMatch(step -> "etcd-agentctl accept-rollback".equals(step.command())));
        }
    }

    private static void acceptAndRestart(TestAgents agents) throws Exception {
        Await.until(
                "all members are accepted",
                TIMEOUT,
                () -> accept(agents.get(1)).excluded().isEmpty());
        agents.awaitHealthy();
        assertEquals(
                OperationState.SUCCEEDED,
                agents.get(2).runToSuccess(OperationKind.RESTART).state());
        agents.awaitHealthy();
    }

    private Path saveSnapshot(TestAgent agent, String name) {
        Path file = directory.resolve(name);
        Await.until(
                "the snapshot is saved",
                TIMEOUT,
                () -> new Etcdctl(agent.endpoint()).run("snapshot", "save", file.toString()),
                output -> true);
        return file;
    }

    private static void restore(TestAgents agents, List<Path> snapshots, String tokenSuffix) throws IOException {
        agents.all().forEach(TestAgent::terminate);
        agents.all().forEach(TestAgent::destroyEtcd);
        Path etcdutl = EtcdBinaries.etcd().resolveSibling("etcdutl");
        for (int i = 0; i < snapshots.size(); i++) {
            TestAgent agent = agents.get(i);
            Properties settings = new Properties();
            try (Reader reader = Files.newBufferedReader(agent.stateDirectory().resolveSibling("etcd.env"))) {
                settings.load(reader);
            }
            FileTree.delete(agent.dataDirectory());
            Commands.run(List.of(
                    (Files.exists(etcdutl) ? etcdutl : EtcdBinaries.etcdctl()).toString(),
                    "snapshot",
                    "restore",
                    snapshots.get(i).toString(),
                    "--data-dir=" + agent.dataDirectory(),
                    "--name=" + agent.name(),
                    "--initial-cluster=" + settings.getProperty("ETCD_INITIAL_CLUSTER"),
                    "--initial-cluster-token=" + settings.getProperty("ETCD_INITIAL_CLUSTER_TOKEN") + tokenSuffix,
                    "--initial-advertise-peer-urls=" + settings.getProperty("ETCD_INITIAL_ADVERTISE_PEER_URLS")));
        }
        agents.all().forEach(TestAgent::start);
        agents.all().forEach(TestAgent::awaitResponding);
    }
}
