- name: Read the properties of the etcd unit
  ansible.builtin.command:
    argv:
      - systemctl
      - show
      - --property=LoadState,User
      - "{{ etcd_agent_settings.ETCD_AGENT_UNIT | default('etcd.service') }}"
  register: etcd_agent_unit
  changed_when: false
  check_mode: false

- name: Look for kubeadm's static pod
  ansible.builtin.stat:
    path: /etc/kubernetes/manifests/etcd.yaml
  register: etcd_agent_manifest

- name: Check that etcd is installed
  ansible.builtin.assert:
    that: "'LoadState=loaded' in etcd_agent_unit.stdout_lines or etcd_agent_manifest.stat.exists"
    fail_msg: The etcd unit was not found or cannot be loaded. Install etcd first, or add ETCD_AGENT_UNIT to etcd_agent_settings.
    quiet: true

- name: Check that a package is given
  ansible.builtin.assert:
    that: etcd_agent_package is search('[.](deb|rpm)$')
    fail_msg: Set etcd_agent_package to the path of a .deb or an .rpm on the control node.
    quiet: true

- name: Install the package
  ansible.builtin.import_tasks: install.yml
  vars:
    etcd_agent_package_copy: /var/cache/ansible-etcd-agent/{{ etcd_agent_package | basename }}

- name: Configure the agent
  ansible.builtin.import_tasks: configure.yml
  vars:
    # The agent runs as the user of the etcd unit.
    etcd_agent_user: "{{ etcd_agent_unit.stdout | regex_search('(?m)(?<=^User=).+') | default('root', true) }}"

- name: Apply the configuration
  ansible.builtin.meta: flush_handlers

- name: Start the agent
  ansible.builtin.systemd:
    name: etcd-agent.service
    state: started
    enabled: true
  when: etcd_agent_program.stat.exists

- name: Enable or disable the guard
  ansible.builtin.systemd:
    name: etcd-agent-guard.service
    state: "{{ 'started' if etcd_agent_guard | bool else 'stopped' }}"
    enabled: "{{ etcd_agent_guard | bool }}"
  when: etcd_agent_program.stat.exists

- name: Enable or disable the weekly defragmentation
  ansible.builtin.systemd:
    name: etcd-agent-defragment.timer
    state: "{{ 'started' if etcd_agent_defragment_timer | bool else 'stopped' }}"
    enabled: "{{ etcd_agent_defragment_timer | bool }}"
  when: etcd_agent_program.stat.exists
