# shellcheck shell=bash
# Host scenarios for failures that no catalog entry describes: health must say what has changed, what differs, or what etcd
# says. Needs three hosts. The comments name public reports of each incident.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_evidence_changed_settings() {
    local ssl=/etc/ssl/etcd/ssl setting
    assert other_ca
    assert install -m 0644 "$ca_directory/other/ca.pem" "$(host_root host3)$ssl/other-ca.pem"
    assert make_leader host1
    for setting in "ETCD_TRUSTED_CA_FILE=$ssl/other-ca.pem" ETCD_DATA_DIR=/var/lib/etcd/new ETCD_PEER_CERT_ALLOWED_CN=nobody; do
        assert restart_with host3 "$setting"
        assert mentions host1 "host3.*${setting%%=*}"
        assert output_contains 'run on host3: etcd-agentctl health'
        assert mentions host3 "${setting%%=*} in .* is \"${setting#*=}\".*Next: Undo that change"
        [[ $setting != *ALLOWED_CN* ]] || assert mentions host3 'client certificate authentication failed'
        assert undo_setting host3
        assert ends_incident
    done
}

scenario_evidence_unrelated_change_keeps_fix() {
    assert await 120 on_host_quietly host3 test -s /var/lib/etcd-agent/last-good.json
    assert append_setting ETCD_MAX_WALS=7 host3
    assert on_host host3 sh -c "systemctl stop etcd; chown root $(data_directory)/member/snap/db; systemctl start --no-block etcd"
    assert mentions host3 'ETCD_MAX_WALS.*Next: Make .* the owner.*chown'
    assert run_printed_step host3 chown
    assert remove_setting ETCD_MAX_WALS host3
    assert exits_with 0 ctl host3 start --settle 0
    assert ends_incident
}

scenario_evidence_unrelated_change_and_port_in_use() {
    assert await 120 on_host_quietly host3 test -s /var/lib/etcd-agent/last-good.json
    assert append_setting ETCD_MAX_WALS=7 host3
    assert on_host host3 sh -c 'systemctl stop etcd; systemd-run --unit squatter --socket-property ListenStream=2380 sleep 600; systemctl start --no-block etcd'
    assert mentions host3 'ETCD_MAX_WALS.*Next: Stop the process.*ss -ltnp'
    assert output_lacks Undo
    assert append_setting ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381 host3
    assert restart_etcd_at_once host3
    assert mentions host3 'Undo that change Then start the member: etcd-agentctl start.*ss -ltnp'
    # After a failed start, the agent keeps trying, and would refuse another.
    assert exits_with 1 ctl host3 start
    assert mentions host3 'Undo that change Wait for the agent'
    assert output_lacks 'etcd-agentctl start'
    assert layout_debian host3
    assert on_host host3 systemctl stop squatter.socket squatter.service
    assert ends_incident
    # A start holds no lock. Until the member has settled, the agent would cancel the next scenario's stop.
    assert await 60 has_no_pending_work host3
}

has_no_pending_work() { agent_reports_healthy "$1" && ! grep -qF '"id":"pending-work"' <<<"$output"; }

# The agent adopts the wrong CA along with etcd, and needs the right one again to tell the other hosts.
scenario_evidence_second_mistake_after_wrong_ca() {
    local other=/etc/ssl/etcd/ssl/other-ca.pem
    assert other_ca
    assert install -m 0644 "$ca_directory/other/ca.pem" "$(host_root host3)$other"
    assert make_leader host1
    assert restart_with host3 "ETCD_TRUSTED_CA_FILE=$other"
    assert mentions host3 'a CA that host3 does not trust'
    assert kill_etcd host3
    assert add_drop_in host3 etcd.service '[Service]' ExecStartPre=/bin/false
    assert undo_setting host3
    assert mentions host1 'host3 is down because systemd cannot run etcd'
    assert remove_drop_ins host3 etcd.service
    assert restart_etcd_at_once host3
    assert ends_incident
}

scenario_evidence_read_only_volume() {
    assert make_leader host1
    assert on_host host3 sh -ec "systemctl stop etcd
            mount --bind -o ro $(data_directory) $(data_directory); systemctl start --no-block etcd"
    assert mentions host3 'cannot read or write .*: read-only file system.*findmnt -T'
    assert output_lacks chown
    assert output_lacks '"msg"'
    assert mentions host1 'host3 is down because its data is unreadable or unwritable: read-only file system'
    assert on_host host3 sh -ec "umount -l $(data_directory); systemctl reset-failed etcd; systemctl restart etcd"
    assert ends_incident
}

