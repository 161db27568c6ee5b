# shellcheck shell=bash
# Creates test hosts: containers with a real systemd and their own file system, network and PID namespaces, connected by a
# private bridge.
# shellcheck disable=SC2034,SC2154 # variables are shared with the other libraries

# With "ext4", each host has a disk that loses what was not synced when the host crashes. That is slower than "tmpfs".
host_disks=tmpfs

# All files of a run are in one directory, and its namespaces are named after the run ID.
hosts_setup() {
    run_id=$(printf '%05x' $$)
    hosts_work=$(mktemp -d /var/tmp/etcd-agent-hosts.XXXXXX)
    bridge_netns=ea-$run_id-bridge
    trap hosts_teardown EXIT
    trap 'exit 130' INT
    trap 'exit 143' TERM HUP
    # Use tmpfs, because overlayfs does not work on every root file system, and because fsync is fast on tmpfs.
    mount -t tmpfs -o mode=0755 etcd-agent-hosts "$hosts_work" || die "cannot mount a tmpfs on $hosts_work"
    hosts_base=$(base_directory "${host_packages[@]}") || die "cannot build the base image"
    ip netns add "$bridge_netns"
    ip -n "$bridge_netns" link set lo up
    # Without its own MAC address, the bridge would inherit a port's, which changes when that host is destroyed.
    ip -n "$bridge_netns" link add br0 address 02:00:00:00:00:ff type bridge
    ip -n "$bridge_netns" addr add 10.77.0.1/24 dev br0
    ip -n "$bridge_netns" link set br0 up
}

hosts_teardown() {
    local name
    [ -z "${timeout_pid:-}" ] || kill -KILL -- "-$timeout_pid" 2>/dev/null
    [ -z "${observer_pid:-}" ] || kill -KILL "$observer_pid" 2>/dev/null
    for name in $(all_hosts); do host_destroy "$name"; done
    ip netns del "$bridge_netns" 2>/dev/null
    umount "$hosts_work" 2>/dev/null || umount -l "$hosts_work"
    rmdir "$hosts_work"
}

# run_with_timeout SECONDS COMMAND…: runs the command in its own process group, and kills the group on timeout. Hosts
# that the command boots are not in that group.
run_with_timeout() {
    local timeout=$1 status=0
    shift
    set -m
    (set +m; "$@") </dev/null &
    timeout_pid=$!
    set +m
    await "$timeout" has_exited "$timeout_pid" || { log "    timed out after $timeout s: $*"; status=1; }
    kill -KILL -- "-$timeout_pid" 2>/dev/null
    wait "$timeout_pid" 2>/dev/null || status=1
    timeout_pid=
    return "$status"
}

all_hosts() { find "$hosts_work" -mindepth 1 -maxdepth 1 -name 'host*' -printf '%f\n' | sort; }

# host_create NAME NUMBER: creates the host's file system and network, without booting it.
host_create() {
    local name=$1 number=$2 peer directory=$hosts_work/$1 netns=ea-$run_id-$1
    mkdir -p "$directory"/{disk,root}
    [ "$host_disks" = tmpfs ] || mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 "$directory/disk.img" 4G >/dev/null || return 1
    mount_host_disk "$name" || return 1
    # The journal's syncs would also commit the changes of other programs.
    [ "$host_disks" = tmpfs ] || rm -rf "$directory/root/var/log/journal"
    # Only some scenarios need a container engine, which would slow down every boot.
    [ ! -e "$directory/root/usr/bin/docker" ] || systemctl --root="$directory/root" mask -q docker.service docker.socket containerd.service
    printf '%s\n' "$name" >"$directory/root/etc/hostname"
    {
        printf '127.0.0.1 localhost\n'
        for peer in 1 2 3 4 5 6 7 8; do printf '10.77.0.1%s host%s\n' "$peer" "$peer"; done
    } >"$directory/root/etc/hosts"
    ip netns add "$netns"
    ip -n "$netns" link set lo up
    ip link add "e$run_id$number" netns "$netns" type veth peer name "$name" netns "$bridge_netns"
    ip -n "$netns" link set "e$run_id$number" name eth0
    ip -n "$netns" addr add "10.77.0.1$number/24" dev eth0
    # A recreated host keeps its MAC address, so that the other hosts' ARP caches stay valid.
    ip -n "$netns" link set eth0 address "02:00:00:00:00:0$number" up
    ip -n "$bridge_netns" link set "$name" master br0
    ip -n "$bridge_netns" link set "$name" up
}

# mount_host_disk NAME: the options keep ext4 from making up for a missing fsync (ext4(5)).
mount_host_disk() {
    local directory=$hosts_work/$1
    [ "$host_disks" = tmpfs ] || mount -o loop,noauto_da_alloc,commit=300 "$directory/disk.img" "$directory/disk" || return 1
    mkdir -p "$directory"/disk/{upper,scratch}
    # Without xino, a file's device is not the one that /proc/locks shows. The agent would then compare only inodes, and
    # could take the lock of another cluster's etcd for one on its own WAL.
    mount -t overlay -o "xino=on,lowerdir=$hosts_base,upperdir=$directory/disk/upper,workdir=$directory/disk/scratch" "overlay-$1" "$directory/root"
}

# add_volume NAME PATH: from the next boot, PATH is a plain directory on the host's disk, outside the overlay.
add_volume() {
    local directory=$hosts_work/$1
    mkdir -p "$directory/disk/volumes$2" && printf '%s\n' "--bind=$directory/disk/volumes$2:$2" >>"$directory/options"
}

# sync_disk NAME: makes the changes of the test itself durable.
sync_disk() { sync --file-system "$hosts_work/$1/disk"; }

