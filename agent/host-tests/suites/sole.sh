# shellcheck shell=bash
# Host scenarios from operators' reports about a cluster with one member. Needs one host.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# etcd-io/etcd#18522
scenario_sole_settings_are_in_unread_file() {
    assert on_host host1 sh -ec 'systemctl stop etcd etcd-agent; find /var/lib/etcd /var/lib/etcd-agent -mindepth 1 -delete
        mkdir -p /etc/etcd; sed "/_FILE=\\|_AUTH=/d; s/https:/http:/g" /etc/default/etcd >/etc/etcd/etcd.conf; : >/etc/default/etcd; systemctl start etcd etcd-agent
        for n in $(seq 20); do etcdctl put "/app/$n" kept; done' >/dev/null
    assert shows_first_screen host1 'etcd takes clients only from this host'
    assert first_screen_mentions host1 'come from /etc/default/etcd, and not from /etc/etcd/etcd.conf'
    assert exits_with 0 ctl host1 health
    assert on_host host1 sh -c 'cat /etc/etcd/etcd.conf >>/etc/default/etcd; rm /etc/etcd/etcd.conf'
    assert shows_first_screen host1 'member update'
    assert run_printed_step host1
    assert exits_with 0 run_on_bridge "$client_etcdctl" --endpoints "http://$(host_address host1):2379" get --prefix --keys-only /app/
    assert [ "$(grep -c /app/ <<<"$output")" = 20 ]
    assert on_host host1 sh -ec 'systemctl stop etcd etcd-agent; find /var/lib/etcd /var/lib/etcd-agent -mindepth 1 -delete'
    assert restart_sole_member_with
    ends_sole_incident
}

scenario_sole_restart_turns_tls_off_and_on() {
    local file
    file=$(host_root host1)$(settings_file)
    member_settings host1 | without_client_tls >"$file"
    assert exits_with 0 ctl host1 restart --allow-outage --yes
    assert on_host host1 systemctl restart etcd-agent
    assert await_idle_cluster
    member_settings host1 >"$file"
    assert exits_with 0 ctl host1 restart --allow-outage --yes
    ends_sole_incident
}

scenario_sole_listens_on_loopback_by_setting() {
    assert restart_sole_member_with ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379 ETCD_ADVERTISE_CLIENT_URLS=https://127.0.0.1:2379
    assert shows_first_screen host1 '(ETCD_LISTEN_CLIENT_URLS in /etc/default/etcd)'
    assert exits_with 0 ctl host1 health
    # All addresses, which is as usual, is no cause for a warning.
    assert restart_sole_member_with ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379
    assert await 60 member_is_healthy host1
    assert exits_with 0 ctl host1 health --detail
    assert output_lacks 'only from this host'
    assert restart_sole_member_with
    ends_sole_incident
}

scenario_sole_config_file_hides_variables() {
    assert on_host host1 sh -ec 'systemctl stop etcd; mkdir -p /etc/etcd; cp -a /var/lib/etcd/default /var/lib/etcd/copy
        printf "%s\n" "name: host1" "data-dir: /var/lib/etcd/copy" >/etc/etcd/etcd.conf.yml'
    assert restart_sole_member_with ETCD_CONFIG_FILE=/etc/etcd/etcd.conf.yml
    assert shows_first_screen host1 'come from /etc/etcd/etcd.conf.yml, and not from /etc/default/etcd'
    assert on_host host1 sh -ec 'systemctl stop etcd; rm -r /etc/etcd/etcd.conf.yml /var/lib/etcd/default; mv /var/lib/etcd/copy /var/lib/etcd/default'
    assert restart_sole_member_with
    ends_sole_incident
}

# supergiant/control#926: a boot empties the data directory of a member that is only seconds old.
scenario_sole_data_was_in_tmp() {
    assert on_host host1 sh -ec 'systemctl stop etcd etcd-agent; find /var/lib/etcd /var/lib/etcd-agent -mindepth 1 -delete'
    assert restart_sole_member_with ETCD_DATA_DIR=/tmp/etcd-data
    assert await 60 write_keys host1 /app 20
    assert await 60 exits_with 0 ctl host1 backup now
    assert shows_first_screen host1 'which a boot may empty'
    assert await 15 on_host host1 grep -qE '"localMark" ?: ?[{][^}]*"index" ?: ?[1-9]' -z /var/lib/etcd-agent/high-water.json
    # The workload would soon give the empty cluster a higher revision than this young backup has.
    assert host_disconnect host1
    assert reboot_host host1
    assert complete_reboot host1
    assert shows_first_screen host1 'The data of host1 is missing'
    assert output_lacks 'is healthy'
    assert grep -q 'restore etcd-.*--dry-run' <<<"$(printed_steps | head -n 2)"
    expected_status=3 assert run_on_terminal host1 "$(grep -o 'etcd-agentctl restore.*' <<<"$output")"
    assert output_contains 'set data-dir'
    assert output_lacks accept-rollback
    assert restart_sole_member_with
    assert shows_first_screen host1 'etcd-agentctl restore'
    consent=host1 assert run_printed_step host1 restore
    assert host_reconnect host1
    assert await 30 has_keys host1 /app/ 20
    ends_sole_incident
}

# --- Fixtures --------------------------------------------------------------------------------------

# restart_sole_member_with [SETTING…]: restarts etcd and its agent with the usual settings, and with these.
restart_sole_member_with() {
    { member_settings host1 && printf '%s\n' "$@"; } >"$(host_root host1)$(settings_file)" &&
        assert on_host host1 sh -c 'systemctl restart etcd && systemctl restart etcd-agent'
}

ends_sole_incident() { assert restore_cluster_state && assert write_keys host1 /after 1; }
