# shellcheck shell=bash
# Long host scenarios, run with --all. Sourced after scenarios.sh, whose conventions apply.
# shellcheck disable=SC2034,SC2046,SC2086,SC2154 # variables are shared with test.sh; lease lists are split intentionally

scenario_etcd_that_does_not_start_again_stops_the_rollout() {
    local follower leader started=$SECONDS
    follower=$(first_follower)
    leader=$(leader_host)
    down=("$follower")
    # The preflight passes, because the settings break only while etcd is down.
    must on_each install_hook break "[ \$(hostname) != $follower ] || echo ETCD_SNAPSHOT_COUNT=banana >>$(settings_file)" || return 1
    must ends_with 1 ctl "$leader" rolling-restart -y --hook break --reason 'broken settings' && must says ' failed: ' &&
        must says unit-active && must says banana && must says 'etcd-agentctl rollout resume' && must rollout_is "$leader" paused &&
        must test $((SECONDS - started)) -lt 60 || return 1
    # The agent keeps retrying, so fixing the cause is enough.
    must on "$follower" sed -i /banana/d "$(settings_file)" && must await 90 ctl "$leader" gates >"$hosts_work/gates.out" &&
        must ends_with 0 ctl "$leader" rollout abort && must on_each remove_hook break
}

settings_file() { if [ "$cluster_layout" = debian ]; then echo /etc/default/etcd; else echo /etc/etcd.env; fi; }

# install_hook NAME COMMANDS HOST
install_hook() { printf '#!/bin/sh\n%s\n' "$2" | install -m 0755 /dev/stdin "$(host_root "$3")/etc/etcd-agent/hooks.d/$1"; }
remove_hook() { rm "$(host_root "$2")/etc/etcd-agent/hooks.d/$1"; }

scenario_a_member_that_would_not_come_back_is_not_stopped() {
    local line
    for line in ETCD_FORCE_NEW_CLUSTER=true ETCD_QUOTA_BACKEND_BYTES=8G ETCD_DATA_DIR=/var/lib/etcd/other \
        ETCD_PEER_KEY_FILE=/etc/ssl/etcd/ssl/ca.pem ETCD_INITIAL_ADVERTISE_PEER_URLS=https://host2:2390; do
        printf '%s\n' "$line" >>"$(host_root host2)$(settings_file)"
        must ends_with 3 ctl host2 restart && must says next-start && must ends_with 2 on host2 etcd-agent --check-config &&
            must says "PROBLEM" && must ends_with 0 ctl host2 health && must says next-start &&
            must ends_with 1 ctl host2 diagnose && must says next-start || fail "with $line" || return 1
        # shellcheck disable=SC2016 # for sed
        on host2 sed -i '$d' "$(settings_file)"
    done
    must ends_with 0 ctl host2 gates
}

scenario_nothing_starts_a_member_without_its_data() {
    local member
    member=$(on host2 find "$(data_directory)" -maxdepth 2 -name member)
    down=(host2)
    must install_hook move-data "mv $member $member.moved" host2 && must ends_with 1 ctl host2 restart --hook move-data && must says 'stays down' &&
        must ends_with 3 on host2 systemctl is-active etcd-agent-rescue.timer && must ends_with 3 ctl host2 start &&
        must ends_with 3 ctl host1 restart && must says no-other-disruption || return 1
    # Neither the rescue service nor a restarted agent may start etcd.
    must on host2 systemctl stop etcd-agent && must on host2 systemctl start etcd-agent-rescue.service &&
        must on host2 systemctl start etcd-agent && must ends_with 3 ctl host2 start &&
        must ends_with 3 on host2 systemctl is-active etcd && must on host2 test ! -e "$member" || return 1
    must on host2 mv "$member.moved" "$member" && must ends_with 0 ctl host2 start --settle 0 && must remove_hook move-data host2
}

