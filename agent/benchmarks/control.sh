#!/usr/bin/env bash
# Measures the latency and throughput of health requests. See --help.
set -euo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/../../packaging/setup.sh"
# shellcheck source=agent/benchmarks/fixture.sh
. "$(dirname "$0")/fixture.sh"

usage() {
    cat <<'END'
usage: bash agent/benchmarks/control.sh [--etcd DIR] [--requests N] [--rounds N]

Starts three etcd members with TLS and one agent, using the binary built by packaging/package.sh, and measures:
  - p50 and p99 latency of 1000 (--requests) GET /v1/health requests on one connection, over the Unix socket and over
    mutual TLS;
  - requests per second with eight concurrent clients, with the agent pinned to one CPU;
  - a fresh health check with curl (GET /v1/health?fresh=true) and with etcd-agentctl health, compared with
    etcdctl endpoint health --cluster, as medians of 21 interleaved rounds (--rounds). The target for the API is half
    of etcdctl's time.
The benchmark fails on an unhealthy response, but not if it misses a performance target.
END
}

# write_curl_config TRANSPORT URL: makes curl send all requests on one connection and print the status and latency of
# each response.
write_curl_config() {
    local i
    for ((i = 0; i < requests; i++)); do
        [ "$i" = 0 ] || echo next
        printf 'url = "%s"\noutput = "/dev/null"\nfail\nwrite-out = "%%{http_code} %%{time_total}\\n"\n' "$2"
        [ "$1" = curl_socket ] && printf 'unix-socket = "%s"\n' "$socket" ||
            printf 'cacert = "%s"\ncert = "%s"\nkey = "%s"\n' "$work/ca.pem" "$work/controller.pem" "$work/controller-key.pem"
    done >"$work/curl.conf"
}

# check_responses FILE: fails unless every request returned status 200.
check_responses() { [ "$(grep -c '^200 ' "$1")" = "$requests" ] || die "$1: missing responses"; }

# run_single_client NAME TRANSPORT URL: writes the latency of each request in seconds to NAME.seconds.
run_single_client() {
    write_curl_config "$2" "$3"
    curl -sS -K "$work/curl.conf" >"$work/$1.out"
    check_responses "$work/$1.out"
    cut -d ' ' -f 2 "$work/$1.out" >"$work/$1.seconds"
}

# percentile NAME PERCENT: prints the percentile in milliseconds.
percentile() { sort -n "$work/$1.seconds" | awk -v p="$2" '{ samples[NR] = $1 } END { i = int(NR * p / 100 + 0.999); printf "%.2f", 1000 * samples[i < 1 ? 1 : i] }'; }

# run_concurrent_clients NAME TRANSPORT URL: prints the requests per second.
run_concurrent_clients() {
    local start_time client jobs=()
    write_curl_config "$2" "$3"
    start_time=$(now_nanos)
    for client in 1 2 3 4 5 6 7 8; do
        curl -sS -K "$work/curl.conf" >"$work/$1-$client.out" &
        jobs+=($!)
    done
    wait "${jobs[@]}"
    for client in 1 2 3 4 5 6 7 8; do check_responses "$work/$1-$client.out"; done
    awk -v n=$((8 * requests)) -v t=$(($(now_nanos) - start_time)) 'BEGIN { printf "%.0f", n / (t / 1e9) }'
}

# measure NAME COMMAND…: appends the command's duration to NAME.seconds.
measure() {
    local name=$1 start_time
    shift
    start_time=$(now_nanos)
    "$@" >"$work/out" 2>&1 || die "$*: $(cat "$work/out")"
    echo "$(($(now_nanos) - start_time))" | awk '{ printf "%.6f\n", $1 / 1e9 }' >>"$work/$name.seconds"
    grep -qw 'healthy' "$work/out" || die "$*: $(cat "$work/out")"
}

ctl_health() { ctl health; }
api_health() { curl_socket 'http://localhost/v1/health?fresh=true'; }

print_latency() { printf '  %-46s p50 %6s ms   p99 %6s ms\n' "$2" "$(percentile "$1" 50)" "$(percentile "$1" 99)"; }

# print_comparison NAME LABEL [TARGET]
print_comparison() {
    printf '  %-46s %6s ms' "$2" "$(percentile "$1" 50)"
    awk -v value="$(percentile "$1" 50)" -v baseline="$(percentile etcdctl 50)" -v target="${3:-}" 'BEGIN {
        printf "   %.2f x etcdctl", value / baseline
        if (target != "") printf ": %s", (value / baseline <= target ? "target met (" target ")" : "TARGET MISSED (" target ")")
        print "" }'
}

run_benchmark() {
    local round cpu_list
    start_members 3
    start_agent
    echo "GET /v1/health, $requests times on one connection:"
    run_single_client socket curl_socket http://localhost/v1/health
    run_single_client tls curl_tls "https://127.0.0.1:$port/v1/health"
    print_latency socket 'Unix socket'
    print_latency tls 'mutual TLS'
    cpu_list=$(taskset -acp 0 "$agent_pid" | sed -n '1s/.*: //p')
    echo "eight concurrent clients, agent pinned to one CPU:"
    printf '  %-46s %6s requests per second\n' 'Unix socket' "$(run_concurrent_clients concurrent-socket curl_socket http://localhost/v1/health)"
    printf '  %-46s %6s requests per second\n' 'mutual TLS' "$(run_concurrent_clients concurrent-tls curl_tls "https://127.0.0.1:$port/v1/health")"
    taskset -acp "$cpu_list" "$agent_pid" >/dev/null
    for ((round = 0; round < rounds; round++)); do
        measure etcdctl etcdctl_health
        measure api api_health
        measure ctl ctl_health
    done
    echo "fresh health check of three members, median of $rounds:"
    printf '  %-46s %6s ms\n' 'etcdctl endpoint health --cluster' "$(percentile etcdctl 50)"
    print_comparison api 'curl /v1/health?fresh=true' 0.5
    print_comparison ctl 'etcd-agentctl health'
    printf '  agent RSS: %.1f MiB\n' "$(awk '$1 == "VmRSS:" { print $2 / 1024 }' "/proc/$agent_pid/status")"
}

main() {
    etcd='' requests=1000 rounds=21
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --etcd) etcd=${2:-}; [ -n "$(etcd_version "$etcd")" ] || die "--etcd needs a directory with etcd and etcdctl"; shift 2 ;;
            --requests) [ $# -ge 2 ] || die "$1 needs a value"; requests=$2; shift 2 ;;
            --rounds) [ $# -ge 2 ] || die "$1 needs a value"; rounds=$2; shift 2 ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    require flock curl openssl
    [ -n "$etcd" ] || etcd=$(find_etcd)
    setup_fixture
    run_benchmark
}

main "$@"
