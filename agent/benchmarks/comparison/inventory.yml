etcd:
  hosts:
    host1:
    host2:
    host3:
  vars:
    ansible_user: ops
    # Both settings make the plays faster than Ansible's defaults would.
    ansible_pipelining: true
    ansible_python_interpreter: /usr/bin/python3
    etcdctl_environment:
      ETCDCTL_API: "3"
      ETCDCTL_ENDPOINTS: https://127.0.0.1:2379
      ETCDCTL_CACERT: /etc/ssl/etcd/ssl/ca.pem
      ETCDCTL_CERT: /etc/ssl/etcd/ssl/member-{{ inventory_hostname }}.pem
      ETCDCTL_KEY: /etc/ssl/etcd/ssl/member-{{ inventory_hostname }}-key.pem
