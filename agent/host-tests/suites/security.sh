# shellcheck shell=bash
# Host scenarios in which etcd's user or an observer tries to gain privileges; see SECURITY.md. They need only host1.
# shellcheck disable=SC2016,SC2034,SC2154 # variables expand on the test host, or are shared with test.sh

secret=s3cret-of-root

as_observer() { as_root setpriv --reuid nobody --regid nogroup --groups etcd-agent "$@"; }

# etcd's user may restart the unit, so it must not be able to influence the commands that the unit runs as root.
scenario_root_command_in_etcd_unit() {
    local file
    expected_down=(host1)
    write_root_file /usr/local/bin/prestart 0755 '#!/bin/sh' 'touch /run/prestart-ran'
    assert add_drop_in host1 etcd.service '[Service]' ExecStartPre=+/usr/local/bin/prestart
    assert as_etcd sh -c 'cd /var/lib/etcd && printf "#!/bin/sh\n: >/run/escalated\n" >touch && chmod +x touch'
    for file in $(as_root systemctl show -P EnvironmentFiles etcd | cut -d ' ' -f 1); do
        as_etcd sh -c 'mkdir -p "${1%/*}" && echo PATH=/var/lib/etcd >>"$1"' sh "$file"
    done
    as_etcd systemctl set-environment PATH=/var/lib/etcd
    as_etcd systemctl set-property etcd Environment=PATH=/var/lib/etcd
    assert await_job etcd.service stop
    assert await_job etcd.service start
    assert as_root test ! -e /run/escalated
    assert as_root rm /run/prestart-ran /var/lib/etcd/touch
    assert remove_drop_ins host1 etcd.service
}

# Asks for every unit that the host has. The rescue timer only starts etcd, and root chooses the backup's hooks.
scenario_etcd_user_starts_no_other_unit() {
    local unit units
    mapfile -t units < <(as_root systemctl list-unit-files --no-legend | awk '{ sub(/@[.]/, "@x.", $1); print $1 }')
    assert grep -qx etcd-agent-defragment.service < <(printf '%s\n' "${units[@]}")
    for unit in "${units[@]}"; do
        case $unit in
            etcd.service | etcd-agent-rescue.timer | etcd-agent-backup@*.service)
                assert helper_grants "check $unit"
                ;;
            *)
                ! helper_grants "start $unit" || abort "the helper has started $unit"
                ! as_etcd systemctl start --no-block -- "$unit" || abort "systemd has started $unit"
                ;;
        esac
    done
    # Version 0.5.0 allowed this name, and a copy of its unit may be left in /etc.
    ! helper_grants 'check etcd-agent-hook@x.service' || abort "the helper allows a restart hook"
    # A helper that has given up would refuse everything too.
    assert helper_grants 'start etcd.service'
}

# PrivilegedHelperTest has the crafted requests, and scenario_least_privilege the other units and verbs.
scenario_helper_resists_abuse() {
    local attack
    assert helper_grants 'check etcd.service'
    { ! helper_grants 'check etcd.service' nobody && ! as_etcd cat /run/etcd-agent-helper.lock; } || abort "the helper is not private"
    ! helper_grants "start etcd-agent-backup@$(printf 'a%.0s' {1..100000}).service" || abort "an oversized request was granted"
    # Endless input; a connection that stays silent; many connections, one after the other and at once. Each must end.
    for attack in '$s = open_socket(); 1 while print $s "a" x 4096' '$s = open_socket(); 1 while <$s>' \
        'for (1 .. 300) { $s = open_socket(); shutdown $s, 1; 1 while <$s> }' '@all = map { open_socket() } 1 .. 500; for $s (@all) { 1 while <$s> }'; do
        assert as_etcd timeout 90 perl -MIO::Socket::UNIX -e '$SIG{PIPE} = "IGNORE";
            sub open_socket { IO::Socket::UNIX->new("/run/etcd-agent-helper.sock") or die $! }' -e "$attack"
        assert await 20 helper_grants 'check etcd.service'
    done
    assert exits_with 0 as_root systemctl list-units --failed --no-legend
    assert output_lacks etcd-agent-helper
}

