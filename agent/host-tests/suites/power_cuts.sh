# shellcheck shell=bash
# Host scenarios that cut the power in every phase of an operation.
#
# The agent blocks at each cut point that it reaches for the first time: when a phase has done its work but the next
# checkpoint is not yet written, and after each move of etcd's data. The host is then killed and booted. The operation
# is repeated until it succeeds without a power cut, so the cut points need not be listed here. The disk loses what was not
# synced, but ext4 commits all earlier renames with any fsync, so only a missing fsync of a file's content is certain to show.
# shellcheck disable=SC2034,SC2046,SC2154 # variables are shared with test.sh; lease lists are split intentionally

scenario_power_cuts_during_recover() {
    local old_members
    assert select_victim
    # With these settings, a start without data would form a second cluster.
    member_settings "$victim" "$victim" >"$(host_root "$victim")/etc/default/etcd"
    assert install_cut_points "$victim"
    while :; do
        ! member_is_healthy "$victim" || { assert await_idle_cluster && assert roll_back "$victim"; } || abort
        old_members=$(member_list)
        assert run_with_power_cuts "$victim" recover --yes --settle 0
        if [ "$(member_list)" = "$old_members" ]; then
            assert [ "$cuts" -gt 0 ]
            assert on_host "$victim" test -s "$(data_directory)/member/snap/db"
            assert await 60 panicked_since "$victim" "$boot_cursor"
        else
            assert is_healthy_voter "$victim"
            assert hashes_are_equal
        fi
        [ "$cuts" -gt 0 ] || break
    done
    assert was_cut_after_move
    assert remove_cut_points "$victim"
}

# The new host may serve the cluster that its etcd package bootstrapped until that cluster's data is moved away.
scenario_power_cuts_during_join() {
    local old_members endpoint old_hosts=("${cluster_hosts[@]}")
    endpoint=$(client_url "${cluster_hosts[0]}")
    old_members=$(member_list)
    assert create_joining_host
    other_cluster_id=$(printf '%x' "$(status_field "$spare" cluster_id)")
    while :; do
        assert run_with_power_cuts "$spare" join "$endpoint" --yes --settle 0
        if [ "$(member_list)" = "$old_members" ]; then
            assert [ "$cuts" -gt 0 ]
            continue
        fi
        set_cluster_hosts "${old_hosts[@]}" "$spare"
        assert is_healthy_voter "$spare"
        assert hashes_are_equal
        assert await_idle_cluster
        [ "$cuts" -gt 0 ] || break
        # Start over with a new host, and carry over the list of cut points.
        assert cp "$(host_root "$spare")$cut_points_file" "$hosts_work/cut-points"
        assert discard_member "$spare"
        assert create_joining_host
        cat "$hosts_work/cut-points" >"$(host_root "$spare")$cut_points_file"
    done
    assert was_cut_after_move
    assert discard_member "$spare"
}

create_joining_host() { create_spare_host bootstrapped && on_host "$spare" systemctl restart etcd && install_cut_points "$spare"; }

discard_member() {
    await 60 etcdctl_on "${cluster_hosts[0]}" member remove "$(member_id "$1")" >/dev/null 2>&1 && host_destroy "$1" && forget_member "$1"
}

# run_with_power_cuts HOST ARGUMENT…: runs etcd-agentctl, and cuts the power at each new cut point until the operation
# has finished or has been undone. Stores the number of cuts in $cuts.
run_with_power_cuts() {
    local name=$1 leader points
    cuts=0
    cut_host=$name
    sync_disk "$name"
    run_in_background ctl "$@"
    await 120 is_at_cut_point_or "$name" has_exited "$background_pid" || abort "timed out: $(cat "$hosts_work/background.out")"
    while is_at_cut_point "$name"; do
        log "    power cut $(tail -n 1 "$(host_root "$name")$cut_points_file")"
        cuts=$((cuts + 1))
        boot_cursor=$(journal_cursor "$name")
        # The hook cannot sync its list, which would commit the agent's changes too.
        points=$(cat "$(host_root "$name")$cut_points_file")
        assert host_crash "$name"
        assert echo "$points" >"$(host_root "$name")$cut_points_file"
        leader=$(leader_host)
        revoke_leases "$leader" $(lock_leases "$leader")
        { host_start "$name" && await 120 is_at_cut_point_or "$name" operation_has_ended "$name"; } ||
            abort "the operation neither finished nor was undone: $(cat "$(host_root "$name")/var/lib/etcd-agent/operation.json")"
    done
    wait_for_background
    [ "$cuts" -gt 0 ] || [ "$exit_status" = 0 ] || abort "exit status $exit_status: $output"
    await 60 has_no_disruption_record || fail "the disruption record was left behind"
}

# is_at_cut_point_or HOST COMMAND…
is_at_cut_point_or() { is_at_cut_point "$1" || "${@:2}"; }
is_at_cut_point() { [ -e "/proc/$(host_init_pid "$1")/root/run/etcd-agent/cut-point" ]; }

# The agent accepts a new operation only when crash recovery has no pending cleanup.
operation_has_ended() {
    ! grep -qs '^{[^{]*"state":"running"' "$(host_root "$1")/var/lib/etcd-agent/operation.json" &&
        api "$1" /metrics | grep -x 'etcd_agent_pending_work{.*"cleanup"} 0' >/dev/null
}

has_no_disruption_record() { [ -z "$(etcdctl_with_long_timeout "$(leader_host)" get /etcd-agent/disruption 2>&1)" ]; }

# Guards against a hook that no longer recognizes the checkpoint or the moves, and therefore never blocks.
was_cut_after_move() { grep -q 'after the move' "$(host_root "$cut_host")$cut_points_file"; }

cut_points_file=/var/lib/etcd-agent/cut-points

# At boot, the agent starts only after etcd has started or failed, so that a race between the two cannot hide an
# unsafe start.
install_cut_points() {
    local directory
    directory=$(host_root "$1")
    assert cc -shared -fPIC -O2 -o "$directory/usr/local/lib/rename_hook.so" "$programs/rename_hook.c"
    install -m 0755 /dev/stdin "$directory/usr/local/bin/rename-hook" <<'END'
#!/bin/sh
cd /var/lib/etcd-agent || exit
running_phase() { sed -n 's/^{[^{]*"state":"running","phase":"\([^"]*\)".*/\1/p' "$1" 2>/dev/null; }
phase=$(running_phase operation.json)
case $1:$3 in
    before:*/operation.json)
        next=$(running_phase "$2")
        # Cutting the power before an undo's result is written would only repeat the previous cut.
        [ -n "$next" ] || [ "$phase" = cleanup ] || exit
        event="before the checkpoint of ${next:-the result}"
        ;;
    after:/var/lib/etcd/*/*/*) exit ;;
    after:/var/lib/etcd/*) name=${3##*/}; event="after the move to ${name%%-*}" ;;
    *) exit ;;
esac
[ -n "$phase" ] && ! grep -qxF "in $phase, $event" cut-points || exit
echo "in $phase, $event" >>cut-points
touch /run/etcd-agent/cut-point
exec sleep infinity
END
    printf '%s\n' '[Unit]' After=etcd.service '[Service]' Environment=LD_PRELOAD=/usr/local/lib/rename_hook.so >"$directory$cut_points_drop_in"
    on_host "$1" install -o etcd /dev/null "$cut_points_file" && on_host "$1" sh -c 'systemctl daemon-reload && systemctl restart etcd-agent'
}
