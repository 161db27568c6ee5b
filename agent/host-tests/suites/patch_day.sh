# shellcheck shell=bash
# Host scenarios for the rollouts that a client runs. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# With host1 as the leader, the order is host2, host3, host1. The secret must appear nowhere.
logged_patch=(sh -c 'echo "$MEMBER_NAME" >>/root/patched; breakpoint command' sh --token=hunter2)
logging_hooks=(--before 'echo "before $MEMBER_NAME $MEMBER_HOST $(hostname)" >>/root/hooks; breakpoint "before-$MEMBER_NAME" # hunter2'
    --after 'breakpoint "after-$MEMBER_NAME"; echo "after $MEMBER_NAME" >>/root/hooks')

scenario_patch_day_is_shown_and_paused() {
    local name
    expected_down=("${cluster_hosts[@]}")
    assert prepare_patch_day
    assert set_breakpoint host2 command
    start_patch_day "${logging_hooks[@]}" -- "${logged_patch[@]}"
    assert await 120 is_at_breakpoint host2
    for name in "${cluster_hosts[@]}"; do
        assert shows_first_screen "$name" 'kernel CVE'
        assert exits_with 0 ctl "$name" rollout
        log "$output"
        assert output_contains "by ops through sudo from $admin_host"
        assert output_contains 'kernel CVE'
        assert history_mentions "$name" 'rolling restart with sh ongoing'
    done
    assert exits_with 3 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes -- true
    log "$output"
    assert output_contains no-other-rollout

    assert exits_with 0 ctl host3 rollout pause --reason lunch
    assert clear_breakpoint host2
    assert await 120 job_has_printed 'was paused by'
    assert [ "$(on_admin cat /root/hooks | xargs)" = "before host2 host2 $admin_host after host2" ]
    assert exits_with 0 ctl host1 rollout resume
    assert exits_with 0 ctl host2 rollout watch
    log "$output"
    wait_for_background && log "$output"
    assert [ "$exit_status" = 0 ]
    assert [ "$(patched_hosts)" = 'host1 host2 host3' ]
    for name in "${cluster_hosts[@]}"; do
        assert exits_with 1 on_host "$name" sh -c 'journalctl -u etcd-agent | grep hunter2 || grep -r hunter2 /var/lib/etcd-agent'
    done
    # The audit log has the progress, but not the heartbeats.
    assert exits_with 0 on_host host1 journalctl -u etcd-agent --grep /report
    assert exits_with 1 grep -vE '"members"|^-- ' <<<"$output"
    assert exits_with 0 etcdctl_with_long_timeout host1 get --prefix /etcd-agent/
    assert output_lacks hunter2
}

# The client is killed at each step of the second member's turn.
scenario_patch_day_client_is_killed() {
    local step target left name
    expected_down=("${cluster_hosts[@]}")
    for step in before-host3 stop command off after-host3; do
        target=host3 left=host1
        [[ $step != *-host3 ]] || target=$admin_host
        [ "$step" != before-host3 ] || left=host3,host1
        assert prepare_patch_day
        assert set_breakpoint "$target" "$step"
        start_patch_day --reboot "${logging_hooks[@]}" -- "${logged_patch[@]}"
        assert complete_reboot host2
        [ "$step" != after-host3 ] || assert complete_reboot host3
        if [ "$step" = off ]; then assert await_shutdown host3; else assert await 120 is_at_breakpoint "$target"; fi || abort
        assert signal_job KILL .
        [ "$step" = off ] || assert clear_breakpoint "$target"
        [[ $step = *-host3 ]] || assert complete_reboot host3
        assert await_idle_cluster
        for name in "${cluster_hosts[@]}"; do assert await 60 names_members_left "$name" "$left" || abort "$output"; done
        assert shows_first_screen host2 '--after has not completed for host3'
        assert history_mentions host1 'rolling reboot after sh unfinished'

        assert make_leader host1
        assert patches_all_hosts "${left/,/ }" on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 "$(ctl host2 health | grep -o -- '--members=.*')" \
            --reason 'kernel CVE' --reboot "${logging_hooks[@]}" -- "${logged_patch[@]}"
        assert [ "$(patched_hosts)" = 'host1 host2 host3' ]
        if [ "$step" != before-host3 ]; then
            assert shows_first_screen host2 'you have run the line of --after for host3'
            assert exits_with 0 ctl host2 rollout abort
        fi
        assert await 30 has_no_unfinished_run host3
    done
}

