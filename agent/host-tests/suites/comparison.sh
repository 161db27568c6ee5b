# shellcheck shell=bash
# Host scenarios for the comparison of before and after: a loss ends a run at its first member, and an intended change does
# not. Needs three hosts with etcd 3.5.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# No check foresees these settings.
scenario_comparison_ends_rollout() {
    expected_down=("${cluster_hosts[@]}")
    assert rollout_ends_at ETCD_ENABLE_GRPC_GATEWAY=false 'JSON gateway'
    assert rollout_ends_at ETCD_MAX_REQUEST_BYTES=1536 'request is too large'
    assert rollout_ends_at ETCD_MAX_TXN_OPS=10 'too many operations'
    assert rollout_ends_at ETCD_MAX_TXN_OPS=0 'accepts no writes'
    assert rollout_ends_at ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379 'does not answer at'
    assert rollout_ends_at ETCD_MAX_CONCURRENT_STREAMS=1 'a client that watches'
    assert rollout_ends_at ETCD_LISTEN_CLIENT_HTTP_URLS=https://127.0.0.1:2382 'HTTP clients'
    assert rollout_ends_at ETCD_LISTEN_METRICS_URLS= 'no longer has a metrics URL'
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
}

# etcd refuses to store the result of this rollout's step.
scenario_comparison_sees_new_alarm() {
    local pids
    assert select_victim
    assert fill_wal 20
    assert for_each_host append_setting ETCD_QUOTA_BACKEND_BYTES=8589934
    pids=$(etcd_pids)
    assert exits_with 1 timeout_ctl "$(other_host "$victim")" rolling-restart --yes --settle 0 --override preflight --reason test
    log "$output"
    assert output_contains NOSPACE
    assert [ "$(count_restarted "$pids")" = 1 ]
    assert await 60 last_failure_mentions "$victim" ETCD_QUOTA_BACKEND_BYTES
    log "$output"

    assert for_each_host remove_setting ETCD_QUOTA_BACKEND_BYTES
    assert on_host "$victim" systemctl restart etcd
    assert await 60 exits_with 0 ctl "$victim" alarms clear --yes 2>/dev/null
    assert await 60 rollout_is "$victim" paused
    assert exits_with 0 ctl "$victim" rollout abort
    assert [ "$(count_restarted "$pids")" = 1 ]
}

scenario_comparison_judges_command() {
    local restart=(etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0) pids
    expected_down=("${cluster_hosts[@]}")
    assert create_operator
    assert for_each_host append_setting ETCD_ENABLE_V2=true
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    assert v2_request PUT config -d value=1
    assert make_leader host1

    # Only this member loses something, so it is started.
    pids=$(etcd_pids)
    assert exits_with 1 on_admin "${restart[@]}" -- sed -i /^ETCD_ENABLE_V2=/d /etc/default/etcd
    log "$output"
    assert output_contains 'no longer serves the v2 API'
    assert output_contains ETCD_ENABLE_V2
    assert member_is_healthy host2
    assert [ "$(count_restarted "$pids")" = 1 ]
    assert append_setting ETCD_ENABLE_V2=true host2
    assert exits_with 0 ctl host2 restart --settle 0

    assert exits_with 1 on_admin "${restart[@]}" -- sh -c \
        'mkdir -p /run/systemd/system/etcd.service.d && printf "[Service]\nEnvironment=ETCD_MAX_WALS=7\n" >/run/systemd/system/etcd.service.d/new.conf'
    log "$output"
    assert output_contains 'systemctl daemon-reload'
    assert [ "$(count_restarted "$pids")" = 1 ]
    assert remove_drop_ins host2 etcd.service

    # This start would stop the writes of all members.
    assert fill_wal 20
    assert exits_with 1 on_admin "${restart[@]}" -- sh -c 'echo ETCD_QUOTA_BACKEND_BYTES=8589934 >>/etc/default/etcd'
    log "$output"
    assert etcd_is_inactive host2
    assert write_keys host1 /after 1
    assert remove_setting ETCD_QUOTA_BACKEND_BYTES host2
    assert exits_with 0 ctl host2 start --settle 0

    assert v2_request DELETE config
    assert exits_with 0 on_admin "${restart[@]}" -- sed -i /^ETCD_ENABLE_V2=/d /etc/default/etcd
}

# The agent cannot even remove its record afterward.
scenario_comparison_sees_lockout() {
    local tls=/etc/ssl/etcd/ssl
    expected_down=(host2)
    assert grant_root_role root client
    assert install -m 0600 -t "$(host_root host2)/root" "$ca_directory/client.pem" "$ca_directory/client-key.pem"
    assert exits_with 1 ctl host2 restart --settle 0 -- etcdctl --endpoints "$(client_url host1)" --cacert "$tls/ca.pem" \
        --cert /root/client.pem --key /root/client-key.pem auth enable
    log "$output"
    assert output_contains 'accepts no writes'
    assert etcdctl_step host1 auth disable
}

# The first measurement outlasts the boot.
scenario_comparison_follows_reboot() {
    expected_down=(host2)
    assert create_operator
    assert make_leader host1
    run_in_background on_admin sh -c "$patch_day --yes -- sh -c 'echo ETCD_ENABLE_GRPC_GATEWAY=false >>/etc/default/etcd'"
    assert complete_reboot host2
    assert await 120 has_exited "$background_pid"
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 1 ]
    assert output_contains 'JSON gateway'
    assert remove_setting ETCD_ENABLE_GRPC_GATEWAY host2
    assert exits_with 0 ctl host2 restart --settle 0
}

