- name: Install etcd-agent
  hosts: etcd
  become: true
  gather_facts: false
  # If a setting is invalid, the agent fails to start and the play stops before it reaches the next host.
  serial: 1
  roles:
    - role: etcd_agent
      vars:
        etcd_agent_package: "{{ query('ansible.builtin.fileglob', playbook_dir ~ '/etcd-agent*.deb') | first | default('') }}"
        etcd_agent_guard: true
        etcd_agent_settings:
          ETCD_AGENT_BACKUP_INTERVAL: 6h
