# shellcheck shell=bash
# Host scenarios for a command between stop and start, and for a whole cluster from the admin host, with a real sshd. Needs
# three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_remote_command_on_all_hosts() {
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host restart_with_reinstall
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
    assert on_host host1 systemctl enable -q --now etcd-agent-guard
    assert for_each_host restart_with_reinstall
    assert on_host host1 systemctl disable -q --now etcd-agent-guard
}

scenario_remote_portable_archive() {
    assert create_admin_host
    assert bash "$root/packaging/packages/build/ctl-archive.sh" >"$(host_root "$admin_host")/root/ctl.tar.gz"
    assert on_admin sh -c 'mkdir "$1" && tar -xf /root/ctl.tar.gz -C "$1" && ln -s "$1"/*/bin/etcd-agentctl /root/ctl' sh '/opt/my tools'
    output=$(on_admin /root/ctl health 2>&1)
    assert output_contains '--host ssh://'
    assert exits_with 0 on_admin /root/ctl --host ssh://host1,ssh://host2,ssh://host3 health
    assert exits_with 0 on_admin env LC_ALL=C /root/ctl --host ssh://host1 snapshot /root/ä.db
    assert exits_with 0 on_admin /root/ctl keys --file /root/ä.db
    # ssh forwards the caller's locale, not the one that the launcher has chosen.
    expected_down=(host2)
    assert exits_with 0 on_admin env LC_ALL=POSIX /root/ctl --host ssh://host2 restart --settle 0 -- sh -c 'echo "<$1,$LC_ALL>"' sh 日本
    assert output_contains '<日本,POSIX>'
    host_destroy "$admin_host"
}

scenario_remote_command_through_list() {
    local logins
    assert create_operator
    assert make_leader host1
    # The rule for dial-stdio grants no command as root. That is found before the first host is stopped.
    assert exits_with 3 on_admin etcd-agentctl --host ssh://host2,ssh://deploy@host1 restart --yes -- true
    log "$output"
    assert output_contains 'Restart refused because of host1. Nothing was stopped.'
    assert exits_with 2 on_admin etcd-agentctl --host "$sudo_hosts" restart -- true
    assert output_contains 'Cannot ask for confirmation'
    assert exits_with 2 on_host host1 env ETCD_AGENTCTL_HOST="$sudo_hosts" etcd-agentctl restart --yes -- true
    assert verify_report
    logins=$(count_logins host2)
    assert exits_with 0 on_admin etcd-agentctl --host "$sudo_hosts" restart --yes --settle 0 -- \
        sh -c 'echo "<$MEMBER_NAME,$(hostname),$(systemctl is-active etcd)>"; eval "$1"' sh "$reinstall"
    log "$output"
    assert [ "$(grep -x '<host.*>' <<<"$output" | xargs)" = '<host2,host2,inactive> <host3,host3,inactive> <host1,host1,inactive>' ]
    assert [ "$(count_logins host2)" = $((logins + 1)) ]
    assert await 10 is_logged_out
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
    assert make_leader host1
    expected_down=(host2)
    assert exits_with 1 on_admin etcd-agentctl --host "$sudo_hosts" restart --yes --settle 0 -- sh -c 'exit 3'
    log "$output"
    assert output_contains 'failed with exit status 3'
    assert output_contains "--host $sudo_hosts --yes --settle 0 -- sh -c 'exit 3'"
    assert member_is_healthy host2
}

scenario_remote_suggested_list_works() {
    local name step
    expected_down=("${cluster_hosts[@]}")
    assert create_operator
    assert make_leader host1
    assert exits_with 2 ctl host1 rolling-restart --reason x -- sh -c 'echo "$MEMBER_NAME" >/run/pasted'
    log "$output"
    assert output_contains '--reason x --host ssh://host1,ssh://host2,ssh://host3 -- '
    step=$(grep -o 'etcd-agentctl rolling-restart .* -- .*' <<<"$output")
    assert verify_report

    assert run_on_terminal "$admin_host" "$step"
    assert output_contains 'Restart host2, host3, host1, one at a time?'
    assert output_contains '3 of 3 hosts are done'
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" grep -qx "$name" /run/pasted; done
}

