# shellcheck shell=bash
# Helpers that change the members of the test cluster, or create it anew.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

# Discards what the observer has seen of the former cluster, and has it watch a restart in the new one.
ends_with_new_cluster() {
    expected_down=(host3)
    assert await_idle_cluster && assert collect_report && assert exits_with 0 ctl host3 restart --settle 0
}

raft_term() { etcdctl_with_long_timeout "$1" endpoint status -w fields | grep RaftTerm; }

# rebuild [BACKUP]: runs the rebuild or the restore, and the command that it prints. The hosts crashed under load, so any
# of them may have writes that are lost.
rebuild() {
    local name result subcommand=rebuild
    [ $# -eq 0 ] || subcommand=restore
    exits_with 0 ctl host1 "$subcommand" --accept-loss "$(IFS=,; echo "${cluster_hosts[*]}")" --settle 0 "$@" || return 1
    result=$output
    reported_revision=$(sed -n 's/.* restoring .* (revision \([0-9]*\), applied index .*/\1/p' <<<"$output")
    for name in "${cluster_hosts[@]:1}"; do
        output=$result
        consent=$name run_printed_step "$name" "etcd-agentctl join $(client_url host1)" || return 1
    done
}

# Enables etcd again and waits until the cluster is healthy. Discards the observer's report, because the outages
# and lost writes that it lists are expected.
restore_cluster_state() {
    local name
    [ "$cluster_layout" = kubeadm ] || for name in "${cluster_hosts[@]}"; do on_host "$name" systemctl enable -q etcd || return 1; done
    await_idle_cluster && collect_report && hashes_are_equal && etcdctl_with_long_timeout host1 del --prefix /tracked/ >/dev/null
}

add_learner() { etcdctl_with_long_timeout "${cluster_hosts[0]}" member add "$1" --learner --peer-urls "https://$(host_address "$1"):2380" >/dev/null 2>&1; }

# create_spare_host [bootstrapped]: boots a host with an agent, and stores its name in $spare. Starting its etcd
# without data would form a single-member cluster. With "bootstrapped", etcd is already running such a cluster with its
# default settings, as it does after Debian's package is installed.
create_spare_host() {
    local number
    for number in 1 2 3 4 5 6 7 8; do
        spare=host$number
        [ -e "$hosts_work/$spare" ] || break
    done
    assert create_etcd_host "$spare"
    assert host_boot "$spare"
    assert on_host "$spare" systemctl enable -q etcd
    [ $# = 0 ] || assert on_host "$spare" systemctl start etcd
    member_settings "$spare" "$spare" >"$(host_root "$spare")/etc/default/etcd"
    install_agent "$spare"
}

# join_cluster HOST [REPLACED OPTION…]: joins through a member that stays in the cluster.
join_cluster() {
    local name old_files
    for name in "${cluster_hosts[@]}"; do [ "$name" = "${2:-}" ] || break; done
    old_files=$(unit_files "$1")
    assert exits_with 0 ctl "$1" join "$(client_url "$name")" ${2:+--replace "$2"} "${@:3}" --yes --settle 0
    set_cluster_hosts "${cluster_hosts[@]}" "$1"
    [ $# = 1 ] || assert forget_member "$2"
    assert is_healthy_voter "$1" && assert hashes_are_equal && assert [ "$(unit_files "$1")" = "$old_files" ]
}

# forget_member HOST: checks that the host is no longer a member, and removes it from $cluster_hosts.
forget_member() {
    local name others=()
    for name in "${cluster_hosts[@]}"; do [ "$name" = "$1" ] || others+=("$name"); done
    set_cluster_hosts "${others[@]}"
    [ "$(member_list | awk -F', ' '{ print $3 }' | sort)" = "$(printf '%s\n' "${others[@]}" | sort)" ] ||
        fail "expected the members ${others[*]}: $(member_list)"
}

grant_root_role() {
    local user
    for user; do etcdctl_step host1 user add "$user" --no-password && etcdctl_step host1 user grant-role "$user" root || return 1; done
}

step_on_each() { local name; for name in "${cluster_hosts[@]}"; do run_step "$1" "$name" || return 1; done; }
run_step() { output=$(on_host "$2" timeout 90 sh -ec "$1" 2>&1) || record_failed_step "$2: $1: exit status $?"; }

# etcdctl_step HOST ARGUMENTS…: stores the output in $output. etcd rejects a membership change until the members have
# been connected for five seconds, and a promotion until the learner has caught up, so playbooks wait for that.
etcdctl_step() {
    local status
    { await 60 etcdctl_gets_final_answer "$@" && [ "$status" = 0 ]; } || record_failed_step "$1: etcdctl ${*:2}"
}

etcdctl_gets_final_answer() {
    output=$(etcdctl_with_long_timeout "$@" 2>&1)
    status=$?
    [[ $output != *'unhealthy cluster'* && $output != *'in sync with leader'* ]]
}

record_failed_step() {
    printf 'failed on %s: %s\n' "$1" "$output" >>"$state_file"
    return 1
}

# upload_file FILE PATH HOST
upload_file() { cp "$1" "$(host_root "$3")$2"; }

# reset_etcd_cluster [COMMAND…]: bootstraps a cluster on the running hosts, which is much faster than recreating them.
# The agent stays installed, but has no state, and none of its units runs.
reset_etcd_cluster() {
    for_each_host reset_etcd_host && for_each_host "${@:-true}" && for_each_host start_reset_etcd &&
        exits_with 0 etcdctl_with_long_timeout host1 put /app/config original
}

# etcd is killed, because a leader would try for seconds to hand over to members that are stopping too.
reset_etcd_host() {
    exits_with 0 on_host "$1" sh -c 'systemctl disable --now etcd-agent-guard && systemctl stop etcd-agent || exit
        systemctl stop --no-block etcd; systemctl kill -s KILL etcd; systemctl stop etcd; systemctl reset-failed
        ! mountpoint -q /data || umount /data || exit
        rm -f /etc/systemd/system/etcd-client.service && find /var/lib/etcd /var/lib/etcd-agent -mindepth 1 -delete' &&
        install_etcd "$1" "${etcd_binaries/#packaged/$hosts_base/usr/bin}" && layout_debian "$1"
}

start_reset_etcd() { on_host "$1" sh -c 'systemctl daemon-reload && systemctl start etcd'; }
has_no_leader() { [ -z "$(status_field "$1" leader)" ]; }

# make_leader HOST: transfers leadership to this member.
make_leader() {
    local leader
    leader=$(leader_host) || return 1
    [ "$leader" = "$1" ] || { etcdctl_with_long_timeout "$leader" move-leader "$(member_id "$1")" >/dev/null && await_idle_cluster; }
}

other_host() { if [ "$1" = host1 ]; then echo host2; else echo host1; fi; }