# A stop that the helper has not passed on yet must not surprise the next agent process.
scenario_stop_request_outlives_agent() {
    local pid
    expected_down=(host1)
    assert as_root mkdir -p /usr/local/slow
    assert write_root_file /usr/local/slow/systemctl 0755 '#!/bin/sh' \
        '[ "$1 $5" != "stop etcd.service" ] || { touch /run/stop-requested; sleep 6; }' 'exec /usr/bin/systemctl "$@"'
    assert add_drop_in host1 etcd-agent-helper@.service '[Service]' Environment=PATH=/usr/local/slow:/usr/bin
    pid=$(main_pid host1 etcd-agent)
    run_in_background ctl host1 stop --allow-outage
    assert await 60 as_root test -e /run/stop-requested
    assert kill_agent host1
    assert await 60 agent_was_restarted host1 "$pid"
    assert await 60 keeps_member_stopped host1
    assert exits_with 3 as_root systemctl is-active etcd
    assert remove_drop_ins host1 etcd-agent-helper@.service
    assert exits_with 0 ctl host1 start --settle 0
    assert await 60 has_more_client_writes_than $(($(count_client_writes) + 20))
}

keeps_member_stopped() { api "$1" /metrics | grep -x 'etcd_agent_pending_work{.*"maintenance"} 1' >/dev/null; }

scenario_checks_run_as_etcd_user() {
    local config=/var/lib/etcd/etcd.yml
    expected_down=(host1)
    write_root_file /root/secret.yml 0600 "name: $secret"
    assert as_root systemctl stop etcd
    assert add_drop_in host1 etcd.service '[Service]' ExecStart= "ExecStart=/usr/bin/etcd --config-file $config"
    assert as_etcd ln -s /root/secret.yml "$config"
    assert exits_with 2 as_root etcd-agent --check-config
    assert output_lacks "$secret"

    assert as_etcd sh -c 'rm "$1" && printf "%s\n" "$2" "data-dir: /etc" >"$1"' sh "$config" 'name: "a\e[2Jb"'
    assert exits_with 2 as_root etcd-agent --check-config
    assert output_contains '[2Jb'
    assert output_lacks $'\e'

    assert as_root rm "$config"
    assert remove_drop_ins host1 etcd.service
    assert exits_with 0 as_root etcd-agent --check-start

    # The rescue service's check must still detect a setting that only root can read.
    write_root_file /etc/etcd-private.env 0600 ETCD_FORCE_NEW_CLUSTER=true
    assert add_drop_in host1 etcd.service '[Service]' EnvironmentFile=/etc/etcd-private.env
    assert exits_with 78 as_root etcd-agent --check-start
    assert output_contains ETCD_FORCE_NEW_CLUSTER
    assert remove_drop_ins host1 etcd.service
    assert as_root systemctl start etcd

    # etcd has been down until now, and the observer's client may take seconds to reconnect.
    assert await 60 has_more_client_writes_than $(($(count_client_writes) + 20))
}

count_client_writes() { etcdctl_on host1 get --prefix /written/ --limit 1 -w fields | sed -n 's/^"Count" : //p'; }
has_more_client_writes_than() { [ "$(count_client_writes)" -gt "$1" ]; }

