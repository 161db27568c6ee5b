#!/usr/bin/env bash
# Measures the resource usage of the installed agent. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=packaging/tests/hosts/variables.sh
. "$here/../tests/hosts/lib.sh"
# shellcheck source=packaging/benchmarks/statistics.sh
. "$here/statistics.sh"

usage() {
    cat <<'END'
usage: bash packaging/benchmarks/footprint.sh [--idle SECONDS] [--package FILE]

Measures the agent on three hosts with a real systemd and etcd over TLS: memory after idling (600 s by default) and
after a rolling restart, CPU when idle and beside an etcd in a crash loop, time from exec to READY, latency of
etcd-agentctl health, and package size. Values for etcd and etcdctl are shown for comparison. Missing a performance target
does not fail the benchmark. Uses the package in packaging/target unless --package is given.
END
}

# memory_mib UNIT FIELD: prints a field of the main process's smaps_rollup in MiB, as the median over all hosts. The
# hosts' disks are on tmpfs, so file pages are reported as private. Only "Anonymous" reflects the process's allocations.
memory_mib() {
    local name
    for name in "${cluster_hosts[@]}"; do
        on_host "$name" sh -c "awk '/^$2:/ { print \$2 / 1024 }' /proc/\$(systemctl show -P MainPID $1)/smaps_rollup"
    done | median
}

# print_memory WHEN
print_memory() {
    print_row "memory $1, RSS" "$(memory_mib etcd-agent Rss)" MiB 50 "etcd $(memory_mib etcd Rss) MiB"
    print_row "memory $1, anonymous" "$(memory_mib etcd-agent Anonymous)" MiB 15 "etcd $(memory_mib etcd Anonymous) MiB"
}

# Prints the unit's CPU time in nanoseconds, including child processes (systemctl, journalctl).
cpu_nanos() { on_host "$1" systemctl show -P CPUUsageNSec "$2"; }

# Prints the time from exec to READY=1 in ms, as the median of five starts.
startup_time() {
    for _ in 1 2 3 4 5; do
        on_host host1 systemctl restart "$1" || return 1
        on_host host1 systemctl show -P ExecMainStartTimestampMonotonic -P ActiveEnterTimestampMonotonic "$1" |
            awk 'NR == 1 { a = $1 } NR == 2 { b = $1 } END { print (b > a ? b - a : a - b) / 1000 }'
    done | median
}

# wall_time COMMAND: prints the median duration of eleven runs in ms.
wall_time() {
    on_host host1 bash -c "for i in 1 2 3 4 5 6 7 8 9 10 11; do s=\$(date +%s%N); $1 >/dev/null 2>&1; e=\$(date +%s%N); echo \$(((e - s) / 1000000)); done" |
        median
}

# print_row LABEL VALUE UNIT TARGET COMPARISON
print_row() {
    local verdict=''
    [ -z "$4" ] || verdict=$(compare_to_target "$2" "$4")
    printf '%-44s %10s %-5s %-30s %s\n' "$1" "$2" "$3" "$verdict" "$5"
}

etcdctl_health='ETCDCTL_API=3 etcdctl --endpoints https://127.0.0.1:2379 --cacert /etc/ssl/etcd/ssl/ca.pem --cert /etc/ssl/etcd/ssl/member-host1.pem --key /etc/ssl/etcd/ssl/member-host1-key.pem endpoint health'

# print_cpu WHEN SECONDS TARGET: systemd resets the counter of a unit at each start, so etcd's is shown only if it kept running.
print_cpu() {
    local start_time=$SECONDS agent_cpu etcd_cpu invocation comparison=''
    invocation=$(on_host host1 systemctl show -P InvocationID etcd)
    agent_cpu=$(cpu_nanos host1 etcd-agent)
    etcd_cpu=$(cpu_nanos host1 etcd)
    sleep "$2"
    [ "$invocation" != "$(on_host host1 systemctl show -P InvocationID etcd)" ] ||
        comparison="etcd $(percent_of_core "$(($(cpu_nanos host1 etcd) - etcd_cpu))" "$((SECONDS - start_time))") %"
    print_row "CPU $1, percent of one core" "$(percent_of_core "$(($(cpu_nanos host1 etcd-agent) - agent_cpu))" "$((SECONDS - start_time))")" \
        % "$3" "$comparison"
}

# percent_of_core NANOSECONDS SECONDS
percent_of_core() { awk -v n="$1" -v s="$2" 'BEGIN { printf "%.2f", n / s / 1e7 }'; }

start_crash_loop() {
    append_setting ETCD_SNAPSHOT_COUNT=many host1 && add_drop_in host1 etcd.service '[Service]' Restart=always RestartSec=10 &&
        on_host host1 systemctl restart --no-block etcd
}

main() {
    local idle=600 package='' etcdctl_millis
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --idle) idle=${2:-}; [ "$idle" -ge 1 ] 2>/dev/null || die "--idle needs a number of seconds"; shift 2 ;;
            --package) package=${2:-}; [ -r "$package" ] || die "--package needs a file"; shift 2 ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    setup_cluster 3.4 debian 3
    agent_package=${package:-$agent_package}
    scenario_install || die "cannot install the package"
    log "idle for $idle s"
    print_cpu idle "$idle" 0.2
    print_memory 'after idling'
    ctl host1 rolling-restart -y >/dev/null || die "the rolling restart failed"
    print_memory 'after a rolling restart'
    print_row "exec to READY" "$(startup_time etcd-agent)" ms 100 ""
    await 60 cluster_is_idle || die "the cluster is not healthy and idle after the agent restarts: $output"
    etcdctl_millis=$(wall_time "$etcdctl_health")
    print_row "etcd-agentctl health" "$(wall_time 'etcd-agentctl health')" ms "$etcdctl_millis" "etcdctl endpoint health $etcdctl_millis ms"
    print_row "package" "$(awk -v b="$(stat -c %s "$agent_package")" 'BEGIN { printf "%.1f", b / 1e6 }')" MB 14 ""
    # shellcheck disable=SC2016 # expanded by dpkg-query
    print_row "installed" "$(on_host host1 dpkg-query -W -f '${Installed-Size}' etcd-agent | awk '{ printf "%.1f", $1 / 1024 }')" MiB '' \
        "etcd-server $(on_host host1 dpkg-query -W -f '${Installed-Size}' etcd-server | awk '{ printf "%.1f", $1 / 1024 }') MiB"
    start_crash_loop || die "cannot change etcd's settings"
    print_cpu 'in a crash loop' 120 2
}

main "$@"
