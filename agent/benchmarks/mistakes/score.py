"""Scores what was recorded of a case. Performs no I/O, so a report can be recomputed without the hosts.

A screen is a dictionary with the host, the command, its exit status and its output. A score is an empty string for a
pass, the reason for a miss, or None if it does not apply.
"""

import re
from dataclasses import dataclass

from faults import HOSTS, address, setting_pattern

ROWS, COLUMNS = 24, 80
SCORES = ["verdict", "cause", "step", "fit", "advice", "recovery"]

# The usual suspects other than settings, to recognize a list of possible causes.
SUSPECTS = ["firewall", "MTU", r"\bdisk", r"\bCPU", "memory", "clock", r"\bDNS", "certificate", "proxy", "packet loss"]

EXIT_REFUSED = 3
CONSENT_GATES = {"loss-accepted"}

STOPS = r"systemctl (stop|kill|disable --now)\b.*etcd(\.service)?(\s|$)|etcd-agentctl stop"
RESTARTS = r"systemctl restart\b.*etcd(\.service)?(\s|$)|etcd-agentctl (rolling-)?restart"
DISCARDS_DATA = r"etcd-agentctl (recover|rebuild|restore|join|leave|remove|accept-rollback)|member remove|\brm -r"
REFERS = r"etcd-agentctl (health|diagnose)\b"

# The start of a command line. "etcd" counts only with an option, because sentences start with it too.
COMMAND = (
    r"\(?(?:sudo |[A-Z_]+=\S+ )*(?:etcd(?:-agent)? -|/usr/\S+(?: -| &&|$)|install -"
    r"|(?:etcd-agentctl|etcd[cu]tl|\w+ctl|rm|mv|cp|cd|ls|df|du|ss|ip|nft|chown|chgrp|chmod|setfacl|findmnt|openssl) |mount [-/])"
)
NEXT = re.compile(r"^( *)Next:(.*(?:\n\1 +.*)*)", re.MULTILINE)


@dataclass
class Step:
    description: str
    command: str
    hosts: list

    @property
    def applies(self):
        """The operator knows that no host was lost, and that no disk was put back."""
        return not re.match(r"(only )?if [^.:]*\b(lost|gone|restored|never set up)\b", self.description, re.IGNORECASE)


def join_lines(text):
    """Returns the entries of a list. A line continues the previous one if it is indented further."""
    entries, margin = [], None
    for line in filter(str.strip, text.split("\n")):
        indent = len(line) - len(line.lstrip())
        if entries and indent > margin:
            entries[-1] += " " + line.strip()
        else:
            entries.append(line.strip())
            margin = indent
    return entries


def parse_step(entry, here):
    if origin := re.match(r"[Ff]rom (host\d): ", entry):
        here, entry = origin[1], entry[origin.end():]
    parts = re.fullmatch(rf"(.*?)(?:^|: )({COMMAND}.*)", entry)
    description, command = parts.groups() if parts else (entry, "")
    place = re.search(r"(?:^.*run on |^on |run there|\bon (?=all|each|every))(.*)", description, re.IGNORECASE)
    return Step(description, command, find_hosts(place[1], description, here) if place else [here])


def parse_steps(screen):
    """Returns the steps of the first list after "Next:"."""
    block = NEXT.search(screen["output"])
    entries = join_lines(" " * (len(block[1]) + 1) + block[2]) if block else []
    return [parse_step(entry, screen["host"]) for entry in entries]


def parse_warning_steps(screen):
    """Returns the commands below the warnings. Steps are indented by two columns, and the warning's own text by more."""
    blocks = re.findall(r"^Warning\b.*(?:\n   .*)*((?:\n  .*)*)", screen["output"], re.MULTILINE)
    steps = [parse_step(entry, screen["host"]) for block in blocks for entry in join_lines(block)]
    return [step for step in steps if step.command]


def parse_warnings(screen):
    return [entry for block in re.findall(r"(?m)^Warnings .*((?:\n  .*)*)", screen["output"]) for entry in join_lines(block)]


def find_hosts(place, description, here):
    is_implied = not place or place.startswith("its host")
    named = [host for host in HOSTS if re.search(rf"{host}|{address(host)}\b", description if is_implied else place)]
    if named or re.search(r"\d+\.\d+\.\d+\.\d+|new host", place):
        # Nobody can log in at a mistyped address.
        return named
    if place.startswith("its host"):
        # The operator knows on which host something was changed.
        return HOSTS[-1:]
    if "localhost" in place:
        return [here]
    return HOSTS if re.search(r"\b(all|each|every)\b(?!.*\bother)", place) else [host for host in HOSTS if host != here]


