# shellcheck shell=bash
# Host scenarios for packaging/smoke-test.sh, which they run on a further host without etcd. Sourced after scenarios.sh,
# whose conventions apply. They need both .deb packages.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

smoke_host=host7

# The second run also shows that the first has cleaned up.
scenario_smoke_test_passes() {
    local runtime
    assert create_host_without_etcd || return 1
    for runtime in native jvm; do
        assert exits_with 0 run_smoke_test "$(find_package "$runtime" deb)" || return 1
        assert output_contains 'The test passed' || return 1
    done
    log "$output"
    host_destroy "$smoke_host"
}

scenario_smoke_test_finds_broken_package() {
    local tree=$hosts_work/broken
    assert create_host_without_etcd || return 1
    assert dpkg-deb --raw-extract "$agent_package" "$tree" || return 1
    # This package installs and reports the health, but cannot stop etcd.
    assert rm "$tree/usr/libexec/etcd-agent/etcd-agent-helper" || return 1
    assert dpkg-deb -Znone --build "$tree" "$tree.deb" >/dev/null || return 1
    assert exits_with 1 run_smoke_test "$tree.deb" || return 1
    assert output_contains 'The test FAILED' || return 1
    assert output_contains 'cannot stop or start etcd' || return 1
    assert on_host "$smoke_host" test ! -e /var/lib/etcd -a ! -e /usr/bin/etcd-agentctl || return 1
    rm -r "$tree" "$tree.deb"
    host_destroy "$smoke_host"
}

scenario_smoke_test_refuses_host_with_data() {
    assert create_host_without_etcd || return 1
    assert on_host "$smoke_host" mkdir -p /var/lib/etcd/member || return 1
    assert exits_with 2 run_smoke_test "$agent_package" || return 1
    assert output_contains '/var/lib/etcd exists' || return 1
    assert on_host "$smoke_host" test -d /var/lib/etcd/member || return 1
    host_destroy "$smoke_host"
    # A running member is not touched either, as the observer's report shows.
    smoke_host=host1 assert exits_with 2 run_smoke_test "$agent_package"
}

scenario_smoke_test_refuses_old_etcd() {
    local old
    old=$(etcd_directory 3.3) || return 1
    assert create_host_without_etcd || return 1
    etcd_binaries=$old assert exits_with 2 run_smoke_test "$agent_package" || return 1
    assert output_contains 'etcd Version: 3.3' || return 1
    assert output_contains 'as the second argument' || return 1
    assert on_host "$smoke_host" test ! -e /usr/bin/etcd -a ! -e /usr/bin/etcd-agentctl || return 1
    host_destroy "$smoke_host"
}

create_host_without_etcd() {
    host_create "$smoke_host" "${smoke_host#host}" || return 1
    host_boot "$smoke_host" || return 1
    exits_with 0 on_host "$smoke_host" dpkg --purge etcd-server etcd-client
}

# run_smoke_test PACKAGE: the hosts have no package mirror, so the test gets the etcd of this run.
run_smoke_test() {
    local home
    home=$(host_root "$smoke_host")/root
    cp "$root/packaging/smoke-test.sh" "$1" "$home" && cp -rT "$etcd_binaries" "$home/etcd" || return 1
    on_host "$smoke_host" bash /root/smoke-test.sh "/root/${1##*/}" /root/etcd
}
