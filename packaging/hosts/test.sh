#!/usr/bin/env bash
# Runs the tests on real hosts. See --help.
# shellcheck disable=SC2031 # what setup.sh sets in a subshell is for that
set -uo pipefail
here=$(dirname "$0")
# shellcheck source=packaging/hosts/stage.sh
. "$here/stage.sh"

usage() {
    cat <<'END_OF_USAGE'
usage: bash packaging/hosts/test.sh [--etcd VERSION] [--layout debian|kubespray] [--hosts N] [--all | SCENARIO…]

Boots hosts with a real systemd and one etcd member each, installs the package that 'mvn -Ppackages package' left in
packaging/target on them, and runs scenarios there one after the other, under one load and one observer. Needs root on
Debian. Everything is in containers and network namespaces of its own, and nothing is left behind. Several runs at the
same time are possible.

By default, it runs the short scenarios in scenarios.sh, which takes about 5 minutes. With Kubespray's layout, even with
--all, it runs only the scenarios that depend on the layout, which takes about 3 minutes. The installation always comes
first.

  --all            also run the long scenarios in long.sh, which takes about 15 minutes
  SCENARIO…        run only these, without "scenario_", in the order of --list
  --etcd VERSION   3.3 to 3.7; the default is 3.4, which the hosts already have
  --layout NAME    set up etcd like Debian's package (debian, the default) or like Kubespray (kubespray)
  --hosts N        number of hosts, from 3 to 5; the default is 3
  --limit MINUTES  limit for the whole run; what has not run by then counts as failed; the default is 40
  --list           only print the names of the scenarios

The exit status is 0 if all scenarios passed. A scenario that fails prints the reason and the state of the hosts, and
the next one gets new hosts.
END_OF_USAGE
}

scenarios_in() { sed -n 's/^scenario_\([a-z0-9_]*\)() {$/\1/p' "$here/$1"; }

# The last scenario removes the agents.
all_scenarios() {
    scenarios_in scenarios.sh | head -n -1
    scenarios_in long.sh
    scenarios_in scenarios.sh | tail -n 1
}

# chosen_scenarios LAYOUT VERSION: prints the scenarios to run, in their order.
chosen_scenarios() {
    if [ "${#names[@]}" -gt 0 ]; then
        all_scenarios | grep -Fx "$(printf '%s\n' install_and_it_works "${names[@]}")"
    elif [ "$1" = kubespray ]; then
        all_scenarios | grep -Fx -e install_and_it_works -e the_agent_may_do_no_more_than_it_needs -e rolling_restart_under_load \
            -e a_rolled_back_member_is_recovered_under_load -e cluster_rebuilt_from_the_only_disk_that_is_left
    elif [ "$all" = yes ]; then
        # This scenario upgrades from 3.4.
        all_scenarios | if [ "$2" = 3.4 ]; then cat; else grep -v '^etcd_upgraded_'; fi
    else
        scenarios_in scenarios.sh
    fi
}

# The limit for each scenario in seconds, in case something hangs.
scenario_limit=300

run_scenario() {
    local started=$SECONDS
    if [ "$(left)" -le 0 ]; then
        say "NOT RUN, the time is over: $1"
        failures=$((failures + 1))
        return 1
    fi
    say "--- $1"
    if within "$(left $scenario_limit)" holds "$1"; then
        say "    held, $((SECONDS - started)) s"
    else
        say "FAILED: $1, $((SECONDS - started)) s"
        failures=$((failures + 1))
        within 60 tell_state
        return 1
    fi
}

# left [MOST]: the seconds that are left of the total limit, but at most MOST.
left() {
    local left=$((deadline - SECONDS))
    if [ $# -gt 0 ] && [ "$left" -gt "$1" ]; then echo "$1"; else echo "$left"; fi
}

# holds SCENARIO: runs it, and checks what is expected of every scenario.
holds() {
    local down=() calm_by=calm status=0
    watch_report || return 1
    "scenario_$1" && { await 120 "$calm_by" || fail "the cluster does not become calm: $said"; } || status=1
    watch_report || status=1
    say "    ${watched//$'\n'/$'\n    '}"
    were_down "${down[@]}" && [ "$status" = 0 ]
}

# Prints the state of the hosts, to find out what went wrong.
tell_state() {
    local name
    for name in "${cluster_hosts[@]}"; do
        say "    === $name"
        on "$name" systemctl status etcd etcd-agent etcd-agent-rescue.timer --no-pager -n 0 2>&1 | grep -E '●|Active|Status' >&2
        on "$name" journalctl --no-pager -o short-precise -n 15 -u etcd-agent | cut -c1-240 >&2
    done
}

# Replaces all hosts, so that a failed scenario does not affect the next one.
new_hosts() {
    local name
    for name in "${cluster_hosts[@]}"; do host_destroy "$name"; done
    cluster_create "$layout" "$count" "$programs" && cluster_boot && on_each install_agent && becomes_calm
}

main() {
    local version=3.4 layout=debian count=3 limit=40 all='' names=() name chosen started=$SECONDS
    while [ $# -gt 0 ]; do
        case $1 in
            --help | -h) usage; exit 0 ;;
            --list) all_scenarios; exit 0 ;;
            --all) all=yes; shift ;;
            --etcd | --layout | --hosts | --limit)
                [ $# -ge 2 ] || die "$1 needs a value"
                case $1 in --etcd) version=$2 ;; --layout) layout=$2 ;; --hosts) count=$2 ;; --limit) limit=$2 ;; esac
                shift 2
                ;;
            -*) usage >&2; exit 2 ;;
            *) declare -F "scenario_$1" >/dev/null || die "no scenario $1; see --list"; names+=("$1"); shift ;;
        esac
    done
    [[ $count = [3-5] && $layout = @(debian|kubespray) ]] || { usage >&2; exit 2; }
    failures=0
    deadline=$((SECONDS + 60 * limit))
    stage "$version" "$layout" "$count"
    watch_start || die "the load does not come up"
    say "$count hosts with etcd $version and the layout $layout are up after $((SECONDS - started)) s"
    mapfile -t chosen < <(chosen_scenarios "$layout" "$version")
    for name in "${chosen[@]}"; do
        run_scenario "$name" || [ "$name" = "${chosen[-1]}" ] || [ "$(left)" -le 0 ] || within "$(left 300)" new_hosts ||
            { say "no new hosts can be had"; deadline=$SECONDS; }
    done
    say "$((SECONDS - started)) s, ${#chosen[@]} scenarios, $failures failed"
    [ "$failures" = 0 ]
}

main "$@"
