# shellcheck shell=bash
# Host scenarios for guarantee S10: a procedure that works without the agent also works with it. Each procedure is a
# playbook that knows nothing of the agent, and compare_procedure runs it twice. Needs three hosts. The conventions of
# scenarios.sh apply only to the timer's scenario, and to the rolling restart that ends each of the others.
# shellcheck disable=SC2016,SC2034,SC2154 # steps are expanded on the test hosts; variables are shared with test.sh

# --- The defragmentation timer ---------------------------------------------------------------------

# Runs first, while the units are as the package has left them.
scenario_defragment_timer() {
    local name since=$EPOCHSECONDS rollout
    for name in "${cluster_hosts[@]}"; do
        assert [ "$(on_host "$name" systemctl is-enabled etcd-agent-defragment.timer)" = disabled ]
        assert exits_with 3 on_host "$name" systemctl is-active etcd-agent-defragment.timer
        assert on_host "$name" systemctl enable -q --now etcd-agent-defragment.timer
        assert on_host "$name" systemctl -q is-active etcd-agent-defragment.timer
        assert [ "$(on_host "$name" systemctl show -P Triggers etcd-agent-defragment.timer)" = etcd-agent-defragment.service ]
    done

    assert fill_wal 150
    assert compact_history
    for name in "${cluster_hosts[@]}"; do assert await 120 has_unused_mib "$name" 100; done
    assert await_idle_cluster
    assert for_each_host run_defragment_service
    for name in "${cluster_hosts[@]}"; do
        assert [ "$(count_defragmentations "$name" "$since")" = 1 ]
        assert [ "$(status_field "$name" dbSize)" -lt $((50 << 20)) ]
    done
    assert await_idle_cluster
    assert rollout_is host1 succeeded

    rollout=$(current_rollout_id)
    assert for_each_host run_defragment_service
    assert [ "$(current_rollout_id)" = "$rollout" ]
    for name in "${cluster_hosts[@]}"; do
        assert [ "$(count_defragmentations "$name" "$since")" = 1 ]
        assert await 20 on_host_quietly "$name" sh -c 'journalctl -t etcd-agent-defragment | grep "No member requires a defragmentation"'
        assert on_host "$name" systemctl disable -q --now etcd-agent-defragment.timer
    done
}

# Waits for the end of the service. A start that is skipped for an unmet condition would succeed too.
run_defragment_service() {
    on_host "$1" systemctl start etcd-agent-defragment.service ||
        abort "the service has failed on $1: $(on_host "$1" journalctl -u etcd-agent-defragment -n 30 --no-pager)"
    assert [ "$(on_host "$1" systemctl show -P ConditionResult etcd-agent-defragment.service)" = yes ]
}

current_rollout_id() { api host1 /v1/rollouts/current | grep -oE '[0-9]{8}-[0-9]{6}-[0-9a-f]{8}' | head -n 1; }

# --- Procedures ------------------------------------------------------------------------------------

scenario_procedure_restore() {
    discards_data=yes compare_procedure playbook_restore
}

# The new token changes the IDs of the cluster and its members.
playbook_restore() {
    etcdctl_step host1 snapshot save "$hosts_work/snapshot.db" && etcdctl_step host1 put /app/config mistake &&
        for_each_host upload_file "$hosts_work/snapshot.db" /root/snapshot.db && step_on_all 'systemctl stop etcd' &&
        step_on_all '. /etc/default/etcd
            mv /var/lib/etcd/default /var/lib/etcd/old
            $(command -v etcdutl || echo etcdctl) snapshot restore /root/snapshot.db --data-dir /var/lib/etcd/default \
                --name $ETCD_NAME --initial-cluster $ETCD_INITIAL_CLUSTER --initial-cluster-token restored \
                --initial-advertise-peer-urls $ETCD_INITIAL_ADVERTISE_PEER_URLS
            chown -R etcd: /var/lib/etcd/default' &&
        step_on_all 'systemctl start etcd'
}

scenario_procedure_reinstall() {
    expected_value='' discards_data=yes compare_procedure playbook_reinstall
}

# The same settings give the empty cluster the IDs of the old one.
playbook_reinstall() {
    local files='lib/systemd/system/etcd.service usr/bin/etcd etc/default/etcd etc/ssl/etcd'
    step_on_all "tar -C / -cf /root/etcd.tar $files" && step_on_all 'systemctl disable --now etcd' &&
        step_on_all "cd /; rm -r $files var/lib/etcd; systemctl daemon-reload" &&
        step_on_all 'tar -C / -xf /root/etcd.tar; install -d -o etcd -g etcd -m 0700 /var/lib/etcd; systemctl daemon-reload' &&
        step_on_all 'systemctl enable --now etcd'
}