scenario_patch_day_hooks_without_command() {
    expected_down=(host3)
    # The breakpoints have changed etcd's unit.
    assert prepare_patch_day
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0 --if-required
    assert await_idle_cluster
    assert make_leader host1
    assert collect_report
    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --if-required "${logging_hooks[@]}"
    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --reboot --if-required "${logging_hooks[@]}"
    assert on_admin test ! -e /root/hooks
    assert verify_report

    assert exits_with 1 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --before 'exit 7' --after true
    log "$output"
    assert output_contains '--before failed for host2 with exit status 7'
    assert output_contains '--after has not completed for host2'
    assert exits_with 0 ctl host1 rollout abort
    assert verify_report

    # The hooks must leave the input to the command.
    assert exits_with 0 on_admin sh -c 'echo input | "$@"' sh etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 --members host3 \
        --before cat -- sed 's/.*/<&>/'
    assert output_contains '<input>'
    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 --members host3 "${logging_hooks[@]}"
    log "$output"
    assert [ "$(on_admin cat /root/hooks | xargs)" = "before host3 host3 $admin_host after host3" ]
    assert history_mentions host3 'rolling restart: host3'
}

scenario_patch_day_file_is_missing() {
    local name argument restart=(on_admin env --chdir=/root etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0)
    assert prepare_patch_day
    for name in host1 host2; do assert on_host "$name" touch '/root/new etcd.tar' /home/ops/etcd.deb; done
    for argument in '/root/new etcd.tar' '--file=/root/new etcd.tar' etcd.deb; do
        assert exits_with 3 "${restart[@]}" -- true "$argument"
        log "$output"
        assert output_contains 'is missing, but exists on host1 and host2'
    done
    # What no host has, or only one that is left out, may be the command's result.
    assert exits_with 0 "${restart[@]}" --dry-run -- true /etc/hosts --file=/etc/passwd ../ops /root/result https://example.org/etcd.deb 3.6.17
    assert exits_with 0 "${restart[@]}" --dry-run --members host3 -- true etcd.deb
    assert exits_with 0 "${restart[@]}" --dry-run --override same-files --reason 'only two need it' -- true etcd.deb

    on_host "$admin_host" install -m 0755 /dev/stdin /root/patch <<<$'#!/bin/sh\necho "$MEMBER_NAME" >>/root/patched'
    assert exits_with 3 "${restart[@]}" -- sh ./patch
    log "$output"
    assert output_contains 'exists on this machine'
    assert exits_with 3 "${restart[@]}" -- ./patch
    log "$output"
    assert verify_report
    assert on_admin env --chdir=/root sh -c "$(grep -o 'scp -p .*' <<<"$output")"
    expected_down=("${cluster_hosts[@]}")
    assert exits_with 0 "${restart[@]}" -- ./patch
    assert [ "$(patched_hosts)" = 'host1 host2 host3' ]
}

