package io.etcdagent.daemon.health;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.health.resources.Check;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.restart.guard.Guard;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
import io.etcdagent.protocol.client.Download;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Exposition;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests the health reports, diagnoses and metrics of three real agents. */
@ExtendWith(SharedClusterExtension.class)
@Timeout(value = 10, unit = TimeUnit.MINUTES)
@Tag("extra")
final class HealthReportingIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @Test
    void healthyCluster_isReportedInHealthDiagnosisAndMetrics(TestAgents agents) throws Exception {
        TestAgent agent = agents.get(0);
        List<String> expectedChecks = new ArrayList<>();
        Arrays.stream(Check.values()).map(Check::wireName).forEach(expectedChecks::add);
        expectedChecks.addAll(List.of(PreflightReport.CHECK_ID, PendingRestart.CHECK_ID));
        expectedChecks.add(Guard.CHECK_ID);
        assertEquals(
                expectedChecks,
                agent.client().freshHealth().checks().stream()
                        .map(CheckView::id)
                        .toList());
        for (TestAgent node : agents.all()) {
            // On a busy machine, a single check can time out.
            Await.until(
                    node.name() + " has no findings",
                    TIMEOUT,
                    () -> node.client().diagnosis(),
                    report -> report.healthy()
                            && report.reasons().isEmpty()
                            && report.skippedChecks().isEmpty());
        }

        Exposition metrics = Await.until(
                "all metrics are reported", TIMEOUT, agent::metrics, HealthReportingIT::isHealthyAndMeasured);
        assertEquals(agent.metric("etcd_server_quota_backend_bytes"), metrics.value("etcd_agent_quota_bytes"));
        assertEquals(
                Set.of(agents.leader().name()),
                metrics.findAll("etcd_agent_member_is_leader").stream()
                        .filter(sample -> sample.value() == 1)
                        .map(sample -> sample.labels().getOrDefault("member", ""))
                        .collect(Collectors.toSet()));
        assertTrue(metrics.value("process_resident_memory_bytes") > 16 << 20, metrics::toString);
    }

    private static boolean isHealthyAndMeasured(Exposition metrics) {
        return metrics.value("etcd_agent_health_stale") == 0
                && metrics.value("etcd_agent_cluster_verdict", "verdict", "healthy") == 1
                && metrics.findAll("etcd_agent_disk_free_bytes").size() == 1
                && !metrics.findAll("etcd_agent_quota_bytes").isEmpty();
    }

    /** The local agent finds the cause, and the peers stay healthy and repeat it. */
    @Test
    void killedMember_isDiagnosedLocally(TestAgents agents) throws Exception {
        TestAgent victim = agents.followers().get(0);
        TestAgent peer = agents.followers().get(1);
        // The agent can read etcd's exit status only if it started etcd.
        victim.runToSuccess(OperationKind.RESTART);
        victim.client().freshHealth();

        victim.destroyEtcd();

        DiagnosisReport report = awaitPrimaryFinding(victim, "killed");
        assertEquals(RecoveryAdvice.NOT_RECOMMENDED, report.reasons().get(0).recovery());
        assertTrue(report.reasons().get(0).message().startsWith(victim.name() + " is down"), report.toString());
        Await.until(
                "the peer is healthy and reports nothing about its own host",
                TIMEOUT,
                () -> peer.client().diagnosis(),
                diagnosis -> diagnosis.healthy()
                        && diagnosis.reasons().stream().allMatch(HealthReportingIT::isAboutKilledPeer));
        HealthReport remote = Await.until(
                "the peer names the cause",
                TIMEOUT,
                () -> peer.client().freshHealth(),
                health -> health.reasons().stream().anyMatch(reason -> reason.is(DiagnosisId.KILLED)));
        assertTrue(
                remote.cluster()
                        .reasons()
                        .get(0)
                        .startsWith(victim.name() + " is down because etcd was killed (reported by"),
                remote::toString);
        assertEquals(
                List.of(victim.name()),
                Objects.requireNonNull(remote.next().get(0).target()).names());
        victim.runToSuccess(OperationKind.START);
        assertEquals(List.of(), peer.client().freshHealth().reasons());
    }

    private static boolean isAboutKilledPeer(Reason reason) {
        return !reason.local() && (reason.is(DiagnosisId.KILLED) || reason.is(DiagnosisId.PEER_UNREACHABLE));
    }

    @Test
    void stoppedMember_isReportedByAllEvenWithoutQuorum(TestAgents agents) throws Exception {
        TestAgent stoppedAgent = agents.followers().get(0);
        TestAgent crashedAgent = agents.followers().get(1);
        TestAgent survivor = agents.leader();
        stoppedAgent.runToSuccess(OperationKind.STOP);
        for (TestAgent agent : agents.all()) {
            Await.until(
                    agent.name() + " reports the stop",
                    TIMEOUT,
                    () -> agent.client().health().cluster().reasons().toString(),
                    reasons -> reasons.contains(stoppedAgent.name() + " is stopped for maintenance (since "));
        }

        crashedAgent.destroyEtcd();

        Await.until(
                "both members and the stale record are reported",
                TIMEOUT,
                () -> survivor.client().health().cluster(),
                cluster -> cluster.verdict() == Verdict.UNAVAILABLE
                        && cluster.reasons().toString().contains("The disruption record was last read ")
                        && cluster.reasons().toString().contains(crashedAgent.name()));
        assertEquals(OperationState.REFUSED, survivor.dryRunRestart().state());
        awaitPrimaryFinding(survivor, "no-quorum");
        assertServesOnlyStaleReads(survivor);
        Await.until(
                "the verdict metric is unavailable",
                TIMEOUT,
                () -> survivor.metrics().value("etcd_agent_cluster_verdict", "verdict", "unavailable") == 1);
        // Without a quorum, a scrape that called etcd would take seconds.
        assertTimeoutPreemptively(TIMEOUT.dividedBy(2), () -> {
            for (int i = 0; i < 20; i++) {
                survivor.metrics();
            }
        });

        // Starting a member does not require a quorum.
        stoppedAgent.runToSuccess(OperationKind.START);
        crashedAgent.runToSuccess(OperationKind.START);
    }

    private static void assertServesOnlyStaleReads(TestAgent survivor) throws Exception {
        DataQuery query = DataQuery.all().keysOnly();
        AgentProblemException listError = assertThrows(AgentProblemException.class, () -> {
            try (DataStream keys = survivor.client().keys(query, TIMEOUT)) {
                keys.next();
            }
        });
        assertEquals(503, listError.problem().status());
        assertTrue(
                listError.problem().detail().contains("--consistency=s"),
                listError.problem().detail());
        try (DataStream keys = survivor.client().keys(query.stale(), TIMEOUT)) {
            assertTrue(keys.header().stale());
            assertNotNull(keys.next().key());
        }
        try (Download snapshot = survivor.client().snapshot("", TIMEOUT)) {
            assertTrue(snapshot.contentLength() > 0);
        }
    }

    private static DiagnosisReport awaitPrimaryFinding(TestAgent agent, String id) {
        return Await.until(
                agent.name() + " diagnoses " + id,
                TIMEOUT,
                () -> agent.client().diagnosis(),
                report -> !report.reasons().isEmpty()
                        && report.reasons().get(0).id().equals(id));
    }
}
