#!/usr/bin/env bash
# Runs all benchmarks. See --help.
set -euo pipefail
here=$(dirname "$0")
# shellcheck source=packaging/setup.sh
. "$here/../../packaging/setup.sh"

usage() {
    cat <<'END'
usage: bash agent/benchmarks/all.sh

Builds the packages and runs these benchmarks with their default options. Each has its own --help.
  control.sh     health request latency over the Unix socket and over TLS, compared with etcdctl
As root on Debian, also runs these on three hosts with a real systemd:
  comparison.sh  what clients feel of a restart, patch day, a backup and a defragmentation, compared with Ansible and etcdctl
  commands.sh    each reading command and the API, on a member and from afar, compared with etcdctl
  guard.sh       the guard's delay of jobs that need no lock, compared with a restart without the guard
  footprint.sh   memory, CPU, time to READY, and package size
  large.sh       recoveries of a 1 GiB database, and what a backup or prefixes costs etcd, compared with etcdctl
A benchmark fails if writes are lost, but not if it misses a performance target.
END
}

case ${1:-} in
    '') ;;
    --help | -h) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
esac
require mvn
bash "$root/packaging/package.sh" native deb
bash "$here/control.sh"
if can_create_hosts; then
    bash "$here/comparison.sh"
    bash "$here/commands.sh"
    bash "$here/guard.sh"
    bash "$here/footprint.sh"
    bash "$here/large.sh"
else
    log "skipping the host benchmarks"
fi
