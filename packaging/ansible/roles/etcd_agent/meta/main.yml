galaxy_info:
  author: The etcd-agent developers
  description: Installs and configures etcd-agent on hosts that run etcd under systemd.
  license: Apache-2.0
  min_ansible_version: "2.14"
