# shellcheck shell=bash
# Host scenarios for the forms of etcd's unit that are easily misread.
# shellcheck disable=SC2016,SC2034,SC2154 # variables expand on the test host, or are shared with test.sh

# GENERATED_UNITS and GENERATED_UNITS_SEED select the cases. One host is enough.
scenario_units_generated() {
    assert python3 -B "$programs/units.py" "$(host_init_pid host1)" "${GENERATED_UNITS_SEED:-1}" "${GENERATED_UNITS:-6}"
}

scenario_units_rare_forms() {
    assert python3 -B "$programs/units.py" "$(host_init_pid host1)"
}

scenario_units_with_quoted_arguments() {
    assert select_victim
    assert switch_layout quoted_arguments
    assert exits_with 0 ctl "$victim" restart --settle 0
    assert exits_with 0 ctl "$victim" stop
    assert exits_with 0 on_host "$victim" etcd-agent --check-start
    assert exits_with 0 ctl "$victim" start --settle 0
    assert switch_layout environment_file
}

scenario_units_with_variables_of_systemd() {
    assert select_victim
    assert switch_layout system_variables
    assert exits_with 0 ctl "$victim" health
    assert output_lacks bootstrap
    assert exits_with 0 ctl "$victim" restart --settle 0
    assert stop_and_start_with_new_agent
    assert switch_layout environment_file
}

# No file shows this change, and etcd rejects the value.
scenario_units_with_variable_of_manager() {
    assert select_victim
    expected_down=() || abort
    assert exits_with 0 ctl "$victim" restart --dry-run
    assert on_host "$victim" systemctl set-environment ETCD_HEARTBEAT_INTERVAL=5000
    assert exits_with 3 ctl "$victim" restart
    assert on_host "$victim" systemctl unset-environment ETCD_HEARTBEAT_INTERVAL
    assert exits_with 0 ctl "$victim" restart --dry-run
}

# systemd stops etcd, but would refuse to queue its start.
scenario_units_with_missing_requirement() {
    assert select_victim
    assert add_drop_in "$victim" etcd.service '[Unit]' Wants=data.mount Requires=systemd-journald.service
    assert exits_with 0 ctl "$victim" restart --dry-run
    assert remove_drop_ins "$victim" etcd.service
    assert add_drop_in "$victim" etcd.service '[Unit]' Requires=data.mount
    assert exits_with 3 ctl "$victim" restart
    assert output_contains 'requires data.mount, which does not exist'
    assert on_host "$victim" systemctl stop etcd
    assert await 30 health_mentions "$victim" 'data.mount, which does not exist'
    assert exits_with 1 ctl "$victim" start
    assert await 30 health_mentions "$(leader_host)" 'a unit that it requires is missing'
    assert on_host "$victim" systemctl mask data.mount
    assert await 30 health_mentions "$victim" 'data.mount, which is masked'
    assert exits_with 0 ctl "$victim" stop
    assert on_host "$victim" systemctl unmask data.mount
    assert remove_drop_ins "$victim" etcd.service
    assert exits_with 0 ctl "$victim" start --settle 0
}

# The unit has ended by itself, which leaves etcd running. Requisite= does not start it again.
scenario_units_with_stopped_requisite() {
    assert select_victim
    assert on_host "$victim" sh -c 'printf "[Service]\nExecStart=/bin/sleep infinity\n" >/run/systemd/system/secrets.service'
    assert add_drop_in "$victim" etcd.service '[Unit]' {Requisite,After,Wants}=secrets.service
    assert exits_with 0 ctl "$victim" restart --settle 0
    assert remove_drop_ins "$victim" etcd.service
    assert add_drop_in "$victim" etcd.service '[Unit]' {Requisite,After}=secrets.service
    assert exits_with 0 ctl "$victim" restart --dry-run
    assert on_host "$victim" systemctl kill --signal KILL secrets.service
    assert await 30 on_host "$victim" systemctl is-failed secrets.service
    assert exits_with 3 ctl "$victim" restart
    assert output_contains 'secrets.service, which is not running'
    assert on_host "$victim" systemctl start secrets.service
    assert exits_with 0 ctl "$victim" restart --dry-run
    # systemd stops etcd with it. The drop-in is new, but removing it is not the advice.
    assert on_host "$victim" systemctl stop secrets.service
    assert await 30 health_mentions "$victim" 'systemctl start secrets.service'
    assert await 30 health_mentions "$(leader_host)" 'a unit that it requires is not running'
    assert exits_with 1 ctl "$victim" start
    assert exits_with 5 ctl "$victim" health
    assert output_lacks 'To undo that change'
    assert output_lacks 'failed to start'
    assert run_printed "$victim" 'systemctl start secrets'
    assert await 60 ctl "$victim" restart --dry-run >/dev/null 2>&1
    assert remove_drop_ins "$victim" etcd.service
    assert on_host "$victim" systemctl stop secrets.service
}

