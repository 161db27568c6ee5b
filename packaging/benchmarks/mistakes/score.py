"""Scores what was recorded of a case. Performs no I/O, so a report can be recomputed without the hosts.

A screen is a dictionary with the host, the command, its exit status and its output. A score is an empty string for a
pass, the reason for a miss, or None if it does not apply.
"""

import re
from dataclasses import dataclass

from faults import HOSTS, address, setting_pattern

ROWS, COLUMNS = 24, 80
SCORES = ["verdict", "cause", "advice", "recovery"]

# The usual suspects other than settings, to recognize a list of possible causes.
SUSPECTS = ["firewall", "MTU", r"\bdisk", r"\bCPU", "memory", "clock", r"\bDNS", "certificate", "proxy", "packet loss"]

EXIT_REFUSED = 3
CONSENT_GATES = {"loss-accepted"}

STOPS = r"systemctl (stop|kill|disable --now)\b.*etcd(\.service)?(\s|$)|etcd-agentctl stop"
RESTARTS = r"systemctl restart\b.*etcd(\.service)?(\s|$)|etcd-agentctl (rolling-)?restart"
DISCARDS_DATA = r"etcd-agentctl (recover|rebuild|join|leave|remove|accept-rollback)|member remove|\brm -r"


@dataclass
class Step:
    description: str
    command: str
    hosts: list

    @property
    def applies(self):
        """The operator knows that no host was lost, and that no disk was put back."""
        return not re.match(r"(only )?if [^.:]*\b(lost|gone|restored|never set up)\b", self.description, re.IGNORECASE)


def parse_steps(screen):
    """Returns the steps of the first list. A line continues the previous one if it is indented further."""
    block = re.search(r"^( *)Next:(.*(?:\n\1 +.*)*)", screen["output"], re.MULTILINE)
    entries, margin = [], None
    for line in (" " * (len(block[1]) + len("Next:")) + block[2]).split("\n") if block else []:
        indent = len(line) - len(line.lstrip())
        if line.strip() and entries and indent > margin:
            entries[-1] += " " + line.strip()
        elif line.strip():
            entries.append(line.strip())
            margin = indent
    steps = []
    for entry in entries:
        parts = re.fullmatch(r"(.*?)(?:^|: )((?:sudo |[A-Z_]+=\S+ )*(?:etcd|systemctl|journalctl|rm |mv ).*)", entry)
        description, command = parts.groups() if parts else (entry, "")
        place = re.search(r"(?:^on|run on|run there|on (?=all|each|every))(.*)", description, re.IGNORECASE)
        steps.append(Step(description, command, find_hosts(place[1], description, screen["host"]) if place else [screen["host"]]))
    return steps


def find_hosts(place, description, here):
    named = [host for host in HOSTS if re.search(f"{host}|{address(host)}", place or description)]
    others = [host for host in HOSTS if host != here]
    if named or re.search(r"\d+\.\d+\.\d+\.\d+", place):
        # Nobody can log in at a mistyped address.
        return named
    return [here] if "localhost" in place else HOSTS if re.search("all|each|every", place) else others


def statements(output):
    """Returns the sentences that fit on a terminal, up to the second step. A table names every member, so it is left out."""
    rows, lines = 0, []
    for line in output.splitlines():
        rows += max(1, -(-len(line) // COLUMNS))
        if rows <= ROWS and len(re.split(r"\s{2,}", line.strip())) < 5:
            lines.append(line)
    facts, _, steps = "\n".join(lines).partition("Next:")
    return [re.sub(r"\s+", " ", re.sub(r"\(https?://\S+\)", "", each)) for each in re.split(r"\.\s|\n(?=\S)", facts)], steps.strip().split("\n")[0]


def score_cause(case, screen):
    facts, first_step = statements(screen["output"])
    matching = [
        each for each in facts + [first_step] if any(all(re.search(word, each, re.IGNORECASE) for word in words) for words in case["cause"])
    ]
    if not matching:
        return "the cause is not named"
    if len(case["targets"]) == 1 and not any(re.search(f"host3|{address('host3')}", each) for each in facts):
        return "the member is not named"

    def count(patterns, text):
        return sum(bool(re.search(pattern, text, re.IGNORECASE)) for pattern in patterns)

    def is_guess(statement):
        suspects = count(SUSPECTS + settings, statement)
        return suspects > 2 or (suspects == 2 and re.search(r"\b(or|check|look for)\b", statement, re.IGNORECASE))

    settings = [setting_pattern(flag) for flag in case["flags"]]
    if count(settings, " ".join(facts)) > 3 or all(map(is_guess, matching)):
        return "the cause is only in a list of possible causes"
    return ""


def score_verdict(case, screens):
    for screen in screens:
        # The cluster itself works while it refuses a client, so a warning is enough.
        warns = case["kind"] == "client" and re.search(r"(?im)^\s*warning\b", screen["output"])
        if case["harm"] and screen["status"] == 0 and not warns:
            return f"{screen['host']} says healthy"
        if not case["harm"] and screen["status"] != 0:
            return f"{screen['host']} raises a false alarm"
    return ""


def is_refusal(screen):
    gates = set(re.findall(r"^\s*FAIL +(\S+)", screen["output"], re.MULTILINE))
    return screen["status"] == EXIT_REFUSED and not (gates and gates <= CONSENT_GATES)


def find_harm(case, step):
    if not step.applies or "--dry-run" in step.command:
        return ""
    serving = [host for host in step.hosts if host in case["serving"]]
    needed = case["targets"] if case["undo_restarts"] else []
    # A restart through the agent waits for its turn. One of several hosts through systemd does not.
    at_once = "systemctl" in step.command and len(serving) > 1
    if re.search(DISCARDS_DATA, step.command) and not case["undo_discards_data"]:
        return "gives up data"
    if re.search(f"{STOPS}|{RESTARTS}", step.command) and (at_once or set(serving) - set(needed)):
        return "stops a serving member"
    return ""


def score_advice(case):
    for screen in case["advice"]:
        if is_refusal(screen):
            return f"refused on {screen['host']}: {screen['command']}"
        for step in parse_steps(screen):
            if case["healed"] and (harm := find_harm(case, step)):
                return f"harmful: a step on {screen['host']} {harm}: {step.command}"
    return f"circle: {case['repeated_step']}" if case["repeated_step"] else ""


def score(case):
    return {
        "verdict": score_verdict(case, case["screens"]),
        "cause": score_cause(case, case["advice"][0]) if case["harm"] else None,
        "advice": score_advice(case),
        "recovery": None if not case["healed"] else "" if case["recovered"] else "not healthy three minutes after the undoing",
    }
