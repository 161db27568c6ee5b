# shellcheck shell=bash
# Host scenarios for a restore or a rebuild with a list of hosts, over a real sshd and through sudo. Sourced after
# remote.sh, whose fixtures they use. Needs three hosts, unless a scenario says otherwise.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# Works with any number of hosts.
scenario_restore_whole_cluster() {
    local backup
    assert create_operator && assert take_old_backup && assert exits_with 0 on_all_hosts backup list && assert output_contains "$backup" && restore_completes "$backup"
}

scenario_restore_needs_space_on_every_host() {
    local backup
    assert create_operator && assert take_old_backup && assert limit_data_volume host2 300m &&
        restore_is_refused 'blocked: disk-space' "$backup" && assert limit_data_volume host2 4g
}

# The newest data is on a host that is short of space, which has a backup too.
scenario_restore_keeps_newest_data() {
    assert create_operator && assert limit_data_volume host2 300m && assert make_leader host2 && assert on_host host1 systemctl stop etcd &&
        assert write_keys host2 /newest 10 && assert exits_with 0 ctl host2 backup now &&
        assert on_host host3 sh -c 'systemctl stop etcd && rm -r "$1/member"' sh "$(data_directory)" && assert on_host host2 systemctl stop etcd || return 1
    assert exits_with 3 remotely rebuild --accept-loss host1,host2,host3 && log "$output" && assert output_contains 'host2 has the newest data' || return 1
    assert limit_data_volume host2 4g && assert on_host host2 mv "$(data_directory)"/member{,.away} && assert exits_with 3 remotely rebuild --dry-run && log "$output" &&
        assert output_contains 'host2 has a newer backup' && assert on_host host2 mv "$(data_directory)"/member{.away,} || return 1
    assert exits_with 0 remotely rebuild --accept-loss host1,host2,host3 --settle 0 && log "$output" && assert has_keys host3 /newest/ 10 && assert restore_cluster_state
}

# The etcdctl of 3.6 cannot restore, whatever the version of the backup.
scenario_restore_needs_tool() {
    local backup
    assert create_operator && assert take_old_backup && assert on_host host1 rm -f /usr/bin/etcdutl &&
        assert install "$(etcd_directory 3.6)/etcdctl" "$(host_root host1)/usr/bin/etcdctl" || return 1
    restore_is_refused 'restore tool etcdutl' "$backup" && assert install "$etcd_binaries"/etcd?tl "$(host_root host1)/usr/bin"
}

scenario_restore_needs_users_of_agents() {
    local backup=/srv/before-users.db
    assert create_operator && assert grant_root_role root client member-host1 && assert etcdctl_with_long_timeout host1 auth enable >/dev/null &&
        assert etcdctl_with_long_timeout host1 snapshot save "$hosts_work/users.db" &>/dev/null && assert install -m 0644 "$hosts_work/users.db" "$(host_root host1)$backup" &&
        assert grant_root_role member-host2 member-host3 && assert await_idle_cluster || return 1
    restore_is_refused 'its user member-host2 does not exist' "$backup" && assert take_old_backup && restore_completes "$backup" &&
        assert etcdctl_with_long_timeout host1 auth disable >/dev/null
}

# The snapshot is of an unrelated etcd whose member has the same name, and is only on the workstation.
scenario_restore_foreign_backup() {
    local copy=/var/lib/etcd-agent/restore.db
    assert create_operator && assert on_admin systemd-run -q --unit=staging -p Type=notify etcd --name host1 --data-dir /run/staging &&
        assert exits_with 0 on_admin sh -c 'etcdctl put /restored old && etcdctl snapshot save /root/staging.db && systemctl stop staging' || return 1
    assert exits_with 3 on_admin etcd-agentctl --host "$sudo_hosts" restore /root/staging.db && log "$output" &&
        assert exits_with 0 on_admin sh -c "$(grep -o 'ssh ssh://.*' <<<"$output")" || return 1
    restore_is_refused 'backup is of another cluster' "$copy" && restore_completes "$copy" --override same-cluster --reason 'copy of staging'
}