# A copy of perl stands in for an etcd binary that etcd's user has replaced.
scenario_replaced_binary_cannot_reach_root() {
    write_root_file /usr/local/probe.pl 0644 'open(my $result, ">", "/var/lib/etcd/probe-$>");' \
        'print $result open(my $terminal, "+<", "/dev/tty") ? "terminal" : "detached";'
    assert as_etcd cp /usr/bin/perl /var/lib/etcd/etcd
    assert add_drop_in host1 etcd.service '[Service]' ExecStart= 'ExecStart=/var/lib/etcd/etcd /usr/local/probe.pl'
    assert as_root systemctl stop etcd-agent
    run_in_terminal nsenter -t "$(host_init_pid host1)" -a /usr/sbin/etcd-agent --check-config
    # A binary that etcd's user can replace is not run at all. Root's binary runs as that user, without the terminal.
    assert exits_with 1 as_root sh -c 'cat /var/lib/etcd/probe-*'
    assert as_root cp /usr/bin/perl /opt/etcd
    assert add_drop_in host1 etcd.service '[Service]' ExecStart= 'ExecStart=/opt/etcd /usr/local/probe.pl'
    run_in_terminal nsenter -t "$(host_init_pid host1)" -a /usr/sbin/etcd-agent --check-config
    assert as_root test ! -e /var/lib/etcd/probe-0
    assert exits_with 0 as_root sh -c 'cat /var/lib/etcd/probe-*'
    assert output_contains detached
    assert as_root sh -c 'rm /opt/etcd /var/lib/etcd/etcd /var/lib/etcd/probe-*'
    assert remove_drop_ins host1 etcd.service
    assert as_root systemctl start etcd-agent
}

