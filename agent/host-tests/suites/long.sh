# shellcheck shell=bash
# Long host scenarios, run with --all.
# shellcheck disable=SC2034,SC2046,SC2086,SC2154 # variables are shared with test.sh; lease lists are split intentionally

# HarmfulChangeSimulationTest checks that the crash loop is reported long before the verify timeout.
scenario_rollout_pauses_on_start_failure() {
    local follower leader
    follower=$(first_follower)
    leader=$(leader_host)
    expected_down=("$follower")
    # The preflight passes, because the invalid setting is added after etcd has stopped.
    assert run_after_next_stop "$follower" "echo ETCD_SNAPSHOT_COUNT=banana >>$(settings_file)"
    assert exits_with 1 ctl "$leader" rolling-restart -y --reason 'broken settings'
    assert output_contains 'was paused automatically'
    assert output_contains unit-active
    assert output_contains "etcd on $follower has rejected its settings"
    assert output_contains 'etcd-agentctl rollout resume'
    assert rollout_is "$leader" paused
    assert grep -qi "on $follower.*: etcd-agentctl health" <<<"$output" || abort "$output"
    assert alerts_fire EtcdOperationFailed EtcdNodeUnavailable
    # The rollout is stored in etcd, so it omits log excerpts. Only the member's local agent shows them.
    assert exits_with 1 ctl "$follower" diagnose
    assert output_contains banana
    # The agent keeps retrying, so fixing the cause is enough.
    assert on_host "$follower" sed -i /banana/d "$(settings_file)"
    assert await 90 ctl "$leader" restart --dry-run >"$hosts_work/dry-run.out"
    assert exits_with 0 ctl "$leader" rollout abort
}

# Upgrades each agent while its own member is restarting, each in a different phase, so that the rollout runs on both
# upgraded and not yet upgraded agents. The upgrade reinstalls the same build. MixedVersionsSimulationTest covers the
# values that only a newer agent writes.
scenario_rolling_agent_upgrade_during_rollout() {
    local phases=(stop start started) number=0 name other leases old_pid
    expected_down=("${cluster_hosts[@]}")
    for name in "${cluster_hosts[@]}"; do
        assert install_breakpoints "$name"
        assert set_breakpoint "$name" "${phases[number++ % 3]}"
    done
    assert exits_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'rolling agent upgrade test'
    for _ in "${cluster_hosts[@]}"; do
        assert await 60 find_blocked_host
        other=$(other_host "$blocked_host")
        leases=$(lock_leases "$other")
        old_pid=$(main_pid "$blocked_host" etcd-agent)
        log "    upgrading the agent on $blocked_host"
        assert install_agent "$blocked_host"
        assert agent_was_restarted "$blocked_host" "$old_pid"
        # shellcheck disable=SC2086 # split into leases
        revoke_leases "$other" $leases
        assert rollout_is "$other" running
        assert clear_breakpoint "$blocked_host"
    done
    assert await 120 rollout_is host1 succeeded
}

# Configuration management rewrites files and asks for a restart on every run.
scenario_restart_if_required() {
    local follower other pid ca=/etc/ssl/etcd/ssl/ca.pem
    follower=$(first_follower)
    other=$(other_host "$follower")
    expected_down=("$follower")
    assert exits_with 0 ctl "$follower" restart --if-required
    assert output_contains 'Restart skipped'
    pid=$(main_pid "$follower" etcd)
    assert on_host "$follower" touch "$ca" "$(settings_file)"
    assert restart_agent_with "$follower"
    assert await_idle_cluster
    assert exits_with 0 ctl "$follower" restart --if-required
    assert test "$(main_pid "$follower" etcd)" = "$pid"
    assert on_host "$follower" sh -c "echo >>$ca"
    assert await 30 restart_pending_is "$follower" 1
    assert exits_with 0 ctl "$follower" health
    assert output_contains "$ca has changed"
    assert exits_with 0 ctl "$other" rolling-restart -y --if-required --settle 0
    assert test "$(main_pid "$follower" etcd)" != "$pid"
    assert await 30 restart_pending_is "$follower" 0
    pid=$(main_pid "$follower" etcd)
    assert exits_with 0 ctl "$other" rolling-restart -y --if-required
    assert test "$(main_pid "$follower" etcd)" = "$pid"
}

