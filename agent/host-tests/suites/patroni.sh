# shellcheck shell=bash
# Host scenarios with Debian's Patroni and PostgreSQL on the etcd hosts. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_patroni_keeps_running() {
    local before victim rows
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host start_patroni
    assert await 180 has_two_replicas
    assert start_sql_writes
    assert await_sql_writes
    before=$(describe_postgres)
    log "$before"
    assert inspect_patroni_keys

    assert exits_with 0 ctl host1 rolling-restart -y
    assert postgres_is_undisturbed "$before"
    assert exits_with 0 ctl host1 defragment --cluster -y
    assert postgres_is_undisturbed "$before"

    # With 700 MiB, each member is stopped for its defragmentation.
    assert put_repeatedly /large "$(printf '%064000d' 0)" 11000
    assert await_idle_cluster
    assert exits_with 0 ctl host1 defragment --cluster -y
    log "$output"
    assert output_lacks online
    assert postgres_is_undisturbed "$before"

    # The member beside the primary crashes, and loses its data.
    victim=$(awk '$2 == "primary" { print $1 }' <<<"$before")
    assert make_leader "$(other_host "$victim")"
    assert add_drop_in "$victim" etcd.service '[Service]' Restart=no
    assert on_host "$victim" sh -c 'systemctl kill -s KILL etcd && rm -r "$1/member"' sh "$(data_directory)"
    assert exits_with 0 ctl "$victim" recover -y
    assert postgres_is_undisturbed "$before"

    assert on_host host1 systemctl stop sql-writer
    rows=$(count_sql_writes) || abort
    log "    $rows SQL writes"
    assert [ "$(sql "$primary_dsn" 'select count(*) from writes')" -ge "$rows" ]
    assert for_each_host stop_patroni
}

# Each stop closes the connections of Patroni's watches.
scenario_patroni_outlasts_restarts() {
    local before
    expected_down=("${cluster_hosts[@]}")
    assert for_each_host start_patroni
    assert await 180 has_two_replicas
    assert start_sql_writes
    assert await_sql_writes
    before=$(describe_postgres)
    assert restart_thirty_times
    assert postgres_is_undisturbed "$before"
    assert on_host host1 systemctl stop sql-writer
    assert for_each_host stop_patroni
}

scenario_patroni_switches_over_for_reboots() {
    local name off_host
    expected_down=("${cluster_hosts[@]}")
    assert create_operator
    assert for_each_host start_patroni
    assert for_each_host enable_patroni
    assert await 180 has_two_replicas
    assert env --chdir="$(host_root host1)" cp -r --parents etc/patroni root/.config "$(host_root "$admin_host")"
    assert sql "$primary_dsn" 'create table writes as select 1 as id'
    for name in "${cluster_hosts[@]}"; do assert on_host "$name" touch /run/reboot-required; done

    run_in_background run_runbook 'On Patroni hosts'
    for _ in "${cluster_hosts[@]}"; do
        await 250 find_host_that_is_off || abort "no further host has rebooted: $(cat "$hosts_work/background.out")"
        assert grep -qx f <(on_admin psql -XAtq "$primary_dsn user=postgres connect_timeout=2" -c 'select pg_is_in_recovery()')
        assert complete_reboot "$off_host"
    done
    wait_for_background
    log "$output"
    { check [ "$exit_status" = 0 ] && check await 60 has_two_replicas && check [ "$(sql "$primary_dsn" 'select count(*) from writes')" = 1 ]; } || print_patroni_logs || abort
    # Each switchover begins one timeline. A failover would begin another.
    assert output_contains 'Successfully switched over'
    check [ "$(sql "$primary_dsn" "select ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int - 1")" = \
        "$(grep -c 'Successfully switched over' <<<"$output")" ] || assert print_patroni_logs
    assert for_each_host stop_patroni
}

scenario_patroni_restore_running() {
    assert restores_keep_primary prolong_every_other_outage
    assert remove_drop_ins host1 etcd.service
}

scenario_patroni_restore_paused() {
    restores_keep_primary run_runbook 'With Patroni'
}

scenario_patroni_restore_lost() {
    restores_keep_primary lose_etcd_disks
}

