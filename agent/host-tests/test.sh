#!/usr/bin/env bash
# Runs the host test scenarios. See --help.
# shellcheck disable=SC2031 # setup.sh modifies variables of the same name in a subshell
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=agent/host-tests/lib.sh
. "$here/lib.sh"

usage() {
    cat <<'END_OF_USAGE'
usage: bash agent/host-tests/test.sh [--etcd VERSION] [--layout NAME] [--hosts N] [--runtime native|jvm]
                                          [--release NAME] [--all | --suite NAME | SCENARIO…]

Boots hosts with a real systemd and one etcd member each, installs the package built by packaging/package.sh, and
runs scenarios in sequence under continuous write load. Requires root on Debian. Each run uses its own containers and
network namespaces and cleans up after itself, so runs can be concurrent.

By default, runs the short scenarios in scenarios.sh (about 5 minutes). With the Kubespray layout, runs only the
layout-dependent scenarios, even with --all (about 3 minutes). With the kubeadm layout, runs those in kubeadm.sh.
The installation scenario always runs first.

  --all            also run the long scenarios in long.sh, which takes about 15 minutes
  --suite NAME     run the scenarios in suites/NAME.sh instead; needs the Debian layout
  SCENARIO…        run only these, without "scenario_", in the order of --list
  --etcd VERSION   3.3 to 3.7; the default is 3.4, which is in the base image, or 3.6 for kubeadm
  --layout NAME    set up etcd like Debian's package (debian, the default), like Kubespray (kubespray), or as a
                   static pod under a kubelet (kubeadm), which needs micromamba
  --hosts N        number of hosts, from 3 to 5, or 1 for the suites membership, security, sole and smoke; the default is 3
  --runtime NAME   install etcd-agent (native) or etcd-agent-jvm (jvm); the default is native if a JDK 25 is installed
  --release NAME   bookworm (systemd 252, the default), trixie (257, with Docker and Podman) or bullseye (247)
  --limit MINUTES  timeout of the whole run; scenarios not run by then fail; the default is 40
  --list           only print the names of the scenarios

Exits with 0 if all scenarios passed. If a scenario fails, the reason and the state of the hosts are printed, and the
hosts are recreated. To test another package, such as that of an earlier release, set AGENT_PACKAGE to its file.
END_OF_USAGE
}

scenarios_in() { sed -n 's/^scenario_\([a-z0-9_]*\)() {$/\1/p' "$here/suites/$1"; }

