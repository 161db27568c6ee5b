# shellcheck shell=bash
# Host scenarios that recover and add a member with a large database.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

database_mib=500
value_kib=1024

# With etcd's default snapshot count, the leader sends its whole log.
scenario_recover_with_large_database() {
    assert fill_database
    assert select_victim
    assert recover_from_rollback
    assert has_large_database "$victim"
}

# The leader has compacted its log, so it sends a snapshot.
scenario_join_with_large_database() {
    expected_down=("${cluster_hosts[@]}")
    assert fill_database
    assert for_each_host lower_snapshot_count
    assert exits_with 0 ctl "$(leader_host)" rolling-restart --yes --settle 0
    assert await_idle_cluster
    assert create_spare_host
    assert join_cluster "$spare"
    assert has_large_database "$spare"
    assert has_sent_snapshot "$(leader_host)"
}

lower_snapshot_count() { echo ETCD_SNAPSHOT_COUNT=100 >>"$(host_root "$1")/etc/default/etcd"; }

# The Raft transport logs this message when the transfer ends, whereas "sent merged snapshot" follows 30 s later. The
# quotes exclude the messages about snapshots that a client requested.
has_sent_snapshot() { on_host "$1" journalctl -u etcd --no-pager -o cat | grep -F '"msg":"sent database snapshot"' >/dev/null; }

has_large_database() { [ "$(status_field "$1" dbSize)" -ge $((database_mib << 20)) ]; }

# Writes large revisions, unless a previous scenario has done so. One curl process is much faster than an etcdctl
# process for each write.
fill_database() {
    local leader
    leader=$(leader_host) || abort
    ! has_large_database "$leader" || return 0
    printf '{"key":"%s","value":"%s"}' "$(printf /large | base64)" "$(head -c $((value_kib << 10)) /dev/urandom | base64 -w 0)" >"$hosts_work/put.json"
    run_on_bridge curl --silent --show-error --fail --fail-early --max-time 60 --data-binary "@$hosts_work/put.json" \
        --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" --key "$ca_directory/client-key.pem" \
        "$(client_url "$leader")/v3/kv/put?[1-$((database_mib * 1024 / value_kib))]" >/dev/null && await_idle_cluster
}
