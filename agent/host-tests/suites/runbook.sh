# shellcheck shell=bash
# Host scenarios that run the commands of the installed guides, and compare their output with the samples. They need etcd
# 3.5.37, which a guide upgrades to 3.6.
#
# In a guide, an "sh" block is a script whose first line is "# On HOST", optionally followed by "(exit status N)".
# If a "text" block follows, each of its lines must occur in the script's output, in any order.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

scenario_runbook_health_and_data() {
    assert every_section_is_run
    assert run_runbook 'Check cluster health'
    assert write_sample_keys
    assert run_runbook 'Inspect tables and data'
    assert run_runbook 'Inspect a file'
    expected_down=(host3)
    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert run_runbook 'A member is down'
    assert on_host host3 systemctl start etcd
}

scenario_runbook_last_night() {
    assert create_admin_host
    assert install_ctl_on_admin
    assert make_leader host1
    assert on_host host2 systemctl kill -s STOP etcd
    assert await 60 history_mentions host2 'host2 is suspended'
    assert on_host host2 systemctl kill -s CONT etcd
    assert await_idle_cluster
    assert collect_report
    assert run_runbook 'Find out what happened last night'
}

# diagnose may exit with 1 because of an earlier scenario. A higher status means that a command is wrong.
scenario_runbook_bug_report() {
    assert run_runbook 'Report a bug'
    assert exits_with 0 on_host host1 cat /root/etcd-agent-report.txt
    assert output_contains 'Cluster is healthy'
    assert exits_with 1 grep -B 5 -E '^=== exit status ([2-9]|1.)' <<<"$output"
}

scenario_runbook_keys_from_backup() {
    local lease expected client=(etcdctl_with_long_timeout host1)
    lease=$("${client[@]}" lease grant 600 | cut -d ' ' -f 2)
    {
        assert "${client[@]}" put /shop/config old && assert "${client[@]}" put --lease "$lease" /shop/lock held &&
            assert "${client[@]}" put -- '/shop/opening hours' '-9 to 5' && assert "${client[@]}" put /shop/empty '' &&
            printf 'k8s\0\377"\n\n' | check "${client[@]}" put $'/shop/"a\\b")\n\377 ' &&
            assert exits_with 0 ctl host1 snapshot /root/backup.db &&
            assert "${client[@]}" lease revoke "$lease" && assert "${client[@]}" put /shop/config new &&
            expected=$("${client[@]}" get --prefix --hex /shop/) && assert "${client[@]}" del --prefix /shop/ &&
            assert "${client[@]}" put /shop/config new
    } >/dev/null || abort
    assert run_runbook 'Take the keys from a backup'
    assert [ "$("${client[@]}" get --prefix --hex /shop/)" = "$expected" ]
    assert run_runbook 'Reset a key to its value in a backup'
    assert [ "$("${client[@]}" get --print-value-only /shop/config)" = old ]
    assert grep -qx new "$(host_root host1)"/root/values.*/replaced
}

# etcd-io/etcd#13328. The history has values that the backup lacks.
scenario_runbook_keys_from_history() {
    local deletion_revision expected client=(etcdctl_with_long_timeout host1)
    assert "${client[@]}" put /shop/config changed-after-the-backup >/dev/null
    assert "${client[@]}" put /shop/new written-after-the-backup >/dev/null
    expected=$("${client[@]}" get --prefix --hex /shop/)
    assert exits_with 0 "${client[@]}" del --prefix /shop/ -w json
    deletion_revision=$(sed -n 's/.*"revision":\([0-9]*\).*/\1/p' <<<"$output")
    assert "${client[@]}" put /later kept >/dev/null

    assert run_runbook "Take the keys from etcd's history"
    assert [ "$("${client[@]}" get --prefix --hex /shop/)" = "$expected" ]
    assert [ "$("${client[@]}" get --print-value-only /later)" = kept ]
}

# etcd-io/etcd#11339. One client rewrites a key, another creates and deletes keys, and the largest prefixes never change.
scenario_runbook_hot_keys() {
    assert load fill /catalog/ 8000 600
    assert load compact
    assert load busy 400
    assert run_runbook 'Find the keys that are written most'
    assert [ "$(grep -oE '/jobs/|/election/leader|/catalog/' <<<"$output" | xargs)" = '/jobs/ /election/leader /catalog/' ]
    assert etcdctl_with_long_timeout host1 del --prefix /catalog/ >/dev/null
}

