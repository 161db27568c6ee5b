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
        assert etcdctl_with_long_timeout host1 snapshot save "$hosts_work/users.db" &>/dev/null && assert install -m 0600 "$hosts_work/users.db" "$(host_root "$admin_host")$backup" &&
        assert grant_root_role member-host2 member-host3 && assert await_idle_cluster || return 1
    restore_is_refused 'its user member-host2 does not exist' "$backup" && assert take_old_backup && restore_completes "$backup" &&
        assert etcdctl_with_long_timeout host1 auth disable >/dev/null || return 1
    assert exits_with 0 restore_with_consent "$backup" --dry-run && assert output_contains 'Authentication will be turned on'
}

# The snapshot is of an unrelated etcd whose member has the same name, and is only on the workstation.
scenario_restore_foreign_backup() {
    assert create_operator && assert on_admin systemd-run -q --unit=staging -p Type=notify etcd --name host1 --data-dir /run/staging &&
        assert exits_with 0 on_admin sh -c 'etcdctl put /restored old && etcdctl snapshot save /root/staging.db && systemctl stop staging' || return 1
    restore_is_refused 'backup is of another cluster' /root/staging.db || return 1
    restore_completes /root/staging.db --override same-cluster --reason 'copy of staging'
}

# The file is root's, in a directory that the agent's sandbox hides.
scenario_restore_file_on_member() {
    local consent=host1,host2,host3
    assert create_operator || return 1
    assert cp -a "$(host_root "$admin_host")/root/.ssh" "$(host_root host1)/root" || return 1
    assert save_old_snapshot host1 /root/etcd.db || return 1

    assert exits_with 3 on_host host1 runuser -u ops -- etcd-agentctl restore /root/etcd.db --dry-run || return 1
    log "$output"
    assert output_contains 'Cannot read /root/etcd.db: permission denied' || return 1
    # Without a list, only the quorum is in the way.
    assert exits_with 3 on_host host1 runuser -u ops -- sudo etcd-agentctl restore /root/etcd.db --dry-run || return 1
    log "$output"
    assert output_contains 'will be created from the copied file' || return 1
    assert has_no_leftovers || return 1

    assert exits_with 0 on_host host1 env -C /root etcd-agentctl --host ssh://host1,ssh://host2,ssh://host3 restore etcd.db --settle 0 --accept-loss "$consent" || return 1
    log "$output"
    assert output_contains 'Copying /root/etcd.db to host1.' || return 1
    has_restored_old_snapshot
}

# On the members, the operator may run nothing but the bridge to the agent, through sudo.
scenario_restore_file_from_workstation() {
    local backup=/root/workstation.db pids
    assert create_operator || return 1
    assert save_old_snapshot "$admin_host" "$backup" --host ssh://deploy@host2 || return 1
    pids=$(etcd_pids)
    assert exits_with 0 restore_with_consent "$backup" --dry-run || return 1
    log "$output"
    assert is_untouched "$pids" || return 1

    # The client is killed, and the same command continues.
    turn_off_during_stop_of host3 || return 1
    assert await 20 has_no_copy || return 1
    restore_completes "$backup"
}

# A client spoils the data again after the first restore.
scenario_restore_same_backup_again() {
    local backup
    assert create_operator || return 1
    assert take_old_backup || return 1
    restore_completes "$backup" || return 1
    assert etcdctl_with_long_timeout host1 put /restored spoiled >/dev/null || return 1
    assert exits_with 3 on_all_hosts restore "$backup" --yes || return 1
    log "$output"
    restore_completes "$backup"
}

scenario_restore_file_is_damaged() {
    assert create_operator || return 1
    assert save_old_snapshot "$admin_host" /root/whole.db --host ssh://host1 || return 1
    assert on_admin sh -c 'head -c 8192 /root/whole.db >/root/short.db' || return 1
    restore_is_refused 'short.db is not an intact snapshot' /root/short.db || return 1
    assert on_admin sh -c 'head -c -4096 /root/whole.db >/root/cut.db' || return 1
    # Whether the client or the agent notices it depends on what the last page has.
    restore_is_refused 'Nothing was changed' /root/cut.db || return 1
    assert on_admin sh -c '{ head -c -32 /root/whole.db; head -c 32 /dev/zero; } >/root/changed.db' || return 1
    restore_is_refused 'checksum mismatch' /root/changed.db
}

scenario_restore_file_needs_space() {
    assert create_operator || return 1
    assert save_padded_snapshot /root/large.db 100M || return 1
    assert on_host host1 sh -ec 'systemctl stop etcd-agent; cp -a "$1" "$1.copy"; mount -t tmpfs -o size=300m volume "$1"; cp -aT "$1.copy" "$1"
        systemctl start etcd-agent' sh /var/lib/etcd-agent || return 1
    assert await_idle_cluster || return 1
    restore_is_refused 'must leave 256.0 MiB free' /root/large.db || return 1
    assert on_host host1 sh -ec 'systemctl stop etcd-agent; umount "$1"; rm -r "$1.copy"; systemctl start etcd-agent' sh /var/lib/etcd-agent || return 1
    assert await_idle_cluster
}

