package io.etcdagent.daemon.api.metrics;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.monitor.HealthMonitor;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.health.HealthReports;
import io.etcdagent.daemon.health.resources.NodeMeasurements;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.health.resources.NodeMonitor;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.preflight.PendingRestart;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.WireEnum;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Renders the metrics page from the components' cached state. A scrape takes about a millisecond and makes no call to
 * etcd. The metrics are documented in {@link Metric}.
 */
public final class AgentMetrics {

    private static final int KIB = 1024;

    private final String version;
    private final EventCounters counters;
    private final HealthReports reports;

    public AgentMetrics(String version, EventCounters counters, HealthReports reports) {
        this.version = version;
        this.counters = counters;
        this.reports = reports;
    }

    /** Returns the page in the Prometheus text format, version 0.0.4. */
    public String render() {
        HealthMonitor health = reports.cluster().health();
        NodeMonitor node = reports.localChecks().node();
        Rollouts rollouts = reports.rollouts();
        PrometheusText page = new PrometheusText();
        page.put("etcd_agent_build_info", 1, version);
        HealthCheck check = health.latestCheck();
        page.put("etcd_agent_health_age_seconds", health.age(check.observation()));
        if (health.hasChecked()) {
            writeHealth(page, check.findings(), reports.forMetrics(check));
        } else {
            page.put("etcd_agent_health_stale", true);
        }
        page.put("etcd_agent_measurement_age_seconds", node.age());
        node.latest().ifPresent(measurements -> writeMeasurements(page, measurements));
        counters.writeTo(page);
        writeDisruption(page, reports.cluster().sharedState().disruption());
        writePendingWork(page, reports.operations().pendingWork());
        rollouts.latest().ifPresent(latest -> writeRollout(page, latest));
        page.put("etcd_agent_rollout_unsupported", rollouts.formatError().isPresent());
        reports.localChecks().backups().status().ifPresent(status -> writeBackups(page, status));
        writeProcessMetrics(page);
        return page.text();
    }

    static void writeHealth(PrometheusText page, Findings findings, HealthReport report) {
        page.put("etcd_agent_health_stale", report.node().stale());
        for (Verdict verdict : Verdict.values()) {
            page.put("etcd_agent_cluster_verdict", report.cluster().verdict() == verdict, verdict.wireName());
            page.put("etcd_agent_node_verdict", report.node().verdict() == verdict, verdict.wireName());
        }
        for (MemberHealth member : report.members()) {
            for (MemberVerdict verdict : MemberVerdict.values()) {
                boolean current = member.verdict() == verdict;
                page.put("etcd_agent_member_verdict", current, member.name(), member.id(), verdict.wireName());
            }
            report.reasons().stream()
                    .filter(reason -> reason.memberIds().contains(member.id()) && !reason.is(Reason.Impact.CONSEQUENCE))
                    .map(reason -> List.of(reason.id(), reason.is(Reason.Impact.WARNING) ? "warning" : "degraded"))
                    .distinct()
                    .forEach(labels -> page.put(
                            "etcd_agent_member_finding", 1, member.name(), member.id(), labels.get(0), labels.get(1)));
        }
        writeProblems(page, report);
        for (CheckView check : report.checks()) {
            for (CheckState state : CheckState.values()) {
                page.put("etcd_agent_check_state", check.state() == state, check.id(), state.wireName());
            }
            if (check.id().equals(PendingRestart.CHECK_ID) && check.state() != CheckState.UNKNOWN) {
                page.put("etcd_agent_restart_pending", check.state() != CheckState.OK);
            }
        }
        ClusterView cluster = findings.view();
        cluster.members().ifPresent(list -> writeMembers(page, list, findings));
        for (Alarm alarm : cluster.alarms()) {
            String id = alarm.member().hex();
            page.put("etcd_agent_alarm", 1, memberName(cluster, alarm.member()), id, alarm.kind());
        }
    }

    /** The labels come from the table of diagnoses and from the member list, and never from a message. */
    private static void writeProblems(PrometheusText page, HealthReport report) {
        int position = 0;
        for (Reason reason : report.reasons()) {
            DiagnosisId id = WireEnum.find(DiagnosisId.values(), reason.id()).orElseThrow();
            // Ranks are comparable between agents. Within one, the fraction keeps the order of the report.
            double rank = reason.rank() + Math.min(position++, 99) / 100.0;
            List<List<String>> members = report.members().stream()
                    .filter(member -> reason.memberIds().contains(member.id())
                            || (reason.local()
                                    && member.id().equals(report.node().memberId())))
                    .map(member -> List.of(member.name(), member.id()))
                    .toList();
            if (!reason.is(Reason.Impact.CONSEQUENCE)) {
                for (List<String> member : members.isEmpty() ? List.of(List.of("", "")) : members) {
                    page.put(
                            "etcd_agent_problem",
                            rank,
                            member.get(0),
                            member.get(1),
                            reason.id(),
                            reason.impact().wireName(),
                            id.cause());
                }
            }
        }
    }

