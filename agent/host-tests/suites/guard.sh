# shellcheck shell=bash
# Host scenarios for etcd-agent-guard.service. The guard stays enabled after each scenario.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

guard_rounds=${GUARD_ROUNDS:-20}

scenario_guard_serializes_restarts() {
    local round stalls=()
    assert for_each_host enable_guard
    for ((round = 1; round <= guard_rounds; round++)); do
        assert for_each_host restart_etcd
        assert verify_report "${cluster_hosts[@]}"
        assert await 120 is_lock_free
        stalls+=("$(awk '$1 == "stall" { print $2 }' <<<"$report")")
    done
    # The writers retry on another member after 50 ms, so a write dropped by a leadership transfer is not a stall.
    log "    longest write stall of each round, in ms: $(printf '%s\n' "${stalls[@]}" | sort -n | xargs)"
    # The second job is queued while the agent verifies the first restart.
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host restart_etcd_twice
    # Many of the jobs have lost the race for the disruption record, which is not a failure.
    assert await_idle_cluster
    assert alerts_fire
}

# An agent that has started without its TLS files can query no member, which does not mean that they are down.
scenario_guard_cancels_restart_without_tls_files() {
    local old_pids file ssl=/etc/ssl/etcd/ssl
    old_pids=$(etcd_pids)
    assert for_each_host enable_guard
    for file in ca.pem member-host1.pem; do
        assert on_host host1 sh -c "mv $ssl/$file $ssl/moved && systemctl restart etcd-agent"
        assert await 60 agent_responds host1
        assert exits_with 1 ctl host1 diagnose
        assert output_contains "$ssl/$file"
        assert output_lacks 'no quorum'
        assert output_lacks 'systemctl stop'
        assert exits_with 1 restart_etcd host1
        assert test "$(etcd_pids)" = "$old_pids"
        assert on_host host1 mv "$ssl/moved" "$ssl/$file"
        assert await_idle_cluster
    done
}

scenario_guard_cancels_restart_with_broken_setting() {
    local old_pids
    old_pids=$(etcd_pids)
    assert for_each_host enable_guard
    assert for_each_host break_setting
    # The second attempt shows that the guard is active again after it has canceled a job.
    assert for_each_host restart_is_canceled
    assert for_each_host restart_is_canceled
    assert exits_with 1 on_host host1 sh -c 'systemctl restart etcd || systemctl restart etcd'
    assert await 30 guard_is_active host1
    assert guard_reports host1 'preflight: '
    assert [ "$(etcd_pids)" = "$old_pids" ]
    assert for_each_host repair_setting
}

scenario_guard_passes_stop_and_cancels_restart_that_costs_quorum() {
    local old_pid since=$EPOCHREALTIME
    expected_down=(host1)
    old_pid=$(main_pid host2 etcd)
    assert for_each_host enable_guard
    assert on_host host1 systemctl stop etcd
    assert has_no_record
    assert guard_did_not_wait host1 'a stop'
    assert restart_is_canceled host2
    assert guard_logged_no_wait host2
    assert guard_reports host2 'would lose its quorum'
    assert [ "$(main_pid host2 etcd)" = "$old_pid" ]
    assert on_host host1 systemctl start etcd
    assert await 30 guard_is_active host1
}

# Such a member still answers status requests, and names its leader.
scenario_guard_quorum_with_hung_follower() {
    assert for_each_host enable_guard
    assert make_leader host1
    assert hang_wal host3
    assert await 20 fails_reads host3
    assert restart_is_canceled host1
    assert guard_reports host1 'would lose its quorum'
    assert stop_fault
    assert no_write_was_lost
}

# The former leader goes on to report itself as the leader.
scenario_guard_quorum_with_hung_leader() {
    assert for_each_host enable_guard
    assert make_leader host3
    assert hang_wal host3
    assert await 20 fails_reads host3
    assert await 20 member_is_healthy host2
    assert restart_is_canceled host2
    assert stop_fault
    assert no_write_was_lost
}

