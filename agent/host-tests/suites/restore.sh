# shellcheck shell=bash
# Host scenarios for a restore or a rebuild with a list of hosts, over a real sshd and through sudo. Needs three hosts, unless
# a scenario says otherwise.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# Works with any number of hosts.
scenario_restore_whole_cluster() {
    local backup
    assert create_operator
    assert take_old_backup
    assert exits_with 0 on_all_hosts backup list
    assert output_contains "$backup"
    assert restore_completes "$backup"
}

scenario_restore_needs_space_on_every_host() {
    local backup
    assert create_operator
    assert take_old_backup
    assert limit_data_volume host2 300m
    assert restore_is_refused 'blocked: disk-space' "$backup"
    assert limit_data_volume host2 4g
}

# The newest data is on a host that is short of space, which has a backup too.
scenario_restore_keeps_newest_data() {
    assert create_operator
    assert limit_data_volume host2 300m
    assert make_leader host2
    assert on_host host1 systemctl stop etcd
    assert write_keys host2 /newest 10
    assert exits_with 0 ctl host2 backup now
    assert on_host host3 sh -c 'systemctl stop etcd && rm -r "$1/member"' sh "$(data_directory)"
    assert on_host host2 systemctl stop etcd
    assert exits_with 3 remotely rebuild --accept-loss host1,host2,host3
    log "$output"
    assert output_contains 'host2 has the newest data'
    assert limit_data_volume host2 4g
    assert on_host host2 mv "$(data_directory)"/member{,.away}
    assert exits_with 3 remotely rebuild --dry-run
    log "$output"
    assert output_contains 'host2 has a newer backup'
    assert on_host host2 mv "$(data_directory)"/member{.away,}
    assert exits_with 0 remotely rebuild --accept-loss host1,host2,host3 --settle 0
    log "$output"
    assert has_keys host3 /newest/ 10
    assert restore_cluster_state
}

# The etcdctl of 3.6 cannot restore, whatever the version of the backup.
scenario_restore_needs_tool() {
    local backup
    assert create_operator
    assert take_old_backup
    assert on_host host1 rm -f /usr/bin/etcdutl
    assert install "$(etcd_directory 3.6)/etcdctl" "$(host_root host1)/usr/bin/etcdctl"
    assert restore_is_refused 'restore tool etcdutl' "$backup"
    assert install "$etcd_binaries"/etcd?tl "$(host_root host1)/usr/bin"
}

scenario_restore_needs_users_of_agents() {
    local backup=/srv/before-users.db
    assert create_operator
    assert grant_root_role root client member-host1
    assert etcdctl_with_long_timeout host1 auth enable >/dev/null
    assert etcdctl_with_long_timeout host1 snapshot save "$hosts_work/users.db" &>/dev/null
    assert install -m 0600 "$hosts_work/users.db" "$(host_root "$admin_host")$backup"
    assert grant_root_role member-host2 member-host3
    assert await_idle_cluster
    assert restore_is_refused 'its user member-host2 does not exist' "$backup"
    assert take_old_backup
    assert restore_completes "$backup"
    assert etcdctl_with_long_timeout host1 auth disable >/dev/null
    assert exits_with 0 restore_with_consent "$backup" --dry-run
    assert output_contains 'Authentication will be turned on'
}

# The snapshot is of an unrelated etcd whose member has the same name, and is only on the workstation.
scenario_restore_foreign_backup() {
    assert create_operator
    assert on_admin systemd-run -q --unit=staging -p Type=notify etcd --name host1 --data-dir /run/staging
    assert exits_with 0 on_admin sh -c 'etcdctl put /restored old && etcdctl snapshot save /root/staging.db && systemctl stop staging'
    assert restore_is_refused 'backup is of another cluster' /root/staging.db
    restore_completes /root/staging.db --override same-cluster --reason 'copy of staging'
}

# The file is root's, in a directory that the agent's sandbox hides.
scenario_restore_file_on_member() {
    local consent=host1,host2,host3
    assert create_operator
    assert cp -a "$(host_root "$admin_host")/root/.ssh" "$(host_root host1)/root"
    assert save_old_snapshot host1 /root/etcd.db

    assert exits_with 3 on_host host1 runuser -u ops -- etcd-agentctl restore /root/etcd.db --dry-run
    log "$output"
    assert output_contains 'Cannot read /root/etcd.db: permission denied'
    # Without a list, only the quorum is in the way.
    assert exits_with 3 on_host host1 runuser -u ops -- sudo etcd-agentctl restore /root/etcd.db --dry-run
    log "$output"
    assert output_contains 'will be created from the copied file'
    assert has_no_leftovers

    assert exits_with 0 on_host host1 env -C /root etcd-agentctl --host ssh://host1,ssh://host2,ssh://host3 restore etcd.db --settle 0 --accept-loss "$consent"
    log "$output"
    assert output_contains 'Copying /root/etcd.db to host1.'
    has_restored_old_snapshot
}

