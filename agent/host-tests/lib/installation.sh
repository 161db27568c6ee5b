# shellcheck shell=bash
# Helpers that install and remove the agent, and check what it may do on a host.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

# restarts_agent HOST COMMAND…: runs the command, and fails unless the agent was restarted.
restarts_agent() {
    local pid
    pid=$(main_pid "$1" etcd-agent)
    "${@:2}" && await 180 agent_was_restarted "$1" "$pid"
}

install_on_all_hosts() {
    assert for_each_host install_agent
    assert await_idle_cluster
    assert exits_with 0 on_host host1 etcd-agent --check-config
    assert exits_with 0 on_host host1 etcd-health.sh
    assert output_contains 'cluster is healthy'
    [ "${#cluster_hosts[@]}" = 1 ] || [ "$cluster_layout" = kubeadm ] || assert exits_with 0 ctl host1 rolling-restart --dry-run
}

check_well_kept_cluster() {
    await 45 is_well_kept || fail "health warns: $output"
}

# Succeeds if no host shows a warning.
is_well_kept() {
    local name
    for name in "${cluster_hosts[@]}"; do
        output=$(ctl "$name" health 2>&1) || return 1
        if grep -i warning <<<"$output" >/dev/null; then
            sleep 1
            return 1
        fi
    done
}

# helper_grants REQUEST [USER]: sends the request to the helper on host1, by default as etcd's user.
helper_grants() {
    # shellcheck disable=SC2016 # perl's variables
    on_host_quietly host1 setpriv --reuid "${2:-etcd}" --regid etcd --groups etcd-agent perl -MIO::Socket::UNIX -e '
        my $socket = IO::Socket::UNIX->new("/run/etcd-agent-helper.sock") or exit 1;
        print $socket $ARGV[0]; shutdown $socket, 1; exit !grep { $_ eq "ok\n" } <$socket>' "$1"
}

# Runs a command as etcd's user, without a terminal, so that it cannot prompt for a password.
as_etcd() { on_host_quietly host1 setpriv --reuid etcd --regid etcd --clear-groups "$@"; }

check_rescue_timer() {
    expected_down=(host3)
    # Shorten the timer, but keep it longer than a stop takes on a busy machine: a start job would cancel the stop job.
    add_drop_in host3 etcd-agent-rescue.timer '[Timer]' OnActiveSec= OnActiveSec=15s
    assert freeze_agent_after_stop host3
    assert on_host host3 systemctl mask --runtime -q etcd-agent.service
    assert kill_agent host3
    etcd_is_inactive host3 || abort "etcd is already running"
    assert await 60 member_is_healthy host3
    remove_drop_ins host3 etcd-agent-rescue.timer
    on_host host3 systemctl unmask --runtime -q etcd-agent.service
    assert on_host host3 systemctl start etcd-agent.service && wait_for_background
}

remove_agent() {
    check on_host "$1" dpkg --remove "$(package_name "$agent_runtime")" >"$hosts_work/$1/dpkg.log" 2>&1 || { cat "$hosts_work/$1/dpkg.log" >&2; return 1; }
    on_host "$1" test -d /var/lib/etcd-agent || fail "removing the package deleted the state directory"
}

purge_agent() {
    local leftovers backup=/var/lib/etcd-agent/backups/etcd-20261123T030000Z-r41.db.gz
    assert on_host "$1" install -D /dev/null "$backup"
    check on_host "$1" dpkg --purge "$(package_name "$agent_runtime")" >"$hosts_work/$1/dpkg.log" 2>&1 || { cat "$hosts_work/$1/dpkg.log" >&2; return 1; }
    # Other scenarios may have left backups, too.
    assert on_host "$1" test -e "$backup"
    assert on_host "$1" find /var/lib/etcd-agent \( -name '*.db*' -o -type d -empty \) -delete
    # systemd keeps an entry for a backup hook's unit until the next boot.
    leftovers=$(on_host "$1" sh -c 'find /etc /usr/lib /usr/libexec /run /var/lib /var/cache -name "*etcd-agent*" -not -path "/var/lib/dpkg/*" -not -path "/run/systemd/units/*" 2>/dev/null')
    [ -z "$leftovers" ] || fail "left behind: $leftovers"
}
