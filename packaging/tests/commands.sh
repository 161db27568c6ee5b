#!/usr/bin/env bash
# Runs the command of a job in the Makefile. The current directory is the job's workspace, which is also $root.
set -uo pipefail
# shellcheck source=packaging/setup.sh
. packaging/setup.sh

# A process that outlives the job must not hold the machine's lock.
exec 7>&-

# --- Fixtures --------------------------------------------------------------------------------------

# These functions write what they provide to the file "version", which is an input of the jobs that depend on them.

provide_etcd() { "$(etcd_directory "$1")/etcd" --version | sed -n 1p | tee version; }
provide_promtool() { "$(promtool_directory)/promtool" --version 2>&1 | sed -n 1p | tee version; }
provide_shellcheck() { shellcheck --version | sed -n 2p | tee version; }
provide_ruff() { "$(ruff_directory)/ruff" --version | tee version; }
provide_mypy() { "$(mypy_directory)/mypy" --version | tee version; }
provide_generator() { "$(generator_directory)/openapi-python-client" --version | tee version; }
provide_kubernetes() { "$(kubectl_directory)/kubectl" version --client && "$(kubernetes_directory)/kubelet" --version | tee version; }
provide_rclone() { "$(rclone_directory)/rclone" version | sed -n 1p | tee version; }

provide_image() {
    local packages=() directory
    # 77 means skipped, as in Automake.
    can_create_hosts || return 77
    # shellcheck source=agent/host-tests/lib/base.sh
    . agent/host-tests/lib/base.sh
    case $1 in
        image-jvm) packages=("$java_package") ;;
        image-tools) packages=("${tool_image_packages[@]}") ;;
        image-trixie) host_release=trixie packages=("${container_packages[@]}") ;;
        image-smoke) packages=("${smoke_image_packages[@]}") ;;
        image-trixie-smoke) host_release=trixie packages=("${smoke_image_packages[@]}") ;;
        image-kubelet) packages=("${kubelet_packages[@]}") ;;
        image-patroni) packages=("${tool_image_packages[@]}" "${patroni_packages[@]}") ;;
        image-bullseye) host_release=bullseye ;;
    esac
    directory=$(base_directory "${packages[@]}") && sha256sum <"$directory/var/lib/dpkg/status" >version
}

# The job "build" has compiled exactly this source, whatever the times of the files say.
use_build() { touch packaging/target/built; }

package() { use_build && bash packaging/package.sh --uncompressed "$@"; }

# --- Static checks ---------------------------------------------------------------------------------

check_style() {
    local status=0
    maven -ntp -q spotless:check || status=1
    shell_scripts | xargs shellcheck --external-sources || status=1
    shellcheck --shell=sh packaging/packages/rpm/p* || status=1
    check_alert_coverage || status=1
    check_unique_functions && return "$status"
}

# Prints the shell scripts, including those without a file extension.
shell_scripts() {
    find . -name target -prune -o -type f -exec awk 'FNR == 1 && /^#!.*sh$|^# shellcheck shell=/ { print FILENAME } { nextfile }' {} +
}

