# shellcheck shell=bash
# Host scenarios that recover a member with each layout of etcd's unit and disks. Sourced after scenarios.sh, whose
# conventions apply. Each scenario switches one follower to its layout.
# shellcheck disable=SC2016,SC2034,SC2154 # variables expand on the test host, or are shared with test.sh

scenario_recover_with_environment_file() {
    select_victim && assert switch_layout environment_file && assert recover_from_rollback
}

scenario_recover_with_shell() {
    select_victim && assert switch_layout shell && assert recover_from_rollback
}

# Before its version 3.6.8, PGDG's package let only root enter /etc/etcd.
scenario_recover_with_pgdg_layout() {
    local data=/var/lib/etcd/default.etcd
    select_victim && assert move_while_stopped "$(data_directory)" "$data" && assert switch_layout pgdg &&
        assert exits_with 0 on_host "$victim" /usr/libexec/etcd-agent/etcd-agent-adapt && assert output_lacks warning &&
        assert exits_with 0 ctl "$victim" restart --dry-run && assert output_lacks preflight || return 1
    assert on_host "$victim" chown root:root /etc/etcd && assert exits_with 0 on_host "$victim" /usr/libexec/etcd-agent/etcd-agent-adapt &&
        assert run_printed "$victim" chgrp && assert recover_from_rollback &&
        assert move_while_stopped "$data" "$(data_directory)" && assert switch_layout environment_file
}

scenario_recover_with_flags() {
    select_victim && assert switch_layout flags && assert recover_from_rollback
}

scenario_recover_with_config_file() {
    select_victim && assert switch_layout config_file && assert recover_from_rollback
}

scenario_restart_with_generated_environment_file() {
    local pid
    select_victim && assert switch_layout generated_environment_file && pid=$(main_pid "$victim" etcd-agent) &&
        assert exits_with 0 ctl "$victim" restart --settle 0 && assert [ "$(main_pid "$victim" etcd-agent)" = "$pid" ] || return 1
    assert freeze_agent_after_stop "$victim" && assert kill_agent "$victim" || return 1
    # shellcheck disable=SC2046 # split into leases
    revoke_leases "$(other_host "$victim")" $(lock_leases "$(other_host "$victim")")
    wait_for_background
    assert await 30 member_is_healthy "$victim" && assert await_idle_cluster && assert remove_drop_ins "$victim" etcd.service &&
        assert stop_and_start_with_new_agent && assert start_refuses_wiped_data && assert switch_layout environment_file
}

scenario_start_with_generated_config_file() {
    select_victim && assert switch_layout generated_config_file && assert stop_and_start_with_new_agent || return 1
    # As if the agent had been installed while etcd was down.
    assert on_host "$victim" sh -c 'systemctl stop etcd && rm /var/lib/etcd-agent/last-run.json && systemctl restart etcd-agent' &&
        assert exits_with 1 ctl "$victim" diagnose && assert output_lacks wiped && assert switch_layout environment_file
}

# The agent's stop of etcd leaves a unit with PartOf= running, so the scenario stops it to remove the settings.
scenario_rescue_with_settings_from_other_unit() {
    select_victim && assert switch_layout other_unit &&
        assert add_drop_in "$victim" etcd-agent-rescue.timer '[Timer]' OnActiveSec= OnActiveSec=12s &&
        assert freeze_agent_after_stop "$victim" && assert on_host "$victim" systemctl mask --runtime -q etcd-agent.service &&
        assert kill_agent "$victim" && assert on_host "$victim" systemctl stop etcd-settings &&
        assert on_host "$victim" test ! -e /run/etcd-settings/env &&
        assert exits_with 0 on_host "$victim" etcd-agent --check-start && assert await 40 member_is_healthy "$victim" || return 1
    remove_drop_ins "$victim" etcd-agent-rescue.timer etcd.service
    on_host "$victim" systemctl unmask --runtime -q etcd-agent.service
    assert on_host "$victim" systemctl start etcd-agent.service && wait_for_background && assert await_idle_cluster || return 1

    # A command that restarts the other unit applies a change of its template.
    assert on_host "$victim" sh -c 'echo ETCD_MAX_SNAPSHOTS=7 >>/etc/etcd/template' &&
        assert exits_with 0 ctl "$victim" restart -- systemctl restart etcd-settings &&
        assert on_host "$victim" grep -qzx ETCD_MAX_SNAPSHOTS=7 "/proc/$(main_pid "$victim" etcd)/environ" &&
        assert switch_layout environment_file
}

