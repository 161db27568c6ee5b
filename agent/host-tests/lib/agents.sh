# shellcheck shell=bash
# Helpers for agents on test hosts: API queries, blocking a restart in a phase, and observing the cluster.
# shellcheck disable=SC2034,SC2154 # variables are shared with the other libraries

# --- Queries ---------------------------------------------------------------------------------------

# ctl HOST ARGUMENTS…
ctl() {
    local name=$1
    shift
    on_host "$name" etcd-agentctl "$@" </dev/null
}

# api HOST PATH: prints the agent's response. Uses the socket from outside the host, which is about 100 times faster
# than running etcd-agentctl.
api() { curl -s --max-time 20 --unix-socket "/proc/$(host_init_pid "$1")/root/run/etcd-agent/agent.sock" "http://agent$2"; }

# exits_with STATUS COMMAND…: fails unless the command exits with STATUS. Stores its output in $output.
exits_with() {
    local expected=$1 status
    shift
    output=$("$@" 2>&1)
    status=$?
    [ "$status" = "$expected" ] || fail "expected exit status $expected, got $status: $* $(printf '\n%s' "$output")"
}

output_contains() { grep -qF -- "$1" <<<"$output" || fail "the output does not contain '$1': $output"; }

main_pid() { on_host "$1" systemctl show -P MainPID "$2.service"; }

agent_responds() { api "$1" /livez >/dev/null; }

# agent_was_restarted HOST PID: succeeds if an agent with a different PID responds.
agent_was_restarted() { [ "$(main_pid "$1" etcd-agent)" != "$2" ] && agent_responds "$1"; }

# Succeeds if every agent reports all members healthy, the lock is free, and no operation or rollout is active.
# Otherwise $output holds the reason.
cluster_is_idle() {
    local name
    for name in "${cluster_hosts[@]}"; do
        agent_reports_healthy "$name" || return 1
        output="$name: $(api "$name" /v1/operations)"
        ! grep -q '"state":"running"' <<<"$output" || return 1
    done
    output="lock: $(api "${cluster_hosts[0]}" /v1/lock)"
    [ "$output" = 'lock: {"queue":[],"next":[]}' ] || return 1
    output="rollout: $(rollout_state "${cluster_hosts[0]}")"
    [[ $output != *running && $output != *paused ]]
}

agent_reports_healthy() {
    output="$1: $(api "$1" '/v1/health?fresh=true')"
    grep -q '"verdict":"healthy"' <<<"$output" && ! grep -q '"verdict":"[^h]' <<<"$output"
}

await_idle_cluster() { await 120 cluster_is_idle || fail "the cluster did not become healthy and idle: $output"; }

# Prints the state of the current rollout, which is the first state field in the response.
rollout_state() { api "$1" /v1/rollouts/current | sed -n 's/^[^[]*"state":"\([a-z]*\)".*/\1/p'; }
rollout_is() { [ "$(rollout_state "$1")" = "$2" ]; }

# Prints the follower that a rollout restarts first: the one with the lowest member ID.
first_follower() {
    local leader name
    leader=$(leader_host)
    # IDs have no leading zeros, so shorter IDs sort first.
    etcdctl_with_long_timeout "$leader" member list | awk -F', ' '{ print length($1), $1, $3 }' | sort -k 1n -k 2 | while read -r _ _ name; do
        [ "$name" = "$leader" ] || { printf '%s\n' "$name"; return; }
    done
}

# --- Actions ---------------------------------------------------------------------------------------

# run_in_background COMMAND…: starts the command. wait_for_background waits for it, and stores its output in $output
# and its exit status in $exit_status.
run_in_background() {
    "$@" >"$hosts_work/background.out" 2>&1 </dev/null &
    background_pid=$!
}

wait_for_background() {
    exit_status=0
    wait "$background_pid" || exit_status=$?
    output=$(cat "$hosts_work/background.out")
}

install_agent() {
    declare_own_backups "$1" || return 1
    cp "$agent_package" "$(host_root "$1")/root/etcd-agent.deb"
    on_host "$1" dpkg -i /root/etcd-agent.deb >"$hosts_work/$1/dpkg.log" 2>&1 || { cat "$hosts_work/$1/dpkg.log" >&2; return 1; }
    await 180 agent_responds "$1" || { on_host "$1" journalctl -u etcd-agent -n 30 --no-pager >&2; return 1; }
}

