# shellcheck shell=bash
# An administrator's host, which runs no etcd and has SSH access to the members.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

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
        [ -d "$cache/$name" ] || assert with_cache_lock fetch_packages "$name" "$host_release" '' "$package"
        tar -C "$cache/$name" -c . | tar -C "$(host_root "$1")" -x --keep-directory-symlink --skip-old-files || abort
    done
}

ssh_hosts=ssh://deploy@host1,ssh://deploy@host2,ssh://deploy@host3
sudo_hosts=${ssh_hosts//deploy/ops}
patch_day="etcd-agentctl --host $sudo_hosts rolling-restart --settle 0 --reboot"

# The scripts of etcd's package restart etcd, and those of the agent's package restart the agent.
reinstall='dpkg -i /root/etcd-agent.deb && dpkg-reconfigure -f noninteractive etcd-server'

remotely() { on_admin etcd-agentctl --host "$ssh_hosts" "$@"; }

# Provides the admin host with etcd-agentctl, and the members with two users: deploy may only reach the agent through
# sudo, and ops may run anything.
create_operator() {
    ! on_host_quietly host1 id deploy || return 0
    create_admin_host && install_ctl_on_admin && for_each_host add_login deploy && for_each_host add_login ops && for_each_host allow_sudo
}

# add_login USER HOST
add_login() { on_host "$2" sh -c 'useradd -m -p "*" "$1" && install -D -m 0644 /root/.ssh/authorized_keys "/home/$1/.ssh/authorized_keys"' sh "$1"; }
allow_sudo() { on_host "$1" install -m 0440 /dev/stdin /etc/sudoers.d/deploy <<<$'deploy ALL=(root) NOPASSWD: /usr/bin/etcd-agentctl dial-stdio\nops ALL=(root) NOPASSWD: ALL'; }
is_logged_out() { ! on_host_quietly "$admin_host" sh -c 'pgrep -x ssh || ls -d /tmp/ssh[0-9]*'; }

# start_job HOST COMMAND…: runs the command in a process group of its own, as a terminal would.
start_job() {
    : >"$hosts_work/background.out"
    job_host=$1
    run_in_background on_host "$1" env --default-signal setsid --wait sh -c 'echo $$ >/run/job; exec "$@"' sh "${@:2}"
}

job_has_printed() { grep -qE "$1" "$hosts_work/background.out"; }

# signal_job SIGNAL PATTERN: signals the process group once it has printed the pattern, and waits for it.
signal_job() { send_signal "$@" && wait_for_background && log "$output"; }

# send_signal SIGNAL PATTERN [alone]: does not wait for the job. With "alone", its child processes get no signal.
send_signal() {
    local group=-
    [ $# = 2 ] || group=''
    await 180 job_has_printed "$2" || abort "'$2' was not printed: $(cat "$hosts_work/background.out")"
    on_host "$job_host" sh -c 'kill -s "$1" -- "$2$(cat /run/job)"' sh "$1" "$group"
}

on_all_hosts() { on_admin etcd-agentctl --host "$(IFS=,; echo "${cluster_hosts[*]/#/ssh://deploy@}")" "$@"; }
