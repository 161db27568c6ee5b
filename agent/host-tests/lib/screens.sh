# shellcheck shell=bash
# Helpers that read what etcd-agentctl prints, and follow its steps as an operator would.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts are expanded on the test hosts; variables are shared with the other libraries

# follow_advice HOST ARGUMENTS…: runs etcd-agentctl, and then each first step, up to one that is not 'health'. Skips
# the checks of the host, such as dmesg, that precede a repair.
follow_advice() {
    local step_host=$1
    output=$(ctl "$@" 2>&1)
    log "$1# etcd-agentctl ${*:2}"$'\n'"$output"
    for _ in 1 2; do
        [[ $(printed_steps | head -n 1) = *'etcd-agentctl health' ]] || break
        expected_status='[45]' assert run_printed_step "$step_host"
    done
    run_printed_step "$step_host" ': etcd-agentctl '
}

# run_printed_step HOST [TEXT]: runs the first step that HOST has printed in $output, or the first one that contains TEXT.
# The step runs on the first host that it names, which is stored in $step_host. After a dry run, which may ask for consent
# and for nothing else, the operator goes ahead.
run_printed_step() {
    local step
    step=$(printed_steps | grep -F -m 1 -- "${2:-}")
    [[ $step = *': '* ]] || fail "no command was printed: $output" || return 1
    step_host=$1
    [[ ! ${step%%: *} =~ (^[Oo]n|run\ on)\ (host[0-9]) ]] || step_host=${BASH_REMATCH[2]}
    step=${step#*: }
    [[ $step != *' --dry-run' ]] || { expected_status='[03]' run_on_terminal "$step_host" "$step" && only_consent_is_missing; } || return 1
    run_on_terminal "$step_host" "${step% --dry-run}"
}

only_consent_is_missing() { ! grep -E '^ +FAIL ' <<<"$output" | grep -v loss-accepted || fail "a printed step is refused: $output"; }

# shows_first_screen HOST TEXT: waits until "health" says TEXT, and checks that it fits a terminal and needs no other command.
shows_first_screen() {
    await 90 first_screen_mentions "$1" "$2" || fail "health on $1 does not say '$2': $output" || return 1
    log "$1# etcd-agentctl health"$'\n'"$output"
    check [ "$(wc -l <<<"$output")" -le 24 ] && check output_lacks 'do not fit' &&
        check [ -z "$(grep -viE '^ *(etcd|[(]cd )' <<<"$output" | grep '.\{81\}')" ] && check [ -z "$(printed_steps | grep -F 'ctl diagnose')" ] || return 1
    output=$(ctl "$1" health 2>&1)
    return 0
}

# first_screen_mentions HOST TEXT: at 80 columns, where the summary may leave out more. Stores the screen in $output.
first_screen_mentions() {
    output=$(on_host "$1" env -u COLUMNS etcd-agentctl health 2>&1)
    [[ $(tr -s '\n ' ' ' <<<"$output") = *"$2"* ]]
}

# Prints the last list of steps in $output, one per line.
printed_steps() {
    awk '/^ *Next:/ { steps = ""; listing = 1; sub(/Next:/, " ") }
        !/^ / { listing = 0 }
        listing { sub(/^ +/, ""); if ($0 != "") steps = steps $0 "\n" }
        END { printf "%s", steps }' <<<"$output"
}

# run_on_terminal HOST COMMAND: confirms a plan, and types $consent if asked to accept a loss. Without $consent, that
# question fails the command. Expects the pattern $expected_status, by default 0, and stores the screen in $output.
run_on_terminal() {
    local screen=$hosts_work/screen status
    rm -f "$screen.status" && : >"$screen"
    # shellcheck disable=SC2094 # the answers depend on the output
    answer_prompts "$screen" | { on_host "$1" script -qefc "$2" /dev/null >"$screen" 2>&1; echo $? >"$screen.status"; }
    status=$(cat "$screen.status")
    output=$(tr -d '\r' <"$screen")
    log "$1# $2"$'\n'"$output"
    # shellcheck disable=SC2053 # the expected status is a pattern
    [[ $status = ${expected_status:-0} ]] || fail "unexpected exit status $status"
}

answer_prompts() {
    local answered=0 prompts
    until [ -e "$1.status" ]; do
        mapfile -t prompts < <(grep -oE '\[y/N\]|type the names' "$1")
        if [ "${#prompts[@]}" -gt "$answered" ]; then
            if [ "${prompts[answered]}" = '[y/N]' ]; then echo y; else echo "${consent:-}"; fi
            answered=$((answered + 1))
        fi
        sleep 0.2
    done
}

# prints_step TEXT HOST ARGUMENTS…
prints_step() {
    output=$(ctl "${@:2}" 2>&1)
    [[ $(printed_steps) = *"$1"* ]]
}

# mentions HOST PATTERN: like names_cause, but anywhere on the screen.
mentions() {
    local start=$SECONDS
    await 75 screen_matches "$@" || abort "health on $1 does not say '$2': $output"
    log "$1# etcd-agentctl health (after $((SECONDS - start)) s)"$'\n'"$output"
}

# screen_matches HOST PATTERN [OPTION]
screen_matches() {
    output=$(ctl "$1" health "${@:3}" 2>&1)
    tr -s '\n ' ' ' <<<"$output" | grep -iE -- "$2" >/dev/null || { sleep 1; return 1; }
}

has_last_good() { on_host_quietly "$1" test -s /var/lib/etcd-agent/last-good.json; }

# Ignores the checks of this host, and likewise those of the others, which begin with "On HOST".
has_no_warning() { ! screen_matches "$1" 'Warnings:.*(etcd on host|not a member)|warning differences:' --detail; }

# is_refused TEXT HOST ARGUMENTS…
is_refused() { assert exits_with 3 ctl "${@:2}" && log "$output" && assert output_contains "$1"; }

# api_reports HOST PATH TEXT
api_reports() { [[ $(api "$1" "$2") = *"$3"* ]]; }

# Succeeds if $output fits 80 by 24 with the prompts before and after it. What a terminal has overwritten does not count.
is_one_screen() { [ "$(sed -e 's/.*\x1b\[K//' -e 's/\x1b\[[0-9;]*m//g' <<<"$output" | fold -w 80 | wc -l)" -le 22 ]; }

# history_is HOST [OPTION…]: compares the history with the input, from the line that has $since if that is set. Leaves out what
# differs between runs: dates, times, durations, IDs, and which hosts have noticed a brief outage.
history_is() {
    local expected
    expected=$(cat)
    assert exits_with 0 on_host "$1" env COLUMNS=80 etcd-agentctl "${@:2}" history
    log "$output"
    output=$(sed -n "/${since:-.}/,\$p" <<<"$output")
    assert is_one_screen
    assert [ "$(wc -L <<<"$output")" -le 80 ]
    assert diff <(echo "$expected") <(sed -E -e '/^[0-9-]+ [(]UTC[)]$/d' -e 's/^[0-9:]{8}.{20}//' <<<"$output" |
        sed -E -z -e 's/\n +/ /g' -e 's/etcd-[0-9TZ]+-r[0-9]+[.]db/BACKUP/g' -e 's/ Seen by [^.]*[.]//g') >&2
}

# names_cause HOST PATTERN: within a minute, the first three lines of health must match. Logs what etcdctl says beside it.
names_cause() {
    local start=$SECONDS
    await 60 first_lines_match "$@" || abort "health on $1 does not say '$2': $output"
    log "$1# etcd-agentctl health (after $((SECONDS - start)) s)"$'\n'"$output"
    log "    etcdctl endpoint health: $(etcdctl_on "$1" endpoint health --cluster 2>&1 | grep -c ' is healthy') of 3 healthy"
}

first_lines_match() {
    output=$(ctl "$1" health 2>&1)
    head -n 3 <<<"$output" | tr -s '\n ' ' ' | grep -E -- "$2" >/dev/null || { sleep 1; return 1; }
}

# The members that were down differ from run to run, but no write may be lost.
ends_incident() {
    local start=$SECONDS
    await_idle_cluster && log "    healthy again after $((SECONDS - start)) s" && collect_report && assert grep -qx 'lost 0' <<<"$report" &&
        assert hashes_are_equal
}

forget_incidents() { on_host "$1" sh -c 'systemctl stop etcd-agent && rm -f /var/lib/etcd-agent/incidents.json && systemctl start etcd-agent'; }
restart_pending_is() { ctl "$1" health >/dev/null && api "$1" /metrics | grep -qx "etcd_agent_restart_pending $2"; }
diagnosis_contains() { api "$1" /v1/diagnosis | grep -qF "$2"; }
health_mentions() { [[ $(ctl "$1" health 2>&1) = *"$2"* ]]; }

# run_printed HOST PREFIX [IMAGE]: runs the command in $output that starts with PREFIX.
run_printed() {
    local command
    command=$(grep -o -m 1 -- "$2.*" <<<"$output") || fail "no such command: $output" || return 1
    # Within a sentence, a command is in quotes.
    [[ $output != *"'$2"* ]] || command=${command%%\'*}
    on_host "$1" sh -c "${command/IMAGE/${3:-}}" >/dev/null
}

# json_value PYTHON_EXPRESSION: fails unless standard input is one JSON document.
json_value() { python3 -c "import json, sys; document = json.load(sys.stdin); print($1)"; }

# history_mentions HOST TEXT
history_mentions() { [[ $(ctl "$1" history) = *"$2"* ]] || { sleep 1; return 1; }; }
output_lacks() { ! grep -qF -- "$1" <<<"$output" || fail "the output contains '$1': $output"; }