scenario_evidence_failed_preparation() {
    assert make_leader host1
    assert add_drop_in host3 etcd.service '[Service]' ExecStartPre=/bin/false
    assert on_host host3 systemctl restart --no-block etcd
    assert mentions host3 'ExecStartPre=/bin/false exited with status 1'
    assert mentions host1 'host3 is down because systemd cannot run etcd: ExecStartPre='
    assert remove_drop_ins host3 etcd.service
    assert on_host host3 sh -ec 'systemctl reset-failed etcd; systemctl restart etcd'
    assert ends_incident
}

# Each mistake replaces the one before, and the member does not work in between.
scenario_evidence_mistakes_in_a_row() {
    assert await 120 has_last_good host3
    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert start_with_drop_in '[Unit]' ConditionPathExists=/missing
    assert mentions host1 'a condition of its unit.*ConditionPathExists='
    assert mentions host3 'Next: To undo that change, remove .*scenario.conf, and reload'
    assert start_with_drop_in '[Service]' WorkingDirectory=/missing
    assert mentions host1 200/CHDIR
    assert start_with_drop_in '[Service]' LimitNOFILE=128
    assert mentions host1 'open files.*LimitNOFILE='
    assert remove_drop_ins host3 etcd.service
    assert restart_with host3 ETCD_DATA_DIR=/var/lib/etcd/second
    assert mentions host3 'ETCD_DATA_DIR in .*Next: Undo that change'
    assert undo_setting host3
    assert ends_incident
}

scenario_evidence_start_never_completes() {
    assert await 120 has_last_good host3
    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert start_with_drop_in '[Service]' Type=forking TimeoutStartSec=15
    assert mentions host3 'needs Type=notify'
    assert output_lacks 'member was removed'
    assert mentions host1 'host3.*(timeout|timed out)'
    assert on_host host3 systemctl stop etcd
    assert remove_drop_ins host3 etcd.service
    assert restart_etcd_at_once host3
    assert ends_incident
}

scenario_evidence_client_authentication_off_on_one_host() {
    assert make_leader host1
    assert on_host host3 sh -ec "cp $(settings_file) /root/settings
            sed -i -E '/^ETCD_(CLIENT_CERT_AUTH|TRUSTED_CA_FILE)=/d' $(settings_file)
            systemctl reset-failed; systemctl restart etcd; systemctl restart etcd-agent"
    assert mentions host3 'Cluster is healthy.*clients by certificate differs'
    assert on_host host3 sh -ec "cp /root/settings $(settings_file); systemctl restart etcd; systemctl restart etcd-agent"
    assert ends_incident
}

# Data that has yet to be moved is not lost, whether the setting is changed before the stop or after it.
scenario_evidence_data_moved_during_maintenance() {
    local new=/var/lib/etcd/moved
    assert await 120 on_host_quietly host3 test -s /var/lib/etcd-agent/last-good.json
    assert append_setting "ETCD_DATA_DIR=$new" host3
    assert mentions host3 'move the data'
    assert exits_with 3 ctl host3 restart
    assert exits_with 0 ctl host3 stop
    assert mentions host3 'ETCD_DATA_DIR in .*Next: Undo that change.*move it there'
    assert on_host host3 mv "$(data_directory)" "$new"
    assert mentions host3 'degraded: host3 .*Next: to start the member'
    assert on_host host3 mv "$new" "$(data_directory)"
    assert sed -i '$d' "$(host_root host3)$(settings_file)"
    assert append_setting ETCD_MAX_WALS=7 host3
    assert mentions host3 'Next: to start the member'
    assert output_lacks Changed
    assert remove_setting ETCD_MAX_WALS host3
    assert append_setting "ETCD_WAL_DIR=$new" host3
    assert on_host host3 systemctl restart etcd-agent
    assert mentions host3 'ETCD_WAL_DIR in .*Next: Undo that change'
    assert remove_setting ETCD_WAL_DIR host3
    assert run_printed_step host3 start
    assert ends_incident
}

scenario_evidence_no_restart_that_would_be_refused() {
    assert append_setting ETCD_MAX_WALS=7 host3
    assert mentions host3 'rolling-restart --if-required'
    assert append_setting ETCD_WAL_DIR=/var/lib/etcd/moved host3
    assert mentions host3 'Revert data-dir'
    assert output_lacks rolling-restart
    assert remove_setting ETCD_WAL_DIR host3
    assert remove_setting ETCD_MAX_WALS host3
}

