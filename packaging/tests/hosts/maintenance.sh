# shellcheck shell=bash
# Host scenarios for patching and rebooting, and for an etcd that other programs start during a maintenance.
# Sourced after remote.sh, whose conventions apply. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

patch_day="etcd-agentctl --host $sudo_hosts rolling-restart --settle 0 --reboot"

scenario_maintenance_command_outlasts_neighbor() {
    local name
    expected_down=("${cluster_hosts[@]}")
    assert create_operator || return 1
    assert for_each_host start_neighbor always || return 1
    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 -- \
        sh -c 'until systemctl -q is-active etcd; do sleep 0.2; done; echo ETCD_MAX_TXN_OPS=300 >>/etc/default/etcd' || return 1
    log "$output"
    for name in "${cluster_hosts[@]}"; do
        assert on_host "$name" grep -qz MAX_TXN_OPS=300 "/proc/$(main_pid "$name" etcd)/environ" || return 1
        assert on_host "$name" systemctl stop neighbor || return 1
    done
}

scenario_maintenance_shows_start_and_boot() {
    expected_down=(host2)
    assert exits_with 0 ctl host2 stop --reason 'new disk' || return 1
    assert on_host host2 systemctl start etcd || return 1
    shows_first_screen host2 'runs again' || return 1
    assert on_host host2 systemctl --no-block reboot || return 1
    assert complete_reboot host2 || return 1
    assert await 60 agent_responds host2 || return 1
    shows_first_screen host1 'runs again' || return 1
    run_printed_step host1
}

scenario_maintenance_data_moved_under_etcd() {
    assert start_neighbor always host2 || return 1
    assert exits_with 0 ctl host2 stop || return 1
    assert await 60 on_host host2 systemctl -q is-active etcd || return 1
    assert replace_data_with_copy host2 || return 1
    assert exits_with 3 ctl host2 start || return 1
    log "$output"
    assert exits_with 3 ctl host3 restart || return 1
    shows_first_screen host1 'deleted or replaced' || return 1
    assert exits_with 5 ctl host2 health || return 1
    assert output_contains 'deleted or replaced' || return 1
    assert on_host host2 systemctl stop neighbor || return 1
    expected_status=1 run_printed_step host2 || return 1
    assert output_contains 'host2 has replaced member' || return 1
    assert output_contains 'systemctl start neighbor.service' || return 1
    ends_incident
}

# While logind holds the shutdown back, a start would succeed, and let the next member be stopped.
scenario_maintenance_delayed_shutdown() {
    expected_down=(host2)
    assert on_host host2 sh -c 'echo InhibitDelayMaxSec=5min >>/etc/systemd/logind.conf && systemctl restart systemd-logind' || return 1
    assert on_host host2 systemd-run -q -u delay systemd-inhibit --what=shutdown --mode=delay sleep 600 || return 1
    assert await 20 on_host host2 sh -c 'systemd-inhibit --list | grep -q delay' || return 1
    assert start_neighbor no host2 || return 1
    assert exits_with 0 ctl host2 restart --settle 0 -- systemctl reboot || return 1
    log "$output"
    assert exits_with 3 ctl host3 restart --dry-run || return 1
    assert on_host host2 systemctl --no-block stop delay || return 1
    assert complete_reboot host2 || return 1
    assert await_idle_cluster || return 1
    assert exits_with 0 ctl host2 history "$(api host2 /v1/operations | grep -oE '[0-9]{8}-[0-9]{6}-[0-9a-f]{8}' | head -n 1)" || return 1
    log "$output"
    assert output_contains 'systemctl start neighbor.service'
}

scenario_maintenance_reboot_refused() {
    local unit old_boot_ids
    old_boot_ids=$(boot_ids)
    assert create_operator || return 1
    assert make_leader host1 || return 1
    assert exits_with 2 on_admin sh -c "$patch_day" || return 1
    for unit in etcd etcd-agent; do
        assert on_host host1 systemctl disable -q "$unit" || return 1
        assert exits_with 3 on_admin sh -c "$patch_day --yes" || return 1
        log "$output"
        run_printed_step host1 enable || return 1
    done
    assert exits_with 0 on_admin sh -c "$patch_day --dry-run" || return 1
    log "$output"
    assert exits_with 0 on_admin sh -c "$patch_day --yes --if-required" || return 1
    log "$output"
    assert verify_report || return 1

    expected_down=(host2)
    assert exits_with 1 on_admin sh -c "$patch_day --yes -- false" || return 1
    log "$output"
    assert await_idle_cluster || return 1
    assert exits_with 1 on_admin sh -c "$patch_day --yes -- systemctl disable -q etcd" || return 1
    log "$output"
    assert on_host host2 systemctl enable -q etcd || return 1
    assert [ "$(boot_ids)" = "$old_boot_ids" ]
}

