# shellcheck shell=bash
# The two ways to fail. "assert" and "abort" end the scenario. "check" and "fail" only return 1, and are for a helper whose
# caller goes on: one that "await" retries, or one that is followed by a cleanup.

# fail MESSAGE
fail() { log "    $*"; return 1; }

# check COMMAND…: runs the command, and logs it if it fails.
check() { "$@" || fail "check failed: $*"; }

# assert COMMAND…: runs the command, and ends the scenario if it fails.
assert() { "$@" || abort "assertion failed: $*"; }

# abort [MESSAGE]: ends the scenario, or outside of one the script, and names the line.
abort() {
    local frame=0
    [ "${FUNCNAME[1]}" != assert ] || frame=1
    log "    ${BASH_SOURCE[frame + 1]##*/}:${BASH_LINENO[frame]}: ${*:-the command failed}"
    # In a pipeline, a substitution or a background job, "exit" ends only that.
    [ "${scenario_pid:-$BASHPID}" = "$BASHPID" ] || kill -USR1 "$scenario_pid"
    exit 1
}

# begin_scenario: makes this shell the one that "abort" ends.
begin_scenario() {
    scenario_pid=$BASHPID
    trap 'exit 1' USR1
    # A helper of another suite is not loaded, and its absence must not pass for "! helper".
    # shellcheck disable=SC2317 # bash calls it
    command_not_found_handle() { abort "no such command or helper: $1"; }
}