# As in PGDG's package, only root can enter the directory of the settings. Here the file is closed too.
scenario_evidence_unreadable_settings() {
    local file=/etc/etcd-private/etcd.conf drop_in=/etc/systemd/system/etcd.service.d/private.conf
    assert exits_with 0 on_host host3 /usr/libexec/etcd-agent/etcd-agent-adapt
    assert output_lacks warning
    assert on_host host3 sh -ec "install -d -m 0750 ${file%/*}; install -m 0600 $(settings_file) $file; mkdir -p ${drop_in%/*}
            printf '[Service]\nEnvironmentFile=\nEnvironmentFile=-$file\n' >$drop_in; systemctl daemon-reload"
    assert exits_with 0 ctl host3 restart --dry-run
    assert output_contains 'SKIP preflight'
    assert exits_with 0 on_host host3 etcd-agent --check-config
    assert output_lacks 'different settings'
    assert [ "$(grep -c 'Cannot read the settings' <<<"$output")" = 1 ]
    assert mentions host3 'Warnings .*: Cannot read .* on directory'
    assert exits_with 0 ctl host3 diagnose
    assert output_contains 'Not checked: Cannot read the settings'
    assert exits_with 0 ctl host3 health --detail
    assert grep -qE 'warning +preflight' <<<"$output"
    # The installation's command opens the directory, and that of health the file.
    assert install_agent host3
    output=$(cat "$hosts_work/host3/dpkg.log") || abort
    assert output_contains 'warning: Cannot read the settings'
    assert run_printed host3 chgrp
    assert mentions host3 "chmod g[+]r $file"
    assert run_printed host3 chgrp
    assert exits_with 0 ctl host3 restart --dry-run
    assert output_lacks preflight
    assert exits_with 0 ctl host3 health
    assert output_lacks 'Cannot read'
    assert echo ETCD_QUOTA_BACKEND_BYTES=8G >>"$(host_root host3)$file"
    assert exits_with 3 ctl host3 restart --dry-run
    assert output_contains 'FAIL preflight'
    assert on_host host3 sh -c "rm -r ${file%/*} $drop_in && systemctl daemon-reload"
}

scenario_evidence_first_health_is_current() {
    for _ in 1 2 3; do
        assert exits_with 0 on_host host3 sh -c 'systemctl reset-failed etcd-agent; systemctl restart etcd-agent && etcd-agentctl health'
        assert output_lacks rollout
    done
}

# A renewal is no news, and does not become a suspect in a later incident.
scenario_evidence_changed_files() {
    local ssl=/etc/ssl/etcd/ssl saved
    saved=$(on_host host3 cat /var/lib/etcd-agent/last-good.json)
    assert reissue_certificate host3 30
    assert exits_with 0 ctl host3 restart --settle 0
    assert exits_with 0 ctl host3 health
    assert output_lacks Changed
    assert await 120 last_good_differs host3 "$saved"
    assert on_host host3 sh -c "chmod 0 $ssl/ca.pem; systemctl restart --no-block etcd"
    assert mentions host1 'Changed on host3 since it last worked: the file in ETCD_PEER_TRUSTED_CA_FILE, the file in ETCD_TRUSTED_CA_FILE [(]'
    assert mentions host3 "$ssl/ca.pem is unreadable"
    assert on_host host3 chmod 0600 "$ssl/ca.pem"
    assert on_host host3 systemctl restart etcd
    assert ends_incident
}

scenario_evidence_has_no_secrets() {
    local name
    for name in ETCD_ROOT_PASSWORD ETCD_AUTH_TOKEN_SECRET VAULT_TOKEN; do append_setting "$name=made-up-secret" host3; done
    assert restart_with host3 DAEMON_ARGS=--auth-token=jwt,priv-key=made-up-secret
    assert mentions host1 'Changed on host3'
    assert mentions host3 'ETCD_ROOT_PASSWORD in .* was added'
    assert output_lacks made-up-secret
    assert screen_matches host3 ETCD_ROOT_PASSWORD --detail
    assert output_lacks made-up-secret
    assert undo_setting host3
    assert await_idle_cluster
    assert await 120 on_host_quietly host3 grep -q VAULT_TOKEN /var/lib/etcd-agent/last-good.json
    output=$(etcdctl_with_long_timeout host1 get --prefix /etcd-agent/
        for name in host1 host3; do on_host "$name" sh -c 'grep -r "" /var/lib/etcd-agent; journalctl -u etcd-agent; etcd-agentctl diagnose -o json'; done)
    assert output_lacks made-up-secret
    assert sed -i /made-up-secret/d "$(host_root host3)$(settings_file)"
    assert exits_with 0 ctl host3 restart --settle 0
    assert ends_incident
    assert await 120 on_host_quietly host3 sh -c '! grep -q VAULT_TOKEN /var/lib/etcd-agent/last-good.json'
}

