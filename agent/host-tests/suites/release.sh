# shellcheck shell=bash
# The upgrade from the previous release, whose .deb of the same runtime is in $PREVIOUS_PACKAGE. No job runs it, because that
# file is not in the repository.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

scenario_release_upgrade() {
    local name
    [ -r "${PREVIOUS_PACKAGE:-}" ] || abort "set PREVIOUS_PACKAGE to the .deb of the previous release"
    assert for_each_host install_previous_release
    assert await_idle_cluster
    assert for_each_host enable_guard
    assert upgrade_agent host1
    # Each version submits a rollout and recovers a member, beside agents of the other.
    assert roll_and_recover host1
    assert roll_and_recover host2
    for name in host2 host3; do assert upgrade_agent "$name"; done
    assert roll_and_recover host3
    assert for_each_host restart_etcd
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
    assert check_rescue_timer
}

# Between unpacking and configuring, which can be minutes apart under apt, the replaced agent is still running.
scenario_release_unpacked_package() {
    local file pids
    [ -r "${PREVIOUS_PACKAGE:-}" ] || abort "set PREVIOUS_PACKAGE to the .deb of the previous release"
    pids=$(etcd_pids)
    assert enable_guard host1
    # A downgrade, and then an upgrade.
    for file in "$PREVIOUS_PACKAGE" "$agent_package"; do
        assert cp "$file" "$(host_root host1)/root/etcd-agent.deb"
        assert exits_with 0 on_host host1 dpkg --unpack /root/etcd-agent.deb
        assert guard_cancels_unsafe_restart host1
        assert restarts_agent host1 exits_with 0 on_host host1 dpkg --configure --pending
        assert await_idle_cluster
    done
    assert [ "$(etcd_pids)" = "$pids" ]
}

# The previous release stops a member, and this one starts it. Then the same with the guard's lock for a reboot.
scenario_release_completes_stop() {
    expected_down=(host2)
    assert for_each_host install_previous_release
    assert await_idle_cluster
    assert exits_with 0 ctl host2 stop --dry-run
    assert exits_with 0 ctl host2 stop --reason 'begun before'
    assert restarts_agent host2 install_agent host2
    assert shows_first_screen host2 'is stopped for maintenance'
    assert run_printed_step host2
    since='begun before' assert history_is host2 <<<'stop and start: host2 (begun before)'
    assert exits_with 0 ctl host2 history
    assert output_lacks 'stop: '

    # The previous release understands the record of this one.
    assert exits_with 0 ctl host2 stop
    assert shows_first_screen host1 'is stopped for maintenance'
    assert exits_with 0 ctl host2 start

    assert install_previous_release host2
    assert await_idle_cluster
    assert await 60 take_reboot_lock host2
    assert restarts_agent host2 install_agent host2
    assert exits_with 3 ctl host3 restart
    assert on_host host2 systemctl --no-block reboot
    assert await_shutdown host2
    assert host_boot host2
    assert await 120 history_mentions host2 'guarded reboot: host2'
}

# The previous release has prepared a restore and stopped the members. This one goes back.
scenario_release_undoes_restore() {
    local backup
    assert begin_restore_with_previous_release host3 stop
    assert clear_breakpoint host3
    assert await 30 has_no_leader host1
    assert for_each_host install_agent
    assert await 60 prints_step 'To go back' host2 health
    assert exits_with 3 ctl host2 start
    assert exits_with 0 remotely start --settle 0
    assert ends_incident
    assert has_no_leftovers
}

# The previous release is past the point of no return on the source. This one completes that, and joins the others.
scenario_release_completes_restore() {
    local backup
    assert begin_restore_with_previous_release host1 start
    assert for_each_host install_agent
    assert clear_breakpoint host1
    assert await 120 api_reports host1 /v1/history "\"subject\":\"${backup##*/}\",\"outcome\":\"succeeded\""
    assert restore_completes "$backup"
    assert grep -q 'only joins remain' "$hosts_work/restore.out"
    log "$(remotely history)"
}

# begin_restore_with_previous_release HOST BREAKPOINT: kills the client there, and upgrades it. Sets $backup.
begin_restore_with_previous_release() {
    assert create_operator
    assert for_each_host install_previous_release
    assert await_idle_cluster
    assert take_old_backup
    agent_package=$PREVIOUS_PACKAGE assert install_ctl_on_admin
    assert install_breakpoints "$1"
    assert set_breakpoint "$1" "$2"
    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restore "$backup" --settle 0 --accept-loss host1,host2,host3
    assert await 120 is_at_breakpoint "$1"
    assert signal_job KILL .
    assert install_ctl_on_admin
}

guard_cancels_unsafe_restart() { break_setting "$1" && restart_is_canceled "$1" && repair_setting "$1"; }

install_previous_release() {
    on_host_quietly "$1" dpkg --purge "$(package_name "$agent_runtime")" && agent_package=$PREVIOUS_PACKAGE install_agent "$1"
}

upgrade_agent() {
    local pids version
    pids=$(etcd_pids)
    version=$(on_host "$1" etcd-agent --version)
    assert restarts_agent "$1" install_agent "$1" && assert [ "$(on_host "$1" etcd-agent --version)" != "$version" ] &&
        assert await_idle_cluster && assert guard_is_active "$1" && assert guard_cancels_unsafe_restart "$1" &&
        assert await_idle_cluster && assert [ "$(etcd_pids)" = "$pids" ] && assert verify_report
}

# roll_and_recover HOST: restarts all members from this host, and then recovers its member.
roll_and_recover() {
    local victim=$1
    assert exits_with 0 ctl "$1" rolling-restart -y --settle 0 && assert await_idle_cluster && assert verify_report "${cluster_hosts[@]}" &&
        assert make_leader "$([ "$1" = host3 ] && echo host1 || echo host3)" && assert recover_from_rollback && assert await_idle_cluster &&
        assert verify_report "$1"
}
