# shellcheck shell=bash
# Host scenarios for behavior that depends on systemd, dpkg, a power failure or the native binary. Sourced after
# agents.sh. test.sh runs these scenarios by default. With --all, it also runs those in long.sh.
#
# Every scenario starts and ends with a healthy, idle cluster. It lists the members that go down in $expected_down.
# test.sh checks that exactly those members were down, that no two were down at once, that no acknowledged write was
# lost, and that no second cluster was observed, except for $other_cluster_id.
# shellcheck disable=SC2034,SC2046,SC2086,SC2154 # variables are shared with test.sh; lease lists are split intentionally

# Runs first, on hosts that have only etcd installed.
scenario_install() {
    assert for_each_host install_agent && assert await_idle_cluster && assert exits_with 0 on_host host1 etcd-agent --check-config &&
        assert exits_with 0 on_host host1 etcd-health.sh && assert output_contains 'cluster is healthy' || return 1
    [ "${#cluster_hosts[@]}" = 1 ] || [ "$cluster_layout" = kubeadm ] || assert exits_with 0 ctl host1 rolling-restart --dry-run
}

scenario_well_kept_cluster() {
    await 45 is_well_kept || fail "health warns: $output"
}

# Succeeds if no host shows a warning.
is_well_kept() {
    local name
    for name in "${cluster_hosts[@]}"; do
        output=$(ctl "$name" health 2>&1) || return 1
        if grep -i warning <<<"$output" >/dev/null; then
            sleep 1
            return 1
        fi
    done
}

scenario_least_privilege() {
    local user exposure unit forbidden max_tenths=14
    exposure=$(on_host host1 systemd-analyze security etcd-agent.service --no-pager | sed -n 's/.*Overall exposure level[^:]*: \([0-9.]*\).*/\1/p')
    log "    exposure $exposure"
    # If etcd runs as root, so does the agent, which adds 0.8 to the exposure score. The JVM needs executable memory, which
    # adds 0.1.
    [ "$cluster_layout" = debian ] || max_tenths=$((max_tenths + 8))
    [ "$agent_runtime" = native ] || max_tenths=$((max_tenths + 1))
    [ "${exposure/./}" -le "$max_tenths" ] || fail "exposure $exposure" || return 1
    user=$(on_host host1 systemctl show -P User etcd-agent)
    [ "$user" = "$(on_host host1 systemctl show -P User etcd)" ] || fail "the agent runs as $user" || return 1
    assert agent_can_write /var/lib/etcd || return 1
    ! agent_can_write /etc && ! agent_can_write /usr || fail "the sandbox allows writes to system directories" || return 1
    ! on_host host1 systemctl cat etcd | grep -F etcd-agent || fail "the package extends etcd's unit" || return 1
    if [ "$user" != etcd ]; then
        for forbidden in /run/systemd/system /var/spool /var/lib/dpkg /usr/local/bin; do
            ! agent_can_write "$forbidden" || fail "the sandbox lets root write to $forbidden" || return 1
        done
        return 0
    fi
    assert write_root_file /etc/etcd-agent/backup.d/empty 0755 '#!/bin/sh' || return 1
    for unit in etcd-agent-rescue.timer etcd-agent-backup@empty.service; do
        assert await_job "$unit" start || return 1
        assert await_job "$unit" stop || return 1
    done
    assert as_root rm /etc/etcd-agent/backup.d/empty || return 1
    assert helper_grants 'start etcd.service' && assert helper_grants 'reset-failed etcd.service' || return 1
    for forbidden in 'restart dbus.service' 'stop systemd-journald.service' 'start debug-shell.service' 'mask etcd.service' 'disable etcd.service' \
        daemon-reload 'kill etcd.service' 'start etcd-agent-backup@..service' 'start etcd-agent-rescue.service' \
        'set-property etcd.service MemoryMax=1G'; do
        # shellcheck disable=SC2086 # split into arguments
        ! as_etcd systemctl $forbidden && ! helper_grants "$forbidden" || fail "the etcd user can run: systemctl $forbidden" || return 1
    done
}