scenario_procedure_replace_member() {
    discards_data=yes compare_procedure playbook_replace_member
}

playbook_replace_member() {
    step_on host3 'systemctl stop etcd' && etcdctl_step host1 member remove "$(member_id host3)" &&
        etcdctl_step host1 member add host3 --peer-urls "https://$(host_address host3):2380" && start_added_member host3
}

# start_added_member HOST: starts a member without data, with the settings that 'member add' has printed.
start_added_member() {
    append_setting "$(grep ^ETCD_INITIAL_CLUSTER <<<"$output")" "$1" &&
        step_on "$1" 'mv /var/lib/etcd/default /var/lib/etcd/old; systemctl start etcd'
}

scenario_procedure_raise_quota() {
    compare_procedure playbook_raise_quota append_setting ETCD_QUOTA_BACKEND_BYTES=8000000
}

playbook_raise_quota() {
    check await 60 exceed_quota && step_on_all 'sed -i "/^ETCD_QUOTA/s/=.*/=1000000000/" /etc/default/etcd' &&
        step_on_all 'systemctl restart etcd' && etcdctl_step host1 alarm disarm
}

scenario_procedure_rotate_ca() {
    compare_procedure playbook_rotate_ca
}

# Trusts both CAs, replaces the certificates, and drops the old CA. A report makes the workload reload its certificates.
playbook_rotate_ca() {
    local ca=$ca_directory/ca.pem
    cp "$ca" "$ca.old" && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 \
        -subj "/CN=etcd-ca-$EPOCHSECONDS" -keyout "$ca_directory/ca-key.pem" -out "$ca.new" 2>/dev/null || return 1
    cat "$ca.new" "$ca.old" >"$ca" && for_each_host upload_file "$ca" /etc/ssl/etcd/ssl/ca.pem && step_on_each 'systemctl restart etcd' &&
        sign_certificate client DNS:client && collect_report &&
        install_certificates host1 && install_certificates host2 && install_certificates host3 && step_on_each 'systemctl restart etcd' &&
        cp "$ca.new" "$ca" && for_each_host upload_file "$ca" /etc/ssl/etcd/ssl/ca.pem && step_on_each 'systemctl restart etcd'
}

scenario_procedure_swap_disk() {
    compare_procedure playbook_swap_disk prepare_data_disk
}

prepare_data_disk() {
    on_host "$1" sh -ec 'mkdir -p /data; mount -t tmpfs -o mode=0755 old-disk /data; install -d -o etcd -g etcd -m 0700 /data/etcd' &&
        append_setting ETCD_DATA_DIR=/data/etcd "$1"
}

playbook_swap_disk() {
    step_on_each 'mount -t tmpfs -o mode=0755 new-disk /mnt
        systemctl stop etcd
        mv /data/etcd /mnt
        umount /data; mount --bind /mnt /data; umount /mnt
        systemctl start etcd'
}

scenario_procedure_restart_while_member_is_down() {
    expected_dependent=active compare_procedure playbook_restart_while_member_is_down prepare_dependent_service
}

prepare_dependent_service() {
    printf '%s\n' '[Unit]' Requires=etcd.service After=etcd.service '[Service]' 'ExecStart=sleep infinity' \
        >"$(host_root "$1")/etc/systemd/system/etcd-client.service"
}

# The restart costs the quorum, so the guard may cancel it, but must not wait for host3. This is the only difference that
# the agent is permitted to make.
playbook_restart_while_member_is_down() {
    step_on_all 'systemctl start etcd-client' && step_on host3 'systemctl stop etcd' &&
        step_on host1 'result=$(timeout 20 systemctl restart etcd 2>&1) || echo "$result" | grep canceled' &&
        step_on host1 'until systemctl -q is-active etcd-client; do sleep 0.1; done' && step_on host3 'systemctl start etcd etcd-client'
}

scenario_procedure_upgrade() {
    compare_procedure playbook_upgrade prepare_old_version
}

scenario_procedure_enable_authentication() {
    compare_procedure playbook_enable_authentication
}

# The members' certificates, which the agents use, get their users last, so the agents are locked out during the restarts.
# 'health' cannot print a complete command for that step, because it needs the administrator's credentials.
playbook_enable_authentication() {
    grant_root_role root client && etcdctl_step host1 auth enable &&
        step_on_all 'echo ETCD_AUTH_TOKEN_TTL=600 >>/etc/default/etcd; systemctl restart etcd' &&
        grant_root_role "${cluster_hosts[@]/#/member-}"
}

scenario_procedure_force_new_cluster() {
    discards_data=yes compare_procedure playbook_force_new_cluster
}

