# shellcheck shell=bash
# Creates an etcd cluster with TLS on the test hosts, one member per host, with the layout of Debian's package, of Kubespray
# or of kubeadm (see kubeadm.sh).
# shellcheck disable=SC2154 # variables are set by host.sh and lib.sh

# cluster_create LAYOUT N ETCD: creates host1 to hostN. LAYOUT is debian, kubespray or kubeadm. ETCD is a directory
# with the etcd binaries, or "packaged" for those in the base image.
cluster_create() {
    local number name names=()
    cluster_layout=$1
    cluster_binaries=$3
    for ((number = 1; number <= $2; number++)); do names+=("host$number"); done
    set_cluster_hosts "${names[@]}"
    create_ca
    for name in "${cluster_hosts[@]}"; do
        create_etcd_host "$name" && "layout_$cluster_layout" "$name" || return 1
    done
}

# create_etcd_host NAME: creates a host with etcd and its certificates, but without etcd settings.
create_etcd_host() {
    host_create "$1" "${1#host}" || return 1
    # With kubeadm, etcd is in an image, and kubeadm creates the certificates.
    [ "$cluster_layout" != kubeadm ] || return 0
    install_certificates "$1" || return 1
    [ "$cluster_binaries" = packaged ] || install_etcd "$1" "$cluster_binaries"
}

# set_cluster_hosts NAME…: records the hosts that are members, for the observer and for later scenarios.
set_cluster_hosts() {
    local name
    cluster_hosts=("$@")
    for name; do printf '%s %s %s\n' "$name" "$(host_address "$name")" "$hosts_work/$name/init"; done >"$hosts_work/members"
}

# Scenarios run in subshells, so their changes to $cluster_hosts have to be read back from the members file.
load_cluster_hosts() { mapfile -t cluster_hosts < <(cut -d ' ' -f 1 "$hosts_work/members"); }

# The CA is created only once, so that running clients also trust recreated hosts.
create_ca() {
    ca_directory=$hosts_work/ca
    [ ! -e "$ca_directory/ca.pem" ] || return 0
    mkdir -p "$ca_directory"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj /CN=etcd-ca \
        -keyout "$ca_directory/ca-key.pem" -out "$ca_directory/ca.pem" 2>/dev/null
    sign_certificate client "DNS:client"
}

# sign_certificate NAME SANS [DAYS]: creates NAME.pem and NAME-key.pem, for servers and clients.
sign_certificate() {
    openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:prime256v1 -out "$ca_directory/$1-key.pem" && sign_key "$@"
}

# sign_key NAME SANS [DAYS]: creates NAME.pem for the existing key.
sign_key() {
    openssl req -new -key "$ca_directory/$1-key.pem" -subj "/CN=$1" |
        openssl x509 -req -CA "$ca_directory/ca.pem" -CAkey "$ca_directory/ca-key.pem" -CAcreateserial -days "${3:-30}" \
            -extfile <(printf 'subjectAltName=%s\nextendedKeyUsage=serverAuth,clientAuth\n' "$2") \
            -out "$ca_directory/$1.pem" 2>/dev/null
}

# Installs the certificates at Kubespray's paths ({ca,member-HOST,member-HOST-key}.pem), readable only by etcd's user.
install_certificates() {
    local name=$1 directory
    directory=$(host_root "$name")/etc/ssl/etcd/ssl
    sign_certificate "member-$name" "DNS:$name,DNS:localhost,IP:$(host_address "$name"),IP:127.0.0.1"
    mkdir -p "$directory"
    cp "$ca_directory/ca.pem" "$ca_directory/member-$name.pem" "$ca_directory/member-$name-key.pem" "$directory/"
    chroot "$(host_root "$name")" chown -R "$([ "$cluster_layout" = debian ] && echo etcd || echo root):root" /etc/ssl/etcd
    chmod -R u=rX,go= "$(host_root "$name")/etc/ssl/etcd"
}

# install_etcd NAME DIRECTORY: replaces the packaged binaries with another version.
install_etcd() {
    local program
    for program in etcd etcdctl; do
        install -m 0755 "$2/$program" "$(host_root "$1")/usr/bin/$program"
    done
    # etcdutl was added in 3.5, and is required to restore snapshots as of 3.6.
    [ ! -x "$2/etcdutl" ] || install -m 0755 "$2/etcdutl" "$(host_root "$1")/usr/bin/etcdutl"
}

