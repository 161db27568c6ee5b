#!/usr/bin/env bash
# Compares a rollout's duration and write stalls with those of a shell loop, and times a recovery. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=packaging/tests/hosts/variables.sh
. "$here/../tests/hosts/lib.sh"
# shellcheck source=packaging/benchmarks/statistics.sh
. "$here/statistics.sh"
# shellcheck source=packaging/benchmarks/variants.sh
. "$here/variants.sh"

usage() {
    cat <<'END'
usage: bash packaging/benchmarks/rollout.sh [--rounds N]

Starts three hosts with a real systemd, etcd over TLS and the package built by packaging/package.sh. Under write
load, runs these variants in alternating order for seven rounds (--rounds):
  rollout   etcd-agentctl rolling-restart --settle 0
  idle      no restart, for the duration of the previous rollout
  loop      on each host in turn: systemctl stop etcd; systemctl start etcd; wait for etcdctl endpoint health
            (without a leadership transfer)
Prints the median duration, longest write stall and total member downtime. One more client per member neither fails over
nor repeats a request; its writes that take over a second are counted as hung. The targets are 1.5 times the duration of
the loop, and half of its hung writes, which takes about 30 rounds to tell.

Then measures etcd-agentctl recover --settle 0 on a member with a rolled-back disk, for the same number of rounds.
The benchmark fails on lost writes, a failed recovery or a data mismatch, but not if it misses a performance target.
END
}

variant_idle() { sleep "$last_rollout_seconds"; }

start_plain_clients() {
    local name
    client_pids=()
    for name in "${cluster_hosts[@]}"; do
        ip netns exec "$bridge_netns" curl --silent --rate 20/s --max-time 2 --write-out '%{stderr}%{time_total}\n' \
            --data-binary "{\"key\":\"$(printf /plain | base64)\"}" \
            --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" --key "$ca_directory/client-key.pem" \
            "$(client_url "$name")/v3/kv/put?[1-10000]" >/dev/null 2>"$hosts_work/latencies-$name" &
        client_pids+=($!)
    done
}

# Waits until a write that has begun to hang has timed out.
stop_plain_clients() {
    sleep 2
    kill "${client_pids[@]}"
    wait "${client_pids[@]}" 2>/dev/null
}

total_hung() { awk '{ sum += $4 } END { print sum }' "$hosts_work/results-$1"; }

# measure VARIANT: appends "SECONDS STALL-MS SECONDS-DOWN HUNG-WRITES" to the variant's results.
measure() {
    local start_time duration stall downtime hung
    await 120 cluster_is_idle || die "the cluster is not healthy and idle: $(ctl host1 health 2>&1)"
    collect_report || die "the observer is not running"
    start_plain_clients
    start_time=$EPOCHREALTIME
    "variant_$1" || die "$1 failed: $(cat "$hosts_work/variant.out")"
    duration=$(seconds_since "$start_time")
    stop_plain_clients
    hung=$(cat "$hosts_work"/latencies-* | awk '$1 > 1' | wc -l)
    [ "$1" != rollout ] || last_rollout_seconds=$duration
    collect_report || die "the observer is not running"
    grep -qx 'lost 0' <<<"$report" || { writes_lost=1; log "$report"; }
    stall=$(sed -n 's/^stall \([0-9]*\) ms$/\1/p' <<<"$report")
    downtime=$(awk '/^down / { sum += $7 - $4 } END { printf "%.2f", sum }' <<<"$report")
    printf '%s %s %s %s\n' "$duration" "$stall" "$downtime" "$hung" >>"$hosts_work/results-$1"
    printf '%-10s %7s s   longest stall %5s ms   members down %6s s   %s hung\n' "$1" "$duration" "$stall" "$downtime" "$hung"
}

measure_recovery() {
    local victim start_time duration
    await 120 cluster_is_idle || die "the cluster is not healthy and idle: $output"
    victim=$(first_follower)
    roll_back "$victim" || die "cannot roll back the disk"
    start_time=$EPOCHREALTIME
    ctl "$victim" recover -y --settle 0 --reason 'benchmark' >"$hosts_work/variant.out" 2>&1 || die "the recovery failed: $(cat "$hosts_work/variant.out")"
    duration=$(seconds_since "$start_time")
    { is_healthy_voter "$victim" && hashes_are_equal; } || die "$victim is unhealthy or has different data"
    delete_old_data "$victim"
    printf '%s\n' "$duration" >>"$hosts_work/results-recover"
    printf '%-10s %7s s   %s\n' recover "$duration" "$victim"
}

print_summary() {
    local variant
    printf '\n%-14s %10s %16s %16s\n' "median of $1" duration 'longest stall' 'members down'
    for variant in rollout idle loop; do
        printf '%-14s %8s s %13s ms %14s s\n' "$variant" "$(median_result $variant 1)" "$(median_result $variant 2)" "$(median_result $variant 3)"
    done
    print_ratio 'time, rollout vs. shell loop' "$(median_result rollout 1)" "$(median_result loop 1)" 1.5
    printf 'hung writes in all rounds: rollout %s, idle %s, loop %s\n' "$(total_hung rollout)" "$(total_hung idle)" "$(total_hung loop)"
}

main() {
    local rounds=7 round variants variant
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --rounds) rounds=${2:-}; [ "$rounds" -ge 1 ] 2>/dev/null || die "--rounds needs a number"; shift 2 ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    setup_cluster 3.4 debian 3
    scenario_install || die "cannot install the package"
    start_observer || die "cannot start the observer"
    writes_lost=0
    # Warm-up: the first rollout after the installation is slower.
    variant_rollout || die "the rollout failed: $(cat "$hosts_work/variant.out")"
    for ((round = 1; round <= rounds; round++)); do
        variants=(rollout idle loop)
        [ $((round % 2)) = 1 ] || variants=(loop rollout idle)
        for variant in "${variants[@]}"; do measure "$variant"; done
    done
    print_summary "$rounds"
    for ((round = 1; round <= rounds; round++)); do measure_recovery; done
    { collect_report && grep -qx 'lost 0' <<<"$report"; } || writes_lost=1
    printf 'median of %s, recover %s s\n' "$rounds" "$(median_result recover 1)"
    [ "$writes_lost" = 0 ]
}

main "$@"
