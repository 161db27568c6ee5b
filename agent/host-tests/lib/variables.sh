# shellcheck shell=bash
# The variables that the host library shares with the scripts that source lib.sh. Those scripts name this file in their
# "source" directive, because the static check would otherwise analyze the whole library again for each of them.
# shellcheck disable=SC2034

# shellcheck source=packaging/setup.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../../packaging/setup.sh"

programs=$root/agent/host-tests/programs # what the scenarios compile, copy or run
hosts_work='' # the directory of this run
bridge_netns='' # the network namespace from which all hosts can be reached
ca_directory='' # the CA, and the certificates that it has signed
etcd_binaries='' # the directory of the hosts' etcd, or "packaged"
agent_package='' # the package that the hosts install
cluster_hosts=() # the names of the hosts that are members
output='' # what the latest checked command has printed
report='' # the observer's latest report