# With a command, the client goes through the list. Without one, the agents run a rollout.
scenario_remote_partial_list() {
    local hosts=ssh://ops@host2,ssh://ops@host3
    expected_down=(host2 host3)
    assert create_operator
    assert exits_with 0 on_admin etcd-agentctl --host "$hosts" rolling-restart --yes --settle 0 -- true
    log "$output"
    assert output_contains 'host1 is left out, because --host does not list it.'
    assert output_contains '2 of 2 hosts are done'
    assert await_idle_cluster
    assert verify_report host2 host3

    assert exits_with 0 on_admin etcd-agentctl --host "$hosts" restart --yes --settle 0
    log "$output"
    assert output_contains 'host1 is left out.'
}

# A controller has a certificate but no login, so it does its work between a stop and a start.
scenario_remote_controller_over_tls() {
    local ssl=/etc/ssl/etcd/ssl
    local controller=(on_admin etcd-agentctl --host host2:2390 --cacert /root/tls/ca.pem --cert /root/tls/client.pem --key /root/tls/client-key.pem)
    expected_down=(host2)
    assert create_operator
    assert install -D -m 0600 -t "$(host_root "$admin_host")/root/tls" "$ca_directory"/{ca,client,client-key}.pem
    assert restart_agent_with host2 "Environment=ETCD_AGENT_LISTEN=$(host_address host2):2390 ETCD_AGENT_LISTEN_CACERT=$ssl/ca.pem" \
        "Environment=ETCD_AGENT_LISTEN_CERT=$ssl/member-host2.pem ETCD_AGENT_LISTEN_KEY=$ssl/member-host2-key.pem" \
        Environment=ETCD_AGENT_REMOTE_OPERATE=cn:client
    assert await_idle_cluster

    assert exits_with 2 "${controller[@]}" restart -- true
    log "$output"
    assert output_contains 'A command needs a login over SSH'
    assert exits_with 2 "${controller[@]}" restart --reboot --yes
    assert output_contains 'A reboot needs a login over SSH'
    assert verify_report

    assert exits_with 0 "${controller[@]}" stop --reason 'new disk'
    assert etcd_is_inactive host2
    assert exits_with 3 ctl host3 restart
    assert output_contains no-other-disruption
    assert exits_with 0 "${controller[@]}" start --settle 0
    assert member_is_healthy host2
    assert await_idle_cluster
    assert restart_agent_with host2
}

# A service with Requires= restarts while the command runs, and so starts etcd before the command has changed a setting.
scenario_remote_command_outlasts_early_start() {
    expected_down=(host2)
    assert start_dependents host2
    assert exits_with 0 ctl host2 restart --settle 0 -- sh -c 'systemctl restart requiring && echo ETCD_MAX_TXN_OPS=200 >>/etc/default/etcd'
    assert output_contains 'so it was restarted'
    assert on_host host2 grep -qz MAX_TXN_OPS=200 "/proc/$(main_pid host2 etcd)/environ"
    assert stop_dependents host2
}

# host2 accepts five new connections, and then hardly any, as with "ufw limit".
scenario_remote_rate_limit() {
    expected_down=(host2)
    assert create_operator
    assert ip netns exec "ea-$run_id-host2" nft 'add table inet ssh; add chain inet ssh input { type filter hook input priority 0; };
        add rule inet ssh input tcp dport 22 tcp flags syn limit rate over 1/minute burst 5 packets drop'
    assert exits_with 0 on_admin timeout -s KILL 60 etcd-agentctl --host ssh://host2 restart --settle 0 -- sh -c hostname
    assert grep -qx host2 <<<"$output"
    assert ip netns exec "ea-$run_id-host2" nft delete table inet ssh
}

