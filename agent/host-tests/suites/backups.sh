# shellcheck shell=bash
# Host scenarios for what "verified" means, and for what a restore says, keeps and ends. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_backups_verify_needs_a_backup() {
    assert create_operator
    assert exits_with 1 on_all_hosts backup verify
    assert exits_with 1 ctl host1 backup verify
    assert run_printed_step host1 'backup now'
    assert exits_with 0 on_all_hosts backup verify
}

scenario_backups_skip_cut_off_member() {
    local file
    assert create_operator
    assert make_leader host2
    assert cut_off_from host1 host2 host3
    assert write_keys host2 /acknowledged 100

    assert exits_with 0 on_all_hosts snapshot /root/current.db
    log "$output"
    assert output_contains 'Saved and verified'
    assert [ "$(count_keys_in "$admin_host" /root/current.db /acknowledged/)" = 100 ]
    assert exits_with 0 on_all_hosts backup now
    log "$output"
    file=$(grep -o '/var/[^ ]*[.]db' <<<"$output")
    assert [ "$(count_keys_in host2 "$file" /acknowledged/)" = 100 ]

    # The host itself cannot tell that from a lost quorum.
    assert exits_with 0 ctl host1 backup now
    log "$output"
    assert output_contains 'not verified'
    assert on_host host1 sh -c 'echo good >/root/good.db'
    assert exits_with 1 ctl host1 snapshot --force /root/good.db
    log "$output"
    assert on_host host1 grep -qx good /root/good.db
    assert in_network_of host1 nft delete table inet test
}

scenario_backups_keep_good_copies_of_damaged_member() {
    local good
    assert make_leader host1
    assert restart_agent_with host2 Environment=ETCD_AGENT_BACKUP_RETENTION=1,1m
    assert put_repeatedly /value "$(printf 'intact-%.0s' {1..3000})" 1
    assert await_idle_cluster
    assert exits_with 0 ctl host2 snapshot /root/good.db
    assert exits_with 0 ctl host2 backup now
    # The good backup has expired by its name.
    good=$backup_directory/etcd-20260101T000000Z-r1.db
    assert on_host host2 mv "$(grep -o '/var/[^ ]*[.]db' <<<"$output")" "$good"

    assert zero_page_inside_value host2 intact-
    assert exits_with 1 ctl host2 backup now
    log "$output"
    assert output_contains 'The data of host2 differs from that of host1'
    assert on_host host2 test -s "$good"
    assert is_refused 'has failed a verification' host2 restore "$(grep -o 'etcd-[^ /]*[.]corrupt' <<<"$output")" --dry-run
    assert exits_with 0 ctl host1 backup now
    log "$output"

    assert put_repeatedly /cold cold-value-that-nobody-reads 3000
    assert put_repeatedly /cold value-that-clients-read 500
    assert await 30 zero_pages_in_middle host2 cold-value-that-nobody-reads
    assert exits_with 1 ctl host2 snapshot --force /root/good.db
    log "$output"
    assert exits_with 0 ctl host2 db check --file /root/good.db
    assert exits_with 1 ctl host2 snapshot --force /root/good.db
    assert run_printed_step host2 'snapshot --from'
    assert output_contains 'Saved and verified'

    # Neither a copy nor its comparison has crashed the member, and a backup makes its damage known.
    assert exits_with 1 ctl host2 backup now
    assert shows_first_screen host2 'The database of host2 is damaged'
    assert run_printed_step host2 recover
    assert restart_agent_with host2
    assert ends_incident
}

