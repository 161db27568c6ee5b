- name: Write the settings
  ansible.builtin.template:
    src: etcd-agent.j2
    dest: /etc/default/etcd-agent
    owner: root
    mode: "0644"
  notify: Restart etcd-agent

# The agent reloads the hooks and the TLS files without a restart. A hook may contain a password.
- name: Install the backup hooks
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /etc/etcd-agent/backup.d/{{ item | basename }}
    owner: root
    mode: "0700"
  loop: "{{ etcd_agent_backup_hooks }}"
  diff: false

- name: Create the directory for the TLS files
  ansible.builtin.file:
    path: /etc/etcd-agent/tls
    state: directory
    owner: root
    mode: "0755"
  when: etcd_agent_tls_files | length > 0

- name: Install the TLS files
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /etc/etcd-agent/tls/{{ item | basename }}
    owner: "{{ etcd_agent_user }}"
    mode: "0600"
  loop: "{{ etcd_agent_tls_files }}"
  diff: false

# This runs every time, because it also depends on the etcd unit, which other roles may have changed. It rewrites only
# the files that differ, and creates the backup directory. Check mode skips it.
- name: Adapt the agent to the etcd unit
  ansible.builtin.command: /usr/libexec/etcd-agent/etcd-agent-adapt
  register: etcd_agent_adapt
  changed_when: etcd_agent_adapt.stdout is search('(?m)^etcd-agent-adapt. (wrote|removed|created) ')
  notify: Restart etcd-agent
