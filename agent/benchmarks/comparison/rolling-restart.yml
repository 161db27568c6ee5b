- name: Restart etcd, one member at a time
  hosts: etcd
  become: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Restart etcd
      ansible.builtin.systemd:
        name: etcd
        state: restarted

    - name: Wait until the member is healthy
      ansible.builtin.command: etcdctl endpoint health
      environment: "{{ etcdctl_environment }}"
      register: health
      until: health.rc == 0
      retries: 60
      delay: 1
      changed_when: false
