#!/usr/bin/env bash
# Reproduces problems reported by etcd operators, each on a fresh host. See --help.
# shellcheck disable=SC2016,SC2031,SC2154 # variables expand on the test host, are set by the sourced libraries, or share a name with theirs
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib/variables.sh
. "$here/lib.sh"

usage() {
    cat <<'END_OF_USAGE'
usage: bash agent/host-tests/cases.sh [CASE…]

Reproduces problems reported by etcd operators, each on a fresh host with a real systemd, and checks how the package
responds. Problems that need no host are covered by the Java tests. Prints a table of checks and results, and exits with
0 if all passed. Requires root on Debian and the package built by packaging/package.sh. Takes about 6 minutes.

  --list   only print the names of the cases
END_OF_USAGE
}

address=10.77.0.11

# --- Setup ------------------------------------------------------------------------------------------

# write_settings LINE…: writes /etc/default/etcd. All write_* functions must be called before the host boots.
write_settings() { printf '%s\n' "$@" >"$(host_root host1)/etc/default/etcd"; }

write_client_urls() {
    write_settings ETCD_NAME=e1 "ETCD_LISTEN_CLIENT_URLS=$1://$address:2379" "ETCD_ADVERTISE_CLIENT_URLS=$1://$address:2379" "${@:2}"
}

# write_file PATH MODE: writes standard input to the file.
write_file() {
    mkdir -p "$(host_root host1)/$(dirname "$1")"
    cat >"$(host_root host1)/$1"
    chmod "$2" "$(host_root host1)/$1"
}

# write_unit LINE…: replaces Debian's etcd unit.
write_unit() { printf '%s\n' '[Service]' "$@" '[Install]' WantedBy=multi-user.target | write_file etc/systemd/system/etcd.service 0644; }

write_drop_in() { printf '%s\n' '[Service]' "$@" | write_file etc/systemd/system/etcd.service.d/case.conf 0644; }

# Boots the host and installs the agent, without requiring etcd or the agent to start.
boot_host() {
    host_start host1 && await 60 on_host_quietly host1 systemctl list-units || return 1
    cp "$agent_package" "$(host_root host1)/root/etcd-agent.deb"
    on_host host1 dpkg -i /root/etcd-agent.deb >"$hosts_work/dpkg.log" 2>&1 || { cat "$hosts_work/dpkg.log"; return 1; }
}

# --- Checks -----------------------------------------------------------------------------------------

# expect_output DESCRIPTION PATTERN COMMAND…: retries for up to a minute until the output matches, because the agent
# detects some conditions asynchronously.
expect_output() {
    local description=$1 pattern=$2 result=ok
    shift 2
    await 60 output_matches "$pattern" "$@" || result="FAILED: $(grep -v '^$' <<<"$output" | head -n 12)"
    print_result "$description" "$result"
}

# expect_no_match DESCRIPTION PATTERN COMMAND…: runs the command once and expects that its output does not match.
expect_no_match() {
    local description=$1 result=ok
    if output_matches "$2" "${@:3}"; then result="FAILED: $(grep -E -- "$2" <<<"$output" | head -n 3)"; fi
    print_result "$description" "$result"
}

output_matches() {
    output=$(on_host host1 "${@:2}" 2>&1 </dev/null)
    tr '\n' ' ' <<<"$output" | grep -qE -- "$1"
}

print_result() {
    [ "$2" = ok ] || failures=$((failures + 1))
    printf '%-28s %-88s %s\n' "$name" "$1" "$2"
}

expect_diagnosis() { expect_output "diagnose: $1" "$2" etcd-agentctl diagnose; }
expect_config_output() { expect_output "--check-config: $1" "$2" etcd-agent --check-config; }
expect_no_config_match() { expect_no_match "--check-config: $1" "$2" etcd-agent --check-config; }
expect_health() { expect_output "health: $1" "$2" etcd-agentctl health; }
expect_healthy() { expect_health "the member is healthy" 'healthy .*[(]this host[)]'; }

# --- Cases, each with its upstream reports ----------------------------------------------------------

