# shellcheck shell=bash
# Helpers that switch a member to another layout of etcd's unit and disks.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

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
    assert roll_back "$victim" "$@"
    assert exits_with 0 ctl "$victim" recover --yes --settle 0
    assert is_healthy_voter "$victim"
    assert [ "$(member_id "$victim")" != "$old_id" ]
    assert hashes_are_equal
    [ "$(unit_files "$victim")" = "$old_files" ] || fail "the unit's files changed: $(diff <(echo "$old_files") <(unit_files "$victim"))"
}

# The agent that starts the victim's etcd has never seen it run, and must not have to restart itself.
stop_and_start_with_new_agent() {
    local pid
    assert exits_with 0 ctl "$victim" stop
    assert on_host "$victim" systemctl restart etcd-agent
    pid=$(main_pid "$victim" etcd-agent)
    assert exits_with 1 ctl "$victim" diagnose && assert output_lacks wiped && assert output_contains 'etcd-agentctl start' &&
        assert exits_with 0 ctl "$victim" start --settle 0 && assert await_idle_cluster &&
        assert [ "$(main_pid "$victim" etcd-agent)" = "$pid" ]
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
        assert exits_with 0 etcdctl_with_long_timeout "$leader" user add "$user" --no-password
        assert exits_with 0 etcdctl_with_long_timeout "$leader" user grant-role "$user" root
    done
    exits_with 0 etcdctl_with_long_timeout "$leader" auth enable
}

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
