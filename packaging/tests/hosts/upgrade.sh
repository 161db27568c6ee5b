# shellcheck shell=bash
# Host scenarios that upgrade etcd. Sourced after long.sh, whose conventions apply. Each starts with Debian's etcd 3.4.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

# Debian's 3.5.16 is too old to be upgraded to 3.6.
recent_3_5=3.5.37

scenario_upgrade_with_faulty_hooks() {
    local old first second
    assert prepare_upgrade 3.4 3.5 "$recent_3_5" 3.6 || return 1
    old=$(release 3.4)
    first=$(first_follower)
    assert faulty_hook_pauses "$first" true "runs etcd $old after its restart" && assert exits_with 0 ctl host1 rollout abort &&
        assert faulty_hook_pauses "$first" "exec $archive_hook $(release 3.5)" "runs etcd $(release 3.5) after its restart" &&
        assert revert_upgrade "$old" || return 1
    assert faulty_hook_pauses "$first" "exec $archive_hook $(release 3.6)" 'unsafe to start' && assert reinstall_on "$first" "$old" &&
        assert revert_upgrade "$old" || return 1
    # The hook works on the first member, and dies on the second after it has removed etcd.
    assert faulty_hook_pauses '' "[ \$(hostname) = $first ] || { rm /usr/bin/etcd; exit 1; }; exec $archive_hook \$1" 'exit status 1' || return 1
    second=$(sed -n "s/.*to reinstall $old as root, run on \([a-z0-9]*\):.*/\1/p" <<<"$output")
    expected_down=("$first" "$second")
    assert [ "$(running_version "$first")" = "$recent_3_5" ] && assert reinstall_on "$second" "$old" && assert revert_upgrade "$old"
}

scenario_upgrade_through_all_versions() {
    local version lease
    # The observer requests /health, which etcd 3.4 logs as a v2 request. A snapshot must cover those before 3.6.
    assert prepare_upgrade "$recent_3_5" 3.6 3.7 && assert for_each_host append_setting ETCD_SNAPSHOT_COUNT=500 || return 1
    expected_down=("${cluster_hosts[@]}")
    for version in "$recent_3_5" 3.6 3.7; do
        assert upgrade_to "$version" && assert output_contains 'point of no return' && assert output_contains "the cluster version is ${version:0:3}." || return 1
        log "$output"
        [[ $output =~ Backup\ on\ ([a-z0-9]+):\ (/[^[:space:]]+) ]] || fail "no backup is named: $output" || return 1
        assert exits_with 0 ctl "${BASH_REMATCH[1]}" db check --file "${BASH_REMATCH[2]}" || return 1
    done
    assert upgrade_to 3.7 && assert output_contains 'all members were skipped' && assert hashes_are_equal &&
        assert upgrade_is_refused 3.6 'downgrade procedure' || return 1
    # etcd 3.7 omits the lease from a keys-only response.
    lease=$(etcdctl_with_long_timeout host1 lease grant 600 | awk '{ print $2 }')
    assert etcdctl_with_long_timeout host1 put --lease "$lease" /leased x >/dev/null && assert exits_with 0 ctl host1 keys --keys-only /leased &&
        assert output_contains ' ? ' && assert exits_with 0 ctl host1 wal summary --dir "$(data_directory)" || return 1
    client_etcdctl=$(etcd_directory 3.7)/etcdctl
    assert etcdctl_with_long_timeout host1 downgrade enable 3.6 >/dev/null && assert await 60 health_mentions host2 'A downgrade is enabled' &&
        assert etcdctl_with_long_timeout host1 downgrade cancel >/dev/null
}

# A trap that needs no peers is first reproduced with etcd alone, on a copy of a member's data.
scenario_upgrade_refuses_known_traps() {
    local name
    assert prepare_upgrade 3.5 "$recent_3_5" 3.6 3.7 || return 1
    assert upgrade_is_refused 3.6 'would skip a minor version' && assert verify_report || return 1

    assert for_each_host append_setting ETCD_ENABLE_V2=true && assert upgrade_to 3.5 || return 1
    assert v2_request PUT && assert plain_etcd_fails host1 3.6 'disallowed v2 WAL' && assert verify_report "${cluster_hosts[@]}" &&
        assert upgrade_is_refused 3.6 'WAL has v2 requests' 'serves the v2 API' 'ignores ETCD_ENABLE_V2' 'requires 3.5.32' && assert verify_report || return 1
    log "$output"

    for name in host2 host3; do
        assert on_host "$name" sh -c "systemctl stop etcd && rm -r $(data_directory)/member" && assert exits_with 0 ctl "$name" recover --yes --settle 0 &&
            assert await_idle_cluster || return 1
    done
    assert plain_etcd_fails host1 3.6 'too many learner' && assert verify_report host2 host3 &&
        assert upgrade_is_refused 3.6 stored-members 'is a learner' && assert verify_report || return 1

    assert for_each_host append_setting ETCD_SNAPSHOT_COUNT=100 && assert upgrade_to "$recent_3_5" &&
        assert upgrade_is_refused 3.6 'snapshot has v2 keys' && assert v2_request DELETE || return 1
    assert for_each_host remove_setting ETCD_ENABLE_V2 && assert exits_with 0 ctl host1 rolling-restart --yes --settle 0 &&
        assert append_setting DAEMON_ARGS=--experimental-initial-corrupt-check host3 && assert upgrade_to 3.6 && assert verify_report "${cluster_hosts[@]}" || return 1

    assert append_setting ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=5s host2 &&
        assert plain_etcd_fails host3 3.7 'flag provided but not defined' --experimental-initial-corrupt-check &&
        assert upgrade_is_refused 3.7 'host3: etcd 3.7 rejects --experimental-initial-corrupt-check' InitialCorruptCheck=true \
            'host2: etcd 3.7 ignores ETCD_EXPERIMENTAL_WATCH' ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL
}