# go-yaml/yaml#154, prometheus/prometheus#1275
case_config_duplicate_key() {
    write_unit Type=notify User=etcd 'ExecStart=/usr/bin/etcd --config-file=/etc/etcd/etcd.conf.yml'
    write_file etc/etcd/etcd.conf.yml 0644 <<END
name: e1
data-dir: /var/lib/etcd/default
listen-client-urls: http://127.0.0.1:2379
advertise-client-urls: http://127.0.0.1:2379
listen-client-urls: http://$address:2379,http://127.0.0.1:2379
advertise-client-urls: http://$address:2379
END
    boot_host
    expect_config_output "the last duplicate key wins" "ETCD_AGENT_ENDPOINT +http://$address:2379"
    expect_healthy
}

# etcd-io/etcd#10312, helm/helm#1707
case_config_overrides_flags() {
    write_unit Type=notify User=etcd 'ExecStart=/usr/bin/etcd --config-file=/etc/etcd/etcd.conf.yml --quota-backend-bytes=6442450944'
    printf '%s\n' 'name: e1' 'data-dir: /var/lib/etcd/default' 'quota-backend-bytes: 8.589934592e+09' 'max-wal: 3' |
        write_file etc/etcd/etcd.conf.yml 0644
    boot_host
    expect_healthy
    expect_config_output "the flag and the misspelled key are ignored" 'ignores --quota-backend-bytes.*unrecognized settings: max-wal[ .]'
    expect_no_config_match "a float value is accepted" PROBLEM
    expect_output "health: uses the quota from the config file" '8[.]0 GiB' etcd-agentctl health --detail
}

# etcd-io/etcd#11101
case_config_top_level_tls() {
    write_unit Type=notify User=etcd 'ExecStart=/usr/bin/etcd --config-file=/etc/etcd/etcd.conf.yml'
    write_file etc/etcd/etcd.conf.yml 0644 <<END
name: e1
data-dir: /var/lib/etcd/default
listen-client-urls: https://$address:2379
advertise-client-urls: https://$address:2379
cert-file: /etc/ssl/etcd/ssl/member-host1.pem
key-file: /etc/ssl/etcd/ssl/member-host1-key.pem
END
    boot_host
    expect_no_config_match "no etcd certificate is reported" 'etcd: certificate'
    expect_diagnosis "names the section for TLS settings" 'client-transport-security'
}

# etcd-io/etcd#11352, #7986, #12951
case_db_history() {
    write_client_urls http
    boot_host
    on_host host1 sh -c 'export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=http://'$address':2379
        for i in 1 2 3 4 5; do etcdctl put /svc/node$i up; done
        value=$(head -c 20000 /dev/zero | tr "\\0" x); for i in $(seq 100); do etcdctl put /svc/heartbeat "$i$value"; done' >/dev/null
    expect_output "prefixes --file: names the key with the most history, and where to find the steps" '1.9 MiB +1 +100  /svc/heartbeat.*etcd-agentctl prefixes' \
        etcd-agentctl prefixes --file /var/lib/etcd/default/member/snap/db
}

# etcd-io/etcd#13109
case_db_torn_copy() {
    write_client_urls http
    boot_host
    # Simulates a copy made with cp, whose first pages are older than the rest.
    on_host host1 sh -c 'export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=http://'$address':2379; cd /root
        for i in $(seq 200); do etcdctl put "key$i" "$i"; done
        db=/var/lib/etcd/default/member/snap/db; head -c 16384 $db >torn
        for i in $(seq 200); do etcdctl put "key$i" "$i $i"; done; sleep 1; tail -c +16385 $db >>torn' >/dev/null 2>&1
    expect_output "db check: reports a torn copy unless it can be restored" 'consistent-result' sh -c '
        etcd-agentctl db check --file /root/torn || { echo consistent-result; exit; }
        ETCDCTL_API=3 etcdctl snapshot restore /root/torn --skip-hash-check --data-dir /root/restored$$ >/dev/null 2>&1 && echo consistent-result'
}

# jurmous/etcd4j#64
case_host_with_underscore() {
    write_settings ETCD_NAME=db_node_1 "ETCD_LISTEN_CLIENT_URLS=http://$address:2379" ETCD_ADVERTISE_CLIENT_URLS=http://db_node_1:2379 \
        "ETCD_LISTEN_PEER_URLS=http://$address:2380" ETCD_INITIAL_ADVERTISE_PEER_URLS=http://db_node_1:2380 \
        ETCD_INITIAL_CLUSTER=db_node_1=http://db_node_1:2380
    echo "$address db_node_1" >>"$(host_root host1)/etc/hosts"
    boot_host
    expect_healthy
    expect_output "members: reachable by host name" 'db_node_1 +healthy' etcd-agentctl members
}

