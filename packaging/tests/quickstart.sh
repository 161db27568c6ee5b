# shellcheck shell=bash
# Quickstart tests. Sourced by commands.sh, after setup.sh. Each test prints its failures and returns a status.
# shellcheck disable=SC2154

# The lines that a run with --keep must print, in this order.
expected_quickstart_lines=(
    '^== 1[.] '
    '^== 2[.] '
    ' /registry/events/'
    ' /service/postgres/members/db1$'
    '^== 3[.] '
    '^3/3 members restarted, longest write stall [0-9]+ ms$'
    '^== 4[.] '
    '^Cluster is degraded: .* was rolled back'
    '^[1-9][0-9]* acknowledged writes, 0 lost$'
    '^The cluster is still running'
)

# with_temp_directory COMMAND…: runs the command with a new temporary directory as its first argument.
with_temp_directory() {
    local directory status
    directory=$(mktemp -d /tmp/check.XXXXXX) || return 1
    log "--- ${*:1}"
    "$1" "$directory" "${@:2}"
    status=$?
    rm -rf "$directory"
    return "$status"
}

# quickstart DIRECTORY OPTION…: runs the quickstart with TMPDIR set to DIRECTORY/tmp. Background jobs ignore SIGINT and
# their children inherit that, so this function restores the default handler.
quickstart() {
    local directory=$1
    shift
    mkdir -p "$directory/tmp"
    TMPDIR=$directory/tmp env --default-signal=INT bash "$root/packaging/quickstart.sh" "$@"
}

# test_keep_option DIRECTORY ETCD: checks that a run with --keep leaves a working cluster and that --stop removes it.
test_keep_option() {
    local directory=$1 etcd=$2 cluster status=0
    quickstart "$directory" --etcd "$etcd" --keep >"$directory/out" 2>&1 || status=1
    cat "$directory/out" >&2
    assert_lines_in_order "$directory/out" "${expected_quickstart_lines[@]}" || status=1
    cluster=$(sed -n 's/.*quickstart.sh --stop //p' "$directory/out")
    [ -n "$cluster" ] || return 1
    run_printed_commands "$directory/out" || status=1
    quickstart "$directory" --etcd "$etcd" --stop "$cluster" || status=1
    assert_clean "$directory" && return "$status"
}

# assert_lines_in_order FILE PATTERN…: fails unless each pattern matches a line after the match of the previous one.
assert_lines_in_order() {
    local file=$1 line
    shift
    while [ $# -gt 0 ] && IFS= read -r line; do
        if [[ $line =~ $1 ]]; then shift; fi
    done <"$file"
    [ $# = 0 ] || { log "this line is missing or out of order: $1"; return 1; }
}

# run_printed_commands FILE: runs the commands that the quickstart printed: one per agent, one curl and one etcdctl.
run_printed_commands() {
    local command commands
    mapfile -t commands < <(grep -E '^  (/.*etcd-agentctl|curl|ETCDCTL_API=3) ' "$1")
    [ "${#commands[@]}" = 5 ] || { log "the quickstart did not print the expected example commands"; return 1; }
    for command in "${commands[@]}"; do bash -c "$command" >&2 || return 1; done
}

# test_interrupt DIRECTORY ETCD: checks that Ctrl-C leaves no files or processes behind. Enables job control so that
# the quickstart gets its own process group, as in a terminal.
test_interrupt() {
    local directory=$1 etcd=$2 job failed=0 status
    set -m
    quickstart "$directory" --etcd "$etcd" >"$directory/out" 2>&1 &
    job=$!
    set +m
    # Wait for output from etcd-agentctl, so that it is already in the process group.
    if ! await 180 grep -q '^Rolling restart' "$directory/out"; then
        cat "$directory/out" >&2
        failed=1
    fi
    kill -INT -- "-$job"
    wait "$job"
    status=$?
    [ "$status" != 0 ] || { log "the interrupted quickstart exited with 0"; failed=1; }
    assert_clean "$directory" && [ "$failed" = 0 ]
}

# Checks that two concurrent quickstarts with different etcd versions do not interfere with each other.
test_concurrent_runs() {
    local pid status=0
    with_temp_directory test_keep_option "$(etcd_directory 3.4)" &
    pid=$!
    with_temp_directory test_keep_option "$(etcd_directory 3.5)" || status=1
    wait "$pid" || status=1
    return "$status"
}

# assert_clean DIRECTORY: fails if a file or process remains. All quickstart processes have the directory in their
# environment.
assert_clean() {
    # Processes may take a moment to exit.
    if ! await 30 no_processes_match "$1/tmp"; then
        grep -alsF "$1/tmp" /proc/[0-9]*/environ >&2
        log "the processes listed above are still running"
        return 1
    fi
    if [ -n "$(ls -A "$1/tmp")" ]; then
        log "left behind: $(find "$1/tmp")"
        return 1
    fi
}

no_processes_match() { ! grep -aqsF "$1" /proc/[0-9]*/environ; }
