# shellcheck shell=bash
# Host scenarios that add, remove, replace and move members. The first scenario can start with one member. Each scenario ends
# with three members, possibly on different hosts.
# shellcheck disable=SC2034,SC2154 # variables are shared with test.sh

scenario_grow_and_shrink() {
    local size leader dead
    for size in 3 5; do
        while [ "${#cluster_hosts[@]}" -lt "$size" ]; do assert create_spare_host; assert join_cluster "$spare"; done
        assert await_idle_cluster
        assert verify_report
    done
    leader=$(leader_host)
    assert exits_with 0 ctl "$leader" leave --yes
    assert forget_member "$leader"
    assert etcd_stays_stopped "$leader"
    assert await_idle_cluster
    assert verify_report "$leader"
    host_destroy "$leader"
    dead=$(first_follower)
    expected_down=("$dead")
    assert exits_with 3 ctl "$(leader_host)" remove "$dead" --yes
    host_crash "$dead"
    assert exits_with 0 ctl "$(leader_host)" remove "$dead" --yes
    assert forget_member "$dead"
    assert host_destroy "$dead"
}

# The observer does not watch the learner, which serves no linearizable reads.
scenario_standby_learner() {
    local pid voter=${cluster_hosts[0]}
    expected_down=("${cluster_hosts[@]}")
    assert create_spare_host
    assert await 30 add_learner "$spare"
    member_settings "$spare" "${cluster_hosts[@]}" "$spare" | sed s/STATE=new/STATE=existing/ >"$(host_root "$spare")/etc/default/etcd" || abort
    assert on_host "$spare" systemctl start etcd
    await 10 agent_reports_healthy "$voter"
    assert exits_with 0 ctl "$voter" health
    assert await 30 agent_reports_healthy "$spare"
    assert exits_with 0 ctl "$spare" health
    assert on_host "$spare" systemctl restart etcd-agent
    # The learner is included although its agent has only just started.
    pid=$(main_pid "$spare" etcd) || abort
    assert exits_with 0 ctl "$voter" rolling-restart -y --settle 0
    assert [ "$(main_pid "$spare" etcd)" != "$pid" ]
    assert exits_with 0 ctl "$voter" defragment --cluster --dry-run
    # etcd allows no second learner.
    assert on_host "$voter" sh -c "systemctl stop etcd && rm -r $(data_directory)/member"
    assert exits_with 0 ctl "$voter" recover --yes --settle 0
    assert await_idle_cluster
    # A rollout takes no override for this gate.
    assert on_host "$spare" systemctl stop etcd
    assert exits_with 3 ctl "$voter" rolling-restart -y
    assert output_contains no-learner-joining
    assert output_lacks overrid
    assert exits_with 0 ctl "$voter" remove "$spare" --yes
    assert host_destroy "$spare"
}

scenario_replace_dead_host() {
    local dead
    dead=$(first_follower)
    expected_down=("$dead")
    assert create_spare_host
    assert host_destroy "$dead"
    # A lost host cannot be distinguished from a partitioned one, so the operator has to confirm the loss.
    assert exits_with 3 ctl "$spare" join "$(client_url "$(leader_host)")" --replace "$dead" --yes
    assert output_contains '--override host-lost'
    assert join_cluster "$spare" "$dead" --override host-lost --reason 'host destroyed'
}

# The replaced member is the leader. The new host has the data of the cluster that Debian's package bootstraps.
scenario_replace_live_host() {
    local leader
    leader=$(leader_host)
    expected_down=("$leader")
    assert create_spare_host bootstrapped
    assert exits_with 3 ctl "$spare" join "$(client_url "$leader")" --yes
    assert output_contains 'systemctl stop etcd'
    assert on_host "$spare" systemctl stop etcd
    assert exits_with 3 ctl "$spare" join "$(client_url "$leader")" --replace "$leader" --yes
    assert output_contains 'Then retire the old host'
    assert join_cluster "$spare"
    assert on_host "$spare" sh -c 'ls /var/lib/etcd/default/member.*/snap/db >/dev/null'
    assert exits_with 0 ctl "$leader" leave --yes
    assert forget_member "$leader"
    assert on_host "$leader" test ! -e "$(data_directory)/member"
    output=$(on_host "$leader" etcd-agent --check-config 2>&1 || :) || abort
    assert output_contains "$(data_directory)/.touch"
    assert exits_with 0 on_host "$leader" dpkg --purge "$(package_name "$agent_runtime")"
    assert output_contains "rm -r $(data_directory)/.touch"
    assert host_destroy "$leader"
}

