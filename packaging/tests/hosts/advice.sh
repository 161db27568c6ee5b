# shellcheck shell=bash
# Host scenarios in which the operator runs only what etcd-agentctl prints. Sourced after scenarios.sh, whose conventions
# apply except for the outages and lost writes that a scenario causes and checks itself. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# host3 is down with the longest log while the others get older disks back.
scenario_advice_rollback_with_absent_voter() {
    local name
    assert etcdctl_with_long_timeout host1 put /advice/before kept >/dev/null || return 1
    for name in host1 host2; do
        assert on_host "$name" sh -ec 'systemctl stop etcd; cp -a /var/lib/etcd /var/lib/old-disk; systemctl start etcd' || return 1
    done
    assert write_keys host3 /advice/discarded 100 && assert for_each_host await_high_water_mark "$(status_field host3 raftIndex)" &&
        assert for_each_host kill_etcd || return 1
    for name in host1 host2; do
        assert replace_directory "$name" /var/lib/etcd /var/lib/old-disk && assert on_host "$name" systemctl start --no-block etcd || return 1
    done
    assert await 60 prints_step accept-rollback host1 health && consent=host3 run_printed_step host1 accept-rollback &&
        assert [ -z "$(member_id host3)" ] && assert write_keys host1 /advice/later 3 || return 1
    # As at a boot, nobody asks the agent.
    assert on_host host3 systemctl start --no-block etcd && assert await 60 etcd_has_logged host3 'permanently removed' &&
        consent=host3 follow_advice host3 diagnose && assert restore_cluster_state &&
        assert has_keys host3 /advice/later/ 3 && assert has_keys host3 /advice/discarded/ 0
}

# host1 and host3 acknowledge writes that host2 lacks. With its older disk, host3 would elect host2.
scenario_advice_rolled_back_member_does_not_complete_quorum() {
    assert make_leader host1 &&
        assert on_host host3 sh -ec 'systemctl stop etcd; cp -a /var/lib/etcd /var/lib/old-disk; systemctl start etcd' &&
        assert await 60 member_is_healthy host3 && assert kill_etcd host2 && assert write_keys host1 /advice/acknowledged 5 &&
        assert await_high_water_mark "$(status_field host1 raftIndex)" host3 && assert kill_etcd host3 && assert kill_etcd host1 &&
        assert replace_directory host3 /var/lib/etcd /var/lib/old-disk && assert on_host host2 systemctl start --no-block etcd || return 1
    assert exits_with 3 ctl host3 start && assert output_contains 'was rolled back' &&
        assert exits_with 78 on_host host3 etcd-agent --check-start && assert exits_with 0 on_host host1 etcd-agent --check-start &&
        assert exits_with 0 ctl host1 start && assert await 60 prints_step 'ctl recover' host3 diagnose &&
        run_printed_step host3 'ctl recover' && assert restore_cluster_state && assert has_keys host3 /advice/acknowledged/ 5
}

# No agent can tell that host2 was restored, but the operator can. A start there would elect a leader without the writes.
scenario_advice_restored_host_starts_last() {
    restore_host_while_others_are_down && assert await 20 prints_step 'ctl start' host2 diagnose || return 1
    if [[ $(printed_steps) = *'If this host was restored'* ]]; then
        run_printed_step host2 'If this host was restored'
    else
        run_printed_step host2
    fi
    assert has_keys host3 /advice/acknowledged/ 20 && assert await 30 prints_step 'ctl recover' host2 diagnose &&
        assert await 30 for_each_host has_rollback_gauge host2 1 && run_printed_step host2 'ctl recover' &&
        assert await 30 for_each_host has_rollback_gauge host2 0 && assert restore_cluster_state && assert has_keys host2 /advice/acknowledged/ 20
}

# As at a boot, nobody asks the agent.
scenario_advice_only_copy_of_lost_writes_is_kept() {
    local name steps
    restore_host_while_others_are_down && assert on_host host2 systemctl start --no-block etcd &&
        assert await 30 prints_step accept-rollback host1 diagnose || return 1
    steps=$output
    [[ $(printed_steps | head -n 1) = *'run on host2 and host3: systemctl stop etcd'* ]] || fail "the first step does not keep the writes: $output" || return 1
    run_printed_step host1 && run_on_terminal host3 'systemctl stop etcd' && output=$steps &&
        consent=host2,host3 run_printed_step host1 'ctl rebuild' || return 1
    steps=$output
    for name in host2 host3; do output=$steps && consent=$name run_printed_step "$name" 'ctl join' || return 1; done
    assert restore_cluster_state && assert has_keys host3 /advice/acknowledged/ 20
}

