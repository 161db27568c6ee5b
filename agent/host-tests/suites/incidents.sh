# shellcheck shell=bash
# Host scenarios in which a member is sick, and health on another host must name the cause within a minute, or in which alerts
# must fire. Needs three hosts. The comments name public reports of each incident.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

# Each loss has one alert, which replaces the previous one.
scenario_incident_hosts_lost_in_turn() {
    assert alerts_fire
    assert on_host host3 systemctl stop etcd-agent
    assert alerts_fire EtcdAgentDown
    assert host_crash host3
    assert alerts_fire EtcdMemberUnhealthy
    assert host_crash host2
    assert alerts_fire EtcdNoQuorum
    assert host_crash host1
    assert alerts_fire EtcdClusterUnreachable
    assert cluster_boot
    assert ends_incident
}

scenario_incident_maintenance_forgotten() {
    assert exits_with 0 ctl host3 stop
    lasting_minutes=245 assert alerts_fire EtcdClusterDegraded EtcdMaintenanceTooLong
    assert exits_with 0 ctl host3 start --settle 0
    assert ends_incident
}

scenario_incident_announced_reboot_does_not_happen() {
    assert await 60 take_reboot_lock host1
    assert alerts_fire EtcdClusterDegraded EtcdDisruptionTooLong
    assert exits_with 0 ctl host1 start --settle 0
    assert ends_incident
}

# The quota is an absolute size, so it is set above what the earlier scenarios have written.
scenario_incident_database_fills_up() {
    local quota
    quota=$(($(status_field host1 dbSize) + 40000000))
    assert append_setting "ETCD_QUOTA_BACKEND_BYTES=$quota" host1
    assert await 30 restart_pending_is host1 1
    assert alerts_fire EtcdCheckWarning
    assert exits_with 0 ctl host1 restart --settle 0
    assert grow_database $((quota * 81 / 100))
    assert alerts_fire EtcdQuotaUsageHigh
    assert grow_database $((quota * 951 / 1000))
    assert alerts_fire EtcdQuotaUsageCritical
    assert await 60 exceed_quota
    assert alerts_fire EtcdDatabaseFull
    assert remove_setting ETCD_QUOTA_BACKEND_BYTES host1
    assert on_host host1 systemctl restart etcd
    assert etcdctl_with_long_timeout host1 alarm disarm >/dev/null
    assert ends_incident
}

scenario_incident_certificate_not_renewed() {
    assert reissue_certificate host3 14
    assert alerts_fire EtcdCertificateExpiring
    assert reissue_certificate host3 3
    assert alerts_fire EtcdCertificateExpiryImminent
    assert reissue_certificate host3 30
    assert ends_incident
}

# The agent's clock jumps ahead, so that the only backup is an hour old. It first waits for up to three turns of 50 s.
scenario_incident_backups_fail() {
    assert restart_agent_with host3 Environment=ETCD_AGENT_BACKUP_INTERVAL=10m
    assert await 210 has_keys host1 /etcd-agent/backup/latest 1
    assert on_host host3 touch /run/clock-jump
    assert cc -shared -fPIC -O2 -o "$(host_root host3)/usr/local/lib/clock_jump.so" "$programs/clock_jump.c"
    assert restart_agent_with host3 Environment=LD_PRELOAD=/usr/local/lib/clock_jump.so \
            'Environment=ETCD_AGENT_BACKUP_INTERVAL=10m ETCD_AGENT_BACKUP_DIR=/tmp/backups'
    assert alerts_fire EtcdBackupFailing EtcdBackupTooOld
    assert on_host host3 rm /run/clock-jump
    assert restart_agent_with host3
    assert ends_incident
}

scenario_incident_rollout_of_newer_agent() {
    assert etcdctl_with_long_timeout host1 put /etcd-agent/rollouts/current '{"version":99}' >/dev/null
    assert alerts_fire EtcdRolloutUnsupported
    assert etcdctl_with_long_timeout host1 del /etcd-agent/rollouts/current >/dev/null
    assert ends_incident
}

