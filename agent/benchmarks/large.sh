#!/usr/bin/env bash
# Measures recoveries of a large database, and what reading it costs etcd, against etcdctl. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib/variables.sh
. "$here/../host-tests/lib.sh"
# shellcheck source=agent/benchmarks/statistics.sh
. "$here/statistics.sh"
# shellcheck source=agent/benchmarks/variants.sh
. "$here/variants.sh"

usage() {
    cat <<'END'
usage: bash agent/benchmarks/large.sh [--mib N] [--hosts N] [--rounds N] [--profile DIRECTORY]
                                          [--baseline DEB] [PART…]

Starts three hosts with a real systemd, etcd over TLS and the package built by packaging/package.sh. Runs the given
parts, or all of them. Each pair of commands runs in alternating order for three rounds (--rounds).

With an empty database, on 3 to 7 hosts (--hosts):
  idle      the agent's memory, a minute after its start
  restart   etcd-agentctl rolling-restart --settle 0, and systemctl stop and start, host by host
With a database of 1024 MiB (--mib), which has a million keys at 4096 MiB:
  backup    etcd-agentctl backup now, and etcdctl snapshot save, while a client writes 100 keys per second
  prefixes  etcd-agentctl prefixes, and etcdctl get --keys-only, while a client writes 40 keys per second
  recover   etcd-agentctl recover --settle 0, and a member replacement with etcdctl, with and without a snapshot first

Prints the medians and their ratios, the agent's memory and the size of the package, and compares them with the targets.
The target for the peak memory applies to --mib 4096. The weekly restore rehearsal is not measured. The benchmark fails
if a command fails or the data differs, but not if it misses a performance target.

The measured host stores its data in /var/tmp, which needs four times the size of the database. The other two store
theirs in memory, so that they do not share its disk. The machine needs five times that size in memory.

--baseline names another package of the same runtime. The backup is compared with it instead of with etcdctl, and the
recovery with it too.
--profile writes each command's output and a CPU profile to the directory. It requires perf, and slows the commands down.
END
}

# with_cluster HOSTS PREPARE RUN: creates the hosts, calls PREPARE before they boot, and calls RUN once the agents are running.
with_cluster() (
    setup_environment 3.4
    trap teardown EXIT
    { cluster_create debian "$1" "$etcd_binaries" && "$2" && cluster_boot; } || die "cannot create the hosts"
    { for_each_host install_agent && await_idle_cluster; } || die "cannot install the package"
    "$3"
    stat -c %s "$agent_package" | awk '{ printf "%.1f\n", $1 / 1e6 }' >"$results/results-package"
)

# Waits for an idle cluster in which the subject is a follower. Sets $donor to the other follower.
prepare_cluster() {
    await_idle_cluster || die "the cluster is not ready"
    [ "$(leader_host)" != "$subject" ] || etcdctl_on "$subject" move-leader "$(member_id host1)" >/dev/null ||
        die "cannot move the leadership"
    if [ "$(leader_host)" = host1 ]; then donor=host2; else donor=host1; fi
    sync --file-system "$disk"
}

variant_baseline() { variant_backup; }
variant_prefixes() { ctl "$subject" prefixes && ! grep -q 'not measured' "$hosts_work/variant.out"; }
variant_keys() { host_etcdctl "$subject" "$subject" --command-timeout 10m get --prefix /large/ --keys-only >/dev/null; }
variant_recover() { ctl "$subject" recover -y --settle 0 --reason 'benchmark'; }
variant_baseline_recover() { variant_recover; }
variant_script() { host_etcdctl "$subject" "$donor" snapshot save "$snapshot_file" && variant_bare_script; }

variant_bare_script() {
    on_host "$subject" systemctl stop etcd &&
        await 60 host_etcdctl "$subject" "$donor" member remove "$(member_id "$subject")" &&
        on_host "$subject" mv "$(data_directory)"/{member,member.removed-by-script} &&
        await 60 host_etcdctl "$subject" "$donor" member add "$subject" --learner --peer-urls "https://$(host_address "$subject"):2380" &&
        on_host "$subject" sed -i 's/^\(ETCD_INITIAL_CLUSTER_STATE\)=.*/\1=existing/' /etc/default/etcd &&
        on_host "$subject" sh -c 'systemctl reset-failed etcd; systemctl start --no-block etcd' &&
        await 1800 promote_subject && await 600 member_is_healthy "$subject"
}

promote_subject() { host_etcdctl "$subject" "$(leader_host)" member promote "$(member_id "$subject")"; }