# Nothing shows before the start that the unit will fail.
scenario_units_with_failing_requirement() {
    assert select_victim
    assert on_host "$victim" sh -c 'printf "[Service]\nType=oneshot\nExecStart=/bin/test -e /run/key\n" >/run/systemd/system/unlock.service'
    assert add_drop_in "$victim" etcd.service '[Unit]' {Requires,After}=unlock.service
    assert exits_with 1 ctl "$victim" restart
    assert output_contains 'unlock.service, which has failed'
    assert exits_with 0 ctl "$victim" stop
    assert on_host "$victim" touch /run/key
    assert exits_with 0 ctl "$victim" start --settle 0
    assert remove_drop_ins "$victim" etcd.service
}

scenario_units_with_yaml_of_etcd() {
    assert select_victim
    assert switch_layout unusual_yaml
    assert exits_with 0 ctl "$victim" health
    assert exits_with 0 ctl "$victim" restart --settle 0
    assert switch_layout environment_file
}

scenario_units_with_retention_without_mode() {
    assert select_victim
    assert switch_layout config_file 'ETCD_AUTO_COMPACTION_RETENTION="1"'
    assert exits_with 0 ctl "$victim" health --detail
    assert output_lacks 'compaction is enabled'
    assert switch_layout config_file 'ETCD_AUTO_COMPACTION_RETENTION="1"' ETCD_AUTO_COMPACTION_MODE=periodic
    assert exits_with 0 ctl "$victim" health --detail
    assert output_contains 'compaction is enabled'
    assert switch_layout environment_file
}

scenario_units_with_log_in_file() {
    fails_with_output StandardOutput=append:/var/log/%N.log 'already in use'
}

scenario_units_with_log_in_unreadable_file() {
    assert select_victim
    assert on_host "$victim" install -m 0600 /dev/null /var/log/private.log
    assert fails_with_output StandardOutput=append:/var/log/private.log 'tail -n 50 /var/log/private.log'
}

scenario_units_with_log_in_namespace() {
    fails_with_output LogNamespace=etcd 'already in use'
}

# --- Fixtures --------------------------------------------------------------------------------------

# fails_with_output LINE TEXT: another program takes the peer port, which only etcd's log can tell. 'health' must have the text.
fails_with_output() {
    assert select_victim
    assert add_drop_in "$victim" etcd.service '[Service]' Restart=no "$1"
    assert on_host "$victim" systemctl stop etcd
    assert take_port "$victim" 2380
    assert exits_with 1 on_host "$victim" systemctl start etcd
    assert await 30 health_mentions "$victim" "$2"
    assert on_host "$victim" systemctl stop intruder.socket intruder.service
    assert remove_drop_ins "$victim" etcd.service
    assert exits_with 0 ctl "$victim" start --settle 0
}

write_unusual_yaml_layout() {
    write_config_file_layout "$1"
    printf '%s\n' 'wal-dir: ~' '<<: {max-wals: 010}' --- >>"$1/etc/etcd/etcd.conf"
}

write_quoted_arguments_layout() {
    grep -v '^ETCD_DATA_DIR=' >"$1/etc/etcd/etcd.conf"
    write_etcd_unit "$1" EnvironmentFile=/etc/etcd/etcd.conf \
        "ExecStart=/usr/bin/etcd --log-rotation-config-json '{\"maxsize\": 100, \"maxage\": 0}' --wal-dir \"\" --data-dir $(data_directory)"
}

# The agent's sandbox hides the credential, so this is a key that the agent does not need itself.
write_system_variables_layout() {
    local settings
    settings=$(cat)
    grep -Ev '^ETCD_(DATA_DIR|PEER_KEY_FILE)=' <<<"$settings" >"$1/etc/etcd/etcd.conf"
    write_etcd_unit "$1" EnvironmentFile=/etc/etcd/etcd.conf StateDirectory=etcd/default StateDirectoryMode=0700 \
        "LoadCredential=key:$(sed -n 's/^ETCD_PEER_KEY_FILE=//p' <<<"$settings")" \
        'ExecStart=/usr/bin/etcd --data-dir ${STATE_DIRECTORY} --peer-key-file ${CREDENTIALS_DIRECTORY}/key'
}
