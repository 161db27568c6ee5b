# shellcheck shell=bash
# Host scenarios for packaging/smoke-test.sh, which they run on a further host without etcd. They need all four packages.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with test.sh

smoke_host=host7

# The second run also shows that the first has cleaned up.
scenario_smoke_test_passes() {
    local runtime
    assert create_host_without_etcd
    for runtime in native jvm; do
        assert exits_with 0 run_smoke_test "$(find_package "$runtime" deb)"
        assert output_contains 'The test passed'
    done
    log "$output"
    host_destroy "$smoke_host"
}

# Debian's RPM database is empty, so a package stands in for what its own have installed.
scenario_smoke_test_passes_with_dnf() {
    local runtime
    assert create_host_without_etcd
    assert exits_with 1 run_smoke_test "$(find_package native rpm)"
    assert output_contains 'nothing provides systemd'
    assert declare_system_to_rpm
    for runtime in native jvm; do
        assert exits_with 0 run_smoke_test "$(find_package "$runtime" rpm)"
        assert output_contains 'The test passed'
    done
    log "$output"
    host_destroy "$smoke_host"
}

# The host's own programs need a newer glibc, so only the agent's binary is pointed to the old one.
scenario_smoke_test_passes_with_oldest_glibc() {
    local tree=$hosts_work/relinked glibc program
    glibc=$(oldest_glibc_directory) || abort
    require patchelf
    assert create_host_without_etcd
    assert mkdir "$(host_root "$smoke_host")/opt/glibc"
    assert cp -L "$glibc"/{ld-linux-x86-64,lib{c,m,dl,rt,pthread}}.so.[0-9] "$(host_root "$smoke_host")/opt/glibc"
    assert dpkg-deb --raw-extract "$(find_package native deb)" "$tree"
    program=$(realpath "$tree/usr/bin/etcd-agentctl")
    assert patchelf --set-interpreter /opt/glibc/ld-linux-x86-64.so.2 --force-rpath --set-rpath '$ORIGIN:/opt/glibc' "$program"
    assert cp -r "${program%/*}" "$(host_root "$smoke_host")/opt/linked"
    assert exits_with 0 on_host "$smoke_host" sh -c '/opt/glibc/ld-linux-x86-64.so.2 --version; LD_TRACE_LOADED_OBJECTS=1 /opt/linked/etcd-agent'
    assert output_contains 'version 2.34'
    assert output_contains /opt/glibc/libc.so.6
    assert dpkg-deb -Znone --build "$tree" "$tree.deb" >/dev/null
    assert exits_with 0 run_smoke_test "$tree.deb"
    assert output_contains 'The test passed'
    rm -r "$tree" "$tree.deb"
    host_destroy "$smoke_host"
}

scenario_smoke_test_finds_broken_package() {
    local tree=$hosts_work/broken
    assert create_host_without_etcd
    assert dpkg-deb --raw-extract "$agent_package" "$tree"
    # This package installs and reports the health, but cannot stop etcd.
    assert rm "$tree/usr/libexec/etcd-agent/etcd-agent-helper"
    assert dpkg-deb -Znone --build "$tree" "$tree.deb" >/dev/null
    assert exits_with 1 run_smoke_test "$tree.deb"
    assert output_contains 'The test FAILED'
    assert output_contains 'cannot stop or start etcd'
    assert on_host "$smoke_host" test ! -e /var/lib/etcd -a ! -e /usr/bin/etcd-agentctl
    rm -r "$tree" "$tree.deb"
    host_destroy "$smoke_host"
}

scenario_smoke_test_refuses_host_with_data() {
    assert create_host_without_etcd
    assert on_host "$smoke_host" mkdir -p /var/lib/etcd/member
    assert exits_with 2 run_smoke_test "$agent_package"
    assert output_contains '/var/lib/etcd exists'
    assert on_host "$smoke_host" test -d /var/lib/etcd/member
    host_destroy "$smoke_host"
    # A running member is not touched either, as the observer's report shows.
    smoke_host=host1 assert exits_with 2 run_smoke_test "$agent_package"
}

scenario_smoke_test_refuses_old_etcd() {
    local old
    old=$(etcd_directory 3.3) || abort
    assert create_host_without_etcd
    etcd_binaries=$old assert exits_with 2 run_smoke_test "$agent_package"
    assert output_contains 'etcd Version: 3.3'
    assert output_contains 'as the second argument'
    assert on_host "$smoke_host" test ! -e /usr/bin/etcd -a ! -e /usr/bin/etcd-agentctl
    host_destroy "$smoke_host"
}

create_host_without_etcd() {
    assert host_create "$smoke_host" "${smoke_host#host}"
    assert host_boot "$smoke_host"
    exits_with 0 on_host "$smoke_host" dpkg --purge etcd-server etcd-client
}

declare_system_to_rpm() {
    printf '%s\n' 'Name: system' 'Version: 1' 'Release: 1' 'Summary: system' 'License: none' 'BuildArch: noarch' \
        'Provides: systemd = 252, util-linux, java-17-headless, /bin/sh, /bin/bash, libc.so.6(GLIBC_2.34)(64bit), libz.so.1()(64bit)' \
        %description %files >"$(host_root "$smoke_host")/root/system.spec"
    require rpmbuild
    assert rpmbuild -bb --quiet --define "_topdir $hosts_work/rpm" --define "_rpmdir $(host_root "$smoke_host")/root" \
        --define '_rpmfilename system.rpm' "$(host_root "$smoke_host")/root/system.spec"
    exits_with 0 on_host "$smoke_host" dnf install -y -q /root/system.rpm
}

# run_smoke_test PACKAGE: the hosts have no package mirror, so the test gets the etcd of this run.
run_smoke_test() {
    local home
    home=$(host_root "$smoke_host")/root
    cp "$root/packaging/smoke-test.sh" "$1" "$home" && cp -rT "$etcd_binaries" "$home/etcd" || return 1
    on_host "$smoke_host" bash /root/smoke-test.sh "/root/${1##*/}" /root/etcd
}