# host3 hears the leader, but its replies are lost.
scenario_guard_quorum_with_mute_follower() {
    assert for_each_host enable_guard
    assert make_leader host1
    assert drop_packets host1 host3 tcp dport 2380
    assert await 20 fails_reads host3
    assert restart_is_canceled host2
    assert flush_firewall host3
    assert no_write_was_lost
}

# Every member serves, but only through host1.
scenario_guard_quorum_with_separated_followers() {
    local term
    assert for_each_host enable_guard
    assert make_leader host1
    term=$(raft_term host1) || abort
    assert drop_packets host2 host3
    assert drop_packets host3 host2
    # For the guard, a lost link is proven only once both ends report it, and they notice it at different times.
    assert await 20 reports_inactive_peer host2
    assert await 20 reports_inactive_peer host3
    assert await 20 health_mentions host1 'cannot tolerate'
    assert exits_with 5 ctl host1 health
    assert output_contains 'cannot reach each other'
    assert api_reports host1 /metrics 'etcd_agent_cluster_failure_tolerance_members 0'
    assert exits_with 3 ctl host1 stop --reason test
    assert output_contains quorum-after-stop
    assert exits_with 3 ctl host1 leave --dry-run
    assert output_contains quorum-after-stop
    assert restart_is_canceled host1
    assert [ "$(raft_term host1)" = "$term" ]
    assert for_each_host flush_firewall
    assert no_write_was_lost
}

# Only the connections that host2 makes are lost, so only its etcd notices. No agent is there to report it.
scenario_guard_quorum_with_one_way_link() {
    local term
    assert enable_guard host1
    assert make_leader host1
    term=$(raft_term host1) || abort
    assert on_host host2 systemctl stop etcd-agent
    assert on_host host3 systemctl stop etcd-agent
    assert drop_packets host2 host3 tcp dport 2380
    assert await 20 health_mentions host1 'cannot tolerate'
    assert exits_with 3 ctl host1 restart
    assert [ "$(raft_term host1)" = "$term" ]
    assert restart_is_canceled host1
    assert await 20 cluster_is_healthy
    assert flush_firewall host3
    assert on_host host2 systemctl start etcd-agent
    assert on_host host3 systemctl start etcd-agent
    assert no_write_was_lost
}

# etcd takes five seconds to notice, so only the leadership transfer shows it.
scenario_guard_quorum_with_link_just_lost() {
    assert for_each_host enable_guard
    assert make_leader host1
    assert drop_packets host2 host3
    assert restart_is_canceled host1
    assert await 20 cluster_is_healthy
    assert flush_firewall host3
    assert no_write_was_lost
}

scenario_guard_staggers_restarts_without_lock() {
    local name since=$EPOCHREALTIME
    assert for_each_host enable_guard
    assert set_alarm ACTIVATE NOSPACE
    assert restart_all_in_turn NOSPACE
    assert set_alarm DEACTIVATE NOSPACE
    assert no_write_was_lost
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host give_agent_foreign_certificate
    assert restart_all_in_turn 'No member serves this agent'
    for name in "${cluster_hosts[@]}"; do
        assert remove_drop_ins "$name" etcd-agent.service
        assert on_host "$name" systemctl restart etcd-agent
    done
}

# On etcd 3.4, a client without a role can raise an alarm of an unknown type, which leaves writes working.
scenario_guard_ignores_unknown_alarm() {
    local since=$EPOCHREALTIME
    assert for_each_host enable_guard
    assert set_alarm ACTIVATE 7
    assert restart_all_in_turn 'proceeds.'
    assert await 60 is_lock_free
    assert set_alarm DEACTIVATE 7
    assert no_write_was_lost
}