# etcd-io/etcd#8377, #12213. The established connections survive.
scenario_incident_firewall() {
    local pid
    pid=$(main_pid host3 etcd)
    assert for_each_host block_peer_port
    assert names_cause host1 'from host1 to port 2380 of host2, host3'
    assert output_contains 'cannot tolerate'
    assert output_contains 'Allow TCP port 2380'
    assert exits_with 3 ctl host3 restart
    assert output_contains peer-connectivity
    assert [ "$(main_pid host3 etcd)" = "$pid" ]
    assert on_host host3 systemctl restart --no-block etcd
    assert await 60 diagnosis_contains host3 'is activating'
    assert exits_with 1 ctl host3 diagnose
    assert output_contains 'PROBLEM peer-unreachable'
    assert output_lacks recover
    assert for_each_host flush_firewall
    assert ends_incident
}

# Only host3 can see this, because the others reach it.
scenario_incident_outbound_firewall() {
    assert in_network_of host3 nft 'add table inet test; add chain inet test out { type filter hook output priority 0; }
            add rule inet test out tcp dport 2380 tcp flags & (syn|ack) == syn drop'
    assert names_cause host1 'from host3 to port 2380 of host1, host2.*reported by host3'
    assert alerts_fire EtcdMemberSick
    assert flush_firewall host3
    assert ends_incident
}

# etcd-io/etcd#15949, kubernetes-sigs/kubespray#2156
scenario_incident_certificate_of_another_host() {
    assert copy_certificate host1 host2
    assert copy_certificate host1 host3
    assert names_cause host1 'certificate of host2, host3 .* does not cover its address'
    assert exits_with 3 ctl host1 restart
    assert copy_certificate host2 host2
    assert copy_certificate host3 host3
    assert ends_incident
}

# A restart would keep such a member down.
scenario_incident_unusable_key() {
    local damage
    # shellcheck disable=SC2016 # expanded on the test host
    for damage in 'cat >"$1"' ': >"$1"' 'chmod 0 "$1"'; do
        assert on_host host2 sh -c "cp -p \"\$1\" /root/key && $damage" sh /etc/ssl/etcd/ssl/member-host2-key.pem \
            <"$ca_directory/member-host1-key.pem"
        assert names_cause host1 'etcd on host2 cannot load its certificate or key'
        assert output_lacks 'systemctl restart'
        assert exits_with 1 ctl host2 diagnose
        assert output_lacks 'systemctl restart'
        assert on_host host2 cp -p /root/key /etc/ssl/etcd/ssl/member-host2-key.pem
        assert ends_incident
    done
}

# etcd-io/etcd#5870, #13527. Two consecutive syncs must fit into the election timeout, or etcd replaces the leader itself.
scenario_incident_slow_then_hung_disk() {
    assert make_leader host1
    assert delay_syncs host1 300ms
    assert names_cause host2 'disk of host1 is slow'
    assert run_printed_step host2 move-leader
    assert [ "$(leader_host)" != host1 ]
    assert exits_with 0 ctl host1 restart --dry-run
    assert stop_fault
    assert ends_incident
    assert delay_syncs host1 200s
    assert names_cause host2 'disk of host1 hangs'
    assert exits_with 1 ctl host1 diagnose
    assert output_contains 'PROBLEM disk-hung'
    assert output_lacks 'ctl recover'
    assert stop_fault
    assert ends_incident
}

scenario_incident_rolled_back_disk() {
    assert make_leader host1
    assert roll_back host3
    assert names_cause host1 'host3 is down because its data was rolled back'
    assert alerts_fire EtcdMemberRolledBack
    assert run_printed_step host1
    assert output_contains 'has replaced'
    assert ends_incident
    assert alerts_fire
}

# etcd-io/etcd#4637, kubernetes-sigs/kubespray#980
scenario_incident_root_owned_files() {
    assert on_host host3 sh -c "systemctl stop etcd; chown root $(data_directory)/member/snap/db; systemctl start --no-block etcd"
    assert names_cause host1 'host3 is down because its data is unreadable or unwritable'
    expected_status='[45]' assert run_printed_step host1
    assert run_printed_step host3 chown
    assert follow_advice host3 diagnose
    assert ends_incident
}