# etcd-io/etcd#13766, #13503. The observer's writes go on, and the member leads when it is found.
scenario_evidence_silent_divergence() {
    local number
    assert make_leader host1
    assert for_each_host stop_agent
    assert on_host host3 systemctl stop etcd
    for number in $(seq 40); do assert etcdctl_with_long_timeout host1 put "/skipped/$number" v >/dev/null; done
    assert skip_entries host3 20
    assert on_host host3 systemctl start etcd
    assert await 30 etcdctl_on host1 move-leader "$(member_id host3)"
    assert for_each_host start_agent
    assert names_cause host2 'The data of host3 differs from that of host1, host2'
    assert alerts_fire EtcdMemberDiverged
    assert exits_with 3 ctl host2 restart --dry-run
    assert names_cause host3 'The data of host3 differs'
    assert exits_with 0 ctl host3 backup now
    assert output_contains 'It has the data of host'
    assert exits_with 1 ctl host3 snapshot --from host3 /root/member.db
    assert output_contains 'replaced no file'
    consent=host3 assert follow_advice host2 health
    assert await_idle_cluster
    assert hashes_are_equal
    assert [ "$(etcdctl_with_long_timeout host3 get --prefix --keys-only /skipped/ | grep -c skipped)" = 40 ]
    assert collect_report
}

# Two members have skipped different writes, and cannot follow a compaction. They are no majority against the third.
scenario_evidence_divergence_without_majority() {
    local name number revision count=0 database
    database=$(data_directory)/member/snap/db
    assert make_leader host1
    assert for_each_host stop_agent
    for name in host2 host3; do
        count=$((count + 30))
        assert on_host "$name" sh -c "systemctl stop etcd && cp $database /root/intact.db"
        for number in $(seq "$count"); do assert etcdctl_with_long_timeout host1 put "/missed/$name/$number" v >/dev/null; done
        assert skip_entries "$name" "$count"
        assert on_host "$name" systemctl start etcd
    done
    revision=$(etcdctl_with_long_timeout host1 get /missed -w json | sed -n 's/.*"revision":\([0-9]*\).*/\1/p')
    assert etcdctl_with_long_timeout host1 compact "$revision"
    assert for_each_host start_agent
    for name in host1 host2 host3; do
        assert mentions "$name" 'data .*differs'
        assert output_lacks recover
        assert output_lacks 'The data of'
        assert screen_matches "$name" 'host1 at revision [0-9]+, host2 at revision [0-9]+, host3 at revision [0-9]+'
        assert run_printed_step "$name" "save the data of $name"
    done
    assert [ "$(on_host host1 sh -c 'etcd-agentctl keys --file suspect-*.db /missed/' | grep -c /missed/host)" = 90 ]
    assert exits_with 3 ctl host1 stop --dry-run
    assert exits_with 1 ctl host1 backup now
    assert output_contains 'replaces no backup'
    # With its former database, a member applies the skipped entries. The first one completes a majority.
    for name in host2 host3; do
        assert on_host "$name" sh -c "systemctl stop etcd && cp /root/intact.db $database && systemctl start etcd"
        [ "$name" = host3 ] || assert names_cause host1 'The data of host3 differs from that of host1, host2'
    done
    for name in host1 host2 host3; do assert on_host "$name" sh -c 'rm suspect-*.db'; done
    ends_incident
}

# etcd-io/etcd#12146, patroni/patroni#1582
scenario_evidence_listens_on_loopback() {
    assert make_leader host1
    assert restart_with host3 ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379
    assert names_cause host1 'host3 does not serve its client URL.*ETCD_LISTEN_CLIENT_URLS'
    assert output_lacks recover
    assert names_cause host3 ETCD_LISTEN_CLIENT_URLS
    assert exits_with 1 ctl host3 diagnose
    assert sed -i '$d' "$(host_root host3)$(settings_file)"
    assert mentions host3 'The change was undone'
    assert run_printed_step host3
    assert ends_incident
}

# etcd-io/etcd#11786, #9917, in the other direction: the member list has https.
scenario_evidence_switch_of_scheme() {
    local name
    for name in "${cluster_hosts[@]}"; do
        on_host "$name" sh -c "cp $(settings_file) /root/settings; sed -i -E '/PEER_URLS|INITIAL_CLUSTER=/s/https:/http:/g; /PEER_.*(FILE|AUTH)=/d' $(settings_file)"
    done
    assert for_each_host restart_etcd_at_once
    assert mentions host1 'peer URL https://.* for host1, which ETCD_LISTEN_PEER_URLS does not cover'
    assert output_lacks firewall
    assert output_lacks rebuild
    assert grep -q -i 'undo that change' <<<"$(printed_steps | head -n 1)"
    for name in "${cluster_hosts[@]}"; do on_host "$name" cp /root/settings "$(settings_file)"; done
    assert for_each_host restart_etcd_at_once
    assert ends_incident
}

# etcd-io/etcd#3333, #14071
scenario_evidence_packet_loss() {
    assert make_leader host1
    keeps_naming_packet_loss 5
}

# Every read needs the leader, so a few losses in a row make the cluster unavailable for a moment.
scenario_evidence_packet_loss_at_leader() {
    assert make_leader host3
    keeps_naming_packet_loss '[45]'
}

