# shellcheck shell=bash
# Host scenarios for behavior that depends on systemd, polkit, dpkg, a power failure or the native binary. Sourced after
# agents.sh. test.sh runs them, and with --all also those in long.sh.
#
# Every scenario starts and ends with a healthy, idle cluster. It lists the members that go down in $expected_down.
# test.sh checks that exactly those were down, never two at once, and that no acknowledged write was lost.
# shellcheck disable=SC2034,SC2046,SC2086,SC2154 # variables are shared with test.sh; lease lists are split intentionally

# Runs first, on hosts that have only etcd installed.
scenario_install_and_it_works() {
    must on_each install_agent && must becomes_calm && must ends_with 0 on host1 etcd-agent --check-config &&
        must ends_with 0 on host1 etcd-health.sh && must says 'cluster is healthy' &&
        must ends_with 0 ctl host1 rolling-restart --dry-run
}

scenario_the_agent_may_do_no_more_than_it_needs() {
    local user exposure unit forbidden
    exposure=$(on host1 systemd-analyze security etcd-agent.service --no-pager | sed -n 's/.*Overall exposure level[^:]*: \([0-9.]*\).*/\1/p')
    say "    exposure $exposure"
    # If etcd runs as root, so does the agent, which adds 0.8 to the exposure score.
    awk -v e="$exposure" -v max="$([ "$cluster_layout" = debian ] && printf 1.4 || printf 2.2)" \
        'BEGIN { exit !(e != "" && e <= max) }' || fail "exposure $exposure" || return 1
    user=$(on host1 systemctl show -P User etcd-agent)
    [ "$user" = "$(on host1 systemctl show -P User etcd)" ] || fail "the agent runs as $user" || return 1
    must sandbox_is_open_for /var/lib/etcd && must sandbox_is_open_for /var/lib/etcd-agent-join/etcd.env || return 1
    ! sandbox_is_open_for /var/lib && ! sandbox_is_open_for /etc && ! sandbox_is_open_for /usr || fail "the sandbox allows writes to system directories" || return 1
    # systemd reads this file as root.
    [ "$(on host1 stat -c '%U %a' /var/lib/etcd-agent-join /var/lib/etcd-agent-join/etcd.env | xargs)" = "root 755 $user 640" ] ||
        fail "wrong owner or mode of the join file: $(on host1 ls -la /var/lib/etcd-agent-join)" || return 1
    must on host1 sh -c "systemctl show -P EnvironmentFiles etcd | tail -n 1 | grep -qxF '/var/lib/etcd-agent-join/etcd.env (ignore_errors=yes)'" || return 1
    [ "$user" = etcd ] || return 0
    ! as_etcd ln -sf /etc/shadow /var/lib/etcd-agent-join/etcd.env || fail "the etcd user can replace the join file with a symlink" || return 1
    must can_be_held host1 || return 1
    for unit in etcd-agent-rescue.timer etcd-agent-hook@breakpoint.service; do
        must as_etcd systemctl start "$unit" && must as_etcd systemctl stop "$unit" || return 1
    done
    must as_etcd systemctl start etcd.service && must as_etcd systemctl reset-failed etcd.service || return 1
    for forbidden in 'restart dbus.service' 'stop polkit.service' 'start debug-shell.service' 'mask etcd.service' 'disable etcd.service' \
        daemon-reload 'kill etcd.service' 'start etcd-agent-hook@..service' 'start etcd-agent-rescue.service' \
        'set-property etcd.service MemoryMax=1G'; do
        # shellcheck disable=SC2086 # split into arguments
        ! as_etcd systemctl $forbidden || fail "the etcd user can run: systemctl $forbidden" || return 1
    done
}

# agent_can_write PATH: succeeds if the path is writable in the agent's mount namespace.
sandbox_is_open_for() { on_quietly host1 sh -c "nsenter -m -t \$(systemctl show -P MainPID etcd-agent) test -w $1"; }

# Runs a command as etcd's user, without a terminal to ask for a password.
as_etcd() { on_quietly host1 setpriv --reuid etcd --regid etcd --clear-groups "$@"; }

scenario_rolling_restart_under_load() {
    down=("${cluster_hosts[@]}")
    must ends_with 0 ctl host2 rolling-restart -y --reason 'test'
}