# The drop-in matches the agent's unit by its prefix, so it is not taken for a leftover of the package. Any other
# setting overrides it.
own_backups_drop_in=/etc/systemd/system/etcd-.service.d/00-own-backups.conf

# declare_own_backups HOST: silences the warning that no backup is scheduled.
declare_own_backups() {
    printf '[Service]\nEnvironment=ETCD_AGENT_BACKUP_INTERVAL=off\n' | install -D -m 0644 /dev/stdin "$(host_root "$1")$own_backups_drop_in"
}

# add_drop_in HOST UNIT LINE…: writes a runtime drop-in, which is removed at the next boot.
add_drop_in() {
    local name=$1 unit=$2
    shift 2
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$name" sh -c 'mkdir -p "/run/systemd/system/$1.d" && cat >"/run/systemd/system/$1.d/scenario.conf" && systemctl daemon-reload' \
        sh "$unit" < <(printf '%s\n' "$@")
}

# remove_drop_ins HOST UNIT…
remove_drop_ins() {
    local name=$1
    shift
    # shellcheck disable=SC2016
    on_host "$name" sh -c 'for unit; do rm -rf "/run/systemd/system/$unit.d"; done; systemctl daemon-reload' sh "$@"
}

# run_after_next_stop HOST SCRIPT: has etcd's unit run the script once, as root. No check before the stop can foresee its effect.
run_after_next_stop() {
    # The file empties itself. If it were missing, the shell's error would be the last line in etcd's log.
    printf '%s\n' 'rm /run/after-stop' 'touch /run/after-stop' "$2" | on_host "$1" sh -c 'cat >/run/after-stop' || abort
    add_drop_in "$1" etcd.service '[Service]' 'ExecStopPost=+/bin/sh /run/after-stop'
}

