# shellcheck shell=bash
# Host scenarios for a command between stop and start, and for a whole cluster from the admin host, with a real sshd.
# Sourced after scenarios.sh, whose conventions apply. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

ssh_hosts=ssh://deploy@host1,ssh://deploy@host2,ssh://deploy@host3
sudo_hosts=${ssh_hosts//deploy/ops}

# The scripts of etcd's package restart etcd, and those of the agent's package restart the agent.
reinstall='dpkg -i /root/etcd-agent.deb && dpkg-reconfigure -f noninteractive etcd-server'

scenario_remote_command_on_all_hosts() {
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host restart_with_reinstall && assert await_idle_cluster && assert verify_report "${cluster_hosts[@]}" || return 1
    assert on_host host1 systemctl enable -q --now etcd-agent-guard && assert for_each_host restart_with_reinstall &&
        assert on_host host1 systemctl disable -q --now etcd-agent-guard
}

scenario_remote_portable_archive() {
    assert create_admin_host && bash "$root/packaging/packages/build/ctl-archive.sh" >"$(host_root "$admin_host")/root/ctl.tar.gz" &&
        assert on_admin sh -c 'mkdir "$1" && tar -xf /root/ctl.tar.gz -C "$1" && ln -s "$1"/*/bin/etcd-agentctl /root/ctl' sh '/opt/my tools' || return 1
    output=$(on_admin /root/ctl health 2>&1)
    assert output_contains '--host ssh://' && assert exits_with 0 on_admin /root/ctl --host ssh://host1,ssh://host2,ssh://host3 health &&
        assert exits_with 0 on_admin env LC_ALL=C /root/ctl --host ssh://host1 snapshot /root/ä.db &&
        assert exits_with 0 on_admin /root/ctl keys --file /root/ä.db || return 1
    # ssh forwards the caller's locale, not the one that the launcher has chosen.
    expected_down=(host2)
    assert exits_with 0 on_admin env LC_ALL=POSIX /root/ctl --host ssh://host2 restart --settle 0 -- sh -c 'echo "<$1,$LC_ALL>"' sh 日本 || return 1
    assert output_contains '<日本,POSIX>' || return 1
    host_destroy "$admin_host"
}

scenario_remote_command_through_list() {
    local logins
    assert create_operator && assert make_leader host1 || return 1
    # The rule for dial-stdio grants no command as root. That is found before the first host is stopped.
    assert exits_with 3 on_admin etcd-agentctl --host ssh://host2,ssh://deploy@host1 restart --yes -- true || return 1
    log "$output"
    assert output_contains 'Restart refused because of host1. Nothing was stopped.' || return 1
    assert exits_with 2 on_admin etcd-agentctl --host "$sudo_hosts" restart -- true || return 1
    assert output_contains 'Cannot ask for confirmation' || return 1
    assert exits_with 2 on_host host1 env ETCD_AGENTCTL_HOST="$sudo_hosts" etcd-agentctl restart --yes -- true || return 1
    assert verify_report || return 1
    logins=$(count_logins host2)
    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" restart --yes --settle 0 -- \
        sh -c 'echo "<$MEMBER_NAME,$(hostname),$(systemctl is-active etcd)>"; eval "$1"' sh "$reinstall" && log "$output" &&
        assert [ "$(grep -x '<host.*>' <<<"$output" | xargs)" = '<host2,host2,inactive> <host3,host3,inactive> <host1,host1,inactive>' ] &&
        assert [ "$(count_logins host2)" = $((logins + 1)) ] && assert await 10 is_logged_out &&
        assert await_idle_cluster && assert verify_report "${cluster_hosts[@]}" && assert make_leader host1 || return 1
    expected_down=(host2)
    assert exits_with 1 on_admin etcd-agentctl --host "$sudo_hosts" restart --yes --settle 0 -- sh -c 'exit 3' && log "$output" && assert output_contains 'failed with exit status 3' &&
        assert output_contains "--host $sudo_hosts --yes --settle 0 -- sh -c 'exit 3'" && assert member_is_healthy host2
}

scenario_remote_suggested_list_works() {
    local name step
    expected_down=("${cluster_hosts[@]}")
    assert create_operator || return 1
    assert make_leader host1 || return 1
    assert exits_with 2 ctl host1 rolling-restart --reason x -- sh -c 'echo "$MEMBER_NAME" >/run/pasted' || return 1
    log "$output"
    assert output_contains '--reason x --host ssh://host1,ssh://host2,ssh://host3 -- ' || return 1
    step=$(grep -o 'etcd-agentctl rolling-restart .* -- .*' <<<"$output")
    assert verify_report || return 1

    run_on_terminal "$admin_host" "$step" || return 1
    assert output_contains 'Restart host2, host3, host1, one at a time?' || return 1
    assert output_contains '3 of 3 hosts are done' || return 1
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" grep -qx "$name" /run/pasted || return 1; done
}

# With a command, the client goes through the list. Without one, the agents run a rollout.
scenario_remote_partial_list() {
    local hosts=ssh://ops@host2,ssh://ops@host3
    expected_down=(host2 host3)
    assert create_operator || return 1
    assert exits_with 0 on_admin etcd-agentctl --host "$hosts" rolling-restart --yes --settle 0 -- true || return 1
    log "$output"
    assert output_contains 'host1 is left out, because --host does not list it.' || return 1
    assert output_contains '2 of 2 hosts are done' || return 1
    assert await_idle_cluster || return 1
    assert verify_report host2 host3 || return 1

    assert exits_with 0 on_admin etcd-agentctl --host "$hosts" restart --yes --settle 0 || return 1
    log "$output"
    assert output_contains 'host1 is left out.'
}

# A controller has a certificate but no login, so it does its work between a stop and a start.
scenario_remote_controller_over_tls() {
    local ssl=/etc/ssl/etcd/ssl
    local controller=(on_admin etcd-agentctl --host host2:2390 --cacert /root/tls/ca.pem --cert /root/tls/client.pem --key /root/tls/client-key.pem)
    expected_down=(host2)
    assert create_operator || return 1
    assert install -D -m 0600 -t "$(host_root "$admin_host")/root/tls" "$ca_directory"/{ca,client,client-key}.pem || return 1
    assert restart_agent_with host2 "Environment=ETCD_AGENT_LISTEN=$(host_address host2):2390 ETCD_AGENT_LISTEN_CACERT=$ssl/ca.pem" \
        "Environment=ETCD_AGENT_LISTEN_CERT=$ssl/member-host2.pem ETCD_AGENT_LISTEN_KEY=$ssl/member-host2-key.pem" \
        Environment=ETCD_AGENT_REMOTE_OPERATE=cn:client || return 1
    assert await_idle_cluster || return 1

    assert exits_with 2 "${controller[@]}" restart -- true || return 1
    log "$output"
    assert output_contains 'A command needs a login over SSH' || return 1
    assert exits_with 2 "${controller[@]}" restart --reboot --yes || return 1
    assert output_contains 'A reboot needs a login over SSH' || return 1
    assert verify_report || return 1

    assert exits_with 0 "${controller[@]}" stop --reason 'new disk' || return 1
    assert etcd_is_inactive host2 || return 1
    assert exits_with 3 ctl host3 restart || return 1
    assert output_contains no-other-disruption || return 1
    assert exits_with 0 "${controller[@]}" start --settle 0 || return 1
    assert member_is_healthy host2 || return 1
    assert await_idle_cluster || return 1
    assert restart_agent_with host2
}

# A service with Requires= restarts while the command runs, and so starts etcd before the command has changed a setting.
scenario_remote_command_outlasts_early_start() {
    expected_down=(host2)
    assert start_dependents host2 &&
        assert exits_with 0 ctl host2 restart --settle 0 -- sh -c 'systemctl restart requiring && echo ETCD_MAX_TXN_OPS=200 >>/etc/default/etcd' &&
        assert output_contains 'so it was restarted' && assert on_host host2 grep -qz MAX_TXN_OPS=200 "/proc/$(main_pid host2 etcd)/environ" &&
        assert stop_dependents host2
}

# host2 accepts five new connections, and then hardly any, as with "ufw limit".
scenario_remote_rate_limit() {
    expected_down=(host2)
    assert create_operator && assert ip netns exec "ea-$run_id-host2" nft 'add table inet ssh; add chain inet ssh input { type filter hook input priority 0; };
        add rule inet ssh input tcp dport 22 tcp flags syn limit rate over 1/minute burst 5 packets drop' || return 1
    assert exits_with 0 on_admin timeout -s KILL 60 etcd-agentctl --host ssh://host2 restart --settle 0 -- sh -c hostname && assert grep -qx host2 <<<"$output" &&
        assert ip netns exec "ea-$run_id-host2" nft delete table inet ssh
}

scenario_remote_command_interrupted() {
    local wait='echo running; exec sleep 600' outlive='echo running; while [ -t 0 ]; do sleep 0.2; done; systemctl is-active -q etcd || touch /run/finished'
    local hold='echo running; until rm /run/release 2>/dev/null; do sleep 0.2; done'
    expected_down=(host2)
    assert create_operator && assert make_leader host1 || return 1

    start_job host2 etcd-agentctl restart -- sh -c "$wait" && signal_job INT '^running' &&
        assert [ "$exit_status" = 130 ] && assert output_contains 'was started and is healthy' && assert await_idle_cluster || return 1

    # On a terminal, Ctrl-C reaches the command on the other host.
    assert exits_with 1 press_ctrl_c_when_running "etcd-agentctl --host $sudo_hosts rolling-restart --yes -- sh -c '$wait'" && log "$output" &&
        assert output_contains 'was started and is healthy' && assert await_idle_cluster || return 1

    # Without one, the caller gets an answer while the command still runs, and the host goes on by itself.
    start_job "$admin_host" etcd-agentctl --host "$sudo_hosts" rolling-restart --yes -- sh -c "$hold" && signal_job INT '^running' && assert [ "$exit_status" = 130 ] &&
        assert output_contains 'starts etcd by itself' && assert await 10 is_logged_out && assert on_host host2 touch /run/release && assert await_idle_cluster || return 1

    # The workstation is turned off, while sudo has a terminal.
    start_job "$admin_host" env TERM=xterm script -qec "etcd-agentctl --host $sudo_hosts rolling-restart --yes -- sh -c '$hold'" /dev/null && assert await 60 job_has_printed '^running' &&
        assert on_admin sh -c 'pkill -KILL -x ssh; rm -rf /tmp/ssh[0-9]*' && wait_for_background && assert on_host host2 touch /run/release && assert await_idle_cluster || return 1

    # The caller's own session is dropped. When its shell exits, the command gets SIGHUP too.
    start_job "$admin_host" ssh -tt host2 "etcd-agentctl restart -- sh -c '$wait'; exit" && signal_job KILL '^running' && assert await_idle_cluster || return 1

    # Without a shell, only etcd-agentctl gets the signal, and the command may finish.
    start_job "$admin_host" ssh -tt host2 "exec etcd-agentctl restart -- sh -c '$outlive'" && signal_job KILL '^running' &&
        assert await_idle_cluster && assert on_host host2 rm /run/finished || return 1

    # The host cannot be reached when the command ends.
    assert exits_with 6 on_admin etcd-agentctl --host ssh://host2 restart -- sh -c 'systemctl stop ssh; pkill -KILL -x sshd' &&
        assert await_idle_cluster && assert on_host host2 systemctl start ssh || return 1

    start_job host2 etcd-agentctl restart -- sh -c "$wait" && signal_job KILL '^running' &&
        assert exits_with 5 remotely health && log "$output" && assert output_contains 'etcd-agentctl --host ssh://deploy@host2 start' || return 1
    start_job host3 etcd-agentctl restart -- true && signal_job INT 'Waiting for its turn: host2' && assert output_contains 'was not stopped' &&
        assert exits_with 0 on_admin etcd-agentctl --host ssh://deploy@host2 start
}

# The command writes more than a pipe holds after the signal, which reaches ssh too unless it is sent "alone".
scenario_remote_command_survives_signal() {
    local script='echo running; until rm /run/release 2>/dev/null; do sleep 0.2; done; seq 50000 && seq 50000 >&2 && touch /run/finished' target
    expected_down=(host2)
    assert create_operator || return 1
    assert make_leader host1 || return 1
    for target in alone ''; do
        start_job "$admin_host" etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 -- sh -c "$script"
        send_signal TERM '^running' ${target:+"$target"} || return 1
        if [ -n "$target" ]; then
            assert await 20 job_has_printed Interrupted || return 1
        else
            # ssh may end before etcd-agentctl has handled its own signal.
            assert await 20 job_has_printed 'starts etcd by itself' || return 1
            assert await 20 is_logged_out || return 1
        fi
        assert on_host host2 touch /run/release || return 1
        wait_for_background
        log "$(grep -vx '[0-9]*' <<<"$output")"
        assert [ "$exit_status" = 143 ] || return 1
        assert await_idle_cluster || return 1
        assert on_host host2 rm /run/finished || return 1
    done
}

scenario_remote_input_reaches_every_host() {
    local name restart="etcd-agentctl --host $sudo_hosts rolling-restart --yes --settle 0"
    expected_down=("${cluster_hosts[@]}")
    assert create_operator || return 1
    assert exits_with 0 on_admin sh -c "echo patched | $restart -- tee /run/input" || return 1
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" grep -qx patched /run/input || return 1; done

    assert await_idle_cluster || return 1
    assert exits_with 1 on_admin sh -c "echo false | $restart -- sh" || return 1
    log "$output"
    assert output_contains "with its input and --host $sudo_hosts" || return 1

    assert exits_with 3 on_admin sh -c "head -c 5M /dev/zero | $restart -- tee /run/input" || return 1
    log "$output"
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" grep -qx patched /run/input || return 1; done
}

# The unit stands for a login session, except that systemd would wait for it forever instead of 90 seconds.
scenario_remote_command_delays_no_shutdown() {
    expected_down=(host2)
    assert on_host host2 systemd-run -q -p TimeoutStopSec=infinity -p StandardOutput=truncate:/root/restart.out \
        etcd-agentctl restart -- systemctl reboot || return 1
    assert await 60 has_exited "$(cat "$hosts_work/host2/nspawn")" || return 1
    assert complete_reboot host2 || return 1
    log "$(on_host host2 cat /root/restart.out)"
    assert await_idle_cluster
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

scenario_remote_jump_host_errors() {
    local proxy
    assert create_operator || return 1
    for proxy in 'ProxyJump nobody@host1' 'ProxyJump nobody@host1,host3' 'ProxyCommand ssh -W %h:%p nobody@host1'; do
        configure_ssh 'PasswordAuthentication no' 'Host host2' "$proxy"
        assert exits_with 6 on_admin etcd-agentctl --host ssh://host2 lock || return 1
        log "$output"
        assert output_contains 'jump host: nobody@host1: Permission denied' || return 1
    done

    configure_ssh 'Host host2' 'ProxyCommand no-such-proxy %h'
    assert exits_with 6 on_admin etcd-agentctl --host ssh://host2 lock || return 1
    assert output_contains 'no-such-proxy: not found' || return 1

    configure_ssh 'Host host2 host7' 'ProxyJump ops@host1:22,host3'
    assert exits_with 6 on_admin etcd-agentctl --host ssh://host7 lock || return 1
    assert output_contains 'No route to host' || return 1
    assert exits_with 0 on_admin etcd-agentctl --host ssh://host2 lock || return 1
    assert await 10 is_logged_out || return 1
    configure_ssh
}

# The operator takes longer for the password than --timeout allows, and cannot answer two prompts at once.
scenario_remote_jump_host_prompts() {
    local proxy operator=(on_admin env SSH_ASKPASS=/root/answer SSH_ASKPASS_REQUIRE=force etcd-agentctl --timeout 3)
    assert create_operator || return 1
    assert on_host host1 sh -c 'useradd gate && echo gate:sesame | chpasswd' || return 1
    on_host "$admin_host" install -m 0755 /dev/stdin /root/answer <<<$'#!/bin/sh\necho >>/run/prompts; flock -n /run/prompts sleep 4 && echo sesame'
    for proxy in 'ProxyJump gate@host1' 'ProxyCommand ssh -q -W %h:%p gate@host1'; do
        configure_ssh 'Host host2' "$proxy"
        assert exits_with 0 "${operator[@]}" --host ssh://host2 lock || return 1
    done
    configure_ssh 'Host host2 host3' 'ProxyJump gate@host1'
    assert exits_with 0 "${operator[@]}" --host ssh://host2,ssh://host3 health || return 1
    assert [ "$(on_admin grep -c '' /run/prompts)" = 4 ] || return 1
    configure_ssh
}

# The unknown keyword stands for UseKeychain, in a file that is shared with macOS.
scenario_remote_interactive_ssh_settings() {
    local setting
    expected_down=(host2)
    assert create_operator || return 1
    for setting in 'RemoteCommand tmux attach' 'SessionType none' 'StdinNull yes' 'ForkAfterAuthentication yes'; do
        configure_ssh "$setting"
        assert exits_with 0 on_admin etcd-agentctl --host ssh://host2 lock || return 1
    done
    configure_ssh 'IgnoreUnknown Unheard' 'Unheard yes' 'RemoteCommand tmux attach' 'RequestTTY force' 'SessionType none' 'StdinNull yes' \
        'ForkAfterAuthentication yes' 'PermitLocalCommand yes' 'LocalCommand touch /run/local' 'ExitOnForwardFailure yes' 'RemoteForward 22 localhost:22'
    assert exits_with 0 on_admin sh -c 'echo input | etcd-agentctl --host ssh://host2 restart --settle 0 -- sed "s/.*/<&>/"' || return 1
    assert output_contains '<input>' || return 1
    assert on_admin test ! -e /run/local || return 1
    assert await 10 is_logged_out || return 1

    configure_ssh 'LogLevel QUIET' 'PasswordAuthentication no'
    assert exits_with 6 on_admin etcd-agentctl --host ssh://nobody@host2 lock || return 1
    assert output_contains 'Permission denied' || return 1
    configure_ssh
}

scenario_remote_login_shells() {
    local shell reason='urgent!now, it'\''s "C:\\new\"'
    local words=($'two\nlines\n' '!!' "it's" "\\\\" "\\" '\0101\c' '' '$HOME `id` "*" {a,b} ~' '=sh' '%self' '-n' $'\t日本')
    expected_down=(host2)
    assert create_operator || return 1
    assert unpack_on_host host2 tcsh fish fish-common libpcre2-32-0 zsh || return 1
    for shell in /bin/tcsh /usr/bin/fish /bin/zsh; do
        assert on_host host2 usermod -s "$shell" ops || return 1
        assert exits_with 0 on_admin etcd-agentctl --host ssh://ops@host2 restart --settle 0 --reason "$reason" -- \
            sh -c $'printf "%s\\0" "$@" >/run/words\n' sh "${words[@]}" || return 1
        assert cmp <(printf '%s\0' "${words[@]}") <(on_host host2 cat /run/words) || return 1
        assert exits_with 0 ctl host2 history || return 1
        assert output_contains "$reason" || return 1
        assert await_idle_cluster || return 1
    done
    assert on_host host2 usermod -s /bin/sh ops
}

# Whatever the client asks for, sshd runs the bridge, which exits with 0.
scenario_remote_forced_command() {
    assert create_operator || return 1
    assert add_login forced host2 || return 1
    assert on_host host2 sh -c 'echo "forced ALL=(root) NOPASSWD: /usr/bin/etcd-agentctl dial-stdio" >/etc/sudoers.d/forced' || return 1
    assert on_host host2 sed -i 's/^/restrict,command="sudo etcd-agentctl dial-stdio" /' /home/forced/.ssh/authorized_keys || return 1
    assert exits_with 0 on_admin etcd-agentctl --host ssh://forced@host2 restart --dry-run || return 1
    assert exits_with 3 on_admin etcd-agentctl --host ssh://forced@host2 restart -- true || return 1
    assert output_contains 'sshd forces the command'
}

# host2 would go first, if it were not the caller's own host.
scenario_remote_own_host_is_renamed() {
    assert create_operator || return 1
    assert make_leader host1 || return 1
    assert cp "$(host_root "$admin_host")"/root/.ssh/{id_ed25519,known_hosts} "$(host_root host2)/root/.ssh" || return 1
    assert rename_host host2 renamed || return 1
    assert exits_with 0 ctl host2 --host ssh://host2,ssh://host3,ssh://host1 rolling-restart --reboot --dry-run || return 1
    assert output_contains 'The order would be host3, host1, host2.' || return 1
    assert rename_host host2 host2
}

scenario_remote_rolling_restart_with_curl() {
    expected_down=("${cluster_hosts[@]}")
    assert exits_with 0 on_host host1 sh -ec "$(grep '^curl ' "$root/protocol/README.md")" || return 1
    assert [ "$(tail -n 1 <<<"$output" | json_value 'document["state"]')" = succeeded ]
}

scenario_remote_list_in_variable() {
    local command with_list=(env ETCD_AGENTCTL_HOST="$ssh_hosts" etcd-agentctl)
    assert create_operator || return 1
    for command in 'backup now' 'backup verify' 'backup list' diagnose unlock; do
        # shellcheck disable=SC2086 # split into words
        assert exits_with 0 on_admin "${with_list[@]}" $command || return 1
        log "$output"
    done
    assert exits_with 2 on_admin "${with_list[@]}" stop --dry-run || return 1
    log "$output"
    command=$(grep -o 'etcd-agentctl stop .*' <<<"$output")
    assert exits_with 0 on_admin env ETCD_AGENTCTL_HOST="$ssh_hosts" sh -c "${command/HOST/ssh://deploy@host2}" || return 1

    # This user has neither the agent's group nor a sudo rule.
    assert for_each_host add_login stranger || return 1
    for command in health history 'backup list' members; do
        # shellcheck disable=SC2086 # split into words
        assert exits_with 6 on_admin etcd-agentctl --host "${ssh_hosts//deploy/stranger}" $command || return 1
        log "$output"
        assert [ "$(grep -c 'sudo is used' <<<"$output")" = 1 ] || return 1
    done
}

# The command's own output must not get into the document.
scenario_remote_json_is_one_document() {
    local document
    expected_down=("${cluster_hosts[@]}")
    assert create_operator || return 1
    document=$(on_admin etcd-agentctl --host "$sudo_hosts" -o json rolling-restart --yes --settle 0 -- echo patched) || fail "$document" || return 1
    assert [ "$(json_value '*sorted(part["host"] + "=" + part["result"]["state"] for part in document["hosts"])' <<<"$document")" = \
        'host1=succeeded host2=succeeded host3=succeeded' ] || return 1
    assert await_idle_cluster || return 1
    assert make_leader host1 || return 1
    document=$(on_admin etcd-agentctl --host "$sudo_hosts" -o json rolling-restart --yes --settle 0 -- sh -c 'echo broken; exit 3')
    assert [ "$(json_value 'document["hosts"][0]["problem"]["detail"]' <<<"$document")" = 'The command failed with exit status 3.' ] || return 1
    document=$(on_host host2 etcd-agentctl -o json restart --settle 0 -- sh -c 'echo broken; exit 3' </dev/null)
    assert [ "$(json_value 'document["problem"]["detail"]' <<<"$document")" = 'The command failed with exit status 3.' ]
}

# host1 is the leader, and so the last host.
scenario_remote_command_is_missing_or_fails() {
    local name patch=(on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 -- /usr/local/bin/patch-host)
    local script=$'#!/bin/sh\necho no such mirror >&2; exit 1'
    assert create_operator || return 1
    assert make_leader host1 || return 1
    for name in host2 host3; do on_host "$name" install -m 0755 /dev/stdin /usr/local/bin/patch-host <<<"$script"; done
    assert exits_with 3 "${patch[@]}" || return 1
    log "$output"
    assert output_contains 'Restart refused because of host1. Nothing was stopped.' || return 1
    assert output_contains 'Command not found: /usr/local/bin/patch-host' || return 1
    assert verify_report || return 1

    expected_down=(host2)
    on_host host1 install -m 0755 /dev/stdin /usr/local/bin/patch-host <<<"$script"
    assert exits_with 1 "${patch[@]}" || return 1
    log "$output"
    assert output_contains 'no such mirror' || return 1
    assert output_contains '0 of 3 hosts are done' || return 1
    assert exits_with 0 remotely history --last-failed || return 1
    log "$output"
    assert output_contains 'restart with patch-host failed'
}

# The neighbor stops with etcd, and does not come back.
scenario_remote_rollout_pauses() {
    local first
    assert create_operator || return 1
    assert make_leader host1 || return 1
    first=$(first_follower)
    expected_down=("$first")
    assert start_neighbor no "$first" || return 1
    assert exits_with 1 remotely rolling-restart --yes --settle 0 || return 1
    log "$output"
    assert output_contains "neighbor.service ran on $first" || return 1
    assert exits_with 0 remotely history --last-failed || return 1
    assert output_contains "neighbor.service ran on $first" || return 1
    assert exits_with 0 remotely rollout abort
}

# Each mistake is made, predicted and repaired within seconds, long before the periodic preflight would notice it.
scenario_remote_dry_run_predicts_rollout() {
    local drop_in=/etc/systemd/system/etcd.service.d/typo.conf
    assert create_operator || return 1
    assert make_leader host2 || return 1

    assert append_setting ETCD_QUOTA_BACKEND_BYTES=8G host2 || return 1
    assert rollout_would_pause 'quota-backend-bytes' || return 1
    assert output_lacks 8G || return 1
    assert exits_with 3 on_admin sh -c "$(grep -o 'etcd-agentctl --host .* restart --dry-run' <<<"$output")" || return 1
    assert output_contains 'invalid value "8G"' || return 1
    assert rollout_would_pause 'quota-backend-bytes' --if-required || return 1
    assert exits_with 3 ctl host1 rolling-restart --yes || return 1
    log "$output"
    assert exits_with 3 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --dry-run -- true || return 1
    log "$output"
    assert exits_with 3 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes -- true || return 1
    log "$output"
    assert output_contains 'Restart refused. Nothing was stopped.' || return 1
    assert output_contains 'host2: ' || return 1
    assert exits_with 0 ctl host2 rolling-restart --members host1,host3 --dry-run || return 1
    assert on_host host2 sed -i /QUOTA_BACKEND_BYTES=8G/d /etc/default/etcd || return 1

    assert append_setting ETCD_CERT_FILE=/etc/ssl/etcd/ssl/renewed.pem host2 || return 1
    assert rollout_would_pause 'cert-file' || return 1
    assert on_host host2 sed -i /renewed.pem/d /etc/default/etcd || return 1

    assert append_setting ETCD_DATA_DIR=/var/lib/etcd/elsewhere host2 || return 1
    assert rollout_would_pause 'its data' || return 1
    assert on_host host2 sed -i /elsewhere/d /etc/default/etcd || return 1

    assert on_host host2 mkdir -p "${drop_in%/*}" || return 1
    on_host host2 install -m 0644 /dev/stdin "$drop_in" <<<$'[Service]\nExecStart=\nExecStart=/usr/bin/ectd'
    assert rollout_would_pause 'whether a restart is required' --if-required || return 1
    assert on_host host2 systemctl daemon-reload || return 1
    assert rollout_would_pause 'would not start' || return 1
    assert on_host host2 sh -c 'rm "$1" && systemctl daemon-reload' sh "$drop_in" || return 1

    assert exits_with 0 remotely rolling-restart --dry-run || return 1
    log "$output"
    assert [ "$(grep -c 'Dry run' <<<"$output")" = 1 ] || return 1
    assert verify_report
}

# rollout_would_pause CAUSE [OPTION]
rollout_would_pause() {
    exits_with 3 remotely rolling-restart --dry-run "${@:2}" || return 1
    log "$output"
    output_contains 'Would pause at host2: ' && output_contains "$1"
}

scenario_remote_causes_without_quorum() {
    assert create_operator && assert make_leader host1 && assert on_host host2 systemctl stop etcd &&
        assert on_host host3 sh -c 'chmod 0 /etc/ssl/etcd/ssl/member-host3-key.pem; systemctl restart --no-block etcd' || return 1
    await 60 remote_health_matches ' host3[: ].*member-host3-key.pem.*no quorum.*host2 is down .*stopped.*On host3: Undo .*host3 start' ||
        fail "the causes are missing: $output" || return 1
    log "$output"
    assert output_lacks 'etcd-agentctl health' && assert on_host host3 sh -c 'chmod 0600 /etc/ssl/etcd/ssl/*; systemctl restart --no-block etcd' &&
        assert exits_with 0 on_admin sh -c "$(grep -o -m 1 'etcd-agentctl --host ssh://deploy@host2 start' <<<"$output")" && ends_incident &&
        assert exits_with 0 remotely history && assert output_contains 'member-down: host2' && assert output_contains 'Seen by host1, ' &&
        assert exits_with 0 remotely history "$(grep -owE '[0-9a-f]{8}' <<<"$output" | tail -n 1)"
}

scenario_remote_rebuild_after_two_lost_disks() {
    local before
    assert create_operator && assert make_leader host1 && assert exits_with 3 remotely rebuild --accept-loss host2,host3 &&
        assert output_contains 'has a quorum' && before=$(count_old_data) && assert destroy_disks host2 host3 && assert await 30 has_no_leader host1 || return 1
    assert exits_with 3 remotely rebuild --accept-loss host2 && log "$output" && assert output_contains 'given up: host2, host3' &&
        assert exits_with 3 on_admin etcd-agentctl --host "$ssh_hosts,ssh://host7" rebuild --accept-loss host2,host3 &&
        assert output_contains 'given up: host2, host3, host7' || return 1
    interrupt_every_step host1 host2 host3 rebuild --accept-loss host2,host3 || return 1
    assert exits_with 0 remotely rebuild --accept-loss host2,host3 || return 1
    log "$output"
    assert output_contains 'has the members host1, host2, host3. Nothing was changed.' || return 1
    assert [ "$(count_old_data)" = $((before + 1)) ] &&
        assert [ "$(etcdctl_with_long_timeout host3 get --prefix --keys-only /tracked/ | grep -c .)" -ge "$(wc -l <"$hosts_work/acknowledged")" ] &&
        assert restore_cluster_state
}

scenario_remote_restore_running_cluster() {
    local before backup consent=host1,host2,host3
    assert create_operator && assert etcdctl_with_long_timeout host1 put /restored old >/dev/null && assert exits_with 0 ctl host2 backup now &&
        backup=$(grep -o 'etcd-[0-9TZ]*-r[0-9]*[.]db' <<<"$output" | tail -n 1) && assert etcdctl_with_long_timeout host1 put /restored new >/dev/null || return 1
    assert on_host host2 sh -c 'head -c -4096 "/var/lib/etcd-agent/backups/$1"' sh "$backup" >"$(host_root "$admin_host")/srv/cut.db" &&
        assert exits_with 3 remotely restore /srv/cut.db --accept-loss "$consent" && log "$output" &&
        assert exits_with 3 remotely restore "$backup" --yes && log "$output" &&
        assert exits_with 3 on_admin etcd-agentctl --host "${ssh_hosts%,*}" restore "$backup" --accept-loss "$consent" && assert verify_report || return 1
    before=$(count_old_data)
    interrupt_every_step host2 host1 host3 restore "$backup" --accept-loss "$consent" && assert [ "$(count_old_data)" = $((before + 3)) ] &&
        assert [ "$(etcdctl_with_long_timeout host3 get /restored --print-value-only)" = old ] && assert restore_cluster_state
}

# --- Fixtures --------------------------------------------------------------------------------------

restart_with_reinstall() { exits_with 0 ctl "$1" restart --settle 0 -- sh -c "$reinstall"; }

# json_value PYTHON_EXPRESSION: fails unless standard input is one JSON document.
json_value() { python3 -c "import json, sys; document = json.load(sys.stdin); print($1)"; }

remotely() { on_admin etcd-agentctl --host "$ssh_hosts" "$@"; }

remote_health_matches() { output=$(remotely health 2>&1); tr '\n' ' ' <<<"$output" | grep -qE "$1"; }

# rename_host HOST NAME: returns once the agent has the new name.
rename_host() { on_host "$1" hostname "$2" && await 30 api_reports "$1" /v1/health "\"host\":\"$2\"" && await_idle_cluster; }

has_no_leader() { [ -z "$(status_field "$1" leader)" ]; }

# Provides the admin host with etcd-agentctl, and the members with two users: deploy may only reach the agent through
# sudo, and ops may run anything.
create_operator() {
    ! on_host_quietly host1 id deploy || return 0
    create_admin_host && install_ctl_on_admin && for_each_host add_login deploy && for_each_host add_login ops && for_each_host allow_sudo
}

# add_login USER HOST
add_login() { on_host "$2" sh -c 'useradd -m -p "*" "$1" && install -D -m 0644 /root/.ssh/authorized_keys "/home/$1/.ssh/authorized_keys"' sh "$1"; }

allow_sudo() { on_host "$1" install -m 0440 /dev/stdin /etc/sudoers.d/deploy <<<$'deploy ALL=(root) NOPASSWD: /usr/bin/etcd-agentctl dial-stdio\nops ALL=(root) NOPASSWD: ALL'; }

count_logins() { on_host "$1" journalctl -u ssh -o cat | grep -c '^Accepted'; }

is_logged_out() { ! on_host_quietly "$admin_host" sh -c 'pgrep -x ssh || ls -d /tmp/ssh[0-9]*'; }

# press_ctrl_c_when_running COMMAND_LINE: runs it on a terminal of the admin host.
press_ctrl_c_when_running() {
    : >"$hosts_work/background.out"
    { await 90 job_has_printed '^running' && printf '\003' && await 90 job_has_printed 'hosts are done'; } |
        on_host "$admin_host" env TERM=xterm NO_COLOR=1 script -qec "$1" /dev/null | tee "$hosts_work/background.out"
}

# start_job HOST COMMAND…: runs the command in a process group of its own, as a terminal would.
start_job() {
    : >"$hosts_work/background.out"
    job_host=$1
    run_in_background on_host "$1" env --default-signal setsid --wait sh -c 'echo $$ >/run/job; exec "$@"' sh "${@:2}"
}

job_has_printed() { grep -qE "$1" "$hosts_work/background.out"; }

# signal_job SIGNAL PATTERN: signals the process group once it has printed the pattern, and waits for it.
signal_job() { send_signal "$@" && wait_for_background && log "$output"; }

# send_signal SIGNAL PATTERN [alone]: does not wait for the job. With "alone", its child processes get no signal.
send_signal() {
    local group=-
    [ $# = 2 ] || group=''
    await 180 job_has_printed "$2" || fail "'$2' was not printed: $(cat "$hosts_work/background.out")" || return 1
    on_host "$job_host" sh -c 'kill -s "$1" -- "$2$(cat /run/job)"' sh "$1" "$group"
}

# interrupt_every_step SOURCE HOST HOST ARGUMENT…: the last join ends without a client.
interrupt_every_step() {
    local name signal=INT
    # A run that is killed may already have requested the next step, so all breakpoints are set in advance.
    for name in "${@:1:3}"; do install_breakpoints "$name" && set_breakpoint "$name" start || return 1; done
    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" "${@:4}" --settle 0 && signal_job INT '^Preparing' || return 1
    start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" "${@:4}" --settle 0 &&
        assert await 180 on_host "$2" test -d "$(data_directory)/.touch" && signal_job KILL '^Stopping' || return 1
    for name in "${@:1:3}"; do
        start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" "${@:4}" --settle 0 || return 1
        await 180 is_at_breakpoint "$name" || fail "the new member on $name was not started: $(cat "$hosts_work/background.out")" || return 1
        signal_job "$signal" . && clear_breakpoint "$name" || return 1
        if [ "$signal" = INT ]; then signal=KILL; else signal=INT; fi
    done
    assert await_idle_cluster
}

count_old_data() { find "$hosts_work"/host[123]/root"$(data_directory)" -path '*/member.removed-*/snap/db' | wc -l; }
