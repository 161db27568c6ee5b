# shellcheck shell=bash
# Long host scenarios, run with --all. Sourced after scenarios.sh, whose conventions apply.
# shellcheck disable=SC2034,SC2046,SC2086,SC2154 # variables are shared with test.sh; lease lists are split intentionally

# HarmfulChangeSimulationTest checks that the crash loop is reported long before the verify timeout.
scenario_rollout_pauses_on_start_failure() {
    local follower leader
    follower=$(first_follower)
    leader=$(leader_host)
    expected_down=("$follower")
    # The preflight passes, because the invalid setting is added after etcd has stopped.
    assert run_after_next_stop "$follower" "echo ETCD_SNAPSHOT_COUNT=banana >>$(settings_file)" || return 1
    assert exits_with 1 ctl "$leader" rolling-restart -y --reason 'broken settings' && assert output_contains 'was paused automatically' &&
        assert output_contains unit-active && assert output_contains "etcd on $follower has rejected its settings" && assert output_contains 'etcd-agentctl rollout resume' && assert rollout_is "$leader" paused || return 1
    assert grep -qi "on $follower.*: etcd-agentctl health" <<<"$output" || fail "$output" || return 1
    alerts_fire EtcdOperationFailed EtcdNodeUnavailable || return 1
    # The rollout is stored in etcd, so it omits log excerpts. Only the member's local agent shows them.
    assert exits_with 1 ctl "$follower" diagnose && assert output_contains banana || return 1
    # The agent keeps retrying, so fixing the cause is enough.
    assert on_host "$follower" sed -i /banana/d "$(settings_file)" && assert await 90 ctl "$leader" restart --dry-run >"$hosts_work/dry-run.out" &&
        assert exits_with 0 ctl "$leader" rollout abort
}

# Upgrades each agent while its own member is restarting, each in a different phase, so that the rollout runs on both
# upgraded and not yet upgraded agents. The upgrade reinstalls the same build. MixedVersionsSimulationTest covers the
# values that only a newer agent writes.
scenario_rolling_agent_upgrade_during_rollout() {
    local phases=(stop start started) number=0 name other leases old_pid
    expected_down=("${cluster_hosts[@]}")
    for name in "${cluster_hosts[@]}"; do
        assert install_breakpoints "$name" && assert set_breakpoint "$name" "${phases[number++ % 3]}" || return 1
    done
    assert exits_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'rolling agent upgrade test' || return 1
    for _ in "${cluster_hosts[@]}"; do
        assert await 60 find_blocked_host || return 1
        other=$(other_host "$blocked_host")
        leases=$(lock_leases "$other")
        old_pid=$(main_pid "$blocked_host" etcd-agent)
        log "    upgrading the agent on $blocked_host"
        assert install_agent "$blocked_host" && assert agent_was_restarted "$blocked_host" "$old_pid" || return 1
        # shellcheck disable=SC2086 # split into leases
        revoke_leases "$other" $leases
        assert rollout_is "$other" running && assert clear_breakpoint "$blocked_host" || return 1
    done
    assert await 120 rollout_is host1 succeeded
}

# Configuration management rewrites files and asks for a restart on every run.
scenario_restart_if_required() {
    local follower other pid ca=/etc/ssl/etcd/ssl/ca.pem
    follower=$(first_follower)
    other=$(other_host "$follower")
    expected_down=("$follower")
    assert exits_with 0 ctl "$follower" restart --if-required && assert output_contains 'Restart skipped' || return 1
    pid=$(main_pid "$follower" etcd)
    assert on_host "$follower" touch "$ca" "$(settings_file)" && assert restart_agent_with "$follower" && assert await_idle_cluster &&
        assert exits_with 0 ctl "$follower" restart --if-required && assert test "$(main_pid "$follower" etcd)" = "$pid" || return 1
    assert on_host "$follower" sh -c "echo >>$ca" && assert await 30 restart_pending_is "$follower" 1 &&
        assert exits_with 0 ctl "$follower" health && assert output_contains "$ca has changed" || return 1
    assert exits_with 0 ctl "$other" rolling-restart -y --if-required --settle 0 && assert test "$(main_pid "$follower" etcd)" != "$pid" &&
        assert await 30 restart_pending_is "$follower" 0 || return 1
    pid=$(main_pid "$follower" etcd)
    assert exits_with 0 ctl "$other" rolling-restart -y --if-required && assert test "$(main_pid "$follower" etcd)" = "$pid"
}

