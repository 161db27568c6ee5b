# shellcheck shell=bash
# The layout kubeadm and its scenarios. Each host has containerd, a kubelet, and the static pods of etcd and the API server.
# As in a real cluster, a kubelet talks to the API server on its host, and that only to the etcd on its host.
# shellcheck disable=SC2016,SC2034,SC2154 # variables expand on the test host, or are shared with test.sh

etcd_manifest=/etc/kubernetes/manifests/etcd.yaml

scenario_kubeadm_daily_work() {
    assert check_well_kept_cluster
    assert exits_with 0 ctl host1 prefixes
    assert output_contains /registry
    assert exits_with 0 api host1 /metrics
    assert output_contains etcd_agent_
    assert run_runbook 'Use the agent with kubeadm'
    assert exits_with 0 ctl host1 backup now
    assert output_contains verified
    assert await 60 on_host_quietly host1 journalctl -u etcd-agent-backup@rehearsal -g 'rehearsal skipped'
    assert exits_with 0 ctl host1 defragment --cluster -y
}

# The database is too large to be read from the snapshot's stream, so the agent must find the pod's file.
scenario_kubeadm_inspection() {
    local i
    for i in {1..8}; do head -c 1000000 /dev/zero | check etcdctl_with_long_timeout host1 put /large >/dev/null || abort; done
    assert exits_with 0 ctl host1 prefixes
    log "$output"
    assert output_lacks 'not measured'
    assert grep -qE '6.7 MiB +1 +8  /large$' <<<"$output"
    assert exits_with 0 ctl host1 prefixes /registry/
    log "$output"
    assert exits_with 0 ctl host1 get /registry/namespaces/default
    log "$output"
    assert output_contains 'kind: Namespace'
    assert output_contains 'name: default'
}

scenario_kubeadm_refusals() {
    local command
    for command in restart stop start 'recover --yes' 'rebuild --yes' 'leave --yes' 'rolling-restart -y'; do
        # shellcheck disable=SC2086 # split into arguments
        assert exits_with 3 ctl host1 $command
        assert output_contains /usr/share/doc/etcd-agent/kubernetes.md
    done
}

# Even an identical copy is another pod to the kubelet, which restarts etcd. An editor's hidden file is no danger.
scenario_kubeadm_stray_manifest() {
    expected_down=(host2)
    assert on_host host2 cp "$etcd_manifest" /etc/kubernetes/manifests/.etcd.yaml.swp
    assert has_no_warning host2
    assert exits_with 0 on_host host2 etcd-agent --check-config
    assert output_lacks 'kubelet may run'
    assert on_host host2 cp "$etcd_manifest" "$etcd_manifest.bak"
    assert mentions host2 'kubelet may run .*etcd.yaml.bak'
    assert run_printed host2 'mv --backup'
    assert on_host host2 rm /etc/kubernetes/manifests/.etcd.yaml.swp
    assert stop_pod host2
    assert start_pod host2
}

scenario_kubeadm_restored_disk() {
    assert select_pod_victim
    assert restore_pod_disk "$victim"
    assert mentions host1 "$victim is down because its data was rolled back"
    assert mentions "$victim" 'tocommit.*kubeadm join'
    assert paste_steps "$victim"
    assert await 60 is_healthy_voter "$victim"
    assert hashes_are_equal
}

scenario_kubeadm_wiped_disk() {
    expected_down=(host3)
    assert make_leader host1
    assert wipe_pod_disk host3
    assert mentions host1 'host3 is down because its data is missing'
    assert run_runbook 'Replace a kubeadm member'
    assert await 60 is_healthy_voter host3
    assert hashes_are_equal
}

scenario_kubeadm_wrong_flag() {
    assert select_pod_victim
    assert await 120 has_saved_manifest "$victim"
    assert misspell_pod_flag "$victim"
    assert mentions host1 "$victim is down because etcd rejects its settings.*SNAPSHOT_CUONT"
    assert mentions "$victim" 'not defined: -snapshot-cuont.*last-good-manifest'
    assert paste_steps "$victim"
}

