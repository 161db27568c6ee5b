# shellcheck shell=bash
# Host scenarios in which the operator runs only what etcd-agentctl prints. README.md's conventions apply, except for the
# outages and lost writes that a scenario causes and checks itself. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# host3 is down with the longest log while the others get older disks back.
scenario_advice_rollback_with_absent_voter() {
    local name
    assert etcdctl_with_long_timeout host1 put /advice/before kept >/dev/null
    for name in host1 host2; do
        assert on_host "$name" sh -ec 'systemctl stop etcd; cp -a /var/lib/etcd /var/lib/old-disk; systemctl start etcd'
    done
    assert write_keys host3 /advice/discarded 100
    assert for_each_host await_high_water_mark "$(status_field host3 raftIndex)"
    assert for_each_host kill_etcd
    for name in host1 host2; do
        assert replace_directory "$name" /var/lib/etcd /var/lib/old-disk
        assert on_host "$name" systemctl start --no-block etcd
    done
    assert await 60 prints_step accept-rollback host1 health
    consent=host3 assert run_printed_step host1 accept-rollback
    assert [ -z "$(member_id host3)" ]
    assert write_keys host1 /advice/later 3
    # As at a boot, nobody asks the agent.
    assert on_host host3 systemctl start --no-block etcd
    assert await 60 etcd_has_logged host3 'permanently removed'
    consent=host3 assert follow_advice host3 diagnose
    assert restore_cluster_state
    assert has_keys host3 /advice/later/ 3
    assert has_keys host3 /advice/discarded/ 0
}

# host1 and host3 acknowledge writes that host2 lacks. With its older disk, host3 would elect host2.
scenario_advice_rolled_back_member_does_not_complete_quorum() {
    assert make_leader host1
    assert on_host host3 sh -ec 'systemctl stop etcd; cp -a /var/lib/etcd /var/lib/old-disk; systemctl start etcd'
    assert await 60 member_is_healthy host3
    assert kill_etcd host2
    assert write_keys host1 /advice/acknowledged 5
    assert await_high_water_mark "$(status_field host1 raftIndex)" host3
    assert kill_etcd host3
    assert kill_etcd host1
    assert replace_directory host3 /var/lib/etcd /var/lib/old-disk
    assert on_host host2 systemctl start --no-block etcd
    assert exits_with 3 ctl host3 start
    assert output_contains 'was rolled back'
    assert exits_with 78 on_host host3 etcd-agent --check-start
    assert exits_with 0 on_host host1 etcd-agent --check-start
    assert exits_with 0 ctl host1 start
    assert await 60 prints_step 'ctl recover' host3 diagnose
    assert run_printed_step host3 'ctl recover'
    assert restore_cluster_state
    assert has_keys host3 /advice/acknowledged/ 5
}

# No agent can tell that host2 was restored, but the operator can. A start there would elect a leader without the writes.
scenario_advice_restored_host_starts_last() {
    assert restore_host_while_others_are_down
    assert await 20 prints_step 'ctl start' host2 diagnose
    if [[ $(printed_steps) = *'If this host was restored'* ]]; then
        run_printed_step host2 'If this host was restored'
    else
        run_printed_step host2
    fi
    assert has_keys host3 /advice/acknowledged/ 20
    assert await 30 prints_step 'ctl recover' host2 diagnose
    assert await 30 for_each_host has_rollback_gauge host2 1
    assert run_printed_step host2 'ctl recover'
    assert await 30 for_each_host has_rollback_gauge host2 0
    assert restore_cluster_state
    assert has_keys host2 /advice/acknowledged/ 20
}

