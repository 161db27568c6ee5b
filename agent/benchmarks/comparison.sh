#!/usr/bin/env bash
# Compares the agent with Ansible, a shell loop and etcdctl, by what a client of etcd feels. See --help.
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib/variables.sh
. "$here/../host-tests/lib.sh"
# shellcheck source=agent/benchmarks/variants.sh
. "$here/variants.sh"

usage() {
    cat <<'END'
usage: bash agent/benchmarks/comparison.sh [--rounds N] [--etcd VERSION] [--package FILE] [--output DIRECTORY]
                                               [--mib N | --backup-mib N | --restarts]
       bash agent/benchmarks/comparison.sh --report [--output DIRECTORY]

Starts three hosts with a real systemd and etcd over TLS, and an operator's host. While a client writes, reads,
watches and holds leases, runs:
  rolling restart   a shell loop, an Ansible play, and etcd-agentctl rolling-restart with and without --settle 0s,
                    and as on a host that cannot close connections
  patch day         an Ansible play, and etcd-agentctl rolling-restart --reboot
  backup            etcdctl snapshot save and status, and etcd-agentctl backup now
  defragmentation   etcdctl defrag, and etcd-agentctl defragment --cluster
  single member     systemctl restart, and etcd-agentctl restart --allow-outage
The database has 700 MiB and 100 MiB for the defragmentation, and 300 MiB for the other tasks.
Prints a table of what the client has felt, the elections and the duration, and draws a chart.
README.md, beside this script, defines them. Requires root on Debian, and takes about eight minutes per round.
Installs matplotlib and Go if they are missing, and downloads etcd's client as a Go module.
The benchmark fails if a command fails or an acknowledged write is lost, but not if the agent loses a comparison.

  --rounds N           default: 3. With a multiple of three, each host begins as the leader equally often
  --etcd VERSION       default: 3.6, which waits for its watches at a stop. 3.4 does not
  --restarts           only restart, with a database of 16 MiB
  --mib N              only defragment, with a database of this size
  --backup-mib N       only back up, with a database of this size. Also tries etcd's own way to compare a hash
  --package FILE       the .deb to measure (default: the one that packaging/package.sh has built)
  --output DIRECTORY   for comparison.tsv and comparison.svg (default: packaging/target/benchmarks)
  --report             only print the table and draw the chart, from comparison.tsv
END
}

# The task and the contender of each variant, as the report names them.
declare -A labels=(
    [loop]=$'Rolling restart\tShell loop'
    [restart_play]=$'Rolling restart\tAnsible, serial: 1'
    [default_rollout]=$'Rolling restart\tetcd-agent'
    [rollout]=$'Rolling restart\tetcd-agent, --settle 0s'
    [waiting_rollout]=$'Rolling restart\tetcd-agent, without ss'
    [systemctl]=$'Single member\tsystemctl restart'
    [restart]=$'Single member\tetcd-agent'
    [patch_play]=$'Patch day\tAnsible, serial: 1'
    [patch]=$'Patch day\tetcd-agent'
    [save_and_status]=$'Backup\tetcdctl snapshot save, status'
    [save_and_hash]=$'Backup\tThe same, and endpoint hashkv'
    [backup]=$'Backup\tetcd-agent'
    [defrag]=$'Defragmentation, SIZE MiB\tetcdctl defrag'
    [defragment]=$'Defragmentation, SIZE MiB\tetcd-agent'
    [idle]=$'No maintenance\tControl'
)

# The first variant of each task is the baseline of its ratios.
variants=(loop restart_play default_rollout rollout waiting_rollout patch_play patch save_and_status backup idle)

# Stands in for "apt-get upgrade", because the hosts cannot reach a mirror. It does not restart etcd.
patch_command='dpkg-reconfigure -f noninteractive ca-certificates'

# Debian's interpreter, which finds Debian's modules even if another one is first in the PATH.
python=/usr/bin/python3

variant_restart_play() { run_play rolling-restart.yml; }
variant_default_rollout() { ctl host1 rolling-restart -y --reason 'benchmark'; }
variant_waiting_rollout() { variant_default_rollout; }
variant_systemctl() { on_host "$subject" systemctl restart etcd; }
variant_restart() { ctl "$subject" restart --allow-outage; }
variant_patch_play() { run_play patch-day.yml -e "patch_command='$patch_command'"; }
variant_patch() { on_admin sh -c "etcd-agentctl --host ssh://ops@host1,ssh://ops@host2,ssh://ops@host3 rolling-restart --reboot -y -- $patch_command"; }
variant_defrag() { host_etcdctl host1 host1 --command-timeout 10m defrag --cluster; }
variant_defragment() { ctl host1 defragment --cluster -y; }
# shellcheck disable=SC2016 # expanded on the test host
variant_save_and_status() { variant_save && on_host "$subject" sh -c '$(command -v etcdutl || echo etcdctl) snapshot status "$1"' sh "$snapshot_file"; }
variant_save_and_hash() { variant_save_and_status && host_etcdctl "$subject" "$(other_follower)" --command-timeout 10m endpoint hashkv; }
other_follower() { printf '%s\n' "${cluster_hosts[@]}" | grep -vxF -e "$subject" -e "$(leader_host)" | head -n 1; }
variant_idle() { sleep 10; }

