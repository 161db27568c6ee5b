#!/usr/bin/env bash
# Sets up a fresh machine and runs the tests. See --help.
set -uo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/setup.sh"
# shellcheck source=packaging/tests/quickstart.sh
. "$(dirname "$0")/tests/quickstart.sh"

usage() {
    cat <<'END'
usage: bash packaging/test.sh [--all]
       bash packaging/test.sh --job NAME [ARGUMENT…]

Installs missing tools, builds everything, and runs the tests in parallel jobs: the Java tests with a real etcd 3.5,
and the package on hosts with a real systemd, with etcd 3.4 and 3.5. Takes about 12 minutes on two CPUs, and longer if
the native binary has to be rebuilt. Without a JDK 25 for the native binary, the host tests use etcd-agent-jvm.

  --all        also run the long tests: all Java tests; the default Java tests on etcd 3.4 on the latest installed JDK;
               the full fault matrix; all host scenarios, five hosts, and etcd 3.3, 3.6 and 3.7; recovery on each
               unit layout, the guard, power cuts, membership changes, upgrades, a large database and privilege
               boundaries; regression tests for issues reported by operators; concurrent and interrupted quickstarts;
               the JVM package, the .rpm files, lintian and rpmlint, the Ansible role and the runbook's commands.
               Takes more than an hour, and requires a JDK 25.
  --job NAME   rerun one job of the previous run in the foreground, on the current source. All jobs except "tests",
               "all-tests" and "lint" use the output of the jobs "build" and "packages", so rerun those first
               after a change. Arguments select part of a job, for example:
                 --job tests -Dtest=ReportTest                only this class
                 --job debian rolling_restart_under_load      only this scenario

The tests run on a copy of the source, so the working tree may be edited during a run, except for scripts in packaging/.
The output ends with a table of jobs, details of failures, and the line "N passed, N failed". Host tests require root on
Debian. Elsewhere they are skipped, which is treated as a failure if CI=true.
END
}

out=$root/target/test
tree=$out/source

# The exit status of a skipped job, as in Automake.
exit_skipped=77

# Columns: SUITE LANE NAME MINUTES NEEDS. The jobs of a lane run sequentially, each after the jobs in NEEDS have passed.
# MINUTES is the timeout: 1.5 times the typical duration, plus time for downloads or compilation on the first run. A
# job in the lane "any" runs in the first lane that reaches it, and the lane "last" starts after all others have finished.
# "root" means root on Debian, which is required for test hosts. All jobs wait for the build, so only essential work runs
# in parallel with it. The timeouts of host tests are doubled for the JVM package, because each command starts a JVM.
all_jobs() {
    awk -v runtime="$(package_runtime)" 'runtime == "jvm" && $5 ~ /root/ { $4 *= 2 } { print }' <<'END'
always  java   build           12  -
always  hosts  fetch           15  -
short   java   tests           22  build,fetch
all     java   all-tests       95  build,fetch
all     java   readers-3.7      8  build,fetch
all     extra  tests-etcd-3.4  60  build,fetch
always  hosts  packages        35  build
short   hosts  debian          10  root,packages,fetch
all     hosts  all-debian      50  root,packages,fetch
always  hosts  kubespray        7  root,packages,fetch
all     any    layouts         15  root,packages,fetch
all     any    power-cuts      22  root,packages,fetch
all     any    runbook         50  root,packages,fetch
all     any    guard           40  root,packages,fetch
all     any    guard-five      30  root,packages,fetch
all     any    faults          40  build,fetch
all     any    security        10  root,packages,fetch
all     any    large-database  18  root,packages,fetch
all     any    membership-3.4  20  root,packages,fetch
all     any    membership-3.7  20  root,packages,fetch
all     any    upgrade         30  root,packages,fetch
all     any    regressions     12  root,packages,fetch
all     any    ansible         30  root,packages,fetch
all     any    package-lint    15  packages
all     any    five-hosts      13  root,packages,fetch
all     any    etcd-3.3         6  root,packages,fetch
all     any    etcd-3.7        11  root,packages,fetch
short   hosts  quickstart       4  build,fetch
all     any    all-quickstart  12  build,fetch
always  hosts  lint             5  -
all     last   double-failures 15  build,fetch
all     last   guard-delays     8  root,packages,fetch
all     last   jvm             20  root,packages,fetch
all     last   package-hosts   20  root,packages,fetch
END
}

# --- Jobs ------------------------------------------------------------------------------------------

