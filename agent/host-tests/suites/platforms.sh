# shellcheck shell=bash
# Host scenarios for the ways to run etcd: under a unit, or in a container. Those with containers need --release trixie.
# shellcheck disable=SC2016,SC2034,SC2154 # variables expand on the test host, or are shared with test.sh

scenario_platform_unit() {
    assert on_host host1 test ! -e /usr/bin/pkaction
    assert check_daily_work
    assert check_recovery
    assert reload_changes_runtime_directory
}

# DefinitionCache relies on this.
reload_changes_runtime_directory() {
    # shellcheck disable=SC2016 # expanded on the test host
    on_host host1 sh -c 'before=$(stat -c %z /run/systemd) && systemctl daemon-reload && [ "$(stat -c %z /run/systemd)" != "$before" ]'
}

# The gates and --check-config must not promise what the helper would refuse.
scenario_platform_helper_unavailable() {
    assert on_host host1 systemctl stop etcd-agent-helper.socket
    assert exits_with 2 on_host host1 etcd-agent --check-config
    assert output_contains 'cannot stop or start etcd'
    assert exits_with 3 ctl host1 restart --dry-run
    assert output_contains unit-state
    assert exits_with 3 ctl host1 rolling-restart -y
    assert exits_with 3 ctl host1 restart
    assert run_printed host1 /usr/libexec/etcd-agent/
    assert await 60 on_host_quietly host1 etcd-agentctl restart --dry-run
}

scenario_platform_missing_credentials() {
    local leader
    leader=$(leader_host)
    assert enable_authentication
    assert exits_with 0 on_host host1 etcd-agent --check-config
    assert exits_with 0 etcdctl_with_long_timeout "$leader" user delete member-host1
    assert exits_with 2 on_host host1 etcd-agent --check-config
    assert output_contains 'user add member-host1'
    assert exits_with 0 etcdctl_with_long_timeout "$leader" auth disable
}

# With initial-cluster-state=new, an emptied host bootstraps as the member that an earlier recovery has removed.
scenario_platform_data_lost_twice() {
    assert select_victim
    for _ in 1 2; do
        assert on_host "$victim" sh -c 'systemctl stop etcd && rm -r "$1" && systemctl start --no-block etcd' sh "$(data_directory)"
        assert await 60 on_host_quietly "$victim" sh -c 'systemctl is-active etcd | grep -Ex "inactive|failed"'
        assert exits_with 0 ctl "$victim" recover --yes --settle 0
        assert await_idle_cluster
    done
    assert hashes_are_equal
}

scenario_platform_root_with_data_of_another_user() {
    assert select_victim
    assert switch_layout root
    assert on_host "$victim" chown -R etcd: /var/lib/etcd
    assert recover_from_rollback
    assert on_host "$victim" sh -c 'systemctl stop etcd etcd-agent && chown -R etcd: /var/lib/etcd /var/lib/etcd-agent'
    assert switch_layout environment_file
}

scenario_platform_podman() {
    assert move_to_containers podman
    assert check_daily_work
    assert check_container_recovery podman
}

scenario_platform_docker() {
    assert move_to_containers docker
    assert check_daily_work
    assert check_container_recovery docker
    assert verify_report "$victim"

    # A command that names the wrong directory must neither block a restart nor pass for lost data.
    assert on_host "$victim" sh -c 'sed -i "s|=/opt/etcd/etcd$|=\"/opt/etcd/etcd --wal-dir=/srv/wal\"|" /etc/default/etcd-agent && systemctl restart etcd-agent'
    assert await_idle_cluster
    assert exits_with 0 on_host "$victim" etcd-agent --check-config
    assert output_contains 'may lack the location'
    assert exits_with 0 ctl "$victim" health
    assert output_lacks recover
    assert on_host "$victim" systemctl stop etcd
    assert exits_with 3 ctl "$victim" recover --yes
    assert output_contains 'may lack the location'
    assert exits_with 0 ctl "$victim" start --settle 0
}

# Health, inspection, a restart with a command, and a rolling restart.
check_daily_work() {
    assert exits_with 0 ctl host1 health
    assert exits_with 0 ctl host1 prefixes
    assert output_contains /written
    assert await 60 on_host_quietly host1 etcd-agentctl rolling-restart --dry-run
    assert exits_with 0 ctl host1 restart --settle 0 -- sh -c 'systemctl -q is-active etcd || echo "<$MEMBER_NAME>"'
    assert output_contains '<host1>'
    assert await_idle_cluster
    assert await 60 on_host_quietly host1 etcd-agentctl rolling-restart --dry-run
    assert exits_with 0 ctl host1 rolling-restart -y --settle 0
    assert await_idle_cluster
    assert verify_report "${cluster_hosts[@]}"
}

check_recovery() { select_victim && assert recover_from_rollback; }

# check_backup HOST: takes a backup, and waits for its rehearsal.
check_backup() {
    assert add_drop_in "$1" etcd-agent-backup@rehearsal.service '[Service]' Nice=0 CPUWeight=100 &&
        assert on_host "$1" rm -rf /var/lib/etcd-agent-rehearsal "$backup_directory/rehearsal" &&
        assert exits_with 0 ctl "$1" backup now && assert await 90 on_host "$1" test -e /var/lib/etcd-agent-rehearsal/done
}

