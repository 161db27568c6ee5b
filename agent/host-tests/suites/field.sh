# shellcheck shell=bash
# Host scenarios from operators' reports, each with its relatives: the cause has gone, the agent has a better fact than a
# general sentence, or no host can see the whole. Needs three hosts. The comments name the reports.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# etcd-io/etcd#7655
scenario_field_address_comes_late() {
    local address
    address=$(host_address host3)
    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert in_network_of host3 ip addr flush dev eth0
    assert exits_with 1 on_host host3 systemctl start etcd
    assert shows_first_screen host3 'Restore the address'
    assert host_change_address host3 "$address"
    advises_only_start 'did not have its listen address. The address is there now.'
}

scenario_field_port_is_free_again() {
    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert on_host host3 systemd-run -q --unit squatter --socket-property ListenStream=2380 --socket-property Accept=no sleep 600
    assert exits_with 1 on_host host3 systemctl start etcd
    assert shows_first_screen host3 'Stop the process that has the port'
    assert on_host host3 systemctl stop squatter.socket squatter.service
    advises_only_start 'its port was in use. Its ports are free now.'
}

scenario_field_port_is_taken_on_one_of_all_addresses() {
    assert make_leader host1
    append_setting ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381 host3
    assert exits_with 0 ctl host3 restart
    assert on_host host3 systemctl stop etcd
    assert on_host host3 systemd-run -q --unit squatter --socket-property "ListenStream=$(host_address host3):2381" sleep 600
    assert exits_with 1 on_host host3 systemctl start etcd
    assert shows_first_screen host3 'top the process that has the port'
    assert on_host host3 systemctl stop squatter.socket squatter.service
    assert on_host host3 sed -i '$d' "$(settings_file)"
    assert exits_with 0 ctl host3 start
    ends_incident
}

scenario_field_certificates_are_mounted_late() {
    assert make_leader host1
    assert on_host host3 sh -ec 'systemctl stop etcd; mount -t tmpfs empty /etc/ssl/etcd/ssl'
    assert exits_with 1 on_host host3 systemctl start etcd
    assert on_host host3 umount /etc/ssl/etcd/ssl
    advises_only_start 'a TLS file was missing. The files are there now.'
}

scenario_field_wal_belongs_to_root() {
    assert make_leader host1
    assert on_host host3 sh -ec 'systemctl stop etcd; chown root "$1"/*.wal; chmod 0644 "$1"/*.wal' sh "$(data_directory)/member/wal"
    assert exits_with 1 on_host host3 systemctl start etcd
    assert shows_first_screen host3 '.wal is root'
    assert output_lacks missing
    assert run_printed_step host3
    assert follow_advice host3 health
    ends_incident
}

# etcd-io/etcd#12837
scenario_field_leftovers_fill_the_disk() {
    local snap
    snap=$(data_directory)/member/snap
    assert limit_data_volume host3 700m
    assert on_host host3 sh -ec 'cd "$1"; for file in tmp807356671 db.tmp.124762870 0000000000000002-0000000000001000.snap.broken; do
        fallocate -l 160M "$file"; chown etcd: "$file"; done' sh "$snap"
    assert shows_first_screen host3 '480.0 MiB is in files that failed snapshots have left in member/snap'
    assert output_lacks defragment
    assert run_printed_step host3
    assert on_host host3 test -s "$snap/db"
    ends_incident
}

scenario_field_former_data_fills_the_disk() {
    local former
    former=$(data_directory)/member.removed-20270101T000000Z
    assert limit_data_volume host3 700m
    assert on_host host3 sh -ec 'mkdir -p "$1/snap"; fallocate -l 480M "$1/snap/db"; chown -R etcd: "$1"' sh "$former"
    assert shows_first_screen host3 'is former data that the agent has moved aside'
    assert run_printed_step host3
    assert output_contains member.removed-20270101T000000Z
    assert on_host host3 rm -r "$former"
    ends_incident
}

# Azure/acs-engine#382
scenario_field_full_disk_is_named_by_prometheus() {
    assert limit_data_volume host3 700m
    assert make_leader host1
    assert for_each_host allow_prometheus
    alerts_delay=5s assert start_prometheus
    assert prometheus_finds 'count(up == 1) == 3'
    assert exits_with 1 on_host host3 sh -c 'cat /dev/zero >/var/lib/etcd/filler'
    assert prometheus_alerts 'its disk is nearly full'
    assert write_megabytes 25
    assert prometheus_alerts 'is unhealthy, because its disk is full'
    assert on_host host3 rm /var/lib/etcd/filler
    assert advises_only_start 'its disk was full.'
    assert for_each_host restart_agent_with
}