scenario_advice_pasting_cannot_split_cluster() {
    local name pid
    name=$(first_follower)
    pid=$(main_pid "$name" etcd)
    host_disconnect "$name"
    assert await 30 prints_step 'Bring back' "$name" health && assert output_lacks rebuild &&
        assert await 120 prints_step 'etcd-agentctl rebuild --dry-run' "$name" health && assert exits_with 3 ctl "$name" rebuild --dry-run &&
        assert output_contains 'may still be running' && expected_status=3 run_printed_step "$name" &&
        assert output_contains 'rebuild --accept-loss MEMBERS' && consent=y expected_status=1 run_on_terminal "$name" 'etcd-agentctl rebuild' &&
        assert [ "$(main_pid "$name" etcd)" = "$pid" ] && host_reconnect "$name"
}

scenario_advice_rejected_certificate() {
    assert give_agent_foreign_certificate host1 && assert reports_unknown host1 ETCD_AGENT_CERT &&
        assert exits_with 3 ctl host1 rebuild --accept-loss host1,host2,host3 && assert output_contains no-quorum &&
        assert restart_agent_with host1
}

scenario_advice_nospace_with_dead_member() {
    assert make_leader host1 && host_crash host3 && assert set_alarm ACTIVATE NOSPACE &&
        assert exits_with 3 ctl host1 alarms clear --yes && run_printed_step host1 'permanently lost' &&
        follow_advice host1 health && assert write_keys host1 /advice/space 1 || return 1
    assert host_boot host3 && assert await 60 agent_responds host3 && consent=host3 follow_advice host3 diagnose && assert restore_cluster_state
}

# Old revisions fill the quota of three members, then of two, and then of one.
scenario_advice_space_is_reclaimed() {
    local name quota=$((40 << 20))
    assert for_each_host append_setting "ETCD_QUOTA_BACKEND_BYTES=$quota" || return 1
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0 || return 1
    reclaim_space "$quota" || return 1
    for name in host3 host2; do
        assert exits_with 0 ctl "$name" leave --yes || return 1
        reclaim_space "$quota" || return 1
    done
    for name in host1 host2 host3; do remove_setting ETCD_QUOTA_BACKEND_BYTES "$name"; done
    assert exits_with 0 ctl host1 restart --allow-outage --settle 0 || return 1
    for name in host2 host3; do assert exits_with 0 ctl "$name" join "$(client_url host1)" --yes --settle 0 || return 1; done
    assert restore_cluster_state
}

# reclaim_space QUOTA: fills the database almost to its quota and then beyond, and follows the steps each time.
reclaim_space() {
    assert grow_database $(($1 * 85 / 100)) || return 1
    follow_space_steps 'compact --physical' || return 1
    assert [ "$(status_field host1 dbSize)" -lt $(($1 / 2)) ] || return 1
    assert await 60 exceed_quota || return 1
    shows_first_screen host1 'Writes are refused' || return 1
    follow_space_steps 'alarms clear' || return 1
    assert write_keys host1 /advice/space 1
}

# follow_space_steps TEXT: goes from health to prefixes, and runs all its steps, the first of which must contain TEXT.
# Afterward, the cluster must be healthy and need no further step.
follow_space_steps() {
    local step steps
    assert await 60 prints_step 'etcd-agentctl prefixes' host1 health || return 1
    run_printed_step host1 'etcd-agentctl prefixes' || return 1
    assert exits_with 0 ctl host1 prefixes || return 1
    mapfile -t steps < <(printed_steps)
    [[ ${steps[0]:-} = *"$1"* ]] || fail "the first step is not '$1': $output" || return 1
    for step in "${steps[@]}"; do
        output="Next: $step"
        run_printed_step host1 || return 1
    done
    assert await 60 agent_reports_healthy host1 || return 1
    assert exits_with 0 ctl host1 prefixes || return 1
    assert [ -z "$(printed_steps)" ]
}