# helper_grants REQUEST [USER]: sends the request to the helper on host1, by default as etcd's user.
helper_grants() {
    # shellcheck disable=SC2016 # perl's variables
    on_host_quietly host1 setpriv --reuid "${2:-etcd}" --regid etcd --groups etcd-agent perl -MIO::Socket::UNIX -e '
        my $socket = IO::Socket::UNIX->new("/run/etcd-agent-helper.sock") or exit 1;
        print $socket $ARGV[0]; shutdown $socket, 1; exit !grep { $_ eq "ok\n" } <$socket>' "$1"
}

# agent_can_write PATH: succeeds if the path is writable in the agent's mount namespace.
agent_can_write() { on_host_quietly host1 sh -c "nsenter -m -t \$(systemctl show -P MainPID etcd-agent) test -w $1"; }

# Runs a command as etcd's user, without a terminal, so that it cannot prompt for a password.
as_etcd() { on_host_quietly host1 setpriv --reuid etcd --regid etcd --clear-groups "$@"; }

scenario_rolling_restart_under_load() {
    expected_down=("${cluster_hosts[@]}")
    assert exits_with 0 ctl host2 rolling-restart -y --reason 'test'
}

# Hand-written units of Patroni and kube-apiserver depend on etcd's. host1 has the guard, which does too.
scenario_dependent_services_keep_running() {
    local before
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host start_dependents && assert enable_guard host1 && before=$(describe_dependents) || return 1
    assert exits_with 0 ctl host2 rolling-restart -y --settle 0 && assert [ "$(describe_dependents)" = "$before" ] || return 1

    assert freeze_agent_after_stop host1 && assert kill_agent host1 || return 1
    revoke_leases host2 $(lock_leases host2)
    wait_for_background
    assert await_idle_cluster && assert [ "$(describe_dependents)" = "$before" ] && assert guard_is_active host1 || return 1

    # A bound unit did not matter while it was not running.
    assert on_host host2 systemctl start 'bound\x2dclient' && assert exits_with 3 ctl host2 restart &&
        assert output_contains 'would also stop bound\x2dclient.service' && assert exits_with 3 ctl host2 leave -y && assert output_contains no-bound-units &&
        assert exits_with 0 ctl host2 stop --dry-run --override no-bound-units --reason test && assert on_host host2 systemctl stop 'bound\x2dclient' || return 1

    assert exits_with 0 ctl host2 stop && assert exits_with 0 ctl host2 recover --accept-loss host2 --settle 0 &&
        assert [ "$(describe_dependents)" = "$before" ] || return 1
    assert on_host host1 systemctl disable -q --now etcd-agent-guard && assert for_each_host stop_dependents
}

dependent_units=(requiring part indirect)

start_dependents() {
    local unit
    for unit in requiring:Requires=etcd part:PartOf=etcd indirect:BindsTo=requiring 'bound\x2dclient:BindsTo=etcd'; do
        printf '%s\n' '[Unit]' "${unit#*:}.service" After=etcd.service '[Service]' 'ExecStart=sleep infinity' '[Install]' WantedBy=rescue.target \
            >"$(host_root "$1")/etc/systemd/system/${unit%:*}.service"
    done
    # systemd forgets a unit that does not run, unless another one refers to it.
    on_host "$1" systemctl enable -q 'bound\x2dclient' && on_host "$1" systemctl start "${dependent_units[@]}"
}