# A restart would apply nothing, and would still be required afterward.
scenario_restart_if_required_needs_reload() {
    local follower pid
    follower=$(first_follower)
    expected_down=("$follower")
    assert add_drop_in "$follower" etcd.service '[Service]' Environment=MARKER=1
    assert exits_with 0 ctl "$follower" restart --if-required --settle 0
    assert await 30 restart_pending_is "$follower" 0
    pid=$(main_pid "$follower" etcd)
    assert on_host "$follower" sed -i s/=1/=2/ /run/systemd/system/etcd.service.d/scenario.conf
    assert exits_with 0 ctl "$follower" health
    assert output_contains 'systemctl daemon-reload'
    assert exits_with 3 ctl "$follower" rolling-restart -y --if-required --members "$follower"
    assert output_contains "Would pause at $follower: cannot determine whether a restart is required"
    assert exits_with 1 on_host "$follower" sh -c "$(grep -o 'etcd-agentctl restart .*' <<<"$output")"
    assert test "$(main_pid "$follower" etcd)" = "$pid"
    assert run_printed "$follower" 'systemctl daemon-reload'
    assert remove_drop_ins "$follower" etcd.service
    assert exits_with 0 ctl "$follower" restart --if-required --settle 0
    assert test "$(main_pid "$follower" etcd)" != "$pid"
}

scenario_preflight_blocks_restart() {
    local line
    for line in ETCD_FORCE_NEW_CLUSTER=true ETCD_QUOTA_BACKEND_BYTES=8G ETCD_DATA_DIR=/var/lib/etcd/other \
        ETCD_PEER_KEY_FILE=/etc/ssl/etcd/ssl/ca.pem ETCD_INITIAL_ADVERTISE_PEER_URLS=https://host2:2390; do
        printf '%s\n' "$line" >>"$(host_root host2)$(settings_file)"
        { assert exits_with 3 ctl host2 restart && assert output_contains preflight && assert exits_with 2 on_host host2 etcd-agent --check-config &&
            assert output_contains "PROBLEM" && assert health_warns_of_preflight host2 &&
            check exits_with 1 ctl host2 diagnose && check output_contains preflight; } || abort "with $line"
        # shellcheck disable=SC2016 # for sed
        on_host host2 sed -i '$d' "$(settings_file)"
    done
    assert exits_with 0 ctl host2 restart --dry-run
}

# Only the detailed view names the check. The first screen has its message.
health_warns_of_preflight() {
    local message
    assert exits_with 0 ctl "$1" health --detail
    message=$(sed -En 's/^warning +preflight: //p' <<<"$output")
    [ -n "$message" ] || abort "the preflight does not warn: $output"
    exits_with 0 ctl "$1" health && output_contains "$message"
}

scenario_preflight_doubt_allows_restart() {
    expected_down=(host2)
    assert on_host host2 touch "$(on_host host2 systemctl show -P FragmentPath etcd)"
    assert exits_with 3 ctl host2 restart --dry-run -o json
    assert output_contains 'changed since'
    assert on_host host2 systemctl daemon-reload
    # etcd ignores this setting once it has data.
    echo ETCD_INITIAL_ADVERTISE_PEER_URLS=http://192.0.2.1:2390 >>"$(host_root host2)$(settings_file)"
    # shellcheck disable=SC2016 # for sed
    assert exits_with 3 ctl host2 restart
    assert output_contains 'can be overridden'
    assert exits_with 0 ctl host2 rolling-restart --yes --members host2 --settle 0 --override preflight --reason test
    # shellcheck disable=SC2016 # expanded on the test host
    assert on_host host2 sed -i '$d' "$(settings_file)"
    assert exits_with 0 ctl host2 restart --settle 0
}

scenario_replaceable_binary_is_not_run() {
    expected_down=(host2)
    assert on_host host2 chown etcd /usr/bin/etcd /usr/bin/etcdctl
    assert exits_with 0 on_host host2 etcd-agent --check-config
    assert output_contains '/usr/bin/etcd is owned by'
    assert output_contains '/usr/bin/etcdctl is owned by'
    assert exits_with 3 ctl host2 recover --dry-run
    assert output_contains 'root-owned copy'
    assert exits_with 3 ctl host2 rebuild --dry-run
    assert output_contains 'Cannot run the restore tool'
    assert exits_with 0 ctl host2 restart --settle 0
    assert on_host host2 chown root /usr/bin/etcd /usr/bin/etcdctl
}

