# shellcheck shell=bash
# Host scenarios that upgrade etcd from the admin host. For each known upgrade problem, a scenario reproduces it with plain
# etcd, checks that the agent refuses the upgrade, and applies the suggested fix.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_upgrade_with_wrong_command() {
    local old
    assert start_from 3.4
    assert provide_archives 3.4 3.5 3.6
    assert make_leader host1
    old=$(release 3.4)

    # The command is missing on the last host.
    assert on_host host2 ln -s /bin/true /usr/local/bin/install-etcd
    assert on_host host3 ln -s /bin/true /usr/local/bin/install-etcd
    assert upgrade_fails 3 'Command not found: install-etcd' "$recent_3_5" install-etcd
    assert output_contains 'because of host1'
    ssh_list=ssh://host1,ssh://host2 assert upgrade_fails 3 'host3 to --host' "$recent_3_5" true
    assert verify_report

    assert upgrade_fails 1 "host2 is healthy, but runs etcd $old, not $recent_3_5" "$recent_3_5" true
    assert output_contains 'etcd.service starts /usr/bin/etcd'
    assert verify_report host2

    assert upgrade_fails 1 "runs etcd $(release 3.5), not $recent_3_5" "$recent_3_5" "$installer" "$(archive 3.5)"
    assert await 60 health_mentions host1 'different etcd versions'
    # host2 can compare its copy only with one of the other version.
    assert exits_with 0 ctl host2 backup now
    assert exits_with 0 ctl host2 backup list
    log "$output"
    assert output_lacks unverified
    assert reverts_to 3.4
    assert verify_report host2

    expected_down=(host2)
    assert upgrade_fails 1 'host2 is still down' "$recent_3_5" "$installer" "$(archive 3.6)"
    # The member is left to the operator, and a repeated command says so instead of waiting for it.
    assert upgrade_fails 3 'start' "$recent_3_5" true
    assert reinstall_on host2 3.4
    assert all_members_run "$old"
}

scenario_upgrade_through_all_versions() {
    local lease
    # The packages cannot replace a program that the installer of archives has taken over.
    etcd_binaries=packaged || abort
    assert recreate_hosts
    assert collect_report
    assert provide_archives 3.6 3.7
    assert provide_packages "$recent_3_5"
    assert plain_etcd_fails_on_skipped_version
    assert upgrade_is_refused 3.6 'would skip a minor version'

    # After an outage, the observer requests /health, which etcd 3.4 logs as a v2 request. A snapshot must cover these
    # requests before the upgrade to 3.6.
    assert for_each_host append_setting ETCD_SNAPSHOT_COUNT=50
    assert upgrade_to "$recent_3_5" apt-get -y -o Dpkg::Options::=--force-confold install etcd-server etcd-client

    assert for_each_host remove_setting ETCD_SNAPSHOT_COUNT
    assert append_setting DAEMON_ARGS=--experimental-initial-corrupt-check host3
    assert append_setting ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=5s host2
    assert upgrade_to 3.6

    assert plain_etcd_fails host3 3.7 'flag provided but not defined' --experimental-initial-corrupt-check
    assert upgrade_is_refused 3.7 'host3: etcd 3.7 rejects --experimental-initial-corrupt-check' 'InitialCorruptCheck=true to feature-gates' \
            'host2: etcd 3.7 ignores ETCD_EXPERIMENTAL_WATCH' ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL
    assert sed -i 's/experimental-initial-corrupt-check/feature-gates=InitialCorruptCheck=true/; s/^ETCD_EXPERIMENTAL_/ETCD_/' \
        "$(host_root host2)$(settings_file)" "$(host_root host3)$(settings_file)"
    assert upgrade_to 3.7

    assert exits_with 0 upgrade 3.7
    assert output_contains 'host1 already runs'
    assert output_lacks 'Backup on'
    assert hashes_are_equal
    assert upgrade_is_refused 3.6 'would be a downgrade'
    # etcd 3.7 omits the lease from a keys-only response.
    lease=$(etcdctl_with_long_timeout host1 lease grant 600 | awk '{ print $2 }')
    assert etcdctl_with_long_timeout host1 put --lease "$lease" /leased x >/dev/null
    assert exits_with 0 ctl host1 keys --keys-only --detail /leased
    assert output_contains ' ? '
    assert exits_with 0 ctl host1 wal summary --dir "$(data_directory)"
    client_etcdctl=$(etcd_directory 3.7)/etcdctl
    assert etcdctl_with_long_timeout host1 downgrade enable 3.6 >/dev/null
    assert await 60 health_mentions host2 'A downgrade is enabled'
    assert etcdctl_with_long_timeout host1 downgrade cancel >/dev/null
}

