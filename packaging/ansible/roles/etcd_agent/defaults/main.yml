# "present" or "absent". The removal leaves etcd running, and keeps the backups. It fails while a member is under maintenance.
etcd_agent_state: present

# Required to install. The path of a .deb or an .rpm of etcd-agent or etcd-agent-jvm on the control node. To upgrade the
# agent, or to switch between the two, name another package.
etcd_agent_package: ""

# The contents of /etc/default/etcd-agent; see etcd-agent(8). Health warns until the backup interval is set, or is off.
# A list is joined with commas. For example:
#   ETCD_AGENT_BACKUP_INTERVAL: 6h
#   ETCD_AGENT_REMOTE_OBSERVE: ["cn:prometheus", "cn:dashboard"]
etcd_agent_settings: {}

# Whether to enable the guard, which makes 'systemctl restart etcd', package upgrades and reboots take one member down
# at a time.
etcd_agent_guard: false

# Whether to enable etcd-agent-defragment.timer, which defragments the members that have much to gain, once a week.
etcd_agent_defragment_timer: false

# The paths of backup hooks on the control node. Each is installed under its file name.
etcd_agent_backup_hooks: []

# The paths of certificates and keys on the control node. Each is installed under its file name in /etc/etcd-agent/tls,
# where only etcd's user can read it. Refer to them in settings such as ETCD_AGENT_LISTEN_CERT.
etcd_agent_tls_files: []