scenario_remote_command_interrupted() {
    local wait='echo running; exec sleep 600' outlive='echo running; while [ -t 0 ]; do sleep 0.2; done; systemctl is-active -q etcd || touch /run/finished'
    local hold='echo running; until rm /run/release 2>/dev/null; do sleep 0.2; done'
    expected_down=(host2)
    assert create_operator
    assert make_leader host1

    assert start_job host2 etcd-agentctl restart -- sh -c "$wait"
    assert signal_job INT '^running'
    assert [ "$exit_status" = 130 ]
    assert output_contains 'was started and is healthy'
    assert await_idle_cluster

    # On a terminal, Ctrl-C reaches the command on the other host.
    assert exits_with 1 press_ctrl_c_when_running "etcd-agentctl --host $sudo_hosts rolling-restart --yes -- sh -c '$wait'"
    log "$output"
    assert output_contains 'was started and is healthy'
    assert await_idle_cluster

    # Without one, the caller gets an answer while the command still runs, and the host goes on by itself.
    assert start_job "$admin_host" etcd-agentctl --host "$sudo_hosts" rolling-restart --yes -- sh -c "$hold"
    assert signal_job INT '^running'
    assert [ "$exit_status" = 130 ]
    assert output_contains 'starts etcd by itself'
    assert await 10 is_logged_out
    assert on_host host2 touch /run/release
    assert await_idle_cluster

    # The workstation is turned off, while sudo has a terminal.
    assert start_job "$admin_host" env TERM=xterm script -qec "etcd-agentctl --host $sudo_hosts rolling-restart --yes -- sh -c '$hold'" /dev/null
    assert await 60 job_has_printed '^running'
    assert on_admin sh -c 'pkill -KILL -x ssh; rm -rf /tmp/ssh[0-9]*'
    assert wait_for_background
    assert on_host host2 touch /run/release
    assert await_idle_cluster

    # The caller's own session is dropped. When its shell exits, the command gets SIGHUP too.
    assert start_job "$admin_host" ssh -tt host2 "etcd-agentctl restart -- sh -c '$wait'; exit"
    assert signal_job KILL '^running'
    assert await_idle_cluster

    # Without a shell, only etcd-agentctl gets the signal, and the command may finish.
    assert start_job "$admin_host" ssh -tt host2 "exec etcd-agentctl restart -- sh -c '$outlive'"
    assert signal_job KILL '^running'
    assert await_idle_cluster
    assert on_host host2 rm /run/finished

    # The host cannot be reached when the command ends.
    assert exits_with 6 on_admin etcd-agentctl --host ssh://host2 restart -- sh -c 'systemctl stop ssh; pkill -KILL -x sshd'
    assert await_idle_cluster
    assert on_host host2 systemctl start ssh

    assert start_job host2 etcd-agentctl restart -- sh -c "$wait"
    assert signal_job KILL '^running'
    assert exits_with 5 remotely health
    log "$output"
    assert output_contains 'etcd-agentctl --host ssh://deploy@host2 start'
    assert start_job host3 etcd-agentctl restart -- true
    assert signal_job INT 'Waiting for its turn: host2'
    assert output_contains 'was not stopped'
    assert exits_with 0 on_admin etcd-agentctl --host ssh://deploy@host2 start
}

# The command writes more than a pipe holds after the signal, which reaches ssh too unless it is sent "alone".
scenario_remote_command_survives_signal() {
    local script='echo running; until rm /run/release 2>/dev/null; do sleep 0.2; done; seq 50000 && seq 50000 >&2 && touch /run/finished' target
    expected_down=(host2)
    assert create_operator
    assert make_leader host1
    for target in alone ''; do
        start_job "$admin_host" etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 -- sh -c "$script"
        assert send_signal TERM '^running' ${target:+"$target"}
        if [ -n "$target" ]; then
            assert await 20 job_has_printed Interrupted
        else
            # ssh may end before etcd-agentctl has handled its own signal.
            assert await 20 job_has_printed 'starts etcd by itself'
            assert await 20 is_logged_out
        fi
        assert on_host host2 touch /run/release
        wait_for_background
        log "$(grep -vx '[0-9]*' <<<"$output")"
        assert [ "$exit_status" = 143 ]
        assert await_idle_cluster
        assert on_host host2 rm /run/finished
    done
}

scenario_remote_input_reaches_every_host() {
    local name restart="etcd-agentctl --host $sudo_hosts rolling-restart --yes --settle 0"
    expected_down=("${cluster_hosts[@]}")
    assert create_operator
    assert exits_with 0 on_admin sh -c "echo patched | $restart -- tee /run/input"
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" grep -qx patched /run/input; done

    assert await_idle_cluster
    assert exits_with 1 on_admin sh -c "echo false | $restart -- sh"
    log "$output"
    assert output_contains "with its input and --host $sudo_hosts"

    assert exits_with 3 on_admin sh -c "head -c 5M /dev/zero | $restart -- tee /run/input"
    log "$output"
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" grep -qx patched /run/input; done
}