scenario_maintenance_patch_day() {
    assert create_operator || return 1
    assert make_leader host1 || return 1
    patches_all_hosts 'host2 host3 host1' run_on_terminal "$admin_host" "$patch_day -- sh -c '$reinstall'"
}

scenario_maintenance_patch_day_from_guarded_member() {
    local name
    assert create_operator || return 1
    assert cp "$(host_root "$admin_host")"/root/.ssh/{id_ed25519,known_hosts} "$(host_root host2)/root/.ssh/" || return 1
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" systemctl enable -q --now etcd-agent-guard || return 1; done
    assert make_leader host1 || return 1
    patches_all_hosts 'host3 host1 host2' on_host host2 systemd-run -q -p TimeoutStopSec=infinity -p StandardOutput=truncate:/root/patch.out \
        sh -c "exec $patch_day --yes -- sh -c '$reinstall && systemctl restart etcd'" || return 1
    log "$(on_host host2 cat /root/patch.out)"
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" systemctl disable -q --now etcd-agent-guard || return 1; done
}

# One of two runs that begin together is refused.
scenario_maintenance_two_operators() {
    local operator name pids=()
    expected_down=("${cluster_hosts[@]}")
    assert create_operator || return 1
    for operator in first second; do
        on_admin sh -c "$patch_day --yes -- touch /root/$operator" >"$hosts_work/$operator.out" 2>&1 &
        pids+=($!)
    done
    assert await 400 boots_hosts_until_exited "${pids[@]}" || return 1
    log "$(cat "$hosts_work"/{first,second}.out)"
    operator=$(grep -l '3 of 3 hosts are done' "$hosts_work"/{first,second}.out | xargs basename -s .out)
    assert [ "$(grep -l 'Rolling reboot, requested by' "$hosts_work"/{first,second}.out | wc -l)" = 1 ] || return 1
    for name in "${cluster_hosts[@]}"; do
        assert [ "$(on_host "$name" ls /root | grep -xE 'first|second')" = "$operator" ] || return 1
    done
}

# The workstation dies while etcd stops, while the command runs, and while the host is off.
scenario_maintenance_workstation_killed() {
    local step
    expected_down=(host2)
    assert create_operator || return 1
    assert for_each_host install_breakpoints || return 1
    for step in stop command off; do
        assert make_leader host1 || return 1
        assert set_breakpoint host2 "$step" || return 1
        start_job "$admin_host" sh -c "exec $patch_day --yes -- /usr/local/bin/breakpoint command"
        if [ "$step" = off ]; then assert await_shutdown host2; else assert await 120 is_at_breakpoint host2; fi || return 1
        assert on_admin sh -c 'kill -s KILL -- "-$(cat /run/job)"' || return 1
        wait_for_background
        assert exits_with 3 ctl host3 restart --dry-run || return 1
        [ "$step" = off ] || assert clear_breakpoint host2 || return 1
        assert complete_reboot host2 || return 1
        assert await_idle_cluster || return 1
    done
}

# Nobody is left to tell whether the command has ended, so the member waits for the step that health prints.
scenario_maintenance_local_client_killed() {
    expected_down=(host2)
    assert install_breakpoints host2 || return 1
    assert set_breakpoint host2 stop || return 1
    start_job host2 etcd-agentctl restart --reboot --yes
    assert await 120 is_at_breakpoint host2 || return 1
    assert on_host host2 sh -c 'kill -s KILL -- "-$(cat /run/job)"' || return 1
    wait_for_background
    assert clear_breakpoint host2 || return 1
    shows_first_screen host2 'etcd-agentctl start' || return 1
    run_printed_step host2 || return 1

    start_job host2 etcd-agentctl restart --reboot --yes -- sh -c 'echo running; exec sleep 600'
    signal_job KILL '^running' || return 1
    shows_first_screen host2 'etcd-agentctl start' || return 1
    run_printed_step host2
}

scenario_maintenance_has_owner() {
    local name
    expected_down=(host2)
    start_job host2 etcd-agentctl restart -- sh -c 'touch /run/patching; exec sleep 600'
    assert await 60 on_host host2 test -e /run/patching || return 1
    for name in host2 host1; do
        assert await 20 health_mentions "$name" "runs 'sh'" || return 1
        shows_first_screen "$name" 'wait for that to end' || return 1
        assert output_lacks 'etcd-agentctl start' || return 1
    done
    assert exits_with 3 ctl host2 start || return 1
    assert on_host host2 systemctl restart etcd-agent || return 1
    assert exits_with 3 ctl host2 start || return 1
    assert output_contains no-live-owner || return 1

    assert on_host host2 sh -c 'rm /run/patching; kill -s KILL -- "-$(cat /run/job)"' || return 1
    wait_for_background
    shows_first_screen host2 'etcd-agentctl start' || return 1
    run_printed_step host2
}