# measure VARIANT: appends the duration in seconds to the variant's results.
measure() {
    local duration start_time
    if [ -n "$profile_directory" ]; then
        perf record --quiet --all-cpus --freq 499 --output "$disk/perf.data" &
        profiler_pid=$!
        await 30 test -s "$disk/perf.data" || die "perf did not start"
    fi
    start_time=$EPOCHREALTIME
    : >"$hosts_work/variant.out"
    "variant_$1" >>"$hosts_work/variant.out" 2>&1 || die "$1 failed: $(tail -n 30 "$hosts_work/variant.out")"
    duration=$(seconds_since "$start_time")
    printf '%s\n' "$duration" >>"$results/results-$1"
    printf '%-16s %8s s\n' "$1" "$duration"
    # Recorded every time, because a recovery can restart the agent.
    [[ $1 = baseline* ]] || for_each_host agent_memory_mib VmHWM >>"$results/peak-memory"
    if [ -n "$profile_directory" ]; then
        kill "$profiler_pid"
        wait "$profiler_pid"
        profiler_pid=
        { cat "$hosts_work/variant.out" && print_profile; } >"$profile_directory/$1.txt"
    fi
}

# Prints the samples of the whole machine by program, and by function. The packaged binary has no symbols, so perf finds
# those of the latest build by their build ID.
print_profile() {
    local perf=(perf --buildid-dir "$disk/symbols") keys
    "${perf[@]}" buildid-cache --add "$cache/native/etcd-agent.debug"
    for keys in comm,dso dso,symbol; do
        "${perf[@]}" report --input "$disk/perf.data" --stdio --quiet --show-nr-samples --sort "$keys" --percent-limit 0.2
    done
    rm "$disk/perf.data"
}

measure_restart() {
    await_idle_cluster || die "the cluster is not ready for $1"
    measure "$1"
}

measure_snapshot() { delete_snapshots && measure_under_writes 100 "$1"; }
measure_inspection() { measure_under_writes 40 "$1"; }

# measure_under_writes RATE VARIANT: also records the CPU time of the subject's etcd in seconds, and the p99 and the
# longest latency of the writes to it in milliseconds.
measure_under_writes() {
    local ticks p99 longest cpu
    prepare_cluster
    ip netns exec "$bridge_netns" curl --silent --rate "$1/s" --write-out '%{stderr}%{time_total}\n' \
        --data-binary "{\"key\":\"$(printf /latency | base64)\"}" \
        --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" --key "$ca_directory/client-key.pem" \
        --fail --fail-early "$(client_url "$subject")/v3/kv/put?[1-1000000]" >/dev/null 2>"$hosts_work/latencies" &
    writer_pid=$!
    ticks=$(etcd_cpu_ticks)
    measure "$2"
    cpu=$(awk -v ticks=$(($(etcd_cpu_ticks) - ticks)) -v rate="$(getconf CLK_TCK)" 'BEGIN { print ticks / rate }')
    kill "$writer_pid" || die "a write failed during $2"
    wait "$writer_pid"
    writer_pid=
    # The first request includes the TLS handshake.
    read -r p99 longest < <(tail -n +2 "$hosts_work/latencies" | sort -n |
        awk '{ v[NR] = $1 } END { print 1000 * v[int((NR * 99 + 99) / 100)], 1000 * v[NR] }')
    echo "$cpu" >>"$results/results-$2-cpu"
    echo "$p99" >>"$results/results-$2-p99"
    echo "$longest" >>"$results/results-$2-stall"
    printf "  etcd's CPU %.2f s, p99 write %.1f ms, longest write %.1f ms\n" "$cpu" "$p99" "$longest"
}

etcd_cpu_ticks() { on_host "$subject" cat "/proc/$(main_pid "$subject" etcd)/stat" | awk '{ print $14 + $15 }'; }

# measure_package backup|baseline: installs the variant's package first, so that both start with a new process.
measure_package() {
    if [ "$1" = baseline ]; then switch_package "$baseline_package"; else switch_package "$agent_package"; fi
    measure_snapshot "$1"
}

switch_package() {
    local agent_package=$1
    install_agent "$subject" || die "cannot install $1"
}

# delete_old_data HOST: deletes the data and the snapshot that a recovery has kept, which would fill the host's disk.
delete_old_data() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$1" sh -c 'rm -rf "$1"/member.removed-*; find /var/lib/etcd-agent -name "*.db" -delete' sh "$(data_directory)"
}

measure_recovery() {
    if [ "$1" = baseline_recover ]; then switch_package "$baseline_package"; fi
    prepare_cluster
    # Rolling back the WAL is enough to make etcd panic, and avoids copying the database.
    roll_back "$subject" "$(data_directory)/member/wal" || die "cannot roll back the disk"
    sync --file-system "$disk"
    measure "$1"
    is_healthy_voter "$subject" || die "$subject is unhealthy"
    [[ $1 = *script ]] || hashes_are_equal || die "$subject has different data"
    delete_old_data "$subject"
    delete_snapshots
    if [ "$1" = baseline_recover ]; then switch_package "$agent_package"; fi
}

# agent_memory_mib FIELD HOST: prints a field of /proc/PID/status.
agent_memory_mib() {
    on_host "$2" cat "/proc/$(main_pid "$2" etcd-agent)/status" | awk -v field="$1:" '$1 == field { printf "%.1f\n", $2 / 1024 }'
}

