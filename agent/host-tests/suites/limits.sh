# shellcheck shell=bash
# Host scenarios at the limits of etcd and of the agent: quotas, logins, slow requests and large keys. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# Old revisions fill the database, so a compaction would make it fit the mistyped quota.
scenario_limits_small_quota_is_corrected() {
    local name revision
    expected_down=(host3)
    assert write_keys host1 /limits/history 1
    revision=$(status_field host1 revision)
    assert grow_database $((24 << 20))
    append_setting ETCD_QUOTA_BACKEND_BYTES=8589934 host3
    assert on_host host3 systemctl restart etcd
    assert await 60 exceed_quota
    # Like the agent of a member that has just joined, this one cannot register during the alarm.
    assert on_host host3 systemctl restart etcd-agent
    assert await 60 agent_responds host3
    for name in host1 host3; do
        assert shows_first_screen "$name" 'Writes are refused'
        assert output_contains 'quota-backend-bytes on host3 is too small'
        assert output_lacks 'alarms clear'
        assert exits_with 3 ctl "$name" alarms clear --yes
        assert output_contains 'ETCD_QUOTA_BACKEND_BYTES=2147483648 for host3'
    done
    assert exits_with 0 ctl host3 prefixes
    assert output_lacks 'del --prefix'
    assert exits_with 5 ctl host2 health --detail
    assert output_contains 'quota-backend-bytes differs'

    assert exits_with 5 ctl host1 health
    append_setting "$(grep -oE 'ETCD_QUOTA_BACKEND_BYTES=[0-9]+' <<<"$output")" host3
    assert run_printed_step host1
    assert shows_first_screen host1 'old NOSPACE alarm'
    assert run_printed_step host1
    assert exits_with 0 etcdctl_with_long_timeout host3 get --rev "$revision" /limits/history/1
    remove_setting ETCD_QUOTA_BACKEND_BYTES host3
    assert exits_with 0 ctl host3 restart --settle 0
}

scenario_limits_printed_login_suffices() {
    local name
    expected_down=(host3)
    grant_root_role root client
    assert exits_with 0 etcdctl_with_long_timeout host1 auth enable
    for name in "${cluster_hosts[@]}"; do assert create_printed_login "$name"; done
    assert await_idle_cluster

    assert exits_with 0 ctl host1 backup now
    assert write_keys host1 /limits/login 1
    assert exits_with 0 ctl host1 keys /limits/login/
    assert exits_with 0 ctl host2 defragment
    assert make_leader host3
    assert exits_with 0 ctl host3 leave --yes
    assert exits_with 0 ctl host3 join "$(client_url host1)" --yes --settle 0
    assert exits_with 0 etcdctl_with_long_timeout host1 auth disable
}

# create_printed_login HOST: runs the etcdctl commands that the agent prints when it cannot use its keys.
create_printed_login() {
    local commands command
    output=$(api "$1" /v1/lock)
    mapfile -t commands < <(grep -oE "'etcdctl [^']+" <<<"$output" | cut -c 2-)
    [ "${#commands[@]}" -gt 0 ] || abort "no command was printed: $output"
    for command in "${commands[@]}"; do
        log "$command"
        # An operator goes on after a command that finds its user in place.
        # shellcheck disable=SC2086 # split into arguments
        etcdctl_with_long_timeout host1 ${command#*etcdctl } >/dev/null
    done
    return 0
}

scenario_limits_slow_diagnoses_block_nothing() {
    local pids=() status=0 wrapper number
    expected_down=(host3)
    wrapper=$(host_root host3)/usr/local/bin/journalctl
    assert exits_with 0 ctl host3 stop
    printf '%s\n' '#!/bin/sh' 'touch /run/etcd-agent/slow-journal' 'sleep 8' 'exec /usr/bin/journalctl "$@"' | install -m 0755 /dev/stdin "$wrapper"
    for number in $(seq 12); do
        request_within 20 host3 /v1/diagnosis -v 2>"$hosts_work/diagnosis-$number" &
        pids+=($!)
    done
    check await 30 diagnoses_were_requested 12 &&
        check await 30 on_host host3 test -e /run/etcd-agent/slow-journal &&
        check request_within 5 host3 /livez &&
        check request_within 5 host3 /v1/members &&
        check request_within 5 host3 /v1/operations -H 'Content-Type: application/json' -d '{"kind":"start","dryRun":true}' || status=1
    rm "$wrapper"
    wait "${pids[@]}"
    assert await 60 on_host_quietly host3 etcd-agentctl start
    return "$status"
}

diagnoses_were_requested() { [ "$(cat "$hosts_work"/diagnosis-* | grep -c '^> GET')" = "$1" ]; }

# request_within SECONDS HOST PATH [OPTION…]: fails unless the agent answers with success in that time.
request_within() {
    curl -sf -o /dev/null --max-time "$1" --unix-socket "/proc/$(host_init_pid "$2")/root/run/etcd-agent/agent.sock" "${@:4}" "http://agent$3"
}

# etcd logs the variables that it knows and those that it does not, and systemd logs the lines that it rejects.
scenario_limits_bug_report_has_no_secret() {
    local line settings=(ETCD_ROOT_PASSWORD=hunter-1 ETCD_BACKUP_KEY=hunter-2 'export S3_KEY=hunter-3' ETCD_DISCOVERY_PROXY=http://user:hunter-4@127.0.0.1:1)
    expected_down=(host1)
    for line in "${settings[@]}"; do append_setting "$line" host1; done
    assert on_host host1 systemctl restart etcd
    assert await_idle_cluster
    assert [ "$(on_host host1 journalctl -u etcd | grep -oE 'hunter-[0-9]' | sort -u | wc -l)" = "${#settings[@]}" ]

    assert run_runbook 'Report a bug'
    assert exits_with 1 on_host host1 grep hunter- /root/etcd-agent-report.txt
    assert exits_with 0 on_host host1 grep 'ready to serve client requests' /root/etcd-agent-report.txt
    for line in "${settings[@]}"; do remove_setting "${line%%=*}" host1; done
    assert exits_with 0 ctl host1 restart --settle 0
}

# Runs last, because the names stay in etcd's memory until a compaction.
scenario_limits_longest_keys_are_listed() {
    local number
    for number in $(seq 10 21); do
        # An argument cannot be this long.
        printf '\nput /limits/long/%01500000d%s value\n\n\n' 0 "$number" | check etcdctl_with_long_timeout host1 txn >/dev/null || abort
    done
    assert lists_keys 12 --keys-only /limits/long/
    assert lists_keys 12 /limits/long/ -o json
    assert on_host_quietly host1 etcd-agentctl prefixes
    assert etcdctl_with_long_timeout host1 del --prefix /limits/long/ >/dev/null
}

# lists_keys COUNT ARGUMENT…: counts the long lines, and keeps them out of the log.
lists_keys() { ctl host1 keys "${@:2}" >"$hosts_work/keys" && [ "$(awk 'length > 1000000' "$hosts_work/keys" | wc -l)" = "$1" ]; }
