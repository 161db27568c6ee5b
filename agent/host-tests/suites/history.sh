# shellcheck shell=bash
# Host scenarios for the history. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# Compares the whole history, so it begins by clearing what earlier scenarios have recorded.
scenario_history_of_a_week() {
    local backup rollout
    assert etcdctl_with_long_timeout host1 del --prefix /etcd-agent/rollouts/ >/dev/null
    assert for_each_host forget_history
    assert await_idle_cluster
    assert create_operator
    assert make_leader host1
    assert exits_with 0 on_all_hosts rolling-restart -y --settle 0 --reason CHG-1
    rollout=$(output=$(api host1 /v1/rollouts/current) first_id)
    assert exits_with 0 ctl host1 restart --if-required
    for _ in {2..100}; do assert restart_is_skipped host1; done

    assert make_leader host1
    assert for_each_host install_patch_script
    assert patches_all_hosts 'host2 host3 host1' on_admin sh -c "$patch_day --yes --reason CHG-2 -- /usr/local/bin/patch s3cret"
    assert await_idle_cluster
    expected_down=()

    # host1 was rebooted last, so it does not lead, and its failures cause no election.
    assert on_host host1 systemctl kill -s KILL etcd
    assert await 60 history_mentions host1 'member-down: host1'
    assert ends_incident
    assert exits_with 0 ctl host1 defragment
    assert await_idle_cluster

    assert on_host host1 systemctl stop etcd
    assert replace_directory host1 /var/lib/etcd /var/lib/snapshot
    assert start_and_await_panic host1
    assert shows_first_screen host1 'rolled back'
    assert await 60 history_mentions host1 'rolled back'
    assert run_printed_step host1 recover
    assert is_one_screen
    assert ends_incident

    assert take_old_backup
    assert cancel_during_stop INT
    assert restore_completes "$backup" --reason CHG-3

    assert history_is "$admin_host" --host "$ssh_hosts" <<'END'
rolling restart: host3, host2, host1 (CHG-1)
rolling reboot after patch: host2, host3, host1 (CHG-2)
member-down: host1 etcd on host1 has recently exited: killed by a signal.
defragmentation: host1
member-down: host1 host1 is down because its data was rolled back.
recovery: host1
restore of BACKUP undone
restore of BACKUP (CHG-3)
END
    assert history_is host1 <<'END'
rolling restart: host3, host2, host1 (CHG-1)
rolling reboot after patch: host2, host3, host1 (CHG-2)
member-down: host1 etcd on host1 has recently exited: killed by a signal.
defragmentation: host1
member-down: host1 host1 is down because its data was rolled back.
recovery: host1
restore of BACKUP undone
restore of BACKUP (CHG-3)
END
    assert exits_with 0 ctl host3 history "$rollout"
    log "$output"
    assert output_contains 'Requested by deploy through sudo'
    assert exits_with 3 ctl host3 cancel "$rollout"
    assert every_listed_id_is_found
    assert exits_with 1 on_host host2 sh -c 'grep -r s3cret /var/lib/etcd-agent || journalctl -u etcd-agent | grep s3cret'
    assert api_reports host1 /metrics 'etcd_agent_operations_total{kind="restore",outcome="succeeded"} 1'
}

scenario_history_of_maintenance() {
    local stop
    expected_down=(host2)
    assert create_operator
    assert make_leader host1
    assert exits_with 0 on_host host2 runuser -u ops -- sudo etcd-agentctl stop --reason 'more memory'
    stop=$(output=$(api host2 /v1/operations) first_id)
    for _ in 1 2 3; do assert exits_with 3 ctl host3 restart; done
    assert exits_with 1 ctl host1 history "$stop"
    log "$output"
    assert run_printed_step host1
    assert output_contains 'Requested by ops through sudo'
    for _ in 1 2; do assert exits_with 0 ctl host2 start --settle 0; done
    assert exits_with 1 ctl host2 restart --settle 0 -- false
    assert exits_with 0 ctl host1 rolling-restart -y --if-required
    assert exits_with 0 ctl host1 history "$(output=$(api host1 /v1/rollouts/current) first_id)"
    log "$output"

    assert enable_guard host2
    assert restart_etcd host2
    assert await_idle_cluster
    assert on_host host2 systemctl --no-block reboot
    assert complete_reboot host2
    assert await_idle_cluster
    assert await 30 history_mentions host2 'guarded reboot: host2'

    since='more memory' history_is "$admin_host" --host "$ssh_hosts" <<'END'
stop and start: host2 (more memory)
restart refused 3 times: host3
restart with false failed: host2
guarded restart: host2
guarded reboot: host2
END
}

scenario_history_of_printed_sequence() {
    # The question depends on whether the copy of the running member's data is provably redundant.
    local prompt='Replace host3[?]|^To accept the loss'
    assert make_leader host1
    assert on_host host3 sh -c 'cp -a "$1" "$1.new" && rm -r "$1" && mv "$1.new" "$1"' sh "$(data_directory)/member"
    assert shows_first_screen host3 'etcd-agentctl stop'
    consent=host3 assert run_printed_step host3 'stop && etcd-agentctl recover'
    # Only the prompt and the result name a step. That of the stop would contradict the sequence.
    output=$(sed -e '$d' -e '/^Next: if you want a new backup first: /d' <<<"$output") assert output_lacks 'Next:'
    assert grep -qE "$prompt" <<<"$output"
    output=$(sed -E "/$prompt/q" <<<"$output") assert is_one_screen
    output=$(sed -nE "/$prompt/,\$p" <<<"$output") assert is_one_screen
    assert ends_incident
    assert exits_with 0 ctl host3 history
    assert output_contains 'recovery: host3'
    assert output_lacks 'stop: host3'
}

# --- Fixtures --------------------------------------------------------------------------------------

forget_history() {
    on_host "$1" sh -ec 'systemctl stop etcd-agent; cd /var/lib/etcd-agent; rm -rf operations incidents.json rollouts.json; systemctl start etcd-agent'
}

first_id() { grep -m 1 -oE '[0-9]{8}-[0-9]{6}-[0-9a-f]{8}' <<<"$output" | head -n 1; }

# The script takes the snapshot of the disk that is restored later in the week.
install_patch_script() { on_host "$1" install -m 0755 /dev/stdin /usr/local/bin/patch <<<$'#!/bin/sh\ncp -aT /var/lib/etcd /var/lib/snapshot'; }

# Sends the request of 'restart --if-required', without a JVM's time to start.
restart_is_skipped() {
    output=$(curl -s --max-time 20 --unix-socket "/proc/$(host_init_pid "$1")/root/run/etcd-agent/agent.sock" \
        -H 'Content-Type: application/json' -d '{"kind":"restart","ifRequired":true}' http://agent/v1/operations)
    output=$(api "$1" "/v1/operations/$(first_id)/events")
    output_contains '"skipped":true'
}

every_listed_id_is_found() {
    local id
    for id in $(on_all_hosts history | grep -owE '[0-9a-f]{8}'); do
        assert exits_with 0 on_all_hosts history "$id"
        log "$output"
        assert output_contains 'Requested by'
    done
}
