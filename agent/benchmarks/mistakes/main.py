"""Runs one case on the hosts that mistakes.sh has prepared, or reports the results of many."""

import json
import re
import sys
import threading
import time
from dataclasses import asdict
from pathlib import Path

import score
from faults import DATA_DIRECTORY, HOSTS, SETTINGS_FILE, TLS_DIRECTORY, Case, parse_help, restart
from judge import client_url, etcdctl, in_parallel, judge, shell

KEYS = 20
CAUSE_SECONDS = 60
RECOVERY_SECONDS = 180

# How long a harmless case is watched for a false alarm, and how long etcd gets to heal by itself.
QUIET_SECONDS = 20
HEAL_SECONDS = 30

# Commands that the operator runs as printed. Any other operation gets --dry-run, so that the undoing still applies.
RUN_AS_PRINTED = r"etcd-agentctl (health|diagnose|members|restart --dry-run|start)\b"
DRY_RUN = r"etcd-agentctl (restart|stop|recover|rebuild|restore|join|leave|remove|rolling-restart|defragment|move-leader)\b"

started = time.monotonic()


def say(text):
    print(f"[{time.monotonic() - started:3.0f} s] {text}".rstrip(), flush=True)


def within(seconds, condition):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(1)
    return True


def require(script):
    status, output = shell(script)
    if status != 0:
        sys.exit(f"cannot prepare the case: {script}\n{output}")
    return output


def operate(commands):
    """Goes on after an error, as a careless operator does. etcd refuses to change members that have just connected."""
    for command in commands:
        deadline = time.monotonic() + 10
        while "unhealthy cluster" in (output := shell(command)[1]) and time.monotonic() < deadline:
            time.sleep(1)
        say(f"{command}\n{output[-400:]}")


def run_ctl(host, command):
    status, output = shell(f"on_host {host} env -u COLUMNS {command}", timeout=45)
    return {"host": host, "command": command, "status": status, "output": output}


def health(host):
    return run_ctl(host, "etcd-agentctl health")


def format_screen(screen):
    return f"{screen['host']}# {screen['command']}\n{screen['output']}[exit {screen['status']}]"


def all_report_healthy():
    return all(screen["status"] == 0 for screen in in_parallel(health, HOSTS))


def install_agents():
    in_parallel(require, [f"install_agent {host}" for host in HOSTS])


def read_settings():
    """Returns etcd's settings and their values on each host."""
    files = {host: require(f"on_host {host} cat {SETTINGS_FILE}") for host in HOSTS}
    values = {host: dict(re.findall(r"(\w+)=(.*)", text), ETCD_DATA_DIR=DATA_DIRECTORY) for host, text in files.items()}
    return parse_help(shell("on_host host1 etcd --help")[1]), values


def prepare(case, mistake):
    """Brings the hosts to the moment before the mistake. Returns the number of keys that etcd must keep."""
    for host in HOSTS:
        require(f"install -m 0644 $ca_directory/foreign/ca/ca.pem $(host_root {host}){TLS_DIRECTORY}/foreign-ca.pem")
    for command in mistake.setup:
        say(f"{command}\n{require(command)}")
    if mistake.kind != "bootstrap":
        form_cluster(case)
        return KEYS
    if case.agent_first:
        install_agents()
    return 0


def form_cluster(case):
    """Starts the cluster, and exits unless it works."""
    in_parallel(require, [f"{restart(host)} && await 50 etcdctl_on {host} get /judge" for host in HOSTS])
    url = client_url("host1")
    puts = "".join(f"put /judge/kept/{number} v\\n" for number in range(KEYS))
    require(f"printf '\\n{puts}\\n\\n' | etcdctl_on host1 txn")
    leader = etcdctl(client_url(case.leader), "get /judge")["header"]["member_id"]
    require(f"await 10 etcdctl_on host1 --endpoints {client_url('host2')},{client_url('host3')} move-leader {leader:x}")
    require("etcdctl_on host1 snapshot save $hosts_work/snapshot.db")
    for host in HOSTS:
        require(f"cp $hosts_work/snapshot.db $(host_root {host})/var/tmp")
    if case.agent_first:
        install_agents()
    if not within(30, lambda: not judge(KEYS).harm):
        sys.exit(f"the cluster at {url} does not work before the mistake: {judge(KEYS).harm}")
    if case.agent_first and not within(30, all_report_healthy):
        say("the agents do not report a healthy cluster before the mistake")


