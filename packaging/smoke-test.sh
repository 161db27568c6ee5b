#!/usr/bin/env bash
# Tests a package on this host. It needs no other file of the project, so that it can be copied to a VM. See --help.
set -uo pipefail
export LC_ALL=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
umask 022

usage() {
    cat <<'END'
usage: bash smoke-test.sh PACKAGE [ETCD_DIRECTORY]

Tests a package of etcd-agent on this host: installs it, starts an etcd member
with TLS on 127.0.0.1, checks its health, reads its keys, restarts it, takes a
backup, restores that, and removes the package. Takes about a minute.

Run it as root on a spare VM with systemd and openssl. It refuses a host that
has etcd, etcd's data or the agent. It removes what it has created, except for
the package's dependencies and the group etcd-agent.

  PACKAGE          a .deb, which apt-get installs, or an .rpm, which dnf installs
  ETCD_DIRECTORY   the programs of etcd 3.4 or later, such as an
                   unpacked release. On Debian and Ubuntu, the default is to
                   download and unpack the distribution's packages, which
                   are too old in Debian 11 and Ubuntu 22.04.

Exits with 0 if the test passed, 1 if it failed, and 2 if it did not start.
END
}

# Each command's timeout, in seconds. The longest is an installation that has to download Java.
command_timeout=600

unit=/etc/systemd/system/etcd.service
data_directory=/var/lib/etcd
certificates=/etc/etcd-smoke-test
# SELinux lets systemd run what is in this directory. Unlike /usr/local/bin, only root can write to it on any host, which
# the agent requires.
programs=/usr/bin
agent_files=(/var/lib/etcd-agent /etc/etcd-agent /etc/default/etcd-agent{,.rpmsave})

refuse() {
    echo "The test did not start: $*" >&2
    exit 2
}

fail() {
    journalctl --no-pager --lines 30 --unit 'etcd*' >&2
    printf '\nThe test FAILED: %s\n' "$*" >&2
    exit 1
}

# run COMMAND…: shows the command and its output, which is also stored in $output. Ends the test if it fails.
run() {
    printf '\n# %s\n' "$*"
    timeout "$command_timeout" "$@" </dev/null 2>&1 | tee "$work/output" || fail "'$*' exited with status $?."
    output=$(<"$work/output")
}

expect_output() { grep -qF -- "$1" <<<"$output" || fail "the output does not contain '$1'."; }

run_etcdctl() {
    run etcdctl --endpoints https://127.0.0.1:2379 --cacert "$certificates/ca.pem" \
        --cert "$certificates/member.pem" --key "$certificates/member-key.pem" "$@"
}

etcd_pid() { systemctl show --property MainPID --value etcd.service; }

# --- The host --------------------------------------------------------------------------------------

# Invariant: clean_up deletes only paths that were missing or empty here.
check_host() {
    local path program port
    [ "$(id -u)" = 0 ] || refuse "it needs root."
    [ -d /run/systemd/system ] || refuse "this host does not run systemd."
    for program in openssl "$installer"; do
        command -v "$program" >/dev/null || refuse "$program is missing."
    done
    for path in "$data_directory" "$certificates" "${agent_files[@]}" "$unit" "$unit.d" "$programs"/etcd{,ctl,utl}; do
        [ -z "$(ls -A "$path" 2>/dev/null)" ] || refuse "$path exists. Use a spare VM."
    done
    ! systemctl cat etcd.service >/dev/null 2>&1 || refuse "this host has etcd.service. Use a spare VM."
    for program in etcd etcd-agentctl; do
        ! path=$(command -v "$program") || refuse "$path exists. Use a spare VM."
    done
    ! grep -qsx etcd /proc/[0-9]*/comm || refuse "etcd is running. Use a spare VM."
    for port in 2379 2380; do
        ! (: <>"/dev/tcp/127.0.0.1/$port") 2>/dev/null || refuse "port $port is in use. Use a spare VM."
    done
}

