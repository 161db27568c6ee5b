# shellcheck shell=bash
# Host scenarios for the table of facts against procedures: each fact refuses the procedures that it would make fail, and the
# printed way out works. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# systemd itself does not notice the first drop-in of a unit.
scenario_fact_reload_is_pending() {
    local drop_in=/run/systemd/system/etcd.service.d/scenario.conf
    assert on_host host2 sh -c 'mkdir -p "${1%/*}" && printf "[Service]\nEnvironment=MARKER=1\n" >"$1"' sh "$drop_in"
    assert is_refused 'needs a daemon-reload' host1 rolling-restart --dry-run
    # A command may reload by itself, and a boot does.
    assert exits_with 0 ctl host2 restart --dry-run -- true
    assert exits_with 0 ctl host2 restart --reboot --dry-run
    assert is_refused 'have changed since systemd loaded them' host2 restart --dry-run
    assert run_printed_step host2 daemon-reload
    assert exits_with 0 ctl host2 restart --dry-run
    assert remove_drop_ins host2 etcd.service
}

scenario_fact_database_is_damaged() {
    local old_pid
    assert make_leader host1
    assert put_repeatedly /cold cold-value-that-nobody-reads 3000
    assert put_repeatedly /cold value-that-clients-read 500
    assert await 30 zero_pages_in_middle host2 cold-value-that-nobody-reads
    old_pid=$(main_pid host2 etcd)
    assert exits_with 1 ctl host2 prefixes
    assert on_host host2 systemctl restart etcd-agent

    assert is_refused 'The database of host2 is damaged' host2 restart --dry-run
    assert is_refused 'The database of host2 is damaged' host2 stop --dry-run
    assert enable_guard host2
    assert exits_with 1 on_host host2 systemctl restart etcd
    assert [ "$(main_pid host2 etcd)" = "$old_pid" ]
    assert on_host host2 systemctl disable -q --now etcd-agent-guard

    assert shows_first_screen host1 'The database of host2 is damaged'
    assert shows_first_screen host2 'The database of host2 is damaged'
    assert run_printed_step host2 recover
    assert ends_incident
    assert exits_with 0 ctl host2 prefixes
}

scenario_fact_quota_is_lowered() {
    expected_down=(host2)
    assert write_megabytes 3
    assert await_idle_cluster
    assert append_setting ETCD_QUOTA_BACKEND_BYTES=1048576 host2
    assert is_refused 'would exceed the new quota' host1 rolling-restart --dry-run
    assert exits_with 0 ctl host2 restart --dry-run --override preflight --reason test
    assert is_refused 'all members would refuse writes' host2 restart
    assert set_printed_quota host2
    assert exits_with 0 ctl host2 restart --settle 0
    assert write_keys host2 /quota 1
    assert remove_setting ETCD_QUOTA_BACKEND_BYTES host2
}

# kubernetes-retired/etcdadm#383
scenario_fact_joining_host_has_small_quota() {
    expected_down=(host3)
    assert write_megabytes 2
    assert exits_with 0 ctl host3 leave --yes
    assert append_setting ETCD_QUOTA_BACKEND_BYTES=1048576 host3
    assert is_refused quota-backend-bytes host3 join "$(client_url host1)" --dry-run
    assert set_printed_quota host3
    assert exits_with 0 ctl host3 join "$(client_url host1)" --yes --settle 0
    assert write_keys host3 /quota 1
    assert remove_setting ETCD_QUOTA_BACKEND_BYTES host3
}

# supergiant/control#926
scenario_fact_data_is_in_tmp() {
    local backup
    expected_down=(host3)
    assert exits_with 0 ctl host3 backup now
    backup=$(grep -o 'etcd-[0-9TZ]*-r[0-9]*[.]db' <<<"$output" | tail -n 1)
    assert move_data host3 "$(data_directory)" /tmp/etcd
    assert exits_with 0 on_host host3 etcd-agent --check-config
    assert output_contains 'which a boot may empty'
    assert shows_first_screen host3 'which a boot may empty'
    assert is_refused 'cannot check, restore or replace' host3 restore "$backup" --dry-run
    assert is_refused 'which a boot may empty' host3 restart --reboot --dry-run

    assert move_data host3 /tmp/etcd "$(data_directory)"
    assert await 30 ctl host3 restart --reboot --dry-run >/dev/null 2>&1
}

scenario_fact_login_is_weak() {
    assert grant_root_role root client member-host1 member-host2
    assert etcdctl_step host1 role add agent
    assert etcdctl_step host1 role grant-permission agent --prefix readwrite /etcd-agent/
    assert etcdctl_step host1 user add member-host3 --no-password
    assert etcdctl_step host1 user grant-role member-host3 agent
    assert etcdctl_step host1 auth enable
    assert await_idle_cluster

    assert is_refused 'etcdctl user grant-role member-host3 root' host3 leave --dry-run
    assert is_refused "lacks etcd's root role" host3 defragment --dry-run
    assert exits_with 1 ctl host3 backup now
    assert output_contains "lacks etcd's root role"
    assert shows_first_screen host3 "lacks etcd's root role"
    assert exits_with 0 ctl host2 defragment --dry-run

    assert etcdctl_step host1 user grant-role member-host3 root
    assert exits_with 0 ctl host3 backup now
    assert etcdctl_step host1 auth disable
}

scenario_fact_volume_is_mounted_by_hand() {
    expected_down=(host3)
    assert on_host host3 sh -ec 'systemctl stop etcd; mv /var/lib/etcd /srv/volume; mkdir /var/lib/etcd
        mount --bind /srv/volume /var/lib/etcd; systemctl start etcd'
    assert await_idle_cluster
    assert exits_with 0 ctl host3 restart --dry-run
    assert is_refused 'which no unit mounts at boot' host3 restart --reboot --dry-run
    assert on_host host3 sh -c 'echo "/srv/volume /var/lib/etcd none bind 0 0" >>/etc/fstab'
    assert run_printed_step host3 daemon-reload
    assert exits_with 0 ctl host3 restart --reboot --dry-run
}

# --- Fixtures --------------------------------------------------------------------------------------

# set_printed_quota HOST: sets the quota that the refusal in $output asks for.
set_printed_quota() { [[ $output =~ at\ least\ ([0-9]+) ]] && append_setting "ETCD_QUOTA_BACKEND_BYTES=${BASH_REMATCH[1]}" "$1"; }

# move_data HOST SOURCE TARGET
move_data() {
    on_host "$1" sh -c 'systemctl stop etcd && mv -T "$1" "$2"' sh "$2" "$3" && remove_setting ETCD_DATA_DIR "$1" &&
        append_setting "ETCD_DATA_DIR=$3" "$1" && on_host "$1" systemctl start etcd && await_idle_cluster
}
