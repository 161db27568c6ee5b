package io.etcdagent.daemon.api.metrics;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.backup.Backups.BackupStatus;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.probe.EtcdMetrics;
import io.etcdagent.daemon.cluster.probe.EtcdMetrics.Histogram;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.AutoCompaction;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import io.etcdagent.daemon.health.resources.DatabaseHistory;
import io.etcdagent.daemon.health.resources.Leftovers;
import io.etcdagent.daemon.health.resources.NodeMeasurements;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.Promtool;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.testkit.Exposition;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("ci")
class AgentMetricsIT {

    private static final String M1 = ClusterFixture.id(1).hex();
    private static final String M2 = ClusterFixture.id(2).hex();

    private final PrometheusText page = new PrometheusText();

    /** Writes every metric at least once, to catch names that are missing from {@link Metric#ALL}. */
    @Test
    void render_writesExactlyTheDeclaredMetrics() {
        page.put("etcd_agent_build_info", 1, "1.0");
        page.put("etcd_agent_health_age_seconds", 1);
        page.put("etcd_agent_measurement_age_seconds", 1);
        page.put("etcd_agent_rollout_unsupported", false);
        AgentMetrics.writeHealth(page, Findings.of(observation().cluster()), report());
        AgentMetrics.writeMeasurements(page, measurements(4096));
        AgentMetrics.writeDisruption(page, disruption("2026-11-01T00:00:10Z"));
        AgentMetrics.writePendingWork(page, new PendingWork.None());
        AgentMetrics.writeRollout(page, Samples.rollout("r", RolloutState.PAUSED, 1, RolloutMemberState.FAILED));
        AgentMetrics.writeBackups(page, new BackupStatus(Duration.ofHours(6), Duration.ofHours(1), false));
        AgentMetrics.writeProcessMetrics(page);
        EventCounters counters = new EventCounters(System::nanoTime);
        counters.trackOperation(OperationKind.RESTART).accept(finishedEvent());
        counters.writeTo(page);

        assertEquals("", Promtool.checkMetrics(page.text()));
        Exposition exposition = parsePage();
        assertEquals(
                Metric.ALL.stream().map(Metric::name).sorted().toList(),
                exposition.families().stream().toList());
        assertEquals(Metric.ALL.stream().collect(Collectors.toMap(Metric::name, Metric::type)), exposition.types());
        assertEquals(Metric.ALL.stream().collect(Collectors.toMap(Metric::name, Metric::help)), exposition.helpTexts());
    }

    @Test
    void writeHealth_omitsMetricsOfUnreachableMembers() {
        AgentMetrics.writeHealth(page, Findings.of(observation().cluster()), report());
        Exposition exposition = parsePage();

        String cluster = ClusterFixture.CLUSTER_ID.hex();
        assertEquals(
                1, exposition.value("etcd_agent_node_info", "cluster_id", cluster, "member", "m1", "member_id", M1));
        assertEquals(0, exposition.value("etcd_agent_cluster_failure_tolerance_members"));
        assertEquals(10, exposition.value("etcd_agent_member_raft_lag_entries", "member_id", M1));
        assertEquals(1, exposition.value("etcd_agent_member_rolled_back", "member_id", M2));
        assertEquals(
                List.of(),
                exposition.findAll("etcd_agent_member_info", "member_id", M2),
                "m2 has no status, because m1 responds at its address");
        assertEquals(1, exposition.value("etcd_agent_alarm", "member", "m2", "alarm", "NOSPACE"));
        assertEquals(1, exposition.value("etcd_agent_cluster_verdict", "verdict", "degraded"));
        assertEquals(0, exposition.value("etcd_agent_cluster_verdict", "verdict", "healthy"));
        assertEquals(1, exposition.value("etcd_agent_check_state", "check", "disk-space", "state", "warning"));
        assertEquals(1, exposition.value("etcd_agent_restart_pending"));
    }

    @Test
    void writeHealth_problem_hasLabelsFromTheTableAndNotFromItsMessage() {
        AgentMetrics.writeHealth(page, Findings.of(observation().cluster()), report());

        assertEquals(
                1,
                parsePage()
                        .findAll(
                                "etcd_agent_problem",
                                "member",
                                "m1",
                                "problem",
                                "slow-disk",
                                "cause",
                                DiagnosisId.SLOW_DISK.cause())
                        .size());
    }

    @Test
    void writeDisruption_malformedTimestamp_omitsOnlyStartTime() {
        AgentMetrics.writeDisruption(page, disruption("not a timestamp"));
        Exposition exposition = parsePage();

        assertEquals(1, exposition.value("etcd_agent_disruption", "member", "node2", "kind", "stop", "phase", "stop"));
        assertEquals(List.of(), exposition.findAll("etcd_agent_disruption_start_timestamp_seconds"));
    }

    @Test
    void writePendingWork_maintenance_reportsOnlyThatState() {
        AgentMetrics.writePendingWork(page, new PendingWork.Unfinished(MemberState.STOPPED, Notice.of("stopped")));

        assertEquals(1, parsePage().value("etcd_agent_pending_work", "state", "maintenance"));
        assertEquals(0, parsePage().value("etcd_agent_pending_work", "state", "cleanup"));
    }

    @Test
    void writeMeasurements_reportsQuota() {
        AgentMetrics.writeMeasurements(page, measurements(4096));
        Exposition exposition = parsePage();

        assertEquals(4096, exposition.value("etcd_agent_quota_bytes"));
    }