scenario_start_with_unreadable_environment_file() {
    select_victim && assert switch_layout unreadable_environment_file && assert stop_and_start_with_new_agent &&
        assert switch_layout environment_file
}

scenario_recover_without_optional_environment_file() {
    select_victim && assert add_drop_in "$victim" etcd.service '[Service]' ExecStartPre=/bin/true EnvironmentFile=-/run/etcd/env &&
        assert switch_layout flags && assert start_refuses_wiped_data &&
        assert on_host "$victim" rm -r "$(data_directory)/member" && assert exits_with 1 ctl "$victim" diagnose && assert output_contains wiped &&
        assert exits_with 0 ctl "$victim" recover --yes --settle 0 && assert remove_drop_ins "$victim" etcd.service
}

scenario_recover_with_authentication() {
    select_victim && assert enable_authentication && assert switch_layout config_file && assert recover_from_rollback &&
        assert exits_with 0 etcdctl_with_long_timeout "$(leader_host)" auth disable
}

scenario_recover_with_separate_wal_directory() {
    local wal=/srv/etcd/wal
    select_victim && assert on_host "$victim" install -d -o etcd -g etcd -m 0700 /srv/etcd &&
        assert move_while_stopped "$(data_directory)/member/wal" "$wal" && assert switch_layout flags "ETCD_WAL_DIR=$wal" &&
        assert recover_from_rollback /var/lib/etcd /srv/etcd && assert on_host "$victim" test ! -e "$(data_directory)/member/wal" &&
        assert move_while_stopped "$wal" "$(data_directory)/member/wal" && assert switch_layout environment_file
}

scenario_recover_with_mount_point() {
    local directory
    directory=$(data_directory)
    select_victim && assert move_while_stopped "$directory" /var/lib/etcd-copy &&
        assert on_host "$victim" sh -c 'mkdir "$1" && mount -t tmpfs volume "$1" && cp -aT "$2" "$1" && mkdir -m 0700 "$1/lost+found"' \
            sh "$directory" /var/lib/etcd-copy &&
        assert switch_layout environment_file && assert recover_from_rollback "$directory" || return 1
    assert on_host "$victim" systemctl stop etcd &&
        assert on_host "$victim" sh -c 'rm -r "$2" && cp -a "$1" "$2" && umount "$1" && mv -T "$2" "$1"' sh "$directory" /var/lib/etcd-copy &&
        assert switch_layout environment_file
}

# The mount point belongs to root and is above the data directory. Bind mounts stand in for the disks.
scenario_volume_missing_then_replaced() {
    local volume=/usr/local/disk pid old_id
    select_victim && old_id=$(member_id "$victim") &&
        assert on_host "$victim" sh -c 'mkdir "$1" /srv/old /srv/new && mount --bind /srv/old "$1"' sh "$volume" &&
        assert move_while_stopped "$(data_directory)" "$volume/etcd" && assert switch_layout environment_file "ETCD_DATA_DIR=$volume/etcd" &&
        assert exits_with 0 ctl "$victim" health && assert exits_with 0 on_host "$victim" etcd-agent --check-start || return 1
    pid=$(main_pid "$victim" etcd-agent)

    assert on_host "$victim" sh -c 'systemctl stop etcd && umount "$1" && ! systemctl start etcd 2>/dev/null' sh "$volume" &&
        assert exits_with 1 ctl "$victim" diagnose && assert output_contains "mount $volume &&" && assert output_lacks 'ctl recover' &&
        assert exits_with 1 on_host "$victim" grep /srv/old "/proc/$pid/mountinfo" &&
        assert exits_with 3 ctl "$victim" start && assert exits_with 78 on_host "$victim" etcd-agent --check-start &&
        assert exits_with 3 ctl "$victim" recover --yes && assert output_contains 'which is not mounted' || return 1

    assert on_host "$victim" mount --bind /srv/old "$volume" && assert exits_with 1 ctl "$victim" diagnose &&
        assert output_contains 'PROBLEM changed-since-exit' && assert output_contains 'etcd-agentctl start' &&
        assert exits_with 0 ctl "$victim" start --settle 0 && assert [ "$(member_id "$victim")" = "$old_id" ] || return 1

    assert on_host "$victim" sh -c 'systemctl stop etcd && umount "$1" && mount --bind /srv/new "$1" && install -d -m 0700 -o etcd "$1/etcd"' sh "$volume" &&
        assert exits_with 0 ctl "$victim" recover --yes --settle 0 && assert on_host "$victim" test -d /srv/new/etcd/member &&
        assert [ "$(main_pid "$victim" etcd-agent)" = "$pid" ] || return 1
    assert move_while_stopped "$volume/etcd" "$(data_directory)" && assert on_host "$victim" umount "$volume" && assert switch_layout environment_file
}

