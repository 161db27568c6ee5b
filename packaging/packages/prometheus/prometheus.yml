# Example Prometheus configuration for scraping the agents of one cluster. See etcd-agent-metrics(7).
rule_files:
  - /usr/share/etcd-agent/prometheus/etcd-agent.rules.yml

scrape_configs:
  # Each node has ETCD_AGENT_METRICS_LISTEN=0.0.0.0:2391.
  - job_name: etcd-agent
    static_configs:
      - targets: ["node1.example.org:2391", "node2.example.org:2391", "node3.example.org:2391"]

  # Alternatively, use the TLS listener (ETCD_AGENT_LISTEN). Prometheus then needs a client certificate whose name is
  # listed in ETCD_AGENT_REMOTE_OBSERVE on each node, such as cn:prometheus. This role is read-only.
  #- job_name: etcd-agent
  #  scheme: https
  #  tls_config:
  #    ca_file: /etc/prometheus/etcd-agent/ca.pem
  #    cert_file: /etc/prometheus/etcd-agent/prometheus.pem
  #    key_file: /etc/prometheus/etcd-agent/prometheus.key
  #    min_version: TLS12
  #  static_configs:
  #    - targets: ["node1.example.org:2390", "node2.example.org:2390", "node3.example.org:2390"]