scenario_runbook_restart() {
    expected_down=("${cluster_hosts[@]}")
    assert run_runbook 'Restart all members'
}

scenario_runbook_own_command() {
    assert create_admin_host
    assert install_ctl_on_admin
    assert run_runbook 'Work from one host'
    assert run_runbook 'Run your own command between stop and start'
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
}

scenario_runbook_patch_day() {
    local old_boot_ids
    expected_down=("${cluster_hosts[@]}")
    assert create_admin_host
    assert install_ctl_on_admin
    assert make_leader host1
    assert on_host host2 touch /run/reboot-required
    run_in_background run_runbook 'Patch, then reboot where required'
    complete_reboot host2 || abort "host2 has not rebooted: $(cat "$hosts_work/background.out")"
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 0 ]
    assert await_idle_cluster
    assert verify_report host2

    old_boot_ids=$(boot_ids)
    run_in_background run_runbook 'With one command'
    for_each_host complete_reboot || abort "not all hosts have rebooted: $(cat "$hosts_work/background.out")"
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 0 ]
    assert boot_ids_changed "$old_boot_ids"

    old_boot_ids=$(boot_ids)
    assert run_runbook 'Enable the guard'
    assert await_idle_cluster
    assert run_runbook 'With your own tools'
    assert for_each_host complete_reboot
    assert await_idle_cluster
    assert boot_ids_changed "$old_boot_ids"
    assert for_each_host disable_guard_unit
}

# The timer is rarely due, so the scenario starts its service, on all hosts at once.
scenario_runbook_unattended_reboot() {
    local name old_boot_ids
    expected_down=("${cluster_hosts[@]}")
    old_boot_ids=$(boot_ids)
    assert run_runbook 'Enable the guard'
    assert run_runbook 'Reboot unattended'
    assert await_idle_cluster
    for name in "${cluster_hosts[@]}"; do
        assert on_host "$name" touch /run/reboot-required
        assert on_host "$name" systemctl start --no-block reboot-if-required.service
    done
    assert for_each_host complete_reboot
    assert await_idle_cluster
    assert boot_ids_changed "$old_boot_ids"
    assert for_each_host disable_active_timer reboot-if-required.timer
    assert for_each_host disable_guard_unit
}

scenario_runbook_whole_cluster() {
    assert create_admin_host
    assert install_ctl_on_admin
    assert make_leader host1
    assert destroy_disks host2 host3
    assert await 30 has_no_leader host1
    assert run_runbook 'Rebuild with one command'
    assert restore_cluster_state
    assert exits_with 0 on_admin etcd-agentctl --host ssh://host1 snapshot /srv/restore.db
    assert run_runbook 'Restore a backup'
    assert restore_cluster_state
}

scenario_runbook_controller() {
    local tls=/root/agent-ca
    assert create_admin_host
    assert install_ctl_on_admin
    assert run_runbook 'Set up a controller'
    assert await_idle_cluster
    assert exits_with 0 on_admin etcd-agentctl --host host3 --cacert "$tls/ca.pem" --cert "$tls/controller.pem" \
            --key "$tls/controller-key.pem" restart --dry-run
    expected_down=(host3)
    assert run_runbook 'Work on a member from a controller'
}

# Also runs the dashboard's queries. The rollout moves the leadership, so their time range has several leaders.
scenario_runbook_prometheus() {
    local follower
    expected_down=("${cluster_hosts[@]}")
    assert create_admin_host
    assert install_ctl_on_admin
    assert install_prometheus_on_admin
    assert run_runbook 'Set up a controller'
    assert run_runbook 'Set up Prometheus'
    assert start_prometheus_on_admin
    assert await_idle_cluster
    assert dashboard_shows healthy
    assert exits_with 0 ctl host1 rolling-restart -y --settle 0
    assert await_idle_cluster
    assert dashboard_shows after-rollout "$(leader_host)"
    follower=$(first_follower)
    assert on_host "$follower" systemctl stop etcd
    assert dashboard_shows member-down "$follower"
    assert on_host "$follower" systemctl start etcd
    assert await_idle_cluster
    assert for_each_host control_agent_unit stop
    assert dashboard_shows agents-stopped "$follower"
    assert for_each_host control_agent_unit start
    assert on_admin systemctl stop prometheus
}

scenario_runbook_recover() {
    expected_down=(host3)
    assert make_leader host1
    assert roll_back host3
    assert run_runbook 'Recover a member after a disk snapshot restore'
    assert is_healthy_voter host3
    assert hashes_are_equal
}