# Neither the agent's unit nor cron has a locale, and ssh passes on one that may not be installed.
scenario_names_outside_ascii() {
    local data=/var/lib/etcd/größe backups=/var/lib/etcd/バックアップ work=/root/日本 locale
    select_victim || return 1
    assert on_host "$victim" mkdir "$work" || return 1
    assert on_host "$victim" cp -a /etc/ssl/etcd/ssl /etc/ssl/etcd/証明書 || return 1
    assert move_while_stopped "$(data_directory)" "$data" || return 1
    assert add_drop_in "$victim" etcd-agent.service '[Service]' "Environment=ETCD_AGENT_BACKUP_DIR=$backups" || return 1
    assert switch_layout non_ascii || return 1
    assert exits_with 0 etcdctl_on "$victim" put /ä/日本 Größe || return 1

    for locale in '' LANG=C LANG=C.UTF-8 LANG=xx_XX.UTF-8 LC_ALL=POSIX; do
        assert exits_with 0 ctl_in "$work" "$locale" get /ä/日本 || return 1
        assert output_contains Größe || return 1
        assert exits_with 0 ctl_in "$work" "$locale" snapshot --force ä.db || return 1
        assert on_host "$victim" test -s "$work/ä.db" || return 1
    done
    assert exits_with 0 ctl_in "$work" '' health || return 1
    assert exits_with 0 ctl_in "$work" '' keys /ä || return 1
    assert output_contains /ä/日本 || return 1
    assert exits_with 0 ctl_in "$work" '' prefixes /ä || return 1
    assert output_contains /ä/ || return 1
    assert exits_with 0 ctl_in "$work" '' db check --file ä.db || return 1
    assert exits_with 0 ctl_in "$work" '' get --file ä.db /ä/日本 || return 1
    assert output_contains Größe || return 1
    assert exits_with 0 ctl_in "$work" '' backup now || return 1
    assert on_host "$victim" sh -c 'test -s "$1"/etcd-*.db' sh "$backups" || return 1
    assert exits_with 0 on_host "$victim" env -u LC_ALL etcd-agent --check-config || return 1
    assert output_contains "$data" || return 1

    # The command gets its arguments, the directory and the caller's locale unchanged.
    assert exits_with 0 ctl_in "$work" LANG=xx_XX.UTF-8 restart --settle 0 --reason 'Größe 🔧' -- \
        sh -c 'echo "<$1,$(pwd),$LANG,${LC_ALL-unset}>"' sh ä || return 1
    assert output_contains "<ä,$work,xx_XX.UTF-8,unset>" || return 1
    assert exits_with 0 ctl_in "$work" '' history || return 1
    assert output_contains 'Größe 🔧' || return 1

    # 0xe4 is an ä in Latin-1.
    assert exits_with 2 ctl_in "$work" '' snapshot $'\xe4.db' || return 1
    assert output_contains 'not valid UTF-8' || return 1
    assert on_host "$victim" mkdir "$work/"$'\xe4' || return 1
    assert exits_with 2 ctl_in "$work/"$'\xe4' '' db check --file ../ä.db || return 1
    assert output_contains 'not valid UTF-8' || return 1

    assert recover_from_rollback "$data" || return 1
    assert move_while_stopped "$data" "$(data_directory)" || return 1
    assert remove_drop_ins "$victim" etcd-agent.service || return 1
    assert on_host "$victim" rm -r "$work" "$backups" /etc/ssl/etcd/証明書 || return 1
    assert switch_layout environment_file
}

