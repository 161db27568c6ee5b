# shellcheck shell=bash
# Helpers that write, count and damage the data of the test cluster.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

# has_keys HOST PREFIX COUNT
has_keys() { etcdctl_with_long_timeout "$1" get --prefix --keys-only "$2" -w fields | grep -x "\"Count\" : $3" >/dev/null; }

# await_high_water_mark INDEX HOST
await_high_water_mark() {
    await 60 python3 -c 'import json, sys; sys.exit(json.load(open(sys.argv[1]))["localMark"]["index"] < int(sys.argv[2]))' \
        "$(host_root "$2")/var/lib/etcd-agent/high-water.json" "$1"
}

# Leaves 72 MiB in use, which is above the size from which a member is stopped, and 40 MiB unused.
fragment_database() {
    local revision
    ! has_unused_mib "${victim:-host1}" 30 || return 0
    fill_wal 40 && revision=$(status_field host1 revision) && fill_wal 72 &&
        etcdctl_with_long_timeout host1 compact --physical "$revision" >/dev/null &&
        await 60 has_unused_mib "${victim:-host1}" 30 && await_idle_cluster
}

was_defragmented() { await 60 member_is_healthy "$1" && ! has_unused_mib "$1" 10 && has_no_swap_leftovers "$1"; }

has_no_swap_leftovers() {
    output=$(on_host "$1" find "$(data_directory)" -name '.touch*' -type d -o -name 'defragmented-*' -o -name 'db.tmp*')
    [ -z "$output" ] || fail "left over: $output"
}

# put_repeatedly KEY VALUE COUNT [HOST]: one curl process is much faster than an etcdctl process for each write.
put_repeatedly() {
    printf '{"key":"%s","value":"%s"}' "$(printf %s "$1" | base64)" "$(printf %s "$2" | base64 -w 0)" >"$hosts_work/put.json"
    run_on_bridge curl --silent --show-error --fail --fail-early --max-time 60 --data-binary "@$hosts_work/put.json" \
        --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" --key "$ca_directory/client-key.pem" \
        "$(client_url "${4:-host1}")/v3/kv/put?[1-$3]" >/dev/null
}

# fill_wal MEGABYTES: a segment has 64 MB.
fill_wal() { put_repeatedly /large "$(printf '%0250000d' 0)" $(($1 * 4)); }
compact_history() { etcdctl_with_long_timeout host1 compact "$(status_field host1 revision)" >/dev/null; }

# zero_pages_in_middle HOST TEXT: zeroes the middle third of the database's pages that have the text.
zero_pages_in_middle() {
    local file pages page
    file=$(host_root "$1")$(data_directory)/member/snap/db
    mapfile -t pages < <(grep -abo -- "$2" "$file" | awk -F: '{ print int($1 / 4096) }' | uniq)
    [ "${#pages[@]}" -ge 30 ] || return 1
    for page in "${pages[@]:${#pages[@]}/3:${#pages[@]}/3}"; do
        dd if=/dev/zero of="$file" bs=4096 seek="$page" count=1 conv=notrunc status=none || return 1
    done
}

# skip_entries HOST COUNT: raises the index up to which the stopped member believes that it has applied its log.
skip_entries() {
    python3 - "$(host_root "$1")$(data_directory)/member/snap/db" "$2" <<'END_OF_SCRIPT'
import sys
with open(sys.argv[1], "r+b") as database:
    parts = database.read().split(b"consistent_index")
    raised = [(int.from_bytes(part[:8], "big") + int(sys.argv[2])).to_bytes(8, "big") + part[8:] for part in parts[1:]]
    database.seek(0)
    database.write(b"consistent_index".join(parts[:1] + raised))
END_OF_SCRIPT
}

write_megabytes() {
    local number
    for number in $(seq "$1"); do
        head -c 1000000 /dev/zero | tr '\0' x | etcdctl_with_long_timeout host1 put "/large/$number" >/dev/null || abort
    done
}