# host1 is the first in the list, and so gets the reports until it is cut off from the other members.
scenario_patch_day_outlasts_timer_and_partition() {
    expected_down=("${cluster_hosts[@]}")
    assert prepare_patch_day
    assert enable_authentication
    assert make_leader host3
    assert set_breakpoint "$admin_host" before-host2
    start_patch_day --members host2 "${logging_hooks[@]}" -- "${logged_patch[@]}"
    assert await 120 is_at_breakpoint "$admin_host"
    assert exits_with 3 ctl host3 defragment --cluster --yes
    log "$output"
    assert output_contains 'Rolling restart, requested by'

    assert cut_off_from host1 host2 host3
    assert await 60 has_no_leader host1
    assert clear_breakpoint "$admin_host"
    wait_for_background && log "$output"
    assert [ "$exit_status" = 3 ]
    assert output_lacks 'Dry run'
    assert [ -z "$(patched_hosts)" ]
    assert [ "$(on_admin tail -n 1 /root/hooks)" = 'after host2' ]
    assert [ "$(rollout_state host3)" = failed ]
    assert in_network_of host1 nft delete table inet test
    assert await_idle_cluster

    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 -- "${logged_patch[@]}"
    assert exits_with 0 etcdctl_with_long_timeout "$(leader_host)" auth disable
}

scenario_patch_day_host_is_broken() {
    local segment restart=(on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0)
    expected_down=(host2)
    assert prepare_patch_day
    assert set_breakpoint "$admin_host" after-host2
    # The next member's log is damaged while it still serves.
    start_patch_day "${logging_hooks[@]}" -- "${logged_patch[@]}"
    assert await 120 is_at_breakpoint "$admin_host"
    segment=$(on_host host3 sh -c 'ls "$1"/member/wal/*.wal | head -n 1' sh "$(data_directory)")
    assert on_host host3 sh -c 'head -c 16 "$1" >/root/head && printf %016d 0 | dd of="$1" conv=notrunc status=none' sh "$segment"
    assert clear_breakpoint "$admin_host"
    wait_for_background && log "$output"
    assert [ "$exit_status" = 3 ]
    assert output_contains member/wal
    assert [ "$(patched_hosts)" = host2 ]
    assert on_host host3 dd if=/root/head of="$segment" conv=notrunc status=none
    assert await 60 names_members_left host2 host3,host1
    assert exits_with 0 ctl host2 rollout abort
    assert await 120 exits_with 0 ctl host3 restart --dry-run
    assert await_idle_cluster

    # The command forgets daemon-reload.
    assert exits_with 1 "${restart[@]}" --members host2 -- sh -c 'printf "[Service]\nEnvironment=A=1\n" >/run/systemd/system/etcd.service.d/a.conf'
    log "$output"
    assert output_contains daemon-reload
    assert on_host host2 sh -c 'rm /run/systemd/system/etcd.service.d/a.conf && systemctl daemon-reload'
    assert await_idle_cluster

    # The operator stops etcd after the failure.
    assert add_drop_in host2 etcd.service '[Unit]' StartLimitIntervalSec=0 '[Service]' Restart=no 'ExecStartPre=/usr/bin/test ! -e /run/broken'
    assert exits_with 1 "${restart[@]}" --members host2 -- touch /run/broken
    log "$output"
    assert exits_with 0 ctl host2 stop
    assert stays_down_until_start
}

# --- Fixtures --------------------------------------------------------------------------------------

prepare_patch_day() {
    local name
    assert create_operator
    assert for_each_host install_breakpoints
    assert make_leader host1
    assert cp "$(host_root host1)/usr/local/bin/breakpoint" "$(host_root "$admin_host")/usr/local/bin/"
    for name in "${cluster_hosts[@]}" "$admin_host"; do assert on_host "$name" rm -f /root/patched /root/hooks; done
}

start_patch_day() { start_job "$admin_host" etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 --reason 'kernel CVE' "$@"; }

# Prints each host as often as it was patched.
patched_hosts() {
    local name
    for name in "${cluster_hosts[@]}"; do on_host "$name" cat /root/patched 2>/dev/null; done | xargs
}

# names_members_left HOST MEMBERS
names_members_left() {
    local command
    for command in health rollout; do
        output=$(ctl "$1" "$command" 2>&1) && grep -qE "repeat the command with --members=$2\$" <<<"$output" || return 1
    done
}

has_no_unfinished_run() { ! health_mentions "$1" 'rollout abort'; }