# The unit stands for a login session, except that systemd would wait for it forever instead of 90 seconds.
scenario_remote_command_delays_no_shutdown() {
    expected_down=(host2)
    assert on_host host2 systemd-run -q -p TimeoutStopSec=infinity -p StandardOutput=truncate:/root/restart.out \
        etcd-agentctl restart -- systemctl reboot
    assert await 60 has_exited "$(cat "$hosts_work/host2/nspawn")"
    assert complete_reboot host2
    log "$(on_host host2 cat /root/restart.out)"
    assert await_idle_cluster
}

scenario_remote_roles_and_addresses() {
    local address
    assert create_operator
    assert add_login observer host1
    assert exits_with 6 on_admin etcd-agentctl --host ssh://observer@host1 health
    assert output_contains 'permission denied'
    assert on_host host1 usermod -aG etcd-agent observer
    assert exits_with 0 on_admin etcd-agentctl --host ssh://observer@host1 health
    assert exits_with 1 on_admin etcd-agentctl --host ssh://observer@host1 stop
    assert output_contains "requires the role 'operate'"
    for address in '-oProxyCommand=touch${IFS}/run/executed' '$(touch${IFS}/run/executed)' '`touch /run/executed`@host1' 'host1;touch /run/executed'; do
        assert exits_with 2 on_admin etcd-agentctl --host "ssh://$address" health
    done
    assert on_admin test ! -e /run/executed
    assert exits_with 0 on_admin etcd-agentctl --timeout 2 --host "ssh://host7,$ssh_hosts" snapshot /root/etcd.db
    assert exits_with 2 remotely stop
}

scenario_remote_jump_host_errors() {
    local proxy
    assert create_operator
    for proxy in 'ProxyJump nobody@host1' 'ProxyJump nobody@host1,host3' 'ProxyCommand ssh -W %h:%p nobody@host1'; do
        configure_ssh 'PasswordAuthentication no' 'Host host2' "$proxy"
        assert exits_with 6 on_admin etcd-agentctl --host ssh://host2 lock
        log "$output"
        assert output_contains 'jump host: nobody@host1: Permission denied'
    done

    configure_ssh 'Host host2' 'ProxyCommand no-such-proxy %h'
    assert exits_with 6 on_admin etcd-agentctl --host ssh://host2 lock
    assert output_contains 'no-such-proxy: not found'

    configure_ssh 'Host host2 host7' 'ProxyJump ops@host1:22,host3'
    assert exits_with 6 on_admin etcd-agentctl --host ssh://host7 lock
    assert output_contains 'No route to host'
    assert exits_with 0 on_admin etcd-agentctl --host ssh://host2 lock
    assert await 10 is_logged_out
    configure_ssh
}

# The operator takes longer for the password than --timeout allows, and cannot answer two prompts at once.
scenario_remote_jump_host_prompts() {
    local proxy operator=(on_admin env SSH_ASKPASS=/root/answer SSH_ASKPASS_REQUIRE=force etcd-agentctl --timeout 3)
    assert create_operator
    assert on_host host1 sh -c 'useradd gate && echo gate:sesame | chpasswd'
    on_host "$admin_host" install -m 0755 /dev/stdin /root/answer <<<$'#!/bin/sh\necho >>/run/prompts; flock -n /run/prompts sleep 4 && echo sesame'
    for proxy in 'ProxyJump gate@host1' 'ProxyCommand ssh -q -W %h:%p gate@host1'; do
        configure_ssh 'Host host2' "$proxy"
        assert exits_with 0 "${operator[@]}" --host ssh://host2 lock
    done
    configure_ssh 'Host host2 host3' 'ProxyJump gate@host1'
    assert exits_with 0 "${operator[@]}" --host ssh://host2,ssh://host3 health
    assert [ "$(on_admin grep -c '' /run/prompts)" = 4 ]
    configure_ssh
}