stop_dependents() { on_host "$1" systemctl stop "${dependent_units[@]}"; }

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
        assert install_breakpoints "$name" && assert set_breakpoint "$name" "${phases[number++ % 3]}" || return 1
    done
    assert exits_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'agent crash test' || return 1
    for _ in "${cluster_hosts[@]}"; do
        assert await 60 find_blocked_host || return 1
        old_pid=$(main_pid "$blocked_host" etcd-agent)
        log "    killing the agent on $blocked_host"
        assert kill_agent "$blocked_host" || return 1
        other=$(other_host "$blocked_host")
        revoke_leases "$other" $(lock_leases "$other")
        # etcd is still in the same state when the new agent starts.
        assert await 60 agent_was_restarted "$blocked_host" "$old_pid" && assert clear_breakpoint "$blocked_host" || return 1
    done
    assert await 120 rollout_is host1 succeeded
}

other_host() { if [ "$1" = host1 ]; then echo host2; else echo host1; fi; }

scenario_rescue_timer_starts_etcd() {
    expected_down=(host3)
    # Shorten the timer, but keep it longer than a stop takes on a busy machine: a start job would cancel the stop job.
    add_drop_in host3 etcd-agent-rescue.timer '[Timer]' OnActiveSec= OnActiveSec=15s
    assert freeze_agent_after_stop host3 && assert on_host host3 systemctl mask --runtime -q etcd-agent.service && assert kill_agent host3 || return 1
    etcd_is_inactive host3 || fail "etcd is already running" || return 1
    assert await 60 member_is_healthy host3 || return 1
    remove_drop_ins host3 etcd-agent-rescue.timer
    on_host host3 systemctl unmask --runtime -q etcd-agent.service
    assert on_host host3 systemctl start etcd-agent.service && wait_for_background
}

scenario_watchdog_restarts_frozen_agent() {
    local old_pid
    expected_down=(host1)
    assert restart_agent_with host1 WatchdogSec=5s && assert await 60 ctl host1 restart --dry-run &&
        assert restart_until_breakpoint host1 stopped || return 1
    old_pid=$(main_pid host1 etcd-agent)
    assert on_host host1 systemctl kill -s STOP --kill-who=main etcd-agent && assert await 60 agent_was_restarted host1 "$old_pid" || return 1
    remove_drop_ins host1 etcd-agent.service
    clear_breakpoint host1
    wait_for_background
}

scenario_host_crash_during_restart() {
    expected_down=(host1)
    assert restart_until_breakpoint host1 stopped || return 1
    host_crash host1
    wait_for_background
    revoke_leases host2 $(lock_leases host2)
    assert exits_with 3 ctl host2 restart && assert output_contains no-other-disruption && assert host_boot host1
}

scenario_partition_during_restart() {
    local status=0
    expected_down=(host2)
    assert restart_until_breakpoint host2 stopped || return 1
    host_disconnect host2
    revoke_leases host1 $(lock_leases host1)
    clear_breakpoint host2
    # The partitioned agent sees no quorum, but must still start etcd.
    assert await 60 etcd_is_starting host2 && assert exits_with 3 ctl host1 restart || status=1
    host_reconnect host2
    wait_for_background
    return "$status"
}

etcd_is_starting() { on_host "$1" systemctl show -P ActiveState etcd | grep -Eqx 'activating|active'; }

scenario_agent_upgrade_during_rollout() {
    local name other leases
    expected_down=("${cluster_hosts[@]}")
    for name in "${cluster_hosts[@]}"; do assert install_breakpoints "$name" && assert set_breakpoint "$name" start || return 1; done
    assert exits_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'agent upgrade test' &&
        assert await 60 find_blocked_host || return 1
    other=$(other_host "$blocked_host")
    leases=$(lock_leases "$other")
    assert for_each_host install_agent || return 1
    revoke_leases "$other" $leases
    for name in "${cluster_hosts[@]}"; do assert clear_breakpoint "$name" || return 1; done
    assert await 120 rollout_is host3 succeeded
}

