# shellcheck shell=bash
# Host scenarios for patching and rebooting, and for an etcd that other programs start during a maintenance. Needs three
# hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_maintenance_command_outlasts_neighbor() {
    local name
    expected_down=("${cluster_hosts[@]}")
    assert create_operator
    assert for_each_host start_neighbor always
    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 -- \
        sh -c 'until systemctl -q is-active etcd; do sleep 0.2; done; echo ETCD_MAX_TXN_OPS=300 >>/etc/default/etcd'
    log "$output"
    for name in "${cluster_hosts[@]}"; do
        assert on_host "$name" grep -qz MAX_TXN_OPS=300 "/proc/$(main_pid "$name" etcd)/environ"
        assert on_host "$name" systemctl stop neighbor
    done
}

scenario_maintenance_shows_start_and_boot() {
    expected_down=(host2)
    assert exits_with 0 ctl host2 stop --reason 'new disk'
    assert on_host host2 systemctl start etcd
    assert shows_first_screen host2 'runs again'
    assert on_host host2 systemctl --no-block reboot
    assert complete_reboot host2
    assert await 60 agent_responds host2
    assert shows_first_screen host1 'runs again'
    run_printed_step host1
}

scenario_maintenance_data_moved_under_etcd() {
    assert start_neighbor always host2
    assert exits_with 0 ctl host2 stop
    assert await 60 on_host host2 systemctl -q is-active etcd
    assert replace_data_with_copy host2
    assert exits_with 3 ctl host2 start
    log "$output"
    assert exits_with 3 ctl host3 restart
    assert shows_first_screen host1 'deleted or replaced'
    assert exits_with 5 ctl host2 health
    assert output_contains 'deleted or replaced'
    assert on_host host2 systemctl stop neighbor
    expected_status=1 assert run_printed_step host2
    assert output_contains 'host2 has replaced member'
    assert output_contains 'systemctl start neighbor.service'
    ends_incident
}

# While logind holds the shutdown back, a start would succeed, and let the next member be stopped.
scenario_maintenance_delayed_shutdown() {
    expected_down=(host2)
    assert on_host host2 sh -c 'echo InhibitDelayMaxSec=5min >>/etc/systemd/logind.conf && systemctl restart systemd-logind'
    assert on_host host2 systemd-run -q -u delay systemd-inhibit --what=shutdown --mode=delay sleep 600
    assert await 20 on_host host2 sh -c 'systemd-inhibit --list | grep -q delay'
    assert start_neighbor no host2
    assert exits_with 0 ctl host2 restart --settle 0 -- systemctl reboot
    log "$output"
    assert exits_with 3 ctl host3 restart --dry-run
    assert on_host host2 systemctl --no-block stop delay
    assert complete_reboot host2
    assert await_idle_cluster
    assert exits_with 0 ctl host2 history "$(api host2 /v1/operations | grep -oE '[0-9]{8}-[0-9]{6}-[0-9a-f]{8}' | head -n 1)"
    log "$output"
    assert output_contains 'systemctl start neighbor.service'
}

scenario_maintenance_reboot_refused() {
    local unit old_boot_ids
    old_boot_ids=$(boot_ids)
    assert create_operator
    assert make_leader host1
    assert exits_with 2 on_admin sh -c "$patch_day"
    for unit in etcd etcd-agent; do
        assert on_host host1 systemctl disable -q "$unit"
        assert exits_with 3 on_admin sh -c "$patch_day --yes"
        log "$output"
        assert run_printed_step host1 enable
    done
    assert exits_with 0 on_admin sh -c "$patch_day --dry-run"
    log "$output"
    assert exits_with 0 on_admin sh -c "$patch_day --yes --if-required"
    log "$output"
    assert verify_report

    expected_down=(host2)
    assert exits_with 1 on_admin sh -c "$patch_day --yes -- false"
    log "$output"
    assert await_idle_cluster
    assert exits_with 1 on_admin sh -c "$patch_day --yes -- systemctl disable -q etcd"
    log "$output"
    assert on_host host2 systemctl enable -q etcd
    assert [ "$(boot_ids)" = "$old_boot_ids" ]
}

scenario_maintenance_patch_day() {
    assert create_operator
    assert make_leader host1
    patches_all_hosts 'host2 host3 host1' run_on_terminal "$admin_host" "$patch_day -- sh -c '$reinstall'"
}

scenario_maintenance_patch_day_from_guarded_member() {
    local name
    assert create_operator
    assert cp "$(host_root "$admin_host")"/root/.ssh/{id_ed25519,known_hosts} "$(host_root host2)/root/.ssh/"
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" systemctl enable -q --now etcd-agent-guard; done
    assert make_leader host1
    assert patches_all_hosts 'host3 host1 host2' on_host host2 systemd-run -q -p TimeoutStopSec=infinity -p StandardOutput=truncate:/root/patch.out \
        sh -c "exec $patch_day --yes -- sh -c '$reinstall && systemctl restart etcd'"
    log "$(on_host host2 cat /root/patch.out)"
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" systemctl disable -q --now etcd-agent-guard; done
}

