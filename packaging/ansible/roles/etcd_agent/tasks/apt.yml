# The module apt refuses a file that conflicts with an installed package, and so cannot switch between the two.
- name: Run apt-get
  ansible.builtin.command:
    argv: "{{ ['apt-get', 'install', '--simulate' if ansible_check_mode else '--yes'] + etcd_agent_apt_options + [etcd_agent_package_copy] }}"
  vars:
    etcd_agent_apt_options: [-o, "Dpkg::Options::=--force-confold", -o, "DPkg::Lock::Timeout=60"]
  environment:
    DEBIAN_FRONTEND: noninteractive
    LC_ALL: C
  register: etcd_agent_apt
  changed_when: etcd_agent_apt.stdout is not search('(?m)^0 upgraded, 0 newly installed, 0 to remove')
  check_mode: false