# As at a boot, nobody asks the agent.
scenario_advice_only_copy_of_lost_writes_is_kept() {
    local name steps
    assert restore_host_while_others_are_down
    assert on_host host2 systemctl start --no-block etcd
    assert await 30 prints_step accept-rollback host1 diagnose
    steps=$output
    [[ $(printed_steps | head -n 1) = *'run on host2 and host3: systemctl stop etcd'* ]] || abort "the first step does not keep the writes: $output"
    assert run_printed_step host1
    assert run_on_terminal host3 'systemctl stop etcd'
    output=$steps || abort
    consent=host2,host3 assert run_printed_step host1 'ctl rebuild'
    steps=$output
    for name in host2 host3; do output=$steps || abort; consent=$name assert run_printed_step "$name" 'ctl join'; done
    assert restore_cluster_state
    assert has_keys host3 /advice/acknowledged/ 20
}

scenario_advice_pasting_cannot_split_cluster() {
    local name pid
    name=$(first_follower)
    pid=$(main_pid "$name" etcd)
    host_disconnect "$name"
    assert await 30 prints_step 'Bring back' "$name" health
    assert output_lacks rebuild
    assert await 120 prints_step 'etcd-agentctl rebuild --dry-run' "$name" health
    assert exits_with 3 ctl "$name" rebuild --dry-run
    assert output_contains 'may still be running'
    expected_status=3 assert run_printed_step "$name"
    assert output_contains 'rebuild --accept-loss MEMBERS'
    consent=y expected_status=1 assert run_on_terminal "$name" 'etcd-agentctl rebuild'
    assert [ "$(main_pid "$name" etcd)" = "$pid" ]
    assert host_reconnect "$name"
}

scenario_advice_rejected_certificate() {
    assert give_agent_foreign_certificate host1
    assert reports_unknown host1 ETCD_AGENT_CERT
    assert exits_with 3 ctl host1 rebuild --accept-loss host1,host2,host3
    assert output_contains no-quorum
    assert restart_agent_with host1
}

scenario_advice_nospace_with_dead_member() {
    assert make_leader host1
    assert host_crash host3
    assert set_alarm ACTIVATE NOSPACE
    assert exits_with 3 ctl host1 alarms clear --yes
    assert run_printed_step host1 'permanently lost'
    assert follow_advice host1 health
    assert write_keys host1 /advice/space 1
    assert host_boot host3
    assert await 60 agent_responds host3
    consent=host3 assert follow_advice host3 diagnose
    assert restore_cluster_state
}

# Old revisions fill the quota of three members, then of two, and then of one.
scenario_advice_space_is_reclaimed() {
    local name quota=$((40 << 20))
    assert for_each_host append_setting "ETCD_QUOTA_BACKEND_BYTES=$quota"
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    assert reclaim_space "$quota"
    for name in host3 host2; do
        assert exits_with 0 ctl "$name" leave --yes
        assert reclaim_space "$quota"
    done
    for name in host1 host2 host3; do remove_setting ETCD_QUOTA_BACKEND_BYTES "$name"; done
    assert exits_with 0 ctl host1 restart --allow-outage --settle 0
    for name in host2 host3; do assert exits_with 0 ctl "$name" join "$(client_url host1)" --yes --settle 0; done
    assert restore_cluster_state
}

# reclaim_space QUOTA: fills the database almost to its quota and then beyond, and follows the steps each time.
reclaim_space() {
    assert grow_database $(($1 * 85 / 100))
    assert follow_space_steps 'compact --physical'
    assert [ "$(status_field host1 dbSize)" -lt $(($1 / 2)) ]
    assert await 60 exceed_quota
    assert shows_first_screen host1 'Writes are refused'
    assert follow_space_steps 'alarms clear'
    assert write_keys host1 /advice/space 1
}

# follow_space_steps TEXT: goes from health to prefixes, and runs all its steps, the first of which must contain TEXT.
# Afterward, the cluster must be healthy and need no further step.
follow_space_steps() {
    local step steps
    assert await 60 prints_step 'etcd-agentctl prefixes' host1 health
    assert run_printed_step host1 'etcd-agentctl prefixes'
    assert exits_with 0 ctl host1 prefixes
    mapfile -t steps < <(printed_steps)
    [[ ${steps[0]:-} = *"$1"* ]] || abort "the first step is not '$1': $output"
    for step in "${steps[@]}"; do
        output="Next: $step"
        assert run_printed_step host1
    done
    assert await 60 agent_reports_healthy host1
    assert exits_with 0 ctl host1 prefixes
    assert [ -z "$(printed_steps)" ]
}

