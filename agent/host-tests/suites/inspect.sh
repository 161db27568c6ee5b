# shellcheck shell=bash
# Host scenarios for undelete with many keys, and for the warning of a database that grows fast. Needs three hosts.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_undelete_many_keys() {
    local expected
    assert load fill /many/small/ 100000 300
    assert load fill /many/large/ 20 1500000
    expected=$(digest_of /many/)
    assert delete_prefix /many/
    assert exits_with 0 ctl host2 undelete /many/ --yes
    log "$output"
    assert output_contains 'Created 100020 keys.'
    assert [ "$(digest_of /many/)" = "$expected" ]
}

# The client is suspended meanwhile, so that the other client and the compaction come in the middle.
scenario_undelete_beside_writer_and_compaction() {
    assert delete_prefix /many/
    assert begin_undelete
    assert signal_undelete STOP
    assert etcdctl_with_long_timeout host1 put /many/small/99999 theirs >/dev/null
    assert load compact
    # nsenter has suspended itself along with its child.
    assert signal_undelete CONT
    assert pkill -CONT -P "$background_pid"
    assert wait_for_background
    log "$output"
    assert [ "$exit_status" = 0 ]
    assert output_contains 'Created 100019 keys. Left 1 unchanged'
    assert [ "$(ctl host1 get /many/small/99999 --raw)" = theirs ]
}

scenario_undelete_client_is_killed() {
    local expected
    expected=$(digest_of /many/)
    assert delete_prefix /many/
    assert begin_undelete
    assert signal_undelete KILL
    wait_for_background
    assert await 30 history_mentions host2 'undelete of /many/ unfinished'
    assert [ "$(count_keys /many/)" -lt 100020 ]
    assert exits_with 0 ctl host3 undelete /many/ --yes
    log "$output"
    assert [ "$(digest_of /many/)" = "$expected" ]
}

scenario_undelete_leader_is_killed() {
    local expected
    expected=$(digest_of /many/) expected_down=(host1)
    assert make_leader host1
    assert delete_prefix /many/
    assert begin_undelete
    assert on_host host1 systemctl kill -s KILL etcd
    assert wait_for_background
    log "$output"
    assert [ "$exit_status" = 0 ]
    assert on_host host1 systemctl start etcd
    assert await_idle_cluster
    assert [ "$(digest_of /many/)" = "$expected" ]
    assert delete_prefix /many/
    assert load compact
}

# Without its compactions, this load would fill the quota in less than two hours.
scenario_steady_load_is_no_warning() {
    assert exits_with 0 ctl host1 defragment --cluster --yes
    run_in_background load steady 720 20 200
    while kill -0 "$background_pid" 2>/dev/null; do
        assert exits_with 0 ctl host2 health
        assert output_lacks quota
        sleep 10
    done
    wait_for_background
    assert [ "$exit_status" = 0 ]
    assert exits_with 0 ctl host2 prefixes
    log "$output"
    assert grep -qE 'since the last compaction, in about [67] min' <<<"$output"
}

scenario_new_keys_are_a_warning() {
    local start=$SECONDS
    run_in_background load steady 300 20 1000000
    assert await 300 screen_matches host2 'quota will be reached in.*etcd-agentctl prefixes'
    log "after $((SECONDS - start)) s: $output"
    wait_for_background
    assert exits_with 0 ctl host2 prefixes
    log "$output"
    assert grep -q ' /steady/$' <<<"$output"
}

# --- Fixtures --------------------------------------------------------------------------------------

delete_prefix() { etcdctl_with_long_timeout host2 del --prefix "$1" >/dev/null; }

digest_of() { etcdctl_with_long_timeout host2 get --prefix "$1" | sha256sum; }

count_keys() { etcdctl_with_long_timeout host2 get --prefix --limit 1 --keys-only -w json "$1" | json_value 'document.get("count", 0)'; }

has_first_key() { ctl host3 get /many/small/1 >/dev/null 2>&1; }

begin_undelete() {
    run_in_background on_host host2 sh -c 'echo $$ >/run/undelete.pid && exec etcd-agentctl undelete /many/ --yes'
    await 60 has_first_key
}

signal_undelete() { on_host host2 sh -c 'kill -s "$1" "$(cat /run/undelete.pid)"' sh "$1"; }