# etcd-io/etcd#20753
scenario_field_quota_was_raised() {
    local name
    for name in "${cluster_hosts[@]}"; do append_setting "ETCD_QUOTA_BACKEND_BYTES=$(($(status_field host1 dbSize) + 8000000))" "$name"; done
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    assert await 60 exceed_quota
    for name in "${cluster_hosts[@]}"; do
        remove_setting ETCD_QUOTA_BACKEND_BYTES "$name"
        assert on_host "$name" systemctl restart etcd
    done
    assert shows_first_screen host1 'old NOSPACE alarm: the database uses only'
    assert run_printed_step host1
    assert write_keys host2 /quota 1
    ends_incident
}

scenario_field_authority_expires_in_weeks() {
    local ca
    ca=$(host_root host3)/etc/ssl/etcd/ssl/ca.pem
    # The same key and name, in a certificate of ten years of which 60 days are left.
    assert create_aged_ca "$hosts_work/aged-ca.pem"
    cat "$hosts_work/aged-ca.pem" >"$ca"
    assert shows_first_screen host3 'The CA in /etc/ssl/etcd/ssl/ca.pem expires'
    assert output_contains 'every member needs a restart'
    assert output_lacks 'without a restart'
    cat "$ca_directory/ca.pem" >"$ca"
    ends_incident
}

scenario_field_own_cause_precedes_lost_quorum() {
    assert create_operator
    assert on_host host2 systemctl stop etcd
    assert on_host host3 systemctl stop etcd
    assert shows_first_screen host3 'Cluster is unavailable: host3 is down because etcd.service was stopped externally.'
    assert shows_first_screen host1 'All hosts at once'
    assert exits_with 4 on_all_hosts health -o json
    assert grep -qE '^  "verdict" ?: "unavailable"' <<<"$output"
    assert exits_with 4 ctl host1 health
    expected_status=4 assert run_on_admin_as_printed health
    assert output_contains 'host2 is down because'
    assert output_contains 'host3 is down because'
    assert queue_etcd_start host2
    assert queue_etcd_start host3
    ends_incident
}

# etcdutl takes the same lock, but is done with a small database too soon.
scenario_field_colleague_defragments_stopped_member() {
    assert on_host host3 sh -ec 'systemctl stop etcd; systemd-run -q --unit colleague -p Type=notify -p NotifyAccess=all \
        flock /var/lib/etcd/default/member/snap/db sh -c "systemd-notify --ready; sleep 600"'
    assert shows_first_screen host3 'The database file of host3 is locked by another process'
    assert output_lacks 'etcd-agentctl start'
    assert run_printed_step host3
    assert output_contains member/snap/db
    assert exits_with 3 ctl host3 start
    assert output_contains 'Another process has locked'
    assert on_host host3 systemctl stop colleague
    assert shows_first_screen host3 'etcd-agentctl start'
    assert run_printed_step host3
    ends_incident
}

scenario_field_settings_were_lost_before_agent_came() {
    local file
    file=$(host_root host3)$(settings_file)
    assert cp "$file" "$hosts_work/settings"
    assert on_host host3 sh -ec 'systemctl stop etcd etcd-agent; find /var/lib/etcd-agent -mindepth 1 -delete'
    : >"$file"
    assert on_host host3 sh -ec 'systemctl start --no-block etcd; systemctl start etcd-agent'
    assert shows_first_screen host3 "etcd's settings do not match its data, which is that of host3 at https://$(host_address host3):2380"
    assert run_printed_step host3
    assert output_contains EnvironmentFile
    cat "$hosts_work/settings" >"$file"
    assert shows_first_screen host3 'Then restart it'
    assert run_printed_step host3 'Then restart it'
    ends_incident
}

scenario_field_tls_files_get_other_paths() {
    local file
    file=$(settings_file)
    assert on_host host3 sh -ec "cp -a /etc/ssl/etcd/ssl /etc/ssl/etcd/new; sed -i 's,/etcd/ssl/,/etcd/new/,' $file"
    assert exits_with 0 ctl host3 restart --yes -- mv /etc/ssl/etcd/ssl /etc/ssl/etcd/old
    assert on_host host3 sh -ec "mv /etc/ssl/etcd/old /etc/ssl/etcd/ssl; sed -i 's,/etcd/new/,/etcd/ssl/,' $file"
    assert exits_with 0 ctl host3 restart --yes -- rm -r /etc/ssl/etcd/new
    ends_incident
}

scenario_field_rollouts_turn_client_tls_off_and_on() {
    local name
    for name in "${cluster_hosts[@]}"; do member_settings "$name" | without_client_tls >"$(host_root "$name")$(settings_file)"; done
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    assert for_each_host restart_agent_with
    assert await_idle_cluster
    for name in "${cluster_hosts[@]}"; do member_settings "$name" >"$(host_root "$name")$(settings_file)"; done
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    ends_incident
}

