#!/usr/bin/env bash
# Tests that test.sh never reports a result that does not hold for the tree. Runs the real Makefile in a small tree, with
# commands that only record that they ran.
set -euo pipefail
# shellcheck source=packaging/setup.sh
. "$(dirname "$0")/../setup.sh"

CONTROL=$(mktemp -d)
trap 'rm -rf "$CONTROL"' EXIT
export CONTROL XDG_CACHE_HOME=$CONTROL/cache CPU_JOBS=2 CLUSTER_JOBS=2 CI=true
unset TEST_SELECTED_JOB

create_tree() {
    mkdir -p "$CONTROL"/tree/{module/src/{main,test},packaging/tests,agent/host-tests}
    (cd "$root" && cp --parents .gitignore packaging/{setup.sh,test.sh,tests/{Makefile,run-job.sh}} "$CONTROL/tree")
    cd "$CONTROL/tree"
    cat >packaging/tests/commands.sh <<'END'
echo "${PWD##*/}" >>"$CONTROL/ran"
[ ! -e "$CONTROL/${PWD##*/}" ] || . "$CONTROL/${PWD##*/}"
END
}

# run STATUS ARGUMENT…
run() {
    local status=0
    : >"$CONTROL/ran"
    bash packaging/test.sh "${@:2}" >"$CONTROL/output" 2>&1 || status=$?
    [ "$status" = "$1" ] || fail "expected exit status $1, got $status"
}

fail() { cat "$CONTROL/output" && die "line ${BASH_LINENO[1]}: $1"; }
ran() { for name; do [ "$(grep -cx "$name" "$CONTROL/ran")" = 1 ] || fail "$name did not run exactly once"; done; }
did_not_run() { for name; do ! grep -qx "$name" "$CONTROL/ran" || fail "$name ran"; done; }
printed() { grep -qE "$1" "$CONTROL/output" || fail "the output lacks: $1"; }

test_failure_stops_only_dependent_jobs_and_is_remembered() {
    echo 'exit 1' | tee "$CONTROL/unit" >"$CONTROL/package-jvm"
    run 1 --ci && ran unit package-jvm integration && did_not_run hosts-jvm
    rm "$CONTROL"/{unit,package-jvm}
    run 0 --ci && ran unit hosts-jvm && did_not_run build integration && printed 'unit: failed, with the same inputs'
}

test_change_invalidates_only_dependent_jobs() {
    echo 1 >module/src/main/A.java && run 0 --ci && ran build lint unit hosts-jvm
    echo 1 >module/src/test/ATest.java && run 0 --ci && ran build unit && did_not_run hosts-jvm
    # The results of the tests hold again, but the output of the build has been replaced.
    rm module/src/test/ATest.java && run 0 --ci && ran build package-jvm && did_not_run unit
    echo 1 >agent/host-tests/a.sh && run 0 --ci && ran style hosts-jvm && did_not_run build unit
    echo 'echo 2 >version' >"$CONTROL/etcd-3.5" && run 0 --ci && ran integration && did_not_run unit
}

test_ci_adds_only_what_the_short_run_left_out() {
    echo 2 >module/src/main/A.java
    run 0 && ran unit simulation integration && did_not_run simulation-ci lint style image-jvm hosts-jvm && printed 'test.sh --ci$'
    run 0 --ci && ran simulation-ci lint style hosts-jvm remote-jvm && did_not_run build unit simulation integration
}

test_report_adds_up_the_tests_of_all_jobs() {
    echo 3 >module/src/main/A.java
    echo 'echo "Tests: 30 passed, 0 failed, 1 skipped"' >"$CONTROL/unit"
    echo 'echo "Tests: 4 passed, 2 failed, 0 skipped" && exit 1' >"$CONTROL/simulation"
    run 1
    printed '^Tests: 34 passed, 2 failed, 1 skipped$'
    rm "$CONTROL"/{unit,simulation}
}

# test_missing_privilege_is_named CAPABILITY
test_missing_privilege_is_named() {
    ! setpriv --bounding-set "-$1" bash -c '. packaging/setup.sh && can_create_hosts' >"$CONTROL/output" 2>&1 || fail "$1 is not tried"
    printed "CAP_${1^^}"
}

test_part_of_job_can_only_revoke_its_result() {
    echo 'exit 1' >"$CONTROL/lint" && run 1 --job lint part
    rm "$CONTROL/lint" && run 0 --job lint part
    run 0 --ci && ran lint
}

test_skipped_job_fails_only_in_ci() {
    echo 'exit 77' >"$CONTROL/image-jvm"
    run 1 --job hosts-jvm
    CI='' run 0 --job hosts-jvm && did_not_run hosts-jvm && printed '2 skipped'
    rm "$CONTROL/image-jvm"
}

# test_interrupted_run_stops_its_jobs_and_resumes SIGNAL
test_interrupted_run_stops_its_jobs_and_resumes() {
    local pid
    echo "$1" >module/src/main/A.java
    rm -f "$CONTROL/pid"
    # shellcheck disable=SC2016 # expanded by the job
    echo 'echo $$ >"$CONTROL/pid" && exec sleep infinity' >"$CONTROL/integration"
    bash packaging/test.sh >"$CONTROL/output" 2>&1 &
    pid=$!
    await 120 test -s "$CONTROL/pid"
    kill -s "$1" "$pid"
    ! wait "$pid" 2>/dev/null || fail "the interrupted run succeeded"
    await 60 test ! -e "/proc/$(cat "$CONTROL/pid")" || fail "the job is still running"
    rm "$CONTROL/integration"
    run 0 --ci && ran integration && did_not_run unit && printed 'integration: interrupted, with the same inputs'
}

create_tree
test_failure_stops_only_dependent_jobs_and_is_remembered
test_change_invalidates_only_dependent_jobs
test_ci_adds_only_what_the_short_run_left_out
test_report_adds_up_the_tests_of_all_jobs
if can_create_hosts; then
    for capability in sys_admin net_admin mknod; do test_missing_privilege_is_named "$capability"; done
fi
test_part_of_job_can_only_revoke_its_result
test_skipped_job_fails_only_in_ci
test_interrupted_run_stops_its_jobs_and_resumes TERM
test_interrupted_run_stops_its_jobs_and_resumes KILL