    /** Writes only the members on the latest member list, so that removed members are no longer exported. */
    private static void writeMembers(PrometheusText page, MemberList list, Findings findings) {
        ClusterView cluster = findings.view();
        String clusterId = list.clusterId().hex();
        cluster.localId()
                .ifPresent(local ->
                        page.put("etcd_agent_node_info", 1, clusterId, memberName(cluster, local), local.hex()));
        page.put(
                "etcd_agent_cluster_failure_tolerance_members",
                findings.failureTolerance().members());
        Map<Member, MemberStatus> statuses = cluster.statusByMember();
        for (Member member : list.members()) {
            String name = member.name();
            String id = member.id().hex();
            page.put("etcd_agent_member_rolled_back", findings.isRolledBack(member), name, id);
            Optional.ofNullable(statuses.get(member))
                    .ifPresent(status -> writeMemberStatus(page, status, cluster.maxCommitIndex(), name, id));
        }
    }

    private static void writeMemberStatus(
            PrometheusText page, MemberStatus status, long commitIndex, String name, String id) {
        page.put("etcd_agent_member_info", 1, name, id, status.version());
        page.put("etcd_agent_member_raft_term", status.raftTerm(), name, id);
        page.put("etcd_agent_member_is_leader", status.isLeader(), name, id);
        page.put("etcd_agent_member_db_size_bytes", status.dbSize(), name, id);
        page.put("etcd_agent_member_db_size_in_use_bytes", status.dbSizeInUse(), name, id);
        // An applied index of 0 is treated as not reported.
        if (status.raftAppliedIndex() != 0) {
            long applied = status.raftAppliedIndex();
            page.put("etcd_agent_member_raft_lag_entries", Math.max(0, commitIndex - applied), name, id);
        }
    }

    private static String memberName(ClusterView cluster, MemberId member) {
        return cluster.observation(member)
                .map(observation -> observation.member().name())
                .orElse("");
    }

    static void writeMeasurements(PrometheusText page, NodeMeasurements measurements) {
        measurements.quota().limit().ifPresent(bytes -> page.put("etcd_agent_quota_bytes", bytes));
        measurements.etcdMetrics().stream()
                .reduce((earlier, later) -> later)
                .ifPresent(latest -> page.put("etcd_agent_wal_fsync_duration_seconds", latest.walFsync()));
        for (DiskSpace disk : measurements.disks()) {
            if (disk.failure().isEmpty()) {
                String path = disk.directory().toString();
                page.put("etcd_agent_disk_free_bytes", disk.free(), path);
                page.put("etcd_agent_disk_size_bytes", disk.total(), path);
            }
        }
        for (CertificateFile file : measurements.certificates()) {
            String path = file.file().toString();
            file.expiry()
                    .ifPresent(expiry ->
                            page.put("etcd_agent_certificate_expiry_timestamp_seconds", expiry.getEpochSecond(), path));
        }
    }

    static void writeDisruption(PrometheusText page, CachedDisruption cachedDisruption) {
        page.put("etcd_agent_disruption_read_age_seconds", cachedDisruption.age());
        if (cachedDisruption.state() instanceof CachedDisruption.State.Present present) {
            Disruption record = present.stored().disruption();
            String name = record.memberName();
            String id = record.memberId();
            String kind = record.kind().wireName();
            page.put("etcd_agent_disruption", 1, name, id, kind, record.phase().wireName());
            try {
                long since = Instant.parse(record.since()).getEpochSecond();
                page.put("etcd_agent_disruption_start_timestamp_seconds", since, name, id, kind);
            } catch (DateTimeException ignored) {
                // Another agent version may use a different timestamp format. Only the start time is omitted.
            }
        }
    }

    static void writePendingWork(PrometheusText page, PendingWork pendingWork) {
        page.put("etcd_agent_pending_work", pendingWork instanceof PendingWork.Cleanup, "cleanup");
        page.put("etcd_agent_pending_work", pendingWork.intent() == Intent.KEEP_RUNNING, "unhealthy");
        page.put("etcd_agent_pending_work", pendingWork.intent().keepsStopped(), "maintenance");
    }

    static void writeRollout(PrometheusText page, RolloutView rollout) {
        for (RolloutState state : RolloutState.values()) {
            // Planned rollouts are never stored in etcd.
            if (state != RolloutState.PLANNED) {
                page.put("etcd_agent_rollout_state", rollout.state() == state, state.wireName());
            }
        }
        for (RolloutMemberState state : RolloutMemberState.values()) {
            page.put("etcd_agent_rollout_members", rollout.membersInState(state).size(), state.wireName());
        }
    }

    static void writeBackups(PrometheusText page, Backups.BackupStatus status) {
        page.put("etcd_agent_backup_interval_seconds", status.interval());
        page.put("etcd_agent_backup_age_seconds", status.age());
        page.put("etcd_agent_backup_failing", status.failing());
    }

    /** Writes the CPU time and memory of the agent under their standard names, read from proc(5). */
    static void writeProcessMetrics(PrometheusText page) {
        ProcessHandle.current()
                .info()
                .totalCpuDuration()
                .ifPresent(cpuTime -> page.put("process_cpu_seconds_total", cpuTime));
        try {
            for (String line : Files.readAllLines(Path.of("/proc/self/status"), StandardCharsets.ISO_8859_1)) {
                if (line.startsWith("VmRSS:")) {
                    page.put("process_resident_memory_bytes", Long.parseLong(line.split("\\s+", -1)[1]) * KIB);
                }
            }
        } catch (IOException ignored) {
            // /proc is missing or mounted with hidepid. Omit the memory metric.
        }
    }
}