# The jobs that run in parallel with the Java tests use a copy, because those tests write to the original.
job_build() {
    maven package -T 2 -DskipTests -Dspotless.check.skip && touch "$tree/packaging/target/built" && copy_build packages || return 1
    ! is_scheduled tests-etcd-3.4 || copy_build source-3.4
}

is_scheduled() { grep -qF " $1 " "$out/jobs"; }

copy_build() { rm -rf "${out:?}/$1" && cp -a "$tree" "$out/$1"; }

# Runs in parallel with the Java tests, because rebuilding the native binary takes minutes.
job_packages() {
    local packages=("$(package_runtime)" deb)
    ! is_scheduled jvm || packages=(native jvm deb rpm)
    bash "$out/packages/packaging/package.sh" --uncompressed "${packages[@]}"
}

job_lint() {
    (cd "$tree" && shell_scripts | xargs shellcheck --external-sources && shellcheck --shell=sh packaging/packages/rpm/p*) &&
        check_unique_functions && maven spotless:check
}

# The host tests source all suites into one shell, where a later function silently replaces one of the same name.
check_unique_functions() {
    local duplicates
    duplicates=$(grep -ohE '^[a-z0-9_]+\(\)' "$tree"/packaging/setup.sh "$tree"/packaging/tests/hosts/*.sh | grep -vxE '(main|usage)\(\)' | sort | uniq -d)
    [ -z "$duplicates" ] || die "defined more than once in the host tests: ${duplicates//$'\n'/ }"
}

# Only errors fail this job. The compression tags are suppressed, because test packages are built uncompressed.
job_package-lint() {
    cd "$out/packages/packaging" &&
        lintian --allow-root --fail-on error --suppress-tags uses-no-compression-for-control-tarball,uses-no-compression-for-data-tarball \
            target/etcd-agent*.deb &&
        rpmlint --config packages/rpm/rpmlint.toml target/etcd-agent*.rpm
}

# Prints the shell scripts below the current directory, including those without a file extension.
shell_scripts() {
    find . -name target -prune -o -type f -exec awk 'FNR == 1 && /^#!.*sh$|^# shellcheck shell=/ { print FILENAME } { nextfile }' {} +
}

maven() { (cd "$tree" && mvn -B --no-transfer-progress -Dstyle.color=never "$@"); }

job_fetch() {
    etcd_directory 3.5 && promtool_directory || return 1
    can_create_hosts || return 0
    # shellcheck source=packaging/tests/hosts/base.sh
    . "$root/packaging/tests/hosts/base.sh"
    if [ "$(package_runtime)" = native ]; then base_directory; else base_directory "$java_package"; fi
}

job_tests() { run_tests 3.5 "$@"; }
# Also checks that the simulation detects each safety mutation.
job_all-tests() { PATH=$PATH:$(generator_directory) run_tests 3.5 -DexcludedGroups=none -Dsimulation.rules=all -Dsimulation.long=true '-Dfailsafe.excludes=**/*$*,**/FaultMatrixIT.java,**/RecoverMultipleFailuresIT.java' "$@"; }

# Runs last, because five members and their agents that start on a busy machine miss heartbeats and count as flapping.
job_double-failures() { run_tests 3.5 -DexcludedGroups=none -Dtest=RecoverMultipleFailuresIT -pl agent/daemon -am; }

job_faults() {
    tree=$out/packages
    run_tests 3.5 -Dfaults=all -Dtest=FaultMatrixIT -pl agent/daemon -am \
        -Dmaven.compiler.useIncrementalCompilation=false && grep -q '^fault matrix (all' "$tree/agent/daemon/target/fault-matrix.txt"
}

# Tests the key, database and WAL readers against etcd 3.7.
job_readers-3.7() {
    etcd_directory 3.7 || return "$exit_skipped"
    run_tests 3.7 -DexcludedGroups=none -Dtest=MvccStoreIT,WalReaderIT,DataReaderIT -pl agent/daemon -am
}

# Uses the latest installed JDK, to cover newer Java versions.
job_tests-etcd-3.4() {
    local latest
    tree=$out/source-3.4
    latest=$(list_jdks | sort -rn -k 1,1 | head -n 1)
    run_tests 3.4 -Dmaven.compiler.useIncrementalCompilation=false -Djvm="${latest#* }/bin/java" -Dtest.jvm.args="$(JAVA_HOME=${latest#* } java_options | xargs)" "$@"
}

# run_tests ETCD ARGUMENTS…: runs the Java tests, skipping the checks that the build has already done. Independent
# modules run in parallel, because cluster tests are mostly idle.
run_tests() {
    local etcd
    etcd=$(etcd_directory "$1") || return 1
    shift
    # Surefire runs any class that -Dtest names, including integration tests.
    [[ $* != *-Dtest=* ]] || set -- -DskipITs "$@"
    PATH=$etcd:$PATH:$(promtool_directory) ETCD_AGENT_TEST_ETCD_BIN=$etcd \
        maven verify -T 2 --fail-at-end -Denforcer.skip -Dspotless.check.skip -Dsurefire.failIfNoSpecifiedTests=false \
        -Dfaults.seed="$(git -C "$root" rev-parse HEAD 2>/dev/null)" "$@" || return 1
    # Print the faults that this run injected.
    ! [ -e "$tree/agent/daemon/target/fault-matrix.txt" ] || cat "$tree/agent/daemon/target/fault-matrix.txt"
}

job_debian() { run_host_tests --etcd 3.4 "$@"; }
# One scenario needs etcd 3.6. Build it in advance, because the build would exceed the scenario's timeout.
job_all-debian() { etcd_directory 3.6; run_host_tests --all --etcd 3.4 "$@"; }
job_kubespray() { run_host_tests --etcd 3.5 --layout kubespray "$@"; }
# Runs the short scenarios that depend most on the runtime. Without a JDK 25, the job "debian" runs all of them on the JVM.
# This job and "package-hosts" run last, because a JVM that starts on a busy machine misses the agent's timeouts.
job_jvm() {
    [ $# -gt 0 ] || set -- least_privilege rolling_restart_under_load recover_rolled_back_member removal_and_purge_leave_etcd_running
    SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-600} run_host_tests --etcd 3.4 --runtime jvm "$@"
}
job_package-hosts() { SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-900} run_host_tests --etcd 3.4 --suite packages "$@"; }
job_ansible() { SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-1500} run_host_tests --etcd 3.4 --suite ansible "$@"; }
job_runbook() {
    etcd_directory 3.6 || return "$exit_skipped"
    SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-900} run_host_tests_with 3.5.37 --suite runbook "$@"
}
job_five-hosts() {
    run_host_tests_with 3.6 --layout kubespray --hosts 5 rolling_restart_under_load agent_crashes_during_rollout
}
job_etcd-3.3() { run_host_tests_with 3.3 rolling_restart_under_load; }
job_etcd-3.7() { run_host_tests_with 3.7 rolling_restart_under_load backup_rehearsal_and_corruption; }
job_layouts() { run_host_tests --etcd 3.5 --suite layouts "$@"; }
job_power-cuts() { SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-600} run_host_tests --etcd 3.4 --suite power_cuts "$@"; }
job_large-database() { SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-600} run_host_tests --etcd 3.5 --suite large_database "$@"; }
job_guard() {
    local scenarios
    mapfile -t scenarios < <(run_host_tests --list | grep '^guard_' | grep -vx guard_never_traps_operator)
    SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-900} run_host_tests --etcd 3.4 "${@:-${scenarios[@]}}"
}
# This scenario limits each delay to one second, so it must not compete with other jobs for the CPU.
job_guard-delays() { run_host_tests --etcd 3.4 guard_never_traps_operator; }
job_guard-five() { SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-1650} run_host_tests --etcd 3.5 --hosts 5 guard_serializes_restarts; }
job_security() { run_host_tests --etcd 3.4 --hosts 1 --suite security "$@"; }
# On the first run, each of these versions takes about 4 minutes to build, which counts toward the timeout.
job_upgrade() {
    etcd_directory 3.5.37 && etcd_directory 3.6 && etcd_directory 3.7 || return "$exit_skipped"
    SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-450} run_host_tests --etcd 3.4 --suite upgrade "$@"
}
job_membership-3.4() { SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-600} run_host_tests --etcd 3.4 --hosts 1 --suite membership "$@"; }
job_membership-3.7() { SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-600} run_host_tests_with 3.7 --hosts 1 --suite membership "$@"; }

