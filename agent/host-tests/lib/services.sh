# shellcheck shell=bash
# Helpers that configure, restart and watch etcd, the agent and their hosts through systemd.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

dependent_units=(requiring part indirect)

etcd_has_logged() { on_host "$1" journalctl -u etcd --no-pager -n 200 | grep -F "$2" >/dev/null; }

# show_stop HOST: prints what its latest operation has said of its stop, and stores that in $output.
show_stop() {
    output=$(ctl "$1" history "$(api "$1" /v1/operations | grep -o '"id":"[^"]*' | head -n 1 | cut -d '"' -f 4)" | grep -E 's  (stop|start)  ')
    log "$output"
}

# Fails unless some of the stops have closed connections. Only etcd 3.4 cuts them by itself.
restart_thirty_times() {
    local name closing=0
    for _ in {1..10}; do
        for name in "${cluster_hosts[@]}"; do
            assert exits_with 0 ctl "$name" restart
            assert show_stop "$name" 2>/dev/null
            [[ $output != *'that kept etcd waiting'* ]] || closing=$((closing + 1))
            grep 'could not close' <<<"$output" >&2
        done
    done
    log "    $closing of 30 stops have closed connections"
    [ "$etcd_binaries" = packaged ] || assert [ "$closing" -gt 0 ]
}

restart_etcd_at_once() { on_host "$1" sh -c 'systemctl reset-failed; systemctl restart --no-block etcd'; }

# start_with_drop_in LINE…: on host3, in place of the previous drop-in.
start_with_drop_in() { assert add_drop_in host3 etcd.service "$@" && assert restart_etcd_at_once host3; }
stop_agent() { on_host "$1" systemctl stop etcd-agent; }
start_agent() { on_host "$1" systemctl start etcd-agent; }
queue_etcd_start() { on_host "$1" systemctl start --no-block etcd; }
enable_guard() { on_host "$1" systemctl enable --now -q etcd-agent-guard; }
guard_is_active() { on_host "$1" systemctl -q is-active etcd-agent-guard; }
restart_etcd() { on_host "$1" systemctl restart etcd; }
reboot_host() { on_host "$1" shutdown -r now; }
etcd_pids() { local name; for name in "${cluster_hosts[@]}"; do main_pid "$name" etcd; done; }
restart_is_canceled() { exits_with 1 restart_etcd "$1" && output_contains canceled && await 30 guard_is_active "$1"; }

# take_reboot_lock HOST: asks the agent as the guard does before a reboot, but does not reboot.
take_reboot_lock() {
    ctl "$1" reboot-lock guard --timeout 90s --job reboot >/dev/null && api "$1" /v1/lock | grep '"kind":"reboot-lock"' >/dev/null
}

guard_is_waiting() {
    on_host "$1" journalctl "_SYSTEMD_INVOCATION_ID=$(on_host "$1" systemctl show -P InvocationID etcd-agent-guard)" | grep 'is waiting' >/dev/null
}

# Prints the PID of the host's etcd, as seen from outside the hosts.
etcd_pid() { ip netns pids "ea-$run_id-$1" | xargs ps -o pid=,comm= -p | awk '$2 == "etcd" { print $1 }'; }
settings_file() { if [ "$cluster_layout" = debian ]; then echo /etc/default/etcd; else echo /etc/etcd.env; fi; }

# A reboot terminates the container, so the test has to boot it again.
complete_reboot() { await_shutdown "$1" && host_boot "$1"; }
await_shutdown() { await 250 has_exited "$(cat "$hosts_work/$1/nspawn")" && rm -f "$hosts_work/$1/init"; }
boot_ids() { local name; for name in "${cluster_hosts[@]}"; do on_host "$name" cat /proc/sys/kernel/random/boot_id; done; }
boot_ids_changed() { [ -z "$(printf '%s\n' "$1" "$(boot_ids)" | sort | uniq -d)" ]; }

# A new agent answers only after its first pass of crash recovery, which would have started etcd.
stays_down_until_start() {
    assert on_host host2 sh -c 'rm /run/broken && systemctl restart etcd-agent'
    assert exits_with 3 ctl host2 restart
    assert on_host host2 sh -c '! systemctl -q is-active etcd etcd-agent-rescue.timer'
    assert exits_with 3 ctl host3 restart
    assert remove_drop_ins host2 etcd.service
    assert exits_with 0 ctl host2 start
}

# patches_all_hosts ORDER COMMAND…: the command succeeds, and the hosts reboot in this order.
patches_all_hosts() {
    local name
    expected_down=("${cluster_hosts[@]}")
    run_in_background "${@:2}"
    for name in $1; do
        complete_reboot "$name" || abort "$name has not rebooted: $(cat "$hosts_work/background.out")"
    done
    wait_for_background
    log "$output"
    assert [ "$exit_status" = 0 ]
}

# boots_hosts_until_exited PID…: boots each host that has shut down, and succeeds once the processes have ended.
boots_hosts_until_exited() {
    local name pid
    for name in "${cluster_hosts[@]}"; do
        ! has_exited "$(cat "$hosts_work/$name/nspawn")" || complete_reboot "$name"
    done
    for pid; do has_exited "$pid" || return 1; done
}

client_url() { printf 'https://%s:2379\n' "$(host_address "$1")"; }

start_dependents() {
    local unit
    for unit in requiring:Requires=etcd part:PartOf=etcd indirect:BindsTo=requiring 'bound\x2dclient:BindsTo=etcd'; do
        printf '%s\n' '[Unit]' "${unit#*:}.service" After=etcd.service '[Service]' 'ExecStart=sleep infinity' '[Install]' WantedBy=rescue.target \
            >"$(host_root "$1")/etc/systemd/system/${unit%:*}.service"
    done
    # systemd forgets a unit that does not run, unless another one refers to it.
    on_host "$1" systemctl enable -q 'bound\x2dclient' && on_host "$1" systemctl start "${dependent_units[@]}"
}

stop_dependents() { on_host "$1" systemctl stop "${dependent_units[@]}"; }
as_root() { on_host host1 "$@" </dev/null; }

# write_root_file PATH MODE LINE…: writes a file that root owns.
write_root_file() { printf '%s\n' "${@:3}" | install -m "$2" /dev/stdin "$(host_root host1)$1"; }

# await_job UNIT VERB: has the helper queue the job for etcd's user, and waits for its end.
await_job() { helper_grants "$2 $1" && await 120 has_no_job "$1"; }
has_no_job() { [ -z "$(as_root systemctl show -P Job "$1")" ]; }

# append_setting LINE HOST
append_setting() { printf '%s\n' "$1" >>"$(host_root "$2")$(settings_file)"; }
remove_setting() { sed -i "/^$1=/d" "$(host_root "$2")$(settings_file)"; }