# An etcd 3.6 member makes 3.4 members panic, and 3.3 cannot run in a 3.4 cluster.
scenario_etcd_upgraded_to_a_version_that_does_not_fit_stays_down() {
    local incompatible
    down=(host3)
    incompatible=$(etcd_directory 3.6 || etcd_directory 3.3) || fail "neither etcd 3.6 nor 3.3 is available" || return 1
    must install -D -m 0755 "$incompatible/etcd" "$(host_root host3)/opt/incompatible/etcd" && must on host3 cp /usr/bin/etcd /opt/incompatible/old &&
        must install_hook skip 'exec install /opt/incompatible/etcd /usr/bin/etcd' host3 || return 1
    must ends_with 1 ctl host3 restart --hook skip && must says 'Install etcd 3.4 or 3.5 as /usr/bin/etcd' &&
        must ends_with 3 on host3 systemctl is-active etcd && must on host3 install /opt/incompatible/old /usr/bin/etcd &&
        must ends_with 0 ctl host3 start --settle 0 && must remove_hook skip host3 && must on host3 rm -r /opt/incompatible
}

# The sandbox has the old directory bind-mounted, so the agent must restart to get write access to the new one.
scenario_directory_of_etcd_replaced_under_the_agent() {
    local before
    down=(host2)
    before=$(main_pid host2 etcd-agent)
    must on host2 systemctl stop etcd &&
        must on host2 sh -c 'cd /var/lib && cp -a etcd etcd.copy && rm -rf etcd && mv etcd.copy etcd' &&
        must await 60 another_agent host2 "$before" && must on host2 systemctl start etcd && must becomes_calm || return 1
    # The refusal must be due to the live member, not the directory.
    must ends_with 3 ctl host2 recover --dry-run && must says 'FAIL member-dead' && must says 'ok   data-directory'
}

# Only the agent's clock jumps: etcd is statically linked and uses the kernel's clock, which all hosts share.
# libfaketime is not usable, because it makes every timed wait of the agent return immediately.
scenario_clock_jumps_in_mid_restart() {
    local change
    down=(host3)
    must cc -shared -fPIC -O2 -o "$(host_root host3)/usr/local/lib/clock_jump.so" "$stage_directory/clock_jump.c" || return 1
    must agent_with host3 Environment=LD_PRELOAD=/usr/local/lib/clock_jump.so && must becomes_calm || return 1
    for change in touch rm; do
        must restart_held host3 between && must on host3 "$change" /run/clock-jump && must let_go host3 || return 1
        outcome
        [ "$ended" = 0 ] || fail "the restart exited with $ended: $said" || return 1
        must jumped "$change" || return 1
    done
    must agent_with host3
}

# Clients cannot exhaust the agent's heap, so this limits its address space and then makes it read a large value.
scenario_an_agent_without_memory_ends_and_the_next_one_starts_etcd() {
    local before
    down=(host1)
    must restart_held host1 between || return 1
    before=$(main_pid host1 etcd-agent)
    head -c 1000000 /dev/zero | patiently_at host2 put large >/dev/null || return 1
    must as_etcd prlimit --pid "$before" --as=1 || return 1
    api host1 '/v1/keys/large?valueBytes=1000000' >/dev/null
    must await 60 another_agent host1 "$before" || return 1
    must on host1 sh -c 'journalctl -u etcd-agent -n 200 --no-pager | grep -q OutOfMemoryError' || return 1
    patiently_at host2 del large >/dev/null
    let_go host1
    outcome
}

# clock_jumped touch|rm: checks the timestamps of the last operation, which started before the jump and finished after
# it.
jumped() {
    local start finish
    read -r start finish < <(api host3 /v1/operations | sed -n 's/^[^]]*"startedAt":"\([^"]*\)","endedAt":"\([^"]*\)".*/\1 \2/p')
    case $1 in
        touch) [ $(($(date -d "$finish" +%s) - $(date -d "$start" +%s))) -gt 3000 ] ;;
        rm) [ $(($(date -d "$start" +%s) - $(date -d "$finish" +%s))) -gt 3000 ] ;;
    esac || fail "no clock jump between $start and $finish"
}

scenario_recover_goes_on_after_its_host_crashed_with_the_data_moved_aside() {
    local broken leader
    broken=$(first_follower)
    down=("$broken")
    must roll_back "$broken" && must can_be_held "$broken" && must hold "$broken" start || return 1
    in_background ctl "$broken" recover -y --reason 'host crash test'
    # etcd is about to start without data.
    must await 60 on "$broken" test -s "$join_file" && must await 60 is_held "$broken" || return 1
    host_crash "$broken"
    outcome
    leader=$(leader_host)
    revoke "$leader" $(leases_of_lock "$leader")
    must ends_with 3 ctl "$leader" restart && must says no-other-disruption || return 1
    # The recovery resumes automatically.
    must host_boot "$broken" && must becomes_calm && must is_whole "$broken" && must join_file_is_empty "$broken" && must hashes_are_equal
}

