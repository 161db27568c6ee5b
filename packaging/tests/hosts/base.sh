# shellcheck shell=bash
# The base image of the test hosts: Debian 12 with systemd, polkit and Debian's etcd packages. It is built once and
# cached. Sourced after setup.sh.
# shellcheck disable=SC2154 # setup.sh sets $cache

# Increment this when the code below changes, to invalidate cached images.
base_version=3

base_packages=systemd,systemd-sysv,dbus,iproute2,etcd-server,etcd-client,ca-certificates,procps,libpam-systemd

# base_directory: prints the directory of the base image, building it if necessary.
base_directory() {
    local directory=$cache/hosts/bookworm-$base_version
    mkdir -p "$cache/hosts"
    (
        flock 9
        [ -d "$directory" ] || build_base "$directory"
    ) 9>"$cache/hosts/lock" >&2 || return 1
    printf '%s\n' "$directory"
}

# Builds in a temporary directory and renames it, so that a cached image is always complete.
build_base() (
    local work mirror
    work=$(mktemp -d "$cache/hosts/build.XXXXXX")
    trap 'rm -rf --one-file-system "$work"' EXIT
    mirror=$(private_sources bookworm | awk '{ for (i = 2; i <= NF; i++) if ($i ~ /^[a-z]+:\/\//) { print $i; exit } }')
    [ -n "$mirror" ] || return 1
    log "Building the base image of the test hosts (Debian 12)"
    debootstrap --variant=minbase --include="$base_packages" bookworm "$work/root" "$mirror" >"$work/log" 2>&1 ||
        { tail -n 20 "$work/log" >&2; return 1; }
    # polkitd is installed separately, because logind must be configured first.
    run_in_base "$work/root" apt-get install -y -qq --no-install-recommends polkitd >"$work/log" 2>&1 ||
        { tail -n 20 "$work/log" >&2; return 1; }
    # Each host creates its own cluster, machine ID and keys.
    run_in_base "$work/root" systemctl disable -q etcd
    rm -rf "$work/root/var/lib/etcd" && install -d -o "$(run_in_base "$work/root" id -u etcd)" \
        -g "$(run_in_base "$work/root" id -g etcd)" -m 0700 "$work/root/var/lib/etcd"
    : >"$work/root/etc/machine-id"
    run_in_base "$work/root" apt-get clean
    chmod 0755 "$work/root"
    mv -T "$work/root" "$1"
)

# Runs a command in the base image. policy-rc.d keeps package scripts from starting services on the build machine.
run_in_base() {
    local base=$1
    shift
    printf '#!/bin/sh\nexit 101\n' >"$base/usr/sbin/policy-rc.d"
    chmod +x "$base/usr/sbin/policy-rc.d"
    DEBIAN_FRONTEND=noninteractive LC_ALL=C chroot "$base" "$@"
    local status=$?
    rm -f "$base/usr/sbin/policy-rc.d"
    return "$status"
}