def await_starts():
    """An etcd that cannot reach a quorum stays in its start job."""
    within(6, lambda: not any("etcd.service" in shell(f"on_host {host} systemctl list-jobs")[1] for host in HOSTS))


def watch(record, mistake, since):
    """Records the judgment and the screens: once they have been right twice in a row, or when the time is up."""
    record.update(asdict(judge(record["keys"], mistake.application)))
    say(f"the judge finds: {record['harm'] or 'no harm'}")
    right = 0
    while right < 2:
        # Only a quorum can carry the cause to another host.
        observer = "host1" if record["serving"] and "host1" not in record["targets"] else "host3"
        is_late = time.monotonic() - since > CAUSE_SECONDS - 3
        record["screens"] = in_parallel(health, HOSTS)
        screen = record["screens"][HOSTS.index(observer)]
        if is_late:
            break
        is_due = not score.score_cause(record, screen) if record["harm"] else time.monotonic() - since > QUIET_SECONDS
        right = right + 1 if is_due and not score.score_verdict(record, record["screens"]) else 0
        time.sleep(0 if right == 2 else 1 if right else 4)
    if score.score_verdict(record, record["screens"]):
        # The harm may have begun or ended meanwhile.
        record.update(asdict(judge(record["keys"], mistake.application)))
        say(f"the judge now finds: {record['harm'] or 'no harm'}")
    for each in record["screens"]:
        say(format_screen(each))
    return screen


def follow_advice(screen):
    """Follows each first step until one needs a person. Returns the screens, and the step that was to be repeated."""
    screens, done = [screen], {(screen["host"], screen["command"])}
    while not score.is_refusal(screens[-1]):
        step = next((each for each in score.parse_steps(screens[-1]) if each.applies), None)
        if not step or not step.hosts or not re.match(f"{RUN_AS_PRINTED}|{DRY_RUN}", step.command) or re.search(r"\b[A-Z]{3,}\b|[;&|]", step.command):
            break
        is_dry_run = re.match(DRY_RUN, step.command)
        command = step.command + (" --dry-run" if is_dry_run and "--dry-run" not in step.command else "")
        hosts = [host for host in step.hosts if (host, command) not in done]
        if not hosts:
            return screens, f"{step.command} on {' and '.join(step.hosts)}"
        done.add((hosts[0], command))
        screens.append(run_ctl(hosts[0], command))
        say(format_screen(screens[-1]))
        if is_dry_run:
            break
    return screens, ""


def repeat(request, until):
    while request and not until.wait(0.5):
        shell(request)


def undo(record, mistake):
    """Records whether the undoing heals the cluster, and whether the agents then say so."""

    def attempt(commands):
        operate(commands)
        deadline = time.monotonic() + RECOVERY_SECONDS
        await_starts()
        record["healed"] = within(HEAL_SECONDS, lambda: not judge(record["keys"]).harm)
        record["remaining_harm"] = [] if record["healed"] else judge(record["keys"]).harm
        return deadline

    deadline = attempt(mistake.undo)
    loses_writes = False
    if not record["healed"] and mistake.start_over:
        # Recovery is not scored if a serving member is wiped, because a complaint about that is justified.
        loses_writes = bool(set(record["serving"]) & set(record["targets"]))
        record["undo_discards_data"] = True
        deadline = attempt(mistake.start_over)
    record["recovered"] = within(deadline - time.monotonic(), all_report_healthy) if record["healed"] and not loses_writes else None
    record["last_screens"] = [] if record["recovered"] else in_parallel(health, HOSTS)


