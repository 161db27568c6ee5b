# shellcheck shell=bash
# Host scenarios in which going on would do harm: a run must end at the first harm, and never begin one. Needs three hosts,
# unless a scenario says otherwise.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# The neighbor is not enabled, so it is missing after a boot.
scenario_disturbance_service_is_gone() {
    local name
    assert create_operator
    assert make_leader host1
    assert for_each_host start_neighbor no

    expected_down=("${cluster_hosts[@]}")
    run_in_background on_admin sh -c "$patch_day --yes"
    assert complete_reboot host2
    assert await 120 has_exited "$background_pid"
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 1 ]
    assert output_contains 'neighbor.service ran on host2 before'
    assert output_contains 'host2 has had its turn'
    assert output_contains '--members host1,host3'
    for name in host1 host3; do assert on_host "$name" systemctl -q is-active neighbor; done

    # The command breaks the service, which then fails some seconds after each start.
    assert start_neighbor always host3
    assert exits_with 1 on_admin etcd-agentctl --host ssh://host1,ssh://host3 rolling-restart --yes --settle 0 -- sh -c \
        'sed -i "s/^ExecStart=.*/ExecStart=timeout 3 sleep 9/; s/^Restart=.*/Restart=no/" "$1" && systemctl daemon-reload && systemctl --no-block restart neighbor' \
        sh /etc/systemd/system/neighbor.service
    log "$output"
    assert output_contains 'neighbor.service ran on host3 before'
    assert on_host host1 systemctl -q is-active neighbor

    # A service that takes its time is no failure.
    assert add_drop_in host1 neighbor.service '[Service]' Restart=always 'ExecStartPre=sleep 25'
    assert exits_with 0 ctl host1 restart --settle 0
    assert on_host host1 systemctl -q is-active neighbor
    assert on_host host1 systemctl stop neighbor
    assert remove_drop_ins host1 neighbor.service
}

scenario_disturbance_service_pauses_rollout() {
    local name
    expected_down=("${cluster_hosts[@]}")
    assert make_leader host1
    assert for_each_host start_neighbor no
    assert exits_with 1 ctl host1 rolling-restart --yes --settle 0
    log "$output"
    assert output_contains 'neighbor.service ran on'
    assert [ "$(count_neighbors)" = 2 ]
    assert run_printed_step host1 history
    assert run_printed_step "$step_host" neighbor
    assert [ "$(count_neighbors)" = 3 ]

    assert for_each_host start_neighbor always
    assert exits_with 0 ctl host1 rollout resume
    log "$output"
    assert await_idle_cluster
    assert [ "$(count_neighbors)" = 3 ]
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" systemctl stop neighbor; done
}

scenario_disturbance_shutdown_is_scheduled() {
    local restart="etcd-agentctl --host $sudo_hosts rolling-restart --yes --settle 0"
    expected_down=(host2)
    assert create_operator
    assert make_leader host1

    assert exits_with 1 on_admin sh -c "$restart -- shutdown -r +60"
    log "$output"
    assert output_contains '--reboot'
    assert member_is_healthy host2
    assert on_host host2 shutdown -c
    assert await_idle_cluster

    # Until the boot, the member keeps the others from stopping.
    assert exits_with 1 on_admin sh -c "$restart -- shutdown -r"
    log "$output"
    assert output_contains '--reboot'
    assert exits_with 3 ctl host3 restart --dry-run
    assert complete_reboot host2
    assert await_idle_cluster

    assert exits_with 0 ctl host2 restart --settle 0 -- sh -c 'shutdown -r +60 && shutdown -c'
}

scenario_disturbance_command_goes_on_in_background() {
    expected_down=(host2)
    assert exits_with 0 ctl host2 restart --settle 0 -- sh -c '(sleep 15; systemctl -q is-active etcd || touch /run/in-turn) >/dev/null 2>&1 &'
    log "$output"
    assert on_host host2 rm /run/in-turn

    # Nobody waits for a daemon.
    assert exits_with 0 ctl host2 restart --settle 0 -- sh -c 'setsid -f sh -c "echo \$\$ >/run/daemon; exec sleep 900" >/dev/null 2>&1'
    assert on_host host2 sh -c 'kill "$(cat /run/daemon)"'

    assert create_operator
    assert make_leader host1
    run_in_background on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 -- \
        sh -c '[ "$MEMBER_NAME" = host2 ] || exit 9; nohup sh -c "sleep 15; systemctl reboot" >/dev/null 2>&1 &'
    assert await_shutdown host2
    assert exits_with 3 ctl host3 restart --dry-run
    assert host_boot host2
    wait_for_background
    log "$output"
    # Whether the client has heard of the reboot depends on when sshd was stopped.
    [ "$exit_status" = 6 ] || expected_down+=(host3)
}

# As a package does, the command starts etcd long before it ends.
scenario_disturbance_reboot_waits_for_command() {
    local name
    expected_down=(host2 host3)
    assert make_leader host1
    assert for_each_host enable_guard
    start_job host2 etcd-agentctl restart --settle 0 -- sh -c 'echo running; until rm /run/release 2>/dev/null; do sleep 0.2; done'
    assert await 60 job_has_printed '^running'
    assert on_host host3 systemctl --no-block reboot
    assert await 30 guard_is_waiting host3
    assert on_host host2 systemctl start etcd
    ! await 40 has_exited "$(cat "$hosts_work/host3/nspawn")" || abort 'host3 has shut down during the command'

    assert on_host host2 touch /run/release
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 0 ]
    assert complete_reboot host3
    assert await_idle_cluster
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" systemctl disable -q --now etcd-agent-guard; done
}

