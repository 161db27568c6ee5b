# shellcheck shell=bash
# Captures what the agents of a release store, for StoredDataTest. No job runs it, because it writes into the source tree. Use
# only commands that the release under test has.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

scenario_capture_stored_data() {
    local backup captures
    captures=$root/agent/daemon/src/test/resources/stored/$(dpkg-deb --field "$agent_package" Version)
    [ ! -e "$captures" ] || abort "$captures exists, and what a release has stored does not change"
    assert create_operator
    assert make_leader host2
    assert start_dependents host1
    assert capture_maintenance
    assert capture_command
    assert capture_reboot_lock
    assert capture_rollout
    assert stop_dependents host1
    assert capture_rollback
    assert capture_divergence
    assert capture_recovery
    assert capture_restore
    assert capture_idle_cluster
    capture_damage
}

capture_maintenance() {
    assert exits_with 0 ctl host1 stop --reason 'replace a disk'
    assert capture maintenance host1 host2
    assert exits_with 0 ctl host1 start --settle 0
}

capture_command() {
    run_in_background ctl host1 restart --yes --settle 0 --reason 'patch day' -- sh -c 'touch /run/held; while [ -e /run/held ]; do sleep 0.1; done'
    assert await 60 on_host host1 test -e /run/held
    assert capture command host1 host2
    assert on_host host1 rm /run/held
    background_succeeds
}

capture_reboot_lock() {
    assert await 60 take_reboot_lock host1
    assert capture reboot host1 host2
    assert exits_with 0 ctl host1 start --settle 0
}

capture_rollout() {
    assert install_breakpoints host1
    assert set_breakpoint host1 start
    run_in_background ctl host2 rolling-restart --yes --settle 0 --reason 'new certificates'
    assert await 120 is_at_breakpoint host1
    assert capture rollout host1 host2
    assert clear_breakpoint host1
    assert background_succeeds
    assert exits_with 0 ctl host1 defragment --cluster --yes
}

# host3 is down with the longest log while the others get older disks back.
capture_rollback() {
    local name
    for name in host1 host2; do
        assert on_host "$name" sh -ec 'systemctl stop etcd; cp -a /var/lib/etcd /var/lib/old-disk; systemctl start etcd'
    done
    assert write_keys host3 /discarded 100
    assert for_each_host await_high_water_mark "$(status_field host3 raftIndex)"
    assert for_each_host kill_etcd
    for name in host1 host2; do
        assert replace_directory "$name" /var/lib/etcd /var/lib/old-disk
        assert on_host "$name" systemctl start --no-block etcd
    done
    assert await 60 prints_step accept-rollback host1 health
    assert await 60 stored_key_matches host1 high-water/ '"rollbacks":\[{'
    assert capture rollback host1 host1
    assert exits_with 0 ctl host1 accept-rollback --accept-loss host3 --reason 'restored disks'
    assert on_host host3 systemctl start --no-block etcd
    assert await 60 etcd_has_logged host3 'permanently removed'
    consent=host3 assert follow_advice host3 diagnose
    assert restore_cluster_state
}

capture_divergence() {
    assert make_leader host1
    assert for_each_host stop_agent
    assert on_host host3 systemctl stop etcd
    assert write_keys host1 /skipped 40
    assert skip_entries host3 20
    assert on_host host3 systemctl start etcd
    assert await 30 etcdctl_on host1 move-leader "$(member_id host3)"
    assert for_each_host start_agent
    assert names_cause host1 'The data of host3 differs'
    assert capture divergence host1 host1
}

capture_recovery() {
    assert on_host host3 sh -ec 'systemctl stop etcd; rm -r "$1/member"' sh "$(data_directory)"
    assert await 60 stored_key_matches host1 findings/ '"action":"recover"'
    assert capture lost-data host3 host1
    assert install_breakpoints host3
    assert set_breakpoint host3 start
    run_in_background ctl host3 recover --yes --settle 0 --reason 'new disk'
    assert await 120 is_at_breakpoint host3
    assert capture recover host3 host1
    assert clear_breakpoint host3
    assert background_succeeds
    assert restore_cluster_state
}