# Azure/acs-engine#1481
scenario_incident_volume_not_mounted() {
    assert on_host host3 sh -ec 'systemctl stop etcd; mv /var/lib/etcd /srv/volume; mkdir /var/lib/etcd
            mount --bind /srv/volume /var/lib/etcd; systemctl start etcd'
    assert await_idle_cluster
    assert on_host host3 sh -c 'systemctl stop etcd; umount /var/lib/etcd; systemctl start --no-block etcd'
    assert names_cause host1 'host3 is down because its volume is not mounted'
    expected_status='[45]' assert run_printed_step host1
    assert output_contains 'mount /var/lib/etcd'
    assert on_host host3 mount --bind /srv/volume /var/lib/etcd
    assert follow_advice host3 diagnose
    assert ends_incident
}

# etcd-io/etcd#7798, #15929
scenario_incident_dns_record_lost() {
    local id
    id=$(member_id host2)
    assert etcdctl_with_long_timeout host1 member update "$id" --peer-urls=https://host2:2380 >/dev/null
    assert await_idle_cluster
    assert on_host host3 sed -i.saved /host2/d /etc/hosts
    assert names_cause host1 'host3 cannot resolve the host name of host2'
    assert exits_with 3 ctl host3 restart
    assert on_host host3 mv /etc/hosts.saved /etc/hosts
    assert ends_incident
    assert etcdctl_with_long_timeout host1 member update "$id" --peer-urls="https://$(host_address host2):2380" >/dev/null
}

# etcd sends its peer requests to a proxy that its environment names.
scenario_incident_proxy_variable() {
    assert append_setting HTTPS_PROXY=http://10.77.0.1:3128 host3
    assert on_host host3 systemctl restart --no-block etcd
    assert mentions host1 'etcd on host3 cannot connect to host1, host2'
    assert names_cause host1 HTTPS_PROXY
    assert remove_setting HTTPS_PROXY host3
    assert mentions host3 'The change was undone'
    assert run_printed_step host3 'ctl restart'
    assert ends_incident
}

# etcd-io/etcd#8780, #7964. The hosts have no memory controller, so a signal stands in for the OOM killer.
scenario_incident_memory_limit_and_kills() {
    assert on_host host3 systemctl set-property --runtime etcd MemoryHigh="$(heap_bytes host3)"
    assert on_host host3 systemctl restart etcd-agent
    assert mentions host1 'Warnings .*etcd on host3 uses .* of its memory limit'
    assert alerts_fire EtcdMemberAtRisk
    assert on_host host3 systemctl set-property --runtime etcd MemoryHigh=infinity
    assert on_host host3 sh -c 'rm -r /run/systemd/system.control/etcd.service.d && systemctl daemon-reload'
    assert on_host host3 systemctl kill -s KILL etcd
    assert mentions host1 'Warnings .*etcd on host3 has recently exited: killed by a signal'
    assert on_host host3 systemctl kill -s KILL etcd
    assert names_cause host1 'etcd on host3 has exited 2 times'
    assert run_printed_step host1 journalctl
    assert output_contains status=9/KILL
    assert exits_with 0 ctl host3 restart --settle 0
    assert ends_incident
}

# etcd-io/etcd#9427
scenario_incident_cpu_starvation() {
    local pid
    pid=$(etcd_pid host3)
    assert make_leader host1
    assert taskset -a -p -c 0 "$pid" >/dev/null
    assert chrt -a -i -p 0 "$pid"
    # The scheduler first divides the CPU among sessions.
    [ ! -e "/proc/$pid/autogroup" ] || echo 19 >"/proc/$pid/autogroup"
    start_fault taskset -c 0 sh -c 'while :; do :; done'
    assert names_cause host1 'etcd on host3 waits for a CPU'
    assert stop_fault
    assert chrt -a -o -p 0 "$pid"
    assert taskset -a -p -c "0-$(($(nproc) - 1))" "$pid" >/dev/null
    { [ ! -e "/proc/$pid/autogroup" ] || echo 0 >"/proc/$pid/autogroup"; } || abort
    assert ends_incident
}

# etcd-io/etcd#11884, #15402
scenario_incident_expensive_ranges() {
    local number
    for number in $(seq 100); do
        head -c 1000000 /dev/zero | tr '\0' x | etcdctl_with_long_timeout host1 put "/large/$number" >/dev/null || abort
    done
    start_fault list_keys_forever host3 /large/
    assert names_cause host1 'Clients overload host3'
    assert run_printed_step host1
    assert output_contains /large/
    assert stop_fault
    assert etcdctl_with_long_timeout host1 del --prefix /large/ >/dev/null
    assert ends_incident
}

