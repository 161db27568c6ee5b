package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.checks.Check;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.ExternalChange;
import io.etcdagent.protocol.HealthReport.ExternalChangeKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
import io.etcdagent.protocol.client.Download;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Exposition;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests what three real agents report about a healthy and an unhealthy cluster, in health, diagnosis and metrics. */
@ExtendWith(SharedClusters.class)
@Timeout(value = 10, unit = TimeUnit.MINUTES)
final class AgentsTellIT {

    private static final Duration SOON = Duration.ofSeconds(60);

    @Test
    void aHealthyClusterIsToldAsItIs(TestAgents agents) throws Exception {
        TestAgent agent = agents.get(0);
        assertEquals(
                Stream.concat(Arrays.stream(Check.values()).map(Check::id), Stream.of(PreflightReport.CHECK_ID))
                        .toList(),
                agent.client().freshHealth().checks().stream()
                        .map(CheckView::id)
                        .toList());
        for (TestAgent each : agents.all()) {
            // On a busy machine, a single look may find that a member answers late.
            Await.until(
                    each.name() + " finds nothing wrong",
                    SOON,
                    () -> each.client().diagnosis(),
                    found -> found.healthy()
                            && found.findings().isEmpty()
                            && found.skippedChecks().isEmpty());
        }

        Exposition page =
                Await.until("all of it is in the numbers", SOON, agent::metrics, AgentsTellIT::isHealthyAndMeasured);
        assertEquals(agent.metric("etcd_server_quota_backend_bytes"), page.value("etcd_agent_quota_bytes"));
        assertEquals(
                Set.of(agents.leader().name()),
                page.findAll("etcd_agent_member_is_leader").stream()
                        .filter(sample -> sample.value() == 1)
                        .map(sample -> sample.labels().getOrDefault("member", ""))
                        .collect(Collectors.toSet()));
        double started =
                ProcessHandle.current().info().startInstant().orElseThrow().toEpochMilli() / 1e3;
        assertEquals(started, page.value("process_start_time_seconds"), 1.5);
        assertTrue(page.value("process_resident_memory_bytes") > 16 << 20, page::toString);
    }

    private static boolean isHealthyAndMeasured(Exposition page) {
        return page.value("etcd_agent_health_stale") == 0
                && page.value("etcd_agent_cluster_verdict", "verdict", "healthy") == 1
                && page.findAll("etcd_agent_member_high_water_index").size() == 3
                && page.findAll("etcd_agent_disk_free_bytes").size() == 1
                && page.findAll("etcd_agent_etcd_metrics_up").stream().allMatch(up -> up.value() == 1)
                && !page.findAll("etcd_agent_quota_bytes").isEmpty();
    }

    /**
     * The member's own agent reports why it is down. The others only report that it is down, and stay healthy
     * themselves.
     */
    @Test
    void aMemberThatSomebodyKilledIsToldAndWhatItsAgentDidIsNot(TestAgents agents) throws Exception {
        TestAgent victim = agents.followers().get(0);
        TestAgent other = agents.followers().get(1);
        Optional<ExternalChange> foreignBefore = foreign(victim);
        // An agent learns how its etcd ended only if it started it. Its own restart does not count as one by somebody
        // else.
        victim.runToSuccess(OperationKind.RESTART);
        victim.client().freshHealth();
        assertEquals(foreignBefore, foreign(victim));

        victim.destroyEtcd();

        ExternalChange ended = Await.until(
                        "it is told", SOON, () -> foreign(victim), told -> !told.equals(foreignBefore))
                .orElseThrow();
        assertEquals(ExternalChangeKind.STOPPED, ended.kind());
        DiagnosisReport report = awaitFirst(victim, "killed");
        assertEquals(RecoveryAdvice.NOT_RECOMMENDED, report.findings().get(0).recovery());
        assertTrue(report.findings().get(0).diagnosis().contains(victim.name() + " ("), report.toString());
        Await.until(
                "another agent finds its own member well, and at most that it does not reach this one",
                SOON,
                () -> other.client().diagnosis(),
                seen -> seen.healthy()
                        && seen.findings().stream()
                                .allMatch(finding -> finding.id().equals("peer-unreachable")));
        victim.runToSuccess(OperationKind.START);
    }

    private static Optional<ExternalChange> foreign(TestAgent agent) throws AgentException {
        return Optional.ofNullable(agent.client().health().node().externalChange());
    }

    @Test
    void aMemberThatIsKeptDownIsToldByAllAndAlsoWithoutAQuorum(TestAgents agents) throws Exception {
        TestAgent stopped = agents.followers().get(0);
        TestAgent broken = agents.followers().get(1);
        TestAgent left = agents.leader();
        stopped.runToSuccess(OperationKind.STOP);
        for (TestAgent agent : agents.all()) {
            Await.until(
                    agent.name() + " tells it",
                    SOON,
                    () -> agent.client().health().cluster().reasons().toString(),
                    reasons -> reasons.contains(stopped.name() + " (")
                            && reasons.contains("has been kept down on purpose since"));
        }

        broken.destroyEtcd();

        Await.until(
                "both are named, and the record is told as an old one",
                SOON,
                () -> left.client().health().cluster(),
                cluster -> cluster.verdict() == Verdict.UNAVAILABLE
                        && cluster.reasons().toString().contains(" s ago; now the disruption record")
                        && cluster.reasons().toString().contains(broken.name()));
        assertFalse(left.client().gates().passed());
        awaitFirst(left, "no-quorum");
        assertOnlyWhatMayBeStaleIsShown(left);
        Await.until(
                "the numbers say so",
                SOON,
                () -> left.metrics().value("etcd_agent_cluster_verdict", "verdict", "unavailable") == 1);
        // A page that made a call to etcd would take seconds.
        assertTimeoutPreemptively(SOON.dividedBy(2), () -> {
            for (int i = 0; i < 20; i++) {
                left.metrics();
            }
        });

        // A start needs no quorum.
        stopped.runToSuccess(OperationKind.START);
        broken.runToSuccess(OperationKind.START);
    }

    private static void assertOnlyWhatMayBeStaleIsShown(TestAgent left) throws Exception {
        DataQuery query = DataQuery.all().keysOnly();
        AgentProblemException refused = assertThrows(AgentProblemException.class, () -> {
            try (DataStream keys = left.client().keys(query, SOON)) {
                keys.next();
            }
        });
        assertEquals(503, refused.problem().status());
        assertTrue(
                refused.problem().detail().contains("--consistency=s"),
                refused.problem().detail());
        AgentProblemException unwatched = assertThrows(
                AgentProblemException.class,
                () -> left.client().watch(DataQuery.all(), SOON).close());
        assertEquals(503, unwatched.problem().status(), unwatched.getMessage());
        try (DataStream keys = left.client().keys(query.stale(), SOON)) {
            assertTrue(keys.header().stale());
            assertTrue(keys.next().key() != null);
        }
        try (Download snapshot = left.client().snapshot("", SOON)) {
            assertTrue(snapshot.contentLength() > 0);
        }
    }

    private static DiagnosisReport awaitFirst(TestAgent agent, String id) {
        return Await.until(
                agent.name() + " finds " + id,
                SOON,
                () -> agent.client().diagnosis(),
                report -> !report.findings().isEmpty()
                        && report.findings().get(0).id().equals(id));
    }
}
