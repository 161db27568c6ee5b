# Each alert in a case in which it fires, as Prometheus has it in ALERTS, and in one in which it does not.
rule_files: [../../packages/prometheus/etcd-agent.rules.yml]
evaluation_interval: 1m
tests:
  - name: 'EtcdAgentDown: a scrape fails for longer than a restart of the agent'
    interval: 1m
    input_series:
      - series: 'up{job="etcd-agent",instance="n1"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentDown",alertstate="firing"}'
        eval_time: 6m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdAgentDown",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdAgentDown: nothing is scraped at all'
    interval: 1m
    input_series:
      - series: 'up{job="other",instance="n1"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentDown",alertstate="firing"}'
        eval_time: 6m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdAgentDown",alertstate="firing",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdAgentDown: an agent was restarted'
    interval: 1m
    input_series:
      - series: 'up{job="etcd-agent",instance="n1"}'
        values: '1x3 0x2 1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentDown",alertstate="firing"}'
        eval_time: 8m
        exp_samples: []
  - name: 'EtcdAgentHealthStale: the loop hangs'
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
  - name: 'EtcdAgentHealthStale: the member list has no quorum behind it'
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
  - name: 'EtcdAgentHealthStale: looks are on time'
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
  - name: 'EtcdAgentMeasuresStale: the disk hangs'
    interval: 1m
    input_series:
      - series: 'etcd_agent_measures_age_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentMeasuresStale",alertstate="firing"}'
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdAgentMeasuresStale",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdAgentMeasuresStale: looks are on time'
    interval: 1m
    input_series:
      - series: 'etcd_agent_measures_age_seconds{job="etcd-agent",instance="n1"}'
        values: '30x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentMeasuresStale",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdAgentLeftover: etcd was started and is not back'
    interval: 1m
    input_series:
      - series: 'etcd_agent_leftover{job="etcd-agent",instance="n1",state="away"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentLeftover",alertstate="firing"}'
        eval_time: 16m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdAgentLeftover",alertstate="firing",instance="n1",job="etcd-agent",state="away",severity="warning"}'
            value: 1
  - name: 'EtcdAgentLeftover: what was left is put right within minutes, and a stop is to last'
    interval: 1m
    input_series:
      - series: 'etcd_agent_leftover{job="etcd-agent",instance="n1",state="owed"}'
        values: '1x10 0x300'
      - series: 'etcd_agent_leftover{job="etcd-agent",instance="n1",state="kept-down"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAgentLeftover",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdRolloutNotUnderstood: one agent is older'
    interval: 1m
    input_series:
      - series: 'etcd_agent_rollout_not_understood{job="etcd-agent",instance="n1"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdRolloutNotUnderstood",alertstate="firing"}'
        eval_time: 6m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdRolloutNotUnderstood",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdRolloutNotUnderstood: all understand each other'
    interval: 1m
    input_series:
      - series: 'etcd_agent_rollout_not_understood{job="etcd-agent",instance="n1"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdRolloutNotUnderstood",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdNoQuorum: one of two agents sees none'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}'
        values: '1x300'
      - series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}'
        values: '1x300'
      - series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n2",verdict="unavailable"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdNoQuorum",alertstate="firing"}'
        eval_time: 2m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdNoQuorum",alertstate="firing",cluster_id="c1",severity="critical"}'
            value: 1
  - name: 'EtcdNoQuorum: all see one'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}'
        values: '1x300'
      - series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}'
        values: '0x300'
      - series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n2",verdict="unavailable"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdNoQuorum",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdClusterDegraded: for longer than a restart takes'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}'
        values: '1x300'
      - series: 'etcd_agent_cluster_verdict{job="etcd-agent",instance="n1",verdict="degraded"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdClusterDegraded",alertstate="firing"}'
        eval_time: 16m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdClusterDegraded",alertstate="firing",cluster_id="c1",severity="warning"}'
            value: 1
  - name: 'EtcdClusterDegraded: while one member is restarted'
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
  - name: 'EtcdNodeUnavailable: the member is down'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}'
        values: '1x300'
      - series: 'etcd_agent_leftover{job="etcd-agent",instance="n1",state="kept-down"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdNodeUnavailable",alertstate="firing"}'
        eval_time: 6m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdNodeUnavailable",alertstate="firing",instance="n1",job="etcd-agent",verdict="unavailable",severity="warning"}'
            value: 1
  - name: 'EtcdNodeUnavailable: the member is kept down on purpose'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_verdict{job="etcd-agent",instance="n1",verdict="unavailable"}'
        values: '1x300'
      - series: 'etcd_agent_leftover{job="etcd-agent",instance="n1",state="kept-down"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdNodeUnavailable",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdMemberUnhealthy: one of two agents sees it so'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}'
        values: '0x300'
      - series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n2",member="etcd-3",member_id="3c",verdict="healthy"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberUnhealthy",alertstate="firing"}'
        eval_time: 4m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdMemberUnhealthy",alertstate="firing",member="etcd-3",member_id="3c",severity="warning"}'
            value: 1
  - name: 'EtcdMemberUnhealthy: it is down on purpose'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}'
        values: '0x300'
      - series: 'etcd_agent_disruption{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="restart",phase="stop"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberUnhealthy",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdMemberUnhealthy: all are well'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="healthy"}'
        values: '1x300'
      - series: 'etcd_agent_member_verdict{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",verdict="unreachable"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberUnhealthy",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdMemberRolledBack: at once, and once for all agents'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_rolled_back{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '1x300'
      - series: 'etcd_agent_member_rolled_back{job="etcd-agent",instance="n2",member="etcd-3",member_id="3c"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberRolledBack",alertstate="firing"}'
        eval_time: 1m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdMemberRolledBack",alertstate="firing",member="etcd-3",member_id="3c",severity="critical"}'
            value: 1
  - name: 'EtcdMemberRolledBack: no disk went back'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_rolled_back{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberRolledBack",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdTwoClusters: both are served'
    interval: 1m
    input_series:
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="other-cluster",state="critical"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdTwoClusters",alertstate="firing"}'
        eval_time: 3m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdTwoClusters",alertstate="firing",check="other-cluster",instance="n1",job="etcd-agent",severity="critical",state="critical"}'
            value: 1
  - name: 'EtcdTwoClusters: a member without a quorum has not joined the new one yet'
    interval: 1m
    input_series:
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="other-cluster",state="critical"}'
        values: '0x300'
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="other-cluster",state="warning"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdTwoClusters",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdMemberRaftLag: it does not keep up'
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
  - name: 'EtcdMemberRaftLag: it catches up again, or is being restarted'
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
  - name: 'EtcdAlarm: there is one'
    interval: 1m
    input_series:
      - series: 'etcd_agent_alarm{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",alarm="NOSPACE"}'
        values: '1x300'
      - series: 'etcd_agent_alarm{job="etcd-agent",instance="n2",member="etcd-3",member_id="3c",alarm="NOSPACE"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAlarm",alertstate="firing"}'
        eval_time: 2m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdAlarm",alertstate="firing",alarm="NOSPACE",member="etcd-3",member_id="3c",severity="critical"}'
            value: 1
  - name: 'EtcdAlarm: there is none any more'
    interval: 1m
    input_series:
      - series: 'etcd_agent_alarm{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",alarm="NOSPACE"}'
        values: '1x5 stale'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdAlarm",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdCheckWarning: a disk fills up'
    interval: 1m
    input_series:
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="disk-free",state="warning"}'
        values: '1x300'
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="disk-free",state="critical"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCheckWarning",alertstate="firing"}'
        eval_time: 11m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdCheckWarning",alertstate="firing",check="disk-free",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdCheckWarning: it goes from one to the other meanwhile'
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
  - name: 'EtcdCheckWarning: others have an alert of their own, and not to know is none'
    interval: 1m
    input_series:
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="quota-use",state="warning"}'
        values: '1x300'
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="disk-free",state="unknown"}'
        values: '1x300'
      - series: 'etcd_agent_check_state{job="etcd-agent",instance="n1",check="disk-free",state="warning"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCheckWarning",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdQuotaNear: of the own member, whose quota is known'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_quota_bytes{job="etcd-agent",instance="n1"}'
        values: '1000x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a"}'
        values: '801x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b"}'
        values: '990x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdQuotaNear",alertstate="firing"}'
        eval_time: 11m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdQuotaNear",alertstate="firing",instance="n1",job="etcd-agent",member="etcd-1",member_id="1a",severity="warning"}'
            value: 1
  - name: 'EtcdQuotaNear: there is room'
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
      - expr: 'ALERTS{alertname="EtcdQuotaNear",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdQuotaNear: there is no quota'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_quota_bytes{job="etcd-agent",instance="n1"}'
        values: '0x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a"}'
        values: '801x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdQuotaNear",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdQuotaNearlyReached: of the own member, whose quota is known'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_quota_bytes{job="etcd-agent",instance="n1"}'
        values: '1000x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-1",member_id="1a"}'
        values: '951x300'
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b"}'
        values: '990x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdQuotaNearlyReached",alertstate="firing"}'
        eval_time: 2m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdQuotaNearlyReached",alertstate="firing",instance="n1",job="etcd-agent",member="etcd-1",member_id="1a",severity="critical"}'
            value: 1
  - name: 'EtcdQuotaNearlyReached: it is only near'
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
      - expr: 'ALERTS{alertname="EtcdQuotaNearlyReached",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdFragmentation: most of a large file is free pages'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '200000000x300'
      - series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '90000000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFragmentation",alertstate="firing"}'
        eval_time: 31m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdFragmentation",alertstate="firing",member="etcd-3",member_id="3c",severity="warning"}'
            value: 1
  - name: 'EtcdFragmentation: a file of no size to speak of'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '100000000x300'
      - series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '10000000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFragmentation",alertstate="firing"}'
        eval_time: 50m
        exp_samples: []
  - name: 'EtcdFragmentation: keys were deleted a moment ago'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '200000000x300'
      - series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '90000000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFragmentation",alertstate="firing"}'
        eval_time: 29m
        exp_samples: []
  - name: 'EtcdFragmentation: most of a large file is data'
    interval: 1m
    input_series:
      - series: 'etcd_agent_member_db_size_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '200000000x300'
      - series: 'etcd_agent_member_db_size_in_use_bytes{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c"}'
        values: '110000000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFragmentation",alertstate="firing"}'
        eval_time: 50m
        exp_samples: []
  - name: 'EtcdCertificateExpires: in three weeks'
    interval: 1m
    input_series:
      - series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="/etc/etcd/member.pem"}'
        values: '1731600x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCertificateExpires",alertstate="firing"}'
        eval_time: 11m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdCertificateExpires",alertstate="firing",instance="n1",job="etcd-agent",path="/etc/etcd/member.pem",severity="warning"}'
            value: 1
  - name: 'EtcdCertificateExpires: in a month'
    interval: 1m
    input_series:
      - series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="/etc/etcd/member.pem"}'
        values: '2595600x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCertificateExpires",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdCertificateExpiresSoon: within a week'
    interval: 1m
    input_series:
      - series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="/etc/etcd/member.pem"}'
        values: '522000x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCertificateExpiresSoon",alertstate="firing"}'
        eval_time: 11m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdCertificateExpiresSoon",alertstate="firing",instance="n1",job="etcd-agent",path="/etc/etcd/member.pem",severity="critical"}'
            value: 1
  - name: 'EtcdCertificateExpiresSoon: long ago'
    interval: 1m
    input_series:
      - series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="/etc/etcd/member.pem"}'
        values: '-86400x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCertificateExpiresSoon",alertstate="firing"}'
        eval_time: 11m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdCertificateExpiresSoon",alertstate="firing",instance="n1",job="etcd-agent",path="/etc/etcd/member.pem",severity="critical"}'
            value: 1
  - name: 'EtcdCertificateExpiresSoon: in three weeks'
    interval: 1m
    input_series:
      - series: 'etcd_agent_certificate_expiry_timestamp_seconds{job="etcd-agent",instance="n1",path="/etc/etcd/member.pem"}'
        values: '1731600x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCertificateExpiresSoon",alertstate="firing"}'
        eval_time: 30m
        exp_samples: []
  - name: 'EtcdFsyncSlow: one in twenty takes longer'
    interval: 1m
    input_series:
      - series: 'etcd_agent_etcd_wal_fsync_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.008"}'
        values: '0+950x60'
      - series: 'etcd_agent_etcd_wal_fsync_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.064"}'
        values: '0+950x60'
      - series: 'etcd_agent_etcd_wal_fsync_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.512"}'
        values: '0+1000x60'
      - series: 'etcd_agent_etcd_wal_fsync_duration_seconds_bucket{job="etcd-agent",instance="n1",le="+Inf"}'
        values: '0+1000x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFsyncSlow",alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdFsyncSlow",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdFsyncSlow: one in a thousand takes longer'
    interval: 1m
    input_series:
      - series: 'etcd_agent_etcd_wal_fsync_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.008"}'
        values: '0+999x60'
      - series: 'etcd_agent_etcd_wal_fsync_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.064"}'
        values: '0+999x60'
      - series: 'etcd_agent_etcd_wal_fsync_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.512"}'
        values: '0+1000x60'
      - series: 'etcd_agent_etcd_wal_fsync_duration_seconds_bucket{job="etcd-agent",instance="n1",le="+Inf"}'
        values: '0+1000x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdFsyncSlow",alertstate="firing"}'
        eval_time: 40m
        exp_samples: []
  - name: 'EtcdCommitSlow: one in twenty takes longer'
    interval: 1m
    input_series:
      - series: 'etcd_agent_etcd_backend_commit_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.008"}'
        values: '0+950x60'
      - series: 'etcd_agent_etcd_backend_commit_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.064"}'
        values: '0+950x60'
      - series: 'etcd_agent_etcd_backend_commit_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.512"}'
        values: '0+1000x60'
      - series: 'etcd_agent_etcd_backend_commit_duration_seconds_bucket{job="etcd-agent",instance="n1",le="+Inf"}'
        values: '0+1000x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCommitSlow",alertstate="firing"}'
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdCommitSlow",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdCommitSlow: one in a thousand takes longer'
    interval: 1m
    input_series:
      - series: 'etcd_agent_etcd_backend_commit_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.008"}'
        values: '0+999x60'
      - series: 'etcd_agent_etcd_backend_commit_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.064"}'
        values: '0+999x60'
      - series: 'etcd_agent_etcd_backend_commit_duration_seconds_bucket{job="etcd-agent",instance="n1",le="0.512"}'
        values: '0+1000x60'
      - series: 'etcd_agent_etcd_backend_commit_duration_seconds_bucket{job="etcd-agent",instance="n1",le="+Inf"}'
        values: '0+1000x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdCommitSlow",alertstate="firing"}'
        eval_time: 40m
        exp_samples: []
  - name: 'EtcdOperationFailed: the first one since the agent started'
    interval: 1m
    input_series:
      - series: 'etcd_agent_operations_total{job="etcd-agent",instance="n1",kind="restart",outcome="failed"}'
        values: '0x5 1x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdOperationFailed",alertstate="firing"}'
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdOperationFailed",alertstate="firing",instance="n1",job="etcd-agent",kind="restart",severity="warning"}'
            value: 1
  - name: 'EtcdOperationFailed: an hour ago, and what gates refuse is no failure'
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
  - name: 'EtcdRolloutPaused: for half an hour, once for all agents'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c1",member="etcd-1",member_id="1a"}'
        values: '1x300'
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n2",cluster_id="c1",member="etcd-2",member_id="2b"}'
        values: '1x300'
      - series: 'etcd_agent_rollout_state{job="etcd-agent",instance="n1",state="paused"}'
        values: '1x300'
      - series: 'etcd_agent_rollout_state{job="etcd-agent",instance="n2",state="paused"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdRolloutPaused",alertstate="firing"}'
        eval_time: 31m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdRolloutPaused",alertstate="firing",cluster_id="c1",severity="warning"}'
            value: 1
  - name: 'EtcdRolloutPaused: it goes on'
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
  - name: 'EtcdMemberKeptDown: for longer than a shift'
    interval: 1m
    input_series:
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="stop"}'
        values: '0x300'
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n2",member="etcd-3",member_id="3c",kind="stop"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberKeptDown",alertstate="firing"}'
        eval_time: 241m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdMemberKeptDown",alertstate="firing",member="etcd-3",member_id="3c",severity="warning"}'
            value: 1
  - name: 'EtcdMemberKeptDown: for some hours; a restart has an alert of its own'
    interval: 1m
    input_series:
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="stop"}'
        values: '3600x300'
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b",kind="restart"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdMemberKeptDown",alertstate="firing"}'
        eval_time: 299m
        exp_samples: []
  - name: 'EtcdDisruptionLong: a restart that does not end'
    interval: 1m
    input_series:
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="restart"}'
        values: '0x300'
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n2",member="etcd-3",member_id="3c",kind="restart"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdDisruptionLong",alertstate="firing"}'
        eval_time: 31m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdDisruptionLong",alertstate="firing",kind="restart",member="etcd-3",member_id="3c",severity="warning"}'
            value: 1
  - name: 'EtcdDisruptionLong: a restart that takes its time; a stop has an alert of its own'
    interval: 1m
    input_series:
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-3",member_id="3c",kind="restart"}'
        values: '1800x300'
      - series: 'etcd_agent_disruption_start_timestamp_seconds{job="etcd-agent",instance="n1",member="etcd-2",member_id="2b",kind="stop"}'
        values: '0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdDisruptionLong",alertstate="firing"}'
        eval_time: 59m
        exp_samples: []
  - name: 'EtcdLockHeldLong: by an operation that does not end'
    interval: 1m
    input_series:
      - series: 'etcd_agent_lock_held_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdLockHeldLong",alertstate="firing"}'
        eval_time: 31m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdLockHeldLong",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdLockHeldLong: by a long operation'
    interval: 1m
    input_series:
      - series: 'etcd_agent_lock_held_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdLockHeldLong",alertstate="firing"}'
        eval_time: 29m
        exp_samples: []
  - name: 'EtcdLockAwaitedLong: behind one that does not end'
    interval: 1m
    input_series:
      - series: 'etcd_agent_lock_waiting_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x90'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdLockAwaitedLong",alertstate="firing"}'
        eval_time: 61m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdLockAwaitedLong",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdLockAwaitedLong: behind others of a rollout'
    interval: 1m
    input_series:
      - series: 'etcd_agent_lock_waiting_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x40 0x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdLockAwaitedLong",alertstate="firing"}'
        eval_time: 40m
        exp_samples: []
  # What an operator reads, of one alert of each way in which a value is put into words.
  - name: 'What alerts say'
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
      - alertname: EtcdCertificateExpiresSoon
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: etcd-agent, instance: n1, path: /etc/etcd/member.pem }
            exp_annotations:
              summary: 'The certificate /etc/etcd/member.pem on n1 expires in 2d 0h 0m 0s'
              description: 'After that, members and clients can no longer connect. etcd and the agent reload a renewed certificate; a new CA needs a rolling restart.'
              command: 'etcd-agentctl health --detail; openssl x509 -noout -enddate -in FILE'
      - alertname: EtcdQuotaNearlyReached
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: etcd-agent, instance: n1, member: etcd-1, member_id: 1a }
            exp_annotations:
              summary: 'The backend file of etcd-1 (1a) uses 96% of its quota'
              description: 'At the quota etcd raises the alarm NOSPACE, and the whole cluster rejects writes until somebody clears it.'
              command: 'etcd-agentctl tables; etcd-agentctl defragment --cluster'
  - name: 'EtcdBackupOld: none was made for three intervals'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c",member="etcd-1",member_id="1"}'
        values: '1x300'
      - series: 'etcd_agent_backup_interval_seconds{job="etcd-agent",instance="n1"}'
        values: '3600x300'
      - series: 'etcd_agent_backup_age_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdBackupOld",alertstate="firing"}'
        eval_time: 130m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdBackupOld",alertstate="firing",cluster_id="c",severity="critical"}'
            value: 1
  - name: 'EtcdBackupOld: one is made in each interval'
    interval: 1m
    input_series:
      - series: 'etcd_agent_node_info{job="etcd-agent",instance="n1",cluster_id="c",member="etcd-1",member_id="1"}'
        values: '1x300'
      - series: 'etcd_agent_backup_interval_seconds{job="etcd-agent",instance="n1"}'
        values: '3600x300'
      - series: 'etcd_agent_backup_age_seconds{job="etcd-agent",instance="n1"}'
        values: '0+60x60 0+60x60 0+60x60'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdBackupOld",alertstate="firing"}'
        eval_time: 150m
        exp_samples: []
  - name: 'EtcdBackupFailing: a disk is full'
    interval: 1m
    input_series:
      - series: 'etcd_agent_backup_failing{job="etcd-agent",instance="n1"}'
        values: '1x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdBackupFailing",alertstate="firing"}'
        eval_time: 31m
        exp_samples:
          - labels: 'ALERTS{alertname="EtcdBackupFailing",alertstate="firing",instance="n1",job="etcd-agent",severity="warning"}'
            value: 1
  - name: 'EtcdBackupFailing: the next attempt succeeds'
    interval: 1m
    input_series:
      - series: 'etcd_agent_backup_failing{job="etcd-agent",instance="n1"}'
        values: '1x10 0x300'
    promql_expr_test:
      - expr: 'ALERTS{alertname="EtcdBackupFailing",alertstate="firing"}'
        eval_time: 45m
        exp_samples: []