scenario_hosts_rebooted_one_by_one_under_load() {
    local before
    down=("${cluster_hosts[@]}")
    must ends_with 2 ctl host1 restart --reboot && must says 'run as root: install' && must on_each allow_reboots &&
        must ends_with 0 ctl host1 restart --reboot --if-required && must says 'needs no reboot' || return 1
    before=$(boot_ids)
    must ends_with 0 ctl host1 rolling-restart -y --reboot --detach --settle 0 --reason 'new kernel' && must on_each boots_again &&
        must await 120 rollout_is host1 succeeded && must on_each forbid_reboots || return 1
    must all_were_rebooted_since "$before"
}

# If the host comes back without the agent's checkpoint, the agent cannot determine whether it rebooted. That must not
# cause a reboot loop.
scenario_a_host_that_hangs_in_its_reboot_pauses_the_rollout() {
    local first other
    first=$(first_follower)
    other=$(another_than "$first")
    down=("$first")
    must on_each allow_reboots && must on_each agent_with_little_patience && must becomes_calm &&
        must ends_with 0 ctl "$other" rolling-restart -y --reboot --detach --settle 0 --reason 'hanging reboot' &&
        must goes_down "$first" && must await 150 rollout_is "$other" paused && must ends_with 0 ctl "$other" rollout &&
        must says 'look at the console of that host' || return 1
    rm "$(host_root "$first")/var/lib/etcd-agent/operation.json"
    must host_boot "$first" && must await 60 is_told_as_failed "$other" && must ends_with 0 ctl "$other" rollout abort &&
        must on_each forbid_reboots && must on_each agent_with
}

agent_with_little_patience() { agent_with "$1" Environment=ETCD_AGENT_HOOK_TIMEOUT=40; }
is_told_as_failed() { api "$1" /v1/rollouts/current | grep -q 'the result of the step reboot is not known'; }

# unattended-upgrades can reboot several hosts at the same time. The second host must wait while the first is down.
scenario_hosts_that_shut_down_at_the_same_moment_go_one_by_one() {
    local before cluster_hosts=(host1 host2)
    down=("${cluster_hosts[@]}")
    before=$(boot_ids)
    must on_each hold_shutdowns_back && must on_each shut_down && must on_each boots_again && must becomes_calm || return 1
    must on_each let_shutdowns_pass || return 1
    must all_were_rebooted_since "$before"
}

hold_shutdowns_back() { tell_boots_apart "$1" && on "$1" systemctl enable --now -q etcd-agent-reboot-lock; }
let_shutdowns_pass() { on "$1" systemctl disable --now -q etcd-agent-reboot-lock; }
shut_down() { on "$1" shutdown -r now; }

scenario_outside_of_its_window_a_rollout_stops_nobody() {
    local window
    window=$(on host1 sh -c 'date -d "+2 hours" +%H:%M; date -d "+3 hours" +%H:%M' | paste -sd-)
    must ends_with 0 ctl host1 rolling-restart -y --detach --window "$window" --reason 'maintenance window test' &&
        must await 60 waits_for_its_window host1 && must ends_with 0 ctl host1 rollout && must says 'which opens at' &&
        must ends_with 0 ctl host1 rollout abort
}

waits_for_its_window() { api "$1" /v1/rollouts/current | grep -q 'waiting for the maintenance window, which opens at'; }

allow_reboots() { tell_boots_apart "$1" && on "$1" install -m 0755 /usr/share/doc/etcd-agent/examples/reboot /etc/etcd-agent/hooks.d/; }
forbid_reboots() { on "$1" rm /etc/etcd-agent/hooks.d/reboot; }

# systemd-nspawn sets the boot ID with a bind mount, which a unit with a private /proc does not see.
tell_boots_apart() {
    install -D -m 0644 /dev/stdin "$(host_root "$1")/usr/local/lib/systemd/system/etcd-agent.service.d/boot-id.conf" <<'END'
[Service]
ExecStartPre=-+/usr/bin/install -m 0444 /proc/sys/kernel/random/boot_id /run/boot-id
BindReadOnlyPaths=-/run/boot-id:/proc/sys/kernel/random/boot_id
END
    on "$1" sh -c 'systemctl daemon-reload && systemctl restart etcd-agent' && await 60 agent_answers "$1"
}

