#!/usr/bin/env bash
# Runs the smoke test on AlmaLinux 9 with SELinux enforcing, in a virtual machine that is discarded afterward.
#
#   sudo bash packaging/tests/selinux.sh RPM_FILE
#
# Requires Debian or Ubuntu on x86-64, KVM, Go, and access to the internet.
set -euo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/../setup.sh"

images=https://repo.almalinux.org/almalinux/9/cloud/x86_64/images
image=AlmaLinux-9-GenericCloud-latest.x86_64.qcow2
ssh_port=2222

download_image() {
    log "Downloading $image"
    curl --fail --silent --show-error --location --retry 3 --max-time 900 --output-dir "$work" \
        --remote-name-all "$images/$image" "$images/CHECKSUM"
    (cd "$work" && sha256sum --check --ignore-missing CHECKSUM)
}

# Creates the disk from which cloud-init takes the user and its key.
create_seed() {
    ssh-keygen -q -t ed25519 -N '' -C tester -f "$work/key"
    cat >"$work/user-data" <<END
#cloud-config
users:
  - name: tester
    sudo: 'ALL=(ALL) NOPASSWD:ALL'
    ssh_authorized_keys: ['$(cat "$work/key.pub")']
END
    cloud-localds "$work/seed.img" "$work/user-data"
}

# QEMU's default processor lacks x86-64-v3, which the native binary needs.
start_vm() {
    log "Starting the virtual machine"
    qemu-system-x86_64 -machine q35,accel=kvm -cpu host -smp 2 -m 4G \
        -drive "file=$work/$image,format=qcow2,if=virtio" -drive "file=$work/seed.img,format=raw,if=virtio" \
        -nic "user,model=virtio-net-pci,hostfwd=tcp:127.0.0.1:$ssh_port-:22" \
        -display none -serial "file:$work/console" -daemonize -pidfile "$work/pid"
    await 300 in_vm true 2>"$work/ssh.log" || {
        tail -n 40 "$work/console" "$work/ssh.log" >&2
        die "could not log in to the virtual machine"
    }
    # 2 means that it has finished with warnings.
    in_vm sudo cloud-init status --wait || [ $? = 2 ]
}

in_vm() {
    ssh -F /dev/null -i "$work/key" -p "$ssh_port" -o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=30 \
        -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile="$work/known_hosts" tester@127.0.0.1 "$@"
}

# copy_to_vm FILE PATH: install gives the copy the SELinux label of its new place.
copy_to_vm() { in_vm "cat >upload && sudo install -D upload '$2'" <"$1"; }

clean_up() {
    [ ! -s "$work/pid" ] || kill "$(cat "$work/pid")" || true
    rm -rf "$work"
}

main() {
    local etcd program
    [[ $# = 1 && -f $1 ]] || { sed -n '2,6s/^# \{0,1\}//p' "$0" >&2; exit 2; }
    [ -w /dev/kvm ] || die "/dev/kvm is missing or not writable"
    require curl ssh qemu-system-x86_64 cloud-localds
    # This version is built from source and linked statically. A packaged one may need a newer glibc than AlmaLinux 9 has.
    etcd=$(etcd_directory 3.6) || die "etcd could not be built, which requires Go"
    work=$(mktemp -d)
    trap clean_up EXIT
    download_image
    create_seed
    start_vm
    [ "$(in_vm sudo getenforce)" = Enforcing ] || die "SELinux is not enforcing in the virtual machine"
    for program in etcd etcdctl etcdutl; do copy_to_vm "$etcd/$program" "/opt/smoke-test/bin/$program"; done
    copy_to_vm "$root/packaging/smoke-test.sh" /opt/smoke-test/smoke-test.sh
    copy_to_vm "$1" "/opt/smoke-test/${1##*/}"
    in_vm sudo bash /opt/smoke-test/smoke-test.sh "/opt/smoke-test/${1##*/}" /opt/smoke-test/bin </dev/null
}

main "$@"
