# shellcheck shell=bash
# The variants and the large database that the benchmarks on test hosts share. Sourced after lib.sh. The script sets $rounds,
# $mib, and $disk, which is a directory on a real disk.
# shellcheck disable=SC2154 # variables are set by lib.sh and by the script

variant_rollout() { ctl host1 rolling-restart -y --settle 0 --reason 'benchmark' >"$hosts_work/variant.out" 2>&1; }

variant_loop() {
    local name
    for name in "${cluster_hosts[@]}"; do
        # shellcheck disable=SC2016 # expanded on the test host
        on_host "$name" env ETCDCTL_API=3 sh -c 'systemctl stop etcd && systemctl start etcd || exit 1
            until etcdctl --endpoints "https://$1:2379" --cacert "$3/ca.pem" --cert "$3/member-$2.pem" --key "$3/member-$2-key.pem" \
                endpoint health; do :; done' sh "$(host_address "$name")" "$name" /etc/ssl/etcd/ssl >"$hosts_work/variant.out" 2>&1 || return 1
    done
}

variant_backup() { ctl "$subject" backup now; }
variant_save() { host_etcdctl "$subject" "$subject" snapshot save "$snapshot_file"; }

# host_etcdctl HOST TARGET ARGUMENTS…: runs etcdctl on the host, against the member on the target host.
host_etcdctl() {
    local ssl=/etc/ssl/etcd/ssl
    on_host "$1" env ETCDCTL_API=3 etcdctl --endpoints "$(client_url "$2")" --cacert "$ssl/ca.pem" \
        --cert "$ssl/member-$1.pem" --key "$ssl/member-$1-key.pem" "${@:3}"
}

# alternate MEASURE VARIANT…: measures all variants in each round, and reverses their order for the next.
alternate() {
    local round variant variants=("${@:2}")
    for ((round = 1; round <= rounds; round++)); do
        for variant in "${variants[@]}"; do "$1" "$variant"; done
        mapfile -t variants < <(printf '%s\n' "${variants[@]}" | tac)
    done
}

seconds_since() { awk -v from="$1" -v now="$EPOCHREALTIME" 'BEGIN { printf "%.2f", now - from }'; }

# The host whose member is backed up and recovered, and its directories that are on the disk.
subject=host3
disk_directories=(/var/lib/etcd /var/lib/etcd-agent /srv)
snapshot_file=/srv/snapshot.db

mount_disk() {
    local directory target
    for directory in "${disk_directories[@]}"; do
        target=$(host_root "$subject")$directory
        mkdir -p "$target" "$disk$directory" && cp -aT "$target" "$disk$directory" &&
            mount --bind "$disk$directory" "$target" || return 1
    done
}

# restore_database HOST: creates the member's data directory from the generated database.
restore_database() {
    local host_root tool=$etcd_binaries/etcdutl
    host_root=$(host_root "$1")
    [ -x "$tool" ] || tool=$(etcd_directory 3.4)/etcdctl
    echo "ETCD_QUOTA_BACKEND_BYTES=$((8 << 30))" >>"$host_root/etc/default/etcd"
    "$tool" snapshot restore "$disk/generated.db" --skip-hash-check --name "$1" \
        --initial-cluster "$(member_settings "$1" | sed -n 's/^ETCD_INITIAL_CLUSTER=//p')" \
        --initial-advertise-peer-urls "https://$(host_address "$1"):2380" \
        --data-dir "$host_root$(data_directory)" >"$hosts_work/restore.out" 2>&1 || { cat "$hosts_work/restore.out" >&2; return 1; }
    chroot "$host_root" chown -R etcd: "$(data_directory)"
}

# create_large_database [VALUE_BYTES]
# shellcheck disable=SC2120 # one script passes the size
create_large_database() {
    log "Creating a database of $mib MiB"
    # A tmpfs gets half of the memory by default, but this one holds two databases and a backup.
    mount -o remount,size=80% "$hosts_work" && mount_disk && python3 "$here/write-database.py" "$disk/generated.db" "$mib" "$@" && for_each_host restore_database &&
        rm "$disk/generated.db"
}

# A recent request file keeps the agent from requesting a rehearsal.
disable_rehearsal() {
    on_host "$1" sh -c 'rm /etc/etcd-agent/backup.d/rehearsal && cd /var/lib/etcd-agent &&
        install -d -m 0700 -o etcd backups && install -o etcd /dev/null backups/rehearsal'
}

log_peak_memory() { log "Peak RSS of the agent on $1: $(on_host "$1" sed -n 's/^VmHWM:\s*//p' "/proc/$(main_pid "$1" etcd-agent)/status")"; }

delete_snapshots() { on_host "$subject" find /srv /var/lib/etcd-agent -name '*.db' -delete; }

teardown() {
    local directory
    [ -z "${profiler_pid:-}" ] || kill "$profiler_pid" 2>/dev/null
    [ -z "${writer_pid:-}" ] || kill "$writer_pid" 2>/dev/null
    for directory in "${disk_directories[@]}"; do umount -l "$(host_root "$subject")$directory" 2>/dev/null; done
    hosts_teardown
}
