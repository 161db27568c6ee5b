#!/usr/bin/env bash
# Times each reading command beside what a user would type instead. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib/variables.sh
. "$here/../host-tests/lib.sh"
# shellcheck source=agent/benchmarks/statistics.sh
. "$here/statistics.sh"
# shellcheck source=agent/benchmarks/variants.sh
. "$here/variants.sh"

usage() {
    cat <<'END'
usage: bash agent/benchmarks/commands.sh [--mib N] [--value-bytes N] [--rounds N] [--package FILE] [PATTERN]

Starts three hosts with a real systemd and etcd over TLS, and an operator's host. Times each command that changes nothing,
on a member, through the API over the socket and over TLS, and over SSH. Where a user has another way to do the same job,
the two take turns. Prints a table of the medians and their ratio, and the agents' peak memory. Requires root on Debian.
The benchmark fails if a command fails, but not if the agent is slower.

  --mib N           the size of the database (default: 500). The machine needs six times that in memory. The listings
                    cover at most 512 MiB of it, because etcdctl takes them in one response
  --value-bytes N   the size of each value (default: 4000)
  --rounds N        default: 5
  --package FILE    the .deb to measure (default: the one that packaging/package.sh has built)
  PATTERN           time only the rows whose name matches this regular expression
END
}

# Each row has a name, the host on which it runs, the agent's way, and any other way. The lines are for the shell of
# that host, with the variables of print_environment.
# shellcheck disable=SC2016
rows=(
    'health|member|etcd-agentctl health|etcdctl endpoint health --cluster'
    'members|member|etcd-agentctl members|etcdctl endpoint status --cluster'
    'leases|member|etcd-agentctl leases|etcdctl lease list'
    'get|member|etcd-agentctl get /large/000000002|etcdctl get /large/000000002'
    'diagnose|member|etcd-agentctl diagnose|'
    'history|member|etcd-agentctl history|'
    'lock|member|etcd-agentctl lock|'
    'rolling-restart --dry-run|member|etcd-agentctl rolling-restart --dry-run|'
    'keys --keys-only|member|etcd-agentctl keys --keys-only $prefix|etcdctl get --prefix --keys-only $prefix'
    'keys|member|etcd-agentctl keys $prefix|etcdctl get --prefix $prefix'
    'get --prefix|member|etcd-agentctl get --prefix $prefix|etcdctl get --prefix $prefix'
    'get --prefix -o json|member|etcd-agentctl get --prefix -o json $prefix|etcdctl get --prefix -w json $prefix'
    'prefixes|member|etcd-agentctl prefixes|etcdctl get --prefix --keys-only /'
    'snapshot|member|etcd-agentctl snapshot /srv/new.db|etcdctl snapshot save /srv/new.db && etcdutl snapshot status /srv/new.db'
    'backup now|member|etcd-agentctl backup now|etcdctl snapshot save /srv/new.db && etcdutl snapshot status /srv/new.db'
    'db check|member|etcd-agentctl db check --file /srv/old|sha256sum /srv/old && etcdutl snapshot status /srv/old'
    'db hash|member|etcd-agentctl db hash --file /srv/old|'
    'prefixes --file|member|etcd-agentctl prefixes --file /srv/old|'
    'socket: /v1/health|member|curl $socket/v1/health?fresh=true|etcdctl endpoint health --cluster'
    'socket: /v1/keys|member|curl "$socket/v1/keys?keysOnly=true&prefix=$prefix"|etcdctl get --prefix --keys-only $prefix'
    'TLS: /v1/health|operator|curl $tls/v1/health?fresh=true|etcdctl endpoint health --cluster'
    'TLS: /v1/keys|operator|curl "$tls/v1/keys?keysOnly=true&prefix=$prefix"|etcdctl get --prefix --keys-only $prefix'
    'SSH: health, three hosts|operator|etcd-agentctl --host $hosts health|for host in 1 2 3; do ssh host$host ". ./environment && etcdctl endpoint health"; done'
    'SSH: keys --keys-only|operator|etcd-agentctl --host ssh://host3 keys --keys-only $prefix|ssh host3 ". ./environment && etcdctl get --prefix --keys-only $prefix"'
)

# Prints the longest prefix of write-database.py's keys that has all of them, or else at most 512 MiB.
find_prefix() {
    local digits=9 keys=1
    [ "$mib" -gt 512 ] || { echo /large/ && return; }
    while [ $((keys * 10 * (value_bytes + 70))) -le $((512 << 20)) ]; do digits=$((digits - 1)) keys=$((keys * 10)); done
    printf '/large/%0*d\n' "$digits" 0
}