# A restart would apply nothing, and would still be required afterward.
scenario_restart_if_required_needs_reload() {
    local follower pid
    follower=$(first_follower)
    expected_down=("$follower")
    assert add_drop_in "$follower" etcd.service '[Service]' Environment=MARKER=1 &&
        assert exits_with 0 ctl "$follower" restart --if-required --settle 0 && assert await 30 restart_pending_is "$follower" 0 || return 1
    pid=$(main_pid "$follower" etcd)
    assert on_host "$follower" sed -i s/=1/=2/ /run/systemd/system/etcd.service.d/scenario.conf &&
        assert exits_with 0 ctl "$follower" health && assert output_contains 'systemctl daemon-reload' &&
        assert exits_with 3 ctl "$follower" rolling-restart -y --if-required --members "$follower" &&
        assert output_contains "Would pause at $follower: cannot determine whether a restart is required" &&
        assert exits_with 1 on_host "$follower" sh -c "$(grep -o 'etcd-agentctl restart .*' <<<"$output")" &&
        assert test "$(main_pid "$follower" etcd)" = "$pid" && assert run_printed "$follower" 'systemctl daemon-reload' &&
        assert remove_drop_ins "$follower" etcd.service &&
        assert exits_with 0 ctl "$follower" restart --if-required --settle 0 && assert test "$(main_pid "$follower" etcd)" != "$pid"
}

restart_pending_is() { ctl "$1" health >/dev/null && api "$1" /metrics | grep -qx "etcd_agent_restart_pending $2"; }

settings_file() { if [ "$cluster_layout" = debian ]; then echo /etc/default/etcd; else echo /etc/etcd.env; fi; }

scenario_preflight_blocks_restart() {
    local line
    for line in ETCD_FORCE_NEW_CLUSTER=true ETCD_QUOTA_BACKEND_BYTES=8G ETCD_DATA_DIR=/var/lib/etcd/other \
        ETCD_PEER_KEY_FILE=/etc/ssl/etcd/ssl/ca.pem ETCD_INITIAL_ADVERTISE_PEER_URLS=https://host2:2390; do
        printf '%s\n' "$line" >>"$(host_root host2)$(settings_file)"
        assert exits_with 3 ctl host2 restart && assert output_contains preflight && assert exits_with 2 on_host host2 etcd-agent --check-config &&
            assert output_contains "PROBLEM" && assert health_warns_of_preflight host2 &&
            assert exits_with 1 ctl host2 diagnose && assert output_contains preflight || fail "with $line" || return 1
        # shellcheck disable=SC2016 # for sed
        on_host host2 sed -i '$d' "$(settings_file)"
    done
    assert exits_with 0 ctl host2 restart --dry-run
}

# Only the detailed view names the check. The first screen has its message.
health_warns_of_preflight() {
    local message
    exits_with 0 ctl "$1" health --detail || return 1
    message=$(sed -En 's/^warning +preflight: //p' <<<"$output")
    [ -n "$message" ] || fail "the preflight does not warn: $output" || return 1
    exits_with 0 ctl "$1" health && output_contains "$message"
}

scenario_preflight_doubt_allows_restart() {
    expected_down=(host2)
    assert on_host host2 touch "$(on_host host2 systemctl show -P FragmentPath etcd)" &&
        assert exits_with 3 ctl host2 restart --dry-run -o json && assert output_contains 'changed since' &&
        assert on_host host2 systemctl daemon-reload || return 1
    # etcd ignores this setting once it has data.
    echo ETCD_INITIAL_ADVERTISE_PEER_URLS=http://192.0.2.1:2390 >>"$(host_root host2)$(settings_file)"
    # shellcheck disable=SC2016 # for sed
    assert exits_with 3 ctl host2 restart && assert output_contains 'can be overridden' &&
        assert exits_with 0 ctl host2 rolling-restart --yes --members host2 --settle 0 --override preflight --reason test &&
        assert on_host host2 sed -i '$d' "$(settings_file)" && assert exits_with 0 ctl host2 restart --settle 0
}

scenario_replaceable_binary_is_not_run() {
    expected_down=(host2)
    assert on_host host2 chown etcd /usr/bin/etcd /usr/bin/etcdctl && assert exits_with 0 on_host host2 etcd-agent --check-config &&
        assert output_contains '/usr/bin/etcd is owned by' && assert output_contains '/usr/bin/etcdctl is owned by' &&
        assert exits_with 3 ctl host2 recover --dry-run && assert output_contains 'root-owned copy' &&
        assert exits_with 3 ctl host2 rebuild --dry-run && assert output_contains 'Cannot run the restore tool' &&
        assert exits_with 0 ctl host2 restart --settle 0 && assert on_host host2 chown root /usr/bin/etcd /usr/bin/etcdctl
}