scenario_missing_data_blocks_start() {
    local member
    member=$(on_host host2 find "$(data_directory)" -maxdepth 2 -name member)
    expected_down=(host2)
    assert run_after_next_stop host2 "mv $member $member.moved"
    assert exits_with 1 ctl host2 restart
    assert output_contains 'unsafe to start'
    assert exits_with 3 on_host host2 systemctl is-active etcd-agent-rescue.timer
    assert exits_with 3 ctl host2 start
    assert exits_with 3 ctl host1 restart
    assert output_contains no-other-disruption
    # Neither the rescue service nor a restarted agent may start etcd.
    assert on_host host2 systemctl stop etcd-agent
    assert on_host host2 systemctl start etcd-agent-rescue.service
    assert on_host host2 systemctl start etcd-agent
    assert exits_with 3 ctl host2 start
    assert exits_with 3 on_host host2 systemctl is-active etcd
    assert on_host host2 test ! -e "$member"
    assert on_host host2 mv "$member.moved" "$member"
    assert exits_with 0 ctl host2 start --settle 0
}

# An etcd 3.6 member makes 3.4 members panic, and 3.3 cannot run in a 3.4 cluster.
scenario_incompatible_version_blocks_start() {
    local incompatible
    expected_down=(host3)
    incompatible=$(etcd_directory 3.6 || etcd_directory 3.3) || abort "neither etcd 3.6 nor 3.3 is available"
    assert install -D -m 0755 "$incompatible/etcd" "$(host_root host3)/opt/incompatible/etcd"
    assert on_host host3 cp /usr/bin/etcd /opt/incompatible/old
    assert exits_with 1 ctl host3 restart -- install /opt/incompatible/etcd /usr/bin/etcd
    log "$output"
    assert output_contains 'host3 is still down: '
    assert output_contains 'Install etcd 3.4 or 3.5 as /usr/bin/etcd'
    assert exits_with 3 on_host host3 systemctl is-active etcd
    assert on_host host3 install /opt/incompatible/old /usr/bin/etcd
    assert exits_with 0 ctl host3 start --settle 0
    assert on_host host3 rm -r /opt/incompatible
}

scenario_data_directory_replaced() {
    local old_pid
    expected_down=(host2)
    old_pid=$(main_pid host2 etcd-agent)
    assert on_host host2 systemctl stop etcd
    assert on_host host2 sh -c 'cd /var/lib && cp -a etcd etcd.copy && rm -rf etcd && mv etcd.copy etcd'
    assert on_host host2 systemctl start etcd
    assert await_idle_cluster
    # The recovery must be refused because the member is alive, not because of the directory.
    assert exits_with 3 ctl host2 recover --dry-run
    assert output_contains 'FAIL member-dead'
    assert exits_with 3 ctl host2 recover --dry-run -o json
    assert grep -qF '"passed": true' <(grep -A 2 -F '"name": "data-directory"' <<<"$output")
    assert [ "$(main_pid host2 etcd-agent)" = "$old_pid" ]
}

# Only the agent's clock jumps, because etcd is statically linked and uses the kernel's clock, which all hosts share.
# libfaketime is not usable, because it makes every timed wait of the agent return immediately.
scenario_clock_jump_during_restart() {
    local change
    expected_down=(host3)
    assert cc -shared -fPIC -O2 -o "$(host_root host3)/usr/local/lib/clock_jump.so" "$programs/clock_jump.c"
    assert restart_agent_with host3 Environment=LD_PRELOAD=/usr/local/lib/clock_jump.so
    assert await_idle_cluster
    for change in touch rm; do
        assert restart_until_breakpoint host3 stopped
        assert on_host host3 "$change" /run/clock-jump
        assert clear_breakpoint host3
        wait_for_background
        [ "$exit_status" = 0 ] || abort "the restart exited with $exit_status: $output"
        assert verify_clock_jump "$change"
    done
    assert restart_agent_with host3
}

# logged_out_of_memory HOST PID: searches the whole log of that agent process. If memory runs out during a garbage
# collection, the error is followed by a crash dump of about 1000 lines.
logged_out_of_memory() {
    local lines
    assert on_host "$1" journalctl --sync
    lines=$(on_host "$1" journalctl -o cat --no-pager -t etcd-agent "_PID=$2") || abort
    [[ $lines = *OutOfMemoryError* ]] || fail "no OutOfMemoryError in the agent's log: $(grep -v '^ ' <<<"$lines" | tail -n 40)"
}