# restores_keep_primary COMMAND…: five times, takes a backup, switches over, runs the command, and restores.
restores_keep_primary() {
    local round former current promotions replicas_are_stopped=no
    assert create_operator
    assert for_each_host start_patroni
    assert await 180 has_two_replicas
    assert start_counted_writes
    for round in {1..5}; do
        former=$(primary_host) || abort
        current=$(other_host "$former") || abort
        assert save_old_snapshot "$admin_host" "/root/round-$round.db" --host ssh://host1
        assert await 60 on_host_quietly host1 patronictl switchover --force --candidate "$current" test
        assert await 90 is_primary_with_replicas "$current"
        assert await_counted_writes
        promotions=$(count_promotions "$former")

        assert "$@"
        assert restore_completes "/root/round-$round.db"
        [ "$replicas_are_stopped" = no ] || assert run_runbook 'Start the replicas again'
        assert await 120 has_two_replicas
        assert await_counted_writes
        log "    round $round: the primary was $former in the backup and $current before the restore, and is $(primary_host)"
        { check [ "$(count_promotions "$former")" = "$promotions" ] && check [ "$(primary_host)" = "$current" ] &&
            check has_counted_writes; } || print_patroni_logs || abort
    done
    assert on_host host1 systemctl stop sql-writer && assert for_each_host stop_patroni
}

# As with a large database, etcd is then away for so long that Patroni demotes the primary.
prolong_every_other_outage() {
    add_drop_in host1 etcd.service '[Service]' ExecStartPre= "ExecStartPre=/bin/sleep $((round % 2 * 25))"
}

# Waits until Patroni has given up on etcd and has demoted the primary, and then follows the guide.
lose_etcd_disks() {
    local name
    for name in "${cluster_hosts[@]}"; do
        add_drop_in "$name" etcd.service '[Service]' Restart=no || return 1
        on_host "$name" sh -c 'systemctl kill -s KILL etcd && rm -r "$1"/*' sh "$(data_directory)" || return 1
    done
    await 60 has_no_primary && run_runbook 'If etcd is down already' && replicas_are_stopped=yes
}

# One command shows all of Patroni's keys, with their JSON as Patroni has written it.
inspect_patroni_keys() {
    assert exits_with 0 ctl host1 prefixes /service/
    log "$output"
    assert output_contains /service/test/members/
    assert exits_with 1 ctl host1 get /service/test/
    assert run_printed host1 'etcd-agentctl get'
    assert exits_with 0 ctl host1 get /service/test/ --prefix
    log "$output"
    assert output_contains "$(etcdctl_on host1 get /service/test/config --print-value-only)"
}

# --- Fixtures --------------------------------------------------------------------------------------

primary_dsn='host=host1,host2,host3 target_session_attrs=read-write'

# sql DSN STATEMENT
sql() { on_host host1 psql -XAtq "$1 user=postgres connect_timeout=5" -c "$2" </dev/null; }

# start_patroni HOST: the unit is a hand-written one, and the timing is Patroni's default. A shorter cycle would often hit
# a race that no stop of etcd can avoid: Patroni 3.0 demotes its primary if the stop breaks off a request for its lock.
start_patroni() {
    local root address
    root=$(host_root "$1") address=$(host_address "$1")
    install -D -m 0644 -t "$root/etc/patroni" "$ca_directory"/{ca,client,client-key}.pem
    cat >"$root/etc/patroni/test.yml" <<END
scope: test
name: $1
restapi: {listen: '$address:8008', connect_address: '$address:8008'}
etcd3:
  hosts: host1:2379,host2:2379,host3:2379
  protocol: https
  cacert: /etc/patroni/ca.pem
  cert: /etc/patroni/client.pem
  key: /etc/patroni/client-key.pem
bootstrap:
  dcs: {ttl: 30, loop_wait: 10, retry_timeout: 10}
postgresql:
  listen: '$address:5432'
  connect_address: '$address:5432'
  data_dir: /var/lib/postgresql/test
  bin_dir: $(on_host "$1" sh -c 'echo /usr/lib/postgresql/*/bin')
  basebackup: {checkpoint: fast}
  pg_hba: [host all all samenet trust, host replication all samenet trust]
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
END
    install -D "$root/etc/patroni/test.yml" "$root/root/.config/patroni/patronictl.yaml"
    printf '%s\n' '[Unit]' Requires=etcd.service After=etcd.service '[Service]' User=postgres KillMode=process \
        'ExecStart=/usr/bin/patroni /etc/patroni/test.yml' >"$root/etc/systemd/system/patroni.service"
    on_host "$1" sh -c 'systemctl stop "postgresql@*" && systemctl daemon-reload && systemctl start patroni'
}