scenario_restore_signal_goes_back() {
    local backup
    assert create_operator || return 1
    assert take_old_backup || return 1
    cancel_during_stop INT || return 1
    cancel_during_stop HUP || return 1
    cancel_during_stop TERM alone
}

scenario_restore_names_stopped_services() {
    local backup name
    assert create_operator || return 1
    assert take_old_backup || return 1
    assert for_each_host start_neighbor no || return 1

    assert exits_with 0 ctl host2 restart --settle 0 -- systemctl restart etcd-agent || return 1
    log "$output"
    run_printed_step host2 neighbor || return 1
    assert exits_with 0 ctl host1 rolling-restart -y --settle 1 || return 1
    log "$output"
    for name in "${cluster_hosts[@]}"; do assert output_contains "On $name: neighbor.service ran before" || return 1; done

    # The start inhibitor makes the restarts of the last two fail.
    assert start_neighbor no host1 || return 1
    for name in host2 host3; do assert start_neighbor always "$name" || return 1; done
    restore_completes "$backup" || return 1
    for name in "${cluster_hosts[@]}"; do
        output=$(cat "$hosts_work/restore.out")
        run_printed_step "$name" "$name: systemctl start" || return 1
        assert on_host "$name" systemctl -q is-active neighbor || return 1
        assert on_host "$name" systemctl stop neighbor || return 1
    done
}

scenario_restore_unfinished_leaves_one_cluster() {
    local backup name
    assert create_operator && assert take_old_backup && assert make_leader host1 || return 1
    # The workstation is turned off while the members stop. The operator goes back.
    turn_off_during_stop_of host3 && assert await 30 has_no_leader host1 && assert await 60 prints_step 'To go back' host2 health && log "$output" && assert output_contains 'rebuild on host1 is unfinished' &&
        assert exits_with 3 ctl host2 start && assert exits_with 0 remotely start --settle 0 && ends_incident && assert has_no_leftovers || return 1

    # It is turned off while host1 creates the new cluster, and configuration management starts the others.
    turn_off_during_stop_of host1 && assert await 60 member_is_healthy host1 || return 1
    for name in host2 host3; do assert on_host "$name" systemctl start --no-block etcd || return 1; done
    for name in host2 host3; do assert await 20 on_host "$name" systemctl -q is-failed etcd && assert exits_with 3 ctl "$name" start || return 1; done
    # The command continues even without the key that records the rebuild.
    assert await 60 deletes_rebuild_key && restore_completes "$backup" && assert grep -q 'only joins remain' "$hosts_work/restore.out"
}

# Old revisions have filled the database when the backup is taken.
scenario_restore_backup_with_alarm() {
    local backup
    assert create_operator && assert for_each_host set_quota_mib 16 && assert exits_with 0 ctl host1 rolling-restart -y --settle 0 &&
        assert etcdctl_with_long_timeout host1 put /restored old >/dev/null && assert await 60 large_write_is_refused && assert back_up_host1 &&
        assert exits_with 0 ctl host1 alarms clear -y && assert await_idle_cluster && assert etcdctl_with_long_timeout host1 put /restored new >/dev/null || return 1
    restore_completes "$backup" && assert for_each_host set_quota_mib 0 && assert exits_with 0 ctl host1 rolling-restart -y --settle 0 && collect_report
}

# --- Fixtures --------------------------------------------------------------------------------------

