# shellcheck shell=bash
# Entry point of the host test libraries. Sources them, and provides functions that boot test hosts with a healthy
# etcd cluster.

lib_directory=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=packaging/tests/hosts/variables.sh
. "$lib_directory/variables.sh"
# shellcheck source=packaging/tests/hosts/base.sh
. "$lib_directory/base.sh"
# shellcheck source=packaging/tests/hosts/host.sh
. "$lib_directory/host.sh"
# shellcheck source=packaging/tests/hosts/cluster.sh
. "$lib_directory/cluster.sh"
# shellcheck source=packaging/tests/hosts/agents.sh
. "$lib_directory/agents.sh"
# shellcheck source=packaging/tests/hosts/alerts.sh
. "$lib_directory/alerts.sh"
# shellcheck source=packaging/tests/hosts/recovery.sh
. "$lib_directory/recovery.sh"
# shellcheck source=packaging/tests/hosts/scenarios.sh
. "$lib_directory/scenarios.sh"
# shellcheck source=packaging/tests/hosts/long.sh
. "$lib_directory/long.sh"
# shellcheck source=packaging/tests/hosts/layouts.sh
. "$lib_directory/layouts.sh"
# shellcheck source=packaging/tests/hosts/units.sh
. "$lib_directory/units.sh"
# shellcheck source=packaging/tests/hosts/membership.sh
. "$lib_directory/membership.sh"
# shellcheck source=packaging/tests/hosts/power_cuts.sh
. "$lib_directory/power_cuts.sh"
# shellcheck source=packaging/tests/hosts/security.sh
. "$lib_directory/security.sh"
# shellcheck source=packaging/tests/hosts/large_database.sh
. "$lib_directory/large_database.sh"
# shellcheck source=packaging/tests/hosts/limits.sh
. "$lib_directory/limits.sh"
# shellcheck source=packaging/tests/hosts/guard.sh
. "$lib_directory/guard.sh"
# shellcheck source=packaging/tests/hosts/upgrade.sh
. "$lib_directory/upgrade.sh"
# shellcheck source=packaging/tests/hosts/procedures.sh
. "$lib_directory/procedures.sh"
# shellcheck source=packaging/tests/hosts/advice.sh
. "$lib_directory/advice.sh"
# shellcheck source=packaging/tests/hosts/incidents.sh
. "$lib_directory/incidents.sh"
# shellcheck source=packaging/tests/hosts/drain.sh
. "$lib_directory/drain.sh"
# shellcheck source=packaging/tests/hosts/inspect.sh
. "$lib_directory/inspect.sh"
# shellcheck source=packaging/tests/hosts/evidence.sh
. "$lib_directory/evidence.sh"
# shellcheck source=packaging/tests/hosts/causes.sh
. "$lib_directory/causes.sh"
# shellcheck source=packaging/tests/hosts/field.sh
. "$lib_directory/field.sh"
# shellcheck source=packaging/tests/hosts/sole.sh
. "$lib_directory/sole.sh"
# shellcheck source=packaging/tests/hosts/quiet.sh
. "$lib_directory/quiet.sh"
# shellcheck source=packaging/tests/hosts/platforms.sh
. "$lib_directory/platforms.sh"
# shellcheck source=packaging/tests/hosts/packages.sh
. "$lib_directory/packages.sh"
# shellcheck source=packaging/tests/hosts/admin.sh
. "$lib_directory/admin.sh"
# shellcheck source=packaging/tests/hosts/ansible.sh
. "$lib_directory/ansible.sh"
# shellcheck source=packaging/tests/hosts/remote.sh
. "$lib_directory/remote.sh"
# shellcheck source=packaging/tests/hosts/restore.sh
. "$lib_directory/restore.sh"
# shellcheck source=packaging/tests/hosts/maintenance.sh
. "$lib_directory/maintenance.sh"
# shellcheck source=packaging/tests/hosts/patch_day.sh
. "$lib_directory/patch_day.sh"
# shellcheck source=packaging/tests/hosts/disturbances.sh
. "$lib_directory/disturbances.sh"
# shellcheck source=packaging/tests/hosts/backups.sh
. "$lib_directory/backups.sh"
# shellcheck source=packaging/tests/hosts/kubernetes.sh
. "$lib_directory/kubernetes.sh"
# shellcheck source=packaging/tests/hosts/facts.sh
. "$lib_directory/facts.sh"
# shellcheck source=packaging/tests/hosts/defragment.sh
. "$lib_directory/defragment.sh"
# shellcheck source=packaging/tests/hosts/comparison.sh
. "$lib_directory/comparison.sh"
# shellcheck source=packaging/tests/hosts/history.sh
. "$lib_directory/history.sh"
# shellcheck source=packaging/tests/hosts/runbook.sh
. "$lib_directory/runbook.sh"
# shellcheck source=packaging/tests/hosts/release.sh
. "$lib_directory/release.sh"
# shellcheck source=packaging/tests/hosts/stored.sh
. "$lib_directory/stored.sh"
# shellcheck source=packaging/tests/hosts/smoke.sh
. "$lib_directory/smoke.sh"
# shellcheck source=packaging/tests/hosts/patroni.sh
. "$lib_directory/patroni.sh"
# shellcheck source=packaging/tests/hosts/kubeadm.sh
. "$lib_directory/kubeadm.sh"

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
