# shellcheck shell=bash
# Helpers that cause and end faults of a host, its network and its certificates.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

cut_points_drop_in=/etc/systemd/system/etcd-agent.service.d/cut-points.conf

# A leader would otherwise try for seconds to hand over to members that are stopping too.
kill_etcd() { on_host "$1" sh -c 'systemctl stop --no-block etcd; systemctl kill -s KILL etcd; systemctl stop etcd; systemctl reset-failed'; }

# cut_off_from HOST OTHER…: the workstation still reaches the host.
cut_off_from() {
    local name addresses=()
    for name in "${@:2}"; do addresses+=("$(host_address "$name")"); done
    in_network_of "$1" nft "add table inet test; add chain inet test in { type filter hook input priority 0; }
        add rule inet test in ip saddr { $(IFS=,; echo "${addresses[*]}") } drop"
}

other_ca() {
    mkdir -p "$ca_directory/other" && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=other \
        -keyout "$ca_directory/other/ca-key.pem" -out "$ca_directory/other/ca.pem" 2>/dev/null
}

break_setting() { echo ETCD_QUOTA_BACKEND_BYTES=8G >>"$(host_root "$1")/etc/default/etcd"; }
repair_setting() { on_host "$1" sed -i /^ETCD_QUOTA_BACKEND_BYTES=8G/d /etc/default/etcd; }

block_peer_port() {
    in_network_of "$1" nft 'add table inet test; add chain inet test in { type filter hook input priority 0; }
        add rule inet test in iifname != lo tcp dport 2380 tcp flags & (syn|ack) == syn reject with icmpx admin-prohibited'
}

# drop_packets FROM TO [MATCH…]: until flush_firewall TO. Unlike block_peer_port, it also affects established connections.
drop_packets() {
    in_network_of "$2" nft "add table inet test; add chain inet test in { type filter hook input priority 0; }
        add rule inet test in ip saddr $(host_address "$1") ${*:3} drop"
}

give_agent_foreign_certificate() {
    local file=/etc/foreign.pem
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=foreign -keyout - 2>/dev/null >"$(host_root "$1")$file" &&
        add_drop_in "$1" etcd-agent.service '[Service]' "Environment=ETCD_AGENT_CERT=$file ETCD_AGENT_KEY=$file" &&
        on_host "$1" systemctl restart etcd-agent && await 60 agent_responds "$1"
}

in_network_of() { ip netns exec "ea-$run_id-$1" "${@:2}"; }
flush_firewall() { in_network_of "$1" nft flush ruleset; }

# copy_certificate OWNER HOST
copy_certificate() {
    local suffix
    for suffix in .pem -key.pem; do assert cat "$ca_directory/member-$1$suffix" >"$(host_root "$2")/etc/ssl/etcd/ssl/member-$2$suffix"; done
}

# reissue_certificate HOST DAYS
reissue_certificate() {
    sign_certificate "member-$1" "DNS:$1,DNS:localhost,IP:$(host_address "$1"),IP:127.0.0.1" "$2" && copy_certificate "$1" "$1"
}

# start_fault COMMAND…: runs the command in the background until stop_fault, or until the scenario ends.
start_fault() {
    "$@" >/dev/null 2>&1 &
    fault_pid=$!
}

stop_fault() {
    # shellcheck disable=SC2046 # split into PIDs
    kill "$fault_pid" $(ps -o pid= --ppid "$fault_pid")
    wait "$fault_pid"
    return 0
}

# delay_syncs HOST DELAY
delay_syncs() { start_fault strace -qq -f -o /dev/null -p "$(etcd_pid "$1")" -e trace=fdatasync -e "inject=fdatasync:delay_enter=$2"; }
remove_cut_points() { on_host "$1" rm "$cut_points_drop_in" && on_host "$1" sh -c 'systemctl daemon-reload && systemctl restart etcd-agent'; }

# flood_log NAME LOGINS: sends logins whose user name has 700,000 lines. The request is a gRPC message with one field.
flood_log() {
    perl -e 'print pack "C N/a*", 0, "\x0a\xc0\xb9\x55" . "a\n" x 700_000' >"$hosts_work/login"
    assert enable_authentication
    run_on_bridge curl --silent --show-error --http2 --max-time 60 --header 'Content-Type: application/grpc' --data-binary "@$hosts_work/login" \
        --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" --key "$ca_directory/client-key.pem" \
        "$(client_url "$1")/etcdserverpb.Auth/Authenticate#[1-$2]" >/dev/null &&
        exits_with 0 etcdctl_with_long_timeout "$1" auth disable && on_host "$1" journalctl --sync &&
        assert [ "$(on_host "$1" journalctl -u etcd -o cat | wc -c)" -gt $(($2 * 1400000)) ]
}

clear_journal() { on_host_quietly "$1" journalctl --rotate && on_host_quietly "$1" journalctl --vacuum-size=1; }

# take_port HOST PORT: the units intruder.socket and intruder.service then accept connections there, and answer none.
take_port() { on_host "$1" systemd-run -q --unit=intruder --socket-property=ListenStream="$2" sleep infinity; }