# Debian's own cluster would take PostgreSQL's socket at boot.
enable_patroni() { on_host "$1" sh -c 'systemctl mask -q postgresql postgresql@ && systemctl add-wants -q multi-user.target patroni'; }

# Stores the name in $off_host.
find_host_that_is_off() {
    for off_host in "${cluster_hosts[@]}"; do
        ! has_exited "$(cat "$hosts_work/$off_host/nspawn")" || return 0
    done
    return 1
}

stop_patroni() { on_host "$1" systemctl stop patroni; }

has_two_replicas() { [ "$(sql "$primary_dsn" "select count(*) from pg_stat_replication where state = 'streaming' and application_name like 'host_'" 2>/dev/null)" = 2 ]; }

# Writes through one connection, and ends at the first error.
start_sql_writes() {
    sql "$primary_dsn" 'create table writes (id serial)' &&
        on_host host1 systemd-run -q --unit=sql-writer -p StandardOutput=file:/run/sql-writes sh -c \
            "while echo 'insert into writes default values;'; do sleep 0.05; done | psql -X -v ON_ERROR_STOP=1 '$primary_dsn user=postgres'"
}

count_sql_writes() { on_host host1 grep -c '^INSERT' /run/sql-writes; }
has_sql_writes() { [ "$(count_sql_writes)" -ge "$1" ]; }

# Waits for more writes than fit into one of Patroni's cycles.
await_sql_writes() { await 45 has_sql_writes $(($(count_sql_writes) + 220)); }

# Writes through a new connection each time, and lists the rows whose commit was acknowledged.
start_counted_writes() {
    sql "$primary_dsn" 'create table writes (id serial, time text)' &&
        on_host host1 systemd-run -q --unit=sql-writer -p StandardOutput=file:/run/sql-writes -p StandardError=null sh -c \
            "while sleep 0.5; do psql -XAtq '$primary_dsn user=postgres connect_timeout=2' -c 'insert into writes (time) values (now()) returning time'; done"
}

count_counted_writes() { on_host host1 grep -c '' /run/sql-writes; }
has_more_counted_writes() { [ "$(count_counted_writes)" -ge "$1" ]; }

# Waits for more writes than fit into one of Patroni's cycles.
await_counted_writes() { await 90 has_more_counted_writes $(($(count_counted_writes) + 21)); }

has_counted_writes() {
    local acknowledged
    acknowledged=$(on_host host1 cat /run/sql-writes) && ! grep -vxFf <(sql "$primary_dsn" 'select time from writes') <<<"$acknowledged" >&2
}

primary_host() { describe_postgres 2>/dev/null | awk '$2 == "primary" { print $1; found = 1 } END { exit !found }'; }
has_no_primary() { ! primary_host >/dev/null; }
is_primary_with_replicas() { [ "$(primary_host)" = "$1" ] && has_two_replicas; }
count_promotions() { on_host "$1" journalctl -u patroni -o cat | grep -c 'promoted self'; }

# Prints each host's role, the start time of its PostgreSQL, and the PID of its Patroni.
describe_postgres() {
    local name query="select case when pg_is_in_recovery() then 'replica ' else 'primary ' end || pg_postmaster_start_time()"
    for name in "${cluster_hosts[@]}"; do echo "$name $(sql "host=$name" "$query") $(main_pid "$name" patroni)"; done
}

# postgres_is_undisturbed DESCRIPTION
postgres_is_undisturbed() {
    check await_sql_writes && check [ "$(describe_postgres)" = "$1" ] && check has_two_replicas && return
    print_patroni_logs
}

# Always fails.
print_patroni_logs() {
    local name
    for name in "${cluster_hosts[@]}"; do
        on_host "$name" journalctl -u patroni -u sql-writer -o cat | grep -vE '^ |no action' | tail -n 40 | sed "s/^/    $name: /" >&2
    done
    return 1
}
