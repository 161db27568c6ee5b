#!/usr/bin/env bash
# Measures backups, recoveries and checks of a large database against etcdctl and openssl. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=packaging/tests/hosts/lib.sh
. "$here/../tests/hosts/lib.sh"
# shellcheck source=packaging/benchmarks/statistics.sh
. "$here/statistics.sh"
# shellcheck source=packaging/benchmarks/variants.sh
. "$here/variants.sh"

usage() {
    cat <<'END'
usage: bash packaging/benchmarks/large.sh [--gib N] [--rounds N]

Starts three hosts with a real systemd, etcd over TLS and the package built by 'mvn -Ppackages package', and fills the
database to 1 GiB (--gib, at most 6). Runs each of these pairs in alternating order for three rounds (--rounds):
  rollout   etcd-agentctl rolling-restart --settle 0     loop     systemctl stop and start, host by host
  backup    etcd-agentctl backup now                     save     etcdctl snapshot save
  check     etcd-agentctl db check                       sha256   openssl sha256
  recover   etcd-agentctl recover --settle 0             script   a snapshot and a member replacement with etcdctl
The restarts run before the database is filled. During the backups, a client writes 100 keys per second.

Prints the ratios of the medians, the agent's memory and the size of the package, and compares them with the targets.
The target for the peak memory applies to --gib 4. The data is stored in /var/tmp, which needs 8 times the size of the
database. The benchmark fails if a command fails or the data differs, but not if it misses a performance target.
END
}

# The hosts are on a tmpfs, which would be too small, and would hide the effect of a backup on etcd's disk.
disk_directories=(/var/lib/etcd /var/lib/etcd-agent /srv)
snapshot_file=/srv/snapshot.db

# configure_host NAME: moves the host's data to the disk, and configures etcd for a large database.
configure_host() {
    local directory target
    for directory in "${disk_directories[@]}"; do
        target=$(host_root "$1")$directory
        mkdir -p "$target" "$disk/$1$directory" && cp -aT "$target" "$disk/$1$directory" &&
            mount --bind "$disk/$1$directory" "$target" || return 1
    done
    # A low snapshot count limits the Raft log that etcd keeps in memory and on disk.
    printf 'ETCD_QUOTA_BACKEND_BYTES=%s\nETCD_SNAPSHOT_COUNT=2000\n' $((8 << 30)) >>"$(host_root "$1")/etc/default/etcd"
}

teardown() {
    local name directory
    [ -z "${writer_pid:-}" ] || kill "$writer_pid" 2>/dev/null
    for name in $(all_hosts); do
        for directory in "${disk_directories[@]}"; do umount -l "$(host_root "$name")$directory" 2>/dev/null; done
    done
    hosts_teardown
    rm -rf "$disk"
}

# host_etcdctl HOST TARGET ARGUMENTS…: runs etcdctl on the host, against the member on the target host.
host_etcdctl() {
    local ssl=/etc/ssl/etcd/ssl
    on_host "$1" env ETCDCTL_API=3 etcdctl --endpoints "$(client_url "$2")" --cacert "$ssl/ca.pem" \
        --cert "$ssl/member-$1.pem" --key "$ssl/member-$1-key.pem" "${@:3}"
}

# These variants run on $subject. The member on $donor is a healthy follower.
variant_backup() { ctl "$subject" backup now; }
variant_save() { host_etcdctl "$subject" "$subject" snapshot save "$snapshot_file"; }
variant_check() { ctl "$subject" db check --file "$snapshot_file"; }
variant_sha256() { on_host "$subject" openssl sha256 "$snapshot_file"; }
variant_recover() { ctl "$subject" recover -y --settle 0 --reason 'benchmark'; }

variant_script() {
    host_etcdctl "$subject" "$donor" snapshot save "$snapshot_file" &&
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
    local duration start_time=$EPOCHREALTIME
    "variant_$1" >>"$hosts_work/variant.out" 2>&1 || die "$1 failed: $(tail -n 30 "$hosts_work/variant.out")"
    duration=$(seconds_since "$start_time")
    printf '%s\n' "$duration" >>"$hosts_work/results-$1"
    printf '%-10s %8s s\n' "$1" "$duration"
    # Recorded every time, because a recovery can restart the agent.
    for_each_host agent_memory_mib VmHWM >>"$hosts_work/peak-memory"
}

measure_restart() {
    await_idle_cluster || die "the cluster is not ready for $1"
    measure "$1"
}