# check_container_recovery ENGINE: follows the refusal's steps.
check_container_recovery() {
    local old_members refusal
    assert select_victim
    old_members=$(member_list) || abort
    assert roll_back "$victim"
    assert exits_with 3 ctl "$victim" recover --yes
    assert [ "$(member_list)" = "$old_members" ]
    refusal=$output
    output=${refusal//docker/$1}
    assert run_printed "$victim" "$1 cp" "$etcd_image" && assert run_printed "$victim" "echo 'ETCD_AGENT_" &&
        assert exits_with 5 ctl "$victim" health && assert output_lacks /opt/etcd && assert await_next_attempt "$victim" &&
        assert exits_with 0 ctl "$victim" recover --yes --settle 0 && assert is_healthy_voter "$victim" && assert hashes_are_equal &&
        assert await_idle_cluster && assert exits_with 0 on_host "$victim" etcd-agent --check-config && assert output_lacks warning &&
        assert check_backup "$victim"
}

# await_next_attempt HOST: waits until the next attempt of etcd's restart loop has begun, and the unit is active.
await_next_attempt() {
    on_host "$1" timeout 90 sh -c 'for state in auto-restart running; do
            until [ "$(systemctl show -p SubState --value etcd)" = "$state" ]; do sleep 0.1; done
        done'
}

# --- Containers ------------------------------------------------------------------------------------

etcd_image=localhost/etcd

# move_to_containers podman|docker: restarts one member at a time in a container, with a newly installed agent.
move_to_containers() {
    local victim
    for victim in "${cluster_hosts[@]}"; do
        assert on_host_quietly "$victim" dpkg --purge "$(package_name "$agent_runtime")"
        assert import_etcd_image "$victim" "$1"
        assert on_host "$victim" systemctl stop etcd
        rm -rf "$(host_root "$victim")"/{opt/etcd,etc/containers/systemd/etcd.container,usr/local/bin/etcd,usr/lib/systemd/system/etcd.service,etc/init.d/etcd}
        assert on_host "$victim" chown -R root: /var/lib/etcd /etc/ssl/etcd
        assert write_layout "$1"
        assert on_host "$victim" systemctl start etcd
        assert await 90 member_is_healthy "$victim"
    done
    assert for_each_host install_agent && assert await_idle_cluster && verify_report "${cluster_hosts[@]}"
}

# import_etcd_image HOST ENGINE: the image has etcd's static binaries where the official one does. The engines run inside
# a container themselves, so they can use neither overlayfs nor a bridge.
import_etcd_image() {
    local directory
    directory=$(host_root "$1")
    printf '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n' >"$directory/etc/containers/storage.conf"
    if [ "$2" = docker ]; then
        echo '{"storage-driver": "vfs", "bridge": "none", "iptables": false, "ip6tables": false, "ip-forward": false}' >"$directory/etc/docker/daemon.json"
        assert on_host "$1" systemctl unmask -q docker.service docker.socket containerd.service
        assert on_host "$1" systemctl start docker
    fi
    on_host_quietly "$1" "$2" image inspect "$etcd_image" ||
        tar -C "$etcd_binaries" --transform 's|^|usr/local/bin/|' -cf - etcd etcdctl etcdutl | on_host "$1" "$2" import - "$etcd_image" >/dev/null 2>&1
}

write_root_layout() {
    cat >"$1/etc/etcd/etcd.conf"
    write_etcd_unit "$1" User=root EnvironmentFile=/etc/etcd/etcd.conf ExecStart=/usr/bin/etcd
}

# A Quadlet. The agent finds the settings because the service loads them too.
write_podman_layout() {
    cat >"$1/etc/etcd/etcd.conf"
    mkdir -p "$1/etc/containers/systemd"
    printf '%s\n' '[Container]' "Image=$etcd_image" Exec=/usr/local/bin/etcd Network=host EnvironmentFile=/etc/etcd/etcd.conf \
        Volume=/var/lib/etcd:/var/lib/etcd Volume=/etc/ssl/etcd:/etc/ssl/etcd:ro CgroupsMode=disabled \
        '[Service]' EnvironmentFile=/etc/etcd/etcd.conf Restart=always RestartSec=5 >"$1/etc/containers/systemd/etcd.container"
}

# Like Kubespray: the wrapper is named etcd, and both Docker and systemd restart the container.
write_docker_layout() {
    cat >"$1/etc/etcd/etcd.conf"
    printf '#!/bin/bash\n/usr/bin/docker run --restart=on-failure:5 --env-file=/etc/etcd/etcd.conf --net=host --name=etcd %s "$@"\n' \
        "-v /var/lib/etcd:/var/lib/etcd -v /etc/ssl/etcd:/etc/ssl/etcd:ro $etcd_image /usr/local/bin/etcd" | install /dev/stdin "$1/usr/local/bin/etcd"
    write_etcd_unit "$1" Type=simple User=root EnvironmentFile=/etc/etcd/etcd.conf 'ExecStartPre=-/usr/bin/docker rm -f etcd' \
        ExecStart=/usr/local/bin/etcd 'ExecStop=/usr/bin/docker stop etcd' Restart=always RestartSec=15
}