# etcd-io/etcd#3969. Another program saturates the link of host3.
scenario_incident_congested_link() {
    assert make_leader host3
    assert start_fault delay_packets 250 host3
    assert names_cause host1 'network from .*host3.* is slow'
    assert run_printed_step host1 move-leader
    assert stop_fault
    assert in_network_of host3 tc qdisc del dev eth0 root
    assert ends_incident
}

scenario_incident_suspended_process() {
    assert on_host host3 systemctl kill -s STOP etcd
    assert names_cause host1 'etcd process of host3 is suspended'
    assert run_printed_step host1
    assert ends_incident
}

# patroni/patroni#3407, etcd-io/etcd#6955. A snapshot pauses the leader's whole host, and the operator looks afterwards.
scenario_incident_host_pauses() {
    assert make_leader host3
    assert for_each_host forget_incidents
    assert await_idle_cluster
    for _ in 1 2 3; do assert pause_host host3 8; sleep 7; done
    assert ends_incident
    assert mentions host3 'Last incident: host3 (paused|down)'
    assert mentions host1 'Last incident: host3 down'
    assert history_has host3 'pause: host3 \([2-9] times\)'
    assert history_has host1 'member-down: host3'
    assert output_lacks firewall
    assert output_lacks 'hangs'
}

# patroni/patroni#1939. With a config file, etcd 3.4 leaves the JSON gateway off, and later versions turn it on.
scenario_incident_gateway_off() {
    local value
    victim=$(first_follower) || abort
    assert switch_layout config_file
    if [[ $(on_host "$victim" etcd --version) = *'Version: 3.4.'* ]]; then
        assert mentions "$victim" 'Patroni needs, is off'
        assert exits_with 0 ctl "$victim" health
        assert mentions "$(other_host "$victim")" "JSON gateway does not work on $victim"
    else
        assert exits_with 0 ctl "$victim" health --detail
        assert output_lacks gateway
    fi
    for value in true false; do
        assert switch_layout config_file "ETCD_ENABLE_GRPC_GATEWAY=$value"
        assert exits_with 0 ctl "$victim" health --detail
        assert output_lacks 'JSON gateway'
    done
    assert switch_layout environment_file
    assert ends_incident
}

# Nobody runs health in the meantime. The second outage begins as maintenance.
scenario_incident_history_of_unwatched_outages() {
    assert make_leader host1
    assert for_each_host forget_incidents
    assert await_idle_cluster
    assert on_host host2 systemctl stop etcd
    assert on_host host3 systemctl stop etcd
    assert await 60 history_mentions host3 stopped
    assert on_host host2 systemctl start etcd
    assert on_host host3 systemctl start etcd
    assert await_idle_cluster
    assert exits_with 1 ctl host2 restart --yes -- sh -c "echo ETCD_SNAPSHOT_COUNT=many >>$(settings_file)"
    assert await 60 history_mentions host1 'host2 (ongoing)'
    assert mentions host1 'host2 is down because'
    assert sed -i '$d' "$(host_root host2)$(settings_file)"
    assert ends_incident
    assert history_has host1 'member-down: host2 .*because.*SNAPSHOT_COUNT'
    log "$output"
}

# A frozen leader, a partition and a crash have healed, and the agents were restarted.
scenario_incident_history_of_three_faults() {
    local frozen partitioned crashed
    assert make_leader host3
    assert for_each_host forget_incidents
    assert await_idle_cluster
    frozen=$(date +%s)
    assert on_host host3 systemctl kill -s STOP etcd
    assert names_cause host1 'etcd process of host3 is suspended'
    assert on_host host3 systemctl kill -s CONT etcd
    assert await_idle_cluster
    partitioned=$(date +%s)
    assert host_disconnect host1
    assert await 45 has_ongoing_quorum_loss host1
    assert names_cause host3 host1
    assert host_reconnect host1
    assert await_idle_cluster
    crashed=$(date +%s)
    assert host_crash host2
    assert names_cause host1 host2
    assert names_cause host3 host2
    assert host_boot host2
    assert ends_incident
    assert for_each_host restart_agent_with
    assert await_idle_cluster
    assert history_has host1 'member-down: host3 .*suspended' "$frozen"
    log "$output"
    assert output_lacks agent-down
    assert history_has host1 'election: .*host3' "$frozen"
    assert history_has host1 'no-quorum: host2, host3'
    assert history_has host3 'member-down: host1' "$partitioned"
    assert history_has host3 'member-down: host2' "$crashed"
    assert history_has host1 'member-down: host2'
    assert history_has host2 'agent-down: host2 .*crashed'
    assert mentions host1 'Last incident: '
}