scenario_missing_data_blocks_start() {
    local member
    member=$(on_host host2 find "$(data_directory)" -maxdepth 2 -name member)
    expected_down=(host2)
    assert run_after_next_stop host2 "mv $member $member.moved" && assert exits_with 1 ctl host2 restart && assert output_contains 'unsafe to start' &&
        assert exits_with 3 on_host host2 systemctl is-active etcd-agent-rescue.timer && assert exits_with 3 ctl host2 start &&
        assert exits_with 3 ctl host1 restart && assert output_contains no-other-disruption || return 1
    # Neither the rescue service nor a restarted agent may start etcd.
    assert on_host host2 systemctl stop etcd-agent && assert on_host host2 systemctl start etcd-agent-rescue.service &&
        assert on_host host2 systemctl start etcd-agent && assert exits_with 3 ctl host2 start &&
        assert exits_with 3 on_host host2 systemctl is-active etcd && assert on_host host2 test ! -e "$member" || return 1
    assert on_host host2 mv "$member.moved" "$member" && assert exits_with 0 ctl host2 start --settle 0
}

# An etcd 3.6 member makes 3.4 members panic, and 3.3 cannot run in a 3.4 cluster.
scenario_incompatible_version_blocks_start() {
    local incompatible
    expected_down=(host3)
    incompatible=$(etcd_directory 3.6 || etcd_directory 3.3) || fail "neither etcd 3.6 nor 3.3 is available" || return 1
    assert install -D -m 0755 "$incompatible/etcd" "$(host_root host3)/opt/incompatible/etcd" || return 1
    assert on_host host3 cp /usr/bin/etcd /opt/incompatible/old || return 1
    assert exits_with 1 ctl host3 restart -- install /opt/incompatible/etcd /usr/bin/etcd || return 1
    log "$output"
    assert output_contains 'host3 is still down: ' || return 1
    assert output_contains 'Install etcd 3.4 or 3.5 as /usr/bin/etcd' || return 1
    assert exits_with 3 on_host host3 systemctl is-active etcd || return 1
    assert on_host host3 install /opt/incompatible/old /usr/bin/etcd || return 1
    assert exits_with 0 ctl host3 start --settle 0 || return 1
    assert on_host host3 rm -r /opt/incompatible
}

scenario_data_directory_replaced() {
    local old_pid
    expected_down=(host2)
    old_pid=$(main_pid host2 etcd-agent)
    assert on_host host2 systemctl stop etcd &&
        assert on_host host2 sh -c 'cd /var/lib && cp -a etcd etcd.copy && rm -rf etcd && mv etcd.copy etcd' &&
        assert on_host host2 systemctl start etcd && assert await_idle_cluster || return 1
    # The recovery must be refused because the member is alive, not because of the directory.
    assert exits_with 3 ctl host2 recover --dry-run && assert output_contains 'FAIL member-dead' && assert exits_with 3 ctl host2 recover --dry-run -o json &&
        assert grep -qF '"passed": true' <(grep -A 2 -F '"name": "data-directory"' <<<"$output") &&
        assert [ "$(main_pid host2 etcd-agent)" = "$old_pid" ]
}

# Only the agent's clock jumps, because etcd is statically linked and uses the kernel's clock, which all hosts share.
# libfaketime is not usable, because it makes every timed wait of the agent return immediately.
scenario_clock_jump_during_restart() {
    local change
    expected_down=(host3)
    assert cc -shared -fPIC -O2 -o "$(host_root host3)/usr/local/lib/clock_jump.so" "$lib_directory/clock_jump.c" || return 1
    assert restart_agent_with host3 Environment=LD_PRELOAD=/usr/local/lib/clock_jump.so && assert await_idle_cluster || return 1
    for change in touch rm; do
        assert restart_until_breakpoint host3 stopped && assert on_host host3 "$change" /run/clock-jump && assert clear_breakpoint host3 || return 1
        wait_for_background
        [ "$exit_status" = 0 ] || fail "the restart exited with $exit_status: $output" || return 1
        assert verify_clock_jump "$change" || return 1
    done
    assert restart_agent_with host3
}

