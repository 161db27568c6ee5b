# shellcheck shell=bash
# Helpers that run the scripts of the installed guides. suites/runbook.sh describes their format.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

s3_address=10.77.0.1:9000

# Prints the installed documents that have scripts.
installed_guides() { grep -lZx '```sh' "$(host_root host1)"/usr/share/doc/etcd-agent/*.md | xargs -0 cat; }

# run_runbook HEADING: runs the scripts between this heading and the next one of any level.
run_runbook() {
    local directory=$hosts_work/runbook script
    rm -rf "$directory" && mkdir "$directory" || return 1
    installed_guides | localize_runbook | awk -v heading="$1" -v directory="$directory" '
        /^```/ { in_block = !in_block; file = "" }
        file { print >file }
        !in_block && /^#+ / { sub(/^#+ /, ""); selected = ($0 == heading) }
        selected && /^```sh$/ { file = sprintf("%s/%02d.sh", directory, ++count) }
        selected && /^```text$/ { file = sprintf("%s/%02d.sample", directory, count) }'
    [ -e "$directory/01.sh" ] || fail "the guides have no commands under the heading: $1" || return 1
    for script in "$directory"/*.sh; do run_runbook_script "$script" || return 1; done
}

# Replaces the guides' example values with those of the test hosts.
localize_runbook() {
    sed -E -e 's/\betcd-([1-4])\b/host\1/g' -e 's|https://10[.]0[.]0[.]([1-4])|https://10.77.0.1\1|g' -e 's/\bprod\b/test/g' \
        -e "s/--rev 20 /--rev $((${deletion_revision:-0} - 1)) /" \
        -e "s/etcd-20270104T015641Z-r2968[.]db/${upgrade_backup:-}/" \
        -e "s#/var/lib/etcd(/|\$)#$(data_directory)\\1#g" -e "s|https://s3[.]example[.]org|http://$s3_address|"
}

run_runbook_script() {
    local names name expected_status sample=${1%.sh}.sample
    [[ $(head -n 1 "$1") =~ ^#\ On\ (host[1-4]|admin|every\ member)(\ \(exit\ status\ ([0-9])\))?$ ]] ||
        fail "the first line does not name a host: $(cat "$1")" || return 1
    expected_status=${BASH_REMATCH[3]:-0}
    case ${BASH_REMATCH[1]} in
        admin) names=("$admin_host") ;;
        'every member') names=("${cluster_hosts[@]}") ;;
        *) names=("${BASH_REMATCH[1]}") ;;
    esac
    for name in "${names[@]}"; do
        exits_with "$expected_status" on_host "$name" env --chdir=/root bash -euo pipefail -c "$(cat "$1")" </dev/null || return 1
        log "$(cat "$1")${output:+$'\n'$output}"
        [ ! -e "$sample" ] || output_matches_sample "$sample" || return 1
    done
}

# output_matches_sample FILE: "<name>" and "..." in the sample match any text. The amount of white space is ignored,
# and so are the roles of the members, because a busy machine can cause an election at any time.
output_matches_sample() {
    local line pattern
    while read -r line; do
        pattern=$(sed -E 's/[][\\.*+?(){}|^$]/\\&/g; s/<[a-z0-9-]+>|(\\[.]){3}/.*/g; s/ +/ +/g' <<<"$line" |
            sed -E 's/\b(leader|voter)\b/(leader|voter)/; s/pending [+](Follower|Leader).*/pending +(Follower|Leader).*/')
        [ -z "$line" ] || grep -qE "^ *$pattern *\$" <<<"$output" || fail "the output has no line like: $line" || return 1
    done <"$1"
}