# restart_agent_with HOST [LINE…]: restarts the agent with these [Service] lines, or with the defaults.
restart_agent_with() {
    if [ $# = 1 ]; then remove_drop_ins "$1" etcd-agent.service; else add_drop_in "$1" etcd-agent.service '[Service]' "${@:2}"; fi &&
        on_host "$1" systemctl restart etcd-agent
}

# Kills the main process, like the kernel's OOM killer.
kill_agent() { on_host "$1" systemctl kill -s KILL --kill-who=main etcd-agent; }

# lock_leases HOST: prints the leases of the restart lock's holder and waiters, read from the member on HOST.
lock_leases() { etcdctl_with_long_timeout "$1" get --prefix --keys-only /etcd-agent/lock/restart/ | sed -n 's|^/etcd-agent/lock/restart/||p'; }

# revoke_leases HOST LEASE…: revokes the leases of a dead agent, which would otherwise expire after 30 s.
revoke_leases() {
    local lease
    for lease in "${@:2}"; do etcdctl_with_long_timeout "$1" lease revoke "$lease" >/dev/null 2>&1; done
}

# --- Blocking a restart in a phase -----------------------------------------------------------------

# install_breakpoints HOST: prepares the host for set_breakpoint. The "stop", "stopped", "start" and "started" breakpoints
# are ExecStop=, ExecStopPost=, ExecStartPre= and ExecStartPost= commands of etcd's unit. At "stopped", etcd has exited,
# but a start has to wait. At "started", etcd is already serving clients.
install_breakpoints() {
    local root
    root=$(host_root "$1")
    cat >"$root/usr/local/bin/breakpoint" <<'END'
#!/bin/sh
cd /run/breakpoints 2>/dev/null && [ -e "$1" ] || exit 0
touch "$1.reached"
while [ -e "$1" ]; do sleep 0.1; done
END
    chmod 0755 "$root/usr/local/bin/breakpoint"
    add_drop_in "$1" etcd.service '[Service]' 'ExecStop=+/usr/local/bin/breakpoint stop' 'ExecStopPost=+/usr/local/bin/breakpoint stopped' \
        'ExecStartPre=+/usr/local/bin/breakpoint start' 'ExecStartPost=+/usr/local/bin/breakpoint started' TimeoutSec=5min
}

# set_breakpoint HOST PHASE: PHASE is stop, stopped, start or started.
# shellcheck disable=SC2016 # expanded on the test host
set_breakpoint() { on_host "$1" sh -c 'rm -rf /run/breakpoints && mkdir /run/breakpoints && touch "/run/breakpoints/$1"' sh "$2"; }
is_at_breakpoint() { on_host "$1" sh -c 'ls /run/breakpoints/*.reached' >/dev/null 2>&1; }
clear_breakpoint() { on_host "$1" rm -rf /run/breakpoints; }

# find_blocked_host: succeeds if a host is at a breakpoint, and stores its name in $blocked_host. The order of a
# rollout depends on which member is the leader when it starts.
find_blocked_host() {
    for blocked_host in "${cluster_hosts[@]}"; do
        ! is_at_breakpoint "$blocked_host" || return 0
    done
    return 1
}

# restart_until_breakpoint HOST PHASE: restarts etcd in the background, and waits until the restart blocks in PHASE.
restart_until_breakpoint() {
    assert install_breakpoints "$1"
    assert set_breakpoint "$1" "$2"
    run_in_background ctl "$1" restart --settle 0 --reason "blocked in phase $2"
    await 60 is_at_breakpoint "$1" || fail "phase $2 was not reached: $(cat "$hosts_work/background.out")"
}

# freeze_agent_after_stop HOST: restarts etcd in the background, and freezes the agent before it can ask for the start.
# etcd's unit is then inactive.
freeze_agent_after_stop() {
    assert restart_until_breakpoint "$1" stopped
    assert on_host "$1" systemctl kill -s STOP --kill-who=main etcd-agent
    assert clear_breakpoint "$1"
    await 30 etcd_is_inactive "$1"
}

etcd_is_inactive() { [ "$(on_host "$1" systemctl is-active etcd)" = inactive ]; }

# --- Observer --------------------------------------------------------------------------------------

# Starts the workload and the outage observer that all scenarios share. They run outside the hosts until teardown.
start_observer() {
    mkfifo "$hosts_work/observer.in" "$hosts_work/observer.out"
    (
        # shellcheck disable=SC2046 # split into options
        exec ip netns exec "$bridge_netns" "$JAVA_HOME/bin/java" $(java_options) -XX:+UseSerialGC -Xmx256m -XX:-UsePerfData \
            -XX:TieredStopAtLevel=1 -cp "$root/packaging/target/classes:$root/packaging/target/image/lib/*:$root/packaging/target/image/demo/*" \
            io.etcdagent.packaging.hosts.HostObserver "$ca_directory" "$hosts_work/members" "${all_addresses[@]}"
    ) <"$hosts_work/observer.in" >"$hosts_work/observer.out" 2>"$hosts_work/observer.err" &
    observer_pid=$!
    exec 8>"$hosts_work/observer.in" 9<"$hosts_work/observer.out"
    read_observer_until ready
}

# collect_report: stores the events since the previous report in $report.
collect_report() {
    local request=$EPOCHREALTIME
    echo "$request" >&8 && read_observer_until "reported $request"
}

# read_observer_until LINE: reads the observer's output up to LINE, discarding earlier unread reports.
read_observer_until() {
    local line
    report=
    while read -r -t 180 -u 9 line; do
        [ "$line" != "$1" ] || return 0
        if [[ $line = reported* ]]; then report=; else report+=${report:+$'\n'}$line; fi
    done
    fail "the observer stopped responding: $report $(tail -n 5 "$hosts_work/observer.err")"
}

# verify_report HOST…: collects and prints a report, and checks that exactly these members were down.
verify_report() {
    collect_report || return 1
    log "    ${report//$'\n'/$'\n    '}"
    assert_outages "$@" && assert_one_cluster "${other_cluster_id:-}"
}

# assert_one_cluster [ID]: fails unless exactly one cluster ID was observed, ignoring ID.
assert_one_cluster() {
    [ "$(awk -v ignored="${1:-}" '$1 == "cluster" && $2 != ignored' <<<"$report" | wc -l)" = 1 ] || fail "expected exactly one cluster"
}

# assert_outages HOST…: fails unless exactly these members were down, never two at once, and no acknowledged write was
# lost.
assert_outages() {
    local actual
    actual=$(awk '$1 == "down" { print $2 }' <<<"$report" | sort -u | xargs)
    [ "$actual" = "$(printf '%s\n' "$@" | sort | xargs)" ] || fail "expected outages: ${*:-none}; actual: ${actual:-none}" || return 1
    ! grep -q '^overlap ' <<<"$report" || fail "two members were down at once" || return 1
    { grep -q '^writes [1-9]' <<<"$report" && grep -qx 'lost 0' <<<"$report"; } || fail "expected acknowledged writes and no lost writes"
}
