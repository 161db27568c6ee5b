# shellcheck shell=bash
# Host scenarios in which nothing is wrong, so that no evidence may be reported. Needs three hosts. Each lasts QUIET_MINUTES,
# by default 2, except that quiet_maintenance lasts QUIET_MAINTENANCE_MINUTES, by default 20.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

scenario_quiet_idle() {
    stays_quiet '"impact":"(problem|warning)"|"id":"differences"' sleep 5
}

scenario_quiet_maintenance() {
    assert for_each_host forget_incidents
    assert await_idle_cluster
    QUIET_MINUTES=${QUIET_MAINTENANCE_MINUTES:-20} assert stays_quiet lastIncident maintenance_round
    assert ends_incident
}

scenario_quiet_busy() {
    assert stays_quiet "$evidence_ids" busy_round
    assert ends_incident
}

# Runs last, because etcd cannot be downgraded.
scenario_quiet_upgrade() {
    assert start_from "$recent_3_5"
    assert create_operator
    assert provide_archives 3.6
    assert stays_quiet "$evidence_ids" upgrade_round
    assert all_members_run "$(release 3.6)"
    ends_incident
}

evidence_ids='"id":"(diverged|changed|url-mismatch|packet-loss|peer-unreachable|clock-drift|rejected-connections|repeated-warning|failing-requests|differences)"'

# stays_quiet PATTERN COMMAND…: repeats the command, while no agent's health may match the pattern.
stays_quiet() {
    local end=$((SECONDS + 60 * ${QUIET_MINUTES:-2})) name status=0 watcher
    assert await 60 agents_agree
    watch_health >"$hosts_work/quiet.log" &
    watcher=$!
    while [ "$SECONDS" -lt "$end" ] && [ "$status" = 0 ]; do "${@:2}" || status=1; done
    kill "$watcher"
    for name in "${cluster_hosts[@]}"; do
        log "    $name compared hashes $(on_host "$name" journalctl -u etcd-agent | grep -c "the members' data") times"
    done
    log "    $(grep -c verdict "$hosts_work/quiet.log") reports, $(grep -cE "$1" "$hosts_work/quiet.log") with an alarm"
    ! grep -E -m 3 "$1" "$hosts_work/quiet.log" >&2 && [ "$status" = 0 ]
}

# The hosts are set up one after the other, so the agents may differ for a moment.
agents_agree() {
    local name report
    for name in "${cluster_hosts[@]}"; do
        report=$(api "$name" '/v1/health?fresh=true') && [[ $report != *'"id":"differences"'* ]] || return 1
    done
}

watch_health() {
    local name
    while :; do
        for name in "${cluster_hosts[@]}"; do
            api "$name" '/v1/health?fresh=true'
            echo
            sleep 1
        done
    done
}

# A minute of up to 1,000 writes a second, with leases that expire and a follower that falls behind; then maintenance.
busy_round() {
    local load follower revision
    etcdctl_with_long_timeout host1 check perf --load m --prefix "/load/$SECONDS/" >/dev/null 2>&1 &
    load=$!
    follower=$(first_follower)
    while kill -0 "$load" 2>/dev/null; do
        etcdctl_on host2 put --lease "$(etcdctl_on host2 lease grant 3 2>/dev/null | awk '{ print $2 }')" "/leased/$RANDOM" x >/dev/null 2>&1
        on_host "$follower" sh -c 'systemctl kill -s STOP etcd; sleep 0.5; systemctl kill -s CONT etcd; sleep 1'
    done
    revision=$(etcdctl_with_long_timeout host1 get /health-probe -w json | sed -n 's/.*"revision":\([0-9]*\).*/\1/p')
    check await_idle_cluster && check etcdctl_with_long_timeout host1 compact "$revision" >/dev/null &&
        check exits_with 0 ctl host2 backup now && check exits_with 0 ctl host2 defragment &&
        check exits_with 0 ctl host1 rolling-restart -y --settle 0
}

# The idle time lets the agents classify the elections, and keeps the manual transfer apart from any operation.
maintenance_round() {
    local name
    check exits_with 0 ctl host1 rolling-restart -y --settle 0 && check exits_with 0 ctl host2 backup now && check await_idle_cluster &&
        check exits_with 0 ctl "$(leader_host)" defragment && check restart_agent_with host3 && sleep 20 &&
        check make_leader "$(first_follower)" && sleep 25 || return 1
    for name in "${cluster_hosts[@]}"; do
        [[ $(api "$name" /v1/history) = *'"incidents":[]'* ]] || fail "$name has recorded an incident: $(ctl "$name" history)" || return 1
    done
}

# The first round upgrades. The later ones find nothing to do.
upgrade_round() {
    # The scenario discards the report that has the outages.
    local expected_down
    sleep 30
    if all_members_run "$(release 3.6)"; then
        check exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" upgrade "$(release 3.6)" --yes -- false
    else
        check upgrade_to 3.6
    fi
}
