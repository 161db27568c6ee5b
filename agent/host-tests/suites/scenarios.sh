# shellcheck shell=bash
# Host scenarios for behavior that depends on systemd, dpkg, a power failure or the native binary. test.sh runs these
# scenarios by default. With --all, it also runs those in long.sh.
# shellcheck disable=SC2034,SC2046,SC2086,SC2154 # variables are shared with test.sh; lease lists are split intentionally

# Runs first, on hosts that have only etcd installed.
scenario_install() {
    install_on_all_hosts
}

scenario_well_kept_cluster() {
    check_well_kept_cluster
}

scenario_least_privilege() {
    local user exposure unit forbidden max_tenths=14
    exposure=$(on_host host1 systemd-analyze security etcd-agent.service --no-pager | sed -n 's/.*Overall exposure level[^:]*: \([0-9.]*\).*/\1/p')
    log "    exposure $exposure"
    # If etcd runs as root, so does the agent, which adds 0.8 to the exposure score. The JVM needs executable memory, which
    # adds 0.1.
    [ "$cluster_layout" = debian ] || max_tenths=$((max_tenths + 8))
    [ "$agent_runtime" = native ] || max_tenths=$((max_tenths + 1))
    [ "${exposure/./}" -le "$max_tenths" ] || abort "exposure $exposure"
    user=$(on_host host1 systemctl show -P User etcd-agent)
    [ "$user" = "$(on_host host1 systemctl show -P User etcd)" ] || abort "the agent runs as $user"
    assert agent_can_write /var/lib/etcd
    { ! agent_can_write /etc && ! agent_can_write /usr; } || abort "the sandbox allows writes to system directories"
    ! on_host host1 systemctl cat etcd | grep -F etcd-agent || abort "the package extends etcd's unit"
    if [ "$user" != etcd ]; then
        for forbidden in /run/systemd/system /var/spool /var/lib/dpkg /usr/local/bin; do
            ! agent_can_write "$forbidden" || abort "the sandbox lets root write to $forbidden"
        done
        return 0
    fi
    assert write_root_file /etc/etcd-agent/backup.d/empty 0755 '#!/bin/sh'
    for unit in etcd-agent-rescue.timer etcd-agent-backup@empty.service; do
        assert await_job "$unit" start
        assert await_job "$unit" stop
    done
    assert as_root rm /etc/etcd-agent/backup.d/empty
    assert helper_grants 'start etcd.service'
    assert helper_grants 'reset-failed etcd.service'
    for forbidden in 'restart dbus.service' 'stop systemd-journald.service' 'start debug-shell.service' 'mask etcd.service' 'disable etcd.service' \
        daemon-reload 'kill etcd.service' 'start etcd-agent-backup@..service' 'start etcd-agent-rescue.service' \
        'set-property etcd.service MemoryMax=1G'; do
        # shellcheck disable=SC2086 # split into arguments
        { ! as_etcd systemctl $forbidden && ! helper_grants "$forbidden"; } || abort "the etcd user can run: systemctl $forbidden"
    done
}

# agent_can_write PATH: succeeds if the path is writable in the agent's mount namespace.
agent_can_write() { on_host_quietly host1 sh -c "nsenter -m -t \$(systemctl show -P MainPID etcd-agent) test -w $1"; }

scenario_rolling_restart_under_load() {
    expected_down=("${cluster_hosts[@]}")
    assert exits_with 0 ctl host2 rolling-restart -y --reason 'test'
}

# Hand-written units of Patroni and kube-apiserver depend on etcd's. host1 has the guard, which does too.
scenario_dependent_services_keep_running() {
    local before
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host start_dependents
    assert enable_guard host1
    before=$(describe_dependents) || abort
    assert exits_with 0 ctl host2 rolling-restart -y --settle 0
    assert [ "$(describe_dependents)" = "$before" ]

    assert freeze_agent_after_stop host1
    assert kill_agent host1
    revoke_leases host2 $(lock_leases host2)
    wait_for_background
    assert await_idle_cluster
    assert [ "$(describe_dependents)" = "$before" ]
    assert guard_is_active host1

    # A bound unit did not matter while it was not running.
    assert on_host host2 systemctl start 'bound\x2dclient'
    assert exits_with 3 ctl host2 restart
    assert output_contains 'would also stop bound\x2dclient.service'
    assert exits_with 3 ctl host2 leave -y
    assert output_contains no-bound-units
    assert exits_with 0 ctl host2 stop --dry-run --override no-bound-units --reason test
    assert on_host host2 systemctl stop 'bound\x2dclient'

    assert exits_with 0 ctl host2 stop
    assert exits_with 0 ctl host2 recover --accept-loss host2 --settle 0
    assert [ "$(describe_dependents)" = "$before" ]
    assert on_host host1 systemctl disable -q --now etcd-agent-guard
    assert for_each_host stop_dependents
}

describe_dependents() {
    local name
    for name in "${cluster_hosts[@]}"; do on_host "$name" systemctl show -p MainPID "${dependent_units[@]}" | xargs; done
}

