# shellcheck shell=bash
# Host scenarios for a command between stop and start, and for a whole cluster from the admin host, with a real sshd.
# Sourced after scenarios.sh, whose conventions apply. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

ssh_hosts=ssh://deploy@host1,ssh://deploy@host2,ssh://deploy@host3

# The scripts of etcd's package restart etcd, and those of the agent's package restart the agent.
reinstall='dpkg -i /root/etcd-agent.deb && dpkg-reconfigure -f noninteractive etcd-server'

scenario_remote_command_on_all_hosts() {
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host restart_with_reinstall && assert await_idle_cluster && assert verify_report "${cluster_hosts[@]}" || return 1
    assert on_host host1 systemctl enable -q --now etcd-agent-guard && assert for_each_host restart_with_reinstall &&
        assert on_host host1 systemctl disable -q --now etcd-agent-guard
}

scenario_remote_command_through_list() {
    assert create_operator && assert make_leader host1 || return 1
    assert exits_with 0 remotely restart --settle 0 -- sh -c 'echo "<$MEMBER_NAME>"; ssh "$MEMBER_HOST" "$1"' sh "$reinstall" && log "$output" &&
        assert [ "$(grep -x '<host.>' <<<"$output" | xargs)" = '<host2> <host3> <host1>' ] &&
        assert await_idle_cluster && assert verify_report "${cluster_hosts[@]}" && assert make_leader host1 || return 1
    expected_down=(host2)
    assert exits_with 1 remotely restart --settle 0 -- sh -c 'exit 3' && log "$output" && assert output_contains 'failed with exit status 3' &&
        assert output_contains "--host $ssh_hosts -- sh -c 'exit 3'" && assert member_is_healthy host2
}

scenario_remote_command_interrupted() {
    local wait='echo running; exec sleep 600' outlive='echo running; while [ -t 0 ]; do sleep 0.2; done; systemctl is-active -q etcd || touch /run/finished'
    expected_down=(host2)
    assert create_operator && assert make_leader host1 || return 1

    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" restart -- sh -c "$wait" && signal_job INT '^running' &&
        assert [ "$exit_status" = 130 ] && assert output_contains 'was started and is healthy' && assert await_idle_cluster || return 1

    # The caller's own session is dropped. When its shell exits, the command gets SIGHUP too.
    start_job "$admin_host" ssh -tt host2 "etcd-agentctl restart -- sh -c '$wait'; exit" && signal_job KILL '^running' && assert await_idle_cluster || return 1

    # Without a shell, only etcd-agentctl gets the signal, and the command may finish.
    start_job "$admin_host" ssh -tt host2 "exec etcd-agentctl restart -- sh -c '$outlive'" && signal_job KILL '^running' &&
        assert await_idle_cluster && assert on_host host2 rm /run/finished || return 1

    # The host cannot be reached when the command ends.
    start_job "$admin_host" etcd-agentctl --host ssh://host2 restart -- ssh host2 systemctl stop ssh && assert await 60 job_has_printed 'Waiting for the agent' &&
        assert on_host host2 systemctl start ssh && wait_for_background && assert [ "$exit_status" = 0 ] && assert await_idle_cluster || return 1

    start_job host2 etcd-agentctl restart -- sh -c "$wait" && signal_job KILL '^running' &&
        assert exits_with 5 remotely health && log "$output" && assert output_contains 'etcd-agentctl --host ssh://deploy@host2 start' || return 1
    start_job host3 etcd-agentctl restart -- true && signal_job INT 'Waiting for its turn: host2' && assert output_contains 'was not stopped' &&
        assert exits_with 0 on_admin etcd-agentctl --host ssh://deploy@host2 start
}