scenario_backups_have_the_callers_writes() {
    assert write_megabytes 150
    run_in_background ctl host1 backup now
    assert await 30 has_begun_backup host1
    assert write_keys host1 /late 1
    assert exits_with 0 ctl host1 backup now
    assert [ "$(count_keys_in host1 "$(grep -o '/var/[^ ]*[.]db' <<<"$output")" /late/)" = 1 ]
    wait_for_background
    assert [ "$exit_status" = 0 ]

    # The snapshot would fit, but leave nothing for etcd.
    assert on_host host1 sh -c 'mkdir -p /srv/small && mount -t tmpfs -o size=156m volume /srv/small'
    assert exits_with 1 ctl host1 snapshot /srv/small/etcd.db
    log "$output"
    assert output_contains 'must leave'
    assert on_host host1 umount /srv/small
    assert etcdctl_with_long_timeout host1 del --prefix /large/ >/dev/null
    assert compact_now
    assert exits_with 0 ctl host1 defragment --cluster -y
}

scenario_backups_survive_frequent_compactions() {
    local round status=0
    run_in_background compact_every_second
    for round in {1..12}; do
        check exits_with 0 ctl "host$((round % 3 + 1))" backup now && check output_contains 'Created and verified' || status=1
        check exits_with 0 ctl host1 snapshot --force /root/etcd.db || status=1
    done
    kill "$background_pid"
    wait_for_background
    return "$status"
}

# The rehearsal gets no IP socket, as in a container that denies it a loopback interface.
scenario_backups_list_says_which_one() {
    assert add_drop_in host3 etcd-agent-backup@rehearsal.service '[Service]' Nice=0 CPUWeight=100 RestrictAddressFamilies=AF_UNIX
    assert on_host host3 sh -c 'rm -f "$1"/* /var/lib/etcd-agent-rehearsal/*; printf "#!/bin/sh\n" >"$2"; chmod 755 "$2"' sh "$backup_directory" \
        /etc/etcd-agent/backup.d/copy
    assert exits_with 0 ctl host3 backup now
    assert await 90 lists_backup host3 'request +verified, copied, rehearsed'
    assert on_host host3 systemctl restart etcd-agent
    assert await 30 lists_backup host3 'verified, copied, rehearsed'
    log "$output"

    assert add_drop_in host3 etcd-agent-backup@rehearsal.service '[Service]' Nice=0 CPUWeight=100 InaccessiblePaths=/usr/bin/etcdctl
    assert on_host host3 rm "$backup_directory/rehearsal" /etc/etcd-agent/backup.d/copy
    assert write_keys host1 /rehearsal 1
    assert exits_with 0 ctl host3 backup now
    assert await 30 lists_backup host3 'rehearsal failed .*no etcd or etcdctl binary'
    log "$output"
    assert remove_drop_ins host3 etcd-agent-backup@rehearsal.service
    assert on_host host3 sh -c 'rm "$1/rehearsal" /var/lib/etcd-agent-rehearsal/failed; systemctl restart etcd-agent' sh "$backup_directory"
}

scenario_backups_restore_shows_changes_and_keeps_locks() {
    local backup lease
    assert create_operator
    assert write_keys host1 /shop/orders 3
    assert write_keys host1 /shop/users 2
    for lease in 300 301; do
        assert etcdctl_with_long_timeout host1 put --lease "$(etcdctl_with_long_timeout host1 lease grant "$lease" | cut -d ' ' -f 2)" \
            "/leased/$lease" v >/dev/null
    done
    assert take_old_backup
    assert etcdctl_with_long_timeout host1 del --prefix /shop/users/ >/dev/null
    assert write_keys host1 /shop/orders 7
    lease=$(etcdctl_with_long_timeout host1 lease grant 300 | cut -d ' ' -f 2)
    assert etcdctl_with_long_timeout host1 del /leased/300 >/dev/null
    assert etcdctl_with_long_timeout host1 put --lease "$lease" /lock v >/dev/null

    assert exits_with 0 on_admin env -u COLUMNS etcd-agentctl --host "$ssh_hosts" restore "$backup" --dry-run --accept-loss host1,host2,host3
    log "$output"
    assert grep -qE '^/shop/orders/ +4 +0 +0$' <<<"$output"
    assert grep -qE '^/shop/users/ +0 +2 +0$' <<<"$output"
    assert [ "$(wc -l <<<"$output")" -le 24 ]
    assert restore_completes "$backup"
    assert has_keys host3 /leased/300 0
    assert has_keys host3 /leased/301 1
    assert has_keys host3 /shop/users/ 2
    assert has_keys host3 /lock 1
    assert etcdctl_with_long_timeout host1 lease revoke "$lease"
    assert has_keys host3 /lock 0

    assert run_runbook 'Undo a restore'
    assert has_keys host3 /shop/orders/ 7
    assert has_keys host3 /shop/users/ 0
    assert restore_cluster_state
}

