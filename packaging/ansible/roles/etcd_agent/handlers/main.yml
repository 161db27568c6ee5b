# This does not affect etcd. The new agent resumes any operation that is in progress.
- name: Restart etcd-agent
  ansible.builtin.systemd:
    name: etcd-agent.service
    state: restarted
  when: etcd_agent_program.stat.exists
