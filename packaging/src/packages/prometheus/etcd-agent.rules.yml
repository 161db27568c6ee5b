# Alerts on the metrics of etcd-agent; see etcd-agent-metrics(7). The annotation "command" says what to run next on the
# node in question. Load this file with "rule_files" in prometheus.yml; if your scrape job is not called etcd-agent,
# change its name in EtcdAgentDown.
#
# Every agent reports on every member, so metrics of members and clusters are aggregated over the agents. Member IDs
# differ between clusters, so one Prometheus may scrape several.
groups:
  - name: etcd-agent-itself
    rules:
      - alert: EtcdAgentDown
        expr: up{job="etcd-agent"} == 0 or absent(up{job="etcd-agent"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd-agent {{ $labels.instance }} cannot be scraped"
          description: "Nobody manages the member on that node; etcd itself may be healthy. Rollouts wait for that agent."
          command: "systemctl status etcd-agent; journalctl -u etcd-agent -n 50"

      - alert: EtcdAgentHealthStale
        expr: etcd_agent_health_stale == 1 or etcd_agent_health_age_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The health report of {{ $labels.instance }} is out of date"
          description: "The agent's last check of unit and members is too old: do not trust other alerts about that node."
          command: "etcd-agentctl health; journalctl -u etcd-agent -n 50"

      - alert: EtcdAgentMeasuresStale
        expr: etcd_agent_measures_age_seconds > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not checked disks and certificates for {{ $value | humanizeDuration }}"
          description: "The check hangs, most likely on the file system of etcd's data."
          command: "etcd-agentctl health --detail; df /var/lib/etcd; journalctl -u etcd-agent -n 50"

      - alert: EtcdAgentLeftover
        expr: etcd_agent_leftover{state=~"owed|away"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "An operation on {{ $labels.instance }} is not finished ({{ $labels.state }})"
          description: "owed: the disruption record or the rescue timer must still be removed. away: the member is not healthy yet. The agent keeps trying, and accepts no other operation."
          command: "etcd-agentctl status; etcd-agentctl diagnose"

      - alert: EtcdRolloutNotUnderstood
        expr: etcd_agent_rollout_not_understood == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} ignores the rollout"
          description: "Another version of the agent wrote it. The rollout waits for that node until its agent is upgraded."
          command: "etcd-agentctl rollout status; etcd-agentctl agents"

  - name: etcd-cluster
    rules:
      - alert: EtcdNoQuorum
        expr: >-
          max by (cluster_id) (etcd_agent_cluster_verdict{verdict="unavailable"}
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The etcd cluster {{ $labels.cluster_id }} has no quorum, as seen by at least one agent"
          description: "No voter serves linearizable reads there: nothing can be written, or that node cannot reach the others."
          command: "etcd-agentctl health; on a node whose etcd is down: etcd-agentctl diagnose"

      - alert: EtcdClusterDegraded
        expr: >-
          max by (cluster_id) (etcd_agent_cluster_verdict{verdict="degraded"}
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The etcd cluster {{ $labels.cluster_id }} is degraded"
          description: "It works, but something is wrong; no member is restarted until that is fixed."
          command: "etcd-agentctl health"

      - alert: EtcdNodeUnavailable
        expr: >-
          etcd_agent_node_verdict{verdict="unavailable"} == 1
          unless on (job, instance) etcd_agent_leftover{state="kept-down"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The etcd member of {{ $labels.instance }} is unavailable"
          description: "It is down, was removed, has other data, or cannot read through the quorum; it was not stopped on purpose."
          command: "etcd-agentctl health; etcd-agentctl diagnose"

      - alert: EtcdMemberUnhealthy
        expr: >-
          min by (member, member_id) (etcd_agent_member_verdict{verdict="healthy"}) == 0
          unless on (member_id) etcd_agent_disruption
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "The etcd member {{ $labels.member }} ({{ $labels.member_id }}) is not healthy, as seen by at least one agent"
          description: "It does not answer there, or fails linearizable reads, and is not down on purpose. The cluster tolerates one failure less."
          command: "etcd-agentctl members; on its node: etcd-agentctl diagnose"

      - alert: EtcdMemberRolledBack
        expr: max by (member, member_id) (etcd_agent_member_rolled_back) == 1
        labels: { severity: critical }
        annotations:
          summary: "The etcd member {{ $labels.member }} ({{ $labels.member_id }}) has older data than before"
          description: "Acknowledged writes may be missing from its copy, and it may have voted twice. The alert stays until it is replaced, or the restore is accepted."
          command: "on its node: etcd-agentctl diagnose; etcd-agentctl stop; etcd-agentctl recover --dry-run"

      - alert: EtcdTwoClusters
        expr: etcd_agent_check_state{check="other-cluster",state="critical"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} and its peers serve two etcd clusters"
          description: "A member was restored on its own, the cluster was rebuilt twice, or its old quorum came back. Writes to the one that goes will be lost."
          command: "etcd-agentctl health"

      - alert: EtcdMemberRaftLag
        expr: >-
          max by (member, member_id) (etcd_agent_member_raft_lag_entries) > 1000
          unless on (member_id) etcd_agent_disruption
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The etcd member {{ $labels.member }} ({{ $labels.member_id }}) is {{ $value }} entries behind"
          description: "Its disk or its CPU cannot keep up. At 5000 etcd rejects requests there; no other member is stopped meanwhile."
          command: "etcd-agentctl members; on its node: etcd-agentctl health --detail"

      - alert: EtcdAlarm
        expr: max by (member, member_id, alarm) (etcd_agent_alarm) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "etcd raised the alarm {{ $labels.alarm }} at {{ $labels.member }} ({{ $labels.member_id }})"
          description: "NOSPACE: the whole cluster rejects writes until the alarm is cleared. CORRUPT: the copies of the data differ."
          command: "etcd-agentctl alarms"

      - alert: EtcdCheckWarning
        expr: >-
          sum without (state)
          (etcd_agent_check_state{state=~"warning|critical",check=~"disk-free|open-files|program-replaced|next-start|leader-changes"})
          == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the check {{ $labels.check }} is beyond its threshold"
          description: "This check has no alert of its own. The agent says what it found, why that matters and what to do."
          command: "etcd-agentctl health --detail"

  - name: etcd-space
    rules:
      - alert: EtcdQuotaNear
        expr: >-
          (etcd_agent_member_db_size_bytes and on (job, instance, member_id) etcd_agent_node_info)
          / on (job, instance) group_left () (etcd_agent_quota_bytes > 0) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The backend file of {{ $labels.member }} ({{ $labels.member_id }}) uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota etcd raises the alarm NOSPACE, and the whole cluster rejects writes until somebody clears it."
          command: "etcd-agentctl tables; etcd-agentctl defragment --cluster"

      - alert: EtcdQuotaNearlyReached
        expr: >-
          (etcd_agent_member_db_size_bytes and on (job, instance, member_id) etcd_agent_node_info)
          / on (job, instance) group_left () (etcd_agent_quota_bytes > 0) > 0.95
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The backend file of {{ $labels.member }} ({{ $labels.member_id }}) uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota etcd raises the alarm NOSPACE, and the whole cluster rejects writes until somebody clears it."
          command: "etcd-agentctl tables; etcd-agentctl defragment --cluster"

      - alert: EtcdFragmentation
        expr: >-
          max by (member, member_id)
          (1 - etcd_agent_member_db_size_in_use_bytes / (etcd_agent_member_db_size_bytes > 104857600)) > 0.5
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the backend file of {{ $labels.member }} ({{ $labels.member_id }}) are free pages"
          description: "They count against the quota, and are part of every snapshot."
          command: "etcd-agentctl defragment --cluster"

      - alert: EtcdCertificateExpires
        expr: etcd_agent_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The certificate {{ $labels.path }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "After that, members and clients can no longer connect. etcd and the agent reload a renewed certificate; a new CA needs a rolling restart."
          command: "etcd-agentctl health --detail; openssl x509 -noout -enddate -in FILE"

      - alert: EtcdCertificateExpiresSoon
        expr: etcd_agent_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The certificate {{ $labels.path }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "After that, members and clients can no longer connect. etcd and the agent reload a renewed certificate; a new CA needs a rolling restart."
          command: "etcd-agentctl health --detail; openssl x509 -noout -enddate -in FILE"

      # etcd's documentation asks for a 99th percentile below 10 ms, which the agent's own check goes by. Here it is what
      # makes heartbeats late.
      - alert: EtcdFsyncSlow
        expr: >-
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(etcd_agent_etcd_wal_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "etcd's log on {{ $labels.instance }} takes {{ $value | humanizeDuration }} to reach the disk (99th percentile)"
          description: "No write is acknowledged before a quorum has it on disk; a slow leader loses its leadership."
          command: "etcd-agentctl health --detail; iostat -x 1 10"

      # As etcd's own rules have it.
      - alert: EtcdCommitSlow
        expr: >-
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(etcd_agent_etcd_backend_commit_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Commits to the backend file on {{ $labels.instance }} take {{ $value | humanizeDuration }} (99th percentile)"
          description: "Reads and writes wait for a running commit."
          command: "etcd-agentctl health --detail; iostat -x 1 10"

  - name: etcd-backups
    rules:
      - alert: EtcdBackupOld
        expr: >-
          max by (cluster_id)
          (etcd_agent_backup_age_seconds / etcd_agent_backup_interval_seconds
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) > 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The newest backup of the etcd cluster {{ $labels.cluster_id }} is {{ $value | humanize }} intervals old"
          description: "If the disks of a quorum are lost, everything written since then is lost."
          command: "etcd-agentctl backup list; journalctl -u etcd-agent -g backup; etcd-agentctl backup now"

      - alert: EtcdBackupFailing
        expr: etcd_agent_backup_failing == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot make backups of etcd, or cannot copy them to another place"
          description: "Other nodes may still make them. The agent says what is wrong: a full disk, a damaged snapshot, an executable in backup.d that fails, or a backup that could not be restored in the weekly rehearsal."
          command: "etcd-agentctl backup list"

  - name: etcd-operations
    rules:
      - alert: EtcdOperationFailed
        expr: sum by (job, instance, kind) (increase(etcd_agent_operations_total{outcome="failed"}[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "A {{ $labels.kind }} on {{ $labels.instance }} failed"
          description: "Its message says what is left to do."
          command: "etcd-agentctl operations; etcd-agentctl status"

      - alert: EtcdRolloutPaused
        expr: >-
          max by (cluster_id) (etcd_agent_rollout_state{state="paused"}
          * on (job, instance) group_left (cluster_id) etcd_agent_node_info) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The rollout of the etcd cluster {{ $labels.cluster_id }} is paused"
          description: "A member failed, or somebody paused it. No further member is stopped, and no other rollout can start."
          command: "etcd-agentctl rollout status; then etcd-agentctl rollout resume or abort"

      - alert: EtcdMemberKeptDown
        expr: >-
          time() - min by (member, member_id) (etcd_agent_disruption_start_timestamp_seconds{kind="stop"}) > 4 * 3600
        labels: { severity: warning }
        annotations:
          summary: "The etcd member {{ $labels.member }} ({{ $labels.member_id }}) has been kept down on purpose for {{ $value | humanizeDuration }}"
          description: "Somebody stopped it and has not started it again. Until then the cluster tolerates one failure less, and no other member is restarted."
          command: "etcd-agentctl lock; on its node: etcd-agentctl start"

      - alert: EtcdDisruptionLong
        expr: >-
          time() - min by (member, member_id, kind) (etcd_agent_disruption_start_timestamp_seconds{kind!="stop"}) > 1800
        labels: { severity: warning }
        annotations:
          summary: "A {{ $labels.kind }} of the etcd member {{ $labels.member }} ({{ $labels.member_id }}) has been running for {{ $value | humanizeDuration }}"
          description: "Its disruption record still exists, so no other member is stopped. Its agent may be gone, or the member does not become healthy."
          command: "etcd-agentctl lock; on its node: etcd-agentctl status; etcd-agentctl diagnose"

      - alert: EtcdLockHeldLong
        expr: etcd_agent_lock_held_seconds > 1800
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has held the restart lock for {{ $value | humanizeDuration }}"
          description: "All other restarts wait for it."
          command: "etcd-agentctl lock; etcd-agentctl operations"

      - alert: EtcdLockAwaitedLong
        expr: etcd_agent_lock_waiting_seconds > 3600
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has waited for the restart lock for {{ $value | humanizeDuration }}"
          description: "Another agent holds it, or somebody with etcdctl lock."
          command: "etcd-agentctl lock; to cancel the operation: etcd-agentctl cancel ID"