scenario_remote_roles_and_addresses() {
    local address
    assert create_operator && assert add_login observer host1 && assert exits_with 6 on_admin etcd-agentctl --host ssh://observer@host1 health &&
        assert output_contains 'permission denied' && assert on_host host1 usermod -aG etcd-agent observer &&
        assert exits_with 0 on_admin etcd-agentctl --host ssh://observer@host1 health &&
        assert exits_with 1 on_admin etcd-agentctl --host ssh://observer@host1 stop && assert output_contains "requires the role 'operate'" || return 1
    for address in '-oProxyCommand=touch${IFS}/run/executed' '$(touch${IFS}/run/executed)' '`touch /run/executed`@host1' 'host1;touch /run/executed'; do
        assert exits_with 2 on_admin etcd-agentctl --host "ssh://$address" health || return 1
    done
    assert on_admin test ! -e /run/executed && assert exits_with 0 on_admin etcd-agentctl --timeout 2 --host "ssh://host7,$ssh_hosts" snapshot /root/etcd.db &&
        assert exits_with 2 remotely stop
}

scenario_remote_hook_fails() {
    local name
    assert create_operator && assert for_each_host install_cluster_key && assert make_leader host1 && expected_down=("$(first_follower)") || return 1
    for name in "${cluster_hosts[@]}"; do
        [ "$name" != host3 ] || { assert exits_with 3 ctl host1 rolling-restart --hook patch --dry-run && assert output_contains 'host3: '; } || return 1
        on_host "$name" install -m 0755 /dev/stdin /etc/etcd-agent/hooks.d/patch <<<$'#!/bin/sh\necho no such mirror >&2; exit 1'
    done
    assert exits_with 1 remotely rolling-restart --hook patch --yes && log "$output" && assert output_contains 'patch: no such mirror' &&
        assert exits_with 0 ctl "${expected_down[0]}" operations --last-failed && assert output_contains 'patch: no such mirror' &&
        assert exits_with 0 remotely rollout abort
}

scenario_remote_causes_without_quorum() {
    assert create_operator && assert make_leader host1 && assert on_host host2 systemctl stop etcd &&
        assert on_host host3 sh -c 'chmod 0 /etc/ssl/etcd/ssl/member-host3-key.pem; systemctl restart --no-block etcd' || return 1
    await 60 remote_health_matches 'no quorum.*On host2: .*stopped.*On host3: .*member-host3-key.pem.*For host3: Undo .*host3 start.*host3 health' || fail "the causes are missing: $output" || return 1
    log "$output"
    assert output_lacks 'etcd-agentctl health' && assert on_host host3 sh -c 'chmod 0600 /etc/ssl/etcd/ssl/*; systemctl restart --no-block etcd' &&
        assert exits_with 0 on_admin sh -c "$(grep -o 'etcd-agentctl --host ssh://deploy@host2 start' <<<"$output")" && ends_incident
}

scenario_remote_rebuild_after_two_lost_disks() {
    local before
    assert create_operator && assert make_leader host1 && assert exits_with 3 remotely rebuild --accept-loss host2,host3 &&
        assert output_contains 'has a quorum' && before=$(count_old_data) && assert destroy_disks host2 host3 && assert await 30 has_no_leader host1 || return 1
    assert exits_with 3 remotely rebuild --accept-loss host2 && log "$output" && assert output_contains 'given up: host2, host3' &&
        assert exits_with 3 on_admin etcd-agentctl --timeout 2 --host "$ssh_hosts,ssh://host7" rebuild --accept-loss host2,host3 &&
        assert output_contains 'given up: host2, host3, host7' || return 1
    interrupt_every_step host1 host2 host3 rebuild --accept-loss host2,host3 && assert [ "$(count_old_data)" = $((before + 1)) ] &&
        assert [ "$(etcdctl_with_long_timeout host3 get --prefix --keys-only /tracked/ | grep -c .)" -ge "$(wc -l <"$hosts_work/acknowledged")" ] &&
        assert restore_cluster_state
}