scenario_runbook_database_full() {
    assert for_each_host append_setting ETCD_QUOTA_BACKEND_BYTES=$((40 << 20))
    assert exits_with 0 ctl host1 rolling-restart -y --settle 0
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
    expected_down=("${cluster_hosts[@]}")
    assert await 300 exceed_quota
    assert run_runbook 'Database full'
    assert await_idle_cluster
    assert run_runbook 'Defragment, now or on a schedule'
    assert await_idle_cluster
    assert run_runbook 'Raise the quota'
}

# The timer is rarely due, so the scenario starts its service, on all hosts at once.
scenario_runbook_scheduled_defragmentation() {
    local revision
    assert run_runbook 'Schedule the defragmentation'
    assert await_idle_cluster
    for _ in {1..120}; do
        printf '%1000000s' x | check etcdctl_with_long_timeout host1 put /filler/large >/dev/null || abort
    done
    revision=$(status_field host1 revision)
    assert etcdctl_with_long_timeout host1 compact --physical "$revision" >/dev/null
    assert for_each_host await 60 has_small_database dbSizeInUse
    assert for_each_host start_defragment_service
    assert for_each_host has_small_database dbSize
    assert exits_with 0 ctl host1 rollout status -o json
    assert output_contains etcd-agent-defragment.timer
    assert await_idle_cluster
    assert for_each_host disable_active_timer etcd-agent-defragment.timer
}

scenario_runbook_certificates() {
    local directory old_certificate
    assert create_admin_host
    directory=$(host_root "$admin_host")/root
    old_certificate=$(served_certificate host2)
    assert install -D -m 0600 -t "$directory/etcd-ca" "$ca_directory"/{ca,ca-key}.pem
    assert run_runbook 'Renew certificates and rotate the CA'
    assert run_runbook 'Renew the certificates'
    assert [ "$(served_certificate host2)" != "$old_certificate" ]
    assert verify_report

    # The test's own clients follow the guide too. The observer reads their files again after each report.
    assert run_runbook 'Step 1 of a CA rotation: trust both CAs'
    assert cat "$directory/new-etcd-ca/ca.pem" >>"$ca_directory/ca.pem"
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
    assert run_runbook 'Step 2 of a CA rotation: replace the certificates'
    assert cp "$directory"/new-etcd-ca/{ca,ca-key}.pem "$ca_directory"
    assert sign_certificate client DNS:client
    assert await_idle_cluster
    assert verify_report
    expected_down=("${cluster_hosts[@]}")
    assert run_runbook 'Step 3 of a CA rotation: remove the old CA'
    assert cluster_is_healthy
}

scenario_runbook_add_and_remove() {
    assert create_spare_host
    assert run_runbook 'Add a host'
    assert set_cluster_hosts "${cluster_hosts[@]}" host4
    assert await_idle_cluster
    assert verify_report
    assert run_runbook 'Remove a running host'
    assert forget_member host4
    assert await_idle_cluster
    assert verify_report host4
    assert host_destroy host4
}

# Replaces host3 with host4, and then restores the original membership.
scenario_runbook_lost_hosts() {
    assert make_leader host1
    assert create_spare_host
    assert host_destroy host3
    assert run_runbook 'Replace a host'
    assert set_cluster_hosts "${cluster_hosts[@]}" host4
    assert forget_member host3
    assert await_idle_cluster
    assert verify_report host3
    # After a later rebuild, host3 finds the other members through its initial cluster.
    assert create_spare_host
    assert member_settings host3 host1 host2 host3 >"$(host_root host3)$(settings_file)"
    assert join_cluster host3
    assert await_idle_cluster
    assert verify_report
    expected_down=(host4)
    host_destroy host4
    assert run_runbook 'Remove a lost host'
    assert forget_member host4
}

# The leader survives, so that it has every acknowledged write.
scenario_runbook_quorum_lost() {
    assert make_leader host1
    assert destroy_disks host2 host3
    assert run_runbook 'Quorum lost'
    assert run_runbook 'Rebuild from a surviving member'
    assert run_runbook 'Rejoin the other hosts'
    assert restore_cluster_state
}