# logged_out_of_memory HOST PID: searches the whole log of that agent process. If memory runs out during a garbage
# collection, the error is followed by a crash dump of about 1000 lines.
logged_out_of_memory() {
    local lines
    on_host "$1" journalctl --sync && lines=$(on_host "$1" journalctl -o cat --no-pager -t etcd-agent "_PID=$2") || return 1
    [[ $lines = *OutOfMemoryError* ]] || fail "no OutOfMemoryError in the agent's log: $(grep -v '^ ' <<<"$lines" | tail -n 40)"
}

# Clients cannot exhaust the agent's heap, so this test limits its address space and then requests a large value.
scenario_agent_out_of_memory_during_restart() {
    local old_pid
    expected_down=(host1)
    # Preallocate native memory, so that the Java heap is exhausted first. Native code may crash without an OutOfMemoryError.
    assert restart_agent_with host1 Environment=MALLOC_TOP_PAD_=67108864 && assert await_idle_cluster || return 1
    assert restart_until_breakpoint host1 stopped || return 1
    old_pid=$(main_pid host1 etcd-agent)
    head -c 1000000 /dev/zero | etcdctl_with_long_timeout host2 put large >/dev/null || return 1
    assert as_etcd prlimit --pid "$old_pid" --as=1 || return 1
    api host1 '/v1/keys/large?valueBytes=1000000' >/dev/null
    assert await 60 agent_was_restarted host1 "$old_pid" || return 1
    assert logged_out_of_memory host1 "$old_pid" || return 1
    etcdctl_with_long_timeout host2 del large >/dev/null
    clear_breakpoint host1
    wait_for_background
    assert await_idle_cluster && assert restart_agent_with host1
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
    assert install_breakpoints "$victim" && assert roll_back "$victim" && assert set_breakpoint "$victim" start || return 1
    run_in_background ctl "$victim" recover -y --reason 'host crash test'
    # etcd is about to start with the new data.
    assert await 60 is_at_breakpoint "$victim" || return 1
    host_crash "$victim"
    wait_for_background
    leader=$(leader_host)
    revoke_leases "$leader" $(lock_leases "$leader")
    assert exits_with 3 ctl "$leader" restart && assert output_contains no-other-disruption || return 1
    # The recovery resumes automatically.
    assert host_boot "$victim" && assert await_idle_cluster && assert is_healthy_voter "$victim" && assert hashes_are_equal
}

scenario_recover_with_flooded_log() {
    select_victim && assert flood_log "$victim" 5 && assert recover_from_rollback && assert clear_journal "$victim"
}

# The member that is down is still started and verified, but no other one is stopped.
scenario_rollout_paused_by_operator() {
    local first
    first=$(first_follower)
    expected_down=("$first")
    assert install_breakpoints "$first" || return 1
    assert set_breakpoint "$first" start || return 1
    assert exits_with 0 ctl host1 rolling-restart -y --detach --settle 0 --reason 'pause test' || return 1
    assert await 60 is_at_breakpoint "$first" || return 1
    assert exits_with 0 ctl "$(other_host "$first")" rollout pause || return 1
    assert clear_breakpoint "$first" || return 1
    assert await 60 member_is_healthy "$first" || return 1
    assert await 60 has_no_disruption || return 1
    alerts_fire EtcdRolloutPaused || return 1
    assert exits_with 0 ctl host1 rollout abort
}

# A reboot terminates the container, so the test has to boot it again.
complete_reboot() { await_shutdown "$1" && host_boot "$1"; }
await_shutdown() { await 250 has_exited "$(cat "$hosts_work/$1/nspawn")" && rm -f "$hosts_work/$1/init"; }

boot_ids() { local name; for name in "${cluster_hosts[@]}"; do on_host "$name" cat /proc/sys/kernel/random/boot_id; done; }
boot_ids_changed() { [ -z "$(printf '%s\n' "$1" "$(boot_ids)" | sort | uniq -d)" ]; }

# A backup is due immediately if none exists or if the latest backup is corrupt.
scenario_backup_rehearsal_and_corruption() {
    local name file
    for name in "${cluster_hosts[@]}"; do assert restart_agent_with "$name" Environment=ETCD_AGENT_BACKUP_INTERVAL=1d || return 1; done
    assert await 90 has_backup && assert await 90 rehearsal_succeeded || return 1
    IFS=/ read -r name file < <(backups)
    assert corrupt_backup "$name" "$file" && assert exits_with 1 ctl "$name" backup verify && assert output_contains 'is corrupt' &&
        assert await 90 has_backup || return 1
    for name in "${cluster_hosts[@]}"; do assert restart_agent_with "$name" || return 1; done
}

