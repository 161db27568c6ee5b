#!/usr/bin/env bash
# Runs the smoke test in an emulated machine, for what a container cannot have: another processor, or SELinux. See --help.
set -uo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/../../packaging/setup.sh"
# shellcheck source=agent/host-tests/lib/base.sh
. "$root/agent/host-tests/lib/base.sh"

usage() {
    cat <<'END'
usage: bash agent/host-tests/machine.sh arm64|selinux PACKAGE…

Boots Debian 12 under QEMU, without a network, and runs packaging/smoke-test.sh on each .deb after a login as root.
Requires root on Debian, but no KVM. The first run builds the machine's disk, which is then cached.

  arm64     an arm64 machine, for etcd-agent-jvm
  selinux   an x86-64 machine with Debian's SELinux policy, enforcing

Prints the machine's console. Exits with 0 if every package has passed.
END
}

# Increment this when the disk's contents change, to invalidate cached disks.
disk_version=1

# The time that one boot may take, in seconds.
boot_timeout=3600

select_machine() {
    case $1 in
        arm64)
            architecture=arm64 console=ttyAMA0 packages=''
            qemu=(qemu-system-aarch64 -machine virt -cpu cortex-a72)
            ;;
        selinux)
            architecture=amd64 console=ttyS0 packages=,selinux-basics,selinux-policy-default,auditd
            # The default processor lacks x86-64-v3, which the native binary needs.
            qemu=(qemu-system-x86_64 -machine q35 -cpu max)
            kernel_options='security=selinux enforcing=1'
            ;;
        *) return 1 ;;
    esac
}

# boot DIRECTORY OPTIONS [ARGUMENT…]: returns when the machine has turned itself off. Debian's cloud kernel reads ext4 on
# NVMe without an initramfs.
boot() {
    timeout "$boot_timeout" "${qemu[@]}" -smp 2 -m 3G -nic none -display none -monitor none -serial stdio -no-reboot \
        -kernel "$1/kernel" -append "root=/dev/nvme0n1 rootwait rw quiet panic=-1 console=$console $2" \
        -drive "file=$1/disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme,serial=disk,drive=disk "${@:3}" </dev/null
}

# machine_apt ARGUMENT…: runs apt-get for the machine's architecture.
machine_apt() (
    cd "$scratch/apt" && private_apt "$scratch/apt" apt-get -qq -o APT::Architectures="$architecture" -o APT::Architecture="$architecture" "$@"
)

# unpack PACKAGE DIRECTORY: for the packages that must not be installed.
unpack() { machine_apt download "$1" && dpkg-deb --extract "$scratch/apt/$1"_*.deb "$2"; }

# Logs root in, as an administrator would. That gives the test an administrator's SELinux context, which a unit lacks.
write_login() {
    install -D -m 0644 /dev/stdin "$1/etc/systemd/system/serial-getty@.service.d/login.conf" <<'END'
[Service]
ExecStart=
ExecStart=/sbin/agetty --autologin root %I dumb
END
    cat >"$1/root/.bash_profile" <<'END'
tar -xf /dev/nvme1n1 && bash run.sh
systemctl poweroff --force
END
    echo '127.0.0.1 localhost machine' >"$1/etc/hosts"
    echo machine >"$1/etc/hostname"
}

# The packages' scripts run in the machine, because this one cannot execute another processor's programs.
write_installer() {
    install -m 0755 /dev/stdin "$1/install" <<'END'
#!/bin/sh
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
/debootstrap/debootstrap --second-stage >/dev/null && echo 'The system is installed.' || tail -n 30 /debootstrap/debootstrap.log
mount -t proc proc /proc
sync
echo u >/proc/sysrq-trigger
echo o >/proc/sysrq-trigger
sleep 60
END
}