# The saved manifest first has --force-new-cluster, which must not be offered. etcd never runs with that flag.
scenario_kubeadm_undo_is_safe() {
    local saved=/var/lib/etcd-agent/last-good-manifest.yaml failed=/etc/kubernetes/etcd.yaml.failed step kubelet
    assert select_pod_victim
    assert await 120 has_saved_manifest "$victim"
    assert stop_agent "$victim"
    assert misspell_pod_flag "$victim"
    assert on_host "$victim" sed -i 's/^\( *- \)etcd$/&\n\1--force-new-cluster/' "$saved"
    assert on_host "$victim" grep -q force-new-cluster "$saved"
    assert start_agent "$victim"
    assert mentions "$victim" 'not defined: -snapshot-cuont'
    assert mentions "$victim" "Changed on $victim since it last worked"
    assert output_lacks last-good-manifest

    assert on_host "$victim" sh -c 'sed -i /force-new-cluster/d "$1" && systemctl restart etcd-agent' sh "$saved"
    assert mentions "$victim" 'not defined: -snapshot-cuont.*last-good-manifest'
    step=$(printed_steps | grep -F last-good-manifest | sed -n '1s/^[^:]*: //p')
    kubelet=$(main_pid host1 kubelet)
    assert exits_with 1 on_host host1 sh -c "$step"
    assert [ "$(main_pid host1 kubelet)" = "$kubelet" ]
    assert exits_with 0 on_host "$victim" sh -c "$step"
    assert exits_with 1 on_host "$victim" sh -c "$step"
    assert on_host "$victim" grep -q snapshot-cuont "$failed"
    assert await 120 member_is_healthy "$victim"
}

# The kubelet starts no pod, so the last log is that of a healthy etcd. The agent restarts too, as after a reboot.
scenario_kubeadm_invalid_manifest() {
    assert select_pod_victim
    assert await 120 has_saved_manifest "$victim"
    assert stop_pod "$victim"
    assert on_host "$victim" sh -c 'echo "[" >>"$1" && systemctl restart kubelet etcd-agent' sh "$etcd_manifest"
    assert mentions "$victim" 'not valid YAML.*last-good-manifest'
    assert paste_steps "$victim"
}

scenario_kubeadm_stopped_kubelet() {
    assert select_pod_victim
    assert stop_pod "$victim"
    assert mentions "$victim" 'kubelet is not running'
    assert paste_steps "$victim"
}

scenario_kubeadm_expired_certificate() {
    assert select_pod_victim
    assert expire_pod_certificates "$victim"
    assert mentions host1 "$victim.*expired"
    assert mentions "$victim" 'expired.*kubeadm certs renew'
    assert paste_steps "$victim"
}

# The one member that is left has the latest data.
scenario_kubeadm_restore_backup() {
    local name
    assert exits_with 0 etcdctl_with_long_timeout host1 put /restored before
    assert stop_pod host2
    assert stop_pod host3
    assert exits_with 0 ctl host1 backup now
    for name in "${cluster_hosts[@]}"; do
        assert cp "$(host_root host1)$(grep -oE '/var/[^ ]*[.]db[.]unverified' <<<"$output" | head -n 1)" "$(host_root "$name")/root/backup.db"
    done
    assert run_runbook 'Restore a backup with kubeadm'
    assert mentions host1 accept-rollback
    assert run_runbook 'Accept the restored cluster'
    assert restore_cluster_state
    assert exits_with 0 etcdctl_with_long_timeout host3 get /restored
    assert output_contains before
}