# Something other than the unit keeps starting etcd, as Docker does for Kubespray. Each start modifies the database file.
scenario_advice_rollback_with_restarts_outside_unit() {
    local name
    name=$(first_follower)
    expected_down=("$name")
    assert roll_back "$name"
    for _ in 1 2 3; do
        assert on_host "$name" touch "$(data_directory)/member/snap/db"
        assert prints_step 'etcd-agentctl recover' "$name" diagnose
        assert output_contains 'PROBLEM rolled-back'
    done
    assert run_printed_step "$name"
    assert hashes_are_equal
}

# The alert must clear because the member was replaced, and not because an agent cannot be scraped.
scenario_advice_prometheus_alerts_on_rollback() {
    local name all_clear='count(etcd_agent_node_verdict{verdict="healthy"} == 1) == 3 unless on () ALERTS{severity="critical"}'
    name=$(first_follower)
    expected_down=("$name")
    assert for_each_host allow_prometheus
    assert start_prometheus
    assert prometheus_finds "$all_clear"
    assert roll_back "$name"
    assert prometheus_finds "ALERTS{alertname='EtcdMemberRolledBack',alertstate='firing',member='$name'}"
    assert exits_with 0 ctl "$name" recover --yes
    assert prometheus_finds "$all_clear"
    assert for_each_host restart_agent_with
}

# The agent's own mark was rolled back too, so etcd's panic is the only evidence.
scenario_advice_rollback_survives_edit_of_settings() {
    local name
    name=$(first_follower)
    expected_down=("$name")
    assert roll_back "$name"
    assert on_host "$name" sh -ec 'systemctl stop etcd-agent; rm /var/lib/etcd-agent/high-water.json'
    assert etcdctl_with_long_timeout "$(leader_host)" del "/etcd-agent/high-water/$(member_id "$name")" >/dev/null
    assert on_host "$name" sh -ec "touch $(settings_file); systemctl start etcd-agent"
    assert await 60 agent_responds "$name"
    assert prints_no_start "$name" diagnose
    assert output_contains 'PROBLEM rolled-back'
    assert run_printed_step "$name"
    assert hashes_are_equal
}

# The operator finds that host3 differs. Nothing but its database file remembers that once the alarm is disarmed.
scenario_advice_corrupt_member_is_not_started() {
    assert make_leader host1
    assert set_alarm ACTIVATE CORRUPT
    assert alerts_fire EtcdAlarm
    assert await 60 prints_step hashkv host3 health
    assert run_printed_step host3 hashkv
    assert prints_step differs host3 health
    assert run_printed_step host3 differs
    assert prints_step 'alarm disarm' host1 health
    assert run_printed_step host1 'alarm disarm'
    assert prints_no_start host3 diagnose
    assert output_contains suspected-corrupt
    consent=host3 assert run_printed_step host3
    assert output_contains 'Keep the old data'
    assert restore_cluster_state
}

# The maintenance record suggests a start, but the WAL is empty.
scenario_advice_data_lost_during_maintenance() {
    expected_down=(host3)
    assert exits_with 0 ctl host3 stop
    assert on_host host3 sh -c "truncate -s 0 $(data_directory)/member/wal/*.wal"
    assert prints_no_start host1 health
    assert prints_no_start host3 health
    assert exits_with 3 ctl host3 start
    consent=host3 assert follow_advice host1 health
    assert hashes_are_equal
}

