# The host scenarios test the rules with scrapes of real incidents; see agent/host-tests/lib/alerts.sh. Series are written
# by hand only for what such a scrape cannot show. Each section says why.
rule_files: [../../../packages/prometheus/etcd-agent.rules.yml]
evaluation_interval: 1m
# Without this list, promtool evaluates the groups in random order. Symptoms come before their causes, as the worst case.
group_eval_order: [etcd-operations, etcd-backups, etcd-space, etcd-agent, etcd-cluster]
tests:
  # Warnings that no short incident causes: they need a stuck thread, a long wait, or a large database or load.
  - name: 'EtcdAgentHealthStale: health check is stuck'
    interval: 1m
    input_series:
      - series: 'etcd_agent_health_stale{job="etcd-agent",instance="n1"}'
        values: '0x300'
      - series: 'etcd_agent_health_age_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x20'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentHealthStale",alertstate="firing"}'
        eval_time: 10m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdAgentHealthStale",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdAgentHealthStale: agent reports a stale check'
    interval: 1m
    input_series:
      - series: 'etcd_agent_health_stale{job="etcd-agent",instance="n1"}'
        values: '1x300'
      - series: 'etcd_agent_health_age_seconds{job="etcd-agent",instance="n1"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentHealthStale",alertstate="firing"}'
        eval_time: 6m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdAgentHealthStale",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdAgentHealthStale: recent check'
    interval: 1m
    input_series:
      - series: 'etcd_agent_health_stale{job="etcd-agent",instance="n1"}'
        values: '0x300'
      - series: 'etcd_agent_health_age_seconds{job="etcd-agent",instance="n1"}'
        values: '4x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentHealthStale",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdAgentMeasurementsStale: disk hangs'
    interval: 1m
    input_series:
      - series: 'etcd_agent_measurement_age_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentMeasurementsStale",alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdAgentMeasurementsStale",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdAgentMeasurementsStale: recent measurement'
    interval: 1m
    input_series:
      - series: 'etcd_agent_measurement_age_seconds{job="etcd-agent",instance="n1"}'
        values: '30x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentMeasurementsStale",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdMemberRaftLag: persistent lag'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_raft_lag_entries{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '1001x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberRaftLag",alertstate="firing"}'
        eval_time: 6m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdMemberRaftLag",alertstate="firing",member="etcd-3",member_id="3c",severity="warning"}'
            value: 1
  - name: 'EtcdMemberRaftLag: member catches up or is restarting'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_raft_lag_entries{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '0x3 4000x2 0x300'
      - series: 'etcd_agent_member_raft_lag_entries{job="etcd-agent",instance="n1",member="etcd-4",member_id="4d"}'
        values: '9000x300'
      - series: 'etcd_agent_disruption{job="etcd-agent",instance="n1",member="etcd-4",member_id="4d",kind="recover",phase="catch-up"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberRaftLag",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdFragmentationHigh: large, fragmented database'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '200000000x300'
      - series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '90000000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFragmentationHigh",alertstate="firing"}'
        eval_time: 31m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdFragmentationHigh",alertstate="firing",cluster_id="c1",severity="warning"}'
            value: 1
  - name: 'EtcdFragmentationHigh: small database'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '100000000x300'
      - series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '10000000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFragmentationHigh",alertstate="firing"}'
        eval_time: 50m
        exp_samples: []
  - name: 'EtcdFragmentationHigh: keys were deleted recently'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '200000000x300'
      - series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '90000000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFragmentationHigh",alertstate="firing"}'
        eval_time: 29m
        exp_samples: []
  - name: 'EtcdFragmentationHigh: large database with little fragmentation'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '200000000x300'
      - series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '110000000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFragmentationHigh",alertstate="firing"}'
        eval_time: 50m
        exp_samples: []
  - name: 'EtcdLockHeldTooLong: stuck operation'
    interval: 1m
    input_series:
      - series: 'etcd_agent_lock_held_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdLockHeldTooLong",alertstate="firing"}'
        eval_time: 31m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdLockHeldTooLong",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdLockHeldTooLong: slow operation'
    interval: 1m
    input_series:
      - series: 'etcd_agent_lock_held_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdLockHeldTooLong",alertstate="firing"}'
        eval_time: 29m
        exp_samples: []
  - name: 'EtcdLockWaitTooLong: waiting for a stuck operation'
    interval: 1m
    input_series:
      - series: 'etcd_agent_lock_waiting_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x90'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdLockWaitTooLong",alertstate="firing"}'
        eval_time: 61m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdLockWaitTooLong",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdLockWaitTooLong: waiting during a rollout'
    interval: 1m
    input_series:
      - series: 'etcd_agent_lock_waiting_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x40 0x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdLockWaitTooLong",alertstate="firing"}'
        eval_time: 40m
        exp_samples: []
  - name: 'EtcdOperationIncomplete: member has not recovered'
    interval: 1m
    input_series:
      - series: 'etcd_agent_pending_work{job="etcd-agent",instance="n1",state="unhealthy"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdOperationIncomplete",alertstate="firing"}'
        eval_time: 16m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdOperationIncomplete",alertstate="firing",instance="n1",job="etcd-agent",state="unhealthy",severity="warning"}'
            value: 1
  # Timing: conditions that end, flap or change before an alert is due.
  - name: 'EtcdAgentDown: agent restart'
    interval: 1m
    input_series:
      - series: 'up{job="etcd-agent",instance="n1"}'
        values: '1x3 0x2 1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentDown",alertstate="firing"}'
        eval_time: 8m
        exp_samples: []
  - name: 'EtcdClusterUnreachable: all agents restart at once'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x3 stale 1x300'
      - series: 'up{job="etcd-agent",instance="n1"}'
        values: '1x3 0 1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdClusterUnreachable",alertstate="firing"}'
        eval_time: 6m
        exp_samples: []
  - name: 'EtcdClusterDegraded: degraded during a restart'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}'
        values: '1x300'
      - series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="degraded"}'
        values: '0x2 1x5 0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdClusterDegraded",alertstate="firing"}'
        eval_time: 20m
        exp_samples: []
  - name: 'EtcdOperationIncomplete: short cleanup and maintenance stop'
    interval: 1m
    input_series:
      - series: 'etcd_agent_pending_work{job="etcd-agent",instance="n1",state="cleanup"}'
        values: '1x10 0x300'
      - series: 'etcd_agent_pending_work{job="etcd-agent",instance="n1",state="maintenance"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdOperationIncomplete",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdCheckWarning: state changes between warning and critical'
    interval: 1m
    input_series:
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="disk-free",state="warning"}'
        values: '1x5 0x300'
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="disk-free",state="critical"}'
        values: '0x5 1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCheckWarning",alertstate="firing"}'
        eval_time: 11m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdCheckWarning",alertstate="firing",check="disk-free",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdOperationFailed: old failure and recent refusal'
    interval: 1m
    input_series:
      - series: 'etcd_agent_operations_total{job="etcd-agent",instance="n1",kind="restart",outcome="failed"}'
        values: '0x5 1x120'
      - series: 'etcd_agent_operations_total{job="etcd-agent",instance="n1",kind="restart",outcome="refused"}'
        values: '0+1x120'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdOperationFailed",alertstate="firing"}'
        eval_time: 65m
        exp_samples: []
  - name: 'EtcdRolloutPaused: rollout is running'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}'
        values: '1x300'
      - series: 'etcd_agent_rollout_state{job="etcd-agent",instance="n1",state="paused"}'
        values: '1x20 0x300'
      - series: 'etcd_agent_rollout_state{job="etcd-agent",instance="n1",state="running"}'
        values: '0x20 1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdRolloutPaused",alertstate="firing"}'
        eval_time: 19m
        exp_samples: []
  - name: 'EtcdMaintenanceTooLong: stopped for less than four hours, or restarting'
    interval: 1m
    input_series:
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="stop"}'
        values: '3600x300'
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b",kind="restart"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMaintenanceTooLong",alertstate="firing"}'
        eval_time: 299m
        exp_samples: []
  - name: 'EtcdDisruptionTooLong: slow restart, or maintenance stop'
    interval: 1m
    input_series:
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="restart"}'
        values: '1800x300'
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b",kind="stop"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdDisruptionTooLong",alertstate="firing"}'
        eval_time: 59m
        exp_samples: []
  - name: 'EtcdBackupTooOld: one backup per interval'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c",member="etcd-1",member_id="1"}'
        values: '1x300'
      - series: 'etcd_agent_backup_interval_seconds{job="etcd-agent",instance="n1"}'
        values: '3600x300'
      - series: 'etcd_agent_backup_age_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x60 0+60x60 0+60x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdBackupTooOld",alertstate="firing"}'
        eval_time: 150m
        exp_samples: []
  - name: 'EtcdBackupFailing: retry succeeds'
    interval: 1m
    input_series:
      - series: 'etcd_agent_backup_failing{job="etcd-agent",instance="n1"}'
        values: '1x10 0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdBackupFailing",alertstate="firing"}'
        eval_time: 45m
        exp_samples: []
  - name: The quorum is lost too briefly for its alert, again and again
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}', values: '0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0x70' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x18 1x70' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdMemberUnhealthy",severity="warning"}', value: 1 }
  - name: A member is still down when the quorum returns
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}', values: '0x4 1x20 0x70' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdMemberUnhealthy",severity="warning"}', value: 1 }
  # Thresholds: values just on the harmless side.
  - name: 'EtcdQuotaUsageHigh: below the threshold'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_quota_bytes{job="etcd-agent",instance="n1"}'
        values: '1000x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a"}'
        values: '800x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b"}'
        values: '990x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdQuotaUsageHigh",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdQuotaUsageCritical: below the threshold'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_quota_bytes{job="etcd-agent",instance="n1"}'
        values: '1000x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a"}'
        values: '950x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b"}'
        values: '990x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdQuotaUsageCritical",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdCertificateExpiring: expires in a month'
    interval: 1m
    input_series:
      - series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="/etc/etcd/member.pem"}'
        values: '2595600x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCertificateExpiring",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdCertificateExpiryImminent: expires in three weeks'
    interval: 1m
    input_series:
      - series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="/etc/etcd/member.pem"}'
        values: '1731600x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCertificateExpiryImminent",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdSplitBrain: member without a quorum has not joined the rebuilt cluster'
    interval: 1m
    input_series:
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="other-cluster",state="critical"}'
        values: '0x300'
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="other-cluster",state="warning"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdSplitBrain",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  # The targets of the Prometheus server: none, removed, never seen, or in two clusters.
  - name: 'EtcdClusterUnreachable: no targets'
    interval: 1m
    input_series:
      - series: 'up{job="other",instance="n1"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdClusterUnreachable",alertstate="firing"}'
        eval_time: 6m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdClusterUnreachable",alertstate="firing",job="etcd-agent",severity="critical"}'
            value: 1
  - name: 'EtcdClusterUnreachable: all targets are down and their cluster is unknown'
    interval: 1m
    input_series:
      - series: 'up{job="etcd-agent",instance="n1"}'
        values: '0x300'
      - series: 'up{job="etcd-agent",instance="n2"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdClusterUnreachable",alertstate="firing"}'
        eval_time: 3m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdClusterUnreachable",alertstate="firing",job="etcd-agent",severity="critical"}'
            value: 1
  - name: 'EtcdClusterUnreachable: the hosts were removed from the configuration'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x3 stale'
      - series: 'up{job="etcd-agent",instance="n1"}'
        values: '1x3 0x5 stale'
      - series: 'up{job="etcd-agent",instance="n2"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdClusterUnreachable",alertstate="firing"}'
        eval_time: 12m
        exp_samples: []
  - name: All hosts of one of two clusters are lost
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x4 stale' }
      - { series: 'up{job="etcd-agent",instance="n2"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}', values: '1x4 stale' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x4 stale' }
      - { series: 'up{job="etcd-agent",instance="n4"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n4",cluster_id="c2",member="etcd-4",member_id="4d"}', values: '1x95' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdClusterUnreachable",severity="critical"}', value: 1 }
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdClusterUnreachable",severity="critical"}', value: 1 }
  - name: An outage does not hide a problem of another cluster
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n4"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n4",cluster_id="c2",member="etcd-4",member_id="4d"}', values: '1x95' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n4",member="etcd-5",member_id="5e",verdict="healthy"}', values: '1x4 0x90' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdNoQuorum",severity="critical"}', value: 1 }
          - { labels: '{alertname="EtcdMemberUnhealthy",severity="warning"}', value: 1 }
  # The rendered annotations, with one alert for each value format.
  - name: 'Annotations'
    interval: 1m
    input_series:
      - series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="/etc/etcd/member.pem"}'
        values: '174600x300'
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_quota_bytes{job="etcd-agent",instance="n1"}'
        values: '1000x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a"}'
        values: '960x300'
    alert_rule_test:
      - alertname: EtcdCertificateExpiryImminent
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: etcd-agent, instance: n1 }
            exp_annotations:
              summary: 'A certificate on n1 expires in 2d 0h 0m 0s'
              description: 'Members and clients cannot connect once it expires. etcd and the agent reload renewed certificates, but a new CA requires a rolling restart.'
              command: 'etcd-agentctl health --detail; openssl x509 -noout -enddate -in FILE'
              runbook_url: 'file:///usr/share/doc/etcd-agent/certificates.md'
      - alertname: EtcdQuotaUsageCritical
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, cluster_id: c1 }
            exp_annotations:
              summary: 'A database of etcd cluster c1 uses 96% of its quota'
              description: 'At the quota, etcd raises the NOSPACE alarm and the cluster rejects writes until the alarm is cleared.'
              command: 'etcd-agentctl prefixes'
              runbook_url: 'file:///usr/share/doc/etcd-agent/database-full.md'