scenario_evidence_large_packets_lost() {
    assert make_leader host1
    assert lose_packets host3 'tcp dport 2380 meta length > 1400'
    assert mentions host1 'Only large packets .* port 2380'
    assert flush_firewall host3
    assert ends_incident
}

# Only the other hosts can see this.
scenario_evidence_client_port_blocked() {
    assert make_leader host1
    assert lose_packets host3 "ip daddr $(host_address host3) tcp dport 2379"
    assert mentions host3 'to port 2379 of host3'
    assert flush_firewall host3
    assert ends_incident
}

# k3s-io/k3s#2388, etcd-io/etcd#9763
scenario_evidence_rollout_with_proxy() {
    local first
    assert make_leader host1
    first=$(first_follower) || abort
    assert for_each_host append_setting HTTPS_PROXY=http://10.77.0.1:3128
    assert exits_with 1 ctl host1 rolling-restart -y --settle 0
    assert output_contains "etcd on $first cannot connect"
    assert mentions host1 "Changed on $first since it last worked: HTTPS_PROXY"
    assert mentions "$first" proxyconnect
    assert for_each_host remove_setting HTTPS_PROXY
    { ctl host1 rollout abort >/dev/null 2>&1 || true; } || abort
    assert exits_with 0 ctl "$first" restart --settle 0
    assert ends_incident
}

# etcd-io/etcd#15740, kubernetes/kubernetes#106407
scenario_evidence_client_certificate_expired() {
    check sign_certificate application DNS:application 0 && start_fault repeat_request run_on_bridge "$client_etcdctl" --command-timeout 1s \
        --endpoints "https://$(host_address host3):2379" --cacert "$ca_directory/ca.pem" --cert "$ca_directory/application.pem" \
        --key "$ca_directory/application-key.pem" put /app v
    assert mentions host3 'has rejected .* connections .* has expired .*10\.77\.0\.1:'
    assert mentions host1 'etcd on host3 has rejected .* has expired'
    assert exits_with 0 ctl host3 restart --dry-run
    assert stop_fault
    assert await 60 has_no_warning host3
    assert ends_incident
}

# etcd-io/etcd#7923, #10705
scenario_evidence_request_too_large() {
    start_fault repeat_request put_large_value host3
    assert mentions host1 'etcd on host3 refuses .* Put requests .* too large for max-request-bytes'
    assert stop_fault
    assert await 90 has_no_warning host1
    assert ends_incident
}

# The JSON gateway connects to its own etcd with the server certificate, which here is not for clients and has three days
# left. The agent keeps its certificate through ETCDCTL_CERT.
scenario_evidence_warnings_of_another_host() {
    local ssl=/etc/ssl/etcd/ssl settings
    settings=$(settings_file)
    openssl req -new -key "$(host_root host1)$ssl/member-host1-key.pem" -subj /CN=server |
        openssl x509 -req -CA "$ca_directory/ca.pem" -CAkey "$ca_directory/ca-key.pem" -CAcreateserial -days 3 -out "$ca_directory/server.pem" \
            -extfile <(printf 'subjectAltName=IP:%s,IP:127.0.0.1\nextendedKeyUsage=serverAuth\n' "$(host_address host1)") 2>/dev/null || abort
    assert install -m 0644 "$ca_directory/server.pem" "$(host_root host1)$ssl/server.pem"
    assert on_host host1 sh -c "cp $settings /root/settings && systemctl disable -q etcd"
    assert append_setting "ETCDCTL_CERT=$ssl/member-host1.pem" host1
    assert append_setting "ETCDCTL_KEY=$ssl/member-host1-key.pem" host1
    assert append_setting "ETCD_CERT_FILE=$ssl/server.pem" host1
    assert append_setting ETCD_ENABLE_V2=true host1
    assert on_host host1 systemctl restart etcd
    assert await_idle_cluster
    assert v2_request PUT warning -d value=1
    assert mentions host1 'will not start at boot.*Patroni needs, fails.*which backups omit' --detail
    assert mentions host2 'expires soon on host1.*does not work on host1.*at boot on host1.*v2 API on host1'
    assert exits_with 0 ctl host2 health
    assert [ "$(grep -c 'certificate expires' <<<"$output")" = 1 ]
    assert exits_with 0 ctl host1 health --detail
    assert run_printed host1 'systemctl enable etcd'
    assert v2_request DELETE warning
    assert exits_with 0 ctl host1 health --detail
    assert output_lacks start-at-boot
    assert output_lacks v2-data
    assert on_host host1 sh -c "cat /root/settings >$settings && systemctl restart etcd && rm /root/settings $ssl/server.pem"
    assert ends_incident
}