# etcd's packages are only unpacked, because installing them would start a member.
download_etcd() {
    etcd_directory=$work/etcd/usr/bin
    mkdir "$work/download"
    run env --chdir="$work/download" apt-get -qq -o APT::Sandbox::User=root download etcd-server etcd-client
    run find "$work/download" -name '*.deb' -exec dpkg-deb --extract {} "$work/etcd" ';'
}

# The etcdctl of 3.3, which Ubuntu 22.04 has, speaks the v2 API. The test would fail through no fault of the package.
check_etcd_version() {
    output=$(timeout "$command_timeout" etcd --version 2>&1)
    printf '\n# etcd --version\n%s\n' "$output"
    grep -qE '^etcd Version: (3[.]([4-9]|[1-9][0-9])|[4-9])[.]' <<<"$output" ||
        refuse "it needs an etcd 3.4 or later that runs on this host. Give a directory with its etcd and etcdctl as the second argument."
}

# TLS is on, because that is where a new JDK has broken the native binary.
create_certificates() (
    local new_key=(-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes)
    mkdir -p "$certificates" && cd "$certificates" || exit
    openssl req -x509 "${new_key[@]}" -days 365 -subj /CN=ca -keyout "$work/ca-key.pem" -out ca.pem || exit
    openssl req "${new_key[@]}" -subj /CN=smoke -keyout member-key.pem |
        openssl x509 -req -days 365 -CA ca.pem -CAkey "$work/ca-key.pem" -set_serial 1 -out member.pem \
            -extfile <(printf '%s\n' subjectAltName=IP:127.0.0.1 extendedKeyUsage=serverAuth,clientAuth) || exit
    chown etcd member-key.pem
)

print_unit() {
    cat <<END
[Unit]
Description=etcd, for the smoke test of etcd-agent

[Service]
Type=notify
User=etcd
ExecStart=$programs/etcd
Environment=ETCD_NAME=smoke ETCD_DATA_DIR=$data_directory/smoke
Environment=ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379 ETCD_ADVERTISE_CLIENT_URLS=https://127.0.0.1:2379
Environment=ETCD_LISTEN_PEER_URLS=http://127.0.0.1:2380 ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:2380
Environment=ETCD_INITIAL_CLUSTER=smoke=http://127.0.0.1:2380
Environment=ETCD_CERT_FILE=$certificates/member.pem ETCD_KEY_FILE=$certificates/member-key.pem
Environment=ETCD_TRUSTED_CA_FILE=$certificates/ca.pem ETCD_CLIENT_CERT_AUTH=true
Restart=on-failure
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
END
}

set_up_etcd() {
    local program
    [ -n "$etcd_directory" ] || download_etcd
    for program in etcd etcdctl etcdutl; do
        # etcdutl was added in 3.5.
        [ ! -e "$etcd_directory/$program" ] || install -m 0755 "$etcd_directory/$program" "$programs" || fail "cannot install $program."
    done
    check_etcd_version
    if ! id etcd >/dev/null 2>&1; then
        run useradd --system --user-group --no-create-home --home-dir "$data_directory" --shell /usr/sbin/nologin etcd
        has_created_user=yes
    fi
    install -d -m 0700 -o etcd "$data_directory" || fail "cannot create $data_directory."
    output=$(create_certificates 2>&1) || fail "cannot create the certificates: $output"
    print_unit >"$unit" || fail "cannot write $unit."
    run systemctl daemon-reload
}

clean_up() {
    timeout "$command_timeout" "${remove_package[@]}"
    systemctl disable --now etcd.service
    rm -rf "$unit" "$unit.d" "$programs"/etcd{,ctl,utl} "$data_directory" "$certificates" "${agent_files[@]}" "$work"
    systemctl daemon-reload
    systemctl reset-failed 'etcd*'
    [ "$has_created_user" = no ] || userdel etcd
} >/dev/null 2>&1

# --- The test --------------------------------------------------------------------------------------