# Clients cannot exhaust the agent's heap, so this test limits its address space and then requests a large value.
scenario_agent_out_of_memory_during_restart() {
    local old_pid
    expected_down=(host1)
    # Preallocate native memory, so that the Java heap is exhausted first. Native code may crash without an OutOfMemoryError.
    assert restart_agent_with host1 Environment=MALLOC_TOP_PAD_=67108864
    assert await_idle_cluster
    assert restart_until_breakpoint host1 stopped
    old_pid=$(main_pid host1 etcd-agent)
    head -c 1000000 /dev/zero | etcdctl_with_long_timeout host2 put large >/dev/null || abort
    assert as_etcd prlimit --pid "$old_pid" --as=1
    api host1 '/v1/keys/large?valueBytes=1000000' >/dev/null
    assert await 60 agent_was_restarted host1 "$old_pid"
    assert logged_out_of_memory host1 "$old_pid"
    etcdctl_with_long_timeout host2 del large >/dev/null
    clear_breakpoint host1
    wait_for_background
    assert await_idle_cluster
    assert restart_agent_with host1
}

# verify_clock_jump touch|rm: checks the timestamps of the last operation, which started before the jump and finished
# after it.
verify_clock_jump() {
    local start finish
    read -r start finish < <(api host3 /v1/operations | sed -n 's/^[^]]*"startedAt":"\([^"]*\)","endedAt":"\([^"]*\)".*/\1 \2/p')
    case $1 in
        touch) [ $(($(date -d "$finish" +%s) - $(date -d "$start" +%s))) -gt 3000 ] ;;
        rm) [ $(($(date -d "$start" +%s) - $(date -d "$finish" +%s))) -gt 3000 ] ;;
    esac || fail "no clock jump between $start and $finish"
}

scenario_recover_resumes_after_host_crash() {
    local victim leader
    victim=$(first_follower)
    expected_down=("$victim")
    # Install the drop-in first: a settings change after the panic would invalidate the diagnosis.
    assert install_breakpoints "$victim"
    assert roll_back "$victim"
    assert set_breakpoint "$victim" start
    run_in_background ctl "$victim" recover -y --reason 'host crash test'
    # etcd is about to start with the new data.
    assert await 60 is_at_breakpoint "$victim"
    host_crash "$victim"
    wait_for_background
    leader=$(leader_host)
    revoke_leases "$leader" $(lock_leases "$leader")
    assert exits_with 3 ctl "$leader" restart
    assert output_contains no-other-disruption
    # The recovery resumes automatically.
    assert host_boot "$victim"
    assert await_idle_cluster
    assert is_healthy_voter "$victim"
    assert hashes_are_equal
}

scenario_recover_with_flooded_log() {
    assert select_victim
    assert flood_log "$victim" 5
    assert recover_from_rollback
    assert clear_journal "$victim"
}

# The member that is down is still started and verified, but no other one is stopped.
scenario_rollout_paused_by_operator() {
    local first
    first=$(first_follower)
    expected_down=("$first")
    assert install_breakpoints "$first"
    assert set_breakpoint "$first" start
    assert exits_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'pause test'
    assert await 60 is_at_breakpoint "$first"
    assert exits_with 0 ctl "$(other_host "$first")" rollout pause
    assert clear_breakpoint "$first"
    assert await 60 member_is_healthy "$first"
    assert await 60 has_no_disruption
    assert alerts_fire EtcdRolloutPaused
    assert exits_with 0 ctl host1 rollout abort
}

# A backup is due immediately if none exists or if the latest backup is corrupt.
scenario_backup_rehearsal_and_corruption() {
    local name file
    for name in "${cluster_hosts[@]}"; do assert restart_agent_with "$name" Environment=ETCD_AGENT_BACKUP_INTERVAL=1d; done
    assert await 90 has_backup
    assert await 90 rehearsal_succeeded
    IFS=/ read -r name file < <(backups)
    assert corrupt_backup "$name" "$file"
    assert exits_with 1 ctl "$name" backup verify
    assert output_contains 'is corrupt'
    assert await 90 has_backup
    for name in "${cluster_hosts[@]}"; do assert restart_agent_with "$name"; done
}

# The agent could create these directories, but only in its private /tmp and /var/tmp.
scenario_backup_refuses_private_tmp() {
    local directory
    for directory in /tmp/backups /var/tmp/backups; do
        assert restart_agent_with host1 "Environment=ETCD_AGENT_BACKUP_DIR=$directory"
        assert await_idle_cluster
        assert exits_with 1 ctl host1 backup now
        assert output_contains ETCD_AGENT_BACKUP_DIR
    done
    assert restart_agent_with host1
}

