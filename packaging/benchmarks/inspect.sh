#!/usr/bin/env bash
# Measures the time and memory that the agent needs to list keys. See --help.
set -euo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/../setup.sh"
# shellcheck source=packaging/benchmarks/fixture.sh
. "$(dirname "$0")/fixture.sh"

usage() {
    cat <<'END'
usage: bash packaging/benchmarks/inspect.sh [--etcd DIR] [--keys N] [--file-keys N] [--rounds N]

Writes a million keys (--keys) with 100-byte values to one member. Measures the time to list them, with and without
values, using etcdctl, etcd-agentctl and curl on the agent's socket. Also measures the agent's memory growth and the
duration of etcd-agentctl prefixes.
Results are medians of three rounds (--rounds). Targets: at least as fast as etcdctl, and at most 8 MiB of growth.
Uses the binary built by packaging/package.sh.

Then adds 800,000 keys (--file-keys; 0 skips this part) with 1000-byte values, for a database of about 1 GB, stops the
member, and compares etcd-agentctl prefixes --file with reading the cached file once. Target: at most twice as long.

The benchmark fails if a key is missing, but not if it misses a performance target.
END
}

# load_keys PREFIX COUNT BYTES: writes COUNT keys, such as /inspect/000000000, with values of BYTES bytes.
load_keys() {
    python3 - "$1" "$2" "$3" $((port + 2)) "$work" <<'END'
import base64, http.client, json, ssl, sys

prefix, count, size, port, pki = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]), sys.argv[5]
tls = ssl.create_default_context(cafile=pki + "/ca.pem")
tls.load_cert_chain(pki + "/controller.pem", pki + "/controller-key.pem")
etcd = http.client.HTTPSConnection("127.0.0.1", port, context=tls)
encode = lambda plain: base64.b64encode(plain.encode()).decode()
value = encode("v" * size)
for start in range(0, count, 100):
    keys = range(start, min(start + 100, count))
    puts = [{"requestPut": {"key": encode("%s%09d" % (prefix, key)), "value": value}} for key in keys]
    etcd.request("POST", "/v3/kv/txn", json.dumps({"success": puts}))
    response = etcd.getresponse()
    body = response.read()
    if response.status != 200:
        sys.exit("etcd rejected the write: %s" % body)
END
}

list_with_etcdctl() { etcdctl --command-timeout=120s get --prefix /inspect/ "$@"; }

list_with_curl() { get_socket "/v1/keys?prefix=%2Finspect%2F$1"; }

agent_memory_kib() { awk -v field="$1:" '$1 == field { print $2 }' "/proc/$agent_pid/status"; }

# Samples the RSS, because the kernel's high-water mark would reflect the agent's startup.
sample_memory() {
    while agent_memory_kib VmRSS >>"$work/rss.kib"; do
        sleep 0.05
    done
}

# measure NAME COMMAND…: appends the command's duration to NAME.ms, and prints the number of output lines that match
# $expected.
measure() {
    local name=$1 start_time
    shift
    start_time=$(now_nanos)
    "$@" >"$work/out"
    echo $((($(now_nanos) - start_time) / 1000000)) >>"$work/$name.ms"
    grep -c "${expected}" "$work/out" || true
}

median() { sort -n "$work/$1.ms" | awk '{ samples[NR] = $1 } END { printf "%.2f", samples[int((NR + 1) / 2)] / 1000 }'; }

# print_row NAME LABEL [BASELINE]
print_row() {
    printf '  %-42s %7s s' "$2" "$(median "$1")"
    [ -z "${3:-}" ] || awk -v value="$(median "$1")" -v baseline="$(median "$3")" \
        'BEGIN { printf "   %.2f x the speed of etcdctl: %s", baseline / value, (baseline / value >= 1 ? "target met" : "TARGET MISSED") }'
    echo
}

check_count() { [ "$1" = "$keys" ] || die "$2 listed $1 of $keys keys"; }

