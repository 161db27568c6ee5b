package io.etcdagent.daemon.api.metrics;

import java.util.List;
import java.util.regex.Pattern;

/**
 * The definition of a metric. Names, types, labels and meanings are stable, because the alerting rules, the dashboard
 * and etcd-agent-metrics(7) depend on them.
 *
 * @param type the Prometheus type: gauge, counter or histogram
 * @param labels the label names, excluding {@code le}
 */
public record Metric(String type, String name, List<String> labels, String help) {

    /** All metrics, in page order. The man page is generated from this table. */
    public static final List<Metric> ALL = parse("""
            gauge etcd_agent_build_info{version}
                Version of the agent. Always 1.
            gauge etcd_agent_node_info{cluster_id, member, member_id}
                Cluster and member that this agent manages. Always 1, and absent until the member has responded.

            gauge etcd_agent_health_age_seconds
                Age of the last health check, on which all verdicts and member metrics are based.
            gauge etcd_agent_health_stale
                1 if the last health check is too old for the verdicts to be reliable.
            gauge etcd_agent_cluster_verdict{verdict}
                1 for the cluster's verdict as seen from this node, otherwise 0. Unavailable means no quorum.
            gauge etcd_agent_node_verdict{verdict}
                1 for the verdict of this node, including its unit and member, otherwise 0.
            gauge etcd_agent_restart_pending
                1 if etcd's binary, settings or CA files have changed since it started. Absent if that is unknown.
            gauge etcd_agent_cluster_failure_tolerance_members
                Number of additional members that can fail before the cluster loses its quorum.
            gauge etcd_agent_member_info{member, member_id, version}
                etcd version of each responding member. Always 1.
            gauge etcd_agent_member_verdict{member, member_id, verdict}
                1 for the member's verdict as seen from this node, otherwise 0.
            gauge etcd_agent_member_finding{member, member_id, finding, impact}
                1 for each cause that this agent has measured or another has published, such as slow-disk. The impact
                is degraded or warning.
            gauge etcd_agent_problem{member, member_id, problem, impact, cause}
                Each problem and warning of health. Its value is its rank: the lower, the more urgent. The problem is
                an ID such as disk-full, and the cause says it in fixed words. The impact is problem or warning. The
                member is empty for one about the whole cluster.
            gauge etcd_agent_member_raft_term{member, member_id}
                Raft term of each responding member, which every election raises.
            gauge etcd_agent_member_is_leader{member, member_id}
                1 if the member reports itself as leader. Absent for unreachable members.
            gauge etcd_agent_member_raft_lag_entries{member, member_id}
                Difference between the highest commit index in the cluster and the member's applied index.
            gauge etcd_agent_member_db_size_bytes{member, member_id}
                Size of the member's database file, including free pages. Counts against the quota.
            gauge etcd_agent_member_db_size_in_use_bytes{member, member_id}
                Size of the data in the member's database file. Defragmentation reclaims the rest.
            gauge etcd_agent_member_rolled_back{member, member_id}
                1 while health reports that the member's disk was rolled back, normally until the member is replaced.
            histogram etcd_agent_wal_fsync_duration_seconds
                Duration of the local member's syncs of its WAL, as etcd counts them. Read up to a minute ago.
            gauge etcd_agent_quota_bytes
                Database size of the local member at which the cluster rejects writes. Absent if unlimited or unknown.
            gauge etcd_agent_alarm{member, member_id, alarm}
                1 for each active alarm, labeled with the member that raised it.

            gauge etcd_agent_lock_waiting_seconds
                Time this agent has been waiting for the restart lock, or 0 if it is not waiting.
            gauge etcd_agent_lock_held_seconds
                Time this agent has held the restart lock, or 0 if it does not hold it.
            gauge etcd_agent_disruption{member, member_id, kind, phase}
                1 if a disruption record exists, meaning that the member may be down for maintenance. Identical on all
                agents.
            gauge etcd_agent_disruption_start_timestamp_seconds{member, member_id, kind}
                Creation time of the disruption record, by the clock of the agent that created it.
            gauge etcd_agent_disruption_read_age_seconds
                Time since this agent last read the disruption record.
            gauge etcd_agent_pending_work{state}
                1 if this node has pending work in the given state: cleanup (cleanup is pending), unhealthy (the
                member has not recovered yet) or maintenance (etcd is stopped, or the host may reboot).
            counter etcd_agent_operations_total{kind, outcome}
                Completed operations on this node by kind and outcome, excluding dry runs.
            histogram etcd_agent_operation_phase_duration_seconds{kind, phase}
                Duration of operation phases on this node, excluding dry runs.
            counter etcd_agent_gate_refusals_total{gate}
                Operations on this node refused by the gate, excluding dry runs.
            gauge etcd_agent_rollout_state{state}
                1 for the state of the latest rollout, otherwise 0. Identical on all agents.
            gauge etcd_agent_rollout_members{state}
                Number of members in the latest rollout by state. Identical on all agents.
            gauge etcd_agent_rollout_unsupported
                1 if this agent ignores the latest rollout because a different agent version wrote it.
            gauge etcd_agent_backup_interval_seconds
                Interval between scheduled backups. Absent if no backups are scheduled.
            gauge etcd_agent_backup_age_seconds
                Time since the latest successful backup started, or since the agent started if there is none.
                Identical on all agents.
            gauge etcd_agent_backup_failing
                1 if backups are failing on this node, or a hook in backup.d failed.

            gauge etcd_agent_measurement_age_seconds
                Age of the quota, disk and certificate metrics.
            gauge etcd_agent_certificate_expiry_timestamp_seconds{path}
                Expiry time of each certificate file in use (the leaf certificate, or the last CA to expire).
            gauge etcd_agent_disk_free_bytes{path}
                Space available to the etcd user on the file system that holds etcd's data or WAL.
            gauge etcd_agent_disk_size_bytes{path}
                Size of the file system that holds etcd's data or WAL.
            gauge etcd_agent_check_state{check, state}
                1 for the state of each health check, otherwise 0. The thresholds are agent settings.
                Some checks, such as backup-schedule and voters, are present only while they warn.

            counter process_cpu_seconds_total
                User and system CPU time of the agent.
            gauge process_resident_memory_bytes
                Resident memory of the agent.
            """);

    private static List<Metric> parse(String table) {
        return Pattern.compile("(\\w+) (\\w+)(?:[{](.+)[}])?\n((?: +.+\n)+)")
                .matcher(table)
                .results()
                .map(entry -> new Metric(
                        entry.group(1),
                        entry.group(2),
                        entry.group(3) == null
                                ? List.of()
                                : List.of(entry.group(3).split(", ", -1)),
                        entry.group(4).strip().replaceAll("\\s+", " ")))
                .toList();
    }
}