scenario_evidence_no_backup_and_forgotten_promotion() {
    local name id
    for name in "${cluster_hosts[@]}"; do assert restart_agent_with "$name" Environment=ETCD_AGENT_BACKUP_INTERVAL=; done
    assert mentions host1 'No backup is scheduled'
    assert for_each_host restart_agent_with
    assert make_leader host1
    id=$(member_id host3) || abort
    assert on_host host3 sh -c "systemctl stop etcd && rm -r $(data_directory)/member"
    assert await 20 etcdctl_on host1 member remove "$id"
    assert await 20 add_learner host3
    assert restart_with host3 ETCD_INITIAL_CLUSTER_STATE=existing
    assert mentions host1 'only two voters: host3 is still a learner'
    assert await 20 run_printed host1 ETCDCTL_ENDPOINTS
    assert sed -i '$d' "$(host_root host3)$(settings_file)"
    assert ends_incident
    assert exits_with 0 ctl host1 health
    assert output_lacks 'two voters'
    assert output_lacks 'No backup'
}

scenario_evidence_hosts_differ() {
    assert append_setting ETCD_ELECTION_TIMEOUT=5000 host3
    assert exits_with 0 ctl host3 restart --settle 0
    assert on_host host2 systemctl enable -q --now etcd-agent-guard
    assert mentions host1 'election-timeout differs: 1000 on host1, host2; 5000 on host3'
    assert mentions host1 'The guard differs: off on host1, host3; on on host2'
    assert exits_with 0 ctl host1 members
    assert grep -qE '^host2 +[^ ]+ +on ' <<<"$output"
    assert on_host host2 systemctl disable -q --now etcd-agent-guard
    assert remove_setting ETCD_ELECTION_TIMEOUT host3
    assert exits_with 0 ctl host3 restart --settle 0
    assert await 60 has_no_warning host1
    assert ends_incident
}

scenario_evidence_renewal_is_not_undone() {
    assert await 120 has_last_good host3
    assert stop_agent host3
    assert reissue_certificate host3 30
    assert fails_on_database_of_root host3
    assert output_contains Changed
    assert return_database host3
    assert ends_incident
}

# etcd ignores the setting while it has no data, so the member runs with it in a complete cluster, as after a recovery.
scenario_evidence_force_new_cluster_is_not_put_back() {
    assert recreate_hosts append_setting ETCD_FORCE_NEW_CLUSTER=true
    assert collect_report
    assert exits_with 0 ctl host3 health
    assert for_each_host remove_setting ETCD_FORCE_NEW_CLUSTER
    assert exits_with 0 ctl host3 health
    assert stop_agent host3
    assert fails_on_database_of_root host3
    assert output_lacks FORCE_NEW_CLUSTER
    assert return_database host3
    assert ends_incident
}

# Neither a member nor the database can tell the cluster version. Runs last, because etcd cannot be downgraded.
scenario_evidence_finished_upgrade_is_not_undone() {
    local name binaries
    binaries=$(etcd_directory 3.5) || abort
    assert start_from 3.4
    assert await 120 has_last_good host3
    assert stop_agent host3
    for name in "${cluster_hosts[@]}"; do assert install_etcd "$name" "$binaries"; assert on_host "$name" systemctl restart etcd; done
    assert await 60 on_host_quietly host3 journalctl -u etcd -g 'updated cluster version.*"to":"3.5'
    assert on_host host1 systemctl stop etcd
    assert on_host host2 systemctl stop etcd
    assert fails_on_database_of_root host3
    assert restart_etcd_at_once host1
    assert restart_etcd_at_once host2
    assert return_database host3
    assert ends_incident
}

# kelseyhightower/kubernetes-the-hard-way#899. Once the member has served, the same empty directory is a loss.
scenario_evidence_first_start_wrong_name() {
    assert for_each_host reset_etcd_host
    assert append_setting ETCD_NAME=host3.example.net host3
    assert for_each_host start_agent
    assert for_each_host queue_etcd_start
    assert advises_no_replacement host1 5 'host3 is down because its ETCD_NAME is not in ETCD_INITIAL_CLUSTER.*run on host3'
    assert advises_no_replacement host3 5 'Next: Correct ETCD_NAME'
    assert layout_debian host3
    assert advises_no_replacement host3 5 'Next: Only if the cluster is new, start etcd'
    assert run_printed host3 'systemctl start'
    assert await_idle_cluster
    assert reset_etcd_host host3
    assert start_agent host3
    assert mentions host3 'data of host3 is missing.*etcd-agentctl recover'
    assert exits_with 0 ctl host3 recover --yes
    assert ends_with_new_cluster
}

