- name: Patch and reboot the hosts, one at a time
  hosts: etcd
  become: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Patch the host
      ansible.builtin.command: "{{ patch_command }}"
      changed_when: true

    - name: Reboot the host
      ansible.builtin.reboot:

    - name: Wait until the member is healthy
      ansible.builtin.command: etcdctl endpoint health
      environment: "{{ etcdctl_environment }}"
      register: health
      until: health.rc == 0
      retries: 60
      delay: 1
      changed_when: false
