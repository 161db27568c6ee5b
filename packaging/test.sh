#!/usr/bin/env bash
# Sets up a fresh machine and runs the tests. See --help.
set -uo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/setup.sh"
# shellcheck source=packaging/scenarios.sh
. "$(dirname "$0")/scenarios.sh"

usage() {
    cat <<'END'
usage: bash packaging/test.sh [--all]
       bash packaging/test.sh --job NAME [ARGUMENT…]

Installs missing tools, builds everything, and runs the tests, two jobs at a time: the Java tests with a real etcd 3.5,
and the package on hosts with a real systemd, with etcd 3.4 and 3.5. This takes about 12 minutes on two processors, and
longer if the native program has to be compiled again.

  --all        also run the longer tests: every Java test, and the usual ones with etcd 3.4 on the newest JDK here;
               every case of the fault matrix; every host scenario, five hosts, and etcd 3.3, 3.6 and 3.7; problems
               that operators have reported; two quickstarts at once, and one that is interrupted. 45 minutes.
  --job NAME   run only this job of the last run again, in this terminal, on the source as it is now. The fault matrix,
               the quickstart and the tests on hosts use what the jobs build and packages have built, so run these
               first after a change.
               Arguments choose a part of a job, for example:
                 --job tests -Dtest=ReportTest                only this class
                 --job debian rolling_restart_under_load      only this scenario

It works on a copy of the source, so the working tree may change meanwhile, except for packaging/*.sh. At the end it
prints a table of the jobs, why any of them failed, and the line "N passed, N failed". The hosts need root on Debian.
Elsewhere they are left out, which the table shows, and which is a failure with CI=true.
END
}

out=$root/target/test
tree=$out/source

# The exit status of a job that has found nothing to run.
nothing_run=77

# Each line has WHEN LANE NAME MINUTES NEEDS. The jobs of a lane run one after the other, each after the jobs that it
# needs have passed. MINUTES is the limit: one and a half times the usual duration, and more if the first run has to
# download or to compile. Jobs of the lane "any" run in the lane that reaches them first. "root" means root on Debian,
# which is needed to create hosts. Nothing runs beside the build that could wait, because all others wait for the build.
all_jobs() {
    cat <<'END'
always  java   build           12  -
always  hosts  fetch           15  -
short   java   tests           16  build,fetch
all     java   all-tests       40  build,fetch
all     java   tests-etcd-3.4  20  build,fetch
always  hosts  packages        25  build
short   hosts  debian          10  root,packages,fetch
all     hosts  all-debian      30  root,packages,fetch
always  hosts  kubespray        7  root,packages,fetch
all     hosts  five-hosts      10  root,packages,fetch
all     hosts  etcd-3.3         6  root,packages,fetch
all     hosts  etcd-3.7         9  root,packages,fetch
all     hosts  cases            9  root,packages,fetch
all     any    faults          26  build,fetch
short   hosts  quickstart       4  build,fetch
all     any    quickstarts      8  build,fetch
always  hosts  format           4  -
END
}

# --- The jobs --------------------------------------------------------------------------------------

# hosts, quickstart and faults use a copy, because the tests that run at the same time write to the original.
job_build() {
    maven package -T 2 -DskipTests -Dspotless.check.skip &&
        touch "$tree/packaging/target/built" && rm -rf "$out/packages" && cp -a "$tree" "$out/packages"
}

# Runs at the same time as the tests: after a change, compiling the native program takes minutes.
job_packages() {
    tree=$out/packages
    maven package -Ppackages -DskipTests -Dmaven.compiler.useIncrementalCompilation=false -Denforcer.skip -Dspotless.check.skip \
        -Dpackages.compression=none -Dpackages.rpm.skip
}

job_format() { maven spotless:check; }

maven() { (cd "$tree" && mvn -B --no-transfer-progress -Dstyle.color=never "$@"); }

job_fetch() {
    etcd_directory 3.5 && promtool_directory || return 1
    hosts_can_be_made || return 0
    # shellcheck source=packaging/hosts/base.sh
    . "$root/packaging/hosts/base.sh"
    base_directory
}

job_tests() { run_tests 3.5 "$@"; }
# Also checks that the simulation notices when a safety rule is removed from the code.
job_all-tests() { run_tests 3.5 -DexcludedGroups=none -Dsimulation.rules=all '-Dfailsafe.excludes=**/*$*,**/FaultMatrixIT.java' "$@"; }

job_faults() {
    tree=$out/packages
    run_tests 3.5 -Dfaults=all -Dtest=FaultMatrixIT -pl agent/daemon -am \
        -Dmaven.compiler.useIncrementalCompilation=false && grep -q '^fault matrix (all' "$tree/agent/daemon/target/fault-matrix.txt"
}

# With the newest JDK on this machine, because users may have that too.
job_tests-etcd-3.4() {
    local newest
    newest=$(jdks | sort -rn -k 1,1 | head -n 1)
    run_tests 3.4 -Djvm="${newest#* }/bin/java" -Dtest.jvm.args="$(JAVA_HOME=${newest#* } java_options | xargs)" "$@"
}

# run_tests ETCD ARGUMENTS…: runs the Java tests, without compiling and checking again what the build has done. Two
# independent modules run at a time, because tests of clusters leave the processor idle.
run_tests() {
    local etcd
    etcd=$(etcd_directory "$1") || return 1
    shift
    # Surefire runs any class that -Dtest names, including integration tests.
    [[ $* != *-Dtest=* ]] || set -- -DskipITs "$@"
    PATH=$etcd:$PATH:$(promtool_directory) ETCD_AGENT_TEST_ETCD_BIN=$etcd \
        maven verify -T 2 --fail-at-end -Denforcer.skip -Dspotless.check.skip -Dsurefire.failIfNoSpecifiedTests=false \
        -Dfaults.seed="$(git -C "$root" rev-parse HEAD 2>/dev/null)" "$@" || return 1
    # Print which faults were tried this time.
    ! [ -e "$tree/agent/daemon/target/fault-matrix.txt" ] || cat "$tree/agent/daemon/target/fault-matrix.txt"
}

job_debian() { on_hosts --etcd 3.4 "$@"; }
job_all-debian() { on_hosts --all --etcd 3.4 "$@"; }
job_kubespray() { on_hosts --etcd 3.5 --layout kubespray "$@"; }
job_five-hosts() {
    on_hosts_with 3.6 --layout kubespray --hosts 5 rolling_restart_under_load agents_killed_in_three_phases_of_a_rollout
}
job_etcd-3.3() { on_hosts_with 3.3 rolling_restart_under_load; }
job_etcd-3.7() { on_hosts_with 3.7 rolling_restart_under_load; }

# on_hosts_with ETCD ARGUMENTS…: for versions of etcd that are not available everywhere. 3.3 is in an old distribution,
# which mirrors will remove some day, and compiling 3.6 or 3.7 needs Go.
on_hosts_with() { if etcd_directory "$1"; then on_hosts --etcd "$@"; else return "$nothing_run"; fi; }

job_cases() { bash "$out/packages/packaging/hosts/cases.sh" "$@"; }

# The limit is lower than that of the job, so that the end of the log still says what was not run.
on_hosts() {
    local minutes
    minutes=$(all_jobs | awk -v name="$job" '$3 == name { print $4 }')
    bash "$out/packages/packaging/hosts/test.sh" --limit $((minutes - 1)) "$@"
}

job_quickstart() { root=$out/packages && in_own_directory kept "$(etcd_directory 3.5)"; }
job_quickstarts() { root=$out/packages && two_at_once && in_own_directory interrupted "$(etcd_directory 3.5)"; }

# --- Running them ----------------------------------------------------------------------------------

run_lane() {
    local lane name minutes needs running=''
    trap 'end_job; exit 143' TERM
    while read -r lane name minutes needs <&3; do
        [ "$lane" = "$1" ] || { [ "$lane" = any ] && mkdir "$out/$name.taken" 2>/dev/null; } || continue
        if [[ $needs = *root* ]] && ! hosts_can_be_made; then
            result "$name" 'left out: needs root on Debian' 0
        elif have_passed "${needs//,/ }"; then
            run_job "$name" "$minutes"
        else
            result "$name" 'not run' 0
        fi
    done 3<"$out/jobs"
}

# have_passed NAMES: waits for the results of these jobs. Fails if one has not passed.
have_passed() {
    local name
    for name in $1; do
        case $name in - | root) continue ;; esac
        until [ -e "$out/$name.result" ]; do sleep 1; done
        grep -q '^passed' "$out/$name.result" || return 1
    done
}