# run_host_tests_with ETCD ARGUMENTS…: skips the job if that etcd version is unavailable. 3.3 is only in an old
# Debian release, and building 3.6 or 3.7 requires Go.
run_host_tests_with() { if etcd_directory "$1"; then run_host_tests --etcd "$@"; else return "$exit_skipped"; fi; }

job_regressions() { bash "$out/packages/packaging/tests/hosts/cases.sh" "$@"; }

# Uses a shorter timeout than the job's, so that the log lists the scenarios that were not run.
run_host_tests() {
    local minutes
    minutes=$(all_jobs | awk -v name="$job" '$3 == name { print $4 }')
    bash "$out/packages/packaging/tests/hosts/test.sh" --limit $((minutes - 1)) "$@"
}

job_quickstart() { root=$out/packages && with_temp_directory test_keep_option "$(etcd_directory 3.5)"; }
job_all-quickstart() { root=$out/packages && test_concurrent_runs && with_temp_directory test_interrupt "$(etcd_directory 3.5)"; }

# --- Scheduler -------------------------------------------------------------------------------------

run_lane() {
    local lane name minutes needs job_pid=''
    trap 'terminate_job; exit 143' TERM
    while read -r lane name minutes needs <&3; do
        [ "$lane" = "$1" ] || { [ "$lane" = any ] && mkdir "$out/$name.claimed" 2>/dev/null; } || continue
        if [[ $needs = *root* ]] && ! can_create_hosts; then
            record_result "$name" 'skipped: requires root on Debian' 0
        elif await_passed "${needs//,/ }"; then
            run_job "$name" "$minutes"
        else
            record_result "$name" 'not run' 0
        fi
    done 3<"$out/jobs"
}

