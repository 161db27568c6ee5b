# shellcheck shell=bash
# Host scenarios for the connections that keep a stopping etcd waiting. Needs three hosts, and an etcd that waits for its
# watches, as 3.5.37 and later do. host1 is the member that stops, and a follower.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_drain_closes_watches() {
    local setup
    expected_down=(host1)
    assert on_host host1 cp /etc/default/etcd /root/settings
    # Each setup listens at other addresses. The last also has a port that the agent cannot use.
    for setup in 'https://10.77.0.11:2379,https://127.0.0.1:2379' 'https://0.0.0.0:2379' 'https://[::]:2379' \
        'https://10.77.0.11:2379,https://127.0.0.1:2379,https://127.0.0.2:2379'; do
        assert listen_at "$setup"
        assert start_watches
        assert restart_with_steps
        assert output_contains 'that kept etcd waiting'
        assert has_exited_by_itself
        assert watches_go_on
    done
    assert on_host host1 sh -c 'cp /root/settings /etc/default/etcd && systemctl restart etcd'
}

# Without TLS, etcd tells its gRPC clients of the stop only once its HTTP requests have ended. Patroni watches in this way.
scenario_drain_closes_http_watch() {
    expected_down=(host1)
    assert on_host host1 cp /etc/default/etcd /root/settings
    assert listen_at "$(client_url host1),https://127.0.0.1:2379,http://10.77.0.11:2378"
    assert make_leader host2
    run_on_bridge curl -sN --max-time 100 http://10.77.0.11:2378/v3/watch -d '{"create_request":{"key":"YQ=="}}' >"$hosts_work/http-watch" &
    assert await 30 grep -q created "$hosts_work/http-watch"
    assert restart_with_steps
    assert output_contains 'that kept etcd waiting'
    assert output_lacks 'could not close'
    assert on_host host1 sh -c 'cp /root/settings /etc/default/etcd && systemctl restart etcd'
}

scenario_drain_follows_slow_stop_command() {
    expected_down=(host1)
    assert add_drop_in host1 etcd.service '[Service]' 'ExecStop=/bin/sleep 8'
    assert start_watches
    assert restart_with_steps
    assert output_contains 'that kept etcd waiting'
    assert output_lacks 'could not close'
    assert watches_go_on
    assert remove_drop_ins host1 etcd.service
}

scenario_drain_with_authentication() {
    expected_down=(host1)
    assert enable_authentication
    assert start_watches
    assert restart_with_steps
    assert output_contains 'that kept etcd waiting'
    assert watches_go_on
    assert etcdctl_with_long_timeout host2 auth disable
}

# Only the other members' disks are slow, so this member sleeps while its writes are in flight.
scenario_drain_waits_for_slow_syncs() {
    local name number calls tracers=() writers=()
    expected_down=("${cluster_hosts[@]}")
    # With the default timeout, such syncs would cost the leader its role, and the writes with it.
    for name in "${cluster_hosts[@]}"; do
        assert on_host "$name" sh -c 'echo ETCD_ELECTION_TIMEOUT=5000 >>/etc/default/etcd && systemctl restart etcd'
        assert await_idle_cluster
    done
    assert start_watches
    assert stop_until_breakpoint
    for name in host2 host3; do
        assert delay_syncs "$name" 1s
        tracers+=("$fault_pid") || abort
        assert await 10 is_traced "$name"
    done
    calls=$(count_calls DeleteRange)
    # No other client of the test makes this call.
    for number in 1 2 3; do
        etcdctl_with_long_timeout host1 del "/slow/$number" >"$hosts_work/write-$number" 2>&1 &
        writers+=($!)
    done
    assert await 10 has_calls DeleteRange $((calls + 3))
    assert clear_breakpoint host1
    for number in 1 2 3; do wait "${writers[number - 1]}" || abort "$(cat "$hosts_work/write-$number")"; done
    for fault_pid in "${tracers[@]}"; do stop_fault; done
    assert finish_restart
    assert watches_go_on
}

scenario_drain_waits_for_large_read() {
    local number reader
    expected_down=(host1)
    for number in {1..100}; do
        head -c 1000000 /dev/urandom | etcdctl_with_long_timeout host2 put "/read/$number" >/dev/null || abort
    done
    for _ in 1 2 3; do
        assert start_watches
        assert stop_until_breakpoint
        # Sorting by value adds to the time in which etcd computes, and sends nothing.
        etcdctl_with_long_timeout host1 get --prefix --sort-by=VALUE -w protobuf /read/ 2>"$hosts_work/read.err" | wc -c >"$hosts_work/read.out" &
        reader=$!
        assert await 10 has_request_of_etcdctl
        assert clear_breakpoint host1
        wait "$reader"
        # etcdctl would repeat a read that was cut, and logs that.
        ! grep -E 'reset|error reading|EOF' "$hosts_work/read.err" >&2 || abort "the read was cut"
        assert [ "$(<"$hosts_work/read.out")" -gt 100000000 ]
        assert finish_restart
        assert watches_go_on
    done
    assert etcdctl_with_long_timeout host2 del --prefix /read/
}

