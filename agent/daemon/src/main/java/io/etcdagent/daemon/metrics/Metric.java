package io.etcdagent.daemon.metrics;

import java.util.List;
import java.util.regex.Pattern;

/**
 * A metric of the agent. Names, types, labels and meanings never change: alert rules, the dashboard and
 * etcd-agent-metrics(7) depend on them.
 *
 * @param type gauge, counter or histogram, as in Prometheus
 * @param labels their names, without the one for the bounds of buckets
 * @param help one sentence for people who come across the name
 */
public record Metric(String type, String name, List<String> labels, String help) {

    /** Every metric that the agent's page can have, in the order of the page. The man page is made from this table. */
    public static final List<Metric> ALL = read("""
            gauge etcd_agent_build_info{version}
                The version of this agent; always 1.
            gauge etcd_agent_node_info{cluster_id, member, member_id}
                The cluster and the member that this agent manages, once that member has answered; always 1.

            gauge etcd_agent_health_age_seconds
                Age of the last check of unit, member and cluster; all verdicts and member metrics are that old.
            gauge etcd_agent_health_stale
                1 if that check is too old, so that the verdicts cannot be trusted.
            gauge etcd_agent_cluster_verdict{verdict}
                1 for this node's verdict on the cluster, 0 for the others; unavailable means that there is no quorum.
            gauge etcd_agent_node_verdict{verdict}
                1 for the verdict on this node, its unit and its member, 0 for the others.
            gauge etcd_agent_unit_active
                1 if the unit that runs etcd on this node is active.
            gauge etcd_agent_cluster_members{role}
                Members on the member list, by role: voter or learner.
            gauge etcd_agent_cluster_quorum_members
                Number of voters that make a quorum.
            gauge etcd_agent_member_list_age_seconds
                Time between the last check and the last member list that a quorum confirmed; 0 if the last check got
                one.
            gauge etcd_agent_member_info{member, member_id, version}
                The etcd version of each member that answers; always 1.
            gauge etcd_agent_member_verdict{member, member_id, verdict}
                1 for the verdict on the member as this node sees it, 0 for the others.
            gauge etcd_agent_member_is_leader{member, member_id}
                1 if the member says that it is the leader, for members that answer.
            gauge etcd_agent_member_is_learner{member, member_id}
                1 if the member is a learner.
            gauge etcd_agent_member_raft_term{member, member_id}
                The member's raft term.
            gauge etcd_agent_member_raft_index{member, member_id}
                The newest entry that the member knows to be committed.
            gauge etcd_agent_member_raft_applied_index{member, member_id}
                The newest entry that the member has applied; etcd 3.3 does not report it.
            gauge etcd_agent_member_raft_lag_entries{member, member_id}
                Number of entries that the member is behind the newest committed entry that any member knows.
            gauge etcd_agent_member_db_size_bytes{member, member_id}
                Size of the member's backend file, including free pages; this counts against the quota.
            gauge etcd_agent_member_db_size_in_use_bytes{member, member_id}
                Part of the member's backend file that holds data; a defragmentation releases the rest.
            gauge etcd_agent_member_rolled_back{member, member_id}
                1 if the member has less data on its disk than before, until it is replaced.
            gauge etcd_agent_member_high_water_term{member, member_id}
                The highest raft term that was certainly on the member's disk.
            gauge etcd_agent_member_high_water_index{member, member_id}
                The highest raft index that was certainly on the member's disk.
            gauge etcd_agent_quota_bytes
                Size that the backend file of this node's member may reach before the cluster rejects writes; absent if
                there is no quota or it is not known.
            gauge etcd_agent_alarm{member, member_id, alarm}
                1 for each active alarm in the cluster, by the member that raised it.
            gauge etcd_agent_alarms_known
                1 if the alarms could be read; if 0, there may be alarms that are not listed.

            gauge etcd_agent_lock_waiting_seconds
                Time that this agent has been waiting for the restart lock; 0 if it is not waiting.
            gauge etcd_agent_lock_held_seconds
                Time that this agent has been holding the restart lock; 0 if it does not hold it.
            gauge etcd_agent_disruption{member, member_id, kind, phase}
                1 if there is a disruption record: the member is down on purpose, or may be. Every agent reports the
                same.
            gauge etcd_agent_disruption_start_timestamp_seconds{member, member_id, kind}
                When the disruption record was written, by the clock of the agent that wrote it.
            gauge etcd_agent_disruption_read_age_seconds
                Time since this agent last read the disruption record.
            gauge etcd_agent_operation_running{kind}
                1 if an operation of that kind is running on this node.
            gauge etcd_agent_leftover{state}
                1 for what is left of earlier operations while none is running: owed (something must still be cleaned
                up), away (the member is not healthy yet), kept-down (etcd was stopped on purpose, or its host
                may be rebooted).
            counter etcd_agent_operations_total{kind, outcome}
                Operations on this node that have ended, by kind and outcome; without dry runs.
            histogram etcd_agent_operation_phase_duration_seconds{kind, phase}
                Duration of the phases of operations on this node; without dry runs.
            counter etcd_agent_gate_refusals_total{gate}
                How often a gate refused an operation on this node before anything was stopped; without dry runs.
            gauge etcd_agent_rollout_state{state}
                1 for the state of the newest rollout of the cluster, 0 for the others. Every agent reports the same.
            gauge etcd_agent_rollout_members{state}
                Members of the newest rollout, by state. Every agent reports the same.
            gauge etcd_agent_rollout_not_understood
                1 if this agent ignores the newest rollout because another version of the agent wrote it.
            gauge etcd_agent_backup_interval_seconds
                How often the cluster makes a backup; absent if it does so only when asked.
            gauge etcd_agent_backup_age_seconds
                Time since the newest good backup of the cluster was begun; as long as there is none, since this agent
                started. Every agent reports the same.
            gauge etcd_agent_backup_failing
                1 if this node cannot make backups, or an executable in backup.d failed.

            gauge etcd_agent_measures_age_seconds
                Time since etcd's metrics, disks and certificates were last checked; the following metrics are that old.
            gauge etcd_agent_etcd_metrics_up
                1 if the metrics of this node's etcd could be read at that time.
            histogram etcd_agent_etcd_wal_fsync_duration_seconds
                Duration of the fsync of etcd's log, as this node's etcd has counted since it started.
            histogram etcd_agent_etcd_backend_commit_duration_seconds
                Duration of commits to the backend file, as this node's etcd has counted since it started.
            counter etcd_agent_etcd_leader_changes_seen_total
                Leader changes that this node's etcd has seen since it started.
            gauge etcd_agent_etcd_proposals_pending
                Writes at this node's etcd that are waiting for a quorum.
            counter etcd_agent_etcd_proposals_failed_total
                Writes at this node's etcd that got no quorum since it started.
            counter etcd_agent_etcd_slow_applies_total
                Entries that this node's etcd was too slow to apply since it started.
            gauge etcd_agent_certificate_expiry_timestamp_seconds{path}
                When the first certificate in the file expires, for files that etcd or the agent uses or trusts.
            gauge etcd_agent_disk_free_bytes{path}
                Space that is free for etcd's user on the file system of etcd's data or log.
            gauge etcd_agent_disk_size_bytes{path}
                The size of that file system.
            gauge etcd_agent_check_state{check, state}
                1 for the result of a check in the health details, 0 for the others; the thresholds are settings of the
                agent.

            counter process_cpu_seconds_total
                CPU time that the agent has used, in user and kernel mode.
            gauge process_resident_memory_bytes
                Resident memory of the agent.
            gauge process_virtual_memory_bytes
                Virtual memory of the agent.
            gauge process_start_time_seconds
                Start time of the agent, in seconds since the epoch, by its host's clock.
            gauge process_open_fds
                Open file descriptors of the agent.
            gauge process_max_fds
                Maximum number of open file descriptors of the agent.
            """);

    private static List<Metric> read(String table) {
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
