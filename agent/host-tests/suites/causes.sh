# shellcheck shell=bash
# Host scenarios in which the first screen must have the decisive word, and its steps must work as printed. Needs three hosts.
# The comments name public reports of each incident.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_cause_is_planned_work() {
    local rollout
    expected_down=("${cluster_hosts[@]}")
    assert make_leader host1
    ctl host1 rolling-restart -y --settle 8s >/dev/null &
    rollout=$!
    assert shows_first_screen host1 'is restarting (rolling restart, 0 of 3 members done).'
    assert [ -z "$(grep -E '[0-9a-f]{8}|pid' <<<"$output")" ]
    assert run_printed_step host1 'rollout watch'
    assert wait "$rollout"
}

scenario_cause_of_warnings_is_cured() {
    assert create_operator
    assert on_host host2 systemctl disable -q etcd
    assert stop_agent host3
    assert shows_first_screen host2 'The agent is not running on host3.'
    assert run_printed_step host2
    assert await_idle_cluster
    assert shows_first_screen host1 '): etcd will not start at boot on host2.'
    assert exits_with 0 on_all_hosts health
    log "$output"
    assert is_one_screen
    assert run_printed_step host1
    assert exits_with 0 ctl host2 health
    assert exits_with 0 ctl host1 health
    assert output_lacks 'at boot'
}

scenario_cause_is_lost_execute_permission() {
    assert make_leader host1
    assert await 120 has_last_good host3
    assert on_host host3 chmod 0644 /usr/bin/etcd
    assert restart_etcd_at_once host3
    assert shows_first_screen host3 'etcd-agentctl start'
    assert shows_first_screen host3 'permissions of /usr/bin/etcd (owned by 0:0 with mode 0755)'
    assert on_host host3 chmod 0755 /usr/bin/etcd
    assert run_printed_step host3 'etcd-agentctl start'
    ends_incident
}

scenario_cause_is_wrong_owner() {
    assert make_leader host1
    assert on_host host3 sh -c "systemctl stop etcd; chown -R root $(data_directory)/member/wal; systemctl start --no-block etcd"
    assert shows_first_screen host3 'member/wal is root'
    assert output_lacks missing
    assert run_printed_step host3
    assert follow_advice host3 health
    ends_incident
}

scenario_cause_is_start_by_hand() {
    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert on_host host3 systemd-run -q --unit by-hand --uid etcd -p EnvironmentFile="$(settings_file)" -E ETCD_DATA_DIR="$(data_directory)" etcd
    assert shows_first_screen host3 'was started outside its unit'
    assert restart_etcd_at_once host3
    assert shows_first_screen host3 'was started outside its unit. etcd.service has failed'
    assert on_host host3 systemctl stop by-hand
    assert run_printed_step host3 'etcd-agentctl start'
    ends_incident
}

scenario_cause_is_certificate_without_client_auth() {
    local ssl
    ssl=$(host_root host3)/etc/ssl/etcd/ssl
    assert make_leader host1
    openssl req -new -key "$ssl/member-host3-key.pem" -subj /CN=host3 |
        openssl x509 -req -CA "$ca_directory/ca.pem" -CAkey "$ca_directory/ca-key.pem" -days 30 -out "$ssl/member-host3.pem" \
            -extfile <(printf 'subjectAltName=IP:%s,IP:127.0.0.1\nextendedKeyUsage=serverAuth\n' "$(host_address host3)") 2>/dev/null || abort
    assert restart_etcd_at_once host3
    assert shows_first_screen host3 'clientAuth'
    assert shows_first_screen host1 'host3: etcd-agent'
    assert output_lacks network
    assert copy_certificate host3 host3
    ends_incident
}

# kubernetes-sigs/kubespray#10441
scenario_cause_is_other_authority() {
    local ca
    ca=$(host_root host3)/etc/ssl/etcd/ssl/ca.pem
    assert make_leader host1
    assert other_ca
    assert forget_setup host3
    ca_directory=$ca_directory/other assert reissue_certificate host3 30
    cat "$ca_directory/other/ca.pem" >"$ca"
    assert restart_etcd_at_once host3
    assert start_agent host3
    assert shows_first_screen host1 "Install the cluster's CA file"
    assert shows_first_screen host3 "Install the cluster's CA file"
    assert copy_certificate host3 host3
    assert shows_first_screen host3 'ca.pem differs from the CA file of the other members'
    cat "$ca_directory/ca.pem" >"$ca"
    ends_incident
}

