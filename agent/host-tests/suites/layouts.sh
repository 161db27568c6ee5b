# shellcheck shell=bash
# Host scenarios that recover a member with each layout of etcd's unit and disks. Each scenario switches one follower to its
# layout.
# shellcheck disable=SC2016,SC2034,SC2154 # variables expand on the test host, or are shared with test.sh

scenario_recover_with_environment_file() {
    assert select_victim
    assert switch_layout environment_file
    assert recover_from_rollback
}

scenario_recover_with_shell() {
    assert select_victim
    assert switch_layout shell
    assert recover_from_rollback
}

# Before its version 3.6.8, PGDG's package let only root enter /etc/etcd.
scenario_recover_with_pgdg_layout() {
    local data=/var/lib/etcd/default.etcd
    assert select_victim
    assert move_while_stopped "$(data_directory)" "$data"
    assert switch_layout pgdg
    assert exits_with 0 on_host "$victim" /usr/libexec/etcd-agent/etcd-agent-adapt
    assert output_lacks warning
    assert exits_with 0 ctl "$victim" restart --dry-run
    assert output_lacks preflight
    assert on_host "$victim" chown root:root /etc/etcd
    assert exits_with 0 on_host "$victim" /usr/libexec/etcd-agent/etcd-agent-adapt
    assert run_printed "$victim" chgrp
    assert recover_from_rollback
    assert move_while_stopped "$data" "$(data_directory)"
    assert switch_layout environment_file
}

scenario_recover_with_flags() {
    assert select_victim
    assert switch_layout flags
    assert recover_from_rollback
}

scenario_recover_with_config_file() {
    assert select_victim
    assert switch_layout config_file
    assert recover_from_rollback
}

scenario_restart_with_generated_environment_file() {
    local pid
    assert select_victim
    assert switch_layout generated_environment_file
    pid=$(main_pid "$victim" etcd-agent) || abort
    assert exits_with 0 ctl "$victim" restart --settle 0
    assert [ "$(main_pid "$victim" etcd-agent)" = "$pid" ]
    assert freeze_agent_after_stop "$victim"
    assert kill_agent "$victim"
    # shellcheck disable=SC2046 # split into leases
    revoke_leases "$(other_host "$victim")" $(lock_leases "$(other_host "$victim")")
    wait_for_background
    assert await 30 member_is_healthy "$victim"
    assert await_idle_cluster
    assert remove_drop_ins "$victim" etcd.service
    assert stop_and_start_with_new_agent
    assert start_refuses_wiped_data
    assert switch_layout environment_file
}

scenario_start_with_generated_config_file() {
    assert select_victim
    assert switch_layout generated_config_file
    assert stop_and_start_with_new_agent
    # As if the agent had been installed while etcd was down.
    assert on_host "$victim" sh -c 'systemctl stop etcd && rm /var/lib/etcd-agent/last-run.json && systemctl restart etcd-agent'
    assert exits_with 1 ctl "$victim" diagnose
    assert output_lacks wiped
    assert switch_layout environment_file
}

# The agent's stop of etcd leaves a unit with PartOf= running, so the scenario stops it to remove the settings.
scenario_rescue_with_settings_from_other_unit() {
    assert select_victim
    assert switch_layout other_unit
    assert add_drop_in "$victim" etcd-agent-rescue.timer '[Timer]' OnActiveSec= OnActiveSec=12s
    assert freeze_agent_after_stop "$victim"
    assert on_host "$victim" systemctl mask --runtime -q etcd-agent.service
    assert kill_agent "$victim"
    assert on_host "$victim" systemctl stop etcd-settings
    assert on_host "$victim" test ! -e /run/etcd-settings/env
    assert exits_with 0 on_host "$victim" etcd-agent --check-start
    assert await 40 member_is_healthy "$victim"
    remove_drop_ins "$victim" etcd-agent-rescue.timer etcd.service
    on_host "$victim" systemctl unmask --runtime -q etcd-agent.service
    assert on_host "$victim" systemctl start etcd-agent.service
    assert wait_for_background
    assert await_idle_cluster

    # A command that restarts the other unit applies a change of its template.
    assert on_host "$victim" sh -c 'echo ETCD_MAX_SNAPSHOTS=7 >>/etc/etcd/template'
    assert exits_with 0 ctl "$victim" restart -- systemctl restart etcd-settings
    assert on_host "$victim" grep -qzx ETCD_MAX_SNAPSHOTS=7 "/proc/$(main_pid "$victim" etcd)/environ"
    assert switch_layout environment_file
}

scenario_start_with_unreadable_environment_file() {
    assert select_victim
    assert switch_layout unreadable_environment_file
    assert stop_and_start_with_new_agent
    assert switch_layout environment_file
}