# Kills each agent in a different phase, while systemd stops or starts etcd. The next two scenarios cover the hook
# phase.
scenario_agents_killed_in_three_phases_of_a_rollout() {
    local phases=(stop start started) number=0 name other before
    down=("${cluster_hosts[@]}")
    for name in "${cluster_hosts[@]}"; do
        must can_be_held "$name" && must hold "$name" "${phases[number++ % 3]}" || return 1
    done
    must ends_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'agent crash test' || return 1
    for _ in "${cluster_hosts[@]}"; do
        must await 60 one_is_held || return 1
        before=$(main_pid "$held" etcd-agent)
        say "    killing the agent on $held"
        must kill_agent "$held" || return 1
        other=$(another_than "$held")
        revoke "$other" $(leases_of_lock "$other")
        # etcd is still in the same state when the new agent starts.
        must await 60 another_agent "$held" "$before" && must let_go "$held" || return 1
    done
    must await 120 rollout_is host1 succeeded
}

another_than() { if [ "$1" = host1 ]; then echo host2; else echo host1; fi; }

scenario_rescue_timer_brings_etcd_back_when_the_agent_is_broken() {
    down=(host3)
    # Shorten the timer, but keep it longer than a stop takes on a busy machine: a start job would cancel the stop job.
    setting host3 etcd-agent-rescue.timer '[Timer]' OnActiveSec= OnActiveSec=15s
    must restart_held host3 between && must on host3 systemctl mask --runtime -q etcd-agent.service && must kill_agent host3 || return 1
    [ "$(on host3 systemctl is-active etcd)" = inactive ] || fail "etcd is already running" || return 1
    must await 60 member_is_healthy host3 || return 1
    let_go host3
    usual_settings host3 etcd-agent-rescue.timer
    on host3 systemctl unmask --runtime -q etcd-agent.service
    must on host3 systemctl start etcd-agent.service && outcome
}

scenario_a_frozen_agent_is_killed_by_the_watchdog_and_the_next_one_starts_etcd() {
    local before
    down=(host1)
    must agent_with host1 WatchdogSec=5s && must restart_held host1 between || return 1
    before=$(main_pid host1 etcd-agent)
    must on host1 systemctl kill -s STOP --kill-whom=main etcd-agent && must await 60 another_agent host1 "$before" || return 1
    usual_settings host1 etcd-agent.service
    let_go host1
    outcome
}

scenario_host_crashed_in_mid_restart() {
    down=(host1)
    must restart_held host1 between || return 1
    host_crash host1
    outcome
    revoke host2 $(leases_of_lock host2)
    must ends_with 3 ctl host2 restart && must says no-other-disruption && must host_boot host1
}

scenario_network_cut_in_mid_restart() {
    local status=0
    down=(host2)
    must restart_held host2 between || return 1
    host_cut_off host2
    revoke host1 $(leases_of_lock host1)
    let_go host2
    # The partitioned agent sees no quorum, but must still start etcd.
    must await 60 is_told_to_start host2 && must ends_with 3 ctl host1 restart || status=1
    host_reconnect host2
    outcome
    return "$status"
}

is_told_to_start() { on "$1" systemctl show -P ActiveState etcd | grep -Eqx 'activating|active'; }

scenario_agents_upgraded_during_a_rollout() {
    local name other leases
    down=("${cluster_hosts[@]}")
    # Do not block in a hook: if a hook finishes while its agent is down, its result is unknown and the rollout pauses.
    for name in "${cluster_hosts[@]}"; do must can_be_held "$name" && must hold "$name" start || return 1; done
    must ends_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'agent upgrade test' &&
        must await 60 one_is_held || return 1
    other=$(another_than "$held")
    leases=$(leases_of_lock "$other")
    must on_each install_agent || return 1
    revoke "$other" $leases
    for name in "${cluster_hosts[@]}"; do must let_go "$name" || return 1; done
    must await 120 rollout_is host3 succeeded
}

scenario_full_disk_stops_nothing() {
    # shellcheck disable=SC2016 # for the host's shell
    must on host2 systemctl stop etcd-agent &&
        must on host2 sh -c 'mount -t tmpfs -o size=64k,mode=0700,uid="$(id -u "$1")" full /var/lib/etcd-agent' sh "$(on host2 systemctl show -P User etcd)" &&
        must on host2 mount -t tmpfs -o nr_inodes=1 full /var/tmp &&
        must on host2 systemctl start etcd-agent && must await 60 all_is_well_for host2 || return 1
    on host2 sh -c 'head -c 1m /dev/zero >/var/lib/etcd-agent/fill 2>/dev/null'
    # The error message must name the full disk.
    must ends_with 1 ctl host2 restart && must says space || return 1
    must on host2 systemctl stop etcd-agent && must on host2 umount /var/lib/etcd-agent /var/tmp && must on host2 systemctl start etcd-agent
}