# andrewrothstein/ansible-etcd_cluster#20
scenario_cause_is_start_timeout() {
    assert make_leader host1
    assert forget_setup host3
    # systemd's timers can be 250 ms late, which is enough for etcd. So it is kept waiting for its database.
    assert on_host host3 systemctl stop etcd
    assert on_host host3 systemd-run -q --unit slow-start flock "$(data_directory)/member/snap/db" sleep 600
    assert start_with_drop_in '[Service]' TimeoutStartSec=20ms Restart=always RestartSec=3
    assert start_agent host3
    assert shows_first_screen host1 'its start timed out'
    assert shows_first_screen host3 'aise TimeoutStartSec='
    # Every phase of the loop has the same cause.
    for _ in $(seq 15); do assert first_screen_mentions host3 'its start timed out' || abort "$output"; done
    assert on_host host3 systemctl stop slow-start
    assert add_drop_in host3 etcd.service '[Service]' TimeoutStartSec=90 Restart=always
    ends_incident
}

# etcd-io/etcd#13136
scenario_cause_is_forked_log() {
    local name index
    assert start_from 3.6
    assert make_leader host1
    assert for_each_host stop_agent
    for name in host1 host2; do assert copy_running_disk "$name"; done
    assert write_keys host1 /only-on-host3 15
    assert await 30 has_keys host3 /only-on-host3/ 15
    assert on_host host3 systemctl stop etcd
    index=$(status_field host1 raftIndex)
    for name in host1 host2; do assert kill_etcd "$name"; done
    for name in host1 host2; do assert replace_directory "$name" /var/lib/etcd /var/lib/old-disk; done
    # Under the test's write load, the leader would soon drop the forked entries, and overwrite the member.
    for name in host1 host2; do assert add_drop_in "$name" etcd.service '[Service]' Environment=ETCD_SNAPSHOT_CATCHUP_ENTRIES=1000000; done
    for name in host1 host2; do assert queue_etcd_start "$name"; done
    assert await 60 member_is_healthy host1
    # A leader that is still behind would later overwrite the member with a snapshot.
    assert await 180 has_applied host1 $((index + 20))
    assert queue_etcd_start host3
    assert for_each_host start_agent
    assert shows_first_screen host3 'may have writes that the cluster lacks'
    assert exits_with 0 on_host host3 sh -c "$(grep -o 'etcd-agentctl keys --file.*' <<<"$output")"
    assert output_contains /only-on-host3/15
    assert shows_first_screen host1 'may have writes that the cluster lacks'
    assert shows_first_screen host3 'etcd-agentctl recover'
    consent=host3 assert run_printed_step host3 'etcd-agentctl recover'
    assert restore_cluster_state
}

scenario_cause_is_restore_by_hand() {
    assert start_from 3.6
    assert etcdctl_with_long_timeout host1 snapshot save "$hosts_work/snapshot.db" >/dev/null 2>&1
    assert for_each_host kill_etcd
    assert for_each_host restore_with_new_token
    assert shows_first_screen host1 'degraded: etcd serves, but was restored or recreated'
    assert output_lacks unreachable
    assert output_lacks 'the cluster lacks'
    consent=host1 assert run_printed_step host1
    assert restore_cluster_state
}

# kubernetes-sigs/kubespray#6488
# patroni#2523: the link between two of three sites fails. One end leads, and then neither.
scenario_cause_is_lost_link() {
    local name
    assert make_leader host1
    assert drop_packets host1 host2
    assert drop_packets host2 host1
    for name in "${cluster_hosts[@]}"; do
        assert shows_first_screen "$name" 'degraded: host1 and host2 cannot reach each other.'
        assert output_lacks recover
    done
    assert exits_with 3 ctl host3 restart --dry-run
    assert shows_first_screen host1 'Repair the network'
    assert run_printed_step host1 move-leader
    assert await 30 member_is_healthy host2
    for name in "${cluster_hosts[@]}"; do assert shows_first_screen "$name" 'host1 and host2 cannot reach each other.'; done
    assert for_each_host flush_firewall
    ends_incident
}