# The unknown keyword stands for UseKeychain, in a file that is shared with macOS.
scenario_remote_interactive_ssh_settings() {
    local setting
    expected_down=(host2)
    assert create_operator
    for setting in 'RemoteCommand tmux attach' 'SessionType none' 'StdinNull yes' 'ForkAfterAuthentication yes'; do
        configure_ssh "$setting"
        assert exits_with 0 on_admin etcd-agentctl --host ssh://host2 lock
    done
    configure_ssh 'IgnoreUnknown Unheard' 'Unheard yes' 'RemoteCommand tmux attach' 'RequestTTY force' 'SessionType none' 'StdinNull yes' \
        'ForkAfterAuthentication yes' 'PermitLocalCommand yes' 'LocalCommand touch /run/local' 'ExitOnForwardFailure yes' 'RemoteForward 22 localhost:22'
    assert exits_with 0 on_admin sh -c 'echo input | etcd-agentctl --host ssh://host2 restart --settle 0 -- sed "s/.*/<&>/"'
    assert output_contains '<input>'
    assert on_admin test ! -e /run/local
    assert await 10 is_logged_out

    configure_ssh 'LogLevel QUIET' 'PasswordAuthentication no'
    assert exits_with 6 on_admin etcd-agentctl --host ssh://nobody@host2 lock
    assert output_contains 'Permission denied'
    configure_ssh
}

scenario_remote_login_shells() {
    local shell reason='urgent!now, it'\''s "C:\\new\"'
    local words=($'two\nlines\n' '!!' "it's" "\\\\" "\\" '\0101\c' '' '$HOME `id` "*" {a,b} ~' '=sh' '%self' '-n' $'\t日本')
    expected_down=(host2)
    assert create_operator
    assert unpack_on_host host2 tcsh fish fish-common libpcre2-32-0 zsh
    for shell in /bin/tcsh /usr/bin/fish /bin/zsh; do
        assert on_host host2 usermod -s "$shell" ops
        assert exits_with 0 on_admin etcd-agentctl --host ssh://ops@host2 restart --settle 0 --reason "$reason" -- \
            sh -c $'printf "%s\\0" "$@" >/run/words\n' sh "${words[@]}"
        assert cmp <(printf '%s\0' "${words[@]}") <(on_host host2 cat /run/words)
        assert exits_with 0 ctl host2 history
        assert output_contains "$reason"
        assert await_idle_cluster
    done
    assert on_host host2 usermod -s /bin/sh ops
}

# Whatever the client asks for, sshd runs the bridge, which exits with 0.
scenario_remote_forced_command() {
    assert create_operator
    assert add_login forced host2
    assert on_host host2 sh -c 'echo "forced ALL=(root) NOPASSWD: /usr/bin/etcd-agentctl dial-stdio" >/etc/sudoers.d/forced'
    assert on_host host2 sed -i 's/^/restrict,command="sudo etcd-agentctl dial-stdio" /' /home/forced/.ssh/authorized_keys
    assert exits_with 0 on_admin etcd-agentctl --host ssh://forced@host2 restart --dry-run
    assert exits_with 3 on_admin etcd-agentctl --host ssh://forced@host2 restart -- true
    assert output_contains 'sshd forces the command'
}

# host2 would go first, if it were not the caller's own host.
scenario_remote_own_host_is_renamed() {
    assert create_operator
    assert make_leader host1
    assert cp "$(host_root "$admin_host")"/root/.ssh/{id_ed25519,known_hosts} "$(host_root host2)/root/.ssh"
    assert rename_host host2 renamed
    assert exits_with 0 ctl host2 --host ssh://host2,ssh://host3,ssh://host1 rolling-restart --reboot --dry-run
    assert output_contains 'The order would be host3, host1, host2.'
    assert rename_host host2 host2
}

scenario_remote_rolling_restart_with_curl() {
    expected_down=("${cluster_hosts[@]}")
    assert exits_with 0 on_host host1 sh -ec "$(grep '^curl ' "$root/protocol/README.md")"
    assert [ "$(tail -n 1 <<<"$output" | json_value 'document["state"]')" = succeeded ]
}