scenario_advice_no_start_beside_fork() {
    local name
    # A clean stop saves host1's commit index. force-new-cluster discards the log beyond it, even if it has been applied.
    assert kill_etcd host2
    assert kill_etcd host3
    assert on_host host1 systemctl stop etcd
    assert append_setting ETCD_FORCE_NEW_CLUSTER=true host1
    assert on_host host1 systemctl start etcd
    assert remove_setting ETCD_FORCE_NEW_CLUSTER host1
    assert write_keys host1 /advice/forked 3
    assert prints_no_start host2 diagnose
    assert prints_no_start host2 health
    { ! ctl host2 start && [ "$(main_pid host2 etcd)" = 0 ]; } || abort "host2 was started"
    for name in host2 host3; do consent=$name assert follow_advice "$name" health; done
    assert restore_cluster_state
    assert has_keys host3 /advice/forked/ 3
}

# The fork has the same IDs. Its log is at first shorter than that of the cluster, which keeps serving, and then longer.
scenario_advice_fork_is_no_loss_of_the_cluster() {
    local name
    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert write_keys host1 /advice/original 20
    # The others would exit if the fork could tell them that it has removed them.
    assert block_peer_port host3
    assert append_setting ETCD_FORCE_NEW_CLUSTER=true host3
    assert on_host host3 systemctl start etcd
    assert remove_setting ETCD_FORCE_NEW_CLUSTER host3
    assert shows_first_screen host3 'Two clusters'
    assert output_lacks 'lost acknowledged writes'
    assert shows_first_screen host1 'Two clusters'
    [[ $(printed_steps | head -n 1) = *'cluster of host1 and host2 '*'on host3'* ]] || abort "host3 counts as part of the cluster: $output"
    assert await 180 overtake_cluster host3 host1
    assert await_high_water_mark "$(status_field host3 raftIndex)" host3
    assert on_host host3 systemctl stop etcd
    assert flush_firewall host3
    for name in "${cluster_hosts[@]}"; do
        assert shows_first_screen "$name" host3
        assert output_lacks 'lost acknowledged writes'
    done
    assert await 60 prints_step 'ctl recover' host3 health
    consent=host3 assert run_printed_step host3 'ctl recover'
    assert restore_cluster_state
    assert has_keys host3 /advice/original/ 20
}

# overtake_cluster HOST OTHER: writes to the first, and returns whether its log is then far longer than the other's.
overtake_cluster() {
    put_repeatedly /advice/fork lost 1000 "$1" && [ "$(status_field "$1" raftIndex)" -gt $(($(status_field "$2" raftIndex) + 3000)) ]
}

# Only the preflight finds the second fault, which has to be fixed first.
scenario_advice_diagnose_agrees_with_refusal() {
    expected_down=(host3)
    assert on_host host3 sh -ec "systemctl stop etcd; rm -r $(data_directory)/member"
    assert append_setting ETCD_FORCE_NEW_CLUSTER=true host3
    assert exits_with 3 ctl host3 recover --yes
    assert output_contains ETCD_FORCE_NEW_CLUSTER
    assert exits_with 1 ctl host3 diagnose
    assert output_contains ETCD_FORCE_NEW_CLUSTER
    [[ $(printed_steps | head -n 1) = remove* ]] || abort "the first step does not fix the setting: $output"
    remove_setting ETCD_FORCE_NEW_CLUSTER host3
    follow_advice host3 diagnose
}

# A backup has 5 keys and the database file 20. The disk has lost the file's later updates, but not the Raft snapshots.
scenario_advice_power_loss_of_single_member() {
    local name database
    database=$(host_root host1)$(data_directory)/member/snap/db
    for name in host2 host3; do assert exits_with 0 ctl "$name" leave --yes; done
    append_setting ETCD_SNAPSHOT_COUNT=10 host1
    assert write_keys host1 /advice/single 5
    assert exits_with 0 ctl host1 backup now
    assert write_keys host1 /advice/single 20
    assert on_host host1 systemctl stop etcd
    assert cp "$database" "$hosts_work/old.db"
    assert on_host host1 systemctl start etcd
    assert write_keys host1 /advice/single 40
    assert host_crash host1
    assert cat "$hosts_work/old.db" >"$database"
    remove_setting ETCD_SNAPSHOT_COUNT host1
    assert host_boot host1
    assert await 60 agent_responds host1
    consent=host1 assert follow_advice host1 health
    assert [ -z "$(printed_steps)" ]
    assert exits_with 0 ctl host1 health
    assert has_keys host1 /advice/single/ 20
    for name in host2 host3; do assert exits_with 0 ctl "$name" join "$(client_url host1)" --yes --settle 0; done
    assert restore_cluster_state
}