# Destroys a host, including its disk.
host_destroy() {
    host_kill "$1" 2>/dev/null
    # Deleting the namespace removes the link asynchronously, which would keep the next host from reusing its name.
    ip -n "$bridge_netns" link del "$1" 2>/dev/null
    ip netns del "ea-$run_id-$1" 2>/dev/null
    umount "$hosts_work/$1"/{root,disk} 2>/dev/null
    remove_cgroups "$1"
    rm -rf --one-file-system "${hosts_work:?}/$1"
}

host_root() { printf '%s\n' "$hosts_work/$1/root"; }
host_address() { cat "$hosts_work/$1/address" 2>/dev/null || printf '10.77.0.1%s\n' "${1#host}"; }

# The addresses of host1 to host8, plus a spare address for host_change_address.
all_addresses=(10.77.0.1{1..9})

# host_change_address NAME ADDRESS: replaces the address of a host.
host_change_address() {
    ip -n "ea-$run_id-$1" addr flush dev eth0 && ip -n "ea-$run_id-$1" addr add "$2/24" dev eth0 &&
        printf '%s\n' "$2" >"$hosts_work/$1/address"
}

# host_boot NAME: returns when systemd has finished booting, or after a minute.
host_boot() {
    host_start "$1" || return 1
    await 60 on_host_quietly "$1" systemctl is-system-running --wait ||
        on_host_quietly "$1" systemctl list-units >/dev/null || { tail -n 20 "$hosts_work/$1/console" >&2; return 1; }
}

# host_start NAME: returns when the host's init process is running. CAP_NET_ADMIN is needed to bring up loopback in
# units with PrivateNetwork=, and the system calls are for container engines.
host_start() {
    local name=$1 directory=$hosts_work/$1 nspawn_pid options=()
    rm -f "$directory/init"
    [ ! -e "$directory/options" ] || mapfile -t options <"$directory/options"
    exec_in_cgroup "$name" env SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 setsid systemd-nspawn -q --register=no --keep-unit -b -D "$directory/root" \
        --machine="ea-$run_id-$name" --hostname="$name" --network-namespace-path="/run/netns/ea-$run_id-$name" \
        --capability=CAP_NET_ADMIN --system-call-filter='bpf @keyring' "${options[@]}" \
        </dev/null >>"$directory/console" 2>&1 8>&- 9>&- &
    nspawn_pid=$!
    printf '%s\n' "$nspawn_pid" >"$directory/nspawn"
    await 30 record_init_pid "$name" "$nspawn_pid" || { tail -n 20 "$directory/console" >&2; return 1; }
}

# exec_in_cgroup NAME COMMAND…: runs the command in the host's cgroup. Otherwise all hosts would share one cgroup tree
# and manage each other's processes.
exec_in_cgroup() {
    local group
    group=$(cgroup_root)/ea-$run_id-$1
    shift
    mkdir -p "$group"
    # Replaces the calling subshell.
    printf '%s\n' "$BASHPID" >"$group/cgroup.procs" && exec "$@"
}

remove_cgroups() {
    find "$(cgroup_root)/ea-$run_id-$1" -depth -type d -exec rmdir {} + 2>/dev/null
}

# Records the PID of the host's init process, which is the first child of systemd-nspawn.
record_init_pid() {
    local init
    init=$(ps -o pid= --ppid "$2" | head -n 1 | tr -d ' ')
    [ -n "$init" ] && [ "$(cat "/proc/$init/comm" 2>/dev/null)" = systemd ] &&
        printf '%s\n' "$init" >"$hosts_work/$1/init.new" && mv "$hosts_work/$1/init.new" "$hosts_work/$1/init"
}

host_init_pid() { cat "$hosts_work/$1/init"; }

# Simulates a power failure. A copy of a mounted image has only what has reached the device.
host_crash() {
    local directory=$hosts_work/$1
    host_kill "$1"
    [ "$host_disks" = tmpfs ] || { cp --sparse=always "$directory"/disk.{img,copy} && umount "$directory"/{root,disk} &&
        mv "$directory"/disk.{copy,img} && mount_host_disk "$1"; }
}

# Kills all processes of the host at once.
host_kill() {
    local directory=$hosts_work/$1 nspawn_pid
    [ -f "$directory/init" ] || return 0
    nspawn_pid=$(cat "$directory/nspawn")
    kill -KILL "$(host_init_pid "$1")" 2>/dev/null
    await 30 has_exited "$nspawn_pid"
    rm -f "$directory/init"
}

has_exited() { ! kill -0 "$1" 2>/dev/null; }

# on_host NAME COMMAND…: runs the command on the host as root, with a clean environment. Its lines are not broken, so
# that a scenario can search them.
on_host() {
    local name=$1
    shift
    nsenter -t "$(host_init_pid "$name")" -a env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        LC_ALL=C.UTF-8 TERM=dumb COLUMNS=2000 HOME=/root "$@"
}

on_host_quietly() { on_host "$@" >/dev/null 2>&1 </dev/null; }

# for_each_host COMMAND…: runs the command for all hosts in parallel, appending the host name. Fails if any run fails.
for_each_host() {
    local name pids=() pid status=0
    for name in "${cluster_hosts[@]}"; do
        "$@" "$name" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || status=1; done
    return "$status"
}

# Runs a command on the hosts' network, outside any host.
run_on_bridge() { ip netns exec "$bridge_netns" "$@"; }

# Takes the host's network link down or up.
host_disconnect() { ip -n "$bridge_netns" link set "$1" down; }
host_reconnect() { ip -n "$bridge_netns" link set "$1" up; }
