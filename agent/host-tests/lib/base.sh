# shellcheck shell=bash
# The base image of the test hosts: Debian with systemd and Debian's etcd packages, and without polkit. It is built once and
# cached.
# shellcheck disable=SC2034,SC2154 # variables are shared with the other libraries

# Increment this when the code below changes, to invalidate cached images.
base_version=4

# bookworm has systemd 252 and etcd 3.4, trixie has systemd 257 and etcd 3.5, and bullseye has systemd 247 and etcd 3.3.
host_release=bookworm

base_packages=systemd,systemd-sysv,dbus,iproute2,etcd-server,etcd-client,ca-certificates,procps,libpam-systemd

# Java is not in the base image, so that the tests prove that the native binary needs no Java.
java_package=default-jre-headless

# The tools that some long scenarios need. They share one image, so that it is built only once.
tool_image_packages=("$java_package" rpm ansible-core python3-apt openssh-server rsync curl sudo)

# The smoke test installs either kind of package, on a host without the other tools.
smoke_image_packages=("$java_package" dnf rpm)

# The container engines, as trixie packages them.
container_packages=(docker.io docker-cli podman crun)

# A database whose failover depends on etcd.
patroni_packages=(patroni python3-etcd postgresql)

# The container runtime of the layout kubeadm.
kubelet_packages=(containerd runc)

# base_directory [PACKAGE…]: prints the directory of the base image with these additional packages, building it if
# necessary.
# shellcheck disable=SC2120 # other scripts pass packages
base_directory() {
    local base=$cache/hosts/$host_release-$base_version directory package
    directory=$base
    for package; do directory+=+$package; done
    mkdir -p "$cache/hosts"
    # An existing image is complete, so there is no need to wait while another one is being built.
    [ -d "$directory" ] || (
        flock 9
        { [ -d "$base" ] || build_base "$base"; } && { [ -d "$directory" ] || extend_base "$base" "$directory" "$@"; }
    ) 9>"$cache/hosts/lock" >&2 || return 1
    printf '%s\n' "$directory"
}

# Builds in a temporary directory and renames it, so that a cached image is always complete.
build_base() (
    local work mirror
    work=$(mktemp -d "$cache/hosts/build.XXXXXX")
    trap 'rm -rf --one-file-system "$work"' EXIT
    mirror=$(mirror_of "$host_release") || return 1
    log "Building the base image of the test hosts (Debian $host_release)"
    debootstrap --variant=minbase --include="$base_packages" "$host_release" "$work/root" "$mirror" >"$work/log" 2>&1 ||
        { tail -n 20 "$work/log" >&2; return 1; }
    [ "$host_release" != bullseye ] || upgrade_libc "$work/root" "$mirror" >"$work/log" 2>&1 ||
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

mirror_of() { private_sources "$1" | grep -oE '[a-z]+://[^ ]+'; }

# upgrade_libc BASE MIRROR: the native binary needs a newer C library than bullseye's. With it, bullseye stands in for
# Ubuntu 22.04, which has systemd 249.
upgrade_libc() {
    echo "deb $2 bookworm main" >"$1/etc/apt/sources.list.d/libc.list" && run_in_base "$1" apt-get update -qq &&
        run_in_base "$1" apt-get install -y -qq --no-install-recommends libc6 libc-bin && rm "$1/etc/apt/sources.list.d/libc.list"
}

# extend_base BASE DIRECTORY PACKAGE…: creates a copy of the base image with additional packages.
extend_base() (
    local work
    work=$(mktemp -d "$cache/hosts/build.XXXXXX")
    trap 'rm -rf --one-file-system "$work"' EXIT
    log "Building an image of the test hosts with ${*:3}"
    cp -a "$1" "$work/root" || return 1
    { run_in_base "$work/root" apt-get update -qq && run_in_base "$work/root" apt-get install -y -qq --no-install-recommends "${@:3}"; } \
        >"$work/log" 2>&1 || { tail -n 20 "$work/log" >&2; return 1; }
    run_in_base "$work/root" apt-get clean
    mv -T "$work/root" "$2"
)

# Runs a command in the base image. policy-rc.d keeps package scripts from starting services on the build machine. The
# scripts of Java's package need /proc.
run_in_base() {
    local base=$1
    shift
    printf '#!/bin/sh\nexit 101\n' >"$base/usr/sbin/policy-rc.d"
    chmod +x "$base/usr/sbin/policy-rc.d"
    # shellcheck disable=SC2016 # expanded by the inner shell
    DEBIAN_FRONTEND=noninteractive LC_ALL=C unshare --mount sh -c 'mount -t proc proc "$1/proc" && exec chroot "$@"' sh "$base" "$@"
    local status=$?
    rm -f "$base/usr/sbin/policy-rc.d"
    return "$status"
}