# The agent could create these directories, but only in its private /tmp and /var/tmp.
scenario_backup_refuses_private_tmp() {
    local directory
    for directory in /tmp/backups /var/tmp/backups; do
        assert restart_agent_with host1 "Environment=ETCD_AGENT_BACKUP_DIR=$directory" && assert await_idle_cluster &&
            assert exits_with 1 ctl host1 backup now && assert output_contains ETCD_AGENT_BACKUP_DIR || return 1
    done
    assert restart_agent_with host1
}

backup_directory=/var/lib/etcd-agent/backups

# Prints HOST/FILE for each valid backup.
backups() {
    local name
    for name in "${cluster_hosts[@]}"; do
        find "$(host_root "$name")$backup_directory" -name 'etcd-*.db' -printf "$name/%f\n" 2>/dev/null
    done
}

has_backup() { [ -n "$(backups)" ]; }

rehearsal_succeeded() {
    local name
    for name in "${cluster_hosts[@]}"; do
        ! on_host "$name" journalctl -u etcd-agent-backup@rehearsal --no-pager | grep 'restore rehearsal succeeded' >/dev/null || return 0
    done
    return 1
}

corrupt_backup() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$1" sh -c 'printf X | dd of="$1" bs=1 seek=5000 conv=notrunc status=none' sh "$backup_directory/$2"
}

# The rebuild scenarios lose the quorum permanently, so overlapping outages and lost writes are expected. Each scenario
# runs its own checks on the rebuilt cluster.
scenario_rebuild_from_last_disk() {
    assert exits_with 3 ctl host1 rebuild --dry-run && assert output_contains 'The cluster has a quorum' &&
        assert destroy_disks "${cluster_hosts[@]:1}" && assert rebuild && assert loss_matches_reported_revision && assert restore_cluster_state
}

scenario_rebuild_from_backup() {
    assert exits_with 0 ctl host1 backup now &&
        assert cp "$(find "$(host_root host1)$backup_directory" -name 'etcd-*.db' | sort | tail -n 1)" "$hosts_work/offsite.db" &&
        assert destroy_disks "${cluster_hosts[@]}" && assert install -m 0644 "$hosts_work/offsite.db" "$(host_root host1)/srv/" &&
        assert rebuild /srv/offsite.db && assert loss_matches_reported_revision && assert restore_cluster_state
}

# The surviving member is still running, without a quorum, when its host joins the rebuilt cluster.
scenario_rebuild_with_running_survivor() {
    assert destroy_disks host2 && assert on_host host1 systemctl stop etcd && assert rebuild && assert restore_cluster_state
}

# A lagging member forces a new cluster. The dropped members have the only copies of the latest writes, although the
# new cluster soon has a higher commit index.
scenario_rebuild_restores_writes_after_fork() {
    assert on_host host3 systemctl stop etcd && assert write_keys host1 /tracked 30 || return 1
    printf 'ETCD_FORCE_NEW_CLUSTER=true\n' >>"$(host_root host3)$(settings_file)"
    assert on_host host3 systemctl start etcd && assert write_keys host3 /forked 100 &&
        assert await 60 diagnosis_contains host1 'writes that the cluster lacks' &&
        assert exits_with 3 ctl host1 recover --yes || return 1
    # shellcheck disable=SC2016 # for sed
    assert on_host host3 sed -i '$d' "$(settings_file)" && assert on_host host3 systemctl stop etcd && assert rebuild &&
        assert exits_with 0 etcdctl_with_long_timeout host1 get /tracked/30 && assert output_contains kept && assert restore_cluster_state
}

# write_keys HOST PREFIX COUNT
write_keys() { local n; for n in $(seq "$3"); do etcdctl_with_long_timeout "$1" put "$2/$n" kept >/dev/null || return 1; done; }
diagnosis_contains() { api "$1" /v1/diagnosis | grep -qF "$2"; }