archive_hook=/etc/etcd-agent/hooks.d/install-etcd-archive

# release VERSION: prints the release that the tests use for a version such as 3.6.
release() { etcd_version "$(etcd_directory "$1")"; }
running_version() { etcdctl_with_long_timeout "$1" endpoint status -w json | sed -n 's/.*"version":"\([0-9.]*\)".*/\1/p'; }

# prepare_upgrade VERSION…: returns to a cluster with etcd 3.4, and gives each host the example hook and these archives.
prepare_upgrade() {
    local version directory archive name
    [[ $(running_version host1) = 3.4.* ]] || { recreate_hosts && collect_report; } || return 1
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

# append_setting LINE HOST
append_setting() { printf '%s\n' "$1" >>"$(host_root "$2")$(settings_file)"; }
remove_setting() { sed -i "/^$1=/d" "$(host_root "$2")$(settings_file)"; }

# v2_request METHOD: writes or deletes a key with the v2 API.
v2_request() {
    run_on_bridge curl -sf -o /dev/null --max-time 60 --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" \
        --key "$ca_directory/client-key.pem" -X "$1" -d value=1 "$(client_url host1)/v2/keys/config"
}

all_members_run() {
    local name
    for name in "${cluster_hosts[@]}"; do [ "$(running_version "$name")" = "$1" ] || return 1; done
}

upgrade_to() {
    assert await_idle_cluster && exits_with 0 ctl host1 upgrade "$(release "$1")" --hook "${archive_hook##*/}" --yes && assert all_members_run "$(release "$1")"
}

# upgrade_is_refused VERSION TEXT…
upgrade_is_refused() {
    local text
    exits_with 3 ctl host1 upgrade "$(release "$1")" --hook "${archive_hook##*/}" --yes || return 1
    for text in "${@:2}"; do output_contains "$text" || return 1; done
}

# plain_etcd_fails HOST VERSION TEXT [FLAG…]: starts that version on a copy of the member's data. It has no certificates,
# so it cannot reach the cluster.
plain_etcd_fails() {
    local copy=$hosts_work/copy
    rm -rf "$copy" && mkdir "$copy" && on_host "$1" tar -cS --warning=none -C "$(data_directory)" member/snap member/wal | tar -x -C "$copy"
    output=$(run_on_bridge timeout 30 "$(etcd_directory "$2")/etcd" --data-dir "$copy" --listen-peer-urls http://127.0.0.1:0 \
        --listen-client-urls http://127.0.0.1:0 --advertise-client-urls http://127.0.0.1:0 "${@:4}" 2>&1)
    output_contains "$3"
}

# faulty_hook_pauses HOST SCRIPT TEXT: an upgrade must pause on the host. Afterwards the hook works, for the way back.
faulty_hook_pauses() {
    local name
    for name in "${cluster_hosts[@]}"; do install_hook faulty "$2" "$name" || return 1; done
    assert await 120 cluster_is_idle && exits_with 1 ctl host1 upgrade "$recent_3_5" --hook faulty --yes && log "$output" &&
        output_contains 'paused automatically' && output_contains "$3" && output_contains "as root, run on $1" || return 1
    for name in "${cluster_hosts[@]}"; do install_hook faulty "exec $archive_hook \$1" "$name" || return 1; done
}

# run_suggested HOST PURPOSE [OPTION]: runs the command that the paused upgrade suggests for this purpose.
run_suggested() {
    local command
    command=$(ctl "$1" rollout | sed -n "s/.*$2[^:]*: //p")
    [ -n "$command" ] || fail "no step is suggested $2" || return 1
    exits_with 0 on_host "$1" sh -c "$command${3:+ $3}"
}

# reinstall_on HOST VERSION: brings back a member that is down.
reinstall_on() {
    run_suggested "$1" "to reinstall $2" && { await 20 member_is_healthy "$1" || run_suggested "$1" 'If etcd then stays down'; } &&
        await 60 has_no_disruption
}

has_no_disruption() { [[ $(api host1 /v1/lock) != *'"disruption"'* ]]; }

revert_upgrade() { run_suggested host1 "To return all members to $1" --yes && assert all_members_run "$1"; }