# A job has its own process group, so that it can be ended with all its processes. Those that have left the group are
# found by the variable TEST_JOB.
run_job() {
    local begun=$SECONDS status=0
    say "... $1, at most $2 minutes; log: $out/$1.log"
    TEST_JOB=$out/$1 timeout --kill-after=60 "$2m" bash "$root/packaging/test.sh" --job "$1" \
        </dev/null >"$out/$1.log" 2>&1 &
    running=$!
    wait "$running" || status=$?
    running=
    case $status in 124 | 137) end_what_outlives "$1" 30 ;; *) end_what_outlives "$1" ;; esac
    case $status in
        0) result "$1" passed $((SECONDS - begun)) ;;
        "$nothing_run") result "$1" 'left out: its etcd cannot be had' $((SECONDS - begun)) ;;
        124 | 137) result "$1" "stopped after $2 minutes" $((SECONDS - begun)) ;;
        *) result "$1" failed $((SECONDS - begun)) ;;
    esac
}

# Ends the job that is running in this lane, if there is one.
end_job() {
    [ -n "$running" ] || return 0
    kill -TERM "$running" 2>/dev/null
    wait "$running"
    end_what_outlives "$name" 30
}

# Written by renaming, because another lane may be waiting for this file.
result() {
    printf '%s\t%d:%02d\n' "$2" $(($3 / 60)) $(($3 % 60)) >"$out/$1.new"
    mv "$out/$1.new" "$out/$1.result"
    say "=== $1: $(tr '\t' ' ' <"$out/$1.result")"
}

