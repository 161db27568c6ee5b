# shellcheck shell=bash
# Host scenarios for the defragmentation of a database that is large enough for a stop. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2046,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_defragment_stops_members() {
    local name since=$EPOCHSECONDS
    expected_down=("${cluster_hosts[@]}")
    assert fragment_database
    assert exits_with 0 ctl host1 defragment --dry-run
    assert output_contains 'etcd is stopped meanwhile on host1'
    assert exits_with 0 ctl host1 defragment --cluster --dry-run
    log "$output"
    assert output_lacks online
    assert exits_with 0 ctl host1 defragment --cluster --yes
    log "$output"
    for name in "${cluster_hosts[@]}"; do
        assert was_defragmented "$name"
        assert [ "$(count_defragmentations "$name" "$since")" = 0 ]
    done
    assert hashes_are_equal
}

scenario_defragment_stays_online() {
    local pid
    assert select_victim
    assert fragment_database
    pid=$(main_pid "$victim" etcd)

    assert append_setting ETCD_MAX_WALS=7 "$victim"
    assert exits_with 0 ctl "$victim" defragment --dry-run
    assert output_contains 'because a restart could apply pending changes'
    assert remove_setting ETCD_MAX_WALS "$victim"

    assert on_host "$victim" sh -c 'for tool in /usr/bin/etcd?tl; do chmod a-x "$tool"; done'
    assert exits_with 0 ctl "$(other_host "$victim")" defragment --cluster --dry-run
    log "$output"
    assert output_contains "etcd stays online on $victim, because no usable etcdutl"
    assert exits_with 0 ctl "$victim" defragment
    log "$output"
    assert output_contains 'Its clients had to wait'
    assert on_host "$victim" sh -c 'chmod a+x /usr/bin/etcd?tl'
    assert was_defragmented "$victim"
    assert [ "$(main_pid "$victim" etcd)" = "$pid" ]
    assert hashes_are_equal
    # The observer may or may not have noticed the pause, but it notices a restart.
    assert exits_with 0 ctl "$victim" restart --settle 0
}

scenario_defragment_with_separate_wal_directory() {
    local wal=/srv/etcd/wal
    assert select_victim
    assert on_host "$victim" install -d -o etcd -g etcd -m 0700 /srv/etcd
    assert move_while_stopped "$(data_directory)/member/wal" "$wal"
    assert switch_layout flags "ETCD_WAL_DIR=$wal"
    assert defragments_offline
    assert move_while_stopped "$wal" "$(data_directory)/member/wal"
    assert switch_layout environment_file
}

scenario_defragment_with_authentication() {
    assert select_victim
    # etcd's HTTP gateway, through which the database is filled, takes no client certificate as a user.
    assert fragment_database
    assert enable_authentication
    assert defragments_offline
    assert etcdctl_step host1 auth disable
}

# etcd grants no lock during the alarm, so the members stay online.
scenario_defragment_under_nospace() {
    local name
    expected_down=("${cluster_hosts[@]}")
    for name in "${cluster_hosts[@]}"; do assert append_setting "ETCD_QUOTA_BACKEND_BYTES=$((256 << 20))" "$name"; done
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
    assert fragment_database
    fill_wal 200 2>/dev/null
    assert await 60 has_nospace_alarm
    assert exits_with 3 ctl host1 defragment
    log "$output"
    assert exits_with 0 ctl host1 alarms clear --yes --keep-revisions 0
    log "$output"
    for name in "${cluster_hosts[@]}"; do
        assert was_defragmented "$name"
        assert remove_setting ETCD_QUOTA_BACKEND_BYTES "$name"
    done
    assert hashes_are_equal
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0
}

scenario_defragment_yields_to_quorum() {
    local other
    assert select_victim
    other=$(other_host "$victim")
    assert install_defragment_steps "$victim"
    assert fragment_database
    assert on_host "$victim" install -o etcd /dev/null /run/etcd-agent/hold-in-tool
    run_in_background ctl "$victim" defragment
    assert await 120 on_host "$victim" test -e /run/etcd-agent/held
    assert on_host "$other" systemctl stop etcd
    assert await 30 member_is_healthy "$victim"
    assert on_host "$other" systemctl start etcd
    on_host "$victim" rm /run/etcd-agent/hold-in-tool /run/etcd-agent/held
    wait_for_background
    log "$output"
    assert output_contains 'the quorum needed this member'
    assert has_no_swap_leftovers "$victim"
    assert ends_incident
    assert remove_defragment_steps "$victim"
}

scenario_defragment_survives_killed_agent() {
    disturb_each_step kill_agent_and_its_lease
}

scenario_defragment_survives_killed_tool() {
    disturb_each_step kill_defragment_tool
}

scenario_defragment_survives_power_cuts_at_each_step() {
    disturb_each_step cut_power
}

scenario_defragment_survives_full_disk() {
    disturb_each_step fill_disk
}

scenario_defragment_survives_start_by_service() {
    disturb_each_step start_requiring_service
}

# --- Disturbances ----------------------------------------------------------------------------------

# The places at which install_defragment_steps can hold the procedure.
defragment_steps=(before-tool in-tool after-tool start-blocked file-replaced)