# member_settings NAME [PEER…]: prints etcd's settings as environment variables. The initial cluster consists of the
# given peers, or of all members if none are given.
member_settings() {
    local name=$1 address peer peers=()
    shift
    [ $# -gt 0 ] || set -- "${cluster_hosts[@]}"
    address=$(host_address "$name")
    for peer; do peers+=("$peer=https://$(host_address "$peer"):2380"); done
    cat <<END
ETCD_NAME=$name
ETCD_LISTEN_CLIENT_URLS=https://$address:2379,https://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=https://$address:2379
ETCD_LISTEN_METRICS_URLS=http://$address:2381
ETCD_LISTEN_PEER_URLS=https://$address:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://$address:2380
ETCD_INITIAL_CLUSTER=$(IFS=,; printf '%s' "${peers[*]}")
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_INITIAL_CLUSTER_TOKEN=test
ETCD_TRUSTED_CA_FILE=/etc/ssl/etcd/ssl/ca.pem
ETCD_CERT_FILE=/etc/ssl/etcd/ssl/member-$name.pem
ETCD_KEY_FILE=/etc/ssl/etcd/ssl/member-$name-key.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_PEER_TRUSTED_CA_FILE=/etc/ssl/etcd/ssl/ca.pem
ETCD_PEER_CERT_FILE=/etc/ssl/etcd/ssl/member-$name.pem
ETCD_PEER_KEY_FILE=/etc/ssl/etcd/ssl/member-$name-key.pem
ETCD_PEER_CLIENT_CERT_AUTH=true
END
}

# Debian's unit. Its settings are in /etc/default/etcd, and etcd runs as the user etcd.
layout_debian() {
    member_settings "$1" >"$(host_root "$1")/etc/default/etcd"
    chroot "$(host_root "$1")" systemctl enable -q etcd
}

# Kubespray's unit. Its settings are in /etc/etcd.env, etcd runs as root, and its data is in /var/lib/etcd.
layout_kubespray() {
    local root
    root=$(host_root "$1")
    {
        member_settings "$1"
        printf 'ETCD_DATA_DIR=/var/lib/etcd\nETCD_ENABLE_V2=false\n'
        printf 'ETCDCTL_ENDPOINTS=https://127.0.0.1:2379\nETCDCTL_CACERT=/etc/ssl/etcd/ssl/ca.pem\n'
    } >"$root/etc/etcd.env"
    cat >"$root/etc/systemd/system/etcd.service" <<'END'
[Unit]
Description=etcd
After=network.target

[Service]
Type=notify
User=root
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/bin/etcd
NotifyAccess=all
Restart=always
RestartSec=10s
LimitNOFILE=40000

[Install]
WantedBy=multi-user.target
END
    rm -rf "$root/etc/default/etcd"
    chroot "$root" chown -R root:root /var/lib/etcd
    chroot "$root" systemctl enable -q etcd
}

# Boots all hosts and waits until every member is healthy.
cluster_boot() {
    for_each_host host_boot && { [ "$cluster_layout" != kubeadm ] || create_control_plane; } && await 90 cluster_is_healthy
}

cluster_is_healthy() {
    local name
    for name in "${cluster_hosts[@]}"; do member_is_healthy "$name" || return 1; done
}

# member_is_healthy NAME: succeeds if the member serves a linearizable read from outside the hosts.
member_is_healthy() { etcdctl_on "$1" get --consistency=l /health-probe >/dev/null 2>&1; }

# etcdctl_on NAME ARGUMENTS…: runs etcdctl against the member, from outside the hosts.
etcdctl_on() {
    local name=$1
    shift
    run_on_bridge env ETCDCTL_API=3 "$client_etcdctl" --endpoints "https://$(host_address "$name"):2379" \
        --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" --key "$ca_directory/client-key.pem" \
        --dial-timeout 2s --command-timeout 4s "$@"
}

# etcdctl_with_long_timeout NAME ARGUMENTS…: like etcdctl_on, but for commands that are not retried. On a busy
# machine, a response can take seconds.
etcdctl_with_long_timeout() { etcdctl_on "$1" --command-timeout 60s "${@:2}"; }

# Waits for a leader and prints the name of its host.
leader_host() { await 60 current_leader_host; }

current_leader_host() {
    local name
    for name in "${cluster_hosts[@]}"; do
        etcdctl_on "$name" endpoint status -w json 2>/dev/null |
            grep -qE '"member_id":([0-9]+).*"leader":\1[^0-9]' && { printf '%s\n' "$name"; return; }
    done
    return 1
}

# Filters a member's settings.
without_client_tls() { sed -E '/^ETCD_(TRUSTED_CA_FILE|CERT_FILE|KEY_FILE|CLIENT_CERT_AUTH)=/d; /_CLIENT_URLS=/s/https:/http:/g'; }