# ctl_in DIRECTORY LOCALE ARGUMENTS…: runs etcd-agentctl on the victim. LOCALE is an assignment, or empty for none.
ctl_in() { on_host "$victim" env -C "$1" -u LC_ALL ${2:+"$2"} etcd-agentctl "${@:3}" </dev/null; }

scenario_root_owned_database() {
    local directory repair
    directory=$(data_directory)
    select_victim && assert on_host "$victim" sh -c 'systemctl stop etcd && chown root "$1/member/snap/db" && ! systemctl start etcd 2>/dev/null' sh "$directory" &&
        assert exits_with 1 ctl "$victim" diagnose && assert output_contains '(cd -P' || return 1
    repair=$(grep -o '(cd -P.*' <<<"$output")
    # etcd's user could plant either link.
    assert on_host "$victim" sh -c 'ln -s /usr/local/sbin "$1/link" && mv "$1" "$1.real" && ln -s /usr/local/sbin "$1"' sh "$directory" &&
        assert exits_with 1 on_host "$victim" sh -c "$repair" && assert on_host "$victim" sh -c 'rm "$1" && mv "$1.real" "$1"' sh "$directory" &&
        assert on_host "$victim" sh -c "$repair" && assert on_host "$victim" test -O /usr/local/sbin &&
        assert on_host "$victim" rm "$directory/link" && assert exits_with 0 ctl "$victim" start --settle 0
}

scenario_recover_refuses_container() {
    local old_state
    select_victim && assert on_host "$victim" sh -c 'mkdir /opt/image && mv /usr/bin/etcd /opt/image/' &&
        assert switch_layout container && assert roll_back "$victim" || return 1
    old_state=$(member_list && checksums "$victim" /var/lib/etcd)
    assert exits_with 3 ctl "$victim" recover --yes && assert output_contains ETCD_AGENT_ETCD_COMMAND || return 1
    [ "$(member_list && checksums "$victim" /var/lib/etcd)" = "$old_state" ] || fail "the refused recovery changed the members or the data" || return 1
    assert on_host "$victim" sh -c 'mv /opt/image/etcd /usr/bin/ && rmdir /opt/image' && assert write_layout environment_file &&
        assert start_and_await_panic "$victim" && assert exits_with 0 ctl "$victim" recover --yes --settle 0
}

select_victim() {
    victim=$(first_follower)
    expected_down=("$victim")
    [ -n "$victim" ] || fail "no follower"
}

# recover_from_rollback [DIRECTORY…]: rolls back the directories while the agent is running, then recovers the member.
recover_from_rollback() {
    local old_id old_files
    old_id=$(member_id "$victim")
    old_files=$(unit_files "$victim")
    assert roll_back "$victim" "$@" && assert exits_with 0 ctl "$victim" recover --yes --settle 0 && assert is_healthy_voter "$victim" &&
        assert [ "$(member_id "$victim")" != "$old_id" ] && assert hashes_are_equal || return 1
    [ "$(unit_files "$victim")" = "$old_files" ] || fail "the unit's files changed: $(diff <(echo "$old_files") <(unit_files "$victim"))"
}

# The agent that starts the victim's etcd has never seen it run, and must not have to restart itself.
stop_and_start_with_new_agent() {
    local pid
    assert exits_with 0 ctl "$victim" stop && assert on_host "$victim" systemctl restart etcd-agent || return 1
    pid=$(main_pid "$victim" etcd-agent)
    assert exits_with 1 ctl "$victim" diagnose && assert output_lacks wiped && assert output_contains 'etcd-agentctl start' &&
        assert exits_with 0 ctl "$victim" start --settle 0 && assert await_idle_cluster &&
        assert [ "$(main_pid "$victim" etcd-agent)" = "$pid" ]
}

