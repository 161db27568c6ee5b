#!/usr/bin/env bash
# Runs rollouts for hours and reports the agents' resource usage. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib/variables.sh
. "$here/lib.sh"

usage() {
    cat <<'END'
usage: bash agent/host-tests/soak.sh [--minutes N] [--faults]

Starts three hosts with a real systemd, etcd over TLS and the package built by packaging/package.sh. For N minutes
(120 by default), runs a rolling restart under load, a backup and scrapes every minute. Prints each agent's memory, file
descriptors and threads, and the number of the agents' keys in etcd, every five minutes.

  --faults   run rollouts back to back with random faults: agents are killed or frozen for up to 80 s, and hosts are
             partitioned for up to 40 s

Exits with 0 if every rollout finished, the cluster is healthy afterward, no two members were down at once, and no
acknowledged write was lost.
END
}

# Runs a rollout to completion. If it pauses because an agent was unavailable, resumes it as an operator would.
run_rollout() {
    local name deadline=$((SECONDS + 600)) submitted=
    while [ "$SECONDS" -lt "$deadline" ]; do
        for name in "${cluster_hosts[@]}"; do
            if [ -z "$submitted" ]; then
                ctl "$name" rolling-restart -y --detach --settle 0 --reason 'soak test' >"$hosts_work/rollout.out" 2>&1 && submitted=yes
                continue
            fi
            case $(rollout_state "$name") in
                succeeded) return 0 ;;
                paused) ctl "$name" rollout resume --reason 'soak test' >/dev/null 2>&1 ;;
                failed | aborted) submitted= ;;
            esac
        done
        sleep 0.5
    done
    fail "the rollout did not finish: $(cat "$hosts_work/rollout.out") $(ctl host1 rollout 2>&1)"
}

# Injects faults until the marker file is deleted.
inject_faults() {
    local name
    while [ -e "$hosts_work/faults" ]; do
        sleep "$((RANDOM % 20 + 1)).$((RANDOM % 10))"
        name=${cluster_hosts[RANDOM % ${#cluster_hosts[@]}]}
        case $((RANDOM % 3)) in
            0) kill_agent "$name" && echo "killed $name" ;;
            1) freeze "$name" $((RANDOM % 80 + 1)) ;;
            2) partition "$name" $((RANDOM % 40 + 1)) ;;
        esac
    done >>"$hosts_work/faults.log" 2>&1
}

# The watchdog kills an agent that is frozen for a minute.
freeze() {
    echo "froze $1 for $2 s"
    on_host "$1" systemctl kill -s STOP --kill-who=main etcd-agent
    sleep "$2"
    on_host "$1" systemctl kill -s CONT --kill-who=main etcd-agent
}

partition() {
    echo "partitioned $1 for $2 s"
    host_disconnect "$1"
    sleep "$2"
    host_reconnect "$1"
}

# back_up_and_scrape HOST UNTIL: takes a backup, and then scrapes every agent until $SECONDS has reached UNTIL.
back_up_and_scrape() {
    local name
    exits_with 0 ctl "$1" backup now || return 1
    while [ "$SECONDS" -lt "$2" ]; do
        for name in "${cluster_hosts[@]}"; do exits_with 0 api "$name" /metrics && output_contains etcd_agent_ || return 1; done
        sleep 5
    done
}

# print_resource_usage MINUTES ROLLOUTS
print_resource_usage() {
    local name
    for name in "${cluster_hosts[@]}"; do
        # shellcheck disable=SC2016 # expanded on the test host
        on_host "$name" sh -c 'cd "/proc/$(systemctl show -P MainPID etcd-agent)" &&
            printf "%4s min %4s rollouts  %s  %5.1f MiB  %3d descriptors  %3d threads\n" "$1" "$2" "$(hostname)" \
                "$(awk "/^VmRSS/ { print \$2 / 1024 }" status)" "$(ls fd | wc -l)" "$(ls task | wc -l)"' sh "$1" "$2"
    done
    printf '%4s min %4s rollouts  %s keys\n' "$1" "$2" "$(etcdctl_on host1 get --prefix /etcd-agent/ --limit 1 -w fields | sed -n 's/^"Count" : //p')"
}

# Checks the latest report for overlapping outages and lost writes.
check_invariants() {
    ! grep -q '^overlap ' <<<"$report" || fail "two members were down at once: $report" || return 1
    grep -qx 'lost 0' <<<"$report" || fail "acknowledged writes were lost: $report"
}

main() {
    local minutes=120 faults='' start_time reports=0 rollouts=0 next status=0
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --minutes) minutes=${2:-}; [ "$minutes" -ge 1 ] 2>/dev/null || die "--minutes needs a number"; shift 2 ;;
            --faults) faults=yes; shift ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    setup_cluster 3.4 debian 3
    install_on_all_hosts || die "cannot install the package"
    start_observer || die "cannot start the observer"
    collect_report || die "the observer is not running"
    start_time=$SECONDS
    print_resource_usage 0 0
    if [ -n "$faults" ]; then
        touch "$hosts_work/faults"
        inject_faults &
        faults=$!
    fi
    while [ $((SECONDS - start_time)) -lt $((60 * minutes)) ] && [ "$status" = 0 ]; do
        next=$((SECONDS + 60))
        run_rollout && rollouts=$((rollouts + 1)) || status=1
        if [ $(((SECONDS - start_time) / 300)) -gt "$reports" ]; then
            reports=$(((SECONDS - start_time) / 300))
            print_resource_usage $((5 * reports)) "$rollouts"
            collect_report && check_invariants || status=1
        fi
        [ -n "$faults" ] || back_up_and_scrape "${cluster_hosts[rollouts % ${#cluster_hosts[@]}]}" "$next" || status=1
    done
    if [ -n "$faults" ]; then
        rm "$hosts_work/faults"
        wait "$faults"
        awk '{ count[$1]++ } END { for (fault in count) print fault, count[fault] }' "$hosts_work/faults.log"
    fi
    await_idle_cluster && collect_report && check_invariants || status=1
    print_resource_usage $(((SECONDS - start_time) / 60)) "$rollouts"
    exit "$status"
}

main "$@"