# One of two runs that begin together is refused.
scenario_maintenance_two_operators() {
    local operator name pids=()
    expected_down=("${cluster_hosts[@]}")
    assert create_operator
    for operator in first second; do
        on_admin sh -c "$patch_day --yes -- touch /root/$operator" >"$hosts_work/$operator.out" 2>&1 &
        pids+=($!)
    done
    assert await 400 boots_hosts_until_exited "${pids[@]}"
    log "$(cat "$hosts_work"/{first,second}.out)"
    operator=$(grep -l '3 of 3 hosts are done' "$hosts_work"/{first,second}.out | xargs basename -s .out)
    assert [ "$(grep -l 'Rolling reboot, requested by' "$hosts_work"/{first,second}.out | wc -l)" = 1 ]
    for name in "${cluster_hosts[@]}"; do
        assert [ "$(on_host "$name" ls /root | grep -xE 'first|second')" = "$operator" ]
    done
}

# The workstation dies while etcd stops, while the command runs, and while the host is off.
scenario_maintenance_workstation_killed() {
    local step
    expected_down=(host2)
    assert create_operator
    assert for_each_host install_breakpoints
    for step in stop command off; do
        assert make_leader host1
        assert set_breakpoint host2 "$step"
        start_job "$admin_host" sh -c "exec $patch_day --yes -- /usr/local/bin/breakpoint command"
        if [ "$step" = off ]; then assert await_shutdown host2; else assert await 120 is_at_breakpoint host2; fi || abort
        assert on_admin sh -c 'kill -s KILL -- "-$(cat /run/job)"'
        wait_for_background
        assert exits_with 3 ctl host3 restart --dry-run
        [ "$step" = off ] || assert clear_breakpoint host2
        assert complete_reboot host2
        assert await_idle_cluster
    done
}

# Nobody is left to tell whether the command has ended, so the member waits for the step that health prints.
scenario_maintenance_local_client_killed() {
    expected_down=(host2)
    assert install_breakpoints host2
    assert set_breakpoint host2 stop
    start_job host2 etcd-agentctl restart --reboot --yes
    assert await 120 is_at_breakpoint host2
    assert on_host host2 sh -c 'kill -s KILL -- "-$(cat /run/job)"'
    wait_for_background
    assert clear_breakpoint host2
    assert shows_first_screen host2 'etcd-agentctl start'
    assert run_printed_step host2

    start_job host2 etcd-agentctl restart --reboot --yes -- sh -c 'echo running; exec sleep 600'
    assert signal_job KILL '^running'
    assert shows_first_screen host2 'etcd-agentctl start'
    run_printed_step host2
}

scenario_maintenance_has_owner() {
    local name
    expected_down=(host2)
    start_job host2 etcd-agentctl restart -- sh -c 'touch /run/patching; exec sleep 600'
    assert await 60 on_host host2 test -e /run/patching
    for name in host2 host1; do
        assert await 20 health_mentions "$name" "runs 'sh'"
        assert shows_first_screen "$name" 'wait for that to end'
        assert output_lacks 'etcd-agentctl start'
    done
    assert exits_with 3 ctl host2 start
    assert on_host host2 systemctl restart etcd-agent
    assert exits_with 3 ctl host2 start
    assert output_contains no-live-owner

    assert on_host host2 sh -c 'rm /run/patching; kill -s KILL -- "-$(cat /run/job)"'
    wait_for_background
    assert shows_first_screen host2 'etcd-agentctl start'
    run_printed_step host2
}

# A unit that has failed stays so after 'systemctl stop', so only the agent's own stop can tell it.
scenario_maintenance_stop_after_failed_restart() {
    expected_down=(host2)
    assert fail_restart_with Restart=no
    assert output_contains 'etcd-agentctl stop'
    assert exits_with 0 ctl host2 stop
    stays_down_until_start
}

scenario_maintenance_systemctl_stop_after_failed_restart() {
    expected_down=(host2)
    assert fail_restart_with Restart=on-failure RestartSec=3
    assert on_host host2 systemctl stop etcd
    assert await 30 health_mentions host2 'etcd-agentctl start'
    stays_down_until_start
}

scenario_maintenance_stop_after_hanging_start() {
    expected_down=(host2)
    assert on_host host2 sh -c 'echo ETCD_AGENT_VERIFY_TIMEOUT=10 >>/etc/default/etcd-agent && systemctl restart etcd-agent'
    assert await_idle_cluster
    assert fail_restart_with 'ExecStartPre=/bin/sh -c "while test -e /run/broken; do sleep 1; done"'
    assert exits_with 0 ctl host2 stop
    assert on_host host2 sed -i /^ETCD_AGENT_VERIFY_TIMEOUT=10/d /etc/default/etcd-agent
    stays_down_until_start
}

# fail_restart_with LINE…: etcd fails to start for as long as /run/broken exists, which no preflight can know.
fail_restart_with() {
    add_drop_in host2 etcd.service '[Unit]' StartLimitIntervalSec=0 '[Service]' "$@" 'ExecStartPre=/usr/bin/test ! -e /run/broken' &&
        on_host host2 touch /run/broken && exits_with 1 ctl host2 restart
}

# Takes the ten minutes for which the client waits.
scenario_maintenance_host_stays_off() {
    local step
    expected_down=("${cluster_hosts[@]}")
    assert create_operator
    assert make_leader host1
    assert exits_with 1 on_admin sh -c "$patch_day --yes"
    log "$output"
    assert output_contains 'host2 has not returned'
    step=$(grep -o 'etcd-agentctl rolling-restart .*' <<<"$output")
    assert exits_with 3 ctl host3 restart --dry-run
    assert exits_with 6 on_admin sh -c "$step"
    assert output_contains 'host1 reports: host2 '
    assert await 60 history_mentions host3 'host2 was not back 10 min after its planned reboot'
    assert complete_reboot host2
    assert await_idle_cluster
    assert make_leader host1
    patches_all_hosts 'host3 host1' on_admin sh -c "$step"
}