# The damage is among keys that no client reads, so the member goes on serving.
scenario_disturbance_page_is_damaged() {
    local old_pid
    assert make_leader host1
    assert put_repeatedly /cold cold-value-that-nobody-reads 3000
    # A page's place in the file says nothing about its age. These keep the current value and the last page intact.
    assert put_repeatedly /cold value-that-clients-read 500
    assert await 30 zero_pages_in_middle host2 cold-value-that-nobody-reads
    old_pid=$(main_pid host2 etcd)

    assert exits_with 1 ctl host2 prefixes
    log "$output"
    assert output_contains 'mismatched ID'
    expected_status=5 assert run_printed_step host2 health
    assert output_contains 'The database of host2 is damaged'
    assert exits_with 0 ctl host2 keys /cold
    assert exits_with 3 ctl host2 defragment
    log "$output"
    assert output_contains 'The database of host2 is damaged'
    assert [ "$(main_pid host2 etcd)" = "$old_pid" ]
    assert exits_with 0 ctl host3 prefixes

    assert exits_with 0 ctl host2 stop --override preflight --reason 'damaged database'
    assert exits_with 0 ctl host2 recover --accept-loss host2
    assert ends_incident
    assert exits_with 0 ctl host2 prefixes
}

# A clean-up job has deleted a segment on every host. Works with one host too.
scenario_disturbance_wal_is_deleted() {
    local name pids
    assert write_keys host1 /before 5
    assert fill_wal 75
    pids=$(etcd_pids)
    for name in "${cluster_hosts[@]}"; do assert delete_oldest_segment "$name"; done

    [ "${#cluster_hosts[@]}" = 1 ] || assert exits_with 3 ctl host1 rolling-restart --yes
    log "$output"
    for name in "${cluster_hosts[@]}"; do
        assert exits_with 3 ctl "$name" stop
        assert exits_with 3 ctl "$name" restart --dry-run
        log "$output"
        assert output_contains WAL
    done
    assert [ "$(etcd_pids)" = "$pids" ]

    for name in "${cluster_hosts[@]}"; do
        assert shows_first_screen "$name" WAL
        assert run_printed_step "$name"
        [ "${#cluster_hosts[@]}" = 1 ] || continue
        await 60 prints_step rebuild "$name" health || abort "health does not lead to a rebuild: $output"
        log "$output"
        consent=$name assert run_printed_step "$name" rebuild
    done
    assert has_keys host1 /before/ 5
    assert restore_cluster_state
    assert exits_with 0 ctl host1 restart --dry-run --allow-outage
}

# etcd takes a snapshot every few writes, and purges all but the files that it needs.
scenario_disturbance_wal_is_busy() {
    local round setting writer
    expected_down=("${cluster_hosts[@]}")
    for setting in ETCD_SNAPSHOT_COUNT=20 ETCD_MAX_WALS=1 ETCD_MAX_SNAPSHOTS=1; do assert for_each_host append_setting "$setting"; done
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    : >"$hosts_work/writing"
    while [ -e "$hosts_work/writing" ] && fill_wal 20 && compact_history; do :; done &
    writer=$!
    for ((round = 1; round <= 200; round++)); do
        output=$(ctl "host$((round % 3 + 1))" restart --dry-run 2>&1)
        [[ $output != *WAL* ]] || break
    done
    rm "$hosts_work/writing"
    wait "$writer"
    assert output_lacks WAL
    log "    segments on host1: $(on_host host1 ls "$(data_directory)/member/wal" | xargs)"
    assert on_host host1 sh -c '! ls "$1"/member/wal/000000000000000[0-4]-* 2>/dev/null' sh "$(data_directory)"
    for setting in ETCD_SNAPSHOT_COUNT ETCD_MAX_WALS ETCD_MAX_SNAPSHOTS; do assert for_each_host remove_setting "$setting"; done
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
}

scenario_disturbance_data_is_rolled_back() {
    local command
    assert make_leader host1
    assert roll_back host2
    assert on_host host2 systemctl stop etcd
    for command in restart start; do
        assert exits_with 3 ctl host2 "$command"
        log "$output"
    done
    assert run_printed_step host2 recover
    ends_incident
}

# host2 serves, but could not come back from a crash during the maintenance of host3.
scenario_disturbance_files_are_replaced_elsewhere() {
    assert replace_data_with_copy host2
    assert shows_first_screen host3 'deleted or replaced'
    assert exits_with 3 ctl host3 restart
    log "$output"
    assert output_contains 'deleted or replaced'
    assert shows_first_screen host2 'deleted or replaced'
    assert run_printed_step host2
    ends_incident
}

# etcd goes on serving from the volume, and older data reappears in its place.
scenario_disturbance_volume_is_detached() {
    assert limit_data_volume host2 4g
    assert await 60 on_host host2 test -s /var/lib/etcd-agent/data-volumes
    assert on_host host2 sh -c 'mount --bind --make-private /var/lib/etcd /mnt && umount -l /var/lib/etcd'
    assert await 90 first_screen_mentions host2 'not mounted'
    assert exits_with 3 ctl host2 restart
    log "$output"
    assert output_lacks recover
    assert on_host host2 mount --bind /mnt /var/lib/etcd
    ends_incident
}

# --- Fixtures --------------------------------------------------------------------------------------

count_neighbors() {
    local name
    for name in "${cluster_hosts[@]}"; do on_host "$name" systemctl is-active neighbor; done | grep -cx active
}

delete_oldest_segment() { on_host "$1" sh -c 'set -- "$1"/member/wal/*.wal && [ $# -gt 1 ] && rm "$1"' sh "$(data_directory)"; }
