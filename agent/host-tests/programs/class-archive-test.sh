#!/usr/bin/env bash
# Tests when etcd-agentctl of etcd-agent-jvm uses its class data sharing archive, and leaves that deleted. Runs as root
# on a test host, or on the unpacked package in the directory $1.
set -eu
ctl=${1:-}/usr/bin/etcd-agentctl
cache=${1:-}/var/cache/etcd-agent
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -a "$cache" "$work/saved"
version=$("$ctl" version)

# check used|ignored COMMAND…: runs the command on an intact archive. The output of etcd-agentctl must not change.
check() {
    local actual=ignored output
    rm -rf "$cache" "$work/classes"
    cp -a "$work/saved" "$cache"
    "${@:2}"
    output=$(_JAVA_OPTIONS=-Xlog:class+load:file=$work/classes "$ctl" version 2>&1 | sed '/^Picked up _JAVA_OPTIONS/d')
    ! grep -q 'ctl.Main source: shared' "$work/classes" || actual=used
    [[ $actual = "$1" && $output = "$version" ]] || { echo "after '${*:2}', the archive is $actual: $output" >&2; exit 1; }
}

dump_with_umask() (umask 077 && "$(readlink -f "$ctl")-dump-classes" </dev/null >/dev/null 2>&1)
dump_without_space() (ulimit -f 1024 && dump_with_umask && [ ! -e "$cache" ])

check used true
check used dump_with_umask
check ignored truncate -s 1M "$cache/ctl.jsa"
check ignored dd if=/dev/zero of="$cache/ctl.jsa" bs=1M seek=1 count=4 conv=notrunc status=none
check ignored rm "$cache/ctl.jsa"
check ignored rm "$cache/ctl.stamp"
# The third line identifies Java.
check ignored sed -i '3s/^/1/' "$cache/ctl.stamp"
check ignored chown nobody "$cache/ctl.jsa"
check ignored chmod g+w "$cache/ctl.jsa"
check ignored chown nobody "$cache"
check ignored chmod 1777 "$cache"
check ignored ln -sf "$work/saved/ctl.jsa" "$cache/ctl.jsa"
check ignored dump_without_space
