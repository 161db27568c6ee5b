# shellcheck shell=bash
# Helpers that take backups and restore them.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

backup_directory=/var/lib/etcd-agent/backups

# Prints HOST/FILE for each valid backup.
backups() {
    local name
    for name in "${cluster_hosts[@]}"; do
        find "$(host_root "$name")$backup_directory" -name 'etcd-*.db' -printf "$name/%f\n" 2>/dev/null
    done
}

has_backup() { [ -n "$(backups)" ]; }

rehearsal_succeeded() {
    local name
    for name in "${cluster_hosts[@]}"; do
        ! on_host "$name" journalctl -u etcd-agent-backup@rehearsal --no-pager | grep 'restore rehearsal succeeded' >/dev/null || return 0
    done
    return 1
}

# restore_with_consent BACKUP [OPTION…]
restore_with_consent() { on_all_hosts restore "$@" --settle 0 --accept-loss "$(IFS=,; echo "${cluster_hosts[*]}")"; }

# Sets $backup to the name of a new backup on host1.
back_up_host1() { exits_with 0 ctl host1 backup now && backup=$(grep -o 'etcd-[0-9TZ]*-r[0-9]*[.]db' <<<"$output" | tail -n 1); }

# Sets $backup to the name of a backup in which /restored is "old", and then changes that key.
take_old_backup() { etcdctl_with_long_timeout host1 put /restored old >/dev/null && back_up_host1 && etcdctl_with_long_timeout host1 put /restored new >/dev/null; }

# save_old_snapshot HOST FILE [OPTION…]: saves a snapshot in which /restored is "old", and then changes that key.
save_old_snapshot() {
    assert etcdctl_with_long_timeout host1 put /restored old >/dev/null
    assert exits_with 0 on_host "$1" etcd-agentctl "${@:3}" snapshot "$2"
    etcdctl_with_long_timeout host1 put /restored new >/dev/null
}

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
    await 10 has_no_copy || abort 'a copy of the restored file remains'
    for name in "${cluster_hosts[@]}"; do
        ! on_host "$name" find "$(data_directory)" -maxdepth 1 -name 'staged-by-*' -o -name '.touch*' | grep '' >&2 || abort
    done
}

# cancel_during_stop SIGNAL [alone]: signals a restore of $backup while it stops the members.
cancel_during_stop() {
    assert install_breakpoints host3
    assert set_breakpoint host3 stop
    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restore "$backup" --settle 0 --accept-loss host1,host2,host3
    assert await 120 is_at_breakpoint host3
    assert send_signal "$1" '^Stopping' "${@:2}"
    assert clear_breakpoint host3
    wait_for_background
    log "$output"
    assert has_no_leftovers
    assert output_contains 'The restore was canceled.'
    assert await 10 is_logged_out
    assert ends_incident
    assert [ "$(etcdctl_with_long_timeout host1 get /restored --print-value-only)" = new ]
}

# start_neighbor RESTART HOST: starts a service that requires etcd, and exits when etcd does.
start_neighbor() {
    printf '%s\n' '[Unit]' Requires=etcd.service After=etcd.service '[Service]' "Restart=$1" RestartSec=2 \
        'ExecStart=sh -c "tail -f -s 0.1 --pid=$(systemctl show -P MainPID etcd) /dev/null"' >"$(host_root "$2")/etc/systemd/system/neighbor.service"
    on_host "$2" sh -c 'systemctl daemon-reload && systemctl start neighbor'
}
