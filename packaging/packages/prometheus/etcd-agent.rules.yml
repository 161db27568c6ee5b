# Alerting rules for etcd-agent; see etcd-agent-metrics(7). Load this file with "rule_files" in prometheus.yml. If your
# scrape job is not named etcd-agent, change the job name in EtcdClusterUnreachable and EtcdAgentDown.
#
# The "command" annotation gives the next command to run on the affected node. "runbook_url" refers to a guide that
# the package installs. If you publish the guides on a web server, replace the part before the file name.
#
# A summary looks its cause up in etcd_agent_problem. As a label, a new cause would end the alert and begin another.
#
# Every agent reports on every member, so member and cluster metrics are aggregated across agents. Member IDs differ
# between clusters, so one Prometheus server can scrape several clusters.
#
# An alert is suppressed while the alert for its root cause is firing, so no Alertmanager inhibition rules are needed.
# Suppression is based on the ALERTS series instead of the underlying condition. Otherwise, a flapping condition could
# suppress the dependent alerts without ever firing its own alert. A root cause alert must therefore fire no later than
# its dependent alerts, and must precede them in its group.
groups:
  - name: etcd-cluster
    rules:
      # Retains the last value of etcd_agent_node_info while a target is down, so that the target keeps its cluster_id
      # label. The value is lost if Prometheus itself is down for more than five minutes.
      - record: etcd_agent:node_info
        expr: >-
          etcd_agent_node_info
          or on (job, instance) (etcd_agent:node_info and on (job, instance) up == 0)

      # Fires if all targets of a cluster are down, if all targets are down and their cluster ID is unknown, or if the
      # job has no targets.
      - alert: EtcdClusterUnreachable
        expr: >-
          max by (cluster_id) (up * on (job, instance) group_left (cluster_id) etcd_agent:node_info) == 0
          or (max by (job) (up{job="etcd-agent"}) == 0 unless on (job) etcd_agent:node_info)
          or absent(up{job="etcd-agent"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No agent of {{ with $labels.cluster_id }}etcd cluster {{ . }}{{ else }}the job {{ $labels.job }}{{ end }} can be scraped"
          description: "All hosts may be down or cut off from the network, and no other alert can fire for them. If they were retired, remove them from the scrape configuration."
          command: "on each host: systemctl status etcd etcd-agent; etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/quorum-lost.md"

      - alert: EtcdNoQuorum
        expr: >-
          max by (cluster_id) (etcd_agent_cluster_verdict{verdict="unavailable"}
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "At least one agent reports that etcd cluster {{ $labels.cluster_id }} has no quorum{{ range printf `bottomk by (member_id) (1, etcd_agent_problem{impact='problem',member!=''} and on (job, instance) etcd_agent_node_info{cluster_id=%q})` $labels.cluster_id | query }}; {{ .Labels.member }}: {{ .Labels.cause }}{{ end }}"
          description: "No voter can serve linearizable reads. Either the cluster cannot accept writes, or the reporting node is partitioned from it."
          command: "etcd-agentctl health; on a node whose etcd is down: etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/quorum-lost.md"

      - alert: EtcdSplitBrain
        expr: etcd_agent_check_state{check="other-cluster",state="critical"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} and its peers serve two etcd clusters"
          description: "A single member was restored, the cluster was rebuilt twice, or the old quorum returned. Writes to the cluster that is discarded will be lost."
          command: "etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/quorum-lost.md"

      # The nodes that have a firing alert for a cluster outage.
      - record: etcd_agent:node_in_outage
        expr: >-
          (etcd_agent:node_info
          and on (cluster_id) ALERTS{alertstate="firing",alertname=~"EtcdClusterUnreachable|EtcdNoQuorum"})
          or (etcd_agent:node_info and on (job, instance) ALERTS{alertstate="firing",alertname="EtcdSplitBrain"})

      - alert: EtcdMemberRolledBack
        expr: max by (member, member_id) (etcd_agent_member_rolled_back) == 1
        labels: { severity: critical }
        annotations:
          summary: "etcd member {{ $labels.member }} ({{ $labels.member_id }}) was rolled back"
          description: "The member may be missing acknowledged writes and may have voted twice. The alert fires until the member is replaced or the rollback is accepted."
          command: "on its node: etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/recover.md"

      - alert: EtcdMemberDiverged
        expr: max by (member, member_id) (etcd_agent_member_finding{finding="diverged"}) == 1
        labels: { severity: critical }
        annotations:
          summary: "The data of etcd member {{ $labels.member }} ({{ $labels.member_id }}) differs from that of the others"
          description: "Clients get different answers, depending on the member that they ask. The alert fires until the member is replaced."
          command: "on its node: etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/data-differs.md"

      - alert: EtcdMemberUnhealthy
        expr: >-
          min by (member, member_id)
          (etcd_agent_member_verdict{verdict="healthy"} unless on (job, instance) etcd_agent:node_in_outage) == 0
          unless on (member_id) etcd_agent_disruption
          unless on (member_id) ALERTS{alertstate="firing",alertname=~"EtcdMemberRolledBack|EtcdMemberDiverged"}
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "etcd member {{ $labels.member }} ({{ $labels.member_id }}) is unhealthy{{ with printf `bottomk(1, etcd_agent_problem{impact='problem',member_id=%q})` $labels.member_id | query }}, because {{ . | first | label `cause` }}{{ end }}"
          description: "The member or its host is unreachable, or the member cannot serve linearizable reads. It is not under maintenance. The cluster's fault tolerance is reduced."
          command: "etcd-agentctl members; on its node: etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/health.md"

      - alert: EtcdNodeUnavailable
        expr: >-
          etcd_agent_node_verdict{verdict=~"unavailable|unknown"} == 1
          unless on (job, instance) etcd_agent_pending_work{state="maintenance"} == 1
          unless on (job, instance) etcd_agent:node_in_outage
          unless on (job, instance) (etcd_agent:node_info
          and on (member_id) ALERTS{alertstate="firing",alertname=~"EtcdMemberRolledBack|EtcdMemberDiverged|EtcdMemberUnhealthy"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The etcd member on {{ $labels.instance }} is unavailable{{ with printf `bottomk(1, etcd_agent_problem{impact='problem',instance=%q})` $labels.instance | query }}, because {{ . | first | label `cause` }}{{ end }}"
          description: "The member is down, was removed, has the wrong data, cannot serve linearizable reads, or rejects its agent. It was not stopped for maintenance."
          command: "etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/health.md"

      # The nodes that have a firing alert for a cluster outage or a member failure.
      - record: etcd_agent:node_broken
        expr: >-
          etcd_agent:node_in_outage
          or (etcd_agent:node_info
          and on (member_id) ALERTS{alertstate="firing",alertname=~"EtcdMemberRolledBack|EtcdMemberDiverged|EtcdMemberUnhealthy"})
          or (etcd_agent:node_info and on (job, instance) ALERTS{alertstate="firing",alertname="EtcdNodeUnavailable"})

      - alert: EtcdAlarm
        expr: >-
          max by (member, member_id, alarm) (etcd_agent_alarm{alarm!="NOSPACE"}) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "etcd member {{ $labels.member }} ({{ $labels.member_id }}) raised the {{ $labels.alarm }} alarm"
          description: "CORRUPT means that the members' data is inconsistent. The cluster rejects requests until the alarm is cleared."
          command: "etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/data-differs.md"

      - alert: EtcdMemberSick
        expr: >-
          max by (member, member_id, finding) (etcd_agent_member_finding{impact="degraded",
          finding!~"member-(down|absent|not-started)|no-leader|rolled-back|no-space|corrupt|alarm|disk-free|quota-usage|certificate-expiry|changed"}) == 1
          unless on (member_id) etcd_agent_disruption
          unless on (member_id) etcd_agent:node_broken
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd member {{ $labels.member }} ({{ $labels.member_id }}) has the finding {{ $labels.finding }}{{ with printf `bottomk(1, etcd_agent_problem{member_id=%q,problem=%q})` $labels.member_id $labels.finding | query }}: {{ . | first | label `cause` }}{{ end }}"
          description: "The member serves, but clients notice the problem, or the member could not rejoin after a restart."
          command: "etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/sick-member.md"

      - alert: EtcdMemberAtRisk
        expr: max by (member, member_id, finding) (etcd_agent_member_finding{finding=~"memory-limit|crashed",impact="warning"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "etcd member {{ $labels.member }} ({{ $labels.member_id }}) has the warning {{ $labels.finding }}{{ with printf `bottomk(1, etcd_agent_problem{member_id=%q,problem=%q})` $labels.member_id $labels.finding | query }}: {{ . | first | label `cause` }}{{ end }}"
          description: "etcd is close to its memory limit, or systemd had to restart it."
          command: "etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/sick-member.md"

      # An alarm is matched through the agents that report it, because it may name no member (ID 0).
      - alert: EtcdClusterDegraded
        expr: >-
          max by (cluster_id) (etcd_agent_cluster_verdict{verdict="degraded"}
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) == 1
          unless on (cluster_id) etcd_agent:node_broken
          unless on (cluster_id) ALERTS{alertstate="firing",alertname="EtcdDatabaseFull"}
          unless on (cluster_id) (etcd_agent:node_info and on (member_id) ALERTS{alertstate="firing",alertname="EtcdMemberSick"})
          unless on (cluster_id) (etcd_agent:node_info
          and on (job, instance) (etcd_agent_alarm and on (member_id, alarm) ALERTS{alertstate="firing",alertname="EtcdAlarm"}))
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "etcd cluster {{ $labels.cluster_id }} is degraded{{ with printf `bottomk(1, etcd_agent_problem{impact='problem'} and on (job, instance) etcd_agent_node_info{cluster_id=%q})` $labels.cluster_id | query }}{{ with . | first }}; {{ with .Labels.member }}{{ . }}: {{ end }}{{ .Labels.cause }}{{ end }}{{ end }}"
          description: "The cluster is serving requests, but restarts are blocked until the problem is fixed."
          command: "etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/health.md"

      - alert: EtcdMemberRaftLag
        expr: >-
          max by (member, member_id) (etcd_agent_member_raft_lag_entries) > 1000
          unless on (member_id) etcd_agent_disruption
          unless on (member_id) etcd_agent:node_broken
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd member {{ $labels.member }} ({{ $labels.member_id }}) is {{ $value }} entries behind"
          description: "The member's disk or CPU cannot keep up, which blocks restarts of other members. At 5000 entries, the member rejects requests."
          command: "etcd-agentctl members; on its node: etcd-agentctl health --detail"
          runbook_url: "file:///usr/share/doc/etcd-agent/health.md"

      - alert: EtcdCheckWarning
        expr: >-
          sum without (state)
          (etcd_agent_check_state{state=~"warning|critical",check=~"disk-free|compaction|open-files|preflight|restart-pending|differences"})
          == 1
          unless on (job, instance, check) (etcd_agent_check_state{check=~"preflight|restart-pending"}
          and on (job, instance) etcd_agent:node_broken)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Check {{ $labels.check }} on {{ $labels.instance }} has crossed its threshold{{ with printf `bottomk(1, etcd_agent_problem{instance=%q,problem=%q})` $labels.instance $labels.check | query }}: {{ . | first | label `cause` }}{{ end }}"
          description: "This check has no dedicated alert. The detailed health report shows the finding and the remedy."
          command: "etcd-agentctl health --detail"
          runbook_url: "file:///usr/share/doc/etcd-agent/health.md"

  - name: etcd-agent
    rules:
      - alert: EtcdAgentDown
        expr: >-
          up{job="etcd-agent"} == 0
          unless on (job, instance) etcd_agent:node_broken
          unless on (job) ALERTS{alertstate="firing",alertname="EtcdClusterUnreachable"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd-agent {{ $labels.instance }} cannot be scraped"
          description: "The member on this node is unmanaged, although etcd may be healthy. Rollouts wait for this agent."
          command: "systemctl status etcd-agent; journalctl -u etcd-agent -n 50"
          runbook_url: "file:///usr/share/doc/etcd-agent/health.md"

      - alert: EtcdAgentHealthStale
        expr: etcd_agent_health_stale == 1 or etcd_agent_health_age_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The health report of {{ $labels.instance }} is stale"
          description: "The agent's last health check is too old. Other alerts for this node are unreliable."
          command: "etcd-agentctl health; journalctl -u etcd-agent -n 50"
          runbook_url: "file:///usr/share/doc/etcd-agent/health.md"

      - alert: EtcdAgentMeasurementsStale
        expr: >-
          etcd_agent_measurement_age_seconds > 900
          unless on (job, instance) ALERTS{alertstate="firing",alertname="EtcdAgentHealthStale"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not checked disks and certificates for {{ $value | humanizeDuration }}"
          description: "The check is stuck, most likely on the file system that holds etcd's data."
          command: "etcd-agentctl health --detail; df /var/lib/etcd; journalctl -u etcd-agent -n 50"
          runbook_url: "file:///usr/share/doc/etcd-agent/health.md"

      - alert: EtcdOperationIncomplete
        expr: >-
          etcd_agent_pending_work{state=~"cleanup|unhealthy"} == 1
          unless on (job, instance) etcd_agent:node_broken
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "An operation on {{ $labels.instance }} is incomplete ({{ $labels.state }})"
          description: "cleanup: the disruption record or the rescue timer has not been removed yet. unhealthy: the member has not recovered yet. The agent keeps retrying and rejects other operations."
          command: "etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/restart.md"

      - alert: EtcdRolloutUnsupported
        expr: etcd_agent_rollout_unsupported == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read the current rollout"
          description: "The rollout was written by a different agent version and waits until the agent on this node is upgraded."
          command: "etcd-agentctl rollout status; etcd-agentctl members"
          runbook_url: "file:///usr/share/doc/etcd-agent/restart.md"

  - name: etcd-space
    rules:
      - alert: EtcdDatabaseFull
        expr: >-
          max by (cluster_id) (etcd_agent_alarm{alarm="NOSPACE"}
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "etcd cluster {{ $labels.cluster_id }} has raised the NOSPACE alarm"
          description: "The cluster rejects writes until the alarm is cleared."
          command: "etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/database-full.md"

      - alert: EtcdQuotaUsageCritical
        expr: >-
          max by (cluster_id)
          (etcd_agent_member_db_size_bytes * on (job, instance, member_id) group_left (cluster_id) etcd_agent_node_info
          / on (job, instance) group_left () (etcd_agent_quota_bytes > 0)) > 0.95
          unless on (cluster_id) ALERTS{alertstate="firing",alertname="EtcdDatabaseFull"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A database of etcd cluster {{ $labels.cluster_id }} uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota, etcd raises the NOSPACE alarm and the cluster rejects writes until the alarm is cleared."
          command: "etcd-agentctl prefixes"
          runbook_url: "file:///usr/share/doc/etcd-agent/database-full.md"

      - alert: EtcdQuotaUsageHigh
        expr: >-
          max by (cluster_id)
          (etcd_agent_member_db_size_bytes * on (job, instance, member_id) group_left (cluster_id) etcd_agent_node_info
          / on (job, instance) group_left () (etcd_agent_quota_bytes > 0)) > 0.8
          unless on (cluster_id) ALERTS{alertstate="firing",alertname=~"EtcdDatabaseFull|EtcdQuotaUsageCritical"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A database of etcd cluster {{ $labels.cluster_id }} uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota, etcd raises the NOSPACE alarm and the cluster rejects writes until the alarm is cleared."
          command: "etcd-agentctl prefixes"
          runbook_url: "file:///usr/share/doc/etcd-agent/database-full.md"

      - alert: EtcdFragmentationHigh
        expr: >-
          max by (cluster_id)
          ((1 - etcd_agent_member_db_size_in_use_bytes / (etcd_agent_member_db_size_bytes > 104857600))
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) > 0.5
          unless on (cluster_id) ALERTS{alertstate="firing",alertname=~"EtcdDatabaseFull|EtcdQuotaUsageCritical|EtcdQuotaUsageHigh"}
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "A database of etcd cluster {{ $labels.cluster_id }} is {{ $value | humanizePercentage }} fragmented"
          description: "Free pages count against the quota and are included in every snapshot."
          command: "etcd-agentctl prefixes"
          runbook_url: "file:///usr/share/doc/etcd-agent/defragment.md"

      - alert: EtcdCertificateExpiryImminent
        expr: >-
          min by (job, instance) (etcd_agent_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "A certificate on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Members and clients cannot connect once it expires. etcd and the agent reload renewed certificates, but a new CA requires a rolling restart."
          command: "etcd-agentctl health --detail; openssl x509 -noout -enddate -in FILE"
          runbook_url: "file:///usr/share/doc/etcd-agent/certificates.md"

      # The agent's own check warns of a CA up to 90 days ahead.
      - alert: EtcdCertificateExpiring
        expr: >-
          (min by (job, instance) (etcd_agent_certificate_expiry_timestamp_seconds) - time() < 21 * 86400
          or (min by (job, instance) (etcd_agent_certificate_expiry_timestamp_seconds) - time()
          and on (job, instance) etcd_agent_check_state{check="certificate-expiry",state="warning"} == 1))
          unless on (job, instance) ALERTS{alertstate="firing",alertname="EtcdCertificateExpiryImminent"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A certificate on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Members and clients cannot connect once it expires. etcd and the agent reload renewed certificates, but a new CA requires a rolling restart."
          command: "etcd-agentctl health --detail; openssl x509 -noout -enddate -in FILE"
          runbook_url: "file:///usr/share/doc/etcd-agent/certificates.md"

  - name: etcd-backups
    rules:
      - alert: EtcdBackupTooOld
        expr: >-
          max by (cluster_id)
          (etcd_agent_backup_age_seconds / etcd_agent_backup_interval_seconds
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) > 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The latest backup of etcd cluster {{ $labels.cluster_id }} is {{ $value | humanize }} backup intervals old"
          description: "If a majority of the disks fail, all writes since that backup are lost."
          command: "etcd-agentctl backup list; journalctl -u etcd-agent -g backup; etcd-agentctl backup now"
          runbook_url: "file:///usr/share/doc/etcd-agent/backups.md"

      - alert: EtcdBackupFailing
        expr: >-
          etcd_agent_backup_failing == 1
          unless on (job, instance) etcd_agent:node_broken
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "etcd backups are failing on {{ $labels.instance }}"
          description: "Possible causes: a full disk, a corrupt snapshot, a failing hook in backup.d, or a failed restore rehearsal. Other nodes may still create backups."
          command: "etcd-agentctl backup list"
          runbook_url: "file:///usr/share/doc/etcd-agent/backups.md"

  - name: etcd-operations
    rules:
      - alert: EtcdOperationFailed
        expr: >-
          sum by (job, instance, kind) (increase(etcd_agent_operations_total{outcome="failed"}[15m])) > 0
          unless on (job, instance) etcd_agent:node_broken
        labels: { severity: warning }
        annotations:
          summary: "A {{ $labels.kind }} operation failed on {{ $labels.instance }}"
          description: "The operation's result shows the next steps."
          command: "etcd-agentctl history; etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/restart.md"

      - alert: EtcdRolloutPaused
        expr: >-
          max by (cluster_id) (etcd_agent_rollout_state{state="paused"}
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) == 1
          unless on (cluster_id) etcd_agent:node_broken
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The rollout of etcd cluster {{ $labels.cluster_id }} is paused"
          description: "A member failed, or an operator paused the rollout. No more members are stopped, and no other rollout can start."
          command: "etcd-agentctl rollout status; then etcd-agentctl rollout resume or abort"
          runbook_url: "file:///usr/share/doc/etcd-agent/restart.md"

      - alert: EtcdMaintenanceTooLong
        expr: >-
          time() - min by (member, member_id) (etcd_agent_disruption_start_timestamp_seconds{kind="stop"}) > 4 * 3600
        labels: { severity: warning }
        annotations:
          summary: "etcd member {{ $labels.member }} ({{ $labels.member_id }}) has been stopped for maintenance for {{ $value | humanizeDuration }}"
          description: "Until the member is started, the cluster's fault tolerance is reduced and other restarts are blocked."
          command: "etcd-agentctl lock; on its node: etcd-agentctl start"
          runbook_url: "file:///usr/share/doc/etcd-agent/restart.md"

      - alert: EtcdDisruptionTooLong
        expr: >-
          time() - min by (member, member_id, kind) (etcd_agent_disruption_start_timestamp_seconds{kind!="stop"}) > 1800
          unless on (member_id) etcd_agent:node_broken
        labels: { severity: warning }
        annotations:
          summary: "A {{ $labels.kind }} of etcd member {{ $labels.member }} ({{ $labels.member_id }}) has been running for {{ $value | humanizeDuration }}"
          description: "The disruption record blocks other restarts. The member's agent may be down, or the member may not have recovered."
          command: "etcd-agentctl lock; on its node: etcd-agentctl health"
          runbook_url: "file:///usr/share/doc/etcd-agent/restart.md"

      - alert: EtcdLockHeldTooLong
        expr: >-
          etcd_agent_lock_held_seconds > 1800
          unless on (job, instance) etcd_agent:node_broken
          unless on (job, instance) (etcd_agent:node_info and on (member_id) ALERTS{alertstate="firing",alertname="EtcdDisruptionTooLong"})
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has held the restart lock for {{ $value | humanizeDuration }}"
          description: "All other restarts are blocked."
          command: "etcd-agentctl lock; etcd-agentctl history"
          runbook_url: "file:///usr/share/doc/etcd-agent/restart.md"

      - alert: EtcdLockWaitTooLong
        expr: >-
          etcd_agent_lock_waiting_seconds > 3600
          unless on (job, instance) (etcd_agent:node_info and on (cluster_id) etcd_agent:node_broken)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has waited for the restart lock for {{ $value | humanizeDuration }}"
          description: "The lock is held by another agent or by etcdctl lock."
          command: "etcd-agentctl lock; to cancel the operation: etcd-agentctl cancel ID"
          runbook_url: "file:///usr/share/doc/etcd-agent/restart.md"