# The client stands in for one that a false agent has taken over.
scenario_guard_distrusts_agent() {
    local client
    client=$(host_root host1)/usr/local/bin/etcd-agentctl
    # shellcheck disable=SC2016 # expanded on the test host
    assert printf '#!/bin/sh\necho "<0>forged by $(id -un)"\nexit 3\n' >"$client"
    assert chmod 0755 "$client"
    assert enable_guard host1
    assert restart_is_canceled host1
    assert rm "$client"
    assert on_host host1 journalctl --sync
    assert exits_with 0 on_host host1 journalctl -o cat -t etcd-agent-guard PRIORITY=6
    assert output_contains '<0>forged by etcd'
}

# host1 is down and holds the reboot lock throughout, so any job on host2 that is not exempt would wait.
scenario_guard_never_traps_operator() {
    local since=$EPOCHREALTIME
    assert for_each_host enable_guard
    assert await 60 take_reboot_lock host1
    assert on_host host1 systemctl stop etcd
    assert guard_did_not_wait host1 'a stop'

    assert on_host host2 systemctl stop etcd-agent
    assert restart_etcd host2
    assert guard_did_not_wait host2 'no agent'
    assert on_host host2 systemctl stop etcd
    assert await 60 api_reports host3 /v1/health '"verdict":"unavailable"'
    assert on_host host3 systemctl restart --no-block etcd
    assert await 60 etcd_is_activating host3
    assert guard_did_not_wait host3 'no quorum'
    assert on_host host2 systemctl start etcd etcd-agent
    assert await_serving host2

    assert on_host host2 systemctl kill -s KILL etcd
    assert await 60 etcd_was_auto_restarted host2
    assert await_serving host2
    assert guard_did_not_wait host2 'a crash'

    assert on_host host2 systemctl kill -s STOP etcd
    assert await 60 api_reports host2 /v1/health '"verdict":"unavailable"'
    assert restart_etcd host2
    assert await_serving host2
    assert guard_did_not_wait host2 'a frozen member'

    assert queue_restart host2
    assert on_host host2 timeout 60 systemctl restart --job-mode=ignore-dependencies etcd
    assert wait_for_background
    assert await_serving host2

    assert queue_restart host2
    assert on_host host2 timeout 60 systemctl stop etcd
    assert wait_for_background
    assert on_host host2 systemctl start etcd
    assert await_serving host2

    assert queue_restart host2
    assert on_host host2 systemctl --no-block poweroff
    assert await 60 has_exited "$(cat "$hosts_work/host2/nspawn")"
    assert complete_reboot host2
    assert await_serving host2

    since=$EPOCHREALTIME
    assert on_host host2 systemctl --no-block poweroff
    assert complete_reboot host2
    assert guard_did_not_wait_in_previous_boot host2 'a poweroff'

    # Several members were stopped deliberately, so only the writes are checked.
    assert exits_with 0 ctl host1 start
    assert no_write_was_lost
    expected_down=(host1)
    assert exits_with 0 ctl host1 restart
}

# The simulation covers the steps within the agent's operation, which are too short for a breakpoint.
scenario_guard_survives_kills() {
    local phase old_pid
    assert for_each_host enable_guard
    assert await 60 take_reboot_lock host1
    old_pid=$(main_pid host2 etcd)
    assert queue_restart host2
    assert on_host host2 systemctl kill -s KILL etcd-agent-guard
    assert wait_for_background
    assert [ "$exit_status" = 1 ]
    assert await 30 guard_is_active host2
    assert queue_restart host2
    assert kill_and_await_agent host2
    assert [ "$(main_pid host2 etcd)" = "$old_pid" ]
    assert exits_with 0 ctl host1 start
    assert wait_for_background
    assert [ "$exit_status" = 0 ]
    assert await_idle_cluster
    assert verify_report host2
    assert install_breakpoints host1
    for phase in stop start started; do
        assert set_breakpoint host1 "$phase"
        assert on_host host1 systemctl restart --no-block etcd
        assert await 60 is_at_breakpoint host1
        assert queue_restart host2
        assert kill_and_await_agent host1
        assert clear_breakpoint host1
        assert wait_for_background
        assert [ "$exit_status" = 0 ]
        assert await_idle_cluster
    done
    expected_down=(host1 host2)
    assert remove_drop_ins host1 etcd.service
}