# kubernetes-sigs/kubespray#8551, #3106, #8556
case_run_binary_replaced() {
    write_client_urls http
    boot_host
    expect_healthy
    on_host host1 sh -c 'cp /usr/bin/etcd /usr/bin/etcd.new && echo >>/usr/bin/etcd.new && mv -f /usr/bin/etcd.new /usr/bin/etcd && systemctl restart etcd-agent'
    expect_health "reports the replaced etcd binary" 'Restart pending: /usr/bin/etcd was replaced.*rolling-restart'
}

# etcd-io/etcd#12887
case_start_cert_and_key_swapped() {
    write_client_urls https ETCD_CERT_FILE=/etc/ssl/etcd/ssl/member-host1-key.pem ETCD_KEY_FILE=/etc/ssl/etcd/ssl/member-host1.pem
    boot_host
    expect_diagnosis "certificate and key are swapped" 'may have been switched'
}

# etcd-io/etcd#12603, #13859, #2847
case_start_low_file_limit() {
    write_client_urls http
    write_drop_in LimitNOFILE=200
    boot_host
    expect_healthy
    open_connections 120 &
    await 40 output_matches 'usable file descriptors open' etcd-agentctl health
    expect_health "reports the exhausted open file limit and LimitNOFILE=" 'is (degraded|unavailable|unknown).*usable file descriptors open.*LimitNOFILE='
}

# open_connections COUNT: opens client connections and keeps them open.
open_connections() {
    run_on_bridge python3 -c "
import socket, time
connections = [socket.create_connection(('$address', 2379), 2) for _ in range($1)]
for connection in connections: connection.sendall(b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0')
time.sleep(60)"
}

# etcd-io/etcd#11286, #12596, #7936
case_start_log_file() {
    write_settings ETCD_NAME=e1 ETCD_LOGGER=zap ETCD_LOG_OUTPUTS=/var/lib/etcd/etcd.log ETCD_LISTEN_PEER_URLS=http://10.77.0.77:2380
    boot_host
    expect_diagnosis "reads etcd's log file" 'address-not-available'
}

# systemd/systemd#2913, coreos/go-systemd#314
case_start_log_without_id() {
    write_client_urls http ETCD_QUOTA_BACKEND_BYTES=8G
    write_drop_in Restart=no
    boot_host
    on_host host1 sh -c 'for i in $(seq 100); do
        systemctl reset-failed etcd; systemctl start etcd 2>/dev/null; journalctl --sync
        journalctl -o cat --no-pager "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID --value etcd)" | grep -q 8G || break
    done'
    expect_diagnosis "reads log lines without an invocation ID" 'ETCD_QUOTA_BACKEND_BYTES'
}

# etcd-io/etcd#10001, #3331, #7370
case_start_workdir_missing() {
    write_unit Type=notify WorkingDirectory=/var/lib/etcd-data/ EnvironmentFile=-/etc/default/etcd ExecStart=/usr/bin/etcd \
        Restart=on-failure RestartSec=5
    boot_host
    expect_diagnosis "names the directory and the command to create it" 'WorkingDirectory=.*mkdir /var/lib/etcd-data'
}

# systemd logs "Starting" only for units that notify readiness. This unit does not, so the journal has no boundary
# between its invocations.
case_stopped_after_previous_failure() {
    write_client_urls http ETCD_DATA_DIR=/var/lib/etcd/default
    write_unit Type=simple User=etcd EnvironmentFile=/etc/default/etcd ExecStart=/opt/etcd Restart=on-failure RestartSec=1
    write_file opt/etcd 0755 <<'END'
#!/bin/sh
[ ! -e /var/lib/etcd/failed ] || exec /usr/bin/etcd
touch /var/lib/etcd/failed
echo 'panic: tocommit(8) is out of range [lastIndex(5)]. Was the raft log corrupted, truncated, or lost?'
exit 2
END
    boot_host
    expect_healthy
    on_host host1 systemctl stop etcd
    expect_diagnosis "reports that etcd is stopped" 'stopped'
    expect_no_match "diagnose: ignores the failure of a previous invocation" 'rolled-back|tocommit' etcd-agentctl diagnose
}

# supergiant/control, openshift-ansible, cloudboss/keights. A docker stub runs etcd outside the unit's main process.
case_unit_docker_run() {
    write_settings "ETCD_LISTEN_CLIENT_URLS=http://$address:2379" "ETCD_ADVERTISE_CLIENT_URLS=http://$address:2379"
    write_file opt/docker 0755 <<'END'
#!/bin/bash
case $1 in
    run) mkdir -p /srv/etcd; setsid /usr/bin/etcd --data-dir /srv/etcd --name zeta & echo $! >/run/etcd.pid; wait $! ;;
    stop) kill "$(cat /run/etcd.pid)"; while kill -0 "$(cat /run/etcd.pid)" 2>/dev/null; do sleep 0.1; done ;;