# paste_steps HOST: runs the commands that "health" prints there, without the alternatives.
paste_steps() {
    local steps name command
    steps=$(ctl "$1" health -o json | python3 -c '
import json, sys
for step in json.load(sys.stdin)["next"]:
    if "condition" not in step:
        print(step.get("target", {"names": sys.argv[1:]})["names"][0], step["command"])' "$1")
    [ -n "$steps" ] || abort "health on $1 has no steps"
    while read -r name command; do
        log "$name# $command"
        # An operator would answer the prompt.
        [[ $command != 'etcd-agentctl remove '* ]] || command+=' --yes'
        assert exits_with 0 on_host "$name" sh -c "$command" </dev/null
        assert output_lacks 'etcd-agentctl join'
    done <<<"$steps"
}

has_saved_manifest() { on_host "$1" cmp -s "$etcd_manifest" /var/lib/etcd-agent/last-good-manifest.yaml; }

# --- Faults ----------------------------------------------------------------------------------------

# host1 is never the victim, because kubeadm needs its API server for the repair.
select_pod_victim() {
    victim=host2
    [ "$(leader_host)" != host2 ] || victim=host3
    expected_down=("$victim")
}

# stop_pod HOST: a kubelet may ignore that a manifest is gone, so it is stopped instead. The API server is killed too:
# without its etcd it hangs, and delays the kubelet's next start of a pod by up to two minutes.
stop_pod() {
    on_host "$1" sh -c 'systemctl stop kubelet && for pid in $(pidof kube-apiserver etcd); do kill -KILL "$pid" || true; done' &&
        await 60 pod_is_stopped "$1"
}

pod_is_stopped() { ! on_host_quietly "$1" pidof etcd; }

# start_pod HOST: a new kubelet has forgotten the back-off.
start_pod() { on_host "$1" systemctl start kubelet && await 120 member_is_healthy "$1"; }

# start_failing_pod HOST PATTERN: waits until etcd logs that error.
start_failing_pod() {
    assert touch "$hosts_work/$1/started"
    assert on_host "$1" systemctl start kubelet
    await 120 pod_has_logged "$@" || fail "etcd on $1 did not log '$2': $(tail -n 3 "$(host_root "$1")"/var/log/pods/kube-system_etcd-*/etcd/*.log)"
}

pod_has_logged() {
    [ -n "$(find "$(host_root "$1")/var/log/pods" -path '*/etcd/*.log' -newer "$hosts_work/$1/started" -exec grep -lsE -- "$2" {} +)" ]
}

# restore_pod_disk HOST: like roll_back, so HOST must not be the leader.
restore_pod_disk() {
    local leader
    leader=$(leader_host) && [ "$leader" != "$1" ] && stop_pod "$1" && on_host "$1" cp -aT /var/lib/etcd /var/lib/snapshot &&
        start_pod "$1" && write_filler_keys "$leader" && await 60 has_applied "$1" "$(status_field "$leader" raftAppliedIndex)" &&
        stop_pod "$1" && replace_directory "$1" /var/lib/etcd /var/lib/snapshot && start_failing_pod "$1" 'tocommit.* is out of range'
}

# wipe_pod_disk HOST: HOST must not be host1, which may create a second cluster.
wipe_pod_disk() { stop_pod "$1" && on_host "$1" rm -r /var/lib/etcd && start_failing_pod "$1" '"level":"(fatal|panic)"'; }

misspell_pod_flag() {
    stop_pod "$1" && on_host "$1" sed -i s/--snapshot-count/--snapshot-cuont/ "$etcd_manifest" && start_failing_pod "$1" 'not defined: -snapshot-cuont'
}

# expire_pod_certificates HOST: kubeadm's certificates all expire on the same day. Open connections outlive them, so etcd
# is restarted.
expire_pod_certificates() {
    local name directory
    directory=$(host_root "$1")/etc/kubernetes/pki/etcd
    assert stop_pod "$1"
    for name in server peer healthcheck-client; do
        openssl x509 -x509toreq -in "$directory/$name.crt" -key "$directory/$name.key" -copy_extensions copy -ext subjectAltName,keyUsage,extendedKeyUsage |
            openssl x509 -req -CA "$ca_directory/ca.pem" -CAkey "$ca_directory/ca-key.pem" -days 0 -copy_extensions copy \
                -out "$directory/$name.new" 2>/dev/null || abort
        assert mv "$directory/$name".{new,crt}
    done
    start_failing_pod "$1" 'bad certificate|expired certificate'
}
