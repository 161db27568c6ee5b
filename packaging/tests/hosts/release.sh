# shellcheck shell=bash
# The upgrade from the previous release, whose .deb of the same runtime is in $PREVIOUS_PACKAGE. No job runs it, because
# that file is not in the repository. Sourced after scenarios.sh, whose conventions apply.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

scenario_release_upgrade() {
    local name
    [ -r "${PREVIOUS_PACKAGE:-}" ] || fail "set PREVIOUS_PACKAGE to the .deb of the previous release" || return 1
    assert for_each_host install_previous_release && assert await_idle_cluster && assert for_each_host enable_guard &&
        assert upgrade_agent host1 || return 1
    # Each version submits a rollout and recovers a member, beside agents of the other.
    assert roll_and_recover host1 && assert roll_and_recover host2 || return 1
    for name in host2 host3; do assert upgrade_agent "$name" || return 1; done
    assert roll_and_recover host3 && assert for_each_host restart_etcd && assert await_idle_cluster &&
        assert verify_report "${cluster_hosts[@]}" && assert scenario_rescue_timer_starts_etcd
}

# Between unpacking and configuring, which can be minutes apart under apt, the replaced agent is still running.
scenario_release_unpacked_package() {
    local file pids
    [ -r "${PREVIOUS_PACKAGE:-}" ] || fail "set PREVIOUS_PACKAGE to the .deb of the previous release" || return 1
    pids=$(etcd_pids)
    assert enable_guard host1 || return 1
    # A downgrade, and then an upgrade.
    for file in "$PREVIOUS_PACKAGE" "$agent_package"; do
        cp "$file" "$(host_root host1)/root/etcd-agent.deb" &&
            assert exits_with 0 on_host host1 dpkg --unpack /root/etcd-agent.deb && assert guard_cancels_unsafe_restart host1 &&
            assert restarts_agent host1 exits_with 0 on_host host1 dpkg --configure --pending && assert await_idle_cluster || return 1
    done
    assert [ "$(etcd_pids)" = "$pids" ]
}

# The previous release stops a member, and this one starts it. Then the same with the guard's lock for a reboot.
scenario_release_completes_stop() {
    expected_down=(host2)
    assert for_each_host install_previous_release || return 1
    assert await_idle_cluster || return 1
    assert exits_with 0 ctl host2 stop --dry-run || return 1
    assert exits_with 0 ctl host2 stop --reason 'begun before' || return 1
    assert restarts_agent host2 install_agent host2 || return 1
    shows_first_screen host2 'is stopped for maintenance' || return 1
    run_printed_step host2 || return 1
    since='begun before' history_is host2 <<<'stop and start: host2 (begun before)' || return 1
    assert exits_with 0 ctl host2 history || return 1
    assert output_lacks 'stop: ' || return 1

    # The previous release understands the record of this one.
    assert exits_with 0 ctl host2 stop || return 1
    shows_first_screen host1 'is stopped for maintenance' || return 1
    assert exits_with 0 ctl host2 start || return 1

    assert install_previous_release host2 || return 1
    assert await_idle_cluster || return 1
    assert await 60 take_reboot_lock host2 || return 1
    assert restarts_agent host2 install_agent host2 || return 1
    assert exits_with 3 ctl host3 restart || return 1
    assert on_host host2 systemctl --no-block reboot || return 1
    assert await_shutdown host2 || return 1
    assert host_boot host2 || return 1
    assert await 120 history_mentions host2 'guarded reboot: host2'
}

# The previous release has prepared a restore and stopped the members. This one goes back.
scenario_release_undoes_restore() {
    local backup
    begin_restore_with_previous_release host3 stop || return 1
    assert clear_breakpoint host3 || return 1
    assert await 30 has_no_leader host1 || return 1
    assert for_each_host install_agent || return 1
    assert await 60 prints_step 'To go back' host2 health || return 1
    assert exits_with 3 ctl host2 start || return 1
    assert exits_with 0 remotely start --settle 0 || return 1
    ends_incident || return 1
    assert has_no_leftovers
}

# The previous release is past the point of no return on the source. This one completes that, and joins the others.
scenario_release_completes_restore() {
    local backup
    begin_restore_with_previous_release host1 start || return 1
    assert for_each_host install_agent || return 1
    assert clear_breakpoint host1 || return 1
    assert await 120 api_reports host1 /v1/history "\"subject\":\"${backup##*/}\",\"outcome\":\"succeeded\"" || return 1
    restore_completes "$backup" || return 1
    assert grep -q 'only joins remain' "$hosts_work/restore.out" || return 1
    log "$(remotely history)"
}

# begin_restore_with_previous_release HOST BREAKPOINT: kills the client there, and upgrades it. Sets $backup.
begin_restore_with_previous_release() {
    assert create_operator || return 1
    assert for_each_host install_previous_release || return 1
    assert await_idle_cluster || return 1
    assert take_old_backup || return 1
    agent_package=$PREVIOUS_PACKAGE assert install_ctl_on_admin || return 1
    assert install_breakpoints "$1" || return 1
    assert set_breakpoint "$1" "$2" || return 1
    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restore "$backup" --settle 0 --accept-loss host1,host2,host3
    assert await 120 is_at_breakpoint "$1" || return 1
    signal_job KILL . || return 1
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