scenario_backups_restore_keeps_learner() {
    local backup
    assert create_operator
    assert make_leader host1
    assert exits_with 0 ctl host2 leave --yes
    assert await 30 add_learner host2
    assert on_host host2 sh -c 'rm -rf "$1"/.touch "$1"/member' sh "$(data_directory)"
    assert append_setting ETCD_INITIAL_CLUSTER_STATE=existing host2
    assert on_host host2 systemctl enable -q --now etcd
    assert await 60 prints_learner host2
    assert take_old_backup

    assert exits_with 0 restore_with_consent "$backup"
    log "$output"
    assert [ "$(member_list | awk -F ', ' '$6 == "true" { print $3 }')" = host2 ]
    assert await 30 etcdctl_on host1 member promote "$(member_id host2)"
    assert sed -i '$d' "$(host_root host2)$(settings_file)"
    assert has_restored_old_snapshot
}

scenario_backups_name_v2_keys() {
    local backup
    assert create_operator
    assert for_each_host append_setting ETCD_ENABLE_V2=true
    assert exits_with 0 ctl host1 rolling-restart -y --settle 0
    assert v2_request PUT service/main/leader -d value=pg1
    assert on_host host1 systemctl restart etcd-agent
    assert await 60 first_screen_mentions host1 'v2 API'
    assert take_old_backup
    assert output_contains "No backup has the keys of etcd's v2 API"
    assert restore_is_refused 'All keys of the v2 API will be lost: /service' "$backup"

    assert destroy_disks host2 host3
    assert await 30 has_no_leader host1
    assert exits_with 3 ctl host1 rebuild --accept-loss host1,host2,host3
    log "$output"
    assert output_contains 'will be lost: /service'
    assert output_contains '--override no-v2-data'
    assert restore_completes "$backup" --override no-v2-data --reason 'Patroni writes them again'
    assert for_each_host remove_setting ETCD_ENABLE_V2
    assert exits_with 0 ctl host1 rolling-restart -y --settle 0
    assert collect_report
}

# --- Fixtures --------------------------------------------------------------------------------------

# count_keys_in HOST FILE PREFIX
count_keys_in() { on_host "$1" etcd-agentctl keys --keys-only --file "$2" "$3" | grep -c "^$3"; }

# zero_page_inside_value HOST TEXT: the value repeats the text for several pages. The tree stays sound.
zero_page_inside_value() {
    local file page
    file=$(host_root "$1")$(data_directory)/member/snap/db
    for page in $(grep -abo -- "$2" "$file" | awk -F: '{ print int($1 / 4096) }' | uniq -c | awk '$1 >= 584 { print $2 }'); do
        assert dd if=/dev/zero of="$file" bs=4096 seek="$page" count=1 conv=notrunc status=none
    done
    [ -n "${page:-}" ]
}

has_begun_backup() { [[ $(api "$1" /v1/backups) =~ \"task\":\{[^}]*(Received|Verifying|succeeded) ]]; }

compact_now() {
    etcdctl_with_long_timeout host1 compact "$(etcdctl_with_long_timeout host1 get / -w fields | sed -n 's/^"Revision" : //p')" >/dev/null
}

compact_every_second() { while compact_now; do sleep 1; done; }

# lists_backup HOST PATTERN: stores the list in $output.
lists_backup() { output=$(ctl "$1" backup list 2>&1) && grep -qE "$2" <<<"$(tr '\n' ' ' <<<"$output")"; }

prints_learner() { ctl "$1" members 2>/dev/null | grep "$1.*learner" >/dev/null; }
