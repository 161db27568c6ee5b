# shellcheck shell=bash
# Host scenarios that upgrade etcd. Sourced after long.sh, whose conventions apply. For each known upgrade problem,
# a scenario reproduces it with plain etcd, checks that the agent refuses the upgrade, and applies the suggested fix.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

# Debian's 3.5.16 is too old to be upgraded to 3.6.
recent_3_5=3.5.37

scenario_upgrade_with_wrong_version_installed() {
    local old
    assert start_from 3.4 && assert provide_archives 3.4 3.5 3.6 || return 1
    old=$(release 3.4)
    assert faulty_hook_pauses "$recent_3_5" true "runs etcd $old after its restart" && assert exits_with 0 ctl host1 rollout abort &&
        assert verify_report "$failed_host" || return 1
    assert faulty_hook_pauses "$recent_3_5" "exec $archive_hook $(release 3.5)" "runs etcd $(release 3.5) after its restart" &&
        assert await 60 health_mentions host1 'different etcd versions' && assert revert_upgrade "$old" && assert verify_report "$failed_host" || return 1
    assert faulty_hook_pauses "$recent_3_5" "exec $archive_hook $(release 3.6)" 'unsafe to start' || return 1
    expected_down=("$failed_host")
    assert reinstall_on "$failed_host" "$old" && assert revert_upgrade "$old"
}

scenario_upgrade_through_all_versions() {
    local lease
    assert start_from 3.4 && assert provide_archives 3.6 3.7 && assert provide_packages "$recent_3_5" || return 1
    assert plain_etcd_fails_on_skipped_version && assert upgrade_is_refused 3.6 'would skip a minor version' || return 1

    # After an outage, the observer requests /health, which etcd 3.4 logs as a v2 request. A snapshot must cover these
    # requests before the upgrade to 3.6.
    assert for_each_host append_setting ETCD_SNAPSHOT_COUNT=50 && assert upgrade_to "$recent_3_5" install-etcd-package || return 1
    assert exits_with 0 on_host host1 journalctl -u 'etcd-agent-hook@*' && assert output_contains 'policy-rc.d returned 101' &&
        assert [ ! -e "$(host_root host1)/usr/sbin/policy-rc.d" ] || return 1

    assert for_each_host remove_setting ETCD_SNAPSHOT_COUNT && assert append_setting DAEMON_ARGS=--experimental-initial-corrupt-check host3 &&
        assert append_setting ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=5s host2 && assert upgrade_to 3.6 || return 1

    assert plain_etcd_fails host3 3.7 'flag provided but not defined' --experimental-initial-corrupt-check &&
        assert upgrade_is_refused 3.7 'host3: etcd 3.7 rejects --experimental-initial-corrupt-check' 'InitialCorruptCheck=true to feature-gates' \
            'host2: etcd 3.7 ignores ETCD_EXPERIMENTAL_WATCH' ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL || return 1
    assert sed -i 's/experimental-initial-corrupt-check/feature-gates=InitialCorruptCheck=true/; s/^ETCD_EXPERIMENTAL_/ETCD_/' \
        "$(host_root host2)$(settings_file)" "$(host_root host3)$(settings_file)" && assert upgrade_to 3.7 || return 1

    assert exits_with 0 upgrade 3.7 && assert output_contains 'all members were skipped' && assert hashes_are_equal &&
        assert upgrade_is_refused 3.6 'downgrade procedure' || return 1
    # etcd 3.7 omits the lease from a keys-only response.
    lease=$(etcdctl_with_long_timeout host1 lease grant 600 | awk '{ print $2 }')
    assert etcdctl_with_long_timeout host1 put --lease "$lease" /leased x >/dev/null && assert exits_with 0 ctl host1 keys --keys-only --detail /leased &&
        assert output_contains ' ? ' && assert exits_with 0 ctl host1 wal summary --dir "$(data_directory)" || return 1
    client_etcdctl=$(etcd_directory 3.7)/etcdctl
    assert etcdctl_with_long_timeout host1 downgrade enable 3.6 >/dev/null && assert await 60 health_mentions host2 'A downgrade is enabled' &&
        assert etcdctl_with_long_timeout host1 downgrade cancel >/dev/null
}

