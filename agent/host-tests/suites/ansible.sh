# shellcheck shell=bash
# A host scenario that runs the example play of the Ansible role over SSH.
# shellcheck disable=SC2016,SC2034,SC2154 # dpkg-query expands its format; variables are shared with test.sh

scenario_ansible_role() {
    local pid
    assert create_admin_host
    assert for_each_host prepare_for_ansible
    assert install_example_play

    assert play_changes 1 --limit host1 --check --diff
    assert on_host host1 test ! -e /usr/libexec/etcd-agent -a ! -e /etc/default/etcd-agent
    assert play_changes 3
    assert await_idle_cluster
    assert for_each_host guard_is_active
    assert exits_with 0 on_host host2 etcd-agent --check-config
    assert output_contains 6h

    # The remaining plays change only one host, because Ansible is slow.
    pid=$(main_pid host1 etcd-agent)
    assert play_changes 0 --limit host1
    assert write_all_variables
    assert play_changes 1 --limit host1 --check -e @variables.yml
    assert on_host host1 test ! -e /srv/backups
    assert [ "$(main_pid host1 etcd-agent)" = "$pid" ]
    assert play_changes 1 --limit host1 -e @variables.yml
    assert agent_was_restarted host1 "$pid"
    assert await_idle_cluster
    assert play_changes 0 --limit host1 -e @variables.yml
    assert exits_with 3 guard_is_active host1
    assert exits_with 0 ctl host1 backup now
    assert output_contains /srv/backups/
    assert await 120 on_host_quietly host1 test -e /run/hook-ran
    assert exits_with 0 run_on_bridge curl -sSf --max-time 60 --cacert "$ca_directory/ca.pem" --cert "$ca_directory/client.pem" \
            --key "$ca_directory/client-key.pem" "https://$(host_address host1):2390/v1/health"

    # The play stops at the first host if the agent does not start.
    pid=$(main_pid host2 etcd-agent)
    assert exits_with 2 run_example_play -e '{"etcd_agent_settings": {"ETCD_AGENT_VERIFY_TIMEOUT": "soon"}}'
    assert [ "$(main_pid host2 etcd-agent)" = "$pid" ]
    assert play_changes 1 --limit host1
}

scenario_ansible_role_protects_root() {
    { [ -d "$(play_directory)" ] || { assert create_admin_host && assert prepare_for_ansible host1 && assert install_example_play; }; } || abort
    assert write_all_variables
    assert as_etcd ln -s /usr/local/sbin /var/lib/etcd/backups
    assert on_host host1 rm -f /etc/etcd-agent/backup.d/mark
    assert play_changes 1 --limit host1 --diff -e @variables.yml -e '{"etcd_agent_settings": {"ETCD_AGENT_BACKUP_DIR": "/var/lib/etcd/backups"}}'
    assert [ "$(on_host host1 stat --printf '%U %a,' /usr/local/sbin /etc/etcd-agent/backup.d/mark)" = 'root 755,root 700,' ]
    assert output_lacks hook-ran
    assert on_host host1 rm /var/lib/etcd/backups
}

scenario_ansible_role_switches_and_removes() {
    local pid other
    { [ -d "$(play_directory)" ] || { assert create_admin_host && assert prepare_for_ansible host1 && assert install_example_play; }; } || abort
    other=$(find_package jvm deb) || abort
    pid=$(main_pid host1 etcd) || abort
    assert cp "$other" "$(play_directory)/other.deb"
    assert play_changes 1 --limit host1 -e etcd_agent_package=other.deb
    assert [ "$(installed_agent_package host1)" = etcd-agent-jvm ]
    assert play_changes 1 --limit host1
    assert [ "$(installed_agent_package host1)" = etcd-agent ]
    assert await_idle_cluster

    expected_down=(host2)
    assert exits_with 0 ctl host2 stop
    assert exits_with 2 run_example_play --limit host1 -e etcd_agent_state=absent
    assert exits_with 0 ctl host2 start
    assert play_changes 1 --limit host1 -e etcd_agent_state=absent --check
    assert [ "$(installed_agent_package host1)" = etcd-agent ]
    assert play_changes 1 --limit host1 -e etcd_agent_state=absent
    assert [ -z "$(installed_agent_package host1)" ]
    assert play_changes 0 --limit host1 -e etcd_agent_state=absent
    assert [ "$(main_pid host1 etcd)" = "$pid" ]
    assert play_changes 1 --limit host1
}

installed_agent_package() { on_host "$1" dpkg-query -W -f '${db:Status-Status} ${Package}\n' 'etcd-agent*' 2>/dev/null | sed -n 's/^installed //p'; }

# The hosts cannot reach the mirror in this list.
prepare_for_ansible() {
    echo 'deb http://127.0.0.1:9/debian stable main' >"$(host_root "$1")/etc/apt/sources.list"
    exits_with 0 on_host "$1" dpkg --purge "$(package_name "$agent_runtime")"
}

play_directory() { printf '%s\n' "$(host_root "$admin_host")/root/ansible"; }

install_example_play() {
    cp -r "$root/packaging/ansible" "$(play_directory)" && cp "$agent_package" "$(play_directory)" &&
        sed -i 's/^etcd-/host/' "$(play_directory)/inventory.ini"
}

# Sets every variable of the role, other than the package.
write_all_variables() {
    assert cp "$ca_directory"/{ca,member-host?,member-host?-key}.pem "$(play_directory)"
    printf '#!/bin/sh\ntouch /run/hook-ran\n' >"$(play_directory)/mark"
    cat >"$(play_directory)/variables.yml" <<'END'
etcd_agent_guard: false
etcd_agent_backup_hooks: [mark]
etcd_agent_tls_files: [ca.pem, "member-{{ inventory_hostname }}.pem", "member-{{ inventory_hostname }}-key.pem"]
etcd_agent_settings:
  ETCD_AGENT_BACKUP_DIR: /srv/backups
  ETCD_AGENT_VERIFY_TIMEOUT: 900
  ETCD_AGENT_WARN_FRAGMENTATION: off
  ETCD_AGENT_LISTEN: 0.0.0.0:2390
  ETCD_AGENT_LISTEN_CACERT: /etc/etcd-agent/tls/ca.pem
  ETCD_AGENT_LISTEN_CERT: /etc/etcd-agent/tls/member-{{ inventory_hostname }}.pem
  ETCD_AGENT_LISTEN_KEY: /etc/etcd-agent/tls/member-{{ inventory_hostname }}-key.pem
  ETCD_AGENT_REMOTE_OBSERVE: ["cn:another client", "cn:client"]
END
}

# The hosts have no sudo. Ansible does not use it if ansible_user is root.
run_example_play() {
    on_admin env --chdir=/root/ansible ANSIBLE_PIPELINING=true ANSIBLE_TIMEOUT=120 \
        ansible-playbook -i inventory.ini -e ansible_user=root example.yml "$@"
}

# play_changes COUNT OPTION…: the play must succeed, and report changes on this number of hosts.
play_changes() {
    assert exits_with 0 run_example_play "${@:2}"
    [ "$(grep -c ' changed=[1-9]' <<<"$output")" = "$1" ] || fail "expected changes on $1 hosts: $output"
}