scenario_remote_list_in_variable() {
    local command with_list=(env ETCD_AGENTCTL_HOST="$ssh_hosts" etcd-agentctl)
    assert create_operator
    for command in 'backup now' 'backup verify' 'backup list' diagnose unlock; do
        # shellcheck disable=SC2086 # split into words
        assert exits_with 0 on_admin "${with_list[@]}" $command
        log "$output"
    done
    assert exits_with 2 on_admin "${with_list[@]}" stop --dry-run
    log "$output"
    command=$(grep -o 'etcd-agentctl stop .*' <<<"$output")
    assert exits_with 0 on_admin env ETCD_AGENTCTL_HOST="$ssh_hosts" sh -c "${command/HOST/ssh://deploy@host2}"

    # This user has neither the agent's group nor a sudo rule.
    assert for_each_host add_login stranger
    for command in health history 'backup list' members; do
        # shellcheck disable=SC2086 # split into words
        assert exits_with 6 on_admin etcd-agentctl --host "${ssh_hosts//deploy/stranger}" $command
        log "$output"
        assert [ "$(grep -c 'sudo is used' <<<"$output")" = 1 ]
    done
}

# The command's own output must not get into the document.
scenario_remote_json_is_one_document() {
    local document
    expected_down=("${cluster_hosts[@]}")
    assert create_operator
    document=$(on_admin etcd-agentctl --host "$sudo_hosts" -o json rolling-restart --yes --settle 0 -- echo patched) || abort "$document"
    assert [ "$(json_value '*sorted(part["host"] + "=" + part["result"]["state"] for part in document["hosts"])' <<<"$document")" = \
        'host1=succeeded host2=succeeded host3=succeeded' ]
    assert await_idle_cluster
    assert make_leader host1
    document=$(on_admin etcd-agentctl --host "$sudo_hosts" -o json rolling-restart --yes --settle 0 -- sh -c 'echo broken; exit 3')
    assert [ "$(json_value 'document["hosts"][0]["problem"]["detail"]' <<<"$document")" = 'The command failed with exit status 3.' ]
    document=$(on_host host2 etcd-agentctl -o json restart --settle 0 -- sh -c 'echo broken; exit 3' </dev/null)
    assert [ "$(json_value 'document["problem"]["detail"]' <<<"$document")" = 'The command failed with exit status 3.' ]
}

# host1 is the leader, and so the last host.
scenario_remote_command_is_missing_or_fails() {
    local name patch=(on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes --settle 0 -- /usr/local/bin/patch-host)
    local script=$'#!/bin/sh\necho no such mirror >&2; exit 1'
    assert create_operator
    assert make_leader host1
    for name in host2 host3; do on_host "$name" install -m 0755 /dev/stdin /usr/local/bin/patch-host <<<"$script"; done
    assert exits_with 3 "${patch[@]}"
    log "$output"
    assert output_contains 'Restart refused because of host1. Nothing was stopped.'
    assert output_contains 'Command not found: /usr/local/bin/patch-host'
    assert verify_report

    expected_down=(host2)
    on_host host1 install -m 0755 /dev/stdin /usr/local/bin/patch-host <<<"$script"
    assert exits_with 1 "${patch[@]}"
    log "$output"
    assert output_contains 'no such mirror'
    assert output_contains '0 of 3 hosts are done'
    assert exits_with 0 remotely history --last-failed
    log "$output"
    assert output_contains 'restart with patch-host failed'
}

# The neighbor stops with etcd, and does not come back.
scenario_remote_rollout_pauses() {
    local first
    assert create_operator
    assert make_leader host1
    first=$(first_follower)
    expected_down=("$first")
    assert start_neighbor no "$first"
    assert exits_with 1 remotely rolling-restart --yes --settle 0
    log "$output"
    assert output_contains "neighbor.service ran on $first"
    assert exits_with 0 remotely history --last-failed
    assert output_contains "neighbor.service ran on $first"
    assert exits_with 0 remotely rollout abort
}