scenario_upgrade_refuses_v2_data_and_hidden_learners() {
    local name
    etcd_binaries=$(etcd_directory 3.5) && assert recreate_hosts enable_v2 && collect_report && assert provide_archives "$recent_3_5" 3.6 || return 1
    assert v2_request PUT config -d value=1 && assert await 120 has_v2_key_in_snapshot host3 || return 1
    assert plain_etcd_fails host1 3.6 'disallowed v2 WAL' && assert plain_etcd_fails host3 3.6 'disallowed custom content' &&
        assert upgrade_is_refused 3.6 'WAL has v2 requests' 'host3: The latest snapshot has v2 keys' 'serves the v2 API' 'ignores ETCD_ENABLE_V2' \
            'requires 3.5.32' || return 1

    for name in host2 host3; do
        assert on_host "$name" sh -c "systemctl stop etcd && rm -r $(data_directory)/member" && assert exits_with 0 ctl "$name" recover --yes --settle 0 &&
            assert await_idle_cluster || return 1
    done
    assert plain_etcd_fails host1 3.6 'too many learner' &&
        assert upgrade_is_refused 3.6 stored-members 'is a learner' || return 1

    assert v2_request DELETE config && assert for_each_host remove_setting ETCD_ENABLE_V2 && assert for_each_host append_setting ETCD_SNAPSHOT_COUNT=1 &&
        assert upgrade_to "$recent_3_5" && assert for_each_host remove_setting ETCD_SNAPSHOT_COUNT || return 1
    # Each member has repaired only the entries of the members that started after its own upgrade.
    assert exits_with 0 ctl host1 rolling-restart --yes --settle 0 && assert upgrade_to 3.6
}

# The hook succeeds on the first member, and fails on the second after deleting the etcd binary.
scenario_upgrade_with_hook_that_fails_halfway() {
    local old first
    assert start_from 3.6 && assert provide_archives 3.6 3.7 || return 1
    old=$(release 3.6)
    first=$(first_follower)
    assert faulty_hook_pauses 3.7 "[ \$(hostname) = $first ] || { rm /usr/bin/etcd; exit 1; }; exec $archive_hook \$1" 'exit status 1' || return 1
    expected_down=("$first" "$failed_host")
    assert [ "$(running_version "$first")" = "$(release 3.7)" ] && assert reinstall_on "$failed_host" "$old" && assert revert_upgrade "$old"
}

archive_hook=/etc/etcd-agent/hooks.d/install-etcd-archive

# release VERSION: prints the release that the tests use for a version such as 3.6.
release() { etcd_version "$(etcd_directory "$1")"; }
running_version() { etcdctl_with_long_timeout "$1" endpoint status -w json | sed -n 's/.*"version":"\([0-9.]*\)".*/\1/p'; }

# start_from VERSION: recreates the hosts unless all members already run that version.
start_from() {
    all_members_run "$(release "$1")" || { etcd_binaries=$(etcd_directory "$1") && recreate_hosts && collect_report; }
}

# provide_archives VERSION…: installs the example hook, the cluster key and these archives on each host.
provide_archives() {
    local version directory archive name
    for version; do
        directory=$(etcd_directory "$version") || fail "etcd $version is not available" || return 1
        archive=$hosts_work/etcd-v$(release "$version")-linux-amd64.tar.gz
        [ -e "$archive" ] || (cd "$directory" && tar -c --transform 's|^|etcd/|' etcd etcd?tl | gzip -1 >"$archive") || return 1
        for name in "${cluster_hosts[@]}"; do install -D -m 0644 -t "$(host_root "$name")/opt/etcd" "$archive" || return 1; done
    done
    for name in "${cluster_hosts[@]}"; do
        sed 's|^destination=.*|destination=/usr/bin|' "$root/packaging/packages/hooks.d/install-etcd-archive" |
            install -m 0755 /dev/stdin "$(host_root "$name")$archive_hook" && install_cluster_key "$name" || return 1
    done
}

