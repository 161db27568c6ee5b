#!/usr/bin/env bash
# Measures the resource usage of the installed agent. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib/variables.sh
. "$here/../host-tests/lib.sh"
# shellcheck source=agent/benchmarks/statistics.sh
. "$here/statistics.sh"

usage() {
    cat <<'END'
usage: bash agent/benchmarks/footprint.sh [--idle SECONDS] [--package FILE]...

Measures the agent on three hosts with a real systemd and etcd over TLS: memory after idling and after a rolling
restart, CPU when idle and beside an etcd in a crash loop, time from exec to READY, latency of etcd-agentctl health,
and package size. CPU includes child processes. Missing a performance target does not fail the benchmark.

  --idle SECONDS   how long to measure the idle agent; the default of 300 includes its five-minute checks once
  --package FILE   a .deb, native or JVM, instead of the one in packaging/target; can be repeated

Each package gets its own cluster. The clusters idle and crash at the same time, and take turns for everything else.
The first JVM package is the baseline for the latency of the later ones, so name the earlier release first.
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
    print_comparison "memory $1, RSS" "$(memory_mib etcd-agent Rss)" MiB "$(by_runtime 50 100)" etcd "$(memory_mib etcd Rss)"
    print_comparison "memory $1, private" "$(memory_mib etcd-agent Anonymous)" MiB "$(by_runtime 15 '')" etcd "$(memory_mib etcd Anonymous)"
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

# print_comparison LABEL VALUE UNIT TARGET OTHER_PROGRAM OTHER_VALUE
print_comparison() { print_row "${@:1:4}" "$5 $6 $3, ratio $(divide "$2" "$6")"; }

divide() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", (b > 0 ? a / b : 0) }'; }

# by_runtime NATIVE_VALUE JVM_VALUE
by_runtime() { if [ "$agent_runtime" = native ]; then echo "$1"; else echo "$2"; fi; }

etcdctl_health='ETCDCTL_API=3 etcdctl --endpoints https://127.0.0.1:2379 --cacert /etc/ssl/etcd/ssl/ca.pem --cert /etc/ssl/etcd/ssl/member-host1.pem --key /etc/ssl/etcd/ssl/member-host1-key.pem endpoint health'

# mean_cpu_nanos UNIT: prints the mean over all hosts, so that it does not matter which one leads.
mean_cpu_nanos() {
    local name
    for name in "${cluster_hosts[@]}"; do cpu_nanos "$name" "$1"; done | awk '{ sum += $1 } END { printf "%.0f", sum / NR }'
}

print_idle_cpu() {
    local start_time=$SECONDS elapsed agent etcd
    agent=$(mean_cpu_nanos etcd-agent)
    etcd=$(mean_cpu_nanos etcd)
    sleep "$idle"
    elapsed=$((SECONDS - start_time))
    agent=$(percent_of_core "$(($(mean_cpu_nanos etcd-agent) - agent))" "$elapsed")
    etcd=$(percent_of_core "$(($(mean_cpu_nanos etcd) - etcd))" "$elapsed")
    print_comparison 'CPU idle, percent of one core' "$agent" % "$(divide "$etcd" "$(by_runtime 6 3)")" etcd "$etcd"
}

# Prints the CPU time of the finished child processes of host1's agent, in nanoseconds.
children_nanos() {
    on_host host1 cat "/proc/$(main_pid host1 etcd-agent)/stat" |
        awk -v hz="$(getconf CLK_TCK)" '{ printf "%.0f", ($16 + $17) * 1e9 / hz }'
}

print_crash_loop_cpu() {
    local seconds=120 total children
    total=$(cpu_nanos host1 etcd-agent)
    children=$(children_nanos)
    sleep "$seconds"
    print_row 'CPU in a crash loop, percent of one core' "$(percent_of_core "$(($(cpu_nanos host1 etcd-agent) - total))" "$seconds")" \
        % "$(by_runtime 2 '')" "of which child processes $(percent_of_core "$(($(children_nanos) - children))" "$seconds") %"
}

print_health_latency() {
    local agent etcdctl target=''
    etcdctl=$(wall_time "$etcdctl_health")
    agent=$(wall_time 'etcd-agentctl health')
    if [ "$agent_runtime" = native ]; then
        target=$etcdctl
    elif [ -e "$results/jvm-baseline" ]; then
        target=$(divide "$(cat "$results/jvm-baseline")" 2)
    else
        echo "$agent" >"$results/jvm-baseline"
    fi
    print_comparison 'etcd-agentctl health' "$agent" ms "$target" 'etcdctl endpoint health' "$etcdctl"
}

# percent_of_core NANOSECONDS SECONDS
percent_of_core() { awk -v n="$1" -v s="$2" 'BEGIN { printf "%.2f", n / s / 1e7 }'; }

start_crash_loop() {
    append_setting ETCD_SNAPSHOT_COUNT=many host1 && add_drop_in host1 etcd.service '[Service]' Restart=always RestartSec=10 &&
        on_host host1 systemctl restart --no-block etcd
}

# await_workers PHASE COUNT: waits until each of the first COUNT workers has finished the phase or has exited.
await_workers() {
    local other
    for ((other = 0; other < $2; other++)); do
        until [[ -e $results/$1.$other || -e $results/exited.$other || ! -d $results ]]; do sleep 1; done
    done
}

# finish_phase PHASE: a barrier for all workers.
finish_phase() { touch "$results/$1.$worker" && await_workers "$1" "${#packages[@]}"; }

# Measures one package. Each worker is a process, because the host libraries manage one cluster per process.
run_worker() {
    package_file=${packages[worker]}
    agent_runtime=jvm
    [ "$(dpkg-deb -f "$package_file" Package)" != etcd-agent ] || agent_runtime=native
    printf '\n%s\n' "${package_file##*/}"
    await_workers setup "$worker"
    setup_cluster 3.4 debian 3
    install_on_all_hosts || die "cannot install the package"
    finish_phase setup

    # An agent runs its first preflight and saves the last good setup in about its first minute.
    log "warming up for 70 s, then idle for $idle s"
    sleep 70
    print_idle_cpu
    print_memory 'after idling'
    finish_phase idle

    await_workers commands "$worker"
    print_health_latency
    ctl host1 rolling-restart -y >/dev/null || die "the rolling restart failed"
    print_memory 'after a rolling restart'
    print_row "exec to READY" "$(startup_time etcd-agent)" ms "$(by_runtime 100 '')" ""
    await 60 cluster_is_idle || die "the cluster is not healthy and idle after the agent restarts: $output"
    print_row "package" "$(awk -v b="$(stat -c %s "$agent_package")" 'BEGIN { printf "%.1f", b / 1e6 }')" MB "$(by_runtime 14 '')" ""
    # shellcheck disable=SC2016 # expanded by dpkg-query
    print_row "installed" "$(on_host host1 dpkg-query -W -f '${Installed-Size}' "$(package_name "$agent_runtime")" | awk '{ printf "%.1f", $1 / 1024 }')" MiB '' \
        "etcd-server $(on_host host1 dpkg-query -W -f '${Installed-Size}' etcd-server | awk '{ printf "%.1f", $1 / 1024 }') MiB"
    finish_phase commands

    start_crash_loop || die "cannot change etcd's settings"
    print_crash_loop_cpu
    finish_phase crash-loop
}

main() {
    local arguments=("$@") idle=300 packages=() worker=${FOOTPRINT_WORKER:-} results=${FOOTPRINT_RESULTS:-} status
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --idle) idle=${2:-}; [ "$idle" -ge 1 ] 2>/dev/null || die "--idle needs a number of seconds"; shift 2 ;;
            --package) [ -r "${2:-}" ] || die "--package needs a file"; packages+=("$2"); shift 2 ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    [ "${#packages[@]}" -gt 0 ] || packages=("${package_file:-$(find_package "$agent_runtime" deb)}") || exit 1
    [ -z "$worker" ] || { run_worker >"$results/report.$worker"; exit; }

    FOOTPRINT_RESULTS=$(mktemp -d) || exit 1
    export FOOTPRINT_RESULTS
    trap 'rm -rf "$FOOTPRINT_RESULTS"' EXIT
    # Unlike background jobs, the children of xargs receive Ctrl-C, and then remove their hosts.
    # shellcheck disable=SC2016 # expanded by sh
    printf '%s\n' "${!packages[@]}" | xargs -P 0 -I '{}' \
        sh -c 'FOOTPRINT_WORKER=$0 bash "$@"; s=$?; touch "$FOOTPRINT_RESULTS/exited.$0"; exit "$s"' '{}' "$0" "${arguments[@]}"
    status=$?
    cat "$FOOTPRINT_RESULTS"/report.*
    return "$status"
}

main "$@"
