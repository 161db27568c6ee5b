package io.etcdagent.daemon.api.metrics;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.decision.nextstart.PendingRestart;
import io.etcdagent.daemon.etcd.client.Alarm;
import io.etcdagent.daemon.etcd.client.CertificateFile;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.coordination.SharedState;
import io.etcdagent.daemon.etcd.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HealthMonitor;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.observation.rollback.RollbackDetector;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.Mark;
import io.etcdagent.daemon.observation.resources.EtcdMetrics;
import io.etcdagent.daemon.observation.resources.NodeMeasurements;
import io.etcdagent.daemon.observation.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.observation.resources.NodeMonitor;
import io.etcdagent.daemon.observation.resources.ProcessStats;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.PendingWork;
import io.etcdagent.daemon.operation.rollout.Rollouts;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.Verdict;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Renders the metrics page from the components' cached state. A scrape takes about a millisecond and makes no call to
 * etcd. The metrics are documented in {@link Metric}.
 */
public final class AgentMetrics {

    private static final int KIB = 1024;

    private final String version;
    private final EventCounters counters;
    private final HealthMonitor health;
    private final Supplier<HealthReport> report;
    private final NodeMonitor node;
    private final RollbackDetector rollbacks;
    private final SharedState sharedState;
    private final Operations operations;
    private final Rollouts rollouts;
    private final Backups backups;

    /**
     * Creates the renderer.
     *
     * @param report supplies the same health report as the API, and must not block
     */
    public AgentMetrics(
            String version,
            EventCounters counters,
            HealthMonitor health,
            Supplier<HealthReport> report,
            NodeMonitor node,
            RollbackDetector rollbacks,
            SharedState sharedState,
            Operations operations,
            Rollouts rollouts,
            Backups backups) {
        this.version = version;
        this.counters = counters;
        this.health = health;
        this.report = report;
        this.node = node;
        this.rollbacks = rollbacks;
        this.sharedState = sharedState;
        this.operations = operations;
        this.rollouts = rollouts;
        this.backups = backups;
    }

    /** Returns the page in the Prometheus text format, version 0.0.4. */
    public String render() {
        PrometheusText page = new PrometheusText();
        page.put("etcd_agent_build_info", 1, version);
        HealthObservation observation = health.latest();
        page.put("etcd_agent_health_age_seconds", health.age(observation));
        if (health.hasChecked()) {
            writeHealth(page, observation, report.get());
        } else {
            page.put("etcd_agent_health_stale", true);
        }
        observation
                .cluster()
                .members()
                .ifPresent(list ->
                        writeHighWaterMarks(page, list, rollbacks.marks().merged()));
        page.put("etcd_agent_measurement_age_seconds", node.age());
        node.latest().ifPresent(measurements -> writeMeasurements(page, measurements));
        counters.writeTo(page);
        writeDisruption(page, sharedState.disruption());
        writeOperations(page, operations.current().map(OperationView::kind), operations.pendingWork());
        rollouts.latest().ifPresent(latest -> writeRollout(page, latest));
        page.put("etcd_agent_rollout_unsupported", rollouts.formatError().isPresent());
        backups.status().ifPresent(status -> writeBackups(page, status));
        writeProcessMetrics(page);
        return page.text();
    }

