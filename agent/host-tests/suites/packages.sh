# shellcheck shell=bash
# Host scenarios for the .rpm files, and for switching between etcd-agent and etcd-agent-jvm. They need all four packages.
#
# The hosts run Debian, whose rpm has an empty database. These scenarios therefore ignore the dependencies; see smoke.sh.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

scenario_rpm_lifecycle() {
    local deb_modes
    assert switch_deb host2 native
    deb_modes=$(program_modes host2) || abort
    assert replace_deb_with_rpm
    assert exits_with 0 on_host host2 rpm --verify --nodeps etcd-agent
    [ "$(program_modes host2)" = "$deb_modes" ] || abort "the file modes differ: $(diff <(echo "$deb_modes") <(program_modes host2))"
    assert on_host host2 systemctl -q is-enabled etcd-agent
    assert await_idle_cluster
    assert exits_with 0 on_host host2 etcd-health.sh
    assert output_contains 'cluster is healthy'
    assert verify_report
    assert exits_with 0 ctl host2 rolling-restart -y --settle 0
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"

    # An upgrade restarts the agent and keeps its settings.
    echo ETCD_AGENT_LOG_LEVEL=debug >>"$(host_root host2)/etc/default/etcd-agent"
    assert on_host host2 chmod -x /etc/etcd-agent/backup.d/rehearsal
    assert restarts_agent host2 install_rpm host2 native --reinstall
    assert on_host host2 test ! -x /etc/etcd-agent/backup.d/rehearsal
    assert on_host host2 chmod +x /etc/etcd-agent/backup.d/rehearsal
    assert on_host host2 grep -qx ETCD_AGENT_LOG_LEVEL=debug /etc/default/etcd-agent
    assert await_idle_cluster

    assert restarts_agent host2 swap_rpm
    assert agent_runs_on host2 jvm
    assert on_host host2 test -s /var/cache/etcd-agent/ctl.stamp
    assert on_host host2 systemctl -q is-enabled etcd-agent
    assert await_idle_cluster
    assert verify_report

    # Removing the package starts an etcd that the agent has stopped.
    expected_down=(host2)
    assert restart_until_breakpoint host2 stopped
    assert exits_with 0 on_host host2 rpm --erase etcd-agent-jvm
    assert clear_breakpoint host2
    assert await 180 member_is_healthy host2
    assert exits_with 0 on_host host2 find /usr /etc/systemd /var/cache -name '*etcd-agent*'
    assert test -z "$output"
    assert install_agent host2
    assert wait_for_background
}

# The packages share their state, so purging the replaced one must not affect the other.
scenario_switch_between_debs() {
    local runtime replaced
    assert switch_deb host3 native
    assert enable_guard host3
    assert on_host host3 touch /var/lib/etcd-agent/marker
    for runtime in jvm native; do
        [ "$runtime" = jvm ] && replaced=etcd-agent || replaced=etcd-agent-jvm
        assert switch_deb host3 "$runtime"
        assert exits_with 0 on_host host3 dpkg --purge "$replaced"
        assert agent_runs_on host3 "$runtime"
        assert exits_with 0 ctl host3 history
        assert await 180 guard_is_active host3
        assert on_host host3 test -e /var/lib/etcd-agent/marker -a -e /etc/default/etcd-agent
        assert on_host host3 systemctl -q is-enabled etcd-agent
        assert on_host host3 systemctl -q is-enabled etcd-agent-guard
    done
    assert on_host host3 rm /var/lib/etcd-agent/marker
    assert on_host host3 systemctl disable --now -q etcd-agent-guard
    assert switch_deb host3 "$agent_runtime"
}