# await_passed NAMES: waits for these jobs, and fails unless all passed.
await_passed() {
    local name
    for name in $1; do
        case $name in - | root) continue ;; esac
        until [ -e "$out/$name.result" ]; do sleep 1; done
        grep -q '^passed' "$out/$name.result" || return 1
    done
}

# Each job has its own process group, so that it can be killed as a whole. Processes that leave the group are found by
# TEST_JOB in their environment.
run_job() {
    local start_time=$SECONDS status=0
    log "... $1, timeout $2 minutes, log: $out/$1.log"
    TEST_JOB=$out/$1 timeout --kill-after=60 "$2m" bash "$root/packaging/test.sh" --job "$1" \
        </dev/null >"$out/$1.log" 2>&1 &
    job_pid=$!
    wait "$job_pid" || status=$?
    job_pid=
    case $status in 124 | 137) kill_leftovers "$1" 30 ;; *) kill_leftovers "$1" ;; esac
    case $status in
        0) record_result "$1" passed $((SECONDS - start_time)) ;;
        "$exit_skipped") record_result "$1" 'skipped: etcd unavailable' $((SECONDS - start_time)) ;;
        124 | 137) record_result "$1" "timed out after $2 minutes" $((SECONDS - start_time)) ;;
        *) record_result "$1" failed $((SECONDS - start_time)) ;;
    esac
}

# Terminates the lane's running job, if any.
terminate_job() {
    [ -n "$job_pid" ] || return 0
    kill -TERM "$job_pid" 2>/dev/null
    wait "$job_pid"
    kill_leftovers "$name" 30
}

# Written atomically, because another lane may be polling for the file.
record_result() {
    printf '%s\t%d:%02d\n' "$2" $(($3 / 60)) $(($3 % 60)) >"$out/$1.new"
    mv "$out/$1.new" "$out/$1.result"
    log "=== $1: $(tr '\t' ' ' <"$out/$1.result")"
}

# kill_leftovers JOB [SECONDS]: kills the job's remaining processes after a grace period. etcd outlives its agent by
# design, and test hosts take a few seconds to shut down.
kill_leftovers() {
    local pid deadline=$((SECONDS + ${2:-0}))
    while [ "$SECONDS" -lt "$deadline" ] && [ -n "$(job_pids "$1")" ]; do sleep 1; done
    for pid in $(job_pids "$1"); do kill -KILL "$pid" 2>/dev/null; done
}

job_pids() { grep -lszxF "TEST_JOB=$out/$1" /proc/[0-9]*/environ | cut -d / -f 3; }

terminate_lanes() {
    kill -TERM "${lanes[@]}" 2>/dev/null
    wait "${lanes[@]}"
}

# --- Report ----------------------------------------------------------------------------------------