start_refuses_wiped_data() {
    assert move_while_stopped "$(data_directory)" /var/lib/etcd/moved && assert exits_with 3 ctl "$victim" start &&
        assert output_contains "no data in $(data_directory)" && assert exits_with 78 on_host "$victim" etcd-agent --check-start &&
        assert on_host "$victim" mv -T /var/lib/etcd/moved "$(data_directory)"
}

# Prints the unit with all its drop-ins, and the checksums of its settings files.
unit_files() { on_host "$1" sh -c 'systemctl cat etcd && find /etc/default/etcd /etc/etcd -type f -exec sha256sum {} + 2>/dev/null'; }

# move_while_stopped SOURCE TARGET: stops etcd on the victim and moves a directory.
move_while_stopped() { on_host "$victim" systemctl stop etcd && on_host "$victim" mv -T "$1" "$2"; }

# etcd takes the user name from the common name of the client certificate.
enable_authentication() {
    local leader user
    leader=$(leader_host)
    for user in root client "${cluster_hosts[@]/#/member-}"; do
        etcdctl_with_long_timeout "$leader" user get "$user" >/dev/null 2>&1 && continue
        exits_with 0 etcdctl_with_long_timeout "$leader" user add "$user" --no-password &&
            exits_with 0 etcdctl_with_long_timeout "$leader" user grant-role "$user" root || return 1
    done
    exits_with 0 etcdctl_with_long_timeout "$leader" auth enable
}

# --- Layouts ---------------------------------------------------------------------------------------

# switch_layout LAYOUT [VARIABLE=VALUE…]: restarts the victim with a different unit, and reconfigures its agent.
switch_layout() {
    on_host "$victim" systemctl stop etcd && write_layout "$@" && on_host "$victim" systemctl start etcd &&
        await 60 member_is_healthy "$victim" && on_host_quietly "$victim" /usr/libexec/etcd-agent/etcd-agent-adapt &&
        on_host "$victim" systemctl restart etcd-agent && await_idle_cluster
}

# write_layout LAYOUT [VARIABLE=VALUE…]: replaces the victim's unit and settings. Each layout function reads the
# settings as environment variables from standard input.
write_layout() {
    local directory
    directory=$(host_root "$victim")
    rm -rf "$directory"/etc/{default/etcd,etcd,systemd/system/etcd.service}
    mkdir "$directory/etc/etcd"
    { member_settings "$victim" && printf '%s\n' "ETCD_DATA_DIR=$(data_directory)" "${@:2}"; } | "write_$1_layout" "$directory" &&
        on_host "$victim" sh -c 'systemctl daemon-reload && { systemctl reset-failed etcd 2>/dev/null || :; }'
}

# write_etcd_unit ROOT LINE…
write_etcd_unit() {
    printf '%s\n' '[Service]' Type=notify User=etcd "${@:2}" '[Install]' WantedBy=multi-user.target >"$1/etc/systemd/system/etcd.service"
}

# The layout used by Debian's package.
write_environment_file_layout() { cat >"$1/etc/default/etcd"; }

# The layout used by Autobase.
write_shell_layout() {
    cat >"$1/etc/etcd/etcd.conf"
    write_etcd_unit "$1" EnvironmentFile=-/etc/etcd/etcd.conf 'ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd"' Restart=on-failure
}

# The layout used by the PostgreSQL project's (PGDG) package for RHEL.
write_pgdg_layout() {
    sed -e '/^ETCD_DATA_DIR=/s|=.*|=/var/lib/etcd/default.etcd|' -e 's/=\(.*\)/="\1"/' | write_shell_layout "$1" &&
        printf '%s\n' '[Service]' WorkingDirectory=/var/lib/etcd/ RestartSec=5s '[Unit]' StartLimitIntervalSec=120 StartLimitBurst=10 \
            >>"$1/etc/systemd/system/etcd.service" &&
        on_host "$victim" install -d -m 0750 -o etcd -g etcd /etc/etcd
}

# The layout used by kubeasz.
write_flags_layout() {
    write_etcd_unit "$1" "ExecStart=/usr/bin/etcd $(to_options | sed 's/^/--/' | paste -sd ' ')" Restart=always RestartSec=15
}

