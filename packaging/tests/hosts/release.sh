# shellcheck shell=bash
# The upgrade from the previous release, whose .deb of the same runtime is in $PREVIOUS_PACKAGE. No job runs it, because
# that file is not in the repository. Sourced after scenarios.sh, whose conventions apply.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

scenario_release_upgrade() {
    local name
    [ -r "${PREVIOUS_PACKAGE:-}" ] || fail "set PREVIOUS_PACKAGE to the .deb of the previous release" || return 1
    assert for_each_host install_previous_release && assert await_idle_cluster && assert for_each_host enable_guard &&
        assert upgrade_agent host1 || return 1
    # Each version submits a rollout and recovers a member, beside agents of the other.
    assert roll_and_recover host1 && assert roll_and_recover host2 || return 1
    for name in host2 host3; do assert upgrade_agent "$name" || return 1; done
    assert roll_and_recover host3 && assert for_each_host restart_etcd && expected_down=("${cluster_hosts[@]}")
}

install_previous_release() {
    on_host_quietly "$1" dpkg --purge "$(package_name "$agent_runtime")" && agent_package=$PREVIOUS_PACKAGE install_agent "$1"
}

upgrade_agent() {
    local pids version
    pids=$(etcd_pids)
    version=$(on_host "$1" etcd-agent --version)
    assert restarts_agent "$1" install_agent "$1" && assert [ "$(on_host "$1" etcd-agent --version)" != "$version" ] &&
        assert await_idle_cluster && assert guard_is_active "$1" && assert [ "$(etcd_pids)" = "$pids" ] && assert verify_report
}

# roll_and_recover HOST: restarts all members from this host, and then recovers its member.
roll_and_recover() {
    local victim=$1
    assert exits_with 0 ctl "$1" rolling-restart -y --settle 0 && assert await_idle_cluster && assert verify_report "${cluster_hosts[@]}" &&
        assert make_leader "$([ "$1" = host3 ] && echo host1 || echo host3)" && assert recover_from_rollback && assert await_idle_cluster &&
        assert verify_report "$1"
}