# provide_packages RELEASE: installs the example hook and an apt repository on each host. The repository contains
# Debian's packages with their original maintainer scripts and the binaries of this release.
provide_packages() {
    local repository=$hosts_work/repository info=$hosts_base/var/lib/dpkg/info tree package file
    rm -rf "$repository" && mkdir "$repository" || return 1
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
        dpkg-deb -Znone -b "$tree" "$file" >/dev/null || return 1
        printf '%s\nFilename: ./%s\nSize: %s\nSHA256: %s\n\n' "$(cat "$tree/DEBIAN/control")" "${file##*/}" "$(stat -c %s "$file")" \
            "$(sha256sum "$file" | cut -d ' ' -f 1)" >>"$repository/Packages"
        rm -r "$tree"
    done
    for_each_host install_repository "$repository"
}

# install_repository DIRECTORY HOST
install_repository() {
    cp -r "$1" "$(host_root "$2")/opt/" && echo "deb [trusted=yes] file:/opt/${1##*/} ./" >"$(host_root "$2")/etc/apt/sources.list" &&
        install -m 0755 "$root/packaging/packages/hooks.d/install-etcd-package" "$(host_root "$2")/etc/etcd-agent/hooks.d/" &&
        on_host_quietly "$2" apt-get update
}

# append_setting LINE HOST
append_setting() { printf '%s\n' "$1" >>"$(host_root "$2")$(settings_file)"; }
remove_setting() { sed -i "/^$1=/d" "$(host_root "$2")$(settings_file)"; }

# Only host3 takes snapshots, so the other members keep v2 requests in their WAL.
enable_v2() { append_setting ETCD_ENABLE_V2=true "$1" && { [ "$1" != host3 ] || append_setting ETCD_SNAPSHOT_COUNT=50 "$1"; }; }
has_v2_key_in_snapshot() { grep -qs /1/config "$(host_root "$1")$(data_directory)"/member/snap/*.snap; }

# v2_request METHOD KEY [OPTION…]
v2_request() {
    run_on_bridge curl -sf -o /dev/null --max-time 60 --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" \
        --key "$ca_directory/client-key.pem" -X "$1" "${@:3}" "$(client_url host1)/v2/keys/$2"
}

all_members_run() {
    local name
    for name in "${cluster_hosts[@]}"; do [ "$(running_version "$name")" = "$1" ] || return 1; done
}

# upgrade VERSION [HOOK]
upgrade() { await_idle_cluster && ctl host1 upgrade "$(release "$1")" --hook "${2:-${archive_hook##*/}}" --yes --settle 0; }

# upgrade_to VERSION [HOOK]: asserts that the upgrade succeeds and reports a valid backup.
upgrade_to() {
    local previous
    previous=$(running_version host1)
    expected_down=("${cluster_hosts[@]}")
    exits_with 0 upgrade "$@" && log "$output" && output_contains "the cluster version is ${1:0:3}." || return 1
    [ "${previous:0:3}" = "${1:0:3}" ] || output_contains '[point of no return]' || return 1
    [[ $output =~ Backup\ on\ ([a-z0-9]+):\ (/[^[:space:]]+) ]] || fail "the output names no backup" || return 1
    exits_with 0 ctl "${BASH_REMATCH[1]}" db check --file "${BASH_REMATCH[2]}" && assert all_members_run "$(release "$1")"
}

# upgrade_is_refused VERSION TEXT…
upgrade_is_refused() {
    local text pids
    pids=$(etcd_pids)
    exits_with 3 upgrade "$1" && log "$output" || return 1
    for text in "${@:2}"; do output_contains "$text" || return 1; done
    [ "$(etcd_pids)" = "$pids" ] || fail "a member was stopped"
}

