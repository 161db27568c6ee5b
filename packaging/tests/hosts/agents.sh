# shellcheck shell=bash
# Helpers for agents on test hosts: API queries, blocking a restart in a phase, and observing the cluster. Sourced
# after cluster.sh.
# shellcheck disable=SC2034,SC2154 # set or used by the files that source this

fail() { say "    $*"; return 1; }

# assert COMMAND…: reports the command if it fails.
must() { "$@" || fail "assertion failed: $*"; }

# --- Queries ---------------------------------------------------------------------------------------

# ctl HOST ARGUMENTS…
ctl() {
    local name=$1
    shift
    on "$name" etcd-agentctl "$@" </dev/null
}

# api HOST PATH: prints the agent's response. Uses the socket from outside the host, which is about 100 times faster
# than running etcd-agentctl.
api() { curl -s --max-time 20 --unix-socket "/proc/$(host_init "$1")/root/run/etcd-agent/agent.sock" "http://agent$2"; }

# exits_with STATUS COMMAND…: fails unless the command exits with STATUS. Stores its output in $output.
ends_with() {
    local wanted=$1 status
    shift
    said=$("$@" 2>&1)
    status=$?
    [ "$status" = "$wanted" ] || fail "expected exit status $wanted, got $status: $* $(printf '\n%s' "$said")"
}

says() { grep -qF -- "$1" <<<"$said" || fail "the output does not contain '$1': $said"; }

main_pid() { on "$1" systemctl show -P MainPID "$2.service"; }

agent_answers() { api "$1" /livez >/dev/null; }

# agent_was_restarted HOST PID: succeeds if an agent with a different PID responds.
another_agent() { [ "$(main_pid "$1" etcd-agent)" != "$2" ] && agent_answers "$1"; }

# Succeeds if every agent reports all members healthy, the lock is free, and no operation or rollout is active.
# Otherwise $output holds the reason.
calm() {
    local name
    for name in "${cluster_hosts[@]}"; do
        all_is_well_for "$name" || return 1
        said="$name: $(api "$name" /v1/operations)"
        ! grep -q '"state":"running"' <<<"$said" || return 1
    done
    said="lock: $(api host1 /v1/lock)"
    [ "$said" = 'lock: {"queue":[]}' ] || return 1
    said="rollout: $(rollout_state host1)"
    [[ $said != *running && $said != *paused ]]
}

all_is_well_for() {
    said="$1: $(api "$1" '/v1/health?fresh=true')"
    grep -q '"verdict":"healthy"' <<<"$said" && ! grep -q '"verdict":"[^h]' <<<"$said"
}

becomes_calm() { await 120 calm || fail "the cluster did not become healthy and idle: $said"; }

# Prints the state of the current rollout, which is the first state field in the response.
rollout_state() { api "$1" /v1/rollouts/current | sed -n 's/^[^[]*"state":"\([a-z]*\)".*/\1/p'; }
rollout_is() { [ "$(rollout_state "$1")" = "$2" ]; }

# Prints the follower that a rollout restarts first: the one with the lowest member ID.
first_follower() {
    local leader name
    leader=$(leader_host)
    # IDs have no leading zeros, so shorter IDs sort first.
    patiently_at "$leader" member list | awk -F', ' '{ print length($1), $1, $3 }' | sort -k 1n -k 2 | while read -r _ _ name; do
        [ "$name" = "$leader" ] || { printf '%s\n' "$name"; return; }
    done
}

# --- Actions ---------------------------------------------------------------------------------------

# run_in_background COMMAND…: starts the command. wait_for_background waits for it, and stores its output in $output
# and its exit status in $exit_status.
in_background() {
    "$@" >"$hosts_work/background.out" 2>&1 </dev/null &
    background=$!
}

outcome() {
    ended=0
    wait "$background" || ended=$?
    said=$(cat "$hosts_work/background.out")
}

install_agent() {
    cp "$agent_package" "$(host_root "$1")/root/etcd-agent.deb"
    on "$1" dpkg -i /root/etcd-agent.deb >"$hosts_work/$1/dpkg.log" 2>&1 || { cat "$hosts_work/$1/dpkg.log" >&2; return 1; }
    await 60 agent_answers "$1" || { on "$1" journalctl -u etcd-agent -n 30 --no-pager >&2; return 1; }
}

# add_drop_in HOST UNIT LINE…: writes a runtime drop-in, which is removed at the next boot.
setting() {
    local name=$1 unit=$2
    shift 2
    # shellcheck disable=SC2016 # for the host's shell
    on "$name" sh -c 'mkdir -p "/run/systemd/system/$1.d" && cat >"/run/systemd/system/$1.d/scenario.conf" && systemctl daemon-reload' \
        sh "$unit" < <(printf '%s\n' "$@")
}

# usual_settings HOST UNIT…
usual_settings() {
    local name=$1
    shift
    # shellcheck disable=SC2016
    on "$name" sh -c 'for unit; do rm -rf "/run/systemd/system/$unit.d"; done; systemctl daemon-reload' sh "$@"
}

# restart_agent_with HOST [LINE…]: restarts the agent with these [Service] lines, or with the defaults.
agent_with() {
    setting "$1" etcd-agent.service '[Service]' "${@:2}" && on "$1" systemctl restart etcd-agent
}

# Kills the main process, like the kernel's OOM killer.
kill_agent() { on "$1" systemctl kill -s KILL --kill-whom=main etcd-agent; }