scenario_runbook_backup_and_restore() {
    assert create_admin_host
    assert install_ctl_on_admin
    assert etcdctl_with_long_timeout host1 put /backed-up kept >/dev/null
    assert run_runbook 'Set up backups'
    assert await 300 has_backup
    assert run_runbook 'Copy the backups off the hosts'
    assert await 300 backups_were_copied host1
    assert run_runbook 'Check the backups'
    assert destroy_disks "${cluster_hosts[@]}"
    assert run_runbook 'Restore on one host'
    assert run_runbook 'Rejoin the other hosts'
    assert exits_with 0 etcdctl_with_long_timeout host3 get /backed-up
    assert output_contains kept
    assert restore_cluster_state
}

scenario_runbook_object_storage() {
    local bucket=$hosts_work/s3/etcd-backups directory day name others
    directory=$bucket/host1-$(on_host host1 head -c 8 /etc/machine-id)
    others=("$directory"/{notes.txt,etcd-manual.db} {"$bucket","$bucket/host1-other","$directory/saved"}/etcd-20190101T000000Z-r1.db)
    assert mkdir -p "$directory/saved" "$bucket/host1-other"
    assert touch -d 2019-01-01 "${others[@]}"
    for day in {10..21}; do assert touch -d "2020-01-$day" "$directory/etcd-202001${day}T000000Z-r1.db"; done
    assert start_s3_server
    assert for_each_host install_rclone
    assert run_runbook 'Copy the backups to object storage'
    await 90 on_host_quietly host1 journalctl -u etcd-agent -g 'backup.d/rclone succeeded' ||
        abort "the hook did not succeed: $(on_host host1 journalctl -n 20 -u etcd-agent-backup@rclone)"
    assert [ "$(compgen -G "$directory/etcd-2*" | wc -l)" = 10 ]
    assert test -e "$directory/etcd-20200121T000000Z-r1.db"
    assert ls "${others[@]}" >/dev/null
    assert run_runbook 'Download the latest copy'
    assert check_unreadable_backup "$directory"
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" rm /etc/etcd-agent/backup.d/rclone /usr/local/bin/rclone; done
}

# check_unreadable_backup DIRECTORY: a file that only root can read gets no copy, and keeps an expired copy from being deleted.
check_unreadable_backup() {
    local name=etcd-20210101T000000Z-r1.db expired=$1/etcd-20190101T000000Z-r1.db
    assert touch -d 2019-01-01 "$expired" && assert on_host host1 install -m 0600 /etc/passwd "$backup_directory/$name" &&
        assert exits_with 1 on_host host1 /etc/etcd-agent/backup.d/rclone && assert output_contains "cannot copy $name" &&
        assert test -z "$(compgen -G "$1/$name*")" && assert test -e "$expired" && assert on_host host1 rm "$backup_directory/$name"
}

# etcd-io/etcd#2383. Both checks through all states: healthy, without the agent, with one member down, and without a quorum.
scenario_runbook_nagios_and_load_balancer() {
    assert for_each_host add_nagios_user
    assert run_runbook 'Set up a check for Nagios, Icinga or Zabbix'
    assert exits_with 1 on_host host1 runuser -u nagios -- etcd-agentctl keys
    assert output_contains 'Permission denied'
    assert exits_with 1 on_host host1 runuser -u nagios -- etcd-agentctl stop </dev/null
    assert output_contains 'Permission denied'
    assert exits_with 3 on_host host1 runuser -u nobody -- /usr/local/bin/check_etcd
    assert run_runbook "Set up a load balancer's health check"
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"

    assert control_agent_unit stop host1
    assert plugin_reports 3 'UNKNOWN: '
    assert balancer_gets 200 host1
    assert control_agent_unit start host1
    assert await_idle_cluster

    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert plugin_reports 1 'WARNING: Cluster is degraded: host3'
    assert balancer_gets 200 host1
    assert balancer_gets 000 host3

    assert on_host host2 systemctl stop etcd
    assert plugin_reports 2 'CRITICAL: Cluster is unavailable'
    assert balancer_gets 503 host1

    assert on_host host2 systemctl start etcd
    assert on_host host3 systemctl start etcd
    assert for_each_host remove_nagios_user
    assert restore_cluster_state
}