run_play() { on_admin env --chdir=/root/comparison ansible-playbook -i inventory.yml "$@"; }

require_matplotlib() {
    "$python" -c 'import matplotlib' 2>/dev/null && return
    log "Installing python3-matplotlib"
    apt-get update -qq
    apt-get install -y -qq --no-install-recommends python3-matplotlib >/dev/null || die "the chart needs python3-matplotlib"
}

# The version of etcd's client is old enough for the Go of Debian 12.
build_client() (
    log "Building the client"
    mkdir "$hosts_work/client" && cd "$hosts_work/client" || return 1
    cp "$root/agent/benchmarks/comparison/client.go" .
    printf 'module client\ngo 1.19\nrequire go.etcd.io/etcd/client/v3 v3.5.9\n' >go.mod
    CGO_ENABLED=0 go build -mod=mod -trimpath
)

create_hosts() {
    # shellcheck disable=SC2034,SC2154 # shared with lib.sh
    host_packages=("${tool_image_packages[@]}")
    setup_environment "$etcd_minor"
    tool_packages+=([go]=golang-go)
    require go
    build_client || die "cannot build the client"
    disk=$(mktemp -d /var/tmp/etcd-agent-disk.XXXXXX)
    trap 'teardown; rm -rf "$disk"' EXIT
    cluster_create debian 3 "$etcd_binaries" || die "cannot create the hosts"
    create_large_database || die "cannot create the database"
    log "Starting the hosts, and installing ${agent_package##*/}"
    cluster_boot || die "the hosts failed to boot"
    for_each_host install_agent || die "cannot install the package"
    for_each_host disable_rehearsal || die "cannot disable the rehearsal"
    create_operator || die "cannot create the operator's host"
    # shellcheck disable=SC2154 # set by admin.sh
    cp -r "$here/comparison" "$(host_root "$admin_host")/root/" || die "cannot copy the plays"
}

# shrink_database MIB: deletes the last of the keys that write-database.py has created, which take 4 KiB each.
shrink_database() {
    log "Shrinking the database to $1 MiB"
    for (( ; mib > $1; mib -= 100)); do
        etcdctl_with_long_timeout host1 del "$(printf '/large/%09d' $(((mib - 100) * 256 + 2)))" /large0 &>/dev/null || die "cannot delete keys"
    done
    delete_client_keys
    variant_defrag >/dev/null || die "cannot defragment"
}

# Keeps the size of the database the same for each measurement.
delete_client_keys() {
    etcdctl_with_long_timeout "$subject" del --prefix /comparison/ >/dev/null || die "cannot delete the client's keys"
    etcdctl_with_long_timeout "$subject" put /comparison/end '' >/dev/null || die "cannot write a new revision"
    etcdctl_with_long_timeout "$subject" compact --physical "$(status_field "$subject" revision)" >/dev/null || die "cannot compact the history"
}

# The first run of either tool after its installation is slower.
warm_up() {
    local variant
    log "Warming up"
    for variant in rollout restart_play; do
        await_idle_cluster || die "the cluster is not ready for $variant"
        run_variant "$variant"
    done
}

# run_variant VARIANT: sets $duration. Meanwhile, boots each host that shuts down, which a container does not do by itself.
run_variant() {
    local pid
    (
        start_time=$EPOCHREALTIME
        "variant_$1" >"$hosts_work/variant.out" 2>&1 || exit 1
        seconds_since "$start_time" >"$hosts_work/duration"
    ) &
    pid=$!
    await 900 boots_hosts_until_exited "$pid" || die "$1 timed out: $(tail -n 30 "$hosts_work/variant.out")"
    wait "$pid" || die "$1 failed: $(tail -n 30 "$hosts_work/variant.out")"
    duration=$(<"$hosts_work/duration")
}

# start_client PREFIX: returns once it is connected to every member.
start_client() {
    local name urls=()
    for name in "${cluster_hosts[@]}"; do urls+=("$(client_url "$name")"); done
    : >"$hosts_work/client.out"
    ip netns exec "$bridge_netns" "$hosts_work/client/client" "$ca_directory" "$1" "$hosts_work/acknowledged" "${urls[@]}" \
        >"$hosts_work/client.out" &
    writer_pid=$!
    await 60 grep -qx ready "$hosts_work/client.out" || die "the client did not start"
}

stop_client() {
    kill "$writer_pid"
    wait "$writer_pid" || die "the client failed"
    writer_pid=
}

# find_lost_writes PREFIX: prints the acknowledged keys that a member lacks.
find_lost_writes() {
    local name
    for name in "${cluster_hosts[@]}"; do
        comm -23 <(sort "$hosts_work/acknowledged") <(etcdctl_with_long_timeout "$name" get --prefix --keys-only "$1" | sort)
    done
}

