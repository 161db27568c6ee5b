# shellcheck shell=bash
# Helpers to roll back a member's disk and to verify the cluster after a recovery.
# shellcheck disable=SC2154 # variables are set by the other libraries

# Prints etcd's data directory for the current layout.
data_directory() {
    case $cluster_layout in
        debian) printf '/var/lib/etcd/default\n' ;;
        kubespray | kubeadm) printf '/var/lib/etcd\n' ;;
    esac
}

# status_field HOST FIELD: prints a numeric field of the member's endpoint status, such as raftAppliedIndex.
status_field() { etcdctl_with_long_timeout "$1" endpoint status -w json 2>/dev/null | sed -n "s/.*\"$2\":\([0-9]*\).*/\1/p"; }

# Prints the leader and its term, which changes with every election.
leader_and_term() { etcdctl_with_long_timeout "$1" endpoint status -w json | sed -n 's/.*"raft_term":\([0-9]*\).*"leader":\([0-9]*\).*/\2 \1/p'; }

has_applied() { [ "$(status_field "$1" raftAppliedIndex)" -ge "$2" ] 2>/dev/null; }

# roll_back HOST [DIRECTORY…]: replaces the directories, by default /var/lib/etcd, with earlier copies, so that the
# member loses entries that it has acknowledged. The member panics on the next message from the leader, which still
# tracks those entries as replicated. A new leader would reset that state, so the leader must not change.
roll_back() {
    local name=$1 directory initial_term leader
    shift
    [ $# -gt 0 ] || set -- /var/lib/etcd
    leader=$(leader_host) || { log "no leader"; return 1; }
    [ "$leader" != "$name" ] || { log "$name is the leader: stopping it would cause an election"; return 1; }
    initial_term=$(leader_and_term "$leader") && [ -n "$initial_term" ] || return 1
    on_host "$name" systemctl stop etcd || return 1
    for directory; do on_host "$name" cp -aT "$directory" "/var/lib/snapshot${directory//\//-}" || return 1; done
    on_host "$name" systemctl start etcd && await 60 member_is_healthy "$name" || return 1
    write_filler_keys "$leader" && await 60 has_applied "$name" "$(status_field "$leader" raftAppliedIndex)" || return 1
    on_host "$name" systemctl stop etcd || return 1
    for directory; do replace_directory "$name" "$directory" "/var/lib/snapshot${directory//\//-}" || return 1; done
    start_and_await_panic "$name" || return 1
    [ "$(leader_and_term "$leader")" = "$initial_term" ] || { log "the leader changed during the rollback"; return 1; }
}

# replace_directory HOST DIRECTORY REPLACEMENT: simulates a volume restore if DIRECTORY is a mount point.
replace_directory() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$1" sh -c 'if mountpoint -q "$1"; then
            umount "$1" && mount -t tmpfs volume "$1" && cp -aT "$2" "$1" && rm -r "$2"
        else
            rm -r "$1" && mv "$2" "$1"
        fi' sh "$2" "$3"
}

start_and_await_panic() {
    local cursor
    cursor=$(journal_cursor "$1")
    on_host "$1" sh -c 'systemctl reset-failed etcd; systemctl start --no-block etcd' || return 1
    await 60 panicked_since "$1" "$cursor" || fail "$1 did not panic: $(on_host "$1" journalctl -u etcd -n 5 --no-pager)"
}

# Writes a few keys, so that the Raft log is ahead of the disk snapshot even on an idle cluster.
write_filler_keys() {
    local number
    for number in 1 2 3; do
        etcdctl_with_long_timeout "$1" put "/filler/$number" "$number" >/dev/null || return 1
    done
}

# Prints the cursor of the latest journal entry.
journal_cursor() { on_host "$1" journalctl -n 0 --show-cursor --no-pager | sed -n 's/^-- cursor: //p'; }

panicked_since() {
    on_host "$1" journalctl -u etcd --after-cursor="$2" --no-pager -o cat |
        grep -E 'tocommit\([0-9]+\) is out of range \[lastIndex\([0-9]+\)\]' >/dev/null
}

# hashkv HOST REVISION: prints etcd's hash of the key-value store at the revision.
hashkv() {
    etcdctl_on "$1" --command-timeout 2m endpoint hashkv --rev "$2" -w json 2>/dev/null | sed -n 's/.*"hash":\([0-9]*\).*/\1/p'
}

# Compares the hashes of all members at a common revision.
hashes_are_equal() {
    local name revision hashes=''
    revision=$(etcdctl_with_long_timeout "${cluster_hosts[0]}" get --consistency=l /health-probe -w json | sed -n 's/.*"revision":\([0-9]*\).*/\1/p')
    for name in "${cluster_hosts[@]}"; do
        await 30 has_hash "$name" "$revision" || fail "$name has no hash at revision $revision" || return 1
        hashes+="$(hashkv "$name" "$revision")"$'\n'
    done
    [ "$(sort -u <<<"${hashes%$'\n'}" | wc -l)" = 1 ] || fail "hashes differ at revision $revision: $hashes"
}

has_hash() { [ -n "$(hashkv "$1" "$2")" ]; }

# checksums HOST DIRECTORY: prints the checksums of all files in the directory.
checksums() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$1" sh -c 'cd "$1" && find . -type f -exec sha256sum {} + | sort -k 2' sh "$2"
}

member_id() { member_list | awk -F', ' -v name="$1" '$3 == name { print $1 }'; }

# Prints the member list, with IDs, names, URLs and learner flags.
member_list() { etcdctl_with_long_timeout "$(leader_host)" member list; }

# Succeeds if the member is a healthy voter and all members have started. A learner rejects linearizable reads.
is_healthy_voter() { member_is_healthy "$1" && [ "$(etcdctl_on "$1" member list | grep -c ', started, ')" = "${#cluster_hosts[@]}" ]; }