# disturb_each_step COMMAND: whatever the result, the member must keep every key through a snapshot and a further restart.
disturb_each_step() {
    local step
    assert select_victim
    assert install_defragment_steps "$victim"
    for step in "${defragment_steps[@]}"; do
        [[ $1 != kill_defragment_tool || $step = *-tool ]] || continue
        assert fragment_database
        assert on_host "$victim" install -o etcd /dev/null "/run/etcd-agent/hold-$step"
        run_in_background ctl "$victim" defragment
        assert await 120 on_host "$victim" test -e /run/etcd-agent/held
        assert "$1" "$victim"
        on_host "$victim" rm -f "/run/etcd-agent/hold-$step" /run/etcd-agent/held
        wait_for_background
        log "    $step: exit status $exit_status: $(tail -n 3 <<<"$output" | xargs -d '\n')"
        on_host "$victim" rm -f /var/filler
        on_host "$victim" systemctl stop requiring.service
        [ "$exit_status" != 0 ] || assert was_defragmented "$victim"
        assert await_idle_cluster
        assert has_no_swap_leftovers "$victim"
        assert put_repeatedly /after "$step" 150
        assert exits_with 0 ctl "$victim" restart --settle 0
        assert hashes_are_equal
    done
    assert remove_defragment_steps "$victim"
}

kill_agent_and_its_lease() {
    local leader leases
    leader=$(leader_host)
    mapfile -t leases < <(lock_leases "$leader")
    kill_agent "$1" || return 1
    revoke_leases "$leader" "${leases[@]}"
    return 0
}

kill_defragment_tool() { on_host "$1" pkill -KILL -f -- 'defrag --data-dir'; }

cut_power() {
    local leader
    host_crash "$1" || return 1
    leader=$(leader_host)
    revoke_leases "$leader" $(lock_leases "$leader")
    host_start "$1" && await 120 agent_responds "$1"
}

# Leaves less than the tool needs, but enough for etcd's WAL once the tool's file is gone.
fill_disk() { on_host "$1" sh -c 'fallocate -l $(($(df -B 1 --output=avail /var | tail -n 1) - 10000000)) /var/filler'; }

start_requiring_service() {
    on_host "$1" systemctl start --no-block requiring.service && await 30 has_been_started "$1"
}

has_been_started() { ! etcd_is_inactive "$1"; }

# install_defragment_steps HOST: a wrapper of the tool and a hook on rename(2) wait at each step that has a file hold-STEP.
install_defragment_steps() {
    local directory tool=etcdutl
    directory=$(host_root "$1")
    [ -x "$directory/usr/bin/etcdutl" ] || tool=etcdctl
    assert cc -shared -fPIC -O2 -o "$directory/usr/local/lib/rename_hook.so" "$programs/rename_hook.c"
    install -m 0755 /dev/stdin "$directory/usr/local/bin/hold" <<'END'
#!/bin/sh
[ -e "/run/etcd-agent/hold-$1" ] || exit 0
touch /run/etcd-agent/held
while [ -e "/run/etcd-agent/hold-$1" ]; do sleep 0.1; done
END
    install -m 0755 /dev/stdin "$directory/usr/local/bin/rename-hook" <<'END'
#!/bin/sh
case $1:$3 in
    after:*/.touch) exec /usr/local/bin/hold start-blocked ;;
    after:*/db) exec /usr/local/bin/hold file-replaced ;;
esac
END
    install -m 0755 /dev/stdin "$directory/usr/local/bin/$tool" <<'END'
#!/bin/sh
tool=/usr/bin/${0##*/}
case $* in 'defrag --data-dir='*) ;; *) exec "$tool" "$@" ;; esac
/usr/local/bin/hold before-tool
"$tool" "$@" &
if [ -e /run/etcd-agent/hold-in-tool ]; then
    until [ -n "$(find "${2#*=}/" -name 'db.tmp*')" ]; do :; done
    kill -STOP $! && /usr/local/bin/hold in-tool && kill -CONT $!
fi
wait $! && /usr/local/bin/hold after-tool
END
    printf '%s\n' '[Service]' Environment=LD_PRELOAD=/usr/local/lib/rename_hook.so >"$directory$cut_points_drop_in"
    printf '%s\n' '[Unit]' Requires=etcd.service After=etcd.service '[Service]' Type=oneshot ExecStart=true \
        >"$directory/etc/systemd/system/requiring.service"
    append_setting ETCD_SNAPSHOT_COUNT=100 "$1"
    on_host "$1" sh -c 'systemctl daemon-reload && systemctl restart etcd-agent' && await_idle_cluster &&
        exits_with 0 ctl "$1" restart --settle 0 && sync_disk "$1"
}

remove_defragment_steps() {
    on_host "$1" sh -c 'rm /usr/local/bin/etcd?tl' && remove_setting ETCD_SNAPSHOT_COUNT "$1" && remove_cut_points "$1" &&
        await_idle_cluster && exits_with 0 ctl "$1" restart --settle 0
}

# --- Fixtures --------------------------------------------------------------------------------------

defragments_offline() {
    fragment_database && exits_with 0 ctl "$victim" defragment && output_contains 'etcd was stopped meanwhile' &&
        was_defragmented "$victim" && hashes_are_equal
}

has_nospace_alarm() { [[ $(etcdctl_with_long_timeout host1 alarm list) = *NOSPACE* ]]; }
