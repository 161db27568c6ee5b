# shellcheck shell=bash
# Entry point of the host test libraries. Sources them, and provides functions that boot test hosts with a healthy
# etcd cluster.

lib_directory=$(dirname "${BASH_SOURCE[0]}")/lib
# shellcheck source=agent/host-tests/lib/variables.sh
. "$lib_directory/variables.sh"
# shellcheck source=agent/host-tests/lib/assertions.sh
. "$lib_directory/assertions.sh"
# shellcheck source=agent/host-tests/lib/base.sh
. "$lib_directory/base.sh"
# shellcheck source=agent/host-tests/lib/host.sh
. "$lib_directory/host.sh"
# shellcheck source=agent/host-tests/lib/cluster.sh
. "$lib_directory/cluster.sh"
# shellcheck source=agent/host-tests/lib/agents.sh
. "$lib_directory/agents.sh"
# shellcheck source=agent/host-tests/lib/alerts.sh
. "$lib_directory/alerts.sh"
# shellcheck source=agent/host-tests/lib/recovery.sh
. "$lib_directory/recovery.sh"
# shellcheck source=agent/host-tests/lib/admin.sh
. "$lib_directory/admin.sh"
# shellcheck source=agent/host-tests/lib/screens.sh
. "$lib_directory/screens.sh"
# shellcheck source=agent/host-tests/lib/data.sh
. "$lib_directory/data.sh"
# shellcheck source=agent/host-tests/lib/faults.sh
. "$lib_directory/faults.sh"
# shellcheck source=agent/host-tests/lib/services.sh
. "$lib_directory/services.sh"
# shellcheck source=agent/host-tests/lib/layouts.sh
. "$lib_directory/layouts.sh"
# shellcheck source=agent/host-tests/lib/kubeadm.sh
. "$lib_directory/kubeadm.sh"
# shellcheck source=agent/host-tests/lib/members.sh
. "$lib_directory/members.sh"
# shellcheck source=agent/host-tests/lib/backups.sh
. "$lib_directory/backups.sh"
# shellcheck source=agent/host-tests/lib/versions.sh
. "$lib_directory/versions.sh"
# shellcheck source=agent/host-tests/lib/guides.sh
. "$lib_directory/guides.sh"
# shellcheck source=agent/host-tests/lib/installation.sh
. "$lib_directory/installation.sh"

# The runtime of the package under test, and the packages that the hosts get in addition to the base image. Both can be
# changed before the hosts are set up.
agent_runtime=$(package_runtime)
host_packages=()

# The package to install instead of the one that packaging/package.sh has built, such as that of an earlier release.
package_file=${AGENT_PACKAGE:-}

# package_name RUNTIME
package_name() { if [ "$1" = native ]; then echo etcd-agent; else echo etcd-agent-jvm; fi; }

# find_package RUNTIME FORMAT: prints the path of a package that packaging/package.sh has built.
find_package() {
    compgen -G "$root/packaging/target/$(package_name "$1")[-_][0-9]*.$2" | head -n 1 | grep '' ||
        fail "the package is not in packaging/target; build it with: bash packaging/package.sh $1 $2"
}

# setup_cluster VERSION LAYOUT COUNT: starts the hosts with etcd but without the agent. Exits on failure. Sets
# variables that the scenarios use.
setup_cluster() {
    [ "$2" != kubeadm ] || host_packages+=("${kubelet_packages[@]}")
    setup_environment "$1"
    cluster_create "$2" "$3" "$etcd_binaries" || die "cannot create the hosts"
    cluster_boot || die "the hosts failed to boot: $(tail -n 5 "$hosts_work"/host*/console)"
}

# setup_environment VERSION: prepares the tools, binaries and network, without creating hosts.
setup_environment() {
    etcd_binaries=packaged
    can_create_hosts || exit 1
    require mvn openssl ps flock setsid cc curl python3 ip debootstrap systemd-nspawn
    agent_package=${package_file:-$(find_package "$agent_runtime" deb)} || exit 1
    [[ $agent_runtime = native || " ${host_packages[*]} " = *" $java_package "* ]] || host_packages+=("$java_package")
    client_etcdctl=$(etcd_directory 3.5 || etcd_directory 3.4)/etcdctl
    [ "$1" = 3.4 ] || etcd_binaries=$(etcd_directory "$1") || die "etcd $1 is not available on this machine"
    hosts_setup
}