benchmark_listing() {
    local round initial_rss sampler_pid
    log "Writing $keys keys"
    start_members 1 --quota-backend-bytes=8000000000
    load_keys /inspect/ "$keys" 100
    start_agent
    for ((round = 0; round < rounds; round++)); do
        expected='^/inspect/'
        check_count "$(measure etcdctl-keys list_with_etcdctl --keys-only)" 'etcdctl get --keys-only'
        check_count "$(measure etcdctl-values list_with_etcdctl)" 'etcdctl get'
        initial_rss=$(agent_memory_kib VmRSS)
        sample_memory &
        sampler_pid=$!
        pids+=("$sampler_pid")
        expected='/inspect/'
        check_count "$(measure ctl-keys ctl keys /inspect/)" 'etcd-agentctl keys'
        check_count "$(measure ctl-keys-only ctl keys --keys-only /inspect/)" 'etcd-agentctl keys --keys-only'
        expected='"key":'
        check_count "$(measure curl-keys list_with_curl '')" 'curl'
        check_count "$(measure curl-keys-only list_with_curl '&keysOnly=true')" 'curl with keysOnly'
        check_count "$(measure curl-values list_with_curl '&valueBytes=1000')" 'curl with values'
        kill "$sampler_pid"
        echo $(($(sort -n "$work/rss.kib" | tail -n 1) - initial_rss)) >>"$work/growth.kib"
        rm "$work/rss.kib"
        expected='/inspect/'
        [ "$(measure prefixes ctl prefixes)" -ge 1 ] || die "etcd-agentctl prefixes did not list the keys"
    done
    echo "listing $keys keys with values of 100 bytes, etcd $(etcd_version "$etcd"), median of $rounds:"
    print_row etcdctl-keys 'etcdctl get --prefix --keys-only'
    print_row etcdctl-values 'etcdctl get --prefix'
    print_row ctl-keys 'etcd-agentctl keys (with sizes)' etcdctl-keys
    print_row ctl-keys-only 'etcd-agentctl keys --keys-only' etcdctl-keys
    print_row curl-keys 'curl /v1/keys (with sizes)' etcdctl-keys
    print_row curl-keys-only 'curl /v1/keys?keysOnly=true' etcdctl-keys
    print_row curl-values 'curl /v1/keys?valueBytes=1000' etcdctl-values
    print_row prefixes 'etcd-agentctl prefixes'
    sort -n "$work/growth.kib" | awk -v base="$initial_rss" '{ max = $1 } END {
        printf "  maximum RSS growth: %.1f MiB, from %.1f MiB: %s\n", max / 1024, base / 1024,
            (max <= 8192 ? "target met (8 MiB)" : "TARGET MISSED (8 MiB)") }'
}

benchmark_database_file() {
    local round file=$work/m1/member/snap/db
    log "Writing $file_keys more keys"
    load_keys /payload/ "$file_keys" 1000
    kill "${pids[0]}"
    wait "${pids[0]}" || true
    expected='/payload/'
    for ((round = 0; round < rounds; round++)); do
        measure file-read dd if="$file" of=/dev/null bs=1M status=none >/dev/null
        [ "$(measure file-prefixes "$ctl_program" prefixes --file "$file")" -ge 1 ] || die "etcd-agentctl prefixes --file did not list the keys"
    done
    echo "database file, $(($(stat -c %s "$file") / 1048576)) MiB, median of $rounds:"
    print_row file-read 'sequential read (dd bs=1M)'
    print_row file-prefixes 'etcd-agentctl prefixes --file'
    awk -v value="$(median file-prefixes)" -v baseline="$(median file-read)" 'BEGIN {
        printf "  %.1f x the sequential read: %s\n", value / baseline, (value / baseline <= 2 ? "target met (2)" : "TARGET MISSED (2)") }'
}

main() {
    etcd='' keys=1000000 file_keys=800000 rounds=3
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --etcd) etcd=${2:-}; [ -n "$(etcd_version "$etcd")" ] || die "--etcd needs a directory with etcd and etcdctl"; shift 2 ;;
            --keys) [ $# -ge 2 ] || die "$1 needs a value"; keys=$2; shift 2 ;;
            --file-keys) [ $# -ge 2 ] || die "$1 needs a value"; file_keys=$2; shift 2 ;;
            --rounds) [ $# -ge 2 ] || die "$1 needs a value"; rounds=$2; shift 2 ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    require flock curl openssl python3
    [ -n "$etcd" ] || etcd=$(find_etcd)
    setup_fixture
    benchmark_listing
    [ "$file_keys" = 0 ] || benchmark_database_file
}

main "$@"