# Something other than the unit keeps starting etcd, as Docker does for Kubespray. Each start modifies the database file.
scenario_advice_rollback_with_restarts_outside_unit() {
    local name
    name=$(first_follower)
    expected_down=("$name")
    assert roll_back "$name" || return 1
    for _ in 1 2 3; do
        assert on_host "$name" touch "$(data_directory)/member/snap/db" && assert prints_step 'etcd-agentctl recover' "$name" diagnose &&
            assert output_contains 'PROBLEM rolled-back' || return 1
    done
    run_printed_step "$name" && assert hashes_are_equal
}

# The alert must clear because the member was replaced, and not because an agent cannot be scraped.
scenario_advice_prometheus_alerts_on_rollback() {
    local name all_clear='count(etcd_agent_node_verdict{verdict="healthy"} == 1) == 3 unless on () ALERTS{severity="critical"}'
    name=$(first_follower)
    expected_down=("$name")
    assert for_each_host allow_prometheus && assert start_prometheus && prometheus_finds "$all_clear" && assert roll_back "$name" &&
        prometheus_finds "ALERTS{alertname='EtcdMemberRolledBack',alertstate='firing',member='$name'}" &&
        assert exits_with 0 ctl "$name" recover --yes && prometheus_finds "$all_clear" && assert for_each_host restart_agent_with
}

# The agent's own mark was rolled back too, so etcd's panic is the only evidence.
scenario_advice_rollback_survives_edit_of_settings() {
    local name
    name=$(first_follower)
    expected_down=("$name")
    assert roll_back "$name" && assert on_host "$name" sh -ec 'systemctl stop etcd-agent; rm /var/lib/etcd-agent/high-water.json' &&
        assert etcdctl_with_long_timeout "$(leader_host)" del "/etcd-agent/high-water/$(member_id "$name")" >/dev/null &&
        assert on_host "$name" sh -ec "touch $(settings_file); systemctl start etcd-agent" && assert await 60 agent_responds "$name" &&
        assert prints_no_start "$name" diagnose && assert output_contains 'PROBLEM rolled-back' && run_printed_step "$name" &&
        assert hashes_are_equal
}

# The operator finds that host3 differs. Nothing but its database file remembers that once the alarm is disarmed.
scenario_advice_corrupt_member_is_not_started() {
    assert make_leader host1 && assert set_alarm ACTIVATE CORRUPT && alerts_fire EtcdAlarm &&
        assert await 60 prints_step hashkv host3 health &&
        run_printed_step host3 hashkv && assert prints_step differs host3 health && run_printed_step host3 differs &&
        assert prints_step 'alarm disarm' host1 health && run_printed_step host1 'alarm disarm' || return 1
    assert prints_no_start host3 diagnose && assert output_contains suspected-corrupt && consent=host3 run_printed_step host3 &&
        assert output_contains 'Keep the old data' && assert restore_cluster_state
}

# The maintenance record suggests a start, but the WAL is empty.
scenario_advice_data_lost_during_maintenance() {
    expected_down=(host3)
    assert exits_with 0 ctl host3 stop && assert on_host host3 sh -c "truncate -s 0 $(data_directory)/member/wal/*.wal" &&
        assert prints_no_start host1 health && assert prints_no_start host3 health && assert exits_with 3 ctl host3 start &&
        consent=host3 follow_advice host1 health && assert hashes_are_equal
}

scenario_advice_no_start_beside_fork() {
    local name
    # A clean stop saves host1's commit index. force-new-cluster discards the log beyond it, even if it has been applied.
    assert kill_etcd host2 && assert kill_etcd host3 && assert on_host host1 systemctl stop etcd || return 1
    append_setting ETCD_FORCE_NEW_CLUSTER=true host1 && assert on_host host1 systemctl start etcd &&
        remove_setting ETCD_FORCE_NEW_CLUSTER host1 && assert write_keys host1 /advice/forked 3 || return 1
    assert prints_no_start host2 diagnose && assert prints_no_start host2 health || return 1
    ! ctl host2 start && [ "$(main_pid host2 etcd)" = 0 ] || fail "host2 was started" || return 1
    for name in host2 host3; do consent=$name follow_advice "$name" health || return 1; done
    assert restore_cluster_state && assert has_keys host3 /advice/forked/ 3
}