on_all_hosts() { on_admin etcd-agentctl --host "$(IFS=,; echo "${cluster_hosts[*]/#/ssh://deploy@}")" "$@"; }

# restore_with_consent BACKUP [OPTION…]
restore_with_consent() { on_all_hosts restore "$@" --settle 0 --accept-loss "$(IFS=,; echo "${cluster_hosts[*]}")"; }

# Sets $backup to the name of a new backup on host1.
back_up_host1() { exits_with 0 ctl host1 backup now && backup=$(grep -o 'etcd-[0-9TZ]*-r[0-9]*[.]db' <<<"$output" | tail -n 1); }

# Sets $backup to the name of a backup in which /restored is "old", and then changes that key.
take_old_backup() { etcdctl_with_long_timeout host1 put /restored old >/dev/null && back_up_host1 && etcdctl_with_long_timeout host1 put /restored new >/dev/null; }

# restore_is_refused TEXT BACKUP
restore_is_refused() {
    local pids
    pids=$(etcd_pids)
    assert exits_with 3 restore_with_consent "$2" && log "$output" && assert output_contains "$1" && assert [ "$(etcd_pids)" = "$pids" ] && assert has_no_leftovers
}

# restore_completes BACKUP [OPTION…]
restore_completes() {
    assert exits_with 0 restore_with_consent "$@" && tee "$hosts_work/restore.out" <<<"$output" >&2 && assert has_no_leftovers &&
        assert [ "$(etcdctl_with_long_timeout "${cluster_hosts[-1]}" get /restored --print-value-only)" = old ] && assert restore_cluster_state
}

has_no_leftovers() {
    local name
    for name in "${cluster_hosts[@]}"; do
        ! on_host "$name" find "$(data_directory)" -maxdepth 1 -name 'staged-by-*' -o -name '.touch*' | grep '' >&2 || return 1
    done
}

# limit_data_volume HOST SIZE: the first call moves the data to a volume of its own.
limit_data_volume() {
    on_host_quietly "$1" mount -o "remount,size=$2" /var/lib/etcd && return
    on_host "$1" sh -c 'systemctl stop etcd && rm -rf /var/lib/etcd/*/member.removed-* && cp -a /var/lib/etcd /var/lib/etcd.copy &&
        mount -t tmpfs -o "size=$1" volume /var/lib/etcd && cp -aT /var/lib/etcd.copy /var/lib/etcd && systemctl restart etcd etcd-agent' sh "$2" && ends_incident
}

# turn_off_during_stop_of HOST: kills a restore of $backup while etcd stops there, and lets that stop go on.
turn_off_during_stop_of() {
    assert install_breakpoints "$1" && assert set_breakpoint "$1" stop &&
        start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restore "$backup" --settle 0 --accept-loss host1,host2,host3 &&
        assert await 120 is_at_breakpoint "$1" && signal_job KILL . && assert clear_breakpoint "$1"
}

# cancel_during_stop SIGNAL [alone]: signals a restore of $backup while it stops the members.
cancel_during_stop() {
    assert install_breakpoints host3 || return 1
    assert set_breakpoint host3 stop || return 1
    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restore "$backup" --settle 0 --accept-loss host1,host2,host3
    assert await 120 is_at_breakpoint host3 || return 1
    send_signal "$1" '^Stopping' "${@:2}" || return 1
    assert clear_breakpoint host3 || return 1
    wait_for_background
    log "$output"
    assert has_no_leftovers || return 1
    assert output_contains 'The restore was canceled.' || return 1
    assert await 10 is_logged_out || return 1
    ends_incident || return 1
    assert [ "$(etcdctl_with_long_timeout host1 get /restored --print-value-only)" = new ]
}

# start_neighbor RESTART HOST: starts a service that requires etcd, and exits when etcd does.
start_neighbor() {
    printf '%s\n' '[Unit]' Requires=etcd.service After=etcd.service '[Service]' "Restart=$1" RestartSec=2 \
        'ExecStart=sh -c "tail -f -s 0.1 --pid=$(systemctl show -P MainPID etcd) /dev/null"' >"$(host_root "$2")/etc/systemd/system/neighbor.service"
    on_host "$2" sh -c 'systemctl daemon-reload && systemctl start neighbor'
}

deletes_rebuild_key() { [ "$(etcdctl_on host1 del /etcd-agent/rebuild)" = 1 ]; }

# set_quota_mib MIB HOST: 0 is etcd's default.
set_quota_mib() { echo "ETCD_QUOTA_BACKEND_BYTES=$(($1 << 20))" >>"$(host_root "$2")/etc/default/etcd"; }

large_write_is_refused() { [[ $(head -c 1m /dev/zero | etcdctl_on host1 put /filler 2>&1) = *'database space exceeded'* ]]; }