print_environment() {
    cat <<END
export ETCDCTL_ENDPOINTS=$(client_url "$subject") ETCDCTL_COMMAND_TIMEOUT=10m
export ETCDCTL_CACERT=/root/ca.pem ETCDCTL_CERT=/root/client.pem ETCDCTL_KEY=/root/client-key.pem
prefix=$(find_prefix) hosts=ssh://host1,ssh://host2,ssh://host3 socket=http://agent tls=https://$subject:2390
curl() {
    case \$1 in
        http:*) command curl -fsS --unix-socket /run/etcd-agent/agent.sock "\$1" ;;
        *) command curl -fsS --cacert \$ETCDCTL_CACERT --cert \$ETCDCTL_CERT --key \$ETCDCTL_KEY "\$1" ;;
    esac
}
END
}

equip_host() {
    cp "$ca_directory"/{ca,client,client-key}.pem "$(host_root "$1")/root/" && print_environment >"$(host_root "$1")/root/environment"
}

listen_with_tls() {
    local ssl=/etc/ssl/etcd/ssl
    restart_agent_with "$subject" "Environment=ETCD_AGENT_LISTEN=$(host_address "$subject"):2390 ETCD_AGENT_LISTEN_CACERT=$ssl/ca.pem" \
        "Environment=ETCD_AGENT_LISTEN_CERT=$ssl/member-$subject.pem ETCD_AGENT_LISTEN_KEY=$ssl/member-$subject-key.pem" \
        Environment=ETCD_AGENT_REMOTE_INSPECT=cn:client
}

# shellcheck disable=SC2034,SC2154 # variables are shared with lib.sh
create_hosts() {
    host_packages=("${tool_image_packages[@]}")
    setup_environment 3.5
    disk=$(mktemp -d /var/tmp/etcd-agent-disk.XXXXXX)
    trap 'teardown; rm -rf "$disk"' EXIT
    { cluster_create debian 3 "$etcd_binaries" && create_large_database "$value_bytes" && cluster_boot; } || die "cannot create the hosts"
    { for_each_host install_agent && for_each_host disable_rehearsal && listen_with_tls; } || die "cannot install the package"
    { create_operator && install_etcd "$admin_host" "$etcd_binaries"; } || die "cannot create the operator's host"
    { for_each_host equip_host && equip_host "$admin_host" && await_idle_cluster && make_leader host1; } || die "the cluster is not ready"
    run_line "$subject" 'etcdctl snapshot save /srv/old' >/dev/null
}

# run_line HOST LINE: prints its duration in milliseconds. The time is taken on the host, so that entering it does not count.
run_line() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host "$1" bash -c '. /root/environment; start=$EPOCHREALTIME; (eval "$1") >/dev/null || exit
        echo $(((${EPOCHREALTIME/./} - ${start/./} + 500) / 1000))' bash "$2" </dev/null 2>"$hosts_work/line.err" ||
        die "'$2' failed: $(tail -n 20 "$hosts_work/line.err")"
}

# measure ours|theirs
measure() {
    delete_snapshots
    sync --file-system "$disk"
    run_line "$host" "${lines[$1]}" >>"$hosts_work/times-$1"
}

# shellcheck disable=SC2154 # set by admin.sh
print_row() {
    local name host ours theirs
    IFS='|' read -r name host ours theirs <<<"$1"
    [[ $name =~ $pattern ]] || return 0
    local -A lines=([ours]=$ours [theirs]=$theirs)
    if [ "$host" = member ]; then host=$subject; else host=$admin_host; fi
    rm -f "$hosts_work"/times-*
    alternate measure ours ${theirs:+theirs}
    ours=$(median <"$hosts_work/times-ours")
    [ -z "$theirs" ] || theirs=$(median <"$hosts_work/times-theirs")
    awk -v name="$name" -v ours="$ours" -v theirs="$theirs" \
        'BEGIN { printf "%-28s %8d %s\n", name, ours, theirs ? sprintf("%8d %6.2f", theirs, ours / theirs) : "" }'
}

main() {
    local row
    mib=500 value_bytes=4000 rounds=5 pattern=''
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --mib) mib=${2:-}; [ "$mib" -ge 1 ] 2>/dev/null || die "--mib needs a number"; shift 2 ;;
            --value-bytes) value_bytes=${2:-}; [ "$value_bytes" -ge 1 ] 2>/dev/null || die "--value-bytes needs a number"; shift 2 ;;
            --rounds) rounds=${2:-}; [ "$rounds" -ge 1 ] 2>/dev/null || die "--rounds needs a number"; shift 2 ;;
            --package) package_file=${2:-}; [ -f "$package_file" ] || die "--package needs a .deb"; shift 2 ;;
            -*) usage >&2; exit 2 ;;
            *) pattern=$1; shift ;;
        esac
    done
    create_hosts
    printf '%s, %s MiB, values of %s bytes; medians of %s in milliseconds\n' "${agent_package##*/}" "$mib" "$value_bytes" "$rounds"
    printf '%-28s %8s %8s %6s\n' '' agent other ratio
    for row in "${rows[@]}"; do print_row "$row"; done
    for_each_host log_peak_memory
}

main "$@"
