# shellcheck shell=bash
# An administrator's host, which runs no etcd and has SSH access to the members. Sourced after agents.sh.
# shellcheck disable=SC2154 # variables are set by the other libraries

admin_host=host8

on_admin() { on_host "$admin_host" "$@" </dev/null; }

# Boots a new admin host. The members resolve it as "admin", and accept its SSH key for root.
create_admin_host() {
    local name
    [ ! -e "$hosts_work/$admin_host" ] || host_destroy "$admin_host"
    host_create "$admin_host" "${admin_host#host}" && host_boot "$admin_host" &&
        on_admin ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519 || return 1
    for name in "${cluster_hosts[@]}" "$admin_host"; do
        echo "$(host_address "$admin_host") admin" >>"$(host_root "$name")/etc/hosts"
        # A container is not allowed to set the login UID.
        sed -i /pam_loginuid/d "$(host_root "$name")/etc/pam.d/sshd"
        install -D -m 0600 "$(host_root "$admin_host")/root/.ssh/id_ed25519.pub" "$(host_root "$name")/root/.ssh/authorized_keys" || return 1
    done
    on_admin sh -c 'ssh-keyscan -T 60 "$@" >/root/.ssh/known_hosts' sh "${cluster_hosts[@]}" 2>/dev/null
}

install_ctl_on_admin() {
    cp "$agent_package" "$(host_root "$admin_host")/root/etcd-agent.deb" && exits_with 0 on_admin dpkg -i /root/etcd-agent.deb
}

# configure_ssh LINE…: replaces root's ssh configuration on the admin host.
configure_ssh() { printf '%s\n' "$@" >"$(host_root "$admin_host")/root/.ssh/config"; }

# unpack_on_host HOST PACKAGE…: adds the files of Debian's packages, which saves building another image.
unpack_on_host() {
    local package name
    for package in "${@:2}"; do
        name=$package-$host_release
        [ -d "$cache/$name" ] || with_cache_lock fetch_packages "$name" "$host_release" '' "$package" || return 1
        tar -C "$cache/$name" -c . | tar -C "$(host_root "$1")" -x --keep-directory-symlink --skip-old-files || return 1
    done
}
