#!/usr/bin/env bash
# Runs one job of the Makefile, unless it has already passed with the same inputs.
#
#   run-job.sh NAME 'PREREQUISITE…' KIND MINUTES COMMAND…
#
# The current directory is target/test/run. Its parent contains:
#
#   source/            the copy of the working tree that this run tests
#   source.sums        a checksum of each of its files
#   environment        the tools and variables that affect all jobs
#   run/NAME           the job's result in this run: RESULT, SECONDS and ATTEMPT, separated by tabs
#   work/NAME/         the job's workspace: only its input files, and what its prerequisites have built. A job therefore
#                      cannot read a source file that is missing from its hash
#   attempts/NAME/N/   the hash of the inputs, the result and the logs of each attempt
set -uo pipefail
unset MAKEFLAGS MAKELEVEL MFLAGS

name=$1 kind=$3 minutes=$4
read -ra prerequisites <<<"$2"
shift 4
out=${PWD%/*}
workspace=$out/work/$name

# Prints the checksums of the job's input files. Every file is an input, unless it is excluded here. The scheduler is
# excluded, because all that it contributes to a job is the command.
input_sums() {
    local unused='[A-Z]+[.]md$|agent/benchmarks/|packaging/(test[.]sh$|tests/(Makefile|run-job[.]sh|runner-test[.]sh|simulate[.]sh)$)'
    case $kind in
        build | java) grep -vE "^[^ ]+  [.]/($unused|agent/host-tests/|packaging/ansible/)" ;;
        hosts) grep -vE "^[^ ]+  [.]/($unused|.*/src/test/)" ;;
        tool) grep -E '^[^ ]+  [.]/(packaging|agent/host-tests)/.*[.]sh$' ;;
        package | all) cat ;;
    esac <"$out/source.sums"
}

# hash_inputs COMMAND…
hash_inputs() {
    local prerequisite
    {
        printf '%s\n' "$@"
        input_sums
        cat "$out/environment"
        for prerequisite in "${prerequisites[@]}"; do
            [ ! -e "$out/work/$prerequisite/version" ] || cat "$out/work/$prerequisite/version"
        done
    } | sha256sum | cut -d ' ' -f 1
}

# Prints the directories of the job's attempts, oldest first.
attempts() { compgen -G "$out/attempts/$name/*" | sort -V; }

# Prints the latest attempt with these inputs, if it passed and can stand in for a new one.
reusable_attempt() {
    local attempt latest=''
    while read -r attempt; do
        # A part of a job that passes proves nothing about the whole, but one that fails does.
        if grep -qsxF "$hash" "$attempt/inputs" && ! grep -qs '^passed in part' "$attempt/result"; then latest=$attempt; fi
    done < <(attempts)
    [ -n "$latest" ] && grep -qs '^passed' "$latest/result" || return 1
    case $kind in
        # Tools are in the cache directory, which may have been deleted. Finding them there takes no time.
        tool) return 1 ;;
        # Other jobs need the output, which each attempt replaces.
        build | package) [ -d "$workspace" ] && [ "$latest" = "$(attempts | tail -n 1)" ] || return 1 ;;
    esac
    printf '%s\n' "$latest"
}

create_workspace() {
    local prerequisite
    rm -rf "$workspace" && mkdir -p "$workspace" &&
        input_sums | cut -d ' ' -f 3- | sort -u | tar -C "$out/source" -cf - -T - | tar -C "$workspace" -xf - || return 1
    for prerequisite in "${prerequisites[@]}"; do
        (cd "$out/work/$prerequisite" && find . -name target -prune -exec cp -a --parents -t "$workspace" {} +) || return 1
    done
}

# run_command COMMAND…: sets $result, unless the command fails.
# "timeout" gives the job its own process group, so that it can be killed as a whole.
run_command() {
    local pid status follower=''
    TEST_JOB=$workspace TEST_JOB_MINUTES=$minutes env --chdir="$workspace" setpriv --pdeathsig TERM \
        timeout --kill-after=60 "${minutes}m" bash packaging/tests/commands.sh "$@" </dev/null >>"$attempt/log" 2>&1 &
    pid=$!
    trap 'trap "" INT TERM HUP; kill -TERM "$pid"; wait "$pid"; kill_leftovers 30; save_test_logs; exit 143' INT TERM HUP
    if is_selected; then
        tail -n +1 -s 0.2 --pid="$pid" -f "$attempt/log" &
        follower=$!
    fi
    wait "$pid"
    status=$?
    trap - INT TERM HUP
    [ -z "$follower" ] || wait "$follower"
    case $status in
        0) result=passed ;;
        77) result=skipped ;;
        *) [ "$SECONDS" -lt $((minutes * 60)) ] || { result='timed out' && kill_leftovers 30; } ;;
    esac
    kill_leftovers 0
}

# kill_leftovers SECONDS: kills the job's remaining processes after a grace period. etcd outlives its agent by design,
# and test hosts take a few seconds to shut down.
kill_leftovers() {
    local pid deadline=$((SECONDS + $1))
    while [ "$SECONDS" -lt "$deadline" ] && [ -n "$(job_pids)" ]; do sleep 1; done
    for pid in $(job_pids); do kill -KILL "$pid" 2>/dev/null; done
}

job_pids() { grep -lszxF "TEST_JOB=$workspace" /proc/[0-9]*/environ | cut -d / -f 3; }

# Keeps the output of the Java tests and the logs of their agents, which the next attempt would delete.
save_test_logs() {
    (cd "$workspace" && find . -regextype egrep -regex '.*/target/(surefire-reports|agent-logs|golden)' -prune -exec cp -a --parents -t "$attempt" {} +)
}

# Succeeds if "test.sh --job" has asked for this job.
is_selected() { [ "$name" = "${TEST_SELECTED_JOB:-}" ]; }

record() { printf '%s\t%s\t%s\n' "$1" "$SECONDS" "$attempt" | tee "$attempt/result" >"$name"; }

# Ends the job unless all its prerequisites have passed.
check_prerequisites() {
    local prerequisite result=''
    for prerequisite in "${prerequisites[@]}"; do
        case $(cut -f 1 "$prerequisite") in
            passed*) ;;
            skipped*) result=${result:-"skipped: needs $prerequisite"} ;;
            *) result="not run: needs $prerequisite" ;;
        esac
    done
    [ -z "$result" ] || { printf '%s\t0\n' "$result" >"$name" && exit; }
}

main() {
    local arguments=() hash attempt result=failed
    check_prerequisites
    ! is_selected || mapfile -d '' -t arguments <"$out/arguments"
    hash=$(hash_inputs "$@") || exit
    if ! is_selected && attempt=$(reusable_attempt); then
        printf 'passed earlier\t%s\t%s\n' "$(cut -f 2 "$attempt/result")" "$attempt" >"$name"
        exit
    fi
    attempt=$(attempts | tail -n 1)
    attempt=$out/attempts/$name/$((${attempt##*/} + 1))
    # This result remains if the script does not get to its end.
    mkdir -p "$attempt" && record interrupted && echo "$hash" >"$attempt/inputs" || exit
    echo "... $name, log: $attempt/log"
    kill_leftovers 0
    create_workspace >"$attempt/log" 2>&1 && run_command "$@" "${arguments[@]}"
    [ "$result" = passed ] || save_test_logs
    [[ $result != passed || ${#arguments[@]} = 0 ]] || result='passed in part'
    record "$result"
    echo "=== $name: $result, $SECONDS s"
}

main "$@"