corrupt_backup() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$1" sh -c 'printf X | dd of="$1" bs=1 seek=5000 conv=notrunc status=none' sh "$backup_directory/$2"
}

# The rebuild scenarios lose the quorum permanently, so overlapping outages and lost writes are expected. Each scenario
# runs its own checks on the rebuilt cluster.
scenario_rebuild_from_last_disk() {
    assert exits_with 3 ctl host1 rebuild --dry-run
    assert output_contains 'The cluster has a quorum'
    assert destroy_disks "${cluster_hosts[@]:1}"
    assert rebuild
    assert loss_matches_reported_revision
    assert restore_cluster_state
}

scenario_rebuild_from_backup() {
    assert exits_with 0 ctl host1 backup now
    assert cp "$(find "$(host_root host1)$backup_directory" -name 'etcd-*.db' | sort | tail -n 1)" "$hosts_work/offsite.db"
    assert destroy_disks "${cluster_hosts[@]}"
    assert install -m 0644 "$hosts_work/offsite.db" "$(host_root host1)/srv/"
    assert rebuild /srv/offsite.db
    assert loss_matches_reported_revision
    assert restore_cluster_state
}

# The surviving member is still running, without a quorum, when its host joins the rebuilt cluster.
scenario_rebuild_with_running_survivor() {
    assert destroy_disks host2
    assert on_host host1 systemctl stop etcd
    assert rebuild
    assert restore_cluster_state
}

# A lagging member forces a new cluster. The dropped members have the only copies of the latest writes, although the
# new cluster soon has a higher commit index.
scenario_rebuild_restores_writes_after_fork() {
    assert on_host host3 systemctl stop etcd
    assert write_keys host1 /tracked 30
    printf 'ETCD_FORCE_NEW_CLUSTER=true\n' >>"$(host_root host3)$(settings_file)"
    assert on_host host3 systemctl start etcd
    assert write_keys host3 /forked 100
    assert await 60 diagnosis_contains host1 'writes that the cluster lacks'
    assert exits_with 3 ctl host1 recover --yes
    # shellcheck disable=SC2016 # for sed
    assert on_host host3 sed -i '$d' "$(settings_file)"
    assert on_host host3 systemctl stop etcd
    assert rebuild
    assert exits_with 0 etcdctl_with_long_timeout host1 get /tracked/30
    assert output_contains kept
    assert restore_cluster_state
}

# Checks that exactly the acknowledged writes up to the reported revision are present.
loss_matches_reported_revision() {
    [ -n "$reported_revision" ] || abort "the rebuild reported no revision: $output"
    awk -v last="$reported_revision" '$2 <= last { print $1 }' "$hosts_work/acknowledged" | sort >"$hosts_work/expected"
    etcdctl_with_long_timeout host1 get --prefix --keys-only /tracked/ | sed -n 's|^/tracked/||p' | sort >"$hosts_work/present"
    # Unacknowledged writes may also be present.
    awk '{ print $1 }' "$hosts_work/acknowledged" | sort | comm -12 - "$hosts_work/present" | cmp -s - "$hosts_work/expected" ||
        abort "expected $(wc -l <"$hosts_work/expected") writes up to revision $reported_revision, found $(wc -l <"$hosts_work/present")"
    log "    up to revision $reported_revision: $(wc -l <"$hosts_work/expected") of $(wc -l <"$hosts_work/acknowledged") acknowledged writes"
}

# Runs last, because etcd cannot be downgraded.
scenario_upgrade_host_by_host() {
    local name new_binaries
    expected_down=("${cluster_hosts[@]}")
    new_binaries=$(etcd_directory 3.5) || abort "etcd 3.5 is not available"
    for name in "${cluster_hosts[@]}"; do
        assert install -D -m 0755 -t "$(host_root "$name")/opt/etcd-3.5" "$new_binaries/etcd" "$new_binaries/etcdctl"
        # Only "upgrade" may bring the next minor version, so each turn fails, although its member serves.
        assert exits_with 1 ctl "$name" restart --reason 'etcd 3.5' -- install -m 0755 /opt/etcd-3.5/etcd /opt/etcd-3.5/etcdctl /usr/bin/
        assert output_contains 'has gone from etcd 3.4'
        assert member_is_healthy "$name"
    done
    assert await_idle_cluster
    assert exits_with 0 ctl host2 members
    [ "$(grep -c '3\.5\.' <<<"$output")" = "${#cluster_hosts[@]}" ] || fail "not all members run 3.5: $output"
}