scenario_upgrade_refuses_v2_data_and_hidden_learners() {
    local name
    etcd_binaries=$(etcd_directory 3.5) || abort
    assert recreate_hosts enable_v2
    assert collect_report
    assert provide_archives "$recent_3_5" 3.6
    assert v2_request PUT config -d value=1
    assert await 120 has_v2_key_in_snapshot host3
    assert plain_etcd_fails host1 3.6 'disallowed v2 WAL'
    assert plain_etcd_fails host3 3.6 'disallowed custom content'
    assert upgrade_is_refused 3.6 'The v2 store has keys' 'serves the v2 API' 'ignores ETCD_ENABLE_V2' \
            'requires 3.5.32'

    for name in host2 host3; do
        assert on_host "$name" sh -c "systemctl stop etcd && rm -r $(data_directory)/member"
        assert exits_with 0 ctl "$name" recover --yes --settle 0
        assert await_idle_cluster
    done
    assert plain_etcd_fails host1 3.6 'too many learner'
    assert upgrade_is_refused 3.6 stored-members 'is a learner'

    assert v2_request DELETE config
    assert for_each_host remove_setting ETCD_ENABLE_V2
    assert for_each_host append_setting ETCD_SNAPSHOT_COUNT=1
    assert upgrade_to "$recent_3_5"
    assert for_each_host remove_setting ETCD_SNAPSHOT_COUNT
    # Each member has repaired only the entries of the members that started after its own upgrade.
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    assert upgrade_to 3.6
}

# The command succeeds on the first member, and fails on the second after deleting the etcd binary.
scenario_upgrade_with_command_that_fails_halfway() {
    assert start_from 3.6
    assert provide_archives 3.6 3.7
    assert make_leader host1
    expected_down=(host2 host3)
    assert upgrade_fails 1 'exit status 1' 3.7 sh -c '[ "$MEMBER_NAME" = host2 ] || { rm /usr/bin/etcd; exit 1; }; exec "$@"' sh "$installer" "$(archive 3.7)"
    assert [ "$(running_version host2)" = "$(release 3.7)" ]
    assert reinstall_on host3 3.6

    # Configuration management puts the old binary back on the finished host. It gets the new one again before any other.
    assert exits_with 0 on_host host2 "$installer" "$(archive 3.6)"
    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" upgrade "$(release 3.7)" --dry-run -- true
    assert output_contains 'The order would be host2, '
    reverts_to 3.6
}

scenario_upgrade_one_member_first() {
    local name canary=(on_admin etcd-agentctl --host "$sudo_hosts" upgrade "$(release 3.7)" --yes --settle 0 --members)
    assert start_from 3.6
    assert provide_archives 3.7
    assert make_leader host1
    expected_down=("${cluster_hosts[@]}")
    for name in host1 host3; do assert on_host "$name" rm "$(archive 3.7)"; done
    assert upgrade_fails 3 'is missing, but exists on host2' 3.7

    assert exits_with 0 "${canary[@]}" host2 -- "$installer" "$(archive 3.7)"
    log "$output"
    assert output_lacks 'is the last member'
    assert [ "$(running_version host2) $(running_version host3)" = "$(release 3.7) $(release 3.6)" ]
    assert shows_first_screen host1 'different etcd versions'
    assert exits_with 0 ctl host1 health
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    assert exits_with 0 ctl host1 defragment --cluster --yes
    assert exits_with 0 ctl host2 backup now

    assert exits_with 3 "${canary[@]}" host1,host3 -- "$installer" "$(archive 3.7)"
    assert output_contains 'exists on host2'
    assert provide_archives 3.7
    assert upgrade_to 3.7
}

# Each kill finds the upgrade at a later step. The host that is at work finishes by itself.
scenario_upgrade_survives_killed_client() {
    local step
    assert start_from 3.6
    assert provide_archives 3.6 3.7
    assert make_leader host1
    expected_down=("${cluster_hosts[@]}")
    for step in ^Checking 'point of no return' '^Backup on'; do
        start_upgrade 3.7 true
        assert signal_job KILL "$step"
        assert await_idle_cluster
    done
    assert kill_upgrade_at host2 stop
    assert kill_upgrade_at host3 command
    assert [ "$(running_version host3)" = "$(release 3.7)" ]
    assert reverts_to 3.6
    assert make_leader host1
    assert kill_upgrade_at host2 start

    # The process on the host dies too, so nobody starts the member.
    assert install_breakpoints host3
    assert set_breakpoint host3 command
    start_upgrade 3.7 "${pausing_installer[@]}" "$(archive 3.7)"
    assert await 120 is_at_breakpoint host3
    assert on_host host3 pkill -KILL -f 'restart --request-id'
    assert clear_breakpoint host3
    wait_for_background && log "$output"
    assert [ "$exit_status" != 0 ]
    assert upgrade_fails 3 host3 3.7
    assert run_printed_step "$admin_host" ' start'

    assert await 60 has_no_disruption
    assert kill_upgrade_at host1 started
    assert exits_with 0 upgrade 3.7
    log "$output"
    assert output_contains 'the cluster version is 3.7.'
    assert hashes_are_equal
}

pausing_installer=(sh -c '[ ! -x /usr/local/bin/breakpoint ] || breakpoint command; exec "$@"' sh "$installer")