# host3 has writes that a fork lacks. The fork has overtaken its log and its agent's mark by the time that it boots.
scenario_advice_unique_writes_need_consent_and_are_kept() {
    local command leases
    assert make_leader host3
    assert host_crash host1
    assert write_keys host3 /advice/unique 3
    assert host_crash host2
    assert host_crash host3
    assert append_setting ETCD_FORCE_NEW_CLUSTER=true host1
    assert host_boot host1
    assert await 60 write_keys host1 /advice/fork 60
    assert remove_setting ETCD_FORCE_NEW_CLUSTER host1
    assert host_boot host3
    assert await 60 prints_step 'ctl recover' host3 diagnose
    for command in recover "join $(client_url host1)"; do
        # shellcheck disable=SC2086 # split into arguments
        assert exits_with 3 ctl host3 $command --yes
        assert output_contains loss-accepted
    done
    # The agent is killed while it verifies the new member.
    assert install_breakpoints host3
    assert set_breakpoint host3 started
    (await 120 grep -qs '"phase":"verify"' "$(host_root host3)/var/lib/etcd-agent/operation.json" && leases=$(lock_leases host1) &&
        on_host host3 systemctl kill -s KILL etcd-agent && clear_breakpoint host3 && revoke_leases host1 "$leases") &
    consent=host3 assert follow_advice host3 diagnose
    assert wait $!
    assert output_contains resuming
    assert output_contains 'Keep the old data'
    [[ $output != *'rm -r'* ]] || abort "a deletion is suggested"
    assert remove_drop_ins host3 etcd.service
    assert host_boot host2
    assert await 60 prints_step 'ctl recover' host2 diagnose
    consent=host2 assert run_printed_step host2
    assert restore_cluster_state
}

# The agent is installed on a cluster that requires a password. etcd 3.6 then does not even report its status.
scenario_advice_missing_credentials() {
    local state_file=/dev/stderr
    assert start_from 3.6
    assert for_each_host append_setting ETCD_CLIENT_CERT_AUTH=false
    assert step_on_each 'systemctl restart etcd'
    assert etcdctl_step host1 user add root:secret
    assert etcdctl_step host1 auth enable
    assert on_host host1 sh -ec 'systemctl stop etcd-agent; rm -r /var/lib/etcd-agent/*; systemctl start etcd-agent'
    assert reports_unknown host1 ETCD_AGENT_ETCD_USER
    assert on_host host1 install -m 0600 -o etcd /dev/stdin /etc/etcd.pass <<<secret
    assert restart_agent_with host1 'Environment=ETCD_AGENT_ETCD_USER=root ETCD_AGENT_ETCD_PASSWORD_FILE=/etc/etcd.pass'
    assert await 60 agent_reports_healthy host1
    assert etcdctl_step host1 --user root:secret auth disable
    assert restart_agent_with host1
    assert restore_cluster_state
}

# The data of host2 and host3 has the cluster version 3.5, which must not keep them from joining with 3.4.
scenario_advice_return_from_finished_upgrade() {
    local backup
    assert start_from 3.4
    assert exits_with 0 ctl host1 backup now
    backup=$(on_host host1 sh -c 'ls -t /var/lib/etcd-agent/backups/*.db | head -n 1')
    assert playbook_upgrade
    assert await 60 etcd_has_logged host2 '"cluster-version":"3.5"'
    assert for_each_host kill_etcd
    assert for_each_host prepare_old_version
    consent=host1,host2,host3 assert run_on_terminal host1 "etcd-agentctl restore $backup"
    consent=host2 assert run_printed_step host2 'ctl join'
    assert prints_step 'ctl join' host3 health
    assert output_lacks 'Install etcd'
    assert prints_step 'ctl join' host3 diagnose
    assert output_contains 'has replaced it'
    consent=host3 assert run_printed_step host3
    assert restore_cluster_state
    assert all_members_run "$(release 3.4)"
}

