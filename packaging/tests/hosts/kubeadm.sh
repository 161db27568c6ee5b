# shellcheck shell=bash
# The layout kubeadm and its scenarios. Each host has containerd, a kubelet, and the static pods of etcd and the API
# server. As in a real cluster, a kubelet talks to the API server on its host, and that only to the etcd on its host.
# Sourced after scenarios.sh, whose conventions apply.
# shellcheck disable=SC2016,SC2034,SC2154 # variables expand on the test host, or are shared with test.sh

etcd_manifest=/etc/kubernetes/manifests/etcd.yaml

scenario_kubeadm_daily_work() {
    scenario_well_kept_cluster && assert exits_with 0 ctl host1 prefixes &&
        assert output_contains /registry && assert exits_with 0 api host1 /metrics && assert output_contains etcd_agent_ &&
        assert run_runbook 'Use the agent with kubeadm' && assert exits_with 0 ctl host1 backup now && assert output_contains verified &&
        assert await 60 on_host_quietly host1 journalctl -u etcd-agent-backup@rehearsal -g 'rehearsal skipped' &&
        assert exits_with 0 ctl host1 defragment --cluster -y
}

# The database is too large to be read from the snapshot's stream, so the agent must find the pod's file.
scenario_kubeadm_inspection() {
    local i
    for i in {1..8}; do head -c 1000000 /dev/zero | assert etcdctl_with_long_timeout host1 put /large >/dev/null || return 1; done
    assert exits_with 0 ctl host1 prefixes && log "$output" && assert output_lacks 'not measured' || return 1
    assert grep -qE '6.7 MiB +1 +8  /large$' <<<"$output" || return 1
    assert exits_with 0 ctl host1 prefixes /registry/ && log "$output" || return 1
    assert exits_with 0 ctl host1 get /registry/namespaces/default && log "$output" || return 1
    assert output_contains 'kind: Namespace' && assert output_contains 'name: default'
}

scenario_kubeadm_refusals() {
    local command
    for command in restart stop start 'recover --yes' 'rebuild --yes' 'leave --yes' 'rolling-restart -y'; do
        # shellcheck disable=SC2086 # split into arguments
        assert exits_with 3 ctl host1 $command && assert output_contains /usr/share/doc/etcd-agent/kubernetes.md || return 1
    done
}

# Even an identical copy is another pod to the kubelet, which restarts etcd. An editor's hidden file is no danger.
scenario_kubeadm_stray_manifest() {
    expected_down=(host2)
    assert on_host host2 cp "$etcd_manifest" /etc/kubernetes/manifests/.etcd.yaml.swp && assert has_no_warning host2 &&
        assert exits_with 0 on_host host2 etcd-agent --check-config && assert output_lacks 'kubelet may run' &&
        assert on_host host2 cp "$etcd_manifest" "$etcd_manifest.bak" && mentions host2 'kubelet may run .*etcd.yaml.bak' &&
        assert run_printed host2 'mv --backup' && assert on_host host2 rm /etc/kubernetes/manifests/.etcd.yaml.swp &&
        assert stop_pod host2 && assert start_pod host2
}

scenario_kubeadm_restored_disk() {
    select_pod_victim && assert restore_pod_disk "$victim" && mentions host1 "$victim is down because its data was rolled back" &&
        mentions "$victim" 'tocommit.*kubeadm join' && assert paste_steps "$victim" && assert await 60 is_healthy_voter "$victim" &&
        assert hashes_are_equal
}

scenario_kubeadm_wiped_disk() {
    expected_down=(host3)
    assert make_leader host1 && assert wipe_pod_disk host3 && mentions host1 'host3 is down because its data is missing' &&
        assert run_runbook 'Replace a kubeadm member' && assert await 60 is_healthy_voter host3 && assert hashes_are_equal
}

scenario_kubeadm_wrong_flag() {
    select_pod_victim && assert await 120 has_saved_manifest "$victim" && assert misspell_pod_flag "$victim" &&
        mentions host1 "$victim is down because etcd rejects its settings.*SNAPSHOT_CUONT" &&
        mentions "$victim" 'not defined: -snapshot-cuont.*last-good-manifest' && assert paste_steps "$victim"
}