scenario_a_rolled_back_member_is_recovered_under_load() {
    local broken old_id before saved_data
    broken=$(first_follower)
    down=("$broken")
    old_id=$(member_id "$broken")
    must roll_back "$broken" && must ends_with 1 ctl "$broken" diagnose && must says rolled-back && must says 'etcd-agentctl recover' || return 1
    before=$(checksums "$broken" "$(data_directory)/member")
    must ends_with 0 ctl "$broken" recover -y --reason 'disk rollback' || return 1
    # The output has the command that deletes the old data.
    saved_data=$(sed -n 's/.*rm -r -- \([^ ]*\)$/\1/p' <<<"$said" | tail -n 1)
    must [ "${saved_data#"$(data_directory)"*.removed-"$old_id"-}" != "$saved_data" ] || return 1
    must on "$broken" test -s "$saved_data/snap/db" || return 1
    # With the Kubespray layout, systemd keeps restarting the failed etcd, which modifies its files.
    [ "$cluster_layout" != debian ] || [ "$(checksums "$broken" "$saved_data")" = "$before" ] || fail "$saved_data differs from the original data" || return 1
    must ends_with 0 on "$broken" env ETCDCTL_API=3 etcdctl snapshot status "$(kept_snapshot "$broken")" -w json && must says totalKey || return 1
    # The next start of etcd must not join again.
    must join_file_is_empty "$broken" && must on "$broken" systemctl restart etcd && must await 60 is_whole "$broken" && must hashes_are_equal
}

# Prints the path of the agent's latest snapshot.
kept_snapshot() { on "$1" find /var/lib/etcd-agent -name '*.db' -printf '%T@ %p\n' | sort -n | tail -n 1 | cut -d ' ' -f 2; }

# Runs last. Removes the agents, one of them while its etcd is down.
scenario_removal_and_purge_leave_etcd_running() {
    down=(host3)
    calm_by=cluster_is_healthy
    # The restart command waits for an agent that never returns, so this scenario does not wait for it.
    must is_not_removed_while_it_replaces_the_member host1 && must restart_held host3 between && must on_each remove_agent &&
        must await 60 member_is_healthy host3 && must let_go host3 && must on_each purge_agent
}

is_not_removed_while_it_replaces_the_member() {
    on "$1" sh -c 'echo ETCD_INITIAL_CLUSTER_STATE=existing >"$1"' sh "$join_file"
    ! on "$1" dpkg --remove etcd-agent >"$hosts_work/$1/dpkg.log" 2>&1 && on "$1" systemctl is-active -q etcd-agent &&
        on "$1" truncate -s 0 "$join_file"
}

remove_agent() {
    # dpkg does not remove the operator's hooks.
    rm -f "$(host_root "$1")/etc/etcd-agent/hooks.d/breakpoint"
    must on "$1" dpkg --remove etcd-agent >"$hosts_work/$1/dpkg.log" 2>&1 || { cat "$hosts_work/$1/dpkg.log" >&2; return 1; }
    on "$1" test -d /var/lib/etcd-agent || fail "removing the package deleted the state directory"
}

purge_agent() {
    local leftovers backup=/var/lib/etcd-agent/backups/etcd-20261123T030000Z-r41.db.gz
    must on "$1" install -D /dev/null "$backup" || return 1
    must on "$1" dpkg --purge etcd-agent >"$hosts_work/$1/dpkg.log" 2>&1 || { cat "$hosts_work/$1/dpkg.log" >&2; return 1; }
    # Other scenarios may have left backups and snapshots, too.
    must on "$1" test -e "$backup" &&
        must on "$1" find /var/lib/etcd-agent \( -name '*.db*' -o -type d -empty \) -delete || return 1
    # systemd keeps an entry for a hook's unit until the next boot.
    leftovers=$(on "$1" sh -c 'find /etc /usr/lib /run /var/lib -name "*etcd-agent*" -not -path "/var/lib/dpkg/*" -not -path "/run/systemd/units/*" 2>/dev/null')
    [ -z "$leftovers" ] || fail "left behind: $leftovers"
}