# Two reinstalled hosts bootstrap the original cluster again, which is empty. Only host1 has the rebuilt one's data.
scenario_advice_reinstalled_majority_does_not_replace_data() {
    local name
    assert write_keys host1 /advice/kept 3
    assert destroy_disks host2 host3
    assert rebuild
    assert restore_cluster_state
    assert destroy_disks host2 host3
    assert on_host host1 systemctl stop etcd
    for name in host2 host3; do assert on_host "$name" systemctl start --no-block etcd; done
    assert await 60 prints_step "To keep this member's writes" host1 diagnose
    assert output_contains 'This host has writes'
    for name in host2 host3; do assert kill_etcd "$name"; done
    assert rebuild
    assert restore_cluster_state
    assert has_keys host3 /advice/kept/ 3
}

# etcd first ran with its defaults, so each host is a cluster of one, with the same IDs and a loopback peer URL.
scenario_advice_first_boot_with_defaults() {
    local name
    assert for_each_host kill_etcd
    for name in "${cluster_hosts[@]}"; do
        assert on_host "$name" sh -ec 'systemctl stop etcd-agent; rm -r /var/lib/etcd/default /var/lib/etcd-agent/*
            mv /etc/default/etcd /root/settings; systemctl start etcd; mv /root/settings /etc/default/etcd
            systemctl restart etcd; systemctl start etcd-agent'
    done
    # The step alone does not show that the agent has found the other clusters, for which it scans every five seconds.
    assert await 60 health_mentions host1 'with its defaults'
    assert alerts_fire EtcdSplitBrain
    assert await 60 prints_step 'etcdctl member update' host1 health
    assert output_contains 'with its defaults'
    assert run_printed_step host1
    # The test's clients have written to each of the clusters.
    for name in host2 host3; do
        assert await 60 prints_step 'ctl join' host1 health
        consent=$name assert follow_advice host1 health
    done
    assert restore_cluster_state
    assert exits_with 0 ctl host3 health
}

# etcd-io/etcd#1488, #10828: the data belongs to the removed member, so the host has no listed ID to publish under.
scenario_advice_readded_with_old_data() {
    expected_down=(host3)
    assert make_leader host1
    assert write_keys host1 /advice/readded 20
    assert await 30 etcdctl_on host1 member remove "$(member_id host3)" >/dev/null
    assert shows_first_screen host1 'host3 is not a member'
    assert exits_with 0 ctl host1 health
    assert await 30 etcdctl_on host1 member add host3 --peer-urls "https://$(host_address host3):2380" >/dev/null
    assert on_host host3 systemctl restart --no-block etcd
    assert shows_first_screen host1 'host3 is down because its data belongs to'
    assert run_printed_step host1 'ctl recover'
    assert is_healthy_voter host3
    assert has_keys host3 /advice/readded/ 20
}

# etcd-io/etcd#3009, #11183: the agent is installed on the survivor, after a restart that did not help.
scenario_advice_two_hosts_gone() {
    local name
    assert write_keys host1 /advice/survivor 20
    assert on_host host1 sh -ec 'systemctl stop etcd-agent; rm -r /var/lib/etcd-agent/*'
    for name in host2 host3; do host_crash "$name" && host_disconnect "$name"; done
    assert kill_etcd host1
    assert on_host host1 sh -ec 'systemctl start --no-block etcd; systemctl start etcd-agent'
    assert shows_first_screen host1 'no quorum, because host2 and host3 do not respond'
    assert output_contains 'Bring back host2 or host3'
    consent=host2,host3 assert run_printed_step host1 'ctl rebuild'
    assert has_keys host1 /advice/survivor/ 20
    assert rejoin_after_crash host2 host3
}