# Each mistake is made, predicted and repaired within seconds, long before the periodic preflight would notice it.
scenario_remote_dry_run_predicts_rollout() {
    local drop_in=/etc/systemd/system/etcd.service.d/typo.conf
    assert create_operator
    assert make_leader host2

    assert append_setting ETCD_QUOTA_BACKEND_BYTES=8G host2
    assert rollout_would_pause 'quota-backend-bytes'
    assert output_lacks 8G
    assert exits_with 3 on_admin sh -c "$(grep -o 'etcd-agentctl --host .* restart --dry-run' <<<"$output")"
    assert output_contains 'invalid value "8G"'
    assert rollout_would_pause 'quota-backend-bytes' --if-required
    assert exits_with 3 ctl host1 rolling-restart --yes
    log "$output"
    assert exits_with 3 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --dry-run -- true
    log "$output"
    assert exits_with 3 on_admin etcd-agentctl --host "$sudo_hosts" rolling-restart --yes -- true
    log "$output"
    assert output_contains 'Restart refused. Nothing was stopped.'
    assert output_contains 'host2: '
    assert exits_with 0 ctl host2 rolling-restart --members host1,host3 --dry-run
    assert on_host host2 sed -i /QUOTA_BACKEND_BYTES=8G/d /etc/default/etcd

    assert append_setting ETCD_CERT_FILE=/etc/ssl/etcd/ssl/renewed.pem host2
    assert rollout_would_pause 'cert-file'
    assert on_host host2 sed -i /renewed.pem/d /etc/default/etcd

    assert append_setting ETCD_DATA_DIR=/var/lib/etcd/elsewhere host2
    assert rollout_would_pause 'its data'
    assert on_host host2 sed -i /elsewhere/d /etc/default/etcd

    assert on_host host2 mkdir -p "${drop_in%/*}"
    on_host host2 install -m 0644 /dev/stdin "$drop_in" <<<$'[Service]\nExecStart=\nExecStart=/usr/bin/ectd'
    assert rollout_would_pause 'whether a restart is required' --if-required
    assert on_host host2 systemctl daemon-reload
    assert rollout_would_pause 'would not start'
    assert on_host host2 sh -c 'rm "$1" && systemctl daemon-reload' sh "$drop_in"

    assert exits_with 0 remotely rolling-restart --dry-run
    log "$output"
    assert [ "$(grep -c 'Dry run' <<<"$output")" = 1 ]
    assert verify_report
}

# rollout_would_pause CAUSE [OPTION]
rollout_would_pause() {
    assert exits_with 3 remotely rolling-restart --dry-run "${@:2}"
    log "$output"
    output_contains 'Would pause at host2: ' && output_contains "$1"
}

scenario_remote_causes_without_quorum() {
    assert create_operator
    assert make_leader host1
    assert on_host host2 systemctl stop etcd
    assert on_host host3 sh -c 'chmod 0 /etc/ssl/etcd/ssl/member-host3-key.pem; systemctl restart --no-block etcd'
    await 60 remote_health_matches ' host3[: ].*member-host3-key.pem.*no quorum.*host2 is down .*stopped.*On host3: Undo .*host3 start' ||
        abort "the causes are missing: $output"
    log "$output"
    assert output_lacks 'etcd-agentctl health'
    assert on_host host3 sh -c 'chmod 0600 /etc/ssl/etcd/ssl/*; systemctl restart --no-block etcd'
    assert exits_with 0 on_admin sh -c "$(grep -o -m 1 'etcd-agentctl --host ssh://deploy@host2 start' <<<"$output")"
    assert ends_incident
    assert exits_with 0 remotely history
    assert output_contains 'member-down: host2'
    assert output_contains 'Seen by host1, '
    assert exits_with 0 remotely history "$(grep -owE '[0-9a-f]{8}' <<<"$output" | tail -n 1)"
}

scenario_remote_rebuild_after_two_lost_disks() {
    local before
    assert create_operator
    assert make_leader host1
    assert exits_with 3 remotely rebuild --accept-loss host2,host3
    assert output_contains 'has a quorum'
    before=$(count_old_data) || abort
    assert destroy_disks host2 host3
    assert await 30 has_no_leader host1
    assert exits_with 3 remotely rebuild --accept-loss host2
    log "$output"
    assert output_contains 'given up: host2, host3'
    assert exits_with 3 on_admin etcd-agentctl --host "$ssh_hosts,ssh://host7" rebuild --accept-loss host2,host3
    assert output_contains 'given up: host2, host3, host7'
    assert interrupt_every_step host1 host2 host3 rebuild --accept-loss host2,host3
    assert exits_with 0 remotely rebuild --accept-loss host2,host3
    log "$output"
    assert output_contains 'has the members host1, host2, host3. Nothing was changed.'
    assert [ "$(count_old_data)" = $((before + 1)) ]
    assert [ "$(etcdctl_with_long_timeout host3 get --prefix --keys-only /tracked/ | grep -c .)" -ge "$(wc -l <"$hosts_work/acknowledged")" ]
    assert restore_cluster_state
}

