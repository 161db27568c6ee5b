#!/usr/bin/env bash
# Demonstrates the main tasks with a real cluster on this machine. See --help.
set -euo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/setup.sh"

usage() {
    cat <<'END'
usage: bash packaging/quickstart.sh [--members N] [--keep] [--etcd DIR]
       bash packaging/quickstart.sh --stop DIR

Installs missing tools and starts N real etcd members (3 by default), each with its own agent and loopback address.
Checks their health, looks at the data, and restarts them under write load. Then rolls back the data of one member,
recovers it, and reads back every acknowledged write. Exits with 0 only if the members were restarted one at a time, the
rollback was found and repaired, and no write was lost.

  --members N   number of members, from 3 to 9
  --keep        keep the cluster running, and print how to use it
  --etcd DIR    directory with etcd and etcdctl, version 3.4 or 3.5
  --stop DIR    stop the cluster in DIR that was started with --keep

Without --keep, all processes and files are removed on exit, even after Ctrl-C.
END
}

main() {
    local etcd='' members=3 keep=''
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --keep) keep=keep; shift ;;
            --etcd) etcd=${2:-}; [ -n "$(etcd_version "$etcd")" ] || die "--etcd needs a directory with etcd and etcdctl"; shift 2 ;;
            --members) members=${2:-}; [[ $members = [3-9] ]] || die "--members needs a number from 3 to 9"; shift 2 ;;
            --stop) stop "${2:-}"; exit ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    require mvn flock setsid
    [ -n "$etcd" ] || etcd=$(find_etcd)
    etcd=$(cd "$etcd" && pwd)
    build_image
    start "$members" $keep
}

# stop DIRECTORY: removes a cluster started with --keep. The directory is deleted recursively, so this first
# verifies that the quickstart created it.
stop() {
    local directory
    directory=$(readlink -e -- "$1") || true
    [[ $directory = */etcd-agent-?????? && -f $directory/kept ]] ||
        die "'$1' is not the directory of a cluster started with --keep"
    destroy_cluster "$directory"
    echo "stopped, and removed $directory"
}

# start MEMBERS [keep]: runs the cluster in a temporary directory. When this shell exits for any reason, kills all
# processes and deletes the directory, unless it contains a file named "kept".
start() {
    local image=$root/packaging/target/image
    work=$(mktemp -d "${TMPDIR:-/tmp}/etcd-agent-XXXXXX")
    work=$(cd "$work" && pwd -P)
    trap '[ -e "$work/kept" ] || destroy_cluster "$work"' EXIT
    # A Unix socket path is limited to 107 characters, and the part below this directory takes 50 of them.
    [ ${#work} -lt 57 ] || die "$work is too long for Unix socket paths: set TMPDIR to a shorter directory"
    cd "$work" || exit
    # shellcheck disable=SC2046 # split into options
    TMPDIR=$work ETCD_AGENT_TEST_ETCD_BIN=$etcd "$JAVA_HOME/bin/java" $(java_options) -XX:+UseSerialGC -Xmx512m \
        -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Djava.io.tmpdir="$work" \
        -cp "$image/lib/*:$image/demo/*" io.etcdagent.demo.Quickstart "$image" "$@"
}

# cluster_pids DIRECTORY: prints the PIDs of the processes whose TMPDIR or ETCD_DATA_DIR refers to the directory. Errors
# from grep are ignored, because a process may exit while its environment is being read.
cluster_pids() { { grep -lszF -e "TMPDIR=$1" -e "ETCD_DATA_DIR=$1/" /proc/[0-9]*/environ || true; } | cut -d / -f 3; }

# destroy_cluster DIRECTORY: kills all processes of the cluster and deletes its directory.
destroy_cluster() {
    local pids
    : "${1:?}"
    trap '' INT TERM HUP
    cd /
    while pids=$(cluster_pids "$1") && [ -n "$pids" ]; do
        # shellcheck disable=SC2086 # split into PIDs
        kill -KILL $pids 2>/dev/null || true
        sleep 0.05
    done
    rm -rf "$1"
}

main "$@"