scenario_recover_without_optional_environment_file() {
    assert select_victim
    assert add_drop_in "$victim" etcd.service '[Service]' ExecStartPre=/bin/true EnvironmentFile=-/run/etcd/env
    assert switch_layout flags
    assert start_refuses_wiped_data
    assert on_host "$victim" rm -r "$(data_directory)/member"
    assert exits_with 1 ctl "$victim" diagnose
    assert output_contains wiped
    assert exits_with 0 ctl "$victim" recover --yes --settle 0
    assert remove_drop_ins "$victim" etcd.service
}

scenario_recover_with_authentication() {
    assert select_victim
    assert enable_authentication
    assert switch_layout config_file
    assert recover_from_rollback
    assert exits_with 0 etcdctl_with_long_timeout "$(leader_host)" auth disable
}

scenario_recover_with_separate_wal_directory() {
    local wal=/srv/etcd/wal
    assert select_victim
    assert on_host "$victim" install -d -o etcd -g etcd -m 0700 /srv/etcd
    assert move_while_stopped "$(data_directory)/member/wal" "$wal"
    assert switch_layout flags "ETCD_WAL_DIR=$wal"
    assert recover_from_rollback /var/lib/etcd /srv/etcd
    assert on_host "$victim" test ! -e "$(data_directory)/member/wal"
    assert move_while_stopped "$wal" "$(data_directory)/member/wal"
    assert switch_layout environment_file
}

scenario_recover_with_mount_point() {
    local directory
    directory=$(data_directory)
    assert select_victim
    assert move_while_stopped "$directory" /var/lib/etcd-copy
    assert on_host "$victim" sh -c 'mkdir "$1" && mount -t tmpfs volume "$1" && cp -aT "$2" "$1" && mkdir -m 0700 "$1/lost+found"' \
            sh "$directory" /var/lib/etcd-copy
    assert switch_layout environment_file
    assert recover_from_rollback "$directory"
    assert on_host "$victim" systemctl stop etcd
    assert on_host "$victim" sh -c 'rm -r "$2" && cp -a "$1" "$2" && umount "$1" && mv -T "$2" "$1"' sh "$directory" /var/lib/etcd-copy
    assert switch_layout environment_file
}

# The mount point belongs to root and is above the data directory. Bind mounts stand in for the disks.
scenario_volume_missing_then_replaced() {
    local volume=/usr/local/disk pid old_id
    assert select_victim
    old_id=$(member_id "$victim") || abort
    assert on_host "$victim" sh -c 'mkdir "$1" /srv/old /srv/new && mount --bind /srv/old "$1"' sh "$volume"
    assert move_while_stopped "$(data_directory)" "$volume/etcd"
    assert switch_layout environment_file "ETCD_DATA_DIR=$volume/etcd"
    assert exits_with 0 ctl "$victim" health
    assert exits_with 0 on_host "$victim" etcd-agent --check-start
    pid=$(main_pid "$victim" etcd-agent)

    assert on_host "$victim" sh -c 'systemctl stop etcd && umount "$1" && ! systemctl start etcd 2>/dev/null' sh "$volume"
    assert exits_with 1 ctl "$victim" diagnose
    assert output_contains "mount $volume &&"
    assert output_lacks 'ctl recover'
    assert exits_with 1 on_host "$victim" grep /srv/old "/proc/$pid/mountinfo"
    assert exits_with 3 ctl "$victim" start
    assert exits_with 78 on_host "$victim" etcd-agent --check-start
    assert exits_with 3 ctl "$victim" recover --yes
    assert output_contains 'which is not mounted'

    assert on_host "$victim" mount --bind /srv/old "$volume"
    assert exits_with 1 ctl "$victim" diagnose
    assert output_contains 'PROBLEM changed-since-exit'
    assert output_contains 'etcd-agentctl start'
    assert exits_with 0 ctl "$victim" start --settle 0
    assert [ "$(member_id "$victim")" = "$old_id" ]

    assert on_host "$victim" sh -c 'systemctl stop etcd && umount "$1" && mount --bind /srv/new "$1" && install -d -m 0700 -o etcd "$1/etcd"' sh "$volume"
    assert exits_with 0 ctl "$victim" recover --yes --settle 0
    assert on_host "$victim" test -d /srv/new/etcd/member
    assert [ "$(main_pid "$victim" etcd-agent)" = "$pid" ]
    assert move_while_stopped "$volume/etcd" "$(data_directory)"
    assert on_host "$victim" umount "$volume"
    assert switch_layout environment_file
}