scenario_remote_restore_running_cluster() {
    local before backup consent=host1,host2,host3
    assert create_operator && assert etcdctl_with_long_timeout host1 put /restored old >/dev/null && assert exits_with 0 ctl host2 backup now &&
        backup=$(grep -o 'etcd-[0-9TZ]*-r[0-9]*[.]db' <<<"$output" | tail -n 1) && assert etcdctl_with_long_timeout host1 put /restored new >/dev/null || return 1
    assert on_host host2 sh -c 'head -c -4096 "/var/lib/etcd-agent/backups/$1" >/srv/cut.db' sh "$backup" &&
        assert exits_with 3 remotely rebuild --backup /srv/cut.db --accept-loss "$consent" && log "$output" &&
        assert exits_with 3 remotely rebuild --backup "$backup" --yes && log "$output" &&
        assert exits_with 3 on_admin etcd-agentctl --host "${ssh_hosts%,*}" rebuild --backup "$backup" --accept-loss "$consent" && assert verify_report || return 1
    before=$(count_old_data)
    interrupt_every_step host2 host1 host3 rebuild --backup "$backup" --accept-loss "$consent" && assert [ "$(count_old_data)" = $((before + 3)) ] &&
        assert [ "$(etcdctl_with_long_timeout host3 get /restored --print-value-only)" = old ] && assert restore_cluster_state
}

# --- Fixtures --------------------------------------------------------------------------------------

restart_with_reinstall() { exits_with 0 ctl "$1" restart --settle 0 -- sh -c "$reinstall"; }

remotely() { on_admin etcd-agentctl --host "$ssh_hosts" "$@"; }

remote_health_matches() { output=$(remotely health 2>&1); tr '\n' ' ' <<<"$output" | grep -qE "$1"; }

has_no_leader() { [ -z "$(status_field "$1" leader)" ]; }

# Provides the admin host with etcd-agentctl, and the members with the user deploy, who has sudo.
create_operator() {
    ! on_host_quietly host1 id deploy || return 0
    create_admin_host && install_ctl_on_admin && for_each_host add_login deploy && for_each_host allow_sudo
}

# add_login USER HOST
add_login() { on_host "$2" sh -c 'useradd -m -p "*" "$1" && install -D -m 0644 /root/.ssh/authorized_keys "/home/$1/.ssh/authorized_keys"' sh "$1"; }

allow_sudo() { on_host "$1" install -m 0440 /dev/stdin /etc/sudoers.d/deploy <<<'deploy ALL=(root) NOPASSWD: /usr/bin/etcd-agentctl dial-stdio'; }

# start_job HOST COMMAND…: runs the command in a process group of its own, as a terminal would.
start_job() {
    : >"$hosts_work/background.out"
    job_host=$1
    run_in_background on_host "$1" env --default-signal setsid --wait sh -c 'echo $$ >/run/job; exec "$@"' sh "${@:2}"
}

job_has_printed() { grep -qE "$1" "$hosts_work/background.out"; }

# signal_job SIGNAL PATTERN: signals the process group once it has printed the pattern, and waits for it.
signal_job() {
    await 180 job_has_printed "$2" || fail "'$2' was not printed: $(cat "$hosts_work/background.out")" || return 1
    on_host "$job_host" sh -c 'kill -s "$1" -- "-$(cat /run/job)"' sh "$1" && wait_for_background && log "$output"
}

# interrupt_every_step SOURCE HOST HOST ARGUMENT…: the last run finds nothing to do.
interrupt_every_step() {
    local step signal=INT
    for step in "stop. on $2" "stop. on $3" "rebuild. on $1" "join. on $2" "join. on $3"; do
        start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" "${@:4}" --settle 0 && signal_job "$signal" "^Operation .*$step" || return 1
        if [ "$signal" = INT ]; then signal=KILL; else signal=INT; fi
    done
    assert exits_with 0 remotely "${@:4}" && log "$output" && assert output_contains 'has the members host1, host2, host3. Nothing was changed.'
}

count_old_data() { find "$hosts_work"/host[123]/root"$(data_directory)" -path '*/member.removed-*/snap/db' | wc -l; }
