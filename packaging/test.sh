#!/usr/bin/env bash
# Sets up a fresh machine, has make run the jobs in tests/Makefile, and reports their results. See --help.
set -uo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/setup.sh"

usage() {
    cat <<'END'
usage: bash packaging/test.sh [--ci | --all]
       bash packaging/test.sh --job NAME [ARGUMENT…]
       bash packaging/test.sh --list

Installs missing tools, builds everything, and runs the same tests as "mvn verify": the unit tests, a sample of every
simulation, and the main tasks with a real etcd 3.5. Only the installation needs privileges. It takes about 6 minutes
on two CPUs.

  --ci         then run the slower Java tests and further seeds, the static checks, the quickstart, and the JVM package
               on test hosts with a real systemd. That takes about 25 minutes more.
  --all        after --ci, compile the native binary, and run the long tests: the remaining Java tests, the safety
               mutations, the fault matrix, all host scenarios, and etcd 3.3 to 3.7. Requires x86-64, a JDK 25, Go and
               micromamba, and takes several hours.
  --job NAME   build what this job needs, run it even if it has passed, and show its output. The arguments
               are appended to its command, for example:
                 --job unit -Dtest=ReportTest -DexcludedGroups=none   only this class, with all its tiers
                 --job hosts-jvm rolling_restart_under_load           only this scenario
  --list       print the names of the jobs, which packaging/tests/Makefile defines

A job that has passed does not run again until one of its inputs changes. To resume after an interruption or a failure,
repeat the command. To start over, delete target/test. The tests run on a copy of the source, so the working tree may be
edited during a run. One job runs per CPU; the variables CPU_JOBS and CLUSTER_JOBS change that.

The output ends with a table of jobs, earlier failed attempts, details of failures, what was left out, and the numbers
of tests and jobs. Exits with 0 if no job failed. Test hosts require root on Debian, with the privileges to mount and to
create networks. Without those their jobs are skipped, which is treated as a failure if CI=true.
END
}

# tests/run-job.sh describes this directory.
out=$root/target/test

# --- Setup -----------------------------------------------------------------------------------------

# list_jobs short|ci|all
list_jobs() { make -s -C "$root/packaging/tests" "list-$1" | tr ' ' '\n'; }

# suite_of JOB: prints the smallest suite that has the job.
suite_of() {
    local suite
    for suite in short ci all; do
        if grep -qxF -- "$1" <(list_jobs "$suite"); then echo "$suite" && return; fi
    done
    return 1
}

# install_tools short|ci|all: runs before the jobs start, because apt cannot run concurrently.
install_tools() {
    require mvn openssl curl ps flock setsid setpriv python3
    [ "$1" != short ] || return 0
    require unzip shellcheck dpkg-deb python3-venv
    ! can_create_hosts || require cc debootstrap systemd-nspawn rsync
    [ "$1" = all ] || return 0
    require patchelf qemu-system-x86_64 qemu-system-aarch64 rpmbuild lintian rpmlint cc zlib strip nft strace mkfs.ext4
    # Debian 12, for example, has no such package.
    if [ "$(id -u)" = 0 ] && apt-cache show "${tool_packages[jdk-25]}" >/dev/null 2>&1; then require jdk-25; fi
}

prepare_run() {
    rm -rf "$out/source" "$out/run" && mkdir -p "$out/source" "$out/run" &&
        tar -C "$root" --exclude=./.git --exclude-from=<(sed 's|/$||' "$root/.gitignore") -cf - . | tar -C "$out/source" -xf - &&
        (cd "$out/source" && find . -type f -exec sha256sum {} + -perm -u+x -printf 'executable  %p\n') | LC_ALL=C sort >"$out/source.sums" &&
        print_environment >"$out/environment"
}

# Prints what a result depends on besides the source and the fixtures.
print_environment() {
    local home variable
    id -u
    # Some Java tests are skipped without a capability.
    grep '^CapEff:' /proc/self/status
    # Maven's package preserves the time of its build.
    stat -L -c '%s %Y' "$(command -v mvn)"
    list_jdks | while read -r _ home; do cat "$home/release"; done
    for variable in AGENT_PACKAGE GUARD_ROUNDS SCENARIO_TIMEOUT JAZZER_FUZZ JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS MAVEN_ARGS MAVEN_OPTS; do
        printf '%s=%s\n' "$variable" "${!variable:-}"
    done
}

# run_make TARGET: make passes SIGTERM on to the running jobs, and waits for them. It also gets that signal if this
# script is killed.
run_make() {
    local pid
    MAKEFLAGS='' setpriv --pdeathsig TERM make -s -C "$out/run" -f ../source/packaging/tests/Makefile "$1" &
    pid=$!
    trap 'trap "" INT TERM HUP PIPE; kill -TERM "$pid"; log "Stopping the jobs. To resume, repeat the command."; wait "$pid"; exit 130' INT TERM HUP
    wait "$pid"
    trap - INT TERM HUP
}

# --- Report ----------------------------------------------------------------------------------------