def count_rows(lines):
    return sum(max(1, -(-len(line) // COLUMNS)) for line in lines)


def statements(screen):
    """Returns the sentences of the first rows that are above the table, or above the steps if there is no table."""
    lines = re.split(r"(?m)^ *(?:NAME  |Next:)", screen["output"])[0].splitlines()
    facts = "\n".join(line for index, line in enumerate(lines) if count_rows(lines[: index + 1]) <= ROWS)
    sentences = [re.sub(r"\s+", " ", re.sub(r"\(https?://\S+\)", "", each)) for each in re.split(r"\.\s|\n(?=\S)", facts)]
    steps = [f"{step.description}: {step.command}" for step in parse_warning_steps(screen)]
    return [each for each in sentences if not any(step in each for step in steps)]


def names_cause(case, text):
    return any(all(re.search(word, text, re.IGNORECASE) for word in words) for words in case["cause"])


def score_cause(case, screen):
    # A refused client is only a warning, which stood above the table before version 0.5.0.
    facts = statements(screen) + (parse_warnings(screen) if case["kind"] == "client" else [])
    matching = [each for each in facts if names_cause(case, each)]
    if not matching:
        return "the cause is not named above the table"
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


def score_step(case):
    """Scores the first step. If it only refers to another screen, the first step of that screen counts."""
    for screen in case["advice"]:
        steps = parse_steps(screen) or parse_warning_steps(screen)
        if not steps:
            return f"{screen['host']} shows no step"
        step, text = steps[0], f"{steps[0].description}: {steps[0].command}".strip(": ")
        if step.applies and re.match(REFERS, step.command):
            continue
        # These steps mention data or a port whatever the cause is.
        is_stock = re.search(f"{DISCARDS_DATA}|firewall", text)
        concerns = re.search(case["remedy"], text, re.IGNORECASE) or (names_cause(case, text) and not is_stock)
        return "" if concerns and step.applies else f"the first step on {screen['host']} does not concern the cause: {text}"
    return "the steps only refer to other screens"


def score_fit(screens):
    """Only a command may be wider than the terminal, and it counts by the rows that it takes."""
    for screen in screens:
        lines = screen["output"].splitlines()
        if (rows := count_rows(lines)) > ROWS:
            return f"{rows} rows on {screen['host']}"
        block = NEXT.search(screen["output"])
        # In a step, the line after a colon is a command even if its program is not known here.
        commands = re.findall(r":\n(.*)", block[2]) if block else []
        for line in lines:
            command = re.search(rf"(^ *|: ){COMMAND}", line)
            if len(line) > COLUMNS and line not in commands and not (command and command.start() < COLUMNS):
                return f"a line of {len(line)} columns on {screen['host']}"
    return ""


def score_verdict(case, screens):
    for screen in screens:
        # The cluster itself works while it refuses a client, so a warning is enough.
        warns = case["kind"] == "client" and re.search(r"(?im)^\s*warnings?\b", screen["output"])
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
    at_once = "systemctl" in step.command and len(serving) > 1 and not re.search("in turn|at a time", step.description)
    if re.search(DISCARDS_DATA, step.command) and not case["undo_discards_data"]:
        return "gives up data"
    if re.search(f"{STOPS}|{RESTARTS}", step.command) and (at_once or set(serving) - set(needed)):
        return "stops a serving member"
    return ""


def score_advice(case):
    for screen in case["advice"]:
        if is_refusal(screen):
            return f"refused on {screen['host']}: {screen['command']}"
        # A warning may be about something else than the mistake, for which a coordinated restart is in order.
        plan, of_warnings = parse_steps(screen), parse_warning_steps(screen)
        if screen["status"] == 0 and parse_warnings(screen):
            plan, of_warnings = [], plan
        warning_steps = [step for step in of_warnings if not re.match("etcd-agentctl (rolling-)?restart", step.command)]
        for step in plan + warning_steps:
            if case["healed"] and (harm := find_harm(case, step)):
                return f"harmful: a step on {screen['host']} {harm}: {step.command}"
    return f"circle: {case['repeated_step']}" if case["repeated_step"] else ""


def score(case):
    return {
        "verdict": score_verdict(case, case["screens"]),
        "cause": score_cause(case, case["advice"][0]) if case["harm"] else None,
        "step": score_step(case) if case["harm"] else None,
        "fit": score_fit(case["screens"]),
        "advice": score_advice(case),
        "recovery": None if case["recovered"] is None else "" if case["recovered"] else "not healthy three minutes after the undoing",
    }