# Only the preflight finds the second fault, which has to be fixed first.
scenario_advice_diagnose_agrees_with_refusal() {
    expected_down=(host3)
    assert on_host host3 sh -ec "systemctl stop etcd; rm -r $(data_directory)/member" && append_setting ETCD_FORCE_NEW_CLUSTER=true host3 &&
        assert exits_with 3 ctl host3 recover --yes && assert output_contains ETCD_FORCE_NEW_CLUSTER &&
        assert exits_with 1 ctl host3 diagnose && assert output_contains ETCD_FORCE_NEW_CLUSTER || return 1
    [[ $(printed_steps | head -n 1) = remove* ]] || fail "the first step does not fix the setting: $output" || return 1
    remove_setting ETCD_FORCE_NEW_CLUSTER host3
    follow_advice host3 diagnose
}

# A backup has 5 keys and the database file 20. The disk has lost the file's later updates, but not the Raft snapshots.
scenario_advice_power_loss_of_single_member() {
    local name database
    database=$(host_root host1)$(data_directory)/member/snap/db
    for name in host2 host3; do assert exits_with 0 ctl "$name" leave --yes || return 1; done
    append_setting ETCD_SNAPSHOT_COUNT=10 host1
    assert write_keys host1 /advice/single 5 && assert exits_with 0 ctl host1 backup now && assert write_keys host1 /advice/single 20 &&
        assert on_host host1 systemctl stop etcd && cp "$database" "$hosts_work/old.db" && assert on_host host1 systemctl start etcd &&
        assert write_keys host1 /advice/single 40 && host_crash host1 && cat "$hosts_work/old.db" >"$database" || return 1
    remove_setting ETCD_SNAPSHOT_COUNT host1
    assert host_boot host1 && assert await 60 agent_responds host1 && consent=host1 follow_advice host1 health &&
        assert [ -z "$(printed_steps)" ] && assert exits_with 0 ctl host1 health && assert has_keys host1 /advice/single/ 20 || return 1
    for name in host2 host3; do assert exits_with 0 ctl "$name" join "$(client_url host1)" --yes --settle 0 || return 1; done
    assert restore_cluster_state
}

# host3 has writes that a fork lacks. The fork has overtaken its log and its agent's mark by the time that it boots.
scenario_advice_unique_writes_need_consent_and_are_kept() {
    local command leases
    assert make_leader host3 && host_crash host1 && assert write_keys host3 /advice/unique 3 && host_crash host2 && host_crash host3 &&
        append_setting ETCD_FORCE_NEW_CLUSTER=true host1 && assert host_boot host1 && assert await 60 write_keys host1 /advice/fork 60 &&
        remove_setting ETCD_FORCE_NEW_CLUSTER host1 && assert host_boot host3 && assert await 60 prints_step 'ctl recover' host3 diagnose || return 1
    for command in recover "join $(client_url host1)"; do
        # shellcheck disable=SC2086 # split into arguments
        assert exits_with 3 ctl host3 $command --yes && assert output_contains loss-accepted || return 1
    done
    # The agent is killed while it verifies the new member.
    assert install_breakpoints host3 && assert set_breakpoint host3 started || return 1
    (await 120 grep -qs '"phase":"verify"' "$(host_root host3)/var/lib/etcd-agent/operation.json" && leases=$(lock_leases host1) &&
        on_host host3 systemctl kill -s KILL etcd-agent && clear_breakpoint host3 && revoke_leases host1 "$leases") &
    consent=host3 follow_advice host3 diagnose && assert wait $! && assert output_contains resuming && assert output_contains 'Keep the old data' || return 1
    [[ $output != *'rm -r'* ]] || fail "a deletion is suggested" || return 1
    assert remove_drop_ins host3 etcd.service || return 1
    assert host_boot host2 && assert await 60 prints_step 'ctl recover' host2 diagnose && consent=host2 run_printed_step host2 &&
        assert restore_cluster_state
}

# The agent is installed on a cluster that requires a password. etcd 3.6 then does not even report its status.
scenario_advice_missing_credentials() {
    local state_file=/dev/stderr
    assert start_from 3.6 && assert for_each_host append_setting ETCD_CLIENT_CERT_AUTH=false && assert step_on_each 'systemctl restart etcd' &&
        assert etcdctl_step host1 user add root:secret && assert etcdctl_step host1 auth enable &&
        assert on_host host1 sh -ec 'systemctl stop etcd-agent; rm -r /var/lib/etcd-agent/*; systemctl start etcd-agent' &&
        assert reports_unknown host1 ETCD_AGENT_ETCD_USER && assert on_host host1 install -m 0600 -o etcd /dev/stdin /etc/etcd.pass <<<secret &&
        assert restart_agent_with host1 'Environment=ETCD_AGENT_ETCD_USER=root ETCD_AGENT_ETCD_PASSWORD_FILE=/etc/etcd.pass' &&
        assert await 60 agent_reports_healthy host1 && assert etcdctl_step host1 --user root:secret auth disable &&
        assert restart_agent_with host1 && assert restore_cluster_state
}