# Kills each agent in a different phase, while systemd stops or starts etcd. The next two scenarios cover the time
# in between.
scenario_agent_crashes_during_rollout() {
    local phases=(stop start started) number=0 name other old_pid
    expected_down=("${cluster_hosts[@]}")
    for name in "${cluster_hosts[@]}"; do
        assert install_breakpoints "$name"
        assert set_breakpoint "$name" "${phases[number++ % 3]}"
    done
    assert exits_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'agent crash test'
    for _ in "${cluster_hosts[@]}"; do
        assert await 60 find_blocked_host
        old_pid=$(main_pid "$blocked_host" etcd-agent)
        log "    killing the agent on $blocked_host"
        assert kill_agent "$blocked_host"
        other=$(other_host "$blocked_host")
        revoke_leases "$other" $(lock_leases "$other")
        # etcd is still in the same state when the new agent starts.
        assert await 60 agent_was_restarted "$blocked_host" "$old_pid"
        assert clear_breakpoint "$blocked_host"
    done
    assert await 120 rollout_is host1 succeeded
}

scenario_rescue_timer_starts_etcd() {
    check_rescue_timer
}

scenario_watchdog_restarts_frozen_agent() {
    local old_pid
    expected_down=(host1)
    assert restart_agent_with host1 WatchdogSec=5s
    assert await 60 ctl host1 restart --dry-run
    assert restart_until_breakpoint host1 stopped
    old_pid=$(main_pid host1 etcd-agent)
    assert on_host host1 systemctl kill -s STOP --kill-who=main etcd-agent
    assert await 60 agent_was_restarted host1 "$old_pid"
    remove_drop_ins host1 etcd-agent.service
    clear_breakpoint host1
    wait_for_background
}

scenario_host_crash_during_restart() {
    expected_down=(host1)
    assert restart_until_breakpoint host1 stopped
    host_crash host1
    wait_for_background
    revoke_leases host2 $(lock_leases host2)
    assert exits_with 3 ctl host2 restart
    assert output_contains no-other-disruption
    assert host_boot host1
}

scenario_partition_during_restart() {
    local status=0
    expected_down=(host2)
    assert restart_until_breakpoint host2 stopped
    host_disconnect host2
    revoke_leases host1 $(lock_leases host1)
    clear_breakpoint host2
    # The partitioned agent sees no quorum, but must still start etcd.
    check await 60 etcd_is_starting host2 && check exits_with 3 ctl host1 restart || status=1
    host_reconnect host2
    wait_for_background
    return "$status"
}

etcd_is_starting() { on_host "$1" systemctl show -P ActiveState etcd | grep -Eqx 'activating|active'; }

scenario_agent_upgrade_during_rollout() {
    local name other leases
    expected_down=("${cluster_hosts[@]}")
    for name in "${cluster_hosts[@]}"; do assert install_breakpoints "$name"; assert set_breakpoint "$name" start; done
    assert exits_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'agent upgrade test'
    assert await 60 find_blocked_host
    other=$(other_host "$blocked_host")
    leases=$(lock_leases "$other")
    assert for_each_host install_agent
    revoke_leases "$other" $leases
    for name in "${cluster_hosts[@]}"; do assert clear_breakpoint "$name"; done
    assert await 120 rollout_is host3 succeeded
}

scenario_full_disk_blocks_restart() {
    # shellcheck disable=SC2016 # expanded on the test host
    assert on_host host2 systemctl stop etcd-agent
    # shellcheck disable=SC2016 # expanded on the test host
    assert on_host host2 sh -c 'mount -t tmpfs -o size=64k,mode=0700,uid="$(id -u "$1")" full /var/lib/etcd-agent' sh "$(on_host host2 systemctl show -P User etcd)"
    assert on_host host2 mount -t tmpfs -o nr_inodes=1 full /var/tmp
    assert on_host host2 systemctl start etcd-agent
    assert await 60 agent_reports_healthy host2
    on_host host2 sh -c 'head -c 1m /dev/zero >/var/lib/etcd-agent/fill 2>/dev/null'
    # The error message must name the full disk.
    assert exits_with 1 ctl host2 restart
    assert output_contains space
    assert on_host host2 systemctl stop etcd-agent
    assert on_host host2 umount /var/lib/etcd-agent /var/tmp
    assert on_host host2 systemctl start etcd-agent
}

scenario_recover_rolled_back_member() {
    local victim old_id old_checksums saved_data
    victim=$(first_follower)
    expected_down=("$victim")
    old_id=$(member_id "$victim")
    assert roll_back "$victim"
    assert exits_with 1 ctl "$victim" diagnose
    assert output_contains rolled-back
    assert output_contains 'etcd-agentctl recover'
    old_checksums=$(checksums "$victim" "$(data_directory)/member")
    assert exits_with 0 ctl "$victim" recover -y --reason 'disk rollback'
    # The output includes the command that deletes the old data.
    saved_data=$(sed -n 's/.*rm -r -- \([^ ]*\)$/\1/p' <<<"$output" | tail -n 1)
    assert [ "${saved_data#"$(data_directory)"*.removed-"$old_id"-}" != "$saved_data" ]
    assert on_host "$victim" test -s "$saved_data/snap/db"
    # With the Kubespray layout, systemd keeps restarting the failed etcd, which modifies its files.
    [ "$cluster_layout" != debian ] || [ "$(checksums "$victim" "$saved_data")" = "$old_checksums" ] || abort "$saved_data differs from the original data"
    assert on_host "$victim" systemctl restart etcd
    assert await 60 is_healthy_voter "$victim"
    assert hashes_are_equal
}

# Runs last. Removes the agent from all hosts, including one on which etcd is down.
scenario_removal_and_purge_leave_etcd_running() {
    expected_down=(host3)
    final_check=cluster_is_healthy
    # Do not wait for the restart command, which keeps trying to reconnect to the removed agent.
    assert restart_until_breakpoint host3 stopped
    assert for_each_host remove_agent
    assert clear_breakpoint host3
    assert await 60 member_is_healthy host3
    assert for_each_host purge_agent
}
