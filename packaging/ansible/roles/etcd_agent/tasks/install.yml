- name: Create the directory for the package
  ansible.builtin.file:
    path: "{{ etcd_agent_package_copy | dirname }}"
    state: directory
    owner: root
    mode: "0755"

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ etcd_agent_package }}"
    dest: "{{ etcd_agent_package_copy }}"
    owner: root
    mode: "0644"
  register: etcd_agent_copy

# In check mode, a new package has not been copied, so the package manager cannot read it.
- name: Run the package manager
  when: not (ansible_check_mode and etcd_agent_copy is changed)
  block:
    - name: Install the .deb
      when: etcd_agent_package.endswith('.deb')
      block:
        - name: Install it without refreshing the package lists, which needs no mirror unless a dependency is missing
          ansible.builtin.import_tasks: apt.yml
      rescue:
        - name: Refresh the package lists
          ansible.builtin.apt:
            update_cache: true

        - name: Install it with its dependencies
          ansible.builtin.import_tasks: apt.yml

    # The packages are not signed.
    - name: Install the .rpm
      ansible.builtin.dnf:
        name: "{{ etcd_agent_package_copy }}"
        disable_gpg_check: true
        # This lets etcd-agent and etcd-agent-jvm replace each other.
        allowerasing: true
      when: etcd_agent_package.endswith('.rpm')

# In check mode on a new host, the tasks that need the package's programs and units are skipped.
- name: Check whether the agent is installed
  ansible.builtin.stat:
    path: /usr/sbin/etcd-agent
    get_checksum: false
  register: etcd_agent_program