scenario_drain_is_unavailable() {
    local line
    expected_down=(host1)
    for line in 'CapabilityBoundingSet=:CAP_NET_ADMIN' 'InaccessiblePaths=/usr/bin/ss:program ss is missing'; do
        assert add_drop_in host1 etcd-agent-helper@.service '[Service]' "${line%%:*}"
        assert start_watches
        assert restart_with_steps
        assert await_idle_cluster
        assert exits_with 0 ctl host1 health --detail
        assert output_contains 'could not close'
        assert output_contains "${line#*:}"
        assert has_exited_by_itself
        assert watches_go_on
    done
    assert remove_drop_ins host1 etcd-agent-helper@.service
    assert restart_with_steps
    assert exits_with 0 ctl host1 health --detail
    assert output_lacks slow-stop
}

# The requests are those that etcd's user can send at any time.
scenario_drain_closes_nothing_else() {
    local before
    expected_down=(host1)
    # Another service has etcd's port at another address, and closes its listener as a stopping etcd does.
    assert on_host host1 systemd-run -q --unit=neighbor perl -MIO::Socket::INET -e '
        $listener = IO::Socket::INET->new(LocalAddr => "127.0.0.9:2379", Listen => 1, ReuseAddr => 1) or die;
        $client = IO::Socket::INET->new("127.0.0.9:2379"); $server = $listener->accept; close $listener; sleep'
    assert await 10 has_connections 'src 127.0.0.9:2379'
    assert start_watches
    before=$(print_watch_sockets)
    assert ask_helper_to_close
    assert [ "$(print_watch_sockets)" = "$before" ]

    # The unit is stopping, but etcd still serves.
    assert stop_until_breakpoint
    assert ask_helper_to_close
    assert [ "$(print_watch_sockets)" = "$before" ]
    assert clear_breakpoint host1
    assert finish_restart
    assert watches_go_on

    # What the helper has kept of that stop is not valid for the next etcd.
    assert start_watches
    before=$(print_watch_sockets) || abort
    assert helper_grants 'close-connections etcd.service'
    assert [ "$(print_watch_sockets)" = "$before" ]
    assert watches_go_on
    ! helper_grants 'close-connections neighbor.service' || abort "the helper accepts another unit"
    assert has_connections 'src 127.0.0.9:2379'
    assert on_host host1 systemctl stop neighbor
}

# --- Fixtures --------------------------------------------------------------------------------------

listen_at() {
    on_host host1 sh -c 'sed -i "s|^\(ETCD_LISTEN_CLIENT_URLS\)=.*|\1=$1|" /etc/default/etcd && systemctl restart etcd' sh "$1" && await_idle_cluster
}

# Watches a key through two addresses of host1, as a remote and a local client would.
start_watches() {
    local address ssl=/etc/ssl/etcd/ssl
    assert make_leader host2
    for address in "$(host_address host1)" 127.0.0.1; do
        assert on_host host1 systemd-run -q --collect --unit="watch-$address" -p "StandardOutput=truncate:/run/watch-$address" -p StandardError=null \
            etcdctl --endpoints "https://$address:2379" --cacert $ssl/ca.pem --cert $ssl/member-host1.pem --key $ssl/member-host1-key.pem watch /watched
    done
    await 30 watches_see "ready-$EPOCHREALTIME"
}

watches_see() {
    etcdctl_on host2 put /watched "$1" >/dev/null && [ "$(on_host host1 sh -c 'grep -lxF "$1" /run/watch-*' sh "$1" | wc -l)" = 2 ]
}

# Ends the watches.
watches_go_on() { await 60 watches_see "after-$EPOCHREALTIME" && on_host host1 systemctl stop 'watch-*'; }

print_watch_sockets() { on_host host1 ss -Htnp state established | awk '/"etcdctl"/ { print $3, $4 }' | sort | grep ''; }
has_connections() { [ -n "$(on_host host1 ss -Htn state established "$1")" ]; }
ask_helper_to_close() { helper_grants 'list-connections etcd.service' && helper_grants 'close-connections etcd.service'; }

restart_with_steps() { assert exits_with 0 ctl host1 restart --settle 0 && show_stop host1; }

# Begins a restart, and holds it right before etcd gets its signal.
stop_until_breakpoint() {
    assert install_breakpoints host1
    assert set_breakpoint host1 stop
    run_in_background ctl host1 restart --settle 0
    assert await 60 is_at_breakpoint host1
}

finish_restart() {
    wait_for_background
    assert [ "$exit_status" = 0 ] || abort "$output"
    show_stop host1
}

has_exited_by_itself() { ! on_host host1 journalctl -u etcd -o cat --since -1min | grep -E 'SIGKILL|status=9|timed out. Killing' >&2; }

is_traced() { ! grep -q '^TracerPid:\s*0$' "/proc/$(etcd_pid "$1")"/task/*/status; }

# count_calls METHOD: prints how many calls of the method host1 has begun.
count_calls() {
    run_on_bridge curl -s "http://$(host_address host1):2381/metrics" |
        awk -v method="grpc_method=\"$1\"" '/^grpc_server_started_total/ && index($1, method) { print $2 }'
}

# has_calls METHOD COUNT
has_calls() { [ "$(count_calls "$1")" -ge "$2" ]; }

# Succeeds once an etcdctl outside the hosts has completed its handshake, upon which it sends its request.
has_request_of_etcdctl() {
    run_on_bridge ss -HtnpiO state established dst "$(host_address host1):2379" | grep '"etcdctl"' | grep -qE 'data_segs_out:([5-9]|[0-9]{2})'
}