# A later function silently replaces one of the same name, and the runner finds a scenario by its name.
check_unique_functions() {
    local duplicates
    duplicates=$(grep -ohE '^[a-z0-9_]+\(\)' packaging/setup.sh agent/host-tests/{.,lib,suites}/*.sh | grep -vxE '(main|usage)\(\)' | sort | uniq -d)
    [ -z "$duplicates" ] || die "defined more than once in the host tests: ${duplicates//$'\n'/ }"
}

# Every alert must fire in a host scenario, except for these warnings, which no short incident causes.
check_alert_coverage() {
    local untested exempt='AgentHealthStale|AgentMeasurementsStale|MemberRaftLag|FragmentationHigh'
    exempt+='|LockHeldTooLong|LockWaitTooLong|OperationIncomplete'
    untested=$(sed -n 's/^ *- alert: //p' packaging/packages/prometheus/etcd-agent.rules.yml | grep -vxE "Etcd($exempt)" |
        grep -vxFf <(grep -ohE 'alerts_fire( Etcd\w+)+' agent/host-tests/suites/*.sh | tr ' ' '\n'))
    [ -z "$untested" ] || { log "no host scenario expects these alerts with alerts_fire: ${untested//$'\n'/ }" && return 1; }
}

# Lints all Python that is not exempt, and checks the types of what is no test.
check_python() {
    local files sources
    mapfile -t files < <(find . -name target -prune -o -name '*.py' -printf '%P\n' | grep -vxFf packaging/tests/python-exempt.txt)
    mapfile -t sources < <(printf '%s\n' "${files[@]}" | grep -vE '^agent/host-tests/|/src/test/|^packaging/tests/')
    log "Linting ${#files[@]} files, and checking the types of ${#sources[@]}"
    "$(ruff_directory)/ruff" check --no-cache --config packaging/tests/ruff.toml "${files[@]}" || return 1
    [ "${#sources[@]}" = 0 ] || "$(mypy_directory)/mypy" --strict --cache-dir /dev/null "${sources[@]}"
}

check_links() {
    dpkg-deb --extract packaging/target/etcd-agent-jvm_*.deb packaging/target/unpacked && python3 packaging/tests/links.py packaging/target/unpacked
}

# Only errors fail this job. The compression tags are suppressed, because test packages are built uncompressed.
check_packages() {
    lintian --allow-root --fail-on error --suppress-tags uses-no-compression-for-control-tarball,uses-no-compression-for-data-tarball \
        packaging/target/etcd-agent*.deb &&
        rpmlint --config packaging/packages/rpm/rpmlint.toml packaging/target/etcd-agent*.rpm
}

# --- Java tests ------------------------------------------------------------------------------------

# java_tests PATTERN OPTION…: runs the matching unit or integration tests of all modules, in one JVM at a time. Only
# --fail-never makes Maven test the modules that depend on a failed one. It then exits with 0, so its output decides.
java_tests() {
    local passed failed skipped
    maven -ntp test -Pprebuilt --fail-never -DforkCount=1 -Dsurefire.failIfNoSpecifiedTests=false -Dtest="$1" "${@:2}" | tee maven.log
    read -r passed failed skipped < <(awk '/^\[[A-Z]+\] Tests run: .* Skipped: [0-9]+$/ { all += $4; failed += $6 + $8; skipped += $10 }
        END { print all - failed - skipped, failed + 0, skipped + 0 }' maven.log)
    # test.sh adds these lines up.
    log "Tests: $passed passed, $failed failed, $skipped skipped"
    grep -qxF '[INFO] BUILD SUCCESS' maven.log && [ "$passed" -gt 0 ]
}

simulation_tests() {
    local jdk
    jdk=$(latest_jdk)
    java_tests "$@" -Djvm="$jdk/bin/java" -Dtest.jvm.args="-XX:+UseSerialGC $(simulation_options "$jdk" | xargs)"
}

# simulate_seeds COUNT: so few schedules do not have every fault, for which simulate.sh exits with 1. Its last line decides.
simulate_seeds() {
    bash packaging/tests/simulate.sh --count "$1" --jobs 1 schedules | tee simulate.log
    [ "$(tail -n 1 simulate.log)" = "$1 schedules, 0 violations" ]
}

# on_latest_jdk COMMAND…: covers newer Java versions than the one that the project is built for.
on_latest_jdk() {
    local jdk
    jdk=$(latest_jdk)
    "$@" -Djvm="$jdk/bin/java" -Dtest.jvm.args="$(JAVA_HOME=$jdk java_options | xargs)"
}

# with_etcd VERSION COMMAND…
with_etcd() {
    local etcd
    etcd=$(etcd_directory "$1") && PATH=$etcd:$PATH ETCD_AGENT_TEST_ETCD_BIN=$etcd "${@:2}"
}

# with_native_ctl COMMAND…: the locale lets the tests' JVM pass arguments outside ASCII.
with_native_ctl() {
    dpkg-deb --extract packaging/target/etcd-agent_*.deb native &&
        LC_ALL=C.UTF-8 "$@" -Dctl.program="$PWD/native/usr/bin/etcd-agentctl"
}

# with_packaged_agent RUNTIME COMMAND…
with_packaged_agent() {
    local name=etcd-agent
    [ "$1" = native ] || name='etcd-agent-jvm'
    dpkg-deb --extract packaging/target/"$name"_*.deb unpacked && "${@:2}" -Dagent.program="$(realpath unpacked/usr/sbin/etcd-agent)"
}

with_promtool() { PATH=$PATH:$(promtool_directory) "$@"; }
with_generator() { PATH=$PATH:$(generator_directory) "$@"; }

# --- Quickstart and hosts --------------------------------------------------------------------------

# shellcheck source=packaging/tests/quickstart.sh
. packaging/tests/quickstart.sh

test_quickstart() { use_build && with_temp_directory test_keep_option "$(etcd_directory 3.5)"; }

test_concurrent_and_interrupted_quickstarts() {
    use_build && test_concurrent_runs && with_temp_directory test_interrupt "$(etcd_directory 3.5)"
}

# host_tests SECONDS ARGUMENT…: ends before the job's timeout, so that the log lists the scenarios that were not run.
host_tests() {
    SCENARIO_TIMEOUT=${SCENARIO_TIMEOUT:-$1} bash agent/host-tests/test.sh --limit $((TEST_JOB_MINUTES - 1)) "${@:2}"
}

# machine_tests MACHINE PACKAGE…: each is the name of a .deb in packaging/target.
machine_tests() {
    local packages name
    [ "$(id -u)" = 0 ] || return 77
    mapfile -t packages < <(for name in "${@:2}"; do compgen -G "packaging/target/${name}_*.deb"; done)
    bash agent/host-tests/machine.sh "$1" "${packages[@]}"
}

# generated_units FIRST_SEED ARGUMENT…
generated_units() { GENERATED_UNITS=125 GENERATED_UNITS_SEED=$1 host_tests 1500 --hosts 1 "${@:2}" units_generated; }

"$@"