# The clone has the disk of a healthy member, but its own name and address.
scenario_clone_cannot_remove_original() {
    local original
    original=$(first_follower)
    assert create_clone "$original" /var/lib/etcd /var/lib/etcd-agent
    assert clone_is_refused "$original" leave --yes
    assert clone_is_refused "$original" recover --yes --accept-loss "$original"
    assert is_diagnosed_as_clone "$original"
    assert health_mentions "$spare" "copy of $original"
    assert prints_step 'ctl join' "$spare" diagnose
    assert run_printed_step "$spare" 'ctl join'
    assert [ -n "$(member_id "$spare")" ]
    assert exits_with 0 ctl "$spare" leave --yes
    assert host_destroy "$spare"
    assert is_healthy_voter "$original"
}

# The clone has no agent files, and its unchanged settings make the original its local endpoint.
scenario_clone_with_settings_of_original() {
    local original
    original=$(first_follower)
    assert create_clone "$original" /var/lib/etcd /etc/default/etcd /etc/ssl/etcd
    assert clone_is_refused "$original" leave --yes
    assert is_diagnosed_as_clone "$original"
    assert output_contains 'its own name and addresses'
    expected_down=("$original")
    assert exits_with 0 ctl "$original" stop --reason test
    assert clone_is_refused "$original" recover --yes --accept-loss "$original"
    assert exits_with 3 ctl "$spare" join "$(client_url "$(leader_host)")" --yes --accept-loss "$original"
    assert output_contains 'is not an address of this host'
    assert exits_with 0 ctl "$original" start
    assert host_destroy "$spare"
}

# The clone never sees the original run, and has the checkpoint of its stop.
scenario_clone_of_stopped_member() {
    local original
    original=$(first_follower)
    expected_down=("$original")
    assert exits_with 0 ctl "$original" stop --reason 'taking an image'
    assert create_clone "$original" /var/lib/etcd /var/lib/etcd-agent
    assert clone_is_refused "$original" leave --yes
    assert clone_is_refused "$original" start
    assert is_diagnosed_as_clone "$original"
    assert exits_with 0 etcdctl_with_long_timeout "$(leader_host)" get /etcd-agent/disruption
    assert output_contains 'taking an image'
    assert exits_with 0 ctl "$original" start
    assert host_destroy "$spare"
}

scenario_change_address() {
    local name old_id old_address old_pid new_address=${all_addresses[-1]}
    name=$(first_follower)
    expected_down=("$name")
    old_id=$(member_id "$name")
    old_address=$(host_address "$name")
    old_pid=$(main_pid "$name" etcd-agent)
    assert host_change_address "$name" "$new_address"
    assert install_certificates "$name"
    assert on_host "$name" sed -i "s/$old_address/$new_address/g" /etc/default/etcd
    set_cluster_hosts "${cluster_hosts[@]}"
    assert await 60 prints_step "member update $old_id" "$name" diagnose
    assert run_printed_step "$name"
    assert exits_with 0 member_list
    assert output_contains "$old_id, started, $name, https://$new_address:2380, https://$new_address:2379"
    assert await_idle_cluster
    assert [ "$(main_pid "$name" etcd-agent)" = "$old_pid" ]
}

scenario_change_peer_scheme() {
    local name scheme address
    name=$(leader_host)
    expected_down=("$name")
    address=$(host_address "$name")
    for scheme in http https; do
        assert on_host "$name" sed -Ei "s|https?://$address:2380|$scheme://$address:2380|" /etc/default/etcd
        assert await 20 prints_step "--peer-urls=$scheme://$address:2380 && etcd-agentctl start" "$name" diagnose
        assert run_printed_step "$name"
        assert exits_with 0 member_list
        assert output_contains "$name, $scheme://$address:2380"
        assert await_idle_cluster
    done
}

scenario_etcd_outlives_unit() {
    local name pid
    name=$(first_follower)
    expected_down=("$name")
    pid=$(main_pid "$name" etcd)
    assert add_drop_in "$name" etcd.service '[Service]' KillMode=none
    assert exits_with 1 ctl "$name" stop --reason test
    assert output_contains 'did not refuse connections'
    assert exits_with 0 ctl "$(leader_host)" restart --dry-run
    assert remove_drop_ins "$name" etcd.service
    assert on_host "$name" kill -KILL "$pid"
    assert await 30 on_host "$name" test ! -e "/proc/$pid"
    assert exits_with 0 ctl "$name" start
}