# Neither the agent's unit nor cron has a locale, and ssh passes on one that may not be installed.
scenario_names_outside_ascii() {
    local data=/var/lib/etcd/größe backups=/var/lib/etcd/バックアップ work=/root/日本 locale
    assert select_victim
    assert on_host "$victim" mkdir "$work"
    assert on_host "$victim" cp -a /etc/ssl/etcd/ssl /etc/ssl/etcd/証明書
    assert move_while_stopped "$(data_directory)" "$data"
    assert add_drop_in "$victim" etcd-agent.service '[Service]' "Environment=ETCD_AGENT_BACKUP_DIR=$backups"
    assert switch_layout non_ascii
    assert exits_with 0 etcdctl_on "$victim" put /ä/日本 Größe

    for locale in '' LANG=C LANG=C.UTF-8 LANG=xx_XX.UTF-8 LC_ALL=POSIX; do
        assert exits_with 0 ctl_in "$work" "$locale" get /ä/日本
        assert output_contains Größe
        assert exits_with 0 ctl_in "$work" "$locale" snapshot --force ä.db
        assert on_host "$victim" test -s "$work/ä.db"
    done
    assert exits_with 0 ctl_in "$work" '' health
    assert exits_with 0 ctl_in "$work" '' keys /ä
    assert output_contains /ä/日本
    assert exits_with 0 ctl_in "$work" '' prefixes /ä
    assert output_contains /ä/
    assert exits_with 0 ctl_in "$work" '' db check --file ä.db
    assert exits_with 0 ctl_in "$work" '' get --file ä.db /ä/日本
    assert output_contains Größe
    assert exits_with 0 ctl_in "$work" '' backup now
    assert on_host "$victim" sh -c 'test -s "$1"/etcd-*.db' sh "$backups"
    assert exits_with 0 on_host "$victim" env -u LC_ALL etcd-agent --check-config
    assert output_contains "$data"

    # The command gets its arguments, the directory and the caller's locale unchanged.
    assert exits_with 0 ctl_in "$work" LANG=xx_XX.UTF-8 restart --settle 0 --reason 'Größe 🔧' -- \
        sh -c 'echo "<$1,$(pwd),$LANG,${LC_ALL-unset}>"' sh ä
    assert output_contains "<ä,$work,xx_XX.UTF-8,unset>"
    assert exits_with 0 ctl_in "$work" '' history
    assert output_contains 'Größe 🔧'

    # 0xe4 is an ä in Latin-1.
    assert exits_with 2 ctl_in "$work" '' snapshot $'\xe4.db'
    assert output_contains 'not valid UTF-8'
    assert on_host "$victim" mkdir "$work/"$'\xe4'
    assert exits_with 2 ctl_in "$work/"$'\xe4' '' db check --file ../ä.db
    assert output_contains 'not valid UTF-8'

    assert recover_from_rollback "$data"
    assert move_while_stopped "$data" "$(data_directory)"
    assert remove_drop_ins "$victim" etcd-agent.service
    assert on_host "$victim" rm -r "$work" "$backups" /etc/ssl/etcd/証明書
    assert switch_layout environment_file
}

# ctl_in DIRECTORY LOCALE ARGUMENTS…: runs etcd-agentctl on the victim. LOCALE is an assignment, or empty for none.
ctl_in() { on_host "$victim" env -C "$1" -u LC_ALL ${2:+"$2"} etcd-agentctl "${@:3}" </dev/null; }

scenario_root_owned_database() {
    local directory repair
    directory=$(data_directory)
    assert select_victim
    assert on_host "$victim" sh -c 'systemctl stop etcd && chown root "$1/member/snap/db" && ! systemctl start etcd 2>/dev/null' sh "$directory"
    assert exits_with 1 ctl "$victim" diagnose
    assert output_contains '(cd -P'
    repair=$(grep -o '(cd -P.*' <<<"$output")
    # etcd's user could plant either link.
    assert on_host "$victim" sh -c 'ln -s /usr/local/sbin "$1/link" && mv "$1" "$1.real" && ln -s /usr/local/sbin "$1"' sh "$directory"
    assert exits_with 1 on_host "$victim" sh -c "$repair"
    assert on_host "$victim" sh -c 'rm "$1" && mv "$1.real" "$1"' sh "$directory"
    assert on_host "$victim" sh -c "$repair"
    assert on_host "$victim" test -O /usr/local/sbin
    assert on_host "$victim" rm "$directory/link"
    assert exits_with 0 ctl "$victim" start --settle 0
}

scenario_recover_refuses_container() {
    local old_state
    assert select_victim
    assert on_host "$victim" sh -c 'mkdir /opt/image && mv /usr/bin/etcd /opt/image/'
    assert switch_layout container
    assert roll_back "$victim"
    old_state=$(member_list && checksums "$victim" /var/lib/etcd)
    assert exits_with 3 ctl "$victim" recover --yes
    assert output_contains ETCD_AGENT_ETCD_COMMAND
    [ "$(member_list && checksums "$victim" /var/lib/etcd)" = "$old_state" ] || abort "the refused recovery changed the members or the data"
    assert on_host "$victim" sh -c 'mv /opt/image/etcd /usr/bin/ && rmdir /opt/image'
    assert write_layout environment_file
    assert start_and_await_panic "$victim"
    assert exits_with 0 ctl "$victim" recover --yes --settle 0
}

start_refuses_wiped_data() {
    assert move_while_stopped "$(data_directory)" /var/lib/etcd/moved && assert exits_with 3 ctl "$victim" start &&
        assert output_contains "no data in $(data_directory)" && assert exits_with 78 on_host "$victim" etcd-agent --check-start &&
        assert on_host "$victim" mv -T /var/lib/etcd/moved "$(data_directory)"
}