await_healthy_member() {
    local deadline=$((SECONDS + 90))
    until timeout 30 etcd-agentctl health >/dev/null 2>&1 || [ "$SECONDS" -ge "$deadline" ]; do sleep 1; done
    run etcd-agentctl health
}

test_installation() {
    run "${install_package[@]}"
    run systemctl enable --now etcd.service
    await_healthy_member
    run etcd-agent --check-config
}

test_inspection() {
    run_etcdctl put /smoke/key before-backup
    run etcd-agentctl prefixes
    expect_output /smoke/
}

test_restart() {
    local pid
    pid=$(etcd_pid)
    run etcd-agentctl restart --allow-outage
    [ "$(etcd_pid)" != "$pid" ] || fail "etcd was not restarted."
}

test_backup_and_restore() {
    local backup
    run etcd-agentctl backup now
    backup=$(grep -o -m 1 'etcd-[0-9TZ]*-r[0-9]*[.]db' <<<"$output") || fail "the output does not name the backup."
    run_etcdctl put /smoke/key after-backup
    run etcd-agentctl restore "$backup" --accept-loss smoke
    run_etcdctl get /smoke/key
    expect_output before-backup
    await_healthy_member
}

test_removal() {
    local pid
    pid=$(etcd_pid)
    run "${remove_package[@]}"
    run find /usr/bin /usr/sbin /usr/libexec /usr/lib/systemd /etc/systemd -name '*etcd-agent*'
    [ -z "$output" ] || fail "the package has left these files."
    ! systemctl --quiet is-active etcd-agent.service || fail "the agent is still running."
    [ "$(etcd_pid)" = "$pid" ] || fail "removing the package has stopped etcd."
    run_etcdctl get /smoke/key
    expect_output before-backup
}

# A denial can break something that this test does not use. Without auditd, denials go to the journal.
check_selinux() {
    [ "$(getenforce 2>/dev/null)" = Enforcing ] || return 0
    ! { cat /var/log/audit/audit.log; journalctl --boot --quiet --output cat; } 2>/dev/null | grep -E 'avc: +denied.*etcd' ||
        fail "SELinux has denied this access."
}

# select_package FILE: sets the commands that install and remove it.
select_package() {
    local file name
    [ -f "$1" ] || refuse "$1 is not a file."
    file=$(realpath "$1")
    case $file in
        *.deb)
            name=$(dpkg-deb --field "$file" Package) || refuse "dpkg-deb cannot read $1."
            installer=apt-get
            install_package=(env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq -o Dpkg::Use-Pty=false --no-install-recommends "$file")
            remove_package=(dpkg --purge "$name")
            ;;
        *.rpm)
            name=$(rpm --query --package --queryformat '%{NAME}' "$file") || refuse "rpm cannot read $1."
            installer=dnf
            install_package=(dnf install -y -q "$file")
            remove_package=(dnf remove -y -q --noautoremove "$name")
            ;;
        *) refuse "$1 is neither a .deb nor an .rpm." ;;
    esac
    [[ $name = etcd-agent?(-jvm) ]] || refuse "$1 is not a package of etcd-agent."
}

main() {
    case $#:${1:-} in
        1:--help | 1:-h) usage && exit ;;
        [12]:[!-]*) etcd_directory=${2:-} ;;
        *) usage >&2 && exit 2 ;;
    esac
    select_package "$1"
    check_host
    [[ -x $etcd_directory/etcd && -x $etcd_directory/etcdctl || (-z $etcd_directory && $installer = apt-get) ]] ||
        refuse "give a directory with etcd and etcdctl as the second argument."
    work=$(mktemp -d) || exit 2
    has_created_user=no
    trap clean_up EXIT
    trap 'exit 130' INT TERM HUP

    set_up_etcd
    test_installation
    test_inspection
    test_restart
    test_backup_and_restore
    test_removal
    check_selinux
    printf '\nThe test passed: %s works on %s.\n' "${1##*/}" "$(. /etc/os-release && echo "$PRETTY_NAME, $(uname -m)")"
}

main "$@"