# On the members, the operator may run nothing but the bridge to the agent, through sudo.
scenario_restore_file_from_workstation() {
    local backup=/root/workstation.db pids
    assert create_operator
    assert save_old_snapshot "$admin_host" "$backup" --host ssh://deploy@host2
    pids=$(etcd_pids)
    assert exits_with 0 restore_with_consent "$backup" --dry-run
    log "$output"
    assert is_untouched "$pids"

    # The client is killed, and the same command continues.
    assert turn_off_during_stop_of host3
    assert await 20 has_no_copy
    restore_completes "$backup"
}

# A client spoils the data again after the first restore.
scenario_restore_same_backup_again() {
    local backup
    assert create_operator
    assert take_old_backup
    assert restore_completes "$backup"
    assert etcdctl_with_long_timeout host1 put /restored spoiled >/dev/null
    assert exits_with 3 on_all_hosts restore "$backup" --yes
    log "$output"
    restore_completes "$backup"
}

scenario_restore_file_is_damaged() {
    assert create_operator
    assert save_old_snapshot "$admin_host" /root/whole.db --host ssh://host1
    assert on_admin sh -c 'head -c 8192 /root/whole.db >/root/short.db'
    assert restore_is_refused 'short.db is not an intact snapshot' /root/short.db
    assert on_admin sh -c 'head -c -4096 /root/whole.db >/root/cut.db'
    # Whether the client or the agent notices it depends on what the last page has.
    assert restore_is_refused 'Nothing was changed' /root/cut.db
    assert on_admin sh -c '{ head -c -32 /root/whole.db; head -c 32 /dev/zero; } >/root/changed.db'
    restore_is_refused 'checksum mismatch' /root/changed.db
}

scenario_restore_file_needs_space() {
    assert create_operator
    assert save_padded_snapshot /root/large.db 100M
    assert on_host host1 sh -ec 'systemctl stop etcd-agent; cp -a "$1" "$1.copy"; mount -t tmpfs -o size=300m volume "$1"; cp -aT "$1.copy" "$1"
        systemctl start etcd-agent' sh /var/lib/etcd-agent
    assert await_idle_cluster
    assert restore_is_refused 'must leave 256.0 MiB free' /root/large.db
    assert on_host host1 sh -ec 'systemctl stop etcd-agent; umount "$1"; rm -r "$1.copy"; systemctl start etcd-agent' sh /var/lib/etcd-agent
    assert await_idle_cluster
}

# etcd's user plants the links. It could read the copy of any file that root sends.
scenario_restore_file_follows_no_link() {
    local copy=/var/lib/etcd-agent/copy-for-restore-planted victim=/var/lib/etcd/victim pids
    pids=$(etcd_pids)
    assert save_old_snapshot host1 /root/secret.db
    assert on_host host1 runuser -u etcd -- ln -s /root/secret.db /var/lib/etcd/link.db
    assert exits_with 3 ctl host1 restore /var/lib/etcd/link.db --dry-run
    log "$output"
    assert output_contains 'symbolic link of another user'
    assert on_host host1 ln -s /root/secret.db /root/latest.db
    assert exits_with 3 ctl host1 restore /root/latest.db --dry-run
    assert output_contains 'will be created from the copied file'

    # etcd-agentctl chooses a random name, so only a direct request can meet the link.
    assert on_host host1 runuser -u etcd -- sh -c 'echo unchanged >"$1" && ln -s "$1" "$2"' sh "$victim" "$copy"
    assert exits_with 0 curl -sS --max-time 20 --unix-socket "/proc/$(host_init_pid host1)/root/run/etcd-agent/agent.sock" \
        -H 'Content-Type: application/octet-stream' -T "$(host_root host1)/root/secret.db" http://agent/v1/uploads/planted
    assert output_contains 'Cannot write the copy'
    assert [ "$(on_host host1 cat "$victim")" = unchanged ]
    assert on_host host1 rm "$victim" /var/lib/etcd/link.db
    assert is_untouched "$pids"
}

scenario_restore_file_copy_is_interrupted() {
    local pids signal
    assert create_operator
    assert save_padded_snapshot /root/huge.db 2G
    pids=$(etcd_pids)
    for signal in INT KILL; do
        assert start_copy /root/huge.db
        assert signal_job "$signal" '^Copying'
        assert [ "$signal" = KILL -o "$exit_status" = 130 ]
        assert is_untouched "$pids"
    done
    # A killed client leaves its logins behind, which a later scenario would take for its own.
    on_admin sh -c 'pkill -x ssh; rm -rf /tmp/ssh[0-9]*'

    assert start_copy /root/huge.db
    assert on_host host1 systemctl kill -s KILL etcd-agent
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 3 ]
    assert await 60 agent_responds host1
    assert is_untouched "$pids"
    assert await_idle_cluster
}