run_in_terminal() { python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$@" </dev/null >/dev/null; }

scenario_snapshot_cannot_be_redirected() {
    write_root_file /root/victim 0600 "$secret"
    # Replaces each new temporary file with a link, until root creates the file "stop". The system calls are inotify_init
    # and inotify_add_watch. The process needs a high priority to win the race on a busy machine.
    run_in_background as_root nice -n -20 setpriv --reuid etcd --regid etcd --clear-groups perl -e 'chdir "/var/lib/etcd";
        open(my $events, "<&=", syscall(253)) or die $!;
        syscall(254, fileno $events, my $directory = ".", 0x100);
        until (-e "stop") { symlink "/root/victim", "link"; sysread $events, $_, 4096; rename "link", $1 if /(\.snapshot[\w.]+part)/ }'
    assert await 30 as_root test -L /var/lib/etcd/link
    for _ in 1 2 3; do ctl host1 snapshot /var/lib/etcd/snapshot.db >/dev/null 2>&1 && as_root rm /var/lib/etcd/snapshot.db; done
    assert as_root touch /var/lib/etcd/stop
    assert wait_for_background
    assert as_root grep -qx "$secret" /root/victim
    assert as_etcd ln -s /root /var/lib/etcd/snapshots
    assert as_root ln -s /var/lib/etcd/snapshots /srv/snapshots
    assert exits_with 2 ctl host1 snapshot --force /var/lib/etcd/snapshots/victim
    assert exits_with 2 ctl host1 snapshot --force /srv/snapshots/victim
    assert exits_with 0 ctl host1 snapshot --force /var/lib/etcd/snapshot.db
    assert as_root sh -c 'cd /var/lib/etcd && rm -f stop link snapshots snapshot.db /srv/snapshots'
}

# Like "docker run --user": the unit is root's, and so is the agent, but etcd and its directories are not.
scenario_root_agent_follows_no_links() {
    local data=/var/lib/etcd/default failed=0
    expected_down=(host1)
    assert as_root install -d -m 0700 /srv/private /srv/private/.touch
    assert as_etcd mkdir /var/lib/etcd/backups
    assert write_root_file /srv/private/.touch/key 0600 "$secret"
    assert write_root_file /srv/private/victim 0600 "$secret"
    assert add_drop_in host1 etcd.service '[Service]' User=root ExecStart= \
            'ExecStart=/usr/bin/setpriv --reuid etcd --regid etcd --clear-groups /usr/bin/etcd'
    assert adapt_agent_with Environment=ETCD_AGENT_BACKUP_DIR=/var/lib/etcd/backups

    # The start inhibitor, whose reason the preflight quotes.
    check as_etcd ln -s /srv/private/.touch "$data/.touch" && check preflight_names_link "$data/.touch" || failed=1
    assert as_etcd rm "$data/.touch"

    # A file that the agent writes.
    check as_etcd ln -s /srv/private/victim /var/lib/etcd/backups/rehearsal.new && check as_etcd rm -f /var/lib/etcd/backups/rehearsal &&
        check exits_with 0 ctl host1 backup now && check as_root grep -qx "$secret" /srv/private/victim || failed=1

    # The database, which root reads.
    check as_root cp "$data/member/snap/db" /srv/private/db && check as_etcd ln -s /srv/private/db /var/lib/etcd/db &&
        check exits_with_error ctl host1 db check --file /var/lib/etcd/db && check output_contains 'is a symbolic link' || failed=1

    # The data directory itself. Only root may link it to another volume.
    check as_root systemctl stop etcd && check as_root mv "$data" /srv/volume && check as_etcd ln -s /srv/private "$data" &&
        check preflight_names_link "$data" || failed=1
    check as_root ln -sfn /srv/volume "$data" && check exits_with 0 ctl host1 start --settle 0 &&
        check exits_with 0 ctl host1 restart --allow-outage --dry-run -o json && check output_lacks 'symbolic link' || failed=1

    assert as_root sh -c 'systemctl stop etcd && rm -r "$1" /srv/private /var/lib/etcd/db /var/lib/etcd/backups && mv /srv/volume "$1"' sh "$data"
    assert as_root sh -c 'systemctl stop etcd-agent && chown -R etcd: /var/lib/etcd-agent'
    assert remove_drop_ins host1 etcd.service
    assert as_root systemctl start etcd
    assert adapt_agent_with
    assert await 60 has_more_client_writes_than $(($(count_client_writes) + 20))
    assert [ "$failed" = 0 ]
}

# adapt_agent_with [LINE…]: restarts the agent as the current user of etcd's unit, with these [Service] lines.
adapt_agent_with() { on_host_quietly host1 /usr/libexec/etcd-agent/etcd-agent-adapt && restart_agent_with host1 "$@" && await_idle_cluster; }

# exits_with_error COMMAND…: stores the output in $output.
exits_with_error() { ! output=$("$@" 2>&1); }

# preflight_names_link PATH
preflight_names_link() {
    output=$(ctl host1 restart --allow-outage --dry-run 2>&1; as_root etcd-agent --check-config 2>&1)
    output_lacks "$secret" && output_contains "$1" && output_contains 'symbolic link'
}

# Without a unit, no process gives the agent its settings. A copy of perl stands in for other programs.
scenario_other_users_cannot_pose_as_etcd() {
    local failed=0
    assert as_root sh -c 'mkdir /srv/impostors && cd /srv/impostors && mkdir su setuid plain && ln -s /usr/bin/su su/etcd &&
        install -m 4755 /usr/bin/perl setuid/program && ln -s program setuid/etcd && cp /usr/bin/perl plain/etcd &&
        echo ETCD_AGENT_UNIT=none >>/etc/default/etcd-agent'
    write_root_file /srv/impostors/wait.pl 0644 'use POSIX; $< = 0; setuid(0); sleep 100'

    # su waits for a password. The next program takes all of root's user IDs, as sudo does.
    check impostor_is_ignored '[1-9][0-9]*\s0\s0' 'sleep 100 | su/etcd' || failed=1
    check impostor_is_ignored '0\s0\s0' 'setuid/etcd wait.pl' || failed=1
    check impostor_is_ignored '65534\s65534\s65534' 'plain/etcd wait.pl' || failed=1
    assert as_root sh -c 'rm -r /srv/impostors && sed -i "\$d" /etc/default/etcd-agent'
    assert [ "$failed" = 0 ]
}

# impostor_is_ignored UIDS COMMAND
impostor_is_ignored() {
    local status=0
    start_stand_in impostor nobody "$@" && read_discovered_settings && output_lacks /data-of-impostor && output_contains manifests/etcd.yaml || status=1
    as_root systemctl stop impostor && return "$status"
}

# start_stand_in UNIT USER UIDS COMMAND: returns once a process named etcd has the real, effective and saved user IDs.
start_stand_in() {
    as_root systemd-run -q --collect -u "$1" -p "User=$2" -p WorkingDirectory=/srv/impostors -p KillSignal=SIGKILL -E "ETCD_DATA_DIR=/data-of-$1" sh -c "$4" &&
        check await 10 as_root sh -c 'for pid in $(cat "/sys/fs/cgroup/system.slice/$1.service/cgroup.procs"); do
            grep -qx etcd "/proc/$pid/comm" && grep -q "^Uid:\s$2" "/proc/$pid/status" && exit; done; exit 1' sh "$1" "$3"
}

read_discovered_settings() { output=$(as_root etcd-agent --check-config 2>&1); [ -n "$output" ]; }

scenario_backup_hook_unit_checks_owner() {
    local directory=/etc/etcd-agent/backup.d path
    write_root_file "$directory/marker" 0755 '#!/bin/sh' 'touch /run/hook-ran'
    assert hook_runs marker
    assert as_root mv "$directory/marker" "$directory/marker.dpkg-old"
    assert hook_is_refused marker.dpkg-old
    assert as_root ln -s marker.dpkg-old "$directory/marker"
    assert hook_is_refused marker
    assert as_root mv "$directory/marker.dpkg-old" "$directory/marker"
    for path in "$directory/marker" "$directory" /etc/etcd-agent; do
        assert hook_is_refused_if_etcd_owns marker "$path"
    done
    assert as_root chmod g+w "$directory/marker"
    assert hook_is_refused marker
    assert as_root rm "$directory/marker"
}

# hook_runs NAME: starts the unit of a backup hook as etcd's user, and succeeds if the hook ran.
hook_runs() {
    await_job "etcd-agent-backup@$1.service" start
    await_job "etcd-agent-backup@$1.service" stop
    on_host_quietly host1 rm /run/hook-ran
}

hook_is_refused() { ! hook_runs "$1"; }

# hook_is_refused_if_etcd_owns NAME PATH
hook_is_refused_if_etcd_owns() { as_root chown etcd "$2" && hook_is_refused "$1" && as_root chown root "$2"; }

# The agent and its children are in the group systemd-journal. Opening "environ" requires the same credentials as
# tracing, but is not restricted by Yama.
scenario_agent_cannot_be_traced() {
    local group
    assert as_etcd cat "/proc/$(main_pid host1 etcd)/environ"
    group=$(as_root systemctl show -P ControlGroup etcd-agent)
    # Probes the service's processes until it has seen three child processes. Each diagnosis spawns at least three.
    run_in_background ctl host1 diagnose
    assert exits_with 0 as_root timeout 120 nice -n -20 setpriv --reuid etcd --regid etcd --clear-groups perl -e 'my %tried;
        while (keys %tried < 4) {
            select undef, undef, undef, 0.002;
            open(my $processes, "<", $ARGV[0]) or die $!;
            for my $pid (map { int } <$processes>) {
                $tried{$pid} = 1;
                open(my $file, "<", "/proc/$pid/environ") or next;
                die "process $pid is accessible" if length <$file>;
            }
        }' "/sys/fs/cgroup$group/cgroup.procs"
    assert wait_for_background
}

scenario_observer_sees_no_logs() {
    local events log_line='environment variable ETCD_NAME'
    expected_down=(host1)
    # The events of a failed start quote etcd's log.
    assert exits_with 1 ctl host1 restart --allow-outage --settle 0 -- sh -c "echo ETCD_SNAPSHOT_COUNT=invalid >>$(settings_file)"
    log "$output"
    events=/v1/operations/$(api host1 /v1/operations | grep -o '"id":"[^"]*' | head -n 1 | cut -d '"' -f 4)/events
    assert exits_with 0 http_get as_root "$events"
    assert output_contains '"output":"etcd: '
    assert exits_with 0 http_get as_observer "$events"
    assert output_contains '"output":"(withheld'
    assert output_lacks '"output":"etcd: '
    assert remove_setting ETCD_SNAPSHOT_COUNT host1
    assert await_idle_cluster

    # etcd logs the unknown variable, and then exits because of the invalid one.
    assert add_drop_in host1 etcd.service '[Service]' "Environment=ETCD_ROOT_PASSWORD=$secret ETCD_SNAPSHOT_COUNT=invalid" Restart=no
    as_root systemctl restart etcd 2>/dev/null
    assert exits_with 1 ctl host1 diagnose --timeout 60s -o json
    assert output_contains "$log_line"
    assert output_lacks "$secret"
    assert exits_with 1 as_observer etcd-agentctl diagnose --timeout 60s -o json
    assert output_lacks "$log_line"
    assert output_lacks "$secret"
    assert remove_drop_ins host1 etcd.service
    assert as_root systemctl start etcd
}

# Without its closing quote, a value includes the next line. etcd quotes the URL, and the agent the paths.
scenario_observer_sees_no_password_in_settings() {
    local setting
    for setting in 'ETCD_ADVERTISE_CLIENT_URLS="https://host1:2379' 'ETCD_PEER_KEY_FILE="/etc/key.pem' 'ETCD_DATA_DIR="/var/lib/etcd/other'; do
        assert append_setting "$setting" host1
        assert append_setting "ETCDCTL_USER=\"root:$secret\"" host1
        output=$(as_observer sh -c 'for command in "health --detail" diagnose; do etcd-agentctl $command -o json; done' 2>&1)
        assert output_lacks "$secret"
        assert output_contains "${setting#*\"}"
        assert exits_with 2 as_root etcd-agent --check-config
        assert output_lacks "$secret"
        assert exits_with 1 as_root grep -r "$secret" /var/lib/etcd-agent --include 'last-*'
        assert remove_setting ETCDCTL_USER host1
        assert as_root sed -i '$d' "$(settings_file)"
    done
}

# http_get as_root|as_observer PATH: prints the agent's raw response. The hosts have no curl.
http_get() {
    "$1" perl -MIO::Socket::UNIX -e 'my $socket = IO::Socket::UNIX->new("/run/etcd-agent/agent.sock") or die $!;
        print $socket "GET $ARGV[0] HTTP/1.1\r\nHost: agent\r\nConnection: close\r\n\r\n"; print <$socket>' "$2"
}

# etcd 3.4 logs the name of a failed login unescaped, as one journal entry. The agent reads the log when it starts.
scenario_failed_logins_flood_the_log() {
    local pid
    expected_down=(host1)
    assert flood_log host1 60
    assert as_root systemctl restart etcd-agent
    pid=$(main_pid host1 etcd-agent)
    assert await_idle_cluster
    assert exits_with 0 ctl host1 diagnose --timeout 60s
    assert output_lacks 'Cannot read'
    assert add_drop_in host1 etcd.service '[Service]' Environment=ETCD_SNAPSHOT_COUNT=invalid Restart=no
    as_root systemctl restart etcd 2>/dev/null
    assert exits_with 1 ctl host1 diagnose --timeout 60s
    assert output_contains ETCD_SNAPSHOT_COUNT
    assert output_lacks 'Cannot read'
    assert [ "$(main_pid host1 etcd-agent)" = "$pid" ]
    assert remove_drop_ins host1 etcd.service
    assert clear_journal host1
    assert as_root systemctl start etcd
    assert await 60 has_more_client_writes_than $(($(count_client_writes) + 20))
}

scenario_rehearsal_runs_as_etcd_user() {
    local name
    assert configure_rehearsal
    assert exits_with 0 ctl host1 backup now
    assert await 90 rehearsal_succeeded
    read -r name _ <"$(host_root host1)$backup_directory/rehearsal"
    write_root_file /root/secret 0600 "$name 1 $secret"
    assert as_etcd ln -sf /root/secret "$backup_directory/rehearsal"
    run_rehearsal
    assert output_lacks "$secret"
    assert as_root rm "$backup_directory/rehearsal"
    assert configure_rehearsal 'ExecStartPre=/bin/grep -E "^(Uid|CapBnd):" /proc/self/status'
    run_rehearsal
    assert output_contains $'Uid:\t'"$(as_root id -u etcd)"
    assert output_contains $'CapBnd:\t0000000000000000'
}

# configure_rehearsal [LINE…]: raises the rehearsal's priority, so that it does not starve on a busy machine.
configure_rehearsal() { add_drop_in host1 etcd-agent-backup@rehearsal.service '[Service]' Nice=0 CPUWeight=100 "$@"; }

# Starts the rehearsal as etcd's user. Stores its exit status in $exit_status, and its journal in $output. The agent
# is stopped during the run, because it could otherwise stop the unit.
run_rehearsal() {
    local unit=etcd-agent-backup@rehearsal.service
    as_root systemctl stop etcd-agent
    await_job "$unit" stop && await_job "$unit" start && as_root systemctl -q is-active "$unit"
    exit_status=$?
    as_root journalctl --sync
    output=$(as_root journalctl -u "$unit" -o cat --no-pager)
    as_root systemctl start etcd-agent
}

scenario_rehearsal_compares_hash_with_authentication() {
    local request=$backup_directory/rehearsal
    assert configure_rehearsal
    assert enable_authentication
    assert as_root rm -f "$request"
    assert exits_with 0 ctl host1 backup now
    assert await 90 as_root cmp -s "$request" /var/lib/etcd-agent-rehearsal/done
    # This tool restores another backup than it is given.
    assert etcdctl_with_long_timeout host1 compact "$(($(cut -d ' ' -f 2 "$(host_root host1)$request") - 1))" >/dev/null
    assert exits_with 0 ctl host1 snapshot /srv/other.db
    assert as_root chmod 0644 /srv/other.db
    assert write_root_file /usr/local/bin/etcdutl 0755 '#!/bin/sh
exec etcdctl snapshot restore /srv/other.db "$4" "$5"'
    assert as_root rm /var/lib/etcd-agent-rehearsal/done
    run_rehearsal
    assert as_root rm /usr/local/bin/etcdutl /srv/other.db
    assert [ "$exit_status" != 0 ]
    assert output_contains 'hash mismatch'
    assert as_root rm "$request" /var/lib/etcd-agent-rehearsal/failed
    assert exits_with 0 etcdctl_with_long_timeout "$(leader_host)" auth disable
}

# Runs the README example outside the test hosts, which have no rsync, with stubs for ssh and systemctl.
scenario_backup_example_keeps_copies() {
    local work=$hosts_work/rsync
    require rsync
    mkdir -p "$work"/{backups,private,store}
    sed -n '/^  #!\/bin\/sh/,/^$/s/^  //p' "$(host_root host1)/etc/etcd-agent/backup.d/README" >"$work/hook"
    # rsync runs: ssh -l USER HOST COMMAND…
    printf '#!/bin/sh\nshift 3; cd %s && exec "$@"\n' "$work/store" | install /dev/stdin "$work/ssh"
    printf '#!/bin/sh\necho nobody\n' | install /dev/stdin "$work/systemctl"
    echo intact >"$work/backups/etcd-1.db"
    assert exits_with 0 run_backup_example backups
    assert echo corrupted by the owner >"$work/backups/etcd-1.db"
    assert exits_with 0 run_backup_example backups
    assert grep -qx intact "$work/store/etcd/etcd-1.db"
    echo "$secret" | install -m 0600 /dev/stdin "$work/private/etcd-2.db"
    ln -s private "$work/link"
    run_backup_example link 2>/dev/null
    assert test ! -e "$work/store/etcd/etcd-2.db"
}

run_backup_example() { PATH=$work:$PATH ETCD_AGENT_BACKUP_DIR=$work/$1 sh "$work/hook"; }