esac
exit 0
END
    write_unit EnvironmentFile=/etc/default/etcd 'ExecStartPre=-/opt/docker rm -f etcd' \
        'ExecStart=/opt/docker run --rm --env-file=/etc/default/etcd -v /srv/etcd:/etcd-data example/etcd /usr/local/bin/etcd --data-dir /etcd-data --name zeta' \
        'ExecStop=-/opt/docker stop etcd' Restart=always RestartSec=2
    boot_host
    expect_healthy
    expect_config_output "reports the docker wrapper" 'docker'
    expect_no_config_match "does not assume the default name" 'etcd: name +default'
    expect_output "recover refuses: the data directory is unknown" 'FAIL data-directory' etcd-agentctl recover --dry-run
}

# gravitational/planet, goodrain/rainbond-install
case_unit_gateway() {
    write_settings '# nothing is set: this host has no member'
    write_drop_in ExecStart= 'ExecStart=/usr/bin/etcd gateway start --endpoints=10.77.0.12:2379 --listen-addr=0.0.0.0:2379' Type=simple
    boot_host
    expect_config_output "this host has no member" 'gateway, not a member'
    expect_output "restart refuses" 'refused|not a member|member ID is unknown|Cannot reach the agent|Incomplete response' sh -c 'before=$(systemctl show -P MainPID etcd)
        etcd-agentctl restart --reason case; [ "$(systemctl show -P MainPID etcd)" = "$before" ] || echo RESTARTED'
    expect_no_match "restart leaves the unit running" RESTARTED echo "$output"
}

# kubernetes-sigs/kubespray#3016, getamis/vishwakarma
case_unit_wrapper_script() {
    write_settings NODE_NAME=epsilon "NODE_ADDRESS=$address" ETCD_DATA_DIR=/var/lib/etcd/epsilon
    write_unit Type=notify NotifyAccess=all User=etcd EnvironmentFile=/etc/default/etcd ExecStart=/opt/etcd
    write_file opt/etcd 0755 <<'END'
#!/bin/bash
export ETCD_NAME=${NODE_NAME}
exec /usr/bin/etcd --listen-client-urls="http://${NODE_ADDRESS}:2379" --advertise-client-urls="http://${NODE_ADDRESS}:2379"
END
    boot_host
    expect_healthy
    expect_config_output "reads name and address from the running process" "http://$address:2379.*etcd: name +epsilon"
    expect_no_config_match "does not report etcd's defaults" 'etcd: name +default|advertises only'
    on_host host1 systemctl stop etcd
    expect_config_output "reports the wrapper script while etcd is stopped" 'etcd: name +unknown .*when etcd last ran'
    expect_no_config_match "does not assume the default name" 'etcd: name +default'
}

# --- Main -------------------------------------------------------------------------------------------

all_cases() { sed -n 's/^case_\([a-z0-9_]*\)() {$/\1/p' "$0"; }

main() {
    local names name failures=0 start_time=$SECONDS
    case ${1:-} in
        --help | -h) usage; exit 0 ;;
        --list) all_cases; exit 0 ;;
        -*) usage >&2; exit 2 ;;
    esac
    mapfile -t names < <(if [ $# -gt 0 ]; then printf '%s\n' "$@"; else all_cases; fi)
    for name in "${names[@]}"; do declare -F "case_$name" >/dev/null || die "unknown case $name; see --list"; done
    setup_environment 3.4
    printf '%-28s %-88s %s\n' CASE CHECK RESULT
    for name in "${names[@]}"; do
        cluster_create debian 1 packaged || die "cannot create a host"
        "case_$name"
        host_destroy host1
    done
    printf '\n%s cases, %s failed, %s s\n' "${#names[@]}" "$failures" "$((SECONDS - start_time))"
    [ "$failures" = 0 ]
}

main "$@"