# build_disk DIRECTORY: builds in $scratch and renames it, so that a cached disk is always complete.
build_disk() {
    local tree=$scratch/tree built=$scratch/built mirror kernel foreign=()
    log "Building the machine's disk"
    [ "$architecture" = "$(dpkg --print-architecture)" ] || foreign=(--foreign)
    mirror=$(mirror_of bookworm) && mkdir -p "$built" "$scratch/apt"/{lists,archives}/partial &&
        private_sources bookworm >"$scratch/apt/sources.list" && machine_apt update || return 1
    debootstrap "${foreign[@]}" --arch "$architecture" --variant=minbase \
        --include="systemd,systemd-sysv,udev,dbus,libpam-systemd,procps,openssl,openjdk-17-jre-headless,$java_package$packages" \
        bookworm "$tree" "$mirror" >"$scratch/log" 2>&1 || { tail -n 20 "$scratch/log" >&2; return 1; }
    unpack etcd-server "$tree/root/etcd" && unpack etcd-client "$tree/root/etcd" && unpack "linux-image-cloud-$architecture" "$scratch/kernel" &&
        kernel=$(dpkg-deb --field "$scratch/apt"/linux-image-cloud-*.deb Depends | cut -d ' ' -f 1) && unpack "$kernel" "$scratch/kernel" &&
        cp "$scratch"/kernel/boot/vmlinuz-* "$built/kernel" && write_login "$tree" || return 1
    if [ "${#foreign[@]}" -gt 0 ]; then
        write_installer "$tree" && mkfs.ext4 -q -d "$tree" "$built/disk" 4G >/dev/null && boot "$built" init=/install | tee "$scratch/log" &&
            grep -q '^The system is installed' "$scratch/log" || return 1
    else
        run_in_base "$tree" setfiles -F -e /proc /etc/selinux/default/contexts/files/file_contexts / &&
            mkfs.ext4 -q -d "$tree" "$built/disk" 4G >/dev/null || return 1
    fi
    mv -T "$built" "$1"
}

# run_tests DIRECTORY PACKAGE…: the second disk is an archive of what the login runs.
run_tests() {
    local directory=$1 package
    shift
    mkdir "$scratch/input" && cp "$root/packaging/smoke-test.sh" "$@" "$scratch/input" || return 1
    {
        [ "$machine" != selinux ] || echo 'sestatus; id -Z; getenforce | grep -qx Enforcing || exit'
        for package; do
            # Java runs there only after the command that the installation prints.
            [[ $machine != selinux || ${package##*/} != etcd-agent-jvm* ]] ||
                printf 'dpkg -i %q | grep -o "setsebool .*" | sh -x; dpkg --purge etcd-agent-jvm\n' "./${package##*/}"
            printf 'bash smoke-test.sh %q etcd/usr/bin\n' "./${package##*/}"
        done
    } >"$scratch/input/run.sh"
    tar -cf "$scratch/input.tar" -C "$scratch/input" . &&
        boot "$directory" "$kernel_options systemd.default_timeout_start_sec=300" -snapshot \
            -drive "file=$scratch/input.tar,format=raw,if=none,id=input" -device nvme,serial=input,drive=input | tee "$scratch/console"
    [ "$(grep -c '^The test passed' "$scratch/console")" = $# ]
}

main() {
    local machine=${1:-} architecture console packages qemu kernel_options='' directory
    [[ ${1:-} != @(--help|-h) ]] || { usage; exit 0; }
    { [ $# -ge 2 ] && select_machine "$1"; } || { usage >&2; exit 2; }
    [ "$(id -u)" = 0 ] || die "this needs root"
    require debootstrap mkfs.ext4 "${qemu[0]}"
    mkdir -p "$cache/machines" && scratch=$(mktemp -d "$cache/machines/work.XXXXXX") || exit 1
    trap 'rm -rf --one-file-system "$scratch"' EXIT
    directory=$cache/machines/$1-$disk_version
    [ -d "$directory" ] || build_disk "$directory" || die "cannot build the machine's disk"
    run_tests "$directory" "${@:2}"
}

main "$@"