# etcd-io/etcd#7447, #8169: the restored member is listed at localhost, so the one that is added cannot join.
scenario_advice_restore_without_peer_urls() {
    local name
    assert start_from 3.5
    assert write_keys host1 /advice/restored 20
    assert etcdctl_with_long_timeout host1 snapshot save "$(host_root host1)/root/saved.db" >/dev/null
    assert for_each_host kill_etcd
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" rm -r "$(data_directory)"; done
    assert on_host host1 sh -ec "etcdutl snapshot restore /root/saved.db --data-dir $(data_directory) 2>/dev/null
            chown -R etcd: /var/lib/etcd; systemctl start etcd"
    assert await 30 etcdctl_on host1 member add host2 --peer-urls "https://$(host_address host2):2380" >/dev/null
    assert shows_first_screen host1 'rebuild --dry-run'
    assert output_contains 'no quorum'
    assert output_contains localhost:2380
    consent=host2,host3 assert run_printed_step host1 'ctl rebuild'
    for name in host2 host3; do assert await 60 prints_step 'ctl join' "$name" health; consent=$name assert run_printed_step "$name" 'ctl join'; done
    assert restore_cluster_state
    assert has_keys host3 /advice/restored/ 20
}

# The same restore on every host makes three clusters of one member, each listed at localhost.
scenario_advice_restore_without_peer_urls_everywhere() {
    local name
    assert start_from 3.5
    assert write_keys host1 /advice/restored 20
    for name in "${cluster_hosts[@]}"; do
        assert etcdctl_with_long_timeout host1 snapshot save "$(host_root "$name")/root/saved.db" >/dev/null 2>&1
    done
    assert for_each_host kill_etcd
    for name in "${cluster_hosts[@]}"; do
        assert on_host "$name" sh -ec "rm -r $(data_directory); etcdutl snapshot restore /root/saved.db --data-dir $(data_directory) 2>/dev/null
            chown -R etcd: /var/lib/etcd; systemctl start etcd"
    done
    assert await 90 prints_step 'member update' host1 health
    assert output_contains localhost:2380
    assert run_printed_step host1 'member update'
    for name in host2 host3; do
        assert await 60 prints_step "ctl join $(client_url host1)" "$name" health
        consent=$name assert run_printed_step "$name" "ctl join $(client_url host1)"
        # Clients keep writing to this host, which must not hide that it is a cluster of its own.
        assert output_contains 'clients have used its etcd as a cluster of one'
    done
    assert await 60 prints_step accept-rollback host1 health
    consent=host1 assert run_printed_step host1 accept-rollback
    assert restore_cluster_state
    assert has_keys host3 /advice/restored/ 20
}

# The only member adds a second one with a mistyped address, at which a port happens to be open.
scenario_advice_member_add_costs_quorum() {
    local name
    assert make_leader host1
    assert exits_with 0 ctl host3 leave --yes
    assert exits_with 0 ctl host2 leave --yes
    assert await 30 etcdctl_on host1 member add host2 --peer-urls "https://$(host_address host1):2381" >/dev/null
    assert shows_first_screen host1 'rebuild --dry-run'
    consent=$(host_address host1) assert run_printed_step host1 'ctl rebuild'
    for name in host2 host3; do assert exits_with 0 ctl "$name" join "$(client_url host1)" --yes --settle 0; done
    assert restore_cluster_state
}

# Each agent can query only its own member. Sending the operator to the other hosts would be a circle.
scenario_advice_client_urls_lead_to_localhost() {
    local name
    assert for_each_host append_setting ETCD_ADVERTISE_CLIENT_URLS=https://localhost:2379
    assert step_on_each 'systemctl restart etcd'
    assert shows_first_screen host1 'only a loopback'
    assert [ -z "$(printed_steps | grep -F 'etcd-agentctl health')" ]
    for name in "${cluster_hosts[@]}"; do sed -i '$d' "$(host_root "$name")$(settings_file)"; done
    assert step_on_each 'systemctl restart etcd'
    assert restore_cluster_state
}