# The data of host2 and host3 has the cluster version 3.5, which must not keep them from joining with 3.4.
scenario_advice_return_from_finished_upgrade() {
    local backup
    assert start_from 3.4 && assert exits_with 0 ctl host1 backup now || return 1
    backup=$(on_host host1 sh -c 'ls -t /var/lib/etcd-agent/backups/*.db | head -n 1')
    playbook_upgrade && assert await 60 etcd_has_logged host2 '"cluster-version":"3.5"' && assert for_each_host kill_etcd &&
        assert for_each_host prepare_old_version &&
        consent=host1,host2,host3 run_on_terminal host1 "etcd-agentctl restore $backup" || return 1
    consent=host2 run_printed_step host2 'ctl join' && assert prints_step 'ctl join' host3 health && assert output_lacks 'Install etcd' &&
        assert prints_step 'ctl join' host3 diagnose && assert output_contains 'has replaced it' && consent=host3 run_printed_step host3 &&
        assert restore_cluster_state && assert all_members_run "$(release 3.4)"
}

# Two reinstalled hosts bootstrap the original cluster again, which is empty. Only host1 has the rebuilt one's data.
scenario_advice_reinstalled_majority_does_not_replace_data() {
    local name
    assert write_keys host1 /advice/kept 3 && assert destroy_disks host2 host3 && assert rebuild && assert restore_cluster_state &&
        assert destroy_disks host2 host3 && assert on_host host1 systemctl stop etcd || return 1
    for name in host2 host3; do assert on_host "$name" systemctl start --no-block etcd || return 1; done
    assert await 60 prints_step "To keep this member's writes" host1 diagnose && assert output_contains 'This host has writes' || return 1
    for name in host2 host3; do assert kill_etcd "$name" || return 1; done
    assert rebuild && assert restore_cluster_state && assert has_keys host3 /advice/kept/ 3
}

# etcd first ran with its defaults, so each host is a cluster of one, with the same IDs and a loopback peer URL.
scenario_advice_first_boot_with_defaults() {
    local name
    assert for_each_host kill_etcd || return 1
    for name in "${cluster_hosts[@]}"; do
        assert on_host "$name" sh -ec 'systemctl stop etcd-agent; rm -r /var/lib/etcd/default /var/lib/etcd-agent/*
            mv /etc/default/etcd /root/settings; systemctl start etcd; mv /root/settings /etc/default/etcd
            systemctl restart etcd; systemctl start etcd-agent' || return 1
    done
    # The step alone does not show that the agent has found the other clusters, for which it scans every five seconds.
    assert await 60 health_mentions host1 'with its defaults' && alerts_fire EtcdSplitBrain &&
        assert await 60 prints_step 'etcdctl member update' host1 health && assert output_contains 'with its defaults' &&
        run_printed_step host1 || return 1
    # The test's clients have written to each of the clusters.
    for name in host2 host3; do
        assert await 60 prints_step 'ctl join' host1 health && consent=$name follow_advice host1 health || return 1
    done
    assert restore_cluster_state && assert exits_with 0 ctl host3 health
}

# etcd-io/etcd#1488, #10828: the data belongs to the removed member, so the host has no listed ID to publish under.
scenario_advice_readded_with_old_data() {
    expected_down=(host3)
    assert make_leader host1 && assert write_keys host1 /advice/readded 20 && assert await 30 etcdctl_on host1 member remove "$(member_id host3)" >/dev/null &&
        shows_first_screen host1 'host3 is not a member' && assert exits_with 0 ctl host1 health &&
        assert await 30 etcdctl_on host1 member add host3 --peer-urls "https://$(host_address host3):2380" >/dev/null &&
        assert on_host host3 systemctl restart --no-block etcd || return 1
    shows_first_screen host1 'host3 is down because its data belongs to' && run_printed_step host1 'ctl recover' &&
        assert is_healthy_voter host3 && assert has_keys host3 /advice/readded/ 20
}