scenario_remote_restore_running_cluster() {
    local before backup consent=host1,host2,host3
    assert create_operator
    assert etcdctl_with_long_timeout host1 put /restored old >/dev/null
    assert exits_with 0 ctl host2 backup now
    backup=$(grep -o 'etcd-[0-9TZ]*-r[0-9]*[.]db' <<<"$output" | tail -n 1) || abort
    assert etcdctl_with_long_timeout host1 put /restored new >/dev/null
    assert on_host host2 sh -c 'head -c -4096 "/var/lib/etcd-agent/backups/$1"' sh "$backup" >"$(host_root "$admin_host")/srv/cut.db"
    assert exits_with 3 remotely restore /srv/cut.db --accept-loss "$consent"
    log "$output"
    assert exits_with 3 remotely restore "$backup" --yes
    log "$output"
    assert exits_with 3 on_admin etcd-agentctl --host "${ssh_hosts%,*}" restore "$backup" --accept-loss "$consent"
    assert verify_report
    before=$(count_old_data)
    assert interrupt_every_step host2 host1 host3 restore "$backup" --accept-loss "$consent"
    assert [ "$(count_old_data)" = $((before + 3)) ]
    assert [ "$(etcdctl_with_long_timeout host3 get /restored --print-value-only)" = old ]
    assert restore_cluster_state
}

# --- Fixtures --------------------------------------------------------------------------------------

restart_with_reinstall() { exits_with 0 ctl "$1" restart --settle 0 -- sh -c "$reinstall"; }

remote_health_matches() { output=$(remotely health 2>&1); tr '\n' ' ' <<<"$output" | grep -qE "$1"; }

# rename_host HOST NAME: returns once the agent has the new name.
rename_host() { on_host "$1" hostname "$2" && await 30 api_reports "$1" /v1/health "\"host\":\"$2\"" && await_idle_cluster; }

count_logins() { on_host "$1" journalctl -u ssh -o cat | grep -c '^Accepted'; }

# press_ctrl_c_when_running COMMAND_LINE: runs it on a terminal of the admin host.
press_ctrl_c_when_running() {
    : >"$hosts_work/background.out"
    { await 90 job_has_printed '^running' && printf '\003' && await 90 job_has_printed 'hosts are done'; } |
        on_host "$admin_host" env TERM=xterm NO_COLOR=1 script -qec "$1" /dev/null | tee "$hosts_work/background.out"
}

# interrupt_every_step SOURCE HOST HOST ARGUMENT…: the last join ends without a client.
interrupt_every_step() {
    local name signal=INT
    # A run that is killed may already have requested the next step, so all breakpoints are set in advance.
    for name in "${@:1:3}"; do assert install_breakpoints "$name"; assert set_breakpoint "$name" start; done
    assert start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" "${@:4}" --settle 0
    assert signal_job INT '^Preparing'
    assert start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" "${@:4}" --settle 0
    assert await 180 on_host "$2" test -d "$(data_directory)/.touch"
    assert signal_job KILL '^Stopping'
    for name in "${@:1:3}"; do
        assert start_job "$admin_host" etcd-agentctl --host "$ssh_hosts" "${@:4}" --settle 0
        await 180 is_at_breakpoint "$name" || abort "the new member on $name was not started: $(cat "$hosts_work/background.out")"
        assert signal_job "$signal" .
        assert clear_breakpoint "$name"
        if [ "$signal" = INT ]; then signal=KILL; else signal=INT; fi
    done
    assert await_idle_cluster
}

count_old_data() { find "$hosts_work"/host[123]/root"$(data_directory)" -path '*/member.removed-*/snap/db' | wc -l; }