# destroy_disks HOST…: destroys the disks of these hosts simultaneously, under write load. The hosts then boot with
# empty disks and etcd disabled.
destroy_disks() {
    local name directory writer crash_pids=()
    record_writes >"$hosts_work/acknowledged" &
    writer=$!
    await 180 has_lines 50 "$hosts_work/acknowledged" || return 1
    for name; do
        host_crash "$name" &
        crash_pids+=($!)
    done
    wait "${crash_pids[@]}"
    kill "$writer"
    wait "$writer" 2>/dev/null
    for name; do
        directory=$(host_root "$name")
        find "$directory$(data_directory)" -mindepth 1 -delete
        rm -rf "$directory/var/lib/etcd-agent"
        chroot "$directory" systemctl disable -q etcd
        host_boot "$name" && await 60 agent_responds "$name" || return 1
    done
}

# Prints the number and the revision of each acknowledged write.
record_writes() {
    local number revision
    for ((number = 1; ; number++)); do
        revision=$(etcdctl_on host1 put "/tracked/$number" x -w json 2>/dev/null | sed -n 's/.*"revision":\([0-9]*\).*/\1/p')
        [ -z "$revision" ] || printf '%s %s\n' "$number" "$revision"
    done
}

has_lines() { [ "$(wc -l <"$2")" -ge "$1" ]; }

# rebuild [BACKUP]: runs the rebuild or the restore, and the command that it prints. The hosts crashed under load, so any
# of them may have writes that are lost.
rebuild() {
    local name result subcommand=rebuild
    [ $# -eq 0 ] || subcommand=restore
    exits_with 0 ctl host1 "$subcommand" --accept-loss "$(IFS=,; echo "${cluster_hosts[*]}")" --settle 0 "$@" || return 1
    result=$output
    reported_revision=$(sed -n 's/.* restoring .* (revision \([0-9]*\), applied index .*/\1/p' <<<"$output")
    for name in "${cluster_hosts[@]:1}"; do
        output=$result
        consent=$name run_printed_step "$name" "etcd-agentctl join $(client_url host1)" || return 1
    done
}

# Checks that exactly the acknowledged writes up to the reported revision are present.
loss_matches_reported_revision() {
    [ -n "$reported_revision" ] || fail "the rebuild reported no revision: $output" || return 1
    awk -v last="$reported_revision" '$2 <= last { print $1 }' "$hosts_work/acknowledged" | sort >"$hosts_work/expected"
    etcdctl_with_long_timeout host1 get --prefix --keys-only /tracked/ | sed -n 's|^/tracked/||p' | sort >"$hosts_work/present"
    # Unacknowledged writes may also be present.
    awk '{ print $1 }' "$hosts_work/acknowledged" | sort | comm -12 - "$hosts_work/present" | cmp -s - "$hosts_work/expected" ||
        fail "expected $(wc -l <"$hosts_work/expected") writes up to revision $reported_revision, found $(wc -l <"$hosts_work/present")" ||
        return 1
    log "    up to revision $reported_revision: $(wc -l <"$hosts_work/expected") of $(wc -l <"$hosts_work/acknowledged") acknowledged writes"
}

# Enables etcd again and waits until the cluster is healthy. Discards the observer's report, because the outages
# and lost writes that it lists are expected.
restore_cluster_state() {
    local name
    [ "$cluster_layout" = kubeadm ] || for name in "${cluster_hosts[@]}"; do on_host "$name" systemctl enable -q etcd || return 1; done
    await_idle_cluster && collect_report && hashes_are_equal && etcdctl_with_long_timeout host1 del --prefix /tracked/ >/dev/null
}

# Runs last, because etcd cannot be downgraded.
scenario_upgrade_host_by_host() {
    local name new_binaries
    expected_down=("${cluster_hosts[@]}")
    new_binaries=$(etcd_directory 3.5) || fail "etcd 3.5 is not available" || return 1
    for name in "${cluster_hosts[@]}"; do
        assert install -D -m 0755 -t "$(host_root "$name")/opt/etcd-3.5" "$new_binaries/etcd" "$new_binaries/etcdctl" || return 1
        # Only "upgrade" may bring the next minor version, so each turn fails, although its member serves.
        assert exits_with 1 ctl "$name" restart --reason 'etcd 3.5' -- install -m 0755 /opt/etcd-3.5/etcd /opt/etcd-3.5/etcdctl /usr/bin/ || return 1
        assert output_contains 'has gone from etcd 3.4' || return 1
        assert member_is_healthy "$name" || return 1
    done
    assert await_idle_cluster || return 1
    assert exits_with 0 ctl host2 members || return 1
    [ "$(grep -c '3\.5\.' <<<"$output")" = "${#cluster_hosts[@]}" ] || fail "not all members run 3.5: $output"
}