    static void writeHealth(PrometheusText page, HealthObservation observation, HealthReport report) {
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
        }
        for (CheckView check : report.checks()) {
            for (CheckState state : CheckState.values()) {
                page.put("etcd_agent_check_state", check.state() == state, check.id(), state.wireName());
            }
            if (check.id().equals(PendingRestart.CHECK_ID) && check.state() != CheckState.UNKNOWN) {
                page.put("etcd_agent_restart_pending", check.state() != CheckState.OK);
            }
        }
        page.put(
                "etcd_agent_unit_active",
                observation.unit().map(UnitState::isActive).orElse(false));
        ClusterView cluster = observation.cluster();
        cluster.members().ifPresent(list -> writeMembers(page, list, cluster));
        for (Alarm alarm : cluster.alarms()) {
            String id = alarm.member().hex();
            page.put("etcd_agent_alarm", 1, memberName(cluster, alarm.member()), id, alarm.kind());
        }
        page.put("etcd_agent_alarms_read_success", cluster.alarmsFailure().isEmpty());
    }

    /** Writes only the members on the latest member list, so that removed members are no longer exported. */
    private static void writeMembers(PrometheusText page, MemberList list, ClusterView cluster) {
        String clusterId = list.clusterId().hex();
        cluster.localId()
                .ifPresent(local ->
                        page.put("etcd_agent_node_info", 1, clusterId, memberName(cluster, local), local.hex()));
        int voters = list.voters().size();
        page.put("etcd_agent_cluster_members", voters, "voter");
        page.put("etcd_agent_cluster_members", list.members().size() - voters, "learner");
        page.put("etcd_agent_cluster_quorum_members", list.quorum());
        page.put(
                "etcd_agent_cluster_failure_tolerance_members",
                cluster.failureTolerance().members());
        page.put("etcd_agent_member_list_age_seconds", cluster.listAge());
        Map<Member, MemberStatus> statuses = cluster.statusByMember();
        double commitIndex = statuses.values().stream()
                .mapToDouble(status -> unsignedToDouble(status.raftIndex()))
                .max()
                .orElse(0);
        for (Member member : list.members()) {
            String name = member.name();
            String id = member.id().hex();
            page.put("etcd_agent_member_is_learner", member.learner(), name, id);
            page.put(
                    "etcd_agent_member_rolled_back", cluster.rolledBackMembers().containsKey(member.id()), name, id);
            Optional.ofNullable(statuses.get(member))
                    .ifPresent(status -> writeMemberStatus(page, status, commitIndex, name, id));
        }
    }

    private static void writeMemberStatus(
            PrometheusText page, MemberStatus status, double commitIndex, String name, String id) {
        page.put("etcd_agent_member_info", 1, name, id, status.version());
        page.put("etcd_agent_member_is_leader", status.isLeader(), name, id);
        page.put("etcd_agent_member_raft_term", unsignedToDouble(status.raftTerm()), name, id);
        page.put("etcd_agent_member_raft_index", unsignedToDouble(status.raftIndex()), name, id);
        page.put("etcd_agent_member_db_size_bytes", status.dbSize(), name, id);
        page.put("etcd_agent_member_db_size_in_use_bytes", status.dbSizeInUse(), name, id);
        // An applied index of 0 is treated as not reported.
        if (status.raftAppliedIndex() != 0) {
            double applied = unsignedToDouble(status.raftAppliedIndex());
            page.put("etcd_agent_member_raft_applied_index", applied, name, id);
            page.put("etcd_agent_member_raft_lag_entries", Math.max(0, commitIndex - applied), name, id);
        }
    }

    private static String memberName(ClusterView cluster, MemberId member) {
        return cluster.observation(member)
                .map(observation -> observation.member().name())
                .orElse("");
    }

    /** Converts an unsigned 64-bit integer. */
    static double unsignedToDouble(long bits) {
        return bits >= 0 ? (double) bits : (bits >>> 1) * 2.0;
    }

    static void writeHighWaterMarks(PrometheusText page, MemberList list, Map<MemberId, Mark> marks) {
        for (Member member : list.members()) {
            Mark mark = marks.get(member.id());
            if (mark != null) {
                String id = member.id().hex();
                page.put("etcd_agent_member_high_water_term", unsignedToDouble(mark.term()), member.name(), id);
                page.put("etcd_agent_member_high_water_index", unsignedToDouble(mark.index()), member.name(), id);
            }
        }
    }

    static void writeMeasurements(PrometheusText page, NodeMeasurements measurements) {
        page.put("etcd_agent_etcd_metrics_up", measurements.latestEtcdMetrics().isPresent());
        measurements.latestEtcdMetrics().ifPresent(metrics -> writeEtcdMetrics(page, metrics));
        // The quota is negative if it is disabled.
        measurements.quota().stream()
                .filter(bytes -> bytes > 0)
                .forEach(bytes -> page.put("etcd_agent_quota_bytes", bytes));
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

    private static void writeEtcdMetrics(PrometheusText page, EtcdMetrics metrics) {
        page.put("etcd_agent_etcd_wal_fsync_duration_seconds", metrics.walFsync());
        page.put("etcd_agent_etcd_backend_commit_duration_seconds", metrics.backendCommit());
        page.put("etcd_agent_etcd_leader_changes_seen_total", metrics.leaderChanges());
        metrics.proposalsPending().ifPresent(count -> page.put("etcd_agent_etcd_proposals_pending", count));
        metrics.proposalsFailed().ifPresent(count -> page.put("etcd_agent_etcd_proposals_failed_total", count));
        metrics.slowApplies().ifPresent(count -> page.put("etcd_agent_etcd_slow_applies_total", count));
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

    static void writeOperations(PrometheusText page, Optional<OperationKind> runningKind, PendingWork pendingWork) {
        for (OperationKind kind : OperationKind.values()) {
            page.put("etcd_agent_operation_running", kind == runningKind.orElse(null), kind.wireName());
        }
        page.put("etcd_agent_pending_work", pendingWork instanceof PendingWork.Cleanup, "cleanup");
        page.put("etcd_agent_pending_work", pendingWork instanceof PendingWork.MemberUnhealthy, "unhealthy");
        page.put("etcd_agent_pending_work", pendingWork instanceof PendingWork.Maintenance, "maintenance");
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

    /** Writes the standard Prometheus process metrics, read from proc(5). */
    static void writeProcessMetrics(PrometheusText page) {
        ProcessHandle self = ProcessHandle.current();
        self.info().totalCpuDuration().ifPresent(cpuTime -> page.put("process_cpu_seconds_total", cpuTime));
        self.info()
                .startInstant()
                .ifPresent(start -> page.put("process_start_time_seconds", start.toEpochMilli() / 1e3));
        ProcessStats.read(self.pid()).ifPresent(stats -> {
            page.put("process_max_fds", stats.maxOpenFiles());
            page.put("process_open_fds", stats.openFiles());
        });
        try {
            for (String line : Files.readAllLines(Path.of("/proc/self/status"), StandardCharsets.ISO_8859_1)) {
                String[] fields = line.split("\\s+", -1);
                switch (fields[0]) {
                    case "VmRSS:" -> page.put("process_resident_memory_bytes", Long.parseLong(fields[1]) * KIB);
                    case "VmSize:" -> page.put("process_virtual_memory_bytes", Long.parseLong(fields[1]) * KIB);
                    default -> {}
                }
            }
        } catch (IOException ignored) {
            // /proc is missing or mounted with hidepid. Omit the memory metrics.
        }
    }
}