# The agent of host3 knows its member, and publishes a record for it, before that has ever served.
scenario_evidence_first_start_wrong_setting() {
    assert for_each_host reset_etcd_host
    assert append_setting ETCD_QUOTA_BACKEND_BYTES=8G host3
    assert for_each_host start_agent
    assert for_each_host queue_etcd_start
    assert await 60 has_keys host1 /etcd-agent/high-water/ 3
    assert advises_no_replacement host1 5 'host3 is down .*ETCD_QUOTA_BACKEND_BYTES'
    assert layout_debian host3
    assert advises_no_replacement host3 5 'Next: Only if the cluster is new, start etcd'
    assert run_printed host3 'systemctl start'
    assert ends_with_new_cluster
}

# With etcd 3.6, a restored member that has not started is listed just like an initial one.
scenario_evidence_restore_forgets_one_host() {
    local name binaries snapshot=/var/tmp/snapshot.db
    binaries=$(etcd_directory 3.6) || abort
    for name in $(seq 50); do etcdctl_with_long_timeout host1 put "/restored/$name" v >/dev/null; done || abort
    assert etcdctl_with_long_timeout host1 snapshot save "$hosts_work/snapshot.db"
    assert for_each_host reset_etcd_host
    for name in "${cluster_hosts[@]}"; do
        assert install_etcd "$name" "$binaries"
        assert append_setting ETCD_INITIAL_CLUSTER_TOKEN=restored "$name"
    done
    for name in host1 host2; do
        assert cp "$hosts_work/snapshot.db" "$(host_root "$name")$snapshot"
        assert on_host "$name" sh -ec '. "$1"
            etcdutl snapshot restore "$2" --data-dir "$3" --name "$ETCD_NAME" --initial-cluster "$ETCD_INITIAL_CLUSTER" \
                --initial-cluster-token restored --initial-advertise-peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" 2>/dev/null
            chown -R etcd: "$3"' sh "$(settings_file)" "$snapshot" "$(data_directory)"
        assert queue_etcd_start "$name"
    done
    assert for_each_host start_agent
    assert mentions host3 'Next: .*etcd-agentctl recover'
    assert output_lacks 'systemctl start'
    assert exits_with 0 ctl host3 recover --yes
    assert has_keys host3 /restored/ 50
    assert recreate_hosts
    assert collect_report
}

# The members form an empty cluster with the former ID.
scenario_evidence_data_directory_wrong_everywhere() {
    local name
    for name in $(seq 200); do assert etcdctl_with_long_timeout host1 put "/kept/$name" v >/dev/null; done
    assert await 120 has_last_good host3
    assert exits_with 0 ctl host3 restart --settle 0
    assert for_each_host kill_etcd
    assert for_each_host append_setting ETCD_DATA_DIR=/var/lib/etcd/new
    assert for_each_host restart_etcd_at_once
    assert mentions host3 'lost acknowledged writes.*ETCD_DATA_DIR in .*Next: The former directory'
    assert for_each_host kill_etcd
    assert for_each_host undo_setting
    assert await 30 has_keys host3 /kept/ 200
    assert recreate_hosts
    assert collect_report
}

# etcd-io/etcd#8318
scenario_evidence_first_start_no_address_in_certificates() {
    local name
    assert for_each_host reset_etcd_host
    for name in "${cluster_hosts[@]}"; do
        assert sign_certificate "member-$name" "DNS:$name,DNS:localhost"
        assert copy_certificate "$name" "$name"
    done
    assert for_each_host queue_etcd_start
    assert for_each_host start_agent
    assert advises_no_replacement host3 4 "certificate.*NAME VERDICT.*Next: Reissue it with $(host_address host3)"
    for name in "${cluster_hosts[@]}"; do assert add_address_to_certificate "$name"; done
    ends_with_new_cluster
}

# etcd-io/etcd#5139. host3 is corrected once the others have formed the cluster.
scenario_evidence_first_start_tokens_differ() {
    local name screen status=4
    assert for_each_host reset_etcd_host
    for name in "${cluster_hosts[@]}"; do append_setting "ETCD_INITIAL_CLUSTER_TOKEN=$name" "$name"; done
    assert for_each_host queue_etcd_start
    assert for_each_host start_agent
    for name in "${cluster_hosts[@]}"; do
        [ "$name" != host3 ] || { status=5 && assert await 30 member_is_healthy host1; } || abort
        assert advises_no_replacement "$name" "$status" 'different cluster IDs.*ETCD_INITIAL_CLUSTER_TOKEN.*systemctl stop'
        assert layout_debian "$name"
        assert on_host "$name" systemctl stop etcd
        assert advises_no_replacement "$name" "$status" 'holds no write'
        # With peers that hang, a report may come before the diagnosis, and then has no command.
        assert mentions "$name" 'holds no write'
        screen=$output || abort
        assert run_printed "$name" '\[ $(uname'
        assert on_host "$name" sh -c "test -d $(data_directory)/member.unused-*"
    done
    # Pasted once the member serves, the command must not rename its data.
    assert ends_with_new_cluster
    assert on_host host3 sh -c "rm -r $(data_directory)/member.unused-*"
    assert exits_with 1 on_host host3 sh -c "$(grep -o '\[ $(uname.*' <<<"$screen")"
    assert on_host host3 test -d "$(data_directory)/member"
}