# On an older processor, the native package neither replaces nor stops the installed one, and the JVM package works.
scenario_old_processor() {
    local install_deb=(dpkg -i /root/native.deb)
    assert cp "$(find_package native deb)" "$(host_root host2)/root/native.deb"
    assert cp "$(find_package native rpm)" "$(host_root host2)/root/native.rpm"
    assert switch_deb host2 native
    # The binary has its own check, because a virtual machine can get another processor after the installation.
    assert exits_with 1 on_host host2 env GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX2 etcd-agentctl --version
    assert output_contains 'Install the package etcd-agent-jvm'
    assert is_refused_without avx "${install_deb[@]}"
    assert deb_is_installed host2 etcd-agent

    assert cp "$(find_package jvm deb)" "$(host_root host2)/root/jvm.deb"
    assert exits_with 0 without_cpu_flag host2 aes dpkg -i /root/jvm.deb
    assert await 180 agent_responds host2
    assert is_refused_without aes "${install_deb[@]}"
    assert deb_is_installed host2 etcd-agent-jvm
    assert is_refused_without pclmulqdq rpm --nodeps --upgrade /root/native.rpm
    assert agent_runs_on host2 jvm
    assert on_host host2 rm /root/native.deb /root/native.rpm /root/jvm.deb
    assert switch_deb host2 "$agent_runtime"
}

# without_cpu_flag HOST FLAG COMMAND…: runs the command in a mount namespace whose /proc/cpuinfo lacks the flag.
without_cpu_flag() {
    sed "s/ $2\b//" /proc/cpuinfo >"$(host_root "$1")/root/cpuinfo" &&
        on_host "$1" unshare --mount sh -c 'mount --bind /root/cpuinfo /proc/cpuinfo && exec "$@"' sh "${@:3}"
}

# is_refused_without FLAG COMMAND…: succeeds if the installation fails on host2, and the agent's process and program remain.
is_refused_without() {
    local before
    before=$(agent_pid_and_inode host2) || abort
    assert exits_with 1 without_cpu_flag host2 "$@"
    assert output_contains "lacks: $1"
    assert output_contains 'Install the package etcd-agent-jvm'
    [ "$(agent_pid_and_inode host2)" = "$before" ] || fail "the agent was stopped or replaced: $output"
}

agent_pid_and_inode() { main_pid "$1" etcd-agent && on_host "$1" stat -L -c %i /usr/sbin/etcd-agent; }

# deb_is_installed HOST PACKAGE
deb_is_installed() { exits_with 0 on_host "$1" dpkg --status "$2" && output_contains ' ok installed'; }

scenario_class_archive() {
    local cache=/var/cache/etcd-agent
    assert switch_deb host3 jvm
    assert on_host host3 bash -s <"$programs/class-archive-test.sh"
    # A Java update creates the archive again.
    assert on_host host3 test ! -e "$cache"
    assert on_host host3 dpkg-trigger --no-await /usr/lib/jvm
    assert exits_with 0 on_host host3 dpkg --triggers-only --pending
    assert on_host host3 test -s "$cache/ctl.stamp"
    assert switch_deb host3 native
    assert on_host host3 test ! -e "$cache"
    assert switch_deb host3 "$agent_runtime"
}

# switch_deb HOST RUNTIME
switch_deb() {
    local agent_package
    agent_package=$(find_package "$2" deb) && install_agent "$1" && await_idle_cluster
}

# install_rpm HOST RUNTIME OPTION…
install_rpm() {
    local file
    file=$(find_package "$2" rpm) && cp "$file" "$(host_root "$1")/root/etcd-agent.rpm" &&
        exits_with 0 on_host "$1" rpm --nodeps "${@:3}" /root/etcd-agent.rpm
}

replace_deb_with_rpm() {
    exits_with 0 on_host host2 dpkg --purge etcd-agent && install_rpm host2 native --install && await 180 agent_responds host2
}

# Like 'dnf swap', installs the new package before it removes the old one.
swap_rpm() { install_rpm host2 jvm --install --replacefiles && exits_with 0 on_host host2 rpm --erase etcd-agent; }

# Prints the modes of the programs, units and backup hooks.
program_modes() {
    on_host "$1" sh -c 'find /usr/bin/etcd-agentctl /usr/bin/etcd-health.sh /usr/sbin/etcd-agent /usr/libexec/etcd-agent \
        /usr/lib/systemd/system/etcd-agent* /etc/etcd-agent/backup.d -printf "%p %M %u\n" | sort'
}

# agent_runs_on HOST RUNTIME
agent_runs_on() {
    local expected=etcd-agent
    [ "$2" = native ] || expected=java
    [[ $(on_host "$1" readlink "/proc/$(main_pid "$1" etcd-agent)/exe") = */"$expected" ]]
}
