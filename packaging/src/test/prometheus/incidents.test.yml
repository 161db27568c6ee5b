# Each test has one cause, which begins after five minutes, and the symptoms that the agents report for it. The expected
# samples count all alerts that have fired at any time, so an alert that fires only briefly fails the test too.
rule_files: [../../../packages/prometheus/etcd-agent.rules.yml]
evaluation_interval: 1m
# Without this list, promtool evaluates the groups in random order. Symptoms come before their causes, as the worst case.
group_eval_order: [etcd-operations, etcd-backups, etcd-space, etcd-agent, etcd-cluster]
tests:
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
  - name: All hosts were lost before Prometheus started
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '0x95' }
      - { series: 'up{job="etcd-agent",instance="n2"}', values: '0x95' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '0x95' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdClusterUnreachable",severity="critical"}', value: 1 }
  - name: Two hosts are lost
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n2"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}', values: '1x4 stale' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x4 stale' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdNoQuorum",severity="critical"}', value: 1 }
  - name: Two members are down
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n2"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x95' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n2",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n2",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n3",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n3",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="leader-changes",state="warning"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_backup_failing{job="etcd-agent",instance="n2"}', values: '0x4 1x90' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdNoQuorum",severity="critical"}', value: 1 }
  - name: One host is lost
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n2"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x4 stale' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="degraded"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n2",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdMemberUnhealthy",severity="warning"}', value: 1 }
  - name: One member is down
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x95' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="degraded"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n3",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n3",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_backup_failing{job="etcd-agent",instance="n3"}', values: '0x4 1x90' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdMemberUnhealthy",severity="warning"}', value: 1 }
  - name: One agent is down
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n2"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x4 stale' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdAgentDown",severity="warning"}', value: 1 }
  - name: A member does not start again during a rollout
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x95' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="degraded"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n3",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_check_state{job="etcd-agent",instance="n3",check="preflight",state="critical"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_disruption{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="restart",phase="verify"}', values: '_x5 1x90' }
      - { series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="restart"}', values: '_x5 300x90' }
      - { series: 'etcd_agent_operations_total{job="etcd-agent",instance="n3",kind="restart",outcome="failed"}', values: '0x11 1x80' }
      - { series: 'etcd_agent_pending_work{job="etcd-agent",instance="n3",state="unhealthy"}', values: '0x11 1x80' }
      - { series: 'etcd_agent_rollout_state{job="etcd-agent",instance="n1",state="paused"}', values: '0x11 1x80' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdNodeUnavailable",severity="warning"}', value: 1 }
  - name: A disk is restored from a snapshot
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x95' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="degraded"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n3",verdict="unavailable"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_member_rolled_back{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}', values: '0x4 1x90' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdMemberRolledBack",severity="critical"}', value: 1 }
  - name: The database is full
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'up{job="etcd-agent",instance="n2"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}', values: '1x95' }
      - { series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="degraded"}', values: '0x4 1x90' }
      - { series: 'etcd_agent_alarm{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a",alarm="NOSPACE"}', values: '_x5 1x90' }
      - { series: 'etcd_agent_quota_bytes{job="etcd-agent",instance="n1"}', values: '2000000000x95' }
      - { series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a"}', values: '1000x4 2000000000x90' }
      - { series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a"}', values: '1000x95' }
      - { series: 'etcd_agent_alarm{job="etcd-agent",instance="n2",member="etcd-2",member_id="2b",alarm="NOSPACE"}', values: '_x5 1x90' }
      - { series: 'etcd_agent_quota_bytes{job="etcd-agent",instance="n2"}', values: '2000000000x95' }
      - { series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n2",member="etcd-2",member_id="2b"}', values: '1000x4 2000000000x90' }
      - { series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n2",member="etcd-2",member_id="2b"}', values: '1000x95' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdDatabaseFull",severity="critical"}', value: 1 }
  - name: The certificates of a host expire tomorrow
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n1"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}', values: '1x95' }
      - { series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="server.pem"}', values: '86400x95' }
      - { series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="peer.pem"}', values: '86400x95' }
      - { series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="client.pem"}', values: '86400x95' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdCertificateExpiryImminent",severity="critical"}', value: 1 }
  # The remaining tests check that no alert is suppressed without good reason.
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
  - name: A member that is down does not hide its full disk
    interval: 1m
    input_series:
      - { series: 'up{job="etcd-agent",instance="n3"}', values: '1x95' }
      - { series: 'etcd_agent_node_info{job="etcd-agent",instance="n3",cluster_id="c1",member="etcd-3",member_id="3c"}', values: '1x95' }
      - { series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n3",member="etcd-3",member_id="3c",verdict="healthy"}', values: '1x4 0x90' }
      - { series: 'etcd_agent_check_state{job="etcd-agent",instance="n3",check="disk-free",state="critical"}', values: '0x4 1x90' }
    promql_expr_test:
      - expr: 'count by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[90m]))'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="EtcdMemberUnhealthy",severity="warning"}', value: 1 }
          - { labels: '{alertname="EtcdCheckWarning",severity="warning"}', value: 1 }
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