# The layout used by Pigsty.
write_config_file_layout() {
    local options tls='(trusted-ca-file|cert-file|key-file|client-cert-auth)'
    options=$(to_options | sed 's/=/: /')
    {
        grep -Ev "^(peer-)?$tls" <<<"$options"
        echo 'client-transport-security:'
        sed -En "s/^$tls/  &/p" <<<"$options"
        echo 'peer-transport-security:'
        sed -En "s/^peer-$tls/  \1/p" <<<"$options"
    } >"$1/etc/etcd/etcd.conf"
    write_etcd_unit "$1" 'ExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf' Restart=on-failure RestartSec=5
}

# systemd removes a RuntimeDirectory= when its unit stops, so the next three layouts have their settings only while etcd runs.
write_generated_environment_file_layout() {
    cat >"$1/etc/etcd/template"
    write_etcd_unit "$1" RuntimeDirectory=etcd 'ExecStartPre=/bin/cp /etc/etcd/template /run/etcd/env' EnvironmentFile=-/run/etcd/env \
        ExecStart=/usr/bin/etcd
}

write_generated_config_file_layout() {
    write_config_file_layout "$1"
    write_etcd_unit "$1" RuntimeDirectory=etcd 'ExecStartPre=/bin/cp /etc/etcd/etcd.conf /run/etcd/etcd.conf' \
        'ExecStart=/usr/bin/etcd --config-file /run/etcd/etcd.conf'
}

# Another unit provides the data directory and the TLS files.
write_other_unit_layout() {
    awk -v directory="$1/etc/etcd" '{ print >(directory (/_(DIR|FILE)=/ ? "/template" : "/etcd.conf")) }'
    printf '%s\n' '[Unit]' PartOf=etcd.service '[Service]' Type=oneshot RemainAfterExit=yes RuntimeDirectory=etcd-settings \
        'ExecStart=/bin/cp /etc/etcd/template /run/etcd-settings/env' >"$1/etc/systemd/system/etcd-settings.service"
    write_etcd_unit "$1" EnvironmentFile=/etc/etcd/etcd.conf EnvironmentFile=-/run/etcd-settings/env ExecStart=/usr/bin/etcd \
        '[Unit]' Wants=etcd-settings.service After=etcd-settings.service
}

# systemd reads the file as root.
write_unreadable_environment_file_layout() {
    install -m 0600 /dev/stdin "$1/etc/etcd/etcd.conf"
    write_etcd_unit "$1" EnvironmentFile=/etc/etcd/etcd.conf ExecStart=/usr/bin/etcd
}

# Has paths outside ASCII in a file, in a variable and in a flag, each of which the agent reads in another way.
write_non_ascii_layout() {
    sed -e '/^ETCD_DATA_DIR=/d; /^ETCD_TRUSTED_CA_FILE=/d' -e 's|/etcd/ssl/|/etcd/証明書/|' >"$1/etc/etcd/ä.conf"
    write_etcd_unit "$1" EnvironmentFile=/etc/etcd/ä.conf Environment=ETCD_TRUSTED_CA_FILE=/etc/ssl/etcd/証明書/ca.pem \
        'ExecStart=/usr/bin/nice /usr/bin/etcd --data-dir=/var/lib/etcd/größe'
}

# A stub of a container runtime, which runs etcd from /opt/image as a child process.
write_container_layout() {
    cat >"$1/etc/etcd/etcd.conf"
    printf '#!/bin/sh\n/opt/image/etcd &\nwait $!\n' | install -m 0755 /dev/stdin "$1/usr/local/bin/podman"
    write_etcd_unit "$1" NotifyAccess=all EnvironmentFile=/etc/etcd/etcd.conf \
        'ExecStart=/usr/local/bin/podman run --rm --env-file /etc/etcd/etcd.conf -v /var/lib/etcd:/var/lib/etcd example/etcd'
}

# Converts ETCD_DATA_DIR=VALUE to data-dir=VALUE.
to_options() { awk '{ i = index($0, "="); name = tolower(substr($0, 6, i - 6)); gsub("_", "-", name); print name substr($0, i) }'; }