# siderolabs/talos#9075. These two run last, because they leave other addresses in the settings.
scenario_field_all_hosts_have_moved() {
    # The small volume that earlier scenarios have given host3 would not outlast its boot.
    assert recreate_hosts
    assert collect_report
    assert write_keys host1 /moved 20
    assert move_all_hosts 's/OLD:/NEW:/g'
    assert shows_first_screen host1 "Cluster is unavailable: The member list in etcd's data still has the old peer URL"
    assert grep -q '^Only if host2 and host3 have moved too' <<<"$(printed_steps | head -n 1)"
    rebuild_as_printed
}

scenario_field_all_hosts_have_moved_without_initial_cluster() {
    assert write_keys host1 /moved 20
    assert move_all_hosts '/^ETCD_INITIAL_CLUSTER=/!s/OLD:/NEW:/g'
    assert shows_first_screen host1 "Cluster is unavailable: The member list in etcd's data still has the old peer URL"
    assert output_contains 'If the other hosts have moved too'
    rebuild_as_printed
}

# --- Fixtures --------------------------------------------------------------------------------------

# advises_only_start TEXT: host3's screen has the text, and its only step heals the member.
advises_only_start() {
    shows_first_screen host3 "$1" && assert [ "$(printed_steps)" = 'to start the member: etcd-agentctl start' ] &&
        shows_first_screen host1 'run on host3: etcd-agentctl start' && run_printed_step host1 && ends_incident
}

create_aged_ca() {
    local directory=$hosts_work/aged
    mkdir -p "$directory" && : >"$directory/index" &&
        printf '%s\n' '[ca]' default_ca=own '[own]' "database=$directory/index" "new_certs_dir=$directory" rand_serial=yes default_md=sha256 policy=any \
            x509_extensions=root '[any]' commonName=supplied '[root]' basicConstraints=critical,CA:TRUE subjectKeyIdentifier=hash >"$directory/config" &&
        openssl req -new -key "$ca_directory/ca-key.pem" -subj /CN=etcd-ca -out "$directory/request" &&
        openssl ca -batch -notext -config "$directory/config" -selfsign -keyfile "$ca_directory/ca-key.pem" -in "$directory/request" -out "$1" \
            -startdate "$(date -u -d '-3590 days' +%Y%m%d%H%M%SZ)" -enddate "$(date -u -d '+60 days' +%Y%m%d%H%M%SZ)" 2>/dev/null
}

# move_all_hosts SCRIPT: gives the hosts other addresses while they are off. The script edits their settings for each OLD
# and NEW address.
move_all_hosts() {
    local index=0 name other old new script
    if [ "$(host_address host1)" = "${all_addresses[0]}" ]; then
        index=3
        assert create_admin_host
        assert install_ctl_on_admin
    fi
    assert for_each_host host_crash
    for name in "${cluster_hosts[@]}"; do
        old=$(host_address "$name") new=${all_addresses[index++]}
        script=${1//OLD/$old}
        for other in "${cluster_hosts[@]}"; do
            assert sed -i "${script//NEW/$new}" "$(host_root "$other")$(settings_file)"
            assert sed -i "s/^$old /$new /" "$(host_root "$other")/etc/hosts"
        done
        assert host_change_address "$name" "$new"
        assert install_certificates "$name"
    done
    set_cluster_hosts "${cluster_hosts[@]}"
    assert for_each_host host_start
    assert for_each_host await_agent
    for name in "${cluster_hosts[@]}"; do echo "$(host_address "$name") $name"; done >"$(host_root "$admin_host")/etc/hosts"
}

await_agent() { await 90 agent_responds "$1" 2>/dev/null; }

# run_on_admin_as_printed TEXT [SUFFIX]: runs the command for a list of hosts in $output that has the text, without that suffix.
run_on_admin_as_printed() {
    local command
    command=$(grep -o -m 1 "etcd-agentctl --host ssh://.* $1.*" <<<"$output") || abort "no command for all hosts: $output"
    configure_ssh 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'LogLevel error'
    run_on_terminal "$admin_host" "${command%"${2:-}"}"
}

rebuild_as_printed() {
    local screen=$output
    expected_status=3 assert run_on_admin_as_printed rebuild
    consent=$(sed -n 's/^Members whose data is given up: //p' <<<"$output")
    output=$screen
    run_on_admin_as_printed rebuild ' --dry-run' && assert restore_cluster_state && assert has_keys host2 /moved/ 20
}