raft_term() { status_field "$(leader_host)" raftTerm; }

set_ss_mode() { on_host "$2" chmod "$1" /usr/bin/ss; }

# Leaves the subject's member alone in the cluster.
remove_other_members() {
    local name
    make_leader "$subject" || die "cannot make $subject the leader"
    for name in host1 host2; do
        on_host "$name" systemctl stop etcd-agent
        await 60 etcdctl_on "$subject" member remove "$(member_id "$name")" &>/dev/null || die "cannot remove $name"
    done
    set_cluster_hosts "$subject"
}

# measure VARIANT: appends a line to the results. All variants of a round begin with the same leader.
measure() {
    local leader=${cluster_hosts[(round - 1) % ${#cluster_hosts[@]}]} prefix=/comparison/$round/$1/
    local first_term elections duration requests failed slow leases events watches away
    local label=${labels[$1]/SIZE/$mib}
    log "Round $round of $rounds, ${label/$'\t'/: }"
    delete_snapshots
    delete_client_keys
    sync --file-system "$disk"
    await_idle_cluster || die "the cluster is not ready for $1"
    make_leader "$leader" || die "cannot make $leader the leader"
    first_term=$(raft_term)
    start_client "$prefix"
    [ "$1" != waiting_rollout ] || for_each_host set_ss_mode 0644
    run_variant "$1"
    [ "$1" != waiting_rollout ] || for_each_host set_ss_mode 0755
    # The client goes on for a moment, so that a command gains nothing by returning before its effects.
    sleep 2
    stop_client
    await_idle_cluster || die "the cluster is not healthy after $1"
    elections=$(($(raft_term) - first_term))
    [ -z "$(find_lost_writes "$prefix")" ] || die "acknowledged writes were lost during $1"
    read -r requests failed slow leases events watches away < <(tail -n 1 "$hosts_work/client.out")
    print_fields "$label" "$round" "$leader" "$duration" "$elections" "$requests" "$failed" "$slow" "$leases" "$events" "$watches" "$away" >>"$results"
    log "  $duration s, elections: $elections, of $requests requests $failed failed and $slow were slow, lost leases: $leases, missed events: $events, away: $away s"
}

print_fields() { (IFS=$'\t' && echo "$*"); }

print_header() {
    # shellcheck disable=SC2016 # expanded by dpkg-deb
    printf '# %s, etcd %s, ansible-core %s, three hosts on %s CPUs\n' \
        "$(dpkg-deb --show --showformat '${Package} ${Version}' "$agent_package")" \
        "$(on_host host1 etcd --version | sed -n 's/^etcd Version: //p')" \
        "$(on_admin dpkg-query --show ansible-core | grep -oE '[0-9]+[.][0-9.]+' | head -n 1)" "$(nproc)"
    print_fields task contender round leader seconds elections requests failed slow leases events watches away
}

measure_other_tasks() {
    shrink_database 300
    warm_up
    alternate measure "${variants[@]}"
    shrink_database 100
    alternate measure defrag defragment
    measure_single_member
}

measure_single_member() { remove_other_members && alternate measure systemctl restart; }

main() {
    local rounds=3 mib=700 etcd_minor=3.6 tasks=all directory=$root/packaging/target/benchmarks only_report=false results
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --rounds) rounds=${2:-}; [ "$rounds" -ge 1 ] 2>/dev/null || die "--rounds needs a number"; shift 2 ;;
            --mib) mib=${2:-}; [ "$mib" -ge 1 ] 2>/dev/null || die "--mib needs a number"; tasks=defragmentation; shift 2 ;;
            --backup-mib) mib=${2:-}; [ "$mib" -ge 1 ] 2>/dev/null || die "--backup-mib needs a number"; tasks=backup; shift 2 ;;
            --restarts) tasks=restarts mib=16; shift ;;
            --etcd) etcd_minor=${2:-}; [ -n "$etcd_minor" ] || die "--etcd needs a version"; shift 2 ;;
            --package) package_file=${2:-}; [ -f "$package_file" ] || die "--package needs a .deb"; shift 2 ;;
            --output) directory=${2:-}; [ -n "$directory" ] || die "--output needs a directory"; shift 2 ;;
            --report) only_report=true; shift ;;
            *) usage >&2; exit 2 ;;
        esac
    done
    results=$directory/comparison.tsv
    require_matplotlib
    if ! "$only_report"; then
        mkdir -p "$directory" || exit 1
        create_hosts
        print_header >"$results"
        case $tasks in
            backup) alternate measure save_and_status save_and_hash backup ;;
            restarts) alternate measure loop default_rollout waiting_rollout ;;
            *) alternate measure defrag defragment ;;
        esac
        for_each_host log_peak_memory
        [ "$tasks" != all ] || measure_other_tasks
    fi
    [ -f "$results" ] || die "there are no results in $directory"
    "$python" "$here/comparison/report.py" "$results" "$directory/comparison.svg" || exit 1
    log "The results are in $results, and the chart is comparison.svg beside it."
}

main "$@"