# etcd's user plants the links. It could read the copy of any file that root sends.
scenario_restore_file_follows_no_link() {
    local copy=/var/lib/etcd-agent/copy-for-restore-planted victim=/var/lib/etcd/victim pids
    pids=$(etcd_pids)
    assert save_old_snapshot host1 /root/secret.db || return 1
    assert on_host host1 runuser -u etcd -- ln -s /root/secret.db /var/lib/etcd/link.db || return 1
    assert exits_with 3 ctl host1 restore /var/lib/etcd/link.db --dry-run || return 1
    log "$output"
    assert output_contains 'symbolic link of another user' || return 1
    assert on_host host1 ln -s /root/secret.db /root/latest.db || return 1
    assert exits_with 3 ctl host1 restore /root/latest.db --dry-run || return 1
    assert output_contains 'will be created from the copied file' || return 1

    # etcd-agentctl chooses a random name, so only a direct request can meet the link.
    assert on_host host1 runuser -u etcd -- sh -c 'echo unchanged >"$1" && ln -s "$1" "$2"' sh "$victim" "$copy" || return 1
    assert exits_with 0 curl -sS --max-time 20 --unix-socket "/proc/$(host_init_pid host1)/root/run/etcd-agent/agent.sock" \
        -H 'Content-Type: application/octet-stream' -T "$(host_root host1)/root/secret.db" http://agent/v1/uploads/planted || return 1
    assert output_contains 'Cannot write the copy' || return 1
    assert [ "$(on_host host1 cat "$victim")" = unchanged ] || return 1
    assert on_host host1 rm "$victim" /var/lib/etcd/link.db || return 1
    assert is_untouched "$pids"
}

scenario_restore_file_copy_is_interrupted() {
    local pids signal
    assert create_operator || return 1
    assert save_padded_snapshot /root/huge.db 2G || return 1
    pids=$(etcd_pids)
    for signal in INT KILL; do
        start_copy /root/huge.db || return 1
        signal_job "$signal" '^Copying' || return 1
        assert [ "$signal" = KILL -o "$exit_status" = 130 ] || return 1
        assert is_untouched "$pids" || return 1
    done
    # A killed client leaves its logins behind, which a later scenario would take for its own.
    on_admin sh -c 'pkill -x ssh; rm -rf /tmp/ssh[0-9]*'

    start_copy /root/huge.db || return 1
    assert on_host host1 systemctl kill -s KILL etcd-agent || return 1
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 3 ] || return 1
    assert await 60 agent_responds host1 || return 1
    assert is_untouched "$pids" || return 1
    assert await_idle_cluster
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
    assert start_neighbor no host2 || return 1

    assert exits_with 1 ctl host2 restart --settle 0 -- systemctl restart etcd-agent || return 1
    log "$output"
    run_printed_step host2 neighbor || return 1

    # The start inhibitor makes the restarts of the last two fail.
    assert start_neighbor no host1 || return 1
    for name in host2 host3; do assert start_neighbor always "$name" || return 1; done
    assert exits_with 1 restore_with_consent "$backup" || return 1
    tee "$hosts_work/restore.out" <<<"$output" >&2
    has_restored_old_snapshot || return 1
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

# save_old_snapshot HOST FILE [OPTION…]: saves a snapshot in which /restored is "old", and then changes that key.
save_old_snapshot() {
    etcdctl_with_long_timeout host1 put /restored old >/dev/null || return 1
    exits_with 0 on_host "$1" etcd-agentctl "${@:3}" snapshot "$2" || return 1
    etcdctl_with_long_timeout host1 put /restored new >/dev/null
}

# save_padded_snapshot FILE SIZE: on the workstation. Only the copy takes that much space and time.
save_padded_snapshot() { save_old_snapshot "$admin_host" "$1" --host ssh://host1 && on_admin truncate -s "$2" "$1"; }

# start_copy FILE: starts a restore, and returns once host1 has a part of the file.
start_copy() {
    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restore "$1" --settle 0 --accept-loss host1,host2,host3
    assert await 60 has_private_copy
}

has_private_copy() { [ -n "$(on_host host1 find /var/lib/etcd-agent -name 'copy-for-restore-*' -size +1M -user etcd -perm 0600)" ]; }

has_no_copy() {
    local name
    for name in "${cluster_hosts[@]}"; do
        [ -z "$(on_host "$name" find /var/lib/etcd-agent -name 'copy-for-restore-*')" ] || return 1
    done
}

# is_untouched PIDS
is_untouched() { assert [ "$(etcd_pids)" = "$1" ] && assert has_no_leftovers; }

# restore_is_refused TEXT BACKUP
restore_is_refused() {
    local pids
    pids=$(etcd_pids)
    assert exits_with 3 restore_with_consent "$2" && log "$output" && assert output_contains "$1" && assert is_untouched "$pids"
}

# restore_completes BACKUP [OPTION…]
restore_completes() {
    assert exits_with 0 restore_with_consent "$@" && tee "$hosts_work/restore.out" <<<"$output" >&2 && has_restored_old_snapshot
}

has_restored_old_snapshot() {
    assert has_no_leftovers && assert [ "$(etcdctl_with_long_timeout "${cluster_hosts[-1]}" get /restored --print-value-only)" = old ] && assert restore_cluster_state
}

has_no_leftovers() {
    local name
    await 10 has_no_copy || fail 'a copy of the restored file remains' || return 1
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
