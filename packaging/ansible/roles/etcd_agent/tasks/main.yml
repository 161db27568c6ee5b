- name: Check the requested state
  ansible.builtin.assert:
    that: etcd_agent_state in ['present', 'absent']
    fail_msg: Set etcd_agent_state to present or absent.
    quiet: true

- name: Install or remove the agent
  ansible.builtin.include_tasks: "{{ etcd_agent_state }}.yml"