# set_alarm ACTIVATE|DEACTIVATE TYPE: etcdctl cannot raise an alarm, but etcd's JSON gateway can.
set_alarm() {
    local type=$2
    [[ $type = [0-9]* ]] || type=\"$type\"
    exits_with 0 run_on_bridge curl -fsS --noproxy '*' --max-time 30 --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" \
        --key "$ca_directory/client-key.pem" -d "{\"action\":\"$1\",\"alarm\":$type}" "https://$(host_address host1):2379/v3/maintenance/alarm"
}

# grow_database BYTES: writes until the database of host1 has that size. The last steps are small, so as not to overshoot.
grow_database() {
    local missing
    while missing=$(($1 - $(status_field host1 dbSize))) && [ "$missing" -gt 0 ]; do
        printf "%$((missing > 3000000 ? 1000000 : 200000))s" x | etcdctl_with_long_timeout host1 put /filler/large >/dev/null || abort
    done
}

# load PATTERN [ARGUMENT…]: see load.py.
load() { run_on_bridge python3 "$programs/load.py" "$(client_url host1)" "$ca_directory" "$@"; }

# write_keys HOST PREFIX COUNT
write_keys() { local n; for n in $(seq "$3"); do etcdctl_with_long_timeout "$1" put "$2/$n" kept >/dev/null || return 1; done; }

# destroy_disks HOST…: destroys the disks of these hosts simultaneously, under write load. The hosts then boot with
# empty disks and etcd disabled.
destroy_disks() {
    local name directory writer crash_pids=()
    record_writes >"$hosts_work/acknowledged" &
    writer=$!
    assert await 180 has_lines 50 "$hosts_work/acknowledged"
    for name; do
        host_crash "$name" &
        crash_pids+=($!)
    done
    wait "${crash_pids[@]}"
    kill "$writer"
    wait "$writer" 2>/dev/null
    for name; do
        directory=$(host_root "$name")
        find "$directory$(data_directory)" -mindepth 1 -delete
        rm -rf "$directory/var/lib/etcd-agent"
        chroot "$directory" systemctl disable -q etcd
        assert host_boot "$name"
        assert await 60 agent_responds "$name"
    done
}

# Prints the number and the revision of each acknowledged write.
record_writes() {
    local number revision
    for ((number = 1; ; number++)); do
        revision=$(etcdctl_on host1 put "/tracked/$number" x -w json 2>/dev/null | sed -n 's/.*"revision":\([0-9]*\).*/\1/p')
        [ -z "$revision" ] || printf '%s %s\n' "$number" "$revision"
    done
}

has_lines() { [ "$(wc -l <"$2")" -ge "$1" ]; }

# The copy has another inode, as after a move to another volume.
replace_data_with_copy() { on_host "$1" sh -c 'cp -a "$1" "$1.new" && rm -r "$1" && mv "$1.new" "$1"' sh "$(data_directory)/member"; }

# has_unused_mib HOST MIB
has_unused_mib() {
    local size used
    size=$(status_field "$1" dbSize)
    used=$(status_field "$1" dbSizeInUse)
    [ -n "$size" ] && [ -n "$used" ] && [ $((size - used)) -gt $(($2 << 20)) ]
}

# count_defragmentations HOST UNIX_TIME: asks etcd's own log.
count_defragmentations() {
    on_host "$1" journalctl --sync
    on_host "$1" journalctl -u etcd -o cat --since "@$2" | grep -c 'starting defragment'
}

# limit_data_volume HOST SIZE: the first call moves the data to a volume of its own.
limit_data_volume() {
    on_host_quietly "$1" mount -o "remount,size=$2" /var/lib/etcd && return
    on_host "$1" sh -c 'systemctl stop etcd && rm -rf /var/lib/etcd/*/member.removed-* && cp -a /var/lib/etcd /var/lib/etcd.copy &&
        mount -t tmpfs -o "size=$1" volume /var/lib/etcd && cp -aT /var/lib/etcd.copy /var/lib/etcd && systemctl restart etcd etcd-agent' sh "$2" && ends_incident
}

# Adds a large revision of one key, and succeeds if the NOSPACE alarm is active.
exceed_quota() {
    ! printf '%1000000s' x | etcdctl_with_long_timeout host1 put /filler/large >/dev/null 2>&1 &&
        [[ $(etcdctl_with_long_timeout host1 alarm list) = *NOSPACE* ]]
}

# v2_request METHOD KEY [OPTION…]
v2_request() {
    run_on_bridge curl -sf -o /dev/null --max-time 60 --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" \
        --key "$ca_directory/client-key.pem" -X "$1" "${@:3}" "$(client_url host1)/v2/keys/$2"
}
