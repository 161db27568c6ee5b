#!/usr/bin/env bash
# Runs many schedules of the fault-injection simulation. See --help.
set -uo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/../setup.sh"

usage() {
    cat <<'END'
usage: bash packaging/tests/simulate.sh [--first SEED] [--count N] [--jobs N] [--classpath PATH] DIRECTORY
       bash packaging/tests/simulate.sh --report DIRECTORY
       bash packaging/tests/simulate.sh --trace SEED DIRECTORY

Runs random schedules of the fault-injection simulation in parallel, without stopping at invariant violations. Then
prints how often each operation and each fault occurred, and the seeds that violated each invariant. Exits with status 1
if an invariant was violated, an operation never succeeded, or a fault never occurred.

For each invariant, the report shows the share of schedules in which its situation occurred (EXERCISED), in which it
applied without any exception (IN FORCE), and in which a fault excused an event or some writes (EXEMPTED).
Invariant.java and Exemption.java describe them.

The first run copies the classes to DIRECTORY, so the working tree may be changed and rebuilt during a run. Each result
is saved immediately. To resume after an interruption, rerun the command. To test another build, use a new directory.
DIRECTORY/violations contains the history, the transcript and the last steps of each violation.

  --first SEED      the first seed (default: 0)
  --count N         the number of schedules (default: 100000)
  --jobs N          the number of processes, each of which uses one CPU (default: the number of CPUs)
  --classpath PATH  the classes to copy (default: the output of "mvn package -DskipTests")
  --report          only print the results so far. This also works during a run.
  --trace SEED      print every step of one schedule, with the agents' log

Uses the latest installed JDK. JDK 24 or later is several times faster, because the simulation can use its virtual
threads. A process reaches its full speed after about a thousand schedules.
END
}

# The runner exits with this status if a thread is stuck and the JVM must be restarted.
exit_stuck=75

copy_classes() {
    # The indexes have a fixed width, so that the copies sort in the order of the class path.
    local entry entries index=1000 copy=$directory/classes.tmp
    IFS=: read -ra entries <<<"$classpath"
    rm -rf "$copy" && mkdir -p "$copy" || return 1
    for entry in "${entries[@]}"; do
        [ -e "$entry" ] || die "$entry does not exist. Run: mvn package -DskipTests"
        cp -RL "$entry" "$copy/$((index++))-${entry##*/}" || return 1
    done
    mv "$copy" "$directory/classes"
}

join_paths() { (IFS=: && printf '%s' "$*"); }

# Sets the array "java" to the command that runs the copied classes.
choose_java() {
    local jdk options
    jdk=$(latest_jdk)
    [ -n "$jdk" ] || die "JDK 17 or later is required."
    mapfile -t options < <(simulation_options "$jdk")
    java=("$jdk/bin/java" -ea -XX:+UseSerialGC -Xmn64m -Xmx1g "${options[@]}" -cp "$(join_paths "$directory"/classes/*)")
}

# run_worker INDEX: runs the seeds first + INDEX, first + INDEX + jobs, and so on.
run_worker() {
    local status=$exit_stuck
    trap 'kill $!; exit 1' TERM
    while [ "$status" = "$exit_stuck" ]; do
        # Stack traces are disabled for speed. Use --trace to see them.
        "${java[@]}" -XX:-StackTraceInThrowable "$runner" run "$directory" $((first + $1)) $((first + count)) "$jobs" &
        wait $!
        status=$?
    done
    return "$status"
}

run_workers() {
    local index pid pids=() status=0
    # A job of test.sh already runs under this lock.
    [ -n "${TEST_JOB:-}" ] || lock_machine
    trap 'kill "${pids[@]}" 2>/dev/null; wait; exit 130' INT TERM HUP
    for ((index = 0; index < jobs; index++)); do
        run_worker "$index" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || status=1
    done
    return "$status"
}

main() {
    local runner=io.etcdagent.simulation.scenarios.DisasterRunner mode=run first=0 count=100000 jobs classpath directory java status=0
    jobs=$(nproc)
    classpath=$(join_paths "$root"/{agent/{simulation,daemon,ctl,datadir},protocol}/target/test-classes \
        "$root"/agent/testkit/target/classes "$root"/packaging/target/image/lib/*.jar)
    while [ $# -gt 1 ]; do
        case $1 in
            --first) first=$2 && shift ;;
            --count) count=$2 && shift ;;
            --jobs) jobs=$2 && shift ;;
            --classpath) classpath=$2 && shift ;;
            --trace) mode=trace first=$2 && shift ;;
            --report) mode=report ;;
            *) break ;;
        esac
        shift
    done
    [ "${1:-}" != --help ] || { usage; exit; }
    [[ $# = 1 && $1 != -* && "$first $count $jobs" =~ ^(0|[1-9][0-9]*)( [1-9][0-9]*){2}$ ]] || { usage >&2; exit 2; }
    directory=$1
    [ -d "$directory/classes" ] || copy_classes || exit
    choose_java
    case $mode in
        trace) exec "${java[@]}" -Dsimulation.seed="$first" "$runner" trace ;;
        run) run_workers || { log "A worker process failed. To resume, rerun the command."; status=1; } ;;
    esac
    "${java[@]}" "$runner" report "$directory" && exit "$status"
    exit 1
}

main "$@"
