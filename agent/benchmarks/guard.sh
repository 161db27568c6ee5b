#!/usr/bin/env bash
# Measures how long the guard delays jobs that need no lock. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib/variables.sh
. "$here/../host-tests/lib.sh"
# shellcheck source=/dev/null
. "$here/../host-tests/suites/guard.sh"
# shellcheck source=agent/benchmarks/statistics.sh
. "$here/statistics.sh"

usage() {
    cat <<'END'
usage: bash agent/benchmarks/guard.sh [--rounds N]

Starts three hosts with a real systemd, etcd over TLS and the package built by packaging/package.sh. Under write load,
times 'systemctl restart etcd' on a follower without the guard. Then measures the delay that the guard adds to each job
that needs no lock: a stop, a restart without an agent or a quorum, the restart of a crashed or frozen member,
and a poweroff. Prints the medians of three rounds (--rounds). The target is a delay of at most one second.

The benchmark fails if writes are lost or a job waits for the lock, but not if it misses the target.
END
}

measure_unguarded_restart() {
    local follower start_micros
    follower=$(first_follower)
    start_micros=${EPOCHREALTIME/[.,]/}
    restart_etcd "$follower" && echo $(((${EPOCHREALTIME/[.,]/} - start_micros) / 1000)) >>"$hosts_work/results-unguarded"
}

print_summary() {
    local label delay
    printf '\nmedian of %s\n%-40s %7s ms\n' "$1" 'whole restart without the guard' "$(median <"$hosts_work/results-unguarded")"
    cut -f 1 "$hosts_work/guard-delays" | sort -u | while read -r label; do
        delay=$(grep -F "$label" "$hosts_work/guard-delays" | cut -f 2 | median)
        printf '%-40s %7s ms   %s\n' "added delay for $label" "$delay" "$(compare_to_target "$delay" 1000)"
    done
}

main() {
    local rounds=3 round step
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --rounds) rounds=${2:-}; [ "$rounds" -ge 1 ] 2>/dev/null || die "--rounds needs a number"; shift 2 ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    setup_cluster 3.4 debian 3
    install_on_all_hosts || die "cannot install the package"
    start_observer || die "cannot start the observer"
    # The scenario leaves the guard enabled, so it runs last.
    for step in measure_unguarded_restart scenario_guard_never_traps_operator; do
        for ((round = 1; round <= rounds; round++)); do
            log "$step, round $round of $rounds"
            { await_idle_cluster && run_with_timeout 300 "$step"; } || die "$step failed"
        done
    done
    print_summary "$rounds"
}

main "$@"
