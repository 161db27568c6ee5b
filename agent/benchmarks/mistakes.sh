#!/usr/bin/env bash
# Measures the diagnosis on generated mistakes of operators. See --help.
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # scripts are expanded on the hosts; variables belong to the host library
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib/variables.sh
. "$here/../host-tests/lib.sh"

usage() {
    cat <<'END'
usage: bash agent/benchmarks/mistakes.sh [--first SEED] [--count N] [--package FILE] DIRECTORY
       bash agent/benchmarks/mistakes.sh --replay SEED [--package FILE]
       bash agent/benchmarks/mistakes.sh --report DIRECTORY

Makes one mistake per seed on three test hosts with a real etcd and systemd, and scores what etcd-agentctl says about
it. Prints the rates by kind of fault, and the screens of each miss. README.md, beside this script, explains the scores.
Requires root on Debian, and takes one to two minutes per case.

Each result is saved immediately, as DIRECTORY/SEED.json with a transcript in SEED.txt. To resume, rerun the command.
Two runs of the same command share the work. The exit status is 1 if a case could not be run, whatever the rates are.

  --first SEED    the first seed (default: 0)
  --count N       the number of cases (default: 60)
  --package FILE  the .deb to test (default: the one that "bash packaging/package.sh native deb" has built)
  --replay SEED   run one case, and print its transcript
  --report        only print the results so far
END
}

run_python() { python3 -B "$here/mistakes/main.py" "$@"; }

# Signs what the faults put in place of the valid files. A certificate that is valid for 0 days has expired.
create_spare_certificates() {
    local name
    (hosts_work=$ca_directory/foreign && create_ca) && sign_certificate expired-client DNS:client 0 &&
        openssl x509 -in "$ca_directory/ca.pem" -key "$ca_directory/ca-key.pem" -days 0 -out "$ca_directory/expired-ca.pem" || return 1
    for name in "${cluster_hosts[@]}"; do
        openssl x509 -in "$ca_directory/member-$name.pem" -x509toreq -key "$ca_directory/member-$name-key.pem" -copy_extensions copy |
            openssl x509 -req -copy_extensions copy -CA "$ca_directory/ca.pem" -CAkey "$ca_directory/ca-key.pem" -days 0 \
                -out "$ca_directory/expired-member-$name.pem" 2>/dev/null || return 1
    done
}

save_settings() { on_host "$1" sh -ec 'mkdir /root/original; cp -a --parents /etc/default/etcd /etc/ssl/etcd /root/original'; }

# clean_host NAME: removes the faults of the unit and the host, even if their case was aborted. etcd must be stopped.
clean_host() {
    on_host "$1" sh -ec 'systemctl stop intruder || :
        rm -rf /etc/systemd/system/etcd.service.d; systemctl unmask etcd; systemctl daemon-reload
        for path in /mnt /var/lib/etcd; do while mountpoint -q "$path"; do umount -l "$path"; done; done
        chown etcd: /var/lib/etcd; ip route flush type unreachable' && host_change_address "$1" "$(host_address "$1")"
}

# reset_host VERSION NAME: leaves the host with etcd's settings, and with nothing that an earlier case has left behind.
reset_host() {
    flush_firewall "$2" && on_host "$2" sh -c 'systemctl kill -s KILL etcd-agent; dpkg --purge "$1"' sh "$(package_name "$agent_runtime")" &&
        kill_etcd "$2" && clean_host "$2" &&
        on_host "$2" sh -ec 'rm -rf /var/lib/etcd-agent /etc/ssl/etcd /root/aside; find /var/lib/etcd -mindepth 1 -delete
            cp -a /root/original/etc /; journalctl --rotate --vacuum-time=1us' && install_etcd "$2" "$(etcd_directory "$1")"
} >/dev/null 2>&1

# run_case SEED DIRECTORY
run_case() {
    local version
    version=$(run_python version "$1")
    for_each_host reset_host "$version" || fail "cannot reset the hosts" || return 1
    run_python run "$1" "$2"
}

setup_hosts() {
    require nft
    [[ ${package_file##*/} != etcd-agent-jvm* ]] || agent_runtime=jvm
    { etcd_directory 3.4 && etcd_directory 3.6; } >/dev/null || die "etcd 3.4 and 3.6 are not available on this machine"
    setup_cluster 3.4 debian 3
    { create_spare_certificates && for_each_host save_settings; } || die "cannot prepare the hosts"
    export hosts_work run_id bridge_netns ca_directory client_etcdctl agent_package own_backups_drop_in
    export -f on_host host_init_pid host_root host_address in_network_of run_on_bridge etcdctl_on install_agent agent_responds api await \
        declare_own_backups
}

main() {
    local mode=run first=0 count=60 seed directory='' status=0
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --report) mode=report ;;
            --first) first=${2:-} && shift ;;
            --count) count=${2:-} && shift ;;
            --replay) mode=replay first=${2:-} count=1 && shift ;;
            --package) package_file=${2:-} && shift && { [ -f "$package_file" ] || die "the package $package_file does not exist"; } ;;
            -*) usage >&2; exit 2 ;;
            *) directory=$1 ;;
        esac
        shift
    done
    [[ "$first $count" =~ ^(0|[1-9][0-9]*)\ [1-9][0-9]*$ && ($mode = replay || -n $directory) ]] || { usage >&2; exit 2; }
    [ "$mode" != report ] || { run_python report "$directory"; exit; }
    setup_hosts
    [ "$mode" != replay ] || { run_case "$first" "$hosts_work"; exit; }
    mkdir -p "$directory" || exit
    for ((seed = first; seed < first + count; seed++)); do
        # The lock on the transcript claims the seed.
        # shellcheck disable=SC2094 # descriptor 9 is only locked
        (
            flock --nonblock 9 && [ ! -e "$directory/$seed.json" ] || exit 0
            run_with_timeout 600 run_case "$seed" "$directory" >"$directory/$seed.txt" 2>&1 9>&- ||
                { log "$seed could not be run; see $directory/$seed.txt"; exit 1; }
            tail -n 1 "$directory/$seed.txt"
        ) 9>>"$directory/$seed.txt" || status=1
    done
    run_python report "$directory" && exit "$status"
}

main "$@"
