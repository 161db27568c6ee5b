# shellcheck shell=bash
# The layout kubeadm. Each host has containerd, a kubelet, and the static pods of etcd and the API server. As in a real
# cluster, a kubelet talks to the API server on its host, and that only to the etcd on its host.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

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