# openshift/openshift-ansible#6434. The agent first runs during the outage.
scenario_evidence_sole_member_downgraded() {
    assert for_each_host reset_etcd_host
    assert member_settings host1 host1 >"$(host_root host1)$(settings_file)"
    assert install_etcd host1 "$(etcd_directory 3.5)"
    assert start_reset_etcd host1
    assert write_keys host1 /downgrade 3
    assert await 15 on_host_quietly host1 grep -qaF clusterVersion3.5 "$(data_directory)/member/snap/db"
    assert on_host host1 systemctl stop etcd
    assert install_etcd host1 "$(etcd_directory 3.4)"
    assert queue_etcd_start host1
    assert start_agent host1
    assert advises_no_replacement host1 4 'older.*NAME VERDICT.*Next: install etcd 3.5'
    assert install_etcd host1 "$(etcd_directory 3.5)"
    assert mentions host1 'Next: to start'
    assert run_printed_step host1 start
    assert await 30 member_is_healthy host1
    assert exits_with 0 etcdctl_on host1 get /downgrade/3
    assert output_contains kept
    assert reset_etcd_cluster true
    assert for_each_host start_agent
    assert ends_with_new_cluster
}

# --- Checks ----------------------------------------------------------------------------------------

# fails_on_database_of_root HOST: gives the database to root, and starts the stopped agent. Its advice must be about the
# owner. It is asked twice, because a new agent may not have looked for changes yet.
fails_on_database_of_root() {
    assert on_host "$1" sh -c "systemctl stop etcd; chown root $(data_directory)/member/snap/db; systemctl start --no-block etcd" &&
        assert start_agent "$1" && assert await 75 screen_matches "$1" chown && mentions "$1" chown && assert output_lacks 'ndo that change'
}

return_database() { run_printed_step "$1" chown && assert restart_etcd_at_once "$1"; }

last_good_differs() { [ "$(on_host "$1" cat /var/lib/etcd-agent/last-good.json)" != "$2" ] || { sleep 1; return 1; }; }

# --- Faults ----------------------------------------------------------------------------------------

# Keeps the key, and replaces the file in one step: etcd loads both once it has a quorum, and exits if they do not match.
add_address_to_certificate() {
    local file
    file=$(host_root "$1")/etc/ssl/etcd/ssl/member-$1.pem
    assert cp -p "$file" "$file.new"
    assert sign_key "member-$1" "DNS:$1,DNS:localhost,IP:$(host_address "$1"),IP:127.0.0.1"
    assert cp "$ca_directory/member-$1.pem" "$file.new"
    assert mv "$file.new" "$file"
}

# restart_with HOST SETTING
restart_with() { append_setting "$2" "$1" && assert restart_etcd_at_once "$1"; }

# Removes the last line of the settings.
undo_setting() { sed -i '$d' "$(host_root "$1")$(settings_file)" && assert restart_etcd_at_once "$1"; }

# lose_packets HOST MATCH: in both directions.
lose_packets() {
    assert in_network_of "$1" nft "add table inet test
        add chain inet test in { type filter hook input priority 0; }; add rule inet test in iifname eth0 $2 drop
        add chain inet test out { type filter hook output priority 0; }; add rule inet test out oifname eth0 $2 drop"
}

# keeps_naming_packet_loss STATUS_PATTERN
keeps_naming_packet_loss() {
    assert lose_packets host3 'numgen random mod 100 < 15'
    assert mentions host2 'The network loses packets between .*host3'
    for _ in 1 2 3 4 5 6; do
        output=$(ctl host2 health 2>&1)
        # shellcheck disable=SC2053 # a pattern
        [[ $? = $1 ]] || abort "the exit status is not $1: $output"
        assert output_contains 'loses packets'
        assert output_lacks firewall
        output=$(ctl host3 health)
        assert output_lacks rebuild
        sleep 3
    done
    assert flush_firewall host3
    ends_incident
}

repeat_request() { while :; do "$@"; sleep 1; done; }

put_large_value() { head -c 1700000 /dev/zero | tr '\0' x | etcdctl_on "$1" put /app; }

# advises_no_replacement HOST STATUS PATTERN: waits for a screen of health, and checks its exit status and its steps.
advises_no_replacement() {
    mentions "$1" "$3" && assert exits_with "$2" ctl "$1" health && assert output_lacks 'etcd-agentctl recover' &&
        assert output_lacks 'etcd-agentctl join' && assert output_lacks 'etcd-agentctl rebuild'
}