# etcd-io/etcd#3009, #11183: the agent is installed on the survivor, after a restart that did not help.
scenario_advice_two_hosts_gone() {
    local name
    assert write_keys host1 /advice/survivor 20 && assert on_host host1 sh -ec 'systemctl stop etcd-agent; rm -r /var/lib/etcd-agent/*' || return 1
    for name in host2 host3; do host_crash "$name" && host_disconnect "$name"; done
    assert kill_etcd host1 && assert on_host host1 sh -ec 'systemctl start --no-block etcd; systemctl start etcd-agent' &&
        shows_first_screen host1 'no quorum, because host2 and host3 do not respond' && assert output_contains 'Bring back host2 or host3' &&
        consent=host2,host3 run_printed_step host1 'ctl rebuild' && assert has_keys host1 /advice/survivor/ 20 && rejoin_after_crash host2 host3
}

# etcd-io/etcd#7447, #8169: the restored member is listed at localhost, so the one that is added cannot join.
scenario_advice_restore_without_peer_urls() {
    local name
    assert start_from 3.5 && assert write_keys host1 /advice/restored 20 &&
        assert etcdctl_with_long_timeout host1 snapshot save "$(host_root host1)/root/saved.db" >/dev/null && assert for_each_host kill_etcd || return 1
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" rm -r "$(data_directory)" || return 1; done
    assert on_host host1 sh -ec "etcdutl snapshot restore /root/saved.db --data-dir $(data_directory) 2>/dev/null
            chown -R etcd: /var/lib/etcd; systemctl start etcd" &&
        assert await 30 etcdctl_on host1 member add host2 --peer-urls "https://$(host_address host2):2380" >/dev/null &&
        shows_first_screen host1 'rebuild --dry-run' && assert output_contains 'no quorum' && assert output_contains localhost:2380 &&
        consent=host2,host3 run_printed_step host1 'ctl rebuild' || return 1
    for name in host2 host3; do assert await 60 prints_step 'ctl join' "$name" health && consent=$name run_printed_step "$name" 'ctl join' || return 1; done
    assert restore_cluster_state && assert has_keys host3 /advice/restored/ 20
}

# The only member adds a second one with a mistyped address, at which a port happens to be open.
scenario_advice_member_add_costs_quorum() {
    local name
    assert make_leader host1 && assert exits_with 0 ctl host3 leave --yes && assert exits_with 0 ctl host2 leave --yes &&
        assert await 30 etcdctl_on host1 member add host2 --peer-urls "https://$(host_address host1):2381" >/dev/null &&
        shows_first_screen host1 'rebuild --dry-run' && consent=$(host_address host1) run_printed_step host1 'ctl rebuild' || return 1
    for name in host2 host3; do assert exits_with 0 ctl "$name" join "$(client_url host1)" --yes --settle 0 || return 1; done
    assert restore_cluster_state
}

# Each agent can query only its own member. Sending the operator to the other hosts would be a circle.
scenario_advice_client_urls_lead_to_localhost() {
    local name
    assert for_each_host append_setting ETCD_ADVERTISE_CLIENT_URLS=https://localhost:2379 && assert step_on_each 'systemctl restart etcd' &&
        shows_first_screen host1 'only a loopback' && assert [ -z "$(printed_steps | grep -F 'etcd-agentctl health')" ] || return 1
    for name in "${cluster_hosts[@]}"; do sed -i '$d' "$(host_root "$name")$(settings_file)"; done
    assert step_on_each 'systemctl restart etcd' && assert restore_cluster_state
}

# The stop that a recovery needs would be refused, and the agent's own endpoint is not at fault for a missing file.
scenario_advice_no_detours() {
    local ssl=/etc/ssl/etcd/ssl
    assert make_leader host1 && assert on_host host3 systemctl stop etcd && assert exits_with 3 ctl host2 recover --dry-run &&
        assert output_lacks 'etcd-agentctl stop' && assert output_contains 'run on host3' && assert on_host host3 systemctl start etcd || return 1
    assert on_host host2 sh -ec "mv $ssl/ca.pem /root; : >$ssl/ca.pem; systemctl restart etcd-agent" && assert await 60 agent_responds host2 &&
        shows_first_screen host2 ca.pem && assert output_lacks ETCD_AGENT_ENDPOINT && assert output_lacks unreachable: &&
        assert output_lacks firewalls && assert on_host host2 mv /root/ca.pem "$ssl" &&
        assert on_host host2 systemctl kill -s STOP etcd && shows_first_screen host2 suspended && assert output_lacks Pipeline &&
        assert on_host host2 systemctl kill -s CONT etcd && assert restore_cluster_state
}