# A unit that has failed stays so after 'systemctl stop', so only the agent's own stop can tell it.
scenario_maintenance_stop_after_failed_restart() {
    expected_down=(host2)
    assert fail_restart_with Restart=no || return 1
    assert output_contains 'etcd-agentctl stop' || return 1
    assert exits_with 0 ctl host2 stop || return 1
    stays_down_until_start
}

scenario_maintenance_systemctl_stop_after_failed_restart() {
    expected_down=(host2)
    assert fail_restart_with Restart=on-failure RestartSec=3 || return 1
    assert on_host host2 systemctl stop etcd || return 1
    assert await 30 health_mentions host2 'etcd-agentctl start' || return 1
    stays_down_until_start
}

scenario_maintenance_stop_after_hanging_start() {
    expected_down=(host2)
    assert on_host host2 sh -c 'echo ETCD_AGENT_VERIFY_TIMEOUT=10 >>/etc/default/etcd-agent && systemctl restart etcd-agent' || return 1
    assert await_idle_cluster || return 1
    assert fail_restart_with 'ExecStartPre=/bin/sh -c "while test -e /run/broken; do sleep 1; done"' || return 1
    assert exits_with 0 ctl host2 stop || return 1
    assert on_host host2 sed -i /^ETCD_AGENT_VERIFY_TIMEOUT=10/d /etc/default/etcd-agent || return 1
    stays_down_until_start
}

# fail_restart_with LINE…: etcd fails to start for as long as /run/broken exists, which no preflight can know.
fail_restart_with() {
    add_drop_in host2 etcd.service '[Unit]' StartLimitIntervalSec=0 '[Service]' "$@" 'ExecStartPre=/usr/bin/test ! -e /run/broken' &&
        on_host host2 touch /run/broken && exits_with 1 ctl host2 restart
}

# A new agent answers only after its first pass of crash recovery, which would have started etcd.
stays_down_until_start() {
    assert on_host host2 sh -c 'rm /run/broken && systemctl restart etcd-agent' || return 1
    assert exits_with 3 ctl host2 restart || return 1
    assert on_host host2 sh -c '! systemctl -q is-active etcd etcd-agent-rescue.timer' || return 1
    assert exits_with 3 ctl host3 restart || return 1
    assert remove_drop_ins host2 etcd.service || return 1
    assert exits_with 0 ctl host2 start
}

# Takes the ten minutes for which the client waits.
scenario_maintenance_host_stays_off() {
    local step
    expected_down=("${cluster_hosts[@]}")
    assert create_operator || return 1
    assert make_leader host1 || return 1
    assert exits_with 1 on_admin sh -c "$patch_day --yes" || return 1
    log "$output"
    assert output_contains 'host2 has not returned' || return 1
    step=$(grep -o 'etcd-agentctl rolling-restart .*' <<<"$output")
    assert exits_with 3 ctl host3 restart --dry-run || return 1
    assert exits_with 6 on_admin sh -c "$step" || return 1
    assert output_contains 'host1 reports: host2 ' || return 1
    assert await 60 history_mentions host3 'host2 was not back 10 min after its planned reboot' || return 1
    assert complete_reboot host2 || return 1
    assert await_idle_cluster || return 1
    assert make_leader host1 || return 1
    patches_all_hosts 'host3 host1' on_admin sh -c "$step"
}

# --- Fixtures --------------------------------------------------------------------------------------

# The copy has another inode, as after a move to another volume.
replace_data_with_copy() { on_host "$1" sh -c 'cp -a "$1" "$1.new" && rm -r "$1" && mv "$1.new" "$1"' sh "$(data_directory)/member"; }

# patches_all_hosts ORDER COMMAND…: the command succeeds, and the hosts reboot in this order.
patches_all_hosts() {
    local name
    expected_down=("${cluster_hosts[@]}")
    run_in_background "${@:2}"
    for name in $1; do
        complete_reboot "$name" || fail "$name has not rebooted: $(cat "$hosts_work/background.out")" || return 1
    done
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 0 ]
}

# boots_hosts_until_exited PID…: boots each host that has shut down, and succeeds once the processes have ended.
boots_hosts_until_exited() {
    local name pid
    for name in "${cluster_hosts[@]}"; do
        ! has_exited "$(cat "$hosts_work/$name/nspawn")" || complete_reboot "$name"
    done
    for pid; do has_exited "$pid" || return 1; done
}