def run(seed, directory):
    case = Case(seed)
    settings, values = read_settings()
    mistake = case.derive(settings, values)
    record = dict(asdict(mistake), seed=seed, targets=case.targets, flags=[setting.flag for setting in settings])
    record["summary"] += (
        f"; on {'all hosts' if len(case.targets) > 1 else 'host3'}, etcd {case.version},"
        f"{'' if mistake.kind == 'bootstrap' else f' led by {case.leader},'}"
        f" agent installed {'before' if case.agent_first else 'afterward'}"
    )
    say(record["summary"])
    record["keys"] = prepare(case, mistake)
    undone = threading.Event()
    threading.Thread(target=repeat, args=(mistake.application, undone), daemon=True).start()
    operate(mistake.make)
    since = time.monotonic()
    await_starts()
    if not case.agent_first:
        install_agents()
        since = time.monotonic()
    record["advice"], record["repeated_step"] = follow_advice(watch(record, mistake, since))

    undone.set()
    undo(record, mistake)
    record["seconds"] = round(time.monotonic() - started)
    for screen in record["last_screens"]:
        say(format_screen(screen))
    unfinished = directory / f"{seed}.tmp"
    unfinished.write_text(json.dumps(record, indent=1))
    unfinished.rename(directory / f"{seed}.json")
    print(describe(record))


def describe(record):
    misses = [f"{name}: {reason}" for name, reason in score.score(record).items() if reason]
    harm = record["harm"][0] if record["harm"] else "harmless"
    return f"{record['seed']}: {record['summary']} ({harm}): {'MISS ' + '; '.join(misses) if misses else 'pass'}"


def report(directory):
    records = sorted((json.loads(path.read_text()) for path in directory.glob("*.json")), key=lambda record: record["seed"])
    if not records:
        sys.exit(f"{directory} has no results")
    scores = {record["seed"]: score.score(record) for record in records}
    for record in records:
        if any(scores[record["seed"]].values()):
            wrong = [screen for screen in record["screens"] if screen not in record["advice"]]
            wrong = [screen for screen in wrong if score.score_verdict(record, [screen]) or score.score_fit([screen])]
            last = [screen for screen in record["last_screens"] if record["healed"] and screen["status"] != 0]
            print("\n".join([f"=== {describe(record)}", *map(format_screen, record["advice"] + wrong[:1] + last[:1]), ""]))

    def rate(group, name):
        results = [scores[record["seed"]][name] for record in group if scores[record["seed"]][name] is not None]
        return f"{results.count('')}/{len(results)}" + (f" {100 * results.count('') / len(results):3.0f} %" if results else "      ")

    print(f"{'kind':10}{'cases':>6}{'harmful':>8}" + "".join(f"{name:>13}" for name in score.SCORES))
    for kind in sorted({record["kind"] for record in records}) + ["all"]:
        group = [record for record in records if kind in (record["kind"], "all")]
        harmful = sum(bool(record["harm"]) for record in group)
        print(f"{kind:10}{len(group):6}{harmful:8}" + "".join(f"{rate(group, name):>13}" for name in score.SCORES))
    reasons = " ".join(reason for each in scores.values() for reason in each.values() if reason)
    counted = {"false healthy": "says healthy", "false alarms": "false alarm", "refused steps": "refused on", "circles": "circle:", "harmful steps": "harmful:"}
    print("\n" + ", ".join(f"{name}: {reasons.count(text)}" for name, text in counted.items()))
    incidents = [each for each in scores.values() if each["cause"] is not None]
    print(f"cause, step and fit together: {sum(not (each['cause'] or each['step'] or each['fit']) for each in incidents)}/{len(incidents)}")
    print(f"not healed by the undoing: {sum(not record['healed'] for record in records)}")
    print(f"seconds per case: {sum(record['seconds'] for record in records) / len(records):.0f}")


if __name__ == "__main__":
    if sys.argv[1] == "version":
        print(Case(int(sys.argv[2])).version)
    elif sys.argv[1] == "run":
        run(int(sys.argv[2]), Path(sys.argv[3]))
    else:
        report(Path(sys.argv[2]))
