- name: Look for the agent and for dpkg
  ansible.builtin.stat:
    path: "{{ item }}"
    get_checksum: false
  loop: [/run/etcd-agent/agent.sock, /usr/bin/dpkg]
  register: etcd_agent_paths

# Without a quorum, or without an agent that runs, nothing can be known, and the removal goes ahead.
- name: Check that no member is under maintenance
  ansible.builtin.command: etcd-agentctl -o json lock
  when: etcd_agent_paths.results[0].stat.exists
  register: etcd_agent_lock
  changed_when: false
  check_mode: false
  failed_when: etcd_agent_lock.rc == 0 and 'disruption' in (etcd_agent_lock.stdout | from_json)

- name: Remove the .deb
  ansible.builtin.command:
    argv: [dpkg, "{{ '--dry-run' if ansible_check_mode else '--no-pager' }}", --purge, etcd-agent, etcd-agent-jvm]
  environment:
    LC_ALL: C
  when: etcd_agent_paths.results[1].stat.exists
  register: etcd_agent_dpkg
  changed_when: etcd_agent_dpkg.stdout is search('Purging|Would remove')
  check_mode: false

- name: Remove the .rpm
  ansible.builtin.dnf:
    name: [etcd-agent, etcd-agent-jvm]
    state: absent
  when: not etcd_agent_paths.results[1].stat.exists

- name: Remove the copy of the package
  ansible.builtin.file:
    path: /var/cache/ansible-etcd-agent
    state: absent