# print_report OMISSIONS JOB…: fails unless every job has passed or was allowed to be skipped.
print_report() {
    local omissions=$1 name result seconds attempt passed=0 skipped='' failed=()
    shift
    printf '\n%-21s %-28s %6s  %s\n' job result min:s details
    for name; do
        read_result "$out/run/$name"
        printf '%-21s %-28s %3d:%02d  %s\n' "$name" "$result" $((seconds / 60)) $((seconds % 60)) "${attempt:+$(last_line "$attempt/log")}"
        case $result in
            passed*) passed=$((passed + 1)) ;;
            skipped*) if [ "${CI:-}" = true ]; then failed+=("$name"); else skipped=$((skipped + 1)); fi ;;
            *) failed+=("$name") ;;
        esac
    done
    for name; do print_earlier_failures "$name"; done | sed '1i\\nEarlier attempts that did not pass:'
    for name in "${failed[@]}"; do print_failure "$name"; done
    printf '\n%s' "${omissions:+$omissions$'\n\n'}"
    print_test_counts "$@"
    printf 'Jobs: %s passed, %s failed%s\n' "$passed" "${#failed[@]}" "${skipped:+, $skipped skipped}"
    [ "${#failed[@]}" = 0 ]
}

# print_test_counts JOB…: adds up the last lines of the jobs that have run Java tests. Prints nothing if there are none.
print_test_counts() {
    local name result seconds attempt
    for name; do
        read_result "$out/run/$name"
        [ -z "$attempt" ] || last_line "$attempt/log"
    done | awk '/^Tests: / { jobs++; passed += $2; failed += $4; skipped += $6 }
        END { if (jobs) print "Tests: " passed " passed, " failed " failed" (skipped ? ", " skipped " skipped" : "") }'
}

# read_result FILE: sets $result, $seconds and $attempt, which is empty for a job that did not start.
read_result() {
    result='did not finish' seconds=0 attempt=''
    [ ! -s "$1" ] || IFS=$'\t' read -r result seconds attempt <"$1"
}

last_line() { tail -n 1 "$1" | sed -e '/^\[[A-Z]*\]/d' -e '/^ /d' -e "s|$out/[^ ]*/||" | cut -c 1-80; }

# Resuming must not hide a flaky job, which is one that has failed and passed with the same inputs.
print_earlier_failures() {
    local result seconds attempt current file inputs
    read_result "$out/run/$1"
    current=$attempt
    while read -r file; do
        read_result "$file"
        [[ $attempt != "$current" && $result != @(passed*|skipped) ]] || continue
        cmp -s "$attempt/inputs" "$current/inputs" && inputs='the same inputs' || inputs='other inputs'
        printf '  %s: %s, with %s; log: %s\n' "$1" "$result" "$inputs" "$attempt/log"
    done < <(compgen -G "$out/attempts/$1/*/result" | sort -V)
}

# Prints a failed job's log path, its rerun command, and an excerpt: the top of each failed test's stack trace,
# unfinished test classes and failed host scenarios, or else the end of the log.
print_failure() {
    local result seconds attempt log
    read_result "$out/run/$1"
    [ -n "$attempt" ] || return 0
    log=$attempt/log
    printf '\n--- %s %s; log: %s\n--- rerun: bash packaging/test.sh --job %s\n' "$1" "$result" "$log" "$1"
    awk '/<<< (FAILURE|ERROR)!/ && !/Tests run:/ { remaining = 12; print "" }
        remaining-- > 0
        /^\[INFO\] Running / { running[$NF] }
        / -- in / { delete running[$NF] }
        /^--- / { scenario = "\n" }
        scenario { scenario = scenario $0 "\n" }
        /^FAILED/ { printf "%s", scenario }
        END { for (class in running) print "did not finish: " class }' "$log" |
        cut -c 1-400 | sed -n 1,150p | grep '' || tail -n 60 "$log" | cut -c 1-400
}

# print_omissions short|ci|all
print_omissions() {
    [ "$1" != all ] || return 0
    printf 'Left out (test hosts need root on Debian, and a container must be privileged):\n'
    [ "$1" = ci ] || echo '  slower tests, static checks and test hosts:   bash packaging/test.sh --ci'
    echo '  the native binary, and hours of long tests:   bash packaging/test.sh --all'
}

# ---------------------------------------------------------------------------------------------------

run_suite() {
    local names
    install_tools "$1"
    [ "$1" != all ] || [ "$(package_runtime)" = native ] || die "--all tests the native binary, which requires x86-64 and a JDK 25"
    lock_machine
    prepare_run || die "cannot copy the source to $out"
    names=$(list_jobs "$1") || exit
    run_make "$1"
    # shellcheck disable=SC2086 # split into names
    print_report "$(print_omissions "$1")" $names
}

# run_job NAME ARGUMENT…
run_job() {
    local argument suite
    suite=$(suite_of "$1") || { log "${0##*/}: there is no job '$1'; see --list"; exit 2; }
    install_tools "$suite"
    lock_machine
    prepare_run || die "cannot copy the source to $out"
    for argument in "${@:2}"; do printf '%s\0' "$argument"; done >"$out/arguments"
    TEST_SELECTED_JOB=$1 run_make "$1"
    # shellcheck disable=SC2046 # split into names
    print_report '' $(find "$out/run" -type f ! -name "$1" -printf '%f\n' | sort) "$1"
}

main() {
    case $* in
        --help | -h) usage ;;
        '') require make && run_suite short ;;
        --ci | --all) require make && run_suite "${1#--}" ;;
        --list) require make && list_jobs all ;;
        '--job '*) require make && run_job "${@:2}" ;;
        *) usage >&2 && exit 2 ;;
    esac
    # Keeps bash from reading on in this file, which may have been edited during the run.
    exit
}

main "$@"