# plain_etcd_fails HOST VERSION TEXT [FLAG…]: starts that version on a copy of the member's data. The process has no
# certificates, so it cannot reach the cluster.
plain_etcd_fails() {
    local copy=$hosts_work/copy
    # Copy the WAL last, because it must not be older than the database file.
    rm -rf "$copy" && mkdir "$copy" && on_host "$1" tar -cS --warning=none -C "$(data_directory)" member/snap member/wal | tar -x -C "$copy"
    output=$(run_on_bridge timeout 60 "$(etcd_directory "$2")/etcd" --data-dir "$copy" --listen-peer-urls http://127.0.0.1:0 \
        --listen-client-urls http://127.0.0.1:0 --advertise-client-urls http://127.0.0.1:0 "${@:4}" 2>&1)
    output=$(grep -F -m 1 -- "$3" <<<"$output" || tail -n 5 <<<"$output")
    output_contains "$3" && log "etcd $2: ${output:0:200}"
}

# In a separate two-member cluster, upgrading one member from 3.4 to 3.6 makes the other member panic.
plain_etcd_fails_on_skipped_version() {
    local old new status=0
    rm -rf "$hosts_work"/plain*
    exec_plain_member 1 3.4 &
    old=$!
    exec_plain_member 2 3.4 &
    new=$!
    await 60 run_on_bridge "$client_etcdctl" --endpoints 127.0.0.2:2379 put key value >/dev/null 2>&1 || status=1
    kill "$new" && wait "$new"
    exec_plain_member 2 3.6 &
    new=$!
    await 60 grep -m 1 '^panic: ' "$hosts_work/plain1.log" >&2 || status=1
    kill -KILL "$old" "$new" 2>/dev/null
    wait "$old" "$new" 2>/dev/null
    return "$status"
}

# exec_plain_member NUMBER VERSION
exec_plain_member() {
    local url=http://127.0.0.$1
    exec ip netns exec "$bridge_netns" "$(etcd_directory "$2")/etcd" --name "plain$1" --data-dir "$hosts_work/plain$1" \
        --listen-peer-urls "$url:2380" --initial-advertise-peer-urls "$url:2380" --listen-client-urls "$url:2379" --advertise-client-urls "$url:2379" \
        --initial-cluster plain1=http://127.0.0.1:2380,plain2=http://127.0.0.2:2380 >"$hosts_work/plain$1.log" 2>&1
}

# faulty_hook_pauses VERSION SCRIPT TEXT: asserts that the upgrade pauses with rollback instructions. Sets $failed_host
# and leaves a working hook in place.
faulty_hook_pauses() {
    for_each_host install_hook faulty "$2" && exits_with 1 upgrade "$1" faulty && log "$output" && output_contains "$3" || return 1
    output_contains 'paused automatically' || return 1
    [[ $output =~ requires\ root\),\ run\ on\ ([a-z0-9]+) ]] || fail "no rollback is suggested" || return 1
    failed_host=${BASH_REMATCH[1]}
    for_each_host install_hook faulty "exec $archive_hook \$1"
}

# run_suggested HOST PURPOSE [OPTION]: runs the command that the paused upgrade suggests for this purpose.
run_suggested() {
    local command
    command=$(ctl "$1" rollout | sed -n "s/.*$2[^:]*: //p")
    [ -n "$command" ] || fail "the rollout status suggests no command for '$2'" || return 1
    exits_with 0 on_host "$1" sh -c "$command${3:+ $3}"
}

# reinstall_on HOST VERSION: reinstalls that version on a failed member and waits for the member to recover.
reinstall_on() {
    run_suggested "$1" "To reinstall $2" && { await 20 member_is_healthy "$1" || run_suggested "$1" 'If etcd is still down afterward'; } &&
        await 60 has_no_disruption
}

has_no_disruption() { [[ $(api host1 /v1/lock) != *'"disruption"'* ]]; }

revert_upgrade() { run_suggested host1 "To roll back all members to $1" '--yes --settle 0' && assert all_members_run "$1"; }