# apisix#10139: etcd was started, but never enabled.
scenario_cause_is_unit_that_is_not_enabled() {
    assert make_leader host1
    assert on_host host2 systemctl disable -q --now etcd
    assert shows_first_screen host2 'etcd.service was stopped externally.'
    assert reboot_host host2
    assert complete_reboot host2
    assert shows_first_screen host1 'its unit is not enabled'
    assert shows_first_screen host2 'etcd.service is not enabled, and has not run since the boot.'
    assert on_host host2 systemctl enable -q etcd
    assert shows_first_screen host2 'etcd.service has not been started since the boot.'
    assert on_host host2 systemctl disable -q etcd
    assert shows_first_screen host2 'is not enabled'
    assert run_printed_step host2
    assert on_host host2 systemctl is-enabled -q etcd
    ends_incident
}

scenario_cause_is_firewall_at_first_start() {
    assert for_each_host reset_etcd_host
    assert for_each_host reject_both_ports
    assert for_each_host queue_etcd_start
    assert for_each_host start_agent
    assert shows_first_screen host1 '2380 in the firewalls'
    assert output_lacks rebuild
    assert for_each_host flush_firewall
    ends_with_new_cluster
}

# metalk8s#152: a machine is gone, and its successor has the same name at another address. Runs last, because the address stays.
scenario_cause_is_successor_at_new_address() {
    local old_address new_address=${all_addresses[-1]}
    expected_down=(host3)
    old_address=$(host_address host3)
    assert make_leader host1
    assert host_crash host3
    find "$(host_root host3)$(data_directory)" "$(host_root host3)/var/lib/etcd-agent" -mindepth 1 -delete
    sed -i "s/$old_address/$new_address/g; s/STATE=new/STATE=existing/" "$(host_root host3)/etc/default/etcd"
    assert host_change_address host3 "$new_address"
    assert install_certificates host3
    assert host_boot host3
    set_cluster_hosts "${cluster_hosts[@]}"
    assert shows_first_screen host3 "If this host succeeds the one at $old_address"
    expected_status=3 assert run_printed_step host3
    assert output_contains '--override host-lost --reason TEXT'
    assert run_on_terminal host3 "$(printed_steps | sed 's/.*: etcd-agentctl/etcd-agentctl/; s/TEXT/gone/')"
    assert await_idle_cluster
    assert hashes_are_equal
}

# Without the agent on host3, only the state of its ports tells the others that no firewall is to blame.
scenario_cause_is_process_on_port() {
    expected_down=(host3)
    assert make_leader host1
    assert on_host host3 systemctl stop etcd-agent etcd
    assert take_port host3 2379
    assert shows_first_screen host1 'no other process, has its ports on host3'
    assert on_host host3 systemctl stop intruder.socket intruder.service
    assert take_port host3 2380
    assert shows_first_screen host1 'run on host3: etcd-agentctl health'
    # A refusal is reported after ten seconds.
    assert exits_with 1 await 20 health_mentions host1 firewall
    assert on_host host3 systemctl stop intruder.socket intruder.service
    assert on_host host3 systemctl start etcd etcd-agent
    assert await_idle_cluster
}

# --- Fixtures --------------------------------------------------------------------------------------

# Stops the agent, and makes it as ignorant of the last working setup as one that is installed afterward.
forget_setup() { on_host "$1" sh -ec 'systemctl stop etcd-agent; rm -f /var/lib/etcd-agent/last-good.json'; }

copy_running_disk() {
    on_host "$1" sh -ec 'systemctl kill -s STOP etcd; cp -a --sparse=always /var/lib/etcd /var/lib/old-disk; systemctl kill -s CONT etcd'
}

restore_with_new_token() {
    cp "$hosts_work/snapshot.db" "$(host_root "$1")/var/tmp/snapshot.db" && on_host "$1" sh -ec '. "$1"; rm -r "$2"
        etcdutl snapshot restore /var/tmp/snapshot.db --data-dir "$2" --name "$ETCD_NAME" --initial-cluster "$ETCD_INITIAL_CLUSTER" \
            --initial-cluster-token by-hand --initial-advertise-peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" 2>/dev/null
        chown -R etcd: "$2"; systemctl start --no-block etcd' sh "$(settings_file)" "$(data_directory)"
}

reject_both_ports() {
    in_network_of "$1" nft 'add table inet test; add chain inet test in { type filter hook input priority 0; }
        add rule inet test in iifname != lo tcp dport { 2379, 2380 } reject with icmpx admin-prohibited'
}