# Continues with the data of host1 after the loss of the quorum, and adds the other hosts as learners.
playbook_force_new_cluster() {
    local name
    step_on host2 'systemctl stop etcd' && step_on host3 'systemctl stop etcd' &&
        step_on host1 'echo ETCD_FORCE_NEW_CLUSTER=true >>/etc/default/etcd; systemctl restart etcd' &&
        step_on host1 'sed -i /^ETCD_FORCE_NEW_CLUSTER/d /etc/default/etcd; systemctl restart etcd' || return 1
    for name in host2 host3; do
        etcdctl_step host1 member add "$name" --learner --peer-urls "https://$(host_address "$name"):2380" &&
            start_added_member "$name" && etcdctl_step host1 member promote "$(member_id "$name")" || return 1
    done
}

# --- Steps -----------------------------------------------------------------------------------------

# step_on HOST SCRIPT: runs a shell script on the host. The timeout is far below the time that the guard can wait.
step_on() { run_step "$2" "$1"; }

# These run the script on all hosts at once, or on one after the other.
step_on_all() { for_each_host run_step "$1"; }

# --- Comparison ------------------------------------------------------------------------------------

# compare_procedure PLAYBOOK [COMMAND…]: runs the playbook on a new cluster without the agent, and on another one with
# agent and guard. The command prepares each host before etcd starts. $expected_value and $expected_dependent override
# the final value of /app/config and the final state of the dependent service.
compare_procedure() {
    assert reset_etcd_cluster "${@:2}"
    assert record_procedure "$1" without-agent
    assert diff -u <(successful_end_state) "$hosts_work/without-agent"
    assert reset_etcd_cluster "${@:2}"
    assert for_each_host start_agent_and_guard
    assert await_idle_cluster
    assert record_procedure "$1" with-agent
    check diff -u "$hosts_work/without-agent" "$hosts_work/with-agent" || { print_guard_logs; return 1; }
    assert await 30 for_each_host guard_is_active
    # What has not passed after two health checks needs the operator.
    await 10 cluster_is_idle || { follow_health_advice; assert await_idle_cluster; } || abort
    expected_down=("${cluster_hosts[@]}")
    assert collect_report && assert exits_with 0 ctl host1 rolling-restart --yes --settle 0 --reason 'after the procedure'
}

# record_procedure PLAYBOOK NAME: runs the playbook, and writes its failed steps and the end state to the file NAME.
record_procedure() {
    local state_file=$hosts_work/$2 started=$SECONDS name
    : >"$state_file"
    if "$1"; then await 30 cluster_is_healthy; else echo 'the playbook was aborted' >>"$state_file"; fi
    log "    $2: $((SECONDS - started)) s"
    for name in "${cluster_hosts[@]}"; do
        echo "$name units: $(on_host "$name" systemctl is-active etcd etcd-client | xargs)"
        on_host "$name" systemctl -q is-active etcd || continue
        echo "$name write: $(etcdctl_on "$name" put /app/probe "$name")"
        echo "$name value: $(etcdctl_on "$name" get --print-value-only /app/config)"
        echo "$name members: $(etcdctl_on "$name" member list | awk -F', ' '{ print $3, $2, ($6 == "true" ? "learner" : "voter") }' | sort | xargs)"
        echo "$name alarms: $(etcdctl_on "$name" alarm list)"
    done >>"$state_file" 2>/dev/null
}

successful_end_state() {
    local name
    for name in "${cluster_hosts[@]}"; do
        printf '%s\n' "units: active ${expected_dependent:-inactive}" 'write: OK' "value: ${expected_value-original}" \
            "members: ${cluster_hosts[*]/%/ started voter}" 'alarms: ' | sed "s/^/$name /"
    done
}

# Runs the first command that 'health' suggests, as printed, and on the host that it names. Only its effect counts.
follow_health_advice() {
    local name
    for name in "${cluster_hosts[@]}"; do output=$(ctl "$name" health 2>&1) || break; done
    log "$output"
    [ -z "$(printed_steps)" ] || consent=$name run_printed_step "$name"
}

print_guard_logs() {
    local name
    for name in "${cluster_hosts[@]}"; do on_host "$name" journalctl --no-pager -n 8 -t etcd-agent-guard >&2; done
}

# If $discards_data is set, waits for a high-water mark, without which the agent would have nothing to object to.
start_agent_and_guard() {
    assert exits_with 0 on_host "$1" /usr/libexec/etcd-agent/etcd-agent-adapt
    assert on_host "$1" systemctl start etcd-agent
    assert enable_guard "$1"
    [ -z "${discards_data:-}" ] ||
        await 60 grep -qszE '"localMark"[^}]*"index"[ :]*[1-9]' "$(host_root "$1")/var/lib/etcd-agent/high-water.json"
}