# A reboot terminates the container, so the test has to boot it again.
boots_again() { goes_down "$1" && host_boot "$1"; }
goes_down() { await 250 has_ended "$(cat "$hosts_work/$1/nspawn")" && rm -f "$hosts_work/$1/init"; }

boot_ids() { local name; for name in "${cluster_hosts[@]}"; do on "$name" cat /proc/sys/kernel/random/boot_id; done; }
all_were_rebooted_since() { [ -z "$(printf '%s\n' "$1" "$(boot_ids)" | sort | uniq -d)" ]; }

# The first backup is due immediately, and so is a replacement for a corrupt latest backup.
scenario_backups_are_made_and_rehearsed_and_a_damaged_one_is_found() {
    local name file
    for name in "${cluster_hosts[@]}"; do must agent_with "$name" Environment=ETCD_AGENT_BACKUP_INTERVAL=1d || return 1; done
    must await 90 has_backup && must await 90 a_backup_was_rehearsed || return 1
    IFS=/ read -r name file < <(backups)
    must change_a_byte "$name" "$file" && must ends_with 1 ctl "$name" backup verify && must says 'is damaged' &&
        must await 90 has_backup || return 1
    for name in "${cluster_hosts[@]}"; do must agent_with "$name" || return 1; done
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

a_backup_was_rehearsed() {
    local name
    for name in "${cluster_hosts[@]}"; do
        ! on "$name" journalctl -u etcd-agent-backup@rehearsal --no-pager | grep 'restore rehearsal succeeded' >/dev/null || return 0
    done
    return 1
}

change_a_byte() {
    # shellcheck disable=SC2016 # for the host's shell
    on "$1" sh -c 'printf X | dd of="$1" bs=1 seek=5000 conv=notrunc status=none' sh "$backup_directory/$2"
}

# The rebuild scenarios lose the quorum permanently, so overlapping outages and lost writes are expected. They check
# the extent of the loss themselves.
scenario_cluster_rebuilt_from_the_only_disk_that_is_left() {
    must ends_with 3 ctl host1 rebuild --dry-run && must says 'The cluster has a quorum' &&
        must destroy_disks "${cluster_hosts[@]:1}" && must rebuild && must lost_is_what_was_announced && must is_as_before
}

scenario_cluster_rebuilt_from_a_backup() {
    must ends_with 0 ctl host1 backup now &&
        must cp "$(find "$(host_root host1)$backup_directory" -name 'etcd-*.db' | sort | tail -n 1)" "$hosts_work/offsite.db" &&
        must destroy_disks "${cluster_hosts[@]}" && must install -m 0644 "$hosts_work/offsite.db" "$(host_root host1)/srv/" &&
        must rebuild --backup /srv/offsite.db && must lost_is_what_was_announced && must is_as_before
}

# A lagging member forces a new cluster. The dropped members have the only copies of the latest writes.
scenario_writes_that_a_fork_has_dropped_are_rebuilt() {
    must on host3 systemctl stop etcd && must has_new_writes || return 1
    printf 'ETCD_FORCE_NEW_CLUSTER=true\n' >>"$(host_root host3)$(settings_file)"
    must on host3 systemctl start etcd && must await 60 is_diagnosed host1 'has writes that the cluster lacks' &&
        must ends_with 3 ctl host1 recover --yes || return 1
    # shellcheck disable=SC2016 # for sed
    must on host3 sed -i '$d' "$(settings_file)" && must on host3 systemctl stop etcd && must rebuild &&
        must ends_with 0 patiently_at host1 get /tracked/30 && must says kept && must is_as_before
}

has_new_writes() { local n; for n in $(seq 30); do patiently_at host1 put "/tracked/$n" kept >/dev/null || return 1; done; }
is_diagnosed() { api "$1" /v1/diagnosis | grep -qF "$2"; }

# destroy_disks HOST…: destroys the disks of these hosts simultaneously, under write load. The hosts then boot with
# empty disks and etcd disabled.
destroy_disks() {
    local name directory writer crash_pids=()
    note_writes >"$hosts_work/acknowledged" &
    writer=$!
    await 60 has_lines 50 "$hosts_work/acknowledged" || return 1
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
        host_boot "$name" && await 60 agent_answers "$name" || return 1
    done
}

# Prints the number and the revision of each acknowledged write.
note_writes() {
    local number revision
    for ((number = 1; ; number++)); do
        revision=$(etcdctl_at host1 put "/tracked/$number" x -w json 2>/dev/null | sed -n 's/.*"revision":\([0-9]*\).*/\1/p')
        [ -z "$revision" ] || printf '%s %s\n' "$number" "$revision"
    done
}

has_lines() { [ "$(wc -l <"$2")" -ge "$1" ]; }

# rebuild OPTION…: runs the rebuild and the commands that it prints. The hosts crashed under load, so it may require an
# override for lost writes.
rebuild() {
    local name retry join
    if ! said=$(ctl host1 rebuild --confirm test --settle 0 "$@" 2>&1); then
        retry=$(sed -n 's/^to proceed anyway: //p' <<<"$said")
        [ -n "$retry" ] || fail "the refusal has no next command: $said" || return 1
        ends_with 0 on host1 sh -c "$retry" </dev/null || return 1
    fi
    announced=$(sed -n 's/.* restoring .*: revision \([0-9]*\), from .*/\1/p' <<<"$said")
    join=$(sed -n '$s/.*one at a time: //p' <<<"$said")
    for name in "${cluster_hosts[@]:1}"; do ends_with 0 on "$name" sh -c "$join" </dev/null || return 1; done
}

# Checks that exactly the acknowledged writes up to the announced revision are present.
lost_is_what_was_announced() {
    [ -n "$announced" ] || fail "the rebuild announced no revision: $said" || return 1
    awk -v last="$announced" '$2 <= last { print $1 }' "$hosts_work/acknowledged" | sort >"$hosts_work/announced"
    patiently_at host1 get --prefix --keys-only /tracked/ | sed -n 's|^/tracked/||p' | sort >"$hosts_work/present"
    # Unacknowledged writes may also be present.
    awk '{ print $1 }' "$hosts_work/acknowledged" | sort | comm -12 - "$hosts_work/present" | cmp -s - "$hosts_work/announced" ||
        fail "expected $(wc -l <"$hosts_work/announced") writes up to revision $announced, found $(wc -l <"$hosts_work/present")" ||
        return 1
    say "    up to revision $announced: $(wc -l <"$hosts_work/announced") of $(wc -l <"$hosts_work/acknowledged") acknowledged writes"
}

# Enables etcd again and waits until the cluster is healthy. Discards the observer's report, which has the expected
# outages and lost writes.
is_as_before() {
    local name
    for name in "${cluster_hosts[@]}"; do on "$name" systemctl enable -q etcd || return 1; done
    becomes_calm && watch_report && hashes_are_equal && patiently_at host1 del --prefix /tracked/ >/dev/null
}

# Runs last, because etcd cannot be downgraded.
scenario_etcd_upgraded_by_a_rolling_restart_with_a_step() {
    local name newer directory
    down=("${cluster_hosts[@]}")
    newer=$(etcd_directory 3.5) || fail "etcd 3.5 cannot be had" || return 1
    for name in "${cluster_hosts[@]}"; do
        directory=$(host_root "$name")
        install -D -m 0755 -t "$directory/opt/etcd-3.5" "$newer/etcd" "$newer/etcdctl"
        printf '#!/bin/sh\nexec install -m 0755 /opt/etcd-3.5/etcd /opt/etcd-3.5/etcdctl /usr/bin/\n' >"$directory/etc/etcd-agent/hooks.d/upgrade"
        chmod 0755 "$directory/etc/etcd-agent/hooks.d/upgrade"
    done
    must ends_with 0 ctl host1 rolling-restart -y --hook upgrade --reason 'etcd 3.5' && must becomes_calm &&
        must ends_with 0 ctl host2 members || return 1
    for name in "${cluster_hosts[@]}"; do rm "$(host_root "$name")/etc/etcd-agent/hooks.d/upgrade"; done
    [ "$(grep -c '3\.5\.' <<<"$said")" = "${#cluster_hosts[@]}" ] || fail "not all members run 3.5: $said"
}
