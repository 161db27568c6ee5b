# shellcheck shell=bash
# Entry point of the host test libraries. Sources them, and starts hosts with a healthy cluster for installing the
# package.

stage_directory=$(dirname "${BASH_SOURCE[0]}")
# shellcheck source=packaging/setup.sh
. "$stage_directory/../../setup.sh"
# shellcheck source=packaging/tests/hosts/base.sh
. "$stage_directory/base.sh"
# shellcheck source=packaging/tests/hosts/host.sh
. "$stage_directory/host.sh"
# shellcheck source=packaging/tests/hosts/cluster.sh
. "$stage_directory/cluster.sh"
# shellcheck source=packaging/tests/hosts/agents.sh
. "$stage_directory/agents.sh"
# shellcheck source=packaging/tests/hosts/recovery.sh
. "$stage_directory/recovery.sh"
# shellcheck source=packaging/tests/hosts/scenarios.sh
. "$stage_directory/scenarios.sh"
# shellcheck source=packaging/tests/hosts/long.sh
. "$stage_directory/long.sh"

# setup_cluster VERSION LAYOUT COUNT: starts the hosts with etcd but without the agent. Exits on failure. Sets
# variables that the scenarios use.
stage() {
    stage_empty "$1"
    cluster_create "$2" "$3" "$programs" || die "cannot create the hosts"
    cluster_boot || die "the hosts failed to boot: $(tail -n 5 "$hosts_work"/host*/console)"
}

# setup_environment VERSION: prepares the tools, binaries and network, without creating hosts.
stage_empty() {
    programs=packaged
    [ "$(id -u)" = 0 ] || die "root is required for containers and network namespaces"
    require mvn openssl ps flock setsid cc curl python3 ip debootstrap systemd-nspawn
    agent_package=$(find "$root/packaging/target" -maxdepth 1 -name 'etcd-agent_*.deb' | head -n 1)
    [ -n "$agent_package" ] || die "no package in packaging/target; build it with: mvn -DskipTests -Ppackages package"
    outside_etcdctl=$(etcd_directory 3.5 || etcd_directory 3.4)/etcdctl
    [ "$1" = 3.4 ] || programs=$(etcd_directory "$1") || die "etcd $1 is not available on this machine"
    hosts_begin
}