# etcd-io/etcd#13859, #2847
scenario_incident_no_file_descriptors() {
    assert limit_files host3 151
    assert names_cause host1 'etcd on host3 is out of file descriptors'
    assert output_contains LimitNOFILE
    assert run_printed_step host1
    assert limit_files host3 4096
    assert ends_incident
}

# etcd-io/etcd#2928, #1959. The kernel completes the TCP handshakes, but etcd accepts no more clients.
scenario_incident_connection_leak() {
    local name
    assert make_leader host1
    assert add_drop_in host3 etcd.service '[Service]' LimitNOFILE=512
    assert exits_with 0 ctl host3 restart --settle 0
    assert await 120 on_host_quietly host3 grep -q scenario.conf /var/lib/etcd-agent/last-good.json
    assert start_fault hold_connections host3 420
    for name in host3 host1; do
        assert names_cause "$name" 'degraded: etcd on host3 is out of file descriptors'
        assert output_lacks firewall
    done
    assert run_printed_step host1
    assert grep -qE '4[0-9]{2} .*10\.77\.0\.1\b' <<<"$output"
    assert exits_with 1 ctl host3 diagnose
    assert output_contains 'PROBLEM open-files'
    assert stop_fault
    assert await_idle_cluster
    assert remove_drop_ins host3 etcd.service
    assert exits_with 0 ctl host3 restart --settle 0
    assert await 120 on_host_quietly host3 sh -c '! grep -q scenario.conf /var/lib/etcd-agent/last-good.json'
    assert ends_incident
}

# etcd-io/etcd#13044, #8268. The connections of host3 leave from an address that its certificate lacks.
scenario_incident_second_address() {
    assert make_leader host1
    assert on_host host3 sh -ec 'ip address add 10.77.0.103/24 dev eth0
            ip route add 10.77.0.0/25 dev eth0 src 10.77.0.103; systemctl restart --no-block etcd'
    assert mentions host1 'degraded: The certificate of host3 is rejected.* come from 10.77.0.103.* NAME .*Next: check that 10.77.0.103'
    assert output_lacks firewall
    assert sign_certificate member-host3 "DNS:host3,DNS:localhost,IP:$(host_address host3),IP:10.77.0.103,IP:127.0.0.1" 30
    assert copy_certificate host3 host3
    assert ends_incident
    assert on_host host3 sh -ec 'systemctl stop etcd-agent etcd; ip address del 10.77.0.103/24 dev eth0; systemctl start etcd etcd-agent'
    assert ends_incident
}

# A restart applies a listen address that the peers do not use. The member would serve through its own connections.
scenario_incident_restart_breaks_peer_port() {
    assert append_setting ETCD_LISTEN_PEER_URLS=https://127.0.0.1:2380 host3
    assert exits_with 1 ctl host3 restart --settle 0 --override preflight --reason test
    assert output_contains peer-connectivity
    assert names_cause host1 'peer URL .* for host3, which ETCD_LISTEN_PEER_URLS does not cover'
    assert exits_with 3 ctl host1 restart
    assert alerts_fire EtcdOperationFailed EtcdMemberSick
    assert sed -i '$d' "$(host_root host3)$(settings_file)"
    assert exits_with 0 ctl host3 restart --settle 0
    assert ends_incident
}

scenario_incident_forged_finding() {
    local key
    key=/etcd-agent/findings/$(member_id host3)
    assert on_host host3 systemctl stop etcd-agent
    assert etcdctl_with_long_timeout host1 put "$key" \
        '{"version":1,"symptom":"down","peers":[],"value":0,"detail":"rolled-back","action":"recover","since":0,"items":[],"others":[]}' >/dev/null
    assert exits_with 0 ctl host1 health
    assert on_host host3 systemctl stop etcd
    assert etcdctl_with_long_timeout host1 put "$key" \
        '{"version":1,"symptom":"down","peers":[],"value":0,"detail":"run-reboot","action":"rebuild","since":0,"items":[],"others":[]}' >/dev/null
    assert names_cause host1 'host3 is down because etcd has exited with an error'
    assert output_lacks reboot
    assert output_lacks rebuild
    assert on_host host3 systemctl start etcd etcd-agent
    assert ends_incident
}