scenario_comparison_passes_intended_changes() {
    local address directory
    expected_down=(host2)
    address=$(host_address host2)
    directory=$(data_directory)
    assert restarts_with "ETCD_LISTEN_CLIENT_URLS=https://$address:2379,https://$address:12379" "ETCD_ADVERTISE_CLIENT_URLS=https://$address:12379"
    assert restarts_with ETCD_LISTEN_METRICS_URLS=http://127.0.0.1:12381
    assert restarts_with ETCD_NAME=renamed
    assert restarts_with ETCD_QUOTA_BACKEND_BYTES=8589934592
    assert trust_second_ca host2
    assert exits_with 0 ctl host2 restart --settle 0 --if-required
    assert output_contains 'was restarted'

    assert exits_with 0 ctl host2 restart --settle 0 -- sh -c 'mv "$1" "$1.moved" && echo "ETCD_DATA_DIR=$1.moved" >>/etc/default/etcd' sh "$directory"
    assert exits_with 0 ctl host2 stop
    assert on_host host2 mv "$directory.moved" "$directory"
    assert remove_setting ETCD_DATA_DIR host2
    assert exits_with 0 ctl host2 start --settle 0

    # A member that has had a problem before keeps it without a failure.
    assert append_setting ETCD_ENABLE_GRPC_GATEWAY=false host2
    assert on_host host2 systemctl restart etcd
    assert await_idle_cluster
    assert exits_with 0 ctl host2 restart --settle 0
    assert remove_setting ETCD_ENABLE_GRPC_GATEWAY host2
    assert exits_with 0 ctl host2 restart --settle 0
}

scenario_comparison_sees_edit_during_defragmentation() {
    assert select_victim
    assert fragment_database
    assert run_after_next_stop "$victim" 'echo ETCD_MAX_WALS=7 >>/etc/default/etcd'
    assert exits_with 0 ctl "$victim" restart --settle 0
    assert run_after_next_stop "$victim" 'sed -i /^ETCD_MAX_WALS=/d /etc/default/etcd'
    assert exits_with 1 ctl "$victim" defragment
    log "$output"
    assert output_contains ETCD_MAX_WALS
    assert remove_drop_ins "$victim" etcd.service
    assert exits_with 0 ctl "$victim" restart --settle 0
}

# The service requires etcd, exits with it, and so has systemd start it again at once.
scenario_comparison_defragments_beside_eager_service() {
    local delay
    assert select_victim
    for delay in 0 100ms; do
        assert fragment_database
        assert start_neighbor always "$victim"
        assert add_drop_in "$victim" neighbor.service '[Service]' "RestartSec=$delay"
        assert exits_with 0 ctl "$victim" defragment
        log "$output"
        assert output_contains 'defragmented online'
        assert was_defragmented "$victim"
    done
    assert on_host "$victim" systemctl stop neighbor
}

# No election, snapshot or slow write among these may pass for a loss.
scenario_comparison_has_no_false_alarm() {
    local round
    expected_down=("${cluster_hosts[@]}")
    for ((round = 0; round < 34; round++)); do
        assert exits_with 0 ctl "host$((round % 3 + 1))" rolling-restart --yes --settle 0
    done
}

# --- Fixtures --------------------------------------------------------------------------------------

# rollout_ends_at SETTING TEXT: gives all hosts the setting, expects the loss on only one, and takes the way back.
rollout_ends_at() {
    local name pids
    assert select_victim
    expected_down=("${cluster_hosts[@]}")
    pids=$(etcd_pids)
    assert for_each_host append_setting "$1"
    assert exits_with 1 timeout_ctl "$(other_host "$victim")" rolling-restart --yes --settle 0 --override preflight --reason test
    log "$output"
    output=$(tr -s ' \n' ' ' <<<"$output")
    assert output_contains "$2"
    assert output_contains "${1%%=*}"
    assert [ "$(count_restarted "$pids")" = 1 ]
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" sed -i '$d' /etc/default/etcd; done
    assert exits_with 0 ctl "$victim" restart --settle 0
    assert exits_with 0 ctl "$victim" rollout abort
    await_idle_cluster
}

# restarts_with SETTING…: restarts host2 with these settings, and then without them.
restarts_with() {
    local setting
    for setting; do assert append_setting "$setting" host2; done
    assert exits_with 0 ctl host2 restart --settle 0
    for setting; do assert on_host host2 sed -i '$d' /etc/default/etcd; done
    assert await 60 exits_with 0 ctl host2 restart --dry-run 2>/dev/null
    assert exits_with 0 ctl host2 restart --settle 0
    await_idle_cluster
}

# trust_second_ca HOST: the first step of replacing a CA. The suite "runbook" runs all of them.
trust_second_ca() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj /CN=second-ca -keyout /dev/null 2>/dev/null \
        >>"$(host_root "$1")/etc/ssl/etcd/ssl/ca.pem"
}

# timeout_ctl HOST ARGUMENT…: a rollout that cannot store its end must not keep its client waiting.
timeout_ctl() { on_host "$1" timeout 100 etcd-agentctl "${@:2}" </dev/null; }

# count_restarted PIDS: prints how many of the output of etcd_pids no longer run.
count_restarted() { etcd_pids | grep -cvxFf <(printf '%s\n' "$1"); }

last_failure_mentions() { output=$(ctl "$1" history --last-failed 2>&1) && [[ $output = *"$2"* ]]; }