# The data and the backups of the source get volumes of their own, so that the agent has mount points to remember.
capture_restore() {
    assert on_host host1 sh -ec 'mkdir -p "$1"; mount -t tmpfs -o "size=4g,mode=0700,uid=$(id -u etcd)" volume "$1"' sh /var/lib/etcd-agent/backups
    assert limit_data_volume host1 4g
    assert take_old_backup
    assert set_breakpoint host1 start
    assert set_breakpoint host3 start
    run_in_background restore_with_consent "$backup" --reason 'keys were deleted'
    assert await 120 is_at_breakpoint host1
    assert capture restore host1
    assert capture stopped-for-restore host3
    assert clear_breakpoint host1
    assert await 120 is_at_breakpoint host3
    assert capture join host3 host1
    assert clear_breakpoint host3
    assert background_succeeds
    has_restored_old_snapshot
}

capture_idle_cluster() {
    assert write_keys host1 /deleted 3
    assert etcdctl_on host1 del --prefix /deleted
    assert exits_with 0 ctl host1 undelete /deleted --yes
    assert back_up_host1
    assert await 90 on_host host1 test -e /var/lib/etcd-agent/last-good.json
    assert capture idle host1 host1
}

capture_damage() {
    assert make_leader host1
    assert put_repeatedly /cold cold-value-that-nobody-reads 3000
    assert put_repeatedly /cold value-that-clients-read 500
    assert await 30 zero_pages_in_middle host2 cold-value-that-nobody-reads
    assert exits_with 1 ctl host2 prefixes
    assert capture damage host2 host1
    assert exits_with 0 ctl host2 stop --override preflight --reason 'damaged database'
    assert exits_with 0 ctl host2 recover --accept-loss host2
    restore_cluster_state
}

background_succeeds() {
    wait_for_background
    [ "$exit_status" = 0 ] || fail "the command exited with $exit_status: $output"
}

# stored_key_matches HOST PREFIX PATTERN
stored_key_matches() { etcdctl_on "$1" get --prefix "/etcd-agent/$2" --print-value-only | grep -- "$3" >/dev/null; }

# capture MOMENT HOST [MEMBER]: copies the agent's files on HOST, and the agents' keys if a running MEMBER is named.
capture() {
    local directory=$captures/$1 file
    assert mkdir -p "$directory/state" "$directory/data"
    on_host "$2" tar -C /var/lib/etcd-agent --exclude '*.new' -c . | tar -C "$directory/state" --no-same-owner -x || abort
    on_host "$2" tar -C "$(data_directory)" --exclude 'member*' --exclude etcd.log -c . | tar -C "$directory/data" --no-same-owner -x || abort
    # A backup's content is etcd's. Only its name is ours.
    find "$directory" -name '*.db' -exec truncate -s 0 {} +
    # The history is large, so only the idle host has all of it. The other moments have the operations that are new or have changed.
    [ "$1" = idle ] || for file in "$directory"/state/operations/*.json; do
        [ "$(md5sum "$captures"/*/state/operations/"${file##*/}" | grep -c "^$(md5sum <"$file" | cut -c 1-32)")" = 1 ] || rm "$file"
    done
    find "$directory" -mindepth 1 -type d -empty -delete
    chmod -R u=rwX,go=rX "$directory"
    [ $# = 3 ] || return 0
    etcdctl_with_long_timeout "$3" get --consistency=s --prefix /etcd-agent/ -w json | python3 -c '
import base64, json, sys
for entry in json.load(sys.stdin)["kvs"]:
    key, value = (base64.b64decode(entry.get(field, "")).decode() for field in ("key", "value"))
    print(key, entry.get("lease", 0), value, sep="\t")' >"$directory/keys.tsv"
}