# measure_snapshot VARIANT: also records the p99 latency of concurrent writes, in milliseconds.
measure_snapshot() {
    local leader
    { await_idle_cluster && leader=$(leader_host); } || die "the cluster is not ready for $1"
    on_host "$subject" find /srv /var/lib/etcd-agent -name '*.db' -delete
    sync
    ip netns exec "$bridge_netns" curl --silent --rate 100/s --write-out '%{stderr}%{time_total}\n' \
        --data-binary "{\"key\":\"$(printf /latency | base64)\"}" \
        --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" --key "$ca_directory/client-key.pem" \
        --fail --fail-early "$(client_url "$leader")/v3/kv/put?[1-1000000]" >/dev/null 2>"$hosts_work/latencies" &
    writer_pid=$!
    measure "$1"
    kill "$writer_pid" || die "a write failed during $1"
    wait "$writer_pid"
    writer_pid=
    # The first request includes the TLS handshake.
    tail -n +2 "$hosts_work/latencies" | sort -n |
        awk '{ v[NR] = $1 } END { print 1000 * v[int((NR * 99 + 99) / 100)] }' >>"$hosts_work/results-$1-p99"
}

measure_recovery() {
    local leader
    { await_idle_cluster && leader=$(leader_host); } || die "the cluster is not ready for $1"
    subject=$(first_follower)
    donor=$(printf '%s\n' "${cluster_hosts[@]}" | grep -vx -e "$leader" -e "$subject")
    roll_back "$subject" "$(data_directory)" || die "cannot roll back the disk"
    sync
    measure "$1"
    { is_healthy_voter "$subject" && hashes_are_equal; } || die "$subject is unhealthy or has different data"
    delete_old_data "$subject"
    on_host "$subject" rm -f "$snapshot_file"
}

# alternate MEASURE FIRST SECOND: measures both variants in each round, in alternating order.
alternate() {
    local round
    for ((round = 1; round <= rounds; round++)); do
        if [ $((round % 2)) = 1 ]; then "$1" "$2"; "$1" "$3"; else "$1" "$3"; "$1" "$2"; fi
    done
}

# agent_memory_mib FIELD HOST: prints a field of /proc/PID/status.
agent_memory_mib() {
    on_host "$2" cat "/proc/$(main_pid "$2" etcd-agent)/status" | awk -v field="$1:" '$1 == field { printf "%.1f\n", $2 / 1024 }'
}

# compare LABEL VARIANT BASELINE TARGET
compare() { print_ratio "$1" "$(median_result "$2" 1)" "$(median_result "$3" 1)" "$4"; }

# print_value LABEL VALUE TARGET
print_value() { printf '%-60s %6s   %s\n' "$1" "$2" "$(compare_to_target "$2" "$3")"; }

print_summary() {
    printf '\nMedians of %s, with a database of %s MiB\n' "$rounds" $(($(status_field "$(leader_host)" dbSize) >> 20))
    compare 'time, backup now vs. etcdctl snapshot save' backup save 1
    compare 'time, recover vs. script' recover script 1.1
    compare 'time, db check vs. openssl sha256' check sha256 3
    compare 'p99 write latency, backup now vs. etcdctl snapshot save' backup-p99 save-p99 1
    compare 'time, rolling restart vs. shell loop' rollout loop 1.25
    print_value 'peak RSS, MiB' "$(sort -n "$hosts_work/peak-memory" | tail -n 1)" 70
    print_value 'idle RSS, MiB' "$idle_memory" 52
    print_value 'package size, MB' "$(stat -c %s "$agent_package" | awk '{ printf "%.1f", $1 / 1e6 }')" 16
}

main() {
    local gib=1
    rounds=3
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --gib) gib=${2:-}; [[ $gib == [1-6] ]] || die "--gib needs a number from 1 to 6"; shift 2 ;;
            --rounds) rounds=${2:-}; [ "$rounds" -ge 1 ] 2>/dev/null || die "--rounds needs a number"; shift 2 ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    setup_environment 3.4
    disk=$(mktemp -d /var/tmp/etcd-agent-disk.XXXXXX)
    trap teardown EXIT
    { cluster_create debian 3 "$etcd_binaries" && for_each_host configure_host && cluster_boot; } || die "cannot create the hosts"
    scenario_install || die "cannot install the package"
    # The agent releases the pages that it needed only for its startup after a minute.
    sleep 70
    idle_memory=$(for_each_host agent_memory_mib VmRSS | median)

    # Warm-up: the first rollout after the installation is slower.
    variant_rollout || die "the rollout failed: $(cat "$hosts_work/variant.out")"
    alternate measure_restart rollout loop

    database_mib=$((gib * 1024))
    value_kib=64
    fill_database || die "cannot fill the database"
    subject=$(first_follower)
    alternate measure_snapshot backup save
    variant_save >/dev/null 2>&1 || die "cannot save a snapshot"
    alternate measure check sha256
    on_host "$subject" find /srv /var/lib/etcd-agent -name '*.db' -delete
    alternate measure_recovery recover script
    print_summary
}

main "$@"