scenario_guard_serializes_package_reinstallation() {
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host enable_guard
    assert download_etcd_package
    assert for_each_host reinstall_etcd_package
}

# needrestart restarts the agent and etcd with one command.
scenario_guard_serializes_needrestart() {
    local old_pid
    expected_down=("${cluster_hosts[@]}")
    old_pid=$(main_pid host1 etcd-agent)
    assert for_each_host enable_guard
    assert install_on_hosts needrestart
    assert copy_from_host1 etc/needrestart
    assert for_each_host replace_programs
    assert for_each_host run_needrestart
    assert await 60 agent_was_restarted host1 "$old_pid"
}

scenario_guard_serializes_ansible_handlers() {
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host enable_guard
    assert install_on_hosts ansible-core
    assert for_each_host run_playbook
}

scenario_guard_ignores_agent_package_changes() {
    local old_pids
    old_pids=$(etcd_pids)
    assert on_host host1 systemctl preset -q etcd-agent-guard
    assert exits_with 1 on_host host1 systemctl is-enabled etcd-agent-guard
    assert for_each_host enable_guard
    assert for_each_host install_agent
    assert for_each_host guard_is_active
    assert for_each_host remove_agent
    assert for_each_host install_agent
    assert await 30 for_each_host guard_is_active
    assert for_each_host remove_agent
    assert for_each_host purge_agent
    assert has_no_record
    assert for_each_host install_agent
    assert [ "$(etcd_pids)" = "$old_pids" ]
}

# host1 holds the disruption record, and a restart on host2 waits for it.
scenario_guard_cancels_waiting_job_on_agent_removal() {
    local old_pid
    old_pid=$(main_pid host2 etcd)
    assert for_each_host enable_guard
    assert await 60 take_reboot_lock host1
    assert queue_restart host2
    assert install_agent host2
    assert remove_agent host2
    assert wait_for_background
    assert [ "$exit_status" = 1 ]
    assert [ "$(main_pid host2 etcd)" = "$old_pid" ]
    assert exits_with 1 has_no_record
    assert exits_with 0 ctl host1 start
    assert install_agent host2
}

# An upgrade of systemd and of the agent, between the lock and the reboot, must not pass for that reboot.
scenario_guard_reexec_is_no_boot() {
    assert exits_with 0 ctl host2 reboot-lock guard --timeout 90s --job reboot
    assert on_host host2 sh -c 'systemctl daemon-reexec && systemctl restart etcd-agent'
    assert await 60 restart_is_refused_for host2 'has held the reboot lock'
    assert exits_with 0 ctl host2 start
}

# restart_is_refused_for HOST TEXT
restart_is_refused_for() { [[ $(ctl "$1" restart --dry-run 2>&1) = *"$2"* ]]; }

scenario_guard_serializes_reboots() {
    local old_boot_ids
    expected_down=("${cluster_hosts[@]}")
    old_boot_ids=$(boot_ids)
    assert for_each_host enable_guard
    assert await_idle_cluster
    assert for_each_host touch_unit_file
    assert for_each_host reboot_host
    assert for_each_host complete_reboot
    assert await_idle_cluster
    assert boot_ids_changed "$old_boot_ids"
    assert for_each_host guard_is_active
}

restart_etcd_twice() { on_host "$1" sh -c 'systemctl restart etcd && systemctl restart etcd'; }
touch_unit_file() { on_host "$1" touch /lib/systemd/system/etcd.service; }
etcd_is_activating() { [ "$(on_host "$1" systemctl show -P ActiveState etcd)" = activating ]; }
etcd_was_auto_restarted() { [ "$(on_host "$1" systemctl show -P NRestarts etcd)" != 0 ]; }