print_report() {
    local name result passed=0 failed=()
    printf '\n%-16s %-30s %6s  %s\n' job result min:s details
    while read -r _ name _; do
        result=$(cat "$out/$name.result" 2>/dev/null || printf 'did not finish\t-')
        printf '%-16s %-30s %6s  %s\n' "$name" "${result%$'\t'*}" "${result#*$'\t'}" "$(job_summary "$out/$name.log")"
        case $result in
            passed*) passed=$((passed + 1)) ;;
            skipped*) [ "${CI:-}" != true ] || failed+=("$name") ;;
            *) failed+=("$name") ;;
        esac
    done <"$out/jobs"
    for name in "${failed[@]}"; do print_failure "$name"; done
    print_runtime_notice
    printf '\n%s passed, %s failed\n' "$passed" "${#failed[@]}"
    [ "${#failed[@]}" = 0 ]
}

print_runtime_notice() {
    [ "$(package_runtime)" = native ] ||
        printf '\nThe native binary requires x86-64 and a JDK 25, so this run uses the package etcd-agent-jvm instead.\n'
}

# Prints the number of tests that Maven ran, or the last log line of other jobs.
job_summary() {
    [ -s "$1" ] || return 0
    awk '/^\[[A-Z]+\].* Tests run: [0-9]+, .*Skipped: [0-9]+ *$/ { gsub(",", ""); for (i = 1; i < NF; i++) if ($i == "run:") tests += $(i + 1) }
        { gsub(/\033\[[0-9;]*m/, "") } /[^ ]/ { last = $0 }
        /BUILD SUCCESS/ { built = 1 }
        END { if (tests) print tests " tests"; else if (!built) print substr(last, 1, 100) }' "$1"
}

# Prints a failed job's log path, its rerun command, and an excerpt: the top of each failed test's stack trace,
# unfinished test classes and failed host scenarios, or else the end of the log.
print_failure() {
    local log=$out/$1.log
    # A job that was not run has no log.
    [ -e "$log" ] || return 0
    printf '\n--- %s failed; log: %s\n--- rerun: bash packaging/test.sh --job %s\n' "$1" "$log" "$1"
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

# Keeps the target directories, for incremental builds.
copy_source() {
    (cd "$tree" && find . -type f ! -path '*/target/*' -delete)
    tar -C "$root" --exclude=target --exclude=./.git -cf - . | tar -C "$tree" -xf -
}

# Installs a JDK 25 if the distribution has one. Debian 12, for example, has no such package.
install_native_jdk() {
    if [ "$(package_runtime)" = jvm ] && [ "$(uname -m)" = x86_64 ] && can_create_hosts &&
        apt-cache show "${tool_packages[jdk-25]}" >/dev/null 2>&1; then
        require jdk-25
    fi
}

main() {
    local lane suite=short job
    lanes=()
    case ${1:-} in
        --help | -h) usage; exit 0 ;;
        --job)
            declare -F "job_${2:-}" >/dev/null || { usage >&2; exit 2; }
            [ -d "$tree" ] || die "nothing has been built yet: run this script without --job first"
            require mvn openssl curl
            # TEST_JOB is set when called by run_job.
            [ -n "${TEST_JOB:-}" ] || copy_source
            job=$2
            "job_$job" "${@:3}"
            exit
            ;;
        --all) suite=all; shift ;;
    esac
    [ $# = 0 ] || { usage >&2; exit 2; }
    # The README lists these tools. They are installed before the jobs start, because apt cannot run concurrently.
    require mvn openssl curl ps flock setsid python3 unzip shellcheck dpkg-deb
    ! can_create_hosts || require cc ip debootstrap systemd-nspawn rsync
    [ "$suite" = short ] || require python3-venv rpmbuild lintian rpmlint
    install_native_jdk
    [ "$(package_runtime)" = jvm ] || require cc strip
    [ "$suite" = short ] || [ "$(package_runtime)" = native ] || die "--all tests the native binary, which requires x86-64 and a JDK 25"
    print_runtime_notice
    rm -rf "$out"
    mkdir -p "$tree" || die "cannot write to $out"
    copy_source
    all_jobs | awk -v suite="$suite" '$1 == "always" || $1 == suite { print $2, $3, $4, $5 }' >"$out/jobs"
    trap 'exit 130' INT
    trap 'exit 143' TERM HUP
    trap terminate_lanes EXIT
    # The third lane is idle without --all. Most long jobs wait for timers and elections rather than for the CPU.
    for lane in java hosts extra; do
        run_lane "$lane" &
        lanes+=($!)
    done
    wait "${lanes[@]}"
    run_lane last &
    lanes=($!)
    wait "${lanes[@]}"
    trap - EXIT
    print_report
}

main "$@"