scenario_restore_signal_goes_back() {
    local backup
    assert create_operator
    assert take_old_backup
    assert cancel_during_stop INT
    assert cancel_during_stop HUP
    cancel_during_stop TERM alone
}

scenario_restore_names_stopped_services() {
    local backup name
    assert create_operator
    assert take_old_backup
    assert start_neighbor no host2

    assert exits_with 1 ctl host2 restart --settle 0 -- systemctl restart etcd-agent
    log "$output"
    assert run_printed_step host2 neighbor

    # The start inhibitor makes the restarts of the last two fail.
    assert start_neighbor no host1
    for name in host2 host3; do assert start_neighbor always "$name"; done
    assert exits_with 1 restore_with_consent "$backup"
    tee "$hosts_work/restore.out" <<<"$output" >&2
    assert has_restored_old_snapshot
    for name in "${cluster_hosts[@]}"; do
        output=$(cat "$hosts_work/restore.out")
        assert run_printed_step "$name" "$name: systemctl start"
        assert on_host "$name" systemctl -q is-active neighbor
        assert on_host "$name" systemctl stop neighbor
    done
}

scenario_restore_unfinished_leaves_one_cluster() {
    local backup name
    assert create_operator
    assert take_old_backup
    assert make_leader host1
    # The workstation is turned off while the members stop. The operator goes back.
    assert turn_off_during_stop_of host3
    assert await 30 has_no_leader host1
    assert await 60 prints_step 'To go back' host2 health
    log "$output"
    assert output_contains 'rebuild on host1 is unfinished'
    assert exits_with 3 ctl host2 start
    assert exits_with 0 remotely start --settle 0
    assert ends_incident
    assert has_no_leftovers

    # It is turned off while host1 creates the new cluster, and configuration management starts the others.
    assert turn_off_during_stop_of host1
    assert await 60 member_is_healthy host1
    for name in host2 host3; do assert on_host "$name" systemctl start --no-block etcd; done
    for name in host2 host3; do assert await 20 on_host "$name" systemctl -q is-failed etcd; assert exits_with 3 ctl "$name" start; done
    # The command continues even without the key that records the rebuild.
    assert await 60 deletes_rebuild_key
    assert restore_completes "$backup"
    assert grep -q 'only joins remain' "$hosts_work/restore.out"
}

# Old revisions have filled the database when the backup is taken.
scenario_restore_backup_with_alarm() {
    local backup
    assert create_operator
    assert for_each_host set_quota_mib 16
    assert exits_with 0 ctl host1 rolling-restart -y --settle 0
    assert etcdctl_with_long_timeout host1 put /restored old >/dev/null
    assert await 60 large_write_is_refused
    assert back_up_host1
    assert exits_with 0 ctl host1 alarms clear -y
    assert await_idle_cluster
    assert etcdctl_with_long_timeout host1 put /restored new >/dev/null
    assert restore_completes "$backup"
    assert for_each_host set_quota_mib 0
    assert exits_with 0 ctl host1 rolling-restart -y --settle 0
    assert collect_report
}

# --- Fixtures --------------------------------------------------------------------------------------

# save_padded_snapshot FILE SIZE: on the workstation. Only the copy takes that much space and time.
save_padded_snapshot() { save_old_snapshot "$admin_host" "$1" --host ssh://host1 && on_admin truncate -s "$2" "$1"; }

# start_copy FILE: starts a restore, and returns once host1 has a part of the file.
start_copy() {
    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restore "$1" --settle 0 --accept-loss host1,host2,host3
    assert await 60 has_private_copy
}

has_private_copy() { [ -n "$(on_host host1 find /var/lib/etcd-agent -name 'copy-for-restore-*' -size +1M -user etcd -perm 0600)" ]; }

# turn_off_during_stop_of HOST: kills a restore of $backup while etcd stops there, and lets that stop go on.
turn_off_during_stop_of() {
    assert install_breakpoints "$1" && assert set_breakpoint "$1" stop &&
        start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restore "$backup" --settle 0 --accept-loss host1,host2,host3 &&
        assert await 120 is_at_breakpoint "$1" && signal_job KILL . && assert clear_breakpoint "$1"
}

deletes_rebuild_key() { [ "$(etcdctl_on host1 del /etcd-agent/rebuild)" = 1 ]; }

# set_quota_mib MIB HOST: 0 is etcd's default.
set_quota_mib() { echo "ETCD_QUOTA_BACKEND_BYTES=$(($1 << 20))" >>"$(host_root "$2")/etc/default/etcd"; }

large_write_is_refused() { [[ $(head -c 1m /dev/zero | etcdctl_on host1 put /filler 2>&1) = *'database space exceeded'* ]]; }
