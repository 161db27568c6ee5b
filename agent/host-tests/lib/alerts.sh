# shellcheck shell=bash
# Checks the installed alerting rules against what the agents export during an incident.
# shellcheck disable=SC2154 # variables are set by the other libraries

prometheus_files=/usr/share/etcd-agent/prometheus

# Earlier scenarios and a busy machine can cause these alerts, so they count only if a scenario expects them.
incidental_alerts=(EtcdCheckWarning EtcdMemberAtRisk)

# --- Replaying scrapes with promtool ---------------------------------------------------------------

# alerts_fire [ALERT…]: waits until exactly these alerts would fire if the current state lasted for $lasting_minutes. The
# default is longer than the "for" of every rule. An alert that its root cause suppresses too late fails the check too.
alerts_fire() {
    local promtool output
    promtool=$(promtool_directory)/promtool || abort
    await 60 scrape_fires "$@" || fail "expected the alerts: ${*:-none}"$'\n'"$output"
}

scrape_fires() {
    scrape_agents >"$hosts_work/current.scrape" && print_rule_test "$@" >"$hosts_work/rule-test.yml" || return 1
    output=$("$promtool" test rules "$hosts_work/rule-test.yml" 2>&1) || { sleep 1; return 1; }
}

# Prints the samples of all agents as Prometheus stores them: with the target's labels, and with the series "up".
scrape_agents() {
    local name target page
    for name in "${cluster_hosts[@]}"; do
        target="job=\"etcd-agent\",instance=\"$name\""
        if page=$(api "$name" /metrics 2>/dev/null); then
            echo "up{$target} 1"
            sed -nE "s/^([a-z_]+)[{]/\1{$target,/p; s/^([a-z_]+) /\1{$target} /p" <<<"$page"
        else
            echo "up{$target} 0"
        fi
    done
}

# print_rule_test [ALERT…]: the groups are evaluated in the worst order, with the symptoms before their causes.
print_rule_test() {
    local rules minutes=${lasting_minutes:-35} ignored alert samples=''
    rules=$(host_root "${cluster_hosts[0]}")$prometheus_files/etcd-agent.rules.yml
    ignored=$(printf '%s\n' "${incidental_alerts[@]}" | grep -vxF "$(printf '%s\n' "$@")" | paste -sd '|')
    for alert; do samples+="{ labels: '{alertname=\"$alert\"}', value: 1 }, "; done
    cat <<END
rule_files: [$rules]
evaluation_interval: 1m
group_eval_order: [etcd-operations, etcd-backups, etcd-space, etcd-agent, etcd-cluster]
tests:
  - interval: 1m
    promql_expr_test:
      - expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing",alertname!~"$ignored"}[${minutes}m]))'
        eval_time: ${minutes}m
        exp_samples: [$samples]
    input_series:
END
    print_input_series "$minutes" | grep -wFf <(grep -oE '\b(up|etcd_agent_\w+)\b' "$rules")
}

# print_input_series MINUTES: each series has its value from the start of the scenario, and then its current one.
# Timestamps are shifted, because promtool's clock starts at 0.
print_input_series() {
    awk -v minutes="$1" -v now="$EPOCHSECONDS" '
        { value = sprintf("%.3f", $NF - ($1 ~ /^[a-z_]+_timestamp_seconds[{]/ ? now : 0)); sub(/ [^ ]+$/, ""); gsub(/\047/, "&&"); series[$0] }
        FILENAME == ARGV[1] { initial[$0] = value; next }
        { current[$0] = value "x" minutes }
        END {
            for (name in series) {
                printf "      - { series: \047%s\047, values: \047%s %s\047 }\n", name,
                    (name in initial ? initial[name] : "_"), (name in current ? current[name] : "stale")
            }
        }' "$hosts_work/initial.scrape" "$hosts_work/current.scrape"
}

# --- A Prometheus server ---------------------------------------------------------------------------

# Runs Prometheus until the scenario ends. Its configuration is the installed example, with the addresses of the test
# hosts, and with short intervals. $alerts_delay replaces the time for which each alert waits.
start_prometheus() {
    local directory name targets=''
    directory=$(mktemp -d "$hosts_work/prometheus.XXXXXX") || abort
    for name in "${cluster_hosts[@]}"; do targets+="'$(host_address "$name"):2391', "; done
    sed "${alerts_delay:+s/ for: .*/ for: $alerts_delay/}" "$(host_root host1)$prometheus_files/etcd-agent.rules.yml" >"$directory/etcd-agent.rules.yml"
    {
        echo 'global: { scrape_interval: 2s, evaluation_interval: 1s }'
        sed "s|$prometheus_files|$directory|; s|- targets: .*|- targets: [$targets]|" "$(host_root host1)$prometheus_files/prometheus.yml"
    } >"$directory/prometheus.yml"
    run_on_bridge "$(promtool_directory)/prometheus" --config.file="$directory/prometheus.yml" --storage.tsdb.path="$directory/data" \
        --web.listen-address=127.0.0.1:9090 --log.level=warn &
}

# allow_prometheus HOST: restarts the agent with its metrics port.
allow_prometheus() { restart_agent_with "$1" Environment=ETCD_AGENT_METRICS_LISTEN=0.0.0.0:2391; }

# prometheus_alerts TEXT: waits until an alert fires with the text.
prometheus_alerts() { await 90 firing_alert_has "$1" || fail "no alert says '$1': $output"; }

firing_alert_has() {
    output=$(run_on_bridge curl -sS --noproxy '*' --max-time 10 http://127.0.0.1:9090/api/v1/alerts 2>&1)
    grep -E "\"summary\":\"[^\"]*$1[^}]*},\"state\":\"firing\"" -o <<<"$output" || { sleep 0.5; return 1; }
}

# prometheus_finds QUERY: waits until the query has a result.
prometheus_finds() { await 40 query_has_result "$1" || fail "Prometheus has no result for $1: $output"; }

query_has_result() {
    output=$(run_on_bridge curl -sS --noproxy '*' --max-time 10 --data-urlencode "query=$1" http://127.0.0.1:9090/api/v1/query 2>&1)
    [[ $output = *'"result":[{'* ]] || { sleep 0.5; return 1; }
}