# patroni/patroni#3242. The v2 requests stay in the WAL, so the upgrades need the new hosts that they create.
scenario_runbook_v2_api() {
    assert exits_with 0 on_host host1 grep -rlF '404 page not found' /usr/share/doc/etcd-agent
    assert exits_with 0 ctl host1 health --detail
    assert output_lacks 'v2 keys'
    assert run_runbook 'Turn the v2 API on'
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
    assert v2_request PUT service/pg/config -d value=1

    assert for_each_host remove_setting ETCD_ENABLE_V2
    assert exits_with 3 ctl host1 restart --dry-run
    log "$output"
    assert output_contains 'would turn the v2 API off'
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0 --override preflight --reason 'hide the keys'
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
    assert mentions host1 'its v2 API is off'
    assert run_runbook 'Patroni gets "404 page not found"'
    assert exits_with 0 ctl host1 keys /service/
    assert output_contains 'covers the v3 API only'
    assert exits_with 0 ctl host1 prefixes
    assert output_contains 'covers the v3 API only'

    assert run_runbook 'Turn the v2 API on'
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
    assert v2_request GET service/pg/config

    expected_down=("${cluster_hosts[@]}")
    assert run_runbook 'Leave the v2 API'
    assert await 60 search_lacks_v2_hint
}

# The purge drops the settings of the earlier scenarios, so this runs right before the hosts are recreated.
scenario_runbook_setup_and_uninstall() {
    local name
    assert run_runbook 'Schedule the defragmentation'
    assert run_runbook 'Enable the guard'
    assert await_idle_cluster
    assert run_runbook 'Install'
    assert exits_with 0 ctl host1 backup now
    assert await_idle_cluster
    assert run_runbook 'Uninstall'
    for name in "${cluster_hosts[@]}"; do
        assert on_host "$name" systemctl is-active -q etcd
        assert test -z "$(find "$(host_root "$name")/etc/systemd/system" -name 'etcd-agent-guard*' -o -name 'etcd-agent-defragment*')"
    done
    assert test -n "$(find "$(host_root host1)$backup_directory" -name 'etcd-*.db')"
    assert test -z "$(etcdctl_with_long_timeout host1 get --prefix --keys-only /etcd-agent/)"
    assert for_each_host install_agent
}

# The upgrades run last, because they change etcd's version.
scenario_runbook_upgrade_packages() {
    etcd_binaries=packaged
    assert recreate_hosts
    collect_report
    assert create_operator
    assert provide_packages 3.5.37
    expected_down=("${cluster_hosts[@]}")
    assert run_runbook "Upgrade Debian's packages"
    assert all_members_run 3.5.37
}

scenario_runbook_upgrade_and_both_ways_back() {
    local upgrade_backup
    assert recreate_hosts
    collect_report
    assert provide_archives 3.5.37 3.6
    assert run_runbook 'Upgrade from a release archive'
    assert all_members_run "$(release 3.6)"
    assert on_host host1 test -x /usr/bin/etcd.distrib
    assert run_runbook 'Downgrade etcd'
    assert all_members_run 3.5.37
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"

    assert etcdctl_with_long_timeout host1 put /restored old >/dev/null
    assert run_runbook 'Upgrade from a release archive'
    upgrade_backup=$(sed -n 's/^Backup on [^ ]*: //p' <<<"$output")
    assert etcdctl_with_long_timeout host1 put /restored new >/dev/null
    assert verify_report "${cluster_hosts[@]}"
    assert run_runbook 'Restore the backup of the upgrade'
    assert all_members_run 3.5.37
    has_restored_old_snapshot
}

# --- Running the guides ----------------------------------------------------------------------------