is_selected() { [[ " ${parts[*]} " == *" $1 "* ]]; }

run_empty_parts() {
    if is_selected idle; then
        # The agent releases the pages that it needed only for its startup after a minute.
        sleep 70
        for_each_host agent_memory_mib VmRSS >"$results/results-idle"
    fi
    if is_selected restart; then
        # Warm-up: the first rollout after the installation is slower.
        variant_rollout || die "the rollout failed: $(cat "$hosts_work/variant.out")"
        alternate measure_restart rollout loop
    fi
}

run_large_parts() {
    for_each_host disable_rehearsal || die "cannot disable the rehearsal"
    if is_selected backup && [ -n "$baseline_package" ]; then
        alternate measure_package baseline backup
        # After an even number of rounds, the baseline is installed.
        [ $((rounds % 2)) = 1 ] || switch_package "$agent_package"
    elif is_selected backup; then
        alternate measure_snapshot backup save
    fi
    delete_snapshots
    ! is_selected prefixes || alternate measure_inspection prefixes keys
    ! is_selected recover || alternate measure_recovery recover ${baseline_package:+baseline_recover} script bare_script
}

# compare LABEL VARIANT BASELINE TARGET: prints nothing unless both were measured.
compare() {
    [ ! -e "$results/results-$2" ] || [ ! -e "$results/results-$3" ] ||
        print_ratio "$1" "$(median <"$results/results-$2")" "$(median <"$results/results-$3")" "$4"
}

# print_value LABEL VALUE TARGET
print_value() { printf '%-60s %6s   %s\n' "$1" "$2" "$(compare_to_target "$2" "$3")"; }

print_summary() {
    local variant
    printf '\nMedians of %s, with a database of %s MiB\n' "$rounds" "$mib"
    for variant in backup baseline save prefixes keys recover baseline_recover script bare_script rollout loop; do
        [ ! -e "$results/results-$variant" ] || printf '%-16s %8s s\n' "$variant" "$(median <"$results/results-$variant")"
    done
    compare 'time, backup now vs. etcdctl snapshot save' backup save 1.2
    compare 'time, backup now vs. the baseline package' backup baseline 1
    compare 'time, prefixes vs. etcdctl get --keys-only' prefixes keys 1.5
    compare "etcd's CPU, prefixes vs. etcdctl get --keys-only" prefixes-cpu keys-cpu 1
    compare 'longest write, prefixes vs. etcdctl get --keys-only' prefixes-stall keys-stall 1
    compare 'time, recover vs. the baseline package' recover baseline_recover 0.6
    compare 'time, recover vs. script with a snapshot' recover script 0.8
    compare 'time, recover vs. script without a snapshot' recover bare_script 1.2
    compare 'p99 write latency, backup now vs. etcdctl snapshot save' backup-p99 save-p99 1
    compare 'time, rolling restart vs. shell loop' rollout loop 1.5
    [ ! -e "$results/peak-memory" ] || print_value 'peak RSS, MiB' "$(sort -n "$results/peak-memory" | tail -n 1)" 80
    ! is_selected idle || print_value 'idle RSS, MiB' "$(median <"$results/results-idle")" 52
    print_value 'package size, MB' "$(cat "$results/results-package")" 16
}

main() {
    mib=1024 hosts=3 rounds=3 profile_directory='' baseline_package='' parts=()
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --mib) mib=${2:-}; [ "$mib" -ge 1 ] 2>/dev/null || die "--mib needs a number"; shift 2 ;;
            --hosts) hosts=${2:-}; [[ $hosts = [3-7] ]] || die "--hosts needs a number from 3 to 7"; shift 2 ;;
            --rounds) rounds=${2:-}; [ "$rounds" -ge 1 ] 2>/dev/null || die "--rounds needs a number"; shift 2 ;;
            --profile) profile_directory=${2:-}; mkdir -p "$profile_directory" || die "--profile needs a directory"; shift 2 ;;
            --baseline) baseline_package=${2:-}; [ -f "$baseline_package" ] || die "--baseline needs a .deb"; shift 2 ;;
            idle | restart | backup | prefixes | recover) parts+=("$1"); shift ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    [ ${#parts[@]} -gt 0 ] || parts=(idle restart backup prefixes recover)
    [ -z "$profile_directory" ] || has_command perf || die "--profile requires perf (Debian: linux-perf)"
    disk=$(mktemp -d /var/tmp/etcd-agent-disk.XXXXXX)
    results=$disk/results
    trap 'rm -rf "$disk"' EXIT
    mkdir "$results"
    if is_selected idle || is_selected restart; then with_cluster "$hosts" true run_empty_parts || exit 1; fi
    if is_selected backup || is_selected prefixes || is_selected recover; then
        with_cluster 3 create_large_database run_large_parts || exit 1
    fi
    print_summary
}

main "$@"