# fails_reads HOST: succeeds if the member answers a status request, but no linearizable read.
fails_reads() { ! etcdctl_on "$1" --command-timeout 2s get /health-probe >/dev/null 2>&1 && etcdctl_on "$1" endpoint status >/dev/null 2>&1; }

# hang_wal HOST: until stop_fault. If a sync of the database file hung too, etcd would no longer answer status requests.
hang_wal() {
    local pid options
    pid=$(etcd_pid "$1")
    mapfile -t options < <(find "/proc/$pid/fd" -lname '*/member/wal/*' -printf '-P\n%l\n')
    start_fault strace -qq -f -o /dev/null -p "$pid" "${options[@]}" -e trace=fdatasync -e inject=fdatasync:delay_enter=200s
}

reports_inactive_peer() {
    output=$(run_on_bridge curl -fsS --noproxy '*' --max-time 10 --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" \
        --key "$ca_directory/client-key.pem" "https://$(host_address "$1"):2379/metrics")
    grep -q '^etcd_network_active_peers.* 0$' <<<"$output"
}

# restart_all_in_turn TEXT: restarts etcd on all hosts at once. The members must go down one at a time, and each guard
# must have logged TEXT after the time $since.
restart_all_in_turn() {
    local name start=$SECONDS
    assert for_each_host restart_etcd
    log "    all restarts took $((SECONDS - start)) s"
    for name in "${cluster_hosts[@]}"; do assert await 60 guard_is_active "$name"; assert read_guard_log "$name"; assert output_contains "$1"; done
    # The observer cannot tell, because /health fails during an alarm. The hosts share the monotonic clock.
    for name in "${cluster_hosts[@]}"; do
        on_host "$name" systemctl show -P ActiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic etcd | sort -n | xargs
    done | sort -n | awk 'NR > 1 { printf "    %d ms between two restarts\n", ($1 - up) / 1000; if ($1 < up) exit 1 } { up = $2 }' >&2
}

no_write_was_lost() { await_idle_cluster && collect_report && grep -qx 'lost 0' <<<"$report"; }

has_no_record() { etcdctl_with_long_timeout host3 get /etcd-agent/disruption -w fields | grep -qx '"Count" : 0'; }

# Succeeds if there is neither a lock holder nor a disruption record. Much cheaper than cluster_is_idle.
is_lock_free() { [ "$(api host1 /v1/lock)" = '{"queue":[],"next":[]}' ]; }

# await_serving HOST: waits until the member is healthy, its guard is active, and its agent has run a health check.
await_serving() {
    await 60 member_is_healthy "$1" && await 60 guard_is_active "$1" && await 60 agent_responds "$1" && api "$1" '/v1/health?fresh=true' >/dev/null
}

# guard_reports HOST TEXT: succeeds if the guard's status and the health report show TEXT as the cancellation reason.
guard_reports() {
    await 30 guard_status_has_reason "$1"
    assert output_contains 'was canceled'
    assert output_contains "$2"
    output=$(ctl "$1" health --detail | grep -E '^warning +guard:')
    output_contains "$2"
}

guard_status_has_reason() {
    output=$(on_host "$1" systemctl status --full etcd-agent-guard)
    [[ $output = *'was canceled'* ]]
}

# guard_did_not_wait HOST CASE: succeeds if the guard has run, and has made no job wait after the time $since.
guard_did_not_wait() {
    local start end
    start=$(on_host "$1" systemctl show -P ActiveExitTimestampMonotonic etcd-agent-guard)
    end=$(on_host "$1" systemctl show -P InactiveEnterTimestampMonotonic etcd-agent-guard)
    record_delay "$2" "$start" "$end" && guard_logged_no_wait "$1"
}

# guard_did_not_wait_in_previous_boot HOST CASE: like guard_did_not_wait, but reads the stop job's times from the journal.
guard_did_not_wait_in_previous_boot() {
    # shellcheck disable=SC2046 # split into the two timestamps
    record_delay "$2" $(on_host "$1" journalctl -b -1 -n 2 -o export UNIT=etcd-agent-guard.service JOB_TYPE=stop | sed -n 's/^_SOURCE_REALTIME_TIMESTAMP=//p') &&
        guard_logged_no_wait "$1"
}

read_guard_log() { on_host "$1" journalctl --sync && exits_with 0 on_host "$1" journalctl -o cat -t etcd-agent-guard --since "@${since/,/.}"; }
guard_logged_no_wait() { read_guard_log "$1" && output_lacks 'is waiting'; }

# record_delay CASE START END: saves the delay for benchmarks/guard.sh. The times are in microseconds.
record_delay() {
    { [ $# = 3 ] && [ "$2" -gt 0 ] && [ "$3" -ge "$2" ]; } || abort "the guard did not run for $1"
    printf '%s\t%s\n' "$1" $((($3 - $2) / 1000)) >>"$hosts_work/guard-delays"
    # A request that hangs until one of the agent's timeouts leaves no trace in the guard's log.
    [ $(($3 - $2)) -lt 10000000 ] || fail "the guard hung for $1"
}

# queue_restart HOST: restarts etcd in the background, and returns when the guard reports that the job is waiting.
queue_restart() { await 30 guard_is_active "$1" && run_in_background restart_etcd "$1" && await 60 guard_is_waiting "$1"; }

kill_and_await_agent() {
    local old_pid
    old_pid=$(main_pid "$1" etcd-agent)
    kill_agent "$1" && await 60 agent_was_restarted "$1" "$old_pid"
}

# apt_for_host1 ARGUMENTS…: runs apt-get in the file system of host1, from outside, because hosts have no Internet
# access.
apt_for_host1() {
    { run_in_base "$(host_root host1)" apt-get update && run_in_base "$(host_root host1)" apt-get -y --no-install-recommends "$@"; } \
        >"$hosts_work/apt.log" 2>&1 || fail "$(tail -n 5 "$hosts_work/apt.log")"
}

# copy_from_host1 DIRECTORY…: copies new files from host1 to the other hosts, which is much faster than
# running apt-get on each host.
copy_from_host1() {
    local name
    for name in "${cluster_hosts[@]:1}"; do
        (cd "$hosts_work/host1/disk/upper" && rsync -rlptR --ignore-existing -q "$@" "$(host_root "$name")/") || abort
    done
}

install_on_hosts() { apt_for_host1 install "$1" && copy_from_host1 usr; }
download_etcd_package() { apt_for_host1 install --download-only --reinstall etcd-server && copy_from_host1 var/cache/apt/archives; }
reinstall_etcd_package() { exits_with 0 on_host "$1" sh -c 'dpkg -i /var/cache/apt/archives/etcd-server_*.deb'; }

# Replaces the binaries with copies, as an upgrade does.
replace_programs() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$1" sh -c 'for unit in etcd etcd-agent; do
        program=$(readlink "/proc/$(systemctl show -P MainPID $unit)/exe") && cp -p "$program" "$program.new" && mv "$program.new" "$program" || exit
    done'
}

run_needrestart() { exits_with 0 on_host "$1" needrestart -l -r a; }

run_playbook() {
    cat >"$(host_root "$1")/root/etcd.yml" <<'END'
- hosts: localhost
  gather_facts: false
  tasks:
    - name: Configure etcd
      lineinfile: { path: /etc/default/etcd, line: ETCD_SNAPSHOT_COUNT=50000 }
      notify: Restart etcd
  handlers:
    - name: Restart etcd
      service: { name: etcd, state: restarted }
END
    exits_with 0 on_host "$1" ansible-playbook /root/etcd.yml
}