every_section_is_run() {
    local headings heading
    headings=$(installed_guides | awk '
        /^```/ { in_block = !in_block }
        !in_block && /^#+ / { sub(/^#+ /, ""); heading = $0 }
        /^```sh$/ && !seen[heading]++ { print heading }')
    assert test -n "$headings"
    while read -r heading; do
        grep -qF -e "run_runbook '$heading'" -e "run_runbook \"$heading\"" "$root"/agent/host-tests/suites/{runbook,kubeadm,backups,kubernetes,patroni}.sh ||
            abort "no scenario runs the section: $heading"
    done <<<"$headings"
}

# --- Fixtures --------------------------------------------------------------------------------------

write_sample_keys() {
    {
        etcdctl_with_long_timeout host1 put /app/config v1 && etcdctl_with_long_timeout host1 put /app/config $'line 1\nline 2' &&
            etcdctl_with_long_timeout host1 put /app/large "$(printf '%600s' x)" && etcdctl_with_long_timeout host1 put /app/users/ann admin
    } >/dev/null
}

# served_certificate HOST: prints the serial number of the certificate that etcd presents.
served_certificate() {
    run_on_bridge timeout 60 openssl s_client -connect "$(host_address "$1"):2379" </dev/null 2>/dev/null |
        openssl x509 -noout -serial
}

add_nagios_user() { on_host "$1" useradd --system nagios; }
remove_nagios_user() { on_host "$1" userdel nagios; }

# plugin_reports STATUS PREFIX: waits until the guide's plugin on host1 has this exit status, and one line with this prefix.
plugin_reports() { await 60 plugin_matches "$@" || fail "the plugin does not report '$2': $output"; }

plugin_matches() {
    local start=$SECONDS status=0
    output=$(on_host host1 runuser -u nagios -- /usr/local/bin/check_etcd 2>&1) || status=$?
    log "    after $((SECONDS - start)) s, exit status $status: $output"
    [[ $status = "$1" && $output = "$2"* && $output != *$'\n'* ]] || { sleep 1; return 1; }
}

# balancer_gets HTTP_STATUS HOST: waits for this answer to the guide's health check. 000 stands for no answer.
balancer_gets() { await 60 health_status_is "$@"; }

health_status_is() {
    [ "$(run_on_bridge curl -s --noproxy '*' --max-time 10 -o /dev/null -w '%{http_code}' \
        "http://$(host_address "$2"):2381/health?exclude=NOSPACE")" = "$1" ]
}

search_lacks_v2_hint() { output=$(ctl host1 keys /service/ 2>&1) && [[ $output != *'v3 API'* ]]; }

disable_guard_unit() { on_host "$1" systemctl disable -q --now etcd-agent-guard; }

# disable_active_timer TIMER HOST: fails unless the timer was active.
disable_active_timer() { on_host "$2" systemctl is-active -q "$1" && on_host "$2" systemctl disable -q --now "$1"; }

start_defragment_service() { on_host "$1" systemctl start etcd-agent-defragment.service; }

# has_small_database FIELD HOST
has_small_database() { [ "$(status_field "$2" "$1")" -lt $((50 << 20)) ] || { sleep 1; return 1; }; }

# control_agent_unit VERB HOST
control_agent_unit() { on_host "$2" systemctl "$1" etcd-agent; }

install_prometheus_on_admin() {
    install -t "$(host_root "$admin_host")/usr/local/bin" "$(promtool_directory)"/{prometheus,promtool} && on_admin useradd --system prometheus
}

# Runs Prometheus with the configuration that the guide has written, and with a short interval.
start_prometheus_on_admin() {
    echo 'global: { scrape_interval: 2s }' >>"$(host_root "$admin_host")/etc/prometheus/etcd-agent.yml" &&
        on_admin systemd-run -q --unit prometheus --uid prometheus /usr/local/bin/prometheus --config.file=/etc/prometheus/etcd-agent.yml \
            --storage.tsdb.path=/tmp/prometheus
}

# dashboard_shows STATE [MEMBER]: waits until the queries of the installed dashboard have the results that dashboard.py expects.
dashboard_shows() { await 45 dashboard_matches "$@" || fail "the dashboard does not show '$*': $output"; }

dashboard_matches() {
    output=$(run_on_bridge python3 "$programs/dashboard.py" "$(host_root host1)$prometheus_files/etcd-agent.dashboard.json" \
        "http://$(host_address "$admin_host"):9090" "$@" 2>&1) || { sleep 1; return 1; }
}

install_rclone() { install "$(rclone_directory)/rclone" "$(host_root "$1")/usr/local/bin/"; }

# Serves the directories in $hosts_work/s3 as buckets until the scenario ends.
start_s3_server() {
    local rclone
    rclone=$(rclone_directory)/rclone || abort
    run_on_bridge "$rclone" serve s3 -q --config /dev/null --addr "$s3_address" --auth-key ACCESS_KEY,SECRET_KEY --dir-cache-time 0 \
        "$hosts_work/s3" 2>"$hosts_work/s3.log" &
    await 30 run_on_bridge curl -s --noproxy '*' --max-time 5 -o /dev/null "http://$s3_address" || fail "$(cat "$hosts_work/s3.log")"
}

# backups_were_copied HOST: succeeds if the admin host has all backups of this member.
backups_were_copied() {
    local file
    for file in "$(host_root "$1")$backup_directory"/etcd-*.db; do
        cmp -s "$file" "$(host_root "$admin_host")/srv/etcd-backups/${file##*/}" || return 1
    done
}