# Debian resolves a host's own name to a loopback address. The clone does too, and so sees the original as dead.
scenario_clone_resolves_peer_name_to_itself() {
    local original name members command
    original=$(first_follower)
    expected_down=("$original")
    for name in "${cluster_hosts[@]}"; do sed -i "s/.* $original\$/$(host_address "$original") $original/" "$(host_root "$name")/etc/hosts"; done
    sed -i "s/.* $original\$/127.0.1.1 $original/" "$(host_root "$original")/etc/hosts"
    sed -Ei -e 's|^(ETCD_LISTEN_PEER_URLS)=.*|\1=https://0.0.0.0:2380|' -e 's|^(ETCD_LISTEN_CLIENT_URLS)=.*|\1=https://0.0.0.0:2379|' \
        -e "s|https://$(host_address "$original"):|https://$original:|" "$(host_root "$original")/etc/default/etcd"
    assert etcdctl_on "$original" member update "$(member_id "$original")" --peer-urls "https://$original:2380" >/dev/null
    assert on_host "$original" systemctl restart etcd
    assert await_idle_cluster
    members=$(member_list)
    assert create_clone "$original" /var/lib/etcd /var/lib/etcd-agent /etc/default/etcd /etc/ssl/etcd /etc/hosts
    for command in leave "recover --accept-loss $original" "join $(client_url "$(leader_host)") --accept-loss $original"; do
        # shellcheck disable=SC2086 # split into arguments
        assert exits_with 3 ctl "$spare" $command --yes
        assert output_contains 'may be a clone'
        assert [ "$(member_list)" = "$members" ]
    done
    host_destroy "$spare"
    # The original itself is not taken for a clone.
    assert on_host "$original" sh -c "systemctl stop etcd && rm -r $(data_directory)/member"
    assert exits_with 0 ctl "$original" recover --dry-run
    assert exits_with 0 ctl "$original" recover --yes --settle 0
}

# create_clone ORIGINAL PATH…: boots a spare host that has these files of the original, and whose etcd is stopped.
create_clone() {
    local path
    assert create_spare_host
    assert on_host "$spare" systemctl stop etcd-agent
    assert on_host "$spare" find /var/lib/etcd-agent -mindepth 1 -delete
    for path in "${@:2}"; do assert cp -aT "$(host_root "$1")$path" "$(host_root "$spare")$path"; done
    on_host "$spare" systemctl start etcd-agent && await 60 agent_responds "$spare" && api "$spare" '/v1/health?fresh=true' >/dev/null
}

# clone_is_refused ORIGINAL ARGUMENTS…: runs etcd-agentctl on the clone, which must say what it is and change nothing.
clone_is_refused() {
    local members
    members=$(member_list)
    output=$(ctl "$spare" "${@:2}" 2>&1)
    log "$spare# etcd-agentctl ${*:2}"$'\n'"$output"
    [ "$(member_list)" = "$members" ] || abort "the clone has changed the member list: $(member_list)"
    output_contains "copy of $1" && [ "$(main_pid "$spare" etcd)" = 0 ]
}

is_diagnosed_as_clone() {
    exits_with 1 ctl "$spare" diagnose && log "$output" && output_contains 'PROBLEM cloned-host' && output_contains "copy of $1" &&
        [[ $(printed_steps) != *' start'* ]]
}

# Checks that etcd cannot be started, manually or at boot, on a host that has left the cluster.
etcd_stays_stopped() {
    assert on_host "$1" test ! -e "$(data_directory)/member"
    assert exits_with 3 on_host "$1" systemctl is-active etcd
    on_host_quietly "$1" systemctl start etcd
    assert exits_with 3 on_host "$1" systemctl is-active etcd && host_crash "$1" && assert host_start "$1" && assert await 60 has_booted "$1" &&
        assert exits_with 3 on_host "$1" systemctl is-active etcd && assert on_host "$1" test ! -e "$(data_directory)/member"
}

# A failed etcd unit leaves the system degraded.
has_booted() { [[ $(on_host "$1" systemctl is-system-running 2>/dev/null) =~ ^(running|degraded)$ ]]; }