# Only host3 takes snapshots, so the other members keep v2 requests in their WAL.
enable_v2() { append_setting ETCD_ENABLE_V2=true "$1" && { [ "$1" != host3 ] || append_setting ETCD_SNAPSHOT_COUNT=50 "$1"; }; }
has_v2_key_in_snapshot() { grep -qs /1/config "$(host_root "$1")$(data_directory)"/member/snap/*.snap; }

# start_upgrade VERSION COMMAND…
start_upgrade() { start_job "$admin_host" etcd-agentctl --host "$sudo_hosts" upgrade "$(release "$1")" --yes --settle 0 -- "${@:2}"; }

# kill_upgrade_at HOST BREAKPOINT: kills the client of an upgrade to 3.7 there, and asserts that the host completes its part.
kill_upgrade_at() {
    assert install_breakpoints "$1"
    assert set_breakpoint "$1" "$2"
    start_upgrade 3.7 "${pausing_installer[@]}" "$(archive 3.7)"
    assert await 120 is_at_breakpoint "$1"
    assert signal_job KILL .
    assert clear_breakpoint "$1"
    assert await 120 has_no_disruption
    log "$1 runs $(running_version "$1") after a kill at '$2'"
    # A host that learns of the hangup before its command has begun starts the member again without it.
    [ "$2" = stop ] || assert [ "$(running_version "$1")" = "$(release 3.7)" ]
}

# upgrade_fails STATUS TEXT VERSION [COMMAND…]
upgrade_fails() { assert exits_with "$1" upgrade "${@:3}" && log "$output" && assert output_contains "$2"; }

# upgrade_is_refused VERSION TEXT…
upgrade_is_refused() {
    local text pids
    pids=$(etcd_pids)
    assert await_idle_cluster
    assert exits_with 3 upgrade "$1"
    log "$output"
    for text in "${@:2}"; do assert output_contains "$text"; done
    [ "$(etcd_pids)" = "$pids" ] || fail "a member was stopped"
}

# plain_etcd_fails HOST VERSION TEXT [FLAG…]: starts that version on a copy of the member's data. The process has no
# certificates, so it cannot reach the cluster.
plain_etcd_fails() {
    local copy=$hosts_work/copy
    # Copy the WAL last, because it must not be older than the database file.
    rm -rf "$copy" && mkdir "$copy" && on_host "$1" tar -cS --warning=none -C "$(data_directory)" member/snap member/wal | tar -x -C "$copy"
    output=$(run_on_bridge timeout 60 "$(etcd_directory "$2")/etcd" --data-dir "$copy" --listen-peer-urls http://127.0.0.1:0 \
        --listen-client-urls http://127.0.0.1:0 --advertise-client-urls http://127.0.0.1:0 "${@:4}" 2>&1)
    output=$(grep -F -m 1 -- "$3" <<<"$output" || tail -n 5 <<<"$output")
    output_contains "$3" && log "etcd $2: ${output:0:200}"
}

# In a separate two-member cluster, upgrading one member from 3.4 to 3.6 makes the other member panic.
plain_etcd_fails_on_skipped_version() {
    local old new status=0
    rm -rf "$hosts_work"/plain*
    exec_plain_member 1 3.4 &
    old=$!
    exec_plain_member 2 3.4 &
    new=$!
    await 60 run_on_bridge "$client_etcdctl" --endpoints 127.0.0.2:2379 put key value >/dev/null 2>&1 || status=1
    kill "$new" && wait "$new"
    exec_plain_member 2 3.6 &
    new=$!
    await 60 grep -m 1 '^panic: ' "$hosts_work/plain1.log" >&2 || status=1
    kill -KILL "$old" "$new" 2>/dev/null
    wait "$old" "$new" 2>/dev/null
    return "$status"
}

# exec_plain_member NUMBER VERSION
exec_plain_member() {
    local url=http://127.0.0.$1
    exec ip netns exec "$bridge_netns" "$(etcd_directory "$2")/etcd" --name "plain$1" --data-dir "$hosts_work/plain$1" \
        --listen-peer-urls "$url:2380" --initial-advertise-peer-urls "$url:2380" --listen-client-urls "$url:2379" --advertise-client-urls "$url:2379" \
        --initial-cluster plain1=http://127.0.0.1:2380,plain2=http://127.0.0.2:2380 >"$hosts_work/plain$1.log" 2>&1
}

# reinstall_on HOST VERSION: does what the guide says for a member that is down.
reinstall_on() {
    assert exits_with 0 on_host "$1" "$installer" "$(archive "$2")" /usr/bin
    await 30 has_no_disruption || { shows_first_screen "$1" 'etcd-agentctl start' && run_printed_step "$1"; } || abort
    await 60 has_no_disruption
}

reverts_to() { assert exits_with 0 upgrade "$1" && log "$output" && assert all_members_run "$(release "$1")" && assert await_idle_cluster; }