# end_what_outlives JOB [SECONDS]: kills what is left of a job after that time. An etcd outlives its agent by design,
# and test hosts need some seconds to be taken down.
end_what_outlives() {
    local process end=$((SECONDS + ${2:-0}))
    while [ "$SECONDS" -lt "$end" ] && [ -n "$(left_of "$1")" ]; do sleep 1; done
    for process in $(left_of "$1"); do kill -KILL "$process" 2>/dev/null; done
}

left_of() { grep -lszxF "TEST_JOB=$out/$1" /proc/[0-9]*/environ | cut -d / -f 3; }

end_lanes() {
    kill -TERM "${lanes[@]}" 2>/dev/null
    wait "${lanes[@]}"
}

# --- The end ---------------------------------------------------------------------------------------

report() {
    local name result passed=0 failed=()
    printf '\n%-16s %-30s %6s  %s\n' job result min:s what
    while read -r _ name _; do
        result=$(cat "$out/$name.result" 2>/dev/null || printf 'did not end\t-')
        printf '%-16s %-30s %6s  %s\n' "$name" "${result%$'\t'*}" "${result#*$'\t'}" "$(summary_of "$out/$name.log")"
        case $result in
            passed*) passed=$((passed + 1)) ;;
            left\ out*) [ "${CI:-}" != true ] || failed+=("$name") ;;
            *) failed+=("$name") ;;
        esac
    done <"$out/jobs"
    for name in "${failed[@]}"; do tell_failure "$name"; done
    printf '\n%s passed, %s failed\n' "$passed" "${#failed[@]}"
    [ "${#failed[@]}" = 0 ]
}

# The number of tests that Maven ran, or the last line of another job.
summary_of() {
    [ -s "$1" ] || return 0
    awk '/^\[[A-Z]+\].* Tests run: [0-9]+, .*Skipped: [0-9]+ *$/ { gsub(",", ""); for (i = 1; i < NF; i++) if ($i == "run:") tests += $(i + 1) }
        { gsub(/\033\[[0-9;]*m/, "") } /[^ ]/ { last = $0 }
        /BUILD SUCCESS/ { built = 1 }
        END { if (tests) print tests " tests"; else if (!built) print substr(last, 1, 100) }' "$1"
}

# Says where the log of a job is and how to run it again, and prints the reason in short: the top of the trace of each
# failed test, the classes whose tests did not end, and the failed scenarios on hosts; or else the end of the log.
tell_failure() {
    local log=$out/$1.log
    # A job that was not run has no log.
    [ -e "$log" ] || return 0
    printf '\n--- %s failed; log: %s\n--- again: bash packaging/test.sh --job %s\n' "$1" "$log" "$1"
    awk '/<<< (FAILURE|ERROR)!/ && !/Tests run:/ { left = 12; print "" }
        left-- > 0
        /^\[INFO\] Running / { running[$NF] }
        / -- in / { delete running[$NF] }
        /^--- / { scenario = "\n" }
        scenario { scenario = scenario $0 "\n" }
        /^FAILED/ { printf "%s", scenario }
        END { for (class in running) print "did not end: " class }' "$log" |
        cut -c 1-400 | sed -n 1,150p | grep '' || tail -n 60 "$log" | cut -c 1-400
}

# Keeps what was built from the old source.
copy_source() {
    (cd "$tree" && find . -type f ! -path '*/target/*' -delete)
    tar -C "$root" --exclude=target --exclude=./.git -cf - . | tar -C "$tree" -xf -
}

main() {
    local lane when=short job
    lanes=()
    case ${1:-} in
        --help | -h) usage; exit 0 ;;
        --job)
            declare -F "job_${2:-}" >/dev/null || { usage >&2; exit 2; }
            [ -d "$tree" ] || die "nothing has been built yet: run it without --job first"
            require mvn openssl curl
            # Set if it was called by run_job.
            [ -n "${TEST_JOB:-}" ] || copy_source
            job=$2
            "job_$job" "${@:3}"
            exit
            ;;
        --all) when=all; shift ;;
    esac
    [ $# = 0 ] || { usage >&2; exit 2; }
    require mvn openssl curl ps flock setsid python3 cc strip unzip
    ! hosts_can_be_made || require ip debootstrap systemd-nspawn
    rm -rf "$out"
    mkdir -p "$tree" || die "cannot write to $out"
    copy_source
    all_jobs | awk -v when="$when" '$1 == "always" || $1 == when { print $2, $3, $4, $5 }' >"$out/jobs"
    trap 'exit 130' INT
    trap 'exit 143' TERM HUP
    trap end_lanes EXIT
    for lane in java hosts; do
        run_lane "$lane" &
        lanes+=($!)
    done
    wait "${lanes[@]}"
    trap - EXIT
    report
}

main "$@"