# The saved manifest first has --force-new-cluster, which must not be offered. etcd never runs with that flag.
scenario_kubeadm_undo_is_safe() {
    local saved=/var/lib/etcd-agent/last-good-manifest.yaml failed=/etc/kubernetes/etcd.yaml.failed step kubelet
    select_pod_victim && assert await 120 has_saved_manifest "$victim" && assert stop_agent "$victim" && assert misspell_pod_flag "$victim" &&
        assert on_host "$victim" sed -i 's/^\( *- \)etcd$/&\n\1--force-new-cluster/' "$saved" &&
        assert on_host "$victim" grep -q force-new-cluster "$saved" && assert start_agent "$victim" &&
        mentions "$victim" 'not defined: -snapshot-cuont' && mentions "$victim" "Changed on $victim since it last worked" &&
        assert output_lacks last-good-manifest || return 1

    assert on_host "$victim" sh -c 'sed -i /force-new-cluster/d "$1" && systemctl restart etcd-agent' sh "$saved" &&
        mentions "$victim" 'not defined: -snapshot-cuont.*last-good-manifest' || return 1
    step=$(printed_steps | grep -F last-good-manifest | sed -n '1s/^[^:]*: //p')
    kubelet=$(main_pid host1 kubelet)
    assert exits_with 1 on_host host1 sh -c "$step" && assert [ "$(main_pid host1 kubelet)" = "$kubelet" ] &&
        assert exits_with 0 on_host "$victim" sh -c "$step" && assert exits_with 1 on_host "$victim" sh -c "$step" &&
        assert on_host "$victim" grep -q snapshot-cuont "$failed" && assert await 120 member_is_healthy "$victim"
}

# The kubelet starts no pod, so the last log is that of a healthy etcd. The agent restarts too, as after a reboot.
scenario_kubeadm_invalid_manifest() {
    select_pod_victim && assert await 120 has_saved_manifest "$victim" && assert stop_pod "$victim" &&
        assert on_host "$victim" sh -c 'echo "[" >>"$1" && systemctl restart kubelet etcd-agent' sh "$etcd_manifest" &&
        mentions "$victim" 'not valid YAML.*last-good-manifest' && assert paste_steps "$victim"
}

scenario_kubeadm_stopped_kubelet() {
    select_pod_victim && assert stop_pod "$victim" && mentions "$victim" 'kubelet is not running' && assert paste_steps "$victim"
}

scenario_kubeadm_expired_certificate() {
    select_pod_victim && assert expire_pod_certificates "$victim" && mentions host1 "$victim.*expired" &&
        mentions "$victim" 'expired.*kubeadm certs renew' && assert paste_steps "$victim"
}

# The one member that is left has the latest data.
scenario_kubeadm_restore_backup() {
    local name
    assert exits_with 0 etcdctl_with_long_timeout host1 put /restored before && assert stop_pod host2 && assert stop_pod host3 &&
        assert exits_with 0 ctl host1 backup now || return 1
    for name in "${cluster_hosts[@]}"; do
        assert cp "$(host_root host1)$(grep -oE '/var/[^ ]*[.]db[.]unverified' <<<"$output" | head -n 1)" "$(host_root "$name")/root/backup.db" || return 1
    done
    assert run_runbook 'Restore a backup with kubeadm' && mentions host1 accept-rollback && assert run_runbook 'Accept the restored cluster' &&
        assert restore_cluster_state && assert exits_with 0 etcdctl_with_long_timeout host3 get /restored && assert output_contains before
}