# rejoin_after_crash HOST…: boots hosts of the old cluster one after the other, and joins each as its agent says.
rejoin_after_crash() {
    local name
    for name; do
        host_reconnect "$name" && assert host_boot "$name" && assert await 60 prints_step 'ctl join' "$name" health &&
            consent=$name run_printed_step "$name" 'ctl join' || return 1
    done
    assert restore_cluster_state
}

# --- Following the printed steps -------------------------------------------------------------------

# follow_advice HOST ARGUMENTS…: runs etcd-agentctl, and then each first step, up to one that is not 'health'. Skips
# the checks of the host, such as dmesg, that precede a repair.
follow_advice() {
    local step_host=$1
    output=$(ctl "$@" 2>&1)
    log "$1# etcd-agentctl ${*:2}"$'\n'"$output"
    for _ in 1 2; do
        [[ $(printed_steps | head -n 1) = *'etcd-agentctl health' ]] || break
        expected_status='[45]' run_printed_step "$step_host" || return 1
    done
    run_printed_step "$step_host" ': etcd-agentctl '
}

# run_printed_step HOST [TEXT]: runs the first step that HOST has printed in $output, or the first one that contains TEXT.
# The step runs on the first host that it names, which is stored in $step_host. After a dry run, which may ask for consent
# and for nothing else, the operator goes ahead.
run_printed_step() {
    local step
    step=$(printed_steps | grep -F -m 1 -- "${2:-}")
    [[ $step = *': '* ]] || fail "no command was printed: $output" || return 1
    step_host=$1
    [[ ! ${step%%: *} =~ (^[Oo]n|run\ on)\ (host[0-9]) ]] || step_host=${BASH_REMATCH[2]}
    step=${step#*: }
    [[ $step != *' --dry-run' ]] || { expected_status='[03]' run_on_terminal "$step_host" "$step" && only_consent_is_missing; } || return 1
    run_on_terminal "$step_host" "${step% --dry-run}"
}

only_consent_is_missing() { ! grep -E '^ +FAIL ' <<<"$output" | grep -v loss-accepted || fail "a printed step is refused: $output"; }

# shows_first_screen HOST TEXT: waits until "health" says TEXT, and checks that it fits a terminal and needs no other command.
shows_first_screen() {
    await 90 first_screen_mentions "$1" "$2" || fail "health on $1 does not say '$2': $output" || return 1
    log "$1# etcd-agentctl health"$'\n'"$output"
    assert [ "$(wc -l <<<"$output")" -le 24 ] && assert output_lacks 'do not fit' &&
        assert [ -z "$(grep -viE '^ *(etcd|[(]cd )' <<<"$output" | grep '.\{81\}')" ] && assert [ -z "$(printed_steps | grep -F 'ctl diagnose')" ] || return 1
    output=$(ctl "$1" health 2>&1)
    return 0
}

# first_screen_mentions HOST TEXT: at 80 columns, where the summary may leave out more. Stores the screen in $output.
first_screen_mentions() {
    output=$(on_host "$1" env -u COLUMNS etcd-agentctl health 2>&1)
    [[ $(tr -s '\n ' ' ' <<<"$output") = *"$2"* ]]
}

# Prints the last list of steps in $output, one per line.
printed_steps() {
    awk '/^ *Next:/ { steps = ""; listing = 1; sub(/Next:/, " ") }
        !/^ / { listing = 0 }
        listing { sub(/^ +/, ""); if ($0 != "") steps = steps $0 "\n" }
        END { printf "%s", steps }' <<<"$output"
}

# run_on_terminal HOST COMMAND: confirms a plan, and types $consent if asked to accept a loss. Without $consent, that
# question fails the command. Expects the pattern $expected_status, by default 0, and stores the screen in $output.
run_on_terminal() {
    local screen=$hosts_work/screen status
    rm -f "$screen.status" && : >"$screen"
    # shellcheck disable=SC2094 # the answers depend on the output
    answer_prompts "$screen" | { on_host "$1" script -qefc "$2" /dev/null >"$screen" 2>&1; echo $? >"$screen.status"; }
    status=$(cat "$screen.status")
    output=$(tr -d '\r' <"$screen")
    log "$1# $2"$'\n'"$output"
    # shellcheck disable=SC2053 # the expected status is a pattern
    [[ $status = ${expected_status:-0} ]] || fail "unexpected exit status $status"
}

answer_prompts() {
    local answered=0 prompts
    until [ -e "$1.status" ]; do
        mapfile -t prompts < <(grep -oE '\[y/N\]|type the names' "$1")
        if [ "${#prompts[@]}" -gt "$answered" ]; then
            if [ "${prompts[answered]}" = '[y/N]' ]; then echo y; else echo "${consent:-}"; fi
            answered=$((answered + 1))
        fi
        sleep 0.2
    done
}

# --- Checks and fixtures ---------------------------------------------------------------------------

# prints_step TEXT HOST ARGUMENTS…
prints_step() {
    output=$(ctl "${@:2}" 2>&1)
    [[ $(printed_steps) = *"$1"* ]]
}

prints_no_start() { ! prints_step 'ctl start' "$@" || fail "a start is suggested: $output"; }

# reports_unknown HOST SETTING: the agent must name the setting, and neither report an outage nor suggest a repair.
reports_unknown() {
    local command
    for command in health diagnose; do
        output=$(ctl "$1" "$command" 2>&1)
        log "$1# etcd-agentctl $command"$'\n'"$output"
        output_contains "$2" && ! grep -E 'is unavailable|etcd-agentctl (join|recover|rebuild|restore|start)' <<<"$output" || return 1
    done
}

# has_keys HOST PREFIX COUNT
has_keys() { etcdctl_with_long_timeout "$1" get --prefix --keys-only "$2" -w fields | grep -x "\"Count\" : $3" >/dev/null; }

etcd_has_logged() { on_host "$1" journalctl -u etcd --no-pager -n 200 | grep -F "$2" >/dev/null; }

# A leader would otherwise try for seconds to hand over to members that are stopping too.
kill_etcd() { on_host "$1" sh -c 'systemctl stop --no-block etcd; systemctl kill -s KILL etcd; systemctl stop etcd; systemctl reset-failed'; }

# host1 and host2 acknowledge writes that host3 lacks, and go down. host2 then gets its older disk back, with the agent's files.
restore_host_while_others_are_down() {
    local key
    key=/etcd-agent/high-water/$(member_id host2)
    assert make_leader host1 && assert on_host host2 sh -ec 'systemctl stop etcd-agent; systemctl stop etcd
        cp -a /var/lib/etcd /var/lib/old-disk; cp -a /var/lib/etcd-agent /var/lib/old-agent; systemctl start etcd etcd-agent' &&
        assert await 60 member_is_healthy host2 && assert kill_etcd host3 && assert write_keys host1 /advice/acknowledged 20 &&
        assert await_high_water_mark "$(status_field host1 raftIndex)" host2 || return 1
    # An agent publishes its mark at most once a minute, and when it starts.
    assert etcdctl_with_long_timeout host1 del "$key" >/dev/null && assert on_host host2 systemctl restart etcd-agent &&
        assert await 30 has_keys host1 "$key" 1 &&
        assert kill_etcd host2 && assert on_host host2 systemctl stop etcd-agent && assert kill_etcd host1 &&
        assert replace_directory host2 /var/lib/etcd /var/lib/old-disk && assert replace_directory host2 /var/lib/etcd-agent /var/lib/old-agent &&
        assert on_host host2 systemctl start etcd-agent && assert on_host host3 systemctl start --no-block etcd && assert await 60 agent_responds host2
}

# has_rollback_gauge MEMBER VALUE HOST
has_rollback_gauge() { api "$3" /metrics | grep -x "etcd_agent_member_rolled_back{member=\"$1\",.*} $2" >/dev/null; }

# await_high_water_mark INDEX HOST
await_high_water_mark() {
    await 60 python3 -c 'import json, sys; sys.exit(json.load(open(sys.argv[1]))["localMark"]["index"] < int(sys.argv[2]))' \
        "$(host_root "$2")/var/lib/etcd-agent/high-water.json" "$1"
}