# suite_file SCENARIO
suite_file() { grep -lFx "scenario_$1() {" "$here"/suites/*.sh; }

scenarios_needing_tools() {
    scenarios_in packages.sh
    scenarios_in ansible.sh
    scenarios_in remote.sh
    scenarios_in restore.sh
    scenarios_in backups.sh
    scenarios_in kubernetes.sh
    scenarios_in patroni.sh
    scenarios_in maintenance.sh
    scenarios_in patch_day.sh
    scenarios_in disturbances.sh
    scenarios_in comparison.sh
    scenarios_in history.sh
    scenarios_in causes.sh
    scenarios_in field.sh
    scenarios_in runbook.sh
    scenarios_in release.sh
    scenarios_in stored.sh
    scenarios_in quiet.sh
    scenarios_in upgrade.sh
}

# The last scenario removes the agents.
all_scenarios() {
    scenarios_in scenarios.sh | head -n -1
    scenarios_in long.sh
    scenarios_in layouts.sh
    scenarios_in units.sh
    scenarios_in power_cuts.sh
    scenarios_in security.sh
    scenarios_in large_database.sh
    scenarios_in limits.sh
    scenarios_in defragment.sh
    scenarios_in drain.sh
    scenarios_in inspect.sh
    scenarios_in advice.sh
    scenarios_in incidents.sh
    scenarios_in evidence.sh
    scenarios_in facts.sh
    scenarios_in sole.sh
    scenarios_in guard.sh
    scenarios_in membership.sh
    scenarios_needing_tools
    scenarios_in procedures.sh
    scenarios_in platforms.sh
    scenarios_in smoke.sh
    scenarios_in kubeadm.sh
    scenarios_in scenarios.sh | tail -n 1
}

# selected_scenarios LAYOUT VERSION: prints the scenarios to run, in order.
selected_scenarios() {
    if [ "${#names[@]}" -gt 0 ]; then
        all_scenarios | grep -Fx "$(printf '%s\n' install "${names[@]}")"
    elif [ -n "$suite" ]; then
        echo install
        scenarios_in "$suite.sh"
    elif [ "$1" = kubeadm ]; then
        echo install
        scenarios_in kubeadm.sh
    elif [ "$1" = kubespray ]; then
        all_scenarios | grep -Fx -e install -e well_kept_cluster -e least_privilege -e rolling_restart_under_load \
            -e recover_rolled_back_member -e rebuild_from_last_disk -e advice_rollback_with_restarts_outside_unit
    elif [ "$all" = yes ]; then
        scenarios_in scenarios.sh | head -n -1
        # This scenario upgrades from 3.4.
        scenarios_in long.sh | if [ "$2" = 3.4 ]; then cat; else grep -v '^upgrade_'; fi
        scenarios_in scenarios.sh | tail -n 1
    else
        scenarios_in scenarios.sh
    fi
}

# Timeout of each scenario, in seconds.
scenario_timeout=${SCENARIO_TIMEOUT:-300}

run_scenario() {
    local start_time=$SECONDS
    if [ "$(remaining_seconds)" -le 0 ]; then
        log "SKIPPED (run timed out): $1"
        failures=$((failures + 1))
        return 1
    fi
    log "--- $1"
    load_cluster_hosts
    if run_with_timeout "$(remaining_seconds "$scenario_timeout")" run_and_verify "$1"; then
        log "    passed, $((SECONDS - start_time)) s"
    else
        log "FAILED: $1, $((SECONDS - start_time)) s"
        failures=$((failures + 1))
        run_with_timeout 60 print_host_state
        return 1
    fi
}

# remaining_seconds [MAX]: prints the time until the run's deadline, capped at MAX.
remaining_seconds() {
    local remaining=$((deadline - SECONDS))
    if [ $# -gt 0 ] && [ "$remaining" -gt "$1" ]; then echo "$1"; else echo "$remaining"; fi
}

# run_and_verify SCENARIO: runs the scenario and checks the invariants that apply to all scenarios.
run_and_verify() {
    local expected_down=() other_cluster_id='' final_check=cluster_is_idle status=0
    begin_scenario
    # Only this suite is loaded, so it cannot use another.
    # shellcheck source=/dev/null
    . "$(suite_file "$1")"
    collect_report && scrape_agents >"$hosts_work/initial.scrape" || return 1
    "scenario_$1" && { await 120 "$final_check" || fail "the cluster did not become healthy and idle: $output"; } || status=1
    verify_report "${expected_down[@]}" && [ "$status" = 0 ]
}

# Prints the state of the hosts for debugging.
print_host_state() {
    local name
    [ -e "$hosts_work/screen.status" ] || [ ! -e "$hosts_work/screen" ] || log "    === still running"$'\n'"$(cat "$hosts_work/screen")"
    for name in $(all_hosts); do
        log "    === $name"
        on_host "$name" systemctl status etcd etcd-agent etcd-agent-rescue.timer --no-pager -n 0 2>&1 | grep -E '●|Active|Status' >&2
        on_host "$name" journalctl --no-pager -o short-precise -n 15 -u etcd-agent | cut -c1-240 >&2
        on_host "$name" journalctl --no-pager -o cat -u etcd | grep -m 1 -A 40 '^panic' | cut -c1-240 >&2
        [ "$layout" != kubeadm ] || on_host "$name" sh -c 'tail -n 5 /var/log/pods/kube-system_etcd-*/etcd/*.log' | cut -c1-240 >&2
    done
    # This comes last, because it waits for a member that is down.
    collect_report && log "    ${report//$'\n'/$'\n    '}"
}

# recreate_hosts [COMMAND…]: replaces all hosts, so that a failed scenario does not affect the next one. The command
# runs for each host before it boots.
# shellcheck disable=SC2120 # scenarios pass the command
recreate_hosts() {
    local name
    for name in $(all_hosts); do host_destroy "$name"; done
    cluster_create "$layout" "$((count < 3 ? 3 : count))" "$etcd_binaries" && for_each_host "${@:-true}" && cluster_boot &&
        for_each_host install_agent && await_idle_cluster
}

main() {
    local version='' layout=debian count=3 limit=40 all='' suite='' names=() name selected start_time=$SECONDS
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --list) all_scenarios; exit 0 ;;
            --all) all=yes; shift ;;
            --etcd | --layout | --hosts | --limit | --suite | --runtime | --release)
                [ $# -ge 2 ] || die "$1 needs a value"
                case $1 in
                    --etcd) version=$2 ;;
                    --layout) layout=$2 ;;
                    --hosts) count=$2 ;;
                    --limit) limit=$2 ;;
                    --suite) suite=$2 ;;
                    --release) host_release=$2 ;;
                    --runtime) agent_runtime=$2 ;;
                esac
                shift 2
                ;;
            -*) usage >&2; exit 2 ;;
            *) suite_file "$1" >/dev/null || die "unknown scenario $1; see --list"; names+=("$1"); shift ;;
        esac
    done
    [[ $count = [13-5] && $layout = @(debian|kubespray|kubeadm) && $agent_runtime = @(native|jvm) && $host_release = @(bullseye|bookworm|trixie) &&
        (-z $suite || -f $here/suites/$suite.sh) ]] || { usage >&2; exit 2; }
    if [ "$layout" = kubeadm ]; then version=${version:-3.6}; else version=${version:-3.4}; fi
    failures=0
    deadline=$((SECONDS + 60 * limit))
    mapfile -t selected < <(selected_scenarios "$layout" "$version")
    ! grep -qFxf <(scenarios_needing_tools) <(printf '%s\n' "${selected[@]}") || host_packages=("${tool_image_packages[@]}")
    [[ ${selected[*]} != *@(drain_|patch_day_|incident_|evidence_|cause_|guard_quorum_|rate_limit)* ]] || require nft strace
    [[ ${selected[*]} != *@(power_cuts_|survives_full_disk)* ]] || { require mkfs.ext4 && host_disks=ext4; }
    [[ ${selected[*]} != *patroni_* ]] || host_packages+=("${patroni_packages[@]}")
    if [[ ${selected[*]} = *smoke_test_* ]]; then
        host_packages=("${smoke_image_packages[@]}")
    elif [ "$host_release" = trixie ]; then
        host_packages+=("${container_packages[@]}")
    fi
    setup_cluster "$version" "$layout" "$count"
    start_observer || die "cannot start the workload"
    log "$count hosts with etcd $version and the layout $layout are up after $((SECONDS - start_time)) s; testing ${agent_package##*/}"
    for name in "${selected[@]}"; do
        run_scenario "$name" || [ "$name" = "${selected[-1]}" ] || [ "$(remaining_seconds)" -le 0 ] || run_with_timeout "$(remaining_seconds 300)" recreate_hosts ||
            { log "cannot recreate the hosts"; deadline=$SECONDS; }
    done
    log "$((SECONDS - start_time)) s, ${#selected[@]} scenarios, $failures failed"
    [ "$failures" = 0 ]
}

main "$@"
