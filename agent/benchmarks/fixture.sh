# shellcheck shell=bash
# Benchmark fixture: etcd members with TLS, and one agent that listens on its socket and over TLS. Sourced after
# setup.sh; $etcd is the directory of the etcd binaries. Uses loopback ports starting at $port.
# shellcheck disable=SC2034,SC2154 # variables are shared with setup.sh and the benchmarks

# Locates the native binary and creates $work. On exit, kills the processes in $pids and deletes the directory.
setup_fixture() {
    local tree=$root/packaging/target/packages/native/usr
    agent_program=$tree/sbin/etcd-agent
    ctl_program=$tree/bin/etcd-agentctl
    [ -x "$agent_program" ] || die "no package in packaging/target; build it with: bash packaging/package.sh native deb"
    pids=()
    work=$(mktemp -d)
    trap teardown_fixture EXIT
    port=${API_PORT:-32579}
    socket=$work/agent.sock
    create_certificates
}

teardown_fixture() {
    local pid
    for pid in "${pids[@]}"; do
        kill "$pid" 2>/dev/null || true
    done
    wait
    rm -rf "$work"
}

# Python 3.13 and later reject a CA without keyUsage and certificates without an authority key identifier.
create_certificates() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=bench-ca \
        -addext keyUsage=critical,keyCertSign -keyout "$work/ca-key.pem" -out "$work/ca.pem" 2>/dev/null
    sign_certificate server 'subjectAltName=IP:127.0.0.1'
    sign_certificate controller 'subjectAltName=DNS:controller'
}

# sign_certificate NAME EXTENSION
sign_certificate() {
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj "/CN=$1" -keyout "$work/$1-key.pem" 2>/dev/null |
        openssl x509 -req -CA "$work/ca.pem" -CAkey "$work/ca-key.pem" -CAcreateserial -days 2 \
            -extfile <(printf '%s\nextendedKeyUsage=serverAuth,clientAuth\nauthorityKeyIdentifier=keyid\n' "$2") -out "$work/$1.pem" 2>/dev/null
}

client_url() { printf 'https://127.0.0.1:%s' $((port + 2 * $1)); }
peer_url() { printf 'https://127.0.0.1:%s' $((port + 2 * $1 + 1)); }

# start_members COUNT [OPTION…]: starts the members with additional etcd options.
start_members() {
    local i count=$1 initial_cluster=''
    shift
    for ((i = 1; i <= count; i++)); do initial_cluster+=${initial_cluster:+,}m$i=$(peer_url "$i"); done
    for ((i = 1; i <= count; i++)); do
        "$etcd/etcd" --name="m$i" --data-dir="$work/m$i" --log-level=error \
            --listen-client-urls="$(client_url "$i")" --advertise-client-urls="$(client_url "$i")" \
            --listen-peer-urls="$(peer_url "$i")" --initial-advertise-peer-urls="$(peer_url "$i")" --initial-cluster="$initial_cluster" \
            --client-cert-auth --trusted-ca-file="$work/ca.pem" --cert-file="$work/server.pem" --key-file="$work/server-key.pem" \
            --peer-client-cert-auth --peer-trusted-ca-file="$work/ca.pem" --peer-cert-file="$work/server.pem" \
            --peer-key-file="$work/server-key.pem" "$@" >"$work/m$i.log" 2>&1 &
        pids+=($!)
    done
    await 60 etcdctl_health >/dev/null 2>&1 || die "etcd failed to start: $work/m1.log"
}

etcdctl() {
    ETCDCTL_API=3 "$etcd/etcdctl" --endpoints="$(client_url 1)" --cacert="$work/ca.pem" --cert="$work/controller.pem" \
        --key="$work/controller-key.pem" "$@"
}

etcdctl_health() { etcdctl endpoint health --cluster; }

# The members do not run under systemd, so stubs of its tools report the first member to the agent as an active unit.
stub_systemctl() {
    mkdir "$work/bin"
    cat >"$work/bin/systemctl" <<END
#!/bin/sh
printf '%s\n' LoadState=loaded ActiveState=active SubState=running Result=success ExecMainStatus=0 NRestarts=0 \\
    InvocationID=00000000000000000000000000000001 MainPID=${pids[0]} StateChangeTimestamp= ControlGroup=
END
    cat >"$work/bin/busctl" <<END
#!/bin/sh
[ "\$3" = call ] || exec echo '{"data":[]}'
echo '{"data":[{"LoadState":{"data":"loaded"},"MainPID":{"data":${pids[0]}},
    "ExecStartEx":{"data":[["$etcd/etcd",[$(tr '\0' '\n' <"/proc/${pids[0]}/cmdline" | sed 's/.*/"&"/' | paste -sd ,)],[]]]}}]}'
END
    chmod +x "$work/bin/systemctl" "$work/bin/busctl"
}

start_agent() {
    stub_systemctl
    PATH=$work/bin:$PATH ETCD_AGENT_SOCKET=$socket ETCD_AGENT_STATE_DIR=$work/state \
        ETCD_AGENT_ENDPOINT=$(client_url 1) ETCD_AGENT_CACERT=$work/ca.pem ETCD_AGENT_CERT=$work/controller.pem \
        ETCD_AGENT_KEY=$work/controller-key.pem ETCD_AGENT_LISTEN=127.0.0.1:$port ETCD_AGENT_LISTEN_CACERT=$work/ca.pem \
        ETCD_AGENT_LISTEN_CERT=$work/server.pem ETCD_AGENT_LISTEN_KEY=$work/server-key.pem \
        ETCD_AGENT_REMOTE_OPERATE=cn:controller \
        MALLOC_ARENA_MAX=1 "$agent_program" >"$work/agent.log" 2>&1 &
    agent_pid=$!
    pids+=("$agent_pid")
    await 60 reports_healthy get_socket /v1/health || die "the agent is not responding: $work/agent.log"
    await 60 reports_healthy get_tls /v1/health || die "the agent is not responding over TLS: $work/agent.log"
}

curl_socket() { curl -fsS --unix-socket "$socket" "$@"; }
curl_tls() { curl -fsS --cacert "$work/ca.pem" --cert "$work/controller.pem" --key "$work/controller-key.pem" "$@"; }
get_socket() { curl_socket "http://localhost$1"; }
get_tls() { curl_tls "https://127.0.0.1:$port$1"; }
ctl() { "$ctl_program" --socket "$socket" "$@"; }
now_nanos() { date +%s%N; }
reports_healthy() { "$@" 2>/dev/null | grep -q '"verdict":"healthy"'; }