# The stop that a recovery needs would be refused, and the agent's own endpoint is not at fault for a missing file.
scenario_advice_no_detours() {
    local ssl=/etc/ssl/etcd/ssl
    assert make_leader host1
    assert on_host host3 systemctl stop etcd
    assert exits_with 3 ctl host2 recover --dry-run
    assert output_lacks 'etcd-agentctl stop'
    assert output_contains 'run on host3'
    assert on_host host3 systemctl start etcd
    assert on_host host2 sh -ec "mv $ssl/ca.pem /root; : >$ssl/ca.pem; systemctl restart etcd-agent"
    assert await 60 agent_responds host2
    assert shows_first_screen host2 ca.pem
    assert output_lacks ETCD_AGENT_ENDPOINT
    assert output_lacks unreachable:
    assert output_lacks firewalls
    assert on_host host2 mv /root/ca.pem "$ssl"
    assert on_host host2 systemctl kill -s STOP etcd
    assert shows_first_screen host2 suspended
    assert output_lacks Pipeline
    assert on_host host2 systemctl kill -s CONT etcd
    assert restore_cluster_state
}

# rejoin_after_crash HOST…: boots hosts of the old cluster one after the other, and joins each as its agent says.
rejoin_after_crash() {
    local name
    for name; do
        assert host_reconnect "$name"
        assert host_boot "$name"
        assert await 60 prints_step 'ctl join' "$name" health
        consent=$name assert run_printed_step "$name" 'ctl join'
    done
    assert restore_cluster_state
}

# --- Checks and fixtures ---------------------------------------------------------------------------

prints_no_start() { ! prints_step 'ctl start' "$@" || fail "a start is suggested: $output"; }

# reports_unknown HOST SETTING: the agent must name the setting, and neither report an outage nor suggest a repair.
reports_unknown() {
    local command
    for command in health diagnose; do
        output=$(ctl "$1" "$command" 2>&1)
        log "$1# etcd-agentctl $command"$'\n'"$output"
        assert output_contains "$2"
        ! grep -E 'is unavailable|etcd-agentctl (join|recover|rebuild|restore|start)' <<<"$output" || abort
    done
}

# host1 and host2 acknowledge writes that host3 lacks, and go down. host2 then gets its older disk back, with the agent's files.
restore_host_while_others_are_down() {
    local key
    key=/etcd-agent/high-water/$(member_id host2)
    assert make_leader host1
    assert on_host host2 sh -ec 'systemctl stop etcd-agent; systemctl stop etcd
        cp -a /var/lib/etcd /var/lib/old-disk; cp -a /var/lib/etcd-agent /var/lib/old-agent; systemctl start etcd etcd-agent'
    assert await 60 member_is_healthy host2
    assert kill_etcd host3
    assert write_keys host1 /advice/acknowledged 20
    assert await_high_water_mark "$(status_field host1 raftIndex)" host2
    # An agent publishes its mark at most once a minute, and when it starts.
    assert etcdctl_with_long_timeout host1 del "$key" >/dev/null && assert on_host host2 systemctl restart etcd-agent &&
        assert await 30 has_keys host1 "$key" 1 &&
        assert kill_etcd host2 && assert on_host host2 systemctl stop etcd-agent && assert kill_etcd host1 &&
        assert replace_directory host2 /var/lib/etcd /var/lib/old-disk && assert replace_directory host2 /var/lib/etcd-agent /var/lib/old-agent &&
        assert on_host host2 systemctl start etcd-agent && assert on_host host3 systemctl start --no-block etcd && assert await 60 agent_responds host2
}

# has_rollback_gauge MEMBER VALUE HOST
has_rollback_gauge() { api "$3" /metrics | grep -x "etcd_agent_member_rolled_back{member=\"$1\",.*} $2" >/dev/null; }