scenario_full_disk_blocks_restart() {
    # shellcheck disable=SC2016 # expanded on the test host
    assert on_host host2 systemctl stop etcd-agent &&
        assert on_host host2 sh -c 'mount -t tmpfs -o size=64k,mode=0700,uid="$(id -u "$1")" full /var/lib/etcd-agent' sh "$(on_host host2 systemctl show -P User etcd)" &&
        assert on_host host2 mount -t tmpfs -o nr_inodes=1 full /var/tmp &&
        assert on_host host2 systemctl start etcd-agent && assert await 60 agent_reports_healthy host2 || return 1
    on_host host2 sh -c 'head -c 1m /dev/zero >/var/lib/etcd-agent/fill 2>/dev/null'
    # The error message must name the full disk.
    assert exits_with 1 ctl host2 restart && assert output_contains space || return 1
    assert on_host host2 systemctl stop etcd-agent && assert on_host host2 umount /var/lib/etcd-agent /var/tmp && assert on_host host2 systemctl start etcd-agent
}

scenario_recover_rolled_back_member() {
    local victim old_id old_checksums saved_data
    victim=$(first_follower)
    expected_down=("$victim")
    old_id=$(member_id "$victim")
    assert roll_back "$victim" && assert exits_with 1 ctl "$victim" diagnose && assert output_contains rolled-back && assert output_contains 'etcd-agentctl recover' || return 1
    old_checksums=$(checksums "$victim" "$(data_directory)/member")
    assert exits_with 0 ctl "$victim" recover -y --reason 'disk rollback' || return 1
    # The output includes the command that deletes the old data.
    saved_data=$(sed -n 's/.*rm -r -- \([^ ]*\)$/\1/p' <<<"$output" | tail -n 1)
    assert [ "${saved_data#"$(data_directory)"*.removed-"$old_id"-}" != "$saved_data" ] || return 1
    assert on_host "$victim" test -s "$saved_data/snap/db" || return 1
    # With the Kubespray layout, systemd keeps restarting the failed etcd, which modifies its files.
    [ "$cluster_layout" != debian ] || [ "$(checksums "$victim" "$saved_data")" = "$old_checksums" ] || fail "$saved_data differs from the original data" || return 1
    assert on_host "$victim" systemctl restart etcd && assert await 60 is_healthy_voter "$victim" && assert hashes_are_equal
}

# Runs last. Removes the agent from all hosts, including one on which etcd is down.
scenario_removal_and_purge_leave_etcd_running() {
    expected_down=(host3)
    final_check=cluster_is_healthy
    # Do not wait for the restart command, which keeps trying to reconnect to the removed agent.
    assert restart_until_breakpoint host3 stopped && assert for_each_host remove_agent &&
        assert clear_breakpoint host3 && assert await 60 member_is_healthy host3 && assert for_each_host purge_agent
}

remove_agent() {
    assert on_host "$1" dpkg --remove "$(package_name "$agent_runtime")" >"$hosts_work/$1/dpkg.log" 2>&1 || { cat "$hosts_work/$1/dpkg.log" >&2; return 1; }
    on_host "$1" test -d /var/lib/etcd-agent || fail "removing the package deleted the state directory"
}

purge_agent() {
    local leftovers backup=/var/lib/etcd-agent/backups/etcd-20261123T030000Z-r41.db.gz
    assert on_host "$1" install -D /dev/null "$backup" || return 1
    assert on_host "$1" dpkg --purge "$(package_name "$agent_runtime")" >"$hosts_work/$1/dpkg.log" 2>&1 || { cat "$hosts_work/$1/dpkg.log" >&2; return 1; }
    # Other scenarios may have left backups, too.
    assert on_host "$1" test -e "$backup" &&
        assert on_host "$1" find /var/lib/etcd-agent \( -name '*.db*' -o -type d -empty \) -delete || return 1
    # systemd keeps an entry for a backup hook's unit until the next boot.
    leftovers=$(on_host "$1" sh -c 'find /etc /usr/lib /usr/libexec /run /var/lib /var/cache -name "*etcd-agent*" -not -path "/var/lib/dpkg/*" -not -path "/run/systemd/units/*" 2>/dev/null')
    [ -z "$leftovers" ] || fail "left behind: $leftovers"
}