# lock_leases HOST: prints the leases of the restart lock's holder and waiters, read from the member on HOST.
leases_of_lock() { patiently_at "$1" get --prefix --keys-only /etcd-agent/lock/restart/ | sed -n 's|^/etcd-agent/lock/restart/||p'; }

# revoke_leases HOST LEASE…: revokes the leases of a dead agent, which would otherwise expire after 30 s.
revoke() {
    local lease
    for lease in "${@:2}"; do patiently_at "$1" lease revoke "$lease" >/dev/null 2>&1; done
}

# --- Blocking a restart in a phase -----------------------------------------------------------------

# install_breakpoints HOST: prepares the host for set_breakpoint. The breakpoint "hook" is a restart hook. The others
# are commands of etcd's unit, which run while it is deactivating ("stop") or activating ("start", and "started", when
# etcd already serves clients).
can_be_held() {
    local root
    root=$(host_root "$1")
    cat >"$root/usr/local/bin/breakpoint" <<'END'
#!/bin/sh
cd /run/breakpoints 2>/dev/null && [ -e "$1" ] || exit 0
touch "$1.reached"
while [ -e "$1" ]; do sleep 0.1; done
END
    printf '#!/bin/sh\nexec /usr/local/bin/breakpoint hook\n' >"$root/etc/etcd-agent/hooks.d/breakpoint"
    chmod 0755 "$root/usr/local/bin/breakpoint" "$root/etc/etcd-agent/hooks.d/breakpoint"
    add_drop_in "$1" etcd.service '[Service]' 'ExecStop=+/usr/local/bin/breakpoint stop' \
        'ExecStartPre=+/usr/local/bin/breakpoint start' 'ExecStartPost=+/usr/local/bin/breakpoint started' TimeoutSec=5min
}

# set_breakpoint HOST PHASE: PHASE is stop, hook, start or started.
# shellcheck disable=SC2016 # for the host's shell
set_breakpoint() { on "$1" sh -c 'rm -rf /run/breakpoints && mkdir /run/breakpoints && touch "/run/breakpoints/$1"' sh "$2"; }
is_at_breakpoint() { on "$1" sh -c 'ls /run/breakpoints/*.reached' >/dev/null 2>&1; }
clear_breakpoint() { on "$1" rm -rf /run/breakpoints; }

# find_blocked_host: succeeds if a host is at a breakpoint, and stores its name in $blocked_host. The order of a
# rollout depends on which member is the leader when it starts.
one_is_held() {
    for blocked_host in "${cluster_hosts[@]}"; do
        ! is_held "$held" || return 0
    done
    return 1
}

# restart_until_breakpoint HOST PHASE: restarts etcd in the background, and waits until the restart blocks in PHASE.
restart_held() {
    can_be_held "$1" && hold "$1" "$2" || return 1
    in_background ctl "$1" restart --hook breakpoint --settle 0 --reason "blocked in phase $2"
    await 60 is_held "$1" || fail "phase $2 was not reached: $(cat "$hosts_work/background.out")"
}

# --- Observer --------------------------------------------------------------------------------------

# Starts the workload and the outage observer that all scenarios share. They run outside the hosts until teardown.
watch_start() {
    local arguments=("$authority") name
    for name in "${cluster_hosts[@]}"; do
        arguments+=("$name" "$(host_address "$name")" "$hosts_work/$name/init")
    done
    mkfifo "$hosts_work/watch.in" "$hosts_work/watch.out"
    (
        # shellcheck disable=SC2046 # options are words
        exec ip netns exec "$hosts_hub" "$JAVA_HOME/bin/java" $(java_options) -XX:+UseSerialGC -Xmx256m -XX:-UsePerfData \
            -XX:TieredStopAtLevel=1 -cp "$root/packaging/target/classes:$root/packaging/target/image/lib/*:$root/packaging/target/quickstart-lib/*" \
            io.etcdagent.packaging.quickstart.HostsWatch "${arguments[@]}"
    ) <"$hosts_work/watch.in" >"$hosts_work/watch.out" 2>"$hosts_work/watch.err" &
    watch_process=$!
    exec 8>"$hosts_work/watch.in" 9<"$hosts_work/watch.out"
    watch_reads watching
}

# collect_report: stores the events since the previous report in $report.
watch_report() {
    local request=$EPOCHREALTIME
    echo "$request" >&8 && watch_reads "reported $request"
}

# read_observer_until LINE: reads the observer's output up to LINE, discarding earlier unread reports.
watch_reads() {
    local line
    watched=
    while read -r -t 180 -u 9 line; do
        [ "$line" != "$1" ] || return 0
        if [[ $line = reported* ]]; then watched=; else watched+=${watched:+$'\n'}$line; fi
    done
    fail "the observer stopped responding: $watched $(tail -n 5 "$hosts_work/watch.err")"
}

# assert_outages HOST…: fails unless exactly these members were down, never two at once, and no acknowledged write was
# lost.
were_down() {
    local actual
    actual=$(awk '$1 == "down" { print $2 }' <<<"$watched" | sort -u | xargs)
    [ "$actual" = "$(printf '%s\n' "$@" | sort | xargs)" ] || fail "expected outages: ${*:-none}; actual: ${actual:-none}" || return 1
    ! grep -q '^together ' <<<"$watched" || fail "two members were down at once" || return 1
    { grep -q '^writes [1-9]' <<<"$watched" && grep -qx 'lost 0' <<<"$watched"; } || fail "expected acknowledged writes and no lost writes"
}