# paste_steps HOST: runs the commands that "health" prints there, without the alternatives.
paste_steps() {
    local steps name command
    steps=$(ctl "$1" health -o json | python3 -c '
import json, sys
for step in json.load(sys.stdin)["next"]:
    if "condition" not in step:
        print(step.get("target", {"names": sys.argv[1:]})["names"][0], step["command"])' "$1")
    [ -n "$steps" ] || fail "health on $1 has no steps" || return 1
    while read -r name command; do
        log "$name# $command"
        # An operator would answer the prompt.
        [[ $command != 'etcd-agentctl remove '* ]] || command+=' --yes'
        exits_with 0 on_host "$name" sh -c "$command" </dev/null && output_lacks 'etcd-agentctl join' || return 1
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
    touch "$hosts_work/$1/started" && on_host "$1" systemctl start kubelet || return 1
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
    stop_pod "$1" || return 1
    for name in server peer healthcheck-client; do
        openssl x509 -x509toreq -in "$directory/$name.crt" -key "$directory/$name.key" -copy_extensions copy -ext subjectAltName,keyUsage,extendedKeyUsage |
            openssl x509 -req -CA "$ca_directory/ca.pem" -CAkey "$ca_directory/ca-key.pem" -days 0 -copy_extensions copy \
                -out "$directory/$name.new" 2>/dev/null && mv "$directory/$name".{new,crt} || return 1
    done
    start_failing_pod "$1" 'bad certificate|expired certificate'
}

# --- Hosts -----------------------------------------------------------------------------------------

layout_kubeadm() {
    local root binaries
    root=$(host_root "$1")
    [ -x "$cluster_binaries/etcdutl" ] || fail "the layout kubeadm needs etcd 3.5 or later" || return 1
    binaries=$(kubernetes_directory) && create_pod_images "$binaries" || return 1
    run_in_base "$root" sh -c 'dpkg --purge etcd-server etcd-client && rm -rf /var/lib/etcd && { ! id etcd || userdel etcd; }' \
        >"$hosts_work/$1/purge.log" 2>&1 || { cat "$hosts_work/$1/purge.log" >&2; return 1; }
    # Containers need an overlay, which cannot be stacked on that of the host.
    install -t "$root/usr/bin" "$binaries"/{kubeadm,kubelet} && add_volume "$1" /var/lib/containerd && add_volume "$1" /var/lib/kubelet || return 1
    # kubeadm and the kubelet take the host's address from its default route. The bridge leads nowhere.
    ip -n "ea-$run_id-$1" route add default via 10.77.0.1 || return 1
    configure_containerd "$root" && configure_kubelet "$root" && configure_kubeadm "$1" && forward_metrics "$1"
}

# kubeadm_image NAME: prints the image that kubeadm uses for etcd, kube-apiserver or pause.
kubeadm_image() { "$(kubernetes_directory)/kubeadm" config images list --kubernetes-version "$kubernetes_version" | grep -F "/$1:"; }

# create_pod_images DIRECTORY: the hosts cannot pull images, so they get archives under the names that kubeadm expects.
create_pod_images() {
    local directory=$hosts_work/images
    [ ! -e "$directory/pause.tar" ] || return 0
    mkdir -p "$directory" &&
        cc -static -include signal.h -include unistd.h -x c -o "$directory/pause" - <<<'int main(void) { signal(SIGTERM, _exit); pause(); }' &&
        create_pod_image etcd "$cluster_binaries"/etcd{,ctl,utl} && create_pod_image kube-apiserver "$1/kube-apiserver" &&
        create_pod_image pause "$directory/pause"
}

# create_pod_image NAME PROGRAM…: writes an archive in Docker's format, with the programs in /usr/local/bin. They are
# static, but kube-apiserver still needs the loader.
create_pod_image() {
    local directory=$hosts_work/images/$1.d
    install -D -t "$directory/usr/local/bin" "${@:2}" && install -D -t "$directory/lib64" /lib64/ld-linux-x86-64.so.2 &&
        tar -C "$directory" -cf "$directory/layer.tar" usr lib64 || return 1
    printf '{"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/usr/local/bin"], "Cmd": ["%s"]}, %s}\n' "$1" \
        "\"rootfs\": {\"type\": \"layers\", \"diff_ids\": [\"sha256:$(sha256sum <"$directory/layer.tar" | cut -d ' ' -f 1)\"]}" >"$directory/config.json"
    printf '[{"Config": "config.json", "RepoTags": ["%s"], "Layers": ["layer.tar"]}]\n' "$(kubeadm_image "$1")" >"$directory/manifest.json"
    tar -C "$directory" -cf "${directory%.d}.tar" manifest.json config.json layer.tar && rm -r "$directory"
}

# configure_containerd ROOT: a host is a container itself, without cgroup controllers or the right to raise limits.
configure_containerd() {
    sed -E '/modprobe|^Limit|^OOMScoreAdjust/d' "$1/lib/systemd/system/containerd.service" >"$1/etc/systemd/system/containerd.service"
    cat >"$1/etc/containerd/config.toml" <<END
version = 2

[plugins."io.containerd.grpc.v1.cri"]
disable_apparmor = true
disable_cgroup = true
disable_hugetlb_controller = true
restrict_oom_score_adj = true
sandbox_image = "$(kubeadm_image pause)"

[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
END
}

# configure_kubelet ROOT: the kubelet insists on certain kernel settings. Those belong to the machine, so it sees plain
# files instead.
configure_kubelet() {
    mkdir -p "$1"/etc/kubernetes/{manifests,sysctl}
    echo 10 >"$1/etc/kubernetes/sysctl/panic"
    echo 1 | tee "$1/etc/kubernetes/sysctl/panic_on_oops" >"$1/etc/kubernetes/sysctl/overcommit_memory"
    echo 'L /dev/kmsg - - - - /dev/null' >"$1/etc/tmpfiles.d/kmsg.conf"
    cat >"$1/etc/systemd/system/kubelet.service" <<'END'
[Unit]
Description=kubelet
After=containerd.service
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/bin/kubelet --config=/etc/kubernetes/kubelet.yaml --kubeconfig=/etc/kubernetes/kubelet.conf
Restart=always
RestartSec=10
BindReadOnlyPaths=/etc/kubernetes/sysctl/panic:/proc/sys/kernel/panic
BindReadOnlyPaths=/etc/kubernetes/sysctl/panic_on_oops:/proc/sys/kernel/panic_on_oops
BindReadOnlyPaths=/etc/kubernetes/sysctl/overcommit_memory:/proc/sys/vm/overcommit_memory

[Install]
WantedBy=multi-user.target
END
    cat >"$1/etc/kubernetes/kubelet.yaml" <<'END'
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
staticPodPath: /etc/kubernetes/manifests
authentication: {webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enableServer: false
enforceNodeAllocatable: []
evictionHard: {memory.available: 10Mi}
failSwapOn: false
featureGates: {KubeletInUserNamespace: true}
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
resolvConf: ""
END
}

# configure_kubeadm NAME: etcd gets the CA of the test's own clients. host1 stands in for the load balancer.
configure_kubeadm() {
    local root
    root=$(host_root "$1")
    install -D -m 0644 "$ca_directory/ca.pem" "$root/etc/kubernetes/pki/etcd/ca.crt" &&
        install -m 0600 "$ca_directory/ca-key.pem" "$root/etc/kubernetes/pki/etcd/ca.key" || return 1
    cat >"$root/root/kubeadm.yaml" <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v$kubernetes_version
controlPlaneEndpoint: $(host_address host1):6443
encryptionAlgorithm: ECDSA-P256
END
}

# forward_metrics NAME: kubeadm's etcd serves /health only on the loopback address, and the observer is outside the host.
forward_metrics() {
    local root
    root=$(host_root "$1")
    printf '%s\n' '[Socket]' "ListenStream=$(host_address "$1"):2381" '[Install]' WantedBy=sockets.target >"$root/etc/systemd/system/observer.socket"
    printf '%s\n' '[Service]' 'ExecStart=/lib/systemd/systemd-socket-proxyd 127.0.0.1:2381' >"$root/etc/systemd/system/observer.service"
    systemctl --root="$root" enable -q observer.socket
}

# Runs the phases of "kubeadm init" and "kubeadm join" that concern etcd and the API server. So each manifest lists the
# members that existed when it was written, and that of host1 lists only host1.
create_control_plane() {
    local name
    for_each_host import_pod_images && prepare_node host1 && init_phase host1 etcd local && init_phase host1 control-plane apiserver &&
        { await 180 has_mirror_pod host1 || fail "the API server did not start: $(on_host host1 journalctl -u kubelet -n 20 --no-pager)"; } &&
        init_phase host1 upload-config all && init_phase host1 bootstrap-token || return 1
    for name in "${cluster_hosts[@]:1}"; do
        tar -C "$(host_root host1)/etc/kubernetes/pki" -cf - {ca,front-proxy-ca}.{crt,key} sa.{key,pub} | tar -C "$(host_root "$name")/etc/kubernetes/pki" -xf - &&
            prepare_node "$name" && exits_with 0 on_host "$name" kubeadm join phase etcd-join --control-plane &&
            init_phase "$name" control-plane apiserver || return 1
    done
    for_each_host await 180 has_mirror_pod || fail "a kubelet did not reach its API server"
}

import_pod_images() {
    local archive
    for archive in "$hosts_work"/images/*.tar; do on_host "$1" ctr -n k8s.io images import - <"$archive" >/dev/null || return 1; done
}

# prepare_node HOST: "kubeadm reset" and "kubeadm upgrade" look for the runtime in the instance configuration.
prepare_node() {
    init_phase "$1" certs all && init_phase "$1" kubeconfig all &&
        on_host "$1" sh -c 'echo "containerRuntimeEndpoint: unix:///run/containerd/containerd.sock" >/var/lib/kubelet/instance-config.yaml' &&
        on_host "$1" systemctl enable -q --now kubelet
}

# init_phase HOST PHASE…
init_phase() { exits_with 0 on_host "$1" kubeadm init phase "${@:2}" --config /root/kubeadm.yaml; }

# has_mirror_pod HOST: succeeds if the kubelet has published its etcd pod, which is how kubeadm finds the members.
has_mirror_pod() {
    run_on_bridge curl -fs -o /dev/null --max-time 5 --cacert "$(host_root host1)/etc/kubernetes/pki/ca.crt" \
        --cert <(admin_credential certificate) --key <(admin_credential key) \
        "https://$(host_address host1):6443/api/v1/namespaces/kube-system/pods/etcd-$1"
}

admin_credential() { sed -n "s/^ *client-$1-data: //p" "$(host_root host1)/etc/kubernetes/super-admin.conf" | base64 -d; }