    @Test
    void writeMeasurements_failedMeasurements_areOmitted() {
        AgentMetrics.writeMeasurements(page, measurements(-1));
        Exposition exposition = parsePage();

        assertEquals(List.of(), exposition.findAll("etcd_agent_quota_bytes"), "unlimited quota");
        assertEquals(1, exposition.findAll("etcd_agent_disk_free_bytes").size());
        assertEquals(60, exposition.value("etcd_agent_disk_free_bytes", "path", "/var/lib/etcd"));
        assertEquals(100, exposition.value("etcd_agent_disk_size_bytes", "path", "/var/lib/etcd"));
        String expiry = "etcd_agent_certificate_expiry_timestamp_seconds";
        assertEquals(1, exposition.findAll(expiry).size());
        assertEquals(1_800_000_000, exposition.value(expiry, "path", "/pki/client.pem"));
    }

    @Test
    void writeMeasurements_severalCertificates_reportsLeafOrLongestValidCa() {
        List<CertificateFile> files = List.of(
                new CertificateFile(
                        Path.of("/pki/ca.pem"),
                        List.of(certificate(true, 100), certificate(true, 300), certificate(true, 200)),
                        Optional.empty()),
                new CertificateFile(
                        Path.of("/pki/chain.pem"),
                        List.of(certificate(false, 100), certificate(true, 300)),
                        Optional.empty()));
        AgentMetrics.writeMeasurements(
                page,
                new NodeMeasurements(
                        List.of(),
                        Optional.empty(),
                        Quota.UNKNOWN,
                        AutoCompaction.OFF,
                        DatabaseHistory.EMPTY,
                        List.of(),
                        Leftovers.NONE,
                        files,
                        Optional.empty(),
                        0));
        Exposition exposition = parsePage();

        String expiry = "etcd_agent_certificate_expiry_timestamp_seconds";
        assertEquals(300, exposition.value(expiry, "path", "/pki/ca.pem"));
        assertEquals(100, exposition.value(expiry, "path", "/pki/chain.pem"));
    }

    private Exposition parsePage() {
        return Exposition.parse(page.text());
    }

    /** Returns an observation in which the first member responds at the second member's address. */
    private static HealthObservation observation() {
        return ClusterFixture.of(1)
                .learner(2)
                .committed(100)
                .applied(1, 90)
                .reportsMemberId(2, ClusterFixture.id(1))
                .rolledBack(2)
                .alarm(2, "NOSPACE")
                .observation();
    }

    private static HealthReport report() {
        HealthReport report = Samples.degradedHealth("an alarm");
        return new HealthReport(
                report.verdict(),
                report.cluster(),
                List.of(ClusterFixture.healthyLeader(1)),
                report.node(),
                List.of(Reason.of(DiagnosisId.SLOW_DISK, "message").withMemberIds(List.of(M1))),
                null,
                null,
                null,
                List.of(
                        new CheckView(
                                "disk-space",
                                CheckState.WARNING,
                                "message",
                                null,
                                null,
                                "percent",
                                "rationale",
                                List.of()),
                        new CheckView(
                                PendingRestart.CHECK_ID,
                                CheckState.WARNING,
                                "message",
                                1.0,
                                null,
                                "count",
                                "rationale",
                                List.of())),
                List.of(),
                null);
    }

    private static CachedDisruption disruption(String since) {
        Disruption record = Samples.disruption("op-1", OperationKind.STOP, Phase.STOP, since);
        return new CachedDisruption(
                new CachedDisruption.State.Present(new DisruptionRecord.StoredDisruption(record, 1, 1)),
                Duration.ofSeconds(1),
                Optional.empty());
    }

    private static OperationEvent finishedEvent() {
        return new OperationEvent(
                1,
                "now",
                10,
                Samples.operation(OperationKind.RESTART, OperationState.SUCCEEDED, Phase.CLEANUP, ""),
                null,
                true);
    }

    private static CertificateInfo certificate(boolean trustAnchor, long expirySeconds) {
        return new CertificateInfo(
                "CN=test", trustAnchor, Instant.EPOCH, Instant.ofEpochSecond(expirySeconds), List.of(), true, true);
    }

    private static NodeMeasurements measurements(long quota) {
        CertificateInfo certificate = certificate(false, 1_800_000_000);
        Histogram syncs = new Histogram(List.of(new Histogram.Bucket(0.001, 3)), 4, 0.01);
        return new NodeMeasurements(
                List.of(new EtcdMetrics(
                        0,
                        syncs,
                        syncs,
                        new Quota(quota),
                        OptionalDouble.empty(),
                        0,
                        false,
                        new EtcdMetrics.Load(0, 0, 0, Map.of(), Map.of()))),
                Optional.empty(),
                new Quota(quota),
                AutoCompaction.OFF,
                DatabaseHistory.EMPTY,
                List.of(
                        new DiskSpace(Path.of("/var/lib/etcd"), 100, 60, Optional.empty()),
                        new DiskSpace(Path.of("/var/lib/wal"), 0, 0, Optional.of("stale handle"))),
                Leftovers.NONE,
                List.of(
                        new CertificateFile(Path.of("/pki/client.pem"), List.of(certificate), Optional.empty()),
                        new CertificateFile(Path.of("/pki/missing.pem"), List.of(), Optional.of("no such file"))),
                Optional.empty(),
                0);
    }
}