# --- Checks ----------------------------------------------------------------------------------------

has_ongoing_quorum_loss() { api "$1" /v1/history | grep -E '"no-quorum","members":."host2","host3".,"startedAt":"[^"]*","duration' >/dev/null; }

# history_has HOST PATTERN [TIME]: an entry must match, and have started within 30 s of that Unix time.
history_has() {
    local day time delay
    assert exits_with 0 ctl "$1" history
    while read -r day time _; do
        [ $# = 3 ] || return 0
        delay=$(($(date -u -d "$day $time" +%s) - $3))
        [ "${delay#-}" -gt 30 ] || return 0
    done < <(sed -z 's/\n  */ /g' <<<"$output" | awk '/[(]UTC[)]$/ { day = $1; next } { print day, $0 }' | grep -E -- "$2")
    fail "the history of $1 lacks '$2'${3:+ at $(date -u -d "@$3" +%T)}: $output"
}

# --- Faults ----------------------------------------------------------------------------------------

# pause_host HOST SECONDS: suspends etcd and its agent together.
pause_host() { on_host "$1" sh -c "systemctl kill -s STOP etcd-agent etcd && sleep $2 && systemctl kill -s CONT etcd etcd-agent"; }

# limit_files HOST COUNT: etcd reserves 150 descriptors for itself.
limit_files() { on_host "$1" setpriv --reuid etcd --regid etcd --clear-groups prlimit --pid "$(main_pid "$1" etcd)" --nofile="$2:"; }

# hold_connections HOST COUNT: opens connections to the client port, and never closes them. Each makes a request at once, because
# etcd closes a connection after 10 s without a handshake (etcd-io/etcd#22130). Those beyond etcd's limit keep waiting for theirs.
hold_connections() {
    exec ip netns exec "$bridge_netns" python3 -c '
import signal, socket, ssl, sys
address, count, directory = sys.argv[1:]
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.load_verify_locations(f"{directory}/ca.pem")
tls.load_cert_chain(f"{directory}/client.pem", f"{directory}/client-key.pem")
held = []
try:
    while len(held) < int(count):
        held.append(tls.wrap_socket(socket.create_connection((address, 2379), timeout=3), server_hostname=address))
        held[-1].sendall(b"GET /version HTTP/1.1\r\nHost: etcd\r\n\r\n")
except TimeoutError:
    held += [socket.create_connection((address, 2379)) for _ in range(int(count) - len(held))]
signal.pause()' "$(host_address "$1")" "$2" "$ca_directory"
}

heap_bytes() {
    run_on_bridge curl -s "http://$(host_address "$1"):2381/metrics" |
        awk '$1 == "go_memstats_sys_bytes" { bytes += $2 } $1 == "go_memstats_heap_released_bytes" { bytes -= $2 } END { printf "%d", bytes }'
}

# list_keys_forever HOST PREFIX: sorting by value makes etcd read every key, although it returns only one.
list_keys_forever() {
    while :; do
        for _ in 1 2 3 4 5 6 7 8; do etcdctl_with_long_timeout "$1" get --prefix --sort-by=VALUE --order=DESCEND --limit=1 "$2" & done
        wait
    done
}

# delay_packets MILLISECONDS HOST: keeps the host's outgoing queue filled to that length, which needs no netem module. The
# send buffer, which the kernel doubles and charges about twice per packet, blocks the sender before a packet is dropped.
delay_packets() {
    in_network_of "$2" tc qdisc replace dev eth0 root tbf rate 8mbit burst 3000 limit 10000000 &&
        exec ip netns exec "ea-$run_id-$2" python3 -c '
import socket, sys
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sender.setsockopt(socket.SOL_SOCKET, 32, int(sys.argv[1]) * 1100)  # SO_SNDBUFFORCE
while True:
    sender.sendto(bytes(1400), ("10.77.0.1", 9))' "$1"
}
