# shellcheck shell=bash
# Helpers that provide and install other versions of etcd.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

# Debian's 3.5.16 is too old to be upgraded to 3.6.
recent_3_5=3.5.37
installer=/usr/share/doc/etcd-agent/examples/install-etcd-archive

prepare_old_version() { install_etcd "$1" "$hosts_base/usr/bin"; }

playbook_upgrade() {
    for_each_host upload_file "$(etcd_directory 3.5)/etcd" /root/etcd &&
        step_on_each 'install /root/etcd /usr/bin/etcd; systemctl restart etcd' && check all_members_run "$(release 3.5)"
}

# release VERSION: prints the release that the tests use for a version such as 3.6.
release() { etcd_version "$(etcd_directory "$1")"; }
archive() { echo "/opt/etcd/etcd-v$(release "$1")-linux-amd64.tar.gz"; }
running_version() { etcdctl_with_long_timeout "$1" endpoint status -w json | sed -n 's/.*"version":"\([0-9.]*\)".*/\1/p'; }

# start_from VERSION: recreates the hosts unless all members already run that version.
start_from() {
    all_members_run "$(release "$1")" || { etcd_binaries=$(etcd_directory "$1") && recreate_hosts && collect_report; }
}

# provide_archives VERSION…: puts these archives on each host, and creates the admin host.
provide_archives() {
    local version directory archive name
    for version; do
        directory=$(etcd_directory "$version") || abort "etcd $version is not available"
        archive=$hosts_work/etcd-v$(release "$version")-linux-amd64.tar.gz
        [ -e "$archive" ] || (cd "$directory" && tar -c --transform 's|^|etcd/|' etcd etcd?tl | gzip -1 >"$archive") || abort
        for name in "${cluster_hosts[@]}"; do assert install -D -m 0644 -t "$(host_root "$name")/opt/etcd" "$archive"; done
    done
    create_operator
}

# provide_packages RELEASE: installs an apt repository on each host. The repository contains
# Debian's packages with their original maintainer scripts and the binaries of this release.
provide_packages() {
    local repository=$hosts_work/repository info=$hosts_base/var/lib/dpkg/info tree package file
    assert rm -rf "$repository"
    assert mkdir "$repository"
    for package in etcd-server etcd-client; do
        tree=$hosts_work/$package
        mkdir -p "$tree/DEBIAN" && printf 'Package: %s\nVersion: %s-1\nArchitecture: all\nMaintainer: test\nDescription: test\n' "$package" "$1" >"$tree/DEBIAN/control"
        for file in conffiles preinst postinst prerm postrm; do [ ! -e "$info/$package.$file" ] || cp "$info/$package.$file" "$tree/DEBIAN/$file"; done
        while read -r file; do
            case $file in
                /usr/bin/*) install -D "$(etcd_directory "$1")/${file##*/}" "$tree$file" ;;
                /etc/* | /lib/*) [ ! -f "$hosts_base$file" ] || (cd "$hosts_base" && cp --parents ".$file" "$tree") ;;
            esac
        done <"$info/$package.list"
        file=$repository/$package.deb
        assert dpkg-deb -Znone -b "$tree" "$file" >/dev/null
        printf '%s\nFilename: ./%s\nSize: %s\nSHA256: %s\n\n' "$(cat "$tree/DEBIAN/control")" "${file##*/}" "$(stat -c %s "$file")" \
            "$(sha256sum "$file" | cut -d ' ' -f 1)" >>"$repository/Packages"
        rm -r "$tree"
    done
    for_each_host install_repository "$repository"
}

# install_repository DIRECTORY HOST
install_repository() {
    cp -r "$1" "$(host_root "$2")/opt/" && echo "deb [trusted=yes] file:/opt/${1##*/} ./" >"$(host_root "$2")/etc/apt/sources.list" &&
        on_host_quietly "$2" apt-get update
}

all_members_run() {
    local name
    for name in "${cluster_hosts[@]}"; do [ "$(running_version "$name")" = "$1" ] || return 1; done
}

# upgrade VERSION [COMMAND…]: the default command installs that version's archive.
upgrade() {
    local command=("${@:2}")
    [ $# -gt 1 ] || command=("$installer" "$(archive "$1")")
    on_admin etcd-agentctl --host "${ssh_list:-$sudo_hosts}" upgrade "$(release "$1")" --yes --settle 0 -- "${command[@]}"
}

# upgrade_to VERSION [COMMAND…]: asserts that the upgrade succeeds and reports a valid backup.
upgrade_to() {
    local previous
    previous=$(running_version host1)
    expected_down=("${cluster_hosts[@]}")
    await_idle_cluster || return 1
    exits_with 0 upgrade "$@" && log "$output" && output_contains "the cluster version is ${1:0:3}." || return 1
    [ "${previous:0:3}" = "${1:0:3}" ] || output_contains 'is the last member, and so the point of no return' || return 1
    [[ $output =~ Backup\ on\ ([a-z0-9]+):\ ([^[:space:]]+) ]] || fail "the output names no backup" || return 1
    exits_with 0 ctl "${BASH_REMATCH[1]}" db check --file "$backup_directory/${BASH_REMATCH[2]}" && check all_members_run "$(release "$1")"
}

has_no_disruption() { [[ $(api host1 /v1/lock) != *'"disruption"'* ]]; }
